//! Accounts: registration, log-in, sessions, changes of handle and password, deletion.
//!
//! An account gets its first handle by messages of two entities: the account reserves the handle, then
//! confirms it; a second claim is refused. Later it changes the handle by a saga. Sessions belong to the account and are proved by a
//! [token](api::Token), of which only a digest is stored.
//!
//! - [`api`]: contract of accounts, with all `refusals`, [handles](handle_name) and [tokens](token)
//! - `password`: normal form and length of passwords
//! - `reserved`: handles that cannot be registered; `reserved_list`: those that operators add
//! - `account`, with `credentials`, `handle_change`, and `profile` with `profile_text`, `lock` and `migration`; `handle`: the entities
//! - `standing`, `second_factor` with [`totp`], and `admission`: what a session needs besides the password
//! - `sessions`: short sessions and rotation; [`own_session`]: refresh and log-out
//! - `external`, [`external_users`]: accounts under an application's own ids
//! - [`old_layouts`]: earlier layouts
//! - `rejection`: deletes a pending account; `searchable`: accounts in the search index
//! - [`register`], [`log_in`], [`me`], [`users`], [`change_handle`], [`change_password`], [`reset_password`],
//!   [`manage_second_factor`], [`delete_account`]: operations
//! - [`service`]: service definition
//! - `workload`: simulation workload

mod account;
mod admission;
pub mod api;
pub mod change_handle;
pub mod change_password;
mod credentials;
pub mod delete_account;
mod external;
pub mod external_users;
mod handle;
mod handle_change;
pub mod handle_name;
mod lock;
pub mod log_in;
pub mod manage_second_factor;
pub mod me;
mod migration;
pub mod old_layouts;
pub mod own_session;
mod password;
mod profile;
mod profile_text;
mod refusals;
pub mod register;
mod rejection;
mod reserved;
mod reserved_list;
pub mod reset_password;
mod searchable;
mod second_factor;
mod service;
mod sessions;
mod standing;
pub mod token;
pub mod totp;
pub mod users;
#[cfg(feature = "simulated")]
pub mod workload;

pub use account::{Account, Session, Sessions};
pub use credentials::{ResetCodeRow, ResetCodes};
pub use external::ExternalIdRows;
pub use handle::Holder;
pub use handle_change::{HandleChangeRow, HandleChanges, Stage};
pub use profile::{AboutRow, Abouts, NameRow, Names};
pub use second_factor::{SecondFactor, SecondFactors};
pub use service::service;
pub use standing::Standings;
