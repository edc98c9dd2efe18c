//! Subjects and accounts as moderators see them, read from their services on every request.

use std::collections::BTreeSet;

use base::accounts::api::{HandleName, InspectAccount, InspectedAccount, Standing, UserId};
use chat::chat::api::{InspectMessage, InspectedMessage};
use entity::{Operating, Stop, Time, data};
use files::media::api::{FileId, FileState, InspectFile, InspectedFile, LibraryId};
use social::posts::api::{Attachment, AuthorId, InspectPost, InspectedPost};

use crate::moderation::api::ReportSubject;

/// A post, message, file or account as it is now.
#[data]
pub struct SubjectContent {
    /// The account that it is or belongs to.
    pub owner: UserId,
    /// Its texts: the warning and body of a post, the body of a message, the name and description of a file, or those
    /// of a profile.
    pub texts: Vec<String>,
    /// Its attachments, the file itself, or the picture of a profile. The address is `/media/OWNER/FILE/SIZE`.
    pub files: Vec<SubjectFile>,
    /// Whether it is taken down.
    pub is_taken_down: bool,
}

/// A file of a subject.
#[data]
#[derive(Copy)]
pub struct SubjectFile {
    /// The file.
    pub file: FileId,
    /// Whether it is a picture. Other files have the size `original` only.
    pub is_picture: bool,
}

/// An account with its standing.
#[data]
pub struct AccountSummary {
    /// The account.
    pub user: UserId,
    /// Its handle.
    pub handle: HandleName,
    /// Name that is shown beside the handle, if it has one.
    pub display_name: Option<String>,
    /// When it was registered.
    pub created_at: Time,
    /// Its standing.
    pub standing: Standing,
    /// What a pending account wrote at registration. In pages of the list of accounts only.
    pub reason: Option<String>,
}

/// Reads a subject whatever its audience is; none if it is deleted.
pub(super) fn inspect(
    subject: ReportSubject,
    cx: &mut Operating<'_>,
) -> Result<Option<SubjectContent>, Stop> {
    Ok(match subject {
        ReportSubject::Post(it) => {
            let found = cx.ask(&AuthorId(it.author), &InspectPost { post: it.post })?;
            found.ok().map(|found| of_post(it.author, found))
        }
        ReportSubject::Message(it) => {
            cx.ask(&it.conversation, &InspectMessage { seq: it.seq })?.ok().map(of_message)
        }
        ReportSubject::File(it) => {
            cx.ask(&LibraryId(it.owner), &InspectFile { file: it.file })?.ok().and_then(of_file)
        }
        ReportSubject::Account(user) => cx.ask(&user, &InspectAccount {})?.ok().map(of_account),
    })
}

/// Reads accounts, each once and in the order of their ids. Deleted ones are left out.
pub(super) fn summaries(
    users: impl IntoIterator<Item = UserId>,
    cx: &mut Operating<'_>,
) -> Result<Vec<AccountSummary>, Stop> {
    let users: BTreeSet<UserId> = users.into_iter().collect();
    let found = cx.ask_many(users.into_iter().map(|it| (it, InspectAccount {})))?;
    let summary = |InspectedAccount { profile, standing }| AccountSummary {
        user: profile.user,
        handle: profile.handle,
        display_name: profile.display_name,
        created_at: profile.created_at,
        standing,
        reason: None,
    };
    Ok(found.into_iter().flatten().map(summary).collect())
}

fn of_post(owner: UserId, InspectedPost { post, is_taken_down }: InspectedPost) -> SubjectContent {
    let attached = post.attachments.into_iter().flat_map(|it| match it {
        Attachment::Files(files) => files,
        Attachment::Poll(_) => Vec::new(),
    });
    let mut texts: Vec<String> = post.warning.into_iter().chain([post.body]).collect();
    let mut files = Vec::new();
    for it in attached {
        texts.extend(it.description);
        files.push(SubjectFile { file: it.file, is_picture: it.duration_ms.is_none() });
    }
    SubjectContent { owner, texts, files, is_taken_down }
}

fn of_message(found: InspectedMessage) -> SubjectContent {
    let InspectedMessage { author: owner, message, is_taken_down } = found;
    let files = message.files.iter();
    let files = files.map(|it| SubjectFile { file: it.file, is_picture: it.picture.is_some() });
    SubjectContent { owner, files: files.collect(), texts: vec![message.body], is_taken_down }
}

/// The bytes of a file that was refused are deleted, so it counts as deleted.
fn of_file(InspectedFile { file, is_taken_down }: InspectedFile) -> Option<SubjectContent> {
    matches!(file.state, FileState::Waiting | FileState::Ready).then(|| SubjectContent {
        owner: file.owner,
        texts: [file.name].into_iter().chain(file.description).collect(),
        files: vec![SubjectFile { file: file.file, is_picture: file.picture.is_some() }],
        is_taken_down,
    })
}

fn of_account(InspectedAccount { profile, .. }: InspectedAccount) -> SubjectContent {
    let links = profile.links.iter().map(|it| format!("{}: {}", it.label, it.url));
    let avatar = profile.avatar.map(|it| SubjectFile { file: FileId(it), is_picture: true });
    SubjectContent {
        owner: profile.user,
        texts: profile.display_name.into_iter().chain(profile.about).chain(links).collect(),
        files: avatar.into_iter().collect(),
        is_taken_down: false,
    }
}
