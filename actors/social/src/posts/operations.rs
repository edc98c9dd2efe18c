//! Operations of `/v2/posts`, which return posts as cards, and the history of a post.

use base::accounts::api::{AccountProfile, Profile, ProfileError, UserId};
use base::custom::Custom;
use base::outcome::UNDELIVERED;
use base::page::PageLimit;
use base::write_check::{CHECK_PROBLEMS, WriteKind, check_write};
use entity::route::present;
use entity::{Never, Operating, Operation, ProblemClass, Query, Refusal, Stop, data};

use crate::blocks::api::BlockedError;
use crate::follows::api::{Counts as FollowerCounts, FollowerId};
use crate::posts::api::{
    Attachment, AuthorCounts, AuthorId, Authors, BODY_CHARS_MAX, ChangePost, Comments, Counts,
    FindAuthorError, History, Mention, NarrowPost, Pinned, PostCard, PostHistory, PostId, PostRef,
    PostView, Posts, PostsPage, PublishError, Reader, UnknownPostError, Visibility,
    WARNING_CHARS_MAX, mentioned, read_post,
};
use crate::posts::card::make_cards;
use crate::posts::index::locate;
use crate::posts::new_post::NewPost;
use crate::reactions::api::{Engagement, check_root, engagement_of};

/// Publishes a post or a comment, and returns it. A post comes into the feeds of its author and of all followers. An answer
/// to another user's post is a comment: it is shown below that post, and comes into no feed.
#[data]
#[serde(transparent)]
pub struct CreatePost(pub NewPost);

/// Reads a post or a comment by its id.
#[data]
pub struct GetPost {
    /// Which post.
    pub post: PostId,
    /// Its author, if that is known. The post is then read without the index, which a node that is down can delay.
    pub author: Option<UserId>,
}

/// Changes an own post, and returns it. What is not given stays as it is. Readers see earlier texts and content warnings.
#[data]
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

/// Lists the posts of a user, newest first.
#[data]
pub struct ListPosts {
    /// Whose posts.
    pub author: UserId,
    /// Which of them; `posts` when not given.
    #[serde(default)]
    pub filter: PostFilter,
    /// The `next` of the page before; begins with the newest when not given.
    pub cursor: Option<PostId>,
    /// Most posts wanted: 1 to 100, 20 when not given.
    #[serde(default)]
    pub limit: PageLimit,
}

/// Asks for the texts that a post had before its edits.
#[data]
pub struct UserPostHistory {
    /// Whose post it is.
    pub user: UserId,
    /// Which post.
    pub post: PostId,
}

/// A part of what a user has published.
#[data]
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
#[data]
pub struct PostCardsPage {
    /// Newest first, at most as many as wanted. There may be fewer although more follow.
    pub items: Vec<PostCard>,
    /// Where to go on (`cursor`), when there are more.
    pub next: Option<PostId>,
}

impl Operation for CreatePost {
    type Reply = PostCard;

    fn problems() -> Vec<ProblemClass> {
        NewPost::problems()
    }

    fn run(&self, cx: &mut Operating<'_>) -> Result<PostCard, Stop> {
        let profile = profile(UserId(cx.account()?), cx)?;
        let view = self.0.publish(cx)?;
        Ok(PostCard::new(view, profile, Engagement::default()))
    }
}

impl Operation for GetPost {
    type Reply = PostCard;

    fn problems() -> Vec<ProblemClass> {
        [FindAuthorError::PROBLEMS, BlockedError::PROBLEMS, &[UNDELIVERED]].concat()
    }

    fn run(&self, cx: &mut Operating<'_>) -> Result<PostCard, Stop> {
        let Self { post, author } = *self;
        let of = author.map_or_else(|| locate(post, cx), |author| Ok(PostRef { author, post }))?;
        Ok(PostCard::new(read_post(of, cx)?, profile(of.author, cx)?, engagement_of(of.post, cx)?))
    }
}

impl Operation for UpdatePost {
    type Reply = PostCard;

    fn problems() -> Vec<ProblemClass> {
        [PublishError::PROBLEMS, BlockedError::PROBLEMS, CHECK_PROBLEMS].concat()
    }

    fn run(&self, cx: &mut Operating<'_>) -> Result<PostCard, Stop> {
        let Self { post, body, warning, custom, visibility, if_match } = self.clone();
        let author = UserId(cx.account()?);
        let own = check_editable(PostRef { author, post }, cx)?;
        check_write(WriteKind::PostEdit, self, cx)?;
        let (profile, engagement) = (profile(author, cx)?, engagement_of(post, cx)?);
        let mentions = mentioned(body.as_deref().unwrap_or_default(), cx)?;
        let change = ChangePost { post, body, mentions, warning, custom, if_match };
        let view = if let Some(visibility) = visibility {
            let answered = own.reply_to.filter(|it| it.author != author);
            let answered = cx.ask_many(answered.map(|it| (it.author, Profile {})))?.pop();
            let answered = answered.and_then(Result::ok);
            let answered = answered.map(|it| Mention { user: it.user, handle: it.handle });
            let narrow = NarrowPost { change, visibility, answered };
            cx.call(&AuthorId(author), &narrow)??
        } else {
            cx.call(&AuthorId(author), &change)??
        };
        Ok(PostCard::new(view, profile, engagement))
    }
}

impl Operation for ListPosts {
    type Reply = PostCardsPage;

    fn problems() -> Vec<ProblemClass> {
        [ProfileError::PROBLEMS, BlockedError::PROBLEMS].concat()
    }

    fn run(&self, cx: &mut Operating<'_>) -> Result<PostCardsPage, Stop> {
        let Self { author, filter, cursor, limit } = *self;
        let wanted = PostPageRequest { author, before: cursor, limit };
        if filter != PostFilter::Pinned {
            cx.ask(&author, &Profile {})??;
        }
        let PostsPage { mut posts, mut next } = match filter {
            PostFilter::Posts => wanted.read(|before, limit| Posts { before, limit }, cx)?,
            PostFilter::Comments => wanted.read(|before, limit| Comments { before, limit }, cx)?,
            PostFilter::Pinned => pinned(author, cx)?,
            PostFilter::Media => wanted.read_media(cx)?,
        };
        // Pins come all at once, and media in whole pages.
        posts.retain(|it| cursor.is_none_or(|before| it.post < before));
        if posts.len() > limit.items() {
            posts.truncate(limit.items());
            next = posts.last().map(|it| it.post);
        }
        let order: Vec<_> = posts.iter().map(|it| PostRef { author, post: it.post }).collect();
        let found = posts.into_iter().map(|it| (it.post, it)).collect();
        Ok(PostCardsPage { items: make_cards(&order, found, cx)?, next })
    }
}

impl Operation for UserPostHistory {
    type Reply = PostHistory;

    fn problems() -> Vec<ProblemClass> {
        [UnknownPostError::PROBLEMS, BlockedError::PROBLEMS].concat()
    }

    fn run(&self, cx: &mut Operating<'_>) -> Result<PostHistory, Stop> {
        let Self { user: author, post } = *self;
        read_post(PostRef { author, post }, cx)?;
        Ok(cx.ask(&AuthorId(author), &History { post })??)
    }
}

fn pinned(author: UserId, cx: &mut Operating<'_>) -> Result<PostsPage, Stop> {
    let mut reader = Reader::of(cx);
    reader.check_blocked(author, cx)?;
    let PostsPage { posts, next } = cx.ask(&AuthorId(author), &Pinned {})??;
    Ok(PostsPage { posts: reader.readable(author, posts, cx)?, next })
}

/// Refuses to edit what could not be published now: a block or a removal may have come since. Returns the post.
fn check_editable(own: PostRef, cx: &mut Operating<'_>) -> Result<PostView, Stop> {
    let own = read_post(own, cx)?;
    for of in own.reply_to.into_iter().chain(own.quote) {
        let mut reader = Reader::of(cx);
        if reader.is_gone(of, cx)? {
            reader.check_blocked(of.author, cx)?;
        } else {
            reader.read(of, cx)?;
        }
    }
    if let Some(answered) = own.reply_to {
        check_root(answered, cx)?;
    }
    Ok(own)
}

/// The posts of a deleted account are gone, even before its author entity knows.
fn profile(author: UserId, cx: &mut Operating<'_>) -> Result<AccountProfile, Stop> {
    Ok(cx.ask(&author, &Profile {})?.or(Err(UnknownPostError::Unknown))?)
}

// Pages of an author's posts, as far as the caller may read them.

/// Most pages read to fill one for a reader who may not see all. Behind them the answer has fewer posts than wanted.
pub(super) const PAGES_READ_MAX: usize = 10;

/// Request for a page of an author's posts.
pub(super) struct PostPageRequest {
    pub(super) author: UserId,
    pub(super) before: Option<PostId>,
    pub(super) limit: PageLimit,
}

impl PostPageRequest {
    /// Reads the page. What the caller may not read is left out, and made up for by older posts.
    pub(super) fn read<Q>(
        self,
        question: fn(Option<PostId>, PageLimit) -> Q,
        cx: &mut Operating<'_>,
    ) -> Result<PostsPage, Stop>
    where
        Q: Query<Kind = Authors, Reply = PostsPage, Error = Never>,
    {
        let Self { author, before, limit } = self;
        let mut reader = Reader::of(cx);
        reader.check_blocked(author, cx)?;
        let mut page = PostsPage { posts: Vec::new(), next: before };
        for _ in 0..PAGES_READ_MAX {
            let Some(left) = limit.left(page.posts.len()) else { break };
            let read = cx.ask(&AuthorId(author), &question(page.next, left))??;
            let count = read.posts.len();
            let readable = reader.readable(author, read.posts, cx)?;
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
    fn read_media(self, cx: &mut Operating<'_>) -> Result<PostsPage, Stop> {
        let Self { author, before, limit } = self;
        let mut reader = Reader::of(cx);
        reader.check_blocked(author, cx)?;
        let mut page = PostsPage { posts: Vec::new(), next: before };
        for _ in 0..PAGES_READ_MAX {
            let question = Posts { before: page.next, limit: PageLimit::MAX };
            let PostsPage { mut posts, next } = cx.ask(&AuthorId(author), &question)??;
            posts.retain(|it| it.attachments.iter().any(|it| matches!(it, Attachment::Files(_))));
            page.posts.extend(reader.readable(author, posts, cx)?);
            page.next = next;
            if page.posts.len() >= limit.items() || next.is_none() {
                break;
            }
        }
        Ok(page)
    }
}

// Counts of a user: posts, followers, and followed users.

/// Asks how many followers and posts a user has, and how many users they follow. A follower counts once posts come to
/// them. Suspended accounts do not count.
#[data]
pub struct UserCounts {
    /// Whose.
    pub user: UserId,
}

/// The counts of a user.
#[data]
#[derive(Copy)]
pub struct CountsOfUser {
    /// Users who follow the user.
    pub followers: u32,
    /// Users whom the user follows.
    pub following: u32,
    /// Posts that are not deleted, without comments on posts of others.
    pub posts: u32,
}

impl Operation for UserCounts {
    type Reply = CountsOfUser;

    fn problems() -> Vec<ProblemClass> {
        [ProfileError::PROBLEMS, BlockedError::PROBLEMS].concat()
    }

    fn run(&self, cx: &mut Operating<'_>) -> Result<CountsOfUser, Stop> {
        cx.ask(&self.user, &Profile {})??;
        Reader::of(cx).check_blocked(self.user, cx)?;
        let AuthorCounts { followers, posts } = cx.ask(&AuthorId(self.user), &Counts {})??;
        let following = cx.ask(&FollowerId(self.user), &FollowerCounts {})??.following;
        Ok(CountsOfUser { followers, following, posts })
    }
}
