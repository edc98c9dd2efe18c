//! `roost queues`: the job queues of a cluster, their running jobs and dead letters.

use std::io::{self, Write};

use axum::http::Method;
use base::jobs::api::{JobStage, JobView};
use base::jobs::operate::QueueStatus;
use boot::world;
use clap::{Args, Subcommand};
use entity::Time;
use serde_json::{Value, json};

use super::options::{ClientOptions, OperateError, hint, print_hint, read};
use super::pages::{PAGE_ITEMS_MAX, PageRequest, read_pages};
use super::table::{TextTable, or_dash, yes};

/// The verbs of `roost queues`.
#[derive(Clone, Debug, Subcommand)]
pub enum QueueVerb {
    /// Lists the queues with their numbers of jobs.
    #[command(after_help = "Examples:\n  roost queues list\n\n\
        Blocked jobs wait for others of their group, delayed ones for their time.")]
    List(ClientOptions),
    /// Shows the running jobs and dead letters of a queue.
    #[command(after_help = "Examples:\n  roost queues show notifications.web_push")]
    Show(QueueNameArgs),
    /// Sends dead letters again.
    #[command(after_help = "Examples:\n  roost queues retry notifications.web_push all")]
    Retry {
        /// The queue.
        #[command(flatten)]
        of: QueueNameArgs,
        /// The dead letter to send again, or `all` of them.
        job: String,
    },
    /// Cancels a job, or discards dead letters.
    #[command(after_help = "Examples:\n  roost queues discard notifications.web_push all")]
    Discard {
        /// The queue.
        #[command(flatten)]
        of: QueueNameArgs,
        /// The job to cancel or the dead letter to discard, or `all` dead letters.
        job: String,
    },
    /// Hands out no more jobs of a queue. Jobs that run go on.
    #[command(after_help = "Examples:\n  roost queues pause notifications.web_push")]
    Pause(QueueNameArgs),
    /// Hands out jobs again.
    #[command(after_help = "Examples:\n  roost queues resume notifications.web_push")]
    Resume(QueueNameArgs),
}

/// A queue, and where to ask for it.
#[derive(Args, Clone, Debug)]
pub struct QueueNameArgs {
    /// The queue, such as media.process.
    queue: String,
    #[command(flatten)]
    client: ClientOptions,
}

impl QueueVerb {
    pub async fn run(self) -> Result<(), OperateError> {
        let sweep = |kind: &str| Some(json!({ "sweep": kind }));
        let pause = |is_paused: bool| Some(json!({ "is_paused": is_paused }));
        let text = match self {
            Self::List(client) => list(&client).await,
            Self::Show(of) => of.inspect(None).await,
            Self::Retry { of, job } if job == ALL => {
                of.change(Method::POST, "sweep", sweep("retry_dead")).await
            }
            Self::Retry { of, job } => {
                of.change(Method::POST, &format!("jobs/{job}/retry"), Some(json!({}))).await
            }
            Self::Discard { of, job } if job == ALL => {
                of.change(Method::POST, "sweep", sweep("discard_dead")).await
            }
            Self::Discard { of, job } => {
                of.change(Method::DELETE, &format!("jobs/{job}"), None).await
            }
            Self::Pause(of) => of.change(Method::PUT, "pause", pause(true)).await,
            Self::Resume(of) => of.change(Method::PUT, "pause", pause(false)).await,
        }?;
        // A closed output is no failure.
        io::stdout().write_all(text.as_bytes()).ok();
        Ok(())
    }
}

async fn list(client: &ClientOptions) -> Result<String, OperateError> {
    let (answer, queues) =
        client.list::<QueueStatus>(&format!("queues?limit={PAGE_ITEMS_MAX}")).await?;
    hint(client, &answer["items"], "There are no queues. One appears with its first job.");
    if client.json {
        return Ok(format!("{answer}\n"));
    }
    let silent = queues.iter().map(|it| it.silent_partitions).sum();
    Ok(queue_table(&queues, world::now()) + &missing(silent))
}

impl QueueNameArgs {
    /// Sends a request to a path below that of the queue, and returns the resulting status of the queue.
    async fn change(
        &self,
        method: Method,
        below: &str,
        body: Option<Value>,
    ) -> Result<String, OperateError> {
        self.client.send(method, &format!("queues/{}/{below}", self.queue), body).await?;
        // One page, so that a change returns quickly however many dead letters there are.
        match self.inspect(Some(PAGE_ITEMS_MAX)).await {
            Err(OperateError::Refused(why)) if why.starts_with("scope_missing") => {
                let done = "The change is made. Listing the jobs needs the scope all.\n";
                Ok((if self.client.json { "{}\n" } else { done }).to_owned())
            }
            listed => listed,
        }
    }

    /// Shows up to `jobs_max` running jobs, and as many dead letters.
    async fn inspect(&self, jobs_max: Option<usize>) -> Result<String, OperateError> {
        let (running, silent_running) = self.jobs("running", jobs_max).await?;
        let (dead, silent_dead) = self.jobs("dead", jobs_max).await?;
        let silent = silent_running.max(silent_dead);
        if [&running, &dead].iter().any(|it| !it["next"].is_null()) {
            print_hint(&format!(
                "There are more jobs: `roost queues show {}` shows all.",
                self.queue
            ));
        }
        if self.client.json {
            let both = json!({ "running": running["items"], "dead": dead["items"], "silent_partitions": silent });
            return Ok(format!("{both}\n"));
        }
        let mut jobs: Vec<JobView> = read(&running["items"])?;
        jobs.extend(read::<Vec<JobView>>(&dead["items"])?);
        if jobs.is_empty() {
            print_hint("The queue has no running job and no dead letter.");
        }
        Ok(job_table(&jobs, world::now()) + &missing(silent))
    }

    /// The running or the dead jobs, and the most partitions that any of their pages lacks.
    async fn jobs(&self, of: &str, jobs_max: Option<usize>) -> Result<(Value, u32), OperateError> {
        let (path, mut silent) = (format!("queues/{}/jobs?of={of}", self.queue), 0_u32);
        let get = async |mut page: PageRequest| -> Result<Value, OperateError> {
            page.limit.get_or_insert(PAGE_ITEMS_MAX);
            let page = self.client.send(Method::GET, &page.path(&path), None).await?;
            silent = silent.max(read::<Option<u32>>(&page["silent_partitions"])?.unwrap_or(0));
            Ok(page)
        };
        let answer = read_pages(jobs_max, get).await?;
        Ok((answer, silent))
    }
}

/// The argument that selects all dead letters.
const ALL: &str = "all";

/// Warning about partitions that have not answered.
fn missing(silent_partitions: u32) -> String {
    match silent_partitions {
        0 => String::new(),
        count => format!("No answer from {count} partitions: their jobs are missing.\n"),
    }
}

pub fn queue_table(queues: &[QueueStatus], now: Time) -> String {
    let head = [
        "queue", "serves", "oldest", "ready", "blocked", "delayed", "running", "dead", "done",
        "failed",
    ];
    let mut table = TextTable::new(&head);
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

pub fn job_table(jobs: &[JobView], now: Time) -> String {
    let mut table =
        TextTable::new(&["job", "is", "since", "node", "progress", "attempts", "error", "payload"]);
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
