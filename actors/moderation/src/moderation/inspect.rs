//! Subjects and accounts as moderators see them, read from their services on every request.

use std::collections::BTreeSet;

use base::accounts::api::{HandleName, InspectAccount, InspectedAccount, Standing, UserId};
use base::custom::Custom;
use chat::chat::api::{
    InspectConversation, InspectMessage, InspectedConversation, InspectedMessage,
};
use entity::builtin::prelude::*;
use files::media::api::{FileId, FileState, InspectFile, InspectedFile, LibraryId};
use social::polls::api::Results;
use social::posts::api::{Attachment, AuthorId, InspectPost, PostView};

use crate::moderation::types::{FileRef, MessageRef, ReportSubject};

/// The content of a post, message, file, profile or conversation.
#[data(json)]
pub struct SubjectContent {
    /// The account that it is or belongs to.
    pub owner: UserId,
    /// Its texts: the warning and body of a post, the body of a message, the name and description of a file, or those
    /// of a profile or conversation. At most 6.
    pub texts: Vec<String>,
    /// The question and choices of a poll, the names and descriptions of a message's files, or the handle of a profile.
    /// At most 36.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub other_texts: Vec<String>,
    /// The application's own fields.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub custom: Option<Custom>,
    /// Its attachments, the file itself, or the pictures of a profile or conversation. The address is
    /// `/media/OWNER/FILE/SIZE`. At most 4 files.
    pub files: Vec<SubjectFile>,
    /// Whether it is taken down.
    pub is_taken_down: bool,
}

/// A file of a subject.
#[data(json)]
#[derive(Copy)]
pub struct SubjectFile {
    /// Who uploaded it.
    pub owner: UserId,
    /// The file.
    pub file: FileId,
    /// Whether it is a picture. Other files have the size `original` only.
    pub is_picture: bool,
}

/// An account with its standing.
#[json]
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
pub(super) async fn inspect(
    subject: ReportSubject,
    cx: &RequestContext,
) -> Result<Option<SubjectContent>, Problem> {
    Ok(match subject {
        ReportSubject::Post(it) => {
            let found = cx.try_ask(&AuthorId(it.author), &InspectPost { post: it.post }).await?;
            let Ok(found) = found else { return Ok(None) };
            let content = of_post(it.author, found.post, cx).await?;
            Some(SubjectContent { is_taken_down: found.is_taken_down, ..content })
        }
        ReportSubject::Message(MessageRef { conversation, seq }) => {
            cx.try_ask(&conversation, &InspectMessage { seq }).await?.ok().map(of_message)
        }
        ReportSubject::File(FileRef { owner, file }) => {
            cx.try_ask(&LibraryId(owner), &InspectFile { file }).await?.ok().and_then(of_file)
        }
        ReportSubject::Account(user) => {
            cx.try_ask(&user, &InspectAccount {}).await?.ok().map(of_account)
        }
        ReportSubject::Conversation(it) => {
            cx.try_ask(&it, &InspectConversation {}).await?.ok().map(of_conversation)
        }
    })
}

/// Reads in one step whether a subject is taken down; none if it is deleted.
pub(super) async fn is_taken_down(
    subject: ReportSubject,
    cx: &RequestContext,
) -> Result<Option<bool>, Problem> {
    if let ReportSubject::Post(it) = subject {
        let found = cx.try_ask(&AuthorId(it.author), &InspectPost { post: it.post }).await?;
        return Ok(found.ok().map(|it| it.is_taken_down));
    }
    Ok(inspect(subject, cx).await?.map(|it| it.is_taken_down))
}

/// Reads accounts in the order of their ids. Deleted ones are left out.
pub(super) async fn summaries(
    users: BTreeSet<UserId>,
    cx: &RequestContext,
) -> Result<Vec<AccountSummary>, Problem> {
    let found = cx.ask_many(users.into_iter().map(|it| (it, InspectAccount {}))).await?;
    Ok(found.into_iter().flatten().map(summary).collect())
}

pub(super) fn summary(InspectedAccount { profile, standing }: InspectedAccount) -> AccountSummary {
    AccountSummary {
        user: profile.user,
        handle: profile.handle,
        display_name: profile.display_name,
        created_at: profile.created_at,
        standing,
        reason: None,
    }
}

/// Reads the polls of a post too, in one step.
pub(super) async fn of_post(
    owner: UserId,
    post: PostView,
    cx: &RequestContext,
) -> Result<SubjectContent, Problem> {
    let mut texts: Vec<String> = post.warning.into_iter().chain([post.body]).collect();
    let (mut attached, mut polls) = (Vec::new(), Vec::new());
    for attachment in post.attachments {
        match attachment {
            Attachment::Files(files) => attached.extend(files),
            Attachment::Poll(poll) => polls.push((poll, Results {})),
        }
    }
    let mut other_texts = Vec::new();
    for poll in cx.ask_many(polls).await?.into_iter().flatten() {
        other_texts.push(poll.question);
        other_texts.extend(poll.choices.into_iter().map(|it| it.text));
    }
    let mut files = Vec::new();
    for it in attached {
        texts.extend(it.description);
        files.push(SubjectFile { owner, file: it.file, is_picture: it.duration_ms.is_none() });
    }
    Ok(SubjectContent {
        owner,
        texts,
        other_texts,
        custom: post.custom,
        files,
        is_taken_down: false,
    })
}

fn of_conversation(found: InspectedConversation) -> SubjectContent {
    let InspectedConversation { owner, texts, picture, custom, is_reset } = found;
    let picture =
        picture.map(|it| SubjectFile { owner: it.owner, file: it.file, is_picture: true });
    SubjectContent {
        owner,
        texts,
        other_texts: Vec::new(),
        custom,
        files: picture.into_iter().collect(),
        is_taken_down: is_reset,
    }
}

fn of_message(found: InspectedMessage) -> SubjectContent {
    let InspectedMessage { author: owner, message, is_taken_down } = found;
    let (texts, mut other_texts, mut files) = (vec![message.body], Vec::new(), Vec::new());
    for it in message.files {
        other_texts.push(it.name);
        other_texts.extend(it.description);
        files.push(SubjectFile { owner, file: it.file, is_picture: it.picture.is_some() });
    }
    SubjectContent { owner, texts, other_texts, custom: message.custom, files, is_taken_down }
}

/// The bytes of a file that was refused are deleted, so it counts as deleted.
fn of_file(InspectedFile { file, is_taken_down }: InspectedFile) -> Option<SubjectContent> {
    matches!(file.state, FileState::Waiting | FileState::Ready).then(|| SubjectContent {
        owner: file.owner,
        texts: [file.name].into_iter().chain(file.description).collect(),
        other_texts: Vec::new(),
        custom: None,
        files: vec![SubjectFile {
            owner: file.owner,
            file: file.file,
            is_picture: file.picture.is_some(),
        }],
        is_taken_down,
    })
}

pub(super) fn of_account(InspectedAccount { profile, .. }: InspectedAccount) -> SubjectContent {
    let handle = format!("@{}", profile.handle);
    let links = profile.links.iter().map(|it| format!("{}: {}", it.label, it.url));
    let pictures = profile.avatar.into_iter().chain(profile.banner);
    SubjectContent {
        owner: profile.user,
        texts: profile.display_name.into_iter().chain(profile.about).chain(links).collect(),
        other_texts: vec![handle],
        custom: profile.custom,
        files: pictures
            .map(|it| SubjectFile { owner: profile.user, file: FileId(it), is_picture: true })
            .collect(),
        is_taken_down: false,
    }
}
