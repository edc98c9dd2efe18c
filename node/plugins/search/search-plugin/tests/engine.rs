//! The embedded engine beside a plain scan, and with damaged files. `ROOST_TEST_TEXTS` may name a file of real texts, one
//! in each line, which are then used in place of generated ones.
#![expect(clippy::unwrap_used, reason = "a test")]

use std::collections::BTreeSet;
use std::fs;
use std::path::{Path, PathBuf};

use cluster::slots::ShardId;
use cluster::storage::head;
use entity::search::{Document, DocumentReaders};
use entity::{EntityAddress, Id, Key, Time};
use search::search::index::{IndexHits, IndexQuery, SearchSort};
use search::search::{Matching, ParsedQuery};
use search_plugin::embedded::EmbeddedIndex;
use search_view::port::{
    IndexBatch, IndexChange, IndexCheckpoint, IndexEdit, SearchEngineIndex, ShardFilter,
};
use search_view::scan::ScanIndex;
use workload::chance::Rng;

const WORDS: &str = "학교 학교에서 고등학교가 여자친구 친구는 집 집에 집중 ㅋㅋㅋ running runs dog dogs café restaurant \
    iPhone을 北京大学 東京タワー ไม่ใช่ हिन्दी 🎉 12:30";

fn texts(chance: &mut Rng) -> Vec<String> {
    if let Some(file) = testkit::variable("ROOST_TEST_TEXTS") {
        return fs::read_to_string(file).unwrap().lines().map(str::to_owned).collect();
    }
    let words: Vec<_> = WORDS.split(' ').collect();
    let mut text =
        || (0..chance.within(1..=6)).map(|_| *chance.pick(&words)).collect::<Vec<_>>().join(" ");
    (0..300).map(|_| text()).collect()
}

async fn opened(name: &str) -> (EmbeddedIndex, PathBuf) {
    let folder = Path::new(env!("CARGO_TARGET_TMPDIR")).join(format!("search-{name}"));
    if folder.exists() {
        fs::remove_dir_all(&folder).unwrap();
    }
    let index = EmbeddedIndex::new(folder.clone());
    assert!(index.open().await.unwrap().is_empty());
    (index, folder)
}

/// Puts texts under numbers from `first` on, into two shards.
fn batch(first: u64, texts: &[String], is_private: bool) -> IndexBatch {
    let changes = (first..).zip(texts).map(|(number, text)| {
        let document = Document {
            kind: "post",
            at: Time(1_800_000_000_000_000 + number * 1_000_000),
            author: Some(Id(u128::from(number % 7))),
            audience: is_private.then(|| vec![DocumentReaders::Account(Id(1))]),
            text: text.clone(),
            names: text.split(' ').take(1).map(str::to_owned).collect(),
            ..Document::default()
        };
        change(number, |key| IndexEdit::Put(key, Box::new(document)))
    });
    IndexBatch {
        changes: changes.collect(),
        checkpoints: [(ShardId(0), Some(IndexCheckpoint::default()))].into(),
    }
}

fn change(number: u64, edit: impl FnOnce(bytes::Bytes) -> IndexEdit) -> IndexChange {
    let key = head(&EntityAddress { kind: 1, key: number.to_bytes() });
    IndexChange { shard: ShardId(u32::from(number % 2 == 1)), stamp: Time(number), edit: edit(key) }
}

fn query(text: &str, matching: Matching) -> IndexQuery {
    let now = Some(Time(1_800_001_000_000_000));
    IndexQuery { limit: 20, has_facets: true, now, ..ParsedQuery::of(text).to_index(matching) }
}

/// The second shard has handed over half of all slots.
async fn search(index: &dyn SearchEngineIndex, query: &IndexQuery) -> IndexHits {
    let shards = [(0, None), (1, Some(8_192))];
    let shards = shards.map(|(shard, slots_end)| ShardFilter { shard: ShardId(shard), slots_end });
    index.search(query.clone(), shards.into()).await.unwrap()
}

#[tokio::test]
async fn hits_and_counts_equal_those_of_a_plain_scan() {
    let mut chance = Rng::of(1, "texts");
    let (texts, (index, _), scan) =
        (texts(&mut chance), opened("scan").await, ScanIndex::default());
    for engine in [&index as &dyn SearchEngineIndex, &scan] {
        engine.write(batch(0, &texts, false)).await.unwrap();
        engine.write(batch(100, &texts[..50], true)).await.unwrap();
        let mut removals = batch(200, &texts[..20], false);
        removals.changes.extend((210..240).map(|it| change(it, IndexEdit::Remove)));
        removals.changes.push(change(40, |_| IndexEdit::Sweep));
        engine.write(removals).await.unwrap();
    }
    let mut found = 0;
    for _ in 0..300 {
        let mut part = || {
            let words: Vec<_> = chance.pick(&texts).split(' ').collect();
            let word: Vec<_> = chance.pick(&words).chars().collect();
            word.iter().skip(chance.index(4) / 3).take(2 + chance.index(9)).collect::<String>()
        };
        let (a, b) = (part(), part());
        let forms =
            [format!("{a} {b}"), format!("\"{a} {b}\""), format!("{a} -{b}"), format!("{a}*"), a];
        let (text, matching) =
            (chance.pick(&forms), [Matching::All, Matching::Similar, Matching::Any]);
        let mut query = query(text, *chance.pick(&matching));
        (query.sort, query.is_private) =
            (*chance.pick(&[SearchSort::Newest, SearchSort::Oldest]), chance.below(4) == 0);
        if !query.required.is_empty() {
            let (ours, plain) = (search(&index, &query).await, search(&scan, &query).await);
            assert_eq!(
                (&ours.hits, ours.total, ours.facets),
                (&plain.hits, plain.total, plain.facets),
                "{text}"
            );
            let ranked = IndexQuery { sort: SearchSort::Relevance, ..query };
            let first = search(&index, &IndexQuery { limit: 3, ..ranked.clone() }).await;
            assert_eq!(first.total, plain.total, "{text}");
            // A query for all hits skips no boost.
            let all = search(&index, &IndexQuery { limit: u32::MAX, ..ranked }).await.hits;
            assert_eq!(first.hits, all[..all.len().min(3)], "{text}");
            found += usize::from(plain.total > 0);
        }
    }
    assert!(found > 100, "only {found} queries find something");
}

#[tokio::test]
async fn titles_come_before_frequent_words() {
    let filler = "and so on ".repeat(200);
    let texts = [
        format!("Create table | Manual\n{filler}"),
        format!("How to create table rows\n{filler}"),
        "Notes\ncreate table, create table".to_owned(),
    ];
    let ((index, _), mut pages) = (opened("titles").await, batch(0, &texts, false));
    for change in &mut pages.changes {
        change.shard = ShardId(0);
        if let IndexEdit::Put(_, document) = &mut change.edit {
            document.kind = "page";
        }
    }
    index.write(pages).await.unwrap();
    let hits = search(&index, &query("CREATE TABLE", Matching::All)).await.hits;
    let order: Vec<_> = hits.iter().filter_map(|it| u64::from_bytes(&it.entity)).collect();
    assert_eq!(order, [0, 1, 2]);
}

#[tokio::test]
async fn pages_have_no_repeat_and_no_gap_while_the_index_changes() {
    let texts: Vec<_> = (0..200)
        .map(|it| format!("tea{} cake{}", " tea".repeat(it % 3), " x".repeat(it % 5)))
        .collect();
    let (index, _) = opened("pages").await;
    index.write(batch(0, &texts, false)).await.unwrap();
    let mut query = query("tea cake", Matching::All);
    let (total, mut seen) = (search(&index, &query).await.total, BTreeSet::new());
    for page in 1..=total.div_ceil(20) {
        let found = search(&index, &query).await;
        assert!(found.hits.iter().all(|it| seen.insert(it.entity.clone())), "page {page}");
        (query.after, query.statistics) = (found.hits.last().map(|it| it.place), found.statistics);
        index.write(batch(1_000 * page, &vec!["tea alone".to_owned(); 30], false)).await.unwrap();
    }
    assert_eq!(seen.len() as u64, total);
}

#[tokio::test]
async fn private_texts_move_no_score() {
    let (index, _) = opened("private").await;
    let texts = ["secret plan".to_owned(), "another plan".to_owned()];
    index.write(batch(0, &texts, false)).await.unwrap();
    index.write(batch(10, &texts, true)).await.unwrap();
    let public = query("secret plan", Matching::Any);
    let private = IndexQuery { is_private: true, limit: 100, ..public.clone() };
    let before = (search(&index, &public).await, search(&index, &private).await);
    index.write(batch(100, &vec!["secret secret".to_owned(); 50], true)).await.unwrap();
    assert_eq!(search(&index, &public).await, before.0);
    let after = search(&index, &private).await;
    assert!(!before.1.hits.is_empty() && before.1.hits.iter().all(|it| after.hits.contains(it)));
}

#[tokio::test]
async fn an_index_with_a_flipped_bit_or_a_torn_file_is_whole_or_begins_empty() {
    let texts = ["학교 tea".to_owned(), "tea".to_owned(), "dog".to_owned()];
    let (index, folder) = opened("damage").await;
    index.write(batch(0, &texts, false)).await.unwrap();
    let query = query("tea", Matching::All);
    let whole = search(&index, &query).await;
    drop(index);
    let files = fs::read_dir(&folder).unwrap().map(|it| it.unwrap().path());
    let files: Vec<_> =
        files.map(|it| (fs::read(&it).unwrap(), it)).filter(|it| !it.0.is_empty()).collect();
    let (mut chance, mut emptied) = (Rng::of(1, "damage"), 0);
    for (bytes, path) in files.iter().cycle().take(8 * files.len()) {
        fs::remove_dir_all(&folder).unwrap();
        fs::create_dir(&folder).unwrap();
        for (bytes, path) in &files {
            fs::write(path, bytes).unwrap();
        }
        let (mut damaged, at) = (bytes.clone(), chance.index(bytes.len()));
        damaged[at] ^= 1 << chance.below(8);
        match chance.below(6) {
            0 => fs::remove_file(path).unwrap(),
            1 => fs::write(path, &bytes[..at]).unwrap(),
            _ => fs::write(path, damaged).unwrap(),
        }
        let index = EmbeddedIndex::new(folder.clone());
        if index.open().await.unwrap().is_empty() {
            emptied += 1;
            assert_eq!(search(&index, &query).await.total, 0);
        } else {
            assert_eq!(search(&index, &query).await, whole, "{} at {at}", path.display());
        }
    }
    assert!(emptied > 4 * files.len());
}

#[tokio::test]
async fn a_failed_write_leaves_the_last_commit() {
    let (index, folder) = opened("failure").await;
    let texts = vec!["tea".to_owned(); 20];
    index.write(batch(0, &texts, false)).await.unwrap();
    let query = query("tea", Matching::All);
    let before = search(&index, &query).await;
    // Each write to it fails as on a full disk.
    std::os::unix::fs::symlink("/dev/full", folder.join("meta.new")).unwrap();
    let error = index.write(batch(10, &texts, false)).await.unwrap_err();
    assert!(error.to_string().contains("No space left"), "{error}");
    fs::remove_file(folder.join("meta.new")).unwrap();
    assert_eq!(index.open().await.unwrap().len(), 1);
    assert_eq!(search(&index, &query).await, before);
    index.write(batch(10, &texts, false)).await.unwrap();
    assert!(search(&index, &query).await.total > before.total);
}

#[tokio::test]
async fn removals_from_an_empty_index_take_no_memory() {
    let anonymous_kib = || {
        let status = fs::read_to_string("/proc/self/status").unwrap();
        let line = status.lines().find_map(|it| it.strip_prefix("RssAnon:")).unwrap();
        line.trim_end_matches("kB").trim().parse::<u64>().unwrap()
    };
    let (index, _) = opened("removals").await;
    let before = anonymous_kib();
    for round in 0..50 {
        let mut removals = batch(0, &[], false);
        removals.changes.extend((0..1_000).map(|it| change(round * 1_000 + it, IndexEdit::Remove)));
        index.write(removals).await.unwrap();
    }
    let grown = anonymous_kib().saturating_sub(before);
    assert!(grown < 30_000, "{grown} KiB");
}
