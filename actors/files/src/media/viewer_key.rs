//! Viewer keys: signed parts of addresses that name an account, for players and `<img>` tags that cannot send a token.
//!
//! A key grants nothing by itself. The access rule runs as its account on every request.

use std::fmt;

use base::accounts::api::UserId;
use entity::{Caller, Operating, Stop, Time};

use crate::media::api::FileAudience;
use crate::videos::api::address_until;

/// A viewer key. Its text is `{until}-{viewer}-{signature}`.
#[derive(Clone, Debug, Eq, PartialEq)]
pub struct ViewerKey {
    /// When it expires, in seconds since 1970.
    pub until: u64,
    /// The account that it was made for.
    pub viewer: UserId,
    signature: String,
}

impl ViewerKey {
    /// Makes the caller's key for the path `subject`. None if the file needs no account, or the caller has none.
    pub fn sign(
        subject: &str,
        audience: FileAudience,
        cx: &mut Operating<'_>,
    ) -> Result<Option<Self>, Stop> {
        let (FileAudience::Readers, &Caller::Account(account)) = (audience, cx.caller()) else {
            return Ok(None);
        };
        let (until, viewer) = (address_until(cx.request()?.time()), UserId(account));
        let signature = cx.sign(&signed_text(subject, until, viewer))?;
        Ok(Some(Self { until, viewer, signature }))
    }

    /// Reads a key. None unless it is signed for `subject`, and has not expired.
    pub fn verify(
        text: &str,
        subject: &str,
        now: Time,
        is_signed: impl Fn(&str, &str) -> bool,
    ) -> Option<Self> {
        let mut parts = text.splitn(3, '-');
        let (until, viewer) = (parts.next()?.parse().ok()?, UserId(parts.next()?.parse().ok()?));
        let signature = parts.next()?.to_owned();
        let is_valid = now.since(Time::default()).as_secs() < until
            && is_signed(&signed_text(subject, until, viewer), &signature);
        is_valid.then_some(Self { until, viewer, signature })
    }
}

impl fmt::Display for ViewerKey {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{}-{}-{}", self.until, self.viewer, self.signature)
    }
}

fn signed_text(subject: &str, until: u64, viewer: UserId) -> String {
    format!("viewer {viewer} {until} {subject}")
}
