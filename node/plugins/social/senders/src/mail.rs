//! Mails with text and HTML, and one-click unsubscription (RFC 8058).

use std::sync::Arc;

use entity::Time;
use idna::domain_to_ascii;
use mail_builder::MessageBuilder;
use mail_builder::headers::content_type::ContentType;
use mail_builder::headers::raw::Raw;
use mail_builder::headers::url::URL;
use mail_builder::mime::MimePart;
use rustls::pki_types::CertificateDer;

use crate::backoff::ProviderBackoffs;
use crate::dependencies::SenderDependencies;
use crate::message::{SendFailure, SendReceipt, UserMessage, short_name};
use crate::relay::SmtpRelay;
use crate::settings::{SenderSettings, needed, refuse};
use config::SettingError;

const NAME: &str = "mail";

/// Longest local part of an address, in bytes. Source: RFC 5321, 4.5.3.1.1.
const USER_BYTES_MAX: usize = 64;

/// Sends mails through a relay.
#[derive(Debug)]
pub(crate) struct MailSender {
    relay: Arc<SmtpRelay>,
    from: SenderMailbox,
    holds: ProviderBackoffs,
    ports: SenderDependencies,
}

/// The sender of mails.
#[derive(Debug)]
struct SenderMailbox {
    name: String,
    address: String,
}

impl MailSender {
    /// Opens the channel if there is a relay.
    pub(crate) fn open(
        settings: &SenderSettings,
        ports: &SenderDependencies,
        roots: &[CertificateDer<'static>],
    ) -> Result<Option<Self>, SettingError> {
        if settings.mail_relay.is_empty() {
            return Ok(None);
        }
        needed("public_url", &settings.public_url)?;
        let from = SenderMailbox::read(needed("mail_from", &settings.mail_from)?);
        let expected = || refuse("mail_from", "expected Name <name@example.com>");
        let from = from.ok_or_else(expected)?;
        let relay = SmtpRelay::open(settings, &from.address, ports, roots)?;
        let holds = ProviderBackoffs::default();
        Ok(Some(Self { relay, from, holds, ports: ports.clone() }))
    }

    pub(crate) async fn send(
        &self,
        to: &str,
        message: &UserMessage,
        key: &str,
    ) -> Result<SendReceipt, SendFailure> {
        let to =
            address(to).ok_or_else(|| SendFailure::Gone("it is no mail address".to_owned()))?;
        self.holds.check(NAME)?;
        let content = self.from.write(&to, message, key, (self.ports.clock)());
        let relay = Arc::clone(&self.relay);
        // A separate task survives the caller's cancellation: a half-sent mail might be delivered twice.
        let sending = self.ports.context.spawn(async move { relay.deliver(&to, &content).await });
        let ended = |_| SendFailure::Unknown("the node ended meanwhile".to_owned());
        match sending.await.map_err(ended)? {
            Err(SendFailure::Misconfigured(why)) => Err(self.holds.pause(NAME, why)),
            outcome => outcome,
        }
    }
}

impl SenderMailbox {
    /// Reads `Name <address>`, or an address alone.
    fn read(text: &str) -> Option<Self> {
        let (name, rest) = text.rsplit_once('<').unwrap_or(("", text));
        // A line break in a name would end the header.
        let name = Some(name.trim()).filter(|it| !it.contains(char::is_control))?;
        let address = address(rest.strip_suffix('>').unwrap_or(rest).trim())?;
        Some(Self { name: unquoted(name), address })
    }

    fn domain(&self) -> &str {
        self.address.rsplit_once('@').expect("it is an address").1
    }

    /// Writes a mail from here (RFC 5322), with text and HTML (RFC 2046).
    fn write(&self, to: &str, message: &UserMessage, key: &str, now: Time) -> Vec<u8> {
        let name = short_name(key);
        let mut mail = MessageBuilder::new()
            .from((self.name.as_str(), self.address.as_str()))
            .to(to)
            .subject(message.title.replace(char::is_control, " "))
            .date(now.micros() / 1_000_000)
            .message_id(format!("{name}@{}", self.domain()))
            // No program is to answer: RFC 3834.
            .header("Auto-Submitted", Raw::new("auto-generated"));
        if let Some(link) = &message.unsubscribe {
            mail = mail.header("List-Unsubscribe", URL::new(link.as_str()));
            mail = mail.header("List-Unsubscribe-Post", Raw::new("List-Unsubscribe=One-Click"));
        }
        let text = format!("{}\n\n{}\n", message.body, message.link);
        // A carriage return alone ends a line for some relays.
        let part =
            |kind, text: &str| MimePart::new(kind, text.replace("\r\n", "\n").replace('\r', "\n"));
        let parts = vec![part("text/plain", &text), part("text/html", &message.html)];
        // Users do not know the key, so no text of theirs has the boundary. The library would draw one.
        let boundary = format!("={}", short_name(&format!("{key} boundary")));
        let kind = ContentType::new("multipart/alternative").attribute("boundary", boundary);
        mail.body(MimePart::new(kind, parts)).write_to_vec().expect("a vector takes any bytes")
    }
}

/// A name without the quotes around it and the backslashes within them, which are syntax (RFC 5322, 3.2.4).
fn unquoted(name: &str) -> String {
    let Some(quoted) = name.strip_prefix('"').and_then(|it| it.strip_suffix('"')) else {
        return name.to_owned();
    };
    let mut letters = quoted.chars();
    let unescaped =
        || letters.next().and_then(|it| if it == '\\' { letters.next() } else { Some(it) });
    std::iter::from_fn(unescaped).collect()
}

/// Reads an address on the internet, with its domain as relays know it; none if it is no such address.
fn address(text: &str) -> Option<String> {
    let (user, domain) = text.rsplit_once('@')?;
    let is_letter = |it: char| it.is_alphanumeric() || "!#$%&'*+-/=?^_`{|}~".contains(it);
    let is_part = |it: &str| !it.is_empty() && it.chars().all(is_letter);
    let domain = domain_to_ascii(domain).ok()?;
    let is_domain = |it: char| it.is_ascii_alphanumeric() || it == '-' || it == '.';
    let last = domain.rsplit_once('.')?.1;
    // `localhost`, and numbers: they lead to machines, not to people.
    let is_public = !last.is_empty() && !last.bytes().all(|it| it.is_ascii_digit());
    let is_user = user.len() <= USER_BYTES_MAX && user.split('.').all(is_part);
    (is_user && is_public && domain.chars().all(is_domain)).then(|| format!("{user}@{domain}"))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn addresses_are_checked_and_domains_encoded() {
        let cases = [
            ("ann@example.com", Some("ann@example.com")),
            ("ann.b+a@bücher.example", Some("ann.b+a@xn--bcher-kva.example")),
            ("ünn@example.com", Some("ünn@example.com")),
            ("ann@localhost", None),
            ("ann@[127.0.0.1]", None),
            ("ann@127.0.0.1", None),
            ("ann@example.", None),
            ("ann..b@example.com", None),
            ("ann", None),
            ("", None),
            ("@example.com", None),
            ("ann@example.com\r\nRCPT TO:<ben@example.com>", None),
            ("ann\r\n@example.com", None),
            ("\"ann ben\"@example.com", None),
            ("ann@example.com>", None),
        ];
        for (text, expected) in cases {
            assert_eq!(address(text).as_deref(), expected, "{text}");
        }
    }

    #[test]
    fn quotes_are_no_part_of_a_name() {
        let cases = [
            (r#""Example, Inc." <a@example.com>"#, "Example, Inc."),
            (r#""The \"<Best>\" \\" <a@example.com>"#, r#"The "<Best>" \"#),
            ("Example <a@example.com>", "Example"),
            ("a@example.com", ""),
        ];
        for (text, expected) in cases {
            assert_eq!(SenderMailbox::read(text).unwrap().name, expected, "{text}");
        }
    }
}
