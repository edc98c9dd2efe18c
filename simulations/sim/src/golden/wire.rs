//! Stored and sent bytes of services: what is deployed cannot change unseen.
//!
//! A file has a line `Type v<layout> <bytes> <json>` for every type that is stored or sent by itself, and for every
//! variant of an enum. Lines of newer layouts are made from schemas; those that are there stay as they are.

use std::collections::BTreeMap;

use data_encoding::HEXLOWER;
use entity::Service;
use entity::layout::Layout;
use entity::service::registry;
use serde_json::Value;

use super::samples::{SampleSchema, variant};

/// Types of the model itself, which no service may change.
const OF_THE_MODEL: [&str; 7] = ["()", "Never", "String", "bool", "u16", "u32", "u64"];

/// What came of a comparison.
#[derive(Clone, Debug, Default, Eq, PartialEq)]
pub struct WireComparison {
    /// Lines for what has none yet.
    pub missing: Vec<String>,
    /// What is no longer as it was released.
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

fn read<'a>(line: &'a str, layouts: &BTreeMap<&str, Layout>) -> Result<ReleasedLine<'a>, String> {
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

fn line(layout: &Layout, json: &str) -> Result<String, String> {
    let name = layout.name;
    let bytes = layout.encode(json);
    let bytes =
        bytes.map_err(|error| format!("{name} needs an example, {json} is none: {error}"))?;
    let shown = (layout.show)(&bytes).map_err(|error| format!("{name}: {error}"))?;
    let bytes = entity::digest::hex(&bytes);
    Ok(format!("{name} v{} {bytes} {shown}", layout.version))
}
