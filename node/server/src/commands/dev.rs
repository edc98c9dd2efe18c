//! `roost dev`: a cluster on this machine, each node a process of its own.

use crate::parts::sections;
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
use demo::Script;
use entity::Setting;
use gateway::part::Part;
use social::posts::api::PublicFeed;
use tokio::sync::{mpsc, watch};
use tokio::task::JoinSet;
use video::Video;

use super::children::{Event, RESTART_PAUSE, Spec, keep};
use super::error::CommandError;
use super::lag::Lag;
use super::places::Places;
use super::process::{check, stop_signal};
use super::redis_ports::RedisPorts;
use super::tls::Files;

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
    /// Creates fictional accounts with a week of posts, pictures, a video, a poll and chats.
    #[arg(long)]
    demo: bool,
    /// Configuration file; see config/roost.toml for all settings.
    #[arg(long, value_name = "FILE")]
    config: Option<PathBuf>,
}

const EXAMPLES: &str = "\
Examples:
  roost dev
  roost dev --demo
  roost dev --nodes 5 --data /tmp/five
  roost dev --listen 127.0.0.1:9000 --shards 4
  ROOST_ARGON2_MEMORY_KIB=8 roost dev --config roost.toml";

/// What the greeting tells besides the nodes.
#[derive(Clone, Copy)]
struct Facts<'a> {
    secret: &'a Secret,
    tls: &'a Files,
    redis: &'a RedisPorts,
}

impl Dev {
    /// Runs until Ctrl-C or SIGTERM.
    ///
    /// # Errors
    ///
    /// [`CommandError`]
    pub async fn run(self) -> Result<(), CommandError> {
        let config = self.config()?;
        check(&config)?;
        let nodes = usize::from(self.nodes);
        let places = Places::of(&self.data, nodes)?;
        if places.nodes.len() > nodes {
            return Err(CommandError::FewerNodes { nodes: places.nodes.len() });
        }
        let secret = Secret::read_or_make(&self.data.join("secret"))?;
        let stopping = stop_signal()?;
        let (stop, stopped) = watch::channel(false);
        let (events, mut happens) = mpsc::channel(16);
        let mut running = JoinSet::new();
        let tls = Files::made(&self.data, &config)?;
        // A cluster that has run before cannot go back in time: its demo is dated now.
        let is_new_demo = self.demo && !self.data.join("n1").exists();
        let mut lag = Lag::new(if is_new_demo { Script::built_in().age() } else { Duration::ZERO });
        let redis = RedisPorts::of(&config, self.nodes)?;
        for (at, mut spec) in (0..).zip(self.specs(&config, &places, &tls)) {
            spec.variables.extend(redis.variable(at));
            running.spawn(keep(spec, lag.add_node(), events.clone(), stopped.clone()));
        }
        drop(events);
        let on_ready = async |address: &str| self.write_demo(address, &config, &secret, &lag).await;
        let facts = Facts { secret: &secret, tls: &tls, redis: &redis };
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
    fn config(&self) -> Result<Config, CommandError> {
        let mut config = config::load(self.config.as_deref(), &sections())?;
        if let Some(listen) = self.listen {
            config::merge(&mut config, "listen", &listen.to_string())?;
        }
        if let Some(shards) = self.shards {
            config::merge(&mut config, "shards", &shards.to_string())?;
        }
        Ok(config)
    }

    fn specs(&self, config: &Config, places: &Places, tls: &Files) -> Vec<Spec> {
        let mut settings = config.settings.clone();
        // The demo shows its posts to visitors without an account.
        if self.demo {
            settings.entry(PublicFeed::NAME.to_owned()).or_insert(1);
        }
        let settings: Vec<_> = settings.iter().map(|(name, it)| format!("{name}={it}")).collect();
        let mut variables = vec![["ROOST_SETTINGS".to_owned(), settings.join(",")]];
        // Clusters of release 2 have a shared folder, and those of release 1 need one until they are finalized.
        let has = |path: &str| self.data.join(path).exists();
        let is_old = has("blobs") || (has("n1/log") && !has("n1/blobs"));
        if is_old && blobs::Settings::read(config).is_ok_and(|it| !it.place.is_set()) {
            let place = toml::Value::String(self.data.join("blobs").display().to_string());
            variables.push(["ROOST_BLOBS".to_owned(), format!("{{place = {place}}}")]);
        }
        let spec = |(at, place): (u16, &SocketAddr)| {
            let name = format!("n{}", at + 1);
            let mut listen = config.listen;
            if listen.port() > 0 {
                listen.set_port(listen.port().saturating_add(at));
            }
            let folder = |it: &Path| it.as_os_str().to_owned();
            let mut arguments: Vec<OsString> = vec!["node".into(), "--leashed".into()];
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
            Spec { log, name, arguments, variables: variables.clone() }
        };
        (0..).zip(&places.nodes).map(spec).collect()
    }

    /// Reports the events of the nodes, until one of them does not start.
    async fn watch(
        &self,
        happens: &mut mpsc::Receiver<Event>,
        facts: Facts<'_>,
        on_ready: impl AsyncFn(&str) -> Result<(), CommandError>,
    ) -> Result<(), CommandError> {
        let mut first = BTreeMap::new();
        while let Some(event) = happens.recv().await {
            let mut to = io::stdout().lock();
            match event {
                Event::Serves { name, pid, address } if first.len() < usize::from(self.nodes) => {
                    first.insert(name, (pid, address));
                    if first.len() == usize::from(self.nodes) {
                        self.greet(&mut to, &first, facts)?;
                        drop(to);
                        on_ready(&first["n1"].1).await?;
                        continue;
                    }
                }
                Event::Serves { name, pid, address } => {
                    writeln!(to, "{name} is back as process {pid}: {address}")?;
                }
                Event::Ended { name, how } => writeln!(
                    to,
                    "{name} has ended ({how}); it is started again in {} seconds",
                    RESTART_PAUSE.as_secs()
                )?,
                Event::Failed { name, said } => return Err(CommandError::Child { name, said }),
            }
            to.flush()?;
        }
        Ok(())
    }

    /// Writes the demo, if that was asked for.
    async fn write_demo(
        &self,
        address: &str,
        config: &Config,
        secret: &Secret,
        lag: &Lag,
    ) -> Result<(), CommandError> {
        if !self.demo {
            return Ok(());
        }
        writeln!(io::stdout(), "Writing the demo takes some seconds.")?;
        let mut script = Script::built_in();
        if let Err(why) = Video::read(config)?.check_worker().await {
            writeln!(io::stdout(), "The demo leaves out its video: {why}.")?;
            script.remove_videos();
        }
        let token = OperatorToken::of(secret);
        let played =
            demo::play(&script, address, token.text(), async |age| lag.reduce_to(age).await).await;
        lag.reduce_to(Duration::ZERO).await;
        let said = match played {
            Ok(()) => {
                let (people, password) = (script.handles(), demo::PASSWORD);
                format!("Open {address} and log in as {people}; the password is: {password}")
            }
            Err(error) => format!("Creating the demo failed: {error}"),
        };
        Ok(writeln!(io::stdout(), "{said}")?)
    }

    fn greet(
        &self,
        to: &mut impl Write,
        nodes: &BTreeMap<String, (u32, String)>,
        Facts { secret, tls, redis }: Facts<'_>,
    ) -> io::Result<()> {
        let Some((pid, address)) = nodes.values().next() else { return Ok(()) };
        writeln!(to, "roost serves {address}")?;
        for (name, (pid, address)) in nodes {
            let log = self.data.join(format!("{name}.log"));
            writeln!(to, "  {name}: {address}, process {pid}, log {}", log.display())?;
        }
        writeln!(to, "  routes:          {address}/docs, for programs {address}/openapi.json")?;
        writeln!(to, "  health:          {address}/livez and {address}/readyz")?;
        writeln!(to, "  console:         {address}/console, with the operator token")?;
        if let Some(client) = redis.client() {
            writeln!(to, "  key-value store: {client}")?;
        }
        let certificate = tls.certificate.display();
        writeln!(to, "  certificate:     {certificate}, for https on the same ports")?;
        writeln!(to, "  operator token:  {}", OperatorToken::of(secret).text())?;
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
