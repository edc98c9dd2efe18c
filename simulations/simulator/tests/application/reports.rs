//! The files that describe a failed run: its scenario and its timeline.

use std::collections::{BTreeMap, BTreeSet};
use std::time::Duration;

use entity::{EntityAddress, Key};
use simulator::finding::{Oracle, ViolationContext};
use simulator::scenario::Scenario;
use simulator::timeline::{Timeline, TimelineCategory, TimelineOperation};

#[test]
fn a_scenario_comes_back_and_what_is_misspelt_does_not() {
    let scenario = Scenario {
        seed: Some(7),
        faults: Some(BTreeSet::from(["kill".to_owned()])),
        events: BTreeMap::from([("kill".to_owned(), BTreeSet::from([1, 4]))]),
        ..Scenario::default()
    };
    let text = toml::to_string(&scenario).unwrap();
    assert_eq!(text, "seed = 7\nfaults = [\"kill\"]\n\n[events]\nkill = [1, 4]\n");
    assert_eq!(toml::from_str(&text), Ok(scenario.clone()));
    assert!(toml::from_str::<Scenario>("fault = []").is_err());
    assert!(scenario.has("kill", false) && !scenario.has("cut", true));
    assert!(scenario.happens("kill", 4) && !scenario.happens("kill", 2));
    assert!(Scenario::default().has("cut", true) && Scenario::default().happens("cut", 9));
}

#[test]
fn a_page_shows_what_happened() {
    let mut timeline = Timeline::default();
    let second = Duration::from_secs;
    timeline.begin("n1", second(0), TimelineCategory::Alive, "n1".to_owned());
    timeline.begin("n1", second(1), TimelineCategory::Leads, "shard 0, term 2".to_owned());
    timeline.end("n1", second(2), TimelineCategory::Leads, "shard 0");
    timeline.mark("n2", second(3), TimelineCategory::Fault, "kill <n2>".to_owned());
    let operation = |workload, key: u64, text: &str| TimelineOperation {
        workload,
        client: 1,
        entity: EntityAddress { kind: 7, key: key.to_bytes() },
        from: second(1),
        to: None,
        text: text.to_owned(),
    };
    timeline.operations = vec![
        operation("bank", 5, "pays"),
        operation("bank", 6, "owes"),
        operation("counter", 5, "adds"),
    ];
    let wrong = Err::<(), _>("it is poor").under(&5_u64).expect_err("it was one");
    let page = timeline.page("seed 7", Some(&Oracle::Workload("bank").finds(wrong)));
    for shown in
        ["seed 7", "shard 0, term 2", "kill &lt;n2&gt;", "pays", "7:5", ">n1<", ">n2<", "3 s"]
    {
        assert!(page.contains(shown), "{shown}: {page}");
    }
    assert!(!page.contains("adds") && !page.contains("owes"), "{page}");
    let page = timeline.page("seed 7", Some(&Oracle::Raft.finds("two leaders")));
    assert!(page.contains("pays") && page.contains("owes") && page.contains("adds"), "{page}");
    assert_eq!(timeline.spans[1].to, Some(second(2)));
}
