//! Released layouts of posts, and the way from each to the one of today.

use base::accounts::api::UserId;
use entity::{Context, Release, Time, Upgrade, data};

use crate::posts::api::{Found, PostId, PostPublished, PostView, PostsPage, PublishError};
use crate::posts::author::Author;
use crate::posts::post::Post;

/// The first release in which posts have more than a text. The layout before it would lose the rest.
const DETAILS_SINCE: Release = Release(2);

/// Refuses what cannot be stored yet, because nodes of an earlier release may have to read it.
pub(super) fn check_release(cx: &Context<'_, Author>) -> Result<(), PublishError> {
    if cx.release() < DETAILS_SINCE { Err(PublishError::NotFinalized) } else { Ok(()) }
}

/// [`Post`] with nothing but a text.
#[data]
pub struct PostV1 {
    /// The text.
    pub body: String,
}

impl Upgrade<PostV1> for Post {
    fn up(PostV1 { body }: PostV1) -> Self {
        Self { body, details: None }
    }

    fn down(&self) -> PostV1 {
        PostV1 { body: self.body.clone() }
    }
}

/// [`PostView`] with nothing but a text.
#[data]
pub struct PostViewV1 {
    /// Its id.
    pub post: PostId,
    /// Its text, at most 4096 characters.
    pub body: String,
    /// When it was published.
    pub created_at: Time,
}

impl Upgrade<PostViewV1> for PostView {
    fn up(PostViewV1 { post, body, created_at }: PostViewV1) -> Self {
        Self { created_at, ..Self::new(post, body) }
    }

    fn down(&self) -> PostViewV1 {
        let Self { post, ref body, created_at, .. } = *self;
        PostViewV1 { post, body: body.clone(), created_at }
    }
}

/// [`Found`] with the posts of its time.
#[data]
pub struct FoundV1 {
    /// [`Found::posts`]
    pub posts: Vec<Option<PostViewV1>>,
}

impl Upgrade<FoundV1> for Found {
    fn up(FoundV1 { posts }: FoundV1) -> Self {
        Self { posts: posts.into_iter().map(|it| it.map(PostView::up)).collect() }
    }

    fn down(&self) -> FoundV1 {
        FoundV1 { posts: self.posts.iter().map(|it| it.as_ref().map(PostView::down)).collect() }
    }
}

/// [`PostsPage`] with the posts of its time.
#[data]
pub struct PostsPageV1 {
    /// [`PostsPage::posts`]
    pub posts: Vec<PostViewV1>,
    /// [`PostsPage::next`]
    pub next: Option<PostId>,
}

impl Upgrade<PostsPageV1> for PostsPage {
    fn up(PostsPageV1 { posts, next }: PostsPageV1) -> Self {
        Self { posts: posts.into_iter().map(PostView::up).collect(), next }
    }

    fn down(&self) -> PostsPageV1 {
        PostsPageV1 { posts: self.posts.iter().map(PostView::down).collect(), next: self.next }
    }
}

/// [`PostPublished`] with nothing but a text.
#[data]
pub struct PostPublishedV1 {
    /// Who published it.
    pub author: UserId,
    /// The post.
    pub post: PostId,
    /// Its text.
    pub body: String,
}

impl Upgrade<PostPublishedV1> for PostPublished {
    fn up(PostPublishedV1 { author, post, body }: PostPublishedV1) -> Self {
        let (visibility, warning, reply_to, mentions) = Default::default();
        Self { author, post, visibility, body, warning, reply_to, mentions }
    }

    fn down(&self) -> PostPublishedV1 {
        PostPublishedV1 { author: self.author, post: self.post, body: self.body.clone() }
    }
}
