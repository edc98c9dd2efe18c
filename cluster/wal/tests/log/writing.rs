//! Valid writes can be read back, and invalid ones are refused.

use std::collections::BTreeMap;
use std::sync::Arc;
use std::sync::Mutex;
use std::sync::atomic::{AtomicU64, Ordering};
use std::{io, thread};

use bytes::Bytes;
use wal::folder::Folder;
use wal::memory::MemoryFolder;
use wal::thread::WriterThread;
use wal::{ENTRY_BYTES_MAX, LogError, WalOptions, WalWrite};

use crate::rig::{Rig, SMALL, append, check, live, memory};
use crate::temporary::Temporary;

#[test]
fn what_is_written_is_read_and_found_again() {
    for seed in 0..60 {
        live(&memory(&MemoryFolder::default()), seed, 80, true);
    }
    let temporary = Temporary::new("model");
    let models = live(&temporary.folder(), 99, 150, true);
    check(&Rig::open(&temporary.folder(), &SMALL).unwrap(), &models);
}

#[test]
fn segments_go_when_nothing_in_them_is_needed() {
    let folder = MemoryFolder::default();
    let mut rig = Rig::open(&memory(&folder), &SMALL).unwrap();
    rig.write(vec![(9, WalWrite::Vote(Bytes::from_static(b"kept for ever")))]).unwrap();
    for index in 0..200 {
        rig.write(vec![(0, append(index, &"x".repeat(100)))]).unwrap();
        if index % 10 == 9 {
            rig.write(vec![(0, WalWrite::Purge { upto: index - 3, mark: Bytes::new() })]).unwrap();
        }
    }
    assert!(rig.appender.segments() <= 4, "{}", rig.appender.segments());
    let rig = Rig::open(&memory(&folder), &SMALL).unwrap();
    assert_eq!(rig.appender.group(9).vote(), Some(Bytes::from_static(b"kept for ever")));
    assert_eq!(rig.appender.group(0).first_index(), Some(197));
}

#[test]
fn bad_input_changes_nothing() {
    let mut rig = Rig::open(&memory(&MemoryFolder::default()), &SMALL).unwrap();
    rig.write(vec![(0, append(5, "a"))]).unwrap();
    let before = rig.model(0).unwrap();
    let long = Bytes::from(vec![0; ENTRY_BYTES_MAX + 1]);
    let cases = [
        vec![(0, append(7, "hole"))],
        vec![(0, append(5, "again"))],
        vec![(0, append(6, "fits")), (0, append(8, "hole"))],
        vec![(0, WalWrite::Append { first: 6, entries: vec![long.clone()] })],
        vec![(0, WalWrite::Vote(long))],
    ];
    for writes in cases {
        let error = rig.appender.submit(writes, Box::new(|_| panic!("refused"))).unwrap_err();
        assert_eq!(error.kind(), io::ErrorKind::InvalidInput);
        assert_eq!(rig.model(0).unwrap(), before);
    }
    rig.write(vec![(0, append(6, "b"))]).unwrap();
}

#[test]
fn after_a_failed_fsync_no_write_is_acknowledged() {
    let folder = MemoryFolder::default();
    let mut rig = Rig::open(&memory(&folder), &SMALL).unwrap();
    rig.write(vec![(0, append(0, "a"))]).unwrap();
    folder.fail_syncs(1);
    let reported = Arc::new(Mutex::new(Vec::new()));
    for index in 1..3 {
        let reported = Arc::clone(&reported);
        let on_done =
            move |done: io::Result<()>| reported.lock().unwrap().push((index, done.is_ok()));
        rig.appender.submit(vec![(0, append(index, "b"))], Box::new(on_done)).unwrap();
    }
    rig.writer.write().unwrap();
    rig.writer.sync().unwrap_err();
    assert_eq!(*reported.lock().unwrap(), [(1, false), (2, false)]);
    assert!(rig.appender.submit(vec![(0, append(3, "c"))], Box::new(drop)).is_err());
}

#[test]
fn entries_count_as_unsynced_until_their_fsync_returns() {
    let mut rig = Rig::open(&memory(&MemoryFolder::default()), &SMALL).unwrap();
    let log = rig.appender.clone();
    let unsynced = || (log.oldest_unsynced(), log.group(0).unsynced_count());
    assert_eq!(unsynced(), (None, 0));
    log.submit(vec![(0, append(0, "a")), (0, append(1, "b"))], Box::new(drop)).unwrap();
    rig.writer.write().unwrap();
    log.submit(vec![(0, append(2, "c"))], Box::new(drop)).unwrap();
    assert_eq!(unsynced(), (Some(0), 3));
    rig.writer.sync().unwrap();
    assert_eq!(unsynced(), (Some(1), 1));
    rig.writer.write().unwrap();
    rig.writer.sync().unwrap();
    assert_eq!(unsynced(), (None, 0));
}

#[test]
fn a_full_disk_breaks_nothing() {
    for capacity in (200..6_000).step_by(37) {
        let folder = MemoryFolder::default();
        let mut rig = Rig::open(&memory(&folder), &SMALL).unwrap();
        folder.limit(Some(capacity), capacity % 2 == 0);
        let mut written = 0;
        while written < 80 && rig.write(vec![(0, append(written, &"x".repeat(60)))]).is_ok() {
            written += 1;
        }
        assert_eq!(written == 80, capacity % 2 == 0, "the reserve helps: {capacity}");
        folder.limit(None, false);
        let rig = Rig::open(&memory(&folder.copy()), &SMALL).unwrap();
        assert_eq!(rig.recovered.damage, []);
        let found = rig.appender.group(0).last_index().map_or(0, |it| it + 1);
        assert!(found >= written, "{found} of {written}");
    }
}

#[test]
fn no_write_to_a_deleted_segment_is_acknowledged() {
    let temporary = Temporary::new("deleted");
    let mut rig = Rig::open(&temporary.folder(), &SMALL).unwrap();
    rig.write(vec![(0, append(0, "a"))]).unwrap();
    std::fs::remove_dir_all(&temporary.0).unwrap();
    let error = rig.write(vec![(0, append(1, "b"))]).unwrap_err();
    assert!(error.to_string().contains("has been deleted"), "{error}");
}

#[test]
fn files_of_others_are_refused() {
    let folder = MemoryFolder::default();
    drop(Rig::open(&memory(&folder), &SMALL).unwrap());
    let name = folder.names().unwrap().remove(0);
    let newer = folder.copy();
    // The version, and the checksum that belongs to it.
    let mut header = b"roostlog".to_vec();
    header.extend(3_u32.to_le_bytes());
    header.extend(1_u64.to_le_bytes());
    header.extend(crc32c::crc32c(&header).to_le_bytes());
    for (at, byte) in header.iter().enumerate() {
        let mut old = [0];
        newer.open(&name).unwrap().read_at(at as u64, &mut old).unwrap();
        newer.flip(&name, at as u64, old[0] ^ byte);
    }
    let error = Rig::open(&memory(&newer), &SMALL).err().unwrap();
    assert!(matches!(&error, LogError::Newer { version: 3, .. }), "{error}");
    assert!(error.to_string().contains("later release"));
}

#[test]
fn one_fsync_serves_many_and_answers_in_order() {
    let temporary = Temporary::new("thread");
    let (appender, writer, _) = wal::open(&temporary.folder(), &WalOptions::new(7), || {}).unwrap();
    let running = WriterThread::start(writer, drop, |error| panic!("{error}")).unwrap();
    let done = Arc::new(Mutex::new(BTreeMap::<u32, Vec<u64>>::new()));
    let submitted = AtomicU64::new(0);
    thread::scope(|scope| {
        for group in 0..4 {
            let (appender, done, submitted) = (&appender, &done, &submitted);
            scope.spawn(move || {
                for index in 0..500 {
                    let done = Arc::clone(done);
                    let on_done = move |result: io::Result<()>| {
                        result.unwrap();
                        done.lock().unwrap().entry(group).or_default().push(index);
                    };
                    appender
                        .submit(vec![(group, append(index, "entry"))], Box::new(on_done))
                        .unwrap();
                    submitted.fetch_add(1, Ordering::Relaxed);
                }
            });
        }
    });
    running.stop(&appender);
    let done = done.lock().unwrap();
    assert_eq!(done.len(), 4);
    assert!(done.values().all(|it| it.iter().copied().eq(0..500)));
    let rig = Rig::open(&temporary.folder(), &SMALL).unwrap();
    assert!((0..4).all(|group| rig.model(group).unwrap().entries.len() == 500));
}

/// `cargo test --release -p wal -- --ignored --nocapture a_gibibyte`
#[test]
#[ignore = "a figure: it writes a gibibyte"]
fn a_gibibyte_is_opened_quickly() {
    let temporary = Temporary::new("gibibyte");
    let mut rig = Rig::open(&temporary.folder(), &WalOptions::new(7)).unwrap();
    let entry = Bytes::from(vec![7; 1_024]);
    for batch in 0..1_024 {
        let writes = (0..32).map(|group| {
            let entries = vec![entry.clone(); 32];
            (group, WalWrite::Append { first: batch * 32, entries })
        });
        rig.write(writes.collect()).unwrap();
    }
    drop(rig);
    let began = std::time::Instant::now();
    let rig = Rig::open(&temporary.folder(), &WalOptions::new(7)).unwrap();
    let lasted = began.elapsed();
    assert!(lasted.as_secs() < 10, "{} bytes in {lasted:?}", rig.recovered.bytes);
}
