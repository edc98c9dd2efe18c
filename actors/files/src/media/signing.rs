//! Signed addresses of pictures, and viewer keys.

use std::fmt;

use base::accounts::api::UserId;
use entity::builtin::prelude::*;

use crate::media::library::{FileAudience, LocateFile};
use crate::media::size::{AnySize, CustomSize, PictureShape, PictureSize, WIDTH_MAX, WIDTH_MIN};
use crate::media::types::{FileId, FindFileError, LibraryId};

/// The lifetime of a signed address, in seconds: a day, so that a paused player can resume.
const ADDRESS_SECONDS: u64 = 24 * 60 * 60;

/// Expiries are rounded up to full hours, so that all callers within an hour get the same address. In seconds.
const ROUNDED_SECONDS: u64 = 60 * 60;

/// The expiry of an address that is made now, in seconds since 1970.
pub fn address_until(now: Time) -> u64 {
    let seconds = now.since(Time::default()).as_secs() + ADDRESS_SECONDS;
    seconds.next_multiple_of(ROUNDED_SECONDS)
}

/// Signs the address of a picture in any size. The address needs no token. If the picture is not public, the address
/// names the caller, and works for a day while the caller may see the picture.
#[json]
#[derive(Copy)]
pub struct SignPicture {
    /// Whose picture it is.
    pub user: UserId,
    /// Which one.
    pub file: FileId,
    /// Its width in pixels: 16 to 2,560. A smaller picture is not enlarged.
    #[schemars(range(min = WIDTH_MIN, max = WIDTH_MAX))]
    pub width: u32,
    /// What is shown of it: all when not given.
    #[serde(default)]
    pub shape: PictureShape,
}

/// An address of a picture.
#[json]
pub struct PictureAddress {
    /// The path on every node, at most 200 characters.
    pub address: String,
}

refusals! {
    /// Why the address of a picture is not signed.
    pub SignPictureError {
        Width { width: u32 } => 422 "picture_width" "The picture would be {width} pixels wide; ask for {WIDTH_MIN} to {WIDTH_MAX}.",
    }
}

impl SignPicture {
    /// Signs the address for a caller who may fetch the picture.
    pub async fn sign(
        &self,
        audience: FileAudience,
        cx: &RequestContext,
    ) -> Result<PictureAddress, Problem> {
        let Self { user, file, width, shape } = *self;
        if !(WIDTH_MIN..=WIDTH_MAX).contains(&width) {
            return Err(SignPictureError::Width { width }.into());
        }
        let locate =
            LocateFile { file, size: AnySize::Named(PictureSize::Small), takes_webp: true };
        let located = cx.ask(&LibraryId(user), &locate).await?;
        let picture = located.picture.ok_or(FindFileError::NoPicture)?;

        let size = CustomSize { width, shape };
        let address = if let Some(size) = size.named(&picture) {
            format!("/media/{user}/{file}/{size}")
        } else {
            // The address itself is signed, so that no other spelling of it is valid.
            let address = format!("/media/{user}/{file}/{size}");
            format!("{address}-{}", cx.sign(&address).await?)
        };
        let query =
            ViewerKey::sign(&address, audience, cx).await?.map(|key| format!("?viewer={key}"));
        Ok(PictureAddress { address: address + query.as_deref().unwrap_or_default() })
    }
}

// Viewer keys: signed parts of addresses that name an account, for players and `<img>` tags that cannot send a token.
//
// A key grants nothing by itself. The access rule runs as its account on every request.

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
    pub async fn sign(
        subject: &str,
        audience: FileAudience,
        cx: &RequestContext,
    ) -> Result<Option<Self>, Problem> {
        let (FileAudience::Readers, &Caller::Account(account)) = (audience, cx.caller()) else {
            return Ok(None);
        };
        let (until, viewer) = (address_until(cx.request().await?.time()), UserId(account));
        let signature = cx.sign(&signed_text(subject, until, viewer)).await?;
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
