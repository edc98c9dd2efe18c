//! Desk entity: moderators and the log. `cases`, `evidence`, `actions`, `tags` and `invitations` have its other handlers.

use base::accounts::api::UserId;
use base::page::page;
use entity::registry::Rows;
use entity::{Answer, Caller, Context, Entity, Handle, Id, Never, Table, data};

use crate::moderation::actions::{FileHolds, TakeDowns};
use crate::moderation::api::{
    Desks, ForgetModerator, IsModerator, LoggedChange, ModerationEntries, ModerationEntry,
    ModeratorError, ModeratorIds, PageModerationLog, PageModerators, SetModerator,
};
use crate::moderation::cases::{Cases, OpenCases, ReportCounts, ReportedFiles};
use crate::moderation::evidence::{Copies, CopiesByOwner};
use crate::moderation::invitations::{Invitations, InvitationsByModerator, end_invitations};
use crate::moderation::tags::Bars;

/// The desk; all of it is in tables.
#[data]
#[derive(Default)]
pub(super) struct Desk {}

pub(super) type Cx<'a> = Context<'a, Desk>;

impl Entity for Desk {
    type Kind = Desks;
    type Tables = (
        Rows<Moderators>,
        Rows<Log>,
        Rows<Cases>,
        Rows<OpenCases>,
        Rows<ReportCounts>,
        Rows<TakeDowns>,
        Rows<FileHolds>,
        Rows<Invitations>,
        Rows<ReportedFiles>,
        Rows<InvitationsByModerator>,
        Rows<Copies>,
        Rows<CopiesByOwner>,
        Rows<Bars>,
    );
}

/// The accounts with the role of a moderator.
pub(super) enum Moderators {}

impl Table for Moderators {
    const NAME: &'static str = "moderators";
    const TAG: u8 = 1;
    type Key = UserId;
    type Row = ();
}

/// The log, oldest first. Entries are never removed.
pub(super) enum Log {}

impl Table for Log {
    const NAME: &'static str = "log";
    const TAG: u8 = 2;
    type Key = Id;
    type Row = ModerationEntry;
}

/// The caller of a command that needs the role.
#[derive(Clone, Copy, Eq, PartialEq)]
pub(super) enum Actor {
    Operator,
    Moderator(UserId),
}

impl Actor {
    /// The caller, if it is the operator or has the role.
    pub(super) fn of(cx: &Cx<'_>) -> Option<Self> {
        match *cx.caller() {
            Caller::Operator => Some(Self::Operator),
            Caller::Account(id) => {
                is_moderator(UserId(id), cx).then_some(Self::Moderator(UserId(id)))
            }
            Caller::Anyone | Caller::Entity(_) | Caller::Itself => None,
        }
    }

    pub(super) fn moderator(self) -> Option<UserId> {
        match self {
            Self::Operator => None,
            Self::Moderator(user) => Some(user),
        }
    }

    /// Appends an entry to the log.
    pub(super) fn log(
        self,
        change: LoggedChange,
        user: Option<UserId>,
        note: String,
        cx: &mut Cx<'_>,
    ) {
        let (id, created_at, moderator) = (cx.id(), cx.now(), self.moderator());
        cx.put::<Log>(&id, &ModerationEntry { id, created_at, moderator, change, user, note });
    }
}

pub(super) fn is_moderator(user: UserId, cx: &Cx<'_>) -> bool {
    cx.get::<Moderators>(&user).is_some()
}

impl Handle<SetModerator> for Desk {
    fn handle(&mut self, set: SetModerator, cx: &mut Cx<'_>) -> Result<(), ModeratorError> {
        if Actor::of(cx) != Some(Actor::Operator) {
            return Err(ModeratorError::NoModerator);
        }
        if is_moderator(set.user, cx) == set.is_moderator {
            return Ok(());
        }

        let change = if set.is_moderator {
            cx.put::<Moderators>(&set.user, &());
            LoggedChange::RoleGranted
        } else {
            cx.remove::<Moderators>(&set.user);
            end_invitations(set.user, cx);
            LoggedChange::RoleRevoked
        };
        Actor::Operator.log(change, Some(set.user), String::new(), cx);
        Ok(())
    }
}

impl Handle<ForgetModerator> for Desk {
    fn handle(&mut self, forget: ForgetModerator, cx: &mut Cx<'_>) -> Result<(), Never> {
        if is_moderator(forget.user, cx) {
            cx.remove::<Moderators>(&forget.user);
            end_invitations(forget.user, cx);
        }
        Ok(())
    }
}

impl Answer<IsModerator> for Desk {
    fn answer(&self, asked: IsModerator, cx: &Cx<'_>) -> Result<bool, Never> {
        Ok(is_moderator(asked.user, cx))
    }
}

impl Answer<PageModerators> for Desk {
    fn answer(&self, asked: PageModerators, cx: &Cx<'_>) -> Result<ModeratorIds, Never> {
        let (from, limit) = (asked.cursor.map_or(UserId::MIN, UserId::next), asked.limit.items());
        let (rows, next) = page(cx.scan::<Moderators>(&from, limit + 1), limit);
        Ok(ModeratorIds { users: rows.into_iter().map(|it| it.0).collect(), next })
    }
}

impl Answer<PageModerationLog> for Desk {
    fn answer(&self, asked: PageModerationLog, cx: &Cx<'_>) -> Result<ModerationEntries, Never> {
        let (before, limit) = (asked.cursor.unwrap_or(Id::MAX), asked.limit.items());
        let (rows, next) = page(cx.scan_back::<Log>(&before, limit + 1), limit);
        Ok(ModerationEntries { entries: rows.into_iter().map(|it| it.1).collect(), next })
    }
}
