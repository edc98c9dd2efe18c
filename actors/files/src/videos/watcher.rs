//! Playback: a video as viewers get it, its signed address, and the watcher entity with each user's positions.

use std::time::Duration;

use base::accounts::api::UserId;
use base::closing::go_on;
use entity::registry::Rows;
use entity::{Answer, Caller, Context, Entity, Handle, Never, Operating, Stop, Table, Time, data};

use crate::media::api::{FileAudience, ViewerKey};
use crate::videos::api::{
    ADDRESS_SECONDS, ForgetPositions, NotePosition, POSITIONS_MAX, Previews, ReadPosition,
    Rendition, Source, VideoId, VideoState, VideoView, WatchPosition, WatcherId, Watchers,
};

/// Most positions forgotten by one command.
const PAGE: usize = 500;

/// A user as one who watches videos.
#[data]
#[derive(Default)]
pub struct Watcher {
    /// How many positions there are.
    positions: u32,
}

impl Entity for Watcher {
    type Kind = Watchers;
    type Tables = (Rows<Positions>, Rows<ByTime>);
}

/// The user's playback position in each video.
pub enum Positions {}

impl Table for Positions {
    const NAME: &'static str = "positions";
    const TAG: u8 = 1;
    type Key = VideoId;
    type Row = NotedPosition;
}

/// Watched videos, in the order in which they were watched last.
pub enum ByTime {}

impl Table for ByTime {
    const NAME: &'static str = "by_time";
    const TAG: u8 = 2;
    type Key = (Time, VideoId);
    type Row = ();
}

/// A position in a video.
#[data]
#[derive(Copy)]
pub struct NotedPosition {
    position_ms: u64,
    noted_at: Time,
}

type Cx<'a> = Context<'a, Watcher>;

impl Handle<NotePosition> for Watcher {
    fn handle(&mut self, note: NotePosition, cx: &mut Cx<'_>) -> Result<(), Never> {
        let NotePosition { video, position_ms } = note;
        if let Some(before) = cx.get::<Positions>(&video) {
            self.forget(video, before.noted_at, cx);
        }
        if position_ms == 0 {
            return Ok(());
        }
        if self.positions as usize >= POSITIONS_MAX {
            for ((noted_at, oldest), ()) in cx.scan_all::<ByTime>(1) {
                self.forget(oldest, noted_at, cx);
            }
        }

        let noted_at = cx.now();
        cx.put::<Positions>(&video, &NotedPosition { position_ms, noted_at });
        cx.put::<ByTime>(&(noted_at, video), &());
        self.positions += 1;
        Ok(())
    }
}

impl Handle<ForgetPositions> for Watcher {
    fn handle(&mut self, forget: ForgetPositions, cx: &mut Cx<'_>) -> Result<(), Never> {
        let positions = cx.scan_all::<ByTime>(PAGE);
        for ((noted_at, video), ()) in &positions {
            self.forget(*video, *noted_at, cx);
        }
        go_on(!positions.is_empty(), forget.is_last, |is_last| ForgetPositions { is_last }, cx);
        Ok(())
    }
}

impl Answer<ReadPosition> for Watcher {
    fn answer(&self, asked: ReadPosition, cx: &Cx<'_>) -> Result<WatchPosition, Never> {
        let position_ms = cx.get::<Positions>(&asked.video).map_or(0, |it| it.position_ms);
        Ok(WatchPosition { position_ms })
    }
}

impl Watcher {
    fn forget(&mut self, video: VideoId, noted_at: Time, cx: &mut Cx<'_>) {
        cx.remove::<Positions>(&video);
        cx.remove::<ByTime>(&(noted_at, video));
        self.positions -= 1;
    }
}

// A video as viewers get it: with the address of its parts, and where the caller has stopped.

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

// Signed addresses of a video. Everything that players load lies under one address, so that playlists name their parts
// relative to it.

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
