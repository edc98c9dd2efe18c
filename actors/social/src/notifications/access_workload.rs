//! Simulation workload: authors who mention readers, comment and publish, then edit and delete, while readers block them.
//! The list, the history of the live channel and waiting deliveries show each text as it is now, or not at all.

use std::collections::BTreeMap;

use base::accounts::api::{Open, PasswordHash, UserId};
use base::page::PageLimit;
use entity::builtin::prelude::*;
use workload::{
    Call, CallOutcome, OperationFate, PendingOperations, Probability, Rng, SettledWorld, Violation,
    ViolationContext, Workload, holds,
};

use crate::blocks::api::{Block, BlockerId};
use crate::notifications::access::{SendDecision, sendable};
use crate::notifications::dispatcher::Delivery;
use crate::notifications::inbox::{
    InboxChange, ListNotifications, ListedNotification, NotificationList,
};
use crate::notifications::my_notifications::{
    MyNotifications, NotificationEvent, NotificationsChannel,
};
use crate::notifications::subscriber::HearAuthor;
use crate::notifications::types::{
    COMMENT, Category, InboxId, Language, MENTION, NotificationId, POST, SubscriberId,
};
use crate::posts::api::{
    AuthorId, Delete, EditPost, Mention, PostId, PostRef, PublishPost, PublishedPost, Visibility,
};

/// The reader. The authors have the next ids.
const READER: UserId = UserId(Id(8_500_000));

/// Most texts that are written, so that all notifications fit into one page.
const TEXTS_MAX: u64 = 100;

/// A post, and how it concerns the reader.
#[derive(Clone, Debug)]
struct QuotedPostModel {
    author: UserId,
    category: &'static str,
    /// The answered post, for a comment.
    answered: PostId,
    /// The text that the reader may see: none once the post is deleted, or no longer mentions the reader.
    text: Option<String>,
    /// Whether all changes of it are known to have happened.
    is_certain: bool,
}

#[derive(Clone, Debug)]
enum QuoteAction {
    Publish(QuotedPostModel),
    Change(PostId),
    Block(UserId),
    Look,
}

/// Posts and their notifications. Each client is one author.
#[derive(Debug, Default)]
pub(super) struct QuotesWorkload {
    clients: usize,
    texts: u64,
    pending: PendingOperations<QuoteAction>,
    posts: BTreeMap<PostId, QuotedPostModel>,
    blocks: BTreeMap<UserId, OperationFate>,
    /// Each notification as it was first seen: what a stream or a job still holds.
    copies: BTreeMap<NotificationId, ListedNotification>,
}

fn author(client: usize) -> UserId {
    UserId(Id(READER.0.0 + 1 + client as u128))
}

fn mention() -> Vec<Mention> {
    vec![Mention { user: READER, handle: "reader".parse().expect("a handle") }]
}

impl QuotesWorkload {
    pub(super) fn new(chance: &mut Rng) -> Self {
        Self { clients: chance.within(1..=5).try_into().expect("a few"), ..Self::default() }
    }

    fn publish(&mut self, client: usize, body: String, chance: &mut Rng) -> Call {
        let (author, category) = (author(client), *chance.pick(&[COMMENT, MENTION, POST]));
        let answered = PostId(Id(READER.0.0 + u128::from(self.texts)));
        let mut publish = PublishPost::of(body.clone());
        match category {
            COMMENT => publish.reply_to = Some(PostRef { author: READER, post: answered }),
            MENTION => (publish.mentions, publish.visibility) = (mention(), Visibility::Mentioned),
            _ => {}
        }
        let known =
            QuotedPostModel { author, category, answered, text: Some(body), is_certain: true };
        self.pending.begin(client, QuoteAction::Publish(known));
        Call::command(&AuthorId(author), &publish)
    }

    fn change(&mut self, client: usize, post: PostId, body: String, chance: &mut Rng) -> Call {
        self.pending.begin(client, QuoteAction::Change(post));
        let known = self.posts.get_mut(&post).expect("it was chosen from them");
        (known.text, known.is_certain) = (None, false);
        if chance.hits(Probability(400_000)) {
            return Call::command(&AuthorId(known.author), &Delete { post });
        }
        let is_mentioned = known.category == MENTION && chance.flips();
        known.text = (is_mentioned || known.category != MENTION).then(|| body.clone());
        let mentions = if is_mentioned { mention() } else { Vec::new() };
        Call::command(&AuthorId(known.author), &EditPost { post, body, warning: None, mentions })
    }

    /// The posts whose facts are certain, by their notifications, with the text that the reader may see.
    fn expected(&self) -> impl Iterator<Item = (NotificationId, &QuotedPostModel, Option<&str>)> {
        self.posts.iter().filter_map(|(post, known)| {
            let block = self.blocks.get(&known.author);
            let group = if known.category == COMMENT { known.answered } else { *post };
            let id = NotificationId::of(&Category::new(known.category), &group.to_string());
            let text = known.text.as_deref().filter(|_| block.is_none());
            (known.is_certain && block != Some(&OperationFate::Unknown))
                .then_some((id, known, text))
        })
    }

    fn check_reader(&self, view: &mut SettledWorld<'_>) -> Result<(), String> {
        let reader = Caller::Account(READER.0);
        let page =
            view.perform(&reader, &MyNotifications { cursor: None, limit: PageLimit::MAX })?;
        let count = page.items.len();
        holds(page.unread as usize == count, || format!("{} of {count} are unread", page.unread))?;
        for (id, known, text) in self.expected() {
            let listed = page.items.iter().find(|it| it.notification == id);
            let listed = listed.map(|it| it.excerpt.as_str());
            // A topic notifies its users from a timer, and only those who have joined in time.
            let is_excused = known.category == POST
                && (listed.is_none()
                    || (!view.is_at_rest() && text.is_none() && listed == Some("")));
            holds(listed == text || is_excused, || format!("{known:?} is listed as {listed:?}"))?;
            if let Some(copy) = self.copies.get(&id).filter(|_| listed == text) {
                let shown = (replayed(copy, &reader, view)?, sent(copy, &reader, view)?);
                holds(shown.0.as_deref() == text && shown.1.as_deref() == text, || {
                    format!("{known:?} is replayed and sent as {shown:?}")
                })?;
            }
        }
        Ok(())
    }
}

/// The text that the live channel shows for an old change.
fn replayed(
    copy: &ListedNotification,
    reader: &Caller,
    view: &mut SettledWorld<'_>,
) -> Result<Option<String>, String> {
    let changes = [InboxChange::Changed(copy.clone())];
    Ok(match view.run(reader, async |cx| NotificationsChannel::show(&changes, &cx).await)?.pop() {
        Some(NotificationEvent::Changed(item)) => Some(item.excerpt),
        Some(NotificationEvent::Archived(_) | NotificationEvent::Counts(_)) | None => None,
    })
}

/// The text that a worker sends for an old job.
fn sent(
    copy: &ListedNotification,
    reader: &Caller,
    view: &mut SettledWorld<'_>,
) -> Result<Option<String>, String> {
    let delivery = Delivery::example(copy.line.clone(), Language::default());
    match view.run(reader, async |cx| sendable(&delivery, &cx).await)? {
        SendDecision::Current(mut delivery, _) => Ok(delivery.lines.pop().map(|it| it.excerpt)),
        SendDecision::Obsolete => Ok(None),
    }
}

impl Workload for QuotesWorkload {
    fn clients(&self) -> usize {
        self.clients
    }

    fn ground(&mut self, _: &mut Rng) -> Vec<Call> {
        let open = |user: UserId| {
            let handle = format!("quoted_{}", user.0.0).parse().expect("a handle");
            Call::command(&user, &Open { handle, password_hash: PasswordHash(String::new()) })
        };
        let hear = |user| Call::command(&SubscriberId(READER), &HearAuthor { user });
        let authors = (0..self.clients).map(author);
        authors.clone().chain([READER]).map(open).chain(authors.map(hear)).collect()
    }

    fn next(&mut self, client: usize, chance: &mut Rng) -> Option<Call> {
        let user = author(client);
        if chance.hits(Probability(300_000)) {
            self.pending.begin(client, QuoteAction::Look);
            let list = ListNotifications { cursor: None, limit: PageLimit::MAX };
            return Some(Call::query(&InboxId(READER), &list));
        }
        if chance.hits(Probability(10_000)) && !self.blocks.contains_key(&user) {
            self.blocks.insert(user, OperationFate::Unknown);
            self.pending.begin(client, QuoteAction::Block(user));
            return Some(Call::command(&BlockerId(READER), &Block { user }));
        }
        if self.texts == TEXTS_MAX {
            return None;
        }
        self.texts += 1;
        let body = format!("text {}", self.texts);
        let is_open =
            |it: &QuotedPostModel| it.author == user && it.is_certain && it.text.is_some();
        let own: Vec<PostId> =
            self.posts.iter().filter(|(_, it)| is_open(it)).map(|(post, _)| *post).collect();
        if own.is_empty() || chance.flips() {
            return Some(self.publish(client, body, chance));
        }
        let post = *chance.pick(&own);
        Some(self.change(client, post, body, chance))
    }

    fn learn(&mut self, client: usize, done: &CallOutcome) -> Result<(), String> {
        let (fate, operation) = (OperationFate::of(done), self.pending.end(client));
        holds(fate != OperationFate::Refused, || format!("{operation:?} is refused"))?;
        match operation {
            QuoteAction::Publish(known) => {
                self.posts.extend(done.reply().map(|PublishedPost { post }| (post, known)));
            }
            QuoteAction::Change(post) => {
                self.posts.get_mut(&post).expect("it was published").is_certain =
                    fate == OperationFate::Done;
            }
            QuoteAction::Block(user) => {
                self.blocks.insert(user, fate);
            }
            QuoteAction::Look => {
                for listed in done.reply::<NotificationList>().into_iter().flat_map(|it| it.items) {
                    self.copies.entry(listed.line.notification).or_insert(listed);
                }
            }
        }
        Ok(())
    }

    fn check(&mut self, view: &mut SettledWorld<'_>) -> Result<(), Violation> {
        self.check_reader(view).under(&READER)
    }
}
