//! Access control: posts, files, previews of links, the keys of operators, and the rule of each route.

mod audit;
mod authentication;
mod entities;
mod files;
pub(crate) mod keys;
mod locked;
pub(crate) mod login;
mod old_keys;
mod originals;
mod origins;
mod own_users;
mod posts;
mod previews;
mod rules;
mod stores;
pub(crate) mod upgrade;
