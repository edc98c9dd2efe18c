//! The ZIP format, for an archive that is written front to back without compression. Source: APPNOTE.TXT of PKWARE.
//!
//! ZIP64 is used only for numbers that need it, because some programs do not read it.

use bytes::BufMut;
use drive::drive::api::BlockHash;
use entity::Time;
use time::OffsetDateTime;

/// Versions of the format that a reader needs.
const VERSION: u16 = 20;
const VERSION_ZIP64: u16 = 45;

/// The writer is Unix, so the attributes of members are modes.
const MADE_BY: u16 = (3 << 8) | VERSION_ZIP64;

/// Flags of a member: its checksum follows its content, and its name is UTF-8.
const HAS_DESCRIPTOR: u16 = 1 << 3;
const IS_UTF8: u16 = 1 << 11;

/// The attribute of folders in MS-DOS.
const DOS_FOLDER: u32 = 0x10;

/// The earliest time of MS-DOS, the year 1980, in seconds since 1970.
const DOS_SECONDS_MIN: u32 = 315_532_800;

/// Characters that separate folders, drives or streams on Windows, or that it forbids.
const FORBIDDEN: [char; 8] = ['\\', ':', '*', '?', '"', '<', '>', '|'];

/// A file or folder in an archive.
pub(crate) struct ZipMember {
    /// Its path, made of [`portable`] names. That of a folder ends with a slash.
    pub(crate) name: String,
    pub(crate) size: u64,
    pub(crate) modified_at: Time,
    /// Its permission bits.
    pub(crate) mode: u32,
    /// The CRC-32 of its content; 0 until that is written.
    pub(crate) crc: u32,
}

impl ZipMember {
    /// The local header, which precedes its content.
    pub(crate) fn header(&self) -> Vec<u8> {
        let extra = self.extra(0);
        [b"PK\x03\x04", &self.fields(0, &extra)[..], self.name.as_bytes(), &extra].concat()
    }

    /// The data descriptor, which follows its content if it has any.
    pub(crate) fn descriptor(&self) -> Vec<u8> {
        if self.size == 0 {
            return Vec::new();
        }
        let size = &self.size.to_le_bytes()[..if is_wide(self.size) { 8 } else { 4 }];
        [b"PK\x07\x08", &self.crc.to_le_bytes()[..], size, size].concat()
    }

    /// Its record in the central directory. Its header is at `offset`.
    fn record(&self, offset: u64) -> Vec<u8> {
        let (kind, dos) =
            if self.name.ends_with('/') { (0o040_000, DOS_FOLDER) } else { (0o100_000, 0) };
        let (mut bytes, extra) = (b"PK\x01\x02".to_vec(), self.extra(offset));
        bytes.put_u16_le(MADE_BY);
        bytes.extend(self.fields(offset, &extra));
        // It has no comment, is on the first disk, and is not marked as text.
        bytes.put_bytes(0, 6);
        bytes.put_u32_le(((kind | (self.mode & 0o777)) << 16) | dos);
        bytes.put_u32_le(narrow(offset));
        [&bytes[..], self.name.as_bytes(), &extra].concat()
    }

    /// The fields that header and record have in common.
    fn fields(&self, offset: u64, extra: &[u8]) -> Vec<u8> {
        let mut bytes = Vec::new();
        bytes.put_u16_le(if is_wide(self.size.max(offset)) { VERSION_ZIP64 } else { VERSION });
        bytes.put_u16_le(if self.size == 0 { IS_UTF8 } else { IS_UTF8 | HAS_DESCRIPTOR });
        // The method is "stored".
        bytes.put_u16_le(0);
        for number in [dos_time(self.seconds()), self.crc, narrow(self.size), narrow(self.size)] {
            bytes.put_u32_le(number);
        }
        bytes.put_u16_le(short(self.name.len()));
        bytes.put_u16_le(short(extra.len()));
        bytes
    }

    /// Its extra fields: the numbers of ZIP64, and the time in UTC.
    fn extra(&self, offset: u64) -> Vec<u8> {
        let wide = [self.size, self.size, offset].into_iter().filter(|it| is_wide(*it));
        let (mut bytes, wide) = (Vec::new(), wide.flat_map(u64::to_le_bytes).collect::<Vec<_>>());
        if !wide.is_empty() {
            bytes.put_u16_le(1);
            bytes.put_u16_le(short(wide.len()));
            bytes.extend(wide);
        }
        bytes.put_slice(b"UT\x05\x00\x01");
        bytes.put_u32_le(self.seconds());
        bytes
    }

    fn seconds(&self) -> u32 {
        narrow(self.modified_at.since(Time(0)).as_secs())
    }
}

/// The central directory, which follows all members.
#[derive(Default)]
pub(crate) struct CentralDirectory {
    count: usize,
    members_bytes: u64,
    records_bytes: u64,
}

impl CentralDirectory {
    /// Yields the record of the next member.
    pub(crate) fn add(&mut self, member: &ZipMember) -> Vec<u8> {
        let record = member.record(self.members_bytes);
        self.count += 1;
        self.members_bytes +=
            (member.header().len() + member.descriptor().len()) as u64 + member.size;
        self.records_bytes += record.len() as u64;
        record
    }

    /// What follows the last record. The zeros are numbers of disks, and the length of a comment.
    pub(crate) fn end(&self) -> Vec<u8> {
        let (mut bytes, at) = (Vec::new(), self.members_bytes + self.records_bytes);
        if short(self.count) == u16::MAX || is_wide(at) {
            let count = self.count as u64;
            bytes.put_slice(b"PK\x06\x06");
            // So many bytes of this record follow.
            bytes.put_u64_le(44);
            bytes.put_u16_le(MADE_BY);
            bytes.put_u16_le(VERSION_ZIP64);
            for number in [0, count, count, self.records_bytes, self.members_bytes] {
                bytes.put_u64_le(number);
            }
            bytes.put_slice(b"PK\x06\x07\0\0\0\0");
            bytes.put_u64_le(at);
            bytes.put_u32_le(1);
        }
        bytes.put_slice(b"PK\x05\x06\0\0\0\0");
        bytes.extend(short(self.count).to_le_bytes().repeat(2));
        bytes.put_u32_le(narrow(self.records_bytes));
        bytes.put_u32_le(narrow(self.members_bytes));
        bytes.put_u16_le(0);
        bytes
    }

    /// The length of the whole archive.
    pub(crate) fn archive_bytes(&self) -> u64 {
        self.members_bytes + self.records_bytes + self.end().len() as u64
    }
}

/// Makes of a name in a drive one that every system takes for one plain name. A changed name gets a hash of the original, so
/// that it differs from its neighbours.
pub(crate) fn portable(name: &str) -> String {
    // Windows drops dots and spaces at the end, so `.. ` is the parent folder there.
    let mut plain = name.trim_end_matches(['.', ' ']).replace(FORBIDDEN, "_");
    let first = plain.split('.').next().unwrap_or_default().trim_end().to_ascii_lowercase();
    if matches!(&*first, "aux" | "con" | "conin$" | "conout$" | "nul" | "prn")
        || matches!(first.strip_suffix(char::is_numeric), Some("com" | "lpt"))
        || plain.is_empty()
    {
        plain.insert(0, '_');
    }
    if plain != name {
        let dot = plain.rfind('.').filter(|it| *it > 0).unwrap_or(plain.len());
        plain.insert_str(dot, &format!("~{:.8}", BlockHash::of(name.as_bytes()).to_string()));
    }
    plain
}

fn dos_time(seconds: u32) -> u32 {
    let at = OffsetDateTime::from_unix_timestamp(seconds.max(DOS_SECONDS_MIN).into());
    let at = at.expect("32 bits end in the year 2106");
    let fields = [
        (at.month().into(), 4),
        (at.day(), 5),
        (at.hour(), 5),
        (at.minute(), 6),
        (at.second() / 2, 5),
    ];
    let year = at.year().unsigned_abs() - 1980;
    fields.into_iter().fold(year, |all, (field, bits): (u8, u32)| (all << bits) | u32::from(field))
}

/// Whether a number needs ZIP64. The largest one of 32 bits is the sign for that.
fn is_wide(number: u64) -> bool {
    narrow(number) == u32::MAX
}

fn narrow(number: u64) -> u32 {
    u32::try_from(number).unwrap_or(u32::MAX)
}

fn short(number: usize) -> u16 {
    u16::try_from(number).unwrap_or(u16::MAX)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn names_are_plain_on_windows() {
        for name in ["a.txt", ".profile", "한 글", "console.log", "com10", "..a", "50%"] {
            assert_eq!(portable(name), name);
        }
        let cases = [
            ("..\\..\\a.txt", ".._.._a~.txt"),
            ("C:a", "C_a~"),
            (".. ", "_~"),
            ("a.", "a~"),
            ("NUL .tar.gz", "_NUL .tar~.gz"),
            ("lpt²", "_lpt²~"),
        ];
        for (name, expected) in cases {
            let hash = BlockHash::of(name.as_bytes()).to_string();
            assert_eq!(portable(name).replace(&hash[..8], ""), expected);
        }
        assert_ne!(portable("a:b"), portable("a?b"));
    }
}
