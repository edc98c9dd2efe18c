//! Resolver and executor for the connections of HTTP clients.

use std::collections::BTreeMap;
use std::error::Error;
use std::net::{IpAddr, SocketAddr};
use std::sync::Arc;
use std::task::{Context, Poll};
use std::time::Duration;
use std::{fmt, io, vec};

use futures::future::{BoxFuture, FutureExt};
use hyper::rt::Executor;
use hyper_util::client::legacy::connect::dns::Name;
use tasks::{NodeContext, Shared};
use tokio::time::Instant;
use tower_service::Service;

use crate::guard::EgressGuard;

/// How long the addresses of a name are kept. The resolver of the system does not tell their own time.
const NAME_TTL: Duration = Duration::from_mins(1);

/// Most names that are kept.
const NAMES_MAX: usize = 10_000;

/// Finds the addresses of a host.
pub type Lookup = Arc<dyn Fn(String) -> BoxFuture<'static, io::Result<Vec<IpAddr>>> + Send + Sync>;

/// Resolves names, and leaves out addresses that are not permitted: no connection goes there.
#[derive(Clone)]
pub struct Resolver {
    /// Finds the addresses.
    pub lookup: Lookup,
    /// Without one, all are permitted.
    pub guard: Option<Arc<EgressGuard>>,
}

/// All addresses of a host are private or otherwise special.
#[derive(Debug)]
pub struct ForbiddenAddress;

/// Connections are tasks of the node.
#[derive(Clone)]
pub struct NodeTaskExecutor(pub NodeContext);

/// The resolver of this machine.
pub fn system_lookup() -> Lookup {
    Arc::new(|host| {
        let lookup = async move { tokio::net::lookup_host((host, 0)).await };
        lookup.map(|found| Ok(found?.map(|it| it.ip()).collect())).boxed()
    })
}

/// Resolves a name once in [`NAME_TTL`]. The guard sees the addresses at each connection all the same.
pub(crate) fn cached(lookup: Lookup) -> Lookup {
    let known = Arc::new(Shared::<BTreeMap<String, (Vec<IpAddr>, Instant)>>::default());
    Arc::new(move |host| {
        let (lookup, known) = (Arc::clone(&lookup), Arc::clone(&known));
        Box::pin(async move {
            let is_fresh = |it: &(_, Instant)| it.1.elapsed() < NAME_TTL;
            if let Some((addresses, _)) = known.with(|it| it.get(&host).cloned()).filter(is_fresh) {
                return Ok(addresses);
            }
            let addresses = lookup(host.clone()).await?;
            known.with(|all| {
                if all.len() == NAMES_MAX {
                    all.clear();
                }
                all.insert(host, (addresses.clone(), Instant::now()));
            });
            Ok(addresses)
        })
    })
}

impl Service<Name> for Resolver {
    type Response = vec::IntoIter<SocketAddr>;
    type Error = Box<dyn Error + Send + Sync>;
    type Future = BoxFuture<'static, Result<Self::Response, Self::Error>>;

    fn poll_ready(&mut self, _: &mut Context<'_>) -> Poll<Result<(), Self::Error>> {
        Poll::Ready(Ok(()))
    }

    fn call(&mut self, name: Name) -> Self::Future {
        let (found, guard) = ((self.lookup)(name.as_str().to_owned()), self.guard.clone());
        let resolve = async move {
            let mut found = found.await?;
            found.retain(|it| guard.as_ref().is_none_or(|guard| guard.permits(*it)));
            if found.is_empty() {
                return Err(ForbiddenAddress.into());
            }
            // The connector knows the port.
            let found: Vec<_> = found.into_iter().map(|it| SocketAddr::new(it, 0)).collect();
            Ok(found.into_iter())
        };
        resolve.boxed()
    }
}

impl fmt::Display for ForbiddenAddress {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str("the endpoint leads to a private or otherwise special address")
    }
}

impl Error for ForbiddenAddress {}

impl<F> Executor<F> for NodeTaskExecutor
where
    F: Future<Output: Send> + Send + 'static,
{
    fn execute(&self, future: F) {
        self.0.spawn(future);
    }
}
