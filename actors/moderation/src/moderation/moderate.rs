//! Operation that takes an action on a subject.

use base::accounts::api::{ReadStanding, Standing, UserId};
use base::page::PageLimit;
use base::waiting::poll;
use entity::{Operating, Operation, ProblemClass, Refusal, Stop, data};

use crate::moderation::access::{authorize, problems};
use crate::moderation::api::{
    ActionError, COMMENT_CHARS_MAX, CaseState, DeskId, FileRef, ModerationAction, PageCases,
    ReadEvidence, ReportSubject, TakeAction,
};
use crate::moderation::inspect::{inspect, is_taken_down};

/// Dismisses reports, takes down or restores content, suspends or unsuspends an account, or approves or rejects a pending
/// one. For moderators.
///
/// The action is logged, and has taken effect when the answer comes. A repeat changes nothing.
#[data]
pub struct Moderate {
    /// The action.
    pub action: ModerationAction,
    /// Its subject. It need not have been reported.
    pub subject: ReportSubject,
    /// The reason, for the log: at most 500 characters.
    #[serde(default)]
    #[schemars(length(max = COMMENT_CHARS_MAX))]
    pub note: String,
}

impl Operation for Moderate {
    type Reply = ();

    fn problems() -> Vec<ProblemClass> {
        problems(ActionError::PROBLEMS)
    }

    fn run(&self, cx: &mut Operating<'_>) -> Result<(), Stop> {
        use ModerationAction::{Approve, Dismiss, Reject, Restore, Suspend, TakeDown, Unsuspend};
        use Standing::{Active, Pending, Suspended};
        authorize(cx)?;
        match (self.action, self.subject) {
            (Suspend, ReportSubject::Account(it)) => self.change(it, Active, Some(Suspended), cx),
            (Unsuspend, ReportSubject::Account(it)) => self.change(it, Suspended, Some(Active), cx),
            (Approve, ReportSubject::Account(it)) => self.change(it, Pending, Some(Active), cx),
            (Reject, ReportSubject::Account(it)) => self.change(it, Pending, None, cx),
            (TakeDown | Restore, ReportSubject::Account(_))
            | (Suspend | Unsuspend | Approve | Reject, _) => Err(ActionError::Mismatch.into()),
            (Dismiss | TakeDown | Restore, _) => self.decide(cx),
        }
    }
}

impl Moderate {
    /// Moves an account from one standing to another. No standing means that it is deleted.
    fn change(
        &self,
        user: UserId,
        from: Standing,
        to: Option<Standing>,
        cx: &mut Operating<'_>,
    ) -> Result<(), Stop> {
        match cx.ask(&user, &ReadStanding {})?.ok() {
            None => return Err(ActionError::SubjectUnknown.into()),
            now if now == to => return Ok(()),
            now if now == Some(from) => {}
            Some(_) => return Err(ActionError::Standing.into()),
        }
        self.take(Some(user), Vec::new(), cx)?;
        await_effect(cx, |cx| Ok(cx.ask(&user, &ReadStanding {})? != Ok(from)))
    }

    /// Dismisses, takes down or restores. The reports and files of a deleted subject can still be dealt with.
    fn decide(&self, cx: &mut Operating<'_>) -> Result<(), Stop> {
        let is_take_down = self.action == ModerationAction::TakeDown;
        let Some(content) = inspect(self.subject, cx)? else {
            // A take-down closes the case of a deleted subject without erasing its evidence.
            let asked = ReadEvidence { subject: self.subject, is_rest: false };
            let Ok(evidence) = cx.ask(&DeskId::ONLY, &asked)?;
            let owner = evidence.items.first().map(|it| it.content.owner);
            return if is_take_down && owner.is_none() {
                Err(ActionError::SubjectUnknown.into())
            } else {
                self.take(owner.filter(|_| is_take_down), Vec::new(), cx)
            };
        };
        let owner = content.owner;
        if is_take_down
            && content.is_taken_down
            && matches!(self.subject, ReportSubject::Conversation(_))
            && !may_have_open_evidence(self.subject, cx)?
        {
            // The desk keeps no record of a reset, so it would log the repeat.
            return Self { action: ModerationAction::Dismiss, ..self.clone() }.take(
                Some(owner),
                Vec::new(),
                cx,
            );
        }
        let files =
            content.files.iter().map(|it| FileRef { owner: it.owner, file: it.file }).collect();
        self.take(Some(owner), files, cx)?;
        if self.action == ModerationAction::Dismiss {
            return Ok(());
        }
        await_effect(cx, |cx| {
            Ok(is_taken_down(self.subject, cx)?.is_none_or(|it| it == is_take_down))
        })
    }

    fn take(
        &self,
        owner: Option<UserId>,
        files: Vec<FileRef>,
        cx: &mut Operating<'_>,
    ) -> Result<(), Stop> {
        let Self { action, subject, note } = self.clone();
        Ok(cx.call(&DeskId::ONLY, &TakeAction { action, subject, owner, files, note })??)
    }
}

/// Whether a subject has a copy that belongs to none of the latest closed cases. A dismissal might erase that.
fn may_have_open_evidence(subject: ReportSubject, cx: &mut Operating<'_>) -> Result<bool, Stop> {
    let asked = ReadEvidence { subject, is_rest: false };
    let Ok(evidence) = cx.ask(&DeskId::ONLY, &asked)?;
    let page = PageCases { state: CaseState::TakenDown, cursor: None, limit: PageLimit::default() };
    let cases = cx.ask(&DeskId::ONLY, &page)??.cases;
    let reports = cases.into_iter().filter(|it| it.subject == subject).flat_map(|it| it.reports);
    let closed: Vec<_> = reports.map(|it| it.created_at).collect();
    Ok(evidence.items.iter().any(|it| !closed.contains(&it.created_at)))
}

/// Waits until the messages of the desk have been handled.
fn await_effect(
    cx: &mut Operating<'_>,
    is_done: impl Fn(&mut Operating<'_>) -> Result<bool, Stop>,
) -> Result<(), Stop> {
    Ok(poll(cx, |cx| Ok(is_done(cx)?.then_some(())))?.ok_or(ActionError::Unfinished)?)
}
