//! Moderation: the site, registration, and reports.

mod registration;
mod reports;
mod site;
