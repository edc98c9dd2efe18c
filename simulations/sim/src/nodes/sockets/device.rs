//! A simulated device: it performs its user's actions, and resumes on another node when its connection ends.

use std::collections::VecDeque;
use std::rc::Rc;
use std::time::Duration;

use actors::accounts::token::Token;
use cluster::transport::NodeId;
use entity::Time;
use serde_json::Value;
use tokio::time::{Instant, sleep, timeout};

use super::actions::{ActionOutcome, ClientAction, FollowedChannel};
use super::checker::{ChannelObservations, DevicePosition, FullRead};
use super::http;
use super::pipe::{PipeBehavior, SimulatedPipe};
use super::talk::DeviceConnection;
use super::workload_state::SocketWorkload;
use crate::chance::{Probability, Rng};
use crate::finding::Oracle;
use crate::nodes::cluster::{NodeWorld, NodeWorldPhase};
use crate::nodes::fault_injection::true_time;
use crate::nodes::plan::FaultClass;

/// How long a device waits for an answer to a request of HTTP.
const ANSWER_MAX: Duration = Duration::from_secs(15);

/// Probability that a device's next action is to log out.
const LOG_OUTS: Probability = Probability(70_000);

/// How long a node may serve a client whose session is over: it checks every second, and disconnects when it
/// cannot verify the session for five.
const OUT_MAX: Duration = Duration::from_secs(10);

/// The handle of a user.
pub(super) fn handle(user: usize) -> String {
    format!("user_{user}")
}

pub struct SimulatedSocketDevice {
    pub(super) world: Rc<NodeWorld>,
    pub(super) sockets: Rc<SocketWorkload>,
    pub(super) number: usize,
    pub(super) user: usize,
    pub(super) chance: Rng,
    /// The user's token, once known.
    pub(super) token: String,
    /// When its session ended, if it has.
    pub(super) out_at: Option<Instant>,
    /// The action in progress.
    pub(super) hand: Option<PendingAction>,
    /// Number of actions so far.
    pub(super) action_count: u64,
    /// The time of its next action.
    pub(super) next_at: Instant,
    /// The pages of a full read, so far.
    pub(super) look: Option<FullRead>,
    /// Ping interval; `None` if the device leaves pings to the node.
    pub(super) ping_period: Option<Duration>,
}

/// An action in progress.
pub(super) struct PendingAction {
    pub(super) action: ClientAction,
    pub(super) key: String,
    /// Earliest time of the next attempt.
    pub(super) at: Instant,
    /// Whether it is sent over its own HTTP connection. Retries use the same transport.
    pub(super) is_http: bool,
    /// The first reply. The device acts as if that were lost, so each action is repeated.
    first: Option<Value>,
}

impl SimulatedSocketDevice {
    /// A device that is not connected yet.
    pub(super) fn new(world: &Rc<NodeWorld>, sockets: &Rc<SocketWorkload>, number: usize) -> Self {
        let mut chance = Rng::of(world.parts.plan.seed, &format!("device {number}"));
        let ping_period = Duration::from_millis(chance.magnitude(500..=8_000));
        Self {
            world: Rc::clone(world),
            sockets: Rc::clone(sockets),
            number,
            user: sockets.plan.devices[number],
            ping_period: (!chance.hits(Probability(200_000))).then_some(ping_period),
            chance,
            token: String::new(),
            out_at: None,
            hand: None,
            action_count: 0,
            next_at: Instant::now(),
            look: None,
        }
    }

    /// Connects and reconnects for the whole run.
    pub(super) async fn live(mut self) {
        loop {
            if let Some((node, pipe)) = self.connect() {
                self.sockets.count(|it| it.connections += 1);
                let talk = DeviceConnection::new(&mut self, node);
                if let Err(what) = talk.hold(&mut self, pipe).await {
                    self.blame(&what);
                }
            }
            let is_poll_due =
                self.phase() != NodeWorldPhase::Faults || self.chance.hits(Probability(800_000));
            let limit = if is_poll_due { 200_000 } else { 3_000_000 };
            sleep(self.chance.duration(100..=limit)).await;
        }
    }

    /// Connects to a random node; none if that is down.
    fn connect(&mut self) -> Option<(NodeId, SimulatedPipe)> {
        let going: Vec<_> = self.world.going().into_keys().collect();
        if going.is_empty() {
            return None;
        }
        let node = *self.chance.pick(&going);
        let behavior = match self.phase() {
            NodeWorldPhase::Faults => self.sockets.plan.faults.behavior(&mut self.chance),
            NodeWorldPhase::Setup | NodeWorldPhase::Recovery => PipeBehavior::calm(),
        };
        let gateways = self.sockets.gateways.borrow();
        Some((node, gateways.get(&node)?.connect(&behavior, &mut self.chance)?))
    }

    /// Starts the next action, if there is one.
    pub(super) fn start_action(&mut self) {
        if self.hand.is_some()
            || self.out_at.is_some()
            || self.token.is_empty() && self.action_count > 0
        {
            return;
        }
        if let Some(action) = self.next() {
            self.begin(action);
        }
    }

    fn begin(&mut self, action: ClientAction) {
        self.action_count += 1;
        self.world.counts.calls.set(self.world.counts.calls.get() + 1);
        let key = format!("d{}n{}", self.number, self.action_count);
        let (now, order) = (self.now(), (self.number, self.action_count));
        self.sockets.action_log.borrow_mut().begin(self.user, order, &action, now);
        let is_http = self.chance.hits(self.sockets.plan.http);
        self.hand = Some(PendingAction { action, key, at: Instant::now(), is_http, first: None });
    }

    /// Its next action: an assigned one or, during faults, a random one.
    fn next(&mut self) -> Option<ClientAction> {
        let assigned = self.with_todo(VecDeque::pop_front);
        if assigned.is_some() {
            return assigned;
        }
        let plan = &self.world.parts.plan;
        let is_done = self.action_count >= self.sockets.plan.actions_max;
        if self.phase() != NodeWorldPhase::Faults || is_done || Instant::now() < self.next_at {
            return None;
        }
        let mean = u64::try_from(plan.duration.as_micros()).expect("seconds");
        let mean = mean / self.sockets.plan.actions_max;
        self.next_at = Instant::now() + self.chance.duration(10..=10 + 2 * mean);
        Some(self.imagine())
    }

    fn imagine(&mut self) -> ClientAction {
        if self.number != self.user
            && self.chance.hits(LOG_OUTS)
            && let Ok(Token { session, .. }) = self.token.parse()
        {
            return ClientAction::LogOut { session };
        }
        let what = self.chance.below(10);
        let action_log = self.sockets.action_log.borrow();
        if what == 0
            && let Some(post) = action_log.any_of(self.number)
        {
            return ClientAction::Delete { post: post.to_owned() };
        }
        let whom = self.chance.index(action_log.users.len());
        // Only the first device of a user, so that it is known what was done last.
        let is_free = self.number == self.user && whom != self.user;
        if what < 3
            && is_free
            && !action_log.steady.contains(&(self.user, whom))
            && let Some(user) = action_log.users[whom]
        {
            let is_follow = self.chance.flips();
            return if is_follow {
                ClientAction::Follow { whom, user }
            } else {
                ClientAction::Unfollow { whom, user }
            };
        }
        let padding = usize::try_from(self.chance.magnitude(1..=2_000)).expect("small");
        ClientAction::Publish {
            body: format!("d{} n{} {}", self.number, self.action_count, "x".repeat(padding)),
        }
    }

    /// Sends the pending action over its own HTTP connection.
    pub(super) async fn exchange(&mut self) {
        let Some(hand) = self.hand.take() else { return };
        let outcome = match self.connect() {
            None => ActionOutcome::Again,
            Some((_, pipe)) => {
                let asked = http::request(pipe, hand.action.http(), &self.token, &hand.key);
                timeout(ANSWER_MAX, asked).await.unwrap_or(ActionOutcome::Again)
            }
        };
        self.hand = Some(hand);
        self.conclude(outcome);
    }

    /// Handles the outcome of the pending action.
    pub(super) fn conclude(&mut self, outcome: ActionOutcome) {
        let Some(mut hand) = self.hand.take() else { return };
        let outcome = match (outcome, &hand.first) {
            (ActionOutcome::Done(reply), None) => {
                hand.first = Some(reply);
                ActionOutcome::Again
            }
            (ActionOutcome::Done(reply), Some(first)) if reply != *first => {
                return self.blame(&format!("{:?} is answered {first}, then {reply}", hand.action));
            }
            (outcome, _) => outcome,
        };
        match outcome {
            ActionOutcome::Again => {
                hand.at = Instant::now() + self.chance.duration(1_000..=500_000);
                self.hand = Some(hand);
            }
            // This is a retry. A socket does not accept the revoked token for a repeat.
            ActionOutcome::Refused(_) if matches!(hand.action, ClientAction::LogOut { .. }) => {
                self.out_at = Some(Instant::now());
            }
            ActionOutcome::Refused(why) => {
                self.blame(&format!("{:?} was refused: {why}", hand.action));
            }
            ActionOutcome::Done(value) => {
                let now = self.now();
                let ended = {
                    let mut action_log = self.sockets.action_log.borrow_mut();
                    action_log.end(self.user, &hand.action, &value, now)
                };
                if let Err(what) = ended {
                    self.blame(&format!("{:?}: {what}", hand.action));
                }
                if let Some(token) = value["token"].as_str() {
                    token.clone_into(&mut self.token);
                }
                if matches!(hand.action, ClientAction::LogOut { .. }) {
                    self.out_at = Some(Instant::now());
                }
            }
        }
    }

    /// Whether its session has ended, or may have.
    pub(super) fn is_out(&self) -> bool {
        let may_be = |it: &PendingAction| matches!(it.action, ClientAction::LogOut { .. });
        self.out_at.is_some() || self.hand.as_ref().is_some_and(may_be)
    }

    /// Whether a connection is still served although the session ended long ago. A suspended node may send late what it
    /// would have sent before.
    pub(super) fn is_served_long(&self, opened: Instant) -> bool {
        let since = self.out_at.map(|it| it.max(opened));
        let may_pause = self.world.parts.plan.faults.has(FaultClass::Pause);
        !may_pause && since.is_some_and(|it| it.elapsed() > OUT_MAX)
    }

    /// Logs in again, after a node has reported that the session is over.
    pub(super) fn log_in_again(&mut self) {
        (self.out_at, self.hand) = (None, None);
        self.token.clear();
        self.begin(ClientAction::LogIn { handle: handle(self.user) });
    }

    /// Records a page of the feed, and returns the next cursor, if any.
    pub(super) fn looked(&mut self, page: &Value) -> Option<String> {
        let mut look = self.look.take()?;
        look.items.extend(page["items"].as_array().into_iter().flatten().cloned());
        if let Some(next) = page["next"].as_str() {
            self.look = Some(look);
            return Some(next.to_owned());
        }
        self.with_seen(FollowedChannel::Feed, |seen| {
            seen.needs_full_read = false;
            seen.looks.push(look);
        });
        self.sockets.count(|it| it.looks += 1);
        None
    }

    /// Begins a full read.
    pub(super) fn begin_look(&mut self) {
        let offset = self.position(FollowedChannel::Feed).map_or(0, |it| it.offset);
        self.look = Some(FullRead { offset, at: self.now(), items: Vec::new() });
    }

    /// Its position in a channel.
    pub(super) fn position(&self, topic: FollowedChannel) -> Option<DevicePosition> {
        self.with_seen(topic, |seen| seen.position.clone())
    }

    pub(super) fn with_seen<R>(
        &self,
        topic: FollowedChannel,
        work: impl FnOnce(&mut ChannelObservations) -> R,
    ) -> R {
        let mut seen = self.sockets.seen.borrow_mut();
        work(seen.entry((self.number, topic)).or_default())
    }

    fn with_todo<R>(&self, work: impl FnOnce(&mut VecDeque<ClientAction>) -> R) -> R {
        let mut todo = self.sockets.todo.borrow_mut();
        work(&mut todo[self.number])
    }

    pub(super) fn phase(&self) -> NodeWorldPhase {
        self.world.phase.get()
    }

    pub(super) fn now(&self) -> Time {
        true_time(self.world.parts.began)
    }

    pub(super) fn blame(&self, what: &str) {
        self.world.blame(Oracle::Sockets.finds(format!("device {}: {what}", self.number)));
    }
}
