//! Blocker entity: whom one user blocks and mutes, and who blocks the user. With the checks that other services make.

use std::collections::BTreeSet;

use base::accounts::api::{AllUsers, UserId};
use base::closing::go_on;
use base::page::PageLimit;
use entity::Command;
use entity::builtin::prelude::*;
use entity::limits::SCAN_ROWS_MAX;
use entity::operation::ASKED_MAX;

use crate::follows::api::{ListedUser, PeoplePage, people};

event! {
    UserBlocked "blocks.blocked"
    UserUnblocked "blocks.unblocked"
    UserHidden "blocks.hidden"
    UserShown "blocks.shown"
}

/// A user blocks another one: neither sees or reaches the other.
#[data(json)]
pub struct UserBlocked {
    /// Who blocks.
    pub actor: UserId,
    /// Whom.
    pub user: UserId,
}

impl UserBlocked {
    /// Each of the two users with the other one.
    pub fn sides(&self) -> [(UserId, UserId); 2] {
        [(self.actor, self.user), (self.user, self.actor)]
    }
}

/// A user blocks another one no more. The other one may still block them.
#[data(json)]
pub struct UserUnblocked {
    /// Who had blocked.
    pub actor: UserId,
    /// Whom.
    pub user: UserId,
}

/// A user is not to see another one any more, because of a block by one of the two, or of a mute.
#[data(json)]
pub struct UserHidden {
    /// Who is not to see.
    pub reader: UserId,
    /// Whom.
    pub user: UserId,
}

/// A user is to see another one again: neither blocks the other, and there is no mute.
#[data(json)]
pub struct UserShown {
    /// Who sees again.
    pub reader: UserId,
    /// Whom.
    pub user: UserId,
}

/// Key of a user's blocks and mutes. Colocated with the user's account.
#[data]
#[derive(Copy, Ord, PartialOrd)]
pub struct BlockerId(pub UserId);

entity::key! { BlockerId(UserId) }

/// Most users that one user blocks, and most that one mutes.
pub const BARRED_MAX: u32 = 10_000;

/// Most users in one [`FindHidden`].
pub const FOUND_MAX: usize = ASKED_MAX;

/// Most blocks of each kind removed by one command: each removal sends several messages.
const PAGE: usize = 50;

/// From this many users on, one scan of a short table costs less than a read for each.
const SCAN_USERS_MIN: usize = 16;

/// Users that are hidden from a user.
#[data]
pub struct HiddenUsers {
    /// In request order, at most [`FOUND_MAX`]. Visible users are left out.
    pub users: Vec<HiddenUser>,
}

/// A user that is hidden from another one.
#[data]
#[derive(Copy)]
pub struct HiddenUser {
    pub user: UserId,
    /// Whether the reader blocks them.
    pub is_blocked: bool,
    /// Whether they block the reader.
    pub is_blocking: bool,
    /// Whether the reader mutes them.
    pub is_muted: bool,
}

impl HiddenUser {
    fn has_reason(&self) -> bool {
        self.is_blocked || self.is_blocking || self.is_muted
    }
}

/// Some of the users that a user blocks or mutes.
#[data]
pub struct BarredPage {
    /// In the order of their ids, at most as many as wanted.
    pub users: Vec<BarredUser>,
    /// The cursor of the next page.
    pub next: Option<UserId>,
}

/// A user who is blocked or muted.
#[data(json)]
#[derive(Copy)]
pub struct BarredUser {
    /// Who.
    pub user: UserId,
    /// Since when.
    pub since: Time,
}

refusals! {
    /// Why a user is not blocked or muted.
    pub BlockError {
        Oneself => 422 "block_self" "You cannot block or mute yourself; name another user.",
        Full => 409 "blocks_full" "You can block {BARRED_MAX} users and mute as many; take some back first.",
    }

    /// Why something cannot be done with what belongs to another user.
    pub BlockedError {
        Blocked => 403 "user_blocked" "One of you blocks the other: neither can react to, comment on, write to or follow the other.",
    }
}

/// The blocks and mutes of a user.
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

    /// Records that another user blocks this one. A repeat changes nothing.
    #[command(5)]
    fn note_blocked(&mut self, cx: &mut Context, by: UserId) {
        changing(by, cx, |cx| cx.put::<BlockedBy>(&by, &()));
    }

    /// Records that another user no longer blocks this one. A repeat changes nothing.
    #[command(6, frees_space)]
    fn note_unblocked(&mut self, cx: &mut Context, by: UserId) {
        changing(by, cx, |cx| cx.remove::<BlockedBy>(&by));
    }

    /// Changes nothing, and is refused while one of the two users blocks the other.
    #[command(8)]
    #[data(release = 5)]
    fn require_unblocked(&mut self, cx: &mut Context, user: UserId) -> Result<(), BlockedError> {
        let is_barred = hidden_user(user, cx).is_some_and(|it| it.is_blocked || it.is_blocking);
        if is_barred { Err(BlockedError::Blocked) } else { Ok(()) }
    }

    /// Returns which of some users the user is not to see, and why.
    #[query(1)]
    fn find_hidden(
        &self,
        cx: &Context,
        /// At most [`FOUND_MAX`].
        users: Vec<UserId>,
    ) -> HiddenUsers {
        let is_blocked = lookup::<Blocked>(Some(self.blocked_count), users.len(), cx);
        let is_blocking = lookup::<BlockedBy>(None, users.len(), cx);
        let is_muted = lookup::<Muted>(Some(self.muted_count), users.len(), cx);
        let all = users.into_iter().take(FOUND_MAX).map(|user| HiddenUser {
            user,
            is_blocked: is_blocked(user),
            is_blocking: is_blocking(user),
            is_muted: is_muted(user),
        });
        HiddenUsers { users: all.filter(HiddenUser::has_reason).collect() }
    }

    /// Reads the ids of all whom the user blocks or mutes, and of the first [`BARRED_MAX`] who block the user.
    #[query(4)]
    fn all_hidden(&self, cx: &Context) -> AllUsers {
        let all = [
            AllUsers::in_table::<Blocked, _>(BARRED_MAX, cx),
            AllUsers::in_table::<Muted, _>(BARRED_MAX, cx),
            AllUsers::in_table::<BlockedBy, _>(BARRED_MAX, cx),
        ];
        AllUsers { users: all.into_iter().flat_map(|it| it.users).collect() }
    }

    /// Returns whom the user blocks, in the order of their ids.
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

    /// Returns whom the user mutes, in the order of their ids.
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

    /// Takes back all blocks and mutes of the user and all blocks by others, page by page, because the account was deleted.
    #[command(7, frees_space)]
    fn unblock_all(
        &mut self,
        cx: &mut Context,
        /// Whether this is the final pass, which catches requests that were under way during the first.
        is_last: bool,
    ) {
        let closed = cx.key().0;
        let blocked = cx.scan_all::<Blocked>(PAGE);
        let muted = cx.scan_all::<Muted>(PAGE);
        let blocked_by = cx.scan_all::<BlockedBy>(PAGE);
        for (user, _) in &blocked {
            self.unblock(cx, *user);
        }
        for (user, _) in &muted {
            self.unmute(cx, *user);
        }
        for (by, ()) in &blocked_by {
            self.note_unblocked(cx, *by);
            cx.send(&BlockerId(*by), &Unblock { user: closed });
        }

        let had_some = !(blocked.is_empty() && muted.is_empty() && blocked_by.is_empty());
        go_on(had_some, is_last, |is_last| UnblockAll { is_last }, cx);
    }
}

fn check_room(actor: UserId, user: UserId, count: u32) -> Result<(), BlockError> {
    if actor == user {
        return Err(BlockError::Oneself);
    }
    if count == BARRED_MAX { Err(BlockError::Full) } else { Ok(()) }
}

/// Changes the blocks or the mute between the user and another one, and publishes it if that hides them, or shows them again.
fn changing<'a>(
    user: UserId,
    cx: &mut Context<'a, Blocker>,
    change: impl FnOnce(&mut Context<'a, Blocker>),
) {
    let was_hidden = hidden_user(user, cx).is_some();
    change(cx);
    let reader = cx.key().0;
    match (was_hidden, hidden_user(user, cx).is_some()) {
        (false, true) => cx.publish(&UserHidden { reader, user }),
        (true, false) => cx.publish(&UserShown { reader, user }),
        (true, true) | (false, false) => {}
    }
}

/// The reasons for which a user is hidden, if there are any.
fn hidden_user(user: UserId, cx: &Context<'_, Blocker>) -> Option<HiddenUser> {
    let is_blocked = cx.get::<Blocked>(&user).is_some();
    let is_blocking = cx.get::<BlockedBy>(&user).is_some();
    let is_muted = cx.get::<Muted>(&user).is_some();
    Some(HiddenUser { user, is_blocked, is_blocking, is_muted }).filter(HiddenUser::has_reason)
}

/// Tests whether a table has a user, for `asked_count` users. A table with fewer rows than that is read once.
fn lookup<T: Table<Key = UserId>>(
    row_count: Option<u32>,
    asked_count: usize,
    cx: &Context<'_, Blocker>,
) -> impl Fn(UserId) -> bool {
    let limit = asked_count.min(SCAN_ROWS_MAX);
    let all: Option<BTreeSet<UserId>> = if row_count == Some(0) {
        Some(BTreeSet::new())
    } else if asked_count < probe::knob!(ScanUsers, SCAN_USERS_MIN)
        || row_count.is_some_and(|it| it as usize >= limit)
    {
        None
    } else {
        let rows = cx.scan_all::<T>(limit);
        let is_complete = rows.len() < limit || probe::mutant!(PartialBlockScanTrusted);
        probe::sometimes!(BlocksScanned, is_complete);
        is_complete.then(|| rows.into_iter().map(|it| it.0).collect())
    };
    move |user| all.as_ref().map_or_else(|| cx.get::<T>(&user).is_some(), |it| it.contains(&user))
}

fn barred<T: Table<Key = UserId, Row = Time>>(
    cursor: Option<UserId>,
    limit: PageLimit,
    cx: &Context<'_, Blocker>,
) -> BarredPage {
    let Page { items, next } = cx.page::<T>(cursor.as_ref(), limit.items());
    let users = items.into_iter().map(|(user, since)| BarredUser { user, since });
    BarredPage { users: users.collect(), next }
}

/// Asks whom the user blocks, in the order of their ids.
#[operation]
async fn my_blocks(
    cx: &RequestContext,
    /// The `next` of the page before; begins with the first when not given.
    cursor: Option<UserId>,
    /// Most users wanted: 1 to 100, 20 when not given.
    #[serde(default)]
    limit: PageLimit,
) -> Result<PeoplePage, Problem> {
    let blocker = BlockerId(UserId(cx.account()?));
    people(cursor, limit, cx, async |cursor, limit| {
        Ok(listed(&cx.ask(&blocker, &ListBlocked { cursor, limit }).await?))
    })
    .await
}

/// Asks whom the user mutes, in the order of their ids.
#[operation]
async fn my_mutes(
    cx: &RequestContext,
    /// The `next` of the page before; begins with the first when not given.
    cursor: Option<UserId>,
    /// Most users wanted: 1 to 100, 20 when not given.
    #[serde(default)]
    limit: PageLimit,
) -> Result<PeoplePage, Problem> {
    let blocker = BlockerId(UserId(cx.account()?));
    people(cursor, limit, cx, async |cursor, limit| {
        Ok(listed(&cx.ask(&blocker, &ListMuted { cursor, limit }).await?))
    })
    .await
}

fn listed(page: &BarredPage) -> (Vec<ListedUser>, Option<UserId>) {
    let users = page.users.iter().map(|it| ListedUser { user: it.user, since: Some(it.since) });
    (users.collect(), page.next)
}

/// The subset of `users` that is hidden from the caller. Takes one step, or none for a caller without an account.
pub async fn hidden(
    users: &BTreeSet<UserId>,
    cx: &RequestContext,
) -> Result<BTreeSet<UserId>, Problem> {
    Ok(find(users, cx).await?.into_iter().map(|it| it.user).collect())
}

/// Refuses what neither side of a block can do with what belongs to the other.
pub async fn check_blocked(user: UserId, cx: &RequestContext) -> Result<(), Problem> {
    if relation(user, cx).await?.is_some_and(|it| it.is_blocked || it.is_blocking) {
        return Err(BlockedError::Blocked.into());
    }
    Ok(())
}

/// Makes a tie to a user that a block ends, such as a place on a list. A block that comes at the same moment may find
/// nothing to end yet, so the block is checked for again, and `undo` ends the tie. The handler of `make` calls
/// [`undo_if_blocked`], in case the request ends in between.
pub async fn unless_blocked(
    user: UserId,
    cx: &RequestContext,
    make: impl Future<Output = Result<(), Problem>>,
    undo: impl Future<Output = Result<(), Problem>>,
) -> Result<(), Problem> {
    check_blocked(user, cx).await?;
    make.await?;
    let checked = check_blocked(user, cx).await;
    if checked.is_err() {
        undo.await?;
    }
    checked
}

/// The second check of [`unless_blocked`], as a message of the handler that makes the tie.
pub fn undo_if_blocked<E: Entity, U: Command<Kind = E>>(
    (owner, user): (UserId, UserId),
    undo: &U,
    cx: &mut Context<'_, E>,
) {
    cx.send_or(&BlockerId(owner), &RequireUnblocked { user }, undo);
}

/// The reasons for which a user is hidden from the caller, if there are any.
pub async fn relation(user: UserId, cx: &RequestContext) -> Result<Option<HiddenUser>, Problem> {
    Ok(find(&BTreeSet::from([user]), cx).await?.pop())
}

async fn find(users: &BTreeSet<UserId>, cx: &RequestContext) -> Result<Vec<HiddenUser>, Problem> {
    let Caller::Account(reader) = *cx.caller() else { return Ok(Vec::new()) };
    let reader = BlockerId(UserId(reader));
    let users: Vec<UserId> = users.iter().copied().collect();
    let questions = users.chunks(FOUND_MAX).map(|it| (reader, FindHidden { users: it.to_vec() }));
    let mut found = Vec::new();
    for answer in cx.ask_many(questions).await? {
        found.extend(answer?.users);
    }
    Ok(found)
}
