//! Frames between the node and a worker: the lengths of head and body, a JSON head, a binary body.
//!
//! The head is JSON because the engine parses that natively. `js/calls.js` is the other end.

use std::time::Duration;

use serde::{Deserialize, Serialize};

use crate::api::{
    EnvBinding, ExportedHandlers, HostCall, HostReply, Script, ScriptBody, ScriptCall,
    ScriptHttpResponse,
};
use crate::limits::{
    BODY_BYTES_MAX, CHUNK_BYTES_MAX, HEAD_BYTES_MAX, HOST_CALLS_IN_FLIGHT_MAX, HOST_CALLS_MAX,
    KEY_BYTES_MAX, LIST_KEYS_MAX, METADATA_BYTES_MAX, TEXT_BYTES_MAX,
};

/// Size of the two lengths that a frame starts with.
pub(crate) const PREFIX_BYTES: usize = 16;

/// The head of the first frame to a worker. Its body is the source.
#[derive(Serialize)]
struct LoadFrame<'a> {
    bindings: &'a [(String, EnvBinding)],
    limits: serde_json::Value,
}

/// The head of any later frame to a worker.
#[derive(Serialize)]
enum InputFrame<'a> {
    /// A call, and whether the body of its request is a stream.
    Call(&'a ScriptCall, bool),
    /// The reader of this stream has gone.
    Gone(u64),
    Reply(u64, serde_json::Value),
    Rejection(u64, &'a str),
    Wake(()),
}

/// The source of the body of a worker's request or response.
#[derive(Clone, Copy, Deserialize)]
pub(crate) enum BodyTransfer {
    /// It is the body of the frame.
    Whole,
    /// It is this stream of the node, of which the worker has read nothing.
    Relayed(u64),
    /// It follows in [`OutputFrame::Write`] frames with this id, and has this length if that is known.
    Written(u64, Option<u64>),
}

/// The head of a frame from a worker.
#[derive(Deserialize)]
pub(crate) enum OutputFrame {
    /// The script is loaded.
    Ready(ExportedHandlers),
    /// The response of a `fetch` handler.
    Response(ScriptHttpResponse, BodyTransfer),
    /// A host call, with the id for its reply.
    Host(u64, HostCall, BodyTransfer),
    /// Requests the next chunk of a stream. The reply has its id, and is empty at the end.
    Read(u64),
    /// A chunk of a stream, whose reply allows the next. An empty one is the end, and has no reply.
    Write(u64),
    /// Ends a stream of either direction early.
    Cancel(u64),
    /// Requests a wake-up after this many milliseconds, in place of any earlier one. A worker blocks only in `read`.
    Alarm(u32),
    /// A log line of this level. The body is its text.
    Log(String),
    /// The call has ended, and the process can take another.
    Done,
    /// As `Done`, with the exception in the body.
    Threw,
    /// The call has failed with the exception in the body, and the process ends.
    Aborted,
    /// The CPU time is used up, and the process ends.
    Cpu,
    /// The heap is full, and the process ends.
    Memory,
    /// The process cannot be confined, for the reason in the body, and ends.
    Unconfined,
}

/// Returns the limits that a worker needs before it reads a frame, as command line arguments.
pub(crate) fn arguments(script: &Script) -> [String; 2] {
    [script.memory_bytes.to_string(), script.cpu_max.as_micros().to_string()]
}

/// Reads what [`arguments`] has written: the size of the heap and the CPU time of a call.
pub(crate) fn parse_arguments(
    mut words: impl Iterator<Item = String>,
) -> Option<(usize, Duration)> {
    let memory_bytes = words.next()?.parse().ok()?;
    let cpu_micros: u128 = words.next()?.parse().ok()?;
    Some((memory_bytes, Duration::from_micros(cpu_micros.try_into().unwrap_or(u64::MAX))))
}

pub(crate) fn load(script: &Script) -> Vec<u8> {
    let limits = serde_json::json!({
        "bodyBytes": BODY_BYTES_MAX,
        "chunkBytes": CHUNK_BYTES_MAX,
        "headBytes": HEAD_BYTES_MAX,
        "hostCalls": HOST_CALLS_MAX,
        "hostCallsInFlight": HOST_CALLS_IN_FLIGHT_MAX,
        "keyBytes": KEY_BYTES_MAX,
        "listKeys": LIST_KEYS_MAX,
        "metadataBytes": METADATA_BYTES_MAX,
        "textBytes": TEXT_BYTES_MAX,
    });
    encode(&LoadFrame { bindings: &script.bindings, limits }, script.source.as_bytes())
}

pub(crate) fn call(call: &ScriptCall) -> Vec<u8> {
    let body = match call {
        ScriptCall::Fetch(request) => whole(&request.body),
        ScriptCall::Scheduled { .. } => Some(&[][..]),
        ScriptCall::Queue { json, .. } => Some(json.as_bytes()),
    };
    encode(&InputFrame::Call(call, body.is_none()), body.unwrap_or_default())
}

pub(crate) fn reply(id: u64, result: &Result<HostReply, String>) -> Vec<u8> {
    let (head, body): (_, &[u8]) = match result {
        Ok(HostReply::Response(response)) => {
            let body = whole(&response.body);
            (serde_json::json!([response, body.is_none().then_some(id)]), body.unwrap_or_default())
        }
        Ok(HostReply::Value(Some((value, metadata)))) => (serde_json::json!([metadata]), value),
        Ok(HostReply::Keys { keys, cursor }) => (serde_json::json!([keys, cursor]), &[]),
        Ok(HostReply::Value(None) | HostReply::Done) => (serde_json::Value::Null, &[]),
        Err(message) => return chunk(id, Err(message)),
    };
    if body.len() > BODY_BYTES_MAX {
        return chunk(id, Err(&format!("the body is larger than {BODY_BYTES_MAX} bytes")));
    }
    encode(&InputFrame::Reply(id, head), body)
}

/// Returns the reply to a read or a write.
pub(crate) fn chunk(id: u64, result: Result<&[u8], &str>) -> Vec<u8> {
    match result {
        Ok(bytes) => encode(&InputFrame::Reply(id, serde_json::Value::Null), bytes),
        Err(message) => encode(&InputFrame::Rejection(id, message), &[]),
    }
}

pub(crate) fn gone(id: u64) -> Vec<u8> {
    encode(&InputFrame::Gone(id), &[])
}

pub(crate) fn wake() -> Vec<u8> {
    encode(&InputFrame::Wake(()), &[])
}

fn whole(body: &ScriptBody) -> Option<&[u8]> {
    match body {
        ScriptBody::Whole(bytes) => Some(bytes),
        ScriptBody::Stream { .. } => None,
    }
}

fn encode(head: &impl Serialize, body: &[u8]) -> Vec<u8> {
    let mut frame = Vec::new();
    append(&mut frame, &serde_json::to_vec(head).expect("keys are strings"), body);
    frame
}

/// Appends a frame to `buffer`.
pub(crate) fn append(buffer: &mut Vec<u8>, head: &[u8], body: &[u8]) {
    buffer.reserve(PREFIX_BYTES + head.len() + body.len());
    buffer.extend_from_slice(&(head.len() as u64).to_le_bytes());
    buffer.extend_from_slice(&(body.len() as u64).to_le_bytes());
    buffer.extend_from_slice(head);
    buffer.extend_from_slice(body);
}

/// Returns the lengths of head and body.
pub(crate) fn lengths(prefix: &[u8; PREFIX_BYTES]) -> [usize; 2] {
    let words = prefix.as_chunks().0;
    [words[0], words[1]].map(|it| usize::try_from(u64::from_le_bytes(it)).unwrap_or(usize::MAX))
}

/// Takes the first frame of a worker out of `buffer`, if it is complete.
pub(crate) fn decode(buffer: &mut Vec<u8>) -> Result<Option<(OutputFrame, Vec<u8>)>, &'static str> {
    let Some((prefix, rest)) = buffer.split_first_chunk() else { return Ok(None) };
    let [head_bytes, body_bytes] = lengths(prefix);
    if head_bytes > HEAD_BYTES_MAX || body_bytes > BODY_BYTES_MAX {
        return Err("oversized frame");
    }
    let Some(frame) = rest.get(..head_bytes + body_bytes) else { return Ok(None) };
    let (head, body) = frame.split_at(head_bytes);
    let frame = (serde_json::from_slice(head).or(Err("malformed frame"))?, body.to_vec());
    buffer.drain(..PREFIX_BYTES + head_bytes + body_bytes);
    Ok(Some(frame))
}
