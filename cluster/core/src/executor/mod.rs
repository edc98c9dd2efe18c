//! Executor: runs the entities of one shard and commits their effects.
//!
//! A pure state machine: it takes inputs and the current time, yields outputs, and reaches the shard's history only
//! through [`crate::ledger::Ledger`]. It has no clock, thread or task of its own.
//!
//! An activation has three phases: it claims the shard, loads the state that has to be in memory, and serves until
//! another activation fences it off. In reading order:
//!
//! - `interface`: inputs and outputs
//! - `shard`: state machine
//! - `turns`: scheduling of pending work
//! - `commands`: one request, from id to answer
//! - `run`: one run of a handler; `workers`: detached runs of slow ones
//! - `messages`: messages from other shards, and wake-ups; `mailboxes`: those that wait for a slow entity
//! - `quarantine`: entities whose handlers fail, and their parked work; `monitor`: detection of crashes and hangs
//! - `operate`: operator commands to the shard; `inspect`, `pending`: the operator's view of an entity
//! - `effects`: the commit path, from the effects of a handler to a proposed record
//! - `batch`: the open record, and those in flight
//! - `waiting`: answers that wait until everything they saw is durable
//! - `view`, `overlay`: read view: uncommitted rows on top of committed ones
//! - `queue`: pending work, and work that waits for a row
//! - `entities`: entities in memory; `ephemeral`: the rows of those that are not stored
//! - `journals`: writes that span records; `volatile`: volatile entities across a planned change of the leader
//! - `replies`: deduplication of commands by their stored replies; `keys`: those under an `Idempotency-Key`
//! - `events`: event log of the shard, for consumers outside handlers
//! - `outbox`, `inbox`: exactly-once links between shards
//! - `loading`: loading of a shard at takeover
//! - `split`: splits of shards; `control`: their messages; `walk`: their scan of the rows
//! - `resealing`: sealing of stored credentials under the current key
//! - `spans`: spans of sampled work
//! - `tracking`: whether messages to a key are handled
//! - `load`: request rate and hot entities
//! - `replica`: queries to the rows of a replica, without an executor
//! - `stored`: layouts of the executor's own rows
//! - `knobs`: limits, adjustable for tests

mod batch;
mod commands;
mod control;
mod effects;
mod entities;
mod ephemeral;
mod events;
mod inbox;
mod inspect;
mod interface;
mod journals;
mod keys;
mod knobs;
mod load;
mod loading;
mod mailboxes;
mod messages;
mod monitor;
mod operate;
mod outbox;
mod overlay;
mod pending;
mod quarantine;
mod queue;
mod replica;
mod replies;
mod resealing;
mod run;
mod shard;
mod spans;
mod split;
mod stored;
mod tracking;
mod turns;
mod view;
mod volatile;
mod waiting;
mod walk;
mod workers;

pub(crate) use control::Control;
pub use events::EventGap;
pub use interface::{Admission, ExecutorInput, ExecutorOutput, ExecutorSetup, ExecutorStatus};
pub use knobs::ExecutorLimits;
pub use load::{HotEntity, Load};
pub use monitor::{FaultCause, HandlerFault, HandlerRun, Monitor};
pub use replica::ReplicaSnapshot;
pub use shard::Executor;
pub(crate) use split::Routing;
pub(crate) use stored::LinkIn;
pub use workers::{DetachedRun, FinishedRun, Workers};
