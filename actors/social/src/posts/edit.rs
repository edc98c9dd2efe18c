//! Edits of posts, and the texts that posts had before.

use std::collections::BTreeSet;

use base::accounts::api::UserId;
use base::version::{field, is_outdated};
use entity::builtin::prelude::*;

use crate::feeds::api::{DeliverEdit, Withdraw};
use crate::notifications::api::{InboxId, Notice};
use crate::posts::author::{
    AddedReader, Archive, Author, CommentArchive, Followers, Newcomers, Pins, PostChange, Posted,
    Revisions, is_locked, is_reader, mention, notify_mentioned, public_feed, retag, revisions,
    stored,
};
use crate::posts::markup::{MENTIONS_MAX, mentions};
use crate::posts::types::{
    ChangePost, EDITS_MAX, Mention, Post, PostDetails, PostEdited, PostHistory, PostId,
    PostNarrowed, PostRef, PostRevision, PostView, PublishError, PublishPost, UnknownPostError,
    Visibility, WARNING_CHARS_MAX,
};

#[handlers(edit)]
impl Author {
    /// Replaces the text of a post. A repeat changes nothing.
    #[command(7, json)]
    fn edit_post(
        &mut self,
        cx: &mut Context,
        /// Which post.
        post: PostId,
        /// The new text, at most 4096 characters, one of them visible at least.
        body: String,
        /// What readers are told before they see the text, at most [`WARNING_CHARS_MAX`] characters.
        warning: Option<String>,
        /// Accounts that the text names, at most [`MENTIONS_MAX`].
        mentions: Vec<Mention>,
    ) -> Result<(), PublishError> {
        let (body, warning) = (Some(body), Some(warning));
        let change = ChangePost { post, body, mentions, warning, custom: None, if_match: None };
        self.change_post(change, cx).map(drop)
    }

    #[command(13)]
    fn change_post(
        &mut self,
        change: ChangePost,
        cx: &mut Context,
    ) -> Result<PostView, PublishError> {
        let post = change.post;
        let before = stored(post, cx).ok_or(PublishError::Unknown)?;
        let row = before.changed(change, cx)?;
        Ok(self.replace(post, &before, row, cx))
    }

    /// Changes a post as [`ChangePost`] does, and gives it a smaller audience. A repeat changes nothing.
    #[command(15)]
    #[data(json, release = 5)]
    fn narrow_post(
        &mut self,
        cx: &mut Context,
        /// What else changes.
        change: ChangePost,
        /// Who may read it from now on.
        visibility: Visibility,
        /// The author whom it answers, who stays a reader.
        answered: Option<Mention>,
    ) -> Result<PostView, PublishError> {
        let post = change.post;
        let before = stored(post, cx).ok_or(PublishError::Unknown)?;
        if visibility.at_most(before.visibility()) != visibility {
            return Err(PublishError::AudienceWidened);
        }

        let mut row = before.changed(change, cx)?;
        if visibility != row.visibility() {
            let details = row.details.get_or_insert_default();
            details.visibility = visibility;
            let is_new = |it: &Mention| details.mentions.iter().all(|known| known.user != it.user);
            if let Some(answered) = answered.filter(is_new) {
                details.mentions.truncate(MENTIONS_MAX - 1);
                details.mentions.push(answered);
            }
        }
        Ok(self.replace(post, &before, row, cx))
    }

    /// Asks for the texts that a post had before its edits.
    #[query(7, json)]
    fn history(
        &self,
        cx: &Context,
        /// Which post.
        post: PostId,
    ) -> Result<PostHistory, UnknownPostError> {
        let row = stored(post, cx).ok_or(UnknownPostError::Unknown)?;
        let revisions = revisions(post, cx).into_iter().skip(hidden_revisions(post, &row, cx));
        Ok(PostHistory { items: revisions.map(|it| it.1).collect() })
    }
}

impl Author {
    /// Stores a changed post, and updates the feeds, notices and tags that show it.
    fn replace(
        &mut self,
        post: PostId,
        before: &Post,
        row: Post,
        cx: &mut Context<'_, Self>,
    ) -> PostView {
        let (author, is_unchanged) = (cx.key().0, row == *before);
        // Text written while the account is locked stays restricted to followers after it is unlocked.
        let row = row.under_lock(is_locked(cx));
        if is_unchanged {
            return row.view(post);
        }

        if row.edits() > before.edits() {
            cx.put::<Revisions>(&(post, before.edits()), &before.clone().revision(post));
        }
        if row.is_in_feeds(author) {
            cx.put::<Archive>(&post, &row);
        } else {
            cx.put::<CommentArchive>(&post, &row);
        }
        if before.is_in_feeds(author) {
            self.update_feeds(post, before, &row, cx);
        }

        let known: BTreeSet<UserId> = before.mentioned().into_iter().collect();
        let mut users = row.mentioned();
        users.retain(|it| !known.contains(it));
        // Public posts do not note since when they mention whom.
        let newcomers = if before.is_public() { row.mentioned() } else { users.clone() };
        note_newcomers(post, &newcomers, &row, cx);
        notify_mentioned(PostRef { author, post }, users, &row, cx);
        reword_notices(post, before, &row, cx);
        retag(PostRef { author, post }, before.public_body(), row.public_body(), cx);
        let view = row.view(post);
        if view.visibility != before.visibility() {
            cx.publish(&PostNarrowed { author, post, visibility: view.visibility });
        }
        if view.visibility == Visibility::Public {
            let (body, custom) = (view.body.clone(), view.custom.clone());
            cx.publish(&PostEdited { author, post, body, custom });
        }
        view
    }

    /// Sends the change of a post to the feeds that have it. Channels show it as withdrawn to readers who have lost access.
    fn update_feeds(
        &mut self,
        post: PostId,
        before: &Post,
        row: &Post,
        cx: &mut Context<'_, Self>,
    ) {
        let author = cx.key().0;
        if before.is_public() {
            cx.append::<Posted>(&PostChange::Edited { author, post });
        }
        if !row.is_public() {
            cx.send_many(public_feed(before, cx), &Withdraw { author, post });
        }
        if row.is_in_feeds(author) {
            cx.send_many(public_feed(row, cx), &DeliverEdit { author, post });
            self.deliver_edit(post, cx);
        } else {
            self.post_count -= 1;
            cx.remove::<Archive>(&post);
            cx.remove::<Pins>(&post);
            self.withdraw_for_good(post, cx);
        }
    }
}

/// How many of the oldest texts of a post the caller may not read: those from before the edit that made them a reader.
fn hidden_revisions(post: PostId, row: &Post, cx: &Context<'_, Author>) -> usize {
    let Caller::Account(reader) = *cx.caller() else { return 0 };
    let reader = UserId(reader);
    let is_follower = cx.get::<Followers>(&reader).is_some();
    let visibility = row.visibility().at_most(Visibility::widest(is_locked(cx)));
    let needs_no_mention = reader == cx.key().0 || visibility.admits(reader, &[], is_follower);
    if needs_no_mention || probe::mutant!(RevisionsUnchecked) {
        return 0;
    }
    if row.is_public() {
        return row.edits() as usize;
    }
    let added = cx.get::<Newcomers>(&post).unwrap_or_default().readers;
    added.iter().find(|it| it.user == reader).map_or(0, |it| it.since_edit as usize)
}

/// Notes the readers that the latest edit has added to a post that is not public, and forgets those that it has removed.
fn note_newcomers(post: PostId, users: &[UserId], row: &Post, cx: &mut Context<'_, Author>) {
    if row.is_public() || users.is_empty() || row.edits() == 0 {
        return;
    }
    let (mentioned, mut added) = (row.mentioned(), cx.get::<Newcomers>(&post).unwrap_or_default());
    added.readers.retain(|it| mentioned.contains(&it.user) && !users.contains(&it.user));
    added.readers.extend(users.iter().map(|it| AddedReader { user: *it, since_edit: row.edits() }));
    cx.put::<Newcomers>(&post, &added);
}

/// Changes the notices of an edited post. An account that it no longer mentions loses its notice.
fn reword_notices(post: PostId, before: &Post, row: &Post, cx: &mut Context<'_, Author>) {
    let (author, mentioned) = (cx.key().0, row.mentioned());
    let (kept, removed): (Vec<UserId>, Vec<UserId>) =
        before.mentioned().into_iter().partition(|it| mentioned.contains(it));
    let reworded = |notice| Notice { excerpt: row.excerpt(), ..notice }.reworded();
    cx.send_many(removed.into_iter().map(InboxId), &mention(author, post).withdrawn());
    cx.send_many(kept.into_iter().map(InboxId), &reworded(mention(author, post)));

    let Some(answered) = row.reply_to() else { return };
    let (inbox, notice) =
        (InboxId(answered.author), Notice::of_comment(PostRef { author, post }, answered));
    if is_reader(answered.author, row, cx) {
        cx.send(&inbox, &reworded(notice));
    } else {
        cx.send(&inbox, &notice.withdrawn());
    }
}

impl Post {
    /// Its mentions with a new text. A handle that stays in the text keeps its account, even if the handle has changed
    /// owner.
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

    /// The post after a change of its texts or custom fields.
    fn changed(&self, change: ChangePost, cx: &Context<'_, Author>) -> Result<Self, PublishError> {
        let current = || {
            let shown = self.clone().under_lock(is_locked(cx)).view(change.post);
            vec![
                field("body", &shown.body),
                field("warning", &shown.warning),
                field("custom", &shown.custom),
                field("visibility", &shown.visibility),
            ]
        };
        if is_outdated(change.if_match.as_deref(), current) {
            return Err(PublishError::Outdated);
        }
        let mut details = self.details.as_deref().cloned().unwrap_or_default();
        let body = change.body.unwrap_or_else(|| self.body.clone());
        let warning = change.warning.unwrap_or_else(|| details.warning.clone());
        let attachments = details.attachments.clone();
        let text = PublishPost { warning, attachments, ..PublishPost::of(body) };
        text.check()?;
        details.custom = change.custom.unwrap_or(details.custom);

        if text.body != self.body || text.warning != details.warning {
            if details.edits == EDITS_MAX {
                return Err(PublishError::EditsFull);
            }
            details.mentions = self.mentions_after_edit(&text.body, change.mentions);
            details.warning = text.warning;
            details.edited_at = Some(cx.now());
            details.edits += 1;
        }
        let details = (details != PostDetails::default()).then(|| Box::new(details));
        Ok(Self { body: text.body, details })
    }

    fn revision(self, post: PostId) -> PostRevision {
        let details = self.details.unwrap_or_default();
        let created_at = details.edited_at.unwrap_or(post.0.time());
        PostRevision { body: self.body, warning: details.warning, created_at }
    }
}
