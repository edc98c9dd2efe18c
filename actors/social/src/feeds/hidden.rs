//! Hidden authors of a feed: those whom the user blocks or mutes, and those who block the user.
//!
//! **A hidden author counts as one who is not followed**: they are not among the [`FollowedAuthors`], have no gap, and
//! what they push is dropped. Whether the user follows them is kept here until they are shown again. That is like a new
//! follow: pages ask the author for what the feed has missed.

use base::accounts::api::UserId;
use entity::{Context, Handle, Never, Table, data};

use crate::feeds::api::{AuthorFollowed, AuthorHidden, AuthorShown, AuthorUnfollowed};
use crate::feeds::feed::{Feed, FollowedAuthors, is_followed};
use crate::feeds::gaps;

/// Authors who are hidden from this feed.
pub enum HiddenAuthors {}

impl Table for HiddenAuthors {
    const NAME: &'static str = "hidden_authors";
    const TAG: u8 = 8;
    type Key = UserId;
    type Row = HiddenAuthor;
}

/// What is kept of a hidden author.
#[data]
#[derive(Copy)]
pub struct HiddenAuthor {
    /// Whether the user follows them.
    pub is_followed: bool,
}

impl Handle<AuthorFollowed> for Feed {
    fn handle(&mut self, told: AuthorFollowed, cx: &mut Context<'_, Self>) -> Result<(), Never> {
        if is_hidden(told.author, cx) {
            let is_followed = !probe::mutant!(HiddenFollowLost);
            cx.put::<HiddenAuthors>(&told.author, &HiddenAuthor { is_followed });
        } else {
            add(told.author, cx);
        }
        Ok(())
    }
}

impl Handle<AuthorUnfollowed> for Feed {
    fn handle(&mut self, told: AuthorUnfollowed, cx: &mut Context<'_, Self>) -> Result<(), Never> {
        if is_hidden(told.author, cx) {
            cx.put::<HiddenAuthors>(&told.author, &HiddenAuthor { is_followed: false });
        }
        remove(told.author, cx);
        Ok(())
    }
}

impl Handle<AuthorHidden> for Feed {
    fn handle(&mut self, told: AuthorHidden, cx: &mut Context<'_, Self>) -> Result<(), Never> {
        if !is_hidden(told.author, cx) {
            let is_followed = is_followed(told.author, cx);
            cx.put::<HiddenAuthors>(&told.author, &HiddenAuthor { is_followed });
            remove(told.author, cx);
        }
        self.has_hidden = true;
        Ok(())
    }
}

impl Handle<AuthorShown> for Feed {
    fn handle(&mut self, told: AuthorShown, cx: &mut Context<'_, Self>) -> Result<(), Never> {
        let Some(hidden) = cx.get::<HiddenAuthors>(&told.author) else { return Ok(()) };
        cx.remove::<HiddenAuthors>(&told.author);
        self.has_hidden = !cx.scan_all::<HiddenAuthors>(1).is_empty();
        if hidden.is_followed {
            add(told.author, cx);
        }
        Ok(())
    }
}

/// Whether the user is not to see an author.
pub(super) fn is_hidden(author: UserId, view: &Context<'_, Feed>) -> bool {
    view.get::<HiddenAuthors>(&author).is_some()
}

/// Shows the posts of an author from now on.
fn add(author: UserId, cx: &mut Context<'_, Feed>) {
    if !is_followed(author, cx) {
        gaps::begin(author, cx);
        cx.put::<FollowedAuthors>(&author, &());
    }
}

/// Passes over the posts of an author from now on.
pub(super) fn remove(author: UserId, cx: &mut Context<'_, Feed>) {
    cx.remove::<FollowedAuthors>(&author);
    gaps::remove_gap(author, cx);
}
