//! Payloads of `DUMP` and `FUNCTION DUMP`: records, the version of the format, and a checksum.

use crc_fast::CrcAlgorithm::Crc64Redis;
use crc_fast::checksum;

use crate::encode::{RdbOutput, tag_of};
use crate::error::{RdbError, ensure};
use crate::input::RdbInput;
use crate::tag;
use crate::value::RdbValue;

pub fn of(value: &RdbValue) -> Vec<u8> {
    let tag = tag_of(value);
    let mut output = RdbOutput(vec![tag]);
    output.value(value);
    seal(output.0, tag::version_of(tag))
}

/// Decodes a value that takes at most `memory_bytes_max`.
pub fn value(payload: &[u8], memory_bytes_max: usize) -> Result<RdbValue, RdbError> {
    let (mut body, version) = open(payload)?;
    let mut input = RdbInput::new(&mut body, version, memory_bytes_max);
    let value = input.byte().and_then(|tag| input.value(tag))?;
    input.end()?;
    ensure(!value.is_empty(), "empty collection").map(|()| value)
}

/// Encodes the sources of function libraries.
pub fn of_libraries(sources: &[Vec<u8>]) -> Vec<u8> {
    let mut output = RdbOutput::default();
    for source in sources {
        output.bytes(&[tag::LIBRARY]).string(source);
    }
    seal(output.0, tag::version_of(tag::LIBRARY))
}

/// Decodes the sources of function libraries that take at most `memory_bytes_max`.
pub fn libraries(payload: &[u8], memory_bytes_max: usize) -> Result<Vec<Vec<u8>>, RdbError> {
    let (mut body, version) = open(payload)?;
    let (mut input, mut sources) =
        (RdbInput::new(&mut body, version, memory_bytes_max), Vec::new());
    // A slice fails only at its end.
    while let Ok(tag) = input.byte() {
        ensure(tag == tag::LIBRARY, "function library")?;
        sources.push(input.string()?);
    }
    Ok(sources)
}

pub(crate) fn seal(mut body: Vec<u8>, version: u16) -> Vec<u8> {
    body.extend(version.to_le_bytes());
    body.extend(checksum(Crc64Redis, &body).to_le_bytes());
    body
}

fn open(payload: &[u8]) -> Result<(&[u8], u16), RdbError> {
    let summed = payload.split_last_chunk();
    let summed = summed.filter(|(bytes, sum)| checksum(Crc64Redis, bytes).to_le_bytes() == **sum);
    let (body, version) =
        summed.and_then(|it| it.0.split_last_chunk()).ok_or(RdbError::Checksum)?;
    let version = u16::from_le_bytes(*version);
    let is_known =
        [tag::REDIS_VERSIONS, tag::VALKEY_VERSIONS].iter().any(|it| it.contains(&version));
    is_known.then_some((body, version)).ok_or(RdbError::Version(version))
}
