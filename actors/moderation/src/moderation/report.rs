//! Operation that reports a subject to the moderators.

use std::time::Duration;

use base::accounts::api::{Profile, ReadStanding, UserId};
use chat::chat::api::{
    ConversationId, FindLastReadable, FindMessage, InspectMessage, Seq, Summarize,
};
use entity::operation::NOT_FINALIZED;
use entity::{Operating, Operation, ProblemClass, Refusal, Stop, data};
use files::objects::api::{RetainObjects, StorageId};
use social::posts::api::{AuthorId, PostView, ReadPost, Visibility, look_up};

use crate::moderation::api::{
    AddReport, AddReportWithEvidence, COMMENT_CHARS_MAX, DeskId, EVIDENCE_BYTES_MAX, MessageRef,
    ReportError, ReportReason, ReportSubject, file_audience,
};
use crate::moderation::evidence::retention;
use crate::moderation::inspect::{SubjectContent, inspect};

/// How long files are retained for a report that the desk has not accepted yet. The desk extends it.
const PROVISIONAL_TTL: Duration = Duration::from_hours(1);

/// Reports a post, message, file, account or conversation that the caller may see. Moderators are notified, and get a
/// copy of it. Its owner is not told of the report.
///
/// An account has one open report for each subject, and at most 20 in all.
#[data]
pub struct SendReport {
    /// What is reported.
    pub subject: ReportSubject,
    /// The category.
    pub reason: ReportReason,
    /// What moderators should know, at most 500 characters.
    #[serde(default)]
    #[schemars(length(max = COMMENT_CHARS_MAX))]
    pub comment: String,
}

impl Operation for SendReport {
    type Reply = ();

    fn problems() -> Vec<ProblemClass> {
        [ReportError::PROBLEMS, &[NOT_FINALIZED]].concat()
    }

    fn run(&self, cx: &mut Operating<'_>) -> Result<(), Stop> {
        let (reporter, Self { subject, reason, comment }) = (UserId(cx.account()?), self.clone());
        let is_conversation = matches!(subject, ReportSubject::Conversation(_));
        let content = if may_report(reporter, subject, cx)? { inspect(subject, cx)? } else { None };
        let content = content.filter(|it| !it.is_taken_down).ok_or(ReportError::SubjectUnknown)?;
        let files = content.files.iter().map(|it| it.file).collect();
        let report = AddReport { reporter, subject, files, reason, comment };
        // The content of an erased account is removed page by page, and no copy may outlast it.
        if !is_conversation && cx.ask(&content.owner, &ReadStanding {})?.is_err() {
            return Err(ReportError::SubjectUnknown.into());
        }
        add_with_evidence(report, content, cx)
    }
}

/// Retains the files first, so that no deletion after the answer can overtake it.
fn add_with_evidence(
    report: AddReport,
    mut content: SubjectContent,
    cx: &mut Operating<'_>,
) -> Result<(), Stop> {
    let id = cx.request()?;
    if let Some((library, retain)) = retention(&content, id, PROVISIONAL_TTL) {
        let retained = cx.call(&library, &retain)??.files;
        content.files.retain(|it| retained.contains(&it.file));
        // The library sends this too, but the deletion of the account could arrive sooner.
        cx.call(&StorageId(library.0), &RetainObjects { files: retained, is_retained: true })??;
    }
    let mut bytes_left = EVIDENCE_BYTES_MAX;
    for text in content.texts.iter_mut().chain(&mut content.other_texts) {
        text.truncate(text.floor_char_boundary(bytes_left));
        bytes_left -= text.len();
    }
    Ok(cx.call(&DeskId::ONLY, &AddReportWithEvidence { report, id, content })??)
}

/// Asks the access rule of the subject's service. A block does not protect from reports: public posts, mentions and direct
/// messages can be reported across it.
fn may_report(
    reporter: UserId,
    subject: ReportSubject,
    cx: &mut Operating<'_>,
) -> Result<bool, Stop> {
    Ok(match subject {
        ReportSubject::Post(it) => {
            let is_addressed = |post: PostView| {
                post.visibility == Visibility::Public
                    || post.mentions.iter().any(|it| it.user == reporter)
            };
            cx.ask(&AuthorId(it.author), &ReadPost { post: it.post })?.is_ok_and(is_addressed)
                || !look_up(&[it], cx)?.is_empty()
        }
        ReportSubject::Message(MessageRef { conversation, seq }) => {
            let found = cx.ask(&conversation, &InspectMessage { seq })?;
            let is_readable = cx.ask(&conversation, &FindMessage { seq })?.is_ok();
            is_readable
                || found.is_ok_and(|it| conversation == ConversationId::direct(it.author, reporter))
                || last_readable(conversation, cx)? >= Some(seq)
        }
        ReportSubject::File(it) => file_audience(it.owner, it.file, cx)?.is_ok(),
        ReportSubject::Account(user) => cx.ask(&user, &Profile {})?.is_ok(),
        ReportSubject::Conversation(it) => {
            cx.ask(&it, &Summarize {})?.is_ok() || last_readable(it, cx)?.is_some()
        }
    })
}

/// The last message that the caller could read as a member: removing a member does not protect from reports.
fn last_readable(of: ConversationId, cx: &mut Operating<'_>) -> Result<Option<Seq>, Stop> {
    Ok(cx.ask(&of, &FindLastReadable {})?.ok())
}
