//! Removal of a drive, because its account was deleted.

use base::closing::go_on;
use entity::{Handle, Never, data};

use crate::drive::api::{
    ChangeLog, DiscardUnused, DriveId, EmptyDriveTrash, ForgetMember, LISTED_MAX, Purge,
};
use crate::drive::history::Marks;
use crate::drive::searchable::Labelled;
use crate::drive::sharing::Shares;
use crate::drive::state::{Cx, Drive, ROOT};

/// Most shared folders that one command leaves, and most rows of marks that it removes.
const LEFT_MAX: usize = 100;

/// Removes files, trash, members and links, and leaves the folders of others.
#[data]
#[derive(Copy)]
pub struct CloseDrive {
    /// Whether it is the last time: the first time it comes again later, for requests that were still under way.
    pub is_last: bool,
}

impl Handle<CloseDrive> for Drive {
    fn handle(&mut self, close: CloseDrive, cx: &mut Cx<'_>) -> Result<(), Never> {
        let (user, shares) = (cx.key().0, cx.scan_all::<Shares>(LEFT_MAX));
        for (entry, owner) in &shares {
            cx.remove::<Shares>(entry);
            cx.send(&DriveId(*owner), &ForgetMember { entry: *entry, user });
        }
        if cx.get::<Labelled>(&()).is_some() {
            cx.remove::<Labelled>(&());
        }
        let marks = cx.scan_all::<Marks>(LEFT_MAX);
        for (offset, _) in &marks {
            cx.remove::<Marks>(offset);
        }
        // Every entry has been in the change log.
        let changes = cx.forget::<ChangeLog>(LISTED_MAX);
        if changes > 0 {
            cx.wake_at(cx.now(), &Purge { folder: ROOT, after: String::new() });
            cx.wake_at(cx.now(), &EmptyDriveTrash {});
        }
        if self.sweeps_at.is_some() {
            cx.wake_at(cx.now(), &DiscardUnused {});
        }
        let has_removed = changes + shares.len() + marks.len() > 0;
        go_on(has_removed, close.is_last, |is_last| CloseDrive { is_last }, cx);
        Ok(())
    }
}
