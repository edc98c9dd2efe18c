//! Simulation workload: clients that store, copy, upload and delete. Each acknowledged object has its bytes, and each
//! blob is either referred to or to be removed.

use std::collections::{BTreeMap, BTreeSet};

use base::accounts::api::UserId;
use entity::setting::SettingValues;
use entity::{Id, Time};
use workload::{
    Call, CallOutcome, OperationFate, PendingOperations, Probability, Rng, SettledWorld, Violation,
    ViolationContext, Workload, holds,
};

use crate::objects::storage::{AreKnown, BlobReferenceState, Discard, ListGarbage};
use crate::objects::types::{
    BlobForm, BlobId, BlobRef, ContentHash, NewBody, ObjectContent, ObjectHeaders, ObjectPlace,
    ObjectPrecondition, StorageId, StoredBlob, UploadId,
};
use crate::objects::uploads::{
    AppendPart, BeginUpload, FindUpload, ListParts, TakeOver, UploadPartContent, UploadView,
};
use crate::objects::versions::{CopyObject, DeleteObjects, DeletedKey, FindObject, PutObject};

const OWNER: StorageId = StorageId(UserId(Id(14_000_000)));

/// The first id of this workload.
const IDS_FROM: u128 = 14_100_000;

/// Contents that are stored. Few, so that many are equal.
const CONTENTS: u64 = 5;

/// Bytes of the first content. Each further one has one more.
const SIZE_MIN: u64 = 10_000;

/// The workload of object storage.
pub fn workload(chance: &mut Rng, _settings: &SettingValues) -> Box<dyn Workload> {
    Box::new(ObjectsWorkload {
        clients: chance.within(1..=6).try_into().expect("a few"),
        keys: chance.within(1..=6),
        pending: PendingOperations::default(),
        written: BTreeMap::new(),
        objects: BTreeMap::new(),
        upload: None,
        uploads: 0,
    })
}

#[derive(Clone, Debug)]
enum ObjectAction {
    Put(u64, u64),
    /// From, to, and how many changes of the source had ended before.
    Copy(u64, u64, u64),
    Delete(u64),
    Discard,
    Begin(UploadId),
    TakeOver,
    Append(UploadId, u64),
    /// Appends with a turn that was taken over since.
    AppendLate,
}

/// Expected state of a key.
#[derive(Clone, Debug, Default)]
struct ObjectModel {
    /// Whether the key's content is uncertain: a change has an unknown outcome, or changes have overlapped.
    unsettled: bool,
    under_way: u32,
    ended: u64,
    content: Option<u64>,
}

#[derive(Debug)]
struct ObjectsWorkload {
    clients: usize,
    keys: u64,
    pending: PendingOperations<ObjectAction>,
    /// The content of every blob that was written.
    written: BTreeMap<BlobId, u64>,
    objects: BTreeMap<u64, ObjectModel>,
    upload: Option<StreamedUpload>,
    uploads: u128,
}

/// An upload that several clients take from each other.
#[derive(Clone, Debug)]
struct StreamedUpload {
    upload: UploadId,
    /// The last turn that a client was given, with its offset.
    view: Option<UploadView>,
    /// The turns that clients were given.
    turns: BTreeSet<u32>,
    /// Bytes that were acknowledged.
    acknowledged: u64,
}

fn place(key: u64) -> ObjectPlace {
    ObjectPlace { bucket: ".simulated".to_owned(), key: format!("{key}") }
}

fn size_of(content: u64) -> u64 {
    SIZE_MIN + content
}

impl ObjectsWorkload {
    /// Writes a blob, as a node does before it sends the command.
    fn write(&mut self, chance: &mut Rng) -> StoredBlob {
        let content = chance.below(CONTENTS);
        let id = BlobId(Id(IDS_FROM + self.written.len() as u128));
        self.written.insert(id, content);
        let mut hash = [0; 32];
        hash[0] = content.try_into().expect("a few");
        let blob = BlobRef { id, size: size_of(content), form: BlobForm::Plain };
        StoredBlob { blob, hash: ContentHash(hash) }
    }

    fn begin(&mut self, key: u64) {
        self.objects.entry(key).or_default().under_way += 1;
    }

    /// Notes what became of a change of a key. Where several were under way at once, the last one is not known.
    fn settle(&mut self, key: u64, fate: OperationFate, content: Option<u64>) {
        let known = self.objects.entry(key).or_default();
        known.under_way -= 1;
        known.ended += 1;
        match fate {
            OperationFate::Refused => {}
            OperationFate::Unknown => known.unsettled = true,
            OperationFate::Done => {
                known.unsettled |= known.under_way > 0;
                known.content = content;
            }
        }
    }

    fn put(&mut self, client: usize, chance: &mut Rng) -> Call {
        let (key, stored) = (chance.below(self.keys), self.write(chance));
        self.begin(key);
        let content = self.written[&stored.blob.id];
        self.pending.begin(client, ObjectAction::Put(key, content));
        Call::command(
            &OWNER,
            &PutObject {
                place: place(key),
                body: NewBody::Stored(stored),
                etag: content.to_string(),
                headers: ObjectHeaders::default(),
                metadata: Vec::new(),
                tags: Vec::new(),
                checksum: None,
                condition: ObjectPrecondition::Any,
            },
        )
    }

    fn copy(&mut self, client: usize, chance: &mut Rng) -> Call {
        let (from, to) = (chance.below(self.keys), chance.below(self.keys));
        self.begin(to);
        let ended = self.objects.get(&from).map_or(0, |it| it.ended);
        self.pending.begin(client, ObjectAction::Copy(from, to, ended));
        let (from, to) = (place(from), place(to));
        let copy = CopyObject { from, version: None, to, replaced: None, tags: None, etag: None };
        Call::command(&OWNER, &copy)
    }

    fn delete(&mut self, client: usize, chance: &mut Rng) -> Call {
        let key = chance.below(self.keys);
        self.begin(key);
        self.pending.begin(client, ObjectAction::Delete(key));
        let ObjectPlace { bucket, key } = place(key);
        let objects = vec![DeletedKey { key, version: None }];
        Call::command(&OWNER, &DeleteObjects { bucket, objects })
    }

    /// Continues the upload, or begins it.
    fn stream(&mut self, client: usize, chance: &mut Rng) -> Call {
        let Some(streaming) = self.upload.clone() else {
            self.uploads += 1;
            let upload = UploadId(Id(IDS_FROM * 2 + self.uploads));
            self.pending.begin(client, ObjectAction::Begin(upload));
            return Call::command(
                &OWNER,
                &BeginUpload {
                    upload,
                    place: ObjectPlace {
                        bucket: ".simulated".to_owned(),
                        key: "stream".to_owned(),
                    },
                    headers: ObjectHeaders::default(),
                    metadata: Vec::new(),
                    tags: Vec::new(),
                    checksum: None,
                    length: None,
                },
            );
        };
        let upload = streaming.upload;
        let Some(view) = streaming.view.filter(|_| !chance.hits(Probability(300_000))) else {
            self.pending.begin(client, ObjectAction::TakeOver);
            return Call::command(&OWNER, &TakeOver { upload });
        };
        let stored = self.write(chance);
        let part = UploadPartContent { stored, md5: [0; 16], checksum: None };
        let earlier = streaming.turns.range(..view.turn).next_back();
        let is_late = earlier.is_some() && chance.hits(Probability(200_000));
        let action = if is_late {
            ObjectAction::AppendLate
        } else {
            ObjectAction::Append(upload, stored.blob.size)
        };
        self.pending.begin(client, action);
        let turn = earlier.copied().filter(|_| is_late).unwrap_or(view.turn);
        let offset = view.offset;
        Call::command(&OWNER, &AppendPart { upload, turn, offset, part })
    }

    /// Records a client's reply about an upload.
    fn learn_of_upload(&mut self, action: &ObjectAction, done: &CallOutcome) -> Result<(), String> {
        let fate = OperationFate::of(done);
        if let ObjectAction::Begin(upload) = action {
            if fate == OperationFate::Done {
                let (upload, view, turns) = (*upload, None, BTreeSet::new());
                self.upload = Some(StreamedUpload { upload, view, turns, acknowledged: 0 });
            }
            return Ok(());
        }
        // The upload may have expired, and another one may have begun.
        let Some(streaming) = &mut self.upload else { return Ok(()) };
        match action {
            ObjectAction::TakeOver => {
                let view: Option<UploadView> = done.reply();
                let view = view.filter(|it| it.upload == streaming.upload);
                streaming.turns.extend(view.as_ref().map(|it| it.turn));
                let latest = streaming.view.as_ref().map_or(0, |it| it.turn);
                streaming.view = view.filter(|it| it.turn > latest).or(streaming.view.take());
            }
            ObjectAction::Append(upload, size)
                if fate == OperationFate::Done
                    && (*upload == streaming.upload
                        || probe::mutant!(PartCountedForOtherUpload)) =>
            {
                streaming.acknowledged += size;
                // Other clients may append meanwhile, so the next request reads the offset.
                streaming.view = None;
            }
            ObjectAction::AppendLate if fate == OperationFate::Done => {
                return Err("a request went on with an upload that was taken over".to_owned());
            }
            ObjectAction::Append(..) | ObjectAction::AppendLate | ObjectAction::Begin(_) => {}
            ObjectAction::Put(..)
            | ObjectAction::Copy(..)
            | ObjectAction::Delete(_)
            | ObjectAction::Discard => {
                unreachable!("it is no upload")
            }
        }
        Ok(())
    }

    fn check_key(
        &self,
        key: u64,
        known: &ObjectModel,
        view: &mut SettledWorld<'_>,
    ) -> Result<Option<BlobId>, String> {
        let found =
            view.ask_or_refusal(&OWNER, &FindObject { place: place(key), version: None })?;
        let found = found.ok().map(|it| it.object);
        if !known.unsettled && known.under_way == 0 {
            let content = found.as_ref().map(|it| it.etag.clone());
            let expected = known.content.map(|it| it.to_string());
            holds(content == expected, || format!("{key} is {content:?}, not {expected:?}"))?;
        }
        let Some(object) = found else { return Ok(None) };
        let ObjectContent::Blob(blob) = object.content else {
            return Err(format!("{key} has no blob"));
        };
        let stored = self.written[&blob.id].to_string();
        holds(stored == object.etag, || format!("{key} has the bytes of {stored}"))?;
        Ok(Some(blob.id))
    }
}

/// Checks that an upload has what was acknowledged, unless it has expired. Returns its blobs.
fn check_upload(
    streaming: &StreamedUpload,
    view: &mut SettledWorld<'_>,
) -> Result<Vec<BlobId>, String> {
    let StreamedUpload { upload, acknowledged, .. } = *streaming;
    let Ok(found) = view.ask_or_refusal(&OWNER, &FindUpload { upload })? else {
        holds(view.is_at_rest(), || format!("{upload} is lost"))?;
        return Ok(Vec::new());
    };
    let parts = view.ask(&OWNER, &ListParts { upload, after: 0, limit: 1_000 })?.parts;
    let size: u64 = parts.iter().map(|it| it.blob.size).sum();
    holds(size == found.offset && size >= acknowledged, || {
        format!(
            "{upload} has {size} bytes and counts {}; {acknowledged} were acknowledged",
            found.offset
        )
    })?;
    Ok(parts.iter().map(|it| it.blob.id).collect())
}

impl Workload for ObjectsWorkload {
    fn clients(&self) -> usize {
        self.clients
    }

    fn next(&mut self, client: usize, chance: &mut Rng) -> Option<Call> {
        Some(match chance.below(10) {
            0..=3 => self.put(client, chance),
            4 | 5 => self.copy(client, chance),
            6 => self.delete(client, chance),
            7 => {
                let stored = self.write(chance);
                self.pending.begin(client, ObjectAction::Discard);
                Call::command(&OWNER, &Discard { blob: stored.blob.id })
            }
            _ => self.stream(client, chance),
        })
    }

    fn learn(&mut self, client: usize, done: &CallOutcome) -> Result<(), String> {
        let (fate, action) = (OperationFate::of(done), self.pending.end(client));
        match action {
            ObjectAction::Put(key, content) => {
                holds(fate != OperationFate::Refused, || format!("{key} is not stored"))?;
                self.settle(key, fate, Some(content));
            }
            ObjectAction::Copy(from, to, ended) => {
                let source = self.objects.get(&from).cloned().unwrap_or_default();
                self.settle(to, fate, source.content);
                let is_unchanged = source.under_way == 0 && source.ended == ended;
                let is_known = from == to || (!source.unsettled && is_unchanged);
                if fate == OperationFate::Done && !is_known {
                    self.objects.entry(to).or_default().unsettled = true;
                }
            }
            ObjectAction::Delete(key) => self.settle(key, fate, None),
            ObjectAction::Discard => {}
            ObjectAction::Begin(_)
            | ObjectAction::TakeOver
            | ObjectAction::Append(..)
            | ObjectAction::AppendLate => {
                self.learn_of_upload(&action, done)?;
            }
        }
        Ok(())
    }

    fn check(&mut self, view: &mut SettledWorld<'_>) -> Result<(), Violation> {
        let mut referred = BTreeSet::new();
        for (key, known) in &self.objects {
            referred.extend(self.check_key(*key, known, view).under(&OWNER)?);
        }
        if let Some(streaming) = &self.upload {
            referred.extend(check_upload(streaming, view).under(&OWNER)?);
        }
        let garbage = view.ask(&OWNER, &ListGarbage { before: Time(u64::MAX) })?.blobs;
        let lost: Vec<_> = garbage.iter().filter(|it| referred.contains(it)).collect();
        holds(lost.is_empty(), || format!("{lost:?} are referred to, and to be removed"))?;
        let referred: Vec<_> = referred.into_iter().collect();
        for blobs in referred.chunks(1_000) {
            let known = view.ask(&OWNER, &AreKnown { blobs: blobs.to_vec() })?.blobs;
            let is_referenced =
                |it: &BlobReferenceState| matches!(it, BlobReferenceState::Referenced(_));
            holds(known.iter().all(is_referenced), || format!("{blobs:?} are not all known"))?;
        }
        Ok(())
    }
}
