//! Operations that set the mail address of an account, and reset a forgotten password by a link that is sent there.

use base::accounts::api::{
    ChangePassword, Credentials, FindOwner, HandleName, Password, PasswordError,
    PasswordWrongError, ProfileError, ReadStanding, Secret, Standing, UserId,
};
use base::outcome::{PARTLY_DONE, partly_done};
use entity::builtin::prelude::*;

use crate::notifications::mail_address::{
    CheckMailRelay, ForwardResetLink, MailAddressError, MailRelayError, ReadMailAddress,
    RemoveMailAddress, ResetLinkError, ResetToken, SendResetLink, SetMailAddress, SpendResetLink,
    UseResetLink, index_of,
};
use crate::notifications::targets::TargetId;
use crate::notifications::types::DispatcherId;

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

/// Sets the mail address of the account, to which reset links are sent.
#[operation(errors(DeleteMailAddress::problems(), MailRelayError, MailAddressError))]
async fn put_mail_address(
    cx: &RequestContext,
    /// A mail address among the targets of notifications, confirmed with its code.
    target: TargetId,
    /// The password of the account.
    password: Password,
) -> Result<(), Problem> {
    let user = UserId(cx.account()?);
    cx.ask(&target, &CheckMailRelay {}).await?;
    password.prove(user, cx).await?;
    cx.call(&DispatcherId(user), &SetMailAddress { target }).await
}

/// Removes the mail address of the account.
#[operation(errors(PasswordWrongError, ProfileError))]
async fn delete_mail_address(
    cx: &RequestContext,
    /// The password of the account.
    password: Password,
) -> Result<(), Problem> {
    let user = UserId(cx.account()?);
    password.prove(user, cx).await?;
    cx.call(&DispatcherId(user), &RemoveMailAddress {}).await
}

/// Mails a link that sets a new password. The reply is the same whether or not there is such an account or address.
#[operation(errors(MailRelayError))]
async fn request_reset_link(
    cx: &RequestContext,
    /// The handle of the account, or its mail address.
    account: String,
) -> Result<(), Problem> {
    let account = account.trim();
    let (index, send) = (index_of(account), SendResetLink { seed: Secret(cx.secret().await?) });
    cx.ask(&index, &CheckMailRelay {}).await?;
    let owner = match account.trim_start_matches('@').parse::<HandleName>() {
        Ok(handle) => cx.try_ask(&handle, &FindOwner {}).await?.ok(),
        Err(_) => None,
    };
    // Each case takes one command, so the time of the reply reveals nothing either.
    Ok(match owner {
        Some(owner) => cx.try_call(&DispatcherId(owner.user), &send).await?,
        None => cx.try_call(&index, &ForwardResetLink { send }).await?,
    }?)
}

/// Replaces a forgotten password and ends all sessions and access keys. A second factor stays on.
///
/// A link is valid once, for an hour.
#[operation(errors(PasswordError, ResetLinkError, PARTLY_DONE))]
async fn redeem_reset_link(
    cx: &RequestContext,
    /// What follows the `#` in the link.
    token: ResetToken,
    /// The password that the account is to have: 8 to 128 characters.
    password: Password,
) -> Result<(), Problem> {
    password.check()?;
    let ResetToken { user, secret } = &token;
    let to = password.hash(cx).await?;
    if cx.try_ask(user, &ReadStanding {}).await? != Ok(Standing::Active) {
        return Err(ResetLinkError::Invalid.into());
    }
    let from = cx.try_ask(user, &Credentials {}).await?.or(Err(ResetLinkError::Invalid))?;
    let (dispatcher, used) = (DispatcherId(*user), UseResetLink { digest: secret.digest() });
    let mut change = ChangePassword { from, to };
    let spend = SpendResetLink { used: used.clone(), change: change.clone() };
    match cx.if_supported(cx.try_call(&dispatcher, &spend)).await? {
        Some(to) => change.to = to?,
        None => cx.call(&dispatcher, &used).await?,
    }
    // From release 5 on the dispatcher sends this too, but the next request may come sooner. The first of the two counts.
    if let Err(refusal) = cx.try_call(user, &change).await?
        && cx.try_ask(user, &Credentials {}).await? != Ok(change.to)
    {
        return Err(partly_done(refusal));
    }
    Ok(())
}
