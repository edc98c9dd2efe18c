//! Modes and times. Each side is compared with what it had itself, so one that cannot store a value changes nothing.

use entity::{Time, data};

use crate::drive::api::FileMode;
use crate::drive::reconcile::{Item, Side};

/// The mode of an item and the time of a file. In an action, none leaves the value as it is.
#[data]
#[derive(Copy, Default)]
pub struct Attributes {
    /// Its permissions.
    pub mode: Option<FileMode>,
    /// When it was changed.
    pub modified_at: Option<Time>,
}

impl Attributes {
    pub(super) fn of(item: &Item) -> Self {
        Self { mode: item.mode, modified_at: item.content.map(|_| item.modified_at) }
    }

    /// Those of a file that is copied to a side.
    pub(super) fn written(side: Side, items: [Option<&Item>; 2], seen: [Self; 2]) -> Self {
        let source = Self::of(items[side.other()].expect("a copy has a source"));
        let mode = match (items, seen[Side::Local].mode) {
            ([Some(own), Some(other)], _) => {
                merged_mode(own, other, seen).or(own.mode.filter(|_| side == Side::Local))
            }
            // A name stays private when its file has become a conflicted copy.
            ([None, _], Some(own)) => Some(source.mode.map_or(own, |it| restrict(it, own))),
            _ => source.mode,
        };
        Self { mode, ..source }
    }

    /// The next change that makes two items with the same content equal: first in the drive, then on the device.
    pub(super) fn adjustment(items: [&Item; 2], seen: [Self; 2]) -> Option<(Side, Self)> {
        let (now, sides) = (items.map(Self::of), [Side::Remote, Side::Local]);
        let mode = merged_mode(items[Side::Local], items[Side::Remote], seen);
        let time = sides.into_iter().find_map(|side| {
            now[side].modified_at.filter(|it| seen[side].modified_at.is_some_and(|old| old != *it))
        });
        let mut changes = sides.into_iter().map(|side| {
            let mode = mode.filter(|_| mode != now[side].mode);
            (side, Self { mode, modified_at: time.filter(|_| time != now[side].modified_at) })
        });
        changes.find(|it| it.1 != Self::default())
    }
}

impl Item {
    /// Its mode if it is private or executable: a device that is told no mode would get that wrong.
    pub fn special_mode(&self) -> Option<FileMode> {
        let executable = if self.is_file() { 0o100 } else { 0 };
        self.mode.filter(|it| it.bits() & (executable | 0o044) != 0o044)
    }
}

/// The mode that both sides should have; none if neither has changed it.
fn merged_mode(own: &Item, other: &Item, seen: [Attributes; 2]) -> Option<FileMode> {
    let (local, [was_local, was_remote]) = (own.mode?, seen.map(|it| it.mode));
    match other.mode {
        None if was_local.is_none() => own.special_mode(),
        Some(remote) if was_remote != Some(remote) => {
            let is_chosen = was_remote.is_some() && was_local == Some(local);
            Some(if is_chosen { remote } else { restrict(remote, local) })
        }
        _ => own.mode.filter(|_| own.mode != was_local),
    }
}

/// A mode without the rights that another one denies to the group and to others. Those who may read may also execute.
fn restrict(mode: FileMode, other: FileMode) -> FileMode {
    FileMode::new(mode.bits() & (0o700 | other.bits() | ((other.bits() & 0o044) >> 2)))
}
