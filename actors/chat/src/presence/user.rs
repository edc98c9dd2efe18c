//! The devices of one user, united into one status.

use base::closing::go_on;
use entity::registry::Items;
use entity::{Answer, Context, Entity, Handle, Never, Stream, Time, data};

use crate::presence::api::{
    DEVICE_CHARS_MAX, DEVICES_MAX, ErasePresence, ExpireDevices, GRACE, HEARTBEAT_TTL,
    HeartbeatError, MyPresence, OwnPresence, PresenceAudience, PresenceStatus, Presences,
    SendHeartbeat, SetPresenceAudience, SignOffDevice, UserPresence,
};

/// A user's presence.
#[data]
#[derive(Default)]
pub(super) struct Presence {
    audience: PresenceAudience,
    devices: Vec<Device>,
    status: PresenceStatus,
    version: u64,
    heard_at: Option<Time>,
    /// The earliest wake-up that is known to come.
    wakes_at: Option<Time>,
}

#[data]
struct Device {
    name: String,
    online_until: Time,
    /// From `online_until` until then it is away.
    until: Time,
}

type Cx<'a> = Context<'a, Presence>;

impl Entity for Presence {
    type Kind = Presences;
    type Tables = (Items<Changes>,);
}

/// Changes of the status.
pub enum Changes {}

impl Stream for Changes {
    const NAME: &'static str = "changes";
    const TAG: u8 = 1;
    /// A longer history would tell when the user comes and goes.
    const ITEMS_MAX: u64 = 1;
    type Item = UserPresence;
}

impl Handle<SendHeartbeat> for Presence {
    fn handle(&mut self, beat: SendHeartbeat, cx: &mut Cx<'_>) -> Result<(), HeartbeatError> {
        let SendHeartbeat { device: name, is_away } = beat;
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
}

impl Handle<SignOffDevice> for Presence {
    fn handle(&mut self, off: SignOffDevice, cx: &mut Cx<'_>) -> Result<(), Never> {
        let end = cx.now() + GRACE;
        if let Some(device) =
            self.devices.iter_mut().find(|it| it.name == off.device && it.until > end)
        {
            (device.online_until, device.until) = (device.online_until.min(end), end);
            self.heard_at = Some(cx.now());
            self.unite(cx);
        }
        Ok(())
    }
}

impl Handle<SetPresenceAudience> for Presence {
    fn handle(&mut self, set: SetPresenceAudience, _: &mut Cx<'_>) -> Result<(), Never> {
        self.audience = set.audience;
        Ok(())
    }
}

impl Handle<ExpireDevices> for Presence {
    fn handle(&mut self, _: ExpireDevices, cx: &mut Cx<'_>) -> Result<(), Never> {
        if !probe::mutant!(PresenceStuck) {
            self.wakes_at = self.wakes_at.filter(|it| *it > cx.now());
        }
        self.unite(cx);
        Ok(())
    }
}

impl Handle<ErasePresence> for Presence {
    fn handle(&mut self, erase: ErasePresence, cx: &mut Cx<'_>) -> Result<(), Never> {
        *self = Self::default();
        let had_some = cx.forget::<Changes>(1) > 0;
        go_on(had_some, erase.is_last, |is_last| ErasePresence { is_last }, cx);
        Ok(())
    }
}

impl Answer<MyPresence> for Presence {
    fn answer(&self, _: MyPresence, cx: &Cx<'_>) -> Result<OwnPresence, Never> {
        Ok(OwnPresence { presence: self.shown(cx), audience: self.audience })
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
