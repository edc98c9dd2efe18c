//! Video streaming: manifests and segments, at `/video/{video}/{until}-{signature}/`.
//!
//! - `show`: the adapter: checks the signature, and serves manifests and parts through the edge cache
//! - `description`: the adapter in the `OpenAPI` document
//! - `path`: what there is under the address of a video
//! - `master`, `playlist`: HLS playlists (RFC 8216)
//! - `dash`: DASH manifest (ISO 23009-1)
//! - `previews`: pictures for the time line, as `WebVTT`
//! - `labels`: names and languages of tracks
//! - `figures`: lengths and bit rates of tracks

mod dash;
mod description;
mod figures;
mod labels;
mod master;
mod path;
mod playlist;
mod plugin;
mod previews;
#[cfg(test)]
mod samples;
mod show;

pub use plugin::plugin;
pub use show::Streaming;
