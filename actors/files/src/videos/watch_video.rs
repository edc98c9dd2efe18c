//! A video as viewers get it: with the address of its parts, and where the caller has stopped.

use std::time::Duration;

use base::accounts::api::UserId;
use entity::{Caller, Operating, Stop, Time, data};

use crate::media::api::{FileAudience, ViewerKey};
use crate::videos::address::{address, address_until, key_subject, signed_text};
use crate::videos::api::{
    Previews, ReadPosition, Rendition, Source, VideoId, VideoState, VideoView, WatcherId,
};

/// Shows a video to callers who may fetch its file.
#[data]
#[derive(Copy)]
pub struct WatchVideo {
    /// Which one.
    pub video: VideoId,
}

/// A video for those who watch it.
#[data]
pub struct WatchedVideo {
    /// Which one.
    pub video: VideoId,
    /// Whose it is.
    pub owner: UserId,
    /// How far it is.
    pub state: VideoState,
    /// Whether it can be watched.
    pub is_playable: bool,
    /// What failed or was left out, at most 200 bytes.
    pub reason: Option<String>,
    /// Tasks that are done.
    pub tasks_done: u32,
    /// All tasks that are known: the first one finds the others.
    pub tasks: u32,
    /// What is known of the file, once it was looked at.
    pub source: Option<Source>,
    /// The renditions that can be watched, the smallest first: at most 8.
    pub renditions: Vec<Rendition>,
    /// Pictures for the time line, once they are there.
    pub previews: Option<Previews>,
    /// How often it was watched: once per viewer and day.
    pub views: u64,
    /// When it was uploaded.
    pub created_at: Time,
    /// Where all its parts are, with a slash at the end, if it can be watched: `master.m3u8` and `manifest.mpd` for players,
    /// `poster.jpg`, `previews.jpg`. At most 200 bytes.
    pub address: Option<String>,
    /// Until when the address is valid.
    pub until: Option<Time>,
    /// Where the caller has stopped, in milliseconds from the beginning.
    pub position_ms: u64,
}

impl WatchedVideo {
    /// Adds position and address to a video that the caller may fetch.
    pub fn for_caller(
        view: VideoView,
        audience: FileAudience,
        cx: &mut Operating<'_>,
    ) -> Result<Self, Stop> {
        let video = view.video;
        let position_ms = match *cx.caller() {
            Caller::Account(account) => {
                cx.ask(&WatcherId(UserId(account)), &ReadPosition { video })??.position_ms
            }
            Caller::Anyone | Caller::Operator | Caller::Entity(_) | Caller::Itself => 0,
        };
        let mut watched = Self::of(view, position_ms);
        if watched.is_playable {
            let subject = key_subject(video);
            let (address, until) = if let Some(key) = ViewerKey::sign(&subject, audience, cx)? {
                (format!("{subject}{key}/"), key.until)
            } else {
                let until = address_until(cx.request()?.time());
                (address(video, until, &cx.sign(&signed_text(video, until))?), until)
            };
            watched.address = Some(address);
            watched.until = Some(Time::default() + Duration::from_secs(until));
        }
        Ok(watched)
    }

    fn of(view: VideoView, position_ms: u64) -> Self {
        let VideoView { video, owner, state, is_playable, reason, tasks_done, tasks, .. } = view;
        let VideoView { source, renditions, previews, views, created_at, .. } = view;
        Self {
            video,
            owner,
            state,
            is_playable,
            reason,
            tasks_done,
            tasks,
            source,
            renditions,
            previews,
            views,
            created_at,
            address: None,
            until: None,
            position_ms,
        }
    }
}
