//! RDB files, read and written one key at a time.

use std::io::{self, BufWriter, Read, Seek, Write};

use crc_fast::CrcAlgorithm::Crc64Redis;
use crc_fast::Digest;

use crate::encode::{RdbOutput, tag_of};
use crate::error::RdbError;
use crate::input::RdbInput;
use crate::packed::number;
use crate::tag;
use crate::value::RdbValue;

/// A record of an RDB file.
#[derive(Clone, Debug, PartialEq)]
pub enum RdbItem {
    /// A key with its value.
    Key(RdbKey, RdbValue),
    /// A key whose value cannot be had, and why.
    Unsupported(RdbKey, String),
    /// The source of a function library.
    Library(Vec<u8>),
    /// The name under which a module has saved data outside of keys, such as the definitions of indexes.
    ModuleData(String),
}

/// A key without its value.
#[derive(Clone, Debug, PartialEq)]
pub struct RdbKey {
    /// The number of its database.
    pub database: u64,
    pub name: Vec<u8>,
    /// In milliseconds since 1970.
    pub expires_at: Option<u64>,
}

/// Reads a file. Only its end proves that the items before it were intact.
pub struct RdbReader<R> {
    from: ChecksumReader<R>,
    version: u16,
    database: u64,
    memory_bytes_max: usize,
}

/// Computes the checksum of what is read through it.
struct ChecksumReader<R>(R, Digest);

pub struct RdbWriter<W: Write> {
    to: BufWriter<W>,
    version: u16,
    database: Option<u64>,
}

impl<R: Read> RdbReader<R> {
    /// Reads the header. Each item may take up to `memory_bytes_max`.
    pub fn new(from: R, memory_bytes_max: usize) -> Result<Self, RdbError> {
        let (mut from, mut header) = (ChecksumReader(from, Digest::new(Crc64Redis)), [0; 9]);
        from.read_exact(&mut header)?;
        let (digits, known) = match header.strip_prefix(b"REDIS") {
            Some(digits) => (digits, tag::REDIS_VERSIONS),
            None => (header.strip_prefix(b"VALKEY").ok_or(RdbError::Header)?, tag::VALKEY_VERSIONS),
        };
        let version = number(digits)?;
        let reader = Self { from, version, database: 0, memory_bytes_max };
        known.contains(&version).then_some(reader).ok_or(RdbError::Version(version))
    }

    /// Reads the next item, or verifies the end of the file.
    pub fn item(&mut self) -> Result<Option<RdbItem>, RdbError> {
        let mut input = RdbInput::new(&mut self.from, self.version, self.memory_bytes_max);
        let mut expiry = None;
        loop {
            match input.byte()? {
                tag::SLOT_SIZES => input.skip_lengths(3)?,
                tag::LIBRARY => return Ok(Some(RdbItem::Library(input.string()?))),
                tag::MODULE_DATA => return Ok(Some(RdbItem::ModuleData(input.skip_module()?))),
                tag::IDLE_TIME => input.skip_lengths(1)?,
                tag::FREQUENCY => drop(input.bytes(1)?),
                tag::PROPERTY => drop((input.string()?, input.string()?)),
                tag::DATABASE_SIZES => input.skip_lengths(2)?,
                tag::EXPIRY => expiry = Some(input.time()?),
                tag::EXPIRY_SECONDS => {
                    expiry = Some(1_000 * u64::from(u32::from_le_bytes(input.array()?)));
                }
                tag::DATABASE => self.database = input.length()?,
                tag::END => return self.verify().map(|()| None),
                opcode @ 0x80.. => return Err(RdbError::Tag(opcode)),
                tag => {
                    let (name, expires_at) = (input.string()?, expiry.take());
                    let key = RdbKey { database: self.database, name, expires_at };
                    match input.value(tag) {
                        // Old releases of Redis have left such keys, and it skips them too.
                        Ok(value) if value.is_empty() => {}
                        Err(error @ RdbError::Unsupported(_)) => {
                            return Ok(Some(RdbItem::Unsupported(key, error.to_string())));
                        }
                        value => return Ok(Some(RdbItem::Key(key, value?))),
                    }
                }
            }
        }
    }

    fn verify(&mut self) -> Result<(), RdbError> {
        let computed = self.from.1.finalize();
        let mut input = RdbInput::new(&mut self.from, self.version, 0);
        // With `rdbchecksum no` Redis writes 0.
        let is_right = [computed, 0].contains(&u64::from_le_bytes(input.array()?));
        if is_right { input.end() } else { Err(RdbError::Checksum) }
    }
}

impl<R: Read> Read for ChecksumReader<R> {
    fn read(&mut self, bytes: &mut [u8]) -> io::Result<usize> {
        self.0.read(bytes).inspect(|count| self.1.update(&bytes[..*count]))
    }
}

impl<W: Read + Write + Seek> RdbWriter<W> {
    /// Begins in an empty file, which has no valid header until it is finished.
    pub fn new(mut to: W) -> io::Result<Self> {
        to.write_all(&[0; 9])?;
        Ok(Self { to: BufWriter::new(to), version: tag::version_of(tag::END), database: None })
    }

    /// Writes a key. Redis refuses a file that has one twice.
    pub fn key(&mut self, key: &RdbKey, value: &RdbValue) -> io::Result<()> {
        let (mut output, tag) = (RdbOutput::default(), tag_of(value));
        if self.database.replace(key.database) != Some(key.database) {
            output.bytes(&[tag::DATABASE]).length(key.database);
        }
        if let Some(at) = key.expires_at {
            output.bytes(&[tag::EXPIRY]).time(at);
        }
        self.version = self.version.max(tag::version_of(tag));
        self.to.write_all(&output.bytes(&[tag]).string(&key.name).value(value).0)
    }

    /// Writes the source of a function library.
    pub fn library(&mut self, source: &[u8]) -> io::Result<()> {
        self.version = self.version.max(tag::version_of(tag::LIBRARY));
        self.to.write_all(&RdbOutput(vec![tag::LIBRARY]).string(source).0)
    }

    /// Writes the header and the checksum, and returns the version of the format that the content needs.
    pub fn finish(self) -> io::Result<u16> {
        let (mut file, mut sum) = (self.to.into_inner()?, Digest::new(Crc64Redis));
        file.write_all(&[tag::END])?;
        file.rewind()?;
        write!(file, "REDIS{:04}", self.version)?;
        file.rewind()?;
        io::copy(&mut file, &mut sum)?;
        file.write_all(&sum.finalize().to_le_bytes()).map(|()| self.version)
    }
}
