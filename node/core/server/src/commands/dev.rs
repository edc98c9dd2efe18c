//! `roost dev`: a cluster on this machine, each node a process of its own.

use std::collections::BTreeMap;
use std::ffi::OsString;
use std::io::{self, Write};
use std::net::SocketAddr;
use std::path::{Path, PathBuf};
use std::time::Duration;

use boot::secret::{OperatorToken, Secret};
use clap::Args;
use client::operate::status::TWO_NODES;
use config::Config;
use gateway::plugin::DevCluster;
use tokio::sync::{mpsc, watch};
use tokio::task::JoinSet;

use super::children::{ChildEvent, ChildSpec, RESTART_PAUSE, keep};
use super::demo::{Demo, DemoTarget};
use super::error::CommandError;
use super::lag::ClockLag;
use super::places::DevAddresses;
use super::process::{check, stop_signal};
use super::tls::DevCertificateFiles;
use crate::program::Program;

/// Starts a local development cluster: each node is a process of its own that can be killed.
///
/// A killed node is restarted after some seconds. Acknowledged writes are durable, also when
/// the whole cluster is stopped and started again.
#[derive(Args, Clone, Debug)]
#[command(after_help = EXAMPLES)]
pub struct Dev {
    /// Number of nodes, 1 to 9. An existing data folder may get more nodes later, not fewer.
    #[arg(long, value_name = "NUMBER", default_value_t = 3,
          value_parser = clap::value_parser!(u16).range(1..=9))]
    nodes: u16,
    /// Client address (HTTP) of the first node; the other nodes use the ports above. Port 0 lets the system
    /// choose each [default: 127.0.0.1:8080]
    #[arg(long, value_name = "ADDRESS")]
    listen: Option<SocketAddr>,
    /// Number of shards of a new cluster, 1 to 256 [default: 8]
    #[arg(long, value_name = "NUMBER")]
    shards: Option<u32>,
    /// Data folder of all nodes.
    #[arg(long, value_name = "DIR", default_value = "data")]
    data: PathBuf,
    /// Writes the sample data. The help shows it in a program that has any.
    #[arg(long, hide = true)]
    demo: bool,
    /// Configuration file; see config/roost.toml for all settings.
    #[arg(long, value_name = "FILE")]
    config: Option<PathBuf>,
}

const EXAMPLES: &str = "\
Examples:
  roost dev
  roost dev --nodes 5 --data /tmp/five
  roost dev --listen 127.0.0.1:9000 --shards 4
  ROOST_ARGON2_MEMORY_KIB=8 roost dev --config roost.toml";

/// The origins that are allowed unless `origins` names any: pages on this machine.
const LOCAL_ORIGINS: &str = "http://localhost:*,http://127.0.0.1:*,http://[::1]:*,\
                             https://localhost:*,https://127.0.0.1:*,https://[::1]:*";

/// What the greeting tells besides the nodes.
#[derive(Clone, Copy)]
struct BannerInfo<'a> {
    token: &'a str,
    tls: &'a DevCertificateFiles,
    hints: &'a [(&'static str, String)],
}

impl Dev {
    /// Runs until Ctrl-C or SIGTERM.
    ///
    /// # Errors
    ///
    /// [`CommandError`]
    pub async fn run(self, mut program: Program, demo: Option<Demo>) -> Result<(), CommandError> {
        let demo = self.demo.then(|| demo.ok_or(CommandError::NoDemo)).transpose()?;
        let config = self.config(&program)?;
        check(&config, &mut program)?;
        let nodes = usize::from(self.nodes);
        let places = DevAddresses::of(&self.data, nodes)?;
        if places.nodes.len() > nodes {
            return Err(CommandError::FewerNodes { nodes: places.nodes.len() });
        }
        let secret = Secret::read_or_make(&self.data.join("secret"))?;
        let stopping = stop_signal()?;
        let (stop, stopped) = watch::channel(false);
        let (events, mut happens) = mpsc::channel(16);
        let mut running = JoinSet::new();
        let tls = DevCertificateFiles::made(&self.data, &config)?;
        // A cluster that has run before cannot go back in time: its demo is dated now.
        let new_demo = demo.filter(|_| !self.data.join("n1").exists());
        let mut lag = ClockLag::new(new_demo.map_or(Duration::ZERO, |it| (it.age)()));
        let cluster = self.prepare(&config, &program, demo)?;
        let mut specs = self.specs(&cluster, &places, &tls)?;
        // All nodes run the same program, so there is no rolling upgrade to wait for.
        specs[0].arguments.extend(
            program.application.map(|it| OsString::from(format!("--finalize={}", it.release))),
        );
        for spec in specs {
            running.spawn(keep(spec, lag.add_node(), events.clone(), stopped.clone()));
        }
        drop(events);
        let token = OperatorToken::of(&secret);
        let token = token.text();
        let on_ready = async |address: &str| match demo {
            Some(demo) => {
                let data = &self.data;
                (demo.write)(DemoTarget { address, token, config: &config, data, lag: &lag }).await
            }
            None => Ok(()),
        };
        let facts = BannerInfo { token, tls: &tls, hints: &cluster.hints };
        let ended = tokio::select! {
            ended = self.watch(&mut happens, facts, on_ready) => ended,
            () = stopping => Ok(()),
        };
        // Without a receiver they have all ended already.
        stop.send(true).ok();
        drop(happens);
        while running.join_next().await.is_some() {}
        ended
    }

    /// The configuration, with what the command line says.
    fn config(&self, program: &Program) -> Result<Config, CommandError> {
        let mut config = program.load(self.config.as_deref())?;
        if let Some(listen) = self.listen {
            config::merge(&mut config, "listen", &listen.to_string())?;
        }
        if let Some(shards) = self.shards {
            config::merge(&mut config, "shards", &shards.to_string())?;
        }
        Ok(config)
    }

    /// Collects the defaults that the demo and the plugins have for the nodes.
    fn prepare<'a>(
        &'a self,
        config: &'a Config,
        program: &Program,
        demo: Option<Demo>,
    ) -> Result<DevCluster<'a>, CommandError> {
        let mut settings = config.settings.clone();
        for &(name, value) in demo.iter().flat_map(|it| it.settings) {
            settings.entry(name.to_owned()).or_insert(value);
        }
        let settings: Vec<_> = settings.iter().map(|(name, it)| format!("{name}={it}")).collect();
        let mut variables = vec![["ROOST_SETTINGS".to_owned(), settings.join(",")]];
        if config.origins.is_empty() {
            variables.push(["ROOST_ORIGINS".to_owned(), LOCAL_ORIGINS.to_owned()]);
        }
        let variables = vec![variables; usize::from(self.nodes)];
        let mut cluster = DevCluster { config, data: &self.data, variables, hints: Vec::new() };
        if program.development_users.is_some() {
            let hint =
                "send `Authorization: Bearer dev-NAME` with any name; only `dev` takes these";
            cluster.hints.push(("users", hint.to_owned()));
        }
        for prepare in &program.plugins.dev {
            prepare(&mut cluster)?;
        }
        if let Some(demo) = demo {
            (demo.prepare)(&mut cluster)?;
        }
        Ok(cluster)
    }

    fn specs(
        &self,
        cluster: &DevCluster<'_>,
        places: &DevAddresses,
        tls: &DevCertificateFiles,
    ) -> io::Result<Vec<ChildSpec>> {
        let (config, executable) = (cluster.config, std::env::current_exe()?);
        let spec = |(at, place): (u16, &SocketAddr)| {
            let name = format!("n{}", at + 1);
            let mut listen = config.listen;
            if listen.port() > 0 {
                listen.set_port(listen.port().saturating_add(at));
            }
            let folder = |it: &Path| it.as_os_str().to_owned();
            let mut arguments: Vec<OsString> =
                vec!["node".into(), "--leashed".into(), "--development".into()];
            let flags: [(&str, OsString); 10] = [
                ("--name", name.clone().into()),
                ("--cluster", "dev".into()),
                ("--peers", places.peers().into()),
                ("--bind", place.to_string().into()),
                ("--listen", listen.to_string().into()),
                ("--secret-file", folder(&self.data.join("secret"))),
                ("--data", folder(&self.data.join(&name))),
                ("--tls-cert", folder(&tls.certificate)),
                ("--tls-key", folder(&tls.key)),
                ("--shards", config.shards.to_string().into()),
            ];
            arguments.extend(flags.into_iter().flat_map(|(name, value)| [name.into(), value]));
            if let Some(file) = &self.config {
                arguments.extend(["--config".into(), file.into()]);
            }
            let log = self.data.join(format!("{name}.log"));
            let variables = cluster.variables[usize::from(at)].clone();
            let data = self.data.join(&name);
            ChildSpec { name, executable: executable.clone(), arguments, variables, data, log }
        };
        Ok((0..).zip(&places.nodes).map(spec).collect())
    }

    /// Reports the events of the nodes, until one of them does not start.
    async fn watch(
        &self,
        happens: &mut mpsc::Receiver<ChildEvent>,
        facts: BannerInfo<'_>,
        on_ready: impl AsyncFn(&str) -> Result<(), CommandError>,
    ) -> Result<(), CommandError> {
        let mut first = BTreeMap::new();
        while let Some(event) = happens.recv().await {
            let mut to = io::stdout().lock();
            match event {
                ChildEvent::Serves { name, pid, address }
                    if first.len() < usize::from(self.nodes) =>
                {
                    first.insert(name, (pid, address));
                    if first.len() == usize::from(self.nodes) {
                        self.greet(&mut to, &first, facts)?;
                        drop(to);
                        on_ready(&first["n1"].1).await?;
                        continue;
                    }
                }
                ChildEvent::Serves { name, pid, address } => {
                    writeln!(to, "{name} is back as process {pid}: {address}")?;
                }
                ChildEvent::Ended { name, how } => writeln!(
                    to,
                    "{name} has ended ({how}); it is started again in {} seconds",
                    RESTART_PAUSE.as_secs()
                )?,
                ChildEvent::Failed { name, said } => {
                    return Err(CommandError::Child { name, said });
                }
            }
            to.flush()?;
        }
        Ok(())
    }

    fn greet(
        &self,
        to: &mut impl Write,
        nodes: &BTreeMap<String, (u32, String)>,
        BannerInfo { token, tls, hints }: BannerInfo<'_>,
    ) -> io::Result<()> {
        let Some((pid, address)) = nodes.values().next() else { return Ok(()) };
        writeln!(to, "{} serves {address}", config::program::name())?;
        for (name, (pid, address)) in nodes {
            let log = self.data.join(format!("{name}.log"));
            writeln!(to, "  {name}: {address}, process {pid}, log {}", log.display())?;
        }
        writeln!(to, "  routes:          {address}/docs, for programs {address}/openapi.json")?;
        writeln!(to, "  health:          {address}/livez and {address}/readyz")?;
        writeln!(to, "  console:         {address}/console, with the operator token")?;
        for (label, text) in hints {
            let label = format!("{label}:");
            writeln!(to, "  {label:16} {text}")?;
        }
        let certificate = tls.certificate.display();
        writeln!(to, "  certificate:     {certificate}, for https on the same ports")?;
        writeln!(to, "  operator token:  {token}")?;
        writeln!(to, "State is in {}, and stays when this stops.", self.data.display())?;
        if nodes.len() == 2 {
            writeln!(to, "{TWO_NODES}")?;
        }
        if nodes.len() > 2 {
            writeln!(to, "Kill a node (kill -9 {pid}): the others go on, and it comes back.")?;
        }
        writeln!(to, "Ctrl-C stops all.")
    }
}
