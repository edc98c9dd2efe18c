//! Errors of moderation: HTTP status, stable code, and message.

use entity::refusals;

use crate::moderation::types::{
    CASE_REPORTS_MAX, COMMENT_CHARS_MAX, INVITATION_HOURS_MAX, INVITATION_USES_MAX,
    MODERATOR_INVITATIONS_MAX, OPEN_REPORTS_MAX,
};

refusals! {
    /// Why a caller may not moderate.
    pub ModeratorError {
        NoModerator => 403 "moderator_required" "Only moderators and the operator may do this.",
    }

    /// Why a report is not accepted.
    pub ReportError {
        SubjectUnknown => 404 "subject_unknown" "There is no such post, message, file or account.",
        CommentSize { chars: u64 } => 422 "report_comment_size" "The comment has {chars} characters; use at most {COMMENT_CHARS_MAX}.",
        Repeated => 409 "report_repeated" "You have reported this already; a moderator will review it.",
        CaseFull => 409 "report_case_full" "This has {CASE_REPORTS_MAX} open reports already; a moderator will review it.",
        Limit => 409 "report_limit" "You have {OPEN_REPORTS_MAX} open reports; wait until a moderator has reviewed some.",
    }

    /// Why an action is not taken.
    pub ActionError {
        NoModerator => 403 "moderator_required" "Only moderators and the operator may do this.",
        SubjectUnknown => 404 "subject_unknown" "There is no such post, message, file or account.",
        NoteSize { chars: u64 } => 422 "moderation_note_size" "The note has {chars} characters; use at most {COMMENT_CHARS_MAX}.",
        Mismatch => 422 "moderation_action_mismatch" "The action does not apply to this subject: content is taken down and restored; accounts are suspended, unsuspended, approved and rejected.",
        Standing => 409 "moderation_standing" "The action does not apply to the account's standing: only pending accounts are approved or rejected, and they are not suspended.",
        OwnSubject => 403 "moderation_own_subject" "Moderators cannot decide about their own account or content; ask another moderator or the operator.",
        OfModerator => 403 "moderation_of_moderator" "Only the operator may suspend or unsuspend a moderator.",
        Unfinished => 503 "moderation_unfinished" "The action is logged and has not taken effect yet; repeat the request.",
        #[retired]
        NotFinalized => 409 "cluster_not_finalized" "The cluster is being upgraded; this is possible once the operator has finalized it.",
        Irreversible => 422 "moderation_irreversible" "The name of a conversation is not restored; its admins can set a new one.",
    }

    /// Why no invitation is made or revoked.
    pub SiteInvitationError {
        NoModerator => 403 "moderator_required" "Only moderators and the operator may do this.",
        Uses => 422 "invitation_uses" "An invitation has 1 to {INVITATION_USES_MAX} uses.",
        Hours => 422 "invitation_hours" "An invitation is valid for 1 to {INVITATION_HOURS_MAX} hours.",
        Unknown => 404 "invitation_unknown" "There is no such invitation; it may have expired or been revoked.",
        Limit => 409 "invitation_limit" "You have {MODERATOR_INVITATIONS_MAX} invitations; revoke some, or wait until they expire.",
    }

    /// Why the site admits no new account.
    pub NotAdmittedError {
        Closed => 403 "registration_closed" "This site does not accept new accounts.",
        InvitationRequired => 403 "invitation_required" "This site accepts new accounts by invitation only; send a code as `invitation`.",
        InvitationInvalid => 403 "invitation_invalid" "The invitation code is wrong, used up, expired or revoked; ask for a new one.",
        ReasonSize { chars: u64 } => 422 "registration_reason_size" "The reason has {chars} characters; use at most {COMMENT_CHARS_MAX}.",
    }
}
