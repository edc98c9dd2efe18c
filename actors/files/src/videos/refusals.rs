//! Refusals of videos, each with its status, stable code and sentence.

use entity::refusals;

refusals! {
    /// Why there is nothing to say of a video.
    pub UnknownVideoError {
        Unknown => 404 "video_unknown" "There is no such video; it may have been deleted, or still be scanned.",
    }

    /// Why a video is not changed.
    pub ChangeVideoError {
        Unknown => 404 "video_unknown" "You have no such video; it may have been deleted, or still be scanned.",
        Rendition => 422 "video_rendition" "The video has no such rendition; they are counted from 0.",
        Locked => 409 "video_locked" "Only the operator can change the processing of this video now; you can still delete it.",
    }
}
