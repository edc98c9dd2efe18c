//! Storage entity: parts of uploads.

use entity::{Answer, Handle, Never};

use crate::objects::api::{
    AppendPart, AppendedPart, JOINED_MAX, JoinUpload, JoinUploadError, LISTED_MAX, ListParts,
    MergeParts, PARTS_MAX, Part, PartError, PartList, PartView, PutPart, RemoveParts, UploadId,
};
use crate::objects::content::find_blob;
use crate::objects::kinds::BlobKind;
use crate::objects::storage::{Cx, OverQuota, Storage};
use crate::objects::tables::{Abandoned, Joined, PartKey, PartRow, Parts, Upload, Uploads};

/// Most parts removed by one command.
const PAGE: usize = 250;

/// All parts of an upload in their order.
pub(super) fn parts_of(upload: UploadId, cx: &Cx<'_>) -> Vec<(PartKey, PartRow)> {
    let (mut parts, mut from) = (Vec::new(), PartKey::first(upload));
    loop {
        let mut rows = cx.scan::<Parts>(&from, LISTED_MAX as usize);
        rows.retain(|(key, _)| key.upload == upload);
        let read = rows.len();
        parts.extend(rows);
        let Some((last, _)) = parts.last().filter(|_| read == LISTED_MAX as usize) else {
            return parts;
        };
        from = PartKey { upload, number: last.number + 1 };
    }
}

impl Storage {
    /// Adds a part to an upload, in the place of one with the same number.
    fn put_part(
        &mut self,
        upload: UploadId,
        row: &mut Upload,
        new: PutPart,
        cx: &mut Cx<'_>,
    ) -> Result<(), PartError> {
        let Part { stored, md5, checksum } = new.part;
        let size = stored.blob.size;
        let over = |it: OverQuota| PartError::Quota { quota_mib: it.quota_mib };
        self.check_room(size, cx).map_err(over)?;

        let key = PartKey { upload, number: new.number };
        if let Some(before) = cx.get::<Parts>(&key) {
            row.offset -= before.size;
            self.release_blob(before.blob, cx);
        }
        let blob = self.take_blob(stored, BlobKind::of(&row.place), cx).id;
        cx.put::<Parts>(&key, &PartRow { blob, size, md5, checksum, at: cx.now() });
        row.offset += size;
        row.changes += 1;
        row.changed_at = cx.now();
        cx.put::<Uploads>(&upload, row);
        Ok(())
    }
}

impl Handle<PutPart> for Storage {
    fn handle(&mut self, put: PutPart, cx: &mut Cx<'_>) -> Result<(), PartError> {
        let mut row = cx.get::<Uploads>(&put.upload).ok_or(PartError::Unknown)?;
        if !(1..=PARTS_MAX).contains(&put.number) {
            return Err(PartError::Number);
        }
        self.put_part(put.upload, &mut row, put, cx)
    }
}

impl Handle<AppendPart> for Storage {
    fn handle(&mut self, append: AppendPart, cx: &mut Cx<'_>) -> Result<AppendedPart, PartError> {
        let AppendPart { upload, turn, offset, part } = append;
        let mut row = cx.get::<Uploads>(&upload).ok_or(PartError::Unknown)?;
        if row.turn != turn && !probe::mutant!(UploadUnfenced) {
            return Err(PartError::TakenOver);
        }
        if row.offset != offset {
            return Err(PartError::Offset { offset: row.offset });
        }
        if let Some(bytes) = row.length.filter(|it| offset + part.stored.blob.size > *it) {
            return Err(PartError::Length { bytes });
        }
        let number = next_number(upload, cx);
        if number > PARTS_MAX {
            return Err(PartError::Number);
        }

        self.put_part(upload, &mut row, PutPart { upload, number, part }, cx)?;
        Ok(AppendedPart { offset: row.offset })
    }
}

impl Handle<MergeParts> for Storage {
    fn handle(&mut self, merge: MergeParts, cx: &mut Cx<'_>) -> Result<(), PartError> {
        let MergeParts { upload, changes, first, part } = merge;
        let mut row = cx.get::<Uploads>(&upload).ok_or(PartError::Unknown)?;
        if row.changes != changes {
            return Err(PartError::TakenOver);
        }
        let mut parts = cx.scan::<Parts>(&PartKey { upload, number: first }, PAGE + 1);
        parts.retain(|(key, _)| key.upload == upload);
        let size: u64 = parts.iter().map(|(_, it)| it.size).sum();
        if !(1..=PAGE).contains(&parts.len()) || size != part.stored.blob.size {
            return Err(PartError::Number);
        }

        // The quota is not checked: an upload that fills it may still be completed.
        let Part { stored, md5, checksum } = part;
        let blob = self.take_blob(stored, BlobKind::of(&row.place), cx).id;
        for (key, part) in parts {
            cx.remove::<Parts>(&key);
            self.release_blob(part.blob, cx);
        }
        let merged = PartRow { blob, size, md5, checksum, at: cx.now() };
        cx.put::<Parts>(&PartKey { upload, number: first }, &merged);
        row.changes += 1;
        cx.put::<Uploads>(&upload, &row);
        Ok(())
    }
}

impl Handle<JoinUpload> for Storage {
    fn handle(&mut self, join: JoinUpload, cx: &mut Cx<'_>) -> Result<(), JoinUploadError> {
        let JoinUpload { upload, from } = join;
        let mut row = cx.get::<Uploads>(&upload).ok_or(JoinUploadError::Unknown)?;
        let joined = cx.get::<Uploads>(&from).ok_or(JoinUploadError::Unknown)?;
        let parts = parts_of(from, cx);
        if upload == from || parts.len() > JOINED_MAX {
            return Err(JoinUploadError::Size);
        }
        let next = next_number(upload, cx);
        if usize::from(next) + parts.len() > usize::from(PARTS_MAX) + 1 {
            return Err(JoinUploadError::Number);
        }

        for (number, (key, part)) in (next..).zip(parts) {
            cx.remove::<Parts>(&key);
            cx.put::<Parts>(&PartKey { upload, number }, &part);
        }
        cx.remove::<Uploads>(&from);
        row.offset += joined.offset;
        row.changes += 1;
        row.changed_at = cx.now();
        cx.put::<Uploads>(&upload, &row);
        Ok(())
    }
}

/// The number of the part behind the last one.
fn next_number(upload: UploadId, cx: &Cx<'_>) -> u16 {
    let last = cx.scan_back::<Parts>(&PartKey { upload, number: u16::MAX }, 1).pop();
    let last = last.filter(|(key, _)| key.upload == upload);
    last.map_or(1, |(key, _)| key.number + 1)
}

impl Storage {
    /// Has the parts of an upload removed, which neither it nor an object needs any more.
    pub(super) fn abandon(&mut self, upload: UploadId, cx: &mut Cx<'_>) {
        cx.put::<Abandoned>(&upload, &());
        if !self.removes_parts {
            self.removes_parts = true;
            cx.wake_at(cx.now(), &RemoveParts {});
        }
    }
}

impl Handle<RemoveParts> for Storage {
    fn handle(&mut self, remove: RemoveParts, cx: &mut Cx<'_>) -> Result<(), Never> {
        let Some((upload, ())) = cx.scan_all::<Abandoned>(1).pop() else {
            self.removes_parts = false;
            return Ok(());
        };
        let mut parts = cx.scan::<Parts>(&PartKey::first(upload), PAGE);
        parts.retain(|(key, _)| key.upload == upload);
        for (key, part) in &parts {
            cx.remove::<Parts>(key);
            self.release_blob(part.blob, cx);
        }
        if parts.len() < PAGE {
            cx.remove::<Abandoned>(&upload);
        }
        cx.wake_at(cx.now(), &remove);
        Ok(())
    }
}

impl Answer<ListParts> for Storage {
    fn answer(&self, list: ListParts, view: &Cx<'_>) -> Result<PartList, PartError> {
        let ListParts { upload, after, limit } = list;
        if view.get::<Uploads>(&upload).is_none() && view.get::<Joined>(&upload).is_none() {
            return Err(PartError::Unknown);
        }
        let limit = limit.clamp(1, LISTED_MAX - 1) as usize;
        let from = PartKey { upload, number: after.saturating_add(1) };
        let mut rows = view.scan::<Parts>(&from, limit + 1);
        rows.retain(|(key, _)| key.upload == upload);
        let has_more = rows.len() > limit;
        rows.truncate(limit);
        let part = |(key, row): (PartKey, PartRow)| {
            let PartRow { blob, md5, checksum, at, .. } = row;
            PartView { number: key.number, blob: find_blob(blob, view), md5, checksum, at }
        };
        Ok(PartList { parts: rows.into_iter().map(part).collect(), has_more })
    }
}
