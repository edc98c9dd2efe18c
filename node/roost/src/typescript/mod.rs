//! A typed TypeScript client of an application.

mod command;
mod source;

pub(crate) use command::ClientArgs;
pub use source::typescript_client;
