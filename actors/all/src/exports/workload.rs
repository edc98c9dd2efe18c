//! Simulation workload: users who publish, react and follow. In the end an export has everything once.

use std::collections::BTreeMap;

use base::accounts::api::UserId;
use entity::setting::SettingValues;
use entity::{Caller, Id};
use social::follows::api::{Follow, FollowerId};
use social::posts::api::{AuthorId, PostId, PostRef, Publish};
use social::reactions::api::{React, Reaction, ReactorId};
use workload::{
    Call, CallOutcome, OperationFate, PendingOperations, Rng, SettledWorld, Violation,
    ViolationContext, Workload, holds,
};

use crate::exports::export::Export;
use crate::exports::section::ExportItem;

/// The first user of this workload.
const USERS_FROM: u128 = 12_000_000;

/// Most pages of one export. More is a loop.
const PAGES_MAX: usize = 1_000;

pub fn workload(chance: &mut Rng, _settings: &SettingValues) -> Box<dyn Workload> {
    Box::new(ExportsWorkload {
        clients: chance.within(1..=6).try_into().expect("a few"),
        users: chance.within(1..=3),
        pending: PendingOperations::default(),
        made: BTreeMap::new(),
    })
}

/// Something that an export has to have.
#[derive(Clone, Debug, Eq, Ord, PartialEq, PartialOrd)]
enum ExpectedItem {
    Post(String),
    Like(PostId),
    Following(UserId),
}

#[derive(Debug)]
struct ExportsWorkload {
    clients: usize,
    users: u64,
    pending: PendingOperations<(UserId, ExpectedItem)>,
    /// The outcome of each creation. Each item is created once.
    made: BTreeMap<(UserId, ExpectedItem), OperationFate>,
}

impl Workload for ExportsWorkload {
    fn clients(&self) -> usize {
        self.clients
    }

    fn next(&mut self, client: usize, chance: &mut Rng) -> Option<Call> {
        let owner = UserId(Id(USERS_FROM + u128::from(chance.below(self.users))));
        let new = Id(2 * USERS_FROM + self.made.len() as u128);
        let (thing, call) = match chance.below(3) {
            0 => {
                let body = format!("post {new}");
                let publish = Publish { body: body.clone() };
                (ExpectedItem::Post(body), Call::command(&AuthorId(owner), &publish))
            }
            1 => {
                let of = PostRef { author: owner, post: PostId(new) };
                let react = React { of, reaction: Reaction::Like };
                (ExpectedItem::Like(of.post), Call::command(&ReactorId(owner), &react))
            }
            _ => {
                let user = UserId(new);
                (ExpectedItem::Following(user), Call::command(&FollowerId(owner), &Follow { user }))
            }
        };
        self.made.insert((owner, thing.clone()), OperationFate::Unknown);
        self.pending.begin(client, (owner, thing));
        Some(call)
    }

    fn learn(&mut self, client: usize, done: &CallOutcome) -> Result<(), String> {
        let (owner, thing) = self.pending.end(client);
        let fate = OperationFate::of(done);
        holds(fate != OperationFate::Refused, || format!("{owner} is refused {thing:?}"))?;
        self.made.insert((owner, thing), fate);
        Ok(())
    }

    fn check(&mut self, view: &mut SettledWorld<'_>) -> Result<(), Violation> {
        for number in 0..self.users {
            let owner = UserId(Id(USERS_FROM + u128::from(number)));
            self.check_export(owner, view).under(&owner)?;
        }
        Ok(())
    }
}

impl ExportsWorkload {
    fn check_export(&self, owner: UserId, view: &mut SettledWorld<'_>) -> Result<(), String> {
        let mut found = export(owner, view)?;
        for ((_, thing), fate) in self.made.iter().filter(|((it, _), _)| *it == owner) {
            let count = found.remove(thing).unwrap_or(0);
            holds(fate.allows(count), || {
                format!("{thing:?} is {fate:?}, and the export of {owner} has it {count} times")
            })?;
        }
        holds(found.is_empty(), || {
            format!("the export of {owner} has {found:?}, which no client has made")
        })
    }
}

/// The items of an export, each with its count.
fn export(
    owner: UserId,
    view: &mut SettledWorld<'_>,
) -> Result<BTreeMap<ExpectedItem, u64>, String> {
    let (mut found, mut cursor) = (BTreeMap::new(), None);
    for _ in 0..PAGES_MAX {
        let page = view.perform(&Caller::Account(owner.0), &Export { cursor, limit: None })?;
        for item in page.items {
            let thing = match item {
                ExportItem::Post(post) => ExpectedItem::Post(post.body),
                ExportItem::Reaction(given) => ExpectedItem::Like(given.of.post),
                ExportItem::Following(followed) => ExpectedItem::Following(followed.user),
                ExportItem::NotificationSettings(_) | ExportItem::Searches(_) => continue,
                other @ (ExportItem::Profile(_)
                | ExportItem::Comment(_)
                | ExportItem::DriveEntry(_)
                | ExportItem::Views(_)
                | ExportItem::Block(_)
                | ExportItem::Mute(_)
                | ExportItem::Follower(_)
                | ExportItem::List(_)
                | ExportItem::Poll(_)
                | ExportItem::Vote(_)
                | ExportItem::Identity(_)
                | ExportItem::Report(_)
                | ExportItem::Bucket(_)
                | ExportItem::Object(_)
                | ExportItem::Link(_)
                | ExportItem::Conversation(_)
                | ExportItem::Message(_)
                | ExportItem::File(_)) => {
                    return Err(format!("{owner} has never made {other:?}"));
                }
            };
            *found.entry(thing).or_default() += 1;
        }
        cursor = page.next;
        if cursor.is_none() {
            return Ok(found);
        }
    }
    Err(format!("the export of {owner} does not end"))
}
