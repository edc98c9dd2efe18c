//! A log with a model beside it.

use std::collections::BTreeMap;
use std::io;
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};

use bytes::Bytes;
use wal::folder::Folder;
use wal::memory::MemoryFolder;
use wal::{Appender, LogError, WalGroupId, WalOptions, WalRecoveryReport, WalWrite, WalWriter};

/// Small segments, and hardly anything in memory.
pub(crate) const SMALL: WalOptions = WalOptions { segment_bytes: 1_500, tail_bytes: 200, salt: 7 };

/// Splitmix64.
pub(crate) struct Chance(pub u64);

impl Chance {
    pub(crate) fn below(&mut self, max: u64) -> u64 {
        self.0 = self.0.wrapping_add(0x9e37_79b9_7f4a_7c15);
        let mut z = self.0;
        z = (z ^ (z >> 30)).wrapping_mul(0xbf58_476d_1ce4_e5b9);
        z = (z ^ (z >> 27)).wrapping_mul(0x94d0_49bb_1331_11eb);
        (z ^ (z >> 31)) % max
    }
}

/// The expected state of a group.
#[derive(Clone, Debug, Default, Eq, PartialEq)]
pub(crate) struct Model {
    pub label: Option<Bytes>,
    pub vote: Option<Bytes>,
    pub committed: Option<Bytes>,
    pub purged: Option<(u64, Bytes)>,
    pub entries: BTreeMap<u64, Bytes>,
}

pub(crate) type Models = BTreeMap<WalGroupId, Model>;

impl Model {
    pub(crate) fn next(&self) -> u64 {
        let last = self.entries.last_key_value().map(|(index, _)| *index);
        last.or(self.purged.as_ref().map(|(index, _)| *index)).map_or(0, |it| it + 1)
    }

    pub(crate) fn apply(&mut self, write: &WalWrite) {
        match write {
            WalWrite::Append { first, entries } => {
                self.entries.extend((*first..).zip(entries.iter().cloned()));
            }
            WalWrite::Label(label) => self.label = Some(label.clone()),
            WalWrite::Vote(vote) => self.vote = Some(vote.clone()),
            WalWrite::Committed(committed) => self.committed = Some(committed.clone()),
            WalWrite::Truncate { after } => {
                let from = after.map_or(0, |it| it + 1);
                self.entries.split_off(&from);
            }
            WalWrite::Purge { upto, mark } => {
                self.entries = self.entries.split_off(&(upto + 1));
                self.purged = Some((*upto, mark.clone()));
            }
            WalWrite::Condemn => {}
            WalWrite::Reset => *self = Self::default(),
        }
    }
}

/// A random write that is valid in this state.
pub(crate) fn draw(chance: &mut Chance, model: &Model) -> WalWrite {
    let text = |chance: &mut Chance| {
        let length = usize::try_from(chance.below(120)).unwrap();
        Bytes::from(vec![b'a' + u8::try_from(chance.below(26)).unwrap(); length])
    };
    let next = model.next();
    let first = model.entries.first_key_value().map_or(next, |(index, _)| *index);
    match chance.below(20) {
        0 => WalWrite::Vote(text(chance)),
        7 => WalWrite::Label(text(chance)),
        1 => WalWrite::Committed(text(chance)),
        2 if next > first => {
            let cut = first + chance.below(next - first + 1);
            WalWrite::Truncate { after: cut.checked_sub(1) }
        }
        3 | 4 if next > first => {
            WalWrite::Purge { upto: first + chance.below(next - first), mark: text(chance) }
        }
        5 if chance.below(8) == 0 => WalWrite::Purge { upto: next + 3, mark: text(chance) },
        6 if chance.below(12) == 0 => WalWrite::Reset,
        _ => {
            let entries = (0..=chance.below(4)).map(|_| text(chance)).collect();
            WalWrite::Append { first: next, entries }
        }
    }
}

pub(crate) struct Rig {
    pub appender: Appender,
    pub writer: WalWriter,
    pub recovered: WalRecoveryReport,
}

impl Rig {
    pub(crate) fn open(folder: &Arc<dyn Folder>, options: &WalOptions) -> Result<Self, LogError> {
        let (appender, writer, recovered) = wal::open(folder, options, || {})?;
        Ok(Self { appender, writer, recovered })
    }

    /// Submits, writes and syncs.
    pub(crate) fn write(&mut self, writes: Vec<(WalGroupId, WalWrite)>) -> io::Result<()> {
        let done = Arc::new(AtomicBool::new(false));
        let reported = Arc::clone(&done);
        let on_done =
            move |result: io::Result<()>| reported.store(result.is_ok(), Ordering::Relaxed);
        self.appender.submit(writes, Box::new(on_done))?;
        self.writer.write()?;
        assert!(!done.load(Ordering::Relaxed), "nothing is durable before the fsync");
        self.writer.sync()?;
        assert!(done.load(Ordering::Relaxed));
        Ok(())
    }

    /// The actual state of a group.
    pub(crate) fn model(&self, group: WalGroupId) -> io::Result<Model> {
        let log = self.appender.group(group);
        let first = log.first_index().unwrap_or(0);
        let end = log.last_index().map_or(0, |it| it + 1);
        let mut entries = BTreeMap::new();
        let mut next = first;
        while next < end {
            let read = log.read(next..end, 300)?;
            assert!(!read.is_empty(), "there is an entry at {next}");
            next = read.last().unwrap().0 + 1;
            entries.extend(read);
        }
        assert!(entries.keys().copied().eq(first..end), "no hole");
        Ok(Model {
            label: log.label(),
            vote: log.vote(),
            committed: log.committed(),
            purged: log.purged(),
            entries,
        })
    }
}

pub(crate) const GROUPS: u32 = 4;

pub(crate) fn memory(folder: &MemoryFolder) -> Arc<dyn Folder> {
    Arc::new(folder.clone())
}

pub(crate) fn append(first: u64, text: &str) -> WalWrite {
    WalWrite::Append { first, entries: vec![Bytes::copy_from_slice(text.as_bytes())] }
}

pub(crate) fn check(rig: &Rig, models: &Models) {
    for group in 0..GROUPS {
        let expected = models.get(&group).cloned().unwrap_or_default();
        assert_eq!(rig.model(group).unwrap(), expected, "group {group}");
    }
}

/// Makes random writes to the log and the model, and reopens the log now and then.
pub(crate) fn live(folder: &Arc<dyn Folder>, seed: u64, steps: usize, reopens: bool) -> Models {
    let (mut chance, mut models) = (Chance(seed), Models::new());
    let mut rig = Rig::open(folder, &SMALL).unwrap();
    for _ in 0..steps {
        let mut writes = Vec::new();
        for _ in 0..=chance.below(3) {
            let group = u32::try_from(chance.below(u64::from(GROUPS))).unwrap();
            let model = models.entry(group).or_default();
            let write = draw(&mut chance, model);
            model.apply(&write);
            writes.push((group, write));
        }
        rig.write(writes).unwrap();
        if reopens && chance.below(10) == 0 {
            rig = Rig::open(folder, &SMALL).unwrap();
            assert_eq!(rig.recovered.damage, [], "seed {seed}");
        }
        check(&rig, &models);
    }
    models
}
