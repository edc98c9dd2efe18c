//! Moderation: the site, registration, reports and suspension.
//!
//! Covers: `feeds`, `notifications`, `posts`, `reactions`, `trends`.

mod evidence;
mod registration;
mod reports;
mod site;
mod suspension;
