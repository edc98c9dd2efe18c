//! Shared types of presence: ids, limits, replies and refusals.

use std::time::Duration;

use base::accounts::api::UserId;
use entity::builtin::prelude::*;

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

/// Most devices of a user that count. One more replaces the one that says least.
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
