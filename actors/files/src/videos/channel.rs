//! Items of the live channel of a video. Moderation declares the channel, together with the access rule.

use entity::data;

use crate::videos::api::VideoState;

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
