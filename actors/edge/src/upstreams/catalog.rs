//! Catalog entity: each upstream as it is, and as it was before its last change.

use entity::registry::{Items, Rows};
use entity::sealing::Credentials;
use entity::{Answer, Context, Entity, Handle, Never, Table, data};

use crate::syntax::is_name;
use crate::upstreams::api::{
    AbortCanary, Catalogs, DeleteUpstream, ListUpstreams, ProxyRoute, ReadUpstream,
    RollBackUpstream, SetUpstream, SetUpstreamRelease, StoredUpstream, UPSTREAMS_MAX,
    UpstreamChange, UpstreamChanges, UpstreamError, UpstreamList, UpstreamRelease,
};
use crate::upstreams::old_layouts::PreviousUpstreamV1;

type Cx<'a> = Context<'a, Catalog>;

/// All upstreams; they are in tables.
#[data]
#[derive(Default)]
pub(super) struct Catalog {}

impl Entity for Catalog {
    type Kind = Catalogs;
    type Tables = (Rows<Current>, Rows<Previous>, Items<UpstreamChanges>);
    // The limit of an upstream leaves out some bytes of each route.
    const HAS_LONG_ANSWERS: bool = true;
}

/// The upstreams by name.
pub(super) enum Current {}

impl Table for Current {
    const NAME: &'static str = "current";
    const TAG: u8 = 1;
    type Key = String;
    type Row = StoredUpstream;
    const CREDENTIALS: Credentials<StoredUpstream> = Some(|row, visit| {
        for route in &mut row.upstream.routes {
            route.credentials(visit);
        }
    });
}

/// Each upstream as it was before its last change.
pub(super) enum Previous {}

impl Table for Previous {
    const NAME: &'static str = "previous";
    const TAG: u8 = 2;
    type Key = String;
    type Row = PreviousUpstream;
    const CREDENTIALS: Credentials<PreviousUpstream> = Some(|row, visit| {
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

impl Handle<SetUpstream> for Catalog {
    fn handle(
        &mut self,
        it: SetUpstream,
        cx: &mut Cx<'_>,
    ) -> Result<StoredUpstream, UpstreamError> {
        it.check()?;
        // A repeat keeps the way back.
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
}

impl Handle<DeleteUpstream> for Catalog {
    fn handle(&mut self, it: DeleteUpstream, cx: &mut Cx<'_>) -> Result<(), Never> {
        if find(&it.name, cx).is_ok() {
            note_change(&it.name, cx);
            cx.remove::<Current>(&it.name);
        }
        Ok(())
    }
}

impl Handle<SetUpstreamRelease> for Catalog {
    fn handle(
        &mut self,
        it: SetUpstreamRelease,
        cx: &mut Cx<'_>,
    ) -> Result<StoredUpstream, UpstreamError> {
        let SetUpstreamRelease { name, version, canary, mirror } = it;
        let release = UpstreamRelease { version, canary, mirror };
        self.handle(SetUpstream { release, ..find(&name, cx)?.upstream }, cx)
    }
}

impl Handle<RollBackUpstream> for Catalog {
    fn handle(&mut self, it: RollBackUpstream, cx: &mut Cx<'_>) -> Result<(), UpstreamError> {
        let previous = is_name(&it.name).then(|| cx.get::<Previous>(&it.name)).flatten();
        if let Some(upstream) = previous.ok_or(UpstreamError::Unknown)?.upstream {
            return self.handle(upstream, cx).map(|_stored| ());
        }
        let Ok(()) = self.handle(DeleteUpstream { name: it.name }, cx);
        Ok(())
    }
}

impl Handle<AbortCanary> for Catalog {
    fn handle(&mut self, it: AbortCanary, cx: &mut Cx<'_>) -> Result<(), Never> {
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
        Ok(())
    }
}

impl Answer<ListUpstreams> for Catalog {
    fn answer(&self, _: ListUpstreams, cx: &Cx<'_>) -> Result<UpstreamList, Never> {
        let all = cx.scan_all::<Current>(UPSTREAMS_MAX).into_iter();
        Ok(UpstreamList { upstreams: all.map(|it| it.1).collect() })
    }
}

impl Answer<ReadUpstream> for Catalog {
    fn answer(&self, it: ReadUpstream, cx: &Cx<'_>) -> Result<StoredUpstream, UpstreamError> {
        find(&it.name, cx)
    }
}

fn find(name: &String, cx: &Cx<'_>) -> Result<StoredUpstream, UpstreamError> {
    is_name(name).then(|| cx.get::<Current>(name)).flatten().ok_or(UpstreamError::Unknown)
}

/// Keeps what a name stands for, tells the nodes, and yields the new revision.
fn note_change(name: &String, cx: &mut Cx<'_>) -> entity::Offset {
    let upstream = cx.get::<Current>(name).map(|it| it.upstream);
    if upstream.iter().flat_map(|it| &it.routes).any(ProxyRoute::is_locked) {
        // It could serve nothing, and would stay in the list of what has to be issued anew.
        cx.remove::<Previous>(name);
    } else {
        cx.put::<Previous>(name, &PreviousUpstream { upstream });
    }
    cx.append::<UpstreamChanges>(&UpstreamChange { name: name.clone() })
}
