//! The mail address of an account, and the links that are sent there to reset a forgotten password.
//!
//! It is one of the confirmed addresses for notifications, chosen with the password: a stolen token can add an address,
//! and must not get a reset link by that. It stays when notifications to it are ended.

use std::fmt;
use std::str::FromStr;

use base::accounts::api::{
    ChangePassword, Credentials, FindOwner, HandleName, Password, PasswordError, PasswordHash,
    PasswordWrongError, ProfileError, RESET_TTL, ReadStanding, Standing, TokenDigest, TokenSecret,
    UserId,
};
use base::outcome::{PARTLY_DONE, partly_done};
use base::text::{read_hex, text, write_hex};
use entity::builtin::prelude::*;
use entity::digest::sha256;
use entity::id::ID_TEXT_CHARS;

use crate::notifications::address::{
    Address, MailAddress, MailAddresses, ResetLink, TargetId, Targets,
};
use crate::notifications::dispatcher::{
    Cx, Delivery, DeliveryLane, NotificationDispatcher, preferences,
};
use crate::notifications::inbox::NotificationRow;
use crate::notifications::types::{
    DeliveryId, DispatcherId, Notice, NotificationSummary, PASSWORD_RESET, Urgency,
};

/// The page of the app that a reset link opens. The token follows as the fragment, which browsers do not send.
const RESET_PAGE: &str = "/reset-password";

/// Most valid reset links of an account. No more are sent then: a stranger can neither flood the mailbox nor void the
/// links in it.
const RESET_LINKS_MAX: usize = 3;

/// Most accounts that are found by one address: those that chose it last.
const ACCOUNTS_MAX: usize = 5;

/// Whether reset links are sent: 1 or 0. A node without a mail relay has 0, whatever is set.
#[derive(Debug)]
pub enum ResetByMail {}

impl Setting for ResetByMail {
    const NAME: &'static str = "notifications.reset_by_mail";
    const DEFAULT: u64 = 1;
    const MIN: u64 = 0;
    const MAX: u64 = 1;
}

refusals! {
    /// Why no mail is sent.
    pub MailRelayError {
        Missing => 409 "mail_not_configured" "This site has no mail server for reset links; ask its operator for a reset code.",
    }

    /// Why an address does not become that of the account.
    pub MailAddressError {
        Unconfirmed => 409 "mail_address_unconfirmed" "The target is no confirmed mail address; add it, and confirm it with its code.",
    }

    /// Why a reset link sets no password.
    pub ResetLinkError {
        Invalid => 401 "reset_link_invalid" "The link was used or has expired; ask for a new one.",
    }
}

/// The mail address of an account.
#[data(json)]
pub struct MailAddressView {
    /// Where reset links are sent, if the account has an address: at most 254 bytes.
    pub address: Option<String>,
    /// Whether the site sends reset links.
    pub is_mail_configured: bool,
}

/// The token of a reset link: the account, then a secret in hexadecimal. Only a digest of the secret is kept.
#[json]
#[serde(try_from = "String", into = "String")]
#[schemars(inline, extend("pattern" = "^[0-7][0-9a-hjkmnp-tv-z]{25}[0-9a-f]{64}$"))]
pub struct ResetToken {
    user: UserId,
    secret: TokenSecret,
}

/// The accounts that have one mail address.
#[data]
#[derive(Default)]
pub struct MailIndex {
    /// The latest first.
    users: Vec<UserId>,
}

#[handlers(mail_address)]
impl NotificationDispatcher {
    /// Makes a confirmed mail target the address of the account. Links to the address before are void.
    #[command(20)]
    fn set_mail_address(
        &mut self,
        cx: &mut Context,
        target: TargetId,
    ) -> Result<(), MailAddressError> {
        let target = cx.get::<Targets>(&target).filter(|it| it.is_confirmed);
        let Some(Address::Mail { address }) = target.map(|it| it.address) else {
            return Err(MailAddressError::Unconfirmed);
        };

        remove_mail_address(cx);
        cx.send(&index_of(&address), &IndexAccount { user: cx.key().0 });
        cx.put::<MailAddresses>(&(), &MailAddress { address, links: Vec::new() });
        Ok(())
    }

    /// Removes the address of the account with its reset links. A repeat changes nothing.
    #[command(21, frees_space)]
    fn remove_mail_address(&mut self, cx: &mut Context) {
        remove_mail_address(cx);
    }

    /// Asks for the mail address of the account.
    #[query(10, json)]
    fn read_mail_address(&self, cx: &Context) -> MailAddressView {
        let address = cx.get::<MailAddresses>(&()).map(|it| it.address);
        MailAddressView { address, is_mail_configured: cx.setting::<ResetByMail>() == 1 }
    }

    /// Mails a reset link, unless the account has no address or has 3 valid links.
    #[command(22, frees_space)]
    fn send_reset_link(
        &mut self,
        cx: &mut Context,
        /// The seed of the link's secret.
        seed: TokenSecret,
    ) {
        let row = with_valid_links(cx).filter(|it| it.links.len() < RESET_LINKS_MAX);
        let Some(mut row) = row else { return };

        // The seed may have come in a stored message, so the secret depends on the sealing key too.
        let keyed = cx.seal("reset link", seed.0.to_vec());
        // Accounts with one address get the same seed, and so may a later request with the same `Idempotency-Key`.
        let secret = TokenSecret(sha256(&[&keyed[..], &cx.id().0.to_be_bytes()].concat()));
        let expires_at = cx.now() + RESET_TTL;
        row.links.push(ResetLink { digest: secret.digest(), expires_at });
        cx.put::<MailAddresses>(&(), &row);

        let token = ResetToken { user: cx.key().0, secret };
        let delivery = reset_mail(Address::Mail { address: row.address }, &token, expires_at, cx);
        self.enqueue(&delivery, DeliveryLane::Mail, cx);
    }

    /// Makes all reset links void, if this is one of them.
    #[command(23, frees_space)]
    fn use_reset_link(
        &mut self,
        cx: &mut Context,
        /// The digest of the link's secret.
        digest: TokenDigest,
    ) -> Result<(), ResetLinkError> {
        let links = with_valid_links(cx).map_or_default(|it| it.links);
        if !links.iter().any(|it| it.digest.is(&digest)) {
            return Err(ResetLinkError::Invalid);
        }
        void_links(cx);
        Ok(())
    }

    /// As [`UseResetLink`], and has the account change its password. Returns the new hash, because a repeat of a request hashes
    /// with another salt.
    #[command(26, frees_space)]
    #[data(release = 5)]
    fn spend_reset_link(
        &mut self,
        cx: &mut Context,
        used: UseResetLink,
        change: ChangePassword,
    ) -> Result<PasswordHash, ResetLinkError> {
        self.use_reset_link(cx, used.digest)?;
        // A refusal means that the password has changed already, which is no reason for a dead letter.
        cx.send_or(&cx.key().0, &change, &VoidResetLinks {});
        Ok(change.to)
    }

    /// Makes all reset links void, because the password or the standing has changed.
    #[command(24)]
    fn void_reset_links(&mut self, cx: &mut Context) {
        void_links(cx);
    }
}

#[actor("notifications.mail_index", key = TargetId)]
impl MailIndex {
    /// Notes that an account has the address.
    #[command(1)]
    fn index_account(&mut self, _: &mut Context, user: UserId) {
        self.users.insert(0, user);
        self.users.truncate(ACCOUNTS_MAX);
    }

    /// Notes that an account no longer has the address.
    #[command(2, frees_space)]
    fn unindex_account(&mut self, _: &mut Context, user: UserId) {
        self.users.retain(|it| *it != user);
    }

    /// Sends [`SendResetLink`] to each account with the address.
    #[command(3, frees_space)]
    fn forward_reset_link(&mut self, cx: &mut Context, send: SendResetLink) {
        for user in &self.users {
            cx.send(&DispatcherId(*user), &send);
        }
    }

    /// Checks whether the site can send mails.
    #[query(1)]
    fn check_mail_relay(&self, cx: &Context) -> Result<(), MailRelayError> {
        (cx.setting::<ResetByMail>() == 1).then_some(()).ok_or(MailRelayError::Missing)
    }
}

/// The key of an address in the index. Users do not remember which letters they wrote as capitals.
fn index_of(address: &str) -> TargetId {
    Address::Mail { address: address.to_ascii_lowercase() }.target()
}

/// Removes the address of the account, if it has one.
pub(super) fn remove_mail_address(cx: &mut Cx<'_>) {
    if let Some(row) = cx.get::<MailAddresses>(&()) {
        cx.remove::<MailAddresses>(&());
        cx.send(&index_of(&row.address), &UnindexAccount { user: cx.key().0 });
    }
}

fn with_valid_links(cx: &Cx<'_>) -> Option<MailAddress> {
    let mut row = cx.get::<MailAddresses>(&())?;
    row.links.retain(|it| cx.now() < it.expires_at);
    Some(row)
}

fn void_links(cx: &mut Cx<'_>) {
    if let Some(row) = cx.get::<MailAddresses>(&()).filter(|it| !it.links.is_empty()) {
        cx.put::<MailAddresses>(&(), &MailAddress { links: Vec::new(), ..row });
    }
}

fn reset_mail(address: Address, token: &ResetToken, expires_at: Time, cx: &mut Cx<'_>) -> Delivery {
    let line =
        NotificationRow::new(Notice::new(PASSWORD_RESET, PASSWORD_RESET), 0, cx.now()).line();
    // As the actor, the account has its handle in the mail: one mailbox may serve several accounts.
    let line = NotificationSummary {
        actors: vec![token.user],
        link: Some(format!("{RESET_PAGE}#{token}")),
        ..line
    };
    Delivery {
        delivery: DeliveryId(cx.id()),
        user: token.user,
        target: address.target(),
        address,
        collapse: line.notification.to_string(),
        lines: vec![line],
        more: 0,
        language: preferences(cx).language,
        urgency: Urgency::Urgent,
        expires_at,
        unsubscribe: None,
    }
}

impl fmt::Display for ResetToken {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{}", self.user)?;
        write_hex(&self.secret.0, f)
    }
}

impl FromStr for ResetToken {
    type Err = &'static str;

    fn from_str(text: &str) -> Result<Self, Self::Err> {
        let token = text.split_at_checked(ID_TEXT_CHARS).and_then(|(user, secret)| {
            Some(Self { user: user.parse().ok()?, secret: TokenSecret(read_hex(secret)?) })
        });
        token.ok_or("expected the token of a reset link: all that follows the # in it")
    }
}

text!(ResetToken);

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
    let (index, send) =
        (index_of(account), SendResetLink { seed: TokenSecret(cx.secret().await?) });
    cx.ask(&index, &CheckMailRelay {}).await?;
    let owner = match account.trim_start_matches('@').parse::<HandleName>() {
        Ok(handle) => cx.try_ask(&handle, &FindOwner {}).await?.ok(),
        Err(_) => None,
    };
    // Each case takes one command, so the time of the reply reveals nothing either.
    match owner {
        Some(owner) => cx.call(&DispatcherId(owner.user), &send).await,
        None => cx.call(&index, &ForwardResetLink { send }).await,
    }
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
    match cx.if_supported(cx.call(&dispatcher, &spend)).await? {
        Some(to) => change.to = to,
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
