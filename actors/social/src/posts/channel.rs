//! Live channel of an author's posts.

use entity::builtin::prelude::*;

use crate::posts::access::{PostReader, differing_readers, look_up};
use crate::posts::author::{Author, PostChange, Posted};
use crate::posts::types::{AuthorId, PostId, PostRef, PostView};

/// The channel `posts:USER`. Feeds hold the posts of authors with very many followers only when they are
/// read; here they are live too.
#[derive(Debug)]
pub enum PostsChannel {}

/// What an author has done.
#[json]
pub enum PostEvent {
    /// Published a post.
    Post(PostView),
    /// Changed the text, the content warning or the custom fields of a post.
    Edited(PostView),
    /// Deleted a post, perhaps before it came.
    Withdrawn {
        /// Which post.
        post: PostId,
    },
}

impl Channel for PostsChannel {
    const NAME: &'static str = "posts";
    const KEY: &'static str = "user";
    const ABOUT: &'static str = "What one author publishes, edits and deletes.";
    const AUDIENCE: Audience = Audience::Authorized;
    const VIEW: View = View::PerReader;
    type Kind = Author;
    type Stream = Posted;
    type Shown = PostEvent;

    async fn show(items: &[PostChange], cx: &RequestContext) -> Result<Vec<PostEvent>, Problem> {
        let found = look_up(&published(items), cx).await?;
        let shown = items.iter().map(|it| match *it {
            PostChange::Published { post, .. } => match found.get(&post) {
                Some(view) => PostEvent::Post(view.clone()),
                None => PostEvent::Withdrawn { post },
            },
            PostChange::Edited { post, .. } => match found.get(&post) {
                Some(view) => PostEvent::Edited(view.clone()),
                None => PostEvent::Withdrawn { post },
            },
            PostChange::Deleted { post } => PostEvent::Withdrawn { post },
        });
        Ok(shown.collect())
    }

    async fn authorizes(author: &AuthorId, cx: &RequestContext) -> Result<bool, Problem> {
        Ok(probe::mutant!(SubscriberUnchecked)
            || PostReader::cached(cx).blocked([author.0].into(), cx).await?.is_empty())
    }

    async fn differing(
        items: &[PostChange],
        readers: &[Id],
        cx: &RequestContext,
    ) -> Result<Vec<Id>, Problem> {
        differing_readers(&published(items), readers, cx).await
    }
}

/// The posts whose texts the items show.
fn published(items: &[PostChange]) -> Vec<PostRef> {
    let posts = items.iter().filter_map(|it| match *it {
        PostChange::Published { author, post } | PostChange::Edited { author, post } => {
            Some(PostRef { author, post })
        }
        PostChange::Deleted { .. } => None,
    });
    posts.collect()
}
