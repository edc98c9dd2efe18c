//! Counters that a restore raises above all that the old cluster may have given out. Ids, and the versions and fencing
//! tokens of stores, need nothing here: they follow the time of their shard.

use base::jobs::api::Partitions;
use base::jobs::partition::Partition;
use cluster::record::Write;
use cluster::storage::entity_of;
use entity::transaction::Part;
use entity::{Data, Kind, Release, Time};

/// A write as a cluster imports it that is restored at `now`.
pub(crate) fn raised(write: Write, now: Time) -> Write {
    let is_partition = entity_of(&write.key)
        .is_some_and(|(_, kind, _, rest)| kind == Partitions::TAG && rest == [Part::Head as u8]);
    let head = write.value.as_ref().filter(|_| is_partition);
    let Some(Ok(mut partition)) = head.map(|it| Partition::decode(it)) else { return write };
    partition.raise_counters(now);
    Write { value: Some(partition.encoded(Release::NEWEST)), ..write }
}

#[cfg(test)]
mod tests {
    use cluster::storage::head;
    use entity::Address;

    use super::*;

    #[test]
    fn only_the_leases_of_partitions_are_raised() {
        for (kind, expected) in [(Partitions::TAG, 7), (Partitions::TAG + 1, 0)] {
            let key = head(&Address { kind, key: vec![1] });
            let write = Write { key, value: Some(Partition::default().encoded(Release::NEWEST)) };
            let partition = Partition::decode(&raised(write, Time(7)).value.unwrap()).unwrap();
            assert_eq!(serde_json::json!(partition)["fence"], expected);
        }
    }
}
