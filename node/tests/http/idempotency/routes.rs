//! Every route that writes, as the API describes them: a repeat gets the first reply and executes nothing, and a
//! key costs no further record.

use std::collections::{BTreeMap, BTreeSet};
use std::fs;

use entity::digest::{hex, sha256};
use rig::{Rig, TestRequest, ask, rig};
use serde_json::{Map, Value, json};

use super::UUID;
use super::replays::{reply, stored_replies};
use crate::chat::person::{Person, three};

/// Test inputs for single routes and fields. A field that is not listed there gets a value by its type.
const INPUTS: &str = concat!(env!("CARGO_MANIFEST_DIR"), "/idempotency/inputs.toml");

const TRANSIENT: [&str; 4] = ["outcome_unknown", "overloaded", "shard_moved", "timeout"];

/// Refusals of a request that has not reached its route's own rules.
const MALFORMED: [&str; 3] = ["invalid_input", "not_found", "unknown_field"];

/// The description of the API, and the values for its fields.
struct Inputs {
    document: Value,
    listed: Value,
}

/// One route of the description.
struct Write<'a> {
    method: String,
    path: &'a str,
    name: &'a str,
    operation: &'a Value,
}

impl Inputs {
    /// Creates the resources that the inputs name.
    async fn new(rig: &Rig, [ann, ben, _]: &[Person<'_>; 3]) -> Self {
        let open = json!({ "question": "Tea?", "choices": ["yes", "no"], "lasting_seconds": 600 });
        let group = ann.gathers("group", &[ben]).await;
        ann.says(&group, "Hello").await;
        let things = json!({
            "ann": ann.id,
            "ben": ben.id,
            "conversation": group.rsplit('/').next(),
            "folder": rig.data.join("backups"),
            "list": ann.does("POST /v2/me/lists", json!({ "name": "Tea" })).await["list"],
            "poll": ann.does("POST /v2/polls", open).await["poll"],
            "post": ann.does("POST /v2/posts", json!({ "body": "Hello" })).await["post"],
            "url": rig.url(),
        });
        let mut listed = fs::read_to_string(INPUTS).expect("it is in the repository");
        for (name, value) in things.as_object().expect("an object") {
            listed = listed.replace(&format!("${name}"), value.as_str().expect("a text"));
        }
        let document = rig.send(ask("GET /openapi.json")).await.json();
        Self { document, listed: toml::from_str(&listed).expect("it is TOML") }
    }

    fn lists(&self, list: &str, name: &str) -> bool {
        let mut names =
            self.listed[list].as_array().expect("a list").iter().filter_map(Value::as_str);
        names.any(|it| it.strip_suffix('*').map_or(it == name, |it| name.starts_with(it)))
    }

    fn writes(&self, method: &str) -> Vec<Write<'_>> {
        let paths = self.document["paths"].as_object().expect("paths").iter();
        let paths = paths.filter(|it| !it.0.starts_with("/v2/test/"));
        let writes = paths.filter_map(|(path, methods)| {
            let operation = methods.get(method)?;
            let name = operation["operationId"].as_str().expect("a name");
            Some(Write { method: method.to_uppercase(), path, name, operation })
        });
        writes.collect()
    }

    /// A value that fits a schema. An object has its required fields.
    fn value(&self, write: &Write<'_>, name: &str, schema: &Value) -> Value {
        let listed = self.listed["routes"][write.name].get(name);
        if let Some(value) = listed.or_else(|| self.listed["fields"].get(name)) {
            return value.clone();
        }
        let referred = schema["$ref"].as_str().and_then(|it| self.document.pointer(&it[1..]));
        let mut cases = ["oneOf", "anyOf", "allOf"].into_iter().filter_map(|it| schema[it].get(0));
        if let Some(schema) = referred.or_else(|| cases.next()) {
            return self.value(write, name, schema);
        }
        if let Some(value) = schema.get("const").or_else(|| schema["enum"].get(0)) {
            return value.clone();
        }
        match schema["type"].as_str().or_else(|| schema["type"][0].as_str()) {
            Some("object") => {
                let names =
                    schema["required"].as_array().into_iter().flatten().filter_map(Value::as_str);
                let field =
                    |it: &str| (it.to_owned(), self.value(write, it, &schema["properties"][it]));
                names.map(field).collect::<Map<_, _>>().into()
            }
            Some("array") => json!([self.value(write, "item", &schema["items"])]),
            Some("integer" | "number") => 1.into(),
            Some("boolean") => false.into(),
            _ => self.listed["text"].clone(),
        }
    }

    fn request(&self, write: &Write<'_>) -> TestRequest {
        let (mut path, mut query) = (write.path.to_owned(), Vec::new());
        let parameters = write.operation["parameters"].as_array().into_iter().flatten();
        for parameter in parameters.filter(|it| it["required"] == true) {
            let name = parameter["name"].as_str().expect("a name");
            let value = self.value(write, name, &parameter["schema"]);
            let text = value.as_str().map_or_else(|| value.to_string(), str::to_owned);
            let text = text.bytes().fold(String::new(), |text, it| match it {
                b'!'..=b'~' => format!("{text}{}", char::from(it)),
                _ => format!("{text}%{it:02X}"),
            });
            if parameter["in"] == "path" {
                path = path.replace(&format!("{{{name}}}"), &text);
            } else {
                query.push(format!("{name}={text}"));
            }
        }
        let separator = if query.is_empty() { "" } else { "?" };
        let request = ask(&format!("{} {path}{separator}{}", write.method, query.join("&")));
        let content = &write.operation["requestBody"]["content"];
        match content.get("application/json") {
            Some(json) => request.json(self.value(write, "json", &json["schema"]).to_string()),
            None if content.is_object() => request.bytes("Hello"),
            None => request,
        }
    }
}

/// The slots of the stored replies, by the digest of their key.
fn slots_by_key(rows: &BTreeSet<Vec<u8>>) -> BTreeMap<&[u8], Vec<&[u8]>> {
    let mut slots = BTreeMap::<_, Vec<_>>::new();
    for row in rows {
        let end = row.iter().rposition(|it| *it == b'#').expect("a name ends with its number");
        slots.entry(&row[end - 64..end]).or_default().push(&row[..2]);
    }
    slots
}

#[tokio::test(flavor = "multi_thread")]
async fn every_route_that_writes_replays_its_first_reply() {
    let rig = rig().await;
    let people = three(&rig).await;
    let inputs = Inputs::new(&rig, &people).await;
    let (mut sent, mut faults) = (Vec::new(), Vec::new());
    // Twice, so that most routes are both refused and served. The deletions then remove the resources that the replies
    // refer to.
    for method in ["put", "post", "patch", "put", "post", "delete"] {
        for write in inputs.writes(method).iter().filter(|it| !inputs.lists("exempt", it.name)) {
            let (name, key) = (write.name, format!("{UUID}-{}", sent.len()));
            if !write.operation["parameters"].to_string().contains("Idempotency-Key") {
                faults.push(format!("{name} takes no key"));
                continue;
            }
            let token = if write.operation["security"].to_string().contains("operator")
                || write.path.starts_with("/v2/stores")
            {
                rig.operator.clone()
            } else if inputs.lists("end_their_token", name) {
                rig.register(&format!("user_{}", sent.len())).await.token
            } else {
                people[0].token.clone()
            };
            let request = inputs.request(write).token(&token).key(&key);
            let first = reply(&rig.retry(request.clone(), &TRANSIENT).await);
            if first.0 >= 500 || MALFORMED.iter().any(|it| first.1["code"] == *it) {
                faults.push(format!("{name} needs a better input in {INPUTS}: {first:?}"));
            }
            sent.push((name, request, first, key));
        }
    }

    let stored = stored_replies(&rig).await;
    let slots = slots_by_key(&stored);
    for (name, request, first, key) in &sent {
        // The record of the command, and one at the home of the key if the command goes elsewhere.
        let slots =
            slots.get(hex(&sha256(key.as_bytes())).as_bytes()).map_or(&[][..], Vec::as_slice);
        let is_minimal = matches!(slots, [] | [_]) || matches!(slots, [one, other] if one != other);
        if !is_minimal && !inputs.lists("take_more_records", name) {
            faults.push(format!("{name} takes {} records: ask before its command", slots.len()));
        }
        let repeat = reply(&rig.retry(request.clone(), &TRANSIENT).await);
        if repeat != *first {
            faults.push(format!("{name} replies {first:?}, and then {repeat:?}"));
        }
    }
    assert!(faults.is_empty(), "{}", faults.join("\n"));
    assert_eq!(stored_replies(&rig).await.len(), stored.len(), "a repeat has executed a command");
    let served = sent.iter().filter(|it| it.2.0 < 300).count();
    assert!(3 * served > sent.len() && stored.len() > sent.len(), "{served} of {}", sent.len());
    let is_counted = |key: &str| slots.contains_key(hex(&sha256(key.as_bytes())).as_bytes());
    assert!(sent.iter().all(|it| it.2.0 >= 300 || is_counted(&it.3)), "a key has left no record");
}
