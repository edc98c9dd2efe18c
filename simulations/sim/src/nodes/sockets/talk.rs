//! One connection of a device, from the handshake to its end.

use std::collections::{BTreeMap, BTreeSet};
use std::convert::Infallible;
use std::time::Duration;

use cluster::transport::NodeId;
use entity::Time;
use futures::{SinkExt, StreamExt};
use serde_json::{Value, json};
use tokio::time::{Instant, sleep, sleep_until, timeout};
use tokio_tungstenite::tungstenite::Message;
use tokio_tungstenite::tungstenite::protocol::CloseFrame;
use tokio_tungstenite::{WebSocketStream, client_async};
use workload::holds;

use super::actions::{ActionOutcome, ClientAction, FollowedChannel};
use super::checker::{DevicePosition, DeviceSubscribeReply, SubscriptionContext};
use super::device::SimulatedSocketDevice;
use super::pipe::SimulatedPipe;
use crate::nodes::cluster::NodeWorldPhase;

/// Timeout for the handshake, and for sending a frame.
const TIMEOUT: Duration = Duration::from_secs(5);

/// Longest silence of a node after a command or a ping.
const ANSWER_MAX: Duration = Duration::from_secs(3);

/// Longest silence of a node that sends pings itself: their interval, with a margin.
const SILENCE_MAX: Duration = Duration::from_secs(37);

/// How long a request of a device may take: its node gives up earlier.
const RPC_MAX: Duration = Duration::from_secs(15);

/// Longest interval between a device's checks for work.
const TICK: Duration = Duration::from_millis(500);

pub(super) struct DeviceConnection {
    node: NodeId,
    /// The counter for the ids of commands.
    ids: u64,
    asked: BTreeMap<u64, PendingSocketCommand>,
    live: BTreeSet<FollowedChannel>,
    /// When a failed subscription is retried.
    again: BTreeMap<FollowedChannel, Instant>,
    /// Whether it connected without a token.
    is_anonymous: bool,
    is_welcome: bool,
    opened: Instant,
    heard: Instant,
    ping_at: Instant,
    leave_at: Option<Instant>,
    hop_at: Option<Instant>,
    stall_at: Option<Instant>,
    /// When a failed read is retried.
    look_at: Instant,
}

/// A command that awaits its reply.
enum PendingSocketCommand {
    Connect,
    Ping,
    Topic {
        topic: FollowedChannel,
        since: Option<DevicePosition>,
        at: Time,
    },
    /// An unsubscription. Items that still arrive are ignored.
    Left(FollowedChannel),
    /// A command whose reply is no longer needed.
    Nothing,
    Deed {
        at: Instant,
    },
    Look {
        at: Instant,
    },
}

/// Why a connection is over.
enum DisconnectCause {
    /// It broke, or one side closed it.
    Over,
    /// The session of the device is over.
    Out,
    /// A protocol violation.
    Wrong(String),
}

type DeviceSocket = WebSocketStream<SimulatedPipe>;

impl DeviceConnection {
    pub(super) fn new(device: &mut SimulatedSocketDevice, node: NodeId) -> Self {
        let now = Instant::now();
        let faults = device.sockets.plan.faults.clone();
        let is_faulty = device.phase() == NodeWorldPhase::Faults;
        let mut once = |mean: Option<Duration>| {
            let mean = mean.filter(|_| is_faulty)?;
            let micros = u64::try_from(mean.as_micros()).expect("seconds");
            Some(now + device.chance.duration(0..=2 * micros))
        };
        let (leave_at, hop_at, stall_at) =
            (once(faults.leave), once(faults.hop), once(faults.stall));
        Self {
            node,
            ids: 0,
            asked: BTreeMap::new(),
            live: BTreeSet::new(),
            again: BTreeMap::new(),
            is_anonymous: device.token.is_empty(),
            is_welcome: false,
            opened: now,
            heard: now,
            ping_at: now + device.ping_period.unwrap_or(SILENCE_MAX),
            leave_at,
            hop_at,
            stall_at,
            look_at: now,
        }
    }

    /// Runs the connection until it ends. The error describes the node's protocol violation.
    pub(super) async fn hold(
        mut self,
        device: &mut SimulatedSocketDevice,
        pipe: SimulatedPipe,
    ) -> Result<(), String> {
        let request = "ws://roost/connection/websocket";
        let shaken = timeout(TIMEOUT, client_async(request, pipe)).await;
        let Ok(Ok((mut wire, _))) = shaken else { return Ok(()) };
        let Err(end) = self.talk(device, &mut wire).await;
        device.sockets.idle.borrow_mut()[device.number] = false;
        device.look = None;
        match end {
            DisconnectCause::Over => Ok(()),
            DisconnectCause::Out => {
                device.log_in_again();
                Ok(())
            }
            DisconnectCause::Wrong(what) => Err(format!("node {}: {what}", self.node.0)),
        }
    }

    async fn talk(
        &mut self,
        device: &mut SimulatedSocketDevice,
        wire: &mut DeviceSocket,
    ) -> Result<Infallible, DisconnectCause> {
        let connect = json!({ "connect": { "token": device.token } });
        let connect = self.command(connect, PendingSocketCommand::Connect);
        self.say(device, wire, vec![connect]).await?;
        loop {
            let lines = self.due(device)?;
            self.say(device, wire, lines).await?;
            if device.hand.as_ref().is_some_and(|it| it.is_http && it.at <= Instant::now()) {
                device.exchange().await;
            }
            self.stall(device).await;
            let next = self.next(device);
            tokio::select! {
                biased;
                heard = wire.next() => {
                    let lines = match heard {
                        Some(Ok(message)) => self.heard(device, &message)?,
                        Some(Err(_)) | None => return Err(DisconnectCause::Over),
                    };
                    self.say(device, wire, lines).await?;
                }
                () = sleep_until(next) => {}
            }
        }
    }

    /// Reads nothing for a while.
    async fn stall(&mut self, device: &mut SimulatedSocketDevice) {
        let is_due = self.stall_at.is_some_and(|at| at <= Instant::now());
        if is_due && !device.is_out() && device.phase() == NodeWorldPhase::Faults {
            self.stall_at = None;
            sleep(device.chance.duration(10_000..=15_000_000)).await;
            self.heard = Instant::now();
        }
    }

    /// The commands to send now.
    fn due(&mut self, device: &mut SimulatedSocketDevice) -> Result<Vec<Value>, DisconnectCause> {
        let now = Instant::now();
        if now >= self.silent_until(device) {
            device.sockets.count(|it| it.silent += 1);
            return Err(DisconnectCause::Over);
        }
        // A device that has received its token reconnects with it.
        let has_new_token = self.is_anonymous && !device.token.is_empty();
        let is_leaving =
            device.phase() == NodeWorldPhase::Faults && self.leave_at.is_some_and(|at| at <= now);
        if is_leaving || has_new_token {
            return Err(DisconnectCause::Over);
        }
        let mut lines = Vec::new();
        if !self.is_welcome {
            return Ok(lines);
        }
        if !device.token.is_empty() {
            lines.extend(self.hop(device));
            lines.extend(FollowedChannel::ALL.into_iter().filter_map(|it| self.follow(device, it)));
        }
        device.start_action();
        lines.extend(self.ask(device));
        lines.extend(self.look(device));
        if now >= self.ping_at && device.ping_period.is_some() {
            self.ping_at = now + device.ping_period.unwrap_or(SILENCE_MAX);
            lines.push(self.command(json!({ "ping": {} }), PendingSocketCommand::Ping));
        }
        device.sockets.idle.borrow_mut()[device.number] = self.is_idle(device);
        Ok(lines)
    }

    /// Whether everything is done, and everything is followed.
    fn is_idle(&self, device: &SimulatedSocketDevice) -> bool {
        let is_free = device.hand.is_none() && device.look.is_none() && device.out_at.is_none();
        let is_following = device.token.is_empty() || self.live.len() == FollowedChannel::ALL.len();
        let sees = !device.with_seen(FollowedChannel::Feed, |it| it.needs_full_read);
        let has_no_orders = device.sockets.todo.borrow()[device.number].is_empty();
        is_free && is_following && sees && has_no_orders
    }

    /// Unsubscribes from a channel if that is due, whether or not the subscription is confirmed yet.
    fn hop(&mut self, device: &mut SimulatedSocketDevice) -> Option<Value> {
        self.hop_at
            .filter(|at| *at <= Instant::now() && device.phase() == NodeWorldPhase::Faults)?;
        self.hop_at = None;
        let topic = *device.chance.pick(&FollowedChannel::ALL);
        let owner = device.sockets.owner(device.user, topic)?;
        self.live.remove(&topic);
        for asked in self.asked.values_mut().filter(|it| it.is_for(topic)) {
            *asked = PendingSocketCommand::Nothing;
        }
        let leave = json!({ "unsubscribe": { "channel": topic.channel(owner) } });
        Some(self.command(leave, PendingSocketCommand::Left(topic)))
    }

    /// Subscribes to a channel, if that is due.
    fn follow(
        &mut self,
        device: &mut SimulatedSocketDevice,
        topic: FollowedChannel,
    ) -> Option<Value> {
        let is_asked = self.asked.values().any(|it| it.is_for(topic));
        let is_early = self.again.get(&topic).is_some_and(|at| *at > Instant::now());
        if self.live.contains(&topic) || is_asked || is_early {
            return None;
        }
        let owner = device.sockets.owner(device.user, topic)?;
        let mut since = device.position(topic);
        let lies = device.sockets.plan.faults.lies;
        let is_calm = device.phase() != NodeWorldPhase::Faults;
        if let Some(position) = &mut since
            && device.chance.hits(lies)
            && !is_calm
        {
            device.sockets.count(|it| it.lies += 1);
            if device.chance.flips() {
                position.epoch += "0";
            } else {
                position.offset += 1_000_000;
            }
        }
        let mut subscribe = json!({ "channel": topic.channel(owner) });
        if let Some(DevicePosition { epoch, offset }) = &since {
            subscribe["recover"] = json!(true);
            subscribe["epoch"] = json!(epoch);
            subscribe["offset"] = json!(offset);
        }
        let asked = PendingSocketCommand::Topic { topic, since, at: device.now() };
        Some(self.command(json!({ "subscribe": subscribe }), asked))
    }

    /// The command for the pending action, if that goes over this connection.
    fn ask(&mut self, device: &SimulatedSocketDevice) -> Option<Value> {
        let hand = device.hand.as_ref().filter(|it| !it.is_http)?;
        let is_asked =
            self.asked.values().any(|it| matches!(it, PendingSocketCommand::Deed { .. }));
        if is_asked || hand.at > Instant::now() {
            return None;
        }
        let (method, data) = hand.action.rpc(&hand.key);
        let rpc = json!({ "rpc": { "method": method, "data": data } });
        Some(self.command(rpc, PendingSocketCommand::Deed { at: Instant::now() }))
    }

    /// Begins a full read, if one is needed.
    fn look(&mut self, device: &mut SimulatedSocketDevice) -> Option<Value> {
        let is_live = self.live.contains(&FollowedChannel::Feed);
        let needs_full_read = device.with_seen(FollowedChannel::Feed, |it| it.needs_full_read);
        if device.look.is_some() || !is_live || !needs_full_read || self.look_at > Instant::now() {
            return None;
        }
        device.begin_look();
        Some(self.page(None))
    }

    fn page(&mut self, cursor: Option<String>) -> Value {
        let (method, data) = ClientAction::Page { cursor }.rpc("");
        let rpc = json!({ "rpc": { "method": method, "data": data } });
        self.command(rpc, PendingSocketCommand::Look { at: Instant::now() })
    }

    fn command(&mut self, mut command: Value, asked: PendingSocketCommand) -> Value {
        self.ids += 1;
        self.asked.insert(self.ids, asked);
        command["id"] = json!(self.ids);
        command
    }

    async fn say(
        &self,
        device: &SimulatedSocketDevice,
        wire: &mut DeviceSocket,
        lines: Vec<Value>,
    ) -> Result<(), DisconnectCause> {
        if lines.is_empty() {
            return Ok(());
        }
        let lines: Vec<String> = lines.iter().map(Value::to_string).collect();
        let frame = lines.join("\n");
        device.world.note("said", &[device.number as u64], frame.as_bytes());
        let sent = timeout(TIMEOUT, wire.send(Message::text(frame))).await;
        sent.map_err(|_late| DisconnectCause::Over)?.map_err(|_broken| DisconnectCause::Over)
    }

    /// The deadline for the next frame.
    fn silent_until(&self, device: &SimulatedSocketDevice) -> Instant {
        let silence = device.ping_period.map_or(SILENCE_MAX, |it| it + ANSWER_MAX);
        let asked = self.asked.values().filter_map(|it| match it {
            PendingSocketCommand::Deed { at } | PendingSocketCommand::Look { at } => {
                Some(*at + RPC_MAX)
            }
            PendingSocketCommand::Connect => Some(self.opened + RPC_MAX),
            PendingSocketCommand::Ping
            | PendingSocketCommand::Topic { .. }
            | PendingSocketCommand::Left(_)
            | PendingSocketCommand::Nothing => None,
        });
        asked.fold(self.heard + silence, Instant::min)
    }

    /// The time of the device's next step, if no frame arrives.
    fn next(&self, device: &SimulatedSocketDevice) -> Instant {
        let tick = Instant::now() + TICK;
        let times = [self.silent_until(device), self.ping_at];
        let wishes =
            [self.leave_at, self.hop_at, self.stall_at, device.hand.as_ref().map(|it| it.at)];
        let later = wishes.into_iter().flatten().chain(times).filter(|it| *it > Instant::now());
        later.fold(tick, Instant::min)
    }

    /// Handles a message, and returns the responses to it.
    fn heard(
        &mut self,
        device: &mut SimulatedSocketDevice,
        message: &Message,
    ) -> Result<Vec<Value>, DisconnectCause> {
        self.heard = Instant::now();
        let frame = match message {
            Message::Text(frame) => frame,
            Message::Close(close) => return Err(self.closed(device, close.as_ref())),
            Message::Binary(_) | Message::Ping(_) | Message::Pong(_) | Message::Frame(_) => {
                return Ok(Vec::new());
            }
        };
        device.world.note("heard", &[device.number as u64], frame.as_bytes());
        if device.is_served_long(self.opened) {
            return Err(DisconnectCause::Wrong(format!("its session is over: {frame}")));
        }
        let mut lines = Vec::new();
        for line in frame.lines() {
            let said: Value = serde_json::from_str(line)
                .map_err(|error| DisconnectCause::Wrong(format!("{error}: {line}")))?;
            let answer = self.learn(device, &said);
            lines.extend(answer.map_err(|what| DisconnectCause::Wrong(format!("{what}: {line}")))?);
        }
        Ok(lines)
    }

    fn closed(
        &self,
        device: &SimulatedSocketDevice,
        close: Option<&CloseFrame>,
    ) -> DisconnectCause {
        let code = close.map_or(0, |it| u16::from(it.code));
        device.sockets.count(|it| match code {
            3_001 => it.stopped += 1,
            3_008 => it.slow += 1,
            _ => {}
        });
        // A client must not be barred from reconnecting unless it did wrong; taking too long is
        // wrong.
        let is_late = code == 3_502 && self.opened.elapsed() >= Duration::from_secs(10);
        match code {
            0 | 1_000..=1_011 | 3_000..3_500 => DisconnectCause::Over,
            3_500 if device.is_out() => DisconnectCause::Out,
            _ if is_late => DisconnectCause::Over,
            _ => DisconnectCause::Wrong(format!("closed: {close:?}")),
        }
    }

    /// Handles a line of a message, and returns the response to it.
    fn learn(
        &mut self,
        device: &mut SimulatedSocketDevice,
        said: &Value,
    ) -> Result<Option<Value>, String> {
        if said.as_object().is_some_and(serde_json::Map::is_empty) {
            return Ok(Some(json!({})));
        }
        let Some(id) = said["id"].as_u64() else {
            return self.pushed(device, &said["push"]).map(|()| None);
        };
        let asked = self.asked.remove(&id).ok_or("nobody asked")?;
        let error = said.get("error").map(|it| ActionOutcome::error(code(it), it));
        match asked {
            PendingSocketCommand::Connect => {
                let is_welcome = said["connect"]["client"].is_string();
                self.is_welcome = is_welcome;
                is_welcome.then_some(None).ok_or_else(|| "no welcome".to_owned())
            }
            PendingSocketCommand::Ping
            | PendingSocketCommand::Left(_)
            | PendingSocketCommand::Nothing => Ok(None),
            PendingSocketCommand::Topic { topic, since, at } => {
                match error {
                    None => self.begin(device, topic, since, at, &said["subscribe"])?,
                    Some(ActionOutcome::Done(_) | ActionOutcome::Refused(_))
                        if !device.is_out() =>
                    {
                        return Err("not followed".to_owned());
                    }
                    Some(_) => {
                        let at = Instant::now() + device.chance.duration(1_000..=500_000);
                        self.again.insert(topic, at);
                    }
                }
                Ok(None)
            }
            PendingSocketCommand::Deed { .. } => {
                device.conclude(
                    error.unwrap_or_else(|| ActionOutcome::Done(said["rpc"]["data"].clone())),
                );
                Ok(None)
            }
            PendingSocketCommand::Look { .. } => match error {
                None => Ok(device.looked(&said["rpc"]["data"]).map(|next| self.page(Some(next)))),
                Some(ActionOutcome::Done(_) | ActionOutcome::Refused(_)) if !device.is_out() => {
                    Err("no feed".to_owned())
                }
                Some(_) => {
                    device.look = None;
                    self.look_at = Instant::now() + device.chance.duration(1_000..=500_000);
                    Ok(None)
                }
            },
        }
    }

    /// Handles the reply to a subscription.
    fn begin(
        &mut self,
        device: &SimulatedSocketDevice,
        topic: FollowedChannel,
        since: Option<DevicePosition>,
        asked: Time,
        said: &Value,
    ) -> Result<(), String> {
        let missed = said["publications"].as_array().ok_or("no publications")?;
        let missed = missed.iter().map(publication).collect::<Result<_, _>>()?;
        let epoch = said["epoch"].as_str().ok_or("no epoch")?;
        let sockets = &device.sockets;
        let first = sockets.epoch.borrow_mut().get_or_insert_with(|| epoch.to_owned()).clone();
        let recovered_max = sockets.plan.knobs.recovered_max as u64;
        let begun = DeviceSubscribeReply {
            asked,
            position: DevicePosition {
                epoch: epoch.to_owned(),
                offset: said["offset"].as_u64().ok_or("no offset")?,
            },
            was_recovering: said["was_recovering"] == true,
            is_recovered: said["recovered"] == true,
            missed,
            since,
        };
        sockets.count(|it| match (&begun.since, begun.is_recovered) {
            (_, true) => it.recovered += 1,
            (Some(_), false) => it.gaps += 1,
            (None, false) => {}
        });
        self.live.insert(topic);
        let last = sockets.last(device.user, topic);
        device.with_seen(topic, |it| {
            it.begin(begun, SubscriptionContext { epoch: &first, last, recovered_max })
        })
    }

    fn pushed(&mut self, device: &SimulatedSocketDevice, push: &Value) -> Result<(), String> {
        let channel = push["channel"].as_str().ok_or("no channel")?;
        let name = |it: &FollowedChannel| Some(it.channel(device.sockets.owner(device.user, *it)?));
        let topic =
            FollowedChannel::ALL.into_iter().find(|it| name(it).as_deref() == Some(channel));
        let topic = topic.ok_or("there is no such channel")?;
        if self
            .asked
            .values()
            .any(|it| matches!(it, PendingSocketCommand::Left(left) if *left == topic))
        {
            return Ok(());
        }
        holds(self.live.contains(&topic), || "it is not followed".to_owned())?;
        if push.get("unsubscribe").is_some() {
            let is_expected = push["unsubscribe"]["code"] == 2_500;
            self.live.remove(&topic);
            return is_expected.then_some(()).ok_or_else(|| "an end for good".to_owned());
        }
        let (offset, item) = publication(&push["pub"])?;
        let last = device.sockets.last(device.user, topic);
        device.sockets.count(|it| it.pushed += 1);
        device.with_seen(topic, |it| it.pushed(offset, item, last))
    }
}

impl PendingSocketCommand {
    fn is_for(&self, wanted: FollowedChannel) -> bool {
        matches!(self, Self::Topic { topic, .. } if *topic == wanted)
    }
}

fn code(error: &Value) -> u64 {
    error["code"].as_u64().unwrap_or_default()
}

fn publication(said: &Value) -> Result<(u64, Value), String> {
    let offset = said["offset"].as_u64().ok_or("no offset")?;
    Ok((offset, said["data"].clone()))
}
