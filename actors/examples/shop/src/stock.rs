//! The stock of a shop: one durable actor for each item.

use roost::prelude::*;

#[data]
#[derive(Default)]
pub struct Stock {
    count: i64,
}

#[actor("stock", key = String)]
impl Stock {
    #[command(1)]
    fn add(&mut self, add: Add) -> i64 {
        self.count += i64::from(add.count);
        self.count
    }

    #[command(2)]
    fn sell(&mut self, sell: Sell) -> Result<i64, SellError> {
        if self.count < i64::from(sell.count) {
            return Err(SellError::OutOfStock { left: self.count });
        }
        self.count -= i64::from(sell.count);
        Ok(self.count)
    }

    #[query(1)]
    fn count(&self, _: Count) -> i64 {
        self.count
    }
}

#[data]
pub struct Add {
    pub count: u32,
}

#[data]
pub struct Sell {
    pub count: u32,
}

#[data]
pub struct Count {}

refusals! {
    pub SellError { OutOfStock { left: i64 } => 409 "out_of_stock" "Only {left} are left." }
}

/// A route needs a user, unless it is for `anyone`.
pub fn service() -> Service {
    let item = Of::Path("item");
    Service::new("stock")
        .entity::<Stock>()
        .route(Route::command::<Add>(Method::Post, "/stock/{item}/add", item))
        .route(Route::command::<Sell>(Method::Post, "/stock/{item}/sell", item))
        .route(Route::query::<Count>("/stock/{item}", item).anyone())
}
