//! Who sees what: posts, files, originals, previews of links, and the rule of each route.

mod files;
mod originals;
mod posts;
mod previews;
mod rules;
