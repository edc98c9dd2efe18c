//! Cache for [sparse queries](entity::sparse): whether an entity gives the usual answer. An entry is valid as long as one
//! of the [read cache](super::cache), and a thousand are looked up under one lock, without a copy.

use std::collections::{BTreeMap, BTreeSet};

use cluster::slots::{ShardId, SlotDirectory};
use cluster::stream::ChangeMark;
use entity::sparse::{SparseQuery, SparseQuestion};
use entity::{EntityAddress, Id, Key};

/// Memory of an entry with its nodes in two trees, in bytes.
const ENTRY_BYTES: usize = 192;

/// Most questions. A program has a few, so they are searched one by one.
const QUESTIONS_MAX: usize = 16;

/// Entries are named by the index of their question, and the key of their entity.
#[derive(Default)]
pub(super) struct SparseAnswerCache {
    /// The number of shards for which the entries were made. A split moves entities away from their shard.
    shard_count: u32,
    questions: Vec<SparseQuestion>,
    entries: BTreeMap<(usize, Id), SparseEntry>,
    marks: BTreeSet<(ChangeMark, usize, Id)>,
    tickets: u64,
}

struct SparseEntry {
    shard: ShardId,
    /// The subscription session that was trusted before the query was sent.
    session: u64,
    /// Identifies the look-up that may fill it.
    ticket: u64,
    /// None while the answer is in flight.
    is_usual: Option<bool>,
}

/// The result of a look-up. The entities in neither list give the usual answer.
pub(crate) struct SparseLookup {
    pub(crate) unusual: Vec<Id>,
    /// The entities that have to be asked.
    pub(crate) missing: Vec<Id>,
    question: usize,
    ticket: u64,
}

impl SparseAnswerCache {
    /// Looks entities up, and starts to fill the missing entries that fit. `trusted` returns the session with a shard.
    pub(super) fn look_up(
        &mut self,
        query: &SparseQuery,
        directory: &SlotDirectory,
        bytes_max: usize,
        mut trusted: impl FnMut(ShardId) -> Option<u64>,
    ) -> SparseLookup {
        if self.shard_count != directory.count() {
            self.take_all();
            self.shard_count = directory.count();
        }
        let question = self.index_of(&query.question);
        self.tickets += 1;
        let ticket = self.tickets;
        let (mut unusual, mut missing) = (Vec::new(), Vec::new());
        for &id in &query.ids {
            let entry = self.entries.get(&(question, id));
            let is_valid = |it: &&SparseEntry| {
                trusted(it.shard) == Some(it.session) || probe::mutant!(SparseSessionIgnored)
            };
            match entry.filter(is_valid).and_then(|it| it.is_usual) {
                Some(true) => {}
                Some(false) => unusual.push(id),
                None => missing.push(id),
            }
        }
        for &id in &missing {
            let address = EntityAddress { kind: query.question.kind, key: id.to_bytes() };
            let shard = directory.shard_of(&address.key);
            if let Some(session) = trusted(shard)
                && (self.bytes() < bytes_max || self.entries.contains_key(&(question, id)))
            {
                self.marks.insert((ChangeMark::of(&address), question, id));
                let entry = SparseEntry { shard, session, ticket, is_usual: None };
                self.entries.insert((question, id), entry);
            }
        }
        SparseLookup { unusual, missing, question, ticket }
    }

    /// Fills the entries of a look-up, unless their entity has changed since. `are_usual` is in the order of the missing
    /// entities, with none for each that has not answered.
    pub(super) fn fill(&mut self, lookup: &SparseLookup, are_usual: &[Option<bool>]) {
        for (id, is_usual) in lookup.missing.iter().zip(are_usual) {
            let entry = self.entries.get_mut(&(lookup.question, *id));
            if let Some(entry) = entry.filter(|it| it.ticket == lookup.ticket) {
                entry.is_usual = *is_usual;
            }
        }
    }

    /// Invalidates the entries of a changed entity.
    pub(super) fn forget(&mut self, mark: ChangeMark) {
        if probe::mutant!(SparseChangesMissed) {
            return;
        }
        let range = (mark, 0, Id(0))..=(mark, usize::MAX, Id(u128::MAX));
        for (_, question, id) in self.marks.extract_if(range, |_| true) {
            self.entries.remove(&(question, id));
        }
    }

    pub(super) fn bytes(&self) -> usize {
        self.entries.len() * ENTRY_BYTES
    }

    /// Empties the cache, and returns its contents. Tickets are never reused.
    pub(super) fn take_all(&mut self) -> Self {
        let (shard_count, tickets) = (self.shard_count, self.tickets);
        std::mem::replace(self, Self { shard_count, tickets, ..Self::default() })
    }

    fn index_of(&mut self, question: &SparseQuestion) -> usize {
        if let Some(index) = self.questions.iter().position(|it| it == question) {
            return index;
        }
        if self.questions.len() == QUESTIONS_MAX {
            self.take_all();
        }
        self.questions.push(question.clone());
        self.questions.len() - 1
    }
}

#[cfg(test)]
mod tests {
    use probe::{Mutant, assert_kills};

    use super::*;

    const ALL: [Id; 3] = [Id(1), Id(2), Id(3)];

    /// Only the second entity is unusual.
    const ANSWERS: [Option<bool>; 3] = [Some(true), Some(false), Some(true)];

    fn query(tag: u16) -> SparseQuery {
        let question = SparseQuestion { kind: 1, tag, body: Vec::new(), usual: Vec::new() };
        SparseQuery { question, ids: ALL.to_vec() }
    }

    fn look_up(cache: &mut SparseAnswerCache, session: Option<u64>) -> SparseLookup {
        cache.look_up(&query(1), &SlotDirectory::even(2), usize::MAX, |_| session)
    }

    fn filled() -> SparseAnswerCache {
        let mut cache = SparseAnswerCache::default();
        let lookup = look_up(&mut cache, Some(1));
        assert_eq!(lookup.missing, ALL);
        cache.fill(&lookup, &ANSWERS);
        cache
    }

    fn change(cache: &mut SparseAnswerCache, id: Id) {
        cache.forget(ChangeMark::of(&EntityAddress { kind: 1, key: id.to_bytes() }));
    }

    #[test]
    fn only_changed_entities_are_asked_again() {
        assert_kills(Mutant::SparseChangesMissed, || {
            let mut cache = filled();
            let lookup = look_up(&mut cache, Some(1));
            assert_eq!((lookup.unusual, lookup.missing), (vec![Id(2)], vec![]));

            change(&mut cache, Id(1));
            change(&mut cache, Id(2));
            let lookup = look_up(&mut cache, Some(1));
            assert_eq!(lookup.missing, [Id(1), Id(2)]);
            cache.fill(&lookup, &[Some(false), Some(true)]);
            let lookup = look_up(&mut cache, Some(1));
            assert_eq!((lookup.unusual, lookup.missing), (vec![Id(1)], vec![]));
        });
    }

    #[test]
    fn nothing_is_known_in_a_new_session_or_without_one() {
        assert_kills(Mutant::SparseSessionIgnored, || {
            for session in [Some(2), None] {
                assert_eq!(look_up(&mut filled(), session).missing, ALL);
            }
        });
    }

    #[test]
    fn nothing_is_known_after_a_split_or_of_another_question() {
        for (tag, shard_count) in [(1, 3), (2, 2)] {
            let directory = SlotDirectory::even(shard_count);
            assert_eq!(
                filled().look_up(&query(tag), &directory, usize::MAX, |_| Some(1)).missing,
                ALL
            );
        }
    }

    #[test]
    fn an_answer_that_may_be_older_than_a_change_is_not_kept() {
        let mut cache = SparseAnswerCache::default();
        let first = look_up(&mut cache, Some(1));
        change(&mut cache, Id(1));
        cache.fill(&first, &ANSWERS);
        assert_eq!(look_up(&mut cache, Some(1)).missing, [Id(1)]);
        cache.fill(&first, &ANSWERS);
        assert_eq!(look_up(&mut cache, Some(1)).missing, [Id(1)], "it belongs to a later look-up");
    }

    #[test]
    fn it_stays_within_its_bytes() {
        let mut cache = SparseAnswerCache::default();
        let lookup =
            cache.look_up(&query(1), &SlotDirectory::even(2), 2 * ENTRY_BYTES, |_| Some(1));
        cache.fill(&lookup, &ANSWERS);
        assert_eq!(cache.bytes(), 2 * ENTRY_BYTES);
        assert_eq!(look_up(&mut cache, Some(1)).missing, [Id(3)]);
    }
}
