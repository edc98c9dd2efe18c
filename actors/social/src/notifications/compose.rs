//! Messages: texts of a delivery for devices, mails and phones.

use std::fmt::Write;

use base::accounts::api::UserId;
use base::text::{escape_html, without_direction_controls};

use crate::notifications::api::{
    Category, Delivery, Language, Line, NamedUser, People, SetTemplate,
};
use crate::notifications::template::{PlaceholderValues, SUMMARY};
use crate::notifications::texts::{Texts, built_in, words};

/// Names, templates and origin that are needed to render a delivery.
#[derive(Clone, Debug, Default)]
pub struct MessageContext {
    /// The accounts that the delivery names, unless they are gone.
    pub people: People,
    /// What [`Delivery::templates`] has found.
    pub templates: Vec<SetTemplate>,
    /// Where users find the app, such as `https://example.org`.
    pub origin: String,
}

/// A message, ready to be sent.
#[derive(Clone, Debug, Eq, PartialEq)]
pub struct Message {
    /// One line: the title on a device, the subject of a mail.
    pub title: String,
    /// What follows, as plain text; may be empty.
    pub body: String,
    /// Title and body with links, for mails. All texts are escaped.
    pub html: String,
    /// The address of what it tells of.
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

/// Where a notification leads in the app: a path.
pub(super) fn path(line: &Line, people: &People) -> String {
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
    fn of(line: &Line, language: &Language, known: &MessageContext) -> Self {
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
) -> Texts<'a> {
    let own =
        known.templates.iter().find(|it| it.category == *category && it.language == *language);
    match own {
        Some(SetTemplate { one, two, many, body, .. }) => Texts { one, two, many, body },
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
