//! Channels in namespaces: their settings, tokens, presence, and the broker that publishes to them. Callers of the broker
//! check permissions.

use std::collections::{BTreeMap, BTreeSet};
use std::fs;
use std::sync::Arc;
use std::time::Duration;

use base::realtime::api::{
    AppendPublication, CHANGES_MAX, ChannelName, ChannelPublication, ClientInfo, CountPresence,
    HISTORY_ITEMS_MAX, INFO_BYTES_MAX, LeaseError, NAME_BYTES_MAX, PUBLICATION_BYTES_MAX,
    PagePresence, PresenceEntry, PresenceStats, RemoveHistory, TAGS_MAX, USER_BYTES_MAX,
    UpdatePresence,
};
use base64::Engine;
use base64::engine::general_purpose::STANDARD;
use config::{Config, Section, SettingError};
use entity::digest::{hex, sha256};
use entity::{Caller, Offset, Problem, RequestContext, Time};
use gateway::driver::{OperationDriver, RequestScope};
use gateway::idempotency::IdempotencyKey;
use gateway::json;
use gateway::middleware::RequestArrival;
use jwt::HmacSecret;
use serde::Deserialize;
use serde_json::value::RawValue;
use serde_json::{Map, Value};
use tasks::Shared;
use tokio::sync::{Notify, oneshot};
use tokio::time::{Instant, sleep, timeout};

use super::connections::ConnectionRegistry;
use crate::channels::hub::{
    INTERNAL_ERROR, NO_JSON, NOT_AVAILABLE, PUBLICATION_TOO_LARGE, ProtocolErrorCode,
    REPLY_TOO_LARGE,
};
use crate::channels::{ChannelHub, REPLY_BYTES_MAX, ResolvedChannel, background_scope, info_bytes};

/// All channels in namespaces.
#[derive(Debug)]
pub(crate) struct NamespaceBroker {
    pub(super) settings: RealtimeSettings,
    pub(crate) connections: ConnectionRegistry,
    driver: OperationDriver,
    hub: ChannelHub,
    tracker: PresenceTracker,
}

/// A channel in a namespace.
#[derive(Clone, Debug)]
pub(crate) struct NamespacedChannel {
    pub(crate) name: ChannelName,
    pub(crate) namespace: Arc<Namespace>,
}

impl NamespacedChannel {
    /// The channel's history stream, if it has one.
    pub(crate) fn history(&self) -> Result<ResolvedChannel, ProtocolErrorCode> {
        self.namespace
            .has_history()
            .then(|| ResolvedChannel::publications(&self.name))
            .ok_or(NOT_AVAILABLE)
    }

    fn presence(&self) -> Result<&ChannelName, ProtocolErrorCode> {
        self.namespace.presence.then_some(&self.name).ok_or(NOT_AVAILABLE)
    }
}

impl NamespaceBroker {
    /// Starts no task: each one begins with the first client that needs it.
    pub(crate) fn new(
        settings: RealtimeSettings,
        driver: OperationDriver,
        hub: ChannelHub,
    ) -> Self {
        let connections = ConnectionRegistry::new(driver.client.clone());
        let tracker = PresenceTracker::new(driver.clone(), settings.presence_ttl);
        Self { settings, connections, driver, hub, tracker }
    }

    /// Whether any setting of namespaced channels is configured.
    pub(crate) fn is_used(&self) -> bool {
        !self.settings.namespaces.is_empty() || self.settings.verifier.is_some()
    }

    /// Whether a WebSocket may negotiate compression.
    pub(crate) fn compresses(&self) -> bool {
        self.settings.websocket_compression
    }

    /// Time that a client has to refresh an expired token.
    pub(crate) fn grace(&self) -> Duration {
        self.settings.expired_close_delay.into()
    }

    /// Verifies the subscription token of a channel; without a channel, a connection token.
    pub(crate) fn verify(
        &self,
        token: &str,
        channel: Option<&str>,
    ) -> Result<RealtimeClaims, RealtimeTokenError> {
        let verifier = self.settings.verifier.as_ref().ok_or(RealtimeTokenError::Invalid)?;
        verifier.verify(token, channel, self.driver.client.now())
    }

    /// The channel of a name; none if it is in no namespace, or belongs to a service.
    pub(crate) fn find(&self, name: &str) -> Option<NamespacedChannel> {
        let plain = name.strip_prefix(PRIVATE_PREFIX).unwrap_or(name);
        let namespace =
            self.settings.namespaces.get(plain.split_once(':').map_or("", |it| it.0))?;
        let is_name =
            (1..=NAME_BYTES_MAX).contains(&name.len()) && !name.contains(char::is_control);
        (is_name && !self.hub.has(name)).then(|| NamespacedChannel {
            name: ChannelName(name.to_owned()),
            namespace: Arc::clone(namespace),
        })
    }

    /// Publishes. A repeat with the same key and channel returns the same offset, whatever its data are.
    pub(crate) async fn publish(
        &self,
        channel: &NamespacedChannel,
        publication: ChannelPublication,
        key: Option<&str>,
        arrival: RequestArrival,
    ) -> Result<Offset, ProtocolErrorCode> {
        let ChannelPublication { data, tags, .. } = &publication;
        let tag_bytes: usize = tags.iter().map(|it| it.name.len() + it.value.len()).sum();
        if data.len() + tag_bytes > PUBLICATION_BYTES_MAX || tags.len() > TAGS_MAX {
            return Err(PUBLICATION_TOO_LARGE);
        }
        let key = key.map(|key| {
            let fingerprint = sha256(format!("{}\n{key}", channel.name).as_bytes());
            IdempotencyKey::new(&Caller::Operator, hex(&fingerprint), fingerprint)
        });
        let Namespace { history_size, history_ttl, .. } = *channel.namespace;
        let append =
            AppendPublication { publication, history_size, history_ttl_seconds: history_ttl.0 };
        self.run(arrival, key, async |cx| cx.call(&channel.name, &append).await).await
    }

    /// Empties the history of a channel.
    pub(super) async fn remove_history(
        &self,
        channel: &NamespacedChannel,
        arrival: RequestArrival,
    ) -> Result<(), ProtocolErrorCode> {
        channel.history()?;
        self.run(arrival, None, async |cx| cx.call(&channel.name, &RemoveHistory {}).await).await
    }

    /// Enters a subscriber into the presence set of a channel.
    pub(crate) async fn enter(
        &self,
        channel: &NamespacedChannel,
        info: ClientInfo,
    ) -> Result<PresenceGuard, ProtocolErrorCode> {
        self.tracker.enter(&channel.name, info).await.ok_or(INTERNAL_ERROR)
    }

    /// The subscribers of a channel, on all nodes.
    pub(crate) async fn presence(
        &self,
        channel: &NamespacedChannel,
        arrival: RequestArrival,
    ) -> Result<Vec<ClientInfo>, ProtocolErrorCode> {
        let name = channel.presence()?;
        let (mut all, mut bytes, mut next) = (Vec::new(), 0, Some(PagePresence::FIRST));
        while let Some(from) = next {
            let page = self.run(arrival, None, async |cx| cx.ask(name, &from).await).await?;
            bytes += page.clients.iter().map(info_bytes).sum::<usize>();
            if bytes > REPLY_BYTES_MAX {
                return Err(REPLY_TOO_LARGE);
            }
            all.extend(page.clients);
            next = page.next;
        }
        Ok(all)
    }

    /// Counts the subscribers of a channel.
    pub(crate) async fn presence_stats(
        &self,
        channel: &NamespacedChannel,
        arrival: RequestArrival,
    ) -> Result<PresenceStats, ProtocolErrorCode> {
        let name = channel.presence()?;
        self.run(arrival, None, async |cx| cx.ask(name, &CountPresence {}).await).await
    }

    async fn run<T: Send + 'static, F: Future<Output = Result<T, Problem>> + Send>(
        &self,
        RequestArrival { deadline, trace, .. }: RequestArrival,
        key: Option<IdempotencyKey>,
        operation: impl Fn(RequestContext) -> F + Send + Sync,
    ) -> Result<T, ProtocolErrorCode> {
        let scope =
            RequestScope { caller: Caller::Operator, key, deadline, trace, is_counted: false };
        self.driver.run(&scope, operation).await.map_err(|problem| {
            tracing::debug!(%trace, problem.detail, "request to a channel failed");
            INTERNAL_ERROR
        })
    }
}

/// JSON as it was written, but in one line: line breaks separate the replies to a client.
pub(crate) fn json_line(data: &[u8]) -> Result<String, ProtocolErrorCode> {
    let value = serde_json::from_slice::<&RawValue>(data).ok();
    let value = value.filter(|_| json::depth(data) <= json::DEPTH_MAX).ok_or(NO_JSON)?;
    Ok(value.get().replace(['\n', '\r'], ""))
}

/// Prefix of the channels that require a subscription token.
const PRIVATE_PREFIX: char = '$';

/// A table `[[namespaces]]`. All options but `allow_accounts` are Centrifugo's.
#[derive(Debug, Default, Deserialize)]
#[serde(default, deny_unknown_fields)]
#[expect(clippy::struct_excessive_bools, reason = "the settings have them")]
pub(crate) struct Namespace {
    /// Empty for the channels without a colon.
    pub(super) name: String,
    pub(super) history_size: u32,
    pub(super) history_ttl: DurationSetting,
    pub(crate) force_positioning: bool,
    pub(crate) force_recovery: bool,
    pub(crate) presence: bool,
    pub(crate) join_leave: bool,
    pub(crate) force_push_join_leave: bool,
    allowed_delta_types: Vec<DeltaType>,
    /// Anyone can register an account, so they count as anonymous without this.
    allow_accounts: bool,
    allow_user_limited_channels: bool,
    allow_subscribe_for_anonymous: bool,
    allow_subscribe_for_client: bool,
    allow_publish_for_anonymous: bool,
    allow_publish_for_client: bool,
    allow_publish_for_subscriber: bool,
    allow_history_for_anonymous: bool,
    allow_history_for_client: bool,
    allow_history_for_subscriber: bool,
    allow_presence_for_anonymous: bool,
    allow_presence_for_client: bool,
    allow_presence_for_subscriber: bool,
}

#[derive(Debug, Deserialize, Eq, PartialEq)]
#[serde(rename_all = "snake_case")]
enum DeltaType {
    Fossil,
}

/// The role in which a client is connected.
#[derive(Clone, Copy, Debug, Eq, PartialEq)]
pub(crate) enum ClientRole {
    /// Without a token.
    Guest,
    /// With the token of an account.
    Account,
    /// With a connection token of the operator's back end.
    External,
    /// With the operator's token.
    Operator,
}

/// A client's action on a channel.
#[derive(Clone, Copy, Debug, Eq, PartialEq)]
pub(crate) enum ChannelAction {
    /// Without a subscription token.
    Subscribe,
    Publish,
    History,
    Presence,
}

impl Namespace {
    /// Reads a table, or says what is wrong with it.
    pub(super) fn read(table: toml::Table) -> Result<Self, String> {
        let wrong = |error: toml::de::Error| format!("{}.", error.message());
        if !table.contains_key("name") {
            return Err(
                "`name` is missing; \"\" stands for channels without a namespace.".to_owned()
            );
        }
        let it: Self = table.try_into().map_err(wrong)?;
        if !it.name.bytes().all(|byte| byte.is_ascii_alphanumeric() || b"-_.".contains(&byte)) {
            return Err("`name` has letters, digits, hyphens, underscores and dots.".to_owned());
        }
        if it.history_size > HISTORY_ITEMS_MAX {
            return Err(format!("`history_size` is at most {HISTORY_ITEMS_MAX}."));
        }
        if it.has_history() != (it.history_ttl.0 > 0) {
            return Err("`history_size` and `history_ttl` go together.".to_owned());
        }
        if (it.force_recovery || it.force_positioning) && !it.has_history() {
            return Err("`force_recovery` and `force_positioning` need a history.".to_owned());
        }
        Ok(it)
    }

    pub(crate) fn has_history(&self) -> bool {
        self.history_size > 0
    }

    /// Whether subscribers may request Fossil deltas.
    pub(crate) fn has_deltas(&self) -> bool {
        self.allowed_delta_types.contains(&DeltaType::Fossil)
    }

    /// Whether a client may do something with a channel that it is subscribed to.
    pub(crate) fn allows_subscriber(
        &self,
        action: ChannelAction,
        role: ClientRole,
        user: &str,
    ) -> bool {
        let [for_anonymous, for_client, for_subscriber] = self.options(action);
        role == ClientRole::Operator
            || (for_client || for_subscriber) && (for_anonymous || self.knows(role, user))
    }

    /// Whether a client may do something with a channel that it is not subscribed to.
    pub(crate) fn allows(
        &self,
        action: ChannelAction,
        role: ClientRole,
        user: &str,
        channel: &str,
    ) -> bool {
        if role == ClientRole::Operator {
            return true;
        }
        if channel.starts_with(PRIVATE_PREFIX) {
            return false;
        }
        let [for_anonymous, for_client, _] = self.options(action);
        match channel.split_once('#').filter(|_| self.allow_user_limited_channels) {
            Some((_, users)) => {
                let is_listed = self.knows(role, user) && users.split(',').any(|it| it == user);
                is_listed && (for_client || action == ChannelAction::Subscribe)
            }
            None => for_client && (for_anonymous || self.knows(role, user)),
        }
    }

    /// Whether a client is not anonymous here.
    fn knows(&self, role: ClientRole, user: &str) -> bool {
        !user.is_empty() && (role != ClientRole::Account || self.allow_accounts)
    }

    /// Whether something is allowed for anonymous users, for clients, and for subscribers.
    fn options(&self, action: ChannelAction) -> [bool; 3] {
        match action {
            ChannelAction::Subscribe => {
                [self.allow_subscribe_for_anonymous, self.allow_subscribe_for_client, false]
            }
            ChannelAction::Publish => [
                self.allow_publish_for_anonymous,
                self.allow_publish_for_client,
                self.allow_publish_for_subscriber,
            ],
            ChannelAction::History => [
                self.allow_history_for_anonymous,
                self.allow_history_for_client,
                self.allow_history_for_subscriber,
            ],
            ChannelAction::Presence => [
                self.allow_presence_for_anonymous,
                self.allow_presence_for_client,
                self.allow_presence_for_subscriber,
            ],
        }
    }
}

// Presence tracker: keeps the subscribers of this node in the presence sets of their channels.
//
// One task per channel sends one update at a time, with all that has changed meanwhile. It repeats an update until it
// knows the outcome, and enters all subscribers again if its lease has expired.

/// Timeout of an update, and of a subscriber's wait for it: shorter than clients wait for a reply.
const UPDATE_MAX: Duration = Duration::from_secs(4);

/// Pause before a failed update is retried.
const RETRY_PAUSE: Duration = Duration::from_millis(500);

/// Size of entries at which an update takes no more: it has to fit a command.
const UPDATE_BYTES: usize = 48_000;

/// The subscribers of this node, by channel. Clones share state.
#[derive(Clone, Debug)]
pub(super) struct PresenceTracker(Arc<PresenceTrackerInner>);

#[derive(Debug)]
struct PresenceTrackerInner {
    driver: OperationDriver,
    ttl: DurationSetting,
    channels: Shared<BTreeMap<ChannelName, ChannelSubscribers>>,
}

#[derive(Default)]
struct ChannelSubscribers {
    all: BTreeMap<u64, ClientInfo>,
    numbers: u64,
    /// Joins that are in no update yet.
    joined: BTreeSet<u64>,
    /// Leaves that are in no update yet.
    left: Vec<u64>,
    /// Subscribers that wait until they are entered.
    waiting: BTreeMap<u64, oneshot::Sender<()>>,
    changed: Arc<Notify>,
}

/// A subscriber is present until this is dropped.
#[derive(Debug)]
pub(crate) struct PresenceGuard {
    tracker: PresenceTracker,
    channel: ChannelName,
    number: u64,
}

impl PresenceTracker {
    pub(super) fn new(driver: OperationDriver, ttl: DurationSetting) -> Self {
        Self(Arc::new(PresenceTrackerInner { driver, ttl, channels: Shared::default() }))
    }

    /// Enters a subscriber, and waits until all nodes can see it. None if that takes too long.
    pub(super) async fn enter(
        &self,
        channel: &ChannelName,
        info: ClientInfo,
    ) -> Option<PresenceGuard> {
        let (sender, entered) = oneshot::channel();
        let number =
            self.0.channels.with(|all| all.entry(channel.clone()).or_default().add(info, sender));
        let presence = PresenceGuard { tracker: self.clone(), channel: channel.clone(), number };
        if number == 1 {
            let (tracker, channel) = (self.clone(), channel.clone());
            let keep = move || tracker.clone().keep(channel.clone());
            self.0.driver.client.supervisor().keep("channel-presence", keep);
        }
        timeout(UPDATE_MAX, entered).await.ok()?.ok()?;
        Some(presence)
    }

    /// Sends updates, as long as the channel has subscribers here.
    async fn keep(self, channel: ChannelName) {
        let PresenceTrackerInner { driver, ttl, .. } = &*self.0;
        let changed = self.with(&channel, |it| Arc::clone(&it.changed));
        // After a restart, the entries of the lease before expire by themselves.
        self.with(&channel, ChannelSubscribers::start_over);
        let (mut lease, mut sequence) = (driver.ports.id(), 1);
        while !self.forget_if_empty(&channel) {
            // Without a change it is time to renew the lease.
            timeout(Duration::from(*ttl) / 3, changed.notified()).await.ok();
            let (left, joined) = self.with(&channel, ChannelSubscribers::take_changes);
            let update = UpdatePresence { lease, sequence, ttl_seconds: ttl.0, left, joined };
            if self.send(&channel, &update).await.is_ok() {
                sequence += 1;
                self.with(&channel, |it| it.confirm(&update.joined));
            } else {
                (lease, sequence) = (driver.ports.id(), 1);
                self.with(&channel, ChannelSubscribers::start_over);
            }
        }
    }

    /// Repeats an update until it has an outcome, or the lease must have expired.
    async fn send(&self, channel: &ChannelName, update: &UpdatePresence) -> Result<(), LeaseError> {
        let begun = Instant::now();
        while begun.elapsed() < Duration::from(self.0.ttl) {
            let scope = background_scope(Caller::Operator, UPDATE_MAX);
            match self.0.driver.run(&scope, async |cx| cx.try_call(channel, update).await).await {
                Ok(outcome) => return outcome,
                Err(problem) => tracing::debug!(problem.detail, "updating channel presence failed"),
            }
            sleep(RETRY_PAUSE).await;
        }
        Err(LeaseError::Expired)
    }

    fn forget_if_empty(&self, channel: &ChannelName) -> bool {
        self.0.channels.with(|channels| {
            let ChannelSubscribers { all, left, .. } = &channels[channel];
            all.is_empty() && left.is_empty() && channels.remove(channel).is_some()
        })
    }

    fn with<R>(&self, channel: &ChannelName, work: impl FnOnce(&mut ChannelSubscribers) -> R) -> R {
        self.0
            .channels
            .with(|all| work(all.get_mut(channel).expect("its task forgets it when it is empty")))
    }
}

impl ChannelSubscribers {
    fn add(&mut self, info: ClientInfo, entered: oneshot::Sender<()>) -> u64 {
        self.numbers += 1;
        self.all.insert(self.numbers, info);
        self.joined.insert(self.numbers);
        self.waiting.insert(self.numbers, entered);
        self.changed.notify_one();
        self.numbers
    }

    fn remove(&mut self, number: u64) {
        self.all.remove(&number);
        self.waiting.remove(&number);
        if !self.joined.remove(&number) {
            self.left.push(number);
        }
        self.changed.notify_one();
    }

    /// Takes the changes that fit one update. Leaves come first, for clients that have
    /// resubscribed.
    fn take_changes(&mut self) -> (Vec<u64>, Vec<PresenceEntry>) {
        let left = self.left.drain(..self.left.len().min(CHANGES_MAX)).collect();
        let (mut joined, mut bytes) = (Vec::new(), 0);
        while self.left.is_empty() && joined.len() < CHANGES_MAX && bytes < UPDATE_BYTES {
            let Some(number) = self.joined.pop_first() else { break };
            let info = self.all[&number].clone();
            bytes += info_bytes(&info);
            joined.push(PresenceEntry { number, info });
        }
        if !self.left.is_empty() || !self.joined.is_empty() {
            self.changed.notify_one();
        }
        (left, joined)
    }

    fn confirm(&mut self, entries: &[PresenceEntry]) {
        for waiting in entries.iter().filter_map(|it| self.waiting.remove(&it.number)) {
            // The waiter may have timed out.
            waiting.send(()).unwrap_or_default();
        }
    }

    fn start_over(&mut self) {
        self.joined = self.all.keys().copied().collect();
        self.left.clear();
        self.changed.notify_one();
    }
}

impl Drop for PresenceGuard {
    fn drop(&mut self) {
        self.tracker.with(&self.channel, |it| it.remove(self.number));
    }
}

const REALTIME: Section = Section::table("realtime");
const NAMESPACES: Section = Section::list("namespaces");

/// Shortest secret of tokens, in bytes.
const SECRET_BYTES_MIN: usize = 16;

/// Shortest lease of presence entries, in seconds. It is renewed three times as often.
const PRESENCE_TTL_SECONDS_MIN: u32 = 3;

/// Settings of channels in namespaces. By default there are no such channels, and no tokens.
#[derive(Debug, Default)]
pub(crate) struct RealtimeSettings {
    pub(super) namespaces: BTreeMap<String, Arc<Namespace>>,
    pub(super) verifier: Option<RealtimeTokenVerifier>,
    pub(super) presence_ttl: DurationSetting,
    pub(super) expired_close_delay: DurationSetting,
    pub(super) websocket_compression: bool,
}

/// A duration as settings write it: `"300s"`, `"5m"`, `"24h"`.
#[derive(Clone, Copy, Debug, Default, Deserialize)]
#[serde(try_from = "String")]
pub(super) struct DurationSetting(pub(super) u32);

/// The table `[realtime]`.
#[derive(Default, Deserialize)]
#[serde(default, deny_unknown_fields)]
struct RealtimeSection {
    /// Refused unless it is empty, with the name of its replacement.
    api_key_file: String,
    token_hmac_secret_file: String,
    token_audience: String,
    token_issuer: String,
    expired_close_delay: Option<DurationSetting>,
    presence_ttl: Option<DurationSetting>,
    websocket_compression: bool,
}

impl RealtimeSettings {
    /// The sections of the configuration.
    pub(crate) const SECTIONS: [Section; 2] = [REALTIME, NAMESPACES];

    /// Reads the tables of a configuration, and the files that they name.
    pub(crate) fn read(config: &Config) -> Result<Self, SettingError> {
        let mut settings = Self::of(REALTIME.read(config)?).map_err(|why| REALTIME.refuse(why))?;
        for table in NAMESPACES.tables(config) {
            let wrong = |why: String| NAMESPACES.refuse_table(table, why);
            let namespace = Namespace::read(table.clone()).map_err(wrong)?;
            if settings.namespaces.insert(namespace.name.clone(), Arc::new(namespace)).is_some() {
                return Err(wrong("There is another namespace of this name.".to_owned()));
            }
        }
        Ok(settings)
    }

    fn of(written: RealtimeSection) -> Result<Self, String> {
        if !written.api_key_file.is_empty() {
            let why = "api_key_file: remove it, and send a key from `roost keys create NAME --scope realtime`";
            return Err(why.to_owned());
        }
        let presence_ttl = written.presence_ttl.unwrap_or(DurationSetting(60));
        if presence_ttl.0 < PRESENCE_TTL_SECONDS_MIN {
            return Err(format!("presence_ttl is at least \"{PRESENCE_TTL_SECONDS_MIN}s\""));
        }
        let verifier = secret(&written.token_hmac_secret_file)?.map(|it| {
            RealtimeTokenVerifier::new(it.as_bytes(), written.token_audience, written.token_issuer)
        });
        Ok(Self {
            namespaces: BTreeMap::new(),
            verifier,
            presence_ttl,
            expired_close_delay: written.expired_close_delay.unwrap_or(DurationSetting(25)),
            websocket_compression: written.websocket_compression,
        })
    }
}

/// The secret in a file, if one is named.
fn secret(file: &str) -> Result<Option<String>, String> {
    if file.is_empty() {
        return Ok(None);
    }
    let text = fs::read_to_string(file).map_err(|error| format!("cannot read {file}: {error}"))?;
    if text.trim().len() < SECRET_BYTES_MIN {
        return Err(format!("the secret in {file} has fewer than {SECRET_BYTES_MIN} bytes"));
    }
    Ok(Some(text.trim().to_owned()))
}

impl TryFrom<String> for DurationSetting {
    type Error = String;

    fn try_from(text: String) -> Result<Self, String> {
        let read =
            |(unit, factor)| text.strip_suffix(unit)?.parse::<u32>().ok()?.checked_mul(factor);
        let seconds = [('s', 1), ('m', 60), ('h', 3_600)].into_iter().find_map(read);
        seconds
            .map(Self)
            .ok_or_else(|| format!("{text:?} is no duration such as \"300s\", \"5m\" or \"24h\""))
    }
}

impl From<DurationSetting> for Duration {
    fn from(seconds: DurationSetting) -> Self {
        Self::from_secs(seconds.0.into())
    }
}

// Connection and subscription tokens: JSON Web Tokens (RFC 7519) that the operator's back end signs with HMAC.

/// Longest time that a token counts without being refreshed. Timers of browsers overflow after 24 days.
const TTL_MAX: Duration = Duration::from_hours(24 * 24);

#[derive(Debug)]
pub(crate) struct RealtimeTokenVerifier {
    secret: HmacSecret,
    /// Empty matches any.
    audience: String,
    /// Empty matches any.
    issuer: String,
}

/// The claims of a valid token.
#[derive(Debug)]
pub(crate) struct RealtimeClaims {
    /// The user id; empty for an anonymous client.
    pub(crate) user: String,
    /// JSON that other subscribers see.
    pub(crate) info: Option<String>,
    /// Remaining lifetime; none if the token never expires.
    pub(crate) ttl_seconds: Option<u32>,
    /// Channels that the server subscribes the connection to, each with the `info` of the subscription.
    pub(crate) subscriptions: BTreeMap<String, Option<String>>,
}

/// Why a token is refused.
#[derive(Clone, Copy, Debug, Eq, PartialEq)]
pub(crate) enum RealtimeTokenError {
    Invalid,
    Expired,
}

/// The claims of a token. Others are ignored (RFC 7519, 4): among Centrifugo's `meta`, which only proxies get, and
/// `client`, `iat` and `jti`, which it does not check.
#[derive(Default, Deserialize)]
#[serde(default)]
struct RealtimeTokenPayload {
    sub: Option<String>,
    aud: Value,
    iss: Option<String>,
    nbf: Option<f64>,
    exp: Option<f64>,
    /// When its permissions expire, if not with `exp`. 0: never.
    expire_at: Option<f64>,
    info: Option<Box<RawValue>>,
    b64info: Option<String>,
    r#override: Value,
    channel: Option<String>,
    channels: Option<Vec<String>>,
    subs: Option<BTreeMap<String, SubscriptionOptions>>,
}

/// Options of a subscription.
#[derive(Default, Deserialize)]
#[serde(default)]
struct SubscriptionOptions {
    info: Option<Box<RawValue>>,
    b64info: Option<String>,
    r#override: Value,
    data: Value,
    b64data: Value,
}

impl RealtimeTokenVerifier {
    pub(super) fn new(secret: &[u8], audience: String, issuer: String) -> Self {
        Self { secret: HmacSecret::new(secret), audience, issuer }
    }

    /// Verifies the subscription token of a channel; without a channel, a connection token.
    pub(super) fn verify(
        &self,
        token: &str,
        channel: Option<&str>,
        now: Time,
    ) -> Result<RealtimeClaims, RealtimeTokenError> {
        let payload: RealtimeTokenPayload =
            self.secret.open(token).or(Err(RealtimeTokenError::Invalid))?;
        let now = Duration::from_micros(now.micros()).as_secs_f64();
        let is_valid = self.is_addressed(&payload)
            && payload.channel.as_deref().filter(|it| !it.is_empty()) == channel
            && payload.sub.as_ref().is_none_or(|it| it.len() <= USER_BYTES_MAX);
        if !is_valid {
            return Err(RealtimeTokenError::Invalid);
        }
        let ends_at = payload.expire_at.map_or(payload.exp, |it| (it != 0.0).then_some(it));
        // Clients try an expired token again, and an invalid one never: the signer's clock may be a little ahead.
        let is_early = payload.nbf.is_some_and(|it| now < it);
        if is_early || payload.exp.into_iter().chain(ends_at).any(|it| it <= now) {
            return Err(RealtimeTokenError::Expired);
        }

        let ttl =
            ends_at.map(|it| Duration::from_secs_f64((it - now).ceil().min(TTL_MAX.as_secs_f64())));
        let ttl_seconds = ttl.map(|it| u32::try_from(it.as_secs()).expect("some days"));
        let RealtimeTokenPayload { sub, channels, subs, info, b64info, r#override, .. } = payload;
        let plain = || {
            channels.into_iter().flatten().map(|it| (it, SubscriptionOptions::default())).collect()
        };
        let subs = subs.filter(|it| !it.is_empty()).unwrap_or_else(plain).into_iter();
        let subscriptions = subs.map(|(channel, options)| Ok((channel, options.info()?)));
        let subscriptions = subscriptions.collect::<Result<_, _>>()?;
        let info =
            SubscriptionOptions { info, b64info, r#override, ..SubscriptionOptions::default() }
                .info()?;
        Ok(RealtimeClaims { user: sub.unwrap_or_default(), info, ttl_seconds, subscriptions })
    }

    fn is_addressed(&self, RealtimeTokenPayload { aud, iss, .. }: &RealtimeTokenPayload) -> bool {
        let mut audiences = aud.as_array().into_iter().flatten().chain([aud]);
        (self.audience.is_empty() || audiences.any(|it| *it == self.audience))
            && (self.issuer.is_empty() || iss.as_ref() == Some(&self.issuer))
    }
}

impl SubscriptionOptions {
    /// The JSON that other subscribers see. Options that cannot be honoured make the token invalid.
    fn info(self) -> Result<Option<String>, RealtimeTokenError> {
        let Self { info, b64info, r#override, data, b64data } = self;
        let is_empty =
            |it: &Value| it.is_null() || *it == "" || it.as_object().is_some_and(Map::is_empty);
        if ![r#override, data, b64data].iter().all(is_empty) {
            tracing::warn!("token refused: `override`, `data` and `b64data` are not supported");
            return Err(RealtimeTokenError::Invalid);
        }
        let written = match (b64info.filter(|it| !it.is_empty()), info) {
            (Some(encoded), _) => STANDARD.decode(encoded).or(Err(RealtimeTokenError::Invalid))?,
            (None, Some(info)) => info.get().into(),
            (None, None) => return Ok(None),
        };
        let line = json_line(&written).ok().filter(|it| it.len() <= INFO_BYTES_MAX);
        line.map(Some).ok_or(RealtimeTokenError::Invalid)
    }
}

#[cfg(test)]
mod tests {
    use base64::engine::general_purpose::URL_SAFE_NO_PAD;
    use ring::hmac;
    use serde_json::json;

    use super::ChannelAction::{History, Publish, Subscribe};
    use super::ClientRole::{Account, External, Guest, Operator};
    use super::RealtimeTokenError::{Expired, Invalid};
    use super::*;

    #[test]
    fn clients_may_do_what_the_options_say() {
        let cases = [
            ("", Subscribe, External, "1", "a", false),
            ("", Publish, Operator, "", "$a", true),
            ("subscribe_for_client", Subscribe, External, "1", "a", true),
            ("subscribe_for_client", Publish, External, "1", "a", false),
            ("subscribe_for_client", Subscribe, External, "1", "$a", false),
            ("subscribe_for_client", Subscribe, External, "", "a", false),
            ("subscribe_for_client", Subscribe, Account, "1", "a", false),
            ("subscribe_for_client accounts", Subscribe, Account, "1", "a", true),
            ("subscribe_for_anonymous", Subscribe, Guest, "", "a", false),
            ("subscribe_for_client subscribe_for_anonymous", Subscribe, Guest, "", "a", true),
            ("publish_for_subscriber", Publish, External, "1", "a", false),
            ("", Subscribe, External, "1", "a#1", false),
            ("user_limited_channels", Subscribe, External, "1", "a#2,1", true),
            ("user_limited_channels", Subscribe, Guest, "", "a#", false),
            ("user_limited_channels", History, External, "1", "a#1", false),
            ("user_limited_channels subscribe_for_client", Subscribe, External, "1", "a#11", false),
            ("user_limited_channels history_for_client", History, External, "1", "a#2", false),
        ];
        for case @ (options, action, role, user, channel, expected) in cases {
            let lines: Vec<_> =
                options.split_whitespace().map(|it| format!("allow_{it} = true")).collect();
            let namespace =
                Namespace::read(format!("name = ''\n{}", lines.join("\n")).parse().unwrap())
                    .unwrap();
            assert_eq!(namespace.allows(action, role, user, channel), expected, "{case:?}");
        }
    }

    #[test]
    fn wrong_settings_are_refused() {
        let cases = [
            ("api_key", "x", "unknown field `api_key`"),
            ("api_key_file", "api.key", "`roost keys create NAME --scope realtime`"),
            ("token_hmac_secret_file", "/dev/null", "fewer than 16 bytes"),
            ("token_hmac_secret_file", "/no/such/file", "cannot read"),
            ("presence_ttl", "60", "presence_ttl: \"60\" is no duration"),
            ("expired_close_delay", "soon", "expired_close_delay: \"soon\" is no duration"),
            ("presence_ttl", "4000000000h", "is no duration"),
            ("presence_ttl", "0s", "at least"),
            ("websocket_compression", "yes", "true or false"),
        ];
        for (name, value, expected) in cases {
            let error = RealtimeSettings::read(&Config::default().with("realtime", name, value))
                .unwrap_err();
            assert!(error.to_string().contains(expected), "{error}");
        }
    }

    #[test]
    fn wrong_namespaces_are_refused() {
        let cases = [
            ("name = 'news'", "another namespace"),
            ("presence = true", "`name` is missing"),
            ("name = 'a:b'", "`name` has"),
            ("name = 'a'\nhistory_size = 1", "go together"),
            ("name = 'a'\nhistory_size = 10001\nhistory_ttl = '1h'", "at most 10000"),
            ("name = 'a'\nforce_recovery = true", "need a history"),
            ("name = 'a'\nallowed_delta_types = ['zip']", "unknown variant"),
            ("name = 'a'\npublish_proxy_enabled = true", "unknown field"),
        ];
        for (table, expected) in cases {
            let config = Config::default().with_table("namespaces", "name = 'news'");
            let error =
                RealtimeSettings::read(&config.with_table("namespaces", table)).unwrap_err();
            assert!(error.to_string().contains(expected), "{error}");
        }
    }

    const NOW: Time = Time(100_000_000);

    fn sign(alg: &str, secret: &[u8], payload: &Value) -> String {
        let signed = [&json!({ "alg": alg }), payload]
            .map(|it| URL_SAFE_NO_PAD.encode(it.to_string()))
            .join(".");
        let signature = hmac::sign(&hmac::Key::new(hmac::HMAC_SHA256, secret), signed.as_bytes());
        format!("{signed}.{}", URL_SAFE_NO_PAD.encode(signature))
    }

    #[test]
    fn claims_decide_how_long_a_token_counts() {
        let verifier = RealtimeTokenVerifier::new(b"secret", String::new(), String::new());
        let cases = [
            (json!({}), None, Ok(None)),
            (json!({ "exp": 100.5 }), None, Ok(Some(1))),
            (json!({ "exp": 1e300 }), None, Ok(Some(2_073_600))),
            (json!({ "exp": 100 }), None, Err(Expired)),
            (json!({ "exp": "200" }), None, Err(Invalid)),
            (json!({ "exp": 200, "expire_at": 0 }), None, Ok(None)),
            (json!({ "exp": 200, "expire_at": 300 }), None, Ok(Some(200))),
            (json!({ "exp": 50, "expire_at": 300 }), None, Err(Expired)),
            (json!({ "expire_at": -1 }), None, Err(Expired)),
            (json!({ "nbf": 101 }), None, Err(Expired)),
            (json!({ "sub": null, "iss": null, "channel": "", "meta": 1 }), None, Ok(None)),
            (json!({ "b64info": "e30=", "override": {} }), None, Ok(None)),
            (json!({ "b64info": "/w==" }), None, Err(Invalid)),
            (json!({ "subs": { "a": { "data": 1 } } }), None, Err(Invalid)),
            (json!({ "channel": "a", "override": { "presence": {} } }), Some("a"), Err(Invalid)),
            (json!({ "sub": "x".repeat(256) }), None, Err(Invalid)),
            (json!({ "info": "x".repeat(1_024) }), None, Err(Invalid)),
            (json!({ "channel": "a" }), Some("a"), Ok(None)),
            (json!({ "channel": "a" }), Some("b"), Err(Invalid)),
            (json!({ "channel": "a" }), None, Err(Invalid)),
            (json!({}), Some("a"), Err(Invalid)),
        ];
        for (payload, channel, expected) in cases {
            let claims = verifier.verify(&sign("HS256", b"secret", &payload), channel, NOW);
            assert_eq!(claims.map(|it| it.ttl_seconds), expected, "{payload}");
        }
    }

    #[test]
    fn channels_count_only_without_subs() {
        let verifier = RealtimeTokenVerifier::new(b"secret", String::new(), String::new());
        for (subs, expected) in [(json!({ "b": {} }), "b"), (json!({}), "a")] {
            let token = sign("HS256", b"secret", &json!({ "channels": ["a"], "subs": subs }));
            let claims = verifier.verify(&token, None, NOW).unwrap();
            assert!(claims.subscriptions.keys().eq([expected]), "{claims:?}");
        }
    }

    #[test]
    fn signature_audience_and_issuer_have_to_be_right() {
        let verifier = RealtimeTokenVerifier::new(b"secret", "us".to_owned(), "them".to_owned());
        let cases = [
            ("HS256", "secret", json!("us"), "them", true),
            ("HS256", "secret", json!(["other", "us"]), "them", true),
            ("HS256", "secret", json!(null), "them", false),
            ("HS256", "secret", json!("us"), "other", false),
            ("HS256", "other", json!("us"), "them", false),
            ("HS512", "secret", json!("us"), "them", false),
            ("none", "secret", json!("us"), "them", false),
        ];
        for (alg, secret, aud, iss, expected) in cases {
            let token = sign(alg, secret.as_bytes(), &json!({ "aud": aud, "iss": iss }));
            assert_eq!(
                verifier.verify(&token, None, NOW).is_ok(),
                expected,
                "{alg} {secret} {aud} {iss}"
            );
        }
    }
}
