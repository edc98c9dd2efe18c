//! Values of a type, made from its schema: each alternative of it stands in one of them.

use schemars::generate::SchemaSettings;
use serde_json::{Map, Value, json};

use entity::layout::Layout;

/// Number in samples that any number may be.
const NUMBER: u64 = 7;

/// How deeply types are followed. What is nested deeper has no values here.
const DEPTH_MAX: usize = 16;

/// The schema of a type, with all that it refers to.
pub struct SampleSchema {
    schema: Value,
    definitions: Map<String, Value>,
}

impl SampleSchema {
    /// Reads the schema of a layout.
    pub fn of(layout: &Layout) -> Self {
        let mut generator = SchemaSettings::draft2020_12().into_generator();
        let schema = (layout.schema)(&mut generator).to_value();
        Self { schema, definitions: generator.take_definitions(true) }
    }

    /// Values that have every alternative among them.
    pub fn samples(&self) -> Vec<Value> {
        self.values(&self.schema, DEPTH_MAX)
    }

    fn values(&self, schema: &Value, depth: usize) -> Vec<Value> {
        let Some(depth) = depth.checked_sub(1) else { return Vec::new() };
        let list = |name: &str| schema.get(name).and_then(Value::as_array);
        if let Some(examples) = list("examples").or_else(|| list("enum")) {
            return examples.clone();
        }
        if let Some(only) = schema.get("const") {
            return vec![only.clone()];
        }
        if let Some(name) = schema.get("$ref").and_then(Value::as_str) {
            let name = name.rsplit('/').next().unwrap_or(name);
            return self.definitions.get(name).map_or(Vec::new(), |it| self.values(it, depth));
        }
        if let Some(branches) = list("oneOf").or_else(|| list("anyOf")) {
            return branches.iter().flat_map(|it| self.values(it, depth)).collect();
        }
        let types = match schema.get("type") {
            Some(Value::Array(types)) => types.iter().filter_map(Value::as_str).collect(),
            Some(Value::String(only)) => vec![only.as_str()],
            _ => Vec::new(),
        };
        types.iter().flat_map(|it| self.of_type(it, schema, depth)).collect()
    }

    fn of_type(&self, name: &str, schema: &Value, depth: usize) -> Vec<Value> {
        let number = |name: &str| schema.get(name).and_then(Value::as_u64);
        match name {
            "array" => vec![self.array(schema, depth)],
            "boolean" => vec![json!(false), json!(true)],
            "integer" => {
                let (min, max) = (number("minimum"), number("maximum"));
                vec![json!(NUMBER.clamp(min.unwrap_or(0), max.unwrap_or(u64::MAX)))]
            }
            "null" => vec![Value::Null],
            "object" => self.objects(schema, depth),
            "string" => {
                let chars = usize::try_from(number("minLength").unwrap_or(1)).unwrap_or(1);
                vec![json!("a".repeat(chars.max(1)))]
            }
            _ => Vec::new(),
        }
    }

    /// All values of the items, as often as there have to be.
    fn array(&self, schema: &Value, depth: usize) -> Value {
        if let Some(parts) = schema.get("prefixItems").and_then(Value::as_array) {
            return parts.iter().filter_map(|it| self.values(it, depth).pop()).collect();
        }
        let count = |name: &str| schema.get(name)?.as_u64().and_then(|it| usize::try_from(it).ok());
        let items = schema.get("items").map_or(Vec::new(), |it| self.values(it, depth));
        let wanted = items.len().max(count("minItems").unwrap_or(0));
        let wanted = wanted.min(count("maxItems").unwrap_or(usize::MAX));
        items.iter().cycle().take(if items.is_empty() { 0 } else { wanted }).cloned().collect()
    }

    /// Objects that have every value of every field among them.
    fn objects(&self, schema: &Value, depth: usize) -> Vec<Value> {
        let properties = schema.get("properties").and_then(Value::as_object);
        let properties = properties.into_iter().flatten();
        let fields: Vec<_> = properties.map(|(name, it)| (name, self.values(it, depth))).collect();
        if fields.iter().any(|(_, values)| values.is_empty()) {
            return Vec::new();
        }
        let count = fields.iter().map(|(_, values)| values.len()).max().unwrap_or(1);
        let object = |at: usize| {
            let fields = fields.iter();
            fields.map(|(name, it)| ((*name).clone(), it[at.min(it.len() - 1)].clone())).collect()
        };
        (0..count).map(object).collect()
    }
}

/// What tells the variants of an enum apart: the name in its JSON. Other values have none.
pub fn variant(value: &Value, layout: &SampleSchema) -> Option<String> {
    layout.schema.get("oneOf").or_else(|| layout.schema.get("enum"))?;
    match value {
        Value::String(name) => Some(name.clone()),
        Value::Object(fields) => fields.keys().next().cloned(),
        Value::Null | Value::Bool(_) | Value::Number(_) | Value::Array(_) => None,
    }
}
