//! The application of a cluster: the catalog of what its data may hold, and the program that each node runs.
#![expect(missing_docs, reason = "rkyv does not document the fields that it generates for an enum")]

use std::collections::BTreeMap;

use entity::application::{ApplicationCatalog, BUILTIN};
use entity::{Context, data, handlers, refusals, tables};

use super::api::NODES_MAX;
use super::state::{MetaEntity, Nodes, is_node};
use crate::transport::NodeId;

type Cx<'a> = Context<'a, MetaEntity>;

tables! {
    /// The catalog of the cluster, in the row 0. It is there before the cluster is founded, or never.
    14: pub Catalogs "catalogs": u32 => ApplicationCatalog;
    /// The catalog of each node's program. It is no part of the cluster metadata that nodes read, whose tables have the low
    /// tags.
    128: pub Programs "programs": u32 => ApplicationCatalog;
}

/// The application of a cluster.
#[data(json)]
pub struct ApplicationStatus {
    /// Its name.
    pub name: String,
    /// Its finalized release.
    pub release: u16,
    /// All nodes.
    pub nodes: Vec<NodeRelease>,
}

/// The release of the application that a node has started last.
#[data(json)]
pub struct NodeRelease {
    /// The name of the node.
    pub name: String,
    /// The release, or 0 until the node has reported one.
    pub release: u16,
}

refusals! {
    /// Why the catalog of the cluster stays as it is.
    pub CatalogError {
        Forbidden => 403 "forbidden" "Only nodes of the cluster and operators may do this.",
        Incompatible { why: String } => 409 "program_incompatible" "{why}",
        Builtin => 409 "application_builtin" "This cluster has no application with releases of its own. Finalize the release of roost.",
        Lower => 409 "release_lower" "The release of an application is never lowered: what has been written could not be read.",
        Behind { node: String, release: u16 } => 409 "nodes_behind" "The node {node} does not run release {release} of the application. Upgrade it first.",
        Mixed { one: String, other: String } => 409 "programs_differ" "The nodes {one} and {other} have different kinds or layouts. Start the same program on all nodes.",
    }
}

#[handlers(application)]
impl MetaEntity {
    /// Records the program that a node has started. Once all nodes run it, and it is of the cluster's releases, the
    /// cluster adopts its new kinds, tables and commands.
    #[command(31, frees_space)]
    fn register_program(
        &mut self,
        cx: &mut Context,
        node: NodeId,
        catalog: ApplicationCatalog,
    ) -> Result<(), CatalogError> {
        if self.cluster.incarnation == 0 && cx.get::<Catalogs>(&0).is_none() {
            cx.put::<Catalogs>(&0, &catalog);
        }
        let stored = stored(cx)?;
        let is_finalized =
            (catalog.release, catalog.runtime) == (stored.release, self.cluster.release);
        let merged = merged(catalog.clone(), stored)?;

        if self.cluster.incarnation == 0 || cx.get::<Nodes>(&node.0).is_some() {
            cx.put::<Programs>(&node.0, &catalog);
        }
        if is_finalized && common_program(catalog.release, cx) == Ok(catalog) {
            cx.put::<Catalogs>(&0, &merged);
        }
        Ok(())
    }

    /// Adds the catalog of the backup that the cluster is restored from.
    #[command(32)]
    fn inherit_catalog(
        &mut self,
        cx: &mut Context,
        catalog: ApplicationCatalog,
    ) -> Result<(), CatalogError> {
        let merged = merged(stored(cx)?, catalog)?;
        cx.put::<Catalogs>(&0, &merged);
        Ok(())
    }

    /// Raises the release of the application, at the end of its upgrade. No program of an earlier release starts
    /// afterwards. A repeat has no effect.
    #[command(33, json)]
    fn finalize_application(
        &mut self,
        cx: &mut Context,
        /// The release that all nodes run.
        release: u16,
    ) -> Result<(), CatalogError> {
        let stored = stored(cx)?;
        if release < stored.release {
            return Err(CatalogError::Lower);
        }
        let merged = merged(common_program(release, cx)?, stored)?;

        cx.put::<Catalogs>(&0, &merged);
        Ok(())
    }

    /// Asks for the application of the cluster, and the release that each node runs.
    #[query(2, json)]
    fn describe_application(&self, cx: &Context) -> ApplicationStatus {
        let builtin = (BUILTIN.to_owned(), self.cluster.release);
        let (name, release) = cx.get::<Catalogs>(&0).map_or(builtin, |it| (it.name, it.release));
        let programs = BTreeMap::from_iter(cx.scan_all::<Programs>(NODES_MAX));
        let nodes = cx.scan_all::<Nodes>(NODES_MAX).into_iter().map(|(number, node)| {
            let own = programs.get(&number).map_or(0, |it| it.release);
            NodeRelease {
                name: node.name,
                release: if name == BUILTIN { node.release } else { own },
            }
        });
        ApplicationStatus { nodes: nodes.collect(), name, release }
    }
}

/// The catalog of the cluster, for a caller that may change it.
fn stored(cx: &Cx<'_>) -> Result<ApplicationCatalog, CatalogError> {
    if !is_node(cx) {
        return Err(CatalogError::Forbidden);
    }
    cx.get::<Catalogs>(&0).ok_or(CatalogError::Builtin)
}

fn merged(
    program: ApplicationCatalog,
    stored: ApplicationCatalog,
) -> Result<ApplicationCatalog, CatalogError> {
    ApplicationCatalog::check(Some(&program), Some(&stored))
        .map_err(|it| CatalogError::Incompatible { why: it.to_string() })?;
    Ok(program.inheriting(stored))
}

/// The one program of a release that all nodes run.
fn common_program(release: u16, cx: &Cx<'_>) -> Result<ApplicationCatalog, CatalogError> {
    let mut programs = BTreeMap::from_iter(cx.scan_all::<Programs>(NODES_MAX));
    let mut previous: Option<(String, ApplicationCatalog)> = None;
    for (number, node) in cx.scan_all::<Nodes>(NODES_MAX) {
        let Some(program) = programs.remove(&number).filter(|it| it.release == release) else {
            return Err(CatalogError::Behind { node: node.name, release });
        };
        if let Some((one, _)) = previous.filter(|it| it.1 != program) {
            return Err(CatalogError::Mixed { one, other: node.name });
        }
        previous = Some((node.name, program));
    }
    previous.map(|it| it.1).ok_or(CatalogError::Builtin)
}
