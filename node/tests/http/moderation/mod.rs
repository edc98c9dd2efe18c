//! Moderation: the site, registration, and reports.

mod evidence;
mod registration;
mod reports;
mod site;
