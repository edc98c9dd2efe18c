//! Routes for operators: alerts, rules, silences and receivers. Lists are those of the node that answers.

use std::collections::BTreeSet;
use std::sync::Arc;

use axum::response::Response;
use config::load::nearest;
use entity::route::Access;
use entity::{Method, Permission, Problem, ProblemClass};
use gateway::action::{ActionSpec, EmptyBody};
use gateway::page::PageSpec;
use gateway::part::Mount;
use gateway::problem::{INVALID_INPUT, NOT_FOUND, OUTCOME_UNKNOWN};
use schemars::JsonSchema;
use serde::Serialize;
use serde::de::DeserializeOwned;
use serde_json::json;

use crate::alert::{
    Alert, AlertNotification, AlertReceiver, AlertRule, AlertSilence, AlertingState, BUILT_IN,
    LastWriteMap, UP, is_name,
};
use crate::monitor::NodeMonitor;
use crate::samples::{BUCKETS, flatten};

/// Most rules of operators, most silences, and most receivers. All nodes exchange all of them.
const ENTRIES_MAX: usize = 50;

const ALERTS: Permission = Permission::of("alerts").essential();

const FULL: ProblemClass = ProblemClass { status: 409, code: "alerting_limit" };
const NOT_SENT: ProblemClass = ProblemClass { status: 502, code: "alert_not_sent" };

/// An item of configuration that operators set by name.
trait NamedAlertConfig: DeserializeOwned + JsonSchema + PartialEq + Send + 'static {
    fn table(state: &mut AlertingState) -> &mut LastWriteMap<Self>;

    /// The entry as it is stored, or a sentence that says what is wrong with it.
    fn checked(self, monitor: &NodeMonitor) -> Result<Self, String>;

    /// The metric of roost that it cannot work without.
    fn own_metric(&self) -> Option<&str> {
        None
    }
}

/// An alert, and the silences that it is under.
#[derive(JsonSchema, Serialize)]
struct AlertView {
    alert: Alert,
    /// The names of the silences.
    silenced_by: Vec<String>,
}

/// An alerting rule with its name.
#[derive(JsonSchema, Serialize)]
struct AlertRuleView {
    name: String,
    /// Whether there is a built-in rule of this name.
    is_built_in: bool,
    /// Whether an operator has set it.
    is_custom: bool,
    /// Its condition as an expression for Prometheus; none for a rule on logs.
    expr: Option<String>,
    rule: AlertRule,
}

/// A silence with its name.
#[derive(JsonSchema, Serialize)]
struct AlertSilenceView {
    name: String,
    silence: AlertSilence,
}

/// A receiver with its name.
#[derive(JsonSchema, Serialize)]
struct AlertReceiverView {
    name: String,
    receiver: AlertReceiver,
    /// Whether it was restored without its sealing key. It gets nothing until it is set again.
    is_locked: bool,
}

/// The result of a change.
#[derive(JsonSchema, Serialize)]
struct AlertingChange {
    /// The nodes that have it on their disks. The others get it when they are back.
    stored_on: Vec<String>,
}

/// The result of a test.
#[derive(JsonSchema, Serialize)]
struct AlertSent {}

/// Adds all routes.
pub(crate) fn add(node: &mut Mount<'_>, monitor: &Arc<NodeMonitor>) {
    let summary = "Lists the firing alerts, the pending ones, and those resolved within a day.";
    let page = PageSpec::json("ListAlerts", "/v2/operator/alerts", summary);
    list(node, monitor, &page, |monitor, state| async move {
        let silences = state.silencer(monitor.client().now());
        let view =
            |(_, it): (_, &Alert)| AlertView { silenced_by: silences(it), alert: it.clone() };
        let mut alerts: Vec<_> = state.alerts.iter().map(view).collect();
        alerts.sort_by_key(|it| it.alert.state);
        alerts
    });
    let summary = "Lists the alerting rules, the built-in ones included.";
    let page = PageSpec::json("ListAlertRules", "/v2/operator/alert-rules", summary);
    list(node, monitor, &page, |_, state| async move {
        let view = |(name, rule): (&String, &AlertRule)| AlertRuleView {
            name: name.clone(),
            is_built_in: BUILT_IN.contains_key(name),
            is_custom: state.rules.get(name).is_some(),
            expr: rule.expression(),
            rule: rule.clone(),
        };
        state.all_rules().into_iter().map(view).collect()
    });
    let page =
        PageSpec::json("ListSilences", "/v2/operator/silences", "Lists the silences of alerts.");
    list(node, monitor, &page, |_, state| async move {
        let all = state.silences.iter();
        all.map(|(name, it)| AlertSilenceView { name: name.clone(), silence: it.clone() }).collect()
    });
    let summary = "Lists the receivers of alerts.";
    let page = PageSpec::json("ListAlertReceivers", "/v2/operator/alert-receivers", summary);
    list(node, monitor, &page, |_, state| async move {
        let all = state.receivers.iter();
        all.map(|(name, it)| AlertReceiverView {
            name: name.clone(),
            receiver: it.clone(),
            is_locked: it.is_locked(),
        })
        .collect()
    });
    let summary =
        "Lists the metrics that alerting rules can name, with the rules that match no series.";
    let page = PageSpec::json("ListAlertMetrics", "/v2/operator/alert-metrics", summary);
    list(node, monitor, &page, |monitor, _| async move { list_metrics(&monitor).await });
    node.permit(
        ALERTS.metrics(),
        &["ListAlertMetrics", "ListAlertRules", "ListAlerts", "ListSilences"],
    );
    // The address of a receiver is a secret.
    node.permit(ALERTS, &["ListAlertReceivers", "TestAlertReceiver"]);
    add_changes(node, monitor);
}

fn add_changes(node: &mut Mount<'_>, monitor: &Arc<NodeMonitor>) {
    changes::<AlertRule>(
        node,
        monitor,
        "/v2/operator/alert-rules/{name}",
        [
            ("SetAlertRule", "Sets an alerting rule. It replaces a built-in one of its name."),
            (
                "DeleteAlertRule",
                "Deletes a rule of an operator. A built-in one of its name counts again.",
            ),
        ],
    );
    changes::<AlertSilence>(
        node,
        monitor,
        "/v2/operator/silences/{name}",
        [
            ("SetSilence", "Sets a silence: matching alerts send no notification that they fire."),
            ("DeleteSilence", "Ends a silence."),
        ],
    );
    changes::<AlertReceiver>(
        node,
        monitor,
        "/v2/operator/alert-receivers/{name}",
        [
            (
                "SetAlertReceiver",
                "Sets a receiver of alerts. A new one is notified of those that fire.",
            ),
            ("DeleteAlertReceiver", "Deletes a receiver of alerts."),
        ],
    );
    let test = ActionSpec {
        name: "TestAlertReceiver",
        method: Method::Post,
        path: "/v2/operator/alert-receivers/{name}/test",
        summary: "Sends a receiver a notification of an alert with the name `Test`.",
        problems: &[NOT_SENT],
    };
    node.action(&test, monitor, |monitor, name, EmptyBody {}| send_test(monitor, name));
}

fn list<T: JsonSchema + Serialize + 'static, F: Future<Output = Vec<T>> + Send + 'static>(
    node: &mut Mount<'_>,
    monitor: &Arc<NodeMonitor>,
    page: &PageSpec,
    read: fn(Arc<NodeMonitor>, AlertingState) -> F,
) {
    let items = node.description.schema::<Vec<T>>();
    let schema =
        json!({ "type": "object", "required": ["items"], "properties": { "items": items } });
    let (access, problems, monitor) = (Access::Operator, &[NOT_FOUND], Arc::clone(monitor));
    node.page(&PageSpec { access, schema, problems, list: Some("items"), ..*page }, move |_| {
        let reading = read(Arc::clone(&monitor), monitor.state.with(|it| it.clone()));
        async move {
            let items = reading.await;
            Ok(Response::new(json!({ "items": items }).to_string().into()))
        }
    });
}

/// Adds `PUT` and `DELETE`, each with its name and summary.
fn changes<T: NamedAlertConfig>(
    node: &mut Mount<'_>,
    monitor: &Arc<NodeMonitor>,
    path: &'static str,
    [put, delete]: [(&'static str, &'static str); 2],
) {
    let problems = &[FULL, OUTCOME_UNKNOWN];
    let action = |method, (name, summary)| ActionSpec { name, method, path, summary, problems };
    node.permit(ALERTS, &[put.0, delete.0]);
    node.action(&action(Method::Put, put), monitor, |monitor, name, it: T| {
        change(monitor, name, Some(it))
    });
    node.action(&action(Method::Delete, delete), monitor, |monitor, name, EmptyBody {}| {
        change::<T>(monitor, name, None)
    });
}

async fn change<T: NamedAlertConfig>(
    monitor: Arc<NodeMonitor>,
    name: String,
    entry: Option<T>,
) -> Result<AlertingChange, Problem> {
    if !is_name(&name) {
        let why = "A name has 1 to 64 ASCII letters, digits and underscores, and no digit first.";
        return Err(INVALID_INPUT.because(why));
    }
    let entry = entry.map(|it| it.checked(&monitor)).transpose();
    let entry = entry.map_err(|why| INVALID_INPUT.because(why))?;
    if let Some(metric) = entry.as_ref().and_then(T::own_metric).map(str::to_owned) {
        let names = own_names(&monitor).await;
        if !names.contains(&metric) {
            let nearest = nearest(&metric, names.iter().map(String::as_str));
            let why = format!("There is no metric `{metric}`. The nearest one is `{nearest}`.");
            return Err(INVALID_INPUT.because(why));
        }
    }
    // A node that was away has to know the write that this one replaces.
    monitor.exchange().await;
    monitor.state.with(|state| {
        let receiver = state.receivers.get(&name).cloned();
        let table = T::table(state);
        if entry.is_some() && table.get(&name).is_none() && table.iter().count() >= ENTRIES_MAX {
            return Err(FULL.because(format!("There are {ENTRIES_MAX} already. Delete one first.")));
        }
        table.set(&name, entry, monitor.client().now());
        if state.receivers.get(&name) != receiver.as_ref() {
            state.forget_notified(&name, |_| true, monitor.client().now());
        }
        Ok(())
    })?;
    let peers = monitor.exchange().await.into_iter();
    let stored = peers.filter(|it| it.answer.as_ref().is_some_and(|it| it.is_stored));
    let stored_on: Vec<_> = stored.map(|it| it.name).collect();
    if stored_on.is_empty() {
        return Err(OUTCOME_UNKNOWN.because("The change is in effect, but on no disk yet."));
    }
    Ok(AlertingChange { stored_on })
}

async fn send_test(monitor: Arc<NodeMonitor>, name: String) -> Result<AlertSent, Problem> {
    let receiver = monitor.state.with(|it| it.receivers.get(&name).cloned());
    let receiver = receiver.ok_or_else(|| NOT_FOUND.because("There is no such receiver."))?;
    let now = monitor.client().now();
    let alert = Alert::firing("Test", "An operator has asked for this test.", now);
    let notification = AlertNotification::single(&name, &receiver, alert);
    let sent = monitor.notifier.send(&notification, now).await;
    sent.map(|()| AlertSent {}).map_err(|why| NOT_SENT.because(format!("Not sent: {why}.")))
}

impl NamedAlertConfig for AlertRule {
    fn table(state: &mut AlertingState) -> &mut LastWriteMap<Self> {
        &mut state.rules
    }

    fn checked(self, _: &NodeMonitor) -> Result<Self, String> {
        self.check().map(|()| self)
    }

    fn own_metric(&self) -> Option<&str> {
        let query = self.metric.as_ref().filter(|it| !self.is_disabled && !it.is_received())?;
        Some(&query.name)
    }
}

impl NamedAlertConfig for AlertSilence {
    fn table(state: &mut AlertingState) -> &mut LastWriteMap<Self> {
        &mut state.silences
    }

    fn checked(self, monitor: &NodeMonitor) -> Result<Self, String> {
        self.check(monitor.client().now()).map(|()| self)
    }
}

impl NamedAlertConfig for AlertReceiver {
    fn table(state: &mut AlertingState) -> &mut LastWriteMap<Self> {
        &mut state.receivers
    }

    fn checked(self, monitor: &NodeMonitor) -> Result<Self, String> {
        self.normalized(&monitor.notifier.senders)
    }
}

/// Metrics that are read at a scrape, and have series only at some times or on some nodes. Those of the built-in rules are
/// known anyway.
const OCCASIONAL: &str = "\
    roost_backup_age_seconds roost_blob_bytes roost_blob_copies roost_certificate_remaining_seconds \
    roost_clock_ahead_seconds roost_consumer_lag_events roost_copy_applied_index roost_copy_term \
    roost_cost_seconds_total roost_node_load roost_nodes_recommended roost_queue_jobs roost_shard_activation \
    roost_shard_entities_in_memory roost_shard_lag_max_entries roost_shard_outbox_bytes roost_shard_queued \
    roost_shard_wake_ups roost_shared_cache_operations_total roost_upstream_server_requests roost_wait_max_seconds";

/// A metric that rules can name.
#[derive(JsonSchema, Serialize)]
pub(crate) struct AlertMetric {
    name: String,
    /// The rules on it that match no series on any node that answers.
    rules_without_series: Vec<String>,
}

/// The names of roost's own metrics, also of those that have no series yet.
async fn own_names(monitor: &NodeMonitor) -> BTreeSet<String> {
    let families = operator::metrics(&monitor.gateway).await;
    let mut names: BTreeSet<_> = flatten(&families).map(|it| it.0).collect();
    for name in monitor.gateway.metrics.names_without_series() {
        // Of those that are kept with labels, only histograms end in their unit.
        if name.ends_with("_seconds") {
            names.extend(["_count", "_sum"].map(|it| format!("{name}{it}")));
        } else {
            names.insert(name);
        }
    }
    names.extend(BUILT_IN.values().filter_map(|it| Some(it.metric.as_ref()?.name.clone())));
    names.extend(OCCASIONAL.split(' ').map(str::to_owned));
    names
}

/// roost's own metrics, the received ones, and those that rules name.
async fn list_metrics(monitor: &NodeMonitor) -> Vec<AlertMetric> {
    let (mut names, peers) = tokio::join!(own_names(monitor), monitor.exchange());
    let received: Vec<_> = monitor.received.with(|it| it.1.names().cloned().collect());
    names.extend(received.iter().map(|it| it.strip_suffix(BUCKETS).unwrap_or(it).to_owned()));
    let readings: Vec<_> =
        peers.iter().filter_map(|it| it.answer.as_ref()?.readings.as_ref()).collect();
    let (state, mut unmatched) = (monitor.state.with(|it| it.clone()), Vec::new());
    for (name, rule) in state.all_rules() {
        let Some(query) = rule.metric.as_ref().filter(|it| it.name != UP) else { continue };
        // A node reads nothing for a rule that is disabled, or before its first sample.
        let mut read = readings.iter().filter_map(|it| it.get(name)).peekable();
        if read.peek().is_some() && read.all(Vec::is_empty) {
            names.insert(query.name.clone());
            unmatched.push((&query.name, name));
        }
    }
    let metric = |name: String| {
        let rules = unmatched.iter().filter(|it| *it.0 == name).map(|it| it.1.clone());
        AlertMetric { rules_without_series: rules.collect(), name }
    };
    names.into_iter().map(metric).collect()
}
