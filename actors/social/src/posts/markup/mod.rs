//! Markup of texts: links, mentions (`@ann`) and hashtags. Posts and chat messages have the same.
//!
//! The web app has these rules in `node/web/src/posts/markup.ts`. Both are tested with `cases.txt`.

pub mod links;
pub mod marks;
pub(super) mod tag_name;

pub use marks::{MENTIONS_MAX, TAGS_MAX, mentions, tags};
pub use tag_name::{NoTag, TAG_CHARS_MAX, TagName};
