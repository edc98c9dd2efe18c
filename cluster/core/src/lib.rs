//! Shards: the executor that runs entities, the ledgers it commits to, and the links between shards.
//!
//! In reading order:
//!
//! | module          | is                                                                          |
//! |-----------------|-----------------------------------------------------------------------------|
//! | [`request`]     | requests to a shard, answers, and failures                                  |
//! | [`executor`]    | executor: runs entities and commits their effects, as a plain state machine |
//! | [`fair`]        | fair queuing by cost                                                        |
//! | [`record`]      | contents of one commit, with the fence that stops an old activation         |
//! | [`journal`]     | layout of writes that span records                                          |
//! | [`ledger`]      | port between the executor and the replicated log                            |
//! | [`memory`]      | in-memory ledger with scripted outcomes                                     |
//! | [`conformance`] | conformance suite for ledgers                                               |
//! | [`operator`]    | operator interface of a shard: dead letters, quarantine                     |
//! | [`inspect`]     | queries for the operator's view of one entity                               |
//! | [`credentials`] | resealing of credentials, and the list of locked ones                       |
//! | [`events`]      | event log of a shard, for consumers outside handlers                        |
//! | [`stream`]      | stream interface of a shard, for subscribed nodes                           |
//! | [`meta`]        | cluster metadata: nodes and shard assignments                               |
//! | [`placement`]   | replica placement by rendezvous hashing                                     |
//! | [`reply`]       | stored replies, for deduplication of retries                                |
//! | [`sender`]      | command ids, and acknowledgement of replies                                 |
//! | [`slots`]       | mapping of keys to slots, and of slots to shards                            |
//! | [`storage`]     | keys of all stored rows                                                     |
//! | [`sharing`]     | layout of a Raft group that several shards share                            |
//! | [`envelope`]    | messages between shards                                                     |
//! | [`trace`]       | trace context and spans                                                     |
//! | [`backup`]      | consistent cut of all shards                                                |
//! | [`recovery`]    | one state of replicas of different moments, after a lost quorum             |
//! | [`transport`]   | port to the other nodes                                                     |
//! | [`limits`]      | every limit of a shard, with unit and reason                                |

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
