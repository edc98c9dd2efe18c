//! JSON values of the operator, which are stored and passed on as text.

use entity::data;
use schemars::{Schema, SchemaGenerator, json_schema};
use serde::{Deserialize, Deserializer, Serialize, Serializer};
use serde_json::value::{RawValue, to_raw_value};

/// Any JSON value.
#[data(json)]
#[schemars(inline)]
pub struct AnyJson(
    #[serde(deserialize_with = "read", serialize_with = "write")]
    #[schemars(schema_with = "anything")]
    pub(crate) String,
);

impl AnyJson {
    /// The JSON of plain data.
    pub fn of(value: &impl Serialize) -> Self {
        Self(to_raw_value(value).expect("plain data has a JSON form").get().to_owned())
    }

    pub fn text(&self) -> &str {
        &self.0
    }

    /// A byte that values of one type share: `n` for null.
    pub(crate) fn kind(&self) -> u8 {
        match self.0.bytes().next().unwrap_or(b'n') {
            b'f' => b't',
            b'-' | b'0'..=b'9' => b'0',
            first => first,
        }
    }
}

fn read<'de, D: Deserializer<'de>>(from: D) -> Result<String, D::Error> {
    Ok(Box::<RawValue>::deserialize(from)?.get().to_owned())
}

/// Bytes from another node may hold any text, which is then shown as a string.
fn write<S: Serializer>(text: &str, to: S) -> Result<S::Ok, S::Error> {
    match serde_json::from_str::<&RawValue>(text) {
        Ok(json) => json.serialize(to),
        Err(_no_json) => text.serialize(to),
    }
}

fn anything(_: &mut SchemaGenerator) -> Schema {
    json_schema!({ "examples": [true] })
}
