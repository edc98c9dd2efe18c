//! Identity entity: leads from a subject of an issuer to its account, and holds its one ticket and its spent nonces.

use std::time::Duration;

use base::accounts::api::{HandleName, PasswordHash, ReplacePasswordHash, TokenDigest, UserId};
use entity::builtin::prelude::*;

/// Names an identity: 128 bits of the digest of its issuer and subject.
#[data(json)]
#[derive(Copy, Ord, PartialOrd)]
#[schemars(inline)]
pub struct IdentityId(pub Id);

/// Names the identities of an account.
#[data]
#[derive(Copy, Ord, PartialOrd)]
pub struct IdentityOwnerId(pub UserId);

entity::key! { IdentityId(Id) IdentityOwnerId(UserId) }

/// The cookie with the ticket of a browser that has returned from a provider.
pub const TICKET_COOKIE: &str = "roost_identity";

/// How long a ticket is valid: time to register.
pub const TICKET_TTL: Duration = Duration::from_mins(10);

/// Most identities of an account.
pub const IDENTITIES_MAX: usize = 10;

/// How long a temporary password is valid: time to fill in a form, or to visit another provider.
pub const TEMPORARY_PASSWORD_TTL: Duration = Duration::from_mins(10);

/// Most hashes of generated passwords that are kept: the first one, and one for each identity that may request one at
/// the same time.
pub const GENERATED_PASSWORDS_MAX: usize = 1 + IDENTITIES_MAX;

/// An identity as its user sees it.
#[data(json)]
pub struct LinkedIdentity {
    /// Names it.
    pub identity: IdentityId,
    /// The name of its provider in the settings, at most 63 characters.
    pub provider: String,
    /// The mail address or user name there, at most 100 characters.
    pub label: String,
}

/// Notes that a browser has proved the identity. An earlier ticket is void.
#[data(json)]
pub struct IssueTicket {
    /// The digest of the secret of the browser.
    pub digest: TokenDigest,
    /// The identity as the provider reported it.
    pub shown: LinkedIdentity,
}

/// Reads the proof that a ticket holds.
#[data]
pub struct ReadTicket(pub TokenDigest);

/// A valid ticket.
#[data(json)]
pub struct LoginTicket {
    /// The command that issued the ticket.
    pub issued: IssueTicket,
    /// Until when it is valid.
    pub expires_at: Time,
    /// The account that has linked the identity last.
    pub user: Option<UserId>,
}

/// Voids a ticket, and notes the account that it was used for.
#[data]
pub struct UseTicket {
    /// The digest of the secret of the browser.
    pub digest: TokenDigest,
    pub user: UserId,
}

/// As [`UseTicket`], and has the account list the identity. If that refuses, the ticket is valid again.
#[data(release = 5)]
pub struct LinkTicket(pub UseTicket);

/// Notes a temporary password as [`NoteGeneratedPassword`] does, and has the account take it.
#[data(release = 5)]
pub struct SetTemporaryPassword(pub ReplacePasswordHash);

/// Forgets the account of an identity, if it is this one.
#[data]
pub struct ReleaseIdentity(pub UserId);

/// Forgets the nonce of a token that has expired. The identity sends this to itself.
#[data]
pub struct ForgetNonce(pub Id);

/// Notes a registration before it opens its account, so that a log-in can complete it. The next use of a ticket forgets it.
#[data]
pub struct NoteRegistration {
    /// The handle of the account.
    pub handle: HandleName,
    /// The cluster's signature of this is the account's generated password.
    pub seed: TokenDigest,
}

/// Lists an identity. A repeat changes nothing.
#[data]
pub struct AddIdentity(pub LinkedIdentity);

/// Unlinks an identity: it no longer logs in. Sessions stay. A repeat changes nothing.
#[data]
pub struct UnlinkIdentity {
    pub identity: IdentityId,
}

/// The identities of an account.
#[data(json)]
#[derive(Default)]
pub struct IdentityList {
    /// At most [`IDENTITIES_MAX`], oldest first.
    #[serde(rename = "items")]
    pub identities: Vec<LinkedIdentity>,
}

/// As [`UnlinkIdentity`], but refuses to unlink the last identity.
#[data]
pub struct UnlinkSpareIdentity(pub UnlinkIdentity);

/// Notes the hash of a password that the user has not chosen. The first one is never revealed. Each later one is temporary:
/// after [`TEMPORARY_PASSWORD_TTL`] an account that has it returns to the first one. Returns the hash, because a repeat of a
/// request hashes with another salt.
#[data]
pub struct NoteGeneratedPassword(pub PasswordHash);

/// The generated passwords of an account. While it has one of them, it counts as having no password.
#[data]
#[derive(Default)]
pub struct GeneratedPasswords {
    /// At most [`GENERATED_PASSWORDS_MAX`], oldest first.
    pub password_hashes: Vec<PasswordHash>,
}

refusals! {
    /// Why an identity does not log in, or is not linked.
    pub IdentityError {
        Ticket => 403 "identity_ticket_invalid" "The log-in at the provider has expired or was used; begin again.",
        Unlinked => 404 "identity_unlinked" "No account has this identity. Register with it, or log in and link it.",
        Taken => 409 "identity_taken" "Another account has this identity; unlink it there first.",
        Full => 409 "identities_full" "An account has at most {IDENTITIES_MAX} identities; unlink one.",
    }

    /// Why a valid ID token of a native app yields no ticket.
    pub NonceError {
        #[retired]
        NotFinalized => 409 "cluster_not_finalized" "The cluster was being upgraded; send a new request.",
        Spent => 403 "identity_token_used" "This ID token was used already; get another one with a new nonce.",
    }

    /// Why a request about an account without a password is refused.
    pub PasswordlessError {
        #[retired]
        NotFinalized => 409 "cluster_not_finalized" "The cluster was being upgraded; send a new request.",
        Last => 409 "identity_last" "This identity is the only way to log in; set a password or link another identity first.",
        Foreign => 403 "identity_foreign" "This identity is not linked to your account; log in at the provider with one that is.",
        HasPassword => 409 "password_exists" "The account has a password; use that.",
        Registered => 409 "identity_registered" "An earlier registration with this identity has opened an account; log in with the provider.",
    }
}

/// An identity.
#[data(json)]
#[derive(Default)]
pub struct ProviderIdentity {
    user: Option<UserId>,
    /// The last issued ticket, with its expiry.
    ticket: Option<(IssueTicket, Time)>,
}

tables! {
    /// The spent nonces, each with the time at which it is forgotten.
    1: pub Nonces "nonces": Id => Time;
    /// The latest registration that is not completed; one row at most.
    2: pub Registrations "registrations": () => NoteRegistration;
}

#[actor("identities.identity", key = IdentityId, tables(Nonces, Registrations))]
impl ProviderIdentity {
    #[command(7)]
    fn note_registration(&mut self, note: NoteRegistration, cx: &mut Context) {
        cx.put::<Registrations>(&(), &note);
    }

    /// Reads the registration that the identity has begun and not completed.
    #[query(2)]
    fn read_registration(&self, cx: &Context) -> Result<NoteRegistration, IdentityError> {
        cx.get::<Registrations>(&()).ok_or(IdentityError::Unlinked)
    }

    #[command(1, frees_space)]
    fn issue_ticket(&mut self, issue: IssueTicket, cx: &mut Context) {
        let expires_at = cx.now() + TICKET_TTL;
        self.ticket = Some((issue, expires_at));
        cx.wake_at(expires_at, &ExpireTicket {});
    }

    #[command(2, frees_space)]
    fn use_ticket(
        &mut self,
        it: UseTicket,
        cx: &mut Context,
    ) -> Result<LoginTicket, IdentityError> {
        let ticket = self.read_ticket(ReadTicket(it.digest), cx)?;
        self.user = Some(it.user);
        if cx.get::<Registrations>(&()).is_some() {
            cx.remove::<Registrations>(&());
        }
        if !probe::mutant!(TicketReusable) {
            self.ticket = None;
        }
        Ok(ticket)
    }

    #[command(8)]
    fn link_ticket(&mut self, link: LinkTicket, cx: &mut Context) -> Result<(), IdentityError> {
        let user = link.0.user;
        let ticket = self.use_ticket(link.0, cx)?;
        let add = AddIdentity(ticket.issued.shown.clone());
        cx.send_or(&IdentityOwnerId(user), &add, &RestoreTicket { ticket, user });
        Ok(())
    }

    /// Undoes a [`LinkTicket`] that the account has refused, or the [`UseTicket`] of an account that has not opened.
    #[command(9)]
    #[data(json, release = 5)]
    fn restore_ticket(
        &mut self,
        cx: &mut Context,
        /// The ticket as it was.
        ticket: LoginTicket,
        /// The account that it was used for.
        user: UserId,
    ) {
        // A later ticket may have been issued, or used for another account.
        if self.user == Some(user) {
            self.user = ticket.user;
            if self.ticket.is_none() && cx.now() < ticket.expires_at {
                self.ticket = Some((ticket.issued, ticket.expires_at));
            }
        }
    }

    /// As [`UseTicket`], and gives the account a temporary password.
    #[command(10, frees_space)]
    #[data(release = 5)]
    fn trade_ticket(
        &mut self,
        cx: &mut Context,
        /// The ticket and its account.
        used: UseTicket,
        password: SetTemporaryPassword,
    ) -> Result<(), IdentityError> {
        let owner = IdentityOwnerId(used.user);
        self.use_ticket(used, cx)?;
        cx.send(&owner, &password);
        Ok(())
    }

    /// Forgets a ticket that has expired. The identity sends this to itself.
    #[command(3, frees_space)]
    fn expire_ticket(&mut self, cx: &mut Context) {
        self.ticket.take_if(|it| it.1 <= cx.now());
    }

    #[command(4, frees_space)]
    fn release_identity(&mut self, release: ReleaseIdentity) {
        self.user.take_if(|it| *it == release.0);
    }

    /// Notes the nonce of a native app's ID token, so that the token counts once.
    #[command(5, frees_space)]
    fn spend_nonce(
        &mut self,
        cx: &mut Context,
        /// 128 bits of the digest of the nonce.
        nonce: Id,
        /// When no node accepts the token any more.
        until: Time,
    ) -> Result<(), NonceError> {
        if cx.get::<Nonces>(&nonce).is_some() {
            return Err(NonceError::Spent);
        }
        cx.put::<Nonces>(&nonce, &until);
        cx.wake_at(until, &ForgetNonce(nonce));
        Ok(())
    }

    #[command(6, frees_space)]
    fn forget_nonce(&mut self, forget: ForgetNonce, cx: &mut Context) {
        cx.remove::<Nonces>(&forget.0);
    }

    /// Reads the account that has linked the identity last.
    #[query(3)]
    fn read_identity_user(&self) -> Result<UserId, IdentityError> {
        self.user.ok_or(IdentityError::Unlinked)
    }

    #[query(1)]
    fn read_ticket(&self, read: ReadTicket, cx: &Context) -> Result<LoginTicket, IdentityError> {
        let ticket = self.ticket.clone().filter(|it| it.0.digest.is(&read.0) && cx.now() < it.1);
        let (issued, expires_at) = ticket.ok_or(IdentityError::Ticket)?;
        Ok(LoginTicket { issued, expires_at, user: self.user })
    }
}

// Owner entity: the identities that log in to an account, and the passwords that were generated for it.

tables! {
    /// The generated passwords of an account that began with an identity; one row at most.
    1: pub Generated "generated_passwords": () => GeneratedPasswords;
}

#[actor("identities.owner", key = IdentityOwnerId, tables(Generated))]
impl IdentityList {
    #[command(1, frees_space)]
    fn add_identity(&mut self, add: AddIdentity) -> Result<(), IdentityError> {
        if self.identities.iter().any(|it| it.identity == add.0.identity) {
            return Ok(());
        }
        if self.identities.len() == IDENTITIES_MAX {
            return Err(IdentityError::Full);
        }
        self.identities.push(add.0);
        Ok(())
    }

    #[command(2, frees_space)]
    fn unlink_identity(&mut self, unlink: UnlinkIdentity, cx: &mut Context) {
        for gone in self.identities.extract_if(.., |it| it.identity == unlink.identity) {
            cx.send(&gone.identity, &ReleaseIdentity(cx.key().0));
        }
    }

    #[command(6, frees_space)]
    fn unlink_spare_identity(
        &mut self,
        unlink: UnlinkSpareIdentity,
        cx: &mut Context,
    ) -> Result<(), PasswordlessError> {
        if matches!(&self.identities[..], [only] if only.identity == unlink.0.identity) {
            return Err(PasswordlessError::Last);
        }
        self.unlink_identity(unlink.0, cx);
        Ok(())
    }

    /// Unlinks all identities of an account.
    #[command(3, frees_space)]
    fn unlink_all_identities(&mut self, cx: &mut Context) {
        if cx.get::<Generated>(&()).is_some() {
            cx.remove::<Generated>(&());
        }
        for gone in self.identities.drain(..) {
            cx.send(&gone.identity, &ReleaseIdentity(cx.key().0));
        }
    }

    #[command(4, frees_space)]
    fn note_generated_password(
        &mut self,
        note: NoteGeneratedPassword,
        cx: &mut Context,
    ) -> PasswordHash {
        let mut hashes = cx.get::<Generated>(&()).unwrap_or_default().password_hashes;
        if hashes.len() == GENERATED_PASSWORDS_MAX {
            hashes.remove(1);
        }
        if !hashes.is_empty() {
            let expires_at = cx.now() + TEMPORARY_PASSWORD_TTL;
            cx.wake_at(expires_at, &ExpireGeneratedPassword { password_hash: note.0.clone() });
        }
        hashes.push(note.0.clone());
        cx.put::<Generated>(&(), &GeneratedPasswords { password_hashes: hashes });
        note.0
    }

    #[command(7, frees_space)]
    fn set_temporary_password(&mut self, set: SetTemporaryPassword, cx: &mut Context) {
        self.note_generated_password(NoteGeneratedPassword(set.0.to.clone()), cx);
        let user = cx.key().0;
        cx.send(&user, &set.0);
    }

    /// Ends a temporary password. The entity sends this to itself.
    #[command(5, frees_space)]
    fn expire_generated_password(&mut self, cx: &mut Context, password_hash: PasswordHash) {
        if let Some(to) =
            cx.get::<Generated>(&()).and_then(|it| it.password_hashes.into_iter().next())
        {
            let user = cx.key().0;
            cx.send(&user, &ReplacePasswordHash { from: password_hash, to });
        }
    }

    /// Reads the generated passwords of an account.
    #[query(2)]
    fn read_generated_passwords(&self, cx: &Context) -> GeneratedPasswords {
        cx.get::<Generated>(&()).unwrap_or_default()
    }

    /// Asks for the identities that log in to the caller's account.
    #[query(1, json)]
    fn list_identities(&self) -> Self {
        self.clone()
    }
}
