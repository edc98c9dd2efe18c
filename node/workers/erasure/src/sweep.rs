//! Sweep: one pass that erases some accounts. It sends one request at a time, and a repeat changes nothing.

use base::accounts::api::UserId;
use base::erasure::{Erasure, user_of};
use base::jobs::api::{CancelJob, ListJobs, ListedJobs, PartitionId, ReadJob};
use base::page::PageLimit;
use cluster::events::{EraseEvents, ReadEvents};
use cluster::operator::{DeadLetterView, Discard, ListDeadLetters};
use cluster::slots::ShardId;
use entity::kind::APPLICATION_TAGS;
use entity::{Id, Problem};
use runtime::calls::{ask, call, reply};
use runtime::client::Client;
use serde_json::Value;
use social::notifications::api::{Channel, Delivery};
use upstreams::functions::api::calls_queue;
use upstreams::upstreams::api::CatalogId;
use upstreams::webhooks::api::{ErasePayloads, ListWebhooks};

/// How the names of the events end that stay: consumers need them to remove their own copies.
const REMOVALS: [&str; 7] =
    [".closed", "deleted", ".shown", ".unblocked", ".unfollowed", ".unliked", ".unshared"];

/// The fields in which messages between entities carry what users have written.
const TEXT_FIELDS: [&str; 7] = ["body", "excerpt", "name", "query", "question", "title", "url"];

pub(crate) async fn sweep(client: &Client, users: Vec<UserId>) -> Result<(), Problem> {
    let erasure = Erasure { users, events: erased_events(client) };
    let shard_count = client.router().roster().cluster.shards;
    // The event logs come first, because webhooks and functions copy from them.
    for shard in 0..shard_count {
        erase_events(client, ShardId(shard), &erasure).await?;
        discard_dead_letters(client, ShardId(shard), &erasure).await?;
    }
    for webhook in reply(ask(client, &CatalogId::ONLY, &ListWebhooks {}).await)?.items {
        let mut next = Some(Id::MIN);
        while let Some(from) = next {
            let erase = ErasePayloads { erasure: erasure.clone(), from };
            next = reply(call(client, &webhook.id, &erase).await)?.next;
        }
    }
    for partition in partitions() {
        cancel_dead_jobs(client, &partition, &erasure).await?;
    }
    Ok(())
}

/// The events of an application stay: one may be a payment that no consumer has seen yet.
fn erased_events(client: &Client) -> Vec<String> {
    let known = &client.node().registry().events;
    let own = known.types().filter(|it| !APPLICATION_TAGS.contains(&it.tag));
    let erased = own.filter(|it| !REMOVALS.iter().any(|end| it.name.ends_with(end)));
    erased.map(|it| it.name.to_owned()).collect()
}

async fn erase_events(client: &Client, shard: ShardId, erasure: &Erasure) -> Result<(), Problem> {
    let (mut after, mut end) = (None, None);
    loop {
        let page = reply(ask(client, &shard, &ReadEvents { after }).await)?;
        let mut found = page.events;
        found.retain(|it| erasure.covers(&it.name, &it.body));
        if !found.is_empty() {
            let events = found.iter().map(|it| (it.offset, it.at)).collect();
            reply(call(client, &shard, &EraseEvents { events }).await)?;
        }
        // A busy log may grow faster than it is read.
        let last = *end.get_or_insert(page.last);
        after = page.next.filter(|it| *it < last);
        if after.is_none() {
            return Ok(());
        }
    }
}

async fn discard_dead_letters(
    client: &Client,
    shard: ShardId,
    erasure: &Erasure,
) -> Result<(), Problem> {
    let mut after = None;
    loop {
        let page = reply(ask(client, &shard, &ListDeadLetters { after }).await)?;
        for letter in page.letters {
            if has_text_of(&letter, &erasure.users) && !is_for_application(client, &letter) {
                // It is refused only if it is gone already.
                call(client, &shard, &Discard { id: letter.id })
                    .await
                    .map_err(|it| it.problem())?
                    .ok();
            }
        }
        after = page.next;
        if after.is_none() {
            return Ok(());
        }
    }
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
fn partitions() -> Vec<PartitionId> {
    let mut all: Vec<_> = calls_queue().partitions().collect();
    for channel in [Channel::WebPush, Channel::Apns, Channel::Fcm, Channel::Mail, Channel::Sms] {
        all.extend(channel.queue().partitions());
    }
    all
}

async fn cancel_dead_jobs(
    client: &Client,
    partition: &PartitionId,
    erasure: &Erasure,
) -> Result<(), Problem> {
    let mut list = ListJobs { of: ListedJobs::Dead, cursor: None, limit: PageLimit::MAX };
    loop {
        let page = reply(ask(client, partition, &list).await)?;
        for listed in page.jobs {
            // A list has only the beginning of each payload.
            let job = listed.job;
            let whole =
                ask(client, partition, &ReadJob { job }).await.map_err(|it| it.problem())?;
            if whole.is_ok_and(|it| covers_job(client, erasure, it.payload)) {
                call(client, partition, &CancelJob { job }).await.map_err(|it| it.problem())?.ok();
            }
        }
        list.cursor = page.next;
        if list.cursor.is_none() {
            return Ok(());
        }
    }
}

fn covers_job(client: &Client, erasure: &Erasure, mut payload: String) -> bool {
    // The call of a function has its event or a reference to it, and the event's name in either case.
    if let Ok(job) = serde_json::from_str::<Value>(&payload)
        && let Some(cause) = job["cause"].as_str()
    {
        return erasure.covers(cause, &payload);
    }
    let sealer = &client.node().registry().settings.sealer;
    sealer.open_field(Delivery::PURPOSE.as_bytes(), &mut payload);
    serde_json::from_str::<Delivery>(&payload).is_ok_and(|delivery| {
        let actors = delivery.lines.iter().flat_map(|it| &it.actors);
        actors.chain([&delivery.user]).any(|it| erasure.users.contains(it))
    })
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
