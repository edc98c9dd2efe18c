//! Signed addresses of a video. Everything that players load lies under one address, so that playlists name their parts
//! relative to it.

use entity::Time;

use crate::videos::api::{ADDRESS_SECONDS, VideoId};

/// Addresses end at full hours, in seconds: within an hour everybody gets the same.
const ROUNDED_SECONDS: u64 = 60 * 60;

/// When an address ends that is made now, in seconds since 1970.
pub fn address_until(now: Time) -> u64 {
    let seconds = now.since(Time::default()).as_secs() + ADDRESS_SECONDS;
    seconds.next_multiple_of(ROUNDED_SECONDS)
}

/// The signed part of an address.
pub fn signed_text(video: VideoId, until: u64) -> String {
    format!("video {video} {until}")
}

/// The address under which all parts of a video are, with a slash at its end.
pub fn address(video: VideoId, until: u64, signature: &str) -> String {
    format!("/video/{video}/{until}-{signature}/")
}

/// The subject for which a video's viewer key is signed.
pub fn key_subject(video: VideoId) -> String {
    format!("/video/{video}/")
}
