//! Interface of the executor: its setup, inputs, outputs and status.

use std::sync::Arc;

use bytes::Bytes;
use entity::Release;
use entity::registry::Registry;

use super::knobs::Knobs;
use super::load::Load;
use crate::request::{Answer, Request};
use crate::slots::{Directory, ShardId};
use crate::stream::{Mark, Publication, StreamId};

/// Parts and settings of an executor.
#[derive(Clone, Debug)]
pub struct Setup {
    /// Which shard.
    pub shard: ShardId,
    /// The cluster incarnation.
    pub incarnation: u64,
    /// The registered kinds.
    pub registry: Arc<Registry>,
    /// Which shard has which slots.
    pub directory: Arc<Directory>,
    /// What layouts may be written.
    pub release: Release,
    /// Seed of the random numbers that handlers see.
    pub chance: u64,
    /// Limits.
    pub knobs: Knobs,
}

/// Which commands are taken.
#[derive(Clone, Copy, Debug, Eq, PartialEq)]
pub enum Admission {
    /// All commands.
    All,
    /// None: the disk does not keep up.
    None,
    /// Only commands that free space: the disk is full.
    Freeing,
}

/// Input of an executor.
#[derive(Clone, Debug)]
pub enum Input {
    /// A request from outside. Its answer has the same ticket.
    Request {
        /// Chosen by the driver.
        ticket: u64,
        /// The request.
        request: Request,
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
    /// A shard is led elsewhere than was thought: what was sent to it lately may not have arrived.
    Redirected(ShardId),
    /// Items appended to a stream from now on are published.
    Follow(StreamId),
    /// The items of a stream are no longer wanted.
    Unfollow(StreamId),
    /// Turns reports of changed entities on or off.
    ReportChanges(bool),
    /// The splits that the meta group knows of.
    Splits {
        /// The directory after those that are complete.
        directory: Arc<Directory>,
        /// The shard that is being split.
        splitting: Option<ShardId>,
    },
}

/// Output of an executor.
#[derive(Clone, Debug)]
pub enum Output {
    /// The answer to a request.
    Answer {
        /// Ticket of the request.
        ticket: u64,
        /// What became of it.
        answer: Answer,
    },
    /// An envelope for another shard, sealed.
    Envelope {
        /// The receiver.
        to: ShardId,
        /// The envelope.
        envelope: Bytes,
    },
    /// Envelopes of another shard have been handled.
    Acknowledge {
        /// Their sender.
        to: ShardId,
        /// Number of the last one.
        number: u64,
    },
    /// An item of a followed stream has committed.
    Published(Publication),
    /// A change of this entity has committed.
    Changed(Mark),
    /// This activation is over: make a new executor, or none.
    Ended,
}

/// How a shard is doing.
#[derive(Clone, Debug, Eq, PartialEq)]
pub struct Status {
    /// Which shard.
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
    /// Entities that wait for an operator.
    pub quarantined: usize,
    /// Dead letters that an operator has neither redriven nor deleted.
    pub dead_letters: u64,
    /// What it has handled lately.
    pub load: Load,
}
