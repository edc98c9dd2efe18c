//! The command `client`, which writes a typed TypeScript client of the application. It needs no node.

use std::collections::BTreeSet;
use std::fs;
use std::io::{self, Write};
use std::path::PathBuf;

use clap::Args;
use entity::Service;
use gateway::plugin::BoxError;
use serde_json::Value;

use super::source::typescript_client;

/// Where the built-in services have their routes for operators.
const OPERATOR_PREFIX: &str = "/v2/operator/";

const EXAMPLES: &str = "\
Examples:
  roost client --typescript
  roost client --typescript --out web/src/client.ts";

#[derive(Debug, Args)]
#[command(after_help = EXAMPLES)]
pub(crate) struct ClientArgs {
    /// The language: one TypeScript file that imports nothing.
    #[arg(long, required = true)]
    typescript: bool,
    /// Writes or replaces this file, instead of printing the client.
    #[arg(long, value_name = "FILE")]
    out: Option<PathBuf>,
}

impl ClientArgs {
    /// Writes the client of the `services`. `core` has those of an application that adds nothing.
    pub(crate) fn run(self, services: Vec<Service>, core: &[Service]) -> Result<(), BoxError> {
        let client = typescript_client(&own_document(services, core));
        match self.out {
            Some(file) => fs::write(&file, client)
                .map_err(|error| format!("file_unwritable: {}: {error}", file.display()))?,
            None => io::stdout().write_all(client.as_bytes())?,
        }
        Ok(())
    }
}

/// The `OpenAPI` document of the routes and channels that an application adds to the `core`.
fn own_document(mut services: Vec<Service>, core: &[Service]) -> Value {
    // An application may add routes to a service of the core.
    let core_routes: BTreeSet<_> =
        core.iter().flat_map(|it| &it.routes).map(|it| (it.method.name(), it.path)).collect();
    let core_channels: BTreeSet<_> =
        core.iter().flat_map(|it| &it.channels).map(|it| it.name).collect();
    let mut channels = Vec::new();
    for service in &mut services {
        service.routes.retain(|it| {
            !core_routes.contains(&(it.method.name(), it.path))
                && !it.path.starts_with(OPERATOR_PREFIX)
        });
        channels.extend(service.channels.drain(..).filter(|it| !core_channels.contains(it.name)));
    }
    gateway::document_of(services, |it| centrifugo::describe_channels(&channels, None, it))
}
