//! Deliveries: payloads of the jobs that workers send to devices and addresses.

use std::collections::BTreeSet;

use base::accounts::api::UserId;
use entity::{Id, Time, data};

use crate::notifications::api::{
    Address, Category, FindTemplates, Language, Subject, TargetId, Urgency,
};
use crate::notifications::names::digest;
use crate::notifications::template::SUMMARY;

/// Most notifications in one delivery. With the longest texts they fit into a job. Others are only counted.
pub const LINES_MAX: usize = 10;

/// Most actors that are named in a line.
pub const NAMED_MAX: usize = 3;

/// Names a notification within its inbox: a digest of its category and its group.
#[data]
#[derive(Copy, Ord, PartialOrd)]
#[schemars(inline)]
pub struct NotificationId(pub Id);

/// Names a delivery. Its job has the same id.
#[data]
#[derive(Copy, Ord, PartialOrd)]
#[schemars(inline)]
pub struct DeliveryId(pub Id);

entity::key! { NotificationId(Id) DeliveryId(Id) }

impl NotificationId {
    /// Before every notification.
    pub const MIN: Self = Self(Id::MIN);

    /// The notification that a group is shown as.
    pub fn of(category: &Category, group: &str) -> Self {
        Self(digest(&[category.as_str(), group]))
    }
}

/// What a worker sends to one device or address. It is the payload of a job.
///
/// The worker brings it up to date with [`sendable`](crate::notifications::api::sendable), looks up its
/// [templates](Delivery::templates), makes a message of it with
/// [`compose`](crate::notifications::api::compose), sends that, and reports with
/// [`NoteDelivery`](crate::notifications::api::NoteDelivery).
#[data]
pub struct Delivery {
    /// Which one.
    pub delivery: DeliveryId,
    /// For whom.
    pub user: UserId,
    /// To which device or address.
    pub target: TargetId,
    /// Where it is reached.
    pub address: Address,
    /// What it tells, the latest first and strangers last: 1 to [`LINES_MAX`].
    pub lines: Vec<Line>,
    /// How many more notifications there are.
    pub more: u32,
    /// The user's language.
    pub language: Language,
    /// Whether the device may save energy first.
    pub urgency: Urgency,
    /// A device shows only the last message with the same text: at most 32 characters of base64url.
    pub collapse: String,
    /// When it is not worth sending any more.
    pub expires_at: Time,
    /// The path that ends these mails, for `List-Unsubscribe`: at most 200 bytes. Only mails have one.
    pub unsubscribe: Option<String>,
}

/// A notification as a list or a message shows it.
#[data]
pub struct Line {
    /// Which one.
    pub notification: NotificationId,
    /// What it is about.
    pub category: Category,
    /// Who has done it, the latest first: at most [`NAMED_MAX`].
    pub actors: Vec<UserId>,
    /// How many others have.
    pub others: u32,
    /// The post that it concerns.
    pub subject: Option<Subject>,
    /// The beginning of a text: at most 200 characters.
    pub excerpt: String,
    /// Where it leads in the app: at most 300 bytes. To the subject or the actor when not given.
    pub link: Option<String>,
    /// When the latest of it happened.
    pub at: Time,
}

impl Delivery {
    /// The purpose for which its payload is sealed. It may hold a reset link, a code, or the secret of a subscription.
    pub const PURPOSE: &str = "delivery";

    /// A mail with one notification to a made-up user, for previews and tests.
    pub fn example(line: Line, language: Language) -> Self {
        Self {
            delivery: DeliveryId(Id(1)),
            user: UserId(Id(9)),
            target: TargetId(Id(1)),
            address: Address::Mail { address: "ann@example.org".to_owned() },
            lines: vec![line],
            more: 0,
            language,
            urgency: Urgency::Normal,
            collapse: String::new(),
            expires_at: Time::MAX,
            unsubscribe: None,
        }
    }

    /// Whether it comes too late. The worker then reports that it has failed.
    pub fn is_expired(&self, now: Time) -> bool {
        self.expires_at <= now
    }

    /// The notification that it tells of, unless there are several.
    pub fn notification(&self) -> Option<NotificationId> {
        match &self.lines[..] {
            [only] if self.more == 0 => Some(only.notification),
            _ => None,
        }
    }

    /// The question for the operator's templates that the message needs.
    pub fn templates(&self) -> FindTemplates {
        let own = self.lines.iter().map(|it| it.category.clone());
        let categories: BTreeSet<_> = own.chain([Category::new(SUMMARY)]).collect();
        let categories = categories.into_iter().collect();
        FindTemplates { categories, language: self.language.clone() }
    }
}

impl Line {
    /// The accounts whose handles are needed to show it.
    pub fn people(&self) -> impl Iterator<Item = UserId> {
        self.actors.iter().copied().chain(self.subject.map(|it| it.author))
    }
}
