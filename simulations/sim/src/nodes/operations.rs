//! Operations under an `Idempotency-Key`, on the driver that ships: a repeat gets the first reply and writes nothing.
//!
//! The operation branches on counters that all clients change, so a repeat that queried again would take another path.

use std::rc::Rc;
use std::sync::Arc;
use std::time::Duration;

use boot::secret::ClusterSecret;
use cluster::request::Trace;
use cluster::slots::HashSlot;
use entity::digest::{hex, sha256};
use entity::{Caller, Id, Key, Problem, ProblemClass, RequestContext, Time};
use futures::future::join_all;
use gateway::driver::{OperationDriver, RequestScope};
use gateway::idempotency::IdempotencyKey;
use runtime::clock::WallClock;
use tokio::time::{Instant, sleep, timeout};

use super::cluster::{NodeWorld, NodeWorldPhase};
use super::plan::OPERATIONS;
use super::sockets::workload_state::{config, ports};
use crate::chance::Rng;
use crate::finding::Oracle;
use crate::workloads::counter::{Add, Total};

/// No other workload uses these counters. The first is at the home of the keys.
const COUNTERS: [u64; 3] = [9_100, 9_101, 9_102];

const CLIENTS: u64 = 3;

/// Requests of one client, at most.
const REQUESTS_MAX: u64 = 8;

/// The time of one attempt.
const TIMEOUT: Duration = Duration::from_secs(5);

/// Most attempts of one request. After the faults, these are enough for an answer.
const ATTEMPTS_MAX: u32 = 40;

const REFUSED: ProblemClass = ProblemClass { status: 409, code: "sim_sum" };

/// The sums that a request has seen, or its refusal.
type IdempotentReply = Result<Vec<u64>, Problem>;

/// Adds to one or two counters, which the sum of another one chooses. It may be refused before and after the first.
async fn operation(number: u64, cx: &RequestContext) -> Result<Vec<u64>, Problem> {
    let counter = |sum: u64| COUNTERS[usize::try_from(sum % 3).expect("small")];
    let mut seen = Vec::new();
    for round in 0..2 {
        let sum = cx.ask(&counter(number + round), &Total {}).await?.sum;
        seen.push(sum);
        if sum % 5 == 4 {
            return Err(REFUSED.because(format!("The sums are {seen:?}.")));
        }
        if round == 0 || sum.is_multiple_of(2) {
            let add = Add { operation: 2 * number + round, amount: 1 + number % 4 };
            seen.push(cx.call(&counter(sum), &add).await?);
        }
        if number.is_multiple_of(3) {
            break;
        }
    }
    Ok(seen)
}

/// Runs the clients until the faults are over, and then repeats all their requests.
pub(super) async fn run(world: Rc<NodeWorld>) {
    let home = HashSlot::of(&COUNTERS[0].to_bytes());
    let is_home = |it: &Id| HashSlot::of(&it.to_bytes()) == home;
    let account = (0..=u128::MAX).map(Id).find(is_home).expect("every slot has ids");
    let client = |name: &str| IdempotentClient {
        world: Rc::clone(&world),
        account,
        chance: Rng::of(world.parts.plan.seed, &format!("{OPERATIONS}: {name}")),
    };
    let answered = join_all((0..CLIENTS).map(|it| client(&it.to_string()).work(it))).await;
    while world.phase.get() == NodeWorldPhase::Faults {
        sleep(Duration::from_millis(100)).await;
    }
    let mut client = client("repeats");
    for (number, first) in answered.into_iter().flatten() {
        client.repeat(number, &first).await;
    }
    client.check_counters().await;
}

struct ClientClock(runtime::client::Client);

impl WallClock for ClientClock {
    fn now(&self) -> Time {
        self.0.now()
    }
}

struct IdempotentClient {
    world: Rc<NodeWorld>,
    account: Id,
    chance: Rng,
}

impl IdempotentClient {
    /// Returns the requests that were answered.
    async fn work(mut self, client: u64) -> Vec<(u64, IdempotentReply)> {
        let duration = u64::try_from(self.world.parts.plan.duration.as_micros()).expect("seconds");
        let mut answered = Vec::new();
        for number in (0..REQUESTS_MAX).map(|it| it * CLIENTS + client) {
            sleep(self.chance.duration(10..=10 + duration / REQUESTS_MAX)).await;
            if self.world.phase.get() != NodeWorldPhase::Faults {
                break;
            }
            // A twin simulates an attempt whose client has stopped waiting.
            let chance = Rng::of(self.chance.draw(), "twin");
            let mut twin = Self { world: Rc::clone(&self.world), account: self.account, chance };
            let (first, other) = tokio::join!(self.request(number), twin.request(number));
            if first.is_some() && other.is_some() && first != other {
                self.blame(format!("request {number} is answered {first:?} and {other:?}"));
            }
            answered.extend(first.or(other).map(|it| (number, it)));
        }
        answered
    }

    async fn repeat(&mut self, number: u64, first: &IdempotentReply) {
        let name = hex(&sha256(number.to_string().as_bytes()));
        let stored =
            |world: &NodeWorld| world.entry_checker.with(|it| it.count_replies(name.as_bytes()));
        let before = stored(&self.world);
        let repeat = self.request(number).await;
        if repeat.as_ref() != Some(first) {
            self.blame(format!("request {number} is answered {first:?}, and later {repeat:?}"));
        } else if stored(&self.world) != before {
            self.blame(format!("the repeat of request {number} has executed a command"));
        }
    }

    /// No command has taken effect twice, also not at different counters.
    async fn check_counters(&mut self) {
        let read = async |cx: RequestContext| {
            let totals = cx.ask_many(COUNTERS.map(|it| (it, Total {}))).await?;
            let log = totals.into_iter().flatten().flat_map(|it| it.log);
            Ok(log.map(|(_, operation)| operation).collect())
        };
        let Some(Ok(mut added)) = self.attempts(None, read).await else {
            return self.blame("the counters do not answer".to_owned());
        };
        added.sort_unstable();
        if let Some(twice) = added.windows(2).find(|it| it[0] == it[1]) {
            self.blame(format!("request {} has taken effect twice", twice[0] / 2));
        }
    }

    async fn request(&mut self, number: u64) -> Option<IdempotentReply> {
        let key = IdempotencyKey::new(&Caller::Account(self.account), number.to_string(), [0; 32]);
        self.attempts(Some(key), move |cx| async move { operation(number, &cx).await }).await
    }

    /// Runs an operation on any node, until one gives a reply or a refusal.
    async fn attempts<F: Future<Output = IdempotentReply> + Send + 'static>(
        &mut self,
        key: Option<IdempotencyKey>,
        operation: impl Fn(RequestContext) -> F + Copy + Send + Sync + 'static,
    ) -> Option<IdempotentReply> {
        for _ in 0..ATTEMPTS_MAX {
            if let Some(client) = self.world.any_client(&mut self.chance) {
                let context = client.router().peers().context().clone();
                let ports = ports(self.chance.draw(), Arc::new(ClientClock(client.clone())));
                let driver =
                    OperationDriver::new(&client, &ports, &config(), &ClusterSecret::of(&[0; 32]));
                let scope = RequestScope {
                    caller: Caller::Account(self.account),
                    key: key.clone(),
                    deadline: Instant::now() + TIMEOUT,
                    trace: Trace::default(),
                    is_counted: false,
                };
                // As a task of the node, which may end between two commands.
                let running = context.spawn(async move { driver.run(&scope, operation).await });
                match timeout(TIMEOUT, running).await {
                    Ok(Ok(Err(problem))) if problem.class.status >= 500 => {}
                    Ok(Ok(reply)) => return Some(reply),
                    Ok(Err(_)) | Err(_) => {}
                }
            }
            sleep(self.chance.duration(1_000..=500_000)).await;
        }
        None
    }

    fn blame(&self, what: String) {
        self.world.blame(Oracle::Workload(OPERATIONS).finds(what));
    }
}
