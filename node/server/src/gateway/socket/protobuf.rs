//! The protocol as Protobuf: commands from bytes, replies to bytes. `data` of publications and requests are JSON.

use entity::{Offset, Problem};
use prost::{Message, decode_length_delimiter};
use serde_json::Map;
use serde_json::value::RawValue;

use super::command::{Command, Position};
use super::disconnect;
use super::messages::{
    Command as Said, Connected, Disconnect, Empty, Error, History, Past, Publication, Push,
    Refreshed, Reply as Told, Rpc, Served, StreamPosition, Subscribe, Subscribed, Token,
    Unsubscribe,
};
use super::reply::{BAD_DATA, NOT_AVAILABLE, Reply, VERSION};
use super::upgrade::PING_PERIOD;
use crate::gateway::channels::{self, Line};
use crate::gateway::json;
use crate::gateway::problem::MALFORMED_PROTOBUF;

/// Takes a command from the front of a frame. Yields it with the bytes that it takes.
pub(super) fn read(rest: &mut &[u8]) -> Result<(Command, usize), Problem> {
    let wrong =
        |_| MALFORMED_PROTOBUF.because("A command is a message of Protobuf behind its length.");
    let length = decode_length_delimiter(&mut *rest).map_err(wrong)?;
    let message = rest.split_off(..length);
    let message = message.ok_or_else(|| {
        MALFORMED_PROTOBUF.because("The command is longer than what there is of the frame.")
    })?;
    let said = Said::decode(message).map_err(wrong)?;
    Ok((command(said)?, length))
}

/// What a message says. Of several commands in one it is the first.
fn command(said: Said) -> Result<Command, Problem> {
    let id = said.id;
    if said == Said::default() {
        return Ok(Command::Pong);
    }
    if said.send.is_some() {
        return Ok(Command::Send);
    }
    if id == 0 {
        return Err(MALFORMED_PROTOBUF.because("A command needs an id above 0."));
    }
    let refused = said.publish.or(said.presence).or(said.presence_stats).or(said.sub_refresh);
    Ok(if let Some(Token { token }) = said.connect {
        Command::Connect { id, token }
    } else if let Some(subscribe) = said.subscribe {
        let Subscribe { channel, recover, epoch, offset, flag } = subscribe;
        let since = recover.then(|| Position::new(epoch, offset, flag));
        Command::Subscribe { id, channel, since }
    } else if let Some(unsubscribe) = said.unsubscribe {
        Command::Unsubscribe { id, channel: unsubscribe.channel }
    } else if let Some(History { channel, limit, since, reverse }) = said.history {
        // Below 0: as many as there may be.
        let limit = u64::try_from(limit).unwrap_or(u64::MAX);
        let since = since.map(|StreamPosition { offset, epoch }| Position::new(epoch, offset, 0));
        Command::History { id, channel, limit, since, is_reverse: reverse }
    } else if said.ping.is_some() {
        Command::Ping { id }
    } else if let Some(Rpc { data, method }) = said.rpc {
        match &*data {
            b"" | b"null" => Command::Rpc { id, method, data: Map::new() },
            data => match json::object(data) {
                Ok(data) => Command::Rpc { id, method, data },
                Err(_no_object) => Command::Refused { id, why: BAD_DATA },
            },
        }
    } else if let Some(Token { token }) = said.refresh {
        Command::Refresh { id, token }
    } else if refused.is_some() {
        Command::Refused { id, why: NOT_AVAILABLE }
    } else {
        return Err(MALFORMED_PROTOBUF.because("There is no such command."));
    })
}

/// Adds a reply to a frame.
pub(super) fn write(reply: Reply, frame: &mut Vec<u8>) {
    let told = told(reply);
    told.encode_length_delimited(frame).expect("there is memory");
}

/// The push with a publication.
pub(super) fn push(line: &Line) -> Vec<u8> {
    let publication = Publication { data: line.data().into(), offset: line.offset.0 };
    let (channel, publication) = (line.channel.to_string(), Some(publication));
    pushed(Push { channel, publication, ..Push::default() }).encode_length_delimited_to_vec()
}

fn told(reply: Reply) -> Told {
    let none = Told::default();
    match reply {
        Reply::Ping => none,
        Reply::Connected { id, client, node, session } => {
            let (client, version) = (client.to_string(), VERSION.to_owned());
            let ping = u32::try_from(PING_PERIOD.as_secs()).expect("some seconds");
            let session = session.unwrap_or_default();
            let connect = Connected { client, version, ping, pong: true, session, node };
            Told { id, connect: Some(connect), ..none }
        }
        Reply::Refreshed { id } => {
            Told { id, refresh: Some(Refreshed { version: VERSION.to_owned() }), ..none }
        }
        Reply::Subscribed { id, place: None } => {
            Told { id, subscribe: Some(Subscribed::default()), ..none }
        }
        Reply::Subscribed { id, place: Some(place) } => {
            let subscribed = Subscribed {
                recoverable: true,
                epoch: place.epoch,
                publications: publications(place.publications),
                recovered: place.is_recovered,
                offset: place.begins.0,
                positioned: true,
                was_recovering: place.was_recovering,
            };
            Told { id, subscribe: Some(subscribed), ..none }
        }
        Reply::Unsubscribed { id } => Told { id, unsubscribe: Some(Empty {}), ..none },
        Reply::Past { id, epoch, last: Offset(offset), publications: past } => Told {
            id,
            history: Some(Past { publications: publications(past), epoch, offset }),
            ..none
        },
        Reply::Pong { id } => Told { id, ping: Some(Empty {}), ..none },
        Reply::Served { id, data } => Told { id, rpc: Some(Served { data: bytes(data) }), ..none },
        Reply::Refused { id, error } => {
            let (code, message) = (error.code.into(), error.message.into_owned());
            Told { id, error: Some(Error { code, message, temporary: error.is_temporary }), ..none }
        }
        Reply::Removed { channel, why: (code, reason) } => {
            let unsubscribe = Some(Unsubscribe { code: code.into(), reason: reason.to_owned() });
            pushed(Push { channel, unsubscribe, ..Push::default() })
        }
        Reply::Ended(disconnect::Disconnect { code, reason }) => {
            let disconnect = Some(Disconnect { code: code.into(), reason: reason.to_owned() });
            pushed(Push { disconnect, ..Push::default() })
        }
    }
}

fn pushed(push: Push) -> Told {
    Told { push: Some(push), ..Told::default() }
}

fn publications(all: Vec<channels::Publication>) -> Vec<Publication> {
    let one = |it: channels::Publication| Publication { data: bytes(it.data), offset: it.offset.0 };
    all.into_iter().map(one).collect()
}

fn bytes(data: Box<RawValue>) -> Vec<u8> {
    Box::<str>::from(data).into_boxed_bytes().into_vec()
}

#[cfg(test)]
mod tests {
    use std::sync::Arc;

    use serde_json::json;

    use super::*;
    use crate::gateway::socket::encoding::Encoding;
    use crate::gateway::socket::reply::refused;

    /// Bytes from hexadecimal digits.
    fn bytes_of(digits: &str) -> Vec<u8> {
        let digit = |it: &[u8]| u8::from_str_radix(str::from_utf8(it).unwrap(), 16).unwrap();
        digits.as_bytes().chunks(2).map(digit).collect()
    }

    /// Everything that is said in a frame.
    fn commands(frame: &[u8]) -> Vec<Command> {
        let (mut rest, mut all) = (frame, Vec::new());
        while !rest.is_empty() {
            all.push(read(&mut rest).expect("it is sound").0);
        }
        all
    }

    #[test]
    fn frames_of_clients_are_read() {
        let refused = |id| Command::Refused { id, why: NOT_AVAILABLE };
        let channel = "ch1".to_owned();
        let cases = [
            ("00", Command::Pong),
            ("1208073a0e0a0363683112077b2270223a317d", refused(7)),
            (
                "14080d52100a0363683138ffffffffffffffffff01",
                Command::History {
                    id: 13,
                    channel,
                    limit: u64::MAX,
                    since: None,
                    is_reverse: false,
                },
            ),
            (
                "1408032a100a02646c50016206666f7373696c7001",
                Command::Subscribe { id: 3, channel: "dl".to_owned(), since: None },
            ),
            ("0a081272060a04746f6b32", Command::Refresh { id: 18, token: "tok2".to_owned() }),
            ("0b62090a077b227a223a317d", Command::Send),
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
        let subscribe = Subscribe {
            channel: "c".to_owned(),
            recover: true,
            epoch: "e".to_owned(),
            offset: 7,
            flag: 3,
        };
        let history =
            History { channel: "c".to_owned(), limit: 5, since: Some(position()), reverse: true };
        let rpc = |data: &str| Some(Rpc { data: data.into(), method: "M".to_owned() });
        let said = || Said { id: 2, ..Said::default() };
        let cases = [
            (
                Said { subscribe: Some(subscribe), ..said() },
                r#"{"id":2,"subscribe":{"channel":"c","recover":true,"offset":7,"epoch":"e","flag":3}}"#,
            ),
            (
                Said { history: Some(history), ..said() },
                r#"{"id":2,"history":{"channel":"c","limit":5,"since":{"offset":7,"epoch":"e"},"reverse":true}}"#,
            ),
            (
                Said { rpc: rpc(r#"{"a":[1]}"#), ..said() },
                r#"{"id":2,"rpc":{"method":"M","data":{"a":[1]}}}"#,
            ),
            (Said { rpc: rpc(""), ..said() }, r#"{"id":2,"rpc":{"method":"M"}}"#),
            (Said { rpc: rpc("null"), ..said() }, r#"{"id":2,"rpc":{"method":"M","data":null}}"#),
            (Said { rpc: rpc("7"), ..said() }, r#"{"id":2,"rpc":{"method":"M","data":7}}"#),
            (Said { ping: Some(Empty {}), ..said() }, r#"{"id":2,"ping":{}}"#),
            (Said { presence: Some(Empty {}), ..said() }, r#"{"id":2,"presence":{}}"#),
        ];
        for (message, line) in cases {
            let expected = Command::read(line.as_bytes()).expect("it is a command");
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
            let mut commands = Encoding::Protobuf.commands(&frame).map(|it| it.is_ok());
            assert_eq!((commands.next(), commands.next()), (Some(false), None), "{name}");
        }
    }

    #[test]
    fn arbitrary_input_is_a_command_or_refused() {
        let seeds = ["0a081272060a04746f6b32", "1408032a100a02646c50016206666f7373696c7001", "00"];
        fuzz::target("socket-protobuf").seeds(seeds.map(bytes_of)).run(|frame| {
            let taken = |read: Result<(Command, usize), _>| read.map_or(0, |it| it.1);
            let bytes: usize = Encoding::Protobuf.commands(frame).map(taken).sum();
            assert!(bytes <= frame.len());
        });
    }

    #[test]
    fn replies_are_written_behind_their_length() {
        let channel: Arc<str> = "c".into();
        let line = Line::state(&channel, &json!({}));
        let cases = [
            (Reply::Ping, "00"),
            // An empty result says what has succeeded.
            (Reply::Unsubscribed { id: 7 }, "0408073a00"),
            (Reply::Pong { id: 7 }, "0408076200"),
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
