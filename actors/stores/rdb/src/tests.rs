//! Payloads of real servers, damaged files, and fuzzing.

use std::io::Cursor;

use crate::encode::RdbOutput;
use crate::file::{RdbItem, RdbKey, RdbReader, RdbWriter};
use crate::{RdbError, RdbStream, RdbValue, payload, tag};

const MEMORY_BYTES_MAX: usize = 10_000;

/// The commands, the expected text and the payload of each recorded value.
fn recorded() -> impl Iterator<Item = (&'static str, &'static str, Vec<u8>)> {
    include_str!("recorded.txt").split("\n\n").skip(1).map(|case| {
        let lines: Vec<_> = case.lines().collect();
        let byte = |at| u8::from_str_radix(&lines[2][at..at + 2], 16).unwrap();
        (lines[0], lines[1], (0..lines[2].len()).step_by(2).map(byte).collect())
    })
}

fn joined<T>(items: impl IntoIterator<Item = T>, show: impl Fn(T) -> String) -> String {
    items.into_iter().map(show).collect::<Vec<_>>().join(" ")
}

fn show(mut value: RdbValue) -> String {
    let text = |it: Vec<u8>| it.escape_ascii().to_string();
    let id = |it: u128| format!("{}-{}", it >> 64, it % (1 << 64));
    value.sort();
    match value {
        RdbValue::String(bytes) => text(bytes),
        RdbValue::List(items) | RdbValue::Set(items) => joined(items, text),
        RdbValue::SortedSet(members) => joined(members, |it| format!("{} {}", text(it.0), it.1)),
        RdbValue::Hash(fields) => {
            joined(fields, |it| format!("{} {} {:?}", text(it.name), text(it.value), it.expires_at))
        }
        RdbValue::Stream(stream) => {
            let entries =
                joined(stream.entries, |it| format!("{} {}", id(it.0), joined(it.1, text)));
            let groups = joined(stream.groups, |(name, group)| {
                let pending = joined(group.pending, |(entry, it)| {
                    format!("{} {} {} {}", id(entry), text(it.consumer), it.at, it.count)
                });
                format!("group {} at {}: {pending}", text(name), id(group.last_id))
            });
            format!("{entries}, last {}, {groups}", id(stream.last_id))
        }
    }
}

fn items(file: &[u8]) -> Result<Vec<RdbItem>, RdbError> {
    let mut reader = RdbReader::new(file, MEMORY_BYTES_MAX)?;
    std::iter::from_fn(|| reader.item().transpose()).collect()
}

/// A file with all supported values that were recorded, and its items.
fn sample() -> (Vec<u8>, Vec<RdbItem>) {
    let (mut file, mut items) = (Vec::new(), vec![RdbItem::Library(b"source".to_vec())]);
    let mut writer = RdbWriter::new(Cursor::new(&mut file)).unwrap();
    writer.library(b"source").unwrap();
    for (at, value) in (0_u8..).zip(recorded().flat_map(|it| payload::value(&it.2, usize::MAX))) {
        let key = RdbKey {
            database: (at / 8).into(),
            name: vec![at],
            expires_at: (at % 2 == 0).then_some(7),
        };
        writer.key(&key, &value).unwrap();
        items.push(RdbItem::Key(key, value));
    }
    assert_eq!(writer.finish().unwrap(), 12);
    (file, items)
}

#[test]
fn payloads_of_real_servers_are_decoded() {
    for (commands, expected, bytes) in recorded() {
        let value = payload::value(&bytes, MEMORY_BYTES_MAX);
        assert_eq!(value.map_or_else(|it| it.to_string(), show), expected, "{commands}");
    }
}

#[test]
fn a_file_is_read_on_behind_each_type() {
    for (commands, _, bytes) in recorded() {
        let (body, end) = bytes.split_at(bytes.len() - 10);
        let header = if end[0] == 80 { b"VALKEY080" } else { b"REDIS0014" };
        let file = [header, &body[..1], b"\x01k", &body[1..], b"\xF5\x01f\xFF", &[0; 8]].concat();
        assert_eq!(items(&file).unwrap()[1..], [RdbItem::Library(b"f".to_vec())], "{commands}");
    }
}

#[test]
fn every_cut_and_every_changed_byte_of_a_file_is_noticed() {
    let (file, expected) = sample();
    assert_eq!(items(&file).unwrap(), expected);
    for at in 0..file.len() {
        assert!(matches!(items(&file[..at]), Err(RdbError::Truncated)), "cut at {at}");
        let mut changed = file.clone();
        changed[at] ^= 1 << (at % 8);
        assert!(items(&changed).is_err(), "changed at {at}");
    }
    assert!(matches!(items(&[&file[..], b"*1"].concat()), Err(RdbError::Trailing)));
    assert!(matches!(items(b"REDIS0016"), Err(RdbError::Version(16))));
    assert!(matches!(items(b"VALKEY082"), Err(RdbError::Version(82))));
}

#[test]
fn values_that_no_key_can_hold_are_refused() {
    let stream = |ids: &[u128], last_id, added| {
        let entries = ids.iter().map(|it| (*it, vec![vec![1], vec![2]])).collect();
        RdbValue::Stream(RdbStream { entries, last_id, added, ..RdbStream::default() })
    };
    for (value, expected) in [
        (RdbValue::List(Vec::new()), "empty collection"),
        (RdbValue::Set(vec![vec![1], vec![2], vec![1]]), "repeat of a member"),
        (RdbValue::SortedSet(vec![(vec![1], f64::NAN)]), "score"),
        (stream(&[2, 2], 2, 2), "order of a stream"),
        (stream(&[2], 1, 1), "order of a stream"),
        (stream(&[2], 2, 0), "length of a stream"),
    ] {
        let decoded = payload::value(&payload::of(&value), MEMORY_BYTES_MAX);
        assert!(matches!(decoded, Err(RdbError::Malformed(it)) if it == expected), "{decoded:?}");
    }
}

#[test]
fn a_compressed_string_counts_with_its_whole_size() {
    let compressed = lzf::compress(&[0; MEMORY_BYTES_MAX]).unwrap();
    let mut body = RdbOutput(vec![tag::STRING, 0xC3]);
    body.length(compressed.len() as u64).length(MEMORY_BYTES_MAX as u64).bytes(&compressed);
    let bytes = payload::seal(body.0, 9);
    assert!(payload::value(&bytes, 2 * MEMORY_BYTES_MAX).is_ok());
    assert!(matches!(payload::value(&bytes, MEMORY_BYTES_MAX), Err(RdbError::TooLarge(_))));
}

#[test]
fn arbitrary_payloads_are_refused_or_survive_encoding() {
    let seeds = recorded().map(|it| it.2[..it.2.len() - 10].to_vec());
    fuzz::target("rdb-payload").seeds(seeds).run(|body| {
        for version in [14, 80] {
            let bytes = payload::seal(body.to_vec(), version);
            if let Ok(value) = payload::value(&bytes, MEMORY_BYTES_MAX) {
                assert_eq!(payload::value(&payload::of(&value), usize::MAX).unwrap(), value);
            }
        }
    });
}

#[test]
fn arbitrary_files_are_read_within_bounds() {
    fuzz::target("rdb-file").seeds([sample().0]).run(|file| {
        if let Ok(mut reader) = RdbReader::new(file, MEMORY_BYTES_MAX) {
            assert!(std::iter::from_fn(|| reader.item().ok()?).count() < file.len());
        }
    });
}
