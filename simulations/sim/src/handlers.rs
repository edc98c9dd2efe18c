//! No handler panics, whatever input it gets.

use std::collections::BTreeMap;
use std::fs;

use bytes::Bytes;
use entity::registry::{EncodedOutcome, EntityActivation, HandlerResult, KindDescriptor, Registry};
use entity::setting::SettingValues;
use entity::transaction::{
    HandlerEffects, Range, RowReadResult, RowSource, ScanOrder, TransactionScope,
};
use entity::{Caller, EntityAddress, Id, Release, Time};

use crate::golden::service::folder_of;
use crate::workloads::catalogue::{self, WorldShape};

const SHAPE: WorldShape =
    WorldShape { shards: 4, pull_above_followers: 256, has_public_feed: false };

/// Rows of one entity, all in memory.
#[derive(Default)]
struct HandlerTestRows(BTreeMap<Vec<u8>, Bytes>);

impl RowSource for HandlerTestRows {
    fn get(&self, key: &[u8]) -> RowReadResult<Option<Bytes>> {
        RowReadResult::Ready(self.0.get(key).cloned())
    }

    fn scan(&self, range: &Range) -> RowReadResult<Vec<(Bytes, Bytes)>> {
        if range.from >= range.to {
            return RowReadResult::Ready(Vec::new());
        }
        let found = self.0.range(range.from.clone()..range.to.clone());
        let found = found.map(|(key, row)| (Bytes::from(key.clone()), row.clone()));
        RowReadResult::Ready(match range.order {
            ScanOrder::Up => found.take(range.limit).collect(),
            ScanOrder::Down => found.rev().take(range.limit).collect(),
        })
    }
}

/// An entity that gets one command after the other.
struct HandlerHarness<'a> {
    registry: &'a Registry,
    descriptor: &'a KindDescriptor,
    key: Vec<u8>,
    live: Box<dyn EntityActivation>,
    rows: HandlerTestRows,
    now: Time,
}

impl<'a> HandlerHarness<'a> {
    fn new(registry: &'a Registry, descriptor: &'a KindDescriptor) -> Option<Self> {
        let texts = [Id(1).to_string(), "ann".to_owned(), "1".to_owned(), "meta".to_owned()];
        let key = texts.iter().find_map(|it| (descriptor.key_of)(it))?;
        let live = (descriptor.load)(None).ok()?;
        let (rows, now) = (HandlerTestRows::default(), Time(1_000_000_000));
        Some(Self { registry, descriptor, key, live, rows, now })
    }

    /// The `n`th handler of the kind: commands first, then queries.
    fn entry(&self, n: u8) -> (u16, bool) {
        let commands = self.descriptor.commands.iter().map(|it| (it.tag, true));
        let all: Vec<_> =
            commands.chain(self.descriptor.queries.iter().map(|it| (it.tag, false))).collect();
        all[usize::from(n) % all.len()]
    }

    fn run(&mut self, tag: u16, is_command: bool, caller: &Caller, body: &[u8]) {
        self.now = Time(self.now.0 + 1_000_000);
        let mut effects = HandlerEffects { chance: self.now.0, ..HandlerEffects::default() };
        let settings = SettingValues::default();
        let scope = TransactionScope {
            key: &self.key,
            durability: self.descriptor.durability(&self.key),
            caller,
            now: self.now,
            shard: 0,
            release: Release::NEWEST,
            settings: &settings,
            events: &self.registry.events,
            state: &self.rows,
        };
        let ran = if is_command {
            self.live.run(&scope, &mut effects, tag, body)
        } else {
            self.live.ask(&scope, tag, body)
        };
        match ran {
            HandlerResult::Panicked(words) => panic!("{}, {tag}: {words}", self.descriptor.name),
            HandlerResult::Done { outcome: EncodedOutcome::Reply(_), changed } => {
                if let Some(changed) = changed {
                    self.live = (self.descriptor.load)(changed.head.as_deref()).unwrap();
                }
                self.keep(effects);
            }
            HandlerResult::Done { outcome: EncodedOutcome::Refusal(_), .. }
            | HandlerResult::Miss(_)
            | HandlerResult::Limit(_)
            | HandlerResult::Malformed => {}
        }
    }

    fn keep(&mut self, effects: HandlerEffects) {
        for (key, row) in effects.rows {
            match row {
                Some(row) => self.rows.0.insert(key, row),
                None => self.rows.0.remove(&key),
            };
        }
    }
}

/// Runs bytes as commands: the kind, and for each command the index of its handler, its caller, the length of its body,
/// and its body.
fn run_all(registry: &Registry, descriptors: &[&KindDescriptor], bytes: &[u8]) {
    let Some((kind, mut rest)) = bytes.split_first() else { return };
    let descriptor = descriptors[usize::from(*kind) % descriptors.len()];
    let Some(mut rig) = HandlerHarness::new(registry, descriptor) else { return };
    while let Some((&[entry, caller, length], after)) = rest.split_first_chunk::<3>() {
        let (body, behind) = after.split_at(usize::from(length).min(after.len()));
        let callers = [
            Caller::Operator,
            Caller::Account(Id(1)),
            Caller::Itself,
            Caller::Anyone,
            Caller::Entity(EntityAddress { kind: rig.descriptor.tag, key: rig.key.clone() }),
        ];
        let (tag, is_command) = rig.entry(entry);
        rig.run(tag, is_command, &callers[usize::from(caller) % callers.len()], body);
        rest = behind;
    }
}

/// Every command and query of which there are golden bytes, alone.
fn golden(descriptors: &[&KindDescriptor]) -> Vec<Vec<u8>> {
    let services = actors::services();
    let files = services.iter().map(|it| folder_of(it).unwrap().join("golden/wire.hex"));
    // A service without entities has none.
    let files = files.filter(|it| it.is_file());
    let text: String = files.map(fs::read_to_string).map(Result::unwrap).collect();
    let mut found = Vec::new();
    for line in text.lines() {
        let mut words = line.split(' ');
        let (name, body) = (
            words.next().unwrap(),
            data_encoding::HEXLOWER.decode(words.nth(1).unwrap().as_bytes()).unwrap(),
        );
        for (kind, descriptor) in (0..).zip(descriptors) {
            let entries = descriptor.commands.iter().chain(&descriptor.queries);
            let place = (0..).zip(entries).find(|(_, it)| it.name == name);
            let Some((place, _)) = place else { continue };
            // The length of a body has to fit into one byte.
            let Ok(length) = u8::try_from(body.len()) else { continue };
            found.push([&[kind, place, 0, length][..], &body].concat());
        }
    }
    found
}

#[test]
fn arbitrary_commands_cause_no_panic() {
    let registry = catalogue::registry(&SHAPE);
    let descriptors: Vec<_> = registry.kinds().collect();
    let seeds = golden(&descriptors);
    assert!(seeds.len() > 30, "{} commands are known", seeds.len());
    fuzz::target("handlers").seeds(seeds).bytes_max(1_024).growth(4_096).run(|bytes| {
        run_all(&registry, &descriptors, bytes);
    });
}

/// Covers the stored state of an entity, and its display for operators.
#[test]
fn arbitrary_stored_bytes_are_decoded_or_refused() {
    let registry = catalogue::registry(&SHAPE);
    let descriptors: Vec<_> = registry.kinds().collect();
    let seeds = golden(&descriptors);
    fuzz::target("stored").seeds(seeds).growth(4_096).run(|bytes| {
        let Some((&[kind, _, _, length], body)) = bytes.split_first_chunk::<4>() else { return };
        let descriptor = descriptors[usize::from(kind) % descriptors.len()];
        let (key, row) = body.split_at(usize::from(length).min(body.len()));
        if let Ok(live) = (descriptor.load)(Some(body)) {
            let head = live.head(Release::NEWEST);
            assert_eq!((descriptor.load)(Some(&head)).unwrap().head(Release::NEWEST), head);
        }
        descriptor.head.text(body);
        if (descriptor.is_key)(key) {
            let text = (descriptor.show_key)(key);
            assert_eq!((descriptor.key_of)(&text).as_deref(), Some(key), "{text}");
        }
        for table in &descriptor.tables {
            (table.show_key)(key);
            table.row.text(row);
        }
        for entry in descriptor.commands.iter().chain(&descriptor.queries) {
            entry.show(body);
            entry.layouts.show_outcome(&EncodedOutcome::Reply(Bytes::copy_from_slice(body)));
            (entry.problem)(body).ok();
            if let Ok(text) = str::from_utf8(body) {
                entry.layouts.request.encode(text).ok();
            }
        }
    });
}
