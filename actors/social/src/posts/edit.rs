//! Edits of posts, and the texts that posts had before.

use std::collections::BTreeSet;

use base::accounts::api::UserId;
use entity::{Answer, Caller, Context, Handle, Table, Time, data};

use crate::posts::api::{
    AddToTag, EDITS_MAX, EditPost, History, MENTIONS_MAX, Mention, PostEdited, PostHistory, PostId,
    PostMentioned, PostRef, PublishError, PublishPost, RemoveFromTag, Revision, UnknownPostError,
};
use crate::posts::author::{Archive, Author, CommentArchive, Followers, PostChange, Posted};
use crate::posts::markup::{mentions, tags};
use crate::posts::notices::reword_notices;
use crate::posts::post::{Details, Post};
use crate::posts::released::check_release;
use crate::posts::take_down::stored;

/// What posts were before their edits, by post and number of the edit.
pub enum Revisions {}

impl Table for Revisions {
    const NAME: &'static str = "revisions";
    const TAG: u8 = 6;
    type Key = (PostId, u32);
    type Row = Revision;
}

/// The readers whom edits have added to posts that are not public.
pub enum Newcomers {}

impl Table for Newcomers {
    const NAME: &'static str = "newcomers";
    const TAG: u8 = 42;
    type Key = PostId;
    type Row = AddedReaders;
}

/// The readers whom edits have added to one post.
#[data]
#[derive(Default)]
pub struct AddedReaders {
    /// At most [`MENTIONS_MAX`].
    readers: Vec<AddedReader>,
}

#[data]
struct AddedReader {
    user: UserId,
    /// The number of the edit, counted from 1.
    since_edit: u32,
}

impl Handle<EditPost> for Author {
    fn handle(&mut self, edit: EditPost, cx: &mut Context<'_, Self>) -> Result<(), PublishError> {
        let (author, post) = (cx.key().0, edit.post);
        let before = stored(post, cx).ok_or(PublishError::Unknown)?;
        let (is_in_feeds, reply_to) = (before.is_in_feeds(author), before.reply_to());
        let EditPost { body, warning, mentions, .. } = edit;
        let mentions = before.mentions_after_edit(&body, mentions);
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
        note_newcomers(post, &users, &row, cx);
        notify_mentioned(PostRef { author, post }, users, &row, cx);
        reword_notices(post, &before, &row, cx);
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
        let row = stored(post, view).ok_or(UnknownPostError::Unknown)?;
        let revisions = revisions(post, view).into_iter().skip(hidden_revisions(post, &row, view));
        Ok(PostHistory { revisions: revisions.map(|it| it.1).collect() })
    }
}

/// How many of the oldest texts of a post the caller may not read: those from before the edit that made them a reader.
fn hidden_revisions(post: PostId, row: &Post, view: &Context<'_, Author>) -> usize {
    let Caller::Account(reader) = *view.caller() else { return 0 };
    let reader = UserId(reader);
    let is_follower = view.get::<Followers>(&reader).is_some();
    let needs_no_mention =
        reader == view.key().0 || row.visibility().admits(reader, &[], is_follower);
    if needs_no_mention || probe::mutant!(RevisionsUnchecked) {
        return 0;
    }
    let added = view.get::<Newcomers>(&post).unwrap_or_default().readers;
    added.iter().find(|it| it.user == reader).map_or(0, |it| it.since_edit as usize)
}

/// Notes the readers that the latest edit has added to a post that is not public, and forgets those that it has removed.
fn note_newcomers(post: PostId, users: &[UserId], row: &Post, cx: &mut Context<'_, Author>) {
    if row.is_public() || users.is_empty() {
        return;
    }
    let (mentioned, mut added) = (row.mentioned(), cx.get::<Newcomers>(&post).unwrap_or_default());
    added.readers.retain(|it| mentioned.contains(&it.user) && !users.contains(&it.user));
    added.readers.extend(users.iter().map(|it| AddedReader { user: *it, since_edit: row.edits() }));
    cx.put::<Newcomers>(&post, &added);
}

/// Removes what a deleted post was before its edits.
pub(super) fn forget_revisions(post: PostId, row: &Post, cx: &mut Context<'_, Author>) {
    if row.edits() == 0 {
        return;
    }
    for (revision, _) in revisions(post, cx) {
        cx.remove::<Revisions>(&revision);
    }
    if !row.is_public() {
        cx.remove::<Newcomers>(&post);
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
    mut users: Vec<UserId>,
    row: &Post,
    cx: &mut Context<'_, Author>,
) {
    let PostRef { author, post } = of;
    // The answered author hears of it as a comment.
    users.retain(|it| Some(*it) != row.answered_in_private());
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
    /// The author whom it answers, if it is not public.
    fn answered_in_private(&self) -> Option<UserId> {
        self.reply_to().filter(|_| !self.is_public()).map(|it| it.author)
    }

    /// Its mentions with a new text. A handle that stays in the text keeps its account, whoever has the handle today.
    fn mentions_after_edit(&self, body: &str, resolved: Vec<Mention>) -> Vec<Mention> {
        let named = mentions(body);
        let stays = |it: &&Mention| {
            named.contains(&it.handle) || Some(it.user) == self.answered_in_private()
        };
        let mut all: Vec<Mention> = self.mentions().iter().filter(stays).cloned().collect();
        for new in resolved {
            let is_known = all.iter().any(|it| it.user == new.user || it.handle == new.handle);
            if !is_known && all.len() < MENTIONS_MAX {
                all.push(new);
            }
        }
        all
    }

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
