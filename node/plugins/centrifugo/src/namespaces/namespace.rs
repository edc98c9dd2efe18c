//! Namespace: options of the channels whose names begin alike, and permissions of clients.

use base::realtime::api::HISTORY_ITEMS_MAX;
use serde::Deserialize;

use super::settings::Seconds;

/// Channels that begin so take subscribers with a token only.
pub(super) const PRIVATE_PREFIX: char = '$';

/// A table `[[namespaces]]`. All options but `allow_accounts` are Centrifugo's.
#[derive(Debug, Default, Deserialize)]
#[serde(default, deny_unknown_fields)]
#[expect(clippy::struct_excessive_bools, reason = "the settings have them")]
pub(crate) struct Namespace {
    /// Empty for the channels without a colon.
    pub(super) name: String,
    pub(super) history_size: u32,
    pub(super) history_ttl: Seconds,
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

/// What a client has connected as.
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

/// What a client wants of a channel.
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

    /// Whether its channels have a history.
    pub(crate) fn has_history(&self) -> bool {
        self.history_size > 0
    }

    /// Whether subscribers may ask for Fossil deltas.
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

#[cfg(test)]
mod tests {
    use super::ChannelAction::{History, Publish, Subscribe};
    use super::ClientRole::{Account, External, Guest, Operator};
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
}
