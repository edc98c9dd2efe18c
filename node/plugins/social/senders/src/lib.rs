//! Notification channels: deliver messages to push services, mail relays and SMS gateways.
//!
//! The entry point is [`senders`]. [`sink`] is a local provider for tests and benchmarks.

mod apns;
mod backoff;
mod dependencies;
mod fcm;
mod http;
mod login;
mod mail;
pub mod message;
pub mod plugin;
mod relay;
pub mod senders;
pub mod settings;
pub mod sink;
mod sms;
mod smtp;
mod web_push;

pub use dependencies::SenderDependencies;
pub use message::{SendFailure, SendReceipt, UserMessage};
pub use plugin::{Notifications, plugin};
pub use senders::Senders;
pub use settings::SenderSettings;
pub use social::notifications::api::{Address, Urgency};
