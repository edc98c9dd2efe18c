//! Profiles: their tables in the account entity, their validation, and the operation that reads the caller's own.

use entity::builtin::prelude::*;
use entity::route::present;

use crate::accounts::account::{Account, Standing, lock_changed, standing};
use crate::accounts::handle_name::HandleName;
use crate::accounts::old_layouts::{NameRowV1, PatchProfileV1, UserProfileV1};
use crate::accounts::types::{AccountProfile, ProfileError, PutProfileError, UserId};
use crate::custom::Custom;
use crate::text::is_blank;
use crate::url::normalize;
use crate::version::{field, is_outdated};

/// Longest name that is shown beside the handle, in characters.
pub const DISPLAY_NAME_CHARS_MAX: usize = 50;

/// Longest text of users about themselves, in characters.
pub const ABOUT_CHARS_MAX: usize = 500;

/// Most links of a profile.
pub const PROFILE_LINKS_MAX: usize = 4;

/// Longest label of a link, in characters.
pub const LINK_LABEL_CHARS_MAX: usize = 40;

/// Longest address of a link, in characters.
pub const LINK_URL_CHARS_MAX: usize = 2_048;

/// Replaces the profile. What is not given is removed, except `banner` and `custom`. A repeat changes nothing.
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
    /// The `ETag` that it has to have.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub if_match: Option<String>,
}

/// The custom fields of an account were set, changed or removed.
#[data(json)]
pub struct AccountCustomChanged {
    /// The account.
    pub user: UserId,
    /// The application's own fields from now on.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub custom: Option<Custom>,
}

/// An account has another display name or picture.
#[data(json, release = 5)]
pub struct AccountNameChanged {
    /// The account.
    pub user: UserId,
}

/// A link of a profile.
#[data(json)]
pub struct ProfileLink {
    /// The text of the link, 1 to 40 characters.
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
    4: pub Names "names": () => NameRow;
    /// The rest of the profile: one row at most.
    5: pub Abouts "abouts": () => AboutRow;
}

/// [`AccountProfile`] as far as users choose it, and the banner.
#[data(json, version = 2, previous = NameRowV1)]
#[derive(Default)]
pub struct NameRow {
    /// [`AccountProfile::display_name`]
    pub display_name: Option<String>,
    /// [`AccountProfile::avatar`]
    pub avatar: Option<Id>,
    /// [`UserProfile::banner`]
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub banner: Option<Id>,
    /// [`AccountProfile::is_locked`]
    pub is_locked: bool,
    /// The application's own fields.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub custom: Option<Custom>,
}

/// The part of the profile that only the user's page shows.
#[data]
#[derive(Default)]
pub struct AboutRow {
    /// [`UserProfile::about`]
    pub about: Option<String>,
    /// [`UserProfile::links`]
    pub links: Vec<ProfileLink>,
}

#[handlers(profile)]
impl Account {
    #[command(15)]
    fn put_profile(&mut self, put: PutProfile, cx: &mut Context) -> Result<(), PutProfileError> {
        let Self::Active { .. } = self else { return Err(PutProfileError::NotActive) };
        put.check()?;

        let PutProfile { display_name, about, avatar, links, is_locked } = put;
        let display_name = written(display_name);
        announce_name(display_name.as_deref(), avatar, cx);
        let NameRow { is_locked: was_locked, banner, custom, .. } =
            cx.get::<Names>(&()).unwrap_or_default();
        if was_locked != is_locked {
            lock_changed(is_locked, cx);
        }
        cx.put::<Names>(&(), &NameRow { display_name, avatar, banner, is_locked, custom });
        let trim = |ProfileLink { label, url }| ProfileLink {
            label: label.trim().to_owned(),
            url: url.trim().to_owned(),
        };
        let links = links.into_iter().map(trim).collect();
        cx.put::<Abouts>(&(), &AboutRow { about: written(about), links });
        Ok(())
    }

    #[command(31)]
    fn patch_profile(
        &mut self,
        patch: PatchProfile,
        cx: &mut Context,
    ) -> Result<UserProfile, PutProfileError> {
        let old = self.whole_profile(cx).or(Err(PutProfileError::NotActive))?;
        let current = || {
            vec![
                field("display_name", &old.display_name),
                field("about", &old.about),
                field("avatar", &old.avatar),
                field("banner", &old.banner),
                field("links", &old.links),
                field("is_locked", &old.is_locked),
                field("custom", &old.custom),
            ]
        };
        if is_outdated(patch.if_match.as_deref(), current) {
            return Err(PutProfileError::Outdated);
        }

        let put = PutProfile {
            display_name: patch.display_name.unwrap_or(old.display_name),
            about: patch.about.unwrap_or(old.about),
            avatar: patch.avatar.unwrap_or(old.avatar),
            links: patch.links.map_or(old.links, Option::unwrap_or_default),
            is_locked: patch.is_locked.map_or(old.is_locked, Option::unwrap_or_default),
        };
        self.handle(put, cx)?;
        if patch.banner.is_some() || patch.custom.is_some() {
            let banner = patch.banner.unwrap_or(old.banner);
            let custom = patch.custom.unwrap_or(old.custom);
            let names = cx.get::<Names>(&()).expect("it was just written");
            if custom != names.custom {
                cx.publish(&AccountCustomChanged { user: cx.key(), custom: custom.clone() });
            }
            cx.put::<Names>(&(), &NameRow { banner, custom, ..names });
        }
        Ok(self.whole_profile(cx).expect("the account is active"))
    }

    /// Asks what everybody may know of an account. A pending or suspended account is unknown.
    #[query(4)]
    fn profile(&self, cx: &Context) -> Result<AccountProfile, ProfileError> {
        check_shown(cx)?;
        self.short_profile(cx)
    }

    /// Asks for the whole profile.
    #[query(6, json)]
    fn read_profile(&self, cx: &Context) -> Result<UserProfile, ProfileError> {
        check_shown(cx)?;
        self.whole_profile(cx)
    }
}

impl Account {
    /// The whole profile, whatever the standing is.
    pub(super) fn whole_profile(
        &self,
        view: &Context<'_, Self>,
    ) -> Result<UserProfile, ProfileError> {
        let AccountProfile { user, handle, created_at, display_name, avatar, is_locked, custom } =
            self.short_profile(view)?;
        let AboutRow { about, links } = view.get::<Abouts>(&()).unwrap_or_default();
        Ok(UserProfile {
            user,
            handle,
            created_at,
            display_name,
            about,
            avatar,
            banner: view.get::<Names>(&()).and_then(|it| it.banner),
            links,
            is_locked,
            custom,
        })
    }

    fn short_profile(&self, view: &Context<'_, Self>) -> Result<AccountProfile, ProfileError> {
        let Self::Active { handle, created_at, .. } = self else {
            return Err(ProfileError::Unknown);
        };
        let NameRow { display_name, avatar, is_locked, custom, .. } =
            view.get::<Names>(&()).unwrap_or_default();
        let (user, handle, created_at) = (view.key(), handle.clone(), *created_at);
        Ok(AccountProfile { user, handle, created_at, display_name, avatar, is_locked, custom })
    }
}

/// Publishes a display name or picture that differs from the stored one.
fn announce_name(display_name: Option<&str>, avatar: Option<Id>, cx: &mut Context<'_, Account>) {
    let old = cx.get::<Names>(&()).unwrap_or_default();
    if (display_name, avatar) != (old.display_name.as_deref(), old.avatar) {
        cx.publish(&AccountNameChanged { user: cx.key() });
    }
}

/// Others see a pending or suspended account as they see a deleted one.
fn check_shown(view: &Context<'_, Account>) -> Result<(), ProfileError> {
    (standing(view) == Standing::Active).then_some(()).ok_or(ProfileError::Unknown)
}

/// Removes the profile, because the account is deleted.
pub(super) fn remove_profile(cx: &mut Context<'_, Account>) {
    cx.remove::<Names>(&());
    cx.remove::<Abouts>(&());
}

impl PutProfile {
    pub(super) fn check(&self) -> Result<(), PutProfileError> {
        if let Some(name) = &self.display_name {
            let too_long = |chars| PutProfileError::DisplayNameSize { chars };
            check_line(name, DISPLAY_NAME_CHARS_MAX, too_long)?;
        }
        if let Some(about) = &self.about {
            check_paragraphs(about)?;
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
        check_url(&self.url)
    }
}

/// A text without the space around it; none if nothing is left. A form sends an empty field for a text that was removed.
pub(super) fn written(text: Option<String>) -> Option<String> {
    text.map(|it| it.trim().to_owned()).filter(|it| !it.is_empty())
}

// Checks of the texts in a profile.

/// Checks a text of one line. An empty one is fine.
fn check_line(
    text: &str,
    chars_max: usize,
    too_long: impl Fn(u64) -> PutProfileError,
) -> Result<(), PutProfileError> {
    check(text, chars_max, too_long)?;
    if text.contains(is_line_end) { Err(PutProfileError::LineBreak) } else { Ok(()) }
}

/// Checks the text of users about themselves.
fn check_paragraphs(text: &str) -> Result<(), PutProfileError> {
    check(text, ABOUT_CHARS_MAX, |chars| PutProfileError::AboutSize { chars })
}

/// Checks the address of a link.
fn check_url(url: &str) -> Result<(), PutProfileError> {
    let too_long = |chars| PutProfileError::LinkUrlSize { chars };
    check_line(url, LINK_URL_CHARS_MAX, too_long)?;
    normalize(url).map(drop).map_err(|_why| PutProfileError::LinkUrl)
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

// Profile of the calling user.

/// Asks who the token's account is.
#[operation(errors(ProfileError))]
async fn me(cx: &RequestContext) -> Result<AccountProfile, Problem> {
    let user = UserId(cx.account()?);
    cx.ask(&user, &Profile {}).await
}
