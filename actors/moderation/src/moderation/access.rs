//! Access rule of moderation: the operator, and active accounts with the role of a moderator.

use base::accounts::api::{ReadStanding, Standing, UserId};
use chat::chat::api::file_audience;
use entity::operation::NO_ACCOUNT;
use entity::{Caller, Operating, ProblemClass, Refusal, Stop};
use files::media::api::{FileAudience, FileId, FindFileError};

use crate::moderation::api::{DeskId, IsFileReported, IsModerator, ModeratorError};

/// Refuses callers that may not moderate. It reads no cache, so a suspension or a lost role counts at once.
pub(super) fn authorize(cx: &mut Operating<'_>) -> Result<(), Stop> {
    if *cx.caller() == Caller::Operator {
        return Ok(());
    }
    let user = UserId(cx.account()?);
    if may_moderate(user, cx)? { Ok(()) } else { Err(ModeratorError::NoModerator.into()) }
}

/// As [`file_audience`], but moderators may also fetch the files of open cases.
///
/// # Errors
///
/// [`FindFileError`] if the caller may not fetch the file.
pub fn reviewable_file_audience(
    owner: UserId,
    file: FileId,
    cx: &mut Operating<'_>,
) -> Result<FileAudience, Stop> {
    let audience = file_audience(owner, file, cx)?;
    if audience == Err(FindFileError::Unknown)
        && let Caller::Account(account) = *cx.caller()
        && may_moderate(UserId(account), cx)?
        && cx.ask(&DeskId::ONLY, &IsFileReported { file })??
    {
        return Ok(FileAudience::Readers);
    }
    Ok(audience?)
}

fn may_moderate(user: UserId, cx: &mut Operating<'_>) -> Result<bool, Stop> {
    Ok(cx.ask(&DeskId::ONLY, &IsModerator { user })??
        && cx.ask(&user, &ReadStanding {})? == Ok(Standing::Active))
}

/// The problems of an operation that calls [`authorize`], and has some of its own.
pub(super) fn problems(own: &[ProblemClass]) -> Vec<ProblemClass> {
    let mut all = [&[NO_ACCOUNT][..], ModeratorError::PROBLEMS, own].concat();
    all.sort_unstable();
    all.dedup();
    all
}
