//! The file of faults, and the handlers that it disables.
//!
//! A faulty deployment may hit any number of entities, and each would cost its own restarts. So the file keeps reported faults
//! until the node is restarted for another reason, such as a deployment. Until then a handler that has ended the node for
//! several entities is disabled.

use std::collections::{BTreeMap, BTreeSet};
use std::fs::{self, File};
use std::io::{self, Read};
use std::os::unix::fs::{FileExt, OpenOptionsExt};
use std::path::Path;
use std::time::Duration;

use cluster::executor::HandlerFault;
use entity::kind::APPLICATION_TAGS;

use super::note::{self, FaultProgress, PROGRESS_OFFSET, RECORD_BYTES};

/// The name of the file in the data folder.
const FILE: &str = "handler-faults.bin";

/// A handler is disabled when it has ended the node for this many entities within [`DISABLING_WINDOW`].
const DISABLING_ENTITIES: usize = 3;

/// Faults that are further apart are taken for rare input, and the handler stays.
const DISABLING_WINDOW: Duration = Duration::from_hours(1);

/// The file of faults, as a new process has found it.
pub(super) struct FaultFile {
    pub(super) file: File,
    /// By their offsets.
    pub(super) unreported: BTreeMap<u64, HandlerFault>,
    /// The last fault of each disabled handler.
    pub(super) disabling: Vec<HandlerFault>,
    /// The offset of the record for the fault of this process.
    pub(super) free: u64,
}

/// The faults in a data folder. None if it has no such file.
pub fn stored_faults(folder: &Path) -> Vec<HandlerFault> {
    let bytes = fs::read(folder.join(FILE)).unwrap_or_default();
    decode_all(&bytes).into_values().map(|it| it.0).collect()
}

impl FaultFile {
    /// Call it once in each process.
    pub(super) fn open(folder: &Path) -> io::Result<Self> {
        let (mut options, mut bytes) = (File::options(), Vec::new());
        options.read(true).write(true).create(true).truncate(false).mode(0o600);
        let mut file = options.open(folder.join(FILE))?;
        file.read_to_end(&mut bytes)?;
        let records = decode_all(&bytes);
        let has_crashed = records.values().any(|it| it.1 == FaultProgress::New);

        let (mut kept, mut unreported) = (BTreeMap::new(), BTreeMap::new());
        for (offset, (fault, progress)) in records {
            if progress != FaultProgress::Reported {
                set_progress(&file, offset, FaultProgress::Read)?;
                unreported.insert(offset, fault.clone());
            } else if !has_crashed {
                file.write_all_at(&[0; RECORD_BYTES], offset)?;
                continue;
            }
            kept.insert(offset, fault);
        }
        // Written now, since the disk may be full when the record is needed.
        let mut offsets = (0..=bytes.len() as u64).step_by(RECORD_BYTES);
        let free = offsets.find(|it| !kept.contains_key(it)).expect("the last is behind all");
        file.write_all_at(&[0; RECORD_BYTES], free)?;

        let disabling = disabling(kept.into_values().filter(|_| has_crashed));
        Ok(Self { file, unreported, disabling, free })
    }
}

pub(super) fn set_progress(file: &File, offset: u64, progress: FaultProgress) -> io::Result<()> {
    file.write_all_at(&[progress as u8], offset + PROGRESS_OFFSET)
}

fn decode_all(bytes: &[u8]) -> BTreeMap<u64, (HandlerFault, FaultProgress)> {
    let records = (0..).step_by(RECORD_BYTES).zip(bytes.as_chunks().0);
    records.filter_map(|(offset, record)| Some((offset, note::decode(record)?))).collect()
}

/// Roost's own handlers are never disabled: a few of them carry all stores, or all jobs.
fn disabling(faults: impl Iterator<Item = HandlerFault>) -> Vec<HandlerFault> {
    let mut by_handler = BTreeMap::<_, Vec<_>>::new();
    for it in faults.filter(|it| APPLICATION_TAGS.contains(&it.entity.kind)) {
        by_handler.entry((it.entity.kind, it.tag, it.is_query)).or_default().push(it);
    }
    let last_of_many = |faults: &Vec<HandlerFault>| {
        let last = faults.iter().max_by_key(|it| it.at)?;
        let recent = faults.iter().filter(|it| last.at.since(it.at) <= DISABLING_WINDOW);
        let entities: BTreeSet<_> = recent.map(|it| &it.entity).collect();
        (entities.len() >= DISABLING_ENTITIES).then(|| last.clone())
    };
    by_handler.values().filter_map(last_of_many).collect()
}

#[cfg(test)]
mod tests {
    use cluster::executor::FaultCause;
    use entity::{Address, Time};

    use super::*;

    const OWN: u16 = APPLICATION_TAGS.start;

    #[test]
    fn a_handler_stays_disabled_until_a_restart_that_no_handler_has_caused() {
        let folder = testkit::folder("handler-faults");
        let mut process = FaultFile::open(&folder).unwrap();
        // The key and the tag of each fault, and how many handlers are disabled after it.
        for (key, tag, expected) in [(1, 1, 0), (2, 1, 0), (3, 1, 1), (4, 2, 1)] {
            let ([low, high], mut record) = (OWN.to_le_bytes(), [0; RECORD_BYTES]);
            record[..8].copy_from_slice(&[2, 0, 0, 1, low, high, tag, 0]);
            record[16] = key;
            process.file.write_all_at(&record, process.free).unwrap();

            let offset = process.free;
            process = FaultFile::open(&folder).unwrap();
            assert!(process.unreported.keys().eq([&offset]));
            assert_eq!(process.disabling.len(), expected);
            if key < 4 {
                set_progress(&process.file, offset, FaultProgress::Reported).unwrap();
            }
        }
        let process = FaultFile::open(&folder).unwrap();
        assert_eq!((process.disabling.len(), process.unreported.len()), (0, 1));
        assert_eq!(stored_faults(&folder).len(), 1);
    }

    #[test]
    fn a_handler_is_disabled_by_recent_faults_of_several_entities() {
        // The kind; key, tag and minute of each fault; how many handlers are disabled.
        let cases = [
            ("three entities", OWN, [(1, 1, 0), (2, 1, 1), (3, 1, 60)], 1),
            ("an entity that was released", OWN, [(1, 1, 0), (2, 1, 1), (2, 1, 2)], 0),
            ("another handler", OWN, [(1, 1, 0), (2, 1, 1), (3, 2, 2)], 0),
            ("rare faults", OWN, [(1, 1, 0), (2, 1, 1), (3, 1, 61)], 0),
            ("a kind of roost", 7, [(1, 1, 0), (2, 1, 1), (3, 1, 2)], 0),
        ];
        for (name, kind, faults, expected) in cases {
            let faults = faults.map(|(key, tag, minute)| HandlerFault {
                entity: Address { kind, key: vec![key] },
                tag,
                is_query: false,
                at: Time(0) + Duration::from_mins(minute),
                cause: FaultCause::Abort,
            });
            assert_eq!(disabling(faults.into_iter()).len(), expected, "{name}");
        }
    }
}
