//! Errors of posts: HTTP status, stable code, and message.

use entity::refusals;

use crate::posts::api::{
    ATTACHMENTS_MAX, BODY_CHARS_MAX, EDITS_MAX, LOOKUP_MAX, MENTIONS_MAX, PICTURES_MAX, PINS_MAX,
    WARNING_CHARS_MAX,
};

refusals! {
    /// Why a post is not published, or not edited.
    pub PublishError {
        // Released as a number of bytes: its name in JSON stays.
        BodySize { #[serde(rename = "bytes")] chars: u64 } => 422 "post_body_size" "The body has {chars} characters; use 1 to {BODY_CHARS_MAX}.",
        BodyBlank => 422 "post_body_blank" "The body has no visible character; write something.",
        WarningSize { chars: u64 } => 422 "post_warning_size" "The content warning has {chars} characters; use 1 to {WARNING_CHARS_MAX}, or none.",
        WarningBlank => 422 "post_warning_blank" "The content warning has no visible character; write something, or give none.",
        MentionCount { count: u64 } => 422 "post_mention_count" "The post mentions {count} accounts; mention at most {MENTIONS_MAX}.",
        Unknown => 404 "post_unknown" "There is no such post; it may have been deleted.",
        #[retired]
        NotFinalized => 409 "cluster_not_finalized" "The cluster was being upgraded; send a new request.",
        EditsFull => 409 "post_edits_full" "The post was edited {EDITS_MAX} times; publish a new one.",
        AttachmentCount { count: u64 } => 422 "post_attachment_count" "The post has {count} attachments; attach at most {ATTACHMENTS_MAX}.",
        NotPublic => 409 "post_not_public" "The post is not public: it cannot be quoted.",
        PictureCount { count: u64 } => 422 "post_picture_count" "{count} pictures and videos are attached; attach 1 to {PICTURES_MAX}, all in one list.",
        NoPicture => 409 "post_no_picture" "A file is no picture or video that can be shown, or it is still being processed; look at its state.",
        AudienceWidened => 409 "post_audience_widened" "An edit can only narrow who reads a post; publish a new one for more readers.",
        Outdated => 412 "version_outdated" "It has changed since you read it; read it again.",
    }

    /// Why a post is not pinned.
    pub PinError {
        Unknown => 404 "post_unknown" "You have no such post; it may have been deleted. Comments cannot be pinned.",
        Full => 409 "pins_full" "You have pinned {PINS_MAX} posts; unpin one first.",
    }

    /// Why there is nothing to do with a post.
    pub UnknownPostError {
        Unknown => 404 "post_unknown" "There is no such post; it may have been deleted.",
    }

    /// Why the index has no author for a post.
    pub FindAuthorError {
        Unknown => 404 "post_unknown" "There is no such post; it may have been deleted.",
    }

    /// Why nothing is looked up.
    pub LookupError {
        Count { count: u64 } => 422 "post_lookup_count" "{count} posts are too many; ask for at most {LOOKUP_MAX} at once.",
    }
}
