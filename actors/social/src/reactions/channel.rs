//! Live channel of a post.

use std::collections::BTreeMap;

use entity::channel::{Audience, View};
use entity::{Channel, Id, Operating, Stop, data};

use crate::posts::api::{PostCard, PostId, PostRef, Reader, differing_readers};
use crate::reactions::api::{PostCounts, ReactedPosts};
use crate::reactions::post::{Changes, ThreadChange};
use crate::reactions::thread;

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
    /// A comment is deleted or removed, perhaps before it came, or only others may read it.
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
    const AUDIENCE: Audience = Audience::Authorized;
    const VIEW: View = View::PerReader;
    type Kind = ReactedPosts;
    type Stream = Changes;
    type Shown = ThreadEvent;

    fn show(items: &[ThreadChange], cx: &mut Operating<'_>) -> Result<Vec<ThreadEvent>, Stop> {
        let comments = thread::show(&commented(items), cx)?.into_iter().filter_map(|it| it?.card);
        let comments: BTreeMap<_, _> = comments.map(|it| (it.post, it)).collect();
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

    fn authorizes(post: &PostId, cx: &mut Operating<'_>) -> Result<bool, Stop> {
        if let Some(author) =
            thread::author(*post, cx)?.filter(|_| !probe::mutant!(SubscriberUnchecked))
        {
            thread::read_thread(PostRef { author, post: *post }, &mut Reader::cached(cx), cx)?;
        }
        Ok(true)
    }

    fn differing(
        items: &[ThreadChange],
        readers: &[Id],
        cx: &mut Operating<'_>,
    ) -> Result<Vec<Id>, Stop> {
        differing_readers(&commented(items), readers, cx)
    }
}

/// The comments that have come with some items.
fn commented(items: &[ThreadChange]) -> Vec<PostRef> {
    let comments = items.iter().filter_map(|it| match *it {
        ThreadChange::Commented(comment) => Some(comment),
        ThreadChange::Counted(_) | ThreadChange::CommentDeleted(_) | ThreadChange::Deleted => None,
    });
    comments.collect()
}
