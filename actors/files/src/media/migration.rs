//! Migration of files that were attached before their uses were recorded.

use entity::{Handle, Never, data};

use crate::media::api::{FileId, FileUse};
use crate::media::library::{Cx, Library, update};

/// Records a use that the backfill has found. One whose post or message was deleted meanwhile grants no access. A repeat
/// changes nothing.
#[data]
pub struct BackfillUse {
    /// The files of one post or message.
    pub files: Vec<FileId>,
    /// What shows them.
    pub by: FileUse,
    /// Whether that is a public post. Of more than `USES_MAX` uses, the others are forgotten first.
    pub is_public: bool,
}

impl Handle<BackfillUse> for Library {
    fn handle(&mut self, found: BackfillUse, cx: &mut Cx<'_>) -> Result<(), Never> {
        let add = |uses: &mut Vec<FileUse>| {
            if !uses.contains(&found.by) {
                uses.insert(if found.is_public { uses.len() } else { 0 }, found.by);
            }
        };
        update(&found.files, add, cx);
        Ok(())
    }
}
