//! Write locks of `WebDAV` (RFC 4918, 6 and 7). They are on paths, and hold against every way of writing.

use std::time::Duration;

use base::accounts::api::UserId;
use entity::{Handle, Id, Never, Table, Time, data};

use crate::drive::access::DriveScope;
use crate::drive::api::{
    BlockHash, DriveError, DrivePath, EntryId, LOCK_OWNER_BYTES_MAX, LOCK_TTL_MAX, LOCKS_MAX,
    MEMBER_LOCKS_MAX, Role, ShareKey,
};
use crate::drive::guarded::{check_case, place};
use crate::drive::revisions::FileWrite;
use crate::drive::saving::reclaim_name;
use crate::drive::state::{Cx, Drive, ROOT};
use crate::drive::tree::locate;

/// Locks by their token, with paths from the root of the drive.
pub(super) enum Locks {}

impl Table for Locks {
    const NAME: &'static str = "locks";
    const TAG: u8 = 11;
    type Key = Id;
    type Row = Lock;
}

/// A lock.
#[data]
pub struct Lock {
    /// What its holder sends with each change. It counts only from the account that took the lock.
    pub token: Id,
    /// Who took it.
    pub user: UserId,
    /// What is locked.
    pub path: DrivePath,
    /// Whether all that is below is locked too.
    pub is_deep: bool,
    /// Whether others may take shared locks beside it.
    pub is_shared: bool,
    /// What its client says of itself, as XML: at most 1,024 bytes.
    pub owner: String,
    /// When it ends.
    pub until: Time,
}

/// Locks a path. An empty file is created if nothing is there.
#[data]
pub struct LockPath {
    /// A shared folder, if it is not about one's own drive.
    pub share: Option<ShareKey>,
    /// What is locked.
    pub path: DrivePath,
    /// [`Lock::is_deep`]
    pub is_deep: bool,
    /// [`Lock::is_shared`]
    pub is_shared: bool,
    /// [`Lock::owner`]
    pub owner: String,
    /// For how long, in seconds; more than an hour means an hour.
    pub seconds: u32,
    /// The tokens of locks that the client holds.
    pub tokens: Vec<Id>,
}

/// Prolongs a lock of the caller.
#[data]
pub struct RefreshLock {
    /// A shared folder, if it is not about one's own drive.
    pub share: Option<ShareKey>,
    /// A path that it covers.
    pub path: DrivePath,
    /// Which one.
    pub token: Id,
    /// [`LockPath::seconds`]
    pub seconds: u32,
}

/// Ends a lock of the caller, or any lock in the caller's own drive.
#[data]
pub struct Unlock {
    /// A shared folder, if it is not about one's own drive.
    pub share: Option<ShareKey>,
    /// A path that it covers.
    pub path: DrivePath,
    /// Which one.
    pub token: Id,
}

/// Removes the locks that have ended.
#[data]
pub struct ExpireLocks {}

/// Extent of a change at a path, which decides the locks that it conflicts with.
#[derive(Clone, Copy, Debug, Eq, PartialEq)]
pub(super) enum LockReach {
    /// The content or properties of the entry.
    Content,
    /// Also the list of its folder, and all that is below it.
    Name,
}

impl Lock {
    /// Whether it locks a path.
    pub fn covers(&self, path: &DrivePath) -> bool {
        path.within(&self.path).is_some_and(|it| self.is_deep || it.is_root())
    }

    /// With its path in a scope; none if it locks nothing there.
    pub(super) fn seen_from(self, scope: &DriveScope) -> Option<Self> {
        let path = self
            .path
            .within(&scope.base)
            .or_else(|| self.covers(&scope.base).then(DrivePath::default))?;
        Some(Self { path, ..self })
    }
}

impl Drive {
    /// The locks that hold now.
    pub(super) fn locks(&self, cx: &Cx<'_>) -> Vec<Lock> {
        if self.locked_until <= cx.now() {
            return Vec::new();
        }
        let all = cx.scan_all::<Locks>(LOCKS_MAX).into_iter().map(|it| it.1);
        all.filter(|it| cx.now() < it.until).collect()
    }

    /// Refuses a change unless the caller holds the locks that it affects.
    pub(super) fn check_locks(
        &self,
        scope: &DriveScope,
        path: &DrivePath,
        reach: LockReach,
        tokens: &[Id],
        cx: &Cx<'_>,
    ) -> Result<(), DriveError> {
        let (path, mut locks) = (scope.absolute(path)?, self.locks(cx));
        let folder = path.split().unwrap_or_default().0;
        let is_near = |it: &Lock| it.covers(&folder) || it.path.within(&path).is_some();
        locks.retain(|it| it.covers(&path) || (reach == LockReach::Name && is_near(it)));
        let is_held = |it: &Lock| it.user == scope.user && tokens.contains(&it.token);
        // One of the shared locks of a path is enough.
        let is_open = |it: &Lock| {
            is_held(it)
                || (it.is_shared && locks.iter().any(|own| is_held(own) && own.covers(&it.path)))
        };
        locks.iter().all(is_open).then_some(()).ok_or(DriveError::Locked)
    }

    /// Checks the locks of an entry that leaves its path, and ends them.
    pub(super) fn vacate(
        &self,
        scope: &DriveScope,
        path: &DrivePath,
        tokens: &[Id],
        cx: &mut Cx<'_>,
    ) -> Result<(), DriveError> {
        self.check_locks(scope, path, LockReach::Name, tokens, cx)?;
        let path = scope.absolute(path)?;
        for lock in self.locks(cx).iter().filter(|it| it.path.within(&path).is_some()) {
            cx.remove::<Locks>(&lock.token);
        }
        Ok(())
    }

    /// Ends the locks that a member has in a folder.
    pub(super) fn unlock_member(&self, folder: EntryId, user: UserId, cx: &mut Cx<'_>) {
        let Some(folder) = locate(folder, ROOT, cx) else { return };
        for lock in self.locks(cx) {
            if lock.user == user && lock.path.within(&folder.path).is_some() {
                cx.remove::<Locks>(&lock.token);
            }
        }
    }

    /// Saves a lock that lasts from now on.
    fn hold(&mut self, scope: &DriveScope, lock: Lock, seconds: u32, cx: &mut Cx<'_>) -> Lock {
        let until = cx.now() + Duration::from_secs(seconds.into()).min(LOCK_TTL_MAX);
        let lock = Lock { until, ..lock };
        self.locked_until = self.locked_until.max(until);
        cx.put::<Locks>(&lock.token, &lock);
        cx.wake_at(until, &ExpireLocks {});
        lock.seen_from(scope).expect("it covers a path of the scope")
    }

    fn find_lock(
        &self,
        scope: &DriveScope,
        path: &DrivePath,
        token: Id,
        cx: &Cx<'_>,
    ) -> Result<Lock, DriveError> {
        let path = scope.absolute(path)?;
        let lock = self.locks(cx).into_iter().find(|it| it.token == token && it.covers(&path));
        let is_allowed = |it: &Lock| it.user == scope.user || scope.role == Role::Owner;
        Some(lock.ok_or(DriveError::LockUnknown)?).filter(is_allowed).ok_or(DriveError::Role)
    }
}

impl Handle<LockPath> for Drive {
    fn handle(&mut self, it: LockPath, cx: &mut Cx<'_>) -> Result<Lock, DriveError> {
        let LockPath { share, path, is_deep, is_shared, owner, seconds, tokens } = it;
        let scope = DriveScope::open(share, Role::Editor, cx)?;
        check_case(&scope, &path, cx)?;
        let (token, user, until) = (cx.id(), scope.user, cx.now());
        let lock =
            Lock { token, user, path: scope.absolute(&path)?, is_deep, is_shared, owner, until };
        let overlaps = |it: &Lock| it.covers(&lock.path) || lock.covers(&it.path);
        if self.locks(cx).iter().any(|it| overlaps(it) && !(it.is_shared && is_shared)) {
            return Err(DriveError::Locked);
        }
        let (all, holder) = (cx.scan_all::<Locks>(LOCKS_MAX), cx.key().0);
        let of_members = all.iter().filter(|it| it.1.user != holder).count();
        if all.len() == LOCKS_MAX
            || (user != holder && of_members == MEMBER_LOCKS_MAX)
            || lock.owner.len() > LOCK_OWNER_BYTES_MAX
        {
            return Err(DriveError::Full);
        }

        if scope.root.find(&path, cx).is_none() {
            self.check_locks(&scope, &path, LockReach::Name, &tokens, cx)?;
            reclaim_name(&scope, &path, None, cx)?;
            self.store(&scope, place(&scope, &path, cx)?, FileWrite::of(BlockHash::empty()), cx)?;
        }
        Ok(self.hold(&scope, lock, seconds, cx))
    }
}

impl Handle<RefreshLock> for Drive {
    fn handle(&mut self, it: RefreshLock, cx: &mut Cx<'_>) -> Result<Lock, DriveError> {
        let scope = DriveScope::open(it.share, Role::Editor, cx)?;
        let lock = self.find_lock(&scope, &it.path, it.token, cx)?;
        Ok(self.hold(&scope, lock, it.seconds, cx))
    }
}

impl Handle<Unlock> for Drive {
    fn handle(&mut self, it: Unlock, cx: &mut Cx<'_>) -> Result<(), DriveError> {
        let scope = DriveScope::open(it.share, Role::Editor, cx)?;
        let lock = self.find_lock(&scope, &it.path, it.token, cx)?;
        cx.remove::<Locks>(&lock.token);
        Ok(())
    }
}

impl Handle<ExpireLocks> for Drive {
    fn handle(&mut self, _: ExpireLocks, cx: &mut Cx<'_>) -> Result<(), Never> {
        for (token, lock) in cx.scan_all::<Locks>(LOCKS_MAX) {
            if lock.until <= cx.now() {
                cx.remove::<Locks>(&token);
            }
        }
        Ok(())
    }
}
