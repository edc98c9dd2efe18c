//! Publication: a stream item in the form that clients get, and the line that all sockets of a channel share.

use std::collections::BTreeMap;
use std::sync::{Arc, OnceLock};

use axum::extract::ws::Utf8Bytes;
use base::realtime::api::{ChannelPublication, ClientInfo, JoinOrLeave};
use entity::{Data, Id, Offset};
use serde::ser::SerializeMap;
use serde::{Serialize, Serializer};
use serde_json::Value;
use serde_json::value::{RawValue, to_raw_value};

/// Overhead of a [`ClientInfo`] besides its strings, in bytes, stored or as JSON.
const INFO_FRAME_BYTES: usize = 100;

/// Overhead of a line besides its channel and its data, in bytes, if it has no tags and no publisher.
const LINE_FRAME_BYTES: usize = 72;

/// An item as clients get it.
#[derive(Clone, Debug)]
pub(crate) struct ClientPublication {
    /// Position in the stream; 0 for a state, which has none.
    pub(crate) offset: Offset,
    pub(crate) data: PublicationPayload,
    pub(crate) tags: BTreeMap<String, String>,
    pub(crate) publisher: Option<Box<ClientInfo>>,
}

/// The content of a publication.
#[derive(Clone, Debug)]
pub(crate) enum PublicationPayload {
    /// Shared by all channels that get the same rendering.
    Json(Arc<RawValue>),
    /// JSON as a text, for subscribers that will apply a patch to it.
    Text(Box<str>),
    /// A patch against the publication before.
    Patch(Box<str>),
}

/// A push for the followers of a channel, encoded once for all of them: as JSON at once, in other forms on
/// first use.
#[derive(Debug)]
pub(crate) struct EncodedPush {
    pub(crate) channel: Arc<str>,
    /// Position in the stream; 0 for a state, which has none.
    pub(crate) offset: Offset,
    pub(crate) content: PushContent,
    json: Utf8Bytes,
    protobuf: OnceLock<Vec<u8>>,
    as_text: OnceLock<Arc<EncodedPush>>,
    as_patch: OnceLock<Arc<EncodedPush>>,
}

/// The content of a line.
#[derive(Debug)]
pub(crate) enum PushContent {
    Publication(ClientPublication),
    Presence(Box<JoinOrLeave>),
}

#[derive(Serialize)]
struct PublicationJson<'a> {
    push: PushJson<'a>,
}

struct PushJson<'a> {
    channel: &'a str,
    content: &'a PushContent,
}

#[derive(Serialize)]
struct ClientJson<'a> {
    client: Id,
    user: &'a str,
    #[serde(skip_serializing_if = "Option::is_none")]
    conn_info: Option<&'a RawValue>,
    #[serde(skip_serializing_if = "Option::is_none")]
    chan_info: Option<&'a RawValue>,
}

impl ClientPublication {
    /// A publication with nothing but data.
    pub(crate) fn new(offset: Offset, data: impl Into<Arc<RawValue>>) -> Self {
        Self {
            offset,
            data: PublicationPayload::Json(data.into()),
            tags: BTreeMap::new(),
            publisher: None,
        }
    }

    /// An item of a channel in a namespace. An unreadable item is shown as `null`, as services do.
    pub(super) fn stored(offset: Offset, item: &[u8]) -> Self {
        let Ok(ChannelPublication { data, tags, publisher }) = Data::decode(item) else {
            return Self::new(offset, Box::<RawValue>::default());
        };
        let data = PublicationPayload::Json(RawValue::from_string(data).unwrap_or_default().into());
        let tags = tags.into_iter().map(|it| (it.name, it.value)).collect();
        Self { offset, data, tags, publisher: publisher.map(Box::new) }
    }

    /// For subscribers with delta compression: as a patch against the one before, if they have it and that is shorter.
    pub(crate) fn delta(&self, before: Option<&Self>) -> Self {
        let text = self.data.text();
        let data = match before.and_then(|it| patch(it.data.text(), text)) {
            Some(patch) => PublicationPayload::Patch(patch.into()),
            None => PublicationPayload::Text(text.into()),
        };
        Self {
            offset: self.offset,
            data,
            tags: self.tags.clone(),
            publisher: self.publisher.clone(),
        }
    }

    /// As a line of its own.
    pub(crate) fn line(self, channel: &Arc<str>) -> EncodedPush {
        EncodedPush::new(channel, self.offset, PushContent::Publication(self))
    }
}

impl PublicationPayload {
    /// As clients get it that speak Protobuf.
    pub(crate) fn text(&self) -> &str {
        match self {
            Self::Json(json) => json.get(),
            Self::Text(text) | Self::Patch(text) => text,
        }
    }

    pub(crate) fn is_patch(&self) -> bool {
        matches!(self, Self::Patch(_))
    }
}

impl EncodedPush {
    pub(super) fn new(channel: &Arc<str>, offset: Offset, content: PushContent) -> Self {
        let written = PublicationJson { push: PushJson { channel, content: &content } };
        let data_bytes = match &content {
            PushContent::Publication(publication) => publication.data.text().len(),
            PushContent::Presence(_) => INFO_FRAME_BYTES,
        };
        let mut json = Vec::with_capacity(LINE_FRAME_BYTES + channel.len() + data_bytes);
        serde_json::to_writer(&mut json, &written).expect("it is plain data");
        json.shrink_to_fit();
        let json = String::from_utf8(json).expect("JSON is text").into();
        let (protobuf, as_text, as_patch) = Default::default();
        Self { channel: Arc::clone(channel), offset, content, json, protobuf, as_text, as_patch }
    }

    /// The line for a state, which has no position.
    pub(crate) fn state(channel: &Arc<str>, data: &Value) -> Self {
        ClientPublication::new(Offset(0), to_raw_value(data).expect("it is JSON")).line(channel)
    }

    /// As a line of JSON.
    pub(crate) fn json(&self) -> &str {
        self.json.as_str()
    }

    /// That line, without a copy.
    pub(crate) fn shared_json(&self) -> Utf8Bytes {
        self.json.clone()
    }

    /// The Protobuf encoding, written on first use.
    pub(crate) fn protobuf(&self, write: impl FnOnce(&Self) -> Vec<u8>) -> &[u8] {
        self.protobuf.get_or_init(|| write(self))
    }

    /// As [`ClientPublication::delta`]. The line before is the same for all subscribers, so they share the patch.
    pub(crate) fn delta(self: &Arc<Self>, before: Option<&Self>) -> Arc<Self> {
        let Some(publication) = self.publication() else { return Arc::clone(self) };
        let before = before.and_then(Self::publication);
        let shared = if before.is_some() { &self.as_patch } else { &self.as_text };
        Arc::clone(shared.get_or_init(|| publication.delta(before).line(&self.channel).into()))
    }

    /// None for a join or a leave.
    pub(super) fn publication(&self) -> Option<&ClientPublication> {
        match &self.content {
            PushContent::Publication(publication) => Some(publication),
            PushContent::Presence(_) => None,
        }
    }
}

/// The result of `presence`, for JSON.
pub(crate) fn presence_json(clients: &[ClientInfo]) -> impl Serialize {
    let clients = clients.iter().map(|it| (it.client.to_string(), ClientJson::of(it)));
    BTreeMap::from([("presence", clients.collect::<BTreeMap<_, _>>())])
}

/// About how many bytes a client takes in a command or a reply.
pub(crate) fn info_bytes(info: &ClientInfo) -> usize {
    let texts = info.conn_info.iter().chain(&info.chan_info).chain([&info.user]);
    INFO_FRAME_BYTES + texts.map(String::len).sum::<usize>()
}

impl<'a> ClientJson<'a> {
    fn of(info: &'a ClientInfo) -> Self {
        let [conn_info, chan_info] =
            [&info.conn_info, &info.chan_info].map(|it| serde_json::from_str(it.as_ref()?).ok());
        Self { client: info.client, user: &info.user, conn_info, chan_info }
    }
}

impl Serialize for ClientPublication {
    fn serialize<S: Serializer>(&self, serializer: S) -> Result<S::Ok, S::Error> {
        let mut fields = serializer.serialize_map(None)?;
        if self.offset.0 > 0 {
            fields.serialize_entry("offset", &self.offset)?;
        }
        fields.serialize_entry("data", &self.data)?;
        if self.data.is_patch() {
            fields.serialize_entry("delta", &true)?;
        }
        if !self.tags.is_empty() {
            fields.serialize_entry("tags", &self.tags)?;
        }
        if let Some(publisher) = &self.publisher {
            fields.serialize_entry("info", &ClientJson::of(publisher))?;
        }
        fields.end()
    }
}

impl Serialize for PublicationPayload {
    fn serialize<S: Serializer>(&self, serializer: S) -> Result<S::Ok, S::Error> {
        match self {
            Self::Json(json) => RawValue::serialize(json, serializer),
            Self::Text(text) | Self::Patch(text) => serializer.serialize_str(text),
        }
    }
}

impl Serialize for PushJson<'_> {
    fn serialize<S: Serializer>(&self, serializer: S) -> Result<S::Ok, S::Error> {
        let mut fields = serializer.serialize_map(None)?;
        fields.serialize_entry("channel", self.channel)?;
        match self.content {
            PushContent::Publication(publication) => fields.serialize_entry("pub", publication)?,
            PushContent::Presence(change) => {
                let (name, info) = match &**change {
                    JoinOrLeave::Join(info) => ("join", info),
                    JoinOrLeave::Leave(info) => ("leave", info),
                };
                fields.serialize_entry(name, &BTreeMap::from([("info", ClientJson::of(info))]))?;
            }
        }
        fields.end()
    }
}

// Delta compression in the format of Fossil: a patch copies ranges of the text before, and inserts the rest.
//
// Patches never split a character: clients that speak JSON get them as strings.

/// Length of the blocks of the source that are looked for, in bytes. Copying less would hardly save anything.
const BLOCK_BYTES: usize = 16;

const DIGITS: &[u8; 64] = b"0123456789ABCDEFGHIJKLMNOPQRSTUVWXYZ_abcdefghijklmnopqrstuvwxyz~";

/// The patch that makes `target` of `source`; none if it is no shorter than the target.
pub(super) fn patch(source: &str, target: &str) -> Option<String> {
    let (old, new) = (source.as_bytes(), target.as_bytes());
    // Of equal blocks the first one is kept: it allows the longest match.
    let mut blocks = BTreeMap::new();
    for (number, block) in old.chunks(BLOCK_BYTES).enumerate() {
        blocks.entry(block).or_insert(number * BLOCK_BYTES);
    }
    let mut patch = String::new();
    write(&mut patch, new.len(), '\n');
    let (mut written, mut at) = (0, 0);
    while let Some(block) = new.get(at..at + BLOCK_BYTES) {
        let Some(&found) = blocks.get(block) else {
            at += 1;
            continue;
        };
        let before = common(old[..found].iter().rev(), new[written..at].iter().rev());
        let behind = common(old[found..].iter(), new[at..].iter());
        let (begin, end) =
            (target.ceil_char_boundary(at - before), target.floor_char_boundary(at + behind));
        insert(&mut patch, &target[written..begin]);
        write(&mut patch, end - begin, '@');
        write(&mut patch, found + begin - at, ',');
        (written, at) = (end, end);
    }
    insert(&mut patch, &target[written..]);
    write(&mut patch, checksum(new) as usize, ';');
    (patch.len() < target.len()).then_some(patch)
}

fn common<'a>(one: impl Iterator<Item = &'a u8>, other: impl Iterator<Item = &'a u8>) -> usize {
    one.zip(other).take_while(|(one, other)| one == other).count()
}

fn insert(patch: &mut String, text: &str) {
    if !text.is_empty() {
        write(patch, text.len(), ':');
        patch.push_str(text);
    }
}

/// Writes a number in base 64, and the sign that says what it means.
fn write(patch: &mut String, number: usize, sign: char) {
    let places = (0..=number.max(1).ilog(64)).rev();
    patch.extend(places.map(|place| char::from(DIGITS[(number >> (6 * place)) % 64])));
    patch.push(sign);
}

/// The sum of all big-endian words of 32 bits.
fn checksum(bytes: &[u8]) -> u32 {
    let shifted =
        bytes.iter().enumerate().map(|(at, byte)| u32::from(*byte) << (24 - 8 * (at % 4)));
    shifted.fold(0, u32::wrapping_add)
}

#[cfg(test)]
mod tests {
    use serde_json::json;

    use super::*;

    #[test]
    fn lines_have_only_the_fields_that_are_set() {
        let (channel, data) = (Arc::from("c"), json!([1]));
        let item = Arc::new(
            ClientPublication::new(Offset(7), to_raw_value(&data).unwrap()).line(&channel),
        );
        let push = |publication| format!(r#"{{"push":{{"channel":"c","pub":{publication}}}}}"#);
        assert_eq!(item.json(), push(r#"{"offset":7,"data":[1]}"#));
        assert_eq!(item.delta(None).json(), push(r#"{"offset":7,"data":"[1]"}"#));
        assert_eq!(EncodedPush::state(&channel, &data).json(), push(r#"{"data":[1]}"#));
    }

    fn apply(source: &str, mut patch: &str) -> String {
        let (mut target, mut count) = (String::new(), 0);
        loop {
            let (digits, rest) = patch.split_at(patch.find(['\n', '@', ',', ':', ';']).unwrap());
            let value = |digit| DIGITS.iter().position(|it| *it == digit).unwrap();
            let number = digits.bytes().fold(0, |sum, it| sum * 64 + value(it));
            patch = &rest[1..];
            match &rest[..1] {
                "," => target.push_str(&source[number..number + count]),
                ":" => {
                    target.push_str(&patch[..number]);
                    patch = &patch[number..];
                }
                ";" => return target,
                _ => count = number,
            }
        }
    }

    #[test]
    fn patches_are_short_and_split_no_character() {
        // These begin or end with the same bytes.
        let [source, target] = [["é", "ä"], ["è", "Ĥ"]]
            .map(|[a, b]| format!("{0}{a}{0}{b}{0}", "日本語のテキスト".repeat(9)));
        let made = patch(&source, &target).unwrap();
        assert!(made.len() < target.len() / 4, "{made}");
        assert_eq!(apply(&source, &made), target);
        assert_eq!(patch(&source, "something else entirely"), None);
    }

    #[test]
    fn arbitrary_texts_are_restored() {
        let seed = "a text that is long enough to be worth a patch, with 日本語 and é in it";
        fuzz::target("fossil").seeds([seed]).run(|bytes| {
            let text = String::from_utf8_lossy(bytes);
            for (source, target) in [(seed, &*text), (&*text, seed)] {
                assert!(patch(source, target).is_none_or(|it| apply(source, &it) == target));
            }
        });
    }
}
