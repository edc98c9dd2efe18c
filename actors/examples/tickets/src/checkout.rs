//! The checkout: it charges the card for held seats, or leaves neither a charge nor a hold.

use std::time::Duration;

use roost::prelude::*;

use crate::event::{EndHold, PinError, PinHold};
use crate::provider::{Card, Charge, Charged, Receipt, Void};

/// The time within which the provider has to decide on a payment.
pub const PAYMENT_TIMEOUT: Duration = Duration::from_mins(15);

/// The provider has decided on a payment.
#[data]
pub struct Settled {
    pub is_paid: bool,
}

refusals! {
    pub PayError { Declined => 402 "card_declined" "The card was declined." }
}

/// Pays for the seats that the order holds, and returns their price in cents.
#[workflow("checkout", key = Id, signals(1: Settled), keep = "30d", errors(PinError, PayError))]
async fn checkout(wf: &Flow, event: String, card: Card, mail: String) -> Result<u64, Problem> {
    let order = wf.key();
    wf.on_failure(&event, &EndHold { order, is_sold: false });
    let cents = wf.call(&event, &PinHold { order }).await?;

    // Before the charge, which may take effect although it fails.
    wf.on_failure_run(&Void { order });
    let payment = async {
        Ok::<_, Problem>(match wf.run(&Charge { order, cents, card }).await? {
            Charged::Now { is_paid } => is_paid,
            Charged::Later => wf.signal::<Settled>().await.is_paid,
        })
    };
    if !wf.timeout(PAYMENT_TIMEOUT, payment).await?? {
        return Err(PayError::Declined.into());
    }

    wf.commit();
    wf.send(&event, &EndHold { order, is_sold: true });
    wf.spawn(&Receipt { order, cents, mail });
    Ok(cents)
}
