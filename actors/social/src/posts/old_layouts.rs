//! Stored layouts of posts of earlier releases, with their conversions.

use base::accounts::api::UserId;
use base::custom::Custom;
use base::released::LegacyPatchField;
use entity::Time;

use crate::posts::types::{
    Attachment, ChangePost, Mention, Post, PostDetails, PostEdited, PostId, PostPublished, PostRef,
    PostView, Visibility,
};

base::old_layouts! {
    written
    pub struct ChangePostV1 for ChangePost {
        post: PostId, body: Option<String>, mentions: Vec<Mention>, warning: LegacyPatchField<String>, custom: LegacyPatchField<Custom>;
        if_match = None
    }
}

base::old_layouts! {
    struct DetailsV1 for PostDetails {
        reply_to: Option<PostRef>, edited_at: Option<Time>, warning: Option<String>, mentions: Vec<Mention>, edits: u32,
        visibility: Visibility, quote: Option<PostRef>, attachments: Vec<Attachment>;
        custom = None
    }
    pub struct PostV1 for PostV2 { body: String; details = None }
    pub struct PostV2(version = 2, previous = PostV1) for Post {
        body: String, details: Option<Box<DetailsV1>> => boxed
    }
    pub struct PostEditedV1 for PostEdited { author: UserId, post: PostId, body: String; custom = None }
    pub struct PostPublishedV1 for PostPublishedV2 {
        author: UserId, post: PostId, body: String;
        visibility = Visibility::Public; warning = None; reply_to = None; mentions = Vec::new()
    }
    pub struct PostPublishedV2(version = 2, previous = PostPublishedV1) for PostPublished {
        author: UserId, post: PostId, visibility: Visibility, body: String, warning: Option<String>,
        reply_to: Option<PostRef>, mentions: Vec<UserId>;
        custom = None
    }
    pub struct PostViewV1 for PostViewV2 {
        post: PostId, body: String, created_at: Time;
        reply_to = None; edited_at = None; warning = None; mentions = Vec::new(); visibility = Visibility::Public;
        quote = None; attachments = Vec::new(); share_of = None
    }
    pub struct PostViewV2(version = 2, previous = PostViewV1) for PostView {
        post: PostId, body: String, created_at: Time, reply_to: Option<PostRef>, edited_at: Option<Time>,
        warning: Option<String>, mentions: Vec<Mention>, visibility: Visibility, quote: Option<PostRef>,
        attachments: Vec<Attachment>, share_of: Option<PostRef>;
        custom = None
    }
}
