//! External ids: the entity that leads from an application's id of a user to the account, and the account's side of it.
//!
//! The entity opens the account by a message, so concurrent or interrupted requests leave exactly one.

use std::fmt;
use std::str::FromStr;

use entity::digest::{hex, sha256};
use entity::{Answer, Context, Entity, Handle, Key, Never, Table, data};

use crate::accounts::api::{
    ExternalIds, ExternalUserError, HandleName, Open, Opened, PasswordHash, ProfileError, UserId,
};
use crate::accounts::profile::written;
use crate::accounts::{Account, NameRow, Names};
use crate::custom::Custom;
use crate::text::text;

/// Longest external id, in bytes. It has to fit the key of an entity.
const EXTERNAL_ID_BYTES_MAX: usize = 200;

/// Bytes of the digest in a generated handle. Among a million of them, one new user in 280 million has to try again.
const HANDLE_DIGEST_BYTES: usize = 6;

/// An application's own id of a user: 1 to 200 visible ASCII characters. Case matters.
#[data]
#[derive(Ord, PartialOrd)]
#[serde(try_from = "String", into = "String")]
#[schemars(inline, extend("pattern" = "^[!-~]{1,200}$", "examples" = ["customer-42"]))]
pub struct ExternalId(String);

/// Yields the account of the id, and begins to open one if there is none.
#[data]
pub struct ClaimExternalId {
    /// The handle of a new account. Without it, one is generated.
    pub handle: Option<HandleName>,
}

/// As [`ClaimExternalId`]. A new account begins with a profile.
#[data(release = 5)]
pub struct ClaimWithProfile {
    /// The claim.
    pub claim: ClaimExternalId,
    /// The profile of a new account.
    pub profile: InitialProfile,
}

/// The profile with which an account begins. Its sender has checked it.
#[data]
#[derive(Default)]
pub struct InitialProfile {
    /// Name that is shown beside the handle, at most 50 characters.
    pub display_name: Option<String>,
    /// The application's own fields.
    pub custom: Option<Custom>,
}

/// The result of a [`ClaimExternalId`].
#[data]
#[derive(Copy)]
pub struct Claimed {
    /// The account.
    pub user: UserId,
    /// Whether it begins with this command.
    pub opened: Opened,
}

/// Frees the id, if it leads to this account.
#[data]
pub struct ReleaseExternalId(pub UserId);

/// Asks for the account of the id, which may not be open yet.
#[data]
pub struct FindExternalUser {}

/// As [`Open`], for an account with an external id and no password.
#[data]
pub struct OpenExternal {
    /// Its external id.
    pub external_id: ExternalId,
    /// The handle it is to have.
    pub handle: HandleName,
}

/// As [`OpenExternal`], for an account that begins with a profile.
#[data(release = 5)]
pub struct OpenWithProfile {
    /// External id and handle.
    pub open: OpenExternal,
    /// The profile.
    pub profile: InitialProfile,
}

/// Deletes the account, and frees its handle at once. Yields whether it was active.
#[data]
pub struct CloseExternal {}

/// Reads the application's own id of an account.
#[data]
pub struct ReadExternalId {}

/// The application's own id of an account.
#[data]
pub struct UserExternalId {
    /// The id.
    pub external_id: ExternalId,
}

/// The account of an external id.
#[data]
#[derive(Default)]
pub(super) struct ExternalLink {
    user: Option<UserId>,
}

impl Entity for ExternalLink {
    type Kind = ExternalIds;
    type Tables = ();
}

/// The external id of an account; one row at most.
pub enum ExternalIdRows {}

impl Table for ExternalIdRows {
    const NAME: &'static str = "external_ids";
    const TAG: u8 = 8;
    type Key = ();
    type Row = UserExternalId;
}

impl Handle<ClaimExternalId> for ExternalLink {
    fn handle(
        &mut self,
        claim: ClaimExternalId,
        cx: &mut Context<'_, Self>,
    ) -> Result<Claimed, ExternalUserError> {
        self.handle(ClaimWithProfile { claim, profile: InitialProfile::default() }, cx)
    }
}

impl Handle<ClaimWithProfile> for ExternalLink {
    fn handle(
        &mut self,
        ClaimWithProfile { claim, profile }: ClaimWithProfile,
        cx: &mut Context<'_, Self>,
    ) -> Result<Claimed, ExternalUserError> {
        if let Some(user) = self.user {
            return Ok(Claimed { user, opened: Opened::Before });
        }

        let user = UserId(cx.id());
        self.user = Some(user);

        let handle = claim.handle.unwrap_or_else(|| generated_handle(user));
        let open = OpenExternal { external_id: cx.key(), handle };
        if profile == InitialProfile::default() {
            cx.send(&user, &open);
        } else {
            cx.send(&user, &OpenWithProfile { open, profile });
        }
        Ok(Claimed { user, opened: Opened::Now })
    }
}

impl Handle<ReleaseExternalId> for ExternalLink {
    fn handle(
        &mut self,
        release: ReleaseExternalId,
        _: &mut Context<'_, Self>,
    ) -> Result<(), Never> {
        self.user.take_if(|it| *it == release.0);
        Ok(())
    }
}

impl Answer<FindExternalUser> for ExternalLink {
    fn answer(&self, _: FindExternalUser, _: &Context<'_, Self>) -> Result<UserId, ProfileError> {
        self.user.ok_or(ProfileError::Unknown)
    }
}

impl Handle<OpenExternal> for Account {
    fn handle(&mut self, open: OpenExternal, cx: &mut Context<'_, Self>) -> Result<(), Never> {
        let OpenExternal { external_id, handle } = open;
        if self.handle(Open { handle, password_hash: PasswordHash::NONE }, cx) == Ok(Opened::Now) {
            cx.put::<ExternalIdRows>(&(), &UserExternalId { external_id });
        }
        Ok(())
    }
}

impl Handle<OpenWithProfile> for Account {
    fn handle(&mut self, with: OpenWithProfile, cx: &mut Context<'_, Self>) -> Result<(), Never> {
        if *self == Self::Nobody {
            let InitialProfile { display_name, custom } = with.profile;
            let names =
                NameRow { display_name: written(display_name), custom, ..NameRow::default() };
            cx.put::<Names>(&(), &names);
        }
        self.handle(with.open, cx)
    }
}

impl Handle<CloseExternal> for Account {
    fn handle(&mut self, _: CloseExternal, cx: &mut Context<'_, Self>) -> Result<bool, Never> {
        let was_active = matches!(self, Self::Active { .. });
        self.close_and_free_handle(cx);
        Ok(was_active)
    }
}

impl Answer<ReadExternalId> for Account {
    fn answer(
        &self,
        _: ReadExternalId,
        view: &Context<'_, Self>,
    ) -> Result<UserExternalId, ProfileError> {
        view.get::<ExternalIdRows>(&()).ok_or(ProfileError::Unknown)
    }
}

/// Frees the external id, because the account is deleted or was refused.
pub(super) fn release_external_id(cx: &mut Context<'_, Account>) {
    if let Some(row) = cx.get::<ExternalIdRows>(&()) {
        cx.remove::<ExternalIdRows>(&());
        cx.send(&row.external_id, &ReleaseExternalId(cx.key()));
    }
}

/// It reveals nothing of the external id, which may be private.
fn generated_handle(user: UserId) -> HandleName {
    let digits = hex(&sha256(&user.to_bytes())[..HANDLE_DIGEST_BYTES]);
    format!("user_{digits}").parse().expect("it is short and plain")
}

impl FromStr for ExternalId {
    type Err = String;

    fn from_str(text: &str) -> Result<Self, String> {
        let is_valid = (1..=EXTERNAL_ID_BYTES_MAX).contains(&text.len())
            && text.bytes().all(|it| it.is_ascii_graphic());
        is_valid.then(|| Self(text.to_owned())).ok_or_else(|| {
            format!(
                "expected an external id: 1 to {EXTERNAL_ID_BYTES_MAX} visible ASCII characters"
            )
        })
    }
}

impl fmt::Display for ExternalId {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.pad(&self.0)
    }
}

text!(ExternalId);

impl Key for ExternalId {
    fn encode(&self, to: &mut Vec<u8>) {
        self.0.encode(to);
    }

    fn decode(from: &mut &[u8]) -> Option<Self> {
        String::decode(from)?.parse().ok()
    }
}
