//! Notification channels: deliver messages to push services, mail relays and SMS gateways.
//!
//! - [`senders`]: all channels behind one function
//! - [`message`]: messages to users
//! - [`settings`]: the section `[notifications]` of the configuration
//! - `web_push`: Web Push (RFC 8030, 8291, 8292)
//! - `apns`: Apple Push Notification service
//! - `fcm`: Firebase Cloud Messaging
//! - `mail`, `relay`, `smtp`, `login`: mail
//! - `sms`: SMS through a webhook
//! - `dependencies`: what the channels need from their node
//! - `http`: requests to services
//! - `backoff`: services that get nothing for a while
//! - [`sink`]: a service on this machine, for tests and benchmarks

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
pub use message::{Message, NotSent, Sent};
pub use plugin::{Notifications, plugin};
pub use senders::Senders;
pub use settings::Settings;
pub use social::notifications::api::{Address, Urgency};
