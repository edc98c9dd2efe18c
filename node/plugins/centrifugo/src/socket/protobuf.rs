//! The protocol as Protobuf: commands from bytes, replies to bytes. `data` of publications and requests are JSON.

use base::realtime::api;
use entity::{Offset, Problem};
use gateway::json;
use gateway::problem::MALFORMED_PROTOBUF;
use prost::{Message, decode_length_delimiter};
use serde_json::value::RawValue;

use super::command::{self, ChannelCommand, ClientCommand, FOSSIL, RpcData, SubscribeFeatures};
use super::disconnect;
use super::messages::{
    ChannelRequest, ConnectRequest, ConnectResult, DisconnectPush, EmptyMessage, HistoryRequest,
    HistoryResult, JoinOrLeavePush, PresenceResult, PresenceStatsResult, PublishRequest,
    RefreshRequest, RefreshResult, RpcRequest, StreamPosition, SubRefreshRequest, SubRefreshResult,
    SubscribeRequest, SubscribeResult, UnsubscribePush, WireClientInfo, WireCommand, WireError,
    WirePublication, WirePush, WireReply, WireRpcResult,
};
use super::reply::{self, ClientReply, VERSION};
use super::transport::PING_PERIOD;
use crate::channels::hub::{BAD_DATA, NO_MAPS};
use crate::channels::{self, ClientPosition, EncodedPush, HistoryPage, PushContent};

/// Takes a command from the front of a frame. Returns it with its size in bytes.
pub(super) fn read(rest: &mut &[u8]) -> Result<(ClientCommand, usize), Problem> {
    let wrong =
        |_| MALFORMED_PROTOBUF.because("A command is a message of Protobuf behind its length.");
    let length = decode_length_delimiter(&mut *rest).map_err(wrong)?;
    let message = rest.split_off(..length);
    let message = message.ok_or_else(|| {
        MALFORMED_PROTOBUF.because("The command is longer than what there is of the frame.")
    })?;
    let wire = WireCommand::decode(message).map_err(wrong)?;
    Ok((command(wire)?, length))
}

/// Converts a message to a command: the first, if it holds several.
fn command(wire: WireCommand) -> Result<ClientCommand, Problem> {
    let id = wire.id;
    if wire == WireCommand::default() {
        return Ok(ClientCommand::Pong);
    }
    if wire.send.is_some() {
        return Ok(ClientCommand::Send);
    }
    if id == 0 {
        return Err(MALFORMED_PROTOBUF.because("A command needs an id above 0."));
    }
    let has_type = wire.subscribe.as_ref().is_some_and(|it| it.kind != 0)
        || wire.publish.as_ref().is_some_and(|it| it.kind != 0)
        || wire.sub_refresh.as_ref().is_some_and(|it| it.kind != 0);
    if has_type {
        return Ok(ClientCommand::Refused { id, why: NO_MAPS });
    }
    Ok(if let Some(ConnectRequest { token, subs }) = wire.connect {
        let positions = subs.into_iter().filter_map(|(name, it)| Some((name, asked(it).since?)));
        ClientCommand::Connect { id, token, positions: positions.collect() }
    } else if let Some(subscribe) = wire.subscribe {
        ClientCommand::Subscribe { id, asked: asked(subscribe) }
    } else if let Some(ChannelRequest { channel }) = wire.unsubscribe {
        ClientCommand::Unsubscribe { id, channel }
    } else if let Some(PublishRequest { channel, data, .. }) = wire.publish {
        ClientCommand::Channel { id, channel, what: ChannelCommand::Publish(data) }
    } else if let Some(ChannelRequest { channel }) = wire.presence {
        ClientCommand::Channel { id, channel, what: ChannelCommand::Presence }
    } else if let Some(ChannelRequest { channel }) = wire.presence_stats {
        ClientCommand::Channel { id, channel, what: ChannelCommand::PresenceStats }
    } else if let Some(HistoryRequest { channel, limit, since, reverse }) = wire.history {
        let since =
            since.map(|StreamPosition { offset, epoch }| ClientPosition::new(epoch, offset, 0));
        let wanted =
            channels::ChannelHistoryQuery { limit: limit.into(), since, is_reverse: reverse };
        ClientCommand::Channel { id, channel, what: ChannelCommand::History(wanted) }
    } else if wire.ping.is_some() {
        ClientCommand::Ping { id }
    } else if let Some(RpcRequest { data, method }) = wire.rpc {
        match &*data {
            b"" | b"null" => ClientCommand::Rpc { id, method, data: RpcData::default() },
            data => match json::object(data) {
                Ok(fields) => {
                    ClientCommand::Rpc { id, method, data: RpcData::of(fields, data, &[]) }
                }
                Err(_no_object) => ClientCommand::Refused { id, why: BAD_DATA },
            },
        }
    } else if let Some(RefreshRequest { token }) = wire.refresh {
        ClientCommand::Refresh { id, token }
    } else if let Some(SubRefreshRequest { channel, token, .. }) = wire.sub_refresh {
        ClientCommand::RefreshSubscription { id, channel, token }
    } else {
        return Err(MALFORMED_PROTOBUF.because("There is no such command."));
    })
}

fn asked(it: SubscribeRequest) -> command::SubscribeCommand {
    let SubscribeRequest { channel, token, epoch, positioned, recoverable, join_leave, .. } = it;
    let (delta, filter) = (it.delta == FOSSIL, it.tf.is_some());
    let features = SubscribeFeatures { positioned, recoverable, join_leave, delta, filter };
    let since = it.recover.then(|| ClientPosition::new(epoch, it.offset, it.flag));
    command::SubscribeCommand { channel, token, since, features }
}

/// Adds a reply to a frame.
pub(super) fn write(reply: ClientReply, frame: &mut Vec<u8>) {
    let message = to_message(reply);
    message.encode_length_delimited(frame).expect("there is memory");
}

/// The push of a line.
pub(super) fn push(line: &EncodedPush) -> Vec<u8> {
    let mut push = WirePush { channel: line.channel.to_string(), ..WirePush::default() };
    let about = |it| Some(JoinOrLeavePush { info: Some(client_info(it)) });
    match &line.content {
        PushContent::Publication(it) => push.publication = Some(publication(it)),
        PushContent::Presence(change) => match &**change {
            api::JoinOrLeave::Join(it) => push.join = about(it),
            api::JoinOrLeave::Leave(it) => push.leave = about(it),
        },
    }
    pushed(push).encode_length_delimited_to_vec()
}

fn to_message(reply: ClientReply) -> WireReply {
    let none = WireReply::default();
    match reply {
        ClientReply::Ping => none,
        ClientReply::Connected { id, result } => {
            WireReply { id, connect: Some(connected(*result)), ..none }
        }
        ClientReply::Refreshed { id, ttl_seconds } => {
            let (version, (expires, ttl)) = (VERSION.to_owned(), expiry(ttl_seconds));
            WireReply { id, refresh: Some(RefreshResult { version, expires, ttl }), ..none }
        }
        ClientReply::Subscribed { id, result } => {
            WireReply { id, subscribe: Some(subscribed(*result)), ..none }
        }
        ClientReply::SubscriptionRefreshed { id, ttl_seconds } => {
            let (expires, ttl) = expiry(ttl_seconds);
            WireReply { id, sub_refresh: Some(SubRefreshResult { expires, ttl }), ..none }
        }
        ClientReply::Published { id } => WireReply { id, publish: Some(EmptyMessage {}), ..none },
        ClientReply::Presence { id, clients } => {
            let presence =
                clients.iter().map(|it| (it.client.to_string(), client_info(it))).collect();
            WireReply { id, presence: Some(PresenceResult { presence }), ..none }
        }
        ClientReply::PresenceStats { id, stats: api::PresenceStats { num_clients, num_users } } => {
            WireReply {
                id,
                presence_stats: Some(PresenceStatsResult { num_clients, num_users }),
                ..none
            }
        }
        ClientReply::Unsubscribed { id } => {
            WireReply { id, unsubscribe: Some(EmptyMessage {}), ..none }
        }
        ClientReply::History {
            id,
            page: HistoryPage { epoch, offset: Offset(offset), publications },
        } => {
            let publications = publications.iter().map(publication).collect();
            WireReply { id, history: Some(HistoryResult { publications, epoch, offset }), ..none }
        }
        ClientReply::Pong { id } => WireReply { id, ping: Some(EmptyMessage {}), ..none },
        ClientReply::Served { id, data } => {
            WireReply { id, rpc: Some(WireRpcResult { data: bytes(data) }), ..none }
        }
        ClientReply::Refused { id, error } => {
            let (code, message) = (error.code.into(), error.message.into_owned());
            WireReply {
                id,
                error: Some(WireError { code, message, temporary: error.is_temporary }),
                ..none
            }
        }
        ClientReply::Removed { channel, why: (code, reason) } => {
            let unsubscribe =
                Some(UnsubscribePush { code: code.into(), reason: reason.to_owned() });
            pushed(WirePush { channel, unsubscribe, ..WirePush::default() })
        }
        ClientReply::Ended(disconnect::DisconnectCode { code, reason }) => {
            let disconnect = Some(DisconnectPush { code: code.into(), reason: reason.into() });
            pushed(WirePush { disconnect, ..WirePush::default() })
        }
    }
}

fn pushed(push: WirePush) -> WireReply {
    WireReply { push: Some(push), ..WireReply::default() }
}

fn connected(it: reply::ConnectReply) -> ConnectResult {
    let (expires, ttl) = expiry(it.ttl_seconds);
    ConnectResult {
        client: it.client.to_string(),
        version: VERSION.to_owned(),
        expires,
        ttl,
        subs: it.subscriptions.into_iter().map(|(name, it)| (name, subscribed(it))).collect(),
        ping: u32::try_from(PING_PERIOD.as_secs()).expect("some seconds"),
        pong: true,
        session: it.session.unwrap_or_default().into(),
        node: it.node,
    }
}

fn subscribed(it: reply::SubscribeReply) -> SubscribeResult {
    let (expires, ttl) = expiry(it.ttl_seconds);
    let (recoverable, delta) = (it.is_recoverable, it.has_deltas);
    let plain = SubscribeResult { expires, ttl, recoverable, delta, ..SubscribeResult::default() };
    let Some(place) = it.place else { return plain };
    SubscribeResult {
        epoch: place.epoch,
        publications: place.publications.iter().map(publication).collect(),
        recovered: place.is_recovered,
        offset: place.begins.0,
        positioned: true,
        was_recovering: place.was_recovering,
        ..plain
    }
}

fn expiry(ttl_seconds: Option<u32>) -> (bool, u32) {
    (ttl_seconds.is_some(), ttl_seconds.unwrap_or_default())
}

fn publication(it: &channels::ClientPublication) -> WirePublication {
    WirePublication {
        data: it.data.text().into(),
        info: it.publisher.as_deref().map(client_info),
        offset: it.offset.0,
        tags: it.tags.clone(),
        delta: it.data.is_patch(),
    }
}

fn client_info(it: &api::ClientInfo) -> WireClientInfo {
    let [conn_info, chan_info] =
        [&it.conn_info, &it.chan_info].map(|it| it.clone().unwrap_or_default().into());
    WireClientInfo { user: it.user.clone(), client: it.client.to_string(), conn_info, chan_info }
}

fn bytes(data: Box<RawValue>) -> Vec<u8> {
    Box::<str>::from(data).into_boxed_bytes().into_vec()
}

#[cfg(test)]
mod tests {
    use std::sync::Arc;

    use serde_json::json;

    use super::*;
    use crate::socket::encoding::ProtocolEncoding;
    use crate::socket::reply::refused;

    fn bytes_of(digits: &str) -> Vec<u8> {
        let digit = |it: &[u8]| u8::from_str_radix(str::from_utf8(it).unwrap(), 16).unwrap();
        digits.as_bytes().chunks(2).map(digit).collect()
    }

    /// All commands of a frame.
    fn commands(frame: &[u8]) -> Vec<ClientCommand> {
        let (mut rest, mut all) = (frame, Vec::new());
        while !rest.is_empty() {
            all.push(read(&mut rest).expect("it is sound").0);
        }
        all
    }

    #[test]
    fn frames_of_clients_are_read() {
        let about = |id, what| ClientCommand::Channel { id, channel: "ch1".to_owned(), what };
        let all = channels::ChannelHistoryQuery { limit: -1, since: None, is_reverse: false };
        let features =
            SubscribeFeatures { recoverable: true, delta: true, ..SubscribeFeatures::default() };
        let asked =
            command::SubscribeCommand { channel: "dl".to_owned(), features, ..Default::default() };
        let cases = [
            ("00", ClientCommand::Pong),
            (
                "1208073a0e0a0363683112077b2270223a317d",
                about(7, ChannelCommand::Publish(r#"{"p":1}"#.into())),
            ),
            ("14080d52100a0363683138ffffffffffffffffff01", about(13, ChannelCommand::History(all))),
            (
                "1408032a100a02646c50016206666f7373696c7001",
                ClientCommand::Subscribe { id: 3, asked },
            ),
            ("0a081272060a04746f6b32", ClientCommand::Refresh { id: 18, token: "tok2".to_owned() }),
            ("0b62090a077b227a223a317d", ClientCommand::Send),
        ];
        let all: String = cases.iter().map(|it| it.0).collect();
        assert_eq!(commands(&bytes_of(&all)), cases.each_ref().map(|it| it.1.clone()));
        for (frame, expected) in cases {
            assert_eq!(commands(&bytes_of(frame)), [expected], "{frame}");
        }
    }
    #[test]
    fn commands_say_the_same_as_in_json() {
        let position = || StreamPosition { offset: 7, epoch: "e".to_owned() };
        let subscribe = SubscribeRequest {
            channel: "c".to_owned(),
            recover: true,
            epoch: "e".to_owned(),
            offset: 7,
            flag: 3,
            ..SubscribeRequest::default()
        };
        let history = HistoryRequest {
            channel: "c".to_owned(),
            limit: 5,
            since: Some(position()),
            reverse: true,
        };
        let rpc = |data: &str| Some(RpcRequest { data: data.into(), method: "M".to_owned() });
        let wire = || WireCommand { id: 2, ..WireCommand::default() };
        let cases = [
            (
                WireCommand { subscribe: Some(subscribe), ..wire() },
                r#"{"id":2,"subscribe":{"channel":"c","recover":true,"offset":7,"epoch":"e","flag":3}}"#,
            ),
            (
                WireCommand { history: Some(history), ..wire() },
                r#"{"id":2,"history":{"channel":"c","limit":5,"since":{"offset":7,"epoch":"e"},"reverse":true}}"#,
            ),
            (
                WireCommand { rpc: rpc(r#"{"a":[1]}"#), ..wire() },
                r#"{"id":2,"rpc":{"method":"M","data":{"a":[1]}}}"#,
            ),
            (WireCommand { rpc: rpc(""), ..wire() }, r#"{"id":2,"rpc":{"method":"M"}}"#),
            (
                WireCommand { rpc: rpc("null"), ..wire() },
                r#"{"id":2,"rpc":{"method":"M","data":null}}"#,
            ),
            (WireCommand { rpc: rpc("7"), ..wire() }, r#"{"id":2,"rpc":{"method":"M","data":7}}"#),
            (WireCommand { ping: Some(EmptyMessage {}), ..wire() }, r#"{"id":2,"ping":{}}"#),
            (
                WireCommand { presence: Some(ChannelRequest::default()), ..wire() },
                r#"{"id":2,"presence":{}}"#,
            ),
        ];
        for (message, line) in cases {
            let expected = ClientCommand::read(line.as_bytes()).expect("it is a command");
            assert_eq!(commands(&message.encode_length_delimited_to_vec()), [expected], "{line}");
        }
    }

    #[test]
    fn what_is_no_command_is_refused() {
        let cases = [
            ("longer than its frame", "0308"),
            ("no length", "ffffffffffffffffffffff"),
            ("longer than anything", "ffffffffffffffffff01"),
            ("no message", "020aff"),
            ("no UTF-8", "07080122030a01ff"),
            ("without an id", "022200"),
            ("half a field", "03080182"),
            ("an id alone", "020801"),
        ];
        for (name, frame) in cases {
            let frame = bytes_of(frame);
            let mut commands = ProtocolEncoding::Protobuf.commands(&frame).map(|it| it.is_ok());
            assert_eq!((commands.next(), commands.next()), (Some(false), None), "{name}");
        }
    }

    #[test]
    fn arbitrary_input_is_a_command_or_refused() {
        let seeds = ["0a081272060a04746f6b32", "1408032a100a02646c50016206666f7373696c7001", "00"];
        fuzz::target("socket-protobuf").seeds(seeds.map(bytes_of)).run(|frame| {
            let taken = |read: Result<(ClientCommand, usize), _>| read.map_or(0, |it| it.1);
            let bytes: usize = ProtocolEncoding::Protobuf.commands(frame).map(taken).sum();
            assert!(bytes <= frame.len());
        });
    }

    #[test]
    fn replies_are_written_behind_their_length() {
        let channel: Arc<str> = "c".into();
        let line = EncodedPush::state(&channel, &json!({}));
        let cases = [
            (ClientReply::Ping, "00"),
            // An empty result says what has succeeded.
            (ClientReply::Unsubscribed { id: 7 }, "0408073a00"),
            (ClientReply::Pong { id: 7 }, "0408076200"),
            (refused(7, (103, "no")), "0a08071206086712026e6f"),
            (refused(7, (100, "no")), "0c08071208086412026e6f1801"),
        ];
        for (reply, expected) in cases {
            let mut frame = Vec::new();
            write(reply, &mut frame);
            assert_eq!(frame, bytes_of(expected), "{expected}");
        }
        assert_eq!(push(&line), bytes_of("0b2209120163220422027b7d"));
    }
}
