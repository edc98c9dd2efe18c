//! Inspection: which operators may view and call a kind, and the JSON of its values without credentials.

use std::cell::Cell;

use bytes::Bytes;
use serde_json::Value;

use crate::context::table_end;
use crate::kind::JsonType;
use crate::registry::ToJsonFn;
use crate::transaction::{EntityRowType, Range, ScanOrder};
use crate::{Data, DataError, Release, Table};

/// The placeholder for a redacted value.
pub const HIDDEN: &str = "(hidden)";

/// Words that mark a field or a table as holding credentials.
const CREDENTIAL_WORDS: &str = "accesskey apikey authorization cookie credential jwt otp passphrase passwd \
    password privatekey secret signingkey token totp";

/// The access rule of `roost entities inspect` and `call` for a kind. Set it with `#[actor(.., inspection = Hidden)]`.
#[derive(Clone, Copy, Debug, Eq, PartialEq, schemars::JsonSchema, serde::Serialize)]
#[serde(rename_all = "snake_case")]
pub enum Inspection {
    /// Keys with the scope `inspect` or `call`.
    Scoped,
    /// Only the operator token and keys with the scope `all`.
    Restricted,
    /// No operator calls it or sees its values. The scope `all` lists its timers and dead letters.
    Hidden,
}

impl Inspection {
    /// Whether values are shown. Only then is their JSON code compiled.
    pub const fn shows_values(self) -> bool {
        !matches!(self, Self::Hidden)
    }
}

/// Encodes a value from its JSON, or returns a validation error.
pub type Encode = fn(&Value) -> Result<Bytes, String>;

/// The JSON forms of a command or query.
#[derive(Clone, Copy, Debug)]
pub struct RequestJsonCodec {
    /// Encodes the request from JSON, or returns a validation error.
    pub encode: Encode,
    /// Shows the reply; pass it to [`redacted`].
    pub reply: ToJsonFn,
}

/// The readable forms of the state of a kind.
#[derive(Clone, Debug)]
pub struct StateFormat {
    /// Shows the head; pass it to [`redacted`].
    pub head: ToJsonFn,
    /// Its tables and streams.
    pub tables: Vec<TableFormat>,
}

/// The readable forms of the rows of a table, or the items of a stream.
#[derive(Clone, Copy, Debug)]
pub struct TableFormat {
    /// The tag of the table.
    pub tag: u8,
    /// Its name.
    pub name: &'static str,
    pub(crate) part: EntityRowType,
    /// The text of a key.
    pub key: fn(&[u8]) -> String,
    /// Shows a row; pass it to [`redacted`].
    pub row: ToJsonFn,
}

impl TableFormat {
    /// The rows from an encoded key on.
    pub fn range(&self, from: &[u8], limit: usize) -> Range {
        let from = [&[self.part as u8, self.tag][..], from].concat();
        Range { from, to: table_end(self.part, self.tag), order: ScanOrder::Up, limit }
    }
}

thread_local! {
    /// Whether [`redacted`] is running. A serializer of its own would compile the JSON code of each type again.
    static IS_REDACTING: Cell<bool> = const { Cell::new(false) };
}

/// The JSON of an encoded value, without `#[data(secret)]` values and fields that are named like credentials.
pub fn redacted(show: ToJsonFn, bytes: &[u8]) -> Value {
    /// Ends the redaction, also after a panic.
    struct Restore(bool);
    impl Drop for Restore {
        fn drop(&mut self) {
            IS_REDACTING.set(self.0);
        }
    }
    let _restore = Restore(IS_REDACTING.replace(true));
    let mut value = match show(bytes) {
        // The error of a serializer may quote the value.
        Ok(json) => serde_json::from_str(&json).unwrap_or_else(|_| "(no JSON form)".into()),
        Err(error) => format!("(unreadable: {error})").into(),
    };
    hide_by_name(&mut value);
    value
}

/// Whether one word of a name, or two in a row, mark it as holding credentials.
pub fn names_credential(name: &str) -> bool {
    let (mut spaced, mut previous) = (String::new(), ' ');
    for it in name.chars() {
        if it.is_ascii_uppercase() && previous.is_ascii_lowercase() {
            spaced.push(' ');
        }
        spaced.push(if it.is_ascii_alphabetic() { it.to_ascii_lowercase() } else { ' ' });
        previous = it;
    }
    let words: Vec<_> = spaced.split_whitespace().collect();
    words.windows(1).chain(words.windows(2)).any(|words| {
        let word = words.concat();
        CREDENTIAL_WORDS.split(' ').any(|it| it == word.trim_end_matches('s'))
    })
}

fn hide_by_name(value: &mut Value) {
    match value {
        Value::Array(items) => {
            // Treat a list of pairs as a map, as with HTTP headers.
            for item in items {
                if let Value::Array(pair) = item
                    && let [Value::String(name), Value::String(text)] = pair.as_mut_slice()
                    && names_credential(name)
                {
                    HIDDEN.clone_into(text);
                }
                hide_by_name(item);
            }
        }
        Value::Object(fields) => {
            for (name, field) in fields {
                let is_count = field.is_number() && name.ends_with('s');
                if names_credential(name) && !(is_count || field.is_null() || field.is_boolean()) {
                    *field = HIDDEN.into();
                }
                hide_by_name(field);
            }
        }
        Value::Bool(_) | Value::Null | Value::Number(_) | Value::String(_) => {}
    }
}

/// The [`Encode`] of a type.
pub fn encode<D: Data + JsonType>(json: &Value) -> Result<Bytes, String> {
    match serde_path_to_error::deserialize::<_, D>(json) {
        Ok(value) => Ok(value.encoded(Release::NEWEST)),
        Err(error) => Err(error.to_string()),
    }
}

/// The JSON of a row, without its [`Table::CREDENTIALS`].
pub(crate) fn show_row<T: Table>(bytes: &[u8]) -> Result<String, DataError> {
    let mut row = T::Row::decode(bytes)?;
    if let Some(credentials) = T::CREDENTIALS {
        credentials(&mut row, &mut |_, field| field.set(HIDDEN.into()));
    }
    Ok(serde_json::to_string(&row).unwrap_or_else(|error| error.to_string()))
}

/// The text of a row's key. `Debug` leaves secrets out.
pub(crate) fn show_key<K: crate::Key>(key: &[u8]) -> String {
    K::from_bytes(key).map_or_else(|| "(unreadable)".to_owned(), |key| format!("{key:?}"))
}

#[doc(hidden)]
pub fn is_redacting() -> bool {
    IS_REDACTING.get()
}

/// Implements serde's traits for a `#[data(secret)]` type, whose derived functions are inherent (`remote = "Self"`).
#[doc(hidden)]
#[macro_export]
macro_rules! secret_json {
    ($name:ident) => {
        impl $crate::export::serde::Serialize for $name {
            fn serialize<S>(&self, to: S) -> ::core::result::Result<S::Ok, S::Error>
            where
                S: $crate::export::serde::Serializer,
            {
                if $crate::inspection::is_redacting() {
                    return to.serialize_str($crate::inspection::HIDDEN);
                }
                Self::serialize(self, to)
            }
        }
    };
    ($name:ident readable) => {
        $crate::secret_json!($name);

        impl<'de> $crate::export::serde::Deserialize<'de> for $name {
            fn deserialize<D>(from: D) -> ::core::result::Result<Self, D::Error>
            where
                D: $crate::export::serde::Deserializer<'de>,
            {
                Self::deserialize(from)
            }
        }
    };
}

#[cfg(test)]
mod tests {
    use serde_json::json;

    use super::*;
    use crate::data;
    use crate::registry::show;

    #[data(secret)]
    struct Code(u32);

    #[data]
    struct Door {
        codes: Vec<Option<Code>>,
        password: String,
        token: u32,
        tokens: u32,
    }

    #[test]
    fn secrets_are_hidden_in_views_only() {
        let whole = json!({ "codes": [1234, null], "password": "a", "token": 5, "tokens": 6 });
        let bytes = encode::<Door>(&whole).unwrap();
        let view =
            json!({ "codes": [HIDDEN, null], "password": HIDDEN, "token": HIDDEN, "tokens": 6 });
        assert_eq!(redacted(show::<Door>, &bytes), view);
        assert_eq!(redacted(|_| Ok("cannot write 1234".into()), &bytes), "(no JSON form)");
        assert!(std::panic::catch_unwind(|| redacted(|_| panic!("a defect"), &[])).is_err());
        assert_eq!(show::<Door>(&bytes), Ok(whole.to_string()));
    }

    #[test]
    fn credentials_are_hidden_in_lists_of_pairs() {
        let mut headers = json!([["Authorization", "Basic YTpi"], ["Accept", "*"]]);
        hide_by_name(&mut headers);
        assert_eq!(headers, json!([["Authorization", HIDDEN], ["Accept", "*"]]));
    }

    #[test]
    fn credentials_are_recognised_by_whole_words() {
        for name in ["password_hash", "refreshToken", "X-Api-Key", "APIKey", "secrets", "token2"] {
            assert!(names_credential(name), "{name}");
        }
        for name in ["key", "secretary", "footprint", "s", ""] {
            assert!(!names_credential(name), "{name}");
        }
    }
}
