//! Account entity: sessions of accounts that a password alone does not open.
//!
//! [`StartSession`] refuses an account that is pending, suspended, or has a second factor. Operations then send
//! [`AdmitSession`], which takes a proof and names the reason.

use entity::{Context, Handle, Operating, Stop, data};

use crate::accounts::Account;
use crate::accounts::account::add_session;
use crate::accounts::api::{
    AdmissionError, CodeDigest, FactorCodeError, PasswordHash, Secret, SessionId, Standing,
    StartSession, StartSessionError, Token, UserId,
};
use crate::accounts::second_factor::{has_second_factor, use_code};
use crate::accounts::standing::standing;

/// Starts a session if the standing allows it and the proof satisfies the second factor.
#[data]
pub struct AdmitSession {
    /// The session.
    pub start: StartSession,
    /// The client's credentials besides the password.
    pub proof: Proof,
}

/// As [`AdmitSession`]. Changes and yields nothing if the account has another password hash by now.
#[data(release = 5)]
pub struct AdmitWithPassword {
    /// The session and its proof.
    pub admit: AdmitSession,
    /// The hash that the client's password was verified against.
    pub password_hash: PasswordHash,
}

/// A client's credentials besides the password.
#[data]
pub enum Proof {
    /// Nothing.
    None,
    /// A session of the account, which the new one replaces.
    Session,
    /// A code of the second factor.
    Code(CodeDigest),
}

/// The result of an [`AdmitSession`]. These are replies and no refusals, because a wrong code counts.
#[data]
pub enum Admission {
    /// The session has started.
    Started(SessionId),
    /// The account or the proof does not allow a session.
    Denied(AdmissionError),
    /// The code was not accepted.
    CodeRefused(FactorCodeError),
}

impl Handle<AdmitSession> for Account {
    fn handle(
        &mut self,
        admit: AdmitSession,
        cx: &mut Context<'_, Self>,
    ) -> Result<Admission, StartSessionError> {
        self.check(&admit.start)?;
        if let Err(denial) = check_standing(cx) {
            return Ok(Admission::Denied(denial));
        }

        if has_second_factor(cx) {
            match admit.proof {
                Proof::None => return Ok(Admission::Denied(AdmissionError::SecondFactorRequired)),
                Proof::Session => {}
                Proof::Code(code) => {
                    if let Err(refusal) = use_code(&code, cx) {
                        return Ok(Admission::CodeRefused(refusal));
                    }
                }
            }
        }
        Ok(Admission::Started(add_session(admit.start, cx)))
    }
}

impl Handle<AdmitWithPassword> for Account {
    fn handle(
        &mut self,
        AdmitWithPassword { admit, password_hash }: AdmitWithPassword,
        cx: &mut Context<'_, Self>,
    ) -> Result<Option<Admission>, StartSessionError> {
        if self.password_hash().is_some_and(|it| *it != password_hash) {
            return Ok(None);
        }
        self.handle(admit, cx).map(Some)
    }
}

impl Admission {
    /// The session that has started.
    ///
    /// # Errors
    ///
    /// [`AdmissionError`], [`FactorCodeError`]
    pub fn session(self) -> Result<SessionId, Stop> {
        match self {
            Self::Started(session) => Ok(session),
            Self::Denied(refusal) => Err(refusal.into()),
            Self::CodeRefused(refusal) => Err(refusal.into()),
        }
    }
}

/// Refuses an account whose standing allows no session.
pub(super) fn check_standing(cx: &Context<'_, Account>) -> Result<(), AdmissionError> {
    match standing(cx) {
        Standing::Active => Ok(()),
        Standing::Pending => Err(AdmissionError::Pending),
        Standing::Suspended => Err(AdmissionError::Suspended),
    }
}

/// Whether the password alone starts a session.
pub(super) fn is_password_enough(cx: &Context<'_, Account>) -> bool {
    standing(cx) == Standing::Active && !has_second_factor(cx)
}

/// Starts a session for a client that has proved the password.
pub(super) fn admit(
    user: UserId,
    secret: Secret,
    label: String,
    proof: Proof,
    cx: &mut Operating<'_>,
) -> Result<Token, Stop> {
    let start = StartSession { digest: secret.digest(), label };
    let session = match cx.call(&user, &start)? {
        Err(StartSessionError::NotActive) => {
            cx.call(&user, &AdmitSession { start, proof })??.session()?
        }
        started => started?,
    };
    Ok(Token { user, session, secret })
}
