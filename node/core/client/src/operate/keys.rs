//! `roost keys`: lists, creates and revokes the keys of the keyring.

use std::io::{self, Write};

use axum::http::Method;
use base::api_keys::api::key_id;
use boot::world;
use clap::{Args, Subcommand};
use entity::{Id, Time};
use serde::Deserialize;
use serde_json::{Value, json};

use super::asking::{ClientOptions, OperateError};
use super::moment;
use super::progress::{hint, print, read};
use super::table::{Table, escaped};

/// Lists, creates and revokes keys.
#[derive(Args, Clone, Debug)]
pub struct Keys {
    #[command(subcommand)]
    command: Command,
}

#[derive(Clone, Debug, Subcommand)]
enum Command {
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
        #[arg(long, value_name = "WHEN", value_parser = moment::future)]
        expires: Option<Time>,
        #[command(flatten)]
        asking: ClientOptions,
    },
    /// Revokes a key, and the keys that it has created. All nodes refuse them within a second.
    #[command(after_help = "Examples:\n  roost keys revoke prometheus")]
    Revoke {
        /// The id of the key, its name if no other key has that, or a secret that `roost keys create` has printed.
        key: String,
        #[command(flatten)]
        asking: ClientOptions,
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

impl Keys {
    /// Does what the command says.
    ///
    /// # Errors
    ///
    /// [`OperateError`]
    pub async fn run(self) -> Result<(), OperateError> {
        match self.command {
            Command::List(asking) => {
                let (answer, keys) = list(&asking).await?;
                print(&asking, &answer, &table(keys));
                hint(
                    &asking,
                    &answer["items"],
                    "There are no keys. Create one with `roost keys create NAME --scope SCOPE`.",
                );
            }
            Command::Create { name, scope, expires, asking } => {
                let body = json!({ "name": name, "scopes": scope, "expires_at": expires });
                let answer = asking.send(Method::POST, "keys", Some(body)).await?;
                let KeyRow { id, .. } = read(&answer["key"])?;
                let text = if asking.json { answer.to_string() } else { read(&answer["secret"])? };
                writeln!(io::stdout(), "{text}").map_err(|error| {
                    OperateError::Refused(format!("secret_lost: {error}. Revoke the key {id}"))
                })?;
                eprintln!("The key {id} is created. Its secret is not shown again.");
            }
            Command::Revoke { key, asking } => {
                // The list also needs the shards of stores and the warehouse; a revocation by id does not.
                let id = match key_id(&key).or(key.parse::<Id>().ok()) {
                    Some(id) => id.to_string(),
                    None => find(list(&asking).await?.1, &key)?.id,
                };
                let answer = asking.send(Method::DELETE, &format!("keys/{id}"), None).await?;
                let KeyRow { name, .. } = read(&answer)?;
                print(
                    &asking,
                    &answer,
                    &escaped(&format!(
                        "The key {id} ({name}) is revoked, with the keys that it has created."
                    )),
                );
            }
            Command::Scopes(asking) => {
                let (answer, scopes) = asking.list("scopes").await?;
                let mut table = Table::new(&["scope", "operations", "such as"]);
                for ScopeRow { name, mut operations } in scopes {
                    let count = operations.len().to_string();
                    operations.truncate(OPERATIONS_SHOWN);
                    table.row(vec![name, count, operations.join(", ")]);
                }
                print(&asking, &answer, &table.to_string());
            }
        }
        Ok(())
    }
}

/// The keys of all pages.
async fn list(asking: &ClientOptions) -> Result<(Value, Vec<KeyRow>), OperateError> {
    let (mut items, mut path) = (Vec::new(), Some("keys".to_owned()));
    while let Some(next) = path {
        let (page, keys) = asking.list::<Value>(&next).await?;
        items.extend(keys);
        path = page["next"].as_str().map(|it| format!("keys?cursor={it}"));
    }
    let answer = json!({ "items": items, "next": null });
    let keys = read(&answer["items"])?;
    Ok((answer, keys))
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
    let mut table = Table::new(&["id", "name", "scopes", "expires", "last used", "created by"]);
    for it in keys {
        let expires = match it.expires_at {
            Some(at) if at <= world::now() => format!("{} EXPIRED", moment::shown(at)),
            Some(at) => moment::shown(at),
            None => "never".to_owned(),
        };
        let used = it.last_used_at.map_or("-".to_owned(), moment::shown);
        let creator = it.created_by.unwrap_or_else(|| "-".to_owned());
        table.row(vec![it.id, it.name, it.scopes.join(","), expires, used, creator]);
    }
    table.to_string()
}
