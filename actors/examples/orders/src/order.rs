//! An order, which is paid from a wallet or expires.

use std::time::Duration;

use roost::prelude::*;

use crate::wallet::{Charge, Deposit};

/// The time within which an order has to be paid.
pub const PAYMENT_TIMEOUT: Duration = Duration::from_mins(15);

#[data]
#[derive(Default)]
pub struct Order {
    pub wallet: String,
    pub cents: u32,
    pub status: Status,
}

#[data]
#[derive(Copy, Default)]
pub enum Status {
    #[default]
    Unplaced,
    Open,
    Paying,
    Declined,
    Paid,
    Expired,
}

#[actor("order", key = u64)]
impl Order {
    #[command(1)]
    fn place(
        &mut self,
        place: PlaceOrder,
        cx: &mut Context<'_, Self>,
    ) -> Result<Status, PlaceError> {
        if self.status != Status::Unplaced {
            return Err(PlaceError::Exists);
        }
        *self = Self { wallet: place.wallet, cents: place.cents, status: Status::Open };
        cx.wake_at(cx.now() + PAYMENT_TIMEOUT, &Expire {});
        Ok(self.status)
    }

    #[command(2)]
    fn pay(&mut self, _: Pay, cx: &mut Context<'_, Self>) -> Result<Status, PayError> {
        if !matches!(self.status, Status::Open | Status::Declined) {
            return Err(PayError::NotPayable { status: self.status });
        }
        self.status = Status::Paying;
        cx.send_or(&self.wallet, &Charge { order: cx.key(), cents: self.cents }, &Declined {});
        Ok(self.status)
    }

    #[command(3)]
    fn charged(&mut self, _: Charged, cx: &mut Context<'_, Self>) {
        if self.status == Status::Expired {
            // The timer fired while the payment was under way.
            cx.send(&self.wallet, &Deposit { cents: self.cents });
        } else {
            self.status = Status::Paid;
        }
    }

    #[command(4)]
    fn declined(&mut self, _: Declined) {
        if self.status == Status::Paying {
            self.status = Status::Declined;
        }
    }

    #[command(5)]
    fn expire(&mut self, _: Expire) {
        if self.status != Status::Paid {
            self.status = Status::Expired;
        }
    }

    #[query(1)]
    fn show(&self, _: ShowOrder) -> Order {
        self.clone()
    }
}

/// Places an order, which expires unless it is paid within 15 minutes.
#[data]
pub struct PlaceOrder {
    pub wallet: String,
    pub cents: u32,
}

/// Begins the payment. A declined one may be tried again.
#[data]
pub struct Pay {}

/// Reports that the wallet has paid.
#[data]
pub struct Charged {}

/// Reports that the wallet has refused to pay.
#[data]
pub struct Declined {}

/// Ends the time for the payment.
#[data]
pub struct Expire {}

/// Shows the order with its status.
#[data]
pub struct ShowOrder {}

refusals! {
    pub PlaceError { Exists => 409 "order_exists" "This order exists; take another number." }
    pub PayError {
        NotPayable { status: Status } => 409 "order_not_payable" "An order cannot be paid in the status {status:?}.",
    }
}

/// Clients cannot send the commands that have no route.
pub fn service() -> Service {
    let order = Of::Path("order");
    Service::new("orders")
        .needs("wallets")
        .entity::<Order>()
        .route(Route::command::<PlaceOrder>(Method::Post, "/orders/{order}", order))
        .route(Route::command::<Pay>(Method::Post, "/orders/{order}/pay", order))
        .route(Route::query::<ShowOrder>("/orders/{order}", order).anyone())
}
