//! Operations of posts: publish, read, edit and list them as cards, their history, and the counts of a user.

use base::accounts::api::{AccountProfile, Profile, ProfileError, UserId};
use base::custom::Custom;
use base::outcome::{UNDELIVERED, await_delivery};
use base::page::PageLimit;
use base::write_check::{CHECK_PROBLEMS, WriteKind, check_write};
use entity::Query;
use entity::builtin::prelude::*;
use entity::route::present;

use crate::blocks::api::{BlockedError, hidden};
use crate::follows::api::{Counts as FollowerCounts, FollowerId};
use crate::posts::access::{PostReader, read_post};
use crate::posts::author::{Author, Comments, Counts, Pinned, Posts};
use crate::posts::card::{PostCard, cards, make_cards};
use crate::posts::edit::{History, NarrowPost};
use crate::posts::index::{BucketId, FindAuthor};
use crate::posts::markup::TagName;
use crate::posts::new_post::{NewPost, mentioned};
use crate::posts::tag::TaggedPosts;
use crate::posts::types::{
    Attachment, AuthorCounts, AuthorId, BODY_CHARS_MAX, ChangePost, FindAuthorError, Mention,
    PostHistory, PostId, PostRef, PostView, PostsPage, PublishError, UnknownPostError, Visibility,
    WARNING_CHARS_MAX,
};
use crate::reactions::api::{Engagement, check_root, engagement_of};

/// Most pages read to fill one for a reader who may not see all. Behind them the answer has fewer posts than wanted.
const PAGES_READ_MAX: usize = 10;

/// Publishes a post or a comment, and returns it. A post comes into the feeds of its author and of all followers. An answer
/// to another user's post is a comment: it is shown below that post, and comes into no feed.
#[json]
#[serde(transparent)]
pub struct CreatePost(pub NewPost);

/// Changes an own post, and returns it. What is not given stays as it is. Readers see earlier texts and content warnings.
#[json]
pub struct UpdatePost {
    /// Which post.
    pub post: PostId,
    /// The new text, at most 4096 characters.
    #[serde(default, deserialize_with = "present", skip_serializing_if = "Option::is_none")]
    #[schemars(with = "String", length(max = BODY_CHARS_MAX))]
    pub body: Option<String>,
    /// The new content warning, 1 to 200 characters; `null` removes it.
    #[serde(default, deserialize_with = "present", skip_serializing_if = "Option::is_none")]
    #[schemars(length(min = 1, max = WARNING_CHARS_MAX))]
    pub warning: Option<Option<String>>,
    /// Replaces all of the application's own fields; `null` removes them.
    #[serde(default, deserialize_with = "present", skip_serializing_if = "Option::is_none")]
    pub custom: Option<Option<Custom>>,
    /// Who may read it from now on: the same readers, or fewer. What a locked account changes is for its followers at most.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub visibility: Option<Visibility>,
    /// The `ETag` that it has to have.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub if_match: Option<String>,
}

/// A part of what a user has published.
#[json]
#[derive(Copy, Default)]
pub enum PostFilter {
    /// Posts that come into feeds.
    #[default]
    Posts,
    /// Comments on posts of others, and posts for mentioned accounts.
    Comments,
    /// Pinned posts.
    Pinned,
    /// Posts that come into feeds and have pictures or videos.
    Media,
}

/// Some posts of a user.
#[json]
pub struct PostCardsPage {
    /// Newest first, at most as many as wanted. There may be fewer although more follow.
    pub items: Vec<PostCard>,
    /// Where to go on (`cursor`), when there are more.
    pub next: Option<PostId>,
}

#[operation(errors(NewPost::problems()))]
async fn create_post(request: &CreatePost, cx: &RequestContext) -> Result<PostCard, Problem> {
    let profile = profile(UserId(cx.account()?), cx).await?;
    let view = request.0.publish(cx).await?;
    Ok(PostCard::new(view, profile, Engagement::default()))
}

/// Reads a post or a comment by its id.
#[operation(errors(FindAuthorError, BlockedError, UNDELIVERED))]
async fn get_post(
    cx: &RequestContext,
    /// Which post.
    post: PostId,
    /// Its author, if that is known. The post is then read without the index, which a node that is down can delay.
    author: Option<UserId>,
) -> Result<PostCard, Problem> {
    let of = match author {
        Some(author) => PostRef { author, post },
        None => locate(post, cx).await?,
    };
    Ok(PostCard::new(
        read_post(of, cx).await?,
        profile(of.author, cx).await?,
        engagement_of(of.post, cx).await?,
    ))
}

#[operation(errors(PublishError, BlockedError, CHECK_PROBLEMS))]
async fn update_post(request: &UpdatePost, cx: &RequestContext) -> Result<PostCard, Problem> {
    let UpdatePost { post, body, warning, custom, visibility, if_match } = request.clone();
    let author = UserId(cx.account()?);
    let own = check_editable(PostRef { author, post }, cx).await?;
    check_write(WriteKind::PostEdit, request, cx).await?;
    let (profile, engagement) = (profile(author, cx).await?, engagement_of(post, cx).await?);
    let mentions = mentioned(body.as_deref().unwrap_or_default(), cx).await?;
    let change = ChangePost { post, body, mentions, warning, custom, if_match };
    let view = if let Some(visibility) = visibility {
        let answered = own.reply_to.filter(|it| it.author != author);
        let answered = cx.ask_many(answered.map(|it| (it.author, Profile {}))).await?.pop();
        let answered = answered.and_then(Result::ok);
        let answered = answered.map(|it| Mention { user: it.user, handle: it.handle });
        let narrow = NarrowPost { change, visibility, answered };
        cx.call(&AuthorId(author), &narrow).await?
    } else {
        cx.call(&AuthorId(author), &change).await?
    };
    Ok(PostCard::new(view, profile, engagement))
}

/// Lists the posts of a user, newest first.
#[operation(errors(ProfileError, BlockedError))]
async fn list_posts(
    cx: &RequestContext,
    /// Whose posts.
    author: UserId,
    /// Which of them; `posts` when not given.
    #[serde(default)]
    filter: PostFilter,
    /// The `next` of the page before; begins with the newest when not given.
    cursor: Option<PostId>,
    /// Most posts wanted: 1 to 100, 20 when not given.
    #[serde(default)]
    limit: PageLimit,
) -> Result<PostCardsPage, Problem> {
    let wanted = PostPageRequest { author, before: cursor, limit };
    if filter != PostFilter::Pinned {
        cx.ask(&author, &Profile {}).await?;
    }
    let PostsPage { mut posts, mut next } = match filter {
        PostFilter::Posts => wanted.read(|before, limit| Posts { before, limit }, cx).await?,
        PostFilter::Comments => wanted.read(|before, limit| Comments { before, limit }, cx).await?,
        PostFilter::Pinned => pinned(author, cx).await?,
        PostFilter::Media => wanted.read_media(cx).await?,
    };
    // Pins come all at once, and media in whole pages.
    posts.retain(|it| cursor.is_none_or(|before| it.post < before));
    if posts.len() > limit.items() {
        posts.truncate(limit.items());
        next = posts.last().map(|it| it.post);
    }
    let order: Vec<_> = posts.iter().map(|it| PostRef { author, post: it.post }).collect();
    let found = posts.into_iter().map(|it| (it.post, it)).collect();
    Ok(PostCardsPage { items: make_cards(&order, found, cx).await?, next })
}

/// Asks for the texts that a post had before its edits.
#[operation(errors(UnknownPostError, BlockedError))]
async fn user_post_history(
    cx: &RequestContext,
    /// Whose post it is.
    user: UserId,
    /// Which post.
    post: PostId,
) -> Result<PostHistory, Problem> {
    read_post(PostRef { author: user, post }, cx).await?;
    cx.ask(&AuthorId(user), &History { post }).await
}

/// Finds the author of a post. It is unknown only if no entry is in flight. Callers find their own posts however far
/// the index lags.
async fn locate(post: PostId, cx: &RequestContext) -> Result<PostRef, Problem> {
    let (bucket, find) = (BucketId::of(post), FindAuthor { post });
    if let Ok(found) = cx.try_ask(&bucket, &find).await? {
        return Ok(found);
    }
    let reader = PostReader::of(cx);
    if let Some(author) = reader.user()
        && !reader.is_gone(PostRef { author, post }, cx).await?
    {
        return Ok(PostRef { author, post });
    }
    await_delivery(post.0, &bucket, cx).await?;
    cx.ask(&bucket, &find).await
}

async fn pinned(author: UserId, cx: &RequestContext) -> Result<PostsPage, Problem> {
    let mut reader = PostReader::of(cx);
    reader.check_blocked(author, cx).await?;
    let PostsPage { posts, next } = cx.ask(&AuthorId(author), &Pinned {}).await?;
    Ok(PostsPage { posts: reader.readable(author, posts, cx).await?, next })
}

/// Refuses to edit what could not be published now: a block or a removal may have come since. Returns the post.
async fn check_editable(own: PostRef, cx: &RequestContext) -> Result<PostView, Problem> {
    let own = read_post(own, cx).await?;
    for of in own.reply_to.into_iter().chain(own.quote) {
        let mut reader = PostReader::of(cx);
        if reader.is_gone(of, cx).await? {
            reader.check_blocked(of.author, cx).await?;
        } else {
            reader.read(of, cx).await?;
        }
    }
    if let Some(answered) = own.reply_to {
        check_root(answered, cx).await?;
    }
    Ok(own)
}

/// The posts of a deleted account are gone, even before its author entity knows.
async fn profile(author: UserId, cx: &RequestContext) -> Result<AccountProfile, Problem> {
    Ok(cx.try_ask(&author, &Profile {}).await?.or(Err(UnknownPostError::Unknown))?)
}

/// Request for a page of an author's posts.
struct PostPageRequest {
    author: UserId,
    before: Option<PostId>,
    limit: PageLimit,
}

impl PostPageRequest {
    /// Reads the page. Posts that the caller may not read are skipped, and older ones fill the page.
    async fn read<Q>(
        self,
        question: fn(Option<PostId>, PageLimit) -> Q,
        cx: &RequestContext,
    ) -> Result<PostsPage, Problem>
    where
        Q: Query<Kind = Author, Reply = PostsPage, Error = Never>,
    {
        let Self { author, before, limit } = self;
        let mut reader = PostReader::of(cx);
        reader.check_blocked(author, cx).await?;
        let mut page = PostsPage { posts: Vec::new(), next: before };
        for _ in 0..PAGES_READ_MAX {
            let Some(left) = limit.left(page.posts.len()) else { break };
            let read = cx.ask(&AuthorId(author), &question(page.next, left)).await?;
            let count = read.posts.len();
            let readable = reader.readable(author, read.posts, cx).await?;
            let is_complete = readable.len() == count;
            page.posts.extend(readable);
            page.next = read.next;
            if is_complete || page.next.is_none() {
                break;
            }
        }
        Ok(page)
    }

    /// Reads the posts with pictures or videos. They may be rare, so it scans full pages, and may return more than wanted.
    async fn read_media(self, cx: &RequestContext) -> Result<PostsPage, Problem> {
        let Self { author, before, limit } = self;
        let mut reader = PostReader::of(cx);
        reader.check_blocked(author, cx).await?;
        let mut page = PostsPage { posts: Vec::new(), next: before };
        for _ in 0..PAGES_READ_MAX {
            let question = Posts { before: page.next, limit: PageLimit::MAX };
            let PostsPage { mut posts, next } = cx.ask(&AuthorId(author), &question).await?;
            posts.retain(|it| it.attachments.iter().any(|it| matches!(it, Attachment::Files(_))));
            page.posts.extend(reader.readable(author, posts, cx).await?);
            page.next = next;
            if page.posts.len() >= limit.items() || next.is_none() {
                break;
            }
        }
        Ok(page)
    }
}

/// The counts of a user.
#[json]
#[derive(Copy)]
pub struct CountsOfUser {
    /// Users who follow the user.
    pub followers: u32,
    /// Users whom the user follows.
    pub following: u32,
    /// Posts that are not deleted, without comments on posts of others.
    pub posts: u32,
}

/// Asks how many followers and posts a user has, and how many users they follow. A follower counts once posts come to
/// them. Suspended accounts do not count.
#[operation(errors(ProfileError, BlockedError))]
async fn user_counts(
    cx: &RequestContext,
    /// Whose.
    user: UserId,
) -> Result<CountsOfUser, Problem> {
    cx.ask(&user, &Profile {}).await?;
    PostReader::of(cx).check_blocked(user, cx).await?;
    let AuthorCounts { followers, posts } = cx.ask(&AuthorId(user), &Counts {}).await?;
    let following = cx.ask(&FollowerId(user), &FollowerCounts {}).await?.following;
    Ok(CountsOfUser { followers, following, posts })
}

/// Some of the posts with a hashtag.
#[json]
pub struct TagPostsPage {
    /// Newest first, at most as many as wanted. There may be fewer although more follow.
    pub items: Vec<PostCard>,
    /// Where to go on (`cursor`), when there are more.
    pub next: Option<PostId>,
}

/// Asks for the posts with a hashtag, newest first. Those of blocked and muted users are left out.
#[operation]
async fn tag_posts(
    cx: &RequestContext,
    /// The tag, without `#`.
    tag: TagName,
    /// The `next` of the page before; begins with the newest when not given.
    cursor: Option<PostId>,
    /// Most posts wanted: 1 to 100, 20 when not given.
    #[serde(default)]
    limit: PageLimit,
) -> Result<TagPostsPage, Problem> {
    let (mut posts, mut next) = (Vec::new(), cursor);
    // A round replaces the posts of hidden users in the one before.
    for _ in 0..PAGES_READ_MAX {
        let Some(left) = limit.left(posts.len()) else { break };
        let page = cx.ask(&tag, &TaggedPosts { before: next, limit: left }).await?;
        let hidden = hidden(&page.posts.iter().map(|it| it.author).collect(), cx).await?;
        posts.extend(page.posts.into_iter().filter(|it| !hidden.contains(&it.author)));
        next = page.next;
        if next.is_none() {
            break;
        }
    }
    Ok(TagPostsPage { items: cards(&posts, cx).await?, next })
}
