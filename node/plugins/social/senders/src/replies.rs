//! Errors of a mail relay, and whether they concern one mailbox, one mail, or all mails.

use crate::outcome::NotSent;
use crate::smtp::SmtpError;

/// Enhanced codes of a mailbox that does not exist. Source: RFC 3463, 3.2; RFC 7505.
const NO_MAILBOX: [&str; 5] = ["5.1.1", "5.1.2", "5.1.3", "5.1.6", "5.1.10"];

/// Enhanced codes that concern all mails: the sender's address (RFC 3463), the login (RFC 4954), the daily quota of
/// Gmail, the login and the right to send of Microsoft 365.
const ALL_MAILS_CODES: [&str; 7] =
    ["5.1.7", "5.1.8", "5.7.8", "5.4.5", "5.7.57", "5.7.60", "5.7.64"];

/// How Postfix, Sendmail, Exim, Exchange and SES refuse sender, client or account, in lower case: their codes for that
/// are those of single mails. Each has a space, so no recipient's address, which replies quote, can contain it.
const ALL_MAILS_PHRASES: [&str; 10] = [
    "client host ",
    "helo command rejected",
    "relay access denied",
    "relay not permitted",
    "relaying denied",
    "sender address rejected",
    "sender verify failed",
    "sending paused",
    "sending suspended",
    "unable to relay",
];

/// The last step of the dialogue with the relay.
#[derive(Clone, Copy, Debug, Eq, PartialEq)]
pub(crate) enum SmtpStage {
    Connection,
    Sender,
    Recipient,
    Content,
}

/// What an error means for a mail of `sender`.
pub(crate) fn consequence(error: &SmtpError, stage: SmtpStage, sender: &str) -> NotSent {
    let why = error.to_string();
    let (code, text) = match error {
        SmtpError::Broken(_) => return NotSent::later(why),
        SmtpError::Unable(_) => return NotSent::Misconfigured(why),
        SmtpError::Refused { code, text } => (*code, text.to_lowercase()),
    };
    // It is the first word (RFC 2034, 4). Further on the same digits may be part of an IP address.
    let enhanced = text.split(' ').next().unwrap_or_default();
    let concerns_all = ALL_MAILS_CODES.contains(&enhanced)
        || ALL_MAILS_PHRASES.iter().any(|it| text.contains(it))
        // SES lists the addresses that are not verified; in its sandbox those may be recipients.
        || (text.contains("is not verified") && text.contains(&sender.to_lowercase()));
    match (code, stage) {
        // 503: the relay has lost the thread.
        (..=499 | 503, _) => NotSent::later(why),
        // 530: it wants a login or TLS.
        (530, _) | (_, SmtpStage::Connection | SmtpStage::Sender) => NotSent::Misconfigured(why),
        _ if concerns_all => NotSent::Misconfigured(why),
        (_, SmtpStage::Recipient) if NO_MAILBOX.contains(&enhanced) => NotSent::Gone(why),
        (_, SmtpStage::Recipient | SmtpStage::Content) => NotSent::Refused(why),
    }
}

#[cfg(test)]
mod tests {
    use super::SmtpStage::{Content, Recipient, Sender};
    use super::*;

    #[test]
    fn a_refusal_concerns_a_mailbox_a_mail_or_the_channel() {
        let unverified = "Message rejected: Email address is not verified. These failed:";
        let cases = [
            (Recipient, 550, "5.1.1 <ann@example.com>: no such user", "gone"),
            (Recipient, 556, "5.1.10 null MX", "gone"),
            (Recipient, 550, "5.1.12 something else", "refused"),
            (Recipient, 550, "5.7.1 <5.1.1@example.com>: blocked at 10.5.1.2", "refused"),
            (Content, 550, "5.1.1 in the content", "refused"),
            (Recipient, 554, "5.7.1 <unknown[10.5.1.12]>: Client host rejected", "misconfigured"),
            (Recipient, 554, "5.7.1 <ann@example.com>: Relay access denied", "misconfigured"),
            (Recipient, 550, "5.1.1 <us@example.com>: Sender address rejected", "misconfigured"),
            (Recipient, 530, "5.7.0 Authentication required", "misconfigured"),
            (Content, 550, "5.4.5 Over the limit for today", "misconfigured"),
            (Content, 554, &format!("{unverified} Us@example.com"), "misconfigured"),
            (Content, 554, &format!("{unverified} ann@example.com"), "refused"),
            (Sender, 550, "no", "misconfigured"),
            (Recipient, 454, "4.7.1 Relay access denied", "later"),
        ];
        for (stage, code, text, expected) in cases {
            let error = SmtpError::Refused { code, text: text.to_owned() };
            assert_eq!(consequence(&error, stage, "us@example.com").name(), expected, "{text}");
        }
    }
}
