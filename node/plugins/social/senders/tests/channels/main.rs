//! Notification channels against real counterparts: libraries of others that read what is sent, a mail server, and
//! push services on this machine that answer as their documentation says.

mod apns;
mod fcm;
mod mail;
mod rig;
mod settings;
mod sms;
mod web_push;
