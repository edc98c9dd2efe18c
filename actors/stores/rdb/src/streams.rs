//! Encodings of streams. Entries stand in nodes, which are listpacks: the counts of live and deleted entries and the usual
//! field names, and then each entry with its id relative to that of the node. Each later encoding adds to the one before.

use std::collections::BTreeMap;

use crate::encode::RdbOutput;
use crate::error::{RdbError, ensure};
use crate::input::RdbInput;
use crate::packed::{Listpack, number};
use crate::tag;
use crate::value::{RdbConsumerGroup, RdbPendingEntry, RdbStream};

/// Flags of an entry: it is deleted; it has the field names of its node, so it lists only values.
const DELETED: u64 = 1;
const SAME_NAMES: u64 = 2;

/// A node ends after this many entries, or bytes of their strings. Source: the defaults of Redis.
const NODE_MAX: (usize, usize) = (100, 4_096);

/// Counters are replied as signed integers.
const COUNT_MAX: u64 = i64::MAX.unsigned_abs();

const NODE: &str = "stream node";
const GROUP: &str = "consumer group";

type RdbStreamEntry = (u128, Vec<Vec<u8>>);

/// The elements of a node that are not read yet.
struct StreamNodeReader(std::vec::IntoIter<Vec<u8>>);

impl StreamNodeReader {
    fn string(&mut self) -> Result<Vec<u8>, RdbError> {
        self.0.next().ok_or(RdbError::Malformed(NODE))
    }

    fn integer(&mut self) -> Result<u64, RdbError> {
        number(&self.string()?).map(i64::cast_unsigned)
    }

    /// A count, and `width` strings for each.
    fn strings(&mut self, width: u64) -> Result<Vec<Vec<u8>>, RdbError> {
        (0..self.integer()?.saturating_mul(width)).map(|_| self.string()).collect()
    }
}

impl RdbInput<'_> {
    pub(crate) fn stream(&mut self, tag: u8) -> Result<RdbStream, RdbError> {
        let entries: Vec<_> = self.counted(Self::node)?.into_iter().flatten().collect();
        let (count, last_id) = (self.length()?, self.id()?);
        let (_first_id, deleted_id, added) = match tag {
            tag::STREAM => (0, 0, count),
            _ => (self.id()?, self.id()?, self.length()?),
        };
        let is_counted = count == entries.len() as u64 && (count..=COUNT_MAX).contains(&added);
        ensure(is_counted, "length of a stream")?;
        let is_rising = entries.is_sorted_by(|a, b| a.0 < b.0);
        ensure(is_rising && entries.last().is_none_or(|it| it.0 <= last_id), "order of a stream")?;

        let mut groups = BTreeMap::new();
        self.counted(|it| ensure(groups.insert(it.string()?, it.group(tag)?).is_none(), GROUP))?;
        for group in groups.values_mut().filter(|_| tag == tag::STREAM) {
            // This encoding has no counters. Redis derives one for a group at either end of the stream.
            group.entries_read = match entries.first() {
                None => Some(0),
                Some(_) if group.last_id == last_id => Some(count),
                Some((first, _)) => {
                    (group.last_id <= *first).then(|| (group.last_id == *first).into())
                }
            };
        }
        if tag >= tag::STREAM_PRODUCERS {
            self.skip_producers()?;
        }
        Ok(RdbStream { entries, last_id, deleted_id, added, groups })
    }

    fn node(&mut self) -> Result<Vec<RdbStreamEntry>, RdbError> {
        let base = self.string()?.try_into().or(Err(RdbError::Malformed(NODE)))?;
        let (time, sequence) = halves(u128::from_be_bytes(base));
        let mut node = StreamNodeReader(self.listpack()?.into_iter());
        let (live, deleted, names) = (node.integer()?, node.integer()?, node.strings(1)?);
        ensure(node.integer()? == 0, NODE)?;

        let mut entries = Vec::new();
        for _ in 0..live.saturating_add(deleted) {
            let flags = node.integer()?;
            let id = id(time.wrapping_add(node.integer()?), sequence.wrapping_add(node.integer()?));
            let mut words = Vec::new();
            if flags & SAME_NAMES == 0 {
                words = node.strings(2)?;
            } else {
                for name in &names {
                    self.reserve(name.len())?;
                    words.extend([name.clone(), node.string()?]);
                }
            }
            let _element_count = node.integer()?;
            ensure(!words.is_empty(), NODE)?;
            entries.extend((flags & DELETED == 0).then_some((id, words)));
        }
        ensure(node.0.len() == 0 && entries.len() as u64 == live, NODE).map(|()| entries)
    }

    fn group(&mut self, tag: u8) -> Result<RdbConsumerGroup, RdbError> {
        let mut group = RdbConsumerGroup { last_id: self.id()?, ..RdbConsumerGroup::default() };
        if tag >= tag::STREAM_COUNTED {
            group.entries_read = Some(self.length()?).filter(|it| *it <= COUNT_MAX);
        }
        let mut unowned = BTreeMap::new();
        self.counted(|it| {
            let (id, at, count) = (it.raw_id()?, it.time()?, it.length()?.min(COUNT_MAX));
            ensure(unowned.insert(id, (at, count)).is_none(), GROUP)
        })?;
        let mut assign = |input: &mut Self, consumer: &[u8]| {
            input.counted(|it| {
                let id = it.raw_id()?;
                let (at, count) = unowned.remove(&id).ok_or(RdbError::Malformed(GROUP))?;
                group
                    .pending
                    .insert(id, RdbPendingEntry { consumer: consumer.to_vec(), at, count });
                it.reserve(consumer.len())
            })
        };
        self.counted(|it| {
            let (name, seen_at) = (it.string()?, it.time()?);
            if tag >= tag::STREAM_ACTIVE {
                let _active_at = it.time()?;
            }
            assign(it, &name)?;
            ensure(group.consumers.insert(name, seen_at).is_none(), GROUP)
        })?;
        // Entries that `XNACK` has released have no consumer, which `XPENDING` shows as an empty name.
        if tag >= tag::STREAM_RELEASED && !assign(self, b"")?.is_empty() {
            group.consumers.entry(Vec::new()).or_default();
        }
        ensure(unowned.is_empty(), GROUP).map(|()| group)
    }

    /// Passes over the recent ids of `XADD IDMP`, an option that stores do not have.
    fn skip_producers(&mut self) -> Result<(), RdbError> {
        self.skip_lengths(2)?;
        self.counted(|it| {
            it.string()?;
            it.counted(|it| it.string().and_then(|_| it.skip_lengths(2)))
        })?;
        self.skip_lengths(2)
    }

    fn id(&mut self) -> Result<u128, RdbError> {
        Ok(id(self.length()?, self.length()?))
    }

    fn raw_id(&mut self) -> Result<u128, RdbError> {
        self.array().map(u128::from_be_bytes)
    }
}

impl RdbOutput {
    pub(crate) fn stream(&mut self, stream: &RdbStream) -> &mut Self {
        let (entries, mut size) = (&stream.entries, (0, 0));
        let nodes = entries.chunk_by(|entry, _| {
            size = (size.0 + 1, size.1 + entry.1.iter().map(Vec::len).sum::<usize>());
            let has_room = size.0 < NODE_MAX.0 && size.1 < NODE_MAX.1;
            size = if has_room { size } else { (0, 0) };
            has_room
        });
        self.counted(nodes.collect::<Vec<_>>(), Self::node);
        self.length(entries.len() as u64).id(stream.last_id);
        self.id(entries.first().map_or(0, |it| it.0)).id(stream.deleted_id).length(stream.added);
        self.counted(&stream.groups, |to, (name, group)| to.string(name).group(group))
    }

    fn node(&mut self, entries: &[RdbStreamEntry]) -> &mut Self {
        let (base, names) = (entries[0].0, || entries[0].1.iter().step_by(2));
        let mut node = Listpack::default();
        for count in [entries.len(), 0, names().len()] {
            node.integer(count as u64);
        }
        names().for_each(|it| node.string(it));
        node.integer(0);
        for (id, words) in entries {
            let (is_same, count) = (words.iter().step_by(2).eq(names()), words.len() as u64 / 2);
            node.integer(if is_same { SAME_NAMES } else { 0 });
            node.integer(halves(*id).0.wrapping_sub(halves(base).0));
            node.integer(halves(*id).1.wrapping_sub(halves(base).1));
            if is_same {
                words.iter().skip(1).step_by(2).for_each(|it| node.string(it));
                node.integer(3 + count);
            } else {
                node.integer(count);
                for word in words {
                    node.string(word);
                }
                node.integer(4 + 2 * count);
            }
        }
        self.string(&base.to_be_bytes()).string(&node.finish())
    }

    fn group(&mut self, group: &RdbConsumerGroup) -> &mut Self {
        let mut owned = BTreeMap::<_, Vec<_>>::new();
        self.id(group.last_id).length(group.entries_read.unwrap_or(u64::MAX));
        self.counted(&group.pending, |to, (id, it)| {
            owned.entry(&it.consumer).or_default().push(id.to_be_bytes());
            to.bytes(&id.to_be_bytes()).time(it.at).length(it.count)
        });
        self.counted(&group.consumers, |to, (name, seen_at)| {
            let ids = owned.remove(name).unwrap_or_default();
            to.string(name).time(*seen_at).counted(ids, |to, id| to.bytes(&id))
        })
    }

    fn id(&mut self, id: u128) -> &mut Self {
        self.length(halves(id).0).length(halves(id).1)
    }
}

fn id(time: u64, sequence: u64) -> u128 {
    u128::from(time) << 64 | u128::from(sequence)
}

#[expect(clippy::cast_possible_truncation, reason = "that takes the lower half")]
fn halves(id: u128) -> (u64, u64) {
    ((id >> 64) as u64, id as u64)
}
