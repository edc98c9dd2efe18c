//! Tests of the executor's guarantees, on an in-memory ledger.
#![expect(clippy::unwrap_used, reason = "a test")]

extern crate entity as roost;

mod answers;
mod events;
mod inspect;
mod journals;
mod lag;
mod limits;
mod messages;
mod names;
mod neighbours;
mod quarantine;
mod recovery;
mod releases;
mod rig;
mod sealing;
mod splits;
mod streams;
mod transactions;

use std::time::Duration;

use cluster::executor::{ExecutorInput, ExecutorLimits};
use cluster::ledger::Ledger;
use cluster::memory::{CommitFate, CompletionOrder, ReadBehavior};
use cluster::operator::{
    DeadLetterError, DeadLetterView, Discard, ListDeadLetters, ListQuarantined, Redrive, Release,
};
use cluster::request::{RequestKind, ShardFailure, ShardResponse};
use cluster::slots::ShardId;
use cluster::stream::StreamId;
use entity::registry::EncodedOutcome;
use entity::transaction::TransactionLimit;
use entity::{Command, EntityAddress, Id, Key, Kind, Time};
use probe::{Mutant, Point, ProbeConfig, assert_kills};
use rig::kinds::{
    Add, AddError, Announce, CountRows, ForgetLog, Forward, Later, LogOf, Look, Looks, Misbehave,
    Name, Note, Pass, Recall, Recalled, Remember, Tally, Tick,
};
use rig::world::{SENDER, World, decode, inside, outside, request};

fn name(text: &str) -> Name {
    Name(text.into())
}

fn count(world: &mut World, of: &str) -> u64 {
    look(world, of).count
}

fn look(world: &mut World, at: &str) -> Looks {
    world.ask(&name(at), &Look).unwrap().unwrap()
}
