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
    #[command(1)]
    fn deposit(&mut self, deposit: Deposit) -> u64 {
        self.cents += u64::from(deposit.cents);
        self.cents
    }

    #[command(2)]
    fn charge(&mut self, charge: Charge, cx: &mut Context<'_, Self>) -> Result<(), ChargeError> {
        self.cents = self.cents.checked_sub(charge.cents.into()).ok_or(ChargeError::Funds)?;
        cx.send(&charge.order, &Charged {});
        Ok(())
    }

    #[query(1)]
    fn balance(&self, _: Balance) -> u64 {
        self.cents
    }
}

/// Adds money, and replies with the new balance.
#[data]
pub struct Deposit {
    pub cents: u32,
}

/// Pays for an order, and tells it so.
#[data]
pub struct Charge {
    pub order: u64,
    pub cents: u32,
}

/// Shows the balance in cents.
#[data]
pub struct Balance {}

refusals! {
    pub ChargeError { Funds => 409 "insufficient_funds" "The wallet has too little money." }
}

pub fn service() -> Service {
    Service::new("wallets")
        .entity::<Wallet>()
        .route(Route::query::<Balance>("/wallets/{wallet}", Of::Path("wallet")).anyone())
}
