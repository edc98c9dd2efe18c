//! The realtime plugin: its routes, their `OpenAPI` description, and the state that sessions share.

use std::mem::take;
use std::sync::Arc;

use axum::routing::get;
use config::{Config, Section, SettingError};
use entity::{Method, Permission};
use gateway::Gateway;
use gateway::openapi::OpenApiBuilder;
use gateway::outline::Outline;
use gateway::part::{Mount, OpenError, Part};
use gateway::problem::{
    MALFORMED_JSON, MALFORMED_PROTOBUF, ORIGIN_FORBIDDEN, UNSUPPORTED_MEDIA_TYPE, UPGRADE_REQUIRED,
};
use gateway::status::StatusChannel;

use crate::channels::{ChannelHub, SessionKeeper, describe_channels};
use crate::namespaces::{self, LEGACY_API, NamespaceBroker, RealtimeSettings, SERVER_API};
use crate::socket::{self, EMULATION, HTTP_STREAM, PATH, RevocationWatcher, SSE};

/// Centrifugo's client protocol and server API. It serves the [`StatusChannel`] if an earlier part has provided one.
#[derive(Debug, Default)]
pub struct Centrifugo {
    settings: RealtimeSettings,
    knobs: SessionLimits,
}

/// State shared by all sessions of a node.
#[derive(Debug)]
pub(crate) struct RealtimeState {
    pub(crate) gateway: Arc<Gateway>,
    /// The channels that clients subscribe to.
    pub(crate) hub: ChannelHub,
    pub(crate) broker: NamespaceBroker,
    pub(crate) sessions: Arc<SessionKeeper>,
    /// Watches the tokens of connections for revocation.
    pub(crate) watchlist: RevocationWatcher,
}

impl Centrifugo {
    /// Without namespaces, and with other limits: for simulations.
    pub fn with_knobs(knobs: SessionLimits) -> Self {
        Self { knobs, ..Self::default() }
    }
}

impl Part for Centrifugo {
    const SECTIONS: &[Section] = &RealtimeSettings::SECTIONS;

    fn read(config: &Config) -> Result<Self, SettingError> {
        Ok(Self { settings: RealtimeSettings::read(config)?, knobs: SessionLimits::default() })
    }

    fn open(self, node: &mut Mount<'_>) -> Result<(), OpenError> {
        let (gateway, status) = (Arc::clone(&node.gateway), node.find::<StatusChannel>());
        describe_channels(&node.channels, status.as_ref(), &mut node.description);

        node.permit(Permission::of("realtime").unaudited(), &[LEGACY_API.name, SERVER_API.name]);

        let hub =
            ChannelHub::new(gateway.driver.clone(), take(&mut node.channels), self.knobs, status);
        let broker = NamespaceBroker::new(self.settings, gateway.driver.clone(), hub.clone());
        let watchlist = RevocationWatcher::new(gateway.authenticator.clone());
        let sessions = SessionKeeper::new(gateway.driver.clone());
        let state = Arc::new(RealtimeState { gateway, hub, broker, sessions, watchlist });
        node.route(PATH, get(socket::upgrade).with_state(Arc::clone(&state)));
        node.adapter(HTTP_STREAM, &state, socket::http_stream);
        node.adapter(SSE, &state, socket::server_sent_events);
        node.adapter(EMULATION, &state, socket::emulate);
        node.adapter(SERVER_API, &state, namespaces::serve_api);
        node.adapter(LEGACY_API, &state, namespaces::serve_api);
        describe(&mut node.description);
        Ok(())
    }
}

// The transports and the server API in the `OpenAPI` document. Centrifugo's own documentation has their messages.

/// The service under which these routes are listed.
const TAG: &str = "realtime";

const JSON: &str = "application/json";
const PROTOBUF: &str = "application/octet-stream";

/// Adds the transports and the server API to the document.
fn describe(description: &mut OpenApiBuilder) {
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

fn transports(description: &mut OpenApiBuilder) {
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

/// The production value of [`SessionLimits::recovered_max`].
pub(crate) const RECOVERED_MAX: usize = 1_000;
const OUTBOX_BYTES_MAX: usize = 1024 * 1024;

/// Limits of sessions that simulations make small.
#[derive(Clone, Copy, Debug)]
pub struct SessionLimits {
    /// Most items that a reconnecting client recovers. One that has missed more starts afresh.
    pub recovered_max: usize,
    /// Most bytes that wait for a connection: a slower client is disconnected, and catches up when it reconnects.
    pub outbox_bytes_max: usize,
}

impl Default for SessionLimits {
    fn default() -> Self {
        Self { recovered_max: RECOVERED_MAX, outbox_bytes_max: OUTBOX_BYTES_MAX }
    }
}
