//! Origin of a request with an `Idempotency-Key`: an entity without state at the home of the key.
//!
//! Commands of one request may reach several shards, and each shard knows only the keys that reached
//! it. So the first command under a key always goes to the home of the key's scope, whose shard
//! refuses another request under the same key. Where a request has no command of its own for the
//! home, it sends one to the origin, which is stored with its checkpoint and reply like any other.

use bytes::Bytes;
use cluster::slots::{HashSlot, SLOTS};
use entity::builtin::prelude::*;
use entity::operation::StepRequest;
use entity::registry::Registry;
use entity::{Command, Data, EntityAddress, Key, Kind, Release};

/// Echoes its text, so that a retry under the same request id gets the first one.
#[data]
pub struct Keep {
    pub text: String,
}

/// As [`Keep`], also on a full disk.
#[data]
pub struct KeepAlways(pub Keep);

/// Stateless entity that issues the id of a request, and stores replies for retries.
#[data]
#[derive(Default)]
pub struct IdempotencyEntity {}

#[actor("gateway.origin", key = Id, id = 60_000)]
impl IdempotencyEntity {
    /// Issues the id of a new request. A deletion under a key needs it, also on a full disk.
    #[command(1, frees_space)]
    fn begin(&mut self, cx: &mut Context) -> Id {
        cx.id()
    }

    #[command(2)]
    fn keep(&mut self, keep: Keep) -> Keep {
        keep
    }

    #[command(3, frees_space)]
    fn keep_always(&mut self, keep: KeepAlways) -> Keep {
        keep.0
    }
}

/// Registers the gateway's own entity kind.
pub fn register(registry: &mut Registry) {
    registry.add::<IdempotencyEntity>();
}

/// A command that probes whether its request id is known. Ids are looked up before commands are decoded, and this one
/// cannot be decoded, so it has no effect and its id is not stored.
pub(crate) fn recall(scope: Id) -> StepRequest {
    StepRequest { body: Bytes::new(), ..begin(scope) }
}

/// The command that stores a text in `scope`.
pub(crate) fn keep(scope: Id, text: &str) -> StepRequest {
    let body = Keep { text: text.to_owned() }.encoded(Release::NEWEST);
    StepRequest { tag: Keep::TAG, body, ..begin(scope) }
}

/// As [`keep`], also on a full disk.
pub(crate) fn keep_always(scope: Id, text: &str) -> StepRequest {
    let body = KeepAlways(Keep { text: text.to_owned() }).encoded(Release::NEWEST);
    StepRequest { tag: KeepAlways::TAG, body, ..begin(scope) }
}

/// A command that consumes a request id in place of a command to another entity. Ids are deduplicated per slot.
pub(crate) fn begin_beside(entity: &EntityAddress) -> StepRequest {
    let slot = HashSlot::of(&entity.key);
    let scope = (0..SLOTS.into()).map(Id).find(|it| HashSlot::of(&it.to_bytes()) == slot);
    begin(scope.expect("the first ids are in different slots"))
}

/// The command that begins a request in `scope`.
pub(crate) fn begin(scope: Id) -> StepRequest {
    let body = Begin {}.encoded(Release::NEWEST);
    StepRequest {
        to: EntityAddress { kind: IdempotencyEntity::TAG, key: scope.to_bytes() },
        tag: Begin::TAG,
        body,
    }
}

#[cfg(test)]
mod tests {
    use std::collections::BTreeSet;

    use super::*;

    #[test]
    fn the_first_ids_are_in_different_slots() {
        let slots: BTreeSet<_> =
            (0..SLOTS.into()).map(|it| HashSlot::of(&Id(it).to_bytes())).collect();
        assert_eq!(slots.len(), usize::from(SLOTS));
    }
}
