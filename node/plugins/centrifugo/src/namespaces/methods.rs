//! Methods of the server API. They reach channels in namespaces only, never those of services.

use std::collections::BTreeMap;
use std::ops::RangeInclusive;

use base::realtime::api::{ChannelPublication, PublicationTag};
use base64::Engine;
use base64::engine::general_purpose::STANDARD;
use futures::{StreamExt, stream};
use gateway::middleware::RequestArrival;
use serde::de::IgnoredAny;
use serde::{Deserialize, Serialize};
use serde_json::json;
use serde_json::value::{RawValue, to_raw_value};

use super::broker::{NamespacedChannel, json_line};
use super::connections::{ConnectionOrder, DisconnectNotice, OrderEffect};
use crate::channels::hub::{
    BAD_FIELDS, FORCE_DISCONNECT, METHOD_NOT_FOUND, NO_JSON, ProtocolErrorCode, UNKNOWN_CHANNEL,
};
use crate::channels::{ChannelHistoryQuery, ClientPosition, presence_json};
use crate::plugin::RealtimeState;

/// Channels of a broadcast that are published to at the same time.
const AT_ONCE: usize = 64;

/// Close codes that a back end may choose.
const CLOSE_CODES: RangeInclusive<u16> = 3000..=4999;

/// Longest reason of a close frame, in bytes. Source: RFC 6455, 5.5.
const REASON_BYTES_MAX: usize = 123;

const BAD_CLOSE: ProtocolErrorCode =
    (107, "bad request: use a code from 3000 to 4999, and a reason of at most 123 bytes");
const NO_SKIPPING: ProtocolErrorCode =
    (108, "not available: `skip_history` in a namespace with a history");
const NO_SESSIONS: ProtocolErrorCode =
    (108, "not available: `session`; name the connection by `client`");
const NO_VERSIONS: ProtocolErrorCode = (108, "not available: `version`");
const NO_LABELS: ProtocolErrorCode = (108, "not available: `label_filter` and `all_users`");

/// The methods that there are.
const METHODS: [&str; 9] = [
    "broadcast",
    "disconnect",
    "history",
    "history_remove",
    "info",
    "presence",
    "presence_stats",
    "publish",
    "unsubscribe",
];

/// The result of a method as JSON, or its error.
pub(super) type ServerApiResult = Result<Box<RawValue>, ProtocolErrorCode>;

/// An authenticated request to the server API.
#[derive(Clone, Copy)]
pub(super) struct ServerApiCall<'a> {
    pub(super) realtime: &'a RealtimeState,
    pub(super) arrival: RequestArrival,
}

/// The fields of all methods. Clients leave out what is not set, or send null. A field that is not here is
/// refused; one without effect begins with `_`.
#[derive(Deserialize)]
#[serde(deny_unknown_fields)]
struct ServerApiFields {
    channel: Option<String>,
    channels: Option<Vec<String>>,
    data: Option<Box<RawValue>>,
    b64data: Option<String>,
    tags: Option<BTreeMap<String, String>>,
    idempotency_key: Option<String>,
    skip_history: Option<bool>,
    version: Option<u64>,
    limit: Option<i64>,
    since: Option<HistorySince>,
    reverse: Option<bool>,
    user: Option<String>,
    client: Option<String>,
    session: Option<String>,
    whitelist: Option<Vec<String>>,
    disconnect: Option<DisconnectNotice>,
    label_filter: Option<IgnoredAny>,
    all_users: Option<bool>,
    /// Subscribers that request patches get them in any case.
    #[serde(default, rename = "delta")]
    _delta: IgnoredAny,
    /// Only meaningful with a `version`, which is refused.
    #[serde(default, rename = "version_epoch")]
    _version_epoch: IgnoredAny,
}

#[derive(Default, Deserialize)]
#[serde(default)]
struct HistorySince {
    offset: u64,
    epoch: String,
}

impl ServerApiCall<'_> {
    /// Runs a method with its fields, which are JSON.
    pub(super) async fn run(self, method: &str, fields: &[u8]) -> ServerApiResult {
        if !METHODS.contains(&method) {
            return Err(METHOD_NOT_FOUND);
        }
        let fields: ServerApiFields = serde_json::from_slice(fields).map_err(|_type| BAD_FIELDS)?;
        let (broker, arrival) = (&self.realtime.broker, self.arrival);
        let channel =
            given(fields.channel.as_deref()).ok_or(BAD_FIELDS).and_then(|it| self.find(it));
        match method {
            "broadcast" => self.broadcast(fields).await,
            "disconnect" => self.disconnect(fields).await,
            "history" => self.history(&channel?, fields).await,
            "history_remove" => broker.remove_history(&channel?, arrival).await.map(|()| nothing()),
            "info" => Ok(self.info().await),
            "presence" => Ok(raw(&presence_json(&broker.presence(&channel?, arrival).await?))),
            "presence_stats" => Ok(raw(&broker.presence_stats(&channel?, arrival).await?)),
            "publish" => self.publish(&channel?, fields.publication()?, &fields).await,
            "unsubscribe" => {
                self.order(OrderEffect::Unsubscribe(channel?.name.0.into()), fields).await
            }
            _ => Err(METHOD_NOT_FOUND),
        }
    }

    fn find(self, name: &str) -> Result<NamespacedChannel, ProtocolErrorCode> {
        self.realtime.broker.find(name).ok_or(UNKNOWN_CHANNEL)
    }

    async fn publish(
        self,
        channel: &NamespacedChannel,
        publication: ChannelPublication,
        fields: &ServerApiFields,
    ) -> ServerApiResult {
        let has_history = channel.namespace.has_history();
        if has_history && fields.skip_history == Some(true) {
            return Err(NO_SKIPPING);
        }
        let key = given(fields.idempotency_key.as_deref());
        let offset = self.realtime.broker.publish(channel, publication, key, self.arrival).await?;
        let position = json!({ "offset": offset, "epoch": self.realtime.hub.epoch() });
        Ok(if has_history { raw(&position) } else { nothing() })
    }

    async fn broadcast(self, mut fields: ServerApiFields) -> ServerApiResult {
        let names = fields.channels.take().filter(|it| !it.is_empty()).ok_or(BAD_FIELDS)?;
        let (publication, fields) = (&fields.publication()?, &fields);
        let publish = |name: String| async move {
            self.publish(&self.find(&name)?, publication.clone(), fields).await
        };
        let published = stream::iter(names).map(publish).buffered(AT_ONCE);
        let published: Vec<_> = published.collect().await;
        let responses: Vec<_> = published.into_iter().map(|it| outcome("result", it)).collect();
        Ok(raw(&BTreeMap::from([("responses", responses)])))
    }

    async fn history(
        self,
        channel: &NamespacedChannel,
        fields: ServerApiFields,
    ) -> ServerApiResult {
        let wanted = ChannelHistoryQuery {
            limit: fields.limit.unwrap_or_default(),
            since: fields.since.map(|it| ClientPosition::new(it.epoch, it.offset, 0)),
            is_reverse: fields.reverse.unwrap_or_default(),
        };
        Ok(raw(&wanted.read(&self.realtime.hub, &channel.history()?).await?))
    }

    async fn disconnect(self, mut fields: ServerApiFields) -> ServerApiResult {
        let (code, reason) = FORCE_DISCONNECT;
        let close = fields
            .disconnect
            .take()
            .unwrap_or(DisconnectNotice { code, reason: reason.to_owned() });
        if !CLOSE_CODES.contains(&close.code) || close.reason.len() > REASON_BYTES_MAX {
            return Err(BAD_CLOSE);
        }
        self.order(OrderEffect::Disconnect(close.into()), fields).await
    }

    async fn order(self, effect: OrderEffect, fields: ServerApiFields) -> ServerApiResult {
        if given(fields.session.as_deref()).is_some() {
            return Err(NO_SESSIONS);
        }
        if fields.label_filter.is_some() || fields.all_users == Some(true) {
            return Err(NO_LABELS);
        }
        let (user, client) = (fields.user.ok_or(BAD_FIELDS)?, fields.client.unwrap_or_default());
        let order =
            ConnectionOrder { user, client, spared: fields.whitelist.unwrap_or_default(), effect };
        self.realtime.broker.connections.order(&order).await.map(|()| nothing())
    }

    /// Lists the nodes that respond.
    async fn info(self) -> Box<RawValue> {
        let reports = self.realtime.gateway.client.node().reports().await;
        let metadata = self.realtime.gateway.client.router().metadata();
        let nodes = reports.into_iter().filter_map(|(node, report)| {
            let (report, name) = (report?, &metadata.nodes.get(&node)?.name);
            Some(json!({
                "uid": node.0.to_string(),
                "name": name,
                "version": report.version,
                "num_clients": report.traffic.sockets,
                "uptime": report.up_ms / 1_000,
            }))
        });
        raw(&json!({ "nodes": nodes.collect::<Vec<_>>() }))
    }
}

impl ServerApiFields {
    fn publication(&self) -> Result<ChannelPublication, ProtocolErrorCode> {
        if self.version.is_some_and(|it| it > 0) {
            return Err(NO_VERSIONS);
        }
        let data = match given(self.b64data.as_deref()) {
            Some(encoded) => json_line(&STANDARD.decode(encoded).map_err(|_base| NO_JSON)?)?,
            None => json_line(self.data.as_ref().ok_or(NO_JSON)?.get().as_bytes())?,
        };
        let tags = self.tags.clone().into_iter().flatten();
        let tags = tags.map(|(name, value)| PublicationTag { name, value }).collect();
        Ok(ChannelPublication { data, tags, publisher: None })
    }
}

/// Treats an empty string as unset.
fn given(text: Option<&str>) -> Option<&str> {
    text.filter(|it| !it.is_empty())
}

/// An object with a result under its name, or with an error.
pub(super) fn outcome(name: &str, outcome: ServerApiResult) -> Box<RawValue> {
    raw(&named(name, outcome))
}

/// The fields of that object.
pub(super) fn named(name: &str, outcome: ServerApiResult) -> BTreeMap<&str, Box<RawValue>> {
    BTreeMap::from([match outcome {
        Ok(result) => (name, result),
        Err((code, message)) => ("error", raw(&json!({ "code": code, "message": message }))),
    }])
}

/// Serializes a value as JSON. The data of publications stay as they were written.
pub(super) fn raw(value: &impl Serialize) -> Box<RawValue> {
    to_raw_value(value).expect("it is plain data")
}

fn nothing() -> Box<RawValue> {
    raw(&json!({}))
}
