//! Live channel of a video: how far it is.

use entity::channel::{Audience, View};
use entity::{Channel, Operating, Stop, data};

use crate::videos::api::{VideoState, Videos};
use crate::videos::video::Changes;

/// The channel `video:VIDEO`.
#[derive(Debug)]
pub enum VideoChannel {}

/// How far a video is.
#[data]
#[derive(Copy)]
pub struct VideoProgress {
    /// Whether something is still being made.
    pub state: VideoState,
    /// Whether it can be watched.
    pub is_playable: bool,
    /// Tasks that are done.
    pub tasks_done: u32,
    /// All tasks that are known.
    pub tasks: u32,
}

impl Channel for VideoChannel {
    const NAME: &'static str = "video";
    const KEY: &'static str = "video";
    const ABOUT: &'static str = "How far a video is, each time that one of its tasks has ended.";
    const AUDIENCE: Audience = Audience::Accounts;
    const VIEW: View = View::Shared;
    type Kind = Videos;
    type Stream = Changes;
    type Shown = VideoProgress;

    fn show(items: &[VideoProgress], _: &mut Operating<'_>) -> Result<Vec<VideoProgress>, Stop> {
        Ok(items.to_vec())
    }
}
