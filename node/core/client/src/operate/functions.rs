//! `roost functions`: functions with their versions, secrets and calls.

use std::fs::File;
use std::io;
use std::path::{Path, PathBuf};

use axum::http::Method;
use clap::{Args, Subcommand};
use serde_json::{Value, json};

use super::moves::word;
use super::options::{ClientOptions, OperateError, hint, print, read_text};
use super::table::{TextTable, or_dash};

/// Shows and deploys functions, with their versions, secrets and calls.
#[derive(Args, Clone, Debug)]
pub struct FunctionsArgs {
    #[command(subcommand)]
    command: FunctionVerb,
}

#[derive(Clone, Debug, Subcommand)]
enum FunctionVerb {
    /// Lists the functions.
    #[command(after_help = "Examples:\n  roost functions list")]
    List(ClientOptions),
    /// Adds a version, and makes it the active one.
    #[command(
        after_help = "Examples:\n  roost functions deploy hello hello.js --route example.com/hello\n  \
        roost functions deploy digest digest.js --settings digest.json --cron @daily"
    )]
    Deploy {
        #[command(flatten)]
        of: FunctionNameArgs,
        #[command(flatten)]
        deploy: DeployFunctionArgs,
    },
    /// Lists the versions that are kept.
    #[command(after_help = "Examples:\n  roost functions versions hello")]
    Versions(FunctionNameArgs),
    /// Makes a version the active one, as for a rollback.
    #[command(after_help = "Examples:\n  roost functions activate hello 3")]
    Activate {
        #[command(flatten)]
        of: FunctionNameArgs,
        /// The number of the version.
        version: u32,
    },
    /// Sets a secret to what standard input holds, without the end of its last line.
    #[command(after_help = "Examples:\n  roost functions secret hello TOKEN")]
    Secret {
        #[command(flatten)]
        of: FunctionNameArgs,
        /// The name of the secret in `env`.
        secret: String,
        /// Deletes the secret instead.
        #[arg(long)]
        delete: bool,
    },
    /// Shows the latest calls, with their output.
    #[command(after_help = "Examples:\n  roost functions calls hello")]
    Calls(FunctionNameArgs),
    /// Deletes a function, with the route and the schedule that `deploy` has made. It needs the scope `all`.
    #[command(after_help = "Examples:\n  roost functions delete hello")]
    Delete(FunctionNameArgs),
}

#[derive(Args, Clone, Debug)]
struct FunctionNameArgs {
    /// Name of the function: a-z, 0-9, `_` and hyphens.
    #[arg(value_parser = word)]
    name: String,
    #[command(flatten)]
    client: ClientOptions,
}

#[derive(Args, Clone, Debug)]
struct DeployFunctionArgs {
    /// One ES module, as a bundler makes it.
    file: PathBuf,
    /// JSON with bindings, allowed hosts, events and limits. Without it they stay as they are.
    #[arg(long, value_name = "FILE")]
    settings: Option<PathBuf>,
    /// Adds this route to the upstream `function-NAME`, unless that has it. With `https://` it orders a certificate.
    #[arg(long, value_name = "[https://]HOST[/PATH]")]
    route: Option<String>,
    /// Sets the schedule `function-NAME`, with this cron expression in UTC.
    #[arg(long, value_name = "RULE")]
    cron: Option<String>,
    /// Leaves the active version as it is.
    #[arg(long, conflicts_with_all = ["route", "cron"])]
    staged: bool,
}

impl FunctionsArgs {
    pub async fn run(self) -> Result<(), OperateError> {
        match self.command {
            FunctionVerb::List(client) => {
                let answer = client.send(Method::GET, "functions", None).await?;
                let columns = ["name", "active_version", "last_version", "secrets"];
                print(&client, &answer, &table(&answer["items"], &columns));
                hint(
                    &client,
                    &answer["items"],
                    "There are no functions. Add one with `roost functions deploy NAME FILE`.",
                );
            }
            FunctionVerb::Deploy { of, deploy } => of.deploy(deploy).await?,
            FunctionVerb::Versions(of) => {
                let answer = of.send(Method::GET, "/versions", None).await?;
                print(&of.client, &answer, &table(&answer["items"], &["version", "created_at"]));
            }
            FunctionVerb::Activate { of, version } => {
                of.show(
                    &of.send(Method::PUT, "/active", Some(json!({ "version": version }))).await?,
                );
            }
            FunctionVerb::Secret { of, secret, delete } => of.secret(&secret, delete).await?,
            FunctionVerb::Calls(of) => of.calls().await?,
            FunctionVerb::Delete(of) => {
                of.send(Method::GET, "/versions", None).await?;
                // The schedule needs the widest scope, so a key without it changes nothing. Schedule names have at most
                // 64 characters.
                for kind in ["schedules", "upstreams"].into_iter().filter(|_| of.name.len() < 56) {
                    match of.client.send(Method::DELETE, &of.companion(kind), None).await {
                        Err(OperateError::Refused(why)) if why.starts_with("schedule_unknown") => {}
                        deleted => drop(deleted?),
                    }
                }
                let answer = of.send(Method::DELETE, "", None).await?;
                print(&of.client, &answer, "The function is deleted.");
            }
        }
        Ok(())
    }
}

impl FunctionNameArgs {
    async fn deploy(&self, deploy: DeployFunctionArgs) -> Result<(), OperateError> {
        let parse = |file: &PathBuf| {
            serde_json::from_str::<Value>(&read(file)?).map_err(|it| unreadable(file, &it))
        };
        let settings = deploy.settings.as_ref().map(parse).transpose()?;
        // It becomes active last: its route or its schedule may be refused.
        let body =
            json!({ "source": read(&deploy.file)?, "settings": settings, "is_staged": true });
        let mut function = self.send(Method::POST, "/versions", Some(body)).await?;
        if let Some(route) = deploy.route {
            self.add_route(&route).await?;
        }
        if let Some(rule) = deploy.cron {
            let payload = json!({ "function": self.name, "cause": rule }).to_string();
            let start = format!(
                "{}Z",
                &boot::world::id().time().to_string()[.."2026-01-01T00:00:00".len()]
            );
            let schedule = json!({ "queue": "functions.calls", "payload": payload, "start": start, "rule": rule });
            self.client.put(&self.companion("schedules"), schedule).await?;
        }
        if !deploy.staged {
            let active = json!({ "version": function["last_version"] });
            function = self.send(Method::PUT, "/active", Some(active)).await?;
        }
        self.show(&function);
        Ok(())
    }

    /// An existing upstream keeps its settings, such as its access rules.
    async fn add_route(&self, route: &str) -> Result<(), OperateError> {
        let mut upstream = match self
            .client
            .send(Method::GET, &self.companion("upstreams"), None)
            .await
        {
            Err(OperateError::Refused(why)) if why.starts_with("upstream_unknown") => {
                json!({ "routes": [], "servers": [{ "url": format!("function://{}", self.name) }] })
            }
            found => found?["upstream"].take(),
        };
        if upstream["routes"].as_array_mut().is_some_and(|it| merge_route(it, route)) {
            upstream.as_object_mut().map(|it| it.remove("name"));
            self.client.put(&self.companion("upstreams"), upstream).await?;
        }
        Ok(())
    }

    async fn secret(&self, secret: &str, is_deleted: bool) -> Result<(), OperateError> {
        let path =
            format!("/secrets/{}", word(secret).map_err(|why| OperateError::Refused(why.into()))?);
        if is_deleted {
            print(
                &self.client,
                &self.send(Method::DELETE, &path, None).await?,
                "The secret is deleted.",
            );
            return Ok(());
        }
        let value = io::read_to_string(io::stdin())
            .map_err(|it| unreadable("standard input".as_ref(), &it))?;
        let body = json!({ "value": value.trim_end_matches(['\r', '\n']) });
        print(
            &self.client,
            &self.send(Method::PUT, &path, Some(body)).await?,
            "The secret is set.",
        );
        Ok(())
    }

    async fn calls(&self) -> Result<(), OperateError> {
        let answer = self.send(Method::GET, "/calls", None).await?;
        let columns = ["at=created_at", "version", "trigger", "status", "micros", "error", "log"];
        let missing = match answer["silent_nodes"].as_u64().unwrap_or(0) {
            0 => String::new(),
            1 => "No answer from 1 node: its calls are missing.".to_owned(),
            count => format!("No answer from {count} nodes: their calls are missing."),
        };
        print(&self.client, &answer, &(table(&answer["calls"], &columns) + &missing));
        // A silent node may have recorded some.
        if missing.is_empty() {
            hint(&self.client, &answer["calls"], "No call of this function is recorded.");
        }
        Ok(())
    }

    fn show(&self, function: &Value) {
        let (active, last) = (&function["active_version"], &function["last_version"]);
        print(
            &self.client,
            function,
            &format!("Version {active} of {} is active; the newest is {last}.", self.name),
        );
    }

    /// The path of its upstream or its schedule.
    fn companion(&self, kind: &str) -> String {
        format!("{kind}/function-{}", self.name)
    }

    async fn send(
        &self,
        method: Method,
        below: &str,
        body: Option<Value>,
    ) -> Result<Value, OperateError> {
        self.client.send(method, &format!("functions/{}{below}", self.name), body).await
    }
}

/// Adds a route, or turns on HTTPS for one that exists. Returns whether anything has changed.
pub fn merge_route(routes: &mut Vec<Value>, route: &str) -> bool {
    let before = routes.clone();
    let secure = route.strip_prefix("https://");
    let route = secure.or_else(|| route.strip_prefix("http://")).unwrap_or(route);
    let (host, path) = route.split_at(route.find('/').unwrap_or(route.len()));
    let path = path.trim_end_matches('/');
    let is_same = |it: &Value| {
        it["host"] == host && it["path"].as_str().unwrap_or_default().trim_end_matches('/') == path
    };
    if !routes.iter().any(is_same) {
        routes.push(json!({ "host": host, "path": (!path.is_empty()).then_some(path) }));
    }
    for same in routes.iter_mut().filter(|it| secure.is_some() && is_same(it)) {
        same["https"] = Value::Bool(true);
    }
    *routes != before
}

pub(super) fn table(rows: &Value, columns: &[&str]) -> String {
    fn text(value: &Value) -> String {
        match value {
            Value::Null => String::new(),
            Value::String(text) => text.replace(char::is_control, " "),
            Value::Array(items) => items.iter().map(text).collect::<Vec<_>>().join("; "),
            Value::Bool(_) | Value::Number(_) | Value::Object(_) => value.to_string(),
        }
    }
    let (mut table, fields) = TextTable::of_fields(columns);
    for row in rows.as_array().into_iter().flatten() {
        table.row(fields.iter().map(|it| or_dash(&text(&row[it]))).collect());
    }
    table.to_string()
}

fn read(file: &Path) -> Result<String, OperateError> {
    File::open(file).and_then(read_text).map_err(|it| unreadable(file, &it))
}

fn unreadable(file: &Path, why: &dyn std::error::Error) -> OperateError {
    OperateError::Refused(format!("file_unreadable: {}: {why}", file.display()))
}
