//! Sweep: one pass that erases some accounts, or some texts. It sends one request at a time, and a repeat changes nothing.

use std::collections::{BTreeMap, BTreeSet};
use std::time::Duration;

use base::accounts::api::UserId;
use base::erasure::{EventErasure, TextSource, sources_of, user_of};
use base::jobs::api::{CancelJob, ListJobs, ListedJobs, QueuePartitionId, ReadJob};
use base::page::PageLimit;
use bytes::Bytes;
use cluster::events::{EraseEvents, ReadEvents};
use cluster::operator::{DeadLetterView, Discard, ListDeadLetters};
use cluster::slots::ShardId;
use edge::functions::api::{FORGET_CALLS, calls_queue};
use edge::upstreams::api::UpstreamCatalogId;
use edge::webhooks::api::{ErasePayloads, ListPayloadSources, ListWebhooks, RemovePayloads};
use entity::kind::APPLICATION_TAGS;
use entity::{Id, Problem, ProblemClass, RequestContext, Time};
use runtime::client::Client;
use serde_json::Value;
use social::notifications::api::{Channel, Delivery, NotificationSummary};

/// Name suffixes of the events that are not erased: consumers need them to remove their own copies.
const REMOVALS: [&str; 7] =
    [".closed", "deleted", ".shown", ".unblocked", ".unfollowed", ".unliked", ".unshared"];

/// The fields in which messages between entities carry what users have written.
const TEXT_FIELDS: [&str; 7] = ["body", "excerpt", "name", "query", "question", "title", "url"];

/// Most deleted things in one request to a node.
const SOURCES_PER_REQUEST_MAX: usize = 1_000;

/// Timeout for a node to forget calls.
const FORGET_TIMEOUT: Duration = Duration::from_secs(5);

const NODE_SILENT: ProblemClass = ProblemClass { status: 503, code: "unavailable" };

/// Texts, each with the time before which its copies go.
pub(crate) type DeletedTexts = BTreeMap<TextSource, Time>;

pub(crate) struct ErasureSweep<'a> {
    client: &'a Client,
    cx: RequestContext,
    accounts: EventErasure,
    texts: DeletedTexts,
    /// The authors and excerpts in the erased events. A notification has no other reference to the text that it quotes.
    excerpts: BTreeSet<(UserId, String)>,
}

impl<'a> ErasureSweep<'a> {
    pub(crate) fn of_accounts(client: &'a Client, users: Vec<UserId>) -> Self {
        let erased = own_events(client).filter(|it| !REMOVALS.iter().any(|end| it.ends_with(end)));
        let accounts = EventErasure { users, events: erased.map(str::to_owned).collect() };
        Self {
            client,
            cx: client.context(),
            accounts,
            texts: BTreeMap::new(),
            excerpts: BTreeSet::new(),
        }
    }

    pub(crate) fn of_texts(client: &'a Client, texts: DeletedTexts) -> Self {
        Self { texts, ..Self::of_accounts(client, Vec::new()) }
    }

    pub(crate) async fn run(&mut self) -> Result<(), Problem> {
        let shard_count = self.client.router().metadata().cluster.shards;
        // The event logs come first, because webhooks and functions copy from them.
        for shard in 0..shard_count {
            self.erase_events(ShardId(shard)).await?;
        }
        for shard in 0..shard_count {
            self.discard_dead_letters(ShardId(shard)).await?;
        }
        for webhook in self.cx.ask(&UpstreamCatalogId::ONLY, &ListWebhooks {}).await?.items {
            self.erase_deliveries(webhook.id).await?;
        }
        for partition in partitions() {
            self.cancel_dead_jobs(&partition).await?;
        }
        self.forget_calls().await
    }

    /// Whether an event is erased, given its name, its JSON and its time.
    fn covers(&self, event: &str, json: &str, at: Time) -> bool {
        if self.texts.is_empty() {
            return self.accounts.covers(event, json);
        }
        self.covers_text(event, &sources_of(json), at)
    }

    fn covers_text(&self, event: &str, sources: &[TextSource], at: Time) -> bool {
        self.is_deleted(sources, at) && self.accounts.events.iter().any(|it| it == event)
    }

    fn is_deleted(&self, sources: &[TextSource], copied_at: Time) -> bool {
        sources.iter().filter_map(|it| self.texts.get(it)).any(|before| copied_at < *before)
    }

    async fn erase_events(&mut self, shard: ShardId) -> Result<(), Problem> {
        let (mut after, mut end) = (None, None);
        loop {
            let page = self.cx.ask(&shard, &ReadEvents { after }).await?;
            let mut found = page.events;
            found.retain(|it| self.covers(&it.name, &it.body, it.at));
            if !found.is_empty() {
                if !self.texts.is_empty() {
                    self.excerpts.extend(found.iter().filter_map(|it| excerpt_of(&it.body)));
                }
                let events = found.iter().map(|it| (it.offset, it.at)).collect();
                self.cx.call(&shard, &EraseEvents { events }).await?;
            }
            // A busy log may grow faster than it is read.
            let last = *end.get_or_insert(page.last);
            after = page.next.filter(|it| *it < last);
            if after.is_none() {
                return Ok(());
            }
        }
    }

    async fn discard_dead_letters(&self, shard: ShardId) -> Result<(), Problem> {
        let mut after = None;
        loop {
            let page = self.cx.ask(&shard, &ListDeadLetters { after }).await?;
            for letter in page.letters {
                let is_erased = has_text_of(&letter, &self.accounts.users)
                    || self.is_deleted(&sources_of(&letter.body), letter.at)
                    || excerpt_of(&letter.body).is_some_and(|it| self.excerpts.contains(&it));
                if is_erased && !is_for_application(self.client, &letter) {
                    // A discard is refused only if the letter is already gone.
                    let discard = Discard { id: letter.id };
                    self.cx.try_call(&shard, &discard).await?.ok();
                }
            }
            after = page.next;
            if after.is_none() {
                return Ok(());
            }
        }
    }

    async fn erase_deliveries(&self, webhook: Id) -> Result<(), Problem> {
        let mut next = Some(Id::MIN);
        while let Some(from) = next {
            if self.texts.is_empty() {
                let erase = ErasePayloads { erasure: self.accounts.clone(), from };
                next = self.cx.call(&webhook, &erase).await?.next;
                continue;
            }
            // Deleted texts may be too many for a command.
            let page = self.cx.ask(&webhook, &ListPayloadSources { from }).await?;
            let found = page
                .items
                .iter()
                .filter(|it| self.covers_text(&it.event, &it.sources, it.delivery.time()));
            let deliveries: Vec<_> = found.map(|it| it.delivery).collect();
            if !deliveries.is_empty() {
                self.cx.call(&webhook, &RemovePayloads { deliveries }).await?;
            }
            next = page.next;
        }
        Ok(())
    }

    async fn cancel_dead_jobs(&self, partition: &QueuePartitionId) -> Result<(), Problem> {
        let mut list = ListJobs { of: ListedJobs::Dead, cursor: None, limit: PageLimit::MAX };
        loop {
            let page = self.cx.ask(partition, &list).await?;
            for listed in page.jobs {
                // A list has only the beginning of each payload.
                let job = listed.job;
                let whole = self.cx.try_ask(partition, &ReadJob { job }).await?;
                if whole.is_ok_and(|it| self.covers_job(it.payload, job.0.time())) {
                    let cancel = CancelJob { job };
                    self.cx.try_call(partition, &cancel).await?.ok();
                }
            }
            list.cursor = page.next;
            if list.cursor.is_none() {
                return Ok(());
            }
        }
    }

    fn covers_job(&self, mut payload: String, at: Time) -> bool {
        // The call of a function has its event or a reference to it, and the event's name in either case.
        if let Ok(job) = serde_json::from_str::<Value>(&payload)
            && let Some(cause) = job["cause"].as_str()
        {
            return self.covers(cause, &payload, at);
        }
        let sealer = &self.client.node().registry().settings.sealer;
        sealer.open_field(Delivery::PURPOSE.as_bytes(), &mut payload);
        serde_json::from_str::<Delivery>(&payload).is_ok_and(|delivery| {
            let is_quote = |line: &NotificationSummary| {
                line.actors.iter().any(|it| self.excerpts.contains(&(*it, line.excerpt.clone())))
            };
            let actors = delivery.lines.iter().flat_map(|it| &it.actors);
            actors.chain([&delivery.user]).any(|it| self.accounts.users.contains(it))
                || delivery.lines.iter().any(is_quote)
        })
    }

    /// The calls are in the memory of the nodes, so one that is down has none.
    async fn forget_calls(&self) -> Result<(), Problem> {
        let (node, accounts) = (self.client.node(), self.accounts.users.iter().copied());
        let all: Vec<_> =
            accounts.map(TextSource::Account).chain(self.texts.keys().copied()).collect();
        for some in all.chunks(SOURCES_PER_REQUEST_MAX) {
            let json = Bytes::from(serde_json::to_vec(some).expect("it is plain data"));
            let answers = node.rpc().ask_all(FORGET_CALLS, |_| json.clone(), FORGET_TIMEOUT).await;
            if answers.iter().any(|(id, it)| it.is_none() && node.silence(*id).is_none())
                && all_nodes_erase_texts(self.client)
            {
                return Err(NODE_SILENT.because("A node has not forgotten its calls of functions."));
            }
        }
        Ok(())
    }
}

/// Nodes of the previous release neither remove the payloads of single texts nor forget calls.
pub(crate) fn all_nodes_erase_texts(client: &Client) -> bool {
    client.router().metadata().release().is_finalized()
}

/// The events of an application stay: one may be a payment that no consumer has seen yet.
pub(crate) fn own_events(client: &Client) -> impl Iterator<Item = &'static str> {
    let known = client.node().registry().events.types();
    known.filter(|it| !APPLICATION_TAGS.contains(&it.tag)).map(|it| it.name)
}

/// The author and the excerpt of an event, or of a message with a notice.
fn excerpt_of(json: &str) -> Option<(UserId, String)> {
    let value: Value = serde_json::from_str(json).ok()?;
    let excerpt = value.get("notice").unwrap_or(&value)["excerpt"].as_str()?;
    (!excerpt.is_empty()).then_some((user_of(json)?, excerpt.to_owned()))
}

/// A letter without text stays: it may be a step of the deletion itself, which the operator has to send again.
fn has_text_of(letter: &DeadLetterView, users: &[UserId]) -> bool {
    let has_field = |name: &&str| {
        letter.body.split(&format!("\"{name}\":\"")).skip(1).any(|it| !it.starts_with('"'))
    };
    let key = |address: &str| address.split_once(' ')?.1.parse::<UserId>().ok();
    let named = [key(&letter.from), key(&letter.to), user_of(&letter.body)];
    named.iter().flatten().any(|it| users.contains(it)) && TEXT_FIELDS.iter().any(has_field)
}

fn is_for_application(client: &Client, letter: &DeadLetterView) -> bool {
    let kind = letter.to.split(' ').next();
    client
        .node()
        .registry()
        .kinds()
        .any(|it| Some(it.name) == kind && APPLICATION_TAGS.contains(&it.tag))
}

/// The partitions whose jobs copy events or notifications.
fn partitions() -> Vec<QueuePartitionId> {
    let mut all: Vec<_> = calls_queue().partitions().collect();
    for channel in [Channel::WebPush, Channel::Apns, Channel::Fcm, Channel::Mail, Channel::Sms] {
        all.extend(channel.queue().partitions());
    }
    all
}

#[cfg(test)]
mod tests {
    use entity::Time;

    use super::*;

    #[test]
    fn a_dead_letter_goes_if_it_has_a_text_of_the_account() {
        let (ann, ben) = (UserId(Id(1)), UserId(Id(2)));
        let cases = [
            (ann, r#"{"body":"a"}"#.to_owned(), true),
            (ben, format!(r#"{{"notice":{{"actor":"{ann}","excerpt":"a"}}}}"#), true),
            (ben, format!(r#"{{"author":"{ben}","body":"a","mentions":["{ann}"]}}"#), false),
            (ann, r#"{"excerpt":""}"#.to_owned(), false),
            (ann, r#"{"is_last":false}"#.to_owned(), false),
        ];
        for (sender, body, expected) in cases {
            let (to, command, code, detail) = Default::default();
            let (id, at, from) = (Id(3), Time(0), format!("posts.author {sender}"));
            let letter = DeadLetterView { id, from, to, command, body, at, code, detail };
            assert_eq!(has_text_of(&letter, &[ann]), expected, "{letter:?}");
        }
    }
}
