//! The JSON body parser. Unlike the engine's, it distinguishes keys from array indexes, which free text paths depend on.

use std::fmt;

use serde::de::{Deserializer, IgnoredAny, MapAccess, Visitor};
use serde_json::value::RawValue;
use zentinel_modsec::variables::{HashMapCollection, RequestData};

use crate::waf::limits::{ARGUMENT_BYTES_MAX, UnparsableRequest, require};

/// Deepest nesting of objects and arrays. It bounds the recursion.
const DEPTH_MAX: usize = 64;

/// Adds every value as an argument, also those of duplicate keys. Changes nothing on failure.
pub(crate) fn parse(
    data: &mut RequestData,
    text: &str,
    free_text: &[String],
) -> Result<(), UnparsableRequest> {
    let mut walk = JsonWalk { free_text, ..JsonWalk::default() };
    walk.value(text.trim(), 0)?;
    let mut rest = 0;
    for value in walk.free_values {
        // Each is a slice of the text, and they are in its order.
        let start = value.as_ptr().addr() - text.as_ptr().addr();
        data.body.extend([&text[rest..start], "\"\""].concat().bytes());
        rest = start + value.len();
    }
    data.body.extend(text[rest..].bytes());
    data.body_processor = "JSON".into();
    data.args_post = walk.arguments;
    Ok(())
}

#[derive(Default)]
struct JsonWalk<'a> {
    free_text: &'a [String],
    /// The keys that lead to the current value.
    path: Vec<String>,
    arguments: HashMapCollection,
    name_bytes: usize,
    free_values: Vec<&'a str>,
}

impl<'a> JsonWalk<'a> {
    fn value(&mut self, raw: &'a str, depth: usize) -> Result<(), UnparsableRequest> {
        require(depth <= DEPTH_MAX)?;
        let children = if raw.starts_with('{') {
            let mut parser = serde_json::Deserializer::from_str(raw);
            let members = parser.deserialize_map(JsonMembers).or(Err(UnparsableRequest))?;
            parser.end().or(Err(UnparsableRequest))?;
            members
        } else if raw.starts_with('[') {
            let items: Vec<&RawValue> = serde_json::from_str(raw).or(Err(UnparsableRequest))?;
            items.into_iter().map(|item| (None, item)).collect()
        } else {
            return self.scalar(raw);
        };
        // The keys that lead to an empty object or array are inspected too.
        if children.is_empty() {
            return self.add(String::new());
        }
        let length = self.path.len();
        for (key, child) in children {
            self.path.extend(key.map(|it| decode(it.get())).transpose()?);
            self.value(child.get(), depth + 1)?;
            self.path.truncate(length);
        }
        Ok(())
    }

    fn scalar(&mut self, raw: &'a str) -> Result<(), UnparsableRequest> {
        let value = decode(raw)?;
        if self.free_text.iter().any(|it| it.split('.').eq(&self.path)) {
            self.free_values.push(raw);
            return self.add(String::new());
        }
        self.add(value)
    }

    fn add(&mut self, value: String) -> Result<(), UnparsableRequest> {
        let name = format!("json.{}", self.path.join("."));
        self.name_bytes += name.len();
        require(self.name_bytes <= ARGUMENT_BYTES_MAX)?;
        self.arguments.add(name, value);
        Ok(())
    }
}

/// Returns the content of a string, or another scalar as it is written.
fn decode(raw: &str) -> Result<String, UnparsableRequest> {
    require(serde_json::from_str::<IgnoredAny>(raw).is_ok())?;
    if !raw.starts_with('"') {
        return Ok(raw.to_owned());
    }
    serde_json::Deserializer::from_str(raw)
        .deserialize_bytes(LossyString)
        .or(Err(UnparsableRequest))
}

/// Reads a string that may have unpaired surrogates, as one that JavaScript has cut within an emoji.
struct LossyString;

impl Visitor<'_> for LossyString {
    type Value = String;

    fn expecting(&self, formatter: &mut fmt::Formatter<'_>) -> fmt::Result {
        formatter.write_str("a string")
    }

    fn visit_bytes<E: serde::de::Error>(self, bytes: &[u8]) -> Result<String, E> {
        Ok(String::from_utf8_lossy(bytes).into_owned())
    }
}

/// Reads the members of an object in order, with duplicates.
struct JsonMembers;

impl<'a> Visitor<'a> for JsonMembers {
    type Value = Vec<(Option<&'a RawValue>, &'a RawValue)>;

    fn expecting(&self, formatter: &mut fmt::Formatter<'_>) -> fmt::Result {
        formatter.write_str("an object")
    }

    fn visit_map<A: MapAccess<'a>>(self, mut map: A) -> Result<Self::Value, A::Error> {
        let mut members = Vec::new();
        while let Some((key, value)) = map.next_entry()? {
            members.push((Some(key), value));
        }
        Ok(members)
    }
}
