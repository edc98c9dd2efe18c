//! Notification channels: deliver messages to push services, mail relays and SMS gateways.
//!
//! - `part`: plugs the channels into a node
//! - [`senders`]: all channels behind one function
//! - [`mod@workers`]: workers of the notification queues
//! - [`message`]: messages to users
//! - [`outcome`]: what became of a message, and what to do about it
//! - [`settings`]: the section `[notifications]` of the configuration
//! - `web_push`, `encryption`, `vapid`: Web Push (RFC 8030, 8291, 8292)
//! - `apns`: Apple Push Notification service
//! - `fcm`: Firebase Cloud Messaging
//! - `mail`, `relay`, `smtp`, `login`, `replies`: mail
//! - `sms`: SMS through a webhook
//! - `endpoint`: URLs that users may send requests to
//! - `http`: requests to services
//! - `holds`: services that get nothing for a while
//! - `oauth`: access tokens
//! - [`sink`]: a service on this machine, for tests and benchmarks

mod apns;
mod encryption;
mod endpoint;
mod fcm;
mod holds;
mod http;
mod login;
mod mail;
pub mod message;
mod oauth;
pub mod outcome;
mod part;
mod plugin;
mod relay;
mod replies;
pub mod senders;
pub mod settings;
pub mod sink;
mod sms;
mod smtp;
mod vapid;
mod web_push;
pub mod workers;

pub use message::Message;
pub use outcome::{NotSent, Sent};
pub use part::Notifications;
pub use plugin::plugin;
pub use senders::{SenderDependencies, Senders};
pub use settings::Settings;
pub use social::notifications::api::{Address, Urgency};
