//! Message templates: placeholders, built-in and operators' texts, and the rendering of a delivery.

use std::collections::{BTreeMap, BTreeSet};
use std::fmt::Write;

use base::accounts::api::{HandleName, UserId};
use base::text::{escape_html, without_direction_controls};
use entity::builtin::prelude::*;

use crate::notifications::access::{NamedUser, VisibleUsers};
use crate::notifications::dispatcher::Delivery;
use crate::notifications::types::{
    CODE, Category, Language, NotificationId, NotificationSummary, PASSWORD_RESET, SUMMARY,
    TemplateBookId,
};

/// Longest text of a template, in characters.
pub const TEXT_CHARS_MAX: usize = 500;

/// Placeholders, which templates write in braces.
pub const PLACEHOLDERS: [&str; 4] = ["name", "second", "others", "excerpt"];

/// Most templates of operators.
pub const TEMPLATES_MAX: usize = 500;

refusals! {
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

/// Sets the texts of a category in a language, for all users. They replace the built-in ones.
///
/// `{name}` is the handle of the latest actor, `{second}` that of the one before, `{others}` the number of all but the
/// latest, `{excerpt}` the beginning of the text.
#[data(json)]
pub struct SetTemplate {
    /// The category.
    pub category: Category,
    /// The language.
    pub language: Language,
    /// The title with one actor, or none: at least 1 and at most 500 characters.
    pub one: String,
    /// The title with two actors: at least 1 and at most 500 characters.
    pub two: String,
    /// The title with more: at least 1 and at most 500 characters.
    pub many: String,
    /// What follows the title: at most 500 characters, mostly `{excerpt}`.
    pub body: String,
}

/// Templates of operators.
#[data(json)]
pub struct TemplateList {
    /// By category and language, at most [`TEMPLATES_MAX`].
    pub items: Vec<SetTemplate>,
}

/// [`PLACEHOLDERS`] as people write them.
pub const PLACEHOLDERS_NAMED: &str = "{name}, {second}, {others} and {excerpt}";

/// Values for the placeholders of a template.
#[derive(Clone, Debug, Default)]
pub struct PlaceholderValues<'a> {
    /// The latest actor.
    pub name: &'a str,
    /// The actor before that.
    pub second: &'a str,
    /// How many further actors there are.
    pub others: u32,
    /// The beginning of the text.
    pub excerpt: &'a str,
}

#[derive(Clone, Copy, Debug, Eq, PartialEq)]
enum TemplatePart<'a> {
    Text(&'a str),
    Placeholder(&'a str),
}

impl SetTemplate {
    /// Checks sizes and placeholders.
    pub fn check(&self) -> Result<(), TemplateError> {
        let titles = [&self.one, &self.two, &self.many];
        if titles.into_iter().any(|it| it.trim().is_empty()) {
            return Err(TemplateError::Blank);
        }
        // The title becomes the subject of a mail.
        if titles.into_iter().any(|it| it.contains(char::is_control)) {
            return Err(TemplateError::Lines);
        }
        for text in titles.into_iter().chain([&self.body]) {
            let chars = text.chars().count();
            if chars > TEXT_CHARS_MAX {
                return Err(TemplateError::Size { chars: chars as u64 });
            }
            let is_known = |part: TemplatePart<'_>| match part {
                TemplatePart::Text(text) => !text.contains(['{', '}']),
                TemplatePart::Placeholder(name) => PLACEHOLDERS.contains(&name),
            };
            if !parts(text).into_iter().all(is_known) {
                return Err(TemplateError::Placeholder);
            }
        }
        Ok(())
    }
}

impl PlaceholderValues<'_> {
    /// Puts the values into a template. They are not looked at: braces in the text of a user stay braces.
    pub fn fill(&self, template: &str) -> String {
        let others = self.others.to_string();
        let values = [self.name, self.second, &others, self.excerpt];
        let values: BTreeMap<&str, &str> = PLACEHOLDERS.into_iter().zip(values).collect();
        let shown = parts(template).into_iter().map(|part| match part {
            TemplatePart::Text(text) => text,
            TemplatePart::Placeholder(name) => values.get(name).copied().unwrap_or_default(),
        });
        shown.collect()
    }
}

/// Takes a template apart. A brace without a partner is text.
fn parts(mut template: &str) -> Vec<TemplatePart<'_>> {
    let mut parts = Vec::new();
    while let Some((before, rest)) = template.split_once('{') {
        let Some((name, after)) = rest.split_once('}') else { break };
        parts.extend([TemplatePart::Text(before), TemplatePart::Placeholder(name)]);
        template = after;
    }
    parts.push(TemplatePart::Text(template));
    parts
}

/// Most categories in one query.
const FOUND_MAX: usize = 100;

/// The templates of operators; all of them are in a table.
#[data]
#[derive(Default)]
pub struct TemplateBook {}

tables! {
    /// Templates by category and language.
    1: pub Templates "templates": (Category, Language) => SetTemplate;
}

#[actor("notifications.templates", key = TemplateBookId, tables(Templates))]
impl TemplateBook {
    #[command(1)]
    fn set_template(
        &mut self,
        template: SetTemplate,
        cx: &mut Context,
    ) -> Result<(), TemplateError> {
        template.check()?;
        let key = (template.category.clone(), template.language.clone());
        let is_new = cx.get::<Templates>(&key).is_none();
        if is_new && cx.scan_all::<Templates>(TEMPLATES_MAX).len() == TEMPLATES_MAX {
            return Err(TemplateError::Full);
        }

        cx.put::<Templates>(&key, &template);
        Ok(())
    }

    /// Removes the texts of a category in a language. The built-in ones are used again.
    #[command(2, frees_space, json)]
    fn delete_template(
        &mut self,
        cx: &mut Context,
        /// The category.
        category: Category,
        /// The language.
        language: Language,
    ) -> Result<(), TemplateError> {
        let key = (category, language);
        cx.get::<Templates>(&key).ok_or(TemplateError::Unknown)?;
        cx.remove::<Templates>(&key);
        Ok(())
    }

    /// Reads the operator's templates of some categories in a language.
    #[query(1)]
    fn find_templates(
        &self,
        cx: &Context,
        /// At most 100. Others are not looked at.
        categories: Vec<Category>,
        language: Language,
    ) -> TemplateList {
        let categories = categories.into_iter().take(FOUND_MAX);
        let keys = categories.map(|category| (category, language.clone()));
        TemplateList { items: keys.filter_map(|it| cx.get::<Templates>(&it)).collect() }
    }

    /// Asks for all templates of operators.
    #[query(2, json)]
    fn list_templates(&self, cx: &Context) -> TemplateList {
        let rows = cx.scan_all::<Templates>(TEMPLATES_MAX).into_iter();
        TemplateList { items: rows.map(|(_, template)| template).collect() }
    }
}

/// The texts of a category in a language, with the placeholders of templates.
#[derive(Clone, Copy, Debug)]
struct TemplateTexts<'a> {
    one: &'a str,
    two: &'a str,
    many: &'a str,
    body: &'a str,
}

/// Words that every message may need.
#[derive(Clone, Copy, Debug)]
struct CommonWords {
    /// The name of an account that is gone.
    user: &'static str,
    /// The link that ends the mails.
    unsubscribe: &'static str,
}

const fn texts(one: &'static str, two: &'static str, many: &'static str) -> TemplateTexts<'static> {
    TemplateTexts { one, two, many, body: "{excerpt}" }
}

/// Texts that do not depend on who has done it.
const fn same(title: &'static str, body: &'static str) -> TemplateTexts<'static> {
    TemplateTexts { one: title, two: title, many: title, body }
}

/// The built-in texts of a category. English is the fallback language.
fn built_in(category: &Category, language: &Language, has_actor: bool) -> TemplateTexts<'static> {
    match language.as_str() {
        "ko" => korean(category.as_str(), has_actor),
        _ => english(category.as_str(), has_actor),
    }
}

fn words(language: &Language) -> CommonWords {
    match language.as_str() {
        "ko" => CommonWords {
            user: "알 수 없는 사용자", unsubscribe: "이 메일 그만 받기"
        },
        _ => CommonWords { user: "a former user", unsubscribe: "Stop these mails" },
    }
}

fn english(category: &str, has_actor: bool) -> TemplateTexts<'static> {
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
fn english_of_site(category: &str, has_actor: bool) -> TemplateTexts<'static> {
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

fn korean(category: &str, has_actor: bool) -> TemplateTexts<'static> {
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
fn korean_of_site(category: &str, has_actor: bool) -> TemplateTexts<'static> {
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

impl Delivery {
    /// The query for the operator's templates that the message needs.
    pub fn templates(&self) -> FindTemplates {
        let own = self.lines.iter().map(|it| it.category.clone());
        let categories: BTreeSet<_> = own.chain([Category::new(SUMMARY)]).collect();
        let categories = categories.into_iter().collect();
        FindTemplates { categories, language: self.language.clone() }
    }
}

/// Names, templates and origin that are needed to render a delivery.
#[derive(Clone, Debug, Default)]
pub struct MessageContext {
    /// The accounts that the delivery names, unless they are gone.
    pub people: VisibleUsers,
    /// The reply to [`Delivery::templates`].
    pub templates: Vec<SetTemplate>,
    /// The origin of the app, such as `https://example.org`.
    pub origin: String,
}

/// A message, ready to be sent.
#[derive(Clone, Debug, Eq, PartialEq)]
pub struct Message {
    /// One line: the title on a device, the subject of a mail.
    pub title: String,
    /// Plain text; may be empty.
    pub body: String,
    /// Title and body with links, for mails. All texts are escaped.
    pub html: String,
    /// The URL that the message leads to.
    pub link: String,
    /// The address that ends these mails, if it is one.
    pub unsubscribe: Option<String>,
}

/// Makes the message of a delivery. A pure function: the same delivery always gives the same message.
pub fn compose(delivery: &Delivery, known: &MessageContext) -> Message {
    let count = u32::try_from(delivery.lines.len()).unwrap_or(u32::MAX) + delivery.more;
    let parts = delivery.lines.iter().map(|line| MessageLine::of(line, &delivery.language, known));
    let mut parts: Vec<MessageLine> = parts.collect();
    let unsubscribe = delivery.unsubscribe.as_ref().map(|it| format!("{}{it}", known.origin));
    let (title, body, link);
    if count == 1 && parts.len() == 1 {
        (title, body, link) =
            (parts[0].title.clone(), parts[0].body.clone(), parts[0].link.clone());
    } else {
        let category = Category::new(SUMMARY);
        let texts = select_texts(&category, &delivery.language, false, known);
        title = PlaceholderValues { others: count, ..PlaceholderValues::default() }.fill(texts.one);
        body = parts.iter().map(MessageLine::text).collect::<Vec<_>>().join("\n");
        link = format!("{}/notifications", known.origin);
        parts.insert(
            0,
            MessageLine { title: title.clone(), body: String::new(), link: link.clone() },
        );
    }
    let html = html(&parts, unsubscribe.as_deref(), &delivery.language);
    Message { title, body, html, link, unsubscribe }
}

/// The path in the app that a notification leads to.
pub(super) fn path(line: &NotificationSummary, people: &VisibleUsers) -> String {
    if let Some(link) = &line.link {
        return link.clone();
    }
    let handle = |user: UserId| people.get(&user).map(|it| format!("/u/{}", it.handle));
    let subject = line.subject.and_then(|it| Some(format!("{}/{}", handle(it.author)?, it.post)));
    let actor = || line.actors.iter().find_map(|it| handle(*it));
    subject.or_else(actor).unwrap_or_else(|| "/notifications".to_owned())
}

/// A notification within a message.
struct MessageLine {
    title: String,
    body: String,
    link: String,
}

impl MessageLine {
    fn of(line: &NotificationSummary, language: &Language, known: &MessageContext) -> Self {
        let gone = words(language).user;
        let mut names =
            line.actors.iter().map(|it| known.people.get(it).map_or(gone.to_owned(), name));
        let (name, second) = (names.next().unwrap_or_default(), names.next().unwrap_or_default());
        let actors = u32::try_from(line.actors.len()).unwrap_or(u32::MAX) + line.others;
        let texts = select_texts(&line.category, language, actors > 0, known);
        let title = match actors {
            0 | 1 => texts.one,
            2 => texts.two,
            _ => texts.many,
        };
        let others = actors.saturating_sub(1);
        let excerpt = isolate(&line.excerpt);
        let values = PlaceholderValues { name: &name, second: &second, others, excerpt: &excerpt };
        let address = format!("{}{}", known.origin, path(line, &known.people));
        Self { title: values.fill(title), body: values.fill(texts.body), link: address }
    }

    fn text(&self) -> String {
        let separator = if self.body.is_empty() { "" } else { ": " };
        format!("{}{separator}{}", self.title, self.body)
    }
}

/// The display name of a user, or else the handle.
fn name(user: &NamedUser) -> String {
    user.display_name.as_deref().map_or_else(|| user.handle.to_string(), isolate)
}

/// Keeps the direction of a user's text from the sentence around it (Unicode Standard Annex 9).
///
/// Embeddings, overrides and isolates are removed, since they could end the isolation or outlast it. Only a text with
/// right-to-left characters is isolated: the marks would make each text message twice as long.
fn isolate(text: &str) -> String {
    let is_right_to_left = |it| {
        matches!(it, '\u{590}'..='\u{8FF}' | '\u{200F}' | '\u{FB1D}'..='\u{FDFF}' | '\u{FE70}'..='\u{FEFC}')
            || matches!(it, '\u{10800}'..='\u{10FFF}' | '\u{1E800}'..='\u{1EFFF}')
    };
    let text = without_direction_controls(text);
    if text.contains(is_right_to_left) { format!("\u{2068}{text}\u{2069}") } else { text }
}

/// The operator's texts, or the built-in ones.
fn select_texts<'a>(
    category: &Category,
    language: &Language,
    has_actor: bool,
    known: &'a MessageContext,
) -> TemplateTexts<'a> {
    let own =
        known.templates.iter().find(|it| it.category == *category && it.language == *language);
    match own {
        Some(SetTemplate { one, two, many, body, .. }) => TemplateTexts { one, two, many, body },
        None => built_in(category, language, has_actor),
    }
}

fn html(parts: &[MessageLine], unsubscribe: Option<&str>, language: &Language) -> String {
    let mut html = String::new();
    for MessageLine { title, body, link } in parts {
        let (title, body, link) = (escape_html(title), escape_html(body), escape_html(link));
        writeln!(html, "<p><a href=\"{link}\">{title}</a></p>").expect("a string takes it");
        if !body.is_empty() {
            writeln!(html, "<p>{body}</p>").expect("a string takes it");
        }
    }
    if let Some(link) = unsubscribe {
        let (link, text) = (escape_html(link), words(language).unsubscribe);
        writeln!(html, "<p><small><a href=\"{link}\">{text}</a></small></p>")
            .expect("a string takes it");
    }
    html
}

/// Messages of a template.
#[json]
pub struct TemplatePreview {
    /// With one actor, with two, and with twelve.
    pub messages: Vec<PreviewedMessage>,
}

/// A message as users get it.
#[json]
pub struct PreviewedMessage {
    /// The title.
    pub title: String,
    /// What follows it.
    pub body: String,
    /// Both, as mails have them.
    pub html: String,
}

/// Shows what messages a template makes, with made-up users. Changes nothing.
#[operation(errors(TemplateError))]
async fn preview_template(
    _: &RequestContext,
    /// The category.
    category: Category,
    /// The language.
    language: Language,
    /// The title with one actor, or none: 1 to 500 characters.
    one: String,
    /// The title with two actors: 1 to 500 characters.
    two: String,
    /// The title with more: 1 to 500 characters.
    many: String,
    /// What follows the title: at most 500 characters.
    body: String,
) -> Result<TemplatePreview, Problem> {
    let template = SetTemplate {
        category: category.clone(),
        language: language.clone(),
        one,
        two,
        many,
        body,
    };
    template.check()?;
    let names = ["ann", "ben", "cho"].map(|it| it.parse::<HandleName>().expect("a handle"));
    let person = |(user, handle)| (user, NamedUser { user, handle, display_name: None });
    let people = (1..).map(|it| UserId(Id(it))).zip(names).map(person).collect();
    let known = MessageContext { people, templates: vec![template], origin: String::new() };
    let message = |(actors, others): (u128, u32)| {
        let line = NotificationSummary {
            notification: NotificationId(Id(1)),
            category: category.clone(),
            actors: (1..=actors).map(|it| UserId(Id(it))).collect(),
            others,
            subject: None,
            excerpt: "The quick brown fox jumps over the lazy dog.".to_owned(),
            link: None,
            at: Time(0),
        };
        let message = compose(&Delivery::example(line, language.clone()), &known);
        PreviewedMessage { title: message.title, body: message.body, html: message.html }
    };
    Ok(TemplatePreview { messages: [(1, 0), (2, 0), (3, 9)].map(message).into() })
}
