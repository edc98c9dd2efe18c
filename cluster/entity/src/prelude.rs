//! The macros and types for the actors of an application.
//!
//! ```
//! # extern crate entity as roost;
//! use roost::prelude::*;
//!
//! #[data]
//! #[derive(Default)]
//! pub struct Cart {
//!     total: f64,
//! }
//!
//! #[data]
//! pub struct Add {
//!     pub price: f64,
//! }
//!
//! refusals! {
//!     pub AddError { Price => 422 "cart_price" "A price is above zero." }
//! }
//!
//! #[actor("shop.cart", key = String)]
//! impl Cart {
//!     #[command(1)]
//!     fn add(&mut self, add: Add) -> Result<f64, AddError> {
//!         if add.price <= 0.0 {
//!             return Err(AddError::Price);
//!         }
//!         self.total += add.price;
//!         Ok(self.total)
//!     }
//! }
//!
//! pub fn service() -> Service {
//!     let add = Route::command::<Add>(Method::Post, "/carts/{cart}", Of::Path("cart"));
//!     Service::new("cart").entity::<Cart>().route(add.anyone())
//! }
//! # fn main() { assert_eq!(service().routes[0].service, "cart"); }
//! ```

pub use entity_derive::{actor, application_data as data};

pub use crate::channel::{Audience, View};
pub use crate::inspection::Inspection;
pub use crate::registry::{Items, Rows};
pub use crate::route::Of;
pub use crate::{
    Answer, Caller, Channel, Context, Entity, Handle, Id, Method, Never, Offset, Operating,
    Operation, Permission, ProblemClass, Refusal, Route, Service, Setting, Stop, Stream, Table,
    Time, Upgrade, event, key,
};
#[doc(inline)]
pub use crate::{application_contract as contract, application_refusals as refusals};
