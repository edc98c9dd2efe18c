//! Contents of messages: body and attributes with their checksums, and how the payload of a job holds them.
//!
//! The payload of a message without attributes is its body. Attributes stand before the body, between two control
//! characters that no body can have.

use std::borrow::Cow;
use std::collections::BTreeMap;

use base64::Engine as _;
use base64::prelude::BASE64_STANDARD;
use entity::Problem;
use entity::digest::hex;
use md5::{Digest, Md5};
use serde::{Deserialize, Serialize};

use crate::errors::{CONTENTS, MISSING_PARAMETER, PARAMETER};

/// Begins a payload with attributes: ASCII's start of heading.
const HEADING: char = '\u{1}';

/// Begins the body after them: ASCII's start of text.
const TEXT: char = '\u{2}';

/// Longest message, and longest batch, in bytes of bodies and attributes. Source: the quotas of SQS.
pub(crate) const MESSAGE_BYTES_MAX: usize = 1 << 20;

/// The only attribute that clients may set for the service.
pub(crate) const TRACE_HEADER: &str = "AWSTraceHeader";

/// Most attributes of a message. Source: the quotas of SQS.
const ATTRIBUTES_MAX: usize = 10;

/// Longest name of an attribute, in bytes. Source: the quotas of SQS.
const NAME_BYTES_MAX: usize = 256;

/// Reserved prefixes of attribute names, in any case.
const RESERVED: [&str; 2] = ["amazon.", "aws."];

/// Types of attributes. A type may have an addition of the sender behind a full stop.
const TYPES: [&str; 3] = ["String", "Number", "Binary"];

pub(crate) type SqsAttributes = BTreeMap<String, SqsAttribute>;

/// An attribute of a message.
#[derive(Clone, Debug, Deserialize, Eq, PartialEq, Serialize)]
#[serde(rename_all = "PascalCase", deny_unknown_fields)]
pub(crate) struct SqsAttribute {
    data_type: String,
    #[serde(default, skip_serializing_if = "Option::is_none")]
    string_value: Option<String>,
    /// In base 64.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    binary_value: Option<String>,
    /// Reserved in SQS. Some clients send it empty, and nothing else is read as this type.
    #[serde(default, rename = "StringListValues", skip_serializing)]
    _string_list: Option<[(); 0]>,
    /// Reserved in SQS, as the list of strings is.
    #[serde(default, rename = "BinaryListValues", skip_serializing)]
    _binary_list: Option<[(); 0]>,
}

impl SqsAttribute {
    pub(crate) fn text(&self) -> Option<String> {
        self.string_value.clone()
    }

    fn check_new(&self, name: &str) -> Result<(), Problem> {
        let lower = name.to_ascii_lowercase();
        if RESERVED.iter().any(|it| lower.starts_with(it)) || name.split('.').any(str::is_empty) {
            let detail = format!("The name {name} is reserved, or has a full stop out of place.");
            return Err(PARAMETER.because(detail));
        }
        let text = self.string_value.as_deref().unwrap_or_default();
        let is_number = || text.parse::<f64>().is_ok_and(f64::is_finite);
        if !text.chars().all(is_allowed) || (self.data_type.starts_with("Number") && !is_number()) {
            let detail = format!("The value of {name} is no {}.", self.data_type);
            return Err(PARAMETER.because(detail));
        }
        Ok(())
    }

    /// The value's type tag in the checksum, and its bytes; `None` if it has no value of its type.
    fn value(&self) -> Option<(u8, Cow<'_, [u8]>)> {
        let kind = self.data_type.split('.').next().filter(|it| TYPES.contains(it))?;
        let (tag, bytes): (u8, Cow<'_, [u8]>) = if kind == "Binary" {
            (2, BASE64_STANDARD.decode(self.binary_value.as_ref()?).ok()?.into())
        } else {
            (1, self.string_value.as_ref()?.as_bytes().into())
        };
        Some((tag, bytes)).filter(|it| !it.1.is_empty())
    }
}

/// The content of a message.
#[derive(Clone, Debug, Eq, PartialEq)]
pub(crate) struct SqsMessageContent<'a> {
    pub(crate) heading: SqsMessageHeader,
    pub(crate) body: &'a str,
}

/// Attributes of a message.
#[derive(Clone, Debug, Default, Deserialize, Eq, PartialEq, Serialize)]
#[serde(rename_all = "PascalCase", deny_unknown_fields)]
pub(crate) struct SqsMessageHeader {
    #[serde(default, rename = "MessageAttributes", skip_serializing_if = "BTreeMap::is_empty")]
    pub(crate) attributes: SqsAttributes,
    /// Message system attributes.
    #[serde(
        default,
        rename = "MessageSystemAttributes",
        skip_serializing_if = "BTreeMap::is_empty"
    )]
    pub(crate) system: SqsAttributes,
}

impl<'a> SqsMessageContent<'a> {
    /// Reads the payload of a job. One that no client of SQS has sent is a body.
    pub(crate) fn read(payload: &'a str) -> Self {
        let parts = payload.strip_prefix(HEADING).and_then(|it| it.split_once(TEXT));
        let read = parts.and_then(|(heading, body)| {
            let heading: SqsMessageHeader = serde_json::from_str(heading).ok()?;
            heading.check().ok()?;
            Some(Self { heading, body })
        });
        read.unwrap_or_else(|| Self { heading: SqsMessageHeader::default(), body: payload })
    }

    /// The payload of its job.
    pub(crate) fn payload(&self) -> String {
        if self.heading == SqsMessageHeader::default() {
            return self.body.to_owned();
        }
        let heading = serde_json::to_string(&self.heading).expect("plain data has a JSON form");
        format!("{HEADING}{heading}{TEXT}{}", self.body)
    }

    /// Size as SQS counts it, in bytes: the body, and the names, types and values of attributes.
    pub(crate) fn bytes(&self) -> usize {
        let bytes = |(name, it): (&String, &SqsAttribute)| {
            name.len() + it.data_type.len() + it.value().map_or(0, |it| it.1.len())
        };
        self.body.len() + self.heading.attributes.iter().map(bytes).sum::<usize>()
    }

    /// Checks everything but the length.
    pub(crate) fn check(&self) -> Result<(), Problem> {
        if self.body.is_empty() {
            return Err(MISSING_PARAMETER.because("The message has no MessageBody."));
        }
        if !self.body.chars().all(is_allowed) {
            let detail = "The message has characters that XML 1.0 does not allow; encode it, such as with base 64.";
            return Err(CONTENTS.because(detail));
        }
        if let Some(name) = self.heading.system.keys().find(|it| *it != TRACE_HEADER) {
            let detail = format!("{name:?} is no system attribute; there is only {TRACE_HEADER}.");
            return Err(PARAMETER.because(detail));
        }
        self.heading.check()?;
        // Only of new messages: stored ones are delivered as they are.
        self.heading.attributes.iter().try_for_each(|(name, it)| it.check_new(name))
    }
}

impl SqsMessageHeader {
    fn check(&self) -> Result<(), Problem> {
        if self.attributes.len() > ATTRIBUTES_MAX {
            let detail = format!("The message has more than {ATTRIBUTES_MAX} attributes.");
            return Err(PARAMETER.because(detail));
        }
        let is_character = |it: u8| it.is_ascii_alphanumeric() || matches!(it, b'-' | b'_' | b'.');
        for (name, attribute) in self.attributes.iter().chain(&self.system) {
            if !(1..=NAME_BYTES_MAX).contains(&name.len()) || !name.bytes().all(is_character) {
                let detail = format!("{name:?} is no name of a message attribute.");
                return Err(PARAMETER.because(detail));
            }
            if attribute.value().is_none() {
                let detail = format!(
                    "The message attribute {name} has no value of its type {:?}; types are String, Number and Binary.",
                    attribute.data_type
                );
                return Err(PARAMETER.because(detail));
            }
        }
        Ok(())
    }
}

/// Whether XML 1.0 has the character.
fn is_allowed(character: char) -> bool {
    matches!(character, '\t' | '\n' | '\r' | ' '..='\u{d7ff}' | '\u{e000}'..='\u{fffd}' | '\u{10000}'..)
}

/// The checksum of a body.
pub(crate) fn body_digest(body: &str) -> String {
    hex(&Md5::digest(body.as_bytes()))
}

/// The checksum of attributes; none if there are none.
pub(crate) fn digest(attributes: &SqsAttributes) -> Option<String> {
    let mut bytes = Vec::new();
    for (name, attribute) in attributes {
        let (tag, value) = attribute.value()?;
        add(name.as_bytes(), &mut bytes);
        add(attribute.data_type.as_bytes(), &mut bytes);
        bytes.push(tag);
        add(&value, &mut bytes);
    }
    (!attributes.is_empty()).then(|| hex(&Md5::digest(&bytes)))
}

fn add(part: &[u8], to: &mut Vec<u8>) {
    let length = u32::try_from(part.len()).expect("it was in a request");
    to.extend(length.to_be_bytes());
    to.extend(part);
}

#[cfg(test)]
mod tests {
    use super::*;

    fn attributes(json: &str) -> SqsAttributes {
        serde_json::from_str(json).unwrap()
    }

    #[test]
    fn checksums_are_those_of_clients() {
        assert_eq!(body_digest("hello"), "5d41402abc4b2a76b9719d911017c592");
        let cases = [
            ("{}", None),
            (
                r#"{"timestamp": {"DataType": "Number", "StringValue": "1493147359900"}}"#,
                Some("235c5c510d26fb653d073faed50ae77c"),
            ),
            (
                r#"{"k": {"DataType": "String", "StringValue": "x"}}"#,
                Some("a45daa70926828a2f0a1db3418e6feb4"),
            ),
        ];
        for (json, expected) in cases {
            assert_eq!(digest(&attributes(json)).as_deref(), expected, "{json}");
        }
    }

    #[test]
    fn payloads_hold_all_of_a_message() {
        let given = attributes(r#"{"b": {"DataType": "Binary.a", "BinaryValue": "AQI="}}"#);
        let heading = SqsMessageHeader { attributes: given, system: SqsAttributes::new() };
        let content = SqsMessageContent { heading, body: "a\nb" };
        assert_eq!(content.check(), Ok(()));
        assert_eq!(SqsMessageContent::read(&content.payload()), content);

        for payload in ["plain", "", "\u{1}{\u{2}a", "\u{1}a"] {
            let read = SqsMessageContent::read(payload);
            assert_eq!((&read.heading, read.body), (&SqsMessageHeader::default(), payload));
        }
        assert_eq!(SqsMessageContent::read("plain").payload(), "plain");
    }

    #[test]
    fn arbitrary_payloads_are_messages() {
        let heading = r#"{"MessageAttributes":{"a":{"DataType":"String","StringValue":"b"}}}"#;
        let seeds = ["a".to_owned(), format!("{HEADING}{heading}{TEXT}a")];
        fuzz::target("sqs-payload").seeds(seeds).run(|bytes| {
            let payload = String::from_utf8_lossy(bytes);
            let content = SqsMessageContent::read(&payload);
            assert!(payload.ends_with(content.body));
            assert_eq!(
                digest(&content.heading.attributes).is_none(),
                content.heading.attributes.is_empty()
            );
        });
    }

    #[test]
    fn contents_are_checked() {
        let check = |json: &str, body: &str| {
            let heading =
                SqsMessageHeader { attributes: attributes(json), system: SqsAttributes::new() };
            let checked = SqsMessageContent { heading, body }.check();
            checked.err().map(|it| it.class)
        };
        let cases = [
            ("{}", "a\tü\u{10ffff}", None),
            ("{}", "", Some(MISSING_PARAMETER)),
            ("{}", "a\u{1}", Some(CONTENTS)),
            ("{}", "\u{ffff}", Some(CONTENTS)),
            (r#"{"a": {"DataType": "String"}}"#, "a", Some(PARAMETER)),
            (r#"{"a": {"DataType": "Text", "StringValue": "a"}}"#, "a", Some(PARAMETER)),
            (r#"{"a": {"DataType": "Binary", "BinaryValue": "?"}}"#, "a", Some(PARAMETER)),
            (r#"{"a b": {"DataType": "String", "StringValue": "a"}}"#, "a", Some(PARAMETER)),
            (r#"{"a.": {"DataType": "String", "StringValue": "a"}}"#, "a", Some(PARAMETER)),
            (r#"{"AWS.a": {"DataType": "String", "StringValue": "a"}}"#, "a", Some(PARAMETER)),
            (r#"{"a": {"DataType": "String", "StringValue": "\u0000"}}"#, "a", Some(PARAMETER)),
            (r#"{"a": {"DataType": "Number", "StringValue": "nan"}}"#, "a", Some(PARAMETER)),
            (r#"{"a.b": {"DataType": "Number.a", "StringValue": "-1.5e3"}}"#, "a", None),
        ];
        for (json, body, expected) in cases {
            assert_eq!(check(json, body), expected, "{json} {body:?}");
        }
    }
}
