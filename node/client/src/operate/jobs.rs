//! `roost queues`: the job queues of a cluster, their running jobs and dead letters.

use std::io::{self, Write};

use axum::http::Method;
use base::jobs::api::{JobStage, JobView};
use base::jobs::operate::QueueStatus;
use boot::world;
use clap::Args;
use entity::Time;
use serde::de::DeserializeOwned;
use serde_json::{Value, json};

use super::asking::{Asking, OperateError};
use super::progress::{hint, print_hint};
use super::table::{Table, or_dash, yes};

/// Shows the job queues of a cluster; with a queue, its running jobs and dead letters.
#[derive(Args, Clone, Debug)]
#[command(after_help = EXAMPLES)]
pub struct Jobs {
    /// The queue, such as media.process.
    queue: Option<String>,
    /// The dead letter to send again, or `all` of them.
    #[arg(long, value_name = "JOB", requires = "queue", group = "act")]
    retry: Option<String>,
    /// The job to cancel or the dead letter to discard, or `all` dead letters.
    #[arg(long, value_name = "JOB", requires = "queue", group = "act")]
    discard: Option<String>,
    /// Hands out no more jobs of the queue. Jobs that run go on.
    #[arg(long, requires = "queue", group = "act")]
    pause: bool,
    /// Hands out jobs again.
    #[arg(long, requires = "queue", group = "act")]
    resume: bool,
    #[command(flatten)]
    asking: Asking,
}

const EXAMPLES: &str = "\
Examples:
  roost queues list
  roost queues show notifications.web_push
  roost queues retry notifications.web_push all
  roost queues discard notifications.web_push all
  roost queues pause notifications.web_push
  roost queues resume notifications.web_push

Blocked jobs wait for others of their group, delayed ones for their time.";

/// Items of one answer.
const PAGE: &str = "limit=100";

impl Jobs {
    /// Does what the flags say, and prints how the queues are doing.
    ///
    /// # Errors
    ///
    /// [`OperateError`]
    pub async fn run(self) -> Result<(), OperateError> {
        let text = match &self.queue {
            None => {
                let answer = self.asking.send(Method::GET, &format!("queues?{PAGE}"), None).await?;
                hint(
                    &self.asking,
                    &answer["queues"],
                    "There are no queues. One appears with its first job.",
                );
                if self.asking.json {
                    format!("{answer}\n")
                } else {
                    let queues: Vec<QueueStatus> = read(&answer["queues"])?;
                    let silent = queues.iter().map(|it| it.silent_partitions).sum();
                    queue_table(&queues, world::now()) + &missing(silent)
                }
            }
            Some(queue) => {
                self.act(queue).await?;
                let has_acted =
                    self.pause || self.resume || self.retry.is_some() || self.discard.is_some();
                match self.inspect(queue).await {
                    Err(OperateError::Refused(why))
                        if has_acted && why.starts_with("scope_missing") =>
                    {
                        let done = "The change is made. Listing the jobs needs the scope all.\n";
                        (if self.asking.json { "{}\n" } else { done }).to_owned()
                    }
                    listed => listed?,
                }
            }
        };
        // A closed output is no failure.
        io::stdout().write_all(text.as_bytes()).ok();
        Ok(())
    }

    async fn act(&self, queue: &str) -> Result<(), OperateError> {
        let send = |method, path: String, body| async move {
            self.asking.send(method, &format!("queues/{queue}/{path}"), body).await
        };
        if self.pause || self.resume {
            send(Method::PUT, "pause".to_owned(), Some(json!({ "is_paused": self.pause }))).await?;
        }
        match self.retry.as_deref() {
            Some(ALL) => {
                send(Method::POST, "sweep".to_owned(), Some(json!({ "sweep": "retry_dead" })))
                    .await?;
            }
            Some(job) => {
                send(Method::POST, format!("jobs/{job}/retry"), Some(json!({}))).await?;
            }
            None => {}
        }
        match self.discard.as_deref() {
            Some(ALL) => {
                send(Method::POST, "sweep".to_owned(), Some(json!({ "sweep": "discard_dead" })))
                    .await?;
            }
            Some(job) => {
                send(Method::DELETE, format!("jobs/{job}"), None).await?;
            }
            None => {}
        }
        Ok(())
    }

    async fn inspect(&self, queue: &str) -> Result<String, OperateError> {
        let list = |of: &'static str| async move {
            let path = format!("queues/{queue}/jobs?of={of}&{PAGE}");
            self.asking.send(Method::GET, &path, None).await
        };
        let (running, dead) = (list("running").await?, list("dead").await?);
        if self.asking.json {
            let both = json!({ "running": running["jobs"], "dead": dead["jobs"] });
            return Ok(format!("{both}\n"));
        }
        let mut jobs: Vec<JobView> = read(&running["jobs"])?;
        jobs.extend(read::<Vec<JobView>>(&dead["jobs"])?);
        if jobs.is_empty() {
            print_hint("The queue has no running job and no dead letter.");
        }
        let is_cut = [&running, &dead].iter().any(|it| !it["next"].is_null());
        let more =
            if is_cut { "There are more: the first 100 of each kind are shown.\n" } else { "" };
        let silent = running["silent_partitions"].as_u64().and_then(|it| u32::try_from(it).ok());
        Ok(job_table(&jobs, world::now()) + more + &missing(silent.unwrap_or_default()))
    }
}

/// Every dead letter.
const ALL: &str = "all";

fn read<T: DeserializeOwned>(answer: &Value) -> Result<T, OperateError> {
    T::deserialize(answer).map_err(OperateError::Answer)
}

/// Warning about partitions that have not answered.
fn missing(silent_partitions: u32) -> String {
    match silent_partitions {
        0 => String::new(),
        count => format!("No answer from {count} partitions: their jobs are missing.\n"),
    }
}

/// A row for each queue.
pub fn queue_table(queues: &[QueueStatus], now: Time) -> String {
    let head = [
        "queue", "serves", "oldest", "ready", "blocked", "delayed", "running", "dead", "done",
        "failed",
    ];
    let mut table = Table::new(&head);
    for QueueStatus { queue, is_paused, counts, oldest_ready_at, .. } in queues {
        let oldest = oldest_ready_at.map_or_default(|it| seconds(now, it));
        let numbers = [
            counts.ready,
            counts.blocked,
            counts.delayed,
            counts.running,
            counts.dead,
            counts.done,
            counts.failed,
        ];
        let mut row = vec![queue.to_string(), yes(!is_paused), or_dash(&oldest)];
        row.extend(numbers.iter().map(ToString::to_string));
        table.row(row);
    }
    table.to_string()
}

/// A row for each job.
pub fn job_table(jobs: &[JobView], now: Time) -> String {
    let mut table =
        Table::new(&["job", "is", "since", "node", "progress", "attempts", "error", "payload"]);
    for job in jobs {
        let (is, since, node) = match job.stage {
            JobStage::Ready => ("ready", None, None),
            JobStage::Blocked => ("blocked", None, None),
            JobStage::Delayed(_) => ("delayed", None, None),
            JobStage::Running(it) if it.is_cancelled => ("cancelled", Some(it.since), it.worker),
            JobStage::Running(it) => ("running", Some(it.since), it.worker),
            JobStage::Dead(since) => ("DEAD", Some(since), None),
        };
        let total = job.progress.total.map_or_default(|it| format!("/{it}"));
        table.row(vec![
            job.job.to_string(),
            is.to_owned(),
            or_dash(&since.map_or_default(|it| seconds(now, it))),
            or_dash(&node.map_or_default(|it| it.node.to_string())),
            format!("{}{total}", job.progress.done),
            job.attempts.to_string(),
            or_dash(&short(job.error.as_deref().unwrap_or_default())),
            short(&job.payload),
        ]);
    }
    table.to_string()
}

fn seconds(now: Time, since: Time) -> String {
    format!("{} s", now.since(since).as_secs())
}

/// The beginning of a text, on one line.
fn short(text: &str) -> String {
    const CHARS: usize = 40;
    let line: String = text.chars().map(|it| if it.is_control() { ' ' } else { it }).collect();
    if line.chars().count() <= CHARS {
        line
    } else {
        line.chars().take(CHARS).chain(['…']).collect()
    }
}
