//! Unsubscribe operations: end the mails to an address, for readers without log-in (RFC 8058).

use std::fmt;
use std::str::FromStr;

use base::accounts::api::{Secret, UserId};
use base::text::{escape_html, read_hex, text, write_hex};
use entity::id::ID_TEXT_CHARS;
use entity::reply::Content;
use entity::{Operating, Operation, ProblemClass, Refusal, Stop, data};

use crate::notifications::api::{
    DispatcherId, ReadMailTarget, StopMail, TargetId, UnsubscribeError,
};

/// Where mails are unsubscribed from.
pub const PATH: &str = "/v2/notifications/unsubscribe/{token}";

/// Proves that its holder has got a mail: user, address, and a secret, as one text.
#[data]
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

/// Ends the notifications to the mail address that a token is for. Mail programs call it with one click.
#[data]
pub struct Unsubscribe {
    /// The token, from the mail.
    pub token: UnsubscribeToken,
}

/// An address that gets no more mails.
#[data]
pub struct Unsubscribed {
    /// The address: at most 254 bytes.
    pub unsubscribed: String,
}

/// Shows a page with a button that ends the notifications to a mail address. It changes nothing by itself: programs
/// that scan mails open every link.
#[data]
pub struct AskToUnsubscribe {
    /// The token, from the mail.
    pub token: UnsubscribeToken,
}

impl Operation for Unsubscribe {
    type Reply = Unsubscribed;

    fn problems() -> Vec<ProblemClass> {
        UnsubscribeError::PROBLEMS.to_vec()
    }

    fn run(&self, cx: &mut Operating<'_>) -> Result<Unsubscribed, Stop> {
        let unsubscribed = self.token.address(cx)?;
        let UnsubscribeToken { user, target, secret } = self.token.clone();
        cx.call(&DispatcherId(user), &StopMail { target, secret })??;
        Ok(Unsubscribed { unsubscribed })
    }
}

impl Operation for AskToUnsubscribe {
    type Reply = Content;

    fn problems() -> Vec<ProblemClass> {
        UnsubscribeError::PROBLEMS.to_vec()
    }

    fn run(&self, cx: &mut Operating<'_>) -> Result<Content, Stop> {
        let address = escape_html(&self.token.address(cx)?);
        let page = format!(
            "<!doctype html>\n<html lang=\"en\">\n<meta charset=\"utf-8\">\n\
             <meta name=\"viewport\" content=\"width=device-width\">\n\
             <meta name=\"referrer\" content=\"no-referrer\">\n<title>Unsubscribe</title>\n\
             <p>Send no more notifications to {address}?</p>\n\
             <form method=\"post\"><button>Unsubscribe</button></form>\n"
        );
        Ok(Content { bytes: page.into_bytes() })
    }
}

impl UnsubscribeToken {
    /// The address that it is for.
    fn address(&self, cx: &mut Operating<'_>) -> Result<String, Stop> {
        let (target, secret) = (self.target, self.secret.clone());
        Ok(cx.ask(&DispatcherId(self.user), &ReadMailTarget { target, secret })??.address)
    }
}
