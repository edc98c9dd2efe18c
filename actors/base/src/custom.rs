//! Custom fields: a JSON object that an application stores with a post, message, conversation or account.
//!
//! Deserialization checks all limits, so a route refuses a bad object as `invalid_input` before any handler sees it.

use std::collections::BTreeMap;
use std::str::FromStr;

use entity::data;
use entity::export::schemars::{Schema, SchemaGenerator, json_schema};
use entity::export::serde::de::Error;
use entity::export::serde::{Deserialize, Deserializer, Serialize, Serializer};
use serde_json::Number;
use serde_json::value::RawValue;

/// Largest object, in bytes of UTF-8 without whitespace.
pub const CUSTOM_BYTES_MAX: usize = 8 * 1024;

/// Most levels of objects and arrays, the object itself included. It leaves room for the request or event around it.
pub const CUSTOM_DEPTH_MAX: usize = 16;

/// Largest magnitude of a number, 2^53 - 1. JavaScript clients would round larger integers.
const NUMBER_MAX: f64 = 9_007_199_254_740_991.0;

/// The JSON library gives keys with this prefix a meaning of their own when it parses an answer again.
const RESERVED_PREFIX: &str = "$serde_json::";

/// Marker key of an object whose value is verbatim JSON text. A parsed request has lost the order of its keys and the
/// spelling of its numbers, so the gateway passes `custom` on in this form.
pub const VERBATIM_KEY: &str = "$serde_json::verbatim";

/// The application's own fields: a JSON object of at most 8 KiB and 16 levels, with numbers below 2^53 in magnitude.
#[data(json)]
pub struct Custom(
    #[serde(deserialize_with = "read", serialize_with = "write")]
    #[schemars(schema_with = "schema")]
    String,
);

impl Custom {
    /// The object as JSON, without whitespace.
    pub fn text(&self) -> &str {
        &self.0
    }
}

impl FromStr for Custom {
    type Err = serde_json::Error;

    fn from_str(json: &str) -> Result<Self, Self::Err> {
        checked_text(json).map(Self).map_err(Error::custom)
    }
}

#[derive(Deserialize, Serialize)]
#[serde(crate = "entity::export::serde", untagged)]
enum CustomFieldValue {
    Text(String),
    Number(Number),
    Bool(bool),
    Array(Vec<CustomFieldValue>),
    Object(BTreeMap<String, CustomFieldValue>),
    Null,
}

impl CustomFieldValue {
    fn check(&self, depth: usize) -> Result<(), String> {
        match self {
            Self::Number(it) if it.as_f64().is_none_or(|it| it.abs() > NUMBER_MAX) => {
                Err(format!("{it} is not below 2^53 in magnitude; send it as a string"))
            }
            Self::Array(_) | Self::Object(_) if depth > CUSTOM_DEPTH_MAX => {
                Err(format!("it is nested more than {CUSTOM_DEPTH_MAX} levels deep"))
            }
            Self::Object(fields) if fields.keys().any(|it| it.starts_with(RESERVED_PREFIX)) => {
                Err(format!("keys that begin with {RESERVED_PREFIX:?} are reserved"))
            }
            Self::Array(items) => items.iter().try_for_each(|it| it.check(depth + 1)),
            Self::Object(fields) => fields.values().try_for_each(|it| it.check(depth + 1)),
            Self::Text(_) | Self::Number(_) | Self::Bool(_) | Self::Null => Ok(()),
        }
    }
}

fn read<'de, D: Deserializer<'de>>(from: D) -> Result<String, D::Error> {
    let fields: BTreeMap<String, CustomFieldValue> = BTreeMap::deserialize(from)?;
    match fields.get(VERBATIM_KEY) {
        Some(CustomFieldValue::Text(json)) if fields.len() == 1 => checked_text(json),
        Some(_) | None => checked_text(&serde_json::to_string(&fields).expect("it was JSON")),
    }
    .map_err(D::Error::custom)
}

/// Valid JSON without whitespace and needless escapes.
fn compact(mut json: &str) -> String {
    let mut text = String::with_capacity(json.len());
    while let Some(quote) = json.find('"') {
        text.extend(json[..quote].split_ascii_whitespace());
        let mut strings = serde_json::Deserializer::from_str(&json[quote..]).into_iter::<String>();
        let string = strings.next().and_then(Result::ok).expect("it is valid");
        text += &serde_json::to_string(&string).expect("it is a string");
        json = &json[quote + strings.byte_offset()..];
    }
    text.extend(json.split_ascii_whitespace());
    text
}

fn checked_text(json: &str) -> Result<String, String> {
    CustomFieldValue::Object(serde_json::from_str(json).map_err(|it| it.to_string())?).check(1)?;
    let text = compact(json);
    match text.len() {
        0..=CUSTOM_BYTES_MAX => Ok(text),
        bytes => Err(format!("it has {bytes} bytes; use at most {CUSTOM_BYTES_MAX}")),
    }
}

/// Damaged bytes may hold any text, which is then shown as a string.
fn write<S: Serializer>(text: &str, to: S) -> Result<S::Ok, S::Error> {
    match serde_json::from_str::<&RawValue>(text) {
        Ok(json) => json.serialize(to),
        Err(_no_json) => text.serialize(to),
    }
}

fn schema(_: &mut SchemaGenerator) -> Schema {
    json_schema!({
        "type": "object",
        "additionalProperties": true,
        "examples": [{ "product": "sku-42" }]
    })
}
