//! Decodes a value from any of its encodings.

use crate::error::{RdbError, ensure};
use crate::input::RdbInput;
use crate::packed::number;
use crate::tag;
use crate::value::{RdbHashField, RdbValue};

/// Latest expiry of a field. Source: Redis, which keeps it in 48 bits.
const FIELD_EXPIRY_MAX: u64 = (1 << 48) - 1;

impl RdbInput<'_> {
    /// Reads a value. After [`RdbError::Unsupported`] the input is at its end too.
    pub(crate) fn value(&mut self, tag: u8) -> Result<RdbValue, RdbError> {
        let is_valkey = tag::VALKEY_VERSIONS.contains(&self.version);
        match tag {
            tag::HASH_VALKEY if is_valkey => hash(self.counted(Self::valkey_field)?),
            tag::HASH_VALKEY.. if is_valkey => Err(RdbError::Tag(tag)),
            tag::STRING => self.string().map(RdbValue::String),
            tag::LIST => self.counted(Self::string).map(RdbValue::List),
            tag::LIST_ZIPLIST => self.ziplist().map(RdbValue::List),
            tag::LIST_ZIPLISTS => self.counted(Self::ziplist).map(list),
            tag::LIST_LISTPACKS => self.counted(Self::list_node).map(list),
            tag::SET => set(self.counted(Self::string)?),
            tag::SET_INTEGERS => set(self.integer_set()?),
            tag::SET_LISTPACK => set(self.listpack()?),
            tag::SORTED_SET => {
                sorted_set(self.counted(|it| Ok((it.string()?, f64::from_le_bytes(it.array()?))))?)
            }
            tag::SORTED_SET_TEXT => sorted_set(self.counted(|it| Ok((it.string()?, it.score()?)))?),
            tag::SORTED_SET_ZIPLIST => sorted_set(tuples(self.ziplist()?, scored)?),
            tag::SORTED_SET_LISTPACK => sorted_set(tuples(self.listpack()?, scored)?),
            tag::HASH => hash(self.counted(Self::field)?),
            tag::HASH_ZIPLIST => hash(tuples(self.ziplist()?, |it| Ok(field(it)))?),
            tag::HASH_LISTPACK => hash(tuples(self.listpack()?, |it| Ok(field(it)))?),
            tag::HASH_EXPIRING => hash(self.expiring_fields()?),
            tag::HASH_EXPIRING_LISTPACK => hash(self.packed_expiring_fields()?),
            tag::STREAM
            | tag::STREAM_COUNTED
            | tag::STREAM_ACTIVE
            | tag::STREAM_PRODUCERS
            | tag::STREAM_RELEASED => self.stream(tag).map(RdbValue::Stream),
            tag::MODULE => Err(RdbError::Unsupported(self.skip_module()?)),
            tag::ARRAY => self.skip_array().and(Err(RdbError::Unsupported("array".to_owned()))),
            _ => Err(RdbError::Tag(tag)),
        }
    }

    fn list_node(&mut self) -> Result<Vec<Vec<u8>>, RdbError> {
        match self.length()? {
            1 => Ok(vec![self.string()?]),
            2 => self.listpack(),
            _ => Err(RdbError::Malformed("list node")),
        }
    }

    fn score(&mut self) -> Result<f64, RdbError> {
        match self.byte()? {
            253 => Ok(f64::NAN),
            254 => Ok(f64::INFINITY),
            255 => Ok(f64::NEG_INFINITY),
            length => number(&self.bytes(length.into())?),
        }
    }

    fn field(&mut self) -> Result<RdbHashField, RdbError> {
        Ok(field([self.string()?, self.string()?]))
    }

    fn valkey_field(&mut self) -> Result<RdbHashField, RdbError> {
        let (field, time) = (self.field()?, u64::try_from(i64::from_le_bytes(self.array()?)));
        // Valkey also takes times beyond the year 10,000.
        Ok(RdbHashField { expires_at: time.ok().map(|it| it.min(FIELD_EXPIRY_MAX)), ..field })
    }

    fn expiring_fields(&mut self) -> Result<Vec<RdbHashField>, RdbError> {
        let earliest = self.time()?;
        self.counted(|it| {
            let expires_at = it.length()?.checked_sub(1).map(|it| it.saturating_add(earliest));
            Ok(RdbHashField { expires_at, ..it.field()? })
        })
    }

    fn packed_expiring_fields(&mut self) -> Result<Vec<RdbHashField>, RdbError> {
        let _earliest = self.time()?;
        tuples(self.listpack()?, |[name, value, time]| {
            Ok(RdbHashField { name, value, expires_at: Some(number(&time)?).filter(|it| *it > 0) })
        })
    }

    /// Passes over the data of a module, and returns the name of its type.
    pub(crate) fn skip_module(&mut self) -> Result<String, RdbError> {
        let id = self.length()?;
        loop {
            match self.length()? {
                0 => break,
                1 | 2 => self.skip_lengths(1)?,
                3 => drop(self.bytes(4)?),
                4 => drop(self.bytes(8)?),
                5 => drop(self.string()?),
                _ => return Err(RdbError::Malformed("data of a module")),
            }
        }
        let letters: Vec<_> = ('A'..='Z').chain('a'..='z').chain("0123456789-_".chars()).collect();
        Ok((0..9).map(|at| letters[(id >> (58 - 6 * at) & 63) as usize]).collect())
    }

    fn skip_array(&mut self) -> Result<(), RdbError> {
        let (count, has_cursor) = (self.length()?, self.length()? != 0);
        self.skip_lengths(has_cursor.into())?;
        (0..count).try_for_each(|_| match (self.length()?, self.length()?) {
            (_, 0 | 3) => self.string().map(drop),
            (_, 1 | 2) => self.bytes(8).map(drop),
            _ => Err(RdbError::Malformed("array")),
        })
    }
}

/// Converts each `N` elements in a row.
fn tuples<const N: usize, T>(
    mut elements: Vec<Vec<u8>>,
    convert: impl Fn([Vec<u8>; N]) -> Result<T, RdbError>,
) -> Result<Vec<T>, RdbError> {
    let (tuples, rest) = elements.as_chunks_mut::<N>();
    ensure(rest.is_empty(), "count of elements")?;
    tuples.iter_mut().map(|it| convert(it.each_mut().map(std::mem::take))).collect()
}

fn field([name, value]: [Vec<u8>; 2]) -> RdbHashField {
    RdbHashField { name, value, expires_at: None }
}

fn scored([name, score]: [Vec<u8>; 2]) -> Result<(Vec<u8>, f64), RdbError> {
    Ok((name, number(&score)?))
}

fn list(nodes: Vec<Vec<Vec<u8>>>) -> RdbValue {
    RdbValue::List(nodes.into_iter().flatten().collect())
}

fn set(members: Vec<Vec<u8>>) -> Result<RdbValue, RdbError> {
    ensure_unique(members.iter().collect())?;
    Ok(RdbValue::Set(members))
}

fn sorted_set(members: Vec<(Vec<u8>, f64)>) -> Result<RdbValue, RdbError> {
    ensure(!members.iter().any(|it| it.1.is_nan()), "score")?;
    ensure_unique(members.iter().map(|it| &it.0).collect())?;
    Ok(RdbValue::SortedSet(members))
}

fn hash(fields: Vec<RdbHashField>) -> Result<RdbValue, RdbError> {
    ensure(fields.iter().all(|it| it.expires_at <= Some(FIELD_EXPIRY_MAX)), "expiry of a field")?;
    ensure_unique(fields.iter().map(|it| &it.name).collect())?;
    Ok(RdbValue::Hash(fields))
}

fn ensure_unique(mut names: Vec<&Vec<u8>>) -> Result<(), RdbError> {
    names.sort_unstable();
    ensure(names.is_sorted_by(|a, b| a != b), "repeat of a member")
}
