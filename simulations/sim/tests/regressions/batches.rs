//! Requests that are handed over in one batch, of which only some succeed at once. The first request of each script is
//! alone on its node, and those after it share a batch.

use cluster::meta::api::TakeIncarnations;
use cluster::request::{ShardFailure, ShardResponse};
use entity::Caller;
use entity::limits::BODY_BYTES_MAX;
use entity::operation::StepRequest;
use entity::registry::EncodedOutcome;
use futures::future::{join_all, join3};
use futures::{FutureExt, StreamExt, stream};
use probe::Mutant;
use runtime::meta;
use tokio::time::sleep;

use super::rig::{SECOND, SHARD, add, assert_kills, assert_passes, reply};

#[test]
fn each_command_counts_once_if_the_leader_dies_with_a_batch_half_answered() {
    const WRITES: usize = 40;
    assert_kills(Mutant::RepliesForgotten, 4, async |mut cluster| {
        let (leader, spare) = (cluster.replicas[0], cluster.spares[0]);
        let before = cluster.write(spare).await;
        let after = before + WRITES as u64;
        // The commands arrive one by one, some milliseconds apart.
        cluster.limit_rate(spare, 20_000);
        let client = cluster.node(spare).client.clone();
        let write = |_| client.command(Caller::Operator, None, add(1)).boxed_local();
        let mut writes = stream::iter(0..WRITES).map(write).buffered(WRITES);
        let mut answers: Vec<_> = writes.by_ref().take(WRITES / 2).collect().await;

        // Some more commit, and their answers are lost. The last ones find no leader.
        cluster.isolate(spare);
        while cluster.sum(leader).await < after - WRITES as u64 / 4 {
            sleep(SECOND / 1_000).await;
        }
        assert!(cluster.sum(leader).await < after, "the whole batch has committed");
        cluster.kill_process(leader);
        cluster.limit_rate(spare, u64::MAX);
        cluster.heal();

        answers.extend(writes.collect::<Vec<_>>().await);
        assert_eq!(sorted_sums(&answers), Vec::from_iter(before + 1..=after));
        assert_eq!(cluster.sum(spare).await, after);
    });
}

#[test]
fn a_command_that_is_refused_or_too_long_fails_alone() {
    // Through the leader, and through a follower.
    for through in 0..2 {
        assert_passes(3, async |cluster| {
            let node = cluster.replicas[through];
            assert_eq!(cluster.write(node).await, 2);
            let long = StepRequest { body: vec![0; BODY_BYTES_MAX + 1].into(), ..add(1) };
            let client = &cluster.node(node).client;
            let writes = [add(1), add(1), add(7), long, add(1)]
                .map(|it| client.command(Caller::Operator, None, it).boxed_local());
            let mut answers = join_all(writes).await;

            let too_long = ShardFailure::TooLong { what: "body", bytes_max: BODY_BYTES_MAX };
            assert_eq!(answers.remove(3), ShardResponse::Failure(too_long));
            let refused = answers.remove(2);
            assert!(matches!(refused, ShardResponse::Outcome(EncodedOutcome::Refusal(_))));
            assert_eq!(sorted_sums(&answers), [3, 4, 5]);
            assert_eq!(cluster.sum(node).await, 5);
        });
    }
}

#[test]
fn each_command_counts_once_if_the_shard_of_one_has_moved() {
    assert_passes(4, async |cluster| {
        let [leader, node, former] = cluster.replicas;
        assert_eq!(cluster.write(node).await, 2);
        cluster.assign([leader, node, cluster.spares[0]]).await;
        cluster.converge(leader).await;

        // A stale hint sends the write to the node that the shard has left. The others go to the meta group.
        let (router, one) = (cluster.router(node), TakeIncarnations { count: 1 });
        router.learn(SHARD, Some(former));
        let take = || meta::once(router, "incarnation", &one).boxed_local();
        let (first, sum, second) = join3(take(), cluster.write(node), take()).await;
        assert_eq!(first.unwrap().abs_diff(second.unwrap()), 1);
        assert_eq!((sum, cluster.sum(node).await), (3, 3));
    });
}

fn sorted_sums(answers: &[ShardResponse]) -> Vec<u64> {
    let mut sums: Vec<u64> = answers.iter().map(reply).collect();
    sums.sort_unstable();
    sums
}
