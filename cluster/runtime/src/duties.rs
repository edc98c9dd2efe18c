//! Supervised tasks that run for as long as a node does.

use std::time::Duration;

use cluster::sharing::{GroupId, is_shared};
use cluster::slots::META;

use crate::host::Host;
use crate::node::LATE;
use crate::supervisor::{Child, Supervisor};
use crate::{
    balancer, compactor, detector, floor, member_id, migration, progress, quiescence, readiness,
    reads,
};

/// Starts the background tasks of a node.
pub(crate) fn start(top: &Supervisor, host: &Host) {
    if host.0.appender.groups().is_empty() {
        host.health().readiness.start_empty();
    }
    let shards = host.clone();
    top.branch("shards", move |branch| {
        let shards = shards.clone();
        async move { host_all(&shards, &branch) }
    });
    keep(top, "compactor", host, |it| async move {
        compactor::keep_short(&it).await;
        Ok(())
    });
    keep(top, "readiness", host, |it| async move {
        tokio::join!(readiness::watch(&it.0), progress::watch_storage(&it.0));
        Ok(())
    });
    keep(top, "rows", host, |it| async move { Err(it.rows_failed().await) });
    keep(top, "detector", host, |it| async move {
        tokio::join!(
            detector::watch(it.router(), it.health()),
            detector::probe_ports(it.router(), it.health())
        );
        Ok(())
    });
    keep(top, "quiescence", host, |it| async move {
        quiescence::keep(&it.0).await;
        Ok(())
    });
    keep(top, "replica-reads", host, |it| async move {
        reads::serve(&it.0).await;
        Ok(())
    });
    keep(top, "migration", host, |it| async move {
        migration::pull::serve(&it.0).await;
        Ok(())
    });
    keep(top, "load", host, |it| async move {
        tokio::join!(balancer::serve(&it.0), crate::costs::serve(&it.0));
        Ok(())
    });
    if host.0.is_log_broken {
        let host = host.clone();
        host.router()
            .peers()
            .context()
            .clone()
            .spawn(async move { member_id::find_new_groups(&host.0).await });
    }
    keep(top, "progress", host, |it| async move {
        tokio::join!(progress::watch(&it.0), crate::skew::share_time(&it.0));
        Ok(())
    });
    if let Some(fdb) = host.0.fdb.clone() {
        keep(top, "ledger", host, move |_| {
            let fdb = fdb.clone();
            async move { match fdb.probe().await {} }
        });
    }
}

/// Runs `work` under supervision for as long as the node lives.
fn keep<W, F>(top: &Supervisor, name: &str, host: &Host, work: W)
where
    W: Fn(Host) -> F + Send + Sync + 'static,
    F: Future<Output = Result<(), String>> + Send + 'static,
{
    let host = host.clone();
    top.run(Child::permanent(name, move || work(host.clone())));
}

/// Poll interval for the replicas that this node holds, even if the roster has not changed.
const PERIOD: Duration = Duration::from_secs(5);

/// Hosts the meta group, and whatever the roster says, from now on.
fn host_all(host: &Host, branch: &Supervisor) {
    run(branch, host, META.0);
    let (all, host) = (branch.clone(), host.clone());
    branch.run(Child::permanent("hosting", move || {
        let (host, all) = (host.clone(), all.clone());
        async move {
            let (mut roster, context) = (host.router().rosters(), host.router().peers().context());
            loop {
                if probe::buggify!(RosterLate) {
                    context.sleep(LATE).await;
                }
                let now = roster.borrow_and_update().clone();
                host.health().readiness.observe(&now);
                if now.is_below_floor() {
                    floor::raise(host.router()).await;
                    continue;
                }
                for group in host.groups(&now) {
                    run(&all, &host, group);
                }
                tokio::select! {
                    biased;
                    changed = roster.changed() => if changed.is_err() {
                        return Err("the roster task stopped".to_owned());
                    },
                    // A shard that came back while this node was still leaving it.
                    () = context.sleep(PERIOD) => {}
                }
            }
        }
    }));
}

/// Hosts a group, unless a child of this name does already.
fn run(branch: &Supervisor, host: &Host, group: GroupId) {
    let host = host.clone();
    let kind = if is_shared(group) { "group" } else { "shard" };
    branch.run(Child::transient(format!("{kind} {group}"), move || {
        let host = host.clone();
        async move { host.host(group).await }
    }));
}
