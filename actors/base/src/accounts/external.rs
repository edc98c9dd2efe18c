//! External ids: the entity that maps an application's user id to an account, and the operations of the application's
//! server.
//!
//! The entity opens the account by a message, so concurrent or interrupted requests leave exactly one.

use std::fmt;
use std::str::FromStr;
use std::time::Duration;

use entity::digest::{hex, sha256};
use entity::route::present;
use entity::{
    Answer, Command, Context, Entity, Handle, Id, Key, Never, Operating, Operation, ProblemClass,
    Refusal, Stop, Table, Time, data,
};

use crate::accounts::api::{
    AccountStatus, AdmissionError, EndAllSessions, ExternalIds, ExternalUserError, HandleName,
    InspectAccount, InspectedAccount, LABEL_CHARS_MAX, LoggedIn, Open, Opened, PasswordHash,
    PatchProfile, ProfileError, PutProfile, PutProfileError, RegisterError, SHORT_TTL_MAX, Secret,
    Standing, StartSession, StartSessionError, StartShortSession, Status, Token, UserId,
    UserProfile,
};
use crate::accounts::profile::written;
use crate::accounts::{Account, NameRow, Names};
use crate::custom::Custom;
use crate::outcome::{PARTLY_DONE, partly_done, poll};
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

// Operations of an application's server on its own users.

/// The scope of keys that manage an application's users and act for them.
pub const USERS_SCOPE: &str = "users";

/// How long a token lasts unless the server chooses.
const TOKEN_TTL_SECONDS: u32 = 3_600;

/// Creates an account without a password under the application's own id, or changes the named fields of that account.
#[data]
pub struct PutExternalUser {
    /// The application's own id of the user.
    pub external_id: ExternalId,
    /// The handle of the account. Without it, a new account gets a generated one.
    pub handle: Option<HandleName>,
    /// Name that is shown beside the handle, at most 50 characters on one line.
    #[serde(default, deserialize_with = "present", skip_serializing_if = "Option::is_none")]
    pub display_name: Option<Option<String>>,
    /// The application's own fields. They are public, and the user can change them.
    #[serde(default, deserialize_with = "present", skip_serializing_if = "Option::is_none")]
    pub custom: Option<Option<Custom>>,
}

/// An account under an application's own id.
#[data]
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

/// Reads the account of an external id.
#[data]
pub(super) struct ReadExternalUser {
    /// The application's own id of the user.
    external_id: ExternalId,
}

/// Deletes the account of an external id with all its data. A repeat changes nothing.
#[data]
pub(super) struct DeleteExternalUser {
    /// The application's own id of the user.
    external_id: ExternalId,
}

/// Issues a short-lived token for a user of the application.
#[data]
pub(super) struct IssueUserToken {
    /// The application's own id of the user.
    external_id: ExternalId,
    /// How long it lasts. The default is an hour.
    #[schemars(range(min = 1, max = 86_400))]
    ttl_seconds: Option<u32>,
    /// What the list of sessions calls it, at most 100 characters.
    #[schemars(length(max = LABEL_CHARS_MAX))]
    label: Option<String>,
}

/// Revokes all tokens that were issued for a user of the application.
#[data]
pub(super) struct RevokeUserTokens {
    /// The application's own id of the user.
    external_id: ExternalId,
}

impl Operation for PutExternalUser {
    type Reply = ExternalUser;

    fn problems() -> Vec<ProblemClass> {
        let of_account = [RegisterError::PROBLEMS, PutProfileError::PROBLEMS].concat();
        [ReadExternalUser::problems(), of_account, vec![PARTLY_DONE]].concat()
    }

    fn run(&self, cx: &mut Operating<'_>) -> Result<ExternalUser, Stop> {
        let Self { external_id, handle, display_name, custom } = self.clone();
        let profile = InitialProfile {
            display_name: display_name.clone().flatten(),
            custom: custom.clone().flatten(),
        };
        check_name(profile.display_name.as_deref())?;

        let mut account = if let Some(account) = external_id.find(cx)? {
            account
        } else {
            if let Some(handle) = &handle
                && handle.is_reserved(cx)?
            {
                return Err(RegisterError::HandleReserved.into());
            }
            let Claimed { user, opened } = external_id.open(handle.as_ref(), &profile, cx)?;
            let account = cx.ask(&user, &InspectAccount {})?;
            if opened == Opened::Now {
                return Ok(ExternalUser::new(external_id, account.map_err(partly_done)?));
            }
            account?
        };
        if handle.is_some_and(|it| it != account.profile.handle) {
            return Err(ExternalUserError::HandleDiffers.into());
        }
        let patch = PatchProfile { display_name, custom, ..PatchProfile::default() };
        if patch != PatchProfile::default() {
            account.profile = cx.call(&account.profile.user, &patch)??;
        }
        Ok(ExternalUser::new(external_id, account))
    }
}

impl Operation for ReadExternalUser {
    type Reply = ExternalUser;

    fn problems() -> Vec<ProblemClass> {
        [ExternalUserError::PROBLEMS, ProfileError::PROBLEMS].concat()
    }

    fn run(&self, cx: &mut Operating<'_>) -> Result<ExternalUser, Stop> {
        let account = self.external_id.find(cx)?.ok_or(ProfileError::Unknown)?;
        Ok(ExternalUser::new(self.external_id.clone(), account))
    }
}

impl Operation for DeleteExternalUser {
    type Reply = ();

    fn problems() -> Vec<ProblemClass> {
        Vec::new()
    }

    fn run(&self, cx: &mut Operating<'_>) -> Result<(), Stop> {
        if let Some(user) = self.external_id.find(cx)?.map(|it| it.profile.user)
            && cx.call(&user, &CloseExternal {})??
        {
            // The account sends this too, but the next request may come sooner.
            cx.call(&self.external_id, &ReleaseExternalId(user))??;
        }
        Ok(())
    }
}

impl Operation for IssueUserToken {
    type Reply = LoggedIn;

    fn problems() -> Vec<ProblemClass> {
        [&ReadExternalUser::problems()[..], AdmissionError::PROBLEMS, StartSessionError::PROBLEMS]
            .concat()
    }

    fn run(&self, cx: &mut Operating<'_>) -> Result<LoggedIn, Stop> {
        let (ttl_seconds, seconds_max) =
            (self.ttl_seconds.unwrap_or(TOKEN_TTL_SECONDS), SHORT_TTL_MAX.as_secs());
        if !(1..=seconds_max).contains(&u64::from(ttl_seconds)) {
            return Err(ExternalUserError::Ttl { seconds_max }.into());
        }
        let secret = Secret(cx.secret()?);
        let UserProfile { user, handle, .. } = self.external_id.admitted(cx)?;

        let start =
            StartSession { digest: secret.digest(), label: self.label.clone().unwrap_or_default() };
        let session = cx.call(&user, &StartShortSession { start, ttl_seconds })??;
        let created_at = session.expires_at() - Duration::from_secs(ttl_seconds.into());
        Ok(LoggedIn { created_at, ..LoggedIn::new(handle, Token { user, session, secret }) })
    }
}

impl Operation for RevokeUserTokens {
    type Reply = ();

    fn problems() -> Vec<ProblemClass> {
        ProfileError::PROBLEMS.to_vec()
    }

    fn run(&self, cx: &mut Operating<'_>) -> Result<(), Stop> {
        let account = self.external_id.find(cx)?.ok_or(ProfileError::Unknown)?;
        Ok(cx.call(&account.profile.user, &EndAllSessions {})??)
    }
}

impl ExternalId {
    /// Reads the profile of its account, if that may be used.
    pub fn admitted(&self, cx: &mut Operating<'_>) -> Result<UserProfile, Stop> {
        let account = self.find(cx)?.ok_or(ProfileError::Unknown)?;
        match account.standing {
            Standing::Active => Ok(account.profile),
            Standing::Pending => Err(AdmissionError::Pending.into()),
            Standing::Suspended => Err(AdmissionError::Suspended.into()),
        }
    }

    /// Finds its account, or opens one with a display name.
    pub fn provision(&self, name: Option<&str>, cx: &mut Operating<'_>) -> Result<UserId, Stop> {
        if let Some(account) = self.find(cx)? {
            return Ok(account.profile.user);
        }
        // A name that does not fit a profile must not lock its user out.
        let display_name = name.filter(|it| check_name(Some(it)).is_ok()).map(str::to_owned);
        Ok(self.open(None, &InitialProfile { display_name, custom: None }, cx)?.user)
    }

    fn find(&self, cx: &mut Operating<'_>) -> Result<Option<InspectedAccount>, Stop> {
        let Ok(user) = cx.ask(self, &FindExternalUser {})? else { return Ok(None) };
        Ok(cx.ask(&user, &InspectAccount {})?.ok())
    }

    /// Claims the id, and waits until its account is active. A new account gets the profile.
    fn open(
        &self,
        handle: Option<&HandleName>,
        profile: &InitialProfile,
        cx: &mut Operating<'_>,
    ) -> Result<Claimed, Stop> {
        let claim = ClaimExternalId { handle: handle.cloned() };
        if *profile == InitialProfile::default() {
            return self.claim(&claim, cx);
        }
        let both = ClaimWithProfile { claim: claim.clone(), profile: profile.clone() };
        if let Some(claimed) = cx.if_supported(|cx| self.claim(&both, cx))? {
            return Ok(claimed);
        }
        let claimed = self.claim(&claim, cx)?;
        if claimed.opened == Opened::Now {
            let (display_name, custom) =
                (Some(profile.display_name.clone()), Some(profile.custom.clone()));
            let patch = PatchProfile { display_name, custom, ..PatchProfile::default() };
            cx.call(&claimed.user, &patch)?.map_err(partly_done)?;
        }
        Ok(claimed)
    }

    fn claim<C>(&self, claim: &C, cx: &mut Operating<'_>) -> Result<Claimed, Stop>
    where
        C: Command<Kind = ExternalIds, Reply = Claimed, Error = ExternalUserError>,
    {
        // The first round may meet the account of another request, whose handle was taken.
        for _ in 0..2 {
            let Claimed { user, opened } = cx.call(self, claim)??;
            let status = poll(cx, |cx| {
                let status = cx.ask(&user, &Status {})??;
                Ok(matches!(status, AccountStatus::Active | AccountStatus::Refused)
                    .then_some(status))
            })?;
            if status.ok_or(RegisterError::Opening)? == AccountStatus::Active {
                return Ok(Claimed { user, opened });
            }
            cx.call(self, &ReleaseExternalId(user))??;
            if opened == Opened::Now {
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
