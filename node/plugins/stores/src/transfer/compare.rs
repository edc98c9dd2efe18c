//! Compares every value and expiry of a source with what a store returns.

use std::collections::BTreeMap;

use rdb::RdbValue;
use rdb::file::{RdbItem, RdbKey};
use redis::cmd;
use serde_json::json;

use crate::transfer::TransferError;
use crate::transfer::report::{PassReport, TransferOutput, library_name};
use crate::transfer::server::{RemoteServer, ServerKind, milliseconds};
use crate::transfer::source::{KeyBatch, KeySource, admit, check};
use crate::transfer::write::STAGING_PREFIX;

/// Tolerance for the expiries of an old Redis: they are the sum of two replies.
const OLD_TOLERANCE_MS: u64 = 1_000;

/// Reports each key and function library of a source that is missing or different in a store, and fails if there is
/// one. It writes nothing.
pub fn compare(
    source: &str,
    store: &str,
    to: &mut dyn TransferOutput,
) -> Result<(), TransferError> {
    let (mut source, mut store) = (KeySource::open(source)?, RemoteServer::store(store)?);
    check(&mut source, &store.databases()?, to)?;
    KeyComparison::run(&mut source, store, to)?.verdict(false)
}

#[derive(Default)]
pub(crate) struct KeyComparison {
    tolerance_ms: u64,
    equal_keys: u64,
    equal_libraries: u64,
    expired: u64,
    unsupported: u64,
    differences: u64,
    /// Keys of the source that the store has, equal or not.
    found: u64,
}

impl KeyComparison {
    pub(crate) fn run(
        source: &mut KeySource,
        mut store: RemoteServer,
        to: &mut dyn TransferOutput,
    ) -> Result<Self, TransferError> {
        let (mut report, mut batch) = (PassReport::new(to, "comparing"), KeyBatch::default());
        let (databases, libraries) = (store.databases()?, store.libraries()?);
        let is_old = matches!(source, KeySource::Server(it) if it.kind == ServerKind::OldRedis);
        let mut it =
            Self { tolerance_ms: if is_old { OLD_TOLERANCE_MS } else { 0 }, ..Self::default() };
        source.visit(&mut report, |report, item| {
            match admit(item, &databases) {
                RdbItem::Key(key, value) => it.keys(batch.push(key, value), &mut store, report)?,
                RdbItem::Library(source) if libraries.contains(&source) => it.equal_libraries += 1,
                RdbItem::Library(source) => {
                    it.differences += 1;
                    report.finding("missing", &library_name(&source))?;
                }
                RdbItem::Unsupported(..) => it.unsupported += 1,
                RdbItem::ModuleData(_) => {}
            }
            Ok(())
        })?;
        it.keys(batch.keys, &mut store, &mut report)?;
        databases.into_keys().try_for_each(|it| report_leftovers(&mut store, it, &mut report))?;
        let all: u64 = store.databases()?.values().sum();
        let (mut lines, mut json) = (Vec::new(), json!({ "type": "summary" }));
        for (field, name, count) in [
            ("equal_keys", "equal keys", it.equal_keys),
            ("equal_libraries", "equal function libraries", it.equal_libraries),
            ("expired_keys", "expired keys", it.expired),
            ("unsupported_keys", "unsupported keys", it.unsupported),
            ("differences", "missing or different", it.differences),
            ("other_keys", "other keys in the store", all.saturating_sub(it.found)),
        ] {
            lines.push(format!("{count:>10} {name}"));
            json[field] = count.into();
        }
        report.entry(&lines.join("\n"), &json)?;
        Ok(it)
    }

    pub(crate) fn verdict(&self, skips_unsupported: bool) -> Result<(), TransferError> {
        match self.differences + if skips_unsupported { 0 } else { self.unsupported } {
            0 => Ok(()),
            count => Err(TransferError::Differences(count)),
        }
    }

    fn keys(
        &mut self,
        keys: Vec<(RdbKey, RdbValue)>,
        store: &mut RemoteServer,
        report: &mut PassReport<'_>,
    ) -> Result<(), TransferError> {
        let Some(database) = keys.first().map(|it| it.0.database) else { return Ok(()) };
        let names: Vec<_> = keys.iter().map(|it| it.0.name.clone()).collect();
        let mut stored = BTreeMap::new();
        store.read(database, &names, &mut |item| {
            if let RdbItem::Key(key, _) | RdbItem::Unsupported(key, _) = &item {
                stored.insert(key.name.clone(), item);
            }
            Ok(())
        })?;
        // Taken after the reads, so that all that had expired for them has expired here.
        let now = milliseconds(store.call(&cmd("TIME"))?);
        for (key, mut value) in keys {
            normalize(&mut value, now);
            if value.is_empty() || key.expires_at.is_some_and(|it| it <= now + self.tolerance_ms) {
                self.expired += 1;
                continue;
            }
            let stored = stored.get_mut(&key.name);
            self.found += u64::from(stored.is_some());
            match self.difference((&key, &value), stored, now) {
                None => self.equal_keys += 1,
                Some(difference) => {
                    self.differences += 1;
                    report.key(difference, &key, None)?;
                }
            }
        }
        Ok(())
    }

    fn difference(
        &self,
        wanted: (&RdbKey, &RdbValue),
        stored: Option<&mut RdbItem>,
        now: u64,
    ) -> Option<&'static str> {
        let Some(stored) = stored else { return Some("missing") };
        let RdbItem::Key(key, value) = stored else { return Some("changing") };
        normalize(value, now);
        if value != wanted.1 {
            return Some("different value");
        }
        let [one, other] = [key, wanted.0].map(|it| it.expires_at.unwrap_or(u64::MAX));
        (one.abs_diff(other) > self.tolerance_ms).then_some("different expiry")
    }
}

/// Names the keys that an import has not finished. They stay, because the import of another primary may be building them.
fn report_leftovers(
    store: &mut RemoteServer,
    database: u64,
    report: &mut PassReport<'_>,
) -> Result<(), TransferError> {
    store.scan_keys(database, STAGING_PREFIX, |_, names| {
        let mut keys = names.into_iter().map(|name| RdbKey { database, name, expires_at: None });
        keys.try_for_each(|it| report.key("unfinished", &it, None))
    })
}

fn normalize(value: &mut RdbValue, now: u64) {
    value.expire_fields(now);
    value.sort();
}
