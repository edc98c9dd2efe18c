//! Accounts: registration, log-in, sessions, changes of handle and password, deletion.
//!
//! An account gets its first handle by messages of two entities: the account reserves the handle, then
//! confirms it; a second claim is refused. Later it changes the handle by a saga. Sessions belong to the account and are proved by a
//! [token](api::Token), of which only a digest is stored.

mod account;
pub mod api;
pub mod external;
pub mod handle;
pub mod handle_name;
pub mod log_in;
mod migration;
pub mod old_layouts;
pub mod password;
pub mod profile;
pub mod register;
mod reserved;
mod searchable;
pub mod second_factor;
mod service;
pub mod token;
pub mod users;
#[cfg(feature = "simulated")]
pub mod workload;

pub use account::{Account, ResetCodeRow, ResetCodes, Session, Sessions, Standings};
pub use external::ExternalIdRows;
pub use handle::{HandleChangeRow, HandleChanges, Holder, Stage};
pub use profile::{AboutRow, Abouts, NameRow, Names};
pub use second_factor::{SecondFactor, SecondFactors};
pub use service::service;
