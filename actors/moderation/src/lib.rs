//! Moderation: reports, moderators, take-downs, suspensions, invitations and approval.

pub mod moderation;

#[path = "../../src/services.rs"]
mod services;

pub use services::services;
