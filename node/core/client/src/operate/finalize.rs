//! `roost finalize`: the end of an upgrade.

use axum::http::Method;
use clap::Args;
use entity::application::BUILTIN;
use serde_json::json;

use super::options::{ClientOptions, OperateError, print};
use crate::status::NodeStatus;

/// Finalizes an upgrade: the cluster starts to write the storage layouts of the new release.
///
/// Until then every node can be downgraded to its previous program; afterwards none can.
#[derive(Args, Clone, Debug)]
#[command(after_help = EXAMPLES)]
pub struct FinalizeArgs {
    #[command(flatten)]
    client: ClientOptions,
    /// Storage release to write [default: the newest that the programs of all nodes can read]
    #[arg(long, value_name = "N")]
    release: Option<u16>,
}

const EXAMPLES: &str = "\
Examples:
  roost finalize
  roost finalize --to http://10.0.0.1:8080 --token-file laptop.key

Upgrade one node after the other: stop it, start the newer program with the same folder, wait until
`roost shards list` says that all serve. Finalize when `roost status` shows the new release for every node.";

impl FinalizeArgs {
    /// Finalizes the upgrade, and prints the current release.
    pub async fn run(self) -> Result<(), OperateError> {
        let (_, nodes) = self.client.list::<NodeStatus>("nodes").await?;
        let known = nodes.iter().map(|it| it.release).min().unwrap_or(0);
        let release = self.release.unwrap_or(known);
        // The application comes first: if it is refused, nothing has changed.
        let application = if release == known { self.finalize_application().await? } else { None };
        let mut json = json!({ "release": release });
        self.client.put("release", json.clone()).await?;
        let mut lines = vec![format!("The release of the cluster is {release}.")];
        if let Some((name, release)) = application {
            lines.push(format!("The release of {} is {release}.", name.escape_debug()));
            json["application"] = json!({ "name": name, "release": release });
        }
        print(&self.client, &json, &lines.join("\n"));
        Ok(())
    }

    /// Returns the name and the new release of the application, if it has releases of its own.
    async fn finalize_application(&self) -> Result<Option<(String, u64)>, OperateError> {
        let status = self.client.send(Method::GET, "application", None).await?;
        let Some(name) = status["name"].as_str().filter(|it| *it != BUILTIN) else {
            return Ok(None);
        };
        let nodes = status["nodes"].as_array().into_iter().flatten();
        let release = nodes.filter_map(|it| it["release"].as_u64()).max().unwrap_or(0);
        self.client.put("application", json!({ "release": release })).await?;
        Ok(Some((name.to_owned(), release)))
    }
}
