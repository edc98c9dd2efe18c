//! `roost finalize`: the end of an upgrade.

use std::io::{self, Write};

use clap::Args;
use serde_json::json;

use super::asking::{Asking, OperateError};
use crate::status::NodeStatus;

/// Finalizes an upgrade: the cluster starts to write the storage layouts of the new release.
///
/// Until then every node can be downgraded to its previous program; afterwards none can.
#[derive(Args, Clone, Debug)]
#[command(after_help = EXAMPLES)]
pub struct Finalize {
    #[command(flatten)]
    asking: Asking,
    /// Storage release to write [default: the newest that the programs of all nodes can read]
    #[arg(long, value_name = "N")]
    release: Option<u16>,
}

const EXAMPLES: &str = "\
Examples:
  roost finalize
  roost finalize --to http://10.0.0.1:8080 --secret-file /etc/roost/secret

Upgrade one node after the other: stop it, start the newer program with the same folder, wait until
`roost shards` says that all serve. Finalize when `roost status` shows the new release for every node.";

impl Finalize {
    /// Finalizes the upgrade, and prints the current release.
    ///
    /// # Errors
    ///
    /// [`OperateError`]
    pub async fn run(self) -> Result<(), OperateError> {
        let (_, nodes) = self.asking.list::<NodeStatus>("nodes").await?;
        let known = nodes.iter().map(|it| it.release).min().unwrap_or(0);
        let release = self.release.unwrap_or(known);
        self.asking.put("release", json!({ "release": release })).await?;
        let text = if self.asking.json {
            format!("{}\n", json!({ "release": release }))
        } else {
            format!("The release of the cluster is {release}.\n")
        };
        // A closed output is no failure.
        io::stdout().write_all(text.as_bytes()).ok();
        Ok(())
    }
}
