//! Operation that reports a subject to the moderators.

use base::accounts::api::{Profile, UserId};
use chat::chat::api::{ConversationId, FindMessage, InspectMessage};
use entity::{Operating, Operation, ProblemClass, Refusal, Stop, data};
use social::posts::api::{AuthorId, PostView, ReadPost, Visibility, look_up};

use crate::moderation::api::{
    AddReport, COMMENT_CHARS_MAX, DeskId, MessageRef, ReportError, ReportReason, ReportSubject,
    file_audience,
};
use crate::moderation::inspect::inspect;

/// Reports a post, message, file or account that the caller may see. Its owner does not learn of the report.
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
        ReportError::PROBLEMS.to_vec()
    }

    fn run(&self, cx: &mut Operating<'_>) -> Result<(), Stop> {
        let (reporter, Self { subject, reason, comment }) = (UserId(cx.account()?), self.clone());
        let content = if may_report(reporter, subject, cx)? { inspect(subject, cx)? } else { None };
        let content = content.filter(|it| !it.is_taken_down).ok_or(ReportError::SubjectUnknown)?;
        let files = content.files.iter().map(|it| it.file).collect();
        Ok(cx.call(&DeskId::ONLY, &AddReport { reporter, subject, files, reason, comment })??)
    }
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
        }
        ReportSubject::File(it) => file_audience(it.owner, it.file, cx)?.is_ok(),
        ReportSubject::Account(user) => cx.ask(&user, &Profile {})?.is_ok(),
    })
}
