//! The transports and the server API in the `OpenAPI` document. Centrifugo's own documentation has their messages.

use entity::Method;
use gateway::openapi::Description;
use gateway::outline::Outline;
use gateway::problem::{
    MALFORMED_JSON, MALFORMED_PROTOBUF, ORIGIN_FORBIDDEN, UNSUPPORTED_MEDIA_TYPE, UPGRADE_REQUIRED,
};

use crate::namespaces::{LEGACY_API, SERVER_API};
use crate::socket::{EMULATION, HTTP_STREAM, PATH, SSE};

/// The service among whose routes they are listed.
const TAG: &str = "realtime";

const JSON: &str = "application/json";
const PROTOBUF: &str = "application/octet-stream";

/// Adds them to the document.
pub(crate) fn describe(description: &mut Description) {
    transports(description);
    let text = "Calls a method of Centrifugo's server API, for channels in namespaces.\n\n\
        It takes a key with the scope `realtime`.";
    Outline::new(SERVER_API.name, TAG, text)
        .secured("server_api")
        .required(
            "path",
            "method",
            "Such as `publish`, `broadcast`, `history`, `presence` or `batch`.",
        )
        .body(&[JSON])
        .reply(200, "`result`, or `error` with Centrifugo's `code` and `message`.", &[JSON])
        .problems(Method::Get, &[MALFORMED_JSON])
        .add(description, "post", SERVER_API.path);
    let text = "Calls methods of Centrifugo's server API in the older form: `method` and `params` in the body.";
    Outline::new(LEGACY_API.name, TAG, text)
        .secured("server_api")
        .body(&[JSON])
        .reply(200, "A line with `result` or `error` for each command.", &[JSON])
        .problems(Method::Get, &[MALFORMED_JSON])
        .add(description, "post", LEGACY_API.path);
}

fn transports(description: &mut Description) {
    let connection = |name, summary: &str| {
        let more = "It speaks Centrifugo's client protocol, version 2. The command `connect` has the token.";
        Outline::new(name, TAG, &format!("{summary}\n\n{more}"))
    };
    let of_streams = [ORIGIN_FORBIDDEN, UNSUPPORTED_MEDIA_TYPE];
    connection("WebSocket", "Opens a WebSocket for live channels and requests.")
        .optional("query", "format", "`protobuf` for Protobuf instead of JSON.")
        .reply(101, "The WebSocket is open.", &[])
        .problems(Method::Get, &[ORIGIN_FORBIDDEN, UPGRADE_REQUIRED])
        .add(description, "get", PATH);
    connection(HTTP_STREAM.name, "Opens an HTTP stream. The body is the command `connect`.")
        .body(&[JSON, PROTOBUF])
        .reply(200, "Replies and pushes, without end.", &["application/x-ndjson", PROTOBUF])
        .problems(Method::Get, &of_streams)
        .add(description, "post", HTTP_STREAM.path);

    let events = |name, summary| {
        connection(name, summary)
            .reply(200, "Replies and pushes, without end.", &["text/event-stream"])
            .problems(Method::Get, &of_streams)
    };
    events(SSE.name, "Opens a stream of server-sent events.")
        .required("query", "cf_connect", "The command `connect`, as JSON.")
        .add(description, "get", SSE.path);
    events(
        "PostServerSentEvents",
        "Opens a stream of server-sent events. The body is the command `connect`.",
    )
    .body(&[JSON])
    .add(description, "post", SSE.path);

    let text = "Sends commands to the session of a stream, through any node.\n\n\
        The body has `session` from the reply to `connect`, and the commands as `data`. Their replies come on the stream.";
    Outline::new(EMULATION.name, TAG, text)
        .body(&[JSON, PROTOBUF])
        .reply(204, "The session has them, or is over.", &[])
        .problems(Method::Get, &[MALFORMED_JSON, MALFORMED_PROTOBUF, UNSUPPORTED_MEDIA_TYPE])
        .add(description, "post", EMULATION.path);
}
