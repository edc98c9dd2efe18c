//! The `OpenAPI` documents of both versions. Replies are converted by the same marks, so the two cannot disagree.

use std::collections::BTreeMap;
use std::mem::take;
use std::sync::{Arc, LazyLock};

use bytes::Bytes;
use entity::Route;
use serde_json::{Value, json};

use super::conversion::{Conversion, ITEMS, MARK, NEXT};
use super::request::{PAGING_CODES, Sections};
use crate::endpoint::{CURSOR, Endpoint};
use crate::openapi::{Description, document, replies};

/// A value that is made for its first reader.
pub(crate) type Lazy<T> = LazyLock<T, Box<dyn FnOnce() -> T + Send>>;

/// By method and path, such as `GET /v1/me/lists`.
type Conversions = BTreeMap<String, Arc<Conversion>>;

/// All that is derived from the schemas of the routes.
#[derive(Debug)]
pub(crate) struct Derived {
    pub(super) conversions: Conversions,
    /// They cost more than all else at the start of a gateway, so no ordinary request waits for them.
    pub(crate) documents: Lazy<Documents>,
}

impl Derived {
    pub(crate) fn new(
        endpoints: Vec<Arc<Endpoint>>,
        description: Description,
        release: Option<u16>,
        sections: Sections,
    ) -> Self {
        let conversions = mark(&mut replies(&endpoints, &description), &endpoints, &sections);
        let served = conversions.clone();
        let documents = move || {
            let mut v1 = document(&endpoints, description, release);
            let described = mark(&mut v1, &endpoints, &sections);
            debug_assert_eq!(described, served);
            Documents::new(v1, &endpoints, &sections, &described)
        };
        Self { conversions, documents: LazyLock::new(Box::new(documents)) }
    }
}

/// The documents, as JSON.
#[derive(Debug)]
pub(crate) struct Documents {
    pub(crate) v1: Bytes,
    pub(super) v2: Bytes,
}

/// Where an operation is.
struct Place {
    path: String,
    /// In small letters.
    method: String,
    /// The JSON pointer to the schema of its reply.
    reply: Option<String>,
}

impl Place {
    fn route<'a>(&self, endpoints: &'a [Arc<Endpoint>]) -> Option<&'a Route> {
        let mut at_path = endpoints.iter().map(|it| &it.route).filter(|it| it.path == self.path);
        at_path.find(|it| it.method.name().eq_ignore_ascii_case(&self.method))
    }

    fn name(&self) -> String {
        format!("{} {}", self.method.to_uppercase(), self.path)
    }
}

/// Marks the lists of a document, and collects the conversions of its replies.
fn mark(v1: &mut Value, endpoints: &[Arc<Endpoint>], sections: &Sections) -> Conversions {
    let places = places(v1);
    for place in places.iter().filter(|it| sections.second_path(&it.path).is_some()) {
        mark_list(v1, place, place.route(endpoints).and_then(|it| it.list));
    }
    let conversion = |place: &Place| {
        let conversion = Conversion::of(v1.pointer(place.reply.as_ref()?)?, v1);
        (conversion != Conversion::default()).then(|| (place.name(), Arc::new(conversion)))
    };
    places.iter().filter_map(conversion).collect()
}

impl Documents {
    fn new(
        mut v1: Value,
        endpoints: &[Arc<Endpoint>],
        sections: &Sections,
        conversions: &Conversions,
    ) -> Self {
        let mut paths = json!({});
        for place @ Place { path, method, .. } in &places(&v1) {
            let renames = conversions.get(&place.name()).is_some_and(|it| it.renames());
            let (operation, verb) = (&mut v1["paths"][path][method], method.to_uppercase());
            if let Some(successor) = place.route(endpoints).and_then(|it| it.successor) {
                deprecate(operation, successor);
            } else if let Some(second) = sections.second_path(path) {
                paths[&second][method] = operation.clone();
                drop_older_forms(&mut paths[&second][method]);
                if renames {
                    deprecate(operation, &format!("{verb} {second}"));
                }
            } else if !renames {
                paths[path][method] = operation.clone();
            } else if let Some(operation) = with_untyped_variants(operation.clone(), &v1) {
                paths[path][method] = operation;
            }
        }
        let (v1, mut v2) = (v1.to_string().into(), v1);
        v2["paths"] = paths;
        rename(&mut v2);
        crate::generators::simplify_operations(&mut v2);
        Self { v1, v2: v2.to_string().into() }
    }
}

fn places(document: &Value) -> Vec<Place> {
    let mut places = Vec::new();
    for (path, operations) in document["paths"].as_object().into_iter().flatten() {
        let escaped = path.replace('~', "~0").replace('/', "~1");
        for (method, _) in operations.as_object().into_iter().flatten() {
            let reply = [200, 201, 202].into_iter().find_map(|status| {
                let response = format!("/paths/{escaped}/{method}/responses/{status}");
                let inline = format!("{response}/content/application~1json/schema");
                let reference = document.pointer(&inline)?["$ref"].as_str();
                Some(reference.map_or(inline, |it| it.trim_start_matches('#').to_owned()))
            });
            places.push(Place { path: path.clone(), method: method.clone(), reply });
        }
    }
    places
}

/// Marks the array of a list: the one that its route declares, or else `items`, or else the only one.
fn mark_list(document: &mut Value, place: &Place, declared: Option<&str>) -> Option<()> {
    let parameters = document["paths"][&place.path][&place.method]["parameters"].as_array()?;
    parameters.iter().find(|it| it["name"] == CURSOR)?;
    let reply = document.pointer_mut(place.reply.as_ref()?)?;
    let fields = reply.get_mut("properties")?.as_object_mut().filter(|it| it.contains_key(NEXT))?;
    let mut arrays = fields.iter().filter(|it| it.1["type"] == "array").map(|it| it.0.as_str());
    let only = arrays.next().filter(|_| arrays.next().is_none());
    let name = declared.or(fields.contains_key(ITEMS).then_some(ITEMS)).or(only)?.to_owned();
    fields.get_mut(&name)?[MARK] = ITEMS.into();
    Some(())
}

/// Replies outside `/v1` are not converted. If one has variants, those that differ in version 2 become plain objects.
fn with_untyped_variants(mut operation: Value, v1: &Value) -> Option<Value> {
    let mut responses = operation["responses"].as_object_mut()?.values_mut();
    let variants =
        responses.find_map(|it| it.pointer_mut("/content/application~1json/schema/anyOf"))?;
    for variant in variants.as_array_mut()? {
        if Conversion::of(variant, v1).renames() {
            *variant = json!({ "type": "object", "description": "See `/openapi.json`." });
        }
    }
    Some(operation)
}

fn deprecate(operation: &mut Value, successor: &str) {
    let about = operation["description"].as_str().unwrap_or_default();
    let about = format!("{about}\n\nDeprecated: use `{successor}`.");
    operation["description"] = about.trim_start().into();
    operation["deprecated"] = true.into();
    operation["x-successor"] = successor.into();
}

/// Removes deprecated parameters from an operation, and the codes that version 2 does not send.
fn drop_older_forms(part: &mut Value) {
    match part {
        Value::Object(fields) => {
            fields.retain(|name, _| !PAGING_CODES.contains(&name.as_str()));
            fields.values_mut().for_each(drop_older_forms);
        }
        Value::Array(items) => {
            items.retain(|it| it["in"].is_null() || it["deprecated"].is_null());
            items.retain(|it| !PAGING_CODES.iter().any(|code| it == code));
            items.iter_mut().for_each(drop_older_forms);
        }
        Value::String(text) if PAGING_CODES.iter().any(|it| text.contains(it)) => {
            let kept = text.split(", ").filter(|it| !PAGING_CODES.contains(&it.trim_matches('`')));
            *text = kept.collect::<Vec<_>>().join(", ");
        }
        Value::Null | Value::Bool(_) | Value::Number(_) | Value::String(_) => {}
    }
}

/// Gives all marked fields in a part of the document their new names.
fn rename(part: &mut Value) {
    if let Some(Value::Object(fields)) = part.get_mut("properties")
        && fields.values().any(|it| it[MARK].is_string())
    {
        let (mut names, mut renamed) = (BTreeMap::new(), Vec::new());
        for (old, mut field) in take(fields) {
            if let Some(Value::String(new)) = field.as_object_mut().and_then(|it| it.remove(MARK)) {
                names.insert(old, new.clone());
                renamed.push((new, field));
            } else {
                fields.insert(old, field);
            }
        }
        fields.extend(renamed);
        let old = part["required"].as_array().into_iter().flatten().filter_map(Value::as_str);
        let mut required: Vec<_> = old.map(|it| names.get(it).map_or(it, String::as_str)).collect();
        required.extend(names.values().any(|it| it == ITEMS).then_some(NEXT));
        required.sort_unstable();
        required.dedup();
        part["required"] = json!(required);
    }
    match part {
        Value::Object(fields) => fields.values_mut().for_each(rename),
        Value::Array(items) => items.iter_mut().for_each(rename),
        Value::Null | Value::Bool(_) | Value::Number(_) | Value::String(_) => {}
    }
}
