//! Simulation workload: senders store batches, also twice, while two loaders race to merge them into the files of a day and
//! give up at any step. Each acknowledged event is in exactly one file, or still in a batch; none is in two.
//!
//! The loaders take the steps of the real one on the real storage. Their files have a byte for each event, not Parquet.

use std::collections::BTreeSet;

use base::accounts::api::UserId;
use entity::Id;
use entity::digest::hex;
use entity::setting::SettingValues;
use files::objects::api::{
    DeleteObjects, DeletedKey, FindObject, FoundObject, LISTED_MAX, ListObjects, NewBody,
    ObjectList, ObjectPlace, ObjectPrecondition, PutObject, StorageId, SupersedeObject,
};
use workload::{Call, CallOutcome, Probability, Rng, SettledWorld, Violation, Workload, holds};

use crate::warehouse::types::{BATCH_BUCKET, LastFile, next_file};

const OWNER: StorageId = StorageId(UserId(Id(63_000_000)));

/// The number of events at which a file is full.
const FILE_EVENTS: usize = 4;

/// Clients that load. One more sends.
const LOADERS: usize = 2;

pub fn workload(chance: &mut Rng, _settings: &SettingValues) -> Box<dyn Workload> {
    let (loaders, sending, acknowledged) = Default::default();
    let (calls_left, naming) = (
        chance.within(10..=400),
        if chance.below(2) == 0 { MergedFileNumbering::Same } else { MergedFileNumbering::Next },
    );
    Box::new(WarehouseWorkload { calls_left, naming, loaders, sending, acknowledged })
}

#[derive(Debug)]
struct WarehouseWorkload {
    calls_left: u64,
    naming: MergedFileNumbering,
    loaders: [LoaderModel; LOADERS],
    sending: Vec<u8>,
    acknowledged: BTreeSet<u8>,
}

/// The number of a merged file. Under the same number, only the condition of [`next_file`] keeps two loaders apart.
#[derive(Clone, Copy, Debug, PartialEq)]
enum MergedFileNumbering {
    Same,
    Next,
}

#[derive(Debug, Default)]
struct LoaderModel {
    step: LoaderStep,
    batch: String,
    /// The events of the batch that no file has, as far as they were read.
    new: Vec<u8>,
    /// The files that are still to be read, the last one first.
    unread: Vec<String>,
    last: Option<(LastFile, Vec<u8>)>,
}

#[derive(Clone, Copy, Debug, Default)]
enum LoaderStep {
    #[default]
    ListBatches,
    ReadBatch,
    ListFiles,
    ReadFile,
    Write,
    Delete,
}

fn list(prefix: &str) -> ListObjects {
    let (bucket, prefix) = (BATCH_BUCKET.to_owned(), prefix.to_owned());
    ListObjects { bucket, prefix, delimiter: None, after: None, limit: LISTED_MAX }
}

fn place(key: &str) -> ObjectPlace {
    ObjectPlace { bucket: BATCH_BUCKET.to_owned(), key: key.to_owned() }
}

fn find(key: &str) -> FindObject {
    FindObject { place: place(key), version: None }
}

fn put(key: &str, events: Vec<u8>, condition: ObjectPrecondition) -> PutObject {
    let (headers, metadata, tags, checksum) = Default::default();
    let (place, etag, body) = (place(key), hex(&events), NewBody::Inline(events));
    PutObject { place, body, etag, headers, metadata, tags, checksum, condition }
}

impl LoaderModel {
    fn call(&self, naming: MergedFileNumbering) -> Call {
        match self.step {
            LoaderStep::ListBatches => Call::query(&OWNER, &list("batch/")),
            LoaderStep::ReadBatch => Call::query(&OWNER, &find(&self.batch)),
            LoaderStep::ListFiles => Call::query(&OWNER, &list("file/")),
            LoaderStep::ReadFile => {
                Call::query(&OWNER, &find(self.unread.last().expect("one is left")))
            }
            LoaderStep::Write => {
                let (last, before) = self.last.clone().unzip();
                let (number, condition) = next_file(last);
                let before =
                    before.filter(|_| condition != ObjectPrecondition::Absent).unwrap_or_default();
                let (key, events) =
                    (|it: u32| format!("file/{it:06}"), [before, self.new.clone()].concat());
                if naming == MergedFileNumbering::Same {
                    return Call::command(&OWNER, &put(&key(number), events, condition));
                }
                let old = (condition != ObjectPrecondition::Absent).then(|| key(number));
                let put = put(&key(number + u32::from(old.is_some())), events, condition);
                let last_in = Some("file/".to_owned());
                Call::command(&OWNER, &SupersedeObject { put, old, last_in, kept_seconds: 1 })
            }
            LoaderStep::Delete => {
                let objects = vec![DeletedKey { key: self.batch.clone(), version: None }];
                Call::command(&OWNER, &DeleteObjects { bucket: BATCH_BUCKET.to_owned(), objects })
            }
        }
    }

    /// Applies an outcome, and returns the next step. On `None` the loader restarts.
    fn learn(&mut self, done: &CallOutcome) -> Option<LoaderStep> {
        match self.step {
            LoaderStep::ListBatches => {
                self.batch = done.reply::<ObjectList>()?.objects.into_iter().next()?.key;
                return Some(LoaderStep::ReadBatch);
            }
            LoaderStep::ReadBatch => {
                self.new = done.reply::<FoundObject>()?.bytes?;
                return Some(LoaderStep::ListFiles);
            }
            LoaderStep::ListFiles => {
                let files = done.reply::<ObjectList>()?.objects;
                self.unread = files.into_iter().rev().map(|it| it.key).collect();
            }
            LoaderStep::ReadFile => {
                let FoundObject { object, bytes } = done.reply()?;
                let (events, number) = (bytes?, self.unread.pop()?["file/".len()..].parse().ok()?);
                self.new.retain(|it| !events.contains(it));
                let is_full = events.len() >= FILE_EVENTS;
                self.last = Some((LastFile { number, etag: object.etag, is_full }, events));
            }
            LoaderStep::Write => {
                return matches!(done, CallOutcome::Reply(_)).then_some(LoaderStep::Delete);
            }
            LoaderStep::Delete => return None,
        }
        let then = if self.new.is_empty() { LoaderStep::Delete } else { LoaderStep::Write };
        Some(if self.unread.is_empty() { then } else { LoaderStep::ReadFile })
    }
}

impl Workload for WarehouseWorkload {
    fn clients(&self) -> usize {
        LOADERS + 1
    }

    fn next(&mut self, client: usize, chance: &mut Rng) -> Option<Call> {
        self.calls_left = self.calls_left.checked_sub(1)?;
        let Some(loader) = self.loaders.get_mut(client) else {
            let first = chance.below(40).try_into().expect("small");
            self.sending = vec![first, first + 1];
            let key = format!("batch/{}", self.calls_left);
            return Some(Call::command(
                &OWNER,
                &put(&key, self.sending.clone(), ObjectPrecondition::Any),
            ));
        };
        if chance.hits(Probability(30_000)) {
            *loader = LoaderModel::default();
        }
        Some(loader.call(self.naming))
    }

    fn learn(&mut self, client: usize, done: &CallOutcome) -> Result<(), String> {
        if let Some(loader) = self.loaders.get_mut(client) {
            match loader.learn(done) {
                Some(step) => loader.step = step,
                None => *loader = LoaderModel::default(),
            }
        } else if matches!(done, CallOutcome::Reply(_)) {
            self.acknowledged.extend(&self.sending);
        }
        Ok(())
    }

    fn check(&mut self, view: &mut SettledWorld<'_>) -> Result<(), Violation> {
        let (mut filed, mut waiting) = (Vec::new(), Vec::new());
        for (prefix, events) in [("file/", &mut filed), ("batch/", &mut waiting)] {
            let listed = view.ask_or_refusal(&OWNER, &list(prefix))?;
            for object in listed.into_iter().flat_map(|it| it.objects) {
                events.extend(view.ask(&OWNER, &find(&object.key))?.bytes.into_iter().flatten());
            }
        }
        let distinct: BTreeSet<u8> = filed.iter().copied().collect();
        holds(distinct.len() == filed.len(), || format!("an event is twice in {filed:?}"))?;
        let is_lost = |it: &&u8| !distinct.contains(it) && !waiting.contains(it);
        let lost = self.acknowledged.iter().find(is_lost);
        Ok(holds(lost.is_none(), || format!("the event {lost:?} is lost"))?)
    }
}
