//! Profiles: their types, their tables in the account entity, and their validation.

use entity::builtin::prelude::*;
use entity::route::present;

use crate::accounts::handle_name::HandleName;
use crate::accounts::old_layouts::{NameRowV1, PatchProfileV1, UserProfileV1};
use crate::accounts::types::{
    ABOUT_CHARS_MAX, DISPLAY_NAME_CHARS_MAX, LINK_LABEL_CHARS_MAX, LINK_URL_CHARS_MAX,
    PROFILE_LINKS_MAX, PutProfileError, UserId,
};
use crate::custom::Custom;
use crate::text::is_blank;
use crate::url::normalize;

/// Replaces the profile. Omitted fields are cleared, except `banner` and `custom`. A repeat changes nothing.
#[data]
#[derive(Default)]
pub struct PutProfile {
    /// Name that is shown beside the handle, at most 50 characters on one line.
    #[schemars(length(max = DISPLAY_NAME_CHARS_MAX))]
    pub display_name: Option<String>,
    /// The user's biography, at most 500 characters. It may have line breaks.
    #[schemars(length(max = ABOUT_CHARS_MAX))]
    pub about: Option<String>,
    /// The file with the user's picture.
    pub avatar: Option<Id>,
    /// At most 4 links, in the order in which they are shown.
    #[serde(default)]
    #[schemars(length(max = PROFILE_LINKS_MAX))]
    pub links: Vec<ProfileLink>,
    /// Whether the user decides who follows.
    pub is_locked: bool,
}

/// Changes the named fields of the profile. `null` resets a field.
#[data(json, version = 2, release = 5, previous = PatchProfileV1)]
#[derive(Default)]
pub struct PatchProfile {
    /// Name that is shown beside the handle, at most 50 characters on one line.
    #[serde(default, deserialize_with = "present", skip_serializing_if = "Option::is_none")]
    pub display_name: Option<Option<String>>,
    /// The user's biography, at most 500 characters. It may have line breaks.
    #[serde(default, deserialize_with = "present", skip_serializing_if = "Option::is_none")]
    pub about: Option<Option<String>>,
    /// The file with the user's picture.
    #[serde(default, deserialize_with = "present", skip_serializing_if = "Option::is_none")]
    pub avatar: Option<Option<Id>>,
    /// The file with the wide picture at the top of the user's page.
    #[serde(default, deserialize_with = "present", skip_serializing_if = "Option::is_none")]
    pub banner: Option<Option<Id>>,
    /// At most 4 links, in the order in which they are shown.
    #[serde(default, deserialize_with = "present", skip_serializing_if = "Option::is_none")]
    pub links: Option<Option<Vec<ProfileLink>>>,
    /// Whether the user decides who follows.
    #[serde(default, deserialize_with = "present", skip_serializing_if = "Option::is_none")]
    pub is_locked: Option<Option<bool>>,
    /// The application's own fields, which are replaced as a whole. They are as public as the profile.
    #[serde(default, deserialize_with = "present", skip_serializing_if = "Option::is_none")]
    pub custom: Option<Option<Custom>>,
    /// The `ETag` that it has to have: at most the 64,000 bytes of a command.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub if_match: Option<String>,
}

/// A link of a profile.
#[data(json)]
pub struct ProfileLink {
    /// The text of the link, at least 1 and at most 40 characters.
    #[schemars(length(min = 1, max = LINK_LABEL_CHARS_MAX))]
    pub label: String,
    /// Where it leads: an `http` or `https` address of at most 2048 characters.
    #[schemars(length(min = 1, max = LINK_URL_CHARS_MAX))]
    pub url: String,
}

/// An account with its whole profile.
#[data(json, version = 2, previous = UserProfileV1)]
pub struct UserProfile {
    /// The account.
    pub user: UserId,
    /// Its handle.
    pub handle: HandleName,
    /// When it became active.
    pub created_at: Time,
    /// Name that is shown beside the handle, at most 50 characters; the handle alone when there is none.
    pub display_name: Option<String>,
    /// The user's biography, at most 500 characters.
    pub about: Option<String>,
    /// The file with the user's picture.
    pub avatar: Option<Id>,
    /// The file with the wide picture at the top of the user's page.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub banner: Option<Id>,
    /// At most 4, in the order in which they are shown.
    pub links: Vec<ProfileLink>,
    /// Whether the user decides who follows.
    pub is_locked: bool,
    /// The application's own fields.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub custom: Option<Custom>,
}

tables! {
    /// The part of the profile that lists show: one row at most. Every page of a feed reads it.
    4: pub Names "names": () => ProfileRow;
    /// The rest of the profile: one row at most.
    5: pub Abouts "abouts": () => AboutRow;
}

/// `AccountProfile` as far as users choose it, and the banner.
#[data(json, version = 2, previous = NameRowV1)]
#[derive(Default)]
pub struct ProfileRow {
    /// `AccountProfile::display_name`
    pub display_name: Option<String>,
    /// `AccountProfile::avatar`
    pub avatar: Option<Id>,
    /// [`UserProfile::banner`]
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub banner: Option<Id>,
    /// `AccountProfile::is_locked`
    pub is_locked: bool,
    /// The application's own fields.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub custom: Option<Custom>,
}

/// The part of the profile that only the user's page shows.
#[data]
#[derive(Default)]
pub struct AboutRow {
    pub about: Option<String>,
    pub links: Vec<ProfileLink>,
}

impl PutProfile {
    pub(super) fn check(&self) -> Result<(), PutProfileError> {
        if let Some(name) = &self.display_name {
            let too_long = |chars| PutProfileError::DisplayNameSize { chars };
            check_line(name, DISPLAY_NAME_CHARS_MAX, too_long)?;
        }
        if let Some(about) = &self.about {
            check(about, ABOUT_CHARS_MAX, |chars| PutProfileError::AboutSize { chars })?;
        }
        if self.links.len() > PROFILE_LINKS_MAX {
            return Err(PutProfileError::LinkCount { count: self.links.len() as u64 });
        }
        self.links.iter().try_for_each(ProfileLink::check)
    }
}

impl ProfileLink {
    fn check(&self) -> Result<(), PutProfileError> {
        let too_long = |chars| PutProfileError::LinkLabelSize { chars };
        check_line(&self.label, LINK_LABEL_CHARS_MAX, too_long)?;
        if self.label.is_empty() {
            return Err(PutProfileError::LinkLabelMissing);
        }
        let too_long = |chars| PutProfileError::LinkUrlSize { chars };
        check_line(&self.url, LINK_URL_CHARS_MAX, too_long)?;
        normalize(&self.url).map(drop).map_err(|_why| PutProfileError::LinkUrl)
    }
}

/// Trims a text, and maps an empty one to `None`: a form sends an empty field for a text that was removed.
pub(super) fn trimmed_text(text: Option<String>) -> Option<String> {
    text.map(|it| it.trim().to_owned()).filter(|it| !it.is_empty())
}

/// Checks a text of one line. An empty one is fine.
fn check_line(
    text: &str,
    chars_max: usize,
    too_long: impl Fn(u64) -> PutProfileError,
) -> Result<(), PutProfileError> {
    check(text, chars_max, too_long)?;
    if text.contains(is_line_end) { Err(PutProfileError::LineBreak) } else { Ok(()) }
}

fn check(
    text: &str,
    chars_max: usize,
    too_long: impl Fn(u64) -> PutProfileError,
) -> Result<(), PutProfileError> {
    let chars = text.chars().count();
    if chars > chars_max {
        return Err(too_long(chars as u64));
    }
    if !text.is_empty() && is_blank(text) {
        return Err(PutProfileError::Blank);
    }
    let is_unseen = |it: char| it.is_control() && !is_line_end(it) && it != '\t';
    if text.contains(is_unseen) { Err(PutProfileError::ControlCharacter) } else { Ok(()) }
}

/// Whether a character ends a line: also those that only Unicode knows.
fn is_line_end(it: char) -> bool {
    matches!(it, '\n' | '\r' | '\u{B}' | '\u{C}' | '\u{85}' | '\u{2028}' | '\u{2029}')
}
