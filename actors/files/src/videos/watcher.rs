//! Watcher entity: where one user has stopped in videos, for all devices.

use base::closing::go_on;
use entity::registry::Rows;
use entity::{Answer, Context, Entity, Handle, Never, Table, Time, data};

use crate::videos::api::{
    ForgetPositions, NotePosition, POSITIONS_MAX, ReadPosition, VideoId, WatchPosition, Watchers,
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
