//! Fuzz tests of recovery: arbitrary files are opened or refused, and no entries are made up.

use std::collections::BTreeMap;
use std::io;
use std::sync::Arc;

use bytes::Bytes;

use crate::folder::Folder;
use crate::group::GroupLogMeta;
use crate::memory::MemoryFolder;
use crate::record::{
    BATCH_HEADER_BYTES, BATCH_MAGIC, RECORD_HEADER_BYTES, TABLE_ROW_BYTES, WalRecord,
    WalRecordKind, batch, segment_header,
};
use crate::{
    Appender, GroupLog, LogError, WalGroupId, WalOptions, WalRecoveryReport, WalWrite, WalWriter,
    open, segments,
};

/// Small segments, and hardly anything in memory.
const SMALL: WalOptions = WalOptions { segment_bytes: 300, tail_bytes: 50, salt: 0 };

/// The observable state of a group.
#[derive(Debug, Eq, PartialEq)]
struct ObservedGroup {
    label: Option<Bytes>,
    vote: Option<Bytes>,
    committed: Option<Bytes>,
    purged: Option<(u64, Bytes)>,
    entries: Vec<(u64, Bytes)>,
}

fn see(log: &GroupLog) -> io::Result<ObservedGroup> {
    let (first, last) = (log.first_index(), log.last_index());
    let range = first.zip(last).map_or(0..0, |(first, last)| first..last + 1);
    let entries = log.read(range.clone(), usize::MAX)?;
    let indices = entries.iter().map(|(index, _)| *index);
    assert!(indices.eq(range), "there is a hole");
    let (label, vote, committed) = (log.label(), log.vote(), log.committed());
    Ok(ObservedGroup { label, vote, committed, purged: log.purged(), entries })
}

/// Segments with these bytes behind their headers.
fn folder(of: &[&[u8]]) -> io::Result<Arc<dyn Folder>> {
    let folder = MemoryFolder::default();
    for (number, bytes) in (1..).zip(of) {
        let file = folder.open(&segments::name(number))?;
        file.write_at(0, &[&segment_header(number, 0), *bytes].concat())?;
        file.sync()?;
    }
    folder.sync()?;
    Ok(Arc::new(folder))
}

type OpenedWal = (Appender, WalWriter, WalRecoveryReport);

fn open_small(folder: &Arc<dyn Folder>) -> Result<OpenedWal, LogError> {
    open(folder, &SMALL, || {})
}

/// All groups that a log may know here: few, and at the edge.
fn groups() -> impl Iterator<Item = WalGroupId> {
    (0..4).chain([WalGroupId::MAX])
}

fn see_all(log: &Appender) -> BTreeMap<WalGroupId, ObservedGroup> {
    groups().filter_map(|it| Some((it, see(&log.group(it)).ok()?))).collect()
}

/// Opens the log, writes, and reopens it: the recovered state and the new writes must both survive.
fn check(segments: &[&[u8]]) -> Result<(), LogError> {
    let folder = folder(segments)?;
    let Ok((log, mut writer, recovered)) = open_small(&folder) else { return Ok(()) };
    let before = see_all(&log);
    let votes = groups().filter(|it| !recovered.damaged.contains_key(it));
    let votes: Vec<_> = votes.map(|it| (it, WalWrite::Vote(Bytes::from_static(b"new")))).collect();
    if log.submit(votes, Box::new(|_| {})).is_ok() {
        writer.write()?;
        writer.sync()?;
    }
    let (log, _, again) = open_small(&folder)?;
    assert!(
        recovered.damaged.keys().all(|it| again.damaged.contains_key(it)),
        "damage is forgotten: {recovered:?} then {again:?}"
    );
    let after = see_all(&log);
    for (group, seen) in before {
        if !recovered.damaged.contains_key(&group) {
            let vote = Some(Bytes::from_static(b"new"));
            assert_eq!(after.get(&group), Some(&ObservedGroup { vote, ..seen }), "group {group}");
        }
    }
    Ok(())
}

/// Fixes up lengths and checksums, so that the bytes look as if the log had written them.
fn sealed(bytes: &[u8]) -> Vec<u8> {
    let (mut bytes, mut at) = (bytes.to_vec(), 0);
    while at + BATCH_HEADER_BYTES <= bytes.len() {
        put(&mut bytes, at, BATCH_MAGIC);
        // Keeps the number of the batch and its table, but limits the rows.
        let rows = usize::from(bytes[at + 16] % 4);
        put(&mut bytes, at + 16, rows);
        let table_end = at + 20 + rows * TABLE_ROW_BYTES;
        let records = table_end + 4;
        if records > bytes.len() {
            break;
        }
        let length = usize::from(bytes[at + 12]) + 8 * usize::from(bytes[at + 13]);
        let length = length.min(bytes.len() - records);
        put(&mut bytes, at + 12, length);
        let sum = crc32c::crc32c(&bytes[at..table_end]);
        put(&mut bytes, table_end, sum);
        seal_records(&mut bytes[records..records + length]);
        at = records + length;
    }
    bytes
}

fn seal_records(bytes: &mut [u8]) {
    let mut at = 0;
    while at + RECORD_HEADER_BYTES <= bytes.len() {
        bytes[at + 12] = 1 + bytes[at + 12] % 8;
        let left = bytes.len() - at - RECORD_HEADER_BYTES;
        let length = usize::from(bytes[at + 21]).min(left);
        put(bytes, at + 21, length);
        let payload = at + RECORD_HEADER_BYTES;
        let head = crc32c::crc32c(&bytes[at..at + 25]);
        let sum = crc32c::crc32c_append(head, &bytes[payload..payload + length]);
        put(bytes, at + 25, sum);
        at = payload + length;
    }
}

fn put(bytes: &mut [u8], at: usize, number: impl TryInto<u32>) {
    let Ok(number) = number.try_into() else { panic!("inputs are small") };
    bytes[at..at + 4].copy_from_slice(&u32::to_le_bytes(number));
}

/// Two batches of a log that has every kind of record.
fn batches() -> [Vec<u8>; 2] {
    let record = |(number, (kind, index, payload))| WalRecord {
        group: 1,
        number,
        kind,
        index,
        payload: Bytes::from_static(payload),
    };
    let kinds: [(WalRecordKind, u64, &'static [u8]); 8] = [
        (WalRecordKind::Label, 0, b"label"),
        (WalRecordKind::Vote, 0, b"vote"),
        (WalRecordKind::Entry, 5, b"five"),
        (WalRecordKind::Entry, 6, b"six"),
        (WalRecordKind::Committed, 0, b"committed"),
        (WalRecordKind::Purge, 5, b"mark"),
        (WalRecordKind::Truncate, 6, b""),
        (WalRecordKind::Reset, 0, b""),
    ];
    let records: Vec<_> = (1..).zip(kinds).map(record).collect();
    let (label, vote) = (Some(Bytes::from_static(b"label")), None);
    let small = GroupLogMeta { label, vote, first: 7, count: 1, ..GroupLogMeta::default() };
    let checkpoint = record((1, (WalRecordKind::Checkpoint, 0, b"")));
    let checkpoint = WalRecord { group: 2, payload: small.encode(), ..checkpoint };
    [batch(Vec::new(), 0, 1, &records).0, batch(Vec::new(), 0, 2, &[checkpoint]).0]
}

/// The first byte says where the second segment begins, in sixteenths; 0: nowhere.
fn parts(bytes: &[u8]) -> Vec<&[u8]> {
    let Some((first, rest)) = bytes.split_first() else { return vec![bytes] };
    let sixteenths = usize::from(first % 16);
    if sixteenths == 0 {
        return vec![rest];
    }
    let (one, other) = rest.split_at(rest.len() * sixteenths / 16);
    vec![one, other]
}

#[test]
fn arbitrary_files_open_as_a_log_or_are_refused() {
    let [first, second] = batches();
    let seeds = [
        [&[0][..], &first].concat(),
        [&[0][..], &first, &second].concat(),
        [&[8][..], &first, &second].concat(),
        [&[0][..], &second].concat(),
    ];
    // Each opened log allocates a few maps and files, and it is opened twice.
    fuzz::target("log").seeds(seeds).bytes_max(1_024).growth(512).run(|bytes| {
        let parts = parts(bytes);
        check(&parts).unwrap();
        let sealed: Vec<_> = parts.iter().map(|it| sealed(it)).collect();
        let sealed: Vec<_> = sealed.iter().map(Vec::as_slice).collect();
        check(&sealed).unwrap();
    });
}

#[test]
fn arbitrary_file_headers_are_a_segment_or_refused() {
    let seeds = [segment_header(1, 0), [&segment_header(1, 0)[..], &batches()[0]].concat()];
    fuzz::target("segment").seeds(seeds).run(|bytes| {
        let folder = MemoryFolder::default();
        let file = folder.open(&segments::name(1)).unwrap();
        file.write_at(0, bytes).unwrap();
        let folder: Arc<dyn Folder> = Arc::new(folder);
        // An empty log creates its first segment.
        let is_ours = bytes.starts_with(&segment_header(1, 0));
        let opened = open_small(&folder);
        assert!(opened.is_ok() || !is_ours, "{:?}", opened.err());
    });
}
