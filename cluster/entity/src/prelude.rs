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
//! refusals! {
//!     pub AddError { Price => 422 "cart_price" "A price is above zero." }
//! }
//!
//! #[actor("shop.cart", key = String)]
//! impl Cart {
//!     /// Adds an item. This declares the command `Add { price }`.
//!     #[command(1)]
//!     fn add(&mut self, _: &mut Context, price: f64) -> Result<f64, AddError> {
//!         if price <= 0.0 {
//!             return Err(AddError::Price);
//!         }
//!         self.total += price;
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

pub use entity_derive::{
    activity, application_actor as actor, application_data as data,
    application_handlers as handlers, application_operation as operation, workflow,
};

pub use crate::activity::{Activity, ActivityError, ActivityFailure, Attempt, Failure, Finished};
#[doc(inline)]
pub use crate::application_refusals as refusals;
pub use crate::call::{Answered, CallError, Replied};
pub use crate::channel::{Audience, View};
pub use crate::index::{IndexError, IndexPage};
pub use crate::inspection::Inspection;
pub use crate::registry::{Items, Rows};
pub use crate::route::Of;
pub use crate::{
    Answer, Caller, Channel, Context, Entity, Handle, Id, Method, Never, Offset, Operation, Page,
    Permission, Problem, ProblemClass, Refusal, RequestContext, Route, Service, Setting, Stream,
    Table, Time, Upgrade, event, join, key, streams, tables,
};
#[doc(inline)]
pub use crate::{KeyRange, indexes, table_indexes};
