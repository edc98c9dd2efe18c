//! Clients that let replicas answer. A session reads its writes, has monotonic reads, and sees no effect before its
//! cause; an eventual read is no staler than it reports.
//!
//! One client counts up the first of each pair of counters, and when that is acknowledged the second one.

use std::cell::RefCell;
use std::rc::Rc;
use std::time::Duration;

use cluster::request::ShardResponse;
use entity::Data;
use entity::registry::EncodedOutcome;
use runtime::client::Client;
use runtime::reads::{Consistency, ReadSession, SessionStamp};
use tokio::task::spawn_local;
use tokio::time::{Instant, sleep, timeout};
use workload::Call;

use super::cluster::{NodeWorld, NodeWorldPhase};
use super::load::attempt;
use crate::chance::Rng;
use crate::finding::Oracle;
use crate::workloads::counter::{Add, CounterTotals, Total};

/// Cause and effect. No workload uses these counters.
const PAIRS: [[u64; 2]; 2] = [[9_000, 9_001], [9_002, 9_003]];

/// A node that is killed answers nothing.
const TIMEOUT: Duration = Duration::from_secs(15);

/// When each counter was known to have which sum.
type AcknowledgedSums = Rc<RefCell<Vec<(u64, Instant, u64)>>>;

/// A client with a session.
struct SessionClient {
    world: Rc<NodeWorld>,
    chance: Rng,
    /// The node that it stays with, mostly.
    client: Option<Client>,
    stamp: Option<SessionStamp>,
}

/// Runs the clients during the fault phase.
pub(super) fn begin(world: &Rc<NodeWorld>) {
    let acknowledged = AcknowledgedSums::default();
    for pair in PAIRS {
        let session = |name| SessionClient {
            world: Rc::clone(world),
            chance: Rng::of(world.parts.plan.seed, &format!("{name} of {pair:?}")),
            client: None,
            stamp: None,
        };
        spawn_local(session("writer").write(pair, Rc::clone(&acknowledged)));
        spawn_local(session("reader").read(pair));
        spawn_local(session("eventual reader").read_eventually(pair[0], Rc::clone(&acknowledged)));
    }
}

impl SessionClient {
    async fn write(mut self, pair: [u64; 2], acknowledged: AcknowledgedSums) {
        while self.pause(300_000).await {
            for counter in pair {
                let add = Call::command(&counter, &Add { operation: 1, amount: 1 });
                let Some(sum) = self.in_session::<u64>(&add).await else { break };
                acknowledged.borrow_mut().push((counter, Instant::now(), sum));
                if self.chance.flips() {
                    let read = self.sum(counter).await;
                    self.expect(read, sum, "it has written itself");
                }
            }
        }
    }

    async fn read(mut self, [cause, effect]: [u64; 2]) {
        let mut seen = 0;
        while self.pause(60_000).await {
            let read = self.sum(effect).await;
            self.expect(read, seen, "it has seen before");
            seen = read.unwrap_or(seen);
            if self.chance.flips() {
                let read = self.sum(cause).await;
                self.expect(read, seen, "the effect that it has seen");
            }
        }
    }

    async fn read_eventually(mut self, counter: u64, acknowledged: AcknowledgedSums) {
        while self.pause(100_000).await {
            let bound = self.chance.flips().then(|| self.chance.duration(0..=2_000_000));
            let (total, asked) = (Call::query(&counter, &Total {}), Instant::now());
            let answer = self.ask::<CounterTotals>(Consistency::Eventual(bound), &total).await;
            let Some((totals, reads)) = answer else { continue };
            let age = reads.age();
            let is_due = |it: &&(u64, Instant, u64)| it.0 == counter && it.1 + age < asked;
            let due = acknowledged.borrow().iter().filter(is_due).map(|it| it.2).max();
            self.expect(Some(totals.sum), due.unwrap_or(0), &format!("{age:?} before"));
            if bound.is_some_and(|it| age > it) {
                self.world
                    .blame(Oracle::Consistency.finds(format!("{age:?} old, above {bound:?}")));
            }
        }
    }

    /// Waits for up to `micros` microseconds. Returns whether to continue.
    async fn pause(&mut self, micros: u64) -> bool {
        sleep(self.chance.duration(100..=micros)).await;
        self.world.phase.get() == NodeWorldPhase::Faults
    }

    fn expect(&self, read: Option<u64>, least: u64, why: &str) {
        if let Some(read) = read.filter(|it| *it < least) {
            let what = format!("a client reads {read}, less than the {least} of {why}");
            self.world.blame(Oracle::Consistency.finds(what));
        }
    }

    async fn sum(&mut self, counter: u64) -> Option<u64> {
        self.in_session::<CounterTotals>(&Call::query(&counter, &Total {})).await.map(|it| it.sum)
    }

    async fn in_session<R: Data>(&mut self, call: &Call) -> Option<R> {
        let (reply, reads) = self.ask(Consistency::Session(self.stamp), call).await?;
        self.stamp = Some(reads.stamp());
        Some(reply)
    }

    async fn ask<R: Data>(
        &mut self,
        consistency: Consistency,
        call: &Call,
    ) -> Option<(R, ReadSession)> {
        let stays = |it: &Client| !it.router().peers().context().is_over();
        let client = self.client.take().filter(stays).filter(|_| self.chance.below(50) > 0);
        let client = client.or_else(|| self.world.any_client(&mut self.chance))?;
        self.client = Some(client.clone());
        let (reads, call) = (ReadSession::new(client.node(), consistency), call.clone());
        // As a task of the node, which is suspended and ends with it.
        let asking = client.router().peers().context().clone().spawn(reads.scope(async move {
            ReadSession::allow_replicas();
            attempt(&client, &call, None).await
        }));
        let ShardResponse::Outcome(EncodedOutcome::Reply(bytes)) =
            timeout(TIMEOUT, asking).await.ok()?.ok()?
        else {
            return None;
        };
        Some((R::decode(&bytes).expect("encoded by a counter"), reads))
    }
}
