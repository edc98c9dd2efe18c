//! Prometheus metrics of this node, served at `/metrics`.

use std::collections::BTreeMap;
use std::time::Duration;

use base::jobs::api::QueueId;
use boot::world::{self, TimeUsage};
use bytes::Bytes;
use client::status::ConsumerStatus;
use cluster::slots::META;
use entity::{Problem, Time};
use futures::FutureExt;
use futures::future::join4;
use gateway::Gateway;
use gateway::job_runner::survey::{QueueSurvey, survey};
use gateway::metrics::{add, add_gauge, add_gauges, as_float};
use gateway::problem::INTERNAL;
use prometheus::proto::{Bucket, Histogram, Metric, MetricFamily, MetricType};
use prometheus::{IntCounter, IntCounterVec, Opts, Registry, TextEncoder};
use runtime::client::Client;
use runtime::disk::{DiskMonitor, SYNC_BUCKETS};
use runtime::report::{CopyReport, LedReport, NodeReport};
use tokio::time::timeout;

use crate::consumers::ConsumerSurvey;
use crate::load;

/// Timeout for querying queues: the node's metrics matter most when shards are unresponsive.
const QUEUES_MAX: Duration = Duration::from_secs(1);

/// A metric of a replica.
type ReplicaMetric = (&'static str, &'static str, fn(&CopyReport) -> u64);

/// A metric of a shard, on the node that leads it.
type LeaderMetric = (&'static str, &'static str, fn(&LedReport) -> u64);

const OF_COPIES: [ReplicaMetric; 5] = [
    (
        "roost_copy_applied_index",
        "Raft log index up to which the replica has applied entries.",
        |it| it.applied,
    ),
    (
        "roost_copy_lag_entries",
        "Raft log entries that the replica has received, and not synced or not applied yet.",
        |it| it.lag,
    ),
    ("roost_copy_term", "Raft term of the replica.", |it| it.term),
    ("roost_copy_failed", "1 if the replica has failed and stopped.", |it| {
        u64::from(it.failure.is_some())
    }),
    ("roost_copy_leads", "1 if this node is the leader of the shard.", |it| {
        u64::from(it.led.is_some())
    }),
];

const OF_LED: [LeaderMetric; 9] = [
    ("roost_shard_serving", "1 if the leader of the shard serves requests.", |it| {
        u64::from(it.is_serving)
    }),
    (
        "roost_shard_activation",
        "Activation number of the shard, raised by each change of leader.",
        |it| it.activation,
    ),
    ("roost_shard_queued", "Requests and messages in the shard's queue.", |it| it.queued),
    ("roost_shard_entities_in_memory", "Entities of the shard in memory.", |it| {
        it.entities_in_memory
    }),
    ("roost_shard_outbox_bytes", "Bytes of unacknowledged envelopes in the outbox.", |it| {
        it.outbox_bytes
    }),
    ("roost_shard_wake_ups", "Scheduled wake-ups.", |it| it.wake_ups),
    ("roost_shard_quarantined", "Quarantined entities, to be released by an operator.", |it| {
        it.quarantined
    }),
    ("roost_shard_dead_letters", "Dead letters, to be redriven or deleted by an operator.", |it| {
        it.dead_letters
    }),
    (
        "roost_shard_lag_max_entries",
        "Replication lag of the slowest replica, in log entries.",
        |it| it.lag_max,
    ),
];

/// All metrics of this node, in the Prometheus text format.
pub(crate) async fn text(gateway: &Gateway) -> Result<Bytes, Problem> {
    let text = TextEncoder::new().encode_to_string(&metrics(gateway).await);
    text.map(Bytes::from).map_err(|error| INTERNAL.because(error.to_string()))
}

/// All metrics of this node. It takes two seconds at most if shards do not answer.
pub async fn metrics(gateway: &Gateway) -> Vec<MetricFamily> {
    let client = &gateway.client;
    let queues = timeout(QUEUES_MAX, survey(client)).map(Result::unwrap_or_default);
    let consumers = ConsumerSurvey::led_here(client);
    let (report, queues, led, load) =
        join4(client.node().report(), queues, consumers, load::metrics(client)).await;
    let mut families = gateway.metrics.gather();
    families.extend(of_node(&report).gather());
    families.extend(disk_metrics(client.node().disk()));
    families.extend(of_memory(client).gather());
    families.extend(load.gather());
    families.extend(of_tasks(client).gather());
    families.extend(of_queues(&queues, client.now()).gather());
    families.extend(of_consumers(&led.consumers, client.now()).gather());
    families
}

/// The metrics from the node's current report.
fn of_node(report: &NodeReport) -> Registry {
    let registry = Registry::new();
    let set = |name: &str, help: &str, value: f64| add_gauge(&registry, name, help, value);
    let deliveries = "Channel items delivered to subscribed clients.";
    let deliveries = IntCounter::new("roost_deliveries_total", deliveries).expect("sound names");
    deliveries.inc_by(report.traffic.deliveries);
    add(&registry, deliveries);
    set("roost_sockets", "Open WebSocket connections.", as_float(report.traffic.sockets));
    set("roost_log_bytes", "Size of the write-ahead log.", as_float(report.log_bytes));
    let is_full = u64::from(report.is_storage_full);
    set(
        "roost_storage_full",
        "1 if the disk is nearly full and only deletes are accepted.",
        as_float(is_full),
    );
    set(
        "roost_storage_used_bytes",
        "Disk space used by the data folder.",
        as_float(report.used_bytes),
    );
    set("roost_storage_free_bytes", "Free disk space.", as_float(report.free_bytes));
    if let Some(ahead) = report.clock_ahead_micros {
        let help = "Clock skew: seconds ahead of the median clock of all nodes.";
        let seconds = Duration::from_micros(ahead.unsigned_abs()).as_secs_f64();
        set("roost_clock_ahead_seconds", help, seconds.copysign(if ahead < 0 { -1. } else { 1. }));
    }
    let is_wrong = u64::from(report.is_clock_wrong);
    let help = "1 if the clock skew is too large, or no majority of the clocks agrees.";
    set("roost_clock_wrong", help, as_float(is_wrong));
    set(
        "roost_resident_bytes",
        "Resident memory of the process.",
        as_float(world::resident_bytes()),
    );
    let cpu = TimeUsage::by_process().cpu.as_secs_f64();
    set("roost_cpu_seconds", "CPU time used by the process since its start.", cpu);

    for (name, help, of) in OF_COPIES {
        let gauges = add_gauges(&registry, name, help, &["shard"]);
        for copy in &report.copies {
            gauges.with_label_values(&[shard(copy)]).set(as_float(of(copy)));
        }
    }
    for (name, help, of) in OF_LED {
        let gauges = add_gauges(&registry, name, help, &["shard"]);
        let led = report.copies.iter().filter_map(|it| Some((it, it.led.as_ref()?)));
        led.for_each(|(it, led)| gauges.with_label_values(&[shard(it)]).set(as_float(of(led))));
    }
    registry
}

/// Whether the disk is stalled, and how long its fsyncs take.
pub fn disk_metrics(disk: &DiskMonitor) -> Vec<MetricFamily> {
    let help = "1 if a write to the log has been waiting for the disk for ten seconds.";
    let registry = Registry::new();
    add_gauge(&registry, "roost_disk_stalled", help, f64::from(u8::from(disk.is_stalled())));

    let times = disk.sync_times();
    let bucket = |(bound, count)| {
        let mut bucket = Bucket::default();
        bucket.set_upper_bound(bound);
        bucket.set_cumulative_count(count);
        bucket
    };
    let mut histogram = Histogram::default();
    histogram.set_bucket(SYNC_BUCKETS.into_iter().zip(times.within).map(bucket).collect());
    histogram.set_sample_count(times.count);
    histogram.set_sample_sum(times.sum.as_secs_f64());
    let (mut syncs, mut metric) = (MetricFamily::default(), Metric::default());
    metric.set_histogram(histogram);
    syncs.set_name("roost_log_sync_seconds".to_owned());
    syncs.set_help("Durations of the fsyncs of the write-ahead log.".to_owned());
    syncs.set_field_type(MetricType::HISTOGRAM);
    syncs.set_metric(vec![metric]);
    registry.gather().into_iter().chain([syncs]).collect()
}

/// The anonymous memory of the process, by what holds it.
fn of_memory(client: &Client) -> Registry {
    let help = "Anonymous memory of the process by holder.";
    let registry = Registry::new();
    let gauges = add_gauges(&registry, "roost_memory_bytes", help, &["holder"]);
    let mut holders = client.node().memory_bytes();
    let counted: u64 = holders.iter().map(|it| it.1).sum();
    holders.extend(world::anonymous_bytes().map(|all| ("other", all.saturating_sub(counted))));
    for (holder, bytes) in holders {
        gauges.with_label_values(&[holder]).set(as_float(bytes));
    }
    registry
}

/// How often supervised tasks have failed.
fn of_tasks(client: &Client) -> Registry {
    let help = "Failures of supervised tasks. Each is restarted: a session by its client, a job by its queue.";
    let restarts = IntCounterVec::new(Opts::new("roost_task_restarts_total", help), &["task"]);
    let (registry, restarts) = (Registry::new(), restarts.expect("sound names"));
    for (task, count) in client.supervisor().restarts() {
        restarts.with_label_values(&[task]).inc_by(count);
    }
    add(&registry, restarts);
    registry
}

/// The jobs in the queue partitions that this node leads. The sum over all nodes is the total.
fn of_queues(queues: &BTreeMap<QueueId, QueueSurvey>, now: Time) -> Registry {
    let registry = Registry::new();
    let add = |name: &str, help: &str, labels: &[&str]| add_gauges(&registry, name, help, labels);
    let jobs = add("roost_queue_jobs", "Jobs of a queue by state.", &["queue", "state"]);
    let oldest = "Age of the oldest job of a queue that is ready to run, in seconds.";
    let oldest = add("roost_queue_oldest_ready_seconds", oldest, &["queue"]);
    for (queue, QueueSurvey { counts, oldest_ready_at }) in queues {
        let queue = queue.to_string();
        let states = [
            ("ready", counts.ready),
            ("blocked", counts.blocked),
            ("delayed", counts.delayed),
            ("running", counts.running),
            ("dead", counts.dead),
        ];
        for (state, count) in states {
            jobs.with_label_values(&[&queue[..], state]).set(as_float(count));
        }
        let age = oldest_ready_at.map_or(Duration::ZERO, |it| now.since(it));
        oldest.with_label_values(&[&queue]).set(age.as_secs_f64());
    }
    registry
}

/// The lag of consumers of events in the shards that this node leads.
fn of_consumers(consumers: &[ConsumerStatus], now: Time) -> Registry {
    let registry = Registry::new();
    let set = |name: &str, help: &str, of: &dyn Fn(&ConsumerStatus) -> f64| {
        let gauges = add_gauges(&registry, name, help, &["consumer", "shard"]);
        for it in consumers {
            gauges.with_label_values(&[&it.name, &it.shard.to_string()]).set(of(it));
        }
    };
    let help = "Events of a shard that the consumer has not handled.";
    set("roost_consumer_lag_events", help, &|it| as_float(it.lag));
    let help = "Age of the oldest event that the consumer has not handled, in seconds.";
    let age = |it: &ConsumerStatus| it.oldest_at.map_or(Duration::ZERO, |at| now.since(at));
    set("roost_consumer_lag_seconds", help, &|it| age(it).as_secs_f64());
    let help =
        "1 if events that the consumer has not handled are no longer kept: it has to rebuild.";
    set("roost_consumer_behind", help, &|it| f64::from(u8::from(it.is_behind)));
    registry
}

fn shard(copy: &CopyReport) -> String {
    if copy.shard == META.0 { "meta".to_owned() } else { copy.shard.to_string() }
}
