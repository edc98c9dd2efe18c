//! `roost dev`: a cluster on this machine, each node a process of its own.

use std::collections::BTreeMap;
use std::convert::Infallible;
use std::ffi::OsString;
use std::fs::{self, File};
use std::io::{self, Write};
use std::net::{Ipv4Addr, SocketAddr, UdpSocket};
use std::os::unix::fs::OpenOptionsExt;
use std::path::{Path, PathBuf};
use std::process::Stdio;
use std::time::Duration;

use boot::secret::{ClusterSecret, OperatorToken};
use boot::watchdog::stored_faults;
use clap::Args;
use client::operate::status::TWO_NODES;
use client::operate::table::escaped;
use config::{Config, program};
use gateway::plugin::DevClusterSetup;
use rcgen::generate_simple_self_signed;
use rustix::process::{Pid, Signal, kill_process};
use serde::{Deserialize, Serialize};
use tokio::io::{AsyncBufRead, AsyncBufReadExt, AsyncWriteExt, BufReader, Split};
use tokio::process::{Child, ChildStdin, ChildStdout, Command};
use tokio::sync::{mpsc, watch};
use tokio::task::JoinSet;
use tokio::time::{sleep, timeout};

use super::demo::{Demo, DemoTarget};
use super::error::CommandError;
use super::lag::{APPLIED, ClockLag, NodeLag};
use super::process::{check, stop_signal};
use crate::launch::Program;

/// Starts a local development cluster: each node is a process of its own that can be killed.
///
/// A killed node is restarted after some seconds. Acknowledged writes are durable, also when
/// the whole cluster is stopped and started again.
#[derive(Args, Clone, Debug)]
#[command(after_help = EXAMPLES)]
pub struct DevArgs {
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

/// Contents of the startup banner besides the nodes.
#[derive(Clone, Copy)]
struct BannerInfo<'a> {
    token: &'a str,
    tls: &'a DevCertificateFiles,
    hints: &'a [(&'static str, String)],
}

impl DevArgs {
    /// Runs until Ctrl-C or SIGTERM.
    pub async fn run(self, mut program: Program, demo: Option<Demo>) -> Result<(), CommandError> {
        let demo = self.demo.then(|| demo.ok_or(CommandError::NoDemo)).transpose()?;
        let config = self.config(&program)?;
        check(&config, &mut program)?;
        let nodes = usize::from(self.nodes);
        let places = DevAddresses::of(&self.data, nodes)?;
        if places.nodes.len() > nodes {
            return Err(CommandError::FewerNodes { nodes: places.nodes.len() });
        }
        let secret = ClusterSecret::read_or_make(&self.data.join("secret"))?;
        let stopping = stop_signal()?;
        let (stop, stopped) = watch::channel(false);
        let (events, mut received) = mpsc::channel(16);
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
            ended = self.watch(&mut received, facts, on_ready) => ended,
            () = stopping => Ok(()),
        };
        // Fails only if all nodes have already exited.
        stop.send(true).ok();
        drop(received);
        while running.join_next().await.is_some() {}
        ended
    }

    /// The configuration, with the overrides of the command line.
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
    ) -> Result<DevClusterSetup<'a>, CommandError> {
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
        let mut cluster =
            DevClusterSetup { config, data: &self.data, variables, hints: Vec::new() };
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
        cluster: &DevClusterSetup<'_>,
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
        received: &mut mpsc::Receiver<ChildEvent>,
        facts: BannerInfo<'_>,
        on_ready: impl AsyncFn(&str) -> Result<(), CommandError>,
    ) -> Result<(), CommandError> {
        let mut first = BTreeMap::new();
        while let Some(event) = received.recv().await {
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
        writeln!(to, "{} serves {address}", program::name())?;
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

/// Pause before restarting a node that has exited: long enough to see that the others carry on.
const RESTART_PAUSE: Duration = Duration::from_secs(3);

/// How long a node may take to end after a stop request.
const STOP_MAX: Duration = Duration::from_secs(30);

/// Bytes of the log that are shown for a node that fails to start.
const SHOWN_BYTES: usize = 600;

/// How to start a node's process.
#[derive(Clone, Debug)]
pub(super) struct ChildSpec {
    pub(super) name: String,
    /// Resolved once: after a rebuild the system no longer knows the path of this process.
    pub(super) executable: PathBuf,
    pub(super) arguments: Vec<OsString>,
    /// Environment variables that it gets besides those of this process, as name and value.
    pub(super) variables: Vec<[String; 2]>,
    pub(super) data: PathBuf,
    pub(super) log: PathBuf,
}

/// A state change of a node's process.
#[derive(Debug)]
pub(super) enum ChildEvent {
    /// It serves clients.
    Serves { name: String, pid: u32, address: String },
    /// It has exited, and will be restarted soon.
    Ended { name: String, how: String },
    /// It has exited before serving, and not because of a handler: it is not restarted.
    Failed { name: String, said: String },
}

/// Keeps a node running until `stop` is signalled.
async fn keep(
    spec: ChildSpec,
    mut lag: NodeLag,
    events: mpsc::Sender<ChildEvent>,
    mut stop: watch::Receiver<bool>,
) -> io::Result<()> {
    let name = || spec.name.clone();
    loop {
        let first_lag = *lag.wanted.borrow_and_update();
        let known_faults = stored_faults(&spec.data);
        let (mut child, mut said) = start(&spec, first_lag)?;
        lag.applied.send_replace(first_lag);
        // Held here: the child exits when its stdin closes, and `wait` would close it.
        let mut leash = child.stdin.take().expect("it is piped");
        let pid = child.id().unwrap_or_default();
        let served = tokio::select! {
            address = address(&mut said) => address?,
            () = stop_requested(&mut stop) => return end(child).await,
        };
        let how = if let Some(address) = served {
            let event = ChildEvent::Serves { name: name(), pid, address };
            events.send(event).await.map_err(io::Error::other)?;
            tokio::select! {
                status = child.wait() => status?,
                // It ends only with an error, when the node has ended: the first branch reports that.
                Ok(never) = forward(&spec.name, &mut lag, &mut leash, &mut said) => match never {},
                () = stop_requested(&mut stop) => return end(child).await,
            }
        } else {
            let status = child.wait().await?;
            // After a new fault of a handler, the next start quarantines its entity.
            if stored_faults(&spec.data).iter().all(|it| known_faults.contains(it)) {
                let event = ChildEvent::Failed { name: name(), said: last_log_line(&spec.log) };
                return events.send(event).await.map_err(io::Error::other);
            }
            status
        };
        drop(leash);
        let event = ChildEvent::Ended { name: name(), how: how.to_string() };
        events.send(event).await.map_err(io::Error::other)?;
        tokio::select! {
            () = sleep(RESTART_PAUSE) => {}
            () = stop_requested(&mut stop) => return Ok(()),
        }
    }
}

/// Sends each change of the lag to a node, and waits until the node has applied it. Shows what handlers print: a pipe
/// that is not read would block them.
async fn forward(
    name: &str,
    lag: &mut NodeLag,
    to: &mut ChildStdin,
    said: &mut Split<BufReader<ChildStdout>>,
) -> io::Result<Infallible> {
    let mut sent = None;
    loop {
        tokio::select! {
            changed = lag.wanted.changed(), if sent.is_none() => {
                changed.map_err(io::Error::other)?;
                let wanted = *lag.wanted.borrow_and_update();
                to.write_all(format!("{}\n", wanted.as_secs()).as_bytes()).await?;
                sent = Some(wanted);
            }
            line = next_line(said) => {
                let line = line?.ok_or(io::ErrorKind::UnexpectedEof)?;
                if let Some(applied) = sent.take_if(|_| line == APPLIED) {
                    lag.applied.send_replace(applied);
                } else if line != TWO_NODES {
                    // A closed output is no reason to stop reading.
                    writeln!(io::stdout(), "{name}: {}", escaped(&line)).ok();
                }
            }
        }
    }
}

/// Reads a line of a node's output, which need not be UTF-8. It is cancel safe.
async fn next_line(output: &mut Split<impl AsyncBufRead + Unpin>) -> io::Result<Option<String>> {
    Ok(output.next_segment().await?.map(|it| String::from_utf8_lossy(&it).into_owned()))
}

async fn stop_requested(stop: &mut watch::Receiver<bool>) {
    // A dropped sender counts as a stop request.
    stop.wait_for(|it| *it).await.map(drop).ok();
}

fn start(spec: &ChildSpec, lag: Duration) -> io::Result<(Child, Split<BufReader<ChildStdout>>)> {
    let log = File::options().create(true).append(true).open(&spec.log)?;
    let mut child = Command::new(&spec.executable)
        .args(&spec.arguments)
        .args((!lag.is_zero()).then(|| format!("--lag-seconds={}", lag.as_secs())))
        .envs(spec.variables.iter().map(|[name, value]| (name, value)))
        // Closing this pipe signals to the child that its parent is gone.
        .stdin(Stdio::piped())
        .stdout(Stdio::piped())
        .stderr(log)
        .kill_on_drop(true)
        .spawn()?;
    let said = child.stdout.take().expect("it is piped");
    Ok((child, BufReader::new(said).split(b'\n')))
}

/// The client address that a node prints; `None` if it exits first.
async fn address(said: &mut Split<BufReader<ChildStdout>>) -> io::Result<Option<String>> {
    let greeting = format!("{} serves ", program::name());
    while let Some(line) = next_line(said).await? {
        if let Some(rest) = line.strip_prefix(&greeting) {
            // A node with TLS also takes plain HTTP from this machine, where no browser warns of its certificate.
            return Ok(rest.split(' ').next().map(|it| it.replacen("https://", "http://", 1)));
        }
    }
    Ok(None)
}

async fn end(mut child: Child) -> io::Result<()> {
    let pid = child.id().and_then(|it| Pid::from_raw(it.cast_signed()));
    if let Some(pid) = pid {
        // A process that has exited needs no signal.
        kill_process(pid, Signal::TERM).ok();
    }
    match timeout(STOP_MAX, child.wait()).await {
        Ok(ended) => ended.map(drop),
        Err(_late) => child.kill().await,
    }
}

fn last_log_line(log: &Path) -> String {
    let text = fs::read(log).unwrap_or_default();
    let text = &text[text.len().saturating_sub(SHOWN_BYTES)..];
    let text = String::from_utf8_lossy(text);
    let last = text.lines().last().unwrap_or_default();
    let last = last.trim_start_matches(&format!("{}: ", program::name()));
    format!("{last} (see {})", log.display())
}

/// The file with the addresses, in the data folder of all nodes.
const FILE: &str = "places.json";

/// The peer address of each node. It is stable across starts, since the nodes store it.
#[derive(Clone, Debug, Default, Deserialize, Serialize)]
pub(super) struct DevAddresses {
    /// By node index.
    pub(super) nodes: Vec<SocketAddr>,
}

impl DevAddresses {
    /// Reads the stored addresses, and allocates new ones until there are `nodes`.
    pub(super) fn of(folder: &Path, nodes: usize) -> io::Result<Self> {
        fs::create_dir_all(folder)?;
        let file = folder.join(FILE);
        let mut places = match fs::read(&file) {
            Ok(text) => serde_json::from_slice::<Self>(&text)?,
            Err(error) if error.kind() == io::ErrorKind::NotFound => Self::default(),
            Err(error) => return Err(error),
        };
        // Held until all are allocated, so that no port is assigned twice.
        let mut sockets = Vec::new();
        while places.nodes.len() < nodes {
            let socket = UdpSocket::bind((Ipv4Addr::LOCALHOST, 0))?;
            places.nodes.push(socket.local_addr()?);
            sockets.push(socket);
        }
        fs::write(&file, serde_json::to_vec_pretty(&places)?)?;
        Ok(places)
    }

    /// The value of `--peers`.
    pub(super) fn peers(&self) -> String {
        self.nodes.iter().map(ToString::to_string).collect::<Vec<_>>().join(",")
    }
}

/// Paths of the certificate and its key.
pub(super) struct DevCertificateFiles {
    pub(super) certificate: PathBuf,
    pub(super) key: PathBuf,
}

impl DevCertificateFiles {
    /// The files of the configuration; otherwise those in `folder`, which are created if missing.
    fn made(folder: &Path, config: &Config) -> io::Result<Self> {
        if !config.tls_cert_file.as_os_str().is_empty() {
            let (certificate, key) = (config.tls_cert_file.clone(), config.tls_key_file.clone());
            return Ok(Self { certificate, key });
        }
        let files = Self { certificate: folder.join("tls.pem"), key: folder.join("tls-key.pem") };
        if !(files.certificate.try_exists()? && files.key.try_exists()?) {
            files.make(config.listen)?;
        }
        Ok(files)
    }

    fn make(&self, listen: SocketAddr) -> io::Result<()> {
        let mut names = vec!["localhost".to_owned(), "127.0.0.1".to_owned(), "::1".to_owned()];
        let own = listen.ip().to_string();
        if !listen.ip().is_unspecified() && !names.contains(&own) {
            names.push(own);
        }
        let made = generate_simple_self_signed(names).map_err(io::Error::other)?;
        let mut key =
            File::options().write(true).create(true).truncate(true).mode(0o600).open(&self.key)?;
        key.write_all(made.signing_key.serialize_pem().as_bytes())?;
        fs::write(&self.certificate, made.cert.pem())
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[tokio::test]
    async fn output_is_read_past_bytes_that_are_not_utf8() {
        let mut output = BufReader::new(&b"a\xFFb\nnext\n"[..]).split(b'\n');
        for expected in [Some("a\u{FFFD}b"), Some("next"), None] {
            assert_eq!(next_line(&mut output).await.unwrap().as_deref(), expected);
        }
    }
}
