//! Control messages between shards. They travel on links like those of entities: durable, once, in order.
//!
//! Messages from one entity to another keep their order although a split changes their route:
//!
//! | who has moved | earlier messages | later ones wait behind |
//! |---|---|---|
//! | the receiver | are forwarded by the parent | [`Control::Hold`], until [`Control::Switch`] has come the old way |
//! | the sender | are in the outbox of the parent | [`Control::After`] |

use entity::{Address, Key, Kind, data};

use super::queue::WorkItem;
use super::shard::Executor;
use super::stored::encode;
use crate::envelope::Parcel;
use crate::operator::Shards;
use crate::slots::ShardId;

/// A message from a shard to a shard.
#[data]
pub(crate) enum Control {
    /// To a new shard: a copy begins, so it must remove the rows of an earlier attempt.
    Clear,
    /// To a new shard: copied rows. `None` removes a row.
    Rows(Vec<(Vec<u8>, Option<Vec<u8>>)>),
    /// To a new shard: it owns the slots from here on.
    Adopt {
        /// The splits that the parent routes by.
        parents: Vec<ShardId>,
        /// The last envelope of each of the parent's links that is not acknowledged.
        sent: Vec<(ShardId, u64)>,
    },
    /// The link waits until an envelope of another shard has been handled.
    After { shard: ShardId, number: u64 },
    /// To a new shard: the link waits for a [`Control::Release`] of its sender.
    Hold,
    /// To a parent: the sender sends it nothing more for this child.
    Switch { child: ShardId },
    /// To a child: all messages that `sender` had sent through the parent have been forwarded.
    Release { sender: ShardId },
}

/// The event that a blocked link waits for.
#[derive(Clone, Copy, Debug, Eq, PartialEq)]
pub(super) enum LinkWaitReason {
    /// The end of [`Control::Clear`].
    Clearing,
    /// The next message of the link from a shard.
    Link(ShardId),
    /// The [`Control::Release`] of a sender.
    Release(ShardId),
    /// The handover, and so the next activation.
    Handover,
    /// Room in the mailboxes.
    Mailbox,
}

impl Executor {
    /// Puts a control message into the open record.
    pub(super) fn send_control(&mut self, to: ShardId, control: &Control) {
        let from = Address { kind: Shards::TAG, key: self.setup.shard.to_bytes() };
        let (body, targets) = (encode(control, self.setup.release).to_vec(), vec![to.to_bytes()]);
        let parcel = Parcel { from, kind: Shards::TAG, command: 0, body, targets, refused: None };
        self.batch.send(to, parcel);
        self.batch.commands += 1;
    }

    /// Handles a control message, or returns the event that its link must wait for.
    pub(super) fn control(
        &mut self,
        from: ShardId,
        control: Control,
    ) -> Result<(), LinkWaitReason> {
        match control {
            Control::Clear => return self.clear().then_some(()).ok_or(LinkWaitReason::Clearing),
            Control::Rows(rows) => {
                for (key, row) in rows {
                    self.batch.write(key.into(), row.map(Into::into));
                }
            }
            Control::Adopt { parents, sent } => {
                self.reroute(&parents);
                self.change_slots();
                for (to, number) in sent {
                    self.send_control(to, &Control::After { shard: from, number });
                }
            }
            Control::After { shard, number } => {
                if self.inbox.handled(shard) < number && !probe::mutant!(MovedSenderOvertakes) {
                    return Err(LinkWaitReason::Link(shard));
                }
            }
            Control::Hold if probe::mutant!(ForwardedOvertaken) => {}
            Control::Hold => {
                let released = &mut self.splits.routing.released;
                let at = released.iter().position(|it| *it == from);
                released.remove(at.ok_or(LinkWaitReason::Release(from))?);
                self.store_routing();
            }
            // A restore may have cut the sender after the handover, and this shard before it.
            Control::Switch { child } if child.0 >= self.setup.directory.count() => {
                return Err(LinkWaitReason::Handover);
            }
            Control::Switch { child } => {
                self.send_control(child, &Control::Release { sender: from });
            }
            Control::Release { sender } => {
                self.splits.routing.released.push(sender);
                self.resume_links(LinkWaitReason::Release(sender));
                self.store_routing();
            }
        }
        Ok(())
    }

    /// Requeues the links that wait for this event.
    pub(super) fn resume_links(&mut self, awaited: LinkWaitReason) {
        for (link, _) in self.splits.waiting.extract_if(.., |_, it| *it == awaited) {
            self.queue.push(WorkItem::Link(link));
        }
    }
}

#[cfg(test)]
mod tests {
    use entity::Release;
    use entity::digest::sha256;

    use super::super::split::Routing;
    use super::*;

    #[test]
    fn stored_bytes_do_not_change() {
        let (shard, child) = (ShardId(1), ShardId(2));
        let controls = [
            Control::Clear,
            Control::Rows(vec![(vec![1], Some(vec![2])), (vec![3], None)]),
            Control::Adopt { parents: vec![shard], sent: vec![(child, 7)] },
            Control::After { shard, number: 7 },
            Control::Hold,
            Control::Switch { child },
            Control::Release { sender: shard },
        ];
        let routing = Routing { parents: vec![shard], released: vec![child], has_leftovers: true };
        let mut rows = controls.map(|it| encode(&it, Release::NEWEST)).to_vec();
        rows.push(encode(&routing, Release::NEWEST));
        assert_eq!(sha256(&rows.concat())[..8], [57, 154, 125, 124, 71, 224, 87, 254]);
    }
}
