//! Evaluation of all rules, by the node with the lowest number among those that reach each other and whose clock is right.
//!
//! A node sets its flag before it queries the others, and continues only if none has set its own. So evaluations do not
//! overlap while the role passes to a node that has come back. Each side of a network partition has an evaluator.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;
use std::sync::atomic::Ordering;
use std::time::Duration;

use entity::Time;
use futures::future::join_all;
use gateway::metrics::as_float;
use telemetry::LogFilter;

use crate::alert::{
    Alert, AlertEvaluation, AlertRule, AlertState, AlertingState, GroupedValues, INSTANCE,
    LogCount, MetricQuery, UP,
};
use crate::monitor::{MonitorPeer, MonitorReport, NodeMonitor};
use crate::samples::Labels;

/// The metric of the only rules that are evaluated without a majority of the nodes.
const MAJORITY: &str = "roost_majority_reachable";

/// Most pending and firing alerts of a rule. Further groups wait for room.
const ALERTS_MAX: usize = 100;

/// The values of the groups of a rule.
#[derive(Debug, Default)]
struct GroupValues<'a> {
    groups: BTreeMap<Labels, f64>,
    /// Nodes without readings, whose alerts stay as they are.
    unknown: Vec<&'a String>,
    /// Groups without series: those of single nodes, or one without labels for the whole metric.
    absent: Vec<Labels>,
}

/// Evaluates after each sample, for ever.
pub(crate) async fn run(monitor: Arc<NodeMonitor>) {
    loop {
        monitor.is_evaluating.store(false, Ordering::SeqCst);
        monitor.sampled.notified().await;
        if !monitor.is_standby().await {
            monitor.is_evaluating.store(true, Ordering::SeqCst);
            evaluate(&monitor).await;
        }
    }
}

async fn evaluate(monitor: &NodeMonitor) {
    let (me, peers) = (monitor.client().router().peers().me(), monitor.exchange().await);
    let is_rival = |peer: &MonitorPeer<MonitorReport>| {
        let is_busy = peer.node != me && peer.answer.as_ref().is_some_and(|it| it.is_evaluating);
        let rank = peer.answer.as_ref().map(|it| (it.is_clock_wrong, peer.node));
        is_busy || (rank < Some((monitor.is_clock_wrong(), me)) && readings(peer).is_some())
    };
    if peers.iter().any(is_rival) {
        return;
    }
    let before = monitor.state.with(|it| it.clone());
    let counts = before.all_rules().into_iter().filter_map(|(name, rule)| {
        let logs = rule.logs.as_ref().filter(|_| !rule.is_disabled)?;
        // A node that has gone within the window may have further lines: only a count that they cannot change counts.
        let window = Duration::from_secs(logs.within_seconds.into());
        let silence = |it: &MonitorPeer<MonitorReport>| monitor.client().node().silence(it.node);
        let mut gone = peers.iter().filter(|it| !is_up(it));
        let is_whole = gone.all(|it| silence(it).is_some_and(|it| it > window));
        Some(async move {
            let count = count_logs(monitor, logs).await;
            let is_sure = is_whole || rule.is_breached(count) == rule.is_breached(f64::MAX);
            is_sure.then(|| (name.clone(), count))
        })
    });
    let counts = join_all(counts.collect::<Vec<_>>()).await.into_iter().flatten().collect();
    let (mut state, now) = (before.clone(), monitor.client().now());
    advance(&mut state, &peers, &counts, now);
    publish(monitor, &before, &state).await;

    if monitor.client().router().metadata().is_paused {
        return;
    }
    let before = state.clone();
    monitor.notifier.notify(&mut state, now).await;
    publish(monitor, &before, &state).await;
    if has_majority(&peers) {
        monitor.notifier.send_heartbeats(&state.receivers, now).await;
    }
}

/// Sends changes to all nodes. Operators may have made others meanwhile.
async fn publish(monitor: &NodeMonitor, before: &AlertingState, state: &AlertingState) {
    if state != before {
        monitor.state.with(|it| it.merge(state.clone()));
        monitor.exchange().await;
    }
    for (key, alert) in state.alerts.iter() {
        let was = before.alerts.get(key).map(|it| it.state);
        match alert.state {
            AlertState::Firing if was != Some(alert.state) => {
                tracing::warn!(rule = alert.rule, labels = ?alert.labels, "alert firing");
            }
            AlertState::Resolved if was != Some(alert.state) => {
                tracing::info!(rule = alert.rule, labels = ?alert.labels, "alert resolved");
            }
            AlertState::Firing | AlertState::Pending | AlertState::Resolved => {}
        }
    }
}

async fn count_logs(monitor: &NodeMonitor, logs: &LogCount) -> f64 {
    let LogCount { text, service, level, within_seconds } = logs.clone();
    let since = monitor.client().now() - Duration::from_secs(within_seconds.into());
    as_float(monitor.telemetry.count_logs(&LogFilter { text, service, level }, since).await)
}

/// Steps all alerts by the reports of nodes and the counts of log rules, and deletes silences that have ended.
fn advance(
    state: &mut AlertingState,
    peers: &[MonitorPeer<MonitorReport>],
    counts: &BTreeMap<String, f64>,
    now: Time,
) {
    let before = state.clone();
    let mut rules = before.all_rules();
    rules.retain(|_, it| !it.is_disabled);
    let has_majority = has_majority(peers);
    for (name, rule) in &rules {
        let values = match &rule.metric {
            Some(query) if has_majority || query.name == MAJORITY => values(name, query, peers),
            None if has_majority => counts.get(*name).map(|it| GroupValues {
                groups: [(Labels::new(), *it)].into(),
                ..GroupValues::default()
            }),
            Some(_) | None => None,
        };
        if let Some(values) = values {
            observe(state, (name, rule), &values, now);
        }
    }
    for (key, alert) in before.alerts.iter().filter(|(_, it)| !rules.contains_key(&it.rule)) {
        state.alerts.set(key, alert.clone().step(AlertEvaluation::Clear(0), now), now);
    }
    for (name, _) in before.silences.iter().filter(|(_, it)| it.ends_at <= now) {
        state.silences.set(name, None, now);
    }
}

fn readings(peer: &MonitorPeer<MonitorReport>) -> Option<&BTreeMap<String, GroupedValues>> {
    peer.answer.as_ref()?.readings.as_ref()
}

fn has_majority(peers: &[MonitorPeer<MonitorReport>]) -> bool {
    let counted = || peers.iter().filter(|it| !it.is_evacuated);
    counted().filter(|it| is_up(it)).count() * 2 > counted().count()
}

fn is_up(peer: &MonitorPeer<MonitorReport>) -> bool {
    readings(peer).is_some()
}

/// The values of a rule on a metric; none if a node that is up, or that it names, has a part in all of them and has not given it.
fn values<'a>(
    rule: &str,
    query: &MetricQuery,
    peers: &'a [MonitorPeer<MonitorReport>],
) -> Option<GroupValues<'a>> {
    let (mut rows, mut unknown, mut absent) = (Vec::new(), Vec::new(), Vec::new());
    if query.is_received() {
        // Every node has all received metrics. The one with the longest uptime has missed the fewest points.
        let read = peers
            .iter()
            .filter_map(|it| Some((it.answer.as_ref()?.uptime, readings(it)?.get(rule)?)));
        let read = read.max_by_key(|it| it.0)?.1;
        absent.extend(read.is_empty().then(Labels::new));
        return Some(GroupValues { groups: read.iter().cloned().collect(), unknown, absent });
    }
    for peer in peers {
        if query.name == UP {
            let up = (&Labels::new(), f64::from(u8::from(is_up(peer))));
            rows.extend(query.select(&peer.name, [up].into_iter()));
        } else if let Some(read) = readings(peer).and_then(|it| it.get(rule)) {
            rows.extend(read.iter().cloned());
            if read.is_empty() && query.expects(&peer.name) {
                absent.push(Labels::from([(INSTANCE.to_owned(), peer.name.clone())]));
            }
        } else if (is_up(peer) || query.names(&peer.name)) && !query.is_by_instance() {
            return None;
        } else {
            unknown.push(&peer.name);
        }
    }
    if rows.is_empty() && absent.is_empty() && !unknown.iter().any(|it| query.expects(it)) {
        absent.push(Labels::new());
    }
    Some(GroupValues { groups: query.combine(rows.into_iter()), unknown, absent })
}

/// Steps the alerts of a rule, and begins new ones.
fn observe(
    state: &mut AlertingState,
    (name, rule): (&str, &AlertRule),
    values: &GroupValues<'_>,
    now: Time,
) {
    let known = state.alerts.iter().filter(|(_, it)| it.rule == name);
    let mut alerts: BTreeMap<_, _> = known.map(|(_, it)| (it.labels.clone(), it.clone())).collect();
    let active = alerts.values().filter(|it| it.state != AlertState::Resolved).count();
    let mut room = ALERTS_MAX.saturating_sub(active);
    let absent = values.absent.iter().filter(|_| rule.fires_when_absent()).map(|it| (it, &0.0));
    let breached = values.groups.iter().filter(|it| rule.is_breached(*it.1)).chain(absent);
    let labelled = |it: &Labels| it.clone().into_iter().chain(rule.labels.clone()).collect();
    let breached: BTreeMap<Labels, f64> = breached.map(|it| (labelled(it.0), *it.1)).collect();
    for labels in breached.keys() {
        alerts.entry(labels.clone()).or_insert_with(|| Alert::new(name, labels.clone()));
    }
    let present: BTreeSet<Labels> = values.groups.keys().map(labelled).collect();
    let set_at = state.rules.written_at(name).filter(|_| rule.outlasts_series());
    for (labels, mut alert) in alerts {
        let is_resolved = alert.state == AlertState::Resolved;
        let is_unknown = labels.get(INSTANCE).is_some_and(|it| values.unknown.contains(&it));
        // A change of the rule ends the alert: the series may be gone permanently, or no longer selected.
        let has_vanished = set_at.is_some()
            && alert.rule_set_at == set_at
            && !present.contains(&labels)
            && (alert.state == AlertState::Firing || (!is_resolved && rule.fires_when_absent()));
        let seen = match breached.get(&labels) {
            Some(value) if !is_resolved || room > 0 => AlertEvaluation::Breached(rule, *value),
            None if is_unknown && !is_resolved => continue,
            None if has_vanished => AlertEvaluation::Breached(rule, alert.value),
            Some(_) | None => AlertEvaluation::Clear(rule.keep_firing_seconds),
        };
        if !has_vanished {
            alert.rule_set_at =
                set_at.filter(|_| present.contains(&labels) && breached.contains_key(&labels));
        }
        room -= usize::from(is_resolved && matches!(seen, AlertEvaluation::Breached(..)));
        state.alerts.set(&alert.key(), alert.step(seen, now), now);
    }
}

#[cfg(test)]
mod tests {
    use cluster::transport::NodeId;
    use runtime::disk::DiskMonitor;
    use tokio::time::Instant;

    use super::*;
    use crate::alert::BUILT_IN;
    use crate::samples::SampleStore;

    /// Nodes by letters: `.` is well, `x` down, `e` evacuated and down, `f` has a full disk, `s` a
    /// stalled one, `m` sees no majority, `l` knows of a shard that it does not lead, and `d` has dead letters in
    /// very many shards.
    fn peers(letters: &str) -> Vec<MonitorPeer<MonitorReport>> {
        let peers = letters.chars().zip(1..).map(|(letter, number)| {
            let name = format!("n{number}");
            let row = |label: &str, of: &str, value| ([(label.into(), of.into())].into(), value);
            let (rule, rows) = match letter {
                'f' => ("StorageFull", vec![row(INSTANCE, &name, 1.0)]),
                's' => ("DiskStalled", of_stalled_disk(&name)),
                'm' => ("QuorumLost", vec![row(INSTANCE, &name, 0.0)]),
                'l' => ("ShardLeaderless", vec![row("shard", "0", 0.0)]),
                'd' => {
                    ("DeadLetters", (0..256).map(|it| row("shard", &it.to_string(), 1.0)).collect())
                }
                _ => ("NodeDown", Vec::new()),
            };
            let mut all: BTreeMap<_, _> = BUILT_IN.keys().map(|it| (it.clone(), vec![])).collect();
            all.insert(rule.to_owned(), rows);
            let mut report = MonitorReport::default();
            report.readings = Some(all);
            let answer = (!"xe".contains(letter)).then_some(report);
            let is_evacuated = letter == 'e';
            MonitorPeer { node: NodeId(number), name, is_evacuated, answer }
        });
        peers.collect()
    }

    /// The rows that the rule reads from the metrics of a node whose disk is stalled.
    fn of_stalled_disk(node: &str) -> GroupedValues {
        let (disk, mut samples) = (DiskMonitor::default(), SampleStore::default());
        disk.set_stalled(true);
        samples.take(&operator::disk_metrics(&disk), Instant::now());
        let query = BUILT_IN["DiskStalled"].metric.as_ref().unwrap();
        query.select(node, samples.read(&query.name, query.window()))
    }

    /// The alerts that fire after each state of the cluster has lasted two minutes.
    fn firing(mut state: AlertingState, script: &str) -> Vec<String> {
        for (letters, minute) in script.split(' ').flat_map(|it| [it; 2]).zip(1..) {
            let now = Time(0) + Duration::from_mins(minute);
            advance(&mut state, &peers(letters), &BTreeMap::new(), now);
        }
        let firing = state.alerts.iter().filter(|(_, it)| it.state == AlertState::Firing);
        let named = |it: &Alert| it.labels.values().fold(it.rule.clone(), |all, it| all + " " + it);
        firing.map(|(_, it)| named(it)).collect()
    }

    #[test]
    fn nodes_that_do_not_answer_neither_cause_nor_end_other_alerts() {
        let cases: [(&str, &[&str]); 13] = [
            ("...", &[]),
            ("..x", &["NodeDown n3"]),
            ("..x ...", &[]),
            ("..x ..", &[]),
            ("..f ..x", &["NodeDown n3", "StorageFull n3"]),
            ("..f ..x ...", &[]),
            ("mxx", &["QuorumLost n1"]),
            ("lxx", &[]),
            ("..x mxx", &["NodeDown n3", "QuorumLost n1"]),
            ("mxx ..x", &["NodeDown n3"]),
            ("llx", &["NodeDown n3", "ShardLeaderless 0"]),
            ("fe", &["NodeDown n2", "StorageFull n1"]),
            ("fxe", &[]),
        ];
        for (script, expected) in cases {
            assert_eq!(firing(AlertingState::default(), script), expected, "{script}");
        }
    }

    #[test]
    fn a_stalled_disk_fires_until_it_responds() {
        assert_eq!(firing(AlertingState::default(), ".s."), ["DiskStalled n2"]);
        assert_eq!(firing(AlertingState::default(), ".s. ..."), [""; 0]);
    }

    #[test]
    fn absent_series_fire() {
        let by_node = "name = 'a_total', by = ['instance']";
        let of_node = "name = 'a_total', by = ['instance'], matchers.instance = 'n3'";
        let cases: [(&str, &str, &str, &[&str]); 11] = [
            (
                &of_node.replace(".instance", ".'instance!'"),
                "below = 1",
                "f..",
                &["StorageFull n2"],
            ),
            ("name = 'a_total'", "below = 1", "...", &["StorageFull"]),
            ("name = 'a_total'", "below = 1", "... ..f", &[]),
            ("name = 'a_total'", "below = 1\nabsent = false", "...", &[]),
            ("name = 'a_total'", "above = 0", "...", &[]),
            ("name = 'otel_a_total'", "below = 1", "...", &["StorageFull"]),
            ("name = 'a'", "below = 1", "...", &[]),
            ("name = 'a'", "absent = true\nlabels.team = 'db'", "...", &["StorageFull db"]),
            (by_node, "below = 1", "f.x", &["NodeDown n3", "StorageFull n2"]),
            (of_node, "below = 1", "...", &["StorageFull n3"]),
            (of_node, "below = 1", "..x", &["NodeDown n3"]),
        ];
        for (metric, fields, script, expected) in cases {
            let rule = format!("summary = 'A.'\nmetric = {{ {metric} }}\n{fields}");
            let mut state = AlertingState::default();
            state.rules.set("StorageFull", Some(toml::from_str(&rule).unwrap()), Time(0));
            assert_eq!(firing(state, script), expected, "{rule}: {script}");
        }
    }

    #[test]
    fn series_that_vanish_among_others_are_no_recovery() {
        let host = |name: &str| Labels::from([("host".to_owned(), name.to_owned())]);
        let cases = [
            ("otel_a", "below = 1", true),
            ("otel_a", "below = 1\nabsent = false", false),
            ("roost_a", "below = 1", false),
            ("roost_a", "below = 1\nabsent = true", true),
            ("roost_a_total", "below = 1", true),
            ("otel_a_total", "above = -1\nabsent = false", false),
        ];
        for (metric, fields, goes_on) in cases {
            let text = format!(
                "summary = 'A.'\nmetric = {{ name = '{metric}', by = ['host'] }}\n{fields}"
            );
            let (mut state, mut rule): (_, AlertRule) =
                (AlertingState::default(), toml::from_str(&text).unwrap());
            let mut fires = |rule: &AlertRule, hosts: &[&str], second| {
                let groups = hosts.iter().map(|it| (host(it), 0.0)).collect();
                state.rules.set("A", Some(rule.clone()), Time(second));
                observe(
                    &mut state,
                    ("A", rule),
                    &GroupValues { groups, ..GroupValues::default() },
                    Time(second),
                );
                state.alerts.get(&Alert::new("A", host("a")).key()).unwrap().state
                    == AlertState::Firing
            };
            assert!(fires(&rule, &["a", "b"], 1), "{text}");
            assert_eq!(fires(&rule, &["b"], 2), goes_on, "{text}");
            rule.summary = "B.".to_owned();
            assert!(!fires(&rule, &["b"], 3), "{text}");
        }
    }

    #[test]
    fn a_rule_has_a_limited_number_of_alerts() {
        assert_eq!(firing(AlertingState::default(), "d d").len(), ALERTS_MAX);
    }
}
