//! Released layouts of posts, and the way from each to the one of today.

use base::accounts::api::UserId;
use base::custom::{CUSTOM_SINCE, Custom};
use base::released::Patched;
use entity::{Context, Release, Time};

use crate::posts::api::{
    Attachment, ChangePost, Found, InspectedPost, Mention, PostEdited, PostId, PostPublished,
    PostRef, PostView, PostsPage, PublishError, Visibility,
};
use crate::posts::author::Author;
use crate::posts::post::{Details, Post};

/// The first release in which posts have more than a text. The layout before it would lose the rest.
const DETAILS_SINCE: Release = Release(2);

/// Refuses what cannot be stored yet, because nodes of an earlier release may have to read it.
pub(super) fn check_release(
    custom: Option<&Custom>,
    cx: &Context<'_, Author>,
) -> Result<(), PublishError> {
    let since = if custom.is_some() { CUSTOM_SINCE } else { DETAILS_SINCE };
    if cx.release() < since { Err(PublishError::NotFinalized) } else { Ok(()) }
}

base::layouts! {
    pub struct ChangePostV1 for ChangePost {
        post: PostId, body: Option<String>, mentions: Vec<Mention>, warning: Patched<String>, custom: Patched<Custom>;
        if_match = None
    }
    struct DetailsV1 for Details {
        reply_to: Option<PostRef>, edited_at: Option<Time>, warning: Option<String>, mentions: Vec<Mention>, edits: u32,
        visibility: Visibility, quote: Option<PostRef>, attachments: Vec<Attachment>;
        custom = None
    }
    pub struct FoundV1 for FoundV2 { posts: Vec<Option<PostViewV1>> => options }
    pub struct FoundV2(version = 2, release = 2, previous = FoundV1) for Found { posts: Vec<Option<PostViewV2>> => options }
    pub struct InspectedPostV1 for InspectedPost { post: PostViewV2 => one, is_taken_down: bool }
    pub struct PostV1 for PostV2 { body: String; details = None }
    pub struct PostV2(version = 2, release = 2, previous = PostV1) for Post {
        body: String, details: Option<Box<DetailsV1>> => boxed
    }
    pub struct PostEditedV1 for PostEdited { author: UserId, post: PostId, body: String; custom = None }
    pub struct PostPublishedV1 for PostPublishedV2 {
        author: UserId, post: PostId, body: String;
        visibility = Visibility::Public; warning = None; reply_to = None; mentions = Vec::new()
    }
    pub struct PostPublishedV2(version = 2, release = 2, previous = PostPublishedV1) for PostPublished {
        author: UserId, post: PostId, visibility: Visibility, body: String, warning: Option<String>,
        reply_to: Option<PostRef>, mentions: Vec<UserId>;
        custom = None
    }
    pub struct PostViewV1 for PostViewV2 {
        post: PostId, body: String, created_at: Time;
        reply_to = None; edited_at = None; warning = None; mentions = Vec::new(); visibility = Visibility::Public;
        quote = None; attachments = Vec::new(); share_of = None
    }
    pub struct PostViewV2(version = 2, release = 2, previous = PostViewV1) for PostView {
        post: PostId, body: String, created_at: Time, reply_to: Option<PostRef>, edited_at: Option<Time>,
        warning: Option<String>, mentions: Vec<Mention>, visibility: Visibility, quote: Option<PostRef>,
        attachments: Vec<Attachment>, share_of: Option<PostRef>;
        custom = None
    }
    pub struct PostsPageV1 for PostsPageV2 { posts: Vec<PostViewV1> => list, next: Option<PostId> }
    pub struct PostsPageV2(version = 2, release = 2, previous = PostsPageV1) for PostsPage {
        posts: Vec<PostViewV2> => list, next: Option<PostId>
    }
}
