//! `OpenAPI` description of the paths that players load.

use entity::Method;
use gateway::openapi::Description;
use gateway::outline::Outline;
use gateway::problem::RANGE_NOT_SATISFIABLE;

use crate::streaming::show::{ADDRESS_INVALID, NOT_PLAYABLE, SHOW};

/// Adds it to the document.
pub(crate) fn describe(description: &mut Description) {
    let text = "Loads a manifest or a part of a video, as HLS or DASH.\n\n\
        `GET /v2/videos/{video}` answers with the address. `Range` and `If-None-Match` work.";
    Outline::new(SHOW.name, "videos", text)
        .required("path", "video", "Its id.")
        .required("path", "key", "The signature in its address.")
        .required("path", "part", "`master.m3u8`, `manifest.mpd`, or a path that these name.")
        .reply(200, "All of it.", &["*/*"])
        .reply(206, "A range of it.", &["*/*"])
        .reply(304, "It is as the client has it.", &[])
        .problems(Method::Get, &[ADDRESS_INVALID, NOT_PLAYABLE, RANGE_NOT_SATISFIABLE])
        .add(description, "get", SHOW.path);
}
