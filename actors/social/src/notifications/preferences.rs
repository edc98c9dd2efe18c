//! Preferences: channels for each category, quiet hours, time of the digest, and language.

use std::collections::BTreeSet;

use base::zone::{DAY_MINUTES, Zone};
use entity::{Time, data};

use crate::notifications::api::{Category, Language, PreferencesError};

/// Most categories that a user has preferences for.
pub const CATEGORIES_MAX: usize = 64;

/// Categories that every user has preferences for. Others are there once the user was told something of them.
pub(super) const CATEGORIES: [&str; 8] =
    ["announcement", "comment", "follow", "follow_request", "like", "mention", "post", "share"];

/// When the digest goes out unless the user says otherwise, in minutes of the day: at 8 in the morning.
const DIGEST_AT: u16 = 8 * 60;

/// Replaces the preferences. Categories that are not there have the usual ones.
#[data]
pub struct SetPreferences {
    /// For each category: at most 64.
    #[serde(default)]
    pub categories: Vec<CategoryPreference>,
    /// The time zone of the quiet hours and of the digest, UTC when not given.
    #[serde(default)]
    pub zone: Zone,
    /// When nothing is sent. It goes out as one afterwards.
    pub quiet: Option<Quiet>,
    /// When the daily digest is mailed, in minutes of the day from midnight: at 8 in the morning when not given.
    #[serde(default = "digest_at")]
    #[schemars(range(max = 1439))]
    pub digest_at: u16,
    /// The language of messages: English when not given, and where a text has no other.
    #[serde(default)]
    pub language: Language,
}

/// Which channels may tell of a category.
#[data]
pub struct CategoryPreference {
    /// The category.
    pub category: Category,
    /// Whether it comes into the list.
    pub in_app: bool,
    /// Whether devices get it.
    pub push: bool,
    /// Whether it is mailed, to confirmed addresses.
    pub mail: MailChoice,
    /// Whether a text message may tell it, to confirmed numbers.
    pub sms: bool,
}

/// Whether a category is mailed.
#[data]
#[derive(Copy, Default)]
pub enum MailChoice {
    /// It is not.
    Off,
    /// As soon as no device has told it.
    Now,
    /// Once a day, together with others.
    #[default]
    Digest,
}

/// A time of the day in which nothing is sent. It may go over midnight.
#[data]
#[derive(Copy)]
pub struct Quiet {
    /// The first quiet minute of the day, from midnight.
    #[schemars(range(max = 1439))]
    pub from: u16,
    /// The first minute that is not quiet.
    #[schemars(range(max = 1439))]
    pub until: u16,
}

fn digest_at() -> u16 {
    DIGEST_AT
}

impl Default for SetPreferences {
    fn default() -> Self {
        let (categories, zone, quiet, language) = Default::default();
        Self { categories, zone, quiet, digest_at: DIGEST_AT, language }
    }
}

impl CategoryPreference {
    /// What holds until the user says otherwise: list, devices, and the digest.
    pub fn usual(category: Category) -> Self {
        Self { category, in_app: true, push: true, mail: MailChoice::Digest, sms: false }
    }
}

impl SetPreferences {
    /// Checks times and categories.
    ///
    /// # Errors
    ///
    /// [`PreferencesError`]
    pub fn check(&self) -> Result<(), PreferencesError> {
        let quiet = self.quiet.into_iter().flat_map(|it| [it.from, it.until]);
        if let Some(minute) = quiet.chain([self.digest_at]).find(|it| *it >= DAY_MINUTES) {
            return Err(PreferencesError::Minute { minute });
        }
        if self.quiet.is_some_and(|it| it.from == it.until) {
            return Err(PreferencesError::QuietEmpty);
        }
        let count = self.categories.len();
        if count > CATEGORIES_MAX {
            return Err(PreferencesError::CategoryCount { count: count as u64 });
        }
        let names: BTreeSet<_> = self.categories.iter().map(|it| &it.category).collect();
        (names.len() == count).then_some(()).ok_or(PreferencesError::CategoryTwice)
    }

    /// What holds for a category.
    pub(super) fn of(&self, category: &Category) -> CategoryPreference {
        let own = self.categories.iter().find(|it| it.category == *category);
        own.cloned().unwrap_or_else(|| CategoryPreference::usual(category.clone()))
    }

    /// When the quiet hours end that it is in; `None` if nothing is quiet.
    pub(super) fn quiet_until(&self, now: Time) -> Option<Time> {
        let Quiet { from, until } = self.quiet?;
        let local = self.zone.local(now);
        let minute = u16::try_from(i32::from(local.hour()) * 60 + i32::from(local.minute()));
        let minute = minute.expect("a time of the day is not negative");
        let is_quiet = if from < until {
            (from..until).contains(&minute)
        } else {
            minute >= from || minute < until
        };
        is_quiet.then(|| self.zone.next(until, now))
    }

    /// When the next digest goes out.
    pub(super) fn next_digest(&self, now: Time) -> Time {
        self.zone.next(self.digest_at, now)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn preferences(zone: &str, quiet: Option<(u16, u16)>, digest_at: u16) -> SetPreferences {
        SetPreferences {
            zone: zone.parse().expect(zone),
            quiet: quiet.map(|(from, until)| Quiet { from, until }),
            digest_at,
            ..SetPreferences::default()
        }
    }

    fn at(text: &str) -> Time {
        text.parse().expect(text)
    }

    #[test]
    fn quiet_hours_end_at_a_wall_clock_time() {
        let (night, noon) = (Some((22 * 60, 7 * 60)), Some((12 * 60, 13 * 60)));
        // Clocks of Berlin skip from 02:00 to 03:00 on 29 March 2026.
        let cases = [
            ("UTC", None, "2026-01-10T23:00:00.000000Z", None),
            ("UTC", night, "2026-01-10T21:59:59.999999Z", None),
            ("UTC", night, "2026-01-10T22:00:00.000000Z", Some("2026-01-11T07:00:00.000000Z")),
            ("UTC", night, "2026-01-11T06:59:00.000000Z", Some("2026-01-11T07:00:00.000000Z")),
            ("UTC", night, "2026-01-11T07:00:00.000000Z", None),
            ("UTC", noon, "2026-01-11T12:30:00.000000Z", Some("2026-01-11T13:00:00.000000Z")),
            ("UTC", noon, "2026-01-11T23:00:00.000000Z", None),
            (
                "Asia/Seoul",
                night,
                "2026-01-10T14:00:00.000000Z",
                Some("2026-01-10T22:00:00.000000Z"),
            ),
            (
                "Europe/Berlin",
                night,
                "2026-03-28T23:00:00.000000Z",
                Some("2026-03-29T05:00:00.000000Z"),
            ),
            (
                "Europe/Berlin",
                night,
                "2026-10-24T22:00:00.000000Z",
                Some("2026-10-25T06:00:00.000000Z"),
            ),
        ];
        for (zone, quiet, now, expected) in cases {
            let until = preferences(zone, quiet, 0).quiet_until(at(now));
            assert_eq!(until, expected.map(at), "{zone} {now}");
        }
    }

    #[test]
    fn digests_go_out_at_a_wall_clock_time() {
        let cases = [
            ("UTC", "2026-01-10T07:59:00.000000Z", "2026-01-10T08:00:00.000000Z"),
            ("UTC", "2026-01-10T08:00:00.000000Z", "2026-01-11T08:00:00.000000Z"),
            ("Asia/Seoul", "2026-01-10T08:00:00.000000Z", "2026-01-10T23:00:00.000000Z"),
            ("Europe/Berlin", "2026-03-28T12:00:00.000000Z", "2026-03-29T06:00:00.000000Z"),
        ];
        for (zone, now, expected) in cases {
            assert_eq!(
                preferences(zone, None, 480).next_digest(at(now)),
                at(expected),
                "{zone} {now}"
            );
        }
    }

    #[test]
    fn preferences_are_checked() {
        let of = |names: &[&'static str]| SetPreferences {
            categories: names
                .iter()
                .map(|it| CategoryPreference::usual(Category::new(it)))
                .collect(),
            ..SetPreferences::default()
        };
        let cases = [
            (SetPreferences::default(), Ok(())),
            (of(&["like", "follow"]), Ok(())),
            (of(&["like", "like"]), Err(PreferencesError::CategoryTwice)),
            (of(&["like"; 65]), Err(PreferencesError::CategoryCount { count: 65 })),
            (preferences("UTC", Some((0, 1439)), 1439), Ok(())),
            (
                preferences("UTC", Some((0, 1440)), 0),
                Err(PreferencesError::Minute { minute: 1440 }),
            ),
            (preferences("UTC", None, 1440), Err(PreferencesError::Minute { minute: 1440 })),
            (preferences("UTC", Some((60, 60)), 0), Err(PreferencesError::QuietEmpty)),
        ];
        for (preferences, expected) in cases {
            assert_eq!(preferences.check(), expected, "{preferences:?}");
        }
    }
}
