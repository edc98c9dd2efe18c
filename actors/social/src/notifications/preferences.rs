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
    /// The default: list, devices, and the digest.
    pub fn usual(category: Category) -> Self {
        Self { category, in_app: true, push: true, mail: MailChoice::Digest, sms: false }
    }
}

impl SetPreferences {
    /// Checks times and categories.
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

    /// The effective preference for a category.
    pub(super) fn of(&self, category: &Category) -> CategoryPreference {
        let own = self.categories.iter().find(|it| it.category == *category);
        own.cloned().unwrap_or_else(|| CategoryPreference::usual(category.clone()))
    }

    /// When the quiet hours end that it is in; `None` if nothing is quiet.
    pub fn quiet_until(&self, now: Time) -> Option<Time> {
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
    pub fn next_digest(&self, now: Time) -> Time {
        self.zone.next(self.digest_at, now)
    }
}
