//! External ids: the entity that maps an application's user id to an account, and the operations of the application's
//! server.
//!
//! The entity opens the account by a message, so concurrent or interrupted requests leave exactly one.

use std::time::Duration;

use entity::builtin::prelude::*;
use entity::digest::{hex, sha256};
use entity::route::present;
use entity::{Command, Key};

use crate::accounts::account::{
    Account, EndAllSessions, ExternalIdRows, InspectAccount, InspectedAccount, SHORT_TTL_MAX,
    Standing, StartSession, StartShortSession, Status,
};
use crate::accounts::handle_name::{ExternalId, HandleName};
use crate::accounts::profile::{
    Names, PatchProfile, ProfileRow, PutProfile, UserProfile, trimmed_text,
};
use crate::accounts::token::{LoggedIn, Token, TokenSecret};
use crate::accounts::types::{
    AccountStatus, AdmissionError, ExternalUserError, LABEL_CHARS_MAX, Open, OpenAccountOutcome,
    PasswordHash, ProfileError, PutProfileError, RegisterError, ReleaseExternalId,
    StartSessionError, UserExternalId, UserId,
};
use crate::custom::Custom;
use crate::outcome::{PARTLY_DONE, partly_done, poll};

/// Bytes of the digest in a generated handle. Among a million of them, one new user in 280 million has to try again.
const HANDLE_DIGEST_BYTES: usize = 6;

/// Returns the account of the id, and starts opening one if there is none.
#[data]
pub struct ClaimExternalId {
    /// The handle of a new account. Without it, one is generated.
    pub handle: Option<HandleName>,
}

/// The profile with which an account begins. Its sender has checked it.
#[data]
#[derive(Default)]
pub struct InitialProfile {
    /// Name that is shown beside the handle, at most 50 characters.
    pub display_name: Option<String>,
    pub custom: Option<Custom>,
}

#[data]
#[derive(Copy)]
pub struct ExternalIdClaim {
    pub user: UserId,
    pub opened: OpenAccountOutcome,
}

/// The account of an external id.
#[data]
#[derive(Default)]
pub struct ExternalLink {
    user: Option<UserId>,
}

#[actor("accounts.external_id", key = ExternalId)]
impl ExternalLink {
    #[command(1)]
    fn claim_external_id(
        &mut self,
        claim: ClaimExternalId,
        cx: &mut Context,
    ) -> Result<ExternalIdClaim, ExternalUserError> {
        self.claim_with_profile(cx, claim, InitialProfile::default())
    }

    /// As [`ClaimExternalId`]. A new account begins with a profile.
    #[command(3)]
    #[data(release = 5)]
    #[expect(clippy::unnecessary_wraps, reason = "both claims have the same type of refusal")]
    fn claim_with_profile(
        &mut self,
        cx: &mut Context,
        claim: ClaimExternalId,
        profile: InitialProfile,
    ) -> Result<ExternalIdClaim, ExternalUserError> {
        if let Some(user) = self.user {
            return Ok(ExternalIdClaim { user, opened: OpenAccountOutcome::Before });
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
        Ok(ExternalIdClaim { user, opened: OpenAccountOutcome::Now })
    }

    #[command(2, frees_space)]
    fn release_external_id(&mut self, release: ReleaseExternalId) {
        self.user.take_if(|it| *it == release.0);
    }

    /// Reads the account of the id, which may not be open yet.
    #[query(1)]
    fn find_external_user(&self) -> Result<UserId, ProfileError> {
        self.user.ok_or(ProfileError::Unknown)
    }
}

#[handlers(external)]
impl Account {
    /// As [`Open`], for an account with an external id and no password.
    #[command(32)]
    fn open_external(&mut self, cx: &mut Context, external_id: ExternalId, handle: HandleName) {
        if self.open(Open { handle, password_hash: PasswordHash::NONE }, cx)
            == Ok(OpenAccountOutcome::Now)
        {
            cx.put::<ExternalIdRows>(&(), &UserExternalId { external_id });
        }
    }

    /// As [`OpenExternal`], for an account that begins with a profile.
    #[command(40)]
    #[data(release = 5)]
    fn open_with_profile(&mut self, cx: &mut Context, open: OpenExternal, profile: InitialProfile) {
        if *self == Self::Nobody {
            let InitialProfile { display_name, custom } = profile;
            let names = ProfileRow {
                display_name: trimmed_text(display_name),
                custom,
                ..ProfileRow::default()
            };
            cx.put::<Names>(&(), &names);
        }
        self.open_external(cx, open.external_id, open.handle);
    }

    /// Deletes the account, and frees its handle at once. Returns whether it was active.
    #[command(33, frees_space)]
    fn close_external(&mut self, cx: &mut Context) -> bool {
        let was_active = matches!(self, Self::Active { .. });
        self.close_and_free_handle(cx);
        was_active
    }

    /// Reads the application's own id of an account.
    #[query(10, json)]
    fn read_external_id(&self, cx: &Context) -> Result<UserExternalId, ProfileError> {
        cx.get::<ExternalIdRows>(&()).ok_or(ProfileError::Unknown)
    }
}

/// Derives a handle from the user id only, because the external id may be private.
fn generated_handle(user: UserId) -> HandleName {
    let digits = hex(&sha256(&user.to_bytes())[..HANDLE_DIGEST_BYTES]);
    format!("user_{digits}").parse().expect("it is short and plain")
}

/// The scope of keys that manage an application's users and act for them.
pub const USERS_SCOPE: &str = "users";

/// How long a token lasts unless the server chooses.
const TOKEN_TTL_SECONDS: u32 = 3_600;

/// An account under an application's own id.
#[json]
pub struct ExternalUser {
    /// The application's own id of the user.
    external_id: ExternalId,
    /// The account.
    user: UserId,
    /// Its handle.
    handle: HandleName,
    /// When it became active.
    created_at: Time,
    /// Name that is shown beside the handle.
    display_name: Option<String>,
    /// The file with the user's picture.
    avatar: Option<Id>,
    /// The application's own fields.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    custom: Option<Custom>,
    /// Whether it may be used.
    standing: Standing,
}

/// Creates an account without a password under the application's own id, or changes the named fields of that account.
#[operation(errors(ReadExternalUser::problems(), RegisterError, PutProfileError, PARTLY_DONE))]
#[expect(clippy::option_option, reason = "a field is left out, cleared, or set")]
async fn put_external_user(
    cx: &RequestContext,
    /// The application's own id of the user.
    external_id: ExternalId,
    /// The handle of the account. Without it, a new account gets a generated one.
    handle: Option<HandleName>,
    /// Name that is shown beside the handle, at most 50 characters on one line.
    #[serde(default, deserialize_with = "present", skip_serializing_if = "Option::is_none")]
    display_name: Option<Option<String>>,
    /// The application's own fields. They are public, and the user can change them.
    #[serde(default, deserialize_with = "present", skip_serializing_if = "Option::is_none")]
    custom: Option<Option<Custom>>,
) -> Result<ExternalUser, Problem> {
    let profile = InitialProfile {
        display_name: display_name.clone().flatten(),
        custom: custom.clone().flatten(),
    };
    check_name(profile.display_name.as_deref())?;

    let mut account = if let Some(account) = external_id.find(cx).await? {
        account
    } else {
        if let Some(handle) = &handle
            && handle.is_reserved(cx).await?
        {
            return Err(RegisterError::HandleReserved.into());
        }
        let ExternalIdClaim { user, opened } =
            external_id.open(handle.as_ref(), &profile, cx).await?;
        let account = cx.try_ask(&user, &InspectAccount {}).await?;
        if opened == OpenAccountOutcome::Now {
            return Ok(ExternalUser::new(external_id, account.map_err(partly_done)?));
        }
        account?
    };
    if handle.is_some_and(|it| it != account.profile.handle) {
        return Err(ExternalUserError::HandleDiffers.into());
    }
    let patch = PatchProfile { display_name, custom, ..PatchProfile::default() };
    if patch != PatchProfile::default() {
        account.profile = cx.call(&account.profile.user, &patch).await?;
    }
    Ok(ExternalUser::new(external_id, account))
}

/// Reads the account of an external id.
#[operation(errors(ExternalUserError, ProfileError))]
async fn read_external_user(
    cx: &RequestContext,
    /// The application's own id of the user.
    external_id: ExternalId,
) -> Result<ExternalUser, Problem> {
    let account = external_id.find(cx).await?.ok_or(ProfileError::Unknown)?;
    Ok(ExternalUser::new(external_id, account))
}

/// Deletes the account of an external id with all its data. A repeat changes nothing.
#[operation]
async fn delete_external_user(
    cx: &RequestContext,
    /// The application's own id of the user.
    external_id: ExternalId,
) -> Result<(), Problem> {
    if let Some(user) = external_id.find(cx).await?.map(|it| it.profile.user)
        && cx.call(&user, &CloseExternal {}).await?
    {
        // The account sends this release too, but the next request may arrive before its message.
        cx.call(&external_id, &ReleaseExternalId(user)).await?;
    }
    Ok(())
}

/// Issues a short-lived token for a user of the application.
#[operation(errors(ReadExternalUser::problems(), AdmissionError, StartSessionError))]
async fn issue_user_token(
    cx: &RequestContext,
    /// The application's own id of the user.
    external_id: ExternalId,
    /// How long it lasts. The default is an hour.
    #[schemars(range(min = 1, max = 86_400))]
    ttl_seconds: Option<u32>,
    /// What the list of sessions calls it, at most 100 characters.
    #[schemars(length(max = LABEL_CHARS_MAX))]
    label: Option<String>,
) -> Result<LoggedIn, Problem> {
    let (ttl_seconds, seconds_max) =
        (ttl_seconds.unwrap_or(TOKEN_TTL_SECONDS), SHORT_TTL_MAX.as_secs());
    if !(1..=seconds_max).contains(&u64::from(ttl_seconds)) {
        return Err(ExternalUserError::Ttl { seconds_max }.into());
    }
    let secret = TokenSecret(cx.secret().await?);
    let UserProfile { user, handle, .. } = external_id.admitted(cx).await?;

    let start = StartSession { digest: secret.digest(), label: label.unwrap_or_default() };
    let session = cx.call(&user, &StartShortSession { start, ttl_seconds }).await?;
    let created_at = session.expires_at() - Duration::from_secs(ttl_seconds.into());
    Ok(LoggedIn { created_at, ..LoggedIn::new(handle, Token { user, session, secret }) })
}

/// Revokes all tokens that were issued for a user of the application.
#[operation(errors(ProfileError))]
async fn revoke_user_tokens(
    cx: &RequestContext,
    /// The application's own id of the user.
    external_id: ExternalId,
) -> Result<(), Problem> {
    let account = external_id.find(cx).await?.ok_or(ProfileError::Unknown)?;
    cx.call(&account.profile.user, &EndAllSessions {}).await
}

impl ExternalId {
    /// Reads the profile of its account, if that may be used.
    pub async fn admitted(&self, cx: &RequestContext) -> Result<UserProfile, Problem> {
        let account = self.find(cx).await?.ok_or(ProfileError::Unknown)?;
        match account.standing {
            Standing::Active => Ok(account.profile),
            Standing::Pending => Err(AdmissionError::Pending.into()),
            Standing::Suspended => Err(AdmissionError::Suspended.into()),
        }
    }

    /// Finds its account, or opens one with a display name.
    pub async fn provision(
        &self,
        name: Option<&str>,
        cx: &RequestContext,
    ) -> Result<UserId, Problem> {
        if let Some(account) = self.find(cx).await? {
            return Ok(account.profile.user);
        }
        // A name that does not fit a profile must not lock its user out.
        let display_name = name.filter(|it| check_name(Some(it)).is_ok()).map(str::to_owned);
        Ok(self.open(None, &InitialProfile { display_name, custom: None }, cx).await?.user)
    }

    async fn find(&self, cx: &RequestContext) -> Result<Option<InspectedAccount>, Problem> {
        let Ok(user) = cx.try_ask(self, &FindExternalUser {}).await? else { return Ok(None) };
        Ok(cx.try_ask(&user, &InspectAccount {}).await?.ok())
    }

    /// Claims the id, and waits until its account is active. A new account gets the profile.
    async fn open(
        &self,
        handle: Option<&HandleName>,
        profile: &InitialProfile,
        cx: &RequestContext,
    ) -> Result<ExternalIdClaim, Problem> {
        let claim = ClaimExternalId { handle: handle.cloned() };
        if *profile == InitialProfile::default() {
            return self.claim(&claim, cx).await;
        }
        let both = ClaimWithProfile { claim: claim.clone(), profile: profile.clone() };
        if let Some(claimed) = cx.if_supported(self.claim(&both, cx)).await? {
            return Ok(claimed);
        }
        let claimed = self.claim(&claim, cx).await?;
        if claimed.opened == OpenAccountOutcome::Now {
            let (display_name, custom) =
                (Some(profile.display_name.clone()), Some(profile.custom.clone()));
            let patch = PatchProfile { display_name, custom, ..PatchProfile::default() };
            cx.try_call(&claimed.user, &patch).await?.map_err(partly_done)?;
        }
        Ok(claimed)
    }

    async fn claim<C>(&self, claim: &C, cx: &RequestContext) -> Result<ExternalIdClaim, Problem>
    where
        C: Command<Kind = ExternalLink, Reply = ExternalIdClaim, Error = ExternalUserError>,
    {
        // The first round may meet the account of another request, whose handle was taken.
        for _ in 0..2 {
            let ExternalIdClaim { user, opened } = cx.call(self, claim).await?;
            let status = poll(cx, async || {
                let status = cx.ask(&user, &Status {}).await?;
                Ok(matches!(status, AccountStatus::Active | AccountStatus::Refused)
                    .then_some(status))
            })
            .await?;
            if status.ok_or(RegisterError::Opening)? == AccountStatus::Active {
                return Ok(ExternalIdClaim { user, opened });
            }
            cx.call(self, &ReleaseExternalId(user)).await?;
            if opened == OpenAccountOutcome::Now {
                break;
            }
        }
        Err(RegisterError::HandleTaken.into())
    }
}

fn check_name(name: Option<&str>) -> Result<(), PutProfileError> {
    PutProfile { display_name: name.map(str::to_owned), ..PutProfile::default() }.check()
}

impl ExternalUser {
    fn new(
        external_id: ExternalId,
        InspectedAccount { profile, standing }: InspectedAccount,
    ) -> Self {
        let UserProfile { user, handle, created_at, display_name, avatar, custom, .. } = profile;
        Self { external_id, user, handle, created_at, display_name, avatar, custom, standing }
    }
}
