//! Edits of posts, and the texts that posts had before.

use std::collections::BTreeSet;

use base::accounts::api::UserId;
use base::custom::Custom;
use base::version::{field, is_outdated};
use entity::builtin::prelude::*;
use entity::route::present;

use crate::feeds::api::{DeliverEdit, Withdraw};
use crate::posts::attachment::Visibility;
use crate::posts::author::{
    Archive, Author, CommentArchive, Details, Followers, Post, PostChange, Posted, public_feed,
};
use crate::posts::markup::marks::{MENTIONS_MAX, mentions, tags};
use crate::posts::notices::reword_notices;
use crate::posts::old_layouts::ChangePostV1;
use crate::posts::pins::Pins;
use crate::posts::tag::{AddToTag, RemoveFromTag};
use crate::posts::types::{
    EDITS_MAX, Mention, PostEdited, PostHistory, PostId, PostMentioned, PostNarrowed, PostRef,
    PostView, PublishError, PublishPost, Revision, UnknownPostError, WARNING_CHARS_MAX,
};
use crate::posts::visibility::{is_locked, stored};

tables! {
    /// What posts were before their edits, by post and number of the edit.
    6: pub Revisions "revisions": (PostId, u32) => Revision;
    /// The readers whom edits have added to posts that are not public.
    42: pub Newcomers "newcomers": PostId => AddedReaders;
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

/// Changes what it names of a post. A change of custom fields alone leaves no revision. A repeat changes nothing.
#[data(json, version = 2, release = 5, previous = ChangePostV1)]
pub struct ChangePost {
    /// Which post.
    pub post: PostId,
    /// The new text.
    pub body: Option<String>,
    /// Accounts that the new text names.
    pub mentions: Vec<Mention>,
    /// The new content warning; `null` removes it.
    #[serde(default, deserialize_with = "present", skip_serializing_if = "Option::is_none")]
    pub warning: Option<Option<String>>,
    /// Replaces all of the application's own fields; `null` removes them.
    #[serde(default, deserialize_with = "present", skip_serializing_if = "Option::is_none")]
    pub custom: Option<Option<Custom>>,
    /// The `ETag` that it has to have.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub if_match: Option<String>,
}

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
        self.handle(ChangePost { post, body, mentions, warning, custom: None, if_match: None }, cx)
            .map(drop)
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
    /// Stores a changed post, and tells all that show it.
    fn replace(
        &mut self,
        post: PostId,
        before: &Post,
        row: Post,
        cx: &mut Context<'_, Self>,
    ) -> PostView {
        let (author, is_unchanged) = (cx.key().0, row == *before);
        // What a locked account writes stays with its followers when it is unlocked.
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

    /// Tells feeds of the change of a post that they have. Channels show it as withdrawn to those who have lost it.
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
fn hidden_revisions(post: PostId, row: &Post, view: &Context<'_, Author>) -> usize {
    let Caller::Account(reader) = *view.caller() else { return 0 };
    let reader = UserId(reader);
    let is_follower = view.get::<Followers>(&reader).is_some();
    let visibility = row.visibility().at_most(Visibility::widest(is_locked(view)));
    let needs_no_mention = reader == view.key().0 || visibility.admits(reader, &[], is_follower);
    if needs_no_mention || probe::mutant!(RevisionsUnchecked) {
        return 0;
    }
    if row.is_public() {
        return row.edits() as usize;
    }
    let added = view.get::<Newcomers>(&post).unwrap_or_default().readers;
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
        let details = (details != Details::default()).then(|| Box::new(details));
        Ok(Self { body: text.body, details })
    }

    fn revision(self, post: PostId) -> Revision {
        let details = self.details.unwrap_or_default();
        let created_at = details.edited_at.unwrap_or(post.0.time());
        Revision { body: self.body, warning: details.warning, created_at }
    }
}
