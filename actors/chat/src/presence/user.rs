//! The devices of one user, united into one status.

use base::closing::go_on;
use entity::builtin::prelude::*;

use crate::presence::types::{
    DEVICE_CHARS_MAX, DEVICES_MAX, GRACE, HEARTBEAT_TTL, HeartbeatError, OwnPresence,
    PresenceAudience, PresenceId, PresenceStatus, UserPresence,
};

/// A user's presence.
#[data(json)]
#[derive(Default)]
pub struct Presence {
    audience: PresenceAudience,
    devices: Vec<Device>,
    status: PresenceStatus,
    version: u64,
    heard_at: Option<Time>,
    /// The earliest wake-up that is known to come.
    wakes_at: Option<Time>,
}

#[data(json)]
struct Device {
    name: String,
    online_until: Time,
    /// From `online_until` until then it is away.
    until: Time,
}

type Cx<'a> = Context<'a, Presence>;

streams! {
    /// Changes of the status. A longer history would tell when the user comes and goes.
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
        let name = device;
        if !(1..=DEVICE_CHARS_MAX).contains(&name.chars().count()) {
            return Err(HeartbeatError::Device);
        }

        let (now, until) = (cx.now(), cx.now() + HEARTBEAT_TTL);
        let before = self.devices.extract_if(.., |it| it.name == name).next();
        let graced = before.map_or(now, |it| it.online_until.min(now + GRACE));
        if self.devices.len() >= DEVICES_MAX {
            self.devices.sort_by_key(|it| (it.online_until.max(now), it.until));
            self.devices.remove(0);
        }
        self.devices.push(Device {
            name,
            online_until: if is_away { graced } else { until },
            until,
        });
        self.heard_at = Some(now);
        self.unite(cx);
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
            self.unite(cx);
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

    /// Forgets the devices whose time is over.
    #[command(4, frees_space)]
    fn expire_devices(&mut self, cx: &mut Context) {
        if !probe::mutant!(PresenceStuck) {
            self.wakes_at = self.wakes_at.filter(|it| *it > cx.now());
        }
        self.unite(cx);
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
    fn unite(&mut self, cx: &mut Cx<'_>) {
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
