//! Migration of files that were attached before their uses were recorded.

use entity::{Context, handlers};

use crate::media::library::{FileUse, MediaLibrary, update};
use crate::media::types::FileId;

#[handlers(migration)]
impl MediaLibrary {
    /// Records a use that the backfill has found. One whose post or message was deleted meanwhile grants no access. A repeat
    /// changes nothing.
    #[command(10)]
    fn backfill_use(
        &mut self,
        cx: &mut Context,
        /// At most as many as a post or message has.
        files: Vec<FileId>,
        by: FileUse,
        /// Whether the use is a public post. Above `USES_MAX` uses, the non-public ones are dropped first.
        is_public: bool,
    ) {
        let add = |uses: &mut Vec<FileUse>| {
            if !uses.contains(&by) {
                uses.insert(if is_public { uses.len() } else { 0 }, by);
            }
        };
        update(&files, add, cx);
    }
}
