//! Fields of the index. Tokens and keywords come analysed, with spaces between them.

use cluster::slots::ShardId;
use entity::Time;
use search::search::index::{IndexEntry, hit_id};
use search_view::port::slot_of;
use tantivy::schema::{
    FAST, Field, INDEXED, IndexRecordOption, STORED, Schema, TextFieldIndexing, TextOptions,
};
use tantivy::{TantivyDocument, Term};

/// The keyword of all entries with tokens. BM25 counts only them.
pub(crate) const HAS_TEXT: &str = ":text";

/// Names of the columns.
pub(crate) const AT: &str = "at";
pub(crate) const FACETS: &str = "facets";
pub(crate) const ID: &str = "id";
/// Shard and slot.
pub(crate) const SLOT: &str = "slot";

/// The fields that queries read, once for public entries and once for private ones.
#[derive(Clone, Copy, Debug)]
pub(crate) struct TextFields {
    pub tokens: Field,
    pub keywords: Field,
}

#[derive(Clone, Debug)]
pub(crate) struct IndexFields {
    pub schema: Schema,
    pub public: TextFields,
    pub private: TextFields,
    /// Shard and storage key: what an entry is replaced by, and what a hit names.
    pub key: Field,
    pub shard: Field,
    pub stamp: Field,
    /// [`AT`], [`ID`] and [`SLOT`]
    numbers: [Field; 3],
    facets: Field,
}

impl IndexFields {
    pub(crate) fn new() -> Self {
        let mut schema = Schema::builder();
        let spaced = TextFieldIndexing::default().set_tokenizer("whitespace");
        let tokens = spaced.clone().set_index_option(IndexRecordOption::WithFreqsAndPositions);
        let [tokens, keywords] = [tokens, spaced.set_fieldnorms(false)]
            .map(|it| TextOptions::default().set_indexing_options(it));
        let [public, private] = ["public", "private"].map(|it| TextFields {
            tokens: schema.add_text_field(&format!("{it}_tokens"), tokens.clone()),
            keywords: schema.add_text_field(&format!("{it}_keywords"), keywords.clone()),
        });
        Self {
            public,
            private,
            key: schema.add_bytes_field("key", INDEXED | STORED),
            shard: schema.add_u64_field("shard", INDEXED),
            stamp: schema.add_u64_field("stamp", FAST),
            numbers: [AT, ID, SLOT].map(|it| schema.add_u64_field(it, FAST)),
            facets: schema.add_text_field(FACETS, FAST),
            schema: schema.build(),
        }
    }

    pub(crate) fn key_term(&self, shard: ShardId, key: &[u8]) -> Term {
        Term::from_field_bytes(self.key, &full_key(shard, key))
    }

    pub(crate) fn document(
        &self,
        shard: ShardId,
        key: &[u8],
        stamp: Time,
        entry: &IndexEntry,
    ) -> TantivyDocument {
        let mut document = TantivyDocument::new();
        let text = if entry.is_private { self.private } else { self.public };
        let marker = (!entry.tokens.is_empty()).then_some(HAS_TEXT);
        let keywords: Vec<_> = entry.keywords.iter().map(String::as_str).chain(marker).collect();
        document.add_text(text.tokens, entry.tokens.join(" "));
        document.add_text(text.keywords, keywords.join(" "));
        document.add_bytes(self.key, &full_key(shard, key));
        document.add_u64(self.shard, shard.0.into());
        document.add_u64(self.stamp, stamp.0);
        let slot = u64::from(shard.0) << 16 | u64::from(slot_of(key));
        for (field, value) in self.numbers.into_iter().zip([entry.at.0, hit_id(key), slot]) {
            document.add_u64(field, value);
        }
        for keyword in entry.facets() {
            document.add_text(self.facets, keyword);
        }
        document
    }
}

fn full_key(shard: ShardId, key: &[u8]) -> Vec<u8> {
    [&shard.0.to_be_bytes(), key].concat()
}

/// The storage key in the field `key`.
pub(crate) fn storage_key(full: &[u8]) -> &[u8] {
    full.get(size_of::<u32>()..).unwrap_or_default()
}
