//! Entity model, the programming interface of services. No I/O, no runtime, no clock.
//!
//! An entity is a key, its state, and commands handled one at a time. Start with:
//!
//! - [`prelude`]: what applications import, with an example.
//! - [`kind`] and [`context`]: commands, queries and tables, and what a handler can do.
//! - [`mod@operation`]: requests from outside that use several entities.
//! - [`call`] and [`mod@activity`]: replies of other entities, and results of outside calls.
//! - [`service`]: entities together with their [routes](route), [channels](channel) and [events](mod@event).
//! - [`session`]: actors that clients connect to.
//! - [`index`]: lists of actors and of rows, by other keys than their own.
//! - [`mod@data`] and [`mod@key`]: the stored forms of values and keys.
//! - [`limits`]: every limit of the model, with unit and reason.
//!
//! The executor sees entities type-erased, through [`registry`] and [`transaction`]. The gateway runs an operation as an
//! [`Execution`].

#![warn(missing_docs)]

extern crate self as entity;

mod active;
pub mod activity;
pub mod application;
mod backoff;
pub mod builtin;
pub mod call;
pub mod caller;
pub mod channel;
pub mod context;
pub mod data;
pub mod digest;
pub mod event;
pub mod execution;
pub mod export;
pub mod gather;
pub mod header;
pub mod id;
pub mod index;
pub mod inspection;
pub mod key;
mod key_range;
pub mod kind;
#[cfg(feature = "simulated")]
pub mod layout;
pub mod limits;
#[doc(hidden)]
pub mod names;
pub mod operation;
mod page;
pub mod permission;
pub mod prelude;
pub mod refusal;
pub mod registry;
mod release;
pub mod reply;
pub mod route;
pub mod sealing;
pub mod search;
pub mod service;
pub mod session;
pub mod setting;
#[doc(hidden)]
pub mod since;
pub mod sparse;
mod step;
pub mod storable;
pub mod system;
mod tables;
pub mod time;
pub mod transaction;

pub use activity::Activity;
pub use backoff::Backoff;
pub use caller::{Caller, EntityAddress};
pub use channel::{Channel, ChannelType};
pub use context::Context;
pub use data::{Data, DataError, Never, Release, Upgrade};
pub use entity_derive::{actor, data, handlers, json, operation};
pub use event::Event;
pub use execution::{Execution, ExecutionProgress};
pub use gather::Gather;
pub use id::Id;
pub use inspection::Inspection;
pub use key::Key;
pub use key_range::{KeyRange, StartsWith};
pub use kind::{Answer, Command, Durability, Entity, Handle, Kind, Offset, Query, Stream, Table};
pub use operation::{Operation, RequestContext, join};
pub use page::Page;
pub use permission::Permission;
pub use refusal::{Problem, ProblemClass, Refusal};
pub use release::MaybeNew;
pub use route::{Method, Route};
pub use service::Service;
pub use setting::Setting;
pub use time::Time;
