//! Shards: the executor that runs entities, the ledgers it commits to, and the links between shards.
//!
//! Start at [`request`], which is the input of the [`executor`]. That commits each [`record`] to a [`ledger`], under
//! the keys of [`storage`]. [`meta`] holds the cluster's nodes and assignments, and [`limits`] every limit of a shard.

pub mod backup;
pub mod conformance;
pub mod credentials;
pub mod envelope;
pub mod events;
pub mod executor;
pub mod fair;
pub mod inspect;
pub mod journal;
pub mod ledger;
pub mod limits;
pub mod memory;
pub mod meta;
pub mod operator;
pub mod placement;
pub mod record;
pub mod recovery;
pub mod reply;
pub mod request;
pub mod sender;
pub mod sharing;
pub mod slots;
pub mod storage;
pub mod stream;
pub mod trace;
pub mod transport;
