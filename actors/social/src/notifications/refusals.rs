//! Errors of notifications: HTTP status, stable code, and message.

use base::accounts::api::LABEL_CHARS_MAX;
use entity::refusals;

use crate::notifications::address::{ENDPOINT_BYTES_MAX, TOKEN_BYTES_MAX};
use crate::notifications::api::{
    ANNOUNCEMENTS_MAX, AUTHORS_MAX, TARGETS_MAX, TEMPLATES_MAX, TOPICS_MAX,
};
use crate::notifications::notice::{EXCERPT_CHARS_MAX, KEY_BYTES_MAX, LINK_BYTES_MAX};
use crate::notifications::preferences::CATEGORIES_MAX;
use crate::notifications::targets::CODES_MAX;
use crate::notifications::template::{PLACEHOLDERS_NAMED, TEXT_CHARS_MAX};

refusals! {
    /// Why a notice is not told.
    pub NoticeError {
        Key { bytes: u64 } => 422 "notification_key" "A key or group has {bytes} bytes; use 1 to {KEY_BYTES_MAX}.",
        Link => 422 "notification_link" "The link is no path in the app; begin it with one slash, and use at most {LINK_BYTES_MAX} visible ASCII characters.",
    }

    /// Why there is nothing to do with a notification.
    pub NotificationError {
        Unknown => 404 "notification_unknown" "You have no such notification; it may have been archived.",
    }

    /// Why preferences are not changed.
    pub PreferencesError {
        Minute { minute: u16 } => 422 "notification_minute" "A day has no minute {minute}; count from 0 at midnight to 1439.",
        QuietEmpty => 422 "notification_quiet_empty" "Quiet hours end when they begin; send null for none.",
        CategoryTwice => 422 "notification_category_twice" "A category is there twice; send each once.",
        CategoryCount { count: u64 } => 422 "notification_category_count" "{count} categories were sent; send at most {CATEGORIES_MAX}.",
    }

    /// Why a device or an address is not added.
    pub TargetError {
        Endpoint => 422 "notification_endpoint" "The endpoint is no address of a push service; send that of the browser's subscription, which begins with https:// and has at most {ENDPOINT_BYTES_MAX} bytes.",
        WebPushKey => 422 "notification_p256dh" "The key p256dh is not an uncompressed point of P-256; send the 65 bytes of the browser's subscription in base64url.",
        WebPushAuth => 422 "notification_auth" "The secret auth does not have 16 bytes; send that of the browser's subscription in base64url.",
        ApnsToken => 422 "notification_apns_token" "The device token is none; send the one that the device has given in hexadecimal, 64 to 200 digits.",
        ApnsTopic => 422 "notification_apns_topic" "The topic is no bundle id; send one such as org.example.app.",
        FcmToken => 422 "notification_fcm_token" "The registration token is none; send the one that Firebase has given, at most {TOKEN_BYTES_MAX} visible ASCII characters.",
        Mail => 422 "notification_mail" "The mail address cannot be used; send one such as ann@example.org, without spaces, quotes and address literals.",
        Phone => 422 "notification_phone" "The phone number is not in E.164; write it with country code and without spaces, such as +4930123456.",
        Label { chars: u64 } => 422 "notification_label_size" "The label has {chars} characters; use at most {LABEL_CHARS_MAX}.",
        Full => 409 "notification_targets_full" "You have {TARGETS_MAX} devices and addresses; remove one first.",
        Codes => 429 "notification_codes" "{CODES_MAX} codes were sent within a day; use the last one, or try again tomorrow.",
    }

    /// Why there is nothing to do with a device or an address.
    pub UnknownTargetError {
        Unknown => 404 "notification_target_unknown" "You have no such device or address.",
    }

    /// Why a code confirms nothing.
    pub CodeError {
        Unknown => 404 "notification_target_unknown" "You have no such device or address.",
        Wrong => 422 "notification_code_wrong" "The code is another one; look at the latest message.",
        Over => 410 "notification_code_over" "The code has expired, or too many were wrong; add the address again to get another one.",
    }

    /// Why a mail is not unsubscribed from.
    pub UnsubscribeError {
        Unknown => 404 "notification_mail_unknown" "The address gets no notifications from this link any more.",
    }

    /// Why a user does not hear of an author's posts.
    pub AuthorError {
        Oneself => 422 "notification_author_self" "These are your own posts; choose another user.",
        Full => 409 "notification_authors_full" "You hear of {AUTHORS_MAX} authors; leave one first.",
    }

    /// Why a user does not join a topic.
    pub TopicError {
        Full => 409 "notification_topics_full" "You are in {TOPICS_MAX} topics; leave one first.",
    }

    /// Why a topic is not told anything.
    pub AnnounceError {
        Full => 503 "notification_announcements_full" "{ANNOUNCEMENTS_MAX} announcements wait in the topic; try again later.",
        Link => 422 "notification_link" "The link is no path in the app; begin it with one slash, and use at most {LINK_BYTES_MAX} visible ASCII characters.",
        Text { chars: u64 } => 422 "notification_text_size" "The text has {chars} characters; use 1 to {EXCERPT_CHARS_MAX}.",
    }

    /// Why a template is not changed.
    pub TemplateError {
        Blank => 422 "notification_template_blank" "A title is empty; write one for one actor, for two, and for more.",
        Lines => 422 "notification_template_lines" "A title has line breaks or other control characters; write it on one line.",
        Size { chars: u64 } => 422 "notification_template_size" "A text has {chars} characters; use at most {TEXT_CHARS_MAX}.",
        Placeholder => 422 "notification_template_placeholder" "A brace begins no placeholder; there are {PLACEHOLDERS_NAMED}.",
        Full => 409 "notification_templates_full" "There are {TEMPLATES_MAX} templates; delete one first.",
        Unknown => 404 "notification_template_unknown" "There is no such template.",
    }
}
