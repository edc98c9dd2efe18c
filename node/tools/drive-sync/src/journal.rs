//! Journal of the state. A scoped pass appends the part that it may have changed to the state's file, as a line of JSON and
//! a line with its hash. A kill may tear the last record, which leaves the state as it was before.

use std::collections::BTreeSet;
use std::fs::File;
use std::io::Write;
use std::mem::take;
use std::path::Path;

use drive::drive::api::{BlockHash, ChangeCursor, RevisionId};
use drive::drive::reconcile::{Base, Scope, Tree};
use serde::{Deserialize, Serialize};

use crate::discard::DiscardedFile;
use crate::state::{HashedFile, SyncState};

/// What the next record needs to know.
#[derive(Debug, Default)]
pub(crate) struct SyncJournal {
    /// How much may be appended before the file is written anew: at first the size of the state, and nothing after a torn record.
    pub(crate) room_bytes: u64,
    /// How many of the discarded files are saved.
    pub(crate) discarded_count: usize,
}

#[derive(Deserialize, Serialize)]
struct SyncJournalRecord {
    scope: Scope,
    remote: Tree,
    base: Base,
    hashed: Vec<HashedFile>,
    cursor: Option<ChangeCursor>,
    uploaded: Vec<(RevisionId, Option<ChangeCursor>)>,
    held_deletes: BTreeSet<String>,
    discarded: Vec<DiscardedFile>,
}

impl SyncState {
    /// Appends a record, and yields the room that is left. If it yields none, the whole state has to be written.
    pub(crate) fn append(&mut self, scope: &Scope, file: &Path) -> Option<u64> {
        let SyncJournal { room_bytes, discarded_count } = take(&mut self.journal);
        if scope.is_whole() {
            return None;
        }
        let mut base = self.base.part(scope);
        let ids = base.local_ids().filter_map(|it| *it.1);
        let inodes = ids.filter_map(|it| u64::try_from(it.0 & u128::from(u64::MAX)).ok());
        let hashed = inodes.filter_map(|it| self.hashed.get(&it)).cloned().collect();
        let record = SyncJournalRecord {
            scope: scope.clone(),
            remote: scope.part(&self.remote),
            base,
            hashed,
            cursor: self.cursor,
            uploaded: self.uploaded.clone(),
            held_deletes: self.held_deletes.clone(),
            discarded: self.discarded[discarded_count..].to_vec(),
        };
        let json = serde_json::to_string(&record).ok()?;
        let lines = format!("\n{json}\n{}", BlockHash::of(json.as_bytes()));
        let left = room_bytes.checked_sub(lines.len() as u64)?;
        let mut file = File::options().append(true).open(file).ok()?;
        file.write_all(lines.as_bytes()).and_then(|()| file.sync_data()).ok()?;
        Some(left)
    }

    /// Reads the lines of the state's file, or says how they are damaged.
    pub(crate) fn decode(lines: &[Vec<u8>]) -> Result<Self, String> {
        const WRONG: &str = "it does not have its hash";
        let mut pairs = lines.chunks(2);
        let first = pairs.next().ok_or("it is empty")?;
        let has_hash = first.get(1).is_some_and(|it| !it.is_empty());
        if has_hash && !is_intact(first) {
            return Err(WRONG.to_owned());
        }
        let mut state: Self = serde_json::from_slice(&first[0]).map_err(|it| it.to_string())?;
        let mut room = if has_hash { first[0].len() } else { 0 };
        while let Some(pair) = pairs.next() {
            if is_intact(pair) {
                state.replay(serde_json::from_slice(&pair[0]).map_err(|it| it.to_string())?);
                room = room.saturating_sub(pair[0].len());
            } else if pairs.next().is_some() {
                return Err(WRONG.to_owned());
            } else {
                room = 0;
            }
        }
        state.journal.room_bytes = room as u64;
        Ok(state)
    }

    fn replay(&mut self, record: SyncJournalRecord) {
        record.scope.replace(&mut self.remote, record.remote);
        self.base.replace(&record.scope, record.base);
        self.hashed.extend(record.hashed.into_iter().map(|it| (it.stamp.inode, it)));
        (self.cursor, self.uploaded) = (record.cursor, record.uploaded);
        (self.held_deletes, self.settled) = (record.held_deletes, None);
        self.discarded.extend(record.discarded);
    }
}

fn is_intact(pair: &[Vec<u8>]) -> bool {
    matches!(pair, [json, hash] if *hash == BlockHash::of(json).to_string().into_bytes())
}

#[cfg(test)]
mod tests {
    use std::fs;

    use drive::drive::reconcile::Item;

    use super::*;
    use crate::state::StateFolder;

    #[test]
    fn a_torn_record_is_dropped_and_a_damaged_one_is_refused() {
        let root = std::env::temp_dir().join(format!("roost-journal-{}", std::process::id()));
        fs::create_dir_all(&root).unwrap();
        let (store, file) = (StateFolder::open(&root).unwrap().0, root.join(".roost/state.json"));
        let (mut state, mut ends) = (SyncState::default(), Vec::new());
        state.remote.extend((0..9).map(|it| (format!("\0n{it}"), Item::default())));
        for key in ["\0a", "\0b", "\0c"] {
            let mut scope = Scope::empty();
            scope.add(key);
            state.remote.insert(key.to_owned(), Item::default());
            store.save(&mut state, &scope).unwrap();
            ends.push(fs::read(&file).unwrap().len());
        }
        let mut bytes = fs::read(&file).unwrap();
        for end in ends[0]..=ends[2] {
            fs::write(&file, &bytes[..end]).unwrap();
            let found = SyncState::read(&root).unwrap().unwrap();
            assert_eq!(found.remote.len(), 9 + ends.partition_point(|it| *it <= end), "{end}");
            assert_eq!(found.journal.room_bytes > 0, ends.contains(&end), "{end}");
        }
        bytes[ends[0] + 5] ^= 1;
        fs::write(&file, bytes).unwrap();
        assert!(SyncState::read(&root).unwrap_err().to_string().contains("state_damaged"));
        fs::remove_dir_all(root).unwrap();
    }
}
