//! Names of blobs, and their partitions.

use entity::data;
use object_store::path::Path;

/// Blobs are placed, listed and compared in so many groups, by the hash of their names. It never changes: a partition is
/// a folder on the disk. The list of one fits into a message up to 50 million blobs on a node.
pub(crate) const PARTITIONS: u16 = 1_024;

/// Longest name, in bytes: it is the name of a file.
const NAME_BYTES_MAX: usize = 200;

/// The path of a blob, with full stops between its parts.
#[data(json)]
#[derive(Ord, PartialOrd)]
pub(crate) struct Name(pub(crate) String);

impl Name {
    /// The name for a path of letters, digits and hyphens.
    pub(crate) fn of(path: &Path) -> Option<Self> {
        let name = Self(path.as_ref().replace('/', "."));
        (name.is_valid() && !path.as_ref().contains('.')).then_some(name)
    }

    /// Whether it can name nothing but a file in its partition.
    pub(crate) fn is_valid(&self) -> bool {
        let is_plain = |it: u8| it.is_ascii_alphanumeric() || it == b'-';
        let is_part = |it: &str| !it.is_empty() && it.bytes().all(is_plain);
        self.0.len() <= NAME_BYTES_MAX && self.0.split('.').all(is_part)
    }

    pub(crate) fn path(&self) -> Path {
        self.0.split('.').collect()
    }

    pub(crate) fn hash(&self) -> u32 {
        crc32c::crc32c(self.0.as_bytes())
    }

    pub(crate) fn partition(&self) -> u16 {
        u16::try_from(self.hash() % u32::from(PARTITIONS)).expect("a remainder")
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_plain_paths_have_names() {
        let path = Path::from("blobs/a-1/B");
        assert_eq!(Name::of(&path).map(|it| it.path()), Some(path));
        for path in ["", "a.b", "a b", &"a".repeat(201)] {
            assert_eq!(Name::of(&Path::from(path)), None, "{path}");
        }
        assert!(!Name("..".to_owned()).is_valid() && !Name("a/b".to_owned()).is_valid());
        assert_eq!(Name("123456789".to_owned()).partition(), 643);
    }
}
