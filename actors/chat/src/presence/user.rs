//! Presence entity, which merges the devices of a user into one status, and the query and the channel for other users.

use std::time::Duration;

use base::accounts::api::{Profile, UserId, UserIds};
use base::closing::go_on;
use entity::builtin::prelude::*;
use social::blocks::api::{BlockerId, FindHidden};
use social::follows::api::{FindRelation, FollowerId};

refusals! {
    /// Why a heartbeat does not count.
    pub HeartbeatError {
        Device => 422 "presence_device" "Name the device with 1 to {DEVICE_CHARS_MAX} characters, such as a UUID.",
    }
}

/// Names a user's presence. Lives where the user's account lives.
#[data(json)]
#[derive(Copy, Ord, PartialOrd)]
pub struct PresenceId(pub UserId);

entity::key! { PresenceId(UserId) }

/// How long a heartbeat counts. Browsers run the timers of hidden pages only once a minute.
pub const HEARTBEAT_TTL: Duration = Duration::from_secs(90);

/// How long a device that signs off or is put away counts as before: a reloaded page changes nothing.
pub const GRACE: Duration = Duration::from_secs(10);

/// Most devices of a user that count. A further one evicts the device whose status ends first.
pub const DEVICES_MAX: usize = 16;

/// Longest name of a device, in characters: holds a UUID.
pub const DEVICE_CHARS_MAX: usize = 40;

/// Who sees the presence of a user. Neither side of a block sees the other's.
#[data(json)]
#[derive(Copy, Default)]
pub enum PresenceAudience {
    /// Every account.
    Everyone,
    /// Users whom the user follows.
    #[default]
    Followed,
    /// The user alone.
    OnlyMe,
}

/// A user's presence, and who sees it.
#[data(json)]
#[derive(Copy)]
pub struct OwnPresence {
    /// The presence.
    pub presence: UserPresence,
    /// Who sees it.
    pub audience: PresenceAudience,
}

/// The presence of a user, over all devices.
#[data(json)]
#[derive(Copy)]
pub struct UserPresence {
    /// Whose.
    pub user: UserId,
    /// How it is.
    pub status: PresenceStatus,
    /// When a user who is offline was last heard of, if ever.
    pub last_seen_at: Option<Time>,
    /// Counts the changes of `status`: of two, the one with the higher version holds.
    pub version: u64,
}

/// Whether a user is there.
#[data(json)]
#[derive(Copy, Default)]
pub enum PresenceStatus {
    /// No device is there.
    #[default]
    Offline,
    /// Devices are there, and the user uses none.
    Away,
    /// The user uses a device.
    Online,
}

/// A user's presence.
#[data(json)]
#[derive(Default)]
pub struct Presence {
    audience: PresenceAudience,
    devices: Vec<PresenceDevice>,
    status: PresenceStatus,
    version: u64,
    heard_at: Option<Time>,
    /// The earliest timer that is known to be scheduled.
    wakes_at: Option<Time>,
}

#[data(json)]
struct PresenceDevice {
    name: String,
    online_until: Time,
    /// The device counts as away from `online_until` to this time.
    until: Time,
}

type Cx<'a> = Context<'a, Presence>;

streams! {
    /// Changes of the status. A longer history would reveal when the user goes online and offline.
    1: pub Changes "changes": [UserPresence; 1];
}

#[actor("presence.user", key = PresenceId, streams(Changes))]
impl Presence {
    /// Says that a device is there. Send it every 30 seconds, and when `is_away` changes; it counts for 90.
    #[command(1, json)]
    fn send_heartbeat(
        &mut self,
        cx: &mut Context,
        /// A name that the device makes up, at most 40 characters.
        #[schemars(length(min = 1, max = DEVICE_CHARS_MAX))]
        device: String,
        /// Whether the user does not use it at the moment.
        #[serde(default)]
        is_away: bool,
    ) -> Result<(), HeartbeatError> {
        if !(1..=DEVICE_CHARS_MAX).contains(&device.chars().count()) {
            return Err(HeartbeatError::Device);
        }

        let (now, until) = (cx.now(), cx.now() + HEARTBEAT_TTL);
        let before = self.devices.extract_if(.., |it| it.name == device).next();
        let graced = before.map_or(now, |it| it.online_until.min(now + GRACE));
        if self.devices.len() >= DEVICES_MAX {
            self.devices.sort_by_key(|it| (it.online_until.max(now), it.until));
            self.devices.remove(0);
        }
        self.devices.push(PresenceDevice {
            name: device,
            online_until: if is_away { graced } else { until },
            until,
        });
        self.heard_at = Some(now);
        self.update_status(cx);
        Ok(())
    }

    /// Says that a device goes. It counts for 10 more seconds. A repeat changes nothing.
    #[command(2, frees_space, json)]
    fn sign_off_device(
        &mut self,
        cx: &mut Context,
        /// Its name, at most 40 characters.
        device: String,
    ) {
        let end = cx.now() + GRACE;
        if let Some(found) = self.devices.iter_mut().find(|it| it.name == device && it.until > end)
        {
            (found.online_until, found.until) = (found.online_until.min(end), end);
            self.heard_at = Some(cx.now());
            self.update_status(cx);
        }
    }

    /// Sets who sees the caller's presence.
    #[command(3, json)]
    fn set_presence_audience(
        &mut self,
        _: &mut Context,
        /// Who.
        audience: PresenceAudience,
    ) {
        self.audience = audience;
    }

    /// Timer: removes the devices whose heartbeats have expired.
    #[command(4, frees_space)]
    fn expire_devices(&mut self, cx: &mut Context) {
        if !probe::mutant!(PresenceStuck) {
            self.wakes_at = self.wakes_at.filter(|it| *it > cx.now());
        }
        self.update_status(cx);
    }

    /// Forgets everything, because the account was deleted.
    #[command(5, frees_space)]
    fn erase_presence(
        &mut self,
        cx: &mut Context,
        /// Whether this is the final pass, which catches requests that were under way during the first.
        is_last: bool,
    ) {
        *self = Self::default();
        let had_some = cx.forget::<Changes>(1) > 0;
        go_on(had_some, is_last, |is_last| ErasePresence { is_last }, cx);
    }

    /// Asks for the caller's presence, and who sees it.
    #[query(1, json)]
    fn my_presence(&self, cx: &Context) -> OwnPresence {
        OwnPresence { presence: self.shown(cx), audience: self.audience }
    }
}

impl Presence {
    /// Publishes the status if it has changed, and sets a wake-up for its end.
    fn update_status(&mut self, cx: &mut Cx<'_>) {
        let now = cx.now();
        self.devices.retain(|it| it.until > now);
        let online_until =
            self.devices.iter().map(|it| it.online_until).max().filter(|it| *it > now);
        let until = self.devices.iter().map(|it| it.until).max();
        let status = match (online_until, until) {
            (Some(_), _) => PresenceStatus::Online,
            (None, Some(_)) => PresenceStatus::Away,
            (None, None) => PresenceStatus::Offline,
        };
        if status != self.status {
            (self.status, self.version) = (status, self.version + 1);
            cx.append::<Changes>(&self.shown(cx));
        }
        if let Some(end) = online_until.or(until)
            && self.wakes_at.is_none_or(|it| end < it)
        {
            self.wakes_at = Some(end);
            cx.wake_at(end, &ExpireDevices {});
        }
    }

    fn shown(&self, cx: &Cx<'_>) -> UserPresence {
        let last_seen_at = self.heard_at.filter(|_| self.status == PresenceStatus::Offline);
        UserPresence { user: cx.key().0, status: self.status, last_seen_at, version: self.version }
    }
}

/// The presence of some users.
#[json]
pub struct UserPresences {
    /// In the order asked, each once. Those that the caller may not see are left out.
    pub items: Vec<UserPresence>,
}

/// The channel `presence:USER`.
#[derive(Debug)]
pub enum PresenceChannel {}

/// Asks whether users are online.
#[operation]
async fn presence_of_users(
    cx: &RequestContext,
    /// 1 to 100 ids with commas between them.
    ids: UserIds,
) -> Result<UserPresences, Problem> {
    let visible = visible(&ids.distinct(), cx).await?;
    // Not from the cache: a client that subscribes and then reads must miss no change.
    let found = cx.ask_many(visible.into_iter().map(|it| (PresenceId(it), MyPresence {}))).await?;
    Ok(UserPresences { items: found.into_iter().map(|Ok(it)| it.presence).collect() })
}

impl Channel for PresenceChannel {
    const NAME: &'static str = "presence";
    const KEY: &'static str = "user";
    const ABOUT: &'static str =
        "Whether a user is online, away or offline, for those who may see it.";
    const AUDIENCE: Audience = Audience::Authorized;
    const VIEW: View = View::Shared;
    type Kind = Presence;
    type Stream = Changes;
    type Shown = UserPresence;

    async fn show(
        items: &[UserPresence],
        _: &RequestContext,
    ) -> Result<Vec<UserPresence>, Problem> {
        Ok(items.to_vec())
    }

    async fn authorizes(user: &PresenceId, cx: &RequestContext) -> Result<bool, Problem> {
        Ok(!visible(&[user.0], cx).await?.is_empty())
    }
}

/// Those of some users whose presence the caller may see, as of a second ago at most.
async fn visible(users: &[UserId], cx: &RequestContext) -> Result<Vec<UserId>, Problem> {
    let caller = UserId(cx.account()?);
    let (presences, relations) = join(
        cx.ask_many_recent(users.iter().map(|it| (PresenceId(*it), MyPresence {}))),
        cx.ask_many_recent(users.iter().map(|it| (FollowerId(*it), FindRelation { user: caller }))),
    )
    .await?;
    let blocks = users.iter().map(|it| (BlockerId(*it), FindHidden { users: vec![caller] }));
    let (blocks, profiles) = join(
        cx.ask_many_recent(blocks),
        cx.ask_many_recent(users.iter().map(|it| (*it, Profile {}))),
    )
    .await?;
    let all = presences.into_iter().zip(relations).zip(blocks).zip(profiles);
    let visible = all.filter_map(|(((Ok(own), Ok(relation)), Ok(hidden)), profile)| {
        // A suspended account has no profile.
        profile.ok()?;
        let is_among = match own.audience {
            PresenceAudience::Everyone => true,
            PresenceAudience::Followed => relation.is_following,
            PresenceAudience::OnlyMe => false,
        };
        let is_blocked = hidden.users.iter().any(|it| it.is_blocked || it.is_blocking);
        let is_shown = is_among && !is_blocked || probe::mutant!(PresenceUnchecked);
        Some(own.presence.user).filter(|it| *it == caller || is_shown)
    });
    Ok(visible.collect())
}
