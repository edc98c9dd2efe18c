//! Stored and sent bytes of services: what is deployed cannot change unseen.
//!
//! A file has a line `Type v<layout> <bytes> <json>` for every type that is stored or sent by itself, and for every
//! variant of an enum. Lines of newer layouts are made from schemas; those that are there stay as they are.

use std::collections::BTreeMap;

use data_encoding::HEXLOWER;
use entity::Service;
use entity::layout::TypeLayout;
use entity::service::registry;
use schemars::generate::SchemaSettings;
use serde_json::{Map, Value, json};

/// Types of the model itself, which no service may change.
const OF_THE_MODEL: [&str; 7] = ["()", "Never", "String", "bool", "u16", "u32", "u64"];

#[derive(Clone, Debug, Default, Eq, PartialEq)]
pub struct WireComparison {
    /// Lines for the types and variants that have none yet.
    pub missing: Vec<String>,
    /// Incompatibilities with the released format.
    pub broken: Vec<String>,
}

/// Compares the layouts of a service with the lines of its file.
///
/// # Errors
///
/// A type whose schema yields no value: it needs an example.
pub fn compare(service: &Service, golden: &str) -> Result<WireComparison, String> {
    let registry = registry(std::slice::from_ref(service));
    let events = service.events.iter().map(|it| it.layout);
    let layouts =
        registry.kinds().flat_map(entity::registry::KindDescriptor::layouts).chain(events);
    let mut layouts: BTreeMap<_, _> = layouts.map(|it| (it.name, it)).collect();
    layouts.retain(|name, _| !OF_THE_MODEL.contains(name));
    let mut compared = WireComparison::default();
    let mut covered = Vec::new();
    for line in golden.lines() {
        match read(line, &layouts) {
            Ok(ReleasedLine { name, version, value }) if version == layouts[name].version => {
                covered.push((name, value));
            }
            Ok(_) => {}
            Err(error) => compared.broken.push(format!("{error}: {line}")),
        }
    }
    for layout in layouts.values() {
        let form = SampleSchema::of(layout);
        let known = |sample: &Value| {
            let mut covered = covered.iter().filter(|it| it.0 == layout.name);
            covered.any(|it| variant(&it.1, &form) == variant(sample, &form))
        };
        for sample in form.samples().iter().filter(|it| !known(it)) {
            compared.missing.push(line(layout, &sample.to_string())?);
        }
    }
    Ok(compared)
}

/// A line that is as it was released.
struct ReleasedLine<'a> {
    name: &'a str,
    version: u16,
    value: Value,
}

fn read<'a>(
    line: &'a str,
    layouts: &BTreeMap<&str, TypeLayout>,
) -> Result<ReleasedLine<'a>, String> {
    let mut words = line.splitn(4, ' ');
    let mut word = || words.next().ok_or("the line is cut short");
    let (name, version, bytes, json) = (word()?, word()?, word()?, word()?);
    let layout = layouts.get(name).ok_or("the type is gone, and what was stored with it")?;
    let version = version.strip_prefix('v').and_then(|it| it.parse::<u16>().ok());
    let version = version.ok_or("it names no layout")?;
    let bytes = HEXLOWER.decode(bytes.as_bytes()).or(Err("the bytes are not hexadecimal"))?;
    let shown = (layout.show)(&bytes).map_err(|error| format!("no longer readable ({error})"))?;
    if version == layout.version {
        let written = layout.encode(json).map_err(|error| format!("no longer taken ({error})"))?;
        if written != bytes || shown != json {
            return Err("written otherwise now; add a new layout instead".to_owned());
        }
    }
    let value = serde_json::from_str(json).map_err(|error| error.to_string())?;
    Ok(ReleasedLine { name, version, value })
}

fn line(layout: &TypeLayout, json: &str) -> Result<String, String> {
    let name = layout.name;
    let bytes = layout.encode(json);
    let bytes =
        bytes.map_err(|error| format!("{name} needs an example, {json} is none: {error}"))?;
    let shown = (layout.show)(&bytes).map_err(|error| format!("{name}: {error}"))?;
    let bytes = entity::digest::hex(&bytes);
    Ok(format!("{name} v{} {bytes} {shown}", layout.version))
}

/// Number in samples that any number may be.
const NUMBER: u64 = 7;

/// How deeply types are followed. Types nested deeper have no values here.
const DEPTH_MAX: usize = 16;

/// The schema of a type, from which sample values are generated that cover every alternative.
pub struct SampleSchema {
    schema: Value,
    definitions: Map<String, Value>,
}

impl SampleSchema {
    pub fn of(layout: &TypeLayout) -> Self {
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

/// The name of an enum variant in its JSON; `None` for other values.
pub fn variant(value: &Value, layout: &SampleSchema) -> Option<String> {
    layout.schema.get("oneOf").or_else(|| layout.schema.get("enum"))?;
    match value {
        Value::String(name) => Some(name.clone()),
        Value::Object(fields) => fields.keys().next().cloned(),
        Value::Null | Value::Bool(_) | Value::Number(_) | Value::Array(_) => None,
    }
}
