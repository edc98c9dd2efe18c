//! `roost webhooks`: webhooks with their secrets and deliveries, and the checks of writes.

use axum::http::Method;
use clap::{Args, Subcommand};
use entity::{Id, Time};
use serde_json::{Value, json};

use super::functions::table;
use super::keys::past;
use super::moves::word;
use super::options::{ClientOptions, OperateError, hint, print, print_hint};

const STATES: [&str; 3] = ["pending", "delivered", "failed"];

/// Sends events to your servers, shows and replays deliveries, and has writes checked.
#[derive(Args, Clone, Debug)]
pub struct WebhooksArgs {
    #[command(subcommand)]
    command: WebhookVerb,
}

#[derive(Clone, Debug, Subcommand)]
enum WebhookVerb {
    /// Lists the webhooks and the checks.
    #[command(after_help = "Examples:\n  roost webhooks list")]
    List(ClientOptions),
    /// Creates a webhook and prints its secret, or changes the settings that are named.
    #[command(
        after_help = "Examples:\n  roost webhooks set shop --url https://shop.example/hooks --events posts.published"
    )]
    Set {
        #[command(flatten)]
        of: WebhookNameArgs,
        #[command(flatten)]
        settings: WebhookSettingsArgs,
    },
    /// Sends the event `webhooks.test`.
    #[command(after_help = "Examples:\n  roost webhooks test shop")]
    Test(WebhookNameArgs),
    /// Shows the latest deliveries, or one with its payload and attempts.
    #[command(after_help = "Examples:\n  roost webhooks deliveries shop --state failed")]
    Deliveries {
        #[command(flatten)]
        of: WebhookNameArgs,
        /// The id of one delivery.
        #[arg(conflicts_with = "state")]
        delivery: Option<Id>,
        /// Shows only the deliveries in this state.
        #[arg(long, value_parser = STATES)]
        state: Option<String>,
        /// Most deliveries to print, 1 to 100,000.
        #[arg(short = 'n', long, value_name = "COUNT", default_value_t = 100, value_parser = clap::value_parser!(u32).range(1..=100_000))]
        limit: u32,
    },
    /// Sends the failed deliveries again, or others.
    #[command(
        after_help = "Examples:\n  roost webhooks replay shop\n  roost webhooks replay shop --state delivered --since 2h"
    )]
    Replay {
        #[command(flatten)]
        of: WebhookNameArgs,
        /// The id of one delivery.
        #[arg(conflicts_with_all = ["state", "since"])]
        delivery: Option<Id>,
        /// Sends the deliveries in this state.
        #[arg(long, value_parser = STATES, default_value = "failed")]
        state: String,
        /// Leaves out the events before this time, such as 2h.
        #[arg(long, value_name = "TIME", value_parser = past)]
        since: Option<Time>,
    },
    /// Prints the secret that signs the requests.
    #[command(after_help = "Examples:\n  roost webhooks secret shop")]
    Secret(WebhookNameArgs),
    /// Replaces the secret, and prints the new one.
    #[command(after_help = "Examples:\n  roost webhooks rotate shop")]
    Rotate {
        #[command(flatten)]
        of: WebhookNameArgs,
        /// For how long the previous secret signs too.
        #[arg(long, value_name = "NUMBER", default_value_t = 86_400)]
        overlap_seconds: u32,
    },
    /// Logs events as failed instead of sending them.
    #[command(after_help = "Examples:\n  roost webhooks disable shop")]
    Disable(WebhookNameArgs),
    /// Sends new events again.
    #[command(after_help = "Examples:\n  roost webhooks enable shop")]
    Enable(WebhookNameArgs),
    /// Deletes a webhook with its log and its pending deliveries.
    #[command(after_help = "Examples:\n  roost webhooks delete shop")]
    Delete(WebhookNameArgs),
    /// Has a function check posts or messages before they are written.
    #[command(
        after_help = "Examples:\n  roost webhooks check posts --function filter --on-failure refuse\n  roost webhooks check posts --off"
    )]
    Check(WriteCheckArgs),
}

#[derive(Args, Clone, Debug)]
struct WebhookNameArgs {
    /// Name of the webhook: a-z, 0-9, `_` and hyphens.
    #[arg(value_parser = word)]
    name: String,
    #[command(flatten)]
    client: ClientOptions,
}

#[derive(Args, Clone, Debug)]
struct WebhookSettingsArgs {
    /// The address of the receiver. A new webhook needs it.
    #[arg(long)]
    url: Option<String>,
    /// Names of events, `SERVICE.*` or `*`. A new webhook needs them.
    #[arg(long, value_name = "EVENT,...", value_delimiter = ',')]
    events: Option<Vec<String>>,
    /// The time limit of an attempt; 15 at first.
    #[arg(long, value_name = "NUMBER")]
    timeout_seconds: Option<u32>,
    /// Most requests at once from each node; 32 at first.
    #[arg(long, value_name = "NUMBER")]
    concurrency: Option<u32>,
    /// The pause before each retry; at first ten of them, over three days.
    #[arg(long, value_name = "NUMBER,...", value_delimiter = ',')]
    retry_seconds: Option<Vec<u32>>,
}

#[derive(Args, Clone, Debug)]
struct WriteCheckArgs {
    /// The writes to check, with their edits.
    #[arg(value_parser = ["posts", "messages"])]
    subject: String,
    /// The function whose `fetch` handler gets each draft.
    #[arg(long, value_name = "NAME", required_unless_present = "off")]
    function: Option<String>,
    /// The fate of a write when the function throws or is late.
    #[arg(long, value_name = "ACTION", value_parser = ["allow", "refuse"], required_unless_present = "off")]
    on_failure: Option<String>,
    /// The time limit of the function.
    #[arg(long, value_name = "NUMBER", default_value_t = 1_500)]
    timeout_ms: u32,
    /// Ends the check.
    #[arg(long, conflicts_with_all = ["function", "on_failure", "timeout_ms"])]
    off: bool,
    #[command(flatten)]
    client: ClientOptions,
}

impl WebhooksArgs {
    pub async fn run(self) -> Result<(), OperateError> {
        const QUEUED: &str = "Sending has begun; `roost webhooks deliveries` shows the result.";
        let (of, method, below, body, text) = match self.command {
            WebhookVerb::List(client) => return list(&client).await,
            WebhookVerb::Check(check) => return check.run().await,
            WebhookVerb::Set { of, settings: it } => {
                let changes = json!({
                    "url": it.url, "events": it.events, "timeout_seconds": it.timeout_seconds,
                    "concurrency": it.concurrency, "retry_seconds": it.retry_seconds,
                });
                return of.set(&changes).await;
            }
            WebhookVerb::Disable(of) => return of.set(&json!({ "is_disabled": true })).await,
            WebhookVerb::Enable(of) => return of.set(&json!({ "is_disabled": false })).await,
            WebhookVerb::Deliveries { of, delivery: Some(id), .. } => return of.delivery(id).await,
            WebhookVerb::Deliveries { of, state, limit, .. } => {
                return of.deliveries(state, limit).await;
            }
            WebhookVerb::Test(of) => (of, Method::POST, "/test".to_owned(), None, QUEUED),
            WebhookVerb::Replay { of, delivery: Some(id), .. } => {
                (of, Method::POST, format!("/deliveries/{id}/replay"), None, QUEUED)
            }
            WebhookVerb::Replay { of, state, since, .. } => {
                let body = Some(json!({ "state": state, "since": since }));
                (of, Method::POST, "/replay".to_owned(), body, QUEUED)
            }
            WebhookVerb::Secret(of) => (of, Method::GET, "/secret".to_owned(), None, ""),
            WebhookVerb::Rotate { of, overlap_seconds } => {
                let body = Some(json!({ "overlap_seconds": overlap_seconds }));
                (of, Method::POST, "/secret".to_owned(), body, "")
            }
            WebhookVerb::Delete(of) => {
                of.get("").await?;
                (of, Method::DELETE, String::new(), None, "The webhook is deleted.")
            }
        };
        let answer = of.client.send(method, &of.path(&below), body).await?;
        print(&of.client, &answer, answer["secret"].as_str().unwrap_or(text));
        Ok(())
    }
}

async fn list(client: &ClientOptions) -> Result<(), OperateError> {
    let mut webhooks = client.send(Method::GET, "webhooks", None).await?["items"].take();
    let checks = client.send(Method::GET, "write-checks", None).await?["items"].take();
    let answer = json!({ "webhooks": webhooks, "checks": checks });
    for row in webhooks.as_array_mut().into_iter().flatten() {
        let settings = row["settings"].take();
        merge(row, &settings);
    }
    let mut text = table(&webhooks, &["name", "url", "events", "is_disabled"]);
    if !checks[0].is_null() {
        text.push('\n');
        text.push_str(&table(&checks, &["subject", "function", "on_failure", "timeout_ms"]));
    }
    print(client, &answer, &text);
    hint(
        client,
        &answer["webhooks"],
        "There are no webhooks. `roost webhooks set --help` shows how to add one.",
    );
    Ok(())
}

impl WebhookNameArgs {
    async fn set(&self, changes: &Value) -> Result<(), OperateError> {
        let mut settings = match self.get("").await {
            Err(OperateError::Refused(why)) if why.starts_with("webhook_unknown") => {
                if changes["url"].is_null() || changes["events"].is_null() {
                    return Err(OperateError::Refused(format!(
                        "{why} A new one needs --url and --events."
                    )));
                }
                Value::Null
            }
            found => found?["settings"].take(),
        };
        let is_new = settings.is_null();
        merge(&mut settings, changes);
        let mut answer = self.client.put(&self.path(""), settings).await?;
        if is_new {
            merge(&mut answer, &self.get("/secret").await?);
        }
        let text = match answer["secret"].as_str() {
            Some(secret) => format!("The webhook is created. Its secret is {secret}"),
            None => "The webhook is changed.".to_owned(),
        };
        print(&self.client, &answer, &text);
        Ok(())
    }

    async fn deliveries(&self, state: Option<String>, limit: u32) -> Result<(), OperateError> {
        let query = state.map_or_default(|it| format!("?state={it}"));
        let path = format!("/v2/operator/{}{query}", self.path("/deliveries"));
        let answer = self.client.pages(&path, Some(limit as usize)).await?;
        let mut rows = answer["items"].clone();
        for row in rows.as_array_mut().into_iter().flatten() {
            let last = row["attempts"].as_array_mut().and_then(Vec::pop).unwrap_or_default();
            merge(row, &json!({ "status": last["status"], "detail": last["detail"] }));
        }
        let columns = ["id", "created_at", "event", "state", "status", "detail"];
        let counts = STATES.map(|it| format!("{} {it}", answer["counts"][it])).join(", ");
        print(&self.client, &answer, &format!("{}\nThe log has {counts}.", table(&rows, &columns)));
        if !answer["next"].is_null() {
            print_hint("There may be older deliveries. Raise --limit.");
        }
        Ok(())
    }

    async fn delivery(&self, id: Id) -> Result<(), OperateError> {
        let answer = self.get(&format!("/deliveries/{id}")).await?;
        print(&self.client, &answer, &format!("{answer:#}"));
        Ok(())
    }

    async fn get(&self, below: &str) -> Result<Value, OperateError> {
        self.client.send(Method::GET, &self.path(below), None).await
    }

    fn path(&self, below: &str) -> String {
        format!("webhooks/{}{below}", self.name)
    }
}

impl WriteCheckArgs {
    async fn run(self) -> Result<(), OperateError> {
        let Self { subject, function, on_failure, timeout_ms, off, client } = self;
        let path = format!("write-checks/{subject}");
        if off {
            print(&client, &client.send(Method::DELETE, &path, None).await?, "The check is off.");
        } else {
            let body =
                json!({ "function": function, "on_failure": on_failure, "timeout_ms": timeout_ms });
            print(&client, &client.put(&path, body).await?, "The check is set.");
        }
        Ok(())
    }
}

/// Copies the fields that are not null.
fn merge(to: &mut Value, from: &Value) {
    for (name, value) in from.as_object().into_iter().flatten().filter(|it| !it.1.is_null()) {
        to[name] = value.clone();
    }
}
