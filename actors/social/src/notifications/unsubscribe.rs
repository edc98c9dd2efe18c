//! Unsubscribe operations: end the mails to an address, for readers without log-in (RFC 8058).

use std::fmt;
use std::str::FromStr;

use base::accounts::api::{Secret, UserId};
use base::text::{escape_html, read_hex, text, write_hex};
use entity::builtin::prelude::*;
use entity::id::ID_TEXT_CHARS;
use entity::reply::Content;

use crate::notifications::targets::{ReadMailTarget, TargetId};
use crate::notifications::types::{DispatcherId, StopMail, UnsubscribeError};

/// Where mails are unsubscribed from.
pub const PATH: &str = "/v2/notifications/unsubscribe/{token}";

/// Proves that its holder has got a mail: user, address, and a secret, as one text.
#[json]
#[serde(try_from = "String", into = "String")]
#[schemars(inline, extend("pattern" = "^[0-9a-z]{52}[0-9a-f]{64}$"))]
pub struct UnsubscribeToken {
    /// Who gets the mails.
    pub user: UserId,
    /// At which address.
    pub target: TargetId,
    /// What only the mails tell.
    pub secret: Secret,
}

/// The text is no token.
#[derive(Clone, Copy, Debug, Eq, PartialEq)]
pub struct NoUnsubscribeToken;

impl fmt::Display for NoUnsubscribeToken {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "expected the link of a mail, whole")
    }
}

impl std::error::Error for NoUnsubscribeToken {}

impl FromStr for UnsubscribeToken {
    type Err = NoUnsubscribeToken;

    fn from_str(text: &str) -> Result<Self, NoUnsubscribeToken> {
        let parts = text.split_at_checked(ID_TEXT_CHARS).and_then(|(user, rest)| {
            let (target, secret) = rest.split_at_checked(ID_TEXT_CHARS)?;
            Some((user.parse().ok()?, target.parse().ok()?, Secret(read_hex(secret)?)))
        });
        let (user, target, secret) = parts.ok_or(NoUnsubscribeToken)?;
        Ok(Self { user, target, secret })
    }
}

impl fmt::Display for UnsubscribeToken {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{}{}", self.user, self.target)?;
        write_hex(&self.secret.0, f)
    }
}

text!(UnsubscribeToken);

/// An address that gets no more mails.
#[json]
pub struct Unsubscribed {
    /// The address: at most 254 bytes.
    pub unsubscribed: String,
}

/// Ends the notifications to the mail address that a token is for. Mail programs call it with one click.
#[operation(errors(UnsubscribeError))]
async fn unsubscribe(
    cx: &RequestContext,
    /// The token, from the mail.
    token: UnsubscribeToken,
) -> Result<Unsubscribed, Problem> {
    let unsubscribed = token.address(cx).await?;
    let UnsubscribeToken { user, target, secret } = token.clone();
    cx.call(&DispatcherId(user), &StopMail { target, secret }).await?;
    Ok(Unsubscribed { unsubscribed })
}

/// Shows a page with a button that ends the notifications to a mail address. It changes nothing by itself: programs
/// that scan mails open every link.
#[operation(errors(UnsubscribeError))]
async fn ask_to_unsubscribe(
    cx: &RequestContext,
    /// The token, from the mail.
    token: UnsubscribeToken,
) -> Result<Content, Problem> {
    let address = escape_html(&token.address(cx).await?);
    let page = format!(
        "<!doctype html>\n<html lang=\"en\">\n<meta charset=\"utf-8\">\n\
             <meta name=\"viewport\" content=\"width=device-width\">\n\
             <meta name=\"referrer\" content=\"no-referrer\">\n<title>Unsubscribe</title>\n\
             <p>Send no more notifications to {address}?</p>\n\
             <form method=\"post\"><button>Unsubscribe</button></form>\n"
    );
    Ok(Content { bytes: page.into_bytes() })
}

impl UnsubscribeToken {
    /// The address that it is for.
    async fn address(&self, cx: &RequestContext) -> Result<String, Problem> {
        let (target, secret) = (self.target, self.secret.clone());
        Ok(cx.ask(&DispatcherId(self.user), &ReadMailTarget { target, secret }).await?.address)
    }
}
