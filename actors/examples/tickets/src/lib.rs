//! A ticket shop: events with seats, and a checkout that charges a card at an outside provider.

pub mod checkout;
pub mod event;
pub mod provider;

use roost::prelude::*;

/// The actors, the workflow and its activities. The program adds their routes.
pub fn service() -> Service {
    Service::new("tickets")
        .entity::<event::Event>()
        .entity::<provider::Webhook>()
        .workflow::<checkout::Checkout>()
        .activity::<provider::Charge>()
        .activity::<provider::Void>()
        .activity::<provider::Receipt>()
}
