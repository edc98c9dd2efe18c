//! Simulation workload: users who upload and delete files while workers report. In the end libraries have the files that
//! they should have, and each that waits has its job.

use std::collections::BTreeMap;

use base::accounts::api::UserId;
use base::jobs::api::{JobId, ReadJob};
use base::page::PageLimit;
use entity::Id;
use entity::setting::SettingValues;
use workload::{
    Call, CallOutcome, OperationFate, PendingOperations, Probability, Rng, SettledWorld, Violation,
    ViolationContext, Workload, holds,
};

use crate::media::library::{AddFile, DeleteFile, ListFiles, NoteProcessed};
use crate::media::types::{FileId, FileProcessingOutcome, FileState, FileView, LibraryId, queue};

/// The first user of this workload.
const USERS_FROM: u128 = 13_000_000;

/// Most pages of one library. More is a loop.
const PAGES_MAX: usize = 1_000;

/// The workload of uploaded files.
pub fn workload(chance: &mut Rng, _settings: &SettingValues) -> Box<dyn Workload> {
    Box::new(MediaWorkload {
        clients: chance.within(1..=8).try_into().expect("a few"),
        users: chance.within(1..=3),
        pending: PendingOperations::default(),
        files: BTreeMap::new(),
    })
}

/// A client's request in flight for a file.
#[derive(Clone, Copy, Debug)]
enum MediaClientAction {
    Adding,
    Processing,
    Deleting,
}

/// Expected state of a file.
#[derive(Clone, Copy, Debug)]
struct FileModel {
    owner: LibraryId,
    added: OperationFate,
    processed: Option<OperationFate>,
    deleted: Option<OperationFate>,
}

#[derive(Debug)]
struct MediaWorkload {
    clients: usize,
    users: u64,
    pending: PendingOperations<(FileId, MediaClientAction)>,
    files: BTreeMap<FileId, FileModel>,
}

impl MediaWorkload {
    fn add(&mut self, client: usize, chance: &mut Rng) -> Call {
        let owner = LibraryId(UserId(Id(USERS_FROM + u128::from(chance.below(self.users)))));
        let file = FileId(Id(2 * USERS_FROM + self.files.len() as u128));
        let known =
            FileModel { owner, added: OperationFate::Unknown, processed: None, deleted: None };
        self.files.insert(file, known);
        self.pending.begin(client, (file, MediaClientAction::Adding));
        let (name, content_type) = ("a.txt".to_owned(), "text/plain".to_owned());
        Call::command(&owner, &AddFile { file, name, content_type, bytes: 7 })
    }
}

impl Workload for MediaWorkload {
    fn clients(&self) -> usize {
        self.clients
    }

    fn next(&mut self, client: usize, chance: &mut Rng) -> Option<Call> {
        let there = self.files.iter_mut().filter(|(_, it)| {
            it.added == OperationFate::Done && it.deleted.is_none() && it.processed.is_none()
        });
        let mut there: Vec<_> = there.collect();
        if there.is_empty() || chance.hits(Probability(500_000)) {
            return Some(self.add(client, chance));
        }
        let at = usize::try_from(chance.below(there.len() as u64)).expect("a few");
        let (file, known) = &mut there[at];
        let (file, owner) = (**file, known.owner);
        Some(if chance.hits(Probability(300_000)) {
            known.deleted = Some(OperationFate::Unknown);
            self.pending.begin(client, (file, MediaClientAction::Deleting));
            Call::command(&owner, &DeleteFile { file })
        } else {
            known.processed = Some(OperationFate::Unknown);
            self.pending.begin(client, (file, MediaClientAction::Processing));
            let outcome = FileProcessingOutcome::Ready(None);
            Call::command(&owner, &NoteProcessed { file, outcome })
        })
    }

    fn learn(&mut self, client: usize, done: &CallOutcome) -> Result<(), String> {
        let (file, action) = self.pending.end(client);
        let fate = OperationFate::of(done);
        holds(fate != OperationFate::Refused, || format!("{file} is refused: {action:?}"))?;
        let known = self.files.get_mut(&file).expect("it was added before");
        match action {
            MediaClientAction::Adding => known.added = fate,
            MediaClientAction::Processing => known.processed = Some(fate),
            MediaClientAction::Deleting => known.deleted = Some(fate),
        }
        Ok(())
    }

    fn check(&mut self, view: &mut SettledWorld<'_>) -> Result<(), Violation> {
        for number in 0..self.users {
            let owner = LibraryId(UserId(Id(USERS_FROM + u128::from(number))));
            self.check_library(owner, view).under(&owner)?;
        }
        Ok(())
    }
}

impl MediaWorkload {
    fn check_library(&self, owner: LibraryId, view: &mut SettledWorld<'_>) -> Result<(), String> {
        let mut found = list(owner, view)?;
        for (file, known) in self.files.iter().filter(|(_, it)| it.owner == owner) {
            let listed = found.remove(file);
            let is_sure = known.added == OperationFate::Done && known.deleted.is_none();
            let may_be = known.deleted != Some(OperationFate::Done);
            holds(if listed.is_some() { may_be } else { !is_sure }, || {
                format!("{file} is {known:?}, and listed: {}", listed.is_some())
            })?;
            if let Some(listed) = listed {
                check_state(&listed, known)?;
                check_job(*file, view)?;
            }
        }
        holds(found.is_empty(), || format!("{owner} has {found:?}, which no client has added"))
    }
}

fn check_state(file: &FileView, known: &FileModel) -> Result<(), String> {
    let is_right = match known.processed {
        Some(OperationFate::Done) => file.state == FileState::Ready,
        Some(OperationFate::Unknown) => true,
        Some(OperationFate::Refused) | None => file.state == FileState::Waiting,
    };
    holds(is_right, || format!("{} is {:?}, and should be {known:?}", file.file, file.state))
}

/// No worker takes the jobs of this workload.
fn check_job(file: FileId, view: &mut SettledWorld<'_>) -> Result<(), String> {
    let partition = queue().partition_of(file.0.to_string().as_bytes());
    let job = view.ask_or_refusal(&partition, &ReadJob { job: JobId(file.0) })?;
    job.map(drop).map_err(|refusal| format!("{file} has no job: {refusal:?}"))
}

/// The files of a user, each of which has to come once.
fn list(
    owner: LibraryId,
    view: &mut SettledWorld<'_>,
) -> Result<BTreeMap<FileId, FileView>, String> {
    let (mut found, mut cursor) = (BTreeMap::new(), None);
    for _ in 0..PAGES_MAX {
        let page = view.ask(&owner, &ListFiles { cursor, limit: PageLimit::MAX })?;
        for file in page.files {
            let twice = found.insert(file.file, file);
            holds(twice.is_none(), || format!("{owner} has one twice: {twice:?}"))?;
        }
        cursor = page.next;
        if cursor.is_none() {
            return Ok(found);
        }
    }
    Err(format!("the library of {owner} does not end"))
}
