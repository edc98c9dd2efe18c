//! Blocker entity: whom one user blocks and mutes, and who blocks the user.

use base::accounts::api::{AllUsers, UserId};
use base::closing::go_on;
use base::page::{PageLimit, page};
use entity::builtin::prelude::*;

use crate::blocks::hidden::RequireUnblocked;
use crate::blocks::types::{
    BARRED_MAX, BarredPage, BarredUser, BlockError, BlockedError, BlockerId, FOUND_MAX, FindHidden,
    HiddenUser, HiddenUsers, UnblockAll, UserBlocked, UserHidden, UserShown, UserUnblocked,
};
use crate::follows::api::{ListedUser, PeoplePage, people};

/// A user as one who blocks and mutes others.
#[data]
#[derive(Default)]
pub struct Blocker {
    blocked_count: u32,
    muted_count: u32,
}

tables! {
    /// Users whom this user blocks, with the time of the block.
    1: pub Blocked "blocked": UserId => Time;
    /// Users whom this user mutes, with the time of the mute.
    2: pub Muted "muted": UserId => Time;
    /// Users who block this user.
    3: pub BlockedBy "blocked_by": UserId => ();
}

#[actor("blocks.user", key = BlockerId, tables(Blocked, Muted, BlockedBy))]
impl Blocker {
    /// Blocks a user: neither sees or reaches the other, and neither follows the other any more. A repeat changes nothing.
    #[command(1, json)]
    fn block(
        &mut self,
        cx: &mut Context,
        /// Whom.
        user: UserId,
    ) -> Result<(), BlockError> {
        let actor = cx.key().0;
        if cx.get::<Blocked>(&user).is_some() {
            return Ok(());
        }
        check_room(actor, user, self.blocked_count)?;

        self.blocked_count += 1;
        changing(user, cx, |cx| cx.put::<Blocked>(&user, &cx.now()));
        // The other side knows of the block before its ties end: see `unless_blocked`.
        cx.send(&BlockerId(user), &NoteBlocked { by: actor });
        cx.publish(&UserBlocked { actor, user });
        Ok(())
    }

    /// Takes a block back. Follows do not come back. A repeat changes nothing.
    #[command(2, frees_space, json)]
    fn unblock(
        &mut self,
        cx: &mut Context,
        /// Whom.
        user: UserId,
    ) {
        let actor = cx.key().0;
        if cx.get::<Blocked>(&user).is_none() {
            return;
        }

        self.blocked_count -= 1;
        changing(user, cx, |cx| cx.remove::<Blocked>(&user));
        cx.publish(&UserUnblocked { actor, user });
        cx.send(&BlockerId(user), &NoteUnblocked { by: actor });
    }

    /// Mutes a user: the one who mutes sees nothing more of them, and they do not learn of it. A repeat changes nothing.
    #[command(3, json)]
    fn mute(
        &mut self,
        cx: &mut Context,
        /// Whom.
        user: UserId,
    ) -> Result<(), BlockError> {
        if cx.get::<Muted>(&user).is_some() {
            return Ok(());
        }
        check_room(cx.key().0, user, self.muted_count)?;

        self.muted_count += 1;
        changing(user, cx, |cx| cx.put::<Muted>(&user, &cx.now()));
        Ok(())
    }

    /// Takes a mute back. A repeat changes nothing.
    #[command(4, frees_space, json)]
    fn unmute(
        &mut self,
        cx: &mut Context,
        /// Whom.
        user: UserId,
    ) {
        if cx.get::<Muted>(&user).is_none() {
            return;
        }

        self.muted_count -= 1;
        changing(user, cx, |cx| cx.remove::<Muted>(&user));
    }

    /// Tells a user that another one blocks them. A repeat changes nothing.
    #[command(5)]
    fn note_blocked(
        &mut self,
        cx: &mut Context,
        /// Who blocks.
        by: UserId,
    ) {
        changing(by, cx, |cx| cx.put::<BlockedBy>(&by, &()));
    }

    /// Tells a user that another one blocks them no more. A repeat changes nothing.
    #[command(6, frees_space)]
    fn note_unblocked(
        &mut self,
        cx: &mut Context,
        /// Who had blocked.
        by: UserId,
    ) {
        changing(by, cx, |cx| cx.remove::<BlockedBy>(&by));
    }

    #[command(8)]
    fn require_unblocked(
        &mut self,
        require: RequireUnblocked,
        cx: &mut Context,
    ) -> Result<(), BlockedError> {
        let is_barred = look(require.user, cx).is_some_and(|it| it.is_blocked || it.is_blocking);
        if is_barred { Err(BlockedError::Blocked) } else { Ok(()) }
    }

    #[query(1)]
    fn find_hidden(&self, find: FindHidden, cx: &Context) -> HiddenUsers {
        let users = find.users.into_iter().take(FOUND_MAX);
        HiddenUsers { users: users.filter_map(|it| look(it, cx)).collect() }
    }

    /// Asks for the ids of all whom the user blocks or mutes, and of the first [`BARRED_MAX`] who block the user.
    #[query(4)]
    fn all_hidden(&self, cx: &Context) -> AllUsers {
        let all = [
            AllUsers::in_table::<Blocked, _>(BARRED_MAX, cx),
            AllUsers::in_table::<Muted, _>(BARRED_MAX, cx),
            AllUsers::in_table::<BlockedBy, _>(BARRED_MAX, cx),
        ];
        AllUsers { users: all.into_iter().flat_map(|it| it.users).collect() }
    }

    /// Asks whom the user blocks, in the order of their ids.
    #[query(2)]
    fn list_blocked(
        &self,
        cx: &Context,
        /// The `next` of the page before; begins with the first when not given.
        cursor: Option<UserId>,
        /// Most users wanted: 1 to 100, 20 when not given.
        #[serde(default)]
        limit: PageLimit,
    ) -> BarredPage {
        barred::<Blocked>(cursor, limit, cx)
    }

    /// Asks whom the user mutes, in the order of their ids.
    #[query(3)]
    fn list_muted(
        &self,
        cx: &Context,
        /// The `next` of the page before; begins with the first when not given.
        cursor: Option<UserId>,
        /// Most users wanted: 1 to 100, 20 when not given.
        #[serde(default)]
        limit: PageLimit,
    ) -> BarredPage {
        barred::<Muted>(cursor, limit, cx)
    }

    #[command(7, frees_space)]
    fn unblock_all(&mut self, all: UnblockAll, cx: &mut Context) -> Result<(), Never> {
        let closed = cx.key().0;
        let blocked = cx.scan_all::<Blocked>(PAGE);
        let muted = cx.scan_all::<Muted>(PAGE);
        let blocked_by = cx.scan_all::<BlockedBy>(PAGE);
        for (user, _) in &blocked {
            self.handle(Unblock { user: *user }, cx)?;
        }
        for (user, _) in &muted {
            self.handle(Unmute { user: *user }, cx)?;
        }
        for (by, ()) in &blocked_by {
            self.handle(NoteUnblocked { by: *by }, cx)?;
            cx.send(&BlockerId(*by), &Unblock { user: closed });
        }

        let had_some = !(blocked.is_empty() && muted.is_empty() && blocked_by.is_empty());
        go_on(had_some, all.is_last, |is_last| UnblockAll { is_last }, cx);
        Ok(())
    }
}

fn check_room(actor: UserId, user: UserId, count: u32) -> Result<(), BlockError> {
    if actor == user {
        return Err(BlockError::Oneself);
    }
    if count == BARRED_MAX { Err(BlockError::Full) } else { Ok(()) }
}

/// Changes what stands between the user and another one, and publishes it if that hides them, or shows them again.
fn changing<'a>(
    user: UserId,
    cx: &mut Context<'a, Blocker>,
    change: impl FnOnce(&mut Context<'a, Blocker>),
) {
    let was_hidden = look(user, cx).is_some();
    change(cx);
    let reader = cx.key().0;
    match (was_hidden, look(user, cx).is_some()) {
        (false, true) => cx.publish(&UserHidden { reader, user }),
        (true, false) => cx.publish(&UserShown { reader, user }),
        (true, true) | (false, false) => {}
    }
}

/// Why a user is not to be seen; nothing if they are.
fn look(user: UserId, view: &Context<'_, Blocker>) -> Option<HiddenUser> {
    let is_blocked = view.get::<Blocked>(&user).is_some();
    let is_blocking = view.get::<BlockedBy>(&user).is_some();
    let is_muted = view.get::<Muted>(&user).is_some();
    let found = HiddenUser { user, is_blocked, is_blocking, is_muted };
    (is_blocked || is_blocking || is_muted).then_some(found)
}

fn barred<T: Table<Key = UserId, Row = Time>>(
    cursor: Option<UserId>,
    limit: PageLimit,
    view: &Context<'_, Blocker>,
) -> BarredPage {
    let from = cursor.map_or(UserId::MIN, UserId::next);
    let (rows, next) = page(view.scan::<T>(&from, limit.items() + 1), limit.items());
    let users = rows.into_iter().map(|(user, since)| BarredUser { user, since });
    BarredPage { users: users.collect(), next }
}

// Blocker entity: removal of all blocks and mutes of a deleted account.

/// Most blocks of each kind removed by one command: each is told to several entities.
const PAGE: usize = 50;

// List operations: whom the user blocks, and whom the user mutes.

/// Asks whom the user blocks, in the order of their ids.
#[json]
pub struct MyBlocks {
    /// The `next` of the page before; begins with the first when not given.
    pub cursor: Option<UserId>,
    /// Most users wanted: 1 to 100, 20 when not given.
    #[serde(default)]
    pub limit: PageLimit,
}

/// Asks whom the user mutes, in the order of their ids.
#[json]
pub struct MyMutes {
    /// The `next` of the page before; begins with the first when not given.
    pub cursor: Option<UserId>,
    /// Most users wanted: 1 to 100, 20 when not given.
    #[serde(default)]
    pub limit: PageLimit,
}

#[operation]
async fn my_blocks(request: &MyBlocks, cx: &RequestContext) -> Result<PeoplePage, Problem> {
    let blocker = BlockerId(UserId(cx.account()?));
    people(request.cursor, request.limit, cx, |cursor, limit, cx| {
        Ok(listed(&cx.ask(&blocker, &ListBlocked { cursor, limit }).await?))
    })
    .await
}

#[operation]
async fn my_mutes(request: &MyMutes, cx: &RequestContext) -> Result<PeoplePage, Problem> {
    let blocker = BlockerId(UserId(cx.account()?));
    people(request.cursor, request.limit, cx, |cursor, limit, cx| {
        Ok(listed(&cx.ask(&blocker, &ListMuted { cursor, limit }).await?))
    })
    .await
}

fn listed(page: &BarredPage) -> (Vec<ListedUser>, Option<UserId>) {
    let users = page.users.iter().map(|it| ListedUser { user: it.user, since: Some(it.since) });
    (users.collect(), page.next)
}
