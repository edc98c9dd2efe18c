//! Live channel of a post.

use std::collections::BTreeMap;

use entity::channel::{Audience, View};
use entity::{Channel, Operating, Stop, data};

use crate::posts::api::{PostCard, PostId, PostRef, cards};
use crate::reactions::api::{PostCounts, ReactedPosts};
use crate::reactions::post::{Changes, ThreadChange};

/// The channel `post:POST`.
#[derive(Debug)]
pub enum PostChannel {}

/// What has happened to a post, as clients see it.
#[data]
pub enum ThreadEvent {
    /// Users have reacted or commented, or taken it back.
    Counted(PostCounts),
    /// A comment has come.
    Commented(Box<PostCard>),
    /// A comment is deleted, perhaps before it came.
    CommentDeleted {
        /// Which comment.
        post: PostId,
    },
    /// The post is deleted.
    Deleted,
}

impl Channel for PostChannel {
    const NAME: &'static str = "post";
    const KEY: &'static str = "post";
    const ABOUT: &'static str = "A post that is being looked at: its comments as they come, its counts at most once \
                                 a second, and its deletion.";
    const AUDIENCE: Audience = Audience::Accounts;
    const VIEW: View = View::Shared;
    type Kind = ReactedPosts;
    type Stream = Changes;
    type Shown = ThreadEvent;

    fn show(items: &[ThreadChange], cx: &mut Operating<'_>) -> Result<Vec<ThreadEvent>, Stop> {
        let commented = items.iter().filter_map(|it| match *it {
            ThreadChange::Commented(comment) => Some(comment),
            ThreadChange::Counted(_) | ThreadChange::CommentDeleted(_) | ThreadChange::Deleted => {
                None
            }
        });
        let comments = cards(&commented.collect::<Vec<_>>(), cx)?;
        let comments: BTreeMap<_, _> = comments.into_iter().map(|it| (it.post, it)).collect();
        let shown = items.iter().map(|it| match *it {
            ThreadChange::Counted(counts) => ThreadEvent::Counted(counts),
            ThreadChange::Commented(PostRef { post, .. }) => match comments.get(&post) {
                Some(comment) => ThreadEvent::Commented(Box::new(comment.clone())),
                None => ThreadEvent::CommentDeleted { post },
            },
            ThreadChange::CommentDeleted(PostRef { post, .. }) => {
                ThreadEvent::CommentDeleted { post }
            }
            ThreadChange::Deleted => ThreadEvent::Deleted,
        });
        Ok(shown.collect())
    }
}
