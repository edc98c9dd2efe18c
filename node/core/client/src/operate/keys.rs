//! `roost keys`, `audit-log` and `credentials`: the keyring, the audit log and sealed credentials.

use std::io::{self, Write};
use std::time::Duration;

use axum::http::Method;
use base::api_keys::api::key_id;
use boot::world;
use clap::{Args, Subcommand};
use cluster::credentials::{LockedCredential, LockedCredentials};
use entity::{Id, Time};
use serde::Deserialize;
use serde_json::{Value, json};

use super::options::{ClientOptions, OperateError, hint, print, read};
use super::pages::{PageRequest, read_pages};
use super::table::{TextTable, escaped, or_dash};

/// Lists, creates and revokes keys.
#[derive(Args, Clone, Debug)]
pub struct KeysArgs {
    #[command(subcommand)]
    command: KeyVerb,
}

#[derive(Clone, Debug, Subcommand)]
enum KeyVerb {
    /// Lists the keys.
    #[command(after_help = "Examples:\n  roost keys list --json")]
    List(ClientOptions),
    /// Creates a key, and prints only its secret to standard output. The secret is never shown again.
    #[command(after_help = "Examples:\n  roost keys create prometheus --scope metrics\n  \
        roost keys create ann --scope read-only,audit --expires 90d")]
    Create {
        /// Who or what uses the key: a-z, 0-9, `_` and hyphens. The audit log shows this name.
        name: String,
        /// What the key may do, such as metrics, events, read-only or all; see `roost keys scopes`.
        #[arg(long, value_name = "SCOPE,...", value_delimiter = ',', required = true)]
        scope: Vec<String>,
        /// A duration such as 90d or 12h, a day, or an RFC 3339 time [default: never]
        #[arg(long, value_name = "WHEN", value_parser = future)]
        expires: Option<Time>,
        #[command(flatten)]
        client: ClientOptions,
    },
    /// Revokes a key, and the keys that it has created. All nodes refuse them within a second.
    #[command(after_help = "Examples:\n  roost keys revoke prometheus")]
    Revoke {
        /// The id of the key, its name if no other key has that, or a secret that `roost keys create` has printed.
        key: String,
        #[command(flatten)]
        client: ClientOptions,
    },
    /// Lists the scopes that a key can have; with --json all their operations.
    #[command(after_help = "Examples:\n  roost keys scopes")]
    Scopes(ClientOptions),
}

#[derive(Deserialize)]
struct KeyRow {
    id: String,
    name: String,
    scopes: Vec<String>,
    created_by: Option<String>,
    expires_at: Option<Time>,
    last_used_at: Option<Time>,
}

#[derive(Deserialize)]
struct ScopeRow {
    name: String,
    operations: Vec<String>,
}

/// Operations of a scope that its table row names.
const OPERATIONS_SHOWN: usize = 3;

impl KeysArgs {
    pub async fn run(self) -> Result<(), OperateError> {
        match self.command {
            KeyVerb::List(client) => {
                let (answer, keys) = client.list("keys").await?;
                print(&client, &answer, &table(keys));
                hint(
                    &client,
                    &answer["items"],
                    "There are no keys. Create one with `roost keys create NAME --scope SCOPE`.",
                );
            }
            KeyVerb::Create { name, scope, expires, client } => {
                let body = json!({ "name": name, "scopes": scope, "expires_at": expires });
                let answer = client.send(Method::POST, "keys", Some(body)).await?;
                let KeyRow { id, .. } = read(&answer["key"])?;
                let text = if client.json { answer.to_string() } else { read(&answer["secret"])? };
                writeln!(io::stdout(), "{text}").map_err(|error| {
                    OperateError::Refused(format!("secret_lost: {error}. Revoke the key {id}"))
                })?;
                eprintln!("The key {id} is created. Its secret is not shown again.");
            }
            KeyVerb::Revoke { key, client } => {
                // The list also needs the shards of stores and the warehouse; a revocation by id does not.
                let id = match key_id(&key).or(key.parse::<Id>().ok()) {
                    Some(id) => id.to_string(),
                    None => find(client.list("keys").await?.1, &key)?.id,
                };
                let answer = client.send(Method::DELETE, &format!("keys/{id}"), None).await?;
                let KeyRow { name, .. } = read(&answer)?;
                print(
                    &client,
                    &answer,
                    &escaped(&format!(
                        "The key {id} ({name}) is revoked, with the keys that it has created."
                    )),
                );
            }
            KeyVerb::Scopes(client) => {
                let (answer, scopes) = client.list("scopes").await?;
                let mut table = TextTable::new(&["scope", "operations", "such as"]);
                for ScopeRow { name, mut operations } in scopes {
                    let count = operations.len().to_string();
                    operations.truncate(OPERATIONS_SHOWN);
                    table.row(vec![name, count, operations.join(", ")]);
                }
                print(&client, &answer, &table.to_string());
            }
        }
        Ok(())
    }
}

/// The only key with a name or id.
fn find(mut keys: Vec<KeyRow>, wanted: &str) -> Result<KeyRow, OperateError> {
    keys.retain(|it| it.id == wanted || it.name == wanted);
    if keys.len() > 1 {
        let detail = "key_ambiguous: several keys have this name. Name one by its id";
        return Err(OperateError::Refused(format!("{detail}:\n{}", table(keys).trim_end())));
    }
    let unknown = "key_unknown: no key has this id or name, so nothing was revoked. `roost keys list` lists them";
    keys.pop().ok_or_else(|| OperateError::Refused(unknown.to_owned()))
}

fn table(keys: Vec<KeyRow>) -> String {
    let mut table = TextTable::new(&["id", "name", "scopes", "expires", "last used", "created by"]);
    for it in keys {
        let expires = match it.expires_at {
            Some(at) if at <= world::now() => format!("{} EXPIRED", shown(at)),
            Some(at) => shown(at),
            None => "never".to_owned(),
        };
        let used = it.last_used_at.map_or("-".to_owned(), shown);
        let creator = it.created_by.unwrap_or_else(|| "-".to_owned());
        table.row(vec![it.id, it.name, it.scopes.join(","), expires, used, creator]);
    }
    table.to_string()
}

/// The verbs of `roost audit-log`.
#[derive(Clone, Debug, Subcommand)]
pub enum AuditLogVerb {
    /// Searches the changes that operators have made, the newest first.
    #[command(after_help = AUDIT_EXAMPLES)]
    Search(AuditSearchArgs),
}

/// A search of the audit log.
#[derive(Args, Clone, Debug)]
pub struct AuditSearchArgs {
    /// Text that occurs in a field of the entry, in any case.
    text: Option<String>,
    /// Only the changes by the key with this name or id.
    #[arg(long, value_name = "KEY")]
    who: Option<String>,
    /// Only this operation, by its name in the API reference.
    #[arg(long, value_name = "NAME")]
    operation: Option<String>,
    /// Only later changes: a duration before now such as 12h, a day (0:00 UTC), or an RFC 3339 time.
    #[arg(long, value_name = "WHEN", value_parser = past)]
    since: Option<Time>,
    /// Only earlier changes; written like --since.
    #[arg(long, value_name = "WHEN", value_parser = past)]
    until: Option<Time>,
    /// Most entries to print, 1 to 100,000.
    #[arg(short = 'n', long, value_name = "COUNT", default_value_t = 100, value_parser = clap::value_parser!(u32).range(1..=100_000))]
    limit: u32,
    #[command(flatten)]
    client: ClientOptions,
}

const AUDIT_EXAMPLES: &str = "\
Examples:
  roost audit-log search --since 24h
  roost audit-log search ann --operation MakeResetCode
  roost audit-log search --who deploy -n 1000 --json";

#[derive(Deserialize)]
struct AuditLogRow {
    created_at: Time,
    who: String,
    address: String,
    operation: String,
    result: String,
    target: String,
}

impl AuditLogVerb {
    pub async fn run(self) -> Result<(), OperateError> {
        let Self::Search(audit) = self;
        audit.run().await
    }
}

impl AuditSearchArgs {
    async fn run(self) -> Result<(), OperateError> {
        let answer = self.client.pages(&self.path(), Some(self.limit as usize)).await?;
        let entries: Vec<Value> = read(&answer["items"])?;
        let mut table = TextTable::new(&["time", "who", "from", "operation", "result", "target"]);
        for entry in &entries {
            let AuditLogRow { created_at, who, address, operation, result, target } = read(entry)?;
            table.row(vec![shown(created_at), who, address, operation, result, or_dash(&target)]);
        }
        let text = if entries.is_empty() { "No entry matches.".into() } else { table.to_string() };
        print(&self.client, &answer, &text);
        if !answer["next"].is_null() {
            eprintln!("roost: older entries may match too; raise --limit, or use --until");
        }
        Ok(())
    }

    fn path(&self) -> String {
        let parameters = [
            ("text", self.text.clone()),
            ("who", self.who.clone()),
            ("operation", self.operation.clone()),
            ("from", self.since.map(|it| it.to_string())),
            ("to", self.until.map(|it| it.to_string())),
        ];
        let given = parameters.into_iter().filter_map(|(name, value)| Some((name, value?)));
        let query = form_urlencoded::Serializer::new(String::new()).extend_pairs(given).finish();
        format!("/v2/operator/audit-log?{query}")
    }
}

pub(super) fn future(text: &str) -> Result<Time, &'static str> {
    parse(text, |duration| world::now() + duration)
}

pub(super) fn past(text: &str) -> Result<Time, &'static str> {
    parse(text, |duration| world::now() - duration)
}

/// A time to the second.
pub fn shown(time: Time) -> String {
    format!("{:.19}Z", time.to_string())
}

/// Parses a time, a date, or a duration, which `from_now` turns into a time. The error names these forms.
pub fn parse(text: &str, from_now: fn(Duration) -> Time) -> Result<Time, &'static str> {
    let duration = humantime::parse_duration(text).ok();
    let time = text.parse().or_else(|_| format!("{text}T00:00:00Z").parse()).ok();
    time.or(duration.map(from_now))
        .ok_or("expected a duration such as 90d or 12h, 2027-01-31, or 2027-01-31T12:00:00Z")
}

/// The verbs of `roost credentials`.
#[derive(Clone, Debug, Subcommand)]
pub enum CredentialVerb {
    /// Shows whether stored credentials are sealed; lists those that have to be issued anew.
    #[command(after_help = CREDENTIALS_EXAMPLES)]
    Status(ClientOptions),
}

const CREDENTIALS_EXAMPLES: &str = "\
Examples:
  roost credentials status
  roost credentials status --json";

impl CredentialVerb {
    /// Requests all pages of the list, and prints them.
    pub async fn run(self) -> Result<(), OperateError> {
        let Self::Status(client) = self;
        let mut pending_shards = Vec::new();
        let get = async |page: PageRequest| -> Result<Value, OperateError> {
            let page = client.send(Method::GET, &page.path("credentials"), None).await?;
            pending_shards.extend(read::<Vec<u32>>(&page["pending_shards"])?);
            Ok(page)
        };
        let mut all: LockedCredentials = read(&read_pages(None, get).await?)?;
        all.pending_shards = pending_shards;
        all.pending_shards.sort_unstable();
        all.pending_shards.dedup();
        // Receivers of alerts are not in the shards, because they have to work without a quorum.
        let receivers: Vec<Value> = match client.send(Method::GET, "alert-receivers", None).await {
            Err(OperateError::Refused(why)) if why.starts_with("scope_missing") => {
                eprintln!("Receivers of alerts were not checked: {why}");
                Vec::new()
            }
            answer => read(&answer?["items"])?,
        };
        for receiver in receivers.iter().filter(|it| it["is_locked"] == true) {
            let [id, kind, key, name] = ["", "alerts", "", "receiver"].map(str::to_owned);
            let row = receiver["name"].to_string();
            all.credentials.push(LockedCredential { id, kind, key, row, name });
        }
        let json = json!(all);
        for it in
            all.credentials.iter_mut().filter(|it| !client.json && it.key.parse::<Id>().is_ok())
        {
            // Most keys are accounts, whose users need to be notified. Any other key is shown as its id.
            let user = client.request(Method::GET, format!("/v2/users/{}", it.key), None).await;
            if matches!(user, Err(OperateError::Api(_))) {
                break;
            }
            if let Some(handle) = user.unwrap_or_default()["handle"].as_str() {
                it.key = format!("{} (@{handle})", it.key);
            }
        }
        print(&client, &json, &text(all));
        Ok(())
    }
}

fn text(all: LockedCredentials) -> String {
    let mut parts = Vec::new();
    if !all.credentials.is_empty() {
        let mut table = TextTable::new(&["locked", "kind", "key", "row"]);
        for LockedCredential { kind, key, row, name, .. } in all.credentials {
            table.row(vec![name, kind, key, row]);
        }
        parts.push(format!(
            "{table}\nNo key opens these. Add the old secret to sealing_secret_files, or issue \
             them anew: see docs/secrets.md."
        ));
    }
    if !all.pending_shards.is_empty() {
        parts.push(format!(
            "The shards {:?} are not yet sealed under the current key; ask again later.",
            all.pending_shards
        ));
    }
    if parts.is_empty() {
        parts.push("All credentials are sealed under the current key.".to_owned());
    }
    parts.join("\n")
}
