//! `roost upstreams`: puts applications behind the reverse proxy.

use std::net::IpAddr;

use axum::http::Method;
use clap::{Args, Subcommand};
use client::operate::moves::word;
use client::operate::options::{ClientOptions, OperateError, hint, print, read};
use client::operate::table::{TextTable, or_dash};
use edge::upstreams::api::{ProxyRoute, SetUpstream, UNIX_SCHEME, UpstreamServer};
use serde_json::{Value, json};

const EXAMPLES: &str = "\
Examples:
  roost upstreams add shop.example.com :3000
  roost upstreams add http://intranet.example/wiki unix:/run/wiki.sock --compress";

/// The arguments of the command.
#[derive(Args, Clone, Debug)]
pub(crate) struct UpstreamsArgs {
    #[command(subcommand)]
    command: UpstreamVerb,
}

#[derive(Clone, Debug, Subcommand)]
enum UpstreamVerb {
    /// Lists the upstreams.
    #[command(after_help = "Examples:\n  roost upstreams list")]
    List(ClientOptions),
    /// Puts an application behind the proxy. A repeat replaces its servers or a redirect, and keeps other rules.
    #[command(after_help = EXAMPLES)]
    Add(AddUpstreamArgs),
    /// Deletes an upstream with its routes.
    #[command(after_help = "Examples:\n  roost upstreams delete shop-example-com")]
    Delete {
        /// Name of the upstream.
        #[arg(value_parser = word)]
        name: String,
        #[command(flatten)]
        asking: ClientOptions,
    },
}

#[derive(Args, Clone, Debug)]
struct AddUpstreamArgs {
    /// What clients ask for. It gets HTTPS, unless it is localhost or an address, or begins with `http://`.
    #[arg(value_name = "HOST[/PATH]")]
    from: String,
    /// A server as each node reaches it: `:PORT`, `HOST:PORT`, a URL or `unix:/PATH`. Several share the requests.
    #[arg(value_name = "SERVER", required = true)]
    servers: Vec<String>,
    /// Name of the upstream. Without it, host and path with hyphens.
    #[arg(long, value_parser = word)]
    name: Option<String>,
    /// Compresses text for clients that accept gzip.
    #[arg(long)]
    compress: bool,
    #[command(flatten)]
    asking: ClientOptions,
}

impl UpstreamsArgs {
    pub(crate) async fn run(self) -> Result<(), OperateError> {
        match self.command {
            UpstreamVerb::List(asking) => {
                let (answer, items) = asking.list::<Value>("upstreams").await?;
                let all = items.iter().map(|it| read(&it["upstream"]));
                let all: Vec<SetUpstream> = all.collect::<Result<_, _>>()?;
                print(&asking, &answer, &table(all.iter()));
                hint(
                    &asking,
                    &answer["items"],
                    "There are no upstreams. Add one with `roost upstreams add HOST SERVER`.",
                );
            }
            UpstreamVerb::Add(add) => add.run().await?,
            UpstreamVerb::Delete { name, asking } => {
                let path = format!("upstreams/{name}");
                // A mistyped name is an error.
                asking.send(Method::GET, &path, None).await?;
                print(
                    &asking,
                    &asking.send(Method::DELETE, &path, None).await?,
                    "The upstream is deleted.",
                );
            }
        }
        Ok(())
    }
}

impl AddUpstreamArgs {
    async fn run(self) -> Result<(), OperateError> {
        let route = ProxyRoute { is_compressed: self.compress, ..route(&self.from) };
        let address =
            [route.host.as_str(), route.prefix()].concat().to_ascii_lowercase().replace('*', "any");
        let name = self
            .name
            .clone()
            .unwrap_or_else(|| address.replace(|it: char| !it.is_ascii_alphanumeric(), "-"));
        let path = format!("upstreams/{name}");
        let mut upstream = match self.asking.send(Method::GET, &path, None).await {
            Err(OperateError::Refused(why)) if why.starts_with("upstream_unknown") => {
                SetUpstream { routes: vec![route.clone()], ..SetUpstream::new(&name, "", "") }
            }
            found => read(&found?["upstream"])?,
        };
        let Some(known) = upstream.routes.iter_mut().find(|it| it.collides(&route)) else {
            let why =
                format!("upstream_name_taken: {name} has other routes; choose another --name");
            return Err(OperateError::Refused(why));
        };
        (known.https, known.redirect) = (route.https, None);
        known.is_compressed |= route.is_compressed;
        let version = upstream.release.version.clone();
        upstream.servers.retain(|it| it.version != version);
        upstream.servers.extend(self.servers.iter().map(|it| UpstreamServer {
            url: url(it),
            weight: 1,
            version: version.clone(),
        }));

        let mut body = json!(upstream);
        body.as_object_mut().map(|it| it.remove("name"));
        let answer = self.asking.put(&path, body).await?;
        print(&self.asking, &answer, &table([&upstream].into_iter()));
        Ok(())
    }
}

/// The route for an address as an operator types it.
pub fn route(from: &str) -> ProxyRoute {
    let rest = from.strip_prefix("http://").or(from.strip_prefix("https://")).unwrap_or(from);
    let (host, path) = rest.split_at(rest.find('/').unwrap_or(rest.len()));
    let host = host.to_ascii_lowercase();
    let is_local = host.rsplit('.').next() == Some("localhost")
        || host.trim_matches(['[', ']']).parse::<IpAddr>().is_ok();
    let https = from.starts_with("https://") || rest == from && !is_local;
    ProxyRoute {
        host,
        path: (path.len() > 1).then(|| path.to_owned()),
        https,
        ..ProxyRoute::default()
    }
}

/// The URL of a server as an operator types it.
pub fn url(to: &str) -> String {
    if let Ok(port) = to.trim_start_matches(':').parse::<u32>() {
        format!("http://127.0.0.1:{port}")
    } else if to.contains("://") || to.starts_with(UNIX_SCHEME) {
        to.to_owned()
    } else {
        format!("http://{to}")
    }
}

/// The address at which clients reach a route.
pub fn address(route: &ProxyRoute) -> String {
    format!("{}://{}{}", if route.https { "https" } else { "http" }, route.host, route.prefix())
}

fn table<'a>(upstreams: impl Iterator<Item = &'a SetUpstream>) -> String {
    let mut table = TextTable::new(&["name", "routes", "servers"]);
    for it in upstreams {
        let routes: Vec<_> = it.routes.iter().map(address).collect();
        let servers: Vec<_> = it.servers.iter().map(|it| &*it.url).collect();
        table.row(vec![it.name.clone(), or_dash(&routes.join(" ")), or_dash(&servers.join(" "))]);
    }
    table.to_string()
}
