//! Conversion of a reply to version 2. Only objects that the schema leads to are parsed; all else is copied as it is.

use std::borrow::Cow;
use std::collections::BTreeMap;

use serde_json::Value;
use serde_json::value::{RawValue, to_raw_value};

/// The keyword by which the schema of a field gives its name in version 2.
pub(crate) const MARK: &str = "x-v2";

/// The array of every list.
pub(crate) const ITEMS: &str = "items";

/// The cursor of every list.
pub(super) const NEXT: &str = "next";

/// The changes to an object, or to each item of an array.
#[derive(Debug, Default, PartialEq)]
pub(crate) struct Conversion {
    /// New names by old names.
    names: BTreeMap<String, String>,
    /// The changes within fields, by their old names.
    within: BTreeMap<String, Self>,
    is_list: bool,
}

impl Conversion {
    /// Collects the marks of a schema, whose references point into `document`.
    pub(super) fn of(schema: &Value, document: &Value) -> Self {
        let mut conversion = Self::default();
        conversion.collect(schema, document, &[]);
        conversion
    }

    /// `above` has the references that led here, so that a recursive type is visited once.
    fn collect(&mut self, schema: &Value, document: &Value, above: &[&str]) {
        if let Some(reference) = schema["$ref"].as_str().filter(|it| !above.contains(it))
            && let Some(target) = document.pointer(reference.trim_start_matches('#'))
        {
            self.collect(target, document, &[above, &[reference]].concat());
        }
        let unions = ["allOf", "anyOf", "oneOf"].into_iter().filter_map(|it| schema[it].as_array());
        for part in unions.flatten().chain(schema.get("items")) {
            self.collect(part, document, above);
        }
        for (name, field) in schema["properties"].as_object().into_iter().flatten() {
            self.is_list |= field[MARK] == ITEMS;
            if let Some(new) = field[MARK].as_str().filter(|it| *it != name.as_str()) {
                self.names.insert(name.clone(), new.to_owned());
            }
            let mut within = self.within.remove(name).unwrap_or_default();
            within.collect(field, document, above);
            if within != Self::default() {
                self.within.insert(name.clone(), within);
            }
        }
    }

    /// Whether any field gets another name.
    pub(super) fn renames(&self) -> bool {
        !self.names.is_empty() || self.within.values().any(Self::renames)
    }

    /// Whether a reply is known to need no change without parsing it: nothing is renamed, and its last field is `next`.
    pub(super) fn keeps(&self, json: &[u8]) -> bool {
        let last = json.rsplit(|it| *it == b',').next().unwrap_or_default();
        let cursor = last.strip_prefix(br#""next":"#).and_then(|it| it.strip_suffix(b"}"));
        // A second brace may close an inner object.
        let has_next = cursor.is_some_and(|it| !it.contains(&b'}'));
        has_next && self.names.is_empty() && self.within.is_empty()
    }

    /// Converts a reply.
    pub(crate) fn apply(&self, json: &RawValue) -> Box<RawValue> {
        let text = json.get();
        let converted = match text.as_bytes().first() {
            Some(b'[') => serde_json::from_str(text).and_then(|items: Vec<&RawValue>| {
                to_raw_value(&items.into_iter().map(|it| self.apply(it)).collect::<Vec<_>>())
            }),
            Some(b'{') => serde_json::from_str(text).and_then(|it| to_raw_value(&self.object(&it))),
            _ => return json.to_owned(),
        };
        converted.expect("a reply is JSON")
    }

    fn object<'a>(
        &'a self,
        fields: &'a BTreeMap<String, &'a RawValue>,
    ) -> BTreeMap<&'a str, Cow<'a, RawValue>> {
        let mut converted = BTreeMap::new();
        for (name, &value) in fields {
            let within = self.within.get(name);
            let value = within.map_or(Cow::Borrowed(value), |it| Cow::Owned(it.apply(value)));
            // A renamed field replaces one that had its name.
            if let Some(new) = self.names.get(name) {
                converted.insert(new.as_str(), value);
            } else {
                converted.entry(name.as_str()).or_insert(value);
            }
        }
        if self.is_list {
            converted.entry(NEXT).or_insert(Cow::Borrowed(RawValue::NULL));
        }
        converted
    }
}

#[cfg(test)]
mod tests {
    use serde_json::json;

    use super::*;

    #[test]
    fn only_marked_fields_are_renamed() {
        let row = json!({ "properties": { "at": { "x-v2": "created_at" }, "custom": true } });
        let rows = json!({ "x-v2": "items", "items": { "anyOf": [{ "$ref": "#/row" }] } });
        let schema = json!({ "properties": { "rows": rows } });
        let conversion = Conversion::of(&schema, &json!({ "row": row }));
        let cases = [
            (r#"{"rows":[]}"#, r#"{"items":[],"next":null}"#),
            (r#"{"at":1,"next":7,"rows":[null]}"#, r#"{"at":1,"items":[null],"next":7}"#),
            (
                r#"{"rows":[{"at":1,"created_at":2,"custom":{"rows":1.10, "at":1e400}}]}"#,
                r#"{"items":[{"created_at":1,"custom":{"rows":1.10, "at":1e400}}],"next":null}"#,
            ),
        ];
        for (reply, expected) in cases {
            assert_eq!(conversion.apply(serde_json::from_str(reply).unwrap()).get(), expected);
        }
    }

    #[test]
    fn a_page_in_the_second_form_is_not_parsed() {
        let plain = json!({ "items": { "x-v2": "items" } });
        let renamed = json!({ "rows": { "x-v2": "items" } });
        let nested = json!({ "items": { "items": { "properties": renamed } } });
        let cases = [
            (&plain, r#"{"items":[{"a":1,"b":2}],"next":"7.a"}"#, true),
            (&plain, r#"{"items":[],"next":null}"#, true),
            (&plain, r#"{"items":[]}"#, false),
            (&plain, r#"{"items":[{"a":1,"next":2}]}"#, false),
            (&plain, r#"{"items":[],"a":",\"next\":1"}"#, false),
            (&renamed, r#"{"rows":[],"next":null}"#, false),
            (&nested, r#"{"items":[{"rows":[]}],"next":null}"#, false),
        ];
        for (fields, reply, expected) in cases {
            let conversion = Conversion::of(&json!({ "properties": fields }), &Value::Null);
            assert_eq!(conversion.keeps(reply.as_bytes()), expected, "{reply}");
        }
    }
}
