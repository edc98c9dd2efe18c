//! Writer of the audit log. An entry is stored before its change begins, and again with the result.

use std::collections::{BTreeMap, BTreeSet};
use std::fs::{self, File};
use std::io::{self, ErrorKind, Write};
use std::net::IpAddr;
use std::path::PathBuf;
use std::sync::{Arc, OnceLock};
use std::time::Duration;

use base::api_keys::api::KeyringId;
use base::audit::api::{
    ACCESS_LOG, AddAuditEntries, AuditEntry, BATCH_ENTRIES_MAX, CHANGE_LOG, TARGET_BYTES_MAX,
    UNKNOWN,
};
use cluster::request::Trace;
use entity::inspection::HIDDEN;
use entity::permission::Audit;
use entity::route::RouteInput;
use entity::{Id, Permission, Problem, Time};
use runtime::client::{Client, REQUEST_DEADLINE};
use serde_json::Value;
use tasks::Shared;
use tokio::sync::Notify;
use tokio::time::{sleep, timeout};

use crate::keys::ApiKey;
use crate::ports::Ports;
use crate::problem::{NOT_READY, TOO_MANY_REQUESTS};

/// Recorded in place of a key's name. It cannot collide, since key names have no spaces.
pub(crate) const OPERATOR_TOKEN: &str = "operator token";

/// How long a change waits for the replicated log before its entry is spooled; also the pause before the spool is retried.
const REPLICATION_TIMEOUT: Duration = Duration::from_secs(1);

/// Most entries that wait in memory.
const UNWRITTEN_MAX: usize = 10_000;

/// Most entries of one key for a sampled route, on one node within [`SAMPLE_PERIOD`].
const SAMPLES_MAX: u64 = 20;
const SAMPLE_PERIOD: Duration = Duration::from_hours(1);

/// Most entries of one key for another route in that period. A key must not push the entries of others out of the log.
const CHANGES_MAX: u64 = 1_000;

/// The number of requests by key and operation.
type AuditSampleCounts = BTreeMap<(Option<Id>, &'static str), u64>;

/// Most recorded reads that a node remembers. Beyond that, some are recorded twice within an hour.
const READS_MAX: usize = 100_000;

/// A read by key, address, operation and target.
type AuditReadKey = (Option<Id>, IpAddr, &'static str, String);

/// Least time between two updates of an [`AuditTally`] in the log.
const TALLY_INTERVAL: Duration = Duration::from_secs(1);

/// By the end of their period, key and operation.
type AuditTallies = BTreeMap<(Time, Option<Id>, &'static str), AuditTally>;

/// One entry that counts the requests beyond the samples. Its result stays unknown, so the log lets it be replaced.
#[derive(Clone, Debug)]
struct AuditTally {
    first: AuditEntry,
    count: u64,
    replicated_count: u64,
}

/// The author of a change.
#[derive(Clone, Copy)]
pub(crate) struct AuditActor<'a> {
    pub(crate) key: Option<&'a ApiKey>,
    /// The external id of the user for whom a server acts.
    pub(crate) acts_for: Option<&'a str>,
    pub(crate) address: IpAddr,
    pub(crate) trace: Trace,
}

#[derive(Debug)]
pub(crate) struct AuditRecorder {
    client: Client,
    ports: Ports,
    /// It is locked only on the threads for blocking work.
    spool: OnceLock<Arc<Shared<AuditSpool>>>,
    /// Entries that could not be written to disk.
    unwritten: Shared<Vec<AuditEntry>>,
    /// Signals an entry that is not replicated.
    waiting: Notify,
    /// The end of the period, and its requests.
    samples: Shared<(Time, AuditSampleCounts)>,
    tallies: Shared<AuditTallies>,
    /// The end of the period, and the reads that are recorded in it.
    reads: Shared<(Time, BTreeSet<AuditReadKey>)>,
}

/// A change whose start is recorded. If this is dropped, its result stays unknown.
pub(crate) struct PendingAuditEntry<'a> {
    recorder: &'a AuditRecorder,
    entry: AuditEntry,
    permission: Permission,
    path: &'static str,
    input: &'a RouteInput,
    is_replicated: bool,
    /// Its number among the requests of a sampled route, or else 0.
    sample: u64,
    /// Names the user for whom a server acts, before the rest of the target.
    prefix: String,
    /// If it succeeds, its repeats in this hour are not recorded.
    read: Option<AuditReadKey>,
}

impl AuditRecorder {
    pub(crate) fn new(client: Client, ports: Ports) -> Self {
        let (spool, unwritten, waiting, samples, tallies, reads) = Default::default();
        Self { client, ports, spool, unwritten, waiting, samples, tallies, reads }
    }

    pub(crate) fn open_spool(&self, path: PathBuf) {
        self.spool.get_or_init(|| Arc::new(Shared::new(AuditSpool(path))));
    }

    /// As [`AuditRecorder::begin`] for a `GET`, but only once an hour where programs poll.
    pub(crate) async fn begin_read<'a>(
        &'a self,
        author: AuditActor<'_>,
        (operation, path): (&'static str, &'static str),
        permission: Permission,
        input: &'a RouteInput,
    ) -> Result<Option<PendingAuditEntry<'a>>, Problem> {
        let begin = || self.begin(author, (operation, path), permission, input);
        match permission.audit {
            Audit::Access => {}
            Audit::WithReads => return begin().await,
            Audit::Required | Audit::Essential | Audit::Sampled | Audit::Off => return Ok(None),
        }
        // All reads for one user count as one.
        let (name, target) = match author.acts_for {
            Some(user) => ("", user.to_owned()),
            None => (operation, target("", &permission, path, input, &Value::Null)),
        };
        let (read, now) =
            ((author.key.map(|it| it.id), author.address, name, target), self.client.now());
        if self.reads.with(|(until, recorded)| now < *until && recorded.contains(&read)) {
            return Ok(None);
        }
        let mut recording = begin().await?;
        if let Some(recording) = &mut recording {
            recording.read = Some(read);
        }
        Ok(recording)
    }

    fn note_read(&self, read: AuditReadKey) {
        let now = self.client.now();
        self.reads.with(|(until, recorded)| {
            if now >= *until || recorded.len() == READS_MAX {
                (*until, *recorded) = (now + SAMPLE_PERIOD, BTreeSet::new());
            }
            recorded.insert(read);
        });
    }

    /// Records the start of a change, if its permission requires it. After an error the change must not be made.
    pub(crate) async fn begin<'a>(
        &'a self,
        author: AuditActor<'_>,
        (operation, path): (&'static str, &'static str),
        permission: Permission,
        input: &'a RouteInput,
    ) -> Result<Option<PendingAuditEntry<'a>>, Problem> {
        let key = author.key.map(|it| it.id);
        if permission.audit == Audit::Off {
            return Ok(None);
        }
        let ((until, number), is_sampled) =
            (self.count_sample(key, operation), permission.audit == Audit::Sampled);
        if number > CHANGES_MAX && key.is_some() && !is_sampled && permission.audit != Audit::Access
        {
            let detail = format!(
                "A key makes at most {CHANGES_MAX} such changes in an hour. Wait, or use the operator token."
            );
            return Err(TOO_MANY_REQUESTS.because(detail));
        }
        let (id, router) = (self.ports.id(), self.client.router());
        let me = router.peers().me();
        let prefix = author.acts_for.map_or_default(|user| format!("for={user} "));
        let entry = AuditEntry {
            id,
            at: id.time(),
            who: author.key.map_or(OPERATOR_TOKEN, |it| &it.name).to_owned(),
            key,
            operation: operation.to_owned(),
            target: target(&prefix, &permission, path, input, &Value::Null),
            address: author.address.to_string(),
            node: router
                .metadata()
                .nodes
                .get(&me)
                .map_or_else(|| me.0.to_string(), |it| it.name.clone()),
            request_id: author.trace.to_string(),
            result: UNKNOWN.to_owned(),
        };
        let sample = if is_sampled { number } else { 0 };
        if sample > SAMPLES_MAX {
            let new = || AuditTally { first: entry.clone(), count: 0, replicated_count: 0 };
            self.tallies
                .with(|it| it.entry((until, key, operation)).or_insert_with(new).count += 1);
            self.waiting.notify_one();
        }
        // Boxed to keep the future small for requests that are not recorded.
        let is_replicated = sample <= SAMPLES_MAX
            && Box::pin(self.store_beginning(entry.clone(), permission)).await?;
        Ok(Some(PendingAuditEntry {
            recorder: self,
            entry,
            permission,
            path,
            input,
            is_replicated,
            sample,
            prefix,
            read: None,
        }))
    }

    /// Stores the entry of a change that is about to start. Returns whether it is replicated.
    async fn store_beginning(
        &self,
        entry: AuditEntry,
        permission: Permission,
    ) -> Result<bool, Problem> {
        // A node that cannot reach the audit log cannot reach the keyring either, so the key may have been revoked.
        let is_essential = permission.audit == Audit::Essential;
        let may_spool = is_essential || entry.key.is_none();
        let limit = if may_spool { REPLICATION_TIMEOUT } else { REQUEST_DEADLINE };
        let is_replicated =
            self.replicate(log_of(&permission), vec![entry.clone()], limit).await.is_ok();
        if !is_replicated {
            if !may_spool {
                let advice = self
                    .client
                    .router()
                    .lost_quorum(..)
                    .unwrap_or_else(|| "Try again, or use the operator token.".to_owned());
                return Err(NOT_READY.because(format!(
                    "The audit log is unavailable, so nothing was changed. {advice}"
                )));
            }
            if let Err(error) = self.keep(entry.clone()).await
                && !is_essential
            {
                self.remember(AuditEntry { result: NOT_READY.code.to_owned(), ..entry });
                return Err(NOT_READY.because(format!(
                    "Nothing was changed: the audit log is unavailable, and this node cannot write audit.jsonl ({error}). \
                     Use another node."
                )));
            }
        }
        Ok(is_replicated)
    }

    /// Forwards the entries of the spool and of memory to the replicated log, whenever there are any.
    pub(crate) async fn forward(self: Arc<Self>) {
        loop {
            while let Err(error) = self.forward_once().await {
                tracing::debug!(%error, "audit entries are not replicated yet");
                sleep(REPLICATION_TIMEOUT).await;
            }
            self.waiting.notified().await;
        }
    }

    async fn forward_once(&self) -> io::Result<()> {
        for batch in self.unwritten.with(|it| it.clone()).chunks(BATCH_ENTRIES_MAX) {
            self.replicate(CHANGE_LOG, batch.to_vec(), REQUEST_DEADLINE).await?;
            self.unwritten.with(|it| drop(it.drain(..batch.len())));
        }
        self.forward_tallies().await?;
        let size = self.on_spool(AuditSpool::size).await?;
        if size == 0 {
            return Ok(());
        }
        // The file may be long, so it is read only once the log answers.
        self.replicate(CHANGE_LOG, Vec::new(), REQUEST_DEADLINE).await?;
        for batch in self.on_spool(AuditSpool::read).await?.chunks(BATCH_ENTRIES_MAX) {
            self.replicate(CHANGE_LOG, batch.to_vec(), REQUEST_DEADLINE).await?;
        }
        self.on_spool(move |it| it.remove(size)).await
    }

    async fn forward_tallies(&self) -> io::Result<()> {
        let now = self.client.now();
        let mut due = self.tallies.with(|all| {
            all.retain(|id, it| now < id.0 || it.replicated_count < it.count);
            all.clone()
        });
        due.retain(|_, it| it.replicated_count < it.count);
        for (id, AuditTally { first, count, .. }) in &due {
            let target = format!("({count} more in this hour)");
            self.replicate(
                CHANGE_LOG,
                vec![AuditEntry { target, ..first.clone() }],
                REQUEST_DEADLINE,
            )
            .await?;
            self.tallies.with(|all| {
                all.entry(*id).and_modify(|it| it.replicated_count = *count);
            });
        }
        if !due.is_empty() {
            sleep(TALLY_INTERVAL).await;
        }
        Ok(())
    }

    async fn replicate(
        &self,
        log: KeyringId,
        entries: Vec<AuditEntry>,
        limit: Duration,
    ) -> io::Result<()> {
        let add = AddAuditEntries { entries };
        timeout(limit, self.client.context().call(&log, &add)).await?.map_err(io::Error::other)
    }

    /// Spools an entry. After an error it is in memory.
    async fn keep(&self, entry: AuditEntry) -> io::Result<()> {
        let copy = entry.clone();
        let kept = self.on_spool(move |it| it.append(&copy)).await;
        self.waiting.notify_one();
        kept.inspect_err(|_| self.remember(entry))
    }

    fn remember(&self, entry: AuditEntry) {
        self.unwritten.with(|all| {
            if all.len() < UNWRITTEN_MAX {
                all.push(entry);
            } else {
                tracing::error!(?entry, "audit entry dropped: too many are on no disk");
            }
        });
        self.waiting.notify_one();
    }

    async fn on_spool<T: Send + 'static>(
        &self,
        work: impl FnOnce(&AuditSpool) -> io::Result<T> + Send + 'static,
    ) -> io::Result<T> {
        let spool = Arc::clone(self.spool.get().ok_or(ErrorKind::Unsupported)?);
        let done = self.ports.offload.run(move || spool.with(|it| work(it))).await.flatten();
        done.inspect_err(|error| tracing::warn!(%error, "reading or writing audit.jsonl failed"))
    }

    /// The end of the period, and the number of a request in it, from 1.
    fn count_sample(&self, key: Option<Id>, operation: &'static str) -> (Time, u64) {
        let now = self.client.now();
        self.samples.with(|(until, counts)| {
            if now >= *until {
                (*until, *counts) = (now + SAMPLE_PERIOD, AuditSampleCounts::new());
            }
            (*until, *counts.entry((key, operation)).and_modify(|it| *it += 1).or_insert(1))
        })
    }
}

fn log_of(permission: &Permission) -> KeyringId {
    if permission.audit == Audit::Access { ACCESS_LOG } else { CHANGE_LOG }
}

impl PendingAuditEntry<'_> {
    /// Records the result: the reply as JSON, or a problem. The detail of a problem may quote the input, and is left out.
    pub(crate) async fn end(mut self, result: Result<&str, &Problem>) {
        let reply = result.ok().and_then(|it| serde_json::from_str(it).ok()).unwrap_or(Value::Null);
        self.entry.target = target(&self.prefix, &self.permission, self.path, self.input, &reply);
        result.map_or_else(|it| it.class.code, |_| "ok").clone_into(&mut self.entry.result);
        if let Some(read) = self.read.take().filter(|_| result.is_ok()) {
            self.recorder.note_read(read);
        }
        if self.sample > SAMPLES_MAX {
            return;
        }
        let (recorder, mut entry) = (self.recorder, self.entry.clone());
        if self.sample == SAMPLES_MAX {
            entry.target += " (no more of these are recorded in this hour)";
        }
        if !self.is_replicated
            || recorder
                .replicate(log_of(&self.permission), vec![entry.clone()], REPLICATION_TIMEOUT)
                .await
                .is_err()
        {
            // The change is made, so its result may wait in memory.
            recorder.keep(entry).await.unwrap_or_default();
        }
    }
}

impl Drop for PendingAuditEntry<'_> {
    fn drop(&mut self) {
        let AuditEntry { who, address, operation, target, request_id, result, .. } = &self.entry;
        tracing::info!(trace = %request_id, who, address, result, "change by an operator: {operation} {target}");
    }
}

/// Largest spool, in bytes: about 100,000 changes.
const SPOOL_BYTES_MAX: u64 = 64 << 20;

/// A file of the entries that are not replicated yet, as JSON lines. All its methods block.
struct AuditSpool(PathBuf);

impl AuditSpool {
    /// Appends an entry, and syncs it.
    fn append(&self, entry: &AuditEntry) -> io::Result<()> {
        let mut file = File::options().append(true).create(true).open(&self.0)?;
        if file.metadata()?.len() >= SPOOL_BYTES_MAX {
            return Err(ErrorKind::FileTooLarge.into());
        }
        // The file calls the time `at`, which is the only name that the previous release reads.
        let line = serde_json::to_string(entry)?.replacen(r#""created_at":"#, r#""at":"#, 1);
        // The line break comes first, so that it ends a line that a crash has cut short.
        file.write_all(format!("\n{line}").as_bytes())?;
        file.sync_all()?;
        File::open(self.0.parent().expect("it is in the data folder"))?.sync_all()
    }

    fn size(&self) -> io::Result<u64> {
        match fs::metadata(&self.0) {
            Err(error) if error.kind() == ErrorKind::NotFound => Ok(0),
            found => Ok(found?.len()),
        }
    }

    /// Reads all whole entries.
    fn read(&self) -> io::Result<Vec<AuditEntry>> {
        let damaged = |error: &serde_json::Error| tracing::warn!(%error, path = ?self.0, "damaged audit entry skipped");
        let bytes = fs::read(&self.0)?;
        let lines = bytes.split(|it| *it == b'\n').filter(|it| !it.is_empty());
        Ok(lines.filter_map(|it| serde_json::from_slice(it).inspect_err(damaged).ok()).collect())
    }

    /// Removes the file, unless it has grown beyond the size that was forwarded.
    fn remove(&self, size: u64) -> io::Result<()> {
        if self.size()? == size { fs::remove_file(&self.0) } else { Ok(()) }
    }
}

/// Longest value, in bytes: the scopes of a key fit.
const VALUE_BYTES_MAX: usize = 600;

/// Every key and token of roost ends with at least this many hexadecimal digits.
const SECRET_DIGITS_MIN: usize = 40;

/// The target of an audit entry: a prefix, then `name=value` for each parameter of the route's path and each named
/// field. No other field is recorded.
fn target(
    prefix: &str,
    permission: &Permission,
    path: &str,
    input: &RouteInput,
    reply: &Value,
) -> String {
    let parts = path.split('/').filter_map(|it| it.strip_prefix('{')?.strip_suffix('}'));
    let mut names: Vec<&str> = parts.filter(|_| !permission.hides_path).collect();
    for name in permission.named {
        if !names.contains(name) {
            names.push(name);
        }
    }
    let pair = |name: &str| {
        let field = input.fields.get(name).or_else(|| reply.pointer(&format!("/{name}")));
        let value =
            input.path.get(name).map(|it| Value::from(it.as_str())).or_else(|| field.cloned());
        Some(format!("{}={}", name.rsplit('/').next()?, shown(value.filter(|it| !it.is_null())?)))
    };
    let mut all = names.into_iter().filter_map(pair).collect::<Vec<_>>().join(" ");
    all.insert_str(0, prefix);
    all.truncate(all.trim_end().floor_char_boundary(TARGET_BYTES_MAX));
    all
}

/// Formats a value as a single word.
fn shown(mut value: Value) -> String {
    redact(&mut value);
    let mut text = value.as_str().map_or_else(|| value.to_string(), str::to_owned);
    text.truncate(text.floor_char_boundary(VALUE_BYTES_MAX));
    if text.bytes().all(|it| it.is_ascii_graphic()) { text } else { format!("{text:?}") }
}

/// Removes the user and the query of each URL, and a key that was sent in place of its id. All else stays.
pub fn redact(value: &mut Value) {
    match value {
        Value::Array(items) => items.iter_mut().for_each(redact),
        Value::Object(fields) => fields.values_mut().for_each(redact),
        Value::String(text) => {
            if let Some((scheme, rest)) = text.split_once("://").filter(|it| !it.0.contains('/')) {
                let rest = if is_ambiguous(rest) { HIDDEN } else { rest };
                let rest = rest.split_once('?').map_or(rest, |it| it.0);
                let (host, path) = rest.split_at(rest.find('/').unwrap_or(rest.len()));
                *text =
                    format!("{scheme}://{}{path}", host.rsplit_once('@').map_or(host, |it| it.1));
            }
            let is_secret = |word: &&str| {
                word.starts_with("roost")
                    && word.bytes().rev().take_while(u8::is_ascii_hexdigit).count()
                        >= SECRET_DIGITS_MIN
                    && word.contains('_')
            };
            let words = text.split(|it: char| !it.is_ascii_alphanumeric() && !"_-".contains(it));
            *text = words.filter(is_secret).fold(text.clone(), |text, it| text.replace(it, HIDDEN));
        }
        Value::Bool(_) | Value::Null | Value::Number(_) => {}
    }
}

/// Whether a URL without its scheme may have a password with `/` or `?`, which cannot be told from a port and a path.
fn is_ambiguous(url: &str) -> bool {
    url.split_once(['/', '?']).is_some_and(|(host, rest)| host.contains(':') && rest.contains('@'))
}

#[cfg(test)]
mod tests {
    use serde_json::json;

    use super::*;

    #[test]
    fn values_lose_their_secrets_and_nothing_else() {
        let cases = [
            (json!("a b=c\n\u{1b}[2J"), r#""a b=c\n\u{1b}[2J""#),
            (json!("https://a.example/b@c?token=d"), "https://a.example/b@c"),
            (json!({ "s3": "s3://id:secret@bucket" }), r#"{"s3":"s3://bucket"}"#),
            (json!("smtp://a@b.example:1/secret@host"), "smtp://(hidden)"),
            (json!("s3://id:se?cret@bucket"), "s3://(hidden)"),
            (json!("https://a.example:1/?token=b@c"), "https://(hidden)"),
            (json!(["api:x://?", "all"]), r#"["api:x://","all"]"#),
            (json!(format!("/a/roost_key_{}/b", "a".repeat(64))), "/a/(hidden)/b"),
        ];
        for (value, expected) in cases {
            assert_eq!(shown(value), expected);
        }
        assert_eq!(shown("한".repeat(1_000).into()).len(), VALUE_BYTES_MAX + 2);
    }
}
