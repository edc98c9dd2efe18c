//! Catalog entity: each upstream as it is, and as it was before its last change.

use entity::builtin::prelude::*;
use entity::sealing::CredentialVisitor;

use crate::syntax::is_name;
use crate::upstreams::definition::{
    Canary, Mirror, SetUpstream, StoredUpstream, UpstreamList, UpstreamRelease,
};
use crate::upstreams::old_layouts::PreviousUpstreamV1;
use crate::upstreams::types::{
    AbortCanary, ProxyRoute, UPSTREAMS_MAX, UpstreamCatalogId, UpstreamChange, UpstreamChanges,
    UpstreamError,
};

type Cx<'a> = Context<'a, UpstreamCatalog>;

/// All upstreams; they are in tables.
#[data(json)]
#[derive(Default)]
pub struct UpstreamCatalog {}

pub enum Current {}

impl Table for Current {
    const NAME: &'static str = "current";
    const TAG: u8 = 1;
    type Key = String;
    type Row = StoredUpstream;
    const CREDENTIALS: CredentialVisitor<StoredUpstream> = Some(|row, visit| {
        for route in &mut row.upstream.routes {
            route.credentials(visit);
        }
    });
}

/// Each upstream as it was before its last change.
pub enum Previous {}

impl Table for Previous {
    const NAME: &'static str = "previous";
    const TAG: u8 = 2;
    type Key = String;
    type Row = PreviousUpstream;
    const CREDENTIALS: CredentialVisitor<PreviousUpstream> = Some(|row, visit| {
        for route in row.upstream.iter_mut().flat_map(|it| &mut it.routes) {
            route.credentials(&mut |name, field| visit(&format!("{name} for a rollback"), field));
        }
    });
}

/// An upstream as it was before its last change.
#[data(version = 2, previous = PreviousUpstreamV1)]
pub struct PreviousUpstream {
    pub(super) upstream: Option<SetUpstream>,
}

// The limit of an upstream leaves out some bytes of each route.
#[actor(
    "upstreams.catalog", key = UpstreamCatalogId, tables(Current, Previous), streams(UpstreamChanges),
    long_answers
)]
impl UpstreamCatalog {
    #[command(1, frees_space)]
    fn set_upstream(
        &mut self,
        it: SetUpstream,
        cx: &mut Context,
    ) -> Result<StoredUpstream, UpstreamError> {
        it.check()?;
        // A repeat must not overwrite the version to roll back to.
        if let Ok(same) = find(&it.name, cx)
            && same.upstream == it
        {
            return Ok(same);
        }
        let mut others = cx.scan_all::<Current>(UPSTREAMS_MAX);
        others.retain(|other| other.0 != it.name);
        if others.len() == UPSTREAMS_MAX {
            return Err(UpstreamError::Full);
        }
        for (name, StoredUpstream { upstream, .. }) in others {
            if upstream.routes.iter().any(|other| it.routes.iter().any(|own| own.collides(other))) {
                return Err(UpstreamError::RouteTaken { upstream: name });
            }
        }

        let revision = note_change(&it.name, cx);
        let stored = StoredUpstream { revision, changed_at: cx.now(), upstream: it, aborted: None };
        cx.put::<Current>(&stored.upstream.name, &stored);
        Ok(stored)
    }

    /// Removes an upstream. Requests in flight go on. A repeat changes nothing.
    #[command(2, frees_space, json)]
    fn delete_upstream(
        &mut self,
        cx: &mut Context,
        /// Its name, at most 63 characters.
        name: String,
    ) {
        if find(&name, cx).is_ok() {
            note_change(&name, cx);
            cx.remove::<Current>(&name);
        }
    }

    /// Says which servers of an upstream get its requests: switches between blue and green, starts or ends a canary.
    #[command(3, frees_space, json)]
    fn set_upstream_release(
        &mut self,
        cx: &mut Context,
        /// The name of the upstream, at most 63 characters.
        name: String,
        /// The version that gets the requests, at most 63 characters; the servers without one when not given.
        #[serde(default)]
        version: String,
        /// Another version that gets some of the requests.
        canary: Option<Canary>,
        /// Another version that gets copies of requests.
        mirror: Option<Mirror>,
    ) -> Result<StoredUpstream, UpstreamError> {
        let release = UpstreamRelease { version, canary, mirror };
        self.set_upstream(SetUpstream { release, ..find(&name, cx)?.upstream }, cx)
    }

    /// Takes back the last change of an upstream, also its creation or deletion. That is a change too.
    #[command(4, frees_space, json)]
    fn roll_back_upstream(
        &mut self,
        cx: &mut Context,
        /// Its name, at most 63 characters.
        name: String,
    ) -> Result<(), UpstreamError> {
        let previous = is_name(&name).then(|| cx.get::<Previous>(&name)).flatten();
        if let Some(upstream) = previous.ok_or(UpstreamError::Unknown)?.upstream {
            return self.set_upstream(upstream, cx).map(|_stored| ());
        }
        self.delete_upstream(cx, name);
        Ok(())
    }

    #[command(5, frees_space)]
    fn abort_canary(&mut self, it: AbortCanary, cx: &mut Context) {
        if let Ok(StoredUpstream { revision, mut upstream, .. }) = find(&it.name, cx)
            && revision == it.revision
            && upstream.release.canary.take().is_some()
        {
            let (revision, aborted) = (note_change(&it.name, cx), Some(it.reason));
            cx.put::<Current>(
                &it.name,
                &StoredUpstream { revision, changed_at: cx.now(), upstream, aborted },
            );
        }
    }

    /// Asks for the upstreams that operators have set. Those of the settings are not among them.
    #[query(1, json)]
    fn list_upstreams(&self, cx: &Context) -> UpstreamList {
        let all = cx.scan_all::<Current>(UPSTREAMS_MAX).into_iter();
        UpstreamList { upstreams: all.map(|it| it.1).collect() }
    }

    /// Asks for an upstream.
    #[query(2, json)]
    fn read_upstream(
        &self,
        cx: &Context,
        /// Its name, at most 63 characters.
        name: String,
    ) -> Result<StoredUpstream, UpstreamError> {
        find(&name, cx)
    }
}

fn find(name: &String, cx: &Cx<'_>) -> Result<StoredUpstream, UpstreamError> {
    is_name(name).then(|| cx.get::<Current>(name)).flatten().ok_or(UpstreamError::Unknown)
}

/// Saves the current upstream for a rollback, notifies the nodes, and returns the new revision.
fn note_change(name: &String, cx: &mut Cx<'_>) -> Offset {
    let upstream = cx.get::<Current>(name).map(|it| it.upstream);
    if upstream.iter().flat_map(|it| &it.routes).any(ProxyRoute::is_locked) {
        // A version with locked values could serve nothing, and would stay in the list of secrets to reissue.
        cx.remove::<Previous>(name);
    } else {
        cx.put::<Previous>(name, &PreviousUpstream { upstream });
    }
    cx.append::<UpstreamChanges>(&UpstreamChange { name: name.clone() })
}
