//! Type-erased data layouts, for tests that compare stored and sent bytes with golden files.
//!
//! A layout instantiates the JSON reader, writer and schema of its type, so nothing that ships has them.

use std::collections::BTreeMap;

use bytes::Bytes;
use schemars::{Schema, SchemaGenerator};
use serde_json::Value;

use crate::data::APPLICATION_RELEASE_MAX;
use crate::kind::JsonOutput;
use crate::names::type_name;
use crate::registry::{EncodedOutcome, KindDescriptor, ToJsonFn, show};
use crate::{Data, Refusal, Release};

/// A type that is stored or sent by itself.
#[derive(Clone, Copy, Debug)]
pub struct TypeLayout {
    /// Name of the type.
    pub name: &'static str,
    /// [`Data::VERSION`]
    pub version: u16,
    /// Its JSON form.
    pub schema: fn(&mut SchemaGenerator) -> Schema,
    /// The JSON of encoded bytes, in this layout or any before it.
    pub show: ToJsonFn,
    /// Takes a value, not a text: routes have instantiated that deserializer already.
    encode: fn(&Value) -> serde_json::Result<Bytes>,
}

impl TypeLayout {
    /// The layout of a type.
    pub fn of<D: Data + JsonOutput>() -> Self {
        Self {
            name: if std::any::type_name::<D>().starts_with("entity::page::Page<") {
                page_name(std::any::type_name::<D>())
            } else {
                type_name::<D>()
            },
            version: D::VERSION,
            schema: D::sample_schema,
            show: show::<D>,
            encode: |json| {
                D::from_sample(json)
                    .map(|it| it.encoded(Release::NEWEST.with_application(APPLICATION_RELEASE_MAX)))
            },
        }
    }

    /// Encodes a value from its JSON, in the newest layout.
    ///
    /// # Errors
    ///
    /// Why the text is not a value of the type.
    pub fn encode(&self, json: &str) -> Result<Bytes, String> {
        let encoded = serde_json::from_str(json).and_then(|it| (self.encode)(&it));
        encoded.map_err(|error| error.to_string())
    }

    /// The JSON of encoded bytes, or the decoding error.
    pub fn text(&self, bytes: &[u8]) -> String {
        (self.show)(bytes).unwrap_or_else(|error| error.to_string())
    }
}

/// The name of a page with its type parameters, without modules and spaces, such as `Page<Member,UserId>`.
fn page_name(path: &str) -> &'static str {
    let parts = path.split_inclusive(['<', '(', ',']);
    parts.filter_map(|it| it.trim().rsplit("::").next()).collect::<String>().leak()
}

/// The layouts of a command or query.
#[derive(Clone, Copy, Debug)]
pub struct RequestLayouts {
    /// The command or query itself.
    pub request: TypeLayout,
    /// Its reply.
    pub reply: TypeLayout,
    /// Its refusal.
    pub refusal: TypeLayout,
}

impl RequestLayouts {
    pub(crate) fn of<R: Data + JsonOutput, Reply: Data + JsonOutput, Error: Refusal>() -> Self {
        Self {
            request: TypeLayout::of::<R>(),
            reply: TypeLayout::of::<Reply>(),
            refusal: TypeLayout::of::<Error>(),
        }
    }

    /// An encoded outcome as text.
    pub fn show_outcome(&self, outcome: &EncodedOutcome) -> String {
        match outcome {
            EncodedOutcome::Reply(bytes) => format!("ok {}", self.reply.text(bytes)),
            EncodedOutcome::Refusal(bytes) => format!("refused {}", self.refusal.text(bytes)),
        }
    }
}

impl KindDescriptor {
    /// The layouts of all types that this kind stores or sends, without duplicates, ordered by name.
    pub fn layouts(&self) -> Vec<TypeLayout> {
        let entries = self.commands.iter().chain(&self.queries).map(|it| it.layouts);
        let sent = entries.flat_map(|it| [it.request, it.reply, it.refusal]);
        let all = sent.chain([self.head]).chain(self.tables.iter().map(|it| it.row));
        let by_name: BTreeMap<_, _> = all.map(|it| (it.name, it)).collect();
        by_name.into_values().collect()
    }
}
