//! Moderation: reports, moderators, take-downs, suspensions, invitations and approval.

pub mod moderation;

mod services;

pub use services::services;
