//! Built-in texts of notifications, in English and Korean.

use crate::notifications::api::{Category, Language};
use crate::notifications::mail_address::PASSWORD_RESET;
use crate::notifications::template::{CODE, SUMMARY};

/// The texts of a category in a language, with the placeholders of templates.
#[derive(Clone, Copy, Debug)]
pub(super) struct Texts<'a> {
    pub(super) one: &'a str,
    pub(super) two: &'a str,
    pub(super) many: &'a str,
    pub(super) body: &'a str,
}

/// Words that every message may need.
#[derive(Clone, Copy, Debug)]
pub(super) struct Words {
    /// The name of an account that is gone.
    pub(super) user: &'static str,
    /// The link that ends the mails.
    pub(super) unsubscribe: &'static str,
}

const fn texts(one: &'static str, two: &'static str, many: &'static str) -> Texts<'static> {
    Texts { one, two, many, body: "{excerpt}" }
}

/// Texts that do not depend on who has done it.
const fn same(title: &'static str, body: &'static str) -> Texts<'static> {
    Texts { one: title, two: title, many: title, body }
}

/// The built-in texts of a category. What has no language of its own is in English.
pub(super) fn built_in(
    category: &Category,
    language: &Language,
    has_actor: bool,
) -> Texts<'static> {
    match language.as_str() {
        "ko" => korean(category.as_str(), has_actor),
        _ => english(category.as_str(), has_actor),
    }
}

/// The words of a language.
pub(super) fn words(language: &Language) -> Words {
    match language.as_str() {
        "ko" => Words { user: "알 수 없는 사용자", unsubscribe: "이 메일 그만 받기" },
        _ => Words { user: "a former user", unsubscribe: "Stop these mails" },
    }
}

fn english(category: &str, has_actor: bool) -> Texts<'static> {
    match category {
        "follow" => texts(
            "{name} follows you",
            "{name} and {second} follow you",
            "{name} and {others} others follow you",
        ),
        "follow_request" => texts(
            "{name} asks to follow you",
            "{name} and {second} ask to follow you",
            "{name} and {others} others ask to follow you",
        ),
        "follow_accepted" => texts(
            "{name} lets you follow",
            "{name} and {second} let you follow",
            "{name} and {others} others let you follow",
        ),
        "post" => texts(
            "{name} has published a post",
            "{name} and {second} have published posts",
            "{name} and {others} others have published posts",
        ),
        "like" => texts(
            "{name} likes your post",
            "{name} and {second} like your post",
            "{name} and {others} others like your post",
        ),
        "comment" => texts(
            "{name} commented on your post",
            "{name} and {second} commented on your post",
            "{name} and {others} others commented on your post",
        ),
        "mention" | "chat_mention" => texts(
            "{name} mentioned you",
            "{name} and {second} mentioned you",
            "{name} and {others} others mentioned you",
        ),
        "share" => texts(
            "{name} shared your post",
            "{name} and {second} shared your post",
            "{name} and {others} others shared your post",
        ),
        "chat_message" => texts(
            "{name} sent a message",
            "{name} and {second} sent messages",
            "{name} and {others} others sent messages",
        ),
        "chat_invitation" => texts(
            "{name} invited you to a chat",
            "{name} and {second} invited you to a chat",
            "{name} and {others} others invited you to a chat",
        ),
        "drive_share" => same("{name} shared a file or folder with you", "{excerpt}"),
        _ => english_of_site(category, has_actor),
    }
}

/// Texts for notices of the site itself, and for categories without texts.
fn english_of_site(category: &str, has_actor: bool) -> Texts<'static> {
    match category {
        "poll_ended" if has_actor => same("A poll by {name} that you voted in has ended", ""),
        "poll_ended" => same("Your poll has ended", ""),
        "announcement" => same("Announcement", "{excerpt}"),
        "report" => same("A report is waiting for review", ""),
        "drive_pin" => same("A shared file was replaced: confirm who gets it", "{excerpt}"),
        "video_ready" => same("Your video is ready", ""),
        "video_failed" => same("Your video could not be processed completely", ""),
        SUMMARY => same("{others} new notifications", ""),
        PASSWORD_RESET => same(
            "Set a new password for {name}",
            "The link is valid once, for an hour. If you did not ask for it, ignore this mail: your password stays as it is.",
        ),
        CODE => same(
            "Your code: {excerpt}",
            "Enter the code {excerpt} to get notifications here. If you did not ask for it, ignore this message.",
        ),
        _ if has_actor => texts(
            "News from {name}",
            "News from {name} and {second}",
            "News from {name} and {others} others",
        ),
        _ => same("New notification", "{excerpt}"),
    }
}

fn korean(category: &str, has_actor: bool) -> Texts<'static> {
    match category {
        "follow" => texts(
            "{name}님이 팔로우합니다",
            "{name}님과 {second}님이 팔로우합니다",
            "{name}님 외 {others}명이 팔로우합니다",
        ),
        "follow_request" => texts(
            "{name}님이 팔로우를 요청했습니다",
            "{name}님과 {second}님이 팔로우를 요청했습니다",
            "{name}님 외 {others}명이 팔로우를 요청했습니다",
        ),
        "follow_accepted" => texts(
            "{name}님이 팔로우 요청을 수락했습니다",
            "{name}님과 {second}님이 팔로우 요청을 수락했습니다",
            "{name}님 외 {others}명이 팔로우 요청을 수락했습니다",
        ),
        "post" => texts(
            "{name}님이 새 글을 올렸습니다",
            "{name}님과 {second}님이 새 글을 올렸습니다",
            "{name}님 외 {others}명이 새 글을 올렸습니다",
        ),
        "like" => texts(
            "{name}님이 내 글을 좋아합니다",
            "{name}님과 {second}님이 내 글을 좋아합니다",
            "{name}님 외 {others}명이 내 글을 좋아합니다",
        ),
        "comment" => texts(
            "{name}님이 내 글에 댓글을 남겼습니다",
            "{name}님과 {second}님이 내 글에 댓글을 남겼습니다",
            "{name}님 외 {others}명이 내 글에 댓글을 남겼습니다",
        ),
        "mention" | "chat_mention" => texts(
            "{name}님이 나를 언급했습니다",
            "{name}님과 {second}님이 나를 언급했습니다",
            "{name}님 외 {others}명이 나를 언급했습니다",
        ),
        "share" => texts(
            "{name}님이 내 글을 공유했습니다",
            "{name}님과 {second}님이 내 글을 공유했습니다",
            "{name}님 외 {others}명이 내 글을 공유했습니다",
        ),
        "chat_message" => texts(
            "{name}님이 메시지를 보냈습니다",
            "{name}님과 {second}님이 메시지를 보냈습니다",
            "{name}님 외 {others}명이 메시지를 보냈습니다",
        ),
        "chat_invitation" => texts(
            "{name}님이 채팅에 초대했습니다",
            "{name}님과 {second}님이 채팅에 초대했습니다",
            "{name}님 외 {others}명이 채팅에 초대했습니다",
        ),
        "drive_share" => same("{name}님이 파일 또는 폴더를 공유했습니다", "{excerpt}"),
        _ => korean_of_site(category, has_actor),
    }
}

/// Texts for notices of the site itself, and for categories without texts.
fn korean_of_site(category: &str, has_actor: bool) -> Texts<'static> {
    match category {
        "poll_ended" if has_actor => same("참여한 {name}님의 투표가 끝났습니다", ""),
        "poll_ended" => same("내 투표가 끝났습니다", ""),
        "announcement" => same("공지", "{excerpt}"),
        "drive_pin" => same("공유한 파일이 바뀌었습니다. 누구에게 보일지 확인하세요", "{excerpt}"),
        "video_ready" => same("동영상이 준비되었습니다", ""),
        "report" => same("검토할 신고가 있습니다", ""),
        "video_failed" => same("동영상을 모두 처리하지 못했습니다", ""),
        SUMMARY => same("새 알림 {others}개", ""),
        PASSWORD_RESET => same(
            "{name} 계정의 새 비밀번호 설정",
            "이 링크는 한 시간 동안 한 번만 쓸 수 있습니다. 요청하지 않았다면 이 메일을 무시하세요. 비밀번호는 바뀌지 않습니다.",
        ),
        CODE => same(
            "인증 코드: {excerpt}",
            "여기에서 알림을 받으려면 코드 {excerpt}를 입력하세요. 요청하지 않았다면 이 메시지를 무시하세요.",
        ),
        _ if has_actor => texts(
            "{name}님의 새 소식",
            "{name}님과 {second}님의 새 소식",
            "{name}님 외 {others}명의 새 소식",
        ),
        _ => same("새 알림", "{excerpt}"),
    }
}
