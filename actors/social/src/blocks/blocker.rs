//! Blocker entity: whom one user blocks and mutes, and who blocks the user.

use base::accounts::api::{AllUsers, UserId};
use base::closing::go_on;
use base::page::{PageLimit, page};
use entity::registry::Rows;
use entity::{
    Answer, Context, Entity, Handle, Never, Operating, Operation, ProblemClass, Stop, Table, Time,
    data,
};

use crate::blocks::api::{
    AllHidden, BARRED_MAX, BarredPage, BarredUser, Block, BlockError, BlockedError, BlockerId,
    Blockers, FOUND_MAX, FindHidden, HiddenUser, HiddenUsers, ListBlocked, ListMuted, Mute,
    NoteBlocked, NoteUnblocked, RequireUnblocked, Unblock, UnblockAll, Unmute, UserBlocked,
    UserHidden, UserShown, UserUnblocked,
};
use crate::follows::api::{ListedUser, PeoplePage, people};

/// A user as one who blocks and mutes others.
#[data]
#[derive(Default)]
pub struct Blocker {
    blocked_count: u32,
    muted_count: u32,
}

impl Entity for Blocker {
    type Kind = Blockers;
    type Tables = (Rows<Blocked>, Rows<Muted>, Rows<BlockedBy>);
}

/// Users whom this user blocks, with the time of the block.
pub enum Blocked {}

impl Table for Blocked {
    const NAME: &'static str = "blocked";
    const TAG: u8 = 1;
    type Key = UserId;
    type Row = Time;
}

/// Users whom this user mutes, with the time of the mute.
pub enum Muted {}

impl Table for Muted {
    const NAME: &'static str = "muted";
    const TAG: u8 = 2;
    type Key = UserId;
    type Row = Time;
}

/// Users who block this user.
pub enum BlockedBy {}

impl Table for BlockedBy {
    const NAME: &'static str = "blocked_by";
    const TAG: u8 = 3;
    type Key = UserId;
    type Row = ();
}

impl Handle<Block> for Blocker {
    fn handle(&mut self, block: Block, cx: &mut Context<'_, Self>) -> Result<(), BlockError> {
        let (actor, user) = (cx.key().0, block.user);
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
}

impl Handle<Unblock> for Blocker {
    fn handle(&mut self, unblock: Unblock, cx: &mut Context<'_, Self>) -> Result<(), Never> {
        let (actor, user) = (cx.key().0, unblock.user);
        if cx.get::<Blocked>(&user).is_none() {
            return Ok(());
        }

        self.blocked_count -= 1;
        changing(user, cx, |cx| cx.remove::<Blocked>(&user));
        cx.publish(&UserUnblocked { actor, user });
        cx.send(&BlockerId(user), &NoteUnblocked { by: actor });
        Ok(())
    }
}

impl Handle<Mute> for Blocker {
    fn handle(&mut self, mute: Mute, cx: &mut Context<'_, Self>) -> Result<(), BlockError> {
        let user = mute.user;
        if cx.get::<Muted>(&user).is_some() {
            return Ok(());
        }
        check_room(cx.key().0, user, self.muted_count)?;

        self.muted_count += 1;
        changing(user, cx, |cx| cx.put::<Muted>(&user, &cx.now()));
        Ok(())
    }
}

impl Handle<Unmute> for Blocker {
    fn handle(&mut self, unmute: Unmute, cx: &mut Context<'_, Self>) -> Result<(), Never> {
        let user = unmute.user;
        if cx.get::<Muted>(&user).is_none() {
            return Ok(());
        }

        self.muted_count -= 1;
        changing(user, cx, |cx| cx.remove::<Muted>(&user));
        Ok(())
    }
}

impl Handle<NoteBlocked> for Blocker {
    fn handle(&mut self, note: NoteBlocked, cx: &mut Context<'_, Self>) -> Result<(), Never> {
        changing(note.by, cx, |cx| cx.put::<BlockedBy>(&note.by, &()));
        Ok(())
    }
}

impl Handle<NoteUnblocked> for Blocker {
    fn handle(&mut self, note: NoteUnblocked, cx: &mut Context<'_, Self>) -> Result<(), Never> {
        changing(note.by, cx, |cx| cx.remove::<BlockedBy>(&note.by));
        Ok(())
    }
}

impl Handle<RequireUnblocked> for Blocker {
    fn handle(
        &mut self,
        require: RequireUnblocked,
        cx: &mut Context<'_, Self>,
    ) -> Result<(), BlockedError> {
        let is_barred = look(require.user, cx).is_some_and(|it| it.is_blocked || it.is_blocking);
        if is_barred { Err(BlockedError::Blocked) } else { Ok(()) }
    }
}

impl Answer<FindHidden> for Blocker {
    fn answer(&self, find: FindHidden, view: &Context<'_, Self>) -> Result<HiddenUsers, Never> {
        let users = find.users.into_iter().take(FOUND_MAX);
        Ok(HiddenUsers { users: users.filter_map(|it| look(it, view)).collect() })
    }
}

impl Answer<AllHidden> for Blocker {
    fn answer(&self, _: AllHidden, view: &Context<'_, Self>) -> Result<AllUsers, Never> {
        let all = [
            AllUsers::in_table::<Blocked, _>(BARRED_MAX, view),
            AllUsers::in_table::<Muted, _>(BARRED_MAX, view),
            AllUsers::in_table::<BlockedBy, _>(BARRED_MAX, view),
        ];
        Ok(AllUsers { users: all.into_iter().flat_map(|it| it.users).collect() })
    }
}

impl Answer<ListBlocked> for Blocker {
    fn answer(&self, list: ListBlocked, view: &Context<'_, Self>) -> Result<BarredPage, Never> {
        Ok(barred::<Blocked>(list.cursor, list.limit, view))
    }
}

impl Answer<ListMuted> for Blocker {
    fn answer(&self, list: ListMuted, view: &Context<'_, Self>) -> Result<BarredPage, Never> {
        Ok(barred::<Muted>(list.cursor, list.limit, view))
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

impl Handle<UnblockAll> for Blocker {
    fn handle(&mut self, all: UnblockAll, cx: &mut Context<'_, Self>) -> Result<(), Never> {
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

// List operations: whom the user blocks, and whom the user mutes.

/// Asks whom the user blocks, in the order of their ids.
#[data]
pub struct MyBlocks {
    /// The `next` of the page before; begins with the first when not given.
    pub cursor: Option<UserId>,
    /// Most users wanted: 1 to 100, 20 when not given.
    #[serde(default)]
    pub limit: PageLimit,
}

/// Asks whom the user mutes, in the order of their ids.
#[data]
pub struct MyMutes {
    /// The `next` of the page before; begins with the first when not given.
    pub cursor: Option<UserId>,
    /// Most users wanted: 1 to 100, 20 when not given.
    #[serde(default)]
    pub limit: PageLimit,
}

impl Operation for MyBlocks {
    type Reply = PeoplePage;

    fn problems() -> Vec<ProblemClass> {
        Vec::new()
    }

    fn run(&self, cx: &mut Operating<'_>) -> Result<PeoplePage, Stop> {
        let blocker = BlockerId(UserId(cx.account()?));
        people(self.cursor, self.limit, cx, |cursor, limit, cx| {
            Ok(listed(&cx.ask(&blocker, &ListBlocked { cursor, limit })??))
        })
    }
}

impl Operation for MyMutes {
    type Reply = PeoplePage;

    fn problems() -> Vec<ProblemClass> {
        Vec::new()
    }

    fn run(&self, cx: &mut Operating<'_>) -> Result<PeoplePage, Stop> {
        let blocker = BlockerId(UserId(cx.account()?));
        people(self.cursor, self.limit, cx, |cursor, limit, cx| {
            Ok(listed(&cx.ask(&blocker, &ListMuted { cursor, limit })??))
        })
    }
}

fn listed(page: &BarredPage) -> (Vec<ListedUser>, Option<UserId>) {
    let users = page.users.iter().map(|it| ListedUser { user: it.user, since: Some(it.since) });
    (users.collect(), page.next)
}
