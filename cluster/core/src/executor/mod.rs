//! Executor: runs the entities of one shard and commits their effects.
//!
//! A pure state machine: it takes inputs and the current time, produces outputs, and reaches the shard's history only
//! through [`crate::ledger::Ledger`]. It has no clock, thread or task of its own.
//!
//! An activation has three phases: it claims the shard, loads the state that has to be in memory, and serves until
//! another activation fences it off.

mod commands;
mod commit;
mod entities;
mod events;
mod idempotency;
mod interface;
mod journals;
mod lag;
mod links;
mod load;
mod messages;
mod monitor;
mod operator;
mod quarantine;
mod replica;
mod resealing;
mod row_cache;
mod run;
mod scheduler;
mod shard;
mod spans;
mod split;
mod stored;
mod view;
mod volatile;
mod wake_ups;

pub use events::EventGap;
pub use interface::{
    CommandAdmission, ExecutorInput, ExecutorLimits, ExecutorOutput, ExecutorSetup, ExecutorStatus,
};
pub use load::{HotEntitySample, ShardLoadSample};
pub use monitor::{FaultCause, HandlerFault, HandlerMonitor, HandlerRun};
pub use replica::ReplicaSnapshot;
pub use run::{DetachedRun, FinishedRun, Workers};
pub use shard::Executor;
pub(crate) use split::{SplitControlMessage, SplitRouting};
pub(crate) use stored::LinkIn;
