//! The flags of `roost setup`, the prompts for those that are missing, and the resulting settings.

use std::fs;
use std::io::{self, IsTerminal};
use std::net::{Ipv4Addr, SocketAddr};
use std::path::{self, Path, PathBuf};

use base::accounts::api::{HandleName, Password};
use clap::Args;
use config::{Config, IpNetwork};
use entity::Refusal;
use reqwest::Url;
use rustls::client::verify_server_name;
use rustls::pki_types::pem::PemObject;
use rustls::pki_types::{CertificateDer, ServerName};
use rustls::server::ParsedCertificate;
use toml::{Table, Value};

use crate::operate::login::prompt;
use crate::transport::origin;

/// The settings that the packaged service reads.
pub(super) const PACKAGED_CONFIG: &str = "/etc/roost/roost.toml";

/// Sets up a new site on this machine. It asks for what the flags leave out, and changes nothing unless all works.
#[derive(Args, Clone, Debug)]
#[command(after_help = EXAMPLES)]
pub struct SetupArgs {
    /// Name of the site, as its members see it.
    #[arg(long)]
    name: Option<String>,
    /// Where members reach the site, such as example.org or example.org:8443.
    #[arg(long, value_name = "HOST")]
    address: Option<String>,
    /// `acme` orders one from Let's Encrypt, whose terms you accept; `proxy` if a proxy ends TLS; or a PEM file with a chain.
    #[arg(long, value_name = "acme|proxy|FILE")]
    certificate: Option<String>,
    /// PEM file with the private key of that chain.
    #[arg(long, value_name = "FILE")]
    certificate_key: Option<String>,
    /// Addresses or networks of the proxies that end TLS.
    #[arg(long, value_name = "NETWORK,...")]
    proxies: Option<String>,
    /// Handle of the first moderator, whose account is created.
    #[arg(long, value_name = "HANDLE")]
    moderator: Option<String>,
    /// File with the password of that account.
    #[arg(long, value_name = "FILE")]
    password_file: Option<PathBuf>,
    /// Who may register.
    #[arg(long, value_name = "invitation|approval|open|closed")]
    registration: Option<String>,
    /// Where backups go: `local` for the data folder, an empty folder, or `s3://bucket/prefix`.
    #[arg(long, value_name = "TARGET")]
    backups: Option<String>,
    /// Public key to encrypt backups to, from `roost backups keygen` [default: one derived from the cluster secret]
    #[arg(long, value_name = "KEY")]
    backup_key: Option<String>,
    /// URL of the S3 service, if it is not Amazon's.
    #[arg(long, value_name = "URL")]
    s3_endpoint: Option<String>,
    /// Region of the bucket.
    #[arg(long, value_name = "NAME")]
    s3_region: Option<String>,
    /// Access key for the bucket [default: the role of the machine]
    #[arg(long, value_name = "ID")]
    s3_access_key_id: Option<String>,
    /// File with the secret of that key.
    #[arg(long, value_name = "FILE")]
    s3_secret_file: Option<PathBuf>,
    /// Webhook that gets alerts, in the format of Alertmanager or of Slack. It is sent a test.
    #[arg(long, value_name = "URL")]
    alerts: Option<String>,
    /// All machines of the cluster, this one first. The others join later.
    #[arg(long, value_name = "HOST:PORT,...")]
    peers: Option<String>,
    /// Client address [default: all addresses at the port of --address; behind a proxy port 8080]
    #[arg(long, value_name = "ADDRESS")]
    listen: Option<SocketAddr>,
    /// Data folder [default: that of the settings]
    #[arg(long, value_name = "DIR")]
    pub(super) data: Option<PathBuf>,
    /// File of settings to write. What it has already stays, unless an answer replaces it.
    #[arg(long, value_name = "FILE", default_value = PACKAGED_CONFIG)]
    pub(super) config: PathBuf,
}

const EXAMPLES: &str = "\
Examples:
  roost setup
  roost setup --peers a:7400,b:7400,c:7400
  roost setup --name Magpies --address example.org --certificate acme --moderator ann \\
      --password-file password --registration invitation --backups local";

/// All inputs of the setup.
pub struct SetupAnswers {
    pub(super) address: Url,
    pub(super) orders_certificate: bool,
    pub(super) moderator: String,
    pub(super) password: String,
    pub(super) alerts: Option<Url>,
    /// The target of backups, unless they are local.
    pub target: Option<String>,
    pub(super) s3_secret: Option<String>,
    /// The content of the file of settings.
    pub(super) settings: Table,
}

const fn question(
    flag: &'static str,
    text: &'static str,
    default: Option<&'static str>,
) -> SetupQuestion {
    SetupQuestion { flag, text, default }
}

const NAME: SetupQuestion = question("name", "Name of the site", None);
const ADDRESS: SetupQuestion = question("address", "Its address, such as example.org", None);
const CERTIFICATE: SetupQuestion = question(
    "certificate",
    "  acme    order one from Let's Encrypt, and accept its terms; the address has to lead here\n  \
       proxy   a proxy in front of this machine ends TLS\n  \
       FILE    your own chain, as PEM\n\
     Certificate",
    Some("acme"),
);
const CERTIFICATE_KEY: SetupQuestion =
    question("certificate-key", "File with its private key", None);
const PROXIES: SetupQuestion =
    question("proxies", "Addresses of the proxies, with commas between", Some("127.0.0.1"));
const MODERATOR: SetupQuestion = question("moderator", "Handle of the first moderator", None);
const PASSWORD: SetupQuestion = question("password-file", "Password of that account", None);
const REGISTRATION: SetupQuestion = question(
    "registration",
    "  invitation   holders of a code from a moderator\n  \
       approval     everyone whom a moderator approves\n  \
       open         everyone\n  \
       closed       no one\n\
     Who may register",
    Some("invitation"),
);
const BACKUPS: SetupQuestion = question(
    "backups",
    "  local              the data folder: undoes a mistake, but is lost with this machine\n  \
       /FOLDER            an empty folder on another disk or machine\n  \
       s3://BUCKET/PATH   an empty place on S3\n\
     Where backups go",
    Some("local"),
);
const BACKUP_KEY: SetupQuestion = question(
    "backup-key",
    "  Enter   the cluster secret; you then keep a copy of it away from this machine\n  \
       age1…   a public key from `roost backups keygen`, whose private key you keep\n\
     Encrypt backups with",
    Some(""),
);
const S3_ENDPOINT: SetupQuestion =
    question("s3-endpoint", "URL of the S3 service, if not Amazon's", Some(""));
const S3_REGION: SetupQuestion = question("s3-region", "Region, if it has one", Some(""));
const S3_KEY: SetupQuestion =
    question("s3-access-key-id", "Access key, unless this machine has a role", Some(""));
const S3_SECRET: SetupQuestion = question("s3-secret-file", "Secret of that key", None);
const ALERTS: SetupQuestion =
    question("alerts", "Webhook for alerts, such as Slack's; Enter for none", Some(""));

const NEEDS_S3: &str = "backups on S3";

impl SetupArgs {
    /// Completes the flags. `settings` is the file as it is now, and `config` what a node would make of it.
    pub(super) fn ask(
        &self,
        mut settings: Table,
        config: &Config,
    ) -> Result<SetupAnswers, SetupError> {
        let name = NAME.ask(self.name.as_deref(), |it| {
            let fits = (1..=60).contains(&it.trim().chars().count());
            fits.then(|| it.to_owned()).ok_or("use 1 to 60 characters".to_owned())
        })?;
        let address = ADDRESS.ask(self.address.as_deref(), parse_address)?;
        let orders_certificate = self.ask_certificate(&address, config, &mut settings)?;
        let moderator = MODERATOR.ask(self.moderator.as_deref(), |it| {
            it.parse::<HandleName>().map(|it| it.to_string()).map_err(|why| why.to_string())
        })?;
        let password = PASSWORD.ask_secret(self.password_file.as_deref(), |it| {
            Password(it.to_owned()).check().map_err(|why| why.problem().detail)
        })?;
        let registration = REGISTRATION.ask(self.registration.as_deref(), |it| {
            let mode =
                ["invitation", "approval", "open", "closed"].into_iter().find(|mode| *mode == it);
            mode.ok_or("expected invitation, approval, open or closed".to_owned())
        })?;
        let target = BACKUPS.ask(self.backups.as_deref(), |it| parse_target(it, &config.data))?;
        let mut s3_secret = None;
        if target.as_ref().is_some_and(|it| it.starts_with("s3://")) {
            s3_secret = self.ask_s3(&mut settings)?;
        } else {
            S3_ENDPOINT.refuse(self.s3_endpoint.is_some(), NEEDS_S3)?;
            S3_REGION.refuse(self.s3_region.is_some(), NEEDS_S3)?;
            S3_KEY.refuse(self.s3_access_key_id.is_some(), NEEDS_S3)?;
        }
        S3_SECRET.refuse(self.s3_secret_file.is_some() && s3_secret.is_none(), "an access key")?;
        if (target.is_some() || self.backup_key.is_some())
            && let Some(key) = BACKUP_KEY.ask(self.backup_key.as_deref(), parse_key)?
        {
            set(&mut settings, "backup", "recipients", vec![key]);
        }
        let alerts = ALERTS.ask(self.alerts.as_deref(), parse_webhook)?;

        set(&mut settings, "site", "name", name);
        set(&mut settings, "site", "registration", registration);
        set(&mut settings, "notifications", "public_url", address.origin().ascii_serialization());
        set(&mut settings, "backup", "target", target.as_deref().unwrap_or("local"));
        settings.extend(self.peers.clone().map(|it| ("peers".to_owned(), it.into())));
        Ok(SetupAnswers {
            address,
            orders_certificate,
            moderator,
            password,
            alerts,
            target,
            s3_secret,
            settings,
        })
    }

    /// Sets how clients reach the node, and returns whether it has to order a certificate.
    fn ask_certificate(
        &self,
        address: &Url,
        config: &Config,
        settings: &mut Table,
    ) -> Result<bool, SetupError> {
        let certificate = CERTIFICATE.ask(self.certificate.as_deref(), |it| match it {
            "acme" if address.domain().is_none() => {
                Err("only a host name gets one by ACME".to_owned())
            }
            "acme" | "proxy" => Ok(it.to_owned()),
            file => check_chain(file, address).and_then(|()| existing_file(file)),
        })?;
        let is_file = certificate != "acme" && certificate != "proxy";
        CERTIFICATE_KEY.refuse(self.certificate_key.is_some() && !is_file, "--certificate FILE")?;
        PROXIES.refuse(self.proxies.is_some() && certificate != "proxy", "--certificate proxy")?;
        let port = address.port_or_known_default().expect("HTTPS has a port");
        let mut listen = SocketAddr::from((Ipv4Addr::UNSPECIFIED, port));
        let mut set = |name: &str, value: String| settings.insert(name.to_owned(), value.into());
        if certificate == "proxy" {
            let proxies = PROXIES.ask(self.proxies.as_deref(), |it| {
                let is_valid = it.split(',').all(|it| it.trim().parse::<IpNetwork>().is_ok());
                is_valid
                    .then(|| it.to_owned())
                    .ok_or("expected an address or a network such as 10.0.0.0/8".to_owned())
            })?;
            listen.set_port(config.listen.port());
            if proxies == "127.0.0.1" {
                listen.set_ip(Ipv4Addr::LOCALHOST.into());
            }
            set("trusted_proxies", proxies);
        } else if is_file {
            set(
                "tls_key_file",
                CERTIFICATE_KEY.ask(self.certificate_key.as_deref(), existing_file)?,
            );
            set("tls_cert_file", certificate.clone());
        }
        set("listen", self.listen.unwrap_or(listen).to_string());
        Ok(certificate == "acme")
    }

    /// Sets the S3 service, and returns the secret of its key.
    fn ask_s3(&self, settings: &mut Table) -> Result<Option<String>, SetupError> {
        let mut ask = |question: SetupQuestion, given: &Option<String>, name| {
            let answer = question.ask(given.as_deref(), |it| Ok(it.to_owned()))?;
            if !answer.is_empty() {
                set(settings, "backup", name, &*answer);
            }
            Ok::<_, SetupError>(!answer.is_empty())
        };
        ask(S3_ENDPOINT, &self.s3_endpoint, "endpoint")?;
        ask(S3_REGION, &self.s3_region, "region")?;
        let has_key = ask(S3_KEY, &self.s3_access_key_id, "access_key_id")?;
        has_key
            .then(|| S3_SECRET.ask_secret(self.s3_secret_file.as_deref(), |_| Ok(())))
            .transpose()
    }
}

pub(super) fn set(settings: &mut Table, section: &str, name: &str, value: impl Into<Value>) {
    let mut table = settings.get(section).and_then(Value::as_table).cloned().unwrap_or_default();
    table.insert(name.to_owned(), value.into());
    settings.insert(section.to_owned(), table.into());
}

fn parse_address(text: &str) -> Result<Url, String> {
    let url = if text.contains("://") { text.to_owned() } else { format!("https://{text}") };
    let url = origin(&url).ok().and_then(|it| Url::parse(&it).ok());
    url.filter(|it| it.scheme() == "https")
        .ok_or("expected a host for HTTPS, such as example.org".to_owned())
}

/// The text is left out of errors: it may be a private key.
fn parse_key(text: &str) -> Result<Option<String>, String> {
    match text {
        "" => Ok(None),
        _ if text.starts_with("age1") => Ok(Some(text.to_owned())),
        _ => Err("expected the public key that `roost backups keygen FILE` prints".to_owned()),
    }
}

fn parse_webhook(text: &str) -> Result<Option<Url>, String> {
    let url = Url::parse(text).ok().filter(|it| matches!(it.scheme(), "http" | "https"));
    if url.is_some() || text.is_empty() { Ok(url) } else { Err("expected a URL".to_owned()) }
}

fn parse_target(text: &str, data: &Path) -> Result<Option<String>, String> {
    let folder = Path::new(text);
    match text {
        "local" => Ok(None),
        _ if folder.starts_with(data) => Err("for the data folder, answer `local`".to_owned()),
        // A missing folder above it may be a disk that is not mounted.
        _ if text.starts_with("s3://")
            || (folder.is_absolute() && folder.parent().is_some_and(Path::is_dir)) =>
        {
            Ok(Some(text.to_owned()))
        }
        _ => Err(
            "expected `local`, s3://bucket/prefix, or an absolute folder within one that exists"
                .to_owned(),
        ),
    }
}

fn existing_file(text: &str) -> Result<String, String> {
    let file = path::absolute(text).ok().filter(|it| it.is_file());
    file.map(|it| it.display().to_string()).ok_or(format!("{text} is no file"))
}

fn check_chain(file: &str, address: &Url) -> Result<(), String> {
    let leaf = CertificateDer::from_pem_file(file);
    let leaf = leaf.map_err(|why| format!("expected acme, proxy or a PEM file; {file}: {why}"))?;
    let host = address.host_str().unwrap_or_default().trim_matches(['[', ']']);
    let name = ServerName::try_from(host).map_err(|why| why.to_string())?;
    let verified = ParsedCertificate::try_from(&leaf).and_then(|it| verify_server_name(&it, &name));
    verified.map_err(|why| format!("{file}: {why}"))
}

/// An error whose message has a stable code and a remedy.
pub type SetupError = Box<dyn std::error::Error>;

/// One input of the setup. Its flag answers it, or else a prompt that repeats until the answer is valid.
#[derive(Clone, Copy)]
pub(super) struct SetupQuestion {
    pub(super) flag: &'static str,
    pub(super) text: &'static str,
    /// The answer that Enter gives. If it is empty, the flag is optional.
    pub(super) default: Option<&'static str>,
}

impl SetupQuestion {
    /// Parses the value of the flag, or prompts for one.
    pub(super) fn ask<T>(
        self,
        given: Option<&str>,
        parse: impl Fn(&str) -> Result<T, String>,
    ) -> Result<T, SetupError> {
        if let Some(given) = given.or(self.default.filter(|it| it.is_empty() && !has_terminal())) {
            return parse(given).map_err(|why| self.invalid(&why));
        }
        if !has_terminal() {
            return Err(self.missing());
        }
        let shown = self.default.filter(|it| !it.is_empty());
        let shown = shown.map_or_default(|it| format!(" [{it}]"));
        loop {
            eprint!("\n{}{shown}: ", self.text);
            let line = io::stdin().lines().next().ok_or_else(|| self.missing())??;
            let answer = Some(line.trim()).filter(|it| !it.is_empty()).or(self.default);
            match parse(answer.unwrap_or_default()) {
                Ok(parsed) => return Ok(parsed),
                Err(why) => eprintln!("  {why}"),
            }
        }
    }

    /// Reads a secret from the file that the flag names, or prompts for it twice without echo.
    fn ask_secret(
        self,
        file: Option<&Path>,
        check: impl Fn(&str) -> Result<(), String>,
    ) -> Result<String, SetupError> {
        if let Some(file) = file {
            let text = fs::read_to_string(file).map_err(|why| self.invalid(&why.to_string()))?;
            let secret = text.trim_end_matches(['\r', '\n']);
            return check(secret).map(|()| secret.to_owned()).map_err(|why| self.invalid(&why));
        }
        if !has_terminal() {
            return Err(self.missing());
        }
        loop {
            let secret = prompt(self.text)?;
            match check(&secret) {
                Ok(()) if prompt("Once more")? == secret => return Ok(secret),
                Ok(()) => eprintln!("  the two differ"),
                Err(why) => eprintln!("  {why}"),
            }
        }
    }

    /// Refuses a flag that has no effect without what it `needs`.
    pub(super) fn refuse(self, is_idle: bool, needs: &str) -> Result<(), SetupError> {
        if is_idle { Err(self.invalid(&format!("it needs {needs}"))) } else { Ok(()) }
    }

    fn invalid(self, why: &str) -> SetupError {
        format!("setup_answer_invalid: --{}: {why}", self.flag).into()
    }

    fn missing(self) -> SetupError {
        let flag = self.flag;
        format!("setup_answer_missing: give --{flag}, or answer at a terminal. `roost setup --help` explains it.").into()
    }
}

fn has_terminal() -> bool {
    io::stdin().is_terminal()
}
