//! The service of the shop.

use roost::prelude::*;

use crate::{checkout, event, provider};

/// The actors, the workflow and its activities. The program adds the routes of the actors.
pub fn service() -> Service {
    Service::new("tickets")
        .entity::<event::Event>()
        .entity::<provider::Webhook>()
        .workflow_at::<checkout::Checkout>("/orders/{order}")
        .activity::<provider::Charge>()
        .activity::<provider::Void>()
        .activity::<provider::Receipt>()
}
