//! Interface of the executor: its setup, limits, inputs, outputs and status.

use std::sync::Arc;

use bytes::Bytes;
use entity::Release;
use entity::registry::Registry;

use super::load::ShardLoadSample;
use crate::limits;
use crate::request::{EntityRequest, ShardResponse};
use crate::slots::{ShardId, SlotDirectory};
use crate::stream::{ChangeMark, CommittedStreamItem, StreamId};

/// Dependencies and settings of an executor.
#[derive(Clone, Debug)]
pub struct ExecutorSetup {
    pub shard: ShardId,
    /// The cluster incarnation.
    pub incarnation: u64,
    pub registry: Arc<Registry>,
    /// The mapping of slots to shards.
    pub directory: Arc<SlotDirectory>,
    /// The finalized release, whose layouts may be written.
    pub release: Release,
    /// Seed of the random numbers that handlers see.
    pub chance: u64,
    pub knobs: ExecutorLimits,
}

/// The commands that a shard admits, depending on the state of its disk.
#[derive(Clone, Copy, Debug, Eq, PartialEq)]
pub enum CommandAdmission {
    All,
    /// No commands: the disk does not keep up.
    None,
    /// Only commands that free space: the disk is full.
    Freeing,
}

/// Input of an executor.
#[derive(Clone, Debug)]
pub enum ExecutorInput {
    /// A request from outside. Its answer has the same ticket.
    Request {
        /// Chosen by the driver.
        ticket: u64,
        request: EntityRequest,
    },
    /// An envelope from another shard, sealed.
    Envelope(Bytes),
    /// The other end of a link has handled all envelopes up to a number.
    Acknowledged {
        /// The cluster incarnation that the number belongs to.
        incarnation: u64,
        /// The receiver of the envelopes.
        by: ShardId,
        /// Number of the last one.
        number: u64,
    },
    /// The leader of a shard has changed, so recent envelopes and acknowledgements to it may be lost.
    Redirected(ShardId),
    /// Starts publishing the items that are appended to a stream.
    Follow(StreamId),
    /// Stops publishing the items of a stream.
    Unfollow(StreamId),
    /// Turns reports of changed entities on or off.
    ReportChanges(bool),
    /// The splits that the meta group knows of.
    Splits {
        /// The directory after those that are complete.
        directory: Arc<SlotDirectory>,
        /// The shard that is being split.
        splitting: Option<ShardId>,
    },
}

/// Output of an executor.
#[derive(Clone, Debug)]
pub enum ExecutorOutput {
    /// The answer to a request.
    Answer { ticket: u64, answer: ShardResponse },
    /// An envelope for another shard, sealed.
    Envelope { to: ShardId, envelope: Bytes },
    /// Acknowledges the handled envelopes of another shard.
    Acknowledge {
        /// Their sender.
        to: ShardId,
        /// Number of the last one.
        number: u64,
    },
    /// An item of a followed stream has committed.
    Published(CommittedStreamItem),
    /// A change of this entity has committed.
    Changed(ChangeMark),
    /// This activation has ended. Serving the shard again needs a new executor.
    Ended,
}

/// Status and counters of a shard.
#[derive(Clone, Debug, Eq, PartialEq)]
pub struct ExecutorStatus {
    pub shard: ShardId,
    /// Whether it serves.
    pub serving: bool,
    /// The activation, 0 before it has begun.
    pub activation: u64,
    /// Records committed by this activation.
    pub committed: u64,
    /// Records in flight.
    pub in_flight: u64,
    /// Requests and messages that wait.
    pub queued: usize,
    /// Entities in memory.
    pub live: usize,
    /// Bytes of envelopes that are not acknowledged.
    pub outbox_bytes: usize,
    /// Wake-ups that are not due yet.
    pub wake_ups: usize,
    pub quarantined: usize,
    /// Dead letters that an operator has neither redriven nor deleted.
    pub dead_letters: u64,
    /// Its recent load.
    pub load: ShardLoadSample,
}

/// The limits for batching and back-pressure. Correctness depends on none of them.
#[derive(Clone, Debug, Eq, PartialEq)]
pub struct ExecutorLimits {
    /// [`limits::QUEUE_MAX`]
    pub queue_max: usize,
    /// [`limits::BATCH_COMMANDS_MAX`]
    pub batch_commands_max: usize,
    /// [`limits::BATCH_BYTES`]
    pub batch_bytes: usize,
    /// [`limits::BATCH_COMMANDS_EAGER`]
    pub batch_commands_eager: usize,
    /// [`limits::RECORDS_IN_FLIGHT_MAX`]
    pub records_in_flight_max: u64,
    /// [`limits::STEP_COMMANDS_MAX`]
    pub step_commands_max: usize,
    /// [`limits::OUTBOX_BYTES_SOFT`]
    pub outbox_bytes_soft: usize,
    /// [`limits::OUTBOX_BYTES_HARD`]
    pub outbox_bytes_hard: usize,
    /// [`limits::LINK_WINDOW`]
    pub link_window: usize,
    /// [`limits::LINK_TURN`]
    pub link_turn: usize,
    /// [`limits::LIVE_MAX`]
    pub live_max: usize,
    /// [`limits::REMOVALS_GATHERED_MAX`]
    pub removals_gathered_max: usize,
    /// [`limits::WAKE_UPS_MAX`]
    pub wake_ups_max: usize,
    /// [`limits::LOAD_ROWS`]
    pub load_rows: usize,
    /// [`limits::JOURNAL_PART_BYTES`]
    pub journal_part_bytes: usize,
}

impl Default for ExecutorLimits {
    fn default() -> Self {
        Self {
            queue_max: limits::QUEUE_MAX,
            batch_commands_max: limits::BATCH_COMMANDS_MAX,
            batch_bytes: limits::BATCH_BYTES,
            batch_commands_eager: limits::BATCH_COMMANDS_EAGER,
            records_in_flight_max: limits::RECORDS_IN_FLIGHT_MAX,
            step_commands_max: limits::STEP_COMMANDS_MAX,
            outbox_bytes_soft: limits::OUTBOX_BYTES_SOFT,
            outbox_bytes_hard: limits::OUTBOX_BYTES_HARD,
            link_window: limits::LINK_WINDOW,
            link_turn: limits::LINK_TURN,
            live_max: limits::LIVE_MAX,
            removals_gathered_max: limits::REMOVALS_GATHERED_MAX,
            wake_ups_max: limits::WAKE_UPS_MAX,
            load_rows: limits::LOAD_ROWS,
            journal_part_bytes: limits::JOURNAL_PART_BYTES,
        }
    }
}
