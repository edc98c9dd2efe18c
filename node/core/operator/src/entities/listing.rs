//! Lists the entities of a kind over all shards.
//!
//! The order is that of their stored keys, which begin with the slot. So a cursor stays valid when a shard is split.

use std::time::Duration;

use cluster::inspect::{PAGE_MAX, ScanEntities};
use cluster::slots::{HashSlot, SLOTS, SlotDirectory};
use data_encoding::BASE64URL_NOPAD;
use entity::Method::Post;
use entity::operation::NOT_FINALIZED;
use entity::registry::KindDescriptor;
use entity::{Key, Permission, Problem, RequestContext};
use gateway::action::{ActionInvocation, ActionSpec};
use gateway::part::Mount;
use gateway::problem::{INVALID_INPUT, NOT_READY};
use schemars::JsonSchema;
use serde::{Deserialize, Serialize};

use super::routes::{INSPECT, KIND_HIDDEN, KIND_UNKNOWN, find_kind, hidden, scrub_text};

/// A long list has many pages, whose entries must not push changes out of the audit log.
pub(super) const LIST: Permission = INSPECT.auditing_access();

/// Most queries for one page. With the reads of each, a page passes at least 1,000 slots or entities.
const QUERIES_MAX: usize = 32;

/// The wait for this node to learn of a split.
const SPLIT_PAUSE: Duration = Duration::from_millis(200);

pub(crate) fn add(node: &mut Mount<'_>) {
    let action = ActionSpec {
        name: "ListEntities",
        method: Post,
        path: "/v2/operator/entities/{kind}/list",
        summary: "Lists the keys of the stored entities of a kind. It changes nothing, but is audited.",
        problems: &[KIND_HIDDEN, KIND_UNKNOWN, NOT_FINALIZED],
    };
    node.add_action(&action, node.gateway.body_bytes_max, list);
    node.permit(LIST, &["ListEntities"]);
}

#[derive(Deserialize, JsonSchema)]
#[serde(deny_unknown_fields)]
struct ListEntities {
    /// The `next` of the page before.
    cursor: Option<String>,
    /// Most items wanted: 1 to 100, and 100 when not given.
    limit: Option<u16>,
}

/// Some entities of a kind. A page may be short or empty although more follow.
#[derive(JsonSchema, Serialize)]
struct EntityKeyPage {
    items: Vec<ListedEntity>,
    /// Where to go on (`cursor`), when there may be more.
    #[schemars(required, extend("type" = ["string", "null"]))]
    next: Option<String>,
}

#[derive(JsonSchema, Serialize)]
pub(super) struct ListedEntity {
    pub(super) key: String,
    pub(super) shard: u32,
    /// Its encoded head, if the list has a filter.
    #[serde(skip)]
    pub(super) head: Option<Vec<u8>>,
}

async fn list(
    invocation: ActionInvocation,
    ListEntities { cursor, limit }: ListEntities,
) -> Result<EntityKeyPage, Problem> {
    let registry = invocation.request.gateway.client.node().registry().clone();
    let descriptor = find_kind(&registry, &invocation, INSPECT)?;
    let scan = EntityScan { descriptor, filter: None };
    let (items, next) = scan.page(&invocation, cursor.as_deref(), limit).await?;
    Ok(EntityKeyPage { items, next })
}

/// Whether an entity with this encoded head is listed.
pub(super) type HeadFilter<'a> = &'a (dyn Fn(&[u8]) -> bool + Sync);

/// A scan of the entities of a kind.
pub(super) struct EntityScan<'a> {
    pub(super) descriptor: &'a KindDescriptor,
    /// With a filter, entities without a head are left out.
    pub(super) filter: Option<HeadFilter<'a>>,
}

impl EntityScan<'_> {
    /// The entities of one page, and the cursor of the next.
    pub(super) async fn page(
        &self,
        invocation: &ActionInvocation,
        cursor: Option<&str>,
        limit: Option<u16>,
    ) -> Result<(Vec<ListedEntity>, Option<String>), Problem> {
        if !self.descriptor.inspection.shows_values() {
            return Err(hidden(self.descriptor));
        }
        let limit = limit.map_or(PAGE_MAX, usize::from);
        if !(1..=PAGE_MAX).contains(&limit) {
            return Err(INVALID_INPUT.because(format!("The field \"limit\" is 1 to {PAGE_MAX}.")));
        }
        // A cursor is sealed, because it holds a key that the filter or the redaction may have left out.
        let client = &invocation.request.gateway.client;
        let sealer = &client.node().registry().settings.sealer;
        let purpose = [&b"entities "[..], &self.descriptor.tag.to_be_bytes()].concat();
        let open = |it: &str| sealer.open(&purpose, &BASE64URL_NOPAD.decode(it.as_bytes()).ok()?);
        let from = cursor.map_or(Some(0_u16.to_bytes()), open).ok_or_else(|| {
            INVALID_INPUT.because("The field \"cursor\" is not the `next` of this list.")
        })?;
        let directory = client.router().metadata().directory();
        let directory = directory
            .ok_or_else(|| NOT_READY.because("This node has not joined a cluster yet."))?;

        let read = async |cx| self.read(&cx, &directory, from.clone(), limit).await;
        let (entities, next) = invocation.pass.run(read).await?;
        let next = slot_of(&next).map(|_| {
            let cursor = sealer.seal(&purpose, &next).expect("every node has a sealing key");
            BASE64URL_NOPAD.encode(&cursor)
        });
        Ok((entities, next))
    }

    /// Also returns the stored key at which to resume.
    async fn read(
        &self,
        cx: &RequestContext,
        directory: &SlotDirectory,
        mut from: Vec<u8>,
        limit: usize,
    ) -> Result<(Vec<ListedEntity>, Vec<u8>), Problem> {
        let (mut entities, kind) = (Vec::new(), self.descriptor.tag);
        for _ in 0..QUERIES_MAX {
            let Some(slot) = slot_of(&from).filter(|_| entities.len() < limit) else { break };
            let shard = directory.shard(slot);
            let limit = u16::try_from(limit - entities.len()).expect("a page is small");
            let scan = ScanEntities { kind, from, limit, wants_heads: self.filter.is_some() };
            let step = cx.ask(&shard, &scan).await?;
            for (key, head) in step.entities {
                if self.filter.is_none_or(|filter| head.as_deref().is_some_and(filter)) {
                    let key = scrub_text(&(self.descriptor.show_key)(&key));
                    entities.push(ListedEntity { key, shard: shard.0, head });
                }
            }
            from = step.next;
            if from == scan.from {
                cx.pause(SPLIT_PAUSE).await?;
                break;
            }
        }
        Ok((entities, from))
    }
}

/// The slot of a stored key. None behind the last one.
fn slot_of(key: &[u8]) -> Option<HashSlot> {
    let slot = u16::from_be_bytes(*key.first_chunk()?);
    (slot < SLOTS).then_some(HashSlot(slot))
}
