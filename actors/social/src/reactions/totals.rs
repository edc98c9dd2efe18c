//! Numbers of reactions by kind.

use entity::data;

use crate::reactions::api::{PostCounts, Reaction};

/// How many reactions of each kind a post or a user has.
#[data]
#[derive(Copy, Default)]
pub struct Totals {
    likes: u32,
    shares: u32,
    bookmarks: u32,
}

impl Totals {
    /// How many reactions of a kind there are.
    pub(crate) fn get(self, reaction: Reaction) -> u32 {
        match reaction {
            Reaction::Like => self.likes,
            Reaction::Share => self.shares,
            Reaction::Bookmark => self.bookmarks,
        }
    }

    /// The count of a reaction, to be changed together with the rows that are counted.
    pub(crate) fn of(&mut self, reaction: Reaction) -> &mut u32 {
        match reaction {
            Reaction::Like => &mut self.likes,
            Reaction::Share => &mut self.shares,
            Reaction::Bookmark => &mut self.bookmarks,
        }
    }

    /// The public counts, with the number of comments.
    pub(crate) fn with_comments(self, comments: u32) -> PostCounts {
        PostCounts { likes: self.likes, shares: self.shares, comments }
    }
}
