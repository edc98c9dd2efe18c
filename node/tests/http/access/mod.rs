//! Who sees what: posts, files, originals, previews of links, attachments after an upgrade, and the rule of each route.

mod audit;
mod files;
pub(crate) mod keys;
mod originals;
mod posts;
mod previews;
mod rules;
mod upgrade;
