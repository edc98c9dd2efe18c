//! Extras: what a backup has beside the rows of shards and the blobs.
//!
//! They are JSON, cut into the rows of chunks, so they are encrypted and checked like any others.

use std::path::{Path, PathBuf};
use std::{fs, io};

use boot::secret::Secret;
use bytes::Bytes;
use cluster::meta::ClusterMetadata;
use cluster::record::Write;
use cluster::transport::NodeId;
use entity::Problem;
use entity::digest::hex;
use entity::limits::ROW_BYTES_MAX;
use serde::{Deserialize, Serialize};
use serde_json::{Deserializer, Map, Value};

use crate::archive::Archive;
use crate::chunker::Chunker;
use crate::problems::DAMAGED;

/// The files of a data folder with alerting, and with entries of the audit log that wait for a quorum.
const ALERTS: &str = "alerts.json";
const AUDIT: &str = "audit.jsonl";

/// The weight of a node unless another is set.
const USUAL_WEIGHT: u32 = 100;

/// State that is in no shard.
#[derive(Default, Deserialize, Serialize)]
#[serde(default)]
pub(crate) struct Extras {
    /// Rules, silences and sealed receivers: a line for each node, which a node merges when it starts.
    alerts: String,
    audit: String,
    /// A digest of the cluster secret, if that is known.
    secret: Option<String>,
    /// What a restore cannot bring back, for the operator.
    pub(crate) left_out: Vec<String>,
    /// The files that could not be read, in sentences.
    #[serde(skip)]
    pub(crate) damage: Vec<String>,
}

impl Extras {
    /// Those of a cluster, as some of its data folders have them.
    pub(crate) fn of(
        roster: &ClusterMetadata,
        folders: &[PathBuf],
        secret: Option<&Secret>,
    ) -> Self {
        let mut it =
            Self { secret: secret.map(digest), left_out: placement(roster), ..Self::default() };
        it.alerts = it.gather(folders, ALERTS, |bytes| {
            let mut lines = Vec::new();
            for state in Deserializer::from_slice(bytes).into_iter::<Map<_, _>>() {
                let mut state = state?;
                // Pending and firing alerts are about the old nodes.
                state.insert("alerts".to_owned(), Map::new().into());
                lines.push(Value::Object(state).to_string());
            }
            // No node writes an empty file.
            if lines.is_empty() {
                Err(io::ErrorKind::UnexpectedEof.into())
            } else {
                Ok(lines.join("\n"))
            }
        });
        it
    }

    /// Adds the entries of the audit log that stopped nodes have not committed.
    pub(crate) fn with_audit_log(mut self, folders: &[PathBuf]) -> Self {
        self.audit = self.gather(folders, AUDIT, |it| Ok(String::from_utf8_lossy(it).into()));
        self
    }

    /// Joins the lines of the files of a name. An unreadable one is noted: it must not cost the whole backup.
    fn gather(
        &mut self,
        folders: &[PathBuf],
        name: &str,
        read: fn(&[u8]) -> io::Result<String>,
    ) -> String {
        let mut all = String::new();
        for path in folders.iter().map(|it| it.join(name)) {
            match fs::read(&path).and_then(|it| read(&it)) {
                Ok(text) => all.extend(text.lines().flat_map(|it| [it, "\n"])),
                Err(error) if error.kind() == io::ErrorKind::NotFound => {}
                Err(error) => {
                    tracing::error!(?path, %error, "a file is unreadable; the backup lacks it");
                    self.damage.push(format!("{} cannot be read: {error}.", path.display()));
                    self.left_out.push(format!("{}, which was unreadable", path.display()));
                }
            }
        }
        all
    }

    /// Writes them, and returns the names of their chunks.
    pub(crate) async fn store(&self, archive: &Archive) -> Result<Vec<String>, Problem> {
        let (mut chunker, mut names) = (Chunker::default(), Vec::new());
        for piece in serde_json::to_vec(self).expect("they are texts").chunks(ROW_BYTES_MAX) {
            chunker.add(Write { key: "extras".into(), value: Some(Bytes::copy_from_slice(piece)) });
        }
        chunker.end_chunk();
        for chunk in chunker.chunks {
            names.push(archive.put_chunk(&chunk).await?.0);
        }
        Ok(names)
    }

    /// Reads what [`Extras::store`] has written. Older backups have no such chunks.
    pub(crate) async fn load(archive: &Archive, chunks: &[String]) -> Result<Self, Problem> {
        if chunks.is_empty() {
            let all = "alert rules, silences, receivers, weights, drains, pins and the region: older backups have none";
            return Ok(Self { left_out: vec![all.to_owned()], ..Self::default() });
        }
        let mut json = Vec::new();
        for name in chunks {
            let writes = archive.chunk(name).await?.into_iter().flat_map(|it| it.writes);
            json.extend(writes.filter_map(|it| it.value).flatten());
        }
        serde_json::from_slice(&json)
            .map_err(|error| DAMAGED.because(format!("The alert rules are unreadable: {error}.")))
    }

    /// Whether the old cluster had this secret. None if the backup does not say.
    pub(crate) fn has_secret(&self, secret: &Secret) -> Option<bool> {
        self.secret.as_ref().map(|it| *it == digest(secret))
    }

    /// Puts the files into the data folder of a node whose parts have not opened yet.
    pub(crate) fn unpack(&self, folder: &Path) -> io::Result<()> {
        for (name, text) in [(ALERTS, &self.alerts), (AUDIT, &self.audit)] {
            if !text.is_empty() {
                boot::file::replace(&folder.join(name), text.as_bytes())?;
            }
        }
        Ok(())
    }
}

fn digest(secret: &Secret) -> String {
    hex(&secret.derive("restore"))
}

/// What operators have set for the nodes of a cluster.
fn placement(roster: &ClusterMetadata) -> Vec<String> {
    let name = |node: &NodeId| roster.nodes.get(node).map_or("a removed node", |it| &it.name);
    let weights = roster.nodes.values().filter(|it| it.weight != USUAL_WEIGHT);
    let weights = weights.map(|it| format!("the weight {} of {}", it.weight, it.name));
    let drains = roster.drains.keys().map(|it| format!("the drain of {}", name(it)));
    let pins =
        roster.pins.iter().map(|(shard, it)| format!("the pin of shard {shard} to {}", name(it)));
    let region = roster.region.iter().map(|it| format!("the preferred region {it}"));
    let blobs = roster.blob_stores.map(|_| "the move of the blobs to another store".to_owned());
    weights.chain(drains).chain(pins).chain(region).chain(blobs).collect()
}
