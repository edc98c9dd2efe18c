//! Paths in a drive. Names keep their case and Unicode form, and are compared without either.

use std::fmt;
use std::str::FromStr;

use base::text::text;
use entity::{Time, data};
use unicode_normalization::UnicodeNormalization;

/// Longest name, in characters. Source: NTFS and APFS.
pub const NAME_CHARS_MAX: usize = 255;

/// Longest path, in bytes. Source: `PATH_MAX` of Linux.
pub const PATH_BYTES_MAX: usize = 4_096;

/// Most names of a path. Bounds the rows that are read to resolve one.
pub const DEPTH_MAX: usize = 64;

/// Longest folded name, in bytes: it is part of the key of a row.
const FOLDED_BYTES_MAX: usize = 1_024;

/// Longest part of a name that its conflicted copy keeps, in bytes. Linux takes names of 255 bytes.
const STEM_BYTES_MAX: usize = 190;

/// Longest extension that a conflicted copy keeps at its end, in bytes.
const EXTENSION_BYTES_MAX: usize = 16;

/// A path such as `/Photos/cat.jpg`: at most 4,096 bytes and 64 names of 255 characters. `/` is the root.
#[data(json)]
#[derive(Default, Ord, PartialOrd)]
#[serde(try_from = "String", into = "String")]
#[schemars(inline, extend("examples" = ["/Photos/cat.jpg"]))]
pub struct DrivePath(String);

/// Why a text is no path.
#[derive(Clone, Copy, Debug, Eq, PartialEq)]
pub enum NoDrivePath {
    /// It does not begin with a slash.
    Relative,
    /// It is too long or too deep.
    Size,
    /// One of its names is not allowed.
    Name,
}

impl DrivePath {
    /// The text, with a slash at its beginning.
    pub fn as_str(&self) -> &str {
        if self.is_root() { "/" } else { &self.0 }
    }

    /// Whether it has no name.
    pub fn is_root(&self) -> bool {
        self.0.is_empty()
    }

    /// Its names, from the root on.
    pub fn names(&self) -> impl DoubleEndedIterator<Item = &str> {
        self.0.split('/').filter(|it| !it.is_empty())
    }

    /// Its folder and its last name; none for the root.
    pub fn split(&self) -> Option<(Self, &str)> {
        self.0.rsplit_once('/').map(|(folder, name)| (Self(folder.to_owned()), name))
    }

    /// The path of a name in this folder.
    pub fn join(&self, name: &str) -> Result<Self, NoDrivePath> {
        check_name(name)?;
        self.child(name).checked()
    }

    /// A path that begins at this folder.
    pub fn concat(&self, rest: &Self) -> Result<Self, NoDrivePath> {
        Self([self.0.as_str(), rest.0.as_str()].concat()).checked()
    }

    /// The rest of this path behind `folder`; none unless it is that folder or lies below it.
    pub fn within(&self, folder: &Self) -> Option<Self> {
        let mut names = self.names();
        let fits = folder.names().all(|it| names.next().is_some_and(|own| fold(own) == fold(it)));
        fits.then(|| Self(names.flat_map(|it| ["/", it]).collect()))
    }

    /// Whether it is the same path in the same letter case. Unicode forms make no difference.
    pub fn is_spelled_as(&self, other: &Self) -> bool {
        self == other || self.as_str().nfc().eq(other.as_str().nfc())
    }

    /// The path of the `number`th conflicted copy of a day, counted from 1.
    pub fn conflicted(&self, at: Time, number: u32) -> Result<Self, NoDrivePath> {
        let (folder, name) = self.split().ok_or(NoDrivePath::Name)?;
        let dot = name.rfind('.').filter(|it| *it > 0 && name.len() - it <= EXTENSION_BYTES_MAX);
        let (stem, extension) = name.split_at(dot.unwrap_or(name.len()));
        let stem = &stem[..stem.floor_char_boundary(STEM_BYTES_MAX)];
        let number = if number > 1 { format!(" {number}") } else { String::new() };
        folder.join(&format!("{stem} (conflicted copy {:.10}{number}){extension}", at.to_string()))
    }

    /// Whether its last name is that of a conflicted copy.
    pub fn is_conflicted(&self) -> bool {
        self.names().next_back().is_some_and(|it| it.contains(" (conflicted copy "))
    }

    /// Whether it is named as programs name their backups and temporary files.
    pub fn is_temporary(&self) -> bool {
        let name = self.names().next_back().unwrap_or_default().to_ascii_lowercase();
        ["~", ".~", ".goutputstream-"].iter().any(|it| name.starts_with(it))
            || ["~", ".bak", ".tmp", "___jb_old___"].iter().any(|it| name.ends_with(it))
            // macOS keeps the name, in a temporary folder.
            || self.names().any(|it| it == ".TemporaryItems" || it.contains(".sb-"))
    }

    /// As [`DrivePath::join`], for a name that is stored at this place.
    pub(super) fn child(&self, name: &str) -> Self {
        Self([self.0.as_str(), "/", name].concat())
    }

    fn checked(self) -> Result<Self, NoDrivePath> {
        let fits = self.0.len() <= PATH_BYTES_MAX && self.names().count() <= DEPTH_MAX;
        fits.then_some(self).ok_or(NoDrivePath::Size)
    }
}

/// The form in which names are compared: small letters, composed (NFC).
pub fn fold(name: &str) -> String {
    if name.is_ascii() {
        return name.to_ascii_lowercase();
    }
    // Letter by letter, and both sigmas alike: in Greek the small letter depends on its place in the word.
    name.nfd()
        .flat_map(char::to_lowercase)
        .map(|it| if it == 'ς' { 'σ' } else { it })
        .nfc()
        .collect()
}

fn check_name(name: &str) -> Result<(), NoDrivePath> {
    let is_wrong = matches!(name, "" | "." | "..")
        // XML cannot carry the last two.
        || name.contains(|it: char| it.is_control() || matches!(it, '/' | '\u{fffe}' | '\u{ffff}'))
        || name.chars().count() > NAME_CHARS_MAX
        || (!name.is_ascii() && fold(name).len() > FOLDED_BYTES_MAX);
    if is_wrong { Err(NoDrivePath::Name) } else { Ok(()) }
}

impl FromStr for DrivePath {
    type Err = NoDrivePath;

    fn from_str(text: &str) -> Result<Self, NoDrivePath> {
        if !text.starts_with('/') {
            return Err(NoDrivePath::Relative);
        }
        let text = text.strip_suffix('/').unwrap_or(text);
        text.split('/').skip(1).try_for_each(check_name)?;
        Self(text.to_owned()).checked()
    }
}

impl fmt::Display for DrivePath {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(self.as_str())
    }
}

impl fmt::Display for NoDrivePath {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::Relative => write!(f, "expected a path that begins with a slash"),
            Self::Size => {
                write!(f, "expected a path of at most {PATH_BYTES_MAX} bytes and {DEPTH_MAX} names")
            }
            Self::Name => write!(
                f,
                "expected names of 1 to {NAME_CHARS_MAX} characters without control characters, and neither `.` nor `..`"
            ),
        }
    }
}

impl std::error::Error for NoDrivePath {}

text!(DrivePath);
