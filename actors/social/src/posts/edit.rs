//! Edits of posts, and the texts that posts had before.

use std::collections::BTreeSet;

use base::accounts::api::UserId;
use entity::{Answer, Context, Handle, Table, Time};

use crate::posts::api::{
    AddToTag, EDITS_MAX, EditPost, History, PostEdited, PostHistory, PostId, PostMentioned,
    PostRef, PublishError, PublishPost, RemoveFromTag, Revision, UnknownPostError,
};
use crate::posts::author::{Archive, Author, CommentArchive, PostChange, Posted};
use crate::posts::markup::tags;
use crate::posts::post::{Details, Post};
use crate::posts::released::check_release;

/// What posts were before their edits, by post and number of the edit.
pub enum Revisions {}

impl Table for Revisions {
    const NAME: &'static str = "revisions";
    const TAG: u8 = 6;
    type Key = (PostId, u32);
    type Row = Revision;
}

impl Handle<EditPost> for Author {
    fn handle(&mut self, edit: EditPost, cx: &mut Context<'_, Self>) -> Result<(), PublishError> {
        let (author, post) = (cx.key().0, edit.post);
        let archived = cx.get::<Archive>(&post);
        let is_in_feeds = archived.is_some();
        let before = archived.or_else(|| cx.get::<CommentArchive>(&post));
        let before = before.ok_or(PublishError::Unknown)?;
        let EditPost { body, warning, mentions, .. } = edit;
        let reply_to = before.details.as_ref().and_then(|it| it.reply_to);
        let kept = before.details.as_deref().cloned().unwrap_or_default();
        // Who may read it stays as it is.
        let Details { visibility, quote, attachments, .. } = kept;
        let edited =
            PublishPost { body, reply_to, warning, mentions, visibility, quote, attachments };
        edited.check()?;
        check_release(cx)?;
        let edits = before.edits();
        let mut row = edited.row();
        if row.is_like(&before) {
            return Ok(());
        }
        if edits == EDITS_MAX {
            return Err(PublishError::EditsFull);
        }

        row.edited(cx.now(), edits + 1);
        cx.put::<Revisions>(&(post, edits), &before.clone().revision(post));
        if is_in_feeds {
            cx.put::<Archive>(&post, &row);
        } else {
            cx.put::<CommentArchive>(&post, &row);
        }
        if is_in_feeds && row.is_public() {
            cx.append::<Posted>(&PostChange::Edited { author, post });
        }

        let known: BTreeSet<UserId> = before.mentioned().into_iter().collect();
        let mut users = row.mentioned();
        users.retain(|it| !known.contains(it));
        notify_mentioned(PostRef { author, post }, users, &row, cx);
        retag(PostRef { author, post }, before.public_body(), row.public_body(), cx);
        if row.is_public() {
            cx.publish(&PostEdited { author, post, body: row.body });
        }
        Ok(())
    }
}

impl Answer<History> for Author {
    fn answer(
        &self,
        history: History,
        view: &Context<'_, Self>,
    ) -> Result<PostHistory, UnknownPostError> {
        let post = history.post;
        let is_there =
            view.get::<Archive>(&post).is_some() || view.get::<CommentArchive>(&post).is_some();
        if !is_there {
            return Err(UnknownPostError::Unknown);
        }
        Ok(PostHistory { revisions: revisions(post, view).into_iter().map(|it| it.1).collect() })
    }
}

/// Removes what a deleted post was before its edits.
pub(super) fn forget_revisions(post: PostId, row: &Post, cx: &mut Context<'_, Author>) {
    if row.edits() == 0 {
        return;
    }
    for (revision, _) in revisions(post, cx) {
        cx.remove::<Revisions>(&revision);
    }
}

/// The texts that a post had before, oldest first.
fn revisions(post: PostId, cx: &Context<'_, Author>) -> Vec<((PostId, u32), Revision)> {
    let mut rows = cx.scan::<Revisions>(&(post, 0), EDITS_MAX as usize);
    rows.retain(|((it, _), _)| *it == post);
    rows
}

/// Publishes which accounts a post mentions, if there are any.
pub(super) fn notify_mentioned(
    of: PostRef,
    users: Vec<UserId>,
    row: &Post,
    cx: &mut Context<'_, Author>,
) {
    let PostRef { author, post } = of;
    if !users.is_empty() {
        cx.publish(&PostMentioned { author, post, users, excerpt: row.excerpt() });
    }
}

/// Moves a post from the tags of its text before to those of its text now.
pub(super) fn retag(of: PostRef, before: &str, now: &str, cx: &mut Context<'_, Author>) {
    let (before, now) = (tags(before), tags(now));
    let gone = before.iter().filter(|it| !now.contains(it)).cloned();
    cx.send_many(gone, &RemoveFromTag { post: of.post });
    let new = now.iter().filter(|it| !before.contains(it)).cloned();
    cx.send_many(new, &AddToTag { of });
}

impl Post {
    /// How often its text was changed.
    fn edits(&self) -> u32 {
        self.details.as_ref().map_or(0, |it| it.edits)
    }

    /// Whether readers would see no difference.
    fn is_like(&self, other: &Self) -> bool {
        let warning = |it: &Self| it.details.as_ref().and_then(|it| it.warning.clone());
        self.body == other.body && warning(self) == warning(other)
    }

    fn edited(&mut self, at: Time, edits: u32) {
        let details = self.details.get_or_insert_default();
        details.edited_at = Some(at);
        details.edits = edits;
    }

    fn revision(self, post: PostId) -> Revision {
        let details = self.details.unwrap_or_default();
        let written_at = details.edited_at.unwrap_or(post.0.time());
        Revision { body: self.body, warning: details.warning, written_at }
    }
}
