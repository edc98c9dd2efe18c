//! Equivalent forms of the schemas that `schemars` derives. Generators misread unions of constants and the schema
//! `true`, number the variants that have no name, and pass over `x-channels`.

use serde_json::{Map, Value, json};

use super::names::pascal_case;

/// Rewrites the schemas of a document.
pub(crate) fn simplify_schemas(document: &mut Value) {
    simplify(document);
    let mut schemas = document["components"]["schemas"].take();
    for (name, channel) in
        document.pointer_mut("/x-channels/channels").into_iter().flat_map(fields_mut)
    {
        let name = format!("{}ChannelItem", pascal_case(name));
        define(&mut schemas, name, &mut channel["publication"]);
    }
    let names: Vec<_> = fields(&schemas).map(|it| it.0.clone()).collect();
    for name in names {
        let Some(mut variants) = schemas[&name].get_mut("oneOf").map(Value::take) else { continue };
        for variant in variants.as_array_mut().into_iter().flatten() {
            if let Some(tag) = tag(variant).map(pascal_case) {
                define(&mut schemas, format!("{name}{tag}"), variant);
            }
        }
        schemas[&name]["oneOf"] = variants;
    }
    document["components"]["schemas"] = schemas;
}

fn simplify(part: &mut Value) {
    match part {
        Value::Object(schema) => {
            merge_constants(schema);
            open_free_object(schema);
            for (keyword, value) in schema {
                match keyword.as_str() {
                    "default" | "examples" | "x-effects" => {}
                    "items" | "schema" => simplify_schema(value),
                    "properties" => fields_mut(value).for_each(|it| simplify_schema(it.1)),
                    _ => simplify(value),
                }
            }
        }
        Value::Array(items) => items.iter_mut().for_each(simplify),
        Value::Null | Value::Bool(_) | Value::Number(_) | Value::String(_) => {}
    }
}

fn simplify_schema(schema: &mut Value) {
    if schema.as_bool() == Some(true) {
        *schema = json!({});
    }
    simplify(schema);
}

/// States that an object without declared fields may have any. TypeScript's generator would allow none.
fn open_free_object(schema: &mut Map<String, Value>) {
    let is_object = schema.get("type").is_some_and(|it| it == "object" || it[0] == "object");
    let keywords = ["$ref", "allOf", "anyOf", "oneOf", "patternProperties", "properties"];
    if is_object && !keywords.iter().any(|it| schema.contains_key(*it)) {
        schema.entry("additionalProperties").or_insert(Value::Bool(true));
    }
}

/// Makes one `enum` of the constant strings of a union. It replaces a union that has nothing else.
fn merge_constants(schema: &mut Map<String, Value>) {
    let Some(Value::Array(variants)) = schema.get_mut("oneOf") else { return };
    let (mut values, mut descriptions) = (Vec::new(), Vec::new());
    variants.retain(|it| {
        let known = values.len();
        let constants = it["enum"].as_array().into_iter().flatten().chain(it.get("const"));
        values.extend(constants.filter(|_| it["type"] == "string").cloned());
        descriptions.resize(values.len(), json!(it["description"].as_str().unwrap_or_default()));
        values.len() == known
    });
    if values.is_empty() {
        return;
    }
    let merged = json!({ "type": "string", "enum": values, "x-enum-descriptions": descriptions });
    if variants.is_empty() {
        schema.remove("oneOf");
        schema.extend(fields(&merged).map(|(name, it)| (name.clone(), it.clone())));
    } else {
        variants.insert(0, merged);
    }
}

/// Discriminator of a variant: the value of its constant field, or else its first field.
fn tag(variant: &Value) -> Option<&str> {
    let constant = fields(&variant["properties"]).find_map(|it| it.1["const"].as_str());
    constant.or(variant["required"][0].as_str()).or(variant["enum"].is_array().then_some("name"))
}

/// Moves a schema among the named ones, and leaves a reference.
fn define(schemas: &mut Value, mut name: String, schema: &mut Value) {
    while schemas.get(&name).is_some() {
        name.push_str("Variant");
    }
    schemas[&name] = std::mem::replace(schema, reference(&name));
}

pub(super) fn reference(name: &str) -> Value {
    json!({ "$ref": format!("#/components/schemas/{name}") })
}

pub(super) fn fields(object: &Value) -> impl Iterator<Item = (&String, &Value)> {
    object.as_object().into_iter().flatten()
}

pub(super) fn fields_mut(object: &mut Value) -> impl Iterator<Item = (&String, &mut Value)> {
    object.as_object_mut().into_iter().flatten()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn constants_become_enums_and_variants_get_free_names() {
        let on = json!({ "type": "string", "const": "on", "description": "Lit." });
        let off = json!({ "type": "string", "enum": ["off"] });
        let dimmed =
            |any: Value| json!({ "required": ["dimmed"], "properties": { "dimmed": any } });
        let mut document = json!({ "components": { "schemas": {
            "Lamp": { "oneOf": [on, dimmed(json!(true)), off] },
            "LampDimmed": { "oneOf": [on, off] },
        } } });
        simplify_schemas(&mut document);
        let both =
            json!({ "type": "string", "enum": ["on", "off"], "x-enum-descriptions": ["Lit.", ""] });
        let expected = json!({ "components": { "schemas": {
            "Lamp": { "oneOf": [reference("LampName"), reference("LampDimmedVariant")] },
            "LampDimmed": both,
            "LampDimmedVariant": dimmed(json!({})),
            "LampName": both,
        } } });
        assert_eq!(document, expected);
    }
}
