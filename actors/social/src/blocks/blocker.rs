//! Blocker entity: whom one user blocks and mutes, and who blocks the user.

use base::accounts::api::{AllUsers, UserId};
use base::page::{PageLimit, page};
use entity::registry::Rows;
use entity::{Answer, Context, Entity, Handle, Never, Table, Time, data};

use crate::blocks::api::{
    AllHidden, BARRED_MAX, BarredPage, BarredUser, Block, BlockError, BlockedError, BlockerId,
    Blockers, FOUND_MAX, FindHidden, HiddenUser, HiddenUsers, ListBlocked, ListMuted, Mute,
    NoteBlocked, NoteUnblocked, RequireUnblocked, Unblock, Unmute, UserBlocked, UserHidden,
    UserShown, UserUnblocked,
};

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
