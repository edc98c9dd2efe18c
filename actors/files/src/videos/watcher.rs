//! Playback: a video as viewers get it, its signed address, and the watcher entity with each user's positions.

use std::time::Duration;

use base::accounts::api::UserId;
use base::closing::go_on;
use entity::builtin::prelude::*;

use crate::media::api::{FileAudience, ViewerKey, address_until};
use crate::videos::plan::{Previews, Rendition, VideoId, VideoSource};
use crate::videos::video::{VideoState, VideoView};

/// Key of a user's watch positions. Colocated with the user's account.
#[data]
#[derive(Copy, Ord, PartialOrd)]
pub struct WatcherId(pub UserId);

entity::key! { WatcherId(UserId) }

/// Positions that are kept for a user. The oldest are forgotten.
pub const POSITIONS_MAX: usize = 1_000;

#[data]
#[derive(Copy)]
pub struct WatchPosition {
    /// In milliseconds from its beginning; 0 if it was not begun, or watched to its end.
    pub position_ms: u64,
}

/// Most positions forgotten by one command.
const PAGE: usize = 500;

/// The watch positions of a user.
#[data]
#[derive(Default)]
pub struct VideoWatcher {
    positions: u32,
}

tables! {
    /// The user's playback position in each video.
    1: pub Positions "positions": VideoId => SavedWatchPosition;
    /// Watched videos, in the order in which they were watched last.
    2: pub ByTime "by_time": (Time, VideoId) => ();
}

/// A position in a video.
#[data]
#[derive(Copy)]
pub struct SavedWatchPosition {
    position_ms: u64,
    noted_at: Time,
}

type Cx<'a> = Context<'a, VideoWatcher>;

#[actor("videos.watcher", key = WatcherId, tables(Positions, ByTime))]
impl VideoWatcher {
    /// Notes where a user is in a video. The latest counts.
    #[command(1, json)]
    #[derive(Copy)]
    fn note_position(
        &mut self,
        cx: &mut Context,
        /// In which video.
        video: VideoId,
        /// Where, in milliseconds from its beginning. At 0 the video is forgotten: it was watched to its end.
        position_ms: u64,
    ) {
        if let Some(before) = cx.get::<Positions>(&video) {
            self.forget(video, before.noted_at, cx);
        }
        if position_ms == 0 {
            return;
        }
        if self.positions as usize >= POSITIONS_MAX {
            for ((noted_at, oldest), ()) in cx.scan_all::<ByTime>(1) {
                self.forget(oldest, noted_at, cx);
            }
        }

        let noted_at = cx.now();
        cx.put::<Positions>(&video, &SavedWatchPosition { position_ms, noted_at });
        cx.put::<ByTime>(&(noted_at, video), &());
        self.positions += 1;
    }

    /// Forgets all positions, because the account was deleted.
    #[command(2, frees_space)]
    #[derive(Copy)]
    fn forget_positions(
        &mut self,
        cx: &mut Context,
        /// Whether this is the final pass, which catches requests that were under way during the first.
        is_last: bool,
    ) {
        let positions = cx.scan_all::<ByTime>(PAGE);
        for ((noted_at, video), ()) in &positions {
            self.forget(*video, *noted_at, cx);
        }
        go_on(!positions.is_empty(), is_last, |is_last| ForgetPositions { is_last }, cx);
    }

    /// Returns where the user has stopped.
    #[query(1)]
    #[derive(Copy)]
    fn read_position(&self, cx: &Context, video: VideoId) -> WatchPosition {
        let position_ms = cx.get::<Positions>(&video).map_or(0, |it| it.position_ms);
        WatchPosition { position_ms }
    }
}

impl VideoWatcher {
    fn forget(&mut self, video: VideoId, noted_at: Time, cx: &mut Cx<'_>) {
        cx.remove::<Positions>(&video);
        cx.remove::<ByTime>(&(noted_at, video));
        self.positions -= 1;
    }
}

/// Shows a video to callers who may fetch its file.
#[json]
#[derive(Copy)]
pub struct WatchVideo {
    /// Which one.
    pub video: VideoId,
}

/// A video for those who watch it.
#[json]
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
    pub source: Option<VideoSource>,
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
    pub async fn for_caller(
        view: VideoView,
        audience: FileAudience,
        cx: &RequestContext,
    ) -> Result<Self, Problem> {
        let video = view.video;
        let position_ms = match *cx.caller() {
            Caller::Account(account) => {
                cx.ask(&WatcherId(UserId(account)), &ReadPosition { video }).await?.position_ms
            }
            Caller::Anyone | Caller::Operator | Caller::Entity(_) | Caller::Itself => 0,
        };
        let mut watched = Self::of(view, position_ms);
        if watched.is_playable {
            let subject = key_subject(video);
            let (address, until) =
                if let Some(key) = ViewerKey::sign(&subject, audience, cx).await? {
                    (format!("{subject}{key}/"), key.until)
                } else {
                    let until = address_until(cx.request().await?.time());
                    (address(video, until, &cx.sign(&signed_text(video, until)).await?), until)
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

// Signed addresses of a video. Everything that players load lies under one address, so that playlists name their parts
// relative to it.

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
