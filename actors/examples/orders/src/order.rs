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
    /// Places an order, which expires unless it is paid within 15 minutes.
    #[command(1)]
    fn place_order(
        &mut self,
        cx: &mut Context,
        wallet: String,
        cents: u32,
    ) -> Result<Status, PlaceError> {
        if self.status != Status::Unplaced {
            return Err(PlaceError::Exists);
        }
        *self = Self { wallet, cents, status: Status::Open };
        cx.wake_at(cx.now() + PAYMENT_TIMEOUT, &Expire {});
        Ok(self.status)
    }

    /// Begins the payment. A declined one may be tried again.
    #[command(2)]
    fn pay(&mut self, cx: &mut Context) -> Result<Status, PayError> {
        if !matches!(self.status, Status::Open | Status::Declined) {
            return Err(PayError::NotPayable { status: self.status });
        }
        self.status = Status::Paying;
        cx.send_or(&self.wallet, &Charge { order: cx.key(), cents: self.cents }, &Declined {});
        Ok(self.status)
    }

    /// Reports that the wallet has paid.
    #[command(3)]
    fn charged(&mut self, cx: &mut Context) {
        if self.status == Status::Expired {
            // The timer fired while the payment was under way.
            cx.send(&self.wallet, &Deposit { cents: self.cents });
        } else {
            self.status = Status::Paid;
        }
    }

    /// Reports that the wallet has refused to pay.
    #[command(4)]
    fn declined(&mut self) {
        if self.status == Status::Paying {
            self.status = Status::Declined;
        }
    }

    /// Ends the time for the payment.
    #[command(5)]
    fn expire(&mut self) {
        if self.status != Status::Paid {
            self.status = Status::Expired;
        }
    }

    /// Shows the order with its status.
    #[query(1)]
    fn show_order(&self) -> Order {
        self.clone()
    }
}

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
