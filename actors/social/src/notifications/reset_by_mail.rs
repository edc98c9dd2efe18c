//! Operations that set the mail address of an account, and reset a forgotten password by a link that is sent there.

use base::accounts::api::{
    ChangePassword, Credentials, FindOwner, HandleName, Password, PasswordError,
    PasswordWrongError, ProfileError, ReadStanding, Secret, Standing, UserId,
};
use base::outcome::{PARTLY_DONE, partly_done};
use entity::route::Of;
use entity::{Method, Operating, Operation, ProblemClass, Refusal, Route, Service, Stop, data};

use crate::notifications::api::{
    CheckMailRelay, DispatcherId, ForwardResetLink, MailAddressError, MailRelayError,
    ReadMailAddress, RemoveMailAddress, ResetLinkError, ResetToken, SendResetLink, SetMailAddress,
    SpendResetLink, TargetId, UseResetLink,
};
use crate::notifications::mail_address::index_of;

/// Sets the mail address of the account, to which reset links are sent.
#[data]
pub struct PutMailAddress {
    /// A mail address among the targets of notifications, confirmed with its code.
    pub target: TargetId,
    /// The password of the account.
    pub password: Password,
}

/// Removes the mail address of the account.
#[data]
pub struct DeleteMailAddress {
    /// The password of the account.
    pub password: Password,
}

/// Mails a link that sets a new password. The reply is the same whether or not there is such an account or address.
#[data]
pub struct RequestResetLink {
    /// The handle of the account, or its mail address.
    pub account: String,
}

/// Replaces a forgotten password and ends all sessions and access keys. A second factor stays on.
///
/// A link is valid once, for an hour.
#[data]
pub struct RedeemResetLink {
    /// What follows the `#` in the link.
    pub token: ResetToken,
    /// The password that the account is to have: 8 to 128 characters.
    pub password: Password,
}

/// Adds the routes of these operations.
pub(super) fn with_routes(service: Service) -> Service {
    let (address, removal) = ("/v2/me/mail-address", "/v2/me/mail-address/removal");
    let (links, redemption) = ("/v2/reset-links", "/v2/reset-links/redemption");
    service
        .route(Route::query::<ReadMailAddress>(address, Of::Caller))
        .route(Route::operation::<PutMailAddress>(Method::Put, address))
        .route(Route::operation::<DeleteMailAddress>(Method::Post, removal))
        .route(Route::operation::<RequestResetLink>(Method::Post, links).anyone())
        .route(Route::operation::<RedeemResetLink>(Method::Post, redemption).anyone())
}

impl Operation for PutMailAddress {
    type Reply = ();

    fn problems() -> Vec<ProblemClass> {
        let of_password = DeleteMailAddress::problems();
        [&of_password, MailRelayError::PROBLEMS, MailAddressError::PROBLEMS].concat()
    }

    fn run(&self, cx: &mut Operating<'_>) -> Result<(), Stop> {
        let user = UserId(cx.account()?);
        cx.ask(&self.target, &CheckMailRelay {})??;
        self.password.prove(user, cx)?;
        Ok(cx.call(&DispatcherId(user), &SetMailAddress { target: self.target })??)
    }
}

impl Operation for DeleteMailAddress {
    type Reply = ();

    fn problems() -> Vec<ProblemClass> {
        [PasswordWrongError::PROBLEMS, ProfileError::PROBLEMS].concat()
    }

    fn run(&self, cx: &mut Operating<'_>) -> Result<(), Stop> {
        let user = UserId(cx.account()?);
        self.password.prove(user, cx)?;
        Ok(cx.call(&DispatcherId(user), &RemoveMailAddress {})??)
    }
}

impl Operation for RequestResetLink {
    type Reply = ();

    fn problems() -> Vec<ProblemClass> {
        MailRelayError::PROBLEMS.to_vec()
    }

    fn run(&self, cx: &mut Operating<'_>) -> Result<(), Stop> {
        let account = self.account.trim();
        let (index, send) = (index_of(account), SendResetLink { seed: Secret(cx.secret()?) });
        cx.ask(&index, &CheckMailRelay {})??;
        let owner = match account.trim_start_matches('@').parse::<HandleName>() {
            Ok(handle) => cx.ask(&handle, &FindOwner {})?.ok(),
            Err(_) => None,
        };
        // Each case takes one command, so the time of the reply reveals nothing either.
        Ok(match owner {
            Some(owner) => cx.call(&DispatcherId(owner.user), &send)?,
            None => cx.call(&index, &ForwardResetLink { send })?,
        }?)
    }
}

impl Operation for RedeemResetLink {
    type Reply = ();

    fn problems() -> Vec<ProblemClass> {
        [PasswordError::PROBLEMS, ResetLinkError::PROBLEMS, &[PARTLY_DONE]].concat()
    }

    fn run(&self, cx: &mut Operating<'_>) -> Result<(), Stop> {
        self.password.check()?;
        let ResetToken { user, secret } = &self.token;
        let to = self.password.hash(cx)?;
        if cx.ask(user, &ReadStanding {})? != Ok(Standing::Active) {
            return Err(ResetLinkError::Invalid.into());
        }
        let from = cx.ask(user, &Credentials {})?.or(Err(ResetLinkError::Invalid))?;
        let (dispatcher, used) = (DispatcherId(*user), UseResetLink { digest: secret.digest() });
        let mut change = ChangePassword { from, to };
        let spend = SpendResetLink { used: used.clone(), change: change.clone() };
        match cx.if_supported(|cx| cx.call(&dispatcher, &spend))? {
            Some(to) => change.to = to?,
            None => cx.call(&dispatcher, &used)??,
        }
        // From release 5 on the dispatcher sends this too, but the next request may come sooner. The first of the two counts.
        if let Err(refusal) = cx.call(user, &change)?
            && cx.ask(user, &Credentials {})? != Ok(change.to)
        {
            return Err(partly_done(refusal));
        }
        Ok(())
    }
}
