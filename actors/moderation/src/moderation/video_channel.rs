//! Live channel of a video's progress. It is here because it asks the access rule for files.

use entity::channel::{Audience, View};
use entity::{Channel, ChannelType, Operating, Stop};
use files::videos::api::{Changes, ReadVideo, VideoId, VideoProgress, Videos};

use crate::moderation::api::file_audience;

/// The channel `video:VIDEO`.
#[derive(Debug)]
enum VideoChannel {}

/// The channel, which clients know as one of videos.
pub(super) fn video_channel() -> ChannelType {
    let mut channel = ChannelType::of::<VideoChannel>();
    channel.service = "videos";
    channel
}

impl Channel for VideoChannel {
    const NAME: &'static str = "video";
    const KEY: &'static str = "video";
    const ABOUT: &'static str = "How far a video is, each time that one of its tasks has ended.";
    const AUDIENCE: Audience = Audience::Authorized;
    const VIEW: View = View::Shared;
    type Kind = Videos;
    type Stream = Changes;
    type Shown = VideoProgress;

    fn show(items: &[VideoProgress], _: &mut Operating<'_>) -> Result<Vec<VideoProgress>, Stop> {
        Ok(items.to_vec())
    }

    fn authorizes(video: &VideoId, cx: &mut Operating<'_>) -> Result<bool, Stop> {
        // Clients subscribe right after the upload, before there is a video.
        let Ok(view) = cx.ask_many_recent([(*video, ReadVideo {})])?.remove(0) else {
            return Ok(true);
        };
        Ok(file_audience(view.owner, video.0, cx)?.is_ok())
    }
}
