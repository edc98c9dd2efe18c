//! The money of a customer. A wallet may be on another node than its orders.

use roost::prelude::*;

use crate::order::Charged;

#[data]
#[derive(Default)]
pub struct Wallet {
    cents: u64,
}

#[actor("wallet", key = String)]
impl Wallet {
    /// Adds money, and replies with the new balance.
    #[command(1)]
    fn deposit(&mut self, _: &mut Context, cents: u32) -> u64 {
        self.cents += u64::from(cents);
        self.cents
    }

    /// Pays for an order, and tells it so.
    #[command(2)]
    fn charge(&mut self, cx: &mut Context, order: u64, cents: u32) -> Result<(), ChargeError> {
        self.cents = self.cents.checked_sub(cents.into()).ok_or(ChargeError::Funds)?;
        cx.send(&order, &Charged {});
        Ok(())
    }

    /// Shows the balance in cents.
    #[query(1)]
    fn balance(&self) -> u64 {
        self.cents
    }
}

refusals! {
    pub ChargeError { Funds => 409 "insufficient_funds" "The wallet has too little money." }
}

pub fn service() -> Service {
    Service::new("wallets")
        .entity::<Wallet>()
        .route(Route::query::<Balance>("/wallets/{wallet}", Of::Path("wallet")).anyone())
}
