//! The payment provider: the requests to it, and its webhook.

use roost::HttpClient;
use roost::digest::{same, sha256};
use roost::prelude::*;
use roost::workflows::RunError;

use crate::checkout::Settled;

/// The section `[bank]` of the configuration.
#[data]
pub struct Bank {
    pub url: String,
}

/// The provider's token for a card. Operators see `(hidden)` in its place.
#[data(secret)]
pub struct Card(pub String);

/// Charges a card. A repeat under the same key has no further effect.
#[data]
pub struct Charge {
    pub order: Id,
    pub cents: u64,
    pub card: Card,
}

#[data]
#[derive(Copy)]
pub enum Charged {
    Now {
        is_paid: bool,
    },
    /// The webhook will tell.
    Later,
}

/// Refunds the charge of an order, and declines one that is still on its way.
#[data]
pub struct Void {
    pub order: Id,
}

/// Mails a receipt.
#[data]
pub struct Receipt {
    pub order: Id,
    pub cents: u64,
    pub mail: String,
}

#[activity("tickets.charge", timeout = "5s", attempts = 4, per_second = 50)]
async fn charge(
    it: Charge,
    attempt: &Attempt,
    http: &HttpClient,
    bank: &Bank,
) -> Result<Charged, Failure> {
    http.post_json(&format!("{}/charges", bank.url), &it, &attempt.key()).await
}

#[activity("tickets.void", timeout = "5s", attempts = 4)]
async fn void(it: Void, attempt: &Attempt, http: &HttpClient, bank: &Bank) -> Result<(), Failure> {
    http.post_json(&format!("{}/voids", bank.url), &it, &attempt.key()).await
}

#[activity("tickets.receipt", timeout = "5s")]
async fn receipt(
    it: Receipt,
    attempt: &Attempt,
    http: &HttpClient,
    bank: &Bank,
) -> Result<(), Failure> {
    http.post_json(&format!("{}/receipts", bank.url), &it, &attempt.key()).await
}

/// The key of the [`Webhook`] of payments.
pub const PAYMENTS: &str = "payments";

/// The secret by which the provider is recognized. Without one, every webhook is refused.
#[data]
#[derive(Default)]
pub struct Webhook {
    digest: Option<[u8; 32]>,
}

#[actor("webhook", key = String)]
impl Webhook {
    /// Sets the secret, a long random text.
    #[command(1)]
    fn set_secret(&mut self, _: &mut Context, secret: String) {
        self.digest = Some(sha256(secret.as_bytes()));
    }

    /// Checks a secret.
    #[query(1)]
    fn check_secret(&self, _: &Context, secret: String) -> Result<(), SecretError> {
        let is_right = self.digest.is_some_and(|it| same(&it, &sha256(secret.as_bytes())));
        if is_right { Ok(()) } else { Err(SecretError::Wrong) }
    }
}

refusals! {
    pub SecretError { Wrong => 403 "webhook_secret" "The secret of the webhook is wrong." }
}

/// Takes the provider's decision on a payment. That of a checkout which has ended is acknowledged too.
#[operation(errors(SecretError))]
async fn settle(
    cx: &RequestContext,
    secret: Option<String>,
    order: Id,
    is_paid: bool,
) -> Result<(), Problem> {
    let secret = secret.ok_or(SecretError::Wrong)?;
    cx.ask(&PAYMENTS.to_owned(), &CheckSecret { secret }).await?;
    match cx.try_call(&order, &Settled { is_paid }).await? {
        Ok(()) | Err(RunError::Ended) => Ok(()),
        Err(refusal) => Err(refusal.into()),
    }
}
