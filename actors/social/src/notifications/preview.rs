//! Preview operation: messages of a template, before it is used.

use base::accounts::api::{HandleName, UserId};
use entity::{Id, Operating, Operation, ProblemClass, Refusal, Stop, Time, data};

use crate::notifications::api::{
    Category, Delivery, Language, Line, MessageContext, NamedUser, NotificationId, SetTemplate,
    TemplateError, compose,
};

/// Shows what messages a template makes, with made-up users. Changes nothing.
#[data]
pub struct PreviewTemplate {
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
    /// What follows the title: at most 500 characters.
    pub body: String,
}

/// Messages of a template.
#[data]
pub struct TemplatePreview {
    /// With one actor, with two, and with twelve.
    pub messages: Vec<PreviewedMessage>,
}

/// A message as users get it.
#[data]
pub struct PreviewedMessage {
    /// The title.
    pub title: String,
    /// What follows it.
    pub body: String,
    /// Both, as mails have them.
    pub html: String,
}

impl Operation for PreviewTemplate {
    type Reply = TemplatePreview;

    fn problems() -> Vec<ProblemClass> {
        TemplateError::PROBLEMS.to_vec()
    }

    fn run(&self, _: &mut Operating<'_>) -> Result<TemplatePreview, Stop> {
        let Self { category, language, one, two, many, body } = self.clone();
        let template = SetTemplate { category, language, one, two, many, body };
        template.check()?;
        let names = ["ann", "ben", "cho"].map(|it| it.parse::<HandleName>().expect("a handle"));
        let person = |(user, handle)| (user, NamedUser { user, handle, display_name: None });
        let people = (1..).map(|it| UserId(Id(it))).zip(names).map(person).collect();
        let known = MessageContext { people, templates: vec![template], origin: String::new() };
        let message = |(actors, others)| {
            let message = compose(&self.delivery(actors, others), &known);
            PreviewedMessage { title: message.title, body: message.body, html: message.html }
        };
        Ok(TemplatePreview { messages: [(1, 0), (2, 0), (3, 9)].map(message).into() })
    }
}

impl PreviewTemplate {
    fn delivery(&self, actors: u128, others: u32) -> Delivery {
        let line = Line {
            notification: NotificationId(Id(1)),
            category: self.category.clone(),
            actors: (1..=actors).map(|it| UserId(Id(it))).collect(),
            others,
            subject: None,
            excerpt: "The quick brown fox jumps over the lazy dog.".to_owned(),
            link: None,
            at: Time(0),
        };
        Delivery::example(line, self.language.clone())
    }
}
