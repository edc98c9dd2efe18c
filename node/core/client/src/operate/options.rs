//! Options, credentials and requests that operator commands share, and `roost token`.

use std::fs::File;
use std::io::{self, ErrorKind, Read, Write};
use std::net::SocketAddr;
use std::path::PathBuf;
use std::sync::{Arc, OnceLock};
use std::time::Duration;

use axum::http::Method;
use boot::secret::{ClusterSecret, OperatorToken, SecretError};
use boot::world;
use clap::Args;
use config::ConfigError;
use serde::de::DeserializeOwned;
use serde_json::{Value, json};
use tokio::time::sleep;

use super::pages::{PageRequest, read_pages};
use crate::access::{
    AccessError, ClusterAccess, LoginRole, account_token_file, may_exist, read_token,
};
use crate::api::{ApiCall, ApiClient};
use crate::transport::{ApiError, problem};

/// The page that every message about a lost quorum names.
const DISASTERS: &str = "docs/disasters.md";

/// Where to ask, and how to prove who asks.
#[derive(Args, Clone, Debug)]
pub struct ClientOptions {
    /// Address of any node [default: that of `roost login` or --config; with another credential 127.0.0.1:8080]
    #[arg(long, value_name = "URL")]
    to: Option<String>,
    /// PEM file with certificate authorities to trust besides those of the system.
    #[arg(long, value_name = "FILE")]
    ca_file: Option<PathBuf>,
    /// File with a key or the operator token, in place of the login.
    #[arg(long, value_name = "FILE")]
    token_file: Option<PathBuf>,
    /// A file with settings, as `roost node` takes it: it may name the one with the secret.
    #[arg(long, value_name = "FILE")]
    config: Option<PathBuf>,
    /// Prints JSON instead of a table.
    #[arg(long)]
    pub json: bool,
    /// The longest wait for an answer, if a command sets its own before its first request.
    #[arg(skip)]
    pub(super) answer_max: Option<Duration>,
    /// Set by the first request, so that a command stays with one cluster when the login changes.
    #[arg(skip)]
    connection: Arc<OnceLock<OperatorConnection>>,
}

/// A client with its credential.
#[derive(Debug)]
pub(crate) struct OperatorConnection {
    api: ApiClient,
    access: ClusterAccess,
}

#[derive(Debug, thiserror::Error)]
pub enum OperateError {
    #[error(transparent)]
    Proof(#[from] OperatorTokenError),
    #[error(transparent)]
    Access(#[from] AccessError),
    #[error(transparent)]
    Api(#[from] ApiError),
    /// The answer has a format that this release does not know.
    #[error("the node runs another release: {0}")]
    Answer(serde_json::Error),
    /// The cluster refuses, with a code and a reason.
    #[error("{0}")]
    Refused(String),
}

impl ClientOptions {
    /// Gets all pages of the list at a path of operators, both as raw JSON and parsed.
    pub async fn list<T: DeserializeOwned>(
        &self,
        name: &str,
    ) -> Result<(Value, Vec<T>), OperateError> {
        let answer = self.pages(&format!("/v2/operator/{name}"), None).await?;
        let list = read(&answer["items"])?;
        Ok((answer, list))
    }

    /// Gets the list at any path, as [`read_pages`] returns it.
    pub async fn pages(&self, path: &str, items_max: Option<usize>) -> Result<Value, OperateError> {
        let get = async |page: PageRequest| self.request(Method::GET, page.path(path), None).await;
        read_pages(items_max, get).await
    }

    /// Sends a `PUT` to a path of operators.
    pub async fn put(&self, name: &str, body: Value) -> Result<Value, OperateError> {
        self.send(Method::PUT, name, Some(body)).await
    }

    /// Sends a request to a path of operators.
    pub async fn send(
        &self,
        method: Method,
        name: &str,
        body: Option<Value>,
    ) -> Result<Value, OperateError> {
        self.request(method, format!("/v2/operator/{name}"), body).await
    }

    /// Sends a request to any path, as the operator.
    pub async fn request(
        &self,
        method: Method,
        path: String,
        body: Option<Value>,
    ) -> Result<Value, OperateError> {
        self.connection()?.request(method, path, body).await
    }

    /// Sends a `POST` to a path of operators, under an idempotency key. Its own problems may have any code.
    pub(super) async fn post_with_key(
        &self,
        name: &str,
        body: Value,
        key: &str,
    ) -> Result<Value, OperateError> {
        let OperatorConnection { api, access } = self.connection()?;
        let (path, token) = (format!("/v2/operator/{name}"), Some(access.token.clone()));
        let call =
            ApiCall { method: Method::POST, path, token, key: key.to_owned(), body: Some(body) };
        let result = api.send(&call).await;
        if let Err(ApiError::Refused { status: 404, answer, .. }) = &result
            && let Some(text) = problem(answer)
        {
            // An unknown credential gets 404 too.
            self.send(Method::GET, "whoami", None).await?;
            return Err(OperateError::Refused(text));
        }
        result.map_err(plain)
    }

    /// Gets a path as the operator, and leaves the body of the response unread.
    pub(super) async fn download(&self, path: &str) -> Result<reqwest::Response, OperateError> {
        let access = &self.connection()?.access;
        let request = access.transport()?.request(0, Method::GET, path)?.bearer_auth(&access.token);
        Box::pin(crate::transport::send(request)).await.map_err(plain)
    }

    /// Sends all requests with the token or the login of an account. Call it before the first one.
    pub fn connect_as_account(&self) -> Result<(), OperateError> {
        let file = account_token_file(self.token_file.clone());
        let token = file.as_deref().map(read_token).transpose()?;
        let access = ClusterAccess::find(
            LoginRole::Account,
            self.to.as_slice(),
            self.ca_file.as_deref(),
            token,
        )?;
        self.connection.set(OperatorConnection::new(access)?).expect("no request has been sent");
        Ok(())
    }

    fn connection(&self) -> Result<&OperatorConnection, OperateError> {
        if let Some(connection) = self.connection.get() {
            return Ok(connection);
        }
        let proof = OperatorCredentials::of_settings(self.config.clone());
        let token = match (&self.token_file, proof.file()?) {
            (Some(file), _) => Some(read_token(file)?),
            (None, Some(secret)) => {
                Some(OperatorCredentials::of(secret).token()?.text().to_owned())
            }
            (None, None) => None,
        };
        let to = self.to.clone().or(proof.node()?);
        let access = ClusterAccess::find(
            LoginRole::Operator,
            to.as_slice(),
            self.ca_file.as_deref(),
            token,
        )?;
        let mut connection = OperatorConnection::new(access)?;
        if let Some(answer_max) = self.answer_max {
            connection.api = connection.api.waiting(answer_max);
        }
        Ok(self.connection.get_or_init(|| connection))
    }
}

impl OperatorConnection {
    pub(crate) fn new(access: ClusterAccess) -> Result<Self, ApiError> {
        Ok(Self { api: ApiClient::from(access.transport()?).once(), access })
    }

    pub(crate) async fn request(
        &self,
        method: Method,
        path: String,
        body: Option<Value>,
    ) -> Result<Value, OperateError> {
        let token = Some(self.access.token.clone()).filter(|it| !it.is_empty());
        let call = ApiCall { method, path, token, key: world::id().to_string(), body };
        let mut answer = self.api.send(&call).await;
        // A request that times out waiting for a shard does not reveal that the quorum is lost.
        if let Err(ApiError::Unavailable { last, .. }) = &mut answer
            && last.starts_with("status 50")
            && !last.contains(DISASTERS)
            && let probe =
                (ApiCall { method: Method::GET, path: "/readyz".to_owned(), body: None, ..call })
            && let Err(ApiError::Unavailable { last: cause, .. }) = self.api.send(&probe).await
            && cause.contains(DISASTERS)
        {
            *last = format!("{last}.\nGET /readyz: {cause}");
        }
        answer.map_err(plain)
    }
}

/// Shows a refusal as its code and its sentence. An unknown credential gets `not_found`, as if there were no route.
fn plain(error: ApiError) -> OperateError {
    let ApiError::Refused { what, answer, .. } = &error else { return error.into() };
    match problem(answer) {
        Some(text) if text.starts_with("not_found:") => OperateError::Refused(format!(
            "not_found: {what}: the key or secret is not one of this cluster, or the node has no such route"
        )),
        Some(text) => OperateError::Refused(text),
        None => error.into(),
    }
}

/// Default path of the secret of `roost dev`.
const DEV_SECRET: &str = "data/secret";

/// Where the secret of the cluster is: the token of operators follows from it.
#[derive(Args, Clone, Debug, Default)]
pub struct OperatorCredentials {
    /// The file with the secret of the cluster [default: that of the settings, or else data/secret]
    #[arg(long, value_name = "FILE")]
    secret_file: Option<PathBuf>,
    /// A file with settings, as `roost node` takes it: it may name the one with the secret.
    #[arg(long, value_name = "FILE")]
    config: Option<PathBuf>,
}

/// Why the operator token cannot be derived.
#[derive(Debug, thiserror::Error)]
pub enum OperatorTokenError {
    #[error(transparent)]
    Config(ConfigError),
    #[error("{0}. Name it with ROOST_SECRET_FILE, or in the settings of --config FILE")]
    Secret(SecretError),
}

impl OperatorCredentials {
    /// Credentials from the secret in this file.
    pub fn of(secret_file: PathBuf) -> Self {
        Self { secret_file: Some(secret_file), config: None }
    }

    /// Credentials from the secret that the environment or this file with settings names.
    fn of_settings(config: Option<PathBuf>) -> Self {
        Self { secret_file: None, config }
    }

    /// The operator token. As for `roost node`, a flag overrides the environment, which overrides the settings file.
    pub fn token(&self) -> Result<OperatorToken, OperatorTokenError> {
        let file = self.file()?.unwrap_or_else(|| DEV_SECRET.into());
        Ok(OperatorToken::of(&ClusterSecret::read(&file).map_err(OperatorTokenError::Secret)?))
    }

    /// The node on this machine that `--config` describes.
    pub(super) fn node(&self) -> Result<Option<String>, OperatorTokenError> {
        let Some(file) = self.config.as_deref() else { return Ok(None) };
        Ok(local_url(config::load_common(Some(file)).map_err(OperatorTokenError::Config)?.listen))
    }

    /// The file with the secret, if the command is to use one and not a login.
    pub(super) fn file(&self) -> Result<Option<PathBuf>, OperatorTokenError> {
        let set = config::load_common(self.config.as_deref())
            .map_err(OperatorTokenError::Config)?
            .secret_file;
        let set = Some(set).filter(|it| !it.as_os_str().is_empty());
        let has_default = self.config.is_some() || may_exist(DEV_SECRET.as_ref());
        Ok(self.secret_file.clone().or(set).or_else(|| has_default.then(|| DEV_SECRET.into())))
    }
}

/// A node always speaks plain HTTP on loopback. Any other address may be that of another machine.
pub fn local_url(listen: SocketAddr) -> Option<String> {
    let (ip, port) = (listen.ip(), Some(listen.port()).filter(|it| *it != 0)?);
    if ip.is_unspecified() {
        return Some(format!("http://127.0.0.1:{port}"));
    }
    ip.is_loopback().then(|| format!("http://{listen}"))
}

/// Prints the operator token, which is derived from the cluster secret. Needs no running node.
///
/// The token grants full operator access: send it as `Authorization: Bearer TOKEN`, and
/// keep it like the secret. It changes with the secret only. Give people and programs, such as Prometheus,
/// a key from `roost keys create` instead.
#[derive(Args, Clone, Debug)]
#[command(after_help = EXAMPLES)]
pub struct TokenArgs {
    #[command(flatten)]
    proof: OperatorCredentials,
    /// Prints JSON instead of the bare token.
    #[arg(long)]
    json: bool,
}

const EXAMPLES: &str = "\
Examples:
  roost token
  roost token --config /etc/roost/roost.toml
  curl -H \"Authorization: Bearer $(roost token)\" http://127.0.0.1:8080/v2/operator/nodes";

impl TokenArgs {
    pub fn run(&self) -> Result<(), OperatorTokenError> {
        let token = self.proof.token()?;
        let text =
            if self.json { &json!({ "token": token.text() }).to_string() } else { token.text() };
        // A closed output is no failure.
        writeln!(io::stdout(), "{text}").ok();
        Ok(())
    }
}

/// Poll interval for the progress.
const PERIOD: Duration = Duration::from_millis(500);

/// Consecutive polls that may fail: the polled node may restart.
const FAILURES_MAX: u32 = 60;

/// Where to ask, and whether to wait.
#[derive(Args, Clone, Debug)]
pub struct WaitArgs {
    #[command(flatten)]
    /// The cluster.
    pub client: ClientOptions,
    /// Returns once the work has begun. It goes on by itself, also after Ctrl-C.
    #[arg(long)]
    no_wait: bool,
}

impl WaitArgs {
    /// Polls `path`, starting with the answer `last`, until `progress` has nothing left to report. Reports go to
    /// standard error. Returns the last answer, and whether the move is over.
    pub async fn follow<T: DeserializeOwned>(
        &self,
        path: &str,
        mut last: Value,
        progress: impl Fn(&T) -> Result<Option<String>, OperateError>,
    ) -> Result<(Value, bool), OperateError> {
        let (mut shown, mut failures) = (String::new(), 0);
        while let Some(line) = progress(&read(&last)?)? {
            if line != shown {
                // A closed output is no failure.
                writeln!(io::stderr(), "{line}").ok();
                shown = line;
            }
            if self.no_wait {
                return Ok((last, false));
            }
            sleep(PERIOD).await;
            match self.client.send(Method::GET, path, None).await {
                Err(OperateError::Api(ApiError::Unavailable { .. })) if failures < FAILURES_MAX => {
                    failures += 1;
                }
                answer => (last, failures) = (answer?, 0),
            }
        }
        Ok((last, true))
    }
}

pub fn read<T: DeserializeOwned>(answer: &Value) -> Result<T, OperateError> {
    T::deserialize(answer).map_err(OperateError::Answer)
}

/// Reads the text of a file, or of standard input for `-`.
pub fn read_input(file: &str) -> io::Result<String> {
    if file == "-" { read_text(io::stdin()) } else { read_text(File::open(file)?) }
}

/// Reads UTF-8, or the encoding that a byte order mark names. Malformed text is refused, since it would be stored.
pub(super) fn read_text(mut input: impl Read) -> io::Result<String> {
    let mut bytes = Vec::new();
    input.read_to_end(&mut bytes)?;
    let (text, encoding, is_malformed) = encoding_rs::UTF_8.decode(&bytes);
    if is_malformed {
        let why = format!("stream did not contain valid {}", encoding.name());
        return Err(io::Error::new(ErrorKind::InvalidData, why));
    }
    Ok(text.into_owned())
}

/// Prints a hint if a list is empty. It goes to standard error, so that scripts read only the table.
pub fn hint(client: &ClientOptions, list: &Value, text: &str) {
    if !client.json && list.as_array().is_some_and(Vec::is_empty) {
        print_hint(text);
    }
}

pub(super) fn print_hint(text: &str) {
    let text = text.replace("`roost ", &format!("`{} ", config::program::name()));
    // A closed output is no failure.
    writeln!(io::stderr(), "{text}").ok();
}

/// Prints an answer as JSON if that was asked for, or else the text.
pub fn print(client: &ClientOptions, answer: &Value, text: &str) {
    let text = if client.json { &answer.to_string() } else { text.trim_end() };
    // A closed output is no failure.
    writeln!(io::stdout(), "{text}").ok();
}
