//! The script of the privacy workload detects each missing access check.

use probe::Mutant;
use simulations::case::{SeedCase, WorldKind};
use simulations::finding::Oracle;
use simulations::nodes::plan::PRIVACY;
use simulations::scenario::Scenario;

use crate::nodes::calm;
use crate::parts::{CasePart, test_in_parts};

const MUTANTS: [Mutant; 16] = [
    Mutant::BlockedReadsPost,
    Mutant::FeedUnchecked,
    Mutant::FileUnchecked,
    Mutant::HistoryUnchecked,
    Mutant::LiveItemsUnchecked,
    Mutant::PollUnchecked,
    Mutant::PrivateCommentCounted,
    Mutant::PublicChannelUnchecked,
    Mutant::RemovalUnindexed,
    Mutant::RevisionsUnchecked,
    Mutant::SearchUnscoped,
    Mutant::ShareUnchecked,
    Mutant::SubscriberUnchecked,
    Mutant::TakenDownPostShown,
    Mutant::ThreadUnchecked,
    Mutant::WrittenTableCachedEmpty,
];

test_in_parts!(the_script_fails_only_with_mutants);

fn the_script_fails_only_with_mutants(part: CasePart) {
    let mut scenario = Scenario {
        nodes: Some(1),
        shards: Some(1),
        lasting: Some(1_000),
        privacy_script: true,
        ..calm(&[])
    };
    scenario.choose(Some(PRIVACY));
    for mutant in part.of([None].into_iter().chain(MUTANTS.map(Some))) {
        let ran =
            SeedCase { scenario: scenario.clone(), mutant, ..SeedCase::new(WorldKind::Nodes, 0) }
                .run();
        let expected = mutant.map(|_| Oracle::Workload(PRIVACY));
        assert_eq!(ran.finding.map(|it| it.oracle), expected, "{mutant:?}: {}", ran.line);
    }
}
