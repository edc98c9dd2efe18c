//! The stock of a shop: one durable actor for each item.

use roost::prelude::*;

#[data]
#[derive(Default)]
pub struct Stock {
    count: i64,
}

/// Each handler declares its request: `add` declares the command `Add { count }`.
#[actor("stock", key = String)]
impl Stock {
    #[command(1)]
    fn add(&mut self, _: &mut Context, count: u32) -> i64 {
        self.count += i64::from(count);
        self.count
    }

    #[command(2)]
    fn sell(&mut self, _: &mut Context, count: u32) -> Result<i64, SellError> {
        if self.count < i64::from(count) {
            return Err(SellError::OutOfStock { left: self.count });
        }
        self.count -= i64::from(count);
        Ok(self.count)
    }

    #[query(1)]
    fn count(&self) -> i64 {
        self.count
    }
}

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
