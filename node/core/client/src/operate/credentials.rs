//! `roost credentials status`: whether all credentials are sealed under the current key, and which ones no key opens.

use axum::http::Method;
use clap::Subcommand;
use cluster::credentials::{LockedCredential, LockedCredentials};
use entity::Id;
use serde_json::{Value, json};

use super::asking::{ClientOptions, OperateError};
use super::progress::{print, read};
use super::table::Table;

/// The verbs of `roost credentials`.
#[derive(Clone, Debug, Subcommand)]
pub enum Credentials {
    /// Shows whether stored credentials are sealed; lists those that have to be issued anew.
    #[command(after_help = CREDENTIALS_EXAMPLES)]
    Status(ClientOptions),
}

const CREDENTIALS_EXAMPLES: &str = "\
Examples:
  roost credentials status
  roost credentials status --json";

impl Credentials {
    /// Requests all pages of the list, and prints them.
    ///
    /// # Errors
    ///
    /// [`OperateError`]
    pub async fn run(self) -> Result<(), OperateError> {
        let Self::Status(asking) = self;
        let (mut all, mut next) = (LockedCredentials::default(), Some("credentials".to_owned()));
        while let Some(name) = next {
            let page: LockedCredentials = read(&asking.send(Method::GET, &name, None).await?)?;
            all.credentials.extend(page.credentials);
            all.pending_shards.extend(page.pending_shards);
            next = page.next.map(|it| format!("credentials?cursor={it}"));
        }
        all.pending_shards.sort_unstable();
        all.pending_shards.dedup();
        // Receivers of alerts are not in the shards, because they have to work without a quorum.
        let receivers: Vec<Value> = match asking.send(Method::GET, "alert-receivers", None).await {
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
            all.credentials.iter_mut().filter(|it| !asking.json && it.key.parse::<Id>().is_ok())
        {
            // Most keys are accounts, whose users have to be told. Any other keeps its id.
            let user = asking.request(Method::GET, format!("/v2/users/{}", it.key), None).await;
            if matches!(user, Err(OperateError::Api(_))) {
                break;
            }
            if let Some(handle) = user.unwrap_or_default()["handle"].as_str() {
                it.key = format!("{} (@{handle})", it.key);
            }
        }
        print(&asking, &json, &text(all));
        Ok(())
    }
}

fn text(all: LockedCredentials) -> String {
    let mut parts = Vec::new();
    if !all.credentials.is_empty() {
        let mut table = Table::new(&["locked", "kind", "key", "row"]);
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
