//! The machine's installation: its files, staged while the cluster is founded and then moved into place, and the
//! service that runs on them.

use std::fs::{self, File};
use std::io::{self, ErrorKind};
use std::os::unix::fs::{MetadataExt, chown};
use std::path::{self, Path, PathBuf};
use std::process::{Child, Command, Stdio};
use std::time::Duration;

use axum::http::Method;
use boot::file::replace;
use boot::secret::{ClusterSecret, OperatorToken};
use boot::world;
use config::Config;
use entity::digest::hex;
use reqwest::Url;
use serde_json::{Value, json};
use tokio::time::{sleep, timeout};
use toml::Table;

use super::SetupError;
use super::answers::{PACKAGED_CONFIG, SetupAnswers, SetupArgs, set};
use crate::access::ClusterAccess;
use crate::operate::options::{OperatorConnection, local_url};
use crate::operate::table::escaped;

/// The packaged service, and its user.
const SERVICE: &str = "roost";

/// Lets that service write to a folder of backups.
const DROP_IN: &str = "/etc/systemd/system/roost.service.d/backups.conf";

/// The folder within the data folder in which the cluster is founded. No node starts on a data folder that has it.
const STAGING: &str = "unfinished-setup";

/// The file beside the settings with the secret of the key for backups on S3.
const S3_SECRET: &str = "backup-s3-secret";

const HEADER: &str = "# Written by `roost setup`, and the same on all machines of the cluster.\n\
                      # /usr/share/doc/roost/examples/roost.toml explains every setting.\n\n";

/// A machine that is being set up. Its new files are removed if this is dropped before [`Installation::commit`].
pub struct Installation {
    file: PathBuf,
    data: PathBuf,
    secret_file: PathBuf,
    secret: String,
    /// User and group of the packaged service, if the settings are its own.
    owner: Option<(u32, u32)>,
    /// In the order of their creation.
    created: Vec<PathBuf>,
    lock: Option<File>,
}

impl Installation {
    /// Checks that the machine is not set up, and prompts for what the flags leave out. It changes nothing.
    ///
    /// # Errors
    ///
    /// The machine is set up, or an answer is missing or invalid.
    pub fn plan(setup: &SetupArgs) -> Result<(Self, SetupAnswers), SetupError> {
        let file = path::absolute(&setup.config)?;
        let mut config = config::load_common(Some(&*file).filter(|it| it.exists()))?;
        let settings =
            if file.exists() { fs::read_to_string(&file)?.parse()? } else { Table::new() };
        let secret_file = Some(&config.secret_file).filter(|it| !it.as_os_str().is_empty());
        let secret_file = secret_file.map_or(Ok(file.with_file_name("secret")), path::absolute)?;
        config.data = path::absolute(setup.data.as_ref().unwrap_or(&config.data))?;
        let it = Self {
            owner: service_user().filter(|_| file == Path::new(PACKAGED_CONFIG)),
            file,
            data: config.data.clone(),
            secret_file,
            secret: hex(&world::secret()),
            created: Vec::new(),
            lock: None,
        };
        it.check_empty()?;

        let mut answers = setup.ask(settings, &config)?;
        for (name, path) in [("data", &it.data), ("secret_file", &it.secret_file)] {
            answers.settings.insert(name.to_owned(), path.display().to_string().into());
        }
        Ok((it, answers))
    }

    /// Writes the files of the node that founds the cluster, and returns its configuration.
    pub fn stage(&mut self, answers: &SetupAnswers) -> Result<Config, SetupError> {
        let (data, staging) = (self.data.clone(), self.data.join(STAGING));
        self.make_folder(&data)?;
        let lock = File::open(&data).map_err(at(&data))?;
        lock.try_lock()
            .or(Err(format!("data_folder_in_use: another process uses {}.", data.display())))?;
        self.lock = Some(lock);
        self.check_empty()?;
        if staging.exists() {
            fs::remove_dir_all(&staging).map_err(at(&staging))?;
        }
        self.make_folder(&staging)?;
        if let Some(folder) = answers.target.as_ref().map(Path::new).filter(|it| it.is_absolute()) {
            self.make_folder(folder)?;
        }

        let mut settings = answers.settings.clone();
        // No user may register before the moderator, and no backup may run before the cluster is committed.
        set(&mut settings, "site", "registration", "closed");
        set(&mut settings, "backup", "target", "");
        let files = self.write_settings(settings, answers, &staging.join("roost.toml"));
        files.and_then(|()| self.write(&staging.join("secret"), &self.secret))?;
        Ok(config::load_common(Some(&staging.join("roost.toml")))?)
    }

    /// Founds the cluster in the staging folder, with its moderator, receiver of alerts and certificate.
    ///
    /// # Errors
    ///
    /// The node does not start, or refuses one of them.
    pub async fn found(
        &mut self,
        config: &Config,
        answers: &SetupAnswers,
    ) -> Result<(), SetupError> {
        let (staging, operator) = (self.data.join(STAGING), self.operator(config)?);
        // Before the long work: this fails for a user who may not write the settings.
        let probe = self.file.with_extension("new");
        fs::create_dir_all(probe.with_file_name(""))
            .and_then(|()| fs::write(&probe, ""))
            .map_err(at(&self.file))?;
        self.created.push(probe);
        if let Some(folder) = answers.target.as_ref().map(Path::new).filter(|it| it.is_absolute()) {
            self.hand_over(folder)?;
        }
        self.hand_over(&self.data)?;
        self.hand_over(&staging)?;

        let mut node = self.node_command()?;
        node.args(["node", "--leashed"]);
        for (flag, name) in
            [("--config", "roost.toml"), ("--secret-file", "secret"), ("--data", "data")]
        {
            node.arg(flag).arg(staging.join(name));
        }
        node.args(config.peers.first().iter().flat_map(|it| ["--peers", it]));
        eprintln!("\nFounding the cluster.");
        let mut process = StagingNode::start(&mut node, &staging.join("log"))?;
        process.ready(&operator).await?;
        operator.fill(answers).await?;
        process.stop().await
    }

    /// Puts settings, secret and data in place.
    pub fn commit(&mut self, answers: &SetupAnswers) -> Result<(), SetupError> {
        let staging = self.data.join(STAGING);
        // The secret comes first: if this process is killed, no data is left without it.
        self.created.extend(
            [self.secret_file.clone(), self.file.with_file_name(S3_SECRET)]
                .into_iter()
                .filter(|it| !it.exists()),
        );
        self.write(&self.secret_file, &self.secret)?;
        let founded = staging.join("data");
        for entry in fs::read_dir(&founded).map_err(at(&founded))? {
            let name = entry?.file_name();
            fs::rename(founded.join(&name), self.data.join(&name)).map_err(at(&self.data))?;
            self.created.push(self.data.join(name));
        }
        self.write_settings(answers.settings.clone(), answers, &self.file)?;
        self.created.clear();
        fs::remove_dir_all(&staging).map_err(at(&staging))?;
        self.lock.take().map_or(Ok(()), |it| it.sync_all()).map_err(at(&self.data))
    }

    /// Starts the packaged service if there is one, and makes the first backup. Returns what the operator has to know.
    ///
    /// # Errors
    ///
    /// One of these fails. The site stays set up.
    pub async fn start(
        &self,
        config: &Config,
        answers: &SetupAnswers,
    ) -> Result<String, SetupError> {
        let (file, secret, address) =
            (self.file.display(), self.secret_file.display(), &answers.address);
        let next = if self.owner.is_some() && Path::new("/run/systemd/system").is_dir() {
            self.start_service(config, answers).await.map_err(|why| {
                format!("setup_service_failed: {why}\nThe site is set up. Correct {file}, then run `systemctl restart roost` and `roost status`.")
            })?;
            "It runs, and has made its first backup.".to_owned()
        } else {
            format!("Start it with: roost node --config {file}")
        };
        Ok(format!(
            "The site is set up. {next}\nLog in at {address} as {}.\nKeep a copy of {secret} away from this machine: a restore needs it.",
            answers.moderator
        ))
    }

    async fn start_service(
        &self,
        config: &Config,
        answers: &SetupAnswers,
    ) -> Result<(), SetupError> {
        if let Some(folder) = answers.target.as_ref().filter(|it| it.starts_with('/')) {
            let (file, paths) = (Path::new(DROP_IN), format!("-{}", folder.replace('%', "%%")));
            fs::create_dir_all(file.with_file_name("")).map_err(at(file))?;
            fs::write(file, format!("[Service]\nReadWritePaths=\"{paths}\"\n"))
                .map_err(at(file))?;
        }
        for words in [&["daemon-reload"][..], &["enable", "--now", SERVICE]] {
            if !Command::new("systemctl").args(words).status()?.success() {
                return Err(format!("`systemctl {}` has failed.", words.join(" ")).into());
            }
        }
        let operator = self.operator(config)?;
        if !operator.is_ready().await {
            return Err("The service does not serve; `journalctl -u roost` says why.".into());
        }
        operator.back_up().await.map_err(|why| format!("The first backup has failed. {why}").into())
    }

    /// A secret alone counts too: the machine may be about to join another machine's cluster.
    fn check_empty(&self) -> Result<(), SetupError> {
        let mut found = Vec::new();
        match fs::read_dir(&self.data) {
            Err(error) if error.kind() == ErrorKind::NotFound => {}
            entries => {
                found.extend(entries.map_err(at(&self.data))?.flatten().map(|it| it.file_name()));
            }
        }
        let sign = if found.iter().any(|it| it != STAGING && it != "lost+found") {
            format!("{} has data", self.data.display())
        } else if self.secret_file.try_exists().map_err(at(&self.secret_file))? {
            format!("{} exists", self.secret_file.display())
        } else {
            return Ok(());
        };
        let file = self.file.display();
        Err(format!("already_set_up: {sign}, so this machine belongs to a cluster. Change its settings in {file}; `roost status` names what is unsafe.").into())
    }

    fn operator(&self, config: &Config) -> Result<LocalOperatorClient, SetupError> {
        let why =
            "setup_answer_invalid: --listen: name a port of 0.0.0.0, [::] or a loopback address";
        LocalOperatorClient::new(
            local_url(config.listen).ok_or(why)?,
            &ClusterSecret::of(self.secret.as_bytes()),
        )
    }

    /// This program, with no more rights than the service will have.
    fn node_command(&self) -> io::Result<Command> {
        let (program, own_user) = (std::env::current_exe()?, fs::metadata("/proc/self")?.uid());
        let Some((user, group)) = self.owner.filter(|it| it.0 != own_user) else {
            return Ok(Command::new(program));
        };
        let mut command = Command::new("setpriv");
        command.args([format!("--reuid={user}"), format!("--regid={group}")]).arg("--init-groups");
        command
            .args(["--inh-caps=+net_bind_service", "--ambient-caps=+net_bind_service"])
            .arg(program);
        Ok(command)
    }

    fn write_settings(
        &self,
        mut settings: Table,
        answers: &SetupAnswers,
        file: &Path,
    ) -> Result<(), SetupError> {
        if let Some(secret) = &answers.s3_secret {
            let file = file.with_file_name(S3_SECRET);
            self.write(&file, secret)?;
            set(&mut settings, "backup", "secret_access_key_file", file.display().to_string());
        }
        self.write(file, &format!("{HEADER}{settings}"))
    }

    fn write(&self, file: &Path, text: &str) -> Result<(), SetupError> {
        replace(file, text.as_bytes()).map_err(at(file))?;
        self.hand_over(file)
    }

    fn make_folder(&mut self, folder: &Path) -> Result<(), SetupError> {
        if !folder.exists() {
            fs::create_dir_all(folder).map_err(at(folder))?;
            self.created.push(folder.to_owned());
        }
        Ok(())
    }

    fn hand_over(&self, path: &Path) -> Result<(), SetupError> {
        self.owner
            .map_or(Ok(()), |(user, group)| chown(path, Some(user), Some(group)))
            .map_err(at(path))
    }
}

impl Drop for Installation {
    fn drop(&mut self) {
        for path in self.created.iter().rev() {
            // Of the folders outside the data folder, only empty ones are removed.
            let is_own = path.parent() == Some(&self.data);
            let removed = match (path.is_dir(), is_own) {
                (true, true) => fs::remove_dir_all(path),
                (true, false) => fs::remove_dir(path),
                (false, _) => fs::remove_file(path),
            };
            if let Some(error) = removed.err().filter(|it| it.kind() != ErrorKind::NotFound) {
                eprintln!("roost: warning: {} stays: {error}", path.display());
            }
        }
    }
}

fn service_user() -> Option<(u32, u32)> {
    let id = |flag| {
        let output = Command::new("id").args([flag, SERVICE]).output().ok()?;
        String::from_utf8(output.stdout).ok()?.trim().parse().ok()
    };
    id("-u").zip(id("-g"))
}

fn at(path: &Path) -> impl Fn(io::Error) -> SetupError + '_ {
    move |error| {
        let hint = if error.kind() == ErrorKind::PermissionDenied {
            ". Use sudo, or name other places with --config and --data."
        } else {
            ""
        };
        format!("file_inaccessible: {}: {error}{hint}", path.display()).into()
    }
}

const POLL_PERIOD: Duration = Duration::from_millis(200);

/// Longest wait for a node to serve.
const START_MAX: Duration = Duration::from_mins(2);

/// Longest wait for a certificate: above the timeouts of the node's own attempts.
const ORDER_MAX: Duration = Duration::from_mins(10);

/// Orders of a certificate. After a failure the node tries its other kind of challenge.
const ORDERS_MAX: usize = 2;

/// A node in the staging folder. It ends when this is dropped, or this process ends.
pub(super) struct StagingNode {
    child: Child,
    log: PathBuf,
}

/// The operator's routes of the node on this machine.
pub(super) struct LocalOperatorClient(OperatorConnection);

impl StagingNode {
    pub(super) fn start(command: &mut Command, log: &Path) -> Result<Self, SetupError> {
        command.stdin(Stdio::piped()).stdout(Stdio::null()).stderr(File::create(log)?);
        Ok(Self { child: command.spawn()?, log: log.to_owned() })
    }

    /// Waits until it serves.
    pub(super) async fn ready(&mut self, operator: &LocalOperatorClient) -> Result<(), SetupError> {
        let is_ready = tokio::select! {
            is_ready = operator.is_ready() => is_ready,
            _ = self.ended() => false,
        };
        if is_ready { Ok(()) } else { Err(self.failure()) }
    }

    /// Stops it gracefully.
    pub(super) async fn stop(mut self) -> Result<(), SetupError> {
        drop(self.child.stdin.take());
        if self.ended().await { Ok(()) } else { Err(self.failure()) }
    }

    /// Waits for it to exit, and returns whether it succeeded.
    async fn ended(&mut self) -> bool {
        loop {
            if let Some(status) = self.child.try_wait().transpose() {
                return status.is_ok_and(|it| it.success());
            }
            sleep(POLL_PERIOD).await;
        }
    }

    fn failure(&self) -> SetupError {
        let log = fs::read_to_string(&self.log).unwrap_or_default();
        let said = log.lines().last().unwrap_or("it gives no reason").trim_start_matches("roost: ");
        format!("setup_node_failed: the node does not serve: {said}").into()
    }
}

impl Drop for StagingNode {
    fn drop(&mut self) {
        // It may have ended already.
        self.child.kill().and_then(|()| self.child.wait()).ok();
    }
}

impl LocalOperatorClient {
    pub(super) fn new(url: String, secret: &ClusterSecret) -> Result<Self, SetupError> {
        let token = OperatorToken::of(secret).text().to_owned();
        Ok(Self(OperatorConnection::new(ClusterAccess {
            to: vec![url],
            authorities: String::new(),
            token,
        })?))
    }

    /// Waits for a node that has this secret: another program may have the port.
    async fn is_ready(&self) -> bool {
        let serves = async {
            while self.send(Method::GET, "certificates", None).await.is_err() {
                sleep(POLL_PERIOD).await;
            }
        };
        timeout(START_MAX, serves).await.is_ok()
    }

    /// Stores the answers that are not settings. The certificate comes last: authorities limit how many they issue.
    async fn fill(&self, answers: &SetupAnswers) -> Result<(), SetupError> {
        let SetupAnswers { moderator, password, .. } = answers;
        let account = json!({ "handle": moderator, "password": password, "label": "roost setup" });
        self.send(Method::POST, "accounts", Some(account)).await?;
        self.send(Method::PUT, &format!("moderators/{moderator}"), None).await?;
        if let Some(webhook) = &answers.alerts {
            eprintln!("Sending a test alert.");
            self.add_receiver(webhook).await?;
        }
        if let Some(host) = answers.address.domain().filter(|_| answers.orders_certificate) {
            eprintln!("Ordering a certificate for {host}.");
            let ordered = timeout(ORDER_MAX, self.order(host)).await;
            ordered.unwrap_or(Err("the order does not end".into())).map_err(|why| {
                format!("setup_certificate_failed: {host}: {why}\nCheck that this machine reaches the authority, that the host leads to this machine, and that its ports 80 and 443 are open.")
            })?;
        }
        Ok(())
    }

    /// Makes a backup to the target of the schedule.
    async fn back_up(&self) -> Result<(), SetupError> {
        let target = self.send(Method::GET, "backups", None).await?["schedule"]["target"].take();
        let mut view =
            self.send(Method::POST, "backups", Some(json!({ "target": target }))).await?;
        while view["running"] == true {
            sleep(POLL_PERIOD).await;
            view = self.send(Method::GET, "backups", None).await?;
        }
        view["failure"]["detail"].as_str().map_or(Ok(()), |why| Err(escaped(why).into()))
    }

    async fn add_receiver(&self, webhook: &Url) -> Result<(), SetupError> {
        let mut receiver = json!({ "webhook": webhook.as_str() });
        if webhook.domain() == Some("hooks.slack.com") {
            receiver["format"] = "slack".into();
        }
        self.send(Method::PUT, "alert-receivers/operator", Some(receiver)).await?;
        self.send(Method::POST, "alert-receivers/operator/test", None).await.map(drop)
    }

    async fn order(&self, host: &str) -> Result<(), SetupError> {
        let mut errors = Vec::new();
        for _ in 0..ORDERS_MAX {
            self.send(Method::PUT, &format!("certificates/{host}"), None).await?;
            let mut order = Value::Null;
            while order["renews_at"].is_null() {
                sleep(POLL_PERIOD).await;
                let all = self.send(Method::GET, "certificates", None).await?;
                let mut all = all["items"].as_array().into_iter().flatten();
                order = all.find(|it| it["host"] == host).cloned().unwrap_or_default();
            }
            if order["expires_at"].is_string() {
                return Ok(());
            }
            errors.extend(order["error"].as_str().map(escaped));
        }
        errors.dedup();
        Err(errors.join("; then ").into())
    }

    async fn send(
        &self,
        method: Method,
        path: &str,
        body: Option<Value>,
    ) -> Result<Value, SetupError> {
        Ok(self.0.request(method, format!("/v2/operator/{path}"), body).await?)
    }
}
