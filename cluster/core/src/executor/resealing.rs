//! Resealing: one pass over the rows that hold credentials seals them under the current key.
//!
//! A pass belongs to one activation, whose handlers seal under the same key. If it finds nothing locked, it leaves a mark
//! that spares later activations the pass. One with another key removes the mark before it writes anything else.

use bytes::Bytes;
use entity::Key;
use entity::sealing::{ResealedRow, Sealer, purpose_of};
use entity::transaction::{EntityRowType, Range, RowReadResult, RowRequest, ScanOrder};

use super::operator::ShardRequestError;
use super::shard::Executor;
use super::stored::KeyedReply;
use super::view::{FetchedRows, UncommittedValue};
use crate::credentials::{LockedCredential, LockedCredentials, cursor};
use crate::ledger::{FetchResult, Ledger};
use crate::limits::BATCH_BYTES;
use crate::request::ShardFailure;
use crate::slots::META;
use crate::storage::{self, RowClass};

/// Rows of one read. Few, because most rows after a credential are discarded.
const READ_ROWS: usize = 32;

/// Most reads of one step. The shard handles nothing else meanwhile.
const STEP_READS_MAX: usize = 32;

/// Most rows with credentials in one step.
const STEP_ROWS_MAX: usize = 100;

/// Progress of this activation's resealing pass.
#[derive(Debug, Default)]
pub(super) struct ResealProgress {
    /// The row of [`RowClass::SealedUnder`].
    pub(super) mark: Option<Bytes>,
    /// The key at which the pass resumes.
    from: Vec<u8>,
    pub(super) is_done: bool,
    /// The key of the first row with a locked credential.
    first_locked: Option<Vec<u8>>,
}

/// Rows that may hold credentials.
struct CredentialRowPage {
    rows: Vec<(Bytes, Bytes)>,
    /// The key at which to resume; none at the end of the shard.
    next: Option<Vec<u8>>,
}

impl Executor {
    /// The sealer for what this activation writes. The meta group has no credentials, and has to work under any secret.
    pub(super) fn sealer(&self) -> &Sealer {
        if self.setup.shard == META { Sealer::none() } else { &self.setup.registry.settings.sealer }
    }

    /// Identifies the key that seals and the tables with credentials, so that a new such table gets a pass too.
    fn own_mark(&self) -> Option<Bytes> {
        let mut purpose = b"mark".to_vec();
        for descriptor in self.setup.registry.kinds() {
            for table in descriptor.tables.iter().filter(|it| it.reseal.is_some()) {
                (descriptor.tag, table.tag).encode(&mut purpose);
            }
        }
        self.sealer().seal(&purpose, &[]).map(Bytes::from)
    }

    /// After loading: trusts the mark of its own key, and removes any other.
    pub(super) fn check_sealing_mark(&mut self) {
        let Some(mark) = self.resealing.mark.take() else { return };
        self.resealing.is_done = Some(mark) == self.own_mark();
        if !self.resealing.is_done && !probe::mutant!(SealingMarkKept) {
            self.batch.write(storage::sealed_under(), None);
            self.batch.commands += 1;
        }
    }

    /// Takes one step of the pass. Returns whether rows are left.
    pub(super) fn reseal(
        &mut self,
        ledger: &dyn Ledger,
        fetched: &FetchedRows,
    ) -> Result<bool, ShardRequestError> {
        let mark = self.own_mark().filter(|_| !self.is_being_filled());
        let mark = mark.ok_or(ShardRequestError::Failure(ShardFailure::Malformed))?;
        if self.resealing.is_done {
            return Ok(false);
        }
        let page = self.credential_rows(
            ledger,
            fetched,
            &self.resealing.from,
            Some(RowClass::ReplyOutside),
        )?;
        let mut writes = Vec::new();
        for (key, row) in page.rows {
            let (new_key, new_row) = if storage::class_of(&key).is_some() {
                let Ok(open) = KeyedReply::open(self.sealer(), &key, &row) else { continue };
                (key.clone(), KeyedReply::seal(self.sealer(), &key, open))
            } else {
                let (prefix, resealed) = self.resealed(&key, &row);
                if !resealed.locked.is_empty() {
                    self.resealing.first_locked.get_or_insert_with(|| key.to_vec());
                }
                (storage::join(prefix, &resealed.key), resealed.row)
            };
            if new_key != key {
                writes.extend([(key, None), (new_key, Some(new_row))]);
            } else if new_row != row {
                writes.push((new_key, Some(new_row)));
            }
        }

        for (key, row) in writes {
            self.write_row(key, row);
        }
        self.resealing.is_done = page.next.is_none();
        self.resealing.from = page.next.unwrap_or_default();
        if self.resealing.is_done && self.resealing.first_locked.is_none() {
            self.batch.write(storage::sealed_under(), Some(mark));
        }
        Ok(!self.resealing.is_done)
    }

    /// Lists the locked credentials among the rows from a key on. That waits for the pass: until then, the key of a row
    /// may be a credential.
    pub(super) fn find_locked(
        &self,
        ledger: &dyn Ledger,
        fetched: &FetchedRows,
        from: &[u8],
    ) -> Result<LockedCredentials, ShardRequestError> {
        let (shard, mut found) = (self.setup.shard, LockedCredentials::default());
        if !self.resealing.is_done {
            found.pending_shards.push(shard.0);
            return Ok(found);
        }
        let Some(first) = self.resealing.first_locked.as_deref() else { return Ok(found) };
        let page = self.credential_rows(ledger, fetched, from.max(first), None)?;
        for (key, row) in page.rows {
            let (_, ResealedRow { key_text, locked, .. }) = self.resealed(&key, &row);
            if let Some((_, kind, entity, _)) = storage::entity_of(&key)
                && !locked.is_empty()
            {
                let descriptor = self.descriptor(kind);
                found.credentials.push(LockedCredential {
                    id: cursor(shard, &storage::join(&key, &[0])),
                    kind: descriptor.name.to_owned(),
                    key: (descriptor.show_key)(entity),
                    row: key_text,
                    name: locked.join(", "),
                });
            }
        }
        found.next = page.next.map(|it| cursor(shard, &it));
        Ok(found)
    }

    /// The key prefix of a row's table, and the row as it is to be stored. An unreadable row stays, and counts as locked.
    fn resealed<'k>(&self, key: &'k [u8], row: &Bytes) -> (&'k [u8], ResealedRow) {
        let resealed = storage::entity_of(key).and_then(|(_, kind, entity, rest)| {
            let ([_, tag], own) = rest.split_first_chunk()?;
            let reseal = self.descriptor(kind).tables.iter().find(|it| it.tag == *tag)?.reseal?;
            let purpose = purpose_of(kind, entity);
            let resealed = reseal(self.sealer(), self.setup.release.runtime(), &purpose, own, row)?;
            Some((&key[..key.len() - own.len()], resealed))
        });
        resealed.unwrap_or_else(|| {
            let (row, locked) = (row.clone(), vec!["an unreadable row".to_owned()]);
            (key, ResealedRow { key: Vec::new(), key_text: String::new(), row, locked })
        })
    }

    /// Reads the next rows of tables with credentials, and those of a class.
    fn credential_rows(
        &self,
        ledger: &dyn Ledger,
        fetched: &FetchedRows,
        from: &[u8],
        class: Option<RowClass>,
    ) -> Result<CredentialRowPage, ShardRequestError> {
        let slots = self.setup.directory.range(self.setup.shard);
        let (mut from, to) = (from.to_vec().max(slots.start.to_bytes()), slots.end.to_bytes());
        let (mut rows, mut bytes) = (Vec::new(), 0);
        for read in 0..STEP_READS_MAX {
            if from >= to {
                return Ok(CredentialRowPage { rows, next: None });
            }
            // Only committed rows determine where to resume: an uncommitted one may come after rows that were not read.
            let (order, limit) = (ScanOrder::Up, READ_ROWS);
            let range = Range { from: from.clone(), to: to.clone(), order, limit };
            let committed = match fetched.get(&RowRequest::Rows(range.clone())) {
                Some(FetchResult::Rows(rows)) => rows.clone(),
                Some(FetchResult::Row(_)) | None => match ledger.scan(&range) {
                    RowReadResult::Ready(rows) => rows,
                    RowReadResult::Miss if read == 0 => {
                        return Err(ShardRequestError::Row(RowRequest::Rows(range)));
                    }
                    RowReadResult::Miss => break,
                },
            };
            let is_last = committed.len() < limit;
            for (key, row) in committed {
                if let Some(next) = self.skip_from(&key, class) {
                    from = next;
                    continue;
                }
                from = storage::join(&key, &[0]).to_vec();
                let row = match self.overlay.get(&key) {
                    Some(UncommittedValue::Written(row)) => row.clone(),
                    Some(UncommittedValue::Removed) => continue,
                    None => row,
                };
                bytes += row.len();
                rows.push((key, row));
                if rows.len() == STEP_ROWS_MAX || bytes >= BATCH_BYTES / 2 {
                    return Ok(CredentialRowPage { rows, next: Some(from) });
                }
            }
            if is_last {
                return Ok(CredentialRowPage { rows, next: None });
            }
        }
        Ok(CredentialRowPage { rows, next: Some(from) })
    }

    /// None if the row of this key must be read; otherwise the next key worth seeking to.
    fn skip_from(&self, key: &[u8], class: Option<RowClass>) -> Option<Vec<u8>> {
        let (slot, kind) = <(u16, u16)>::from_bytes(&key[..4]).expect("every key has both");
        let descriptor = self.setup.registry.kind(kind).filter(|it| it.has_credentials());
        if let Some((descriptor, (.., rest))) = descriptor.zip(storage::entity_of(key)) {
            let tables = descriptor.tables.iter().filter(|it| it.reseal.is_some());
            let starts = tables.map(|it| [EntityRowType::Row as u8, it.tag]);
            let start = starts.filter(|it| rest.starts_with(it) || rest < &it[..]).min();
            let (entity, start) = (&key[..key.len() - rest.len()], start.unwrap_or([u8::MAX; 2]));
            return (!rest.starts_with(&start)).then(|| [entity, &start].concat());
        }
        let is_wanted = class.is_some_and(|it| storage::class_of(key) == Some(it as u8));
        (!is_wanted).then(|| {
            let next = self.setup.registry.kinds().find(|it| it.tag > kind && it.has_credentials());
            next.map_or((slot + 1, 0), |it| (slot, it.tag)).to_bytes()
        })
    }
}
