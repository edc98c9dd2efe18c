//! Templates: texts of notifications by category and language, with placeholders for names, numbers and excerpts.

use std::collections::BTreeMap;

use entity::data;

use crate::notifications::api::{Category, Language, TemplateError};

/// Longest text of a template, in characters.
pub const TEXT_CHARS_MAX: usize = 500;

/// The category of several notifications in one message.
pub const SUMMARY: &str = "summary";

/// The category of codes that confirm an address.
pub const CODE: &str = "code";

/// Placeholders, which templates write in braces.
pub const PLACEHOLDERS: [&str; 4] = ["name", "second", "others", "excerpt"];

/// Sets the texts of a category in a language, for all users. They replace the built-in ones.
///
/// `{name}` is the handle of the latest actor, `{second}` that of the one before, `{others}` the number of all but the
/// latest, `{excerpt}` the beginning of the text.
#[data]
pub struct SetTemplate {
    /// The category.
    pub category: Category,
    /// The language.
    pub language: Language,
    /// The title with one actor, or none: 1 to 500 characters.
    pub one: String,
    /// The title with two actors: 1 to 500 characters.
    pub two: String,
    /// The title with more: 1 to 500 characters.
    pub many: String,
    /// What follows the title: at most 500 characters, mostly `{excerpt}`.
    pub body: String,
}

/// Removes the texts of a category in a language. The built-in ones are used again.
#[data]
pub struct DeleteTemplate {
    /// The category.
    pub category: Category,
    /// The language.
    pub language: Language,
}

/// Asks for the operator's templates of some categories in a language.
#[data]
pub struct FindTemplates {
    /// At most 100. Others are not looked at.
    pub categories: Vec<Category>,
    /// Which language.
    pub language: Language,
}

/// Asks for all templates of operators.
#[data]
pub struct ListTemplates {}

/// Templates of operators.
#[data]
pub struct TemplateList {
    /// By category and language, at most [`TEMPLATES_MAX`](crate::notifications::api::TEMPLATES_MAX).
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

/// A part of a template.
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
