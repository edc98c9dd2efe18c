//! All channels behind one function.

use std::sync::Arc;

use prometheus::{IntCounterVec, Opts};
use social::notifications::api::{Address, Channel};

use crate::apns::Apns;
use crate::dependencies::SenderDependencies;
use crate::fcm::Fcm;
use crate::mail::MailSender;
use crate::message::{SendFailure, SendReceipt, UserMessage};
use crate::settings::{SenderSettings, read_public_url, read_roots};
use crate::sms::Sms;
use crate::web_push::WebPush;
use config::SettingError;

pub(crate) const CHANNELS: [Channel; 5] =
    [Channel::WebPush, Channel::Apns, Channel::Fcm, Channel::Mail, Channel::Sms];

/// Sends messages over all channels that have settings. Clones share state.
#[derive(Clone, Debug)]
pub struct Senders(Arc<ConfiguredChannels>);

#[derive(Debug)]
struct ConfiguredChannels {
    public_url: String,
    web_push: WebPush,
    apns: Option<Apns>,
    fcm: Option<Fcm>,
    mail: Option<MailSender>,
    sms: Option<Sms>,
    mail_connections: u32,
    attempts: IntCounterVec,
}

impl Senders {
    /// Opens the channels. The key of Web Push is derived from a secret that all nodes of the cluster share. A channel
    /// without settings is off; one with unusable settings is an error.
    pub fn open(
        settings: &SenderSettings,
        secret: &[u8],
        ports: &SenderDependencies,
    ) -> Result<Self, SettingError> {
        let roots = read_roots(&settings.root_cert_file)?;
        let channels = ConfiguredChannels {
            public_url: read_public_url(&settings.public_url)?,
            web_push: WebPush::open(settings, secret, ports, &roots)?,
            apns: Apns::open(settings, ports, &roots)?,
            fcm: Fcm::open(settings, ports, &roots)?,
            mail: MailSender::open(settings, ports, &roots)?,
            sms: Sms::open(settings, ports, &roots)?,
            mail_connections: settings.mail_connections_max.max(1),
            attempts: attempts(),
        };
        let senders = Self(Arc::new(channels));
        let off: Vec<_> = CHANNELS.into_iter().filter(|it| !senders.is_on(*it)).collect();
        if !off.is_empty() {
            tracing::info!(channels = ?off, "notification channels without settings are off");
        }
        Ok(senders)
    }

    /// The public key of Web Push, which browsers want for a subscription: base64url.
    pub fn web_push_key(&self) -> &str {
        self.0.web_push.key()
    }

    /// Public URL of the site; empty if it is not known.
    pub fn public_url(&self) -> &str {
        &self.0.public_url
    }

    /// The counter of attempts, by channel and result.
    pub fn attempts(&self) -> IntCounterVec {
        self.0.attempts.clone()
    }

    /// Most mails that are sent at once.
    pub(crate) fn mail_connections(&self) -> u32 {
        self.0.mail_connections
    }

    /// Whether a channel has settings.
    pub fn is_on(&self, channel: Channel) -> bool {
        let ConfiguredChannels { apns, fcm, mail, sms, .. } = &*self.0;
        match channel {
            Channel::WebPush => true,
            Channel::Apns => apns.is_some(),
            Channel::Fcm => fcm.is_some(),
            Channel::Mail => mail.is_some(),
            Channel::Sms => sms.is_some(),
        }
    }

    /// Sends a message. `key` is the same in all attempts, so that providers can drop duplicates.
    pub async fn send(
        &self,
        to: &Address,
        message: &UserMessage,
        key: &str,
    ) -> Result<SendReceipt, SendFailure> {
        let sent = self.attempt(to, message, key).await;
        let channel = name(to.channel());
        let result = sent.as_ref().map_or_else(SendFailure::name, |SendReceipt| "sent");
        self.0.attempts.with_label_values(&[channel, result]).inc();
        match &sent {
            Ok(SendReceipt) | Err(SendFailure::Held(_)) => {}
            Err(why @ SendFailure::Gone(_)) => {
                tracing::info!(channel, result, job = key, %why, "notification not sent");
            }
            Err(why) => tracing::warn!(channel, result, job = key, %why, "notification not sent"),
        }
        sent
    }

    async fn attempt(
        &self,
        to: &Address,
        message: &UserMessage,
        key: &str,
    ) -> Result<SendReceipt, SendFailure> {
        let ConfiguredChannels { web_push, apns, fcm, mail, sms, .. } = &*self.0;
        match to {
            Address::WebPush { endpoint, p256dh, auth } => {
                web_push.send(endpoint, p256dh, auth, message).await
            }
            Address::Apns { token, topic } => {
                on(apns.as_ref(), "apns")?.send(token, topic, message, key).await
            }
            Address::Fcm { token } => on(fcm.as_ref(), "fcm")?.send(token, message).await,
            Address::Mail { address } => {
                on(mail.as_ref(), "mail")?.send(address, message, key).await
            }
            Address::Phone { number } => on(sms.as_ref(), "sms")?.send(number, message, key).await,
        }
    }
}

fn attempts() -> IntCounterVec {
    let help = "Attempts to send a notification, by channel and result.";
    let options = Opts::new("roost_notification_attempts_total", help);
    let attempts = IntCounterVec::new(options, &["channel", "result"]).expect("sound names");
    // Alerts on an increase miss the first one of a series that was not there before.
    for channel in CHANNELS {
        for result in ["sent", "gone", "later", "held", "refused", "misconfigured", "unknown"] {
            attempts.with_label_values(&[name(channel), result]).reset();
        }
    }
    attempts
}

fn name(channel: Channel) -> &'static str {
    match channel {
        Channel::WebPush => "web_push",
        Channel::Apns => "apns",
        Channel::Fcm => "fcm",
        Channel::Mail => "mail",
        Channel::Sms => "sms",
    }
}

fn on<'a, T>(channel: Option<&'a T>, name: &str) -> Result<&'a T, SendFailure> {
    let off = || SendFailure::Refused(format!("the channel {name} has no settings"));
    channel.ok_or_else(off)
}
