//! Entity model, the programming interface of services. No I/O, no runtime, no clock.
//!
//! An entity is a key, its state, and commands handled one at a time. In reading order:
//!
//! | module           | is                                                                                          |
//! |------------------|---------------------------------------------------------------------------------------------|
//! | [`prelude`]      | what applications import, with an example                                                   |
//! | [`kind`]         | entity type and its contract: commands, queries, tables                                     |
//! | [`context`]      | handler context: reads, writes, messages, time, ids                                         |
//! | [`limits`]       | every limit of the model, with unit and reason                                              |
//! | [`mod@contract`] | macro that declares a kind with its commands, queries and tables                            |
//! | [`refusal`]      | refusals, with status and stable code                                                       |
//! | [`mod@data`]     | values with a versioned, validated stored form                                              |
//! | [`storable`]     | types of fields, and fingerprints of layouts                                                |
//! | `release`        | releases of roost and of applications                                                       |
//! | [`application`]  | catalog of an application's kinds and layouts, checked at every start                       |
//! | [`mod@key`]      | keys whose bytes sort as the values do                                                      |
//! | [`time`], [`id`] | hybrid logical time; unique ids that do not depend on a clock                               |
//! | [`caller`]       | caller of a request, and addresses of entities                                              |
//! | `backoff`        | exponential back-off                                                                        |
//! | [`digest`]       | SHA-256, for secrets                                                                        |
//! | [`sealing`]      | encryption of stored credentials                                                            |
//! | [`inspection`]   | who may view and call a kind; JSON without credentials                                      |
//! | [`header`]       | header of records, envelopes and snapshots                                                  |
//! | [`transaction`]  | one run of a handler, type-erased: reads, effects, limits                                   |
//! | [`registry`]     | registry of kinds, type-erased for the executor                                             |
//! | `active`         | an entity in memory, whose panics are caught                                                |
//! | `tables`         | tables and streams of a kind, type-erased                                                   |
//! | `names`          | names of types                                                                              |
//! | `layout`         | data layouts, for golden files; only with the feature `simulated`                           |
//! | [`operation`]    | operations: requests from outside over many entities, run again until all answers are there |
//! | [`gather`]       | mergeable commands, such as counted visits                                                  |
//! | [`reply`]        | replies other than JSON: redirects and files                                                |
//! | [`route`]        | HTTP routes: method, path, schema                                                           |
//! | [`permission`]   | scopes of routes for operators, and their entries in the audit log                          |
//! | [`channel`]      | channels: streams that clients subscribe to                                                 |
//! | [`mod@event`]    | events that services publish, and subscriptions to them                                     |
//! | [`search`]       | searchable rows, and their documents                                                        |
//! | [`setting`]      | settings of services                                                                        |
//! | [`service`]      | service definition: entities, routes, channels, settings                                    |

#![warn(missing_docs)]

extern crate self as entity;

mod active;
pub mod application;
mod backoff;
pub mod caller;
pub mod channel;
pub mod context;
pub mod contract;
pub mod data;
pub mod digest;
pub mod event;
pub mod export;
pub mod gather;
pub mod header;
pub mod id;
pub mod inspection;
pub mod key;
pub mod kind;
#[cfg(feature = "simulated")]
pub mod layout;
pub mod limits;
mod names;
pub mod operation;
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
pub mod setting;
pub mod storable;
mod tables;
pub mod time;
pub mod transaction;

pub use backoff::Backoff;
pub use caller::{Address, Caller};
pub use channel::{Channel, ChannelType};
pub use context::Context;
pub use data::{Data, DataError, Never, Release, Upgrade};
pub use entity_derive::data;
pub use event::Event;
pub use gather::Gather;
pub use id::Id;
pub use inspection::Inspection;
pub use key::Key;
pub use kind::{Answer, Command, Durability, Entity, Handle, Kind, Offset, Query, Stream, Table};
pub use operation::{Operating, Operation, Stop};
pub use permission::Permission;
pub use refusal::{Problem, ProblemClass, Refusal};
pub use release::MaybeNew;
pub use route::{Method, Route};
pub use service::Service;
pub use setting::Setting;
pub use time::Time;
