//! Replies other than JSON: redirects and files.

/// The response of a route.
#[derive(Clone, Debug)]
pub enum Reply {
    /// Serialized JSON. `null` means an empty response. It is no `RawValue`, because making one parses the text again.
    Json(String),
    /// An HTTP redirect.
    Redirect(Redirect),
    /// Bytes, whole or in ranges.
    Content(Content),
    /// Serialized JSON that tells the status of work which has not ended: 202 in HTTP.
    Accepted(String),
}

impl Reply {
    /// A value as JSON.
    pub fn json<R: serde::Serialize>(reply: &R) -> Self {
        Self::Json(serde_json::to_string(reply).expect("a reply is plain data"))
    }

    /// The reply as JSON; bytes have none.
    pub fn into_json(self) -> Option<String> {
        match self {
            Self::Json(reply) | Self::Accepted(reply) => Some(reply),
            Self::Redirect(to) => Some(serde_json::to_string(&to).expect("it is plain data")),
            Self::Content(_) => None,
        }
    }
}

/// The format of a route's response, for the API's description.
#[derive(Clone, Copy, Debug, Eq, PartialEq)]
pub enum ReplyForm {
    /// JSON, as the route's schema describes it.
    Json,
    /// An HTTP redirect.
    Redirect,
    /// Bytes of this media type.
    Content(&'static str),
}

/// Sends the client to another address.
#[crate::data(json)]
pub struct Redirect {
    /// For how long it holds.
    pub status: RedirectStatus,
    /// Where to: an absolute URL of visible ASCII characters.
    pub location: String,
}

/// For how long a redirect holds, as HTTP has it.
#[crate::data(json)]
#[derive(Copy, Default)]
#[serde(try_from = "u16", into = "u16")]
#[schemars(extend("type" = "integer", "enum" = [301, 302, 307, 308]), with = "u16")]
pub enum RedirectStatus {
    /// 301: for good. Clients may ask again with `GET`.
    MovedPermanently,
    /// 302: for now. Clients may ask again with `GET`.
    #[default]
    Found,
    /// 307: for now, with the same method.
    TemporaryRedirect,
    /// 308: for good, with the same method.
    PermanentRedirect,
}

/// Bytes of the type that the route declares.
#[crate::data(json)]
pub struct Content {
    /// All of them, at most [`REPLY_BYTES_MAX`](crate::limits::REPLY_BYTES_MAX).
    pub bytes: Vec<u8>,
}

/// The number is not the status of a redirect.
#[derive(Clone, Copy, Debug, Eq, PartialEq)]
pub struct NoRedirect;

impl std::fmt::Display for NoRedirect {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        f.write_str("expected 301, 302, 307 or 308")
    }
}

impl RedirectStatus {
    /// Whether clients may cache the redirect.
    pub fn is_permanent(self) -> bool {
        matches!(self, Self::MovedPermanently | Self::PermanentRedirect)
    }
}

impl TryFrom<u16> for RedirectStatus {
    type Error = NoRedirect;

    fn try_from(status: u16) -> Result<Self, NoRedirect> {
        Ok(match status {
            301 => Self::MovedPermanently,
            302 => Self::Found,
            307 => Self::TemporaryRedirect,
            308 => Self::PermanentRedirect,
            _ => return Err(NoRedirect),
        })
    }
}

impl From<RedirectStatus> for u16 {
    fn from(status: RedirectStatus) -> Self {
        match status {
            RedirectStatus::MovedPermanently => 301,
            RedirectStatus::Found => 302,
            RedirectStatus::TemporaryRedirect => 307,
            RedirectStatus::PermanentRedirect => 308,
        }
    }
}
