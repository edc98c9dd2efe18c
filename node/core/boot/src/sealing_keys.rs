//! The sealing keys of a node: those of its secrets, and those of the secrets that it has had.
//!
//! The data folder keeps each former key, sealed under the current one. So an operator may drop a replaced secret at
//! once, although rows and queued jobs are still sealed under its key.

use std::collections::BTreeSet;
use std::path::Path;
use std::{fs, io};

use entity::sealing::{Sealer, is_sealed};

use crate::secret::ClusterSecret;

/// The file in the data folder. It has one sealed key in each line.
pub const FILE: &str = "sealing-keys";

const PURPOSE: &[u8] = b"sealing key";

/// Length of a sealed key.
const LINE_BYTES: usize = 93;

/// Sealed keys salvaged from the file of a stopped node.
pub struct RecoveredSealingKeys {
    /// The intact lines.
    pub lines: Vec<Vec<u8>>,
    /// Whether the file is empty or unreadable, or has other lines.
    pub is_damaged: bool,
}

/// Reads the file without a secret. An older folder has none.
pub fn salvage(folder: &Path) -> RecoveredSealingKeys {
    let bytes = match fs::read(folder.join(FILE)) {
        Err(error) => {
            return RecoveredSealingKeys {
                lines: Vec::new(),
                is_damaged: error.kind() != io::ErrorKind::NotFound,
            };
        }
        Ok(bytes) => bytes,
    };
    let lines = bytes.trim_ascii_end().split(|it| *it == b'\n').map(<[u8]>::to_vec);
    let (lines, others): (Vec<_>, Vec<_>) =
        lines.partition(|it| it.len() == LINE_BYTES && is_sealed(it));
    RecoveredSealingKeys { lines, is_damaged: !others.is_empty() }
}

/// The sealer that seals under the key of the first secret. Adds the keys of all secrets to those in the data folder.
pub fn sealer<'a>(
    folder: &Path,
    secrets: impl Iterator<Item = &'a ClusterSecret>,
) -> io::Result<Sealer> {
    let mut keys: Vec<_> = secrets.map(|it| it.derive("sealing")).collect();
    let (configured, path) = (Sealer::new(&keys), folder.join(FILE));
    let before = match fs::read(&path) {
        Err(error) if error.kind() == io::ErrorKind::NotFound => Vec::new(),
        read => read?,
    };
    let stored = before.split(|it| *it == b'\n').filter(|it| !it.is_empty());

    let mut lines = BTreeSet::new();
    for mut line in stored.map(<[u8]>::to_vec).chain(keys.clone().into_iter().map(Vec::from)) {
        // A line that cannot be decrypted is kept: the node may have been started with a wrong secret.
        configured.open_field(PURPOSE, &mut line);
        let former = <[u8; 32]>::try_from(&line[..]).ok().filter(|it| !keys.contains(it));
        keys.extend(former);
        configured.seal_field(PURPOSE, &mut line);
        lines.insert(line);
    }
    let after = Vec::from_iter(lines).join(&b'\n');
    if after != before {
        crate::file::replace(&path, &after)?;
    }
    Ok(Sealer::new(&keys))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn former_keys_outlive_their_secrets_and_a_wrong_one() {
        let folder = testkit::folder("sealing-keys");
        // The secrets of each start, and those whose values open then.
        let starts = [
            ("a", "a"),
            ("ab", "ab"),
            ("a", "ab"),
            ("ba", "ab"),
            ("b", "ab"),
            ("x", ""),
            ("cb", "abc"),
            ("c", "abc"),
        ];
        for (names, expected) in starts {
            let secrets: Vec<_> = names.bytes().map(|it| ClusterSecret::of(&[it])).collect();
            let node = sealer(&folder, secrets.iter()).unwrap();
            let opens = |name: &u8| {
                let own = Sealer::new(&[ClusterSecret::of(&[*name]).derive("sealing")]);
                node.open(b"", &own.seal(b"", b"value").unwrap()).is_some()
            };
            let opened: String = "abc".bytes().filter(opens).map(char::from).collect();
            assert_eq!(opened, expected, "{names}");
        }
        let whole = fs::read(folder.join(FILE)).unwrap();
        for (length, expected) in
            [(whole.len(), (4, false)), (whole.len() - 1, (3, true)), (0, (0, true))]
        {
            fs::write(folder.join(FILE), &whole[..length]).unwrap();
            let RecoveredSealingKeys { lines, is_damaged } = salvage(&folder);
            assert_eq!((lines.len(), is_damaged), expected);
        }
    }
}
