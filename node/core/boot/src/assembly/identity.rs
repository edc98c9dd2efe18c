//! Identity of a data folder: the file `stamp.json` names cluster and node, and is checked before
//! anything is opened.

use std::fs::{self, File};
use std::io::{self, Write};
use std::path::{Path, PathBuf};

use cluster::meta::NodeStartHistory;
use entity::Time;
use entity::digest::{hex, sha256};
use serde::{Deserialize, Serialize};

/// The data folder format that this release writes and reads. Formats 1 and 2 had rows under other keys; no release has
/// written them.
pub const FORMAT: u32 = 3;

pub(super) const FILE: &str = "stamp.json";

const UNFINISHED: &str = "stamp.json.new";

/// A new file system has this folder, and still counts as empty.
const LOST_AND_FOUND: &str = "lost+found";

/// Identity of a data folder: its cluster, node and disk.
#[derive(Clone, Debug, Deserialize, Eq, PartialEq, Serialize)]
#[serde(deny_unknown_fields)]
pub struct DataDirIdentity {
    /// The format of the folder. A later release may write another one.
    pub format: u32,
    pub cluster: String,
    pub node: String,
    /// The disk id: 32 random hexadecimal digits, generated when the folder was new. A node on another disk is another
    /// node.
    pub disk: String,
    /// The number of the node, once it has one.
    pub number: Option<u32>,
    /// Founding parameters. `None` on a node that has joined an existing cluster.
    pub founding: Option<FoundingParameters>,
    /// Starts of the node on this folder.
    #[serde(default, skip_serializing_if = "is_unused")]
    pub starts: NodeStartHistory,
    /// Whether the node was started for a restore, and has no number yet.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub awaits_restore: bool,
    /// The id of the cluster in `FoundationDB`, if that is its ledger.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub foundationdb: Option<String>,
    /// Whether the cluster was founded with safe defaults.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub is_founded_safe: bool,
    /// Checksum of the other fields.
    checksum: String,
}

/// Parameters for founding a cluster, equal on all founders.
#[derive(Clone, Debug, Deserialize, Eq, PartialEq, Serialize)]
pub struct FoundingParameters {
    pub shards: u32,
    pub copies: u8,
    /// The founders, in the order of their numbers.
    pub founders: Vec<FoundingNode>,
    /// The backup that the cluster begins with.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub restore: Option<RestoreMarker>,
}

#[derive(Clone, Debug, Deserialize, Eq, PartialEq, Serialize)]
pub struct RestoreMarker {
    /// Backup target that the first founder reads.
    pub target: String,
    /// The requested upper bound of `at`; `None` for the latest point that the backups cover.
    pub until: Option<Time>,
    /// The point in time that is restored.
    pub at: Time,
    /// The incarnation of the new cluster.
    pub incarnation: u64,
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub is_paused: bool,
    /// Whether accounts and keys that were deleted after that point are restored.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub undoes_deletions: bool,
}

#[derive(Clone, Debug, Deserialize, Eq, PartialEq, Serialize)]
pub struct FoundingNode {
    pub name: String,
    /// Its disk, as in [`DataDirIdentity::disk`].
    pub disk: String,
    /// Its zone; empty if there are none.
    pub zone: String,
    /// Its share of the shards, relative to the other nodes.
    pub weight: u32,
    /// Its advertised address, as `host:port`.
    pub address: String,
    /// The newest release whose layouts its program can read.
    pub release: u16,
}

/// Why a data folder is not opened. Nothing in it has been changed.
#[derive(Debug, thiserror::Error)]
pub enum DataDirError {
    /// The folder cannot be read or written.
    #[error("{0}: {1}")]
    Io(PathBuf, io::Error),
    #[error(
        "data_folder_damaged: {FILE} in {0} cannot be read. Put the file back, or start with \
         an empty folder if the other nodes still have the data. If not, see docs/disasters.md."
    )]
    Damaged(PathBuf),
    /// A later release has written the folder.
    #[error(
        "data_folder_newer: {folder} has form {format}, and this release knows {FORMAT}. Start the \
         release that wrote it, or a later one."
    )]
    Newer { folder: PathBuf, format: u32 },
    /// The folder was written before the first release.
    #[error(
        "data_folder_older: {folder} has form {format}, and this release knows {FORMAT}. Start the \
         build that wrote it, or name an empty folder."
    )]
    Older { folder: PathBuf, format: u32 },
    /// The folder belongs to another node or cluster.
    #[error(
        "data_folder_foreign: {folder} belongs to {what} {found}, not to {expected}. If {cause} has \
         changed, keep the old one: --{setting} {found}, or {setting} = \"{found}\" in the \
         configuration file. Otherwise name the folder of {what} {expected}. After a recovery see \
         docs/disasters.md.",
        cause = if *what == "node" { "the host name" } else { "its name" },
        setting = if *what == "node" { "name" } else { "cluster" }
    )]
    Foreign {
        folder: PathBuf,
        /// `cluster` or `node`.
        what: &'static str,
        found: String,
        expected: String,
    },
    /// The folder has data, but no stamp.
    #[error(
        "data_folder_unknown: {0} is not empty, and nothing in it says whose it is. Name an \
         empty folder."
    )]
    Unstamped(PathBuf),
}

impl DataDirIdentity {
    /// Checks that a folder belongs to `node` of `cluster`. A new or empty folder is stamped for that node, with the id
    /// `disk`.
    pub fn check(
        folder: &Path,
        cluster: &str,
        node: &str,
        disk: u128,
    ) -> Result<Self, DataDirError> {
        let Some(stamp) = Self::load(folder)? else {
            return Self::begin(folder, cluster, node, disk);
        };
        for (what, found, expected) in
            [("cluster", &stamp.cluster, cluster), ("node", &stamp.node, node)]
        {
            if found != expected {
                let (found, expected) = (found.clone(), expected.to_owned());
                let folder = folder.to_owned();
                return Err(DataDirError::Foreign { folder, what, found, expected });
            }
        }
        Ok(stamp)
    }

    /// The stamp of a folder, if it has one.
    pub fn load(folder: &Path) -> Result<Option<Self>, DataDirError> {
        match fs::read_to_string(folder.join(FILE)) {
            Ok(text) => Self::read(folder, &text).map(Some),
            Err(error) if error.kind() == io::ErrorKind::NotFound => Ok(None),
            Err(error) if error.kind() == io::ErrorKind::InvalidData => {
                Err(DataDirError::Damaged(folder.to_owned()))
            }
            Err(error) => Err(DataDirError::Io(folder.to_owned(), error)),
        }
    }

    fn read(folder: &Path, text: &str) -> Result<Self, DataDirError> {
        /// The part of a stamp that every release can read.
        #[derive(Deserialize)]
        struct Any {
            format: u32,
        }
        let damaged = || DataDirError::Damaged(folder.to_owned());
        let Ok(Any { format }) = serde_json::from_str(text) else { return Err(damaged()) };
        if format > FORMAT {
            return Err(DataDirError::Newer { folder: folder.to_owned(), format });
        }
        if format < FORMAT {
            return Err(DataDirError::Older { folder: folder.to_owned(), format });
        }
        let Ok(stamp) = serde_json::from_str::<Self>(text) else { return Err(damaged()) };
        if stamp.checksum == stamp.sum() { Ok(stamp) } else { Err(damaged()) }
    }

    fn begin(folder: &Path, cluster: &str, node: &str, disk: u128) -> Result<Self, DataDirError> {
        let io = |error| DataDirError::Io(folder.to_owned(), error);
        fs::create_dir_all(folder).map_err(io)?;
        let names = fs::read_dir(folder).map_err(io)?.map(|it| it.map(|it| it.file_name()));
        let names: Vec<_> = names.collect::<io::Result<_>>().map_err(io)?;
        if names.iter().any(|name| name != UNFINISHED && name != LOST_AND_FOUND) {
            return Err(DataDirError::Unstamped(folder.to_owned()));
        }
        let (cluster, node) = (cluster.to_owned(), node.to_owned());
        let (disk, checksum) = (format!("{disk:032x}"), String::new());
        let (number, founding) = (None, None);
        let starts = NodeStartHistory::default();
        let (format, awaits_restore) = (FORMAT, false);
        let mut stamp = Self {
            format,
            cluster,
            node,
            disk,
            number,
            founding,
            starts,
            awaits_restore,
            foundationdb: None,
            is_founded_safe: false,
            checksum,
        };
        stamp.put(folder)?;
        Ok(stamp)
    }

    /// Stores the number that the node was given.
    pub fn settle(
        &mut self,
        folder: &Path,
        number: u32,
        founding: Option<FoundingParameters>,
    ) -> Result<(), DataDirError> {
        (self.number, self.founding, self.awaits_restore) = (Some(number), founding, false);
        self.put(folder)
    }

    /// Stores whether the node waits for a restore.
    pub fn await_restore(&mut self, folder: &Path, awaits: bool) -> Result<(), DataDirError> {
        self.awaits_restore = awaits;
        self.put(folder)
    }

    /// Records a start of the node; `mark` is random.
    ///
    /// # Errors
    ///
    /// [`DataDirError::Io`]; the start does not count then.
    pub fn start(&mut self, folder: &Path, mark: u64) -> Result<(), DataDirError> {
        self.starts.add(mark);
        self.put(folder).inspect_err(|_| self.starts.take_back())
    }

    /// Records that the cluster has acknowledged the last start.
    pub fn acknowledge_start(&mut self, folder: &Path) -> Result<(), DataDirError> {
        self.starts.hear();
        self.put(folder)
    }

    /// Removes the record of the last start.
    pub fn undo_start(&mut self, folder: &Path) -> Result<(), DataDirError> {
        self.starts.take_back();
        self.put(folder)
    }

    fn put(&mut self, folder: &Path) -> Result<(), DataDirError> {
        self.checksum = self.sum();
        let text = serde_json::to_string_pretty(self).expect("texts and numbers");
        write(folder, UNFINISHED, &text).map_err(|error| DataDirError::Io(folder.to_owned(), error))
    }

    fn sum(&self) -> String {
        let said = Self { checksum: String::new(), ..self.clone() };
        let said = serde_json::to_vec(&said).expect("texts and numbers");
        hex(&sha256(&said)[..8])
    }
}

fn is_unused(starts: &NodeStartHistory) -> bool {
    starts.count == 0
}

/// Writes the stamp atomically, also across a power failure.
fn write(folder: &Path, unfinished: &str, text: &str) -> io::Result<()> {
    let path = folder.join(unfinished);
    let mut file = File::create(&path)?;
    writeln!(file, "{text}")?;
    file.sync_all()?;
    fs::rename(path, folder.join(FILE))?;
    File::open(folder)?.sync_all()
}

#[cfg(test)]
mod tests {
    use super::*;

    fn stamped(name: &str) -> PathBuf {
        let folder = testkit::folder(&format!("stamp-{name}"));
        fs::create_dir_all(folder.join(LOST_AND_FOUND)).unwrap();
        DataDirIdentity::check(&folder, "home", "n1", 7).unwrap();
        folder
    }

    fn code(folder: &Path, whose: (&str, &str)) -> String {
        let error = DataDirIdentity::check(folder, whose.0, whose.1, 8).unwrap_err().to_string();
        error.split(':').next().unwrap().to_owned()
    }

    #[test]
    fn a_folder_keeps_its_disk() {
        let folder = stamped("keeps");
        let again = DataDirIdentity::check(&folder, "home", "n1", 8).unwrap();
        assert_eq!(again.disk, format!("{:032x}", 7));
    }

    #[test]
    fn a_folder_keeps_its_number() {
        let folder = stamped("number");
        let mut stamp = DataDirIdentity::check(&folder, "home", "n1", 8).unwrap();
        assert_eq!(stamp.number, None);
        let founder = FoundingNode {
            name: "n1".to_owned(),
            disk: stamp.disk.clone(),
            zone: String::new(),
            weight: 100,
            address: "localhost:7400".to_owned(),
            release: 1,
        };
        let founding =
            FoundingParameters { shards: 8, copies: 3, founders: vec![founder], restore: None };
        stamp.settle(&folder, 3, Some(founding)).unwrap();
        assert_eq!(DataDirIdentity::check(&folder, "home", "n1", 8).unwrap(), stamp);
    }

    #[test]
    fn folders_of_others_are_refused() {
        let folder = stamped("others");
        assert_eq!(code(&folder, ("away", "n1")), "data_folder_foreign");
        assert_eq!(code(&folder, ("home", "n2")), "data_folder_foreign");
        fs::remove_file(folder.join(FILE)).unwrap();
        fs::write(folder.join("holiday.jpg"), "sun").unwrap();
        assert_eq!(code(&folder, ("home", "n1")), "data_folder_unknown");
    }

    #[test]
    fn a_changed_name_is_reported_with_the_setting_that_keeps_it() {
        let folder = stamped("renamed");
        let cases =
            [(("home", "n2"), "--name n1, or name = \"n1\""), (("away", "n1"), "--cluster home,")];
        for (whose, expected) in cases {
            let error =
                DataDirIdentity::check(&folder, whose.0, whose.1, 8).unwrap_err().to_string();
            assert!(error.contains(expected) && !error.contains("empty"), "{error}");
        }
    }

    #[test]
    fn later_releases_are_recognised_by_any_release() {
        let folder = stamped("later");
        fs::write(folder.join(FILE), r#"{"format":99,"what":"nobody knows"}"#).unwrap();
        assert_eq!(code(&folder, ("home", "n1")), "data_folder_newer");
    }

    #[test]
    fn what_was_written_before_the_first_release_is_refused() {
        let folder = stamped("older");
        let mut stamp = DataDirIdentity::check(&folder, "home", "n1", 8).unwrap();
        stamp.format = 1;
        stamp.put(&folder).unwrap();
        assert_eq!(code(&folder, ("home", "n1")), "data_folder_older");
    }

    #[test]
    fn arbitrary_input_is_a_stamp_or_refused() {
        let folder = stamped("whatever");
        let seeds = [fs::read(folder.join(FILE)).unwrap()];
        fuzz::target("stamp").seeds(seeds).run(|bytes| {
            let text = String::from_utf8_lossy(bytes);
            if let Ok(stamp) = DataDirIdentity::read(&folder, &text) {
                let text = serde_json::to_string(&stamp).unwrap();
                assert_eq!(DataDirIdentity::read(&folder, &text).unwrap(), stamp);
            }
        });
    }

    /// The checksum of a stamp is that of its JSON as this release writes it.
    #[test]
    fn a_restore_of_release_3_is_written_as_it_was() {
        let old =
            serde_json::json!({ "target": "/a", "until": null, "at": Time(7), "incarnation": 2 });
        assert_eq!(serde_json::json!(RestoreMarker::deserialize(&old).unwrap()), old);
    }

    #[test]
    fn every_broken_byte_is_found() {
        let folder = stamped("broken");
        let sound = fs::read(folder.join(FILE)).unwrap();
        for at in 0..sound.len() {
            let mut broken = sound.clone();
            broken[at] ^= 1;
            fs::write(folder.join(FILE), &broken).unwrap();
            let checked = DataDirIdentity::check(&folder, "home", "n1", 8);
            // A change in whitespace is harmless.
            let is_same = checked.as_ref().is_ok_and(|it| it.disk == format!("{:032x}", 7));
            assert!(checked.is_err() || is_same && sound[at].is_ascii_whitespace(), "byte {at}");
        }
    }
}
