//! What a program does for the actors that were stored before their kind got an index or an expiry.

use std::collections::BTreeSet;

use super::IndexSource;
use super::part::{ListUnscanned, NoteScan, RawKey, RelayScan, index_name, parts};
use crate::application::VersionFingerprints;
use crate::operation::StepRequest;
use crate::registry::{KindDescriptor, Registry};
use crate::system::SystemCommand;
use crate::{Data, Entity, EntityAddress, Problem, Release, RequestContext};

/// An index or an expiry, for which each stored actor of a kind is refreshed once. The leader of each shard does that.
#[derive(Clone, Debug)]
pub struct Backfill {
    /// The tag of the kind.
    pub kind: u16,
    /// The names of the kind and the index, such as `shop.order/by_day`.
    pub name: String,
    since: u16,
}

impl Backfill {
    pub(crate) fn all<E: Entity>() -> Vec<Self> {
        let indexes = E::INDEXES.iter().map(|it| (it.name, it.since));
        let all = indexes.chain(E::EXPIRES_AFTER.map(|_| ("expire_after", 1)));
        all.map(|(name, since)| Self { kind: E::TAG, name: index_name(E::NAME, name), since })
            .collect()
    }

    /// Whether a shard that writes `release` can be scanned: no node of an earlier program may lead it again.
    pub fn can_run(registry: &Registry, release: Release) -> bool {
        super::is_active(registry.catalog().map_or(1, |it| it.release), release)
    }

    /// The shards that have yet to be scanned. It is complete when there are none.
    pub async fn unscanned_shards(
        &self,
        cx: &RequestContext,
        shard_count: u32,
    ) -> Result<BTreeSet<u32>, Problem> {
        let list = ListUnscanned { since: self.since, shard_count };
        let asked: Vec<_> = parts(&self.name).map(|it| (it, list.clone())).collect();
        Ok(cx.ask_many(asked).await?.into_iter().flat_map(|Ok(shards)| shards).collect())
    }

    /// Has an actor send its entries, fill the indexes of its tables, and set an expiry if it has none.
    pub async fn refresh(cx: &RequestContext, to: EntityAddress) -> Result<(), Problem> {
        let body = SystemCommand::Refresh.encoded(Release::NEWEST);
        cx.call_encoded(StepRequest { to, tag: SystemCommand::TAG, body }).await.map(drop)
    }

    /// Notes that all actors of a shard were refreshed. `actor` is the encoded key of any of them, and empty if there are
    /// none. It places the sender of the note on their shard, so that the note cannot overtake their entries.
    pub async fn note_scan(
        &self,
        cx: &RequestContext,
        actor: &[u8],
        shard: u32,
        shard_count: u32,
    ) -> Result<(), Problem> {
        let note = NoteScan { since: self.since, shard, shard_count };
        let sender = if actor.is_empty() { self.name.as_bytes() } else { actor };
        cx.call(&RawKey(sender.to_vec()), &RelayScan { index: self.name.clone(), note }).await
    }
}

/// Describes a kind, with the indexes of its tables.
pub(crate) fn describe<E: Entity>() -> KindDescriptor {
    let mut descriptor = KindDescriptor::of::<E>();
    for index in E::INDEXES {
        if let IndexSource::Table(index) = &index.source {
            descriptor.tables.push((index.entries)());
        }
    }
    descriptor
}

/// The places of a kind's indexes in the catalog.
pub(crate) fn layouts<E: Entity>() -> Vec<(String, VersionFingerprints)> {
    let mut places = Vec::new();
    for index in E::INDEXES {
        let (place, since) = (format!("{} index {}", E::NAME, index.name), index.since);
        places.push((
            format!("{place} (release {since})"),
            VersionFingerprints::only("index", since, 0),
        ));
        if let IndexSource::Head { key_fingerprint, summary, .. } = &index.source {
            places.push((
                format!("{place} key"),
                VersionFingerprints::only("key", 1, *key_fingerprint),
            ));
            places.push((format!("{place} summary"), summary()));
        }
    }
    places
}

/// The name of the kind, if a place of the catalog is the one that has the release of an index.
pub(crate) fn indexed_kind(place: &str) -> Option<&str> {
    Some(place.strip_suffix(')')?.split_once(" index ")?.0)
}
