//! Additions: the fields and variants that are marked `#[since(N)]`. Items for generated code; not for direct use.
//!
//! An added field, and every field of an added variant, takes no room in the rkyv layout. So the layouts of its type and
//! of all types around it stay as they were, and the values of such fields are stored behind that layout:
//!
//! | a value | its bytes |
//! |---|---|
//! | without additions | the version, the layout |
//! | with additions | the version with its highest bit set, the newest release among the additions (`u16`), entries |
//!
//! An entry is a length (`u32`) and an rkyv layout. The first is the value itself. Each added field up to that release
//! follows, depth first, which is the order in which rkyv deserializes them.

use std::cell::{Cell, RefCell};
use std::collections::BTreeSet;
use std::marker::PhantomData;
use std::panic::resume_unwind;

use bytes::{Buf, Bytes};
use rkyv::Place;
use rkyv::rancor::{Fallible, Source};
use rkyv::with::{ArchiveWith, DeserializeWith, SerializeWith};

use crate::data::{APPLICATION_RELEASE_MAX, RkyvReadable, RkyvWritable, read, write};
use crate::registry::UndecodableRequest;
use crate::storable::{Storable, hash};
use crate::{Data, DataError, Release};

/// The bit of a stored version that announces additions. A program without them takes it for a later version.
pub(crate) const WITH_ADDITIONS: u16 = 1 << 15;

const LENGTH_BYTES: usize = size_of::<u32>();

/// A type, variant or field with its parts, and the release that has added each.
#[derive(Clone, Copy, Debug)]
pub struct Shape {
    fingerprint: u32,
    /// 0 unless it is an addition.
    since: u16,
    /// The newest release of an addition at any depth. 0 if there is none, and 1 if only a custom field could hide one.
    pub(crate) newest: u16,
    parts: &'static [Self],
}

impl Shape {
    /// A field with an `#[rkyv]` attribute. It may be recursive, so its parts are unknown.
    pub const CUSTOM: Self = Self { newest: 1, ..Self::leaf(0) };

    /// A type without parts.
    pub const fn leaf(fingerprint: u32) -> Self {
        Self { fingerprint, since: 0, newest: 0, parts: &[] }
    }

    /// Something with parts.
    pub const fn new(name: &str, since: u16, parts: &'static [Self]) -> Self {
        let (mut newest, mut rest) = (since, parts);
        while let [part, others @ ..] = rest {
            if part.newest > newest {
                newest = part.newest;
            }
            rest = others;
        }
        Self { fingerprint: hash(name, &[]), since, newest, parts }
    }

    /// The key of a map or set. Two keys that differ only in an addition would be one key to an older program.
    ///
    /// ```compile_fail,E0080
    /// # extern crate entity as roost;
    /// # use roost::prelude::*;
    /// #[data]
    /// #[derive(Ord, PartialOrd)]
    /// enum Role { Reader, #[since(2)] Writer }
    /// #[data]
    /// struct Member { roles: std::collections::BTreeSet<Role> }
    /// # fn main() {}
    /// ```
    pub(crate) const fn key(self) -> Self {
        assert!(
            self.newest <= 1,
            "the key of a BTreeMap or BTreeSet cannot have #[since]; write a new version of the type that has the map"
        );
        self
    }

    pub(crate) const fn may_have_additions(&self) -> bool {
        self.newest > 0
    }

    /// Each release that adds something, with the fingerprint of the shape in that release.
    pub(crate) fn history(&self) -> impl Iterator<Item = (u16, u32)> {
        let (mut releases, mut rest) = (BTreeSet::new(), vec![self]);
        while let Some(shape) = rest.pop() {
            releases.extend((shape.since > 0).then_some(shape.since));
            rest.extend(shape.parts.iter().filter(|it| it.may_have_additions()));
        }
        // An addition within a later one, such as an old type in a new field, changes nothing in its own release.
        let is_change = |it: &u16| self.fingerprint_in(*it) != self.fingerprint_in(it - 1);
        releases.into_iter().filter(is_change).map(|it| (it, self.fingerprint_in(it)))
    }

    /// Clusters store the result, so the rule never changes.
    fn fingerprint_in(&self, release: u16) -> u32 {
        let mut all = vec![self.fingerprint, self.since.into()];
        let parts = self.parts.iter().filter(|it| it.since <= release);
        all.extend(parts.map(|it| it.fingerprint_in(release)));
        hash("since", &all)
    }
}

/// Writes the entries of a value as one release has them.
#[derive(Debug, Default)]
pub struct AdditionWriter {
    release: u16,
    entries: Vec<u8>,
    /// The newest release among the additions that were written.
    written: u16,
    /// The newest release among the additions that were left out, other than fields that have their default.
    lost: u16,
    is_variant_lost: bool,
}

thread_local! {
    /// The added fields that rkyv has passed, less those that a writer has. A difference means that one is hidden.
    static UNWRITTEN: Cell<usize> = const { Cell::new(0) };
    /// The value that is being read. rkyv's deserializer has no room for it, and another one would be compiled for all types.
    static READER: RefCell<AdditionReader> = RefCell::default();
}

impl AdditionWriter {
    /// Writes the additions within a part of the value.
    #[inline]
    pub fn part<T: Storable>(&mut self, value: &T) {
        if const { T::SHAPE.may_have_additions() } {
            value.visit(self);
        }
    }

    pub(crate) fn parts<'a, T: Storable + 'a>(&mut self, values: impl IntoIterator<Item = &'a T>) {
        for value in values {
            self.part(value);
        }
    }

    /// Writes an added field, if the release has it.
    pub fn field<T>(&mut self, since: u16, value: &T, default: fn() -> T)
    where
        T: PartialEq + RkyvWritable + Storable,
    {
        if since <= self.release {
            self.written = self.written.max(since);
            return self.variant_field(value);
        }
        UNWRITTEN.set(UNWRITTEN.get().wrapping_sub(1));
        // Compare the encoded bytes too, because NaN is not equal to itself.
        let bytes = |it: &T| Self::run(APPLICATION_RELEASE_MAX, &|to| to.value(it)).entries;
        let default = default();
        if *value != default && bytes(value) != bytes(&default) {
            self.lost = self.lost.max(since);
        }
    }

    /// Notes that the value has an added variant.
    pub fn variant(&mut self, since: u16) {
        if since <= self.release {
            self.written = self.written.max(since);
        } else {
            (self.lost, self.is_variant_lost) = (self.lost.max(since), true);
        }
    }

    /// Writes a field that an added variant has had from the start.
    pub fn variant_field<T: RkyvWritable + Storable>(&mut self, value: &T) {
        UNWRITTEN.set(UNWRITTEN.get().wrapping_sub(1));
        self.value(value);
    }

    fn value<T: RkyvWritable + Storable>(&mut self, value: &T) {
        self.entry(&|to| write(value, to));
        self.part(value);
    }

    fn entry(&mut self, write: &dyn Fn(&mut Vec<u8>)) {
        let start = self.entries.len() + LENGTH_BYTES;
        self.entries.resize(start, 0);
        write(&mut self.entries);
        let length = u32::try_from(self.entries.len() - start).expect("no layout has 4 GiB");
        self.entries[start - LENGTH_BYTES..start].copy_from_slice(&length.to_le_bytes());
    }

    fn run(release: u16, write: &dyn Fn(&mut Self)) -> Self {
        let (mut writer, before) = (Self { release, ..Self::default() }, UNWRITTEN.get());
        write(&mut writer);
        assert!(UNWRITTEN.get() == before, "{HIDDEN}");
        writer
    }

    fn of<D: Data>(value: &D, release: u16) -> Self {
        let writer = Self::run(release, &|writer| {
            writer.entry(&|to| value.write(to));
            value.write_additions(writer);
        });
        assert!(writer.written.max(writer.lost) <= D::LAYOUT_SHAPE.newest, "{HIDDEN}");
        writer
    }

    /// Writes a value for the oldest release that holds it.
    fn oldest<D: Data>(value: &D) -> Self {
        let mut writer = Self::of(value, 1);
        while writer.lost > 0 {
            writer = Self::of(value, writer.lost);
        }
        writer
    }

    fn finish(self, version: u16, to: &mut Vec<u8>) {
        if self.written == 0 {
            to.extend_from_slice(&version.to_le_bytes());
            return to.extend_from_slice(&self.entries[LENGTH_BYTES..]);
        }
        to.extend_from_slice(&(version | WITH_ADDITIONS).to_le_bytes());
        to.extend_from_slice(&self.written.to_le_bytes());
        to.extend_from_slice(&self.entries);
    }
}

const HIDDEN: &str =
    "a type with #[since] cannot be stored within a field that has an #[rkyv] attribute";

/// Appends a value as [`Data::encode`] does. `may_drop_fields` is for replies. A variant is never dropped.
pub(crate) fn encode<D: Data>(
    value: &D,
    release: Release,
    may_drop_fields: bool,
    to: &mut Vec<u8>,
) {
    let writer = if release.has_application() {
        AdditionWriter::of(value, release.application())
    } else {
        AdditionWriter::oldest(value)
    };
    if writer.is_variant_lost || writer.lost > 0 && !may_drop_fields {
        resume_unwind(Box::new(UndecodableRequest));
    }
    writer.finish(D::VERSION, to);
}

/// The oldest release whose additions hold a value; 0 if it needs none.
pub(crate) fn release_needed<D: Data>(value: &D) -> u16 {
    if const { D::LAYOUT_SHAPE.may_have_additions() } {
        AdditionWriter::oldest(value).written
    } else {
        0
    }
}

/// The layout of a value with all its additions, for comparisons.
pub(crate) fn all_bytes<D: Data>(value: &D) -> Vec<u8> {
    if const { D::LAYOUT_SHAPE.may_have_additions() } {
        return AdditionWriter::of(value, APPLICATION_RELEASE_MAX).entries;
    }
    let mut bytes = Vec::new();
    value.write(&mut bytes);
    bytes
}

/// The entries that are left of a value. The default has none, so that all added fields get their defaults.
#[derive(Default)]
struct AdditionReader {
    release: u16,
    entries: Bytes,
}

impl AdditionReader {
    fn entry(&mut self) -> Result<Bytes, DataError> {
        let length = self.entries.try_get_u32_le().or(Err(DataError::Invalid))? as usize;
        let is_whole = length <= self.entries.len();
        is_whole.then(|| self.entries.split_to(length)).ok_or(DataError::Invalid)
    }
}

/// Puts the previous reader back, also if a default panics.
struct ReaderScope(AdditionReader);

impl Drop for ReaderScope {
    fn drop(&mut self) {
        READER.set(std::mem::take(&mut self.0));
    }
}

/// Reads what follows `version`, which is that of `D`.
pub(crate) fn decode<D: Data>(version: u16, bytes: &[u8]) -> Result<D, DataError> {
    let _scope = ReaderScope(READER.take());
    if version & WITH_ADDITIONS == 0 {
        return D::read(bytes);
    }
    let (release, entries) = bytes.split_first_chunk().ok_or(DataError::Invalid)?;
    let (release, known) = (u16::from_le_bytes(*release), D::LAYOUT_SHAPE.newest);
    if release > known {
        return Err(DataError::TooNew { version: release, known });
    }
    READER.set(AdditionReader { release, entries: Bytes::copy_from_slice(entries) });
    let value = D::read(&READER.with_borrow_mut(AdditionReader::entry)?)?;
    READER.with_borrow(|it| it.entries.is_empty()).then_some(value).ok_or(DataError::Invalid)
}

/// Gives the default of the added field with a number that is unique within `Self`.
pub trait FieldDefault<T, const FIELD: usize> {
    /// The value of the field in data that lacks it.
    fn value() -> T;
}

/// The rkyv wrapper of an added field of `Owner`.
#[derive(Debug)]
pub struct AddedField<Owner, const FIELD: usize, const SINCE: u16>(PhantomData<Owner>);

/// The rkyv wrapper of a field that an added variant has had from the start.
#[derive(Debug)]
pub struct VariantField;

macro_rules! takes_no_room {
    ($([$($parameter:tt)*] $wrapper:ty),+) => { $(
        impl<T, $($parameter)*> ArchiveWith<T> for $wrapper {
            type Archived = ();
            type Resolver = ();

            fn resolve_with(_: &T, (): (), _: Place<()>) {}
        }

        impl<T, S: Fallible + ?Sized, $($parameter)*> SerializeWith<T, S> for $wrapper {
            fn serialize_with(_: &T, _: &mut S) -> Result<(), S::Error> {
                UNWRITTEN.set(UNWRITTEN.get().wrapping_add(1));
                Ok(())
            }
        }
    )+ };
}
takes_no_room!([] VariantField, [O, const FIELD: usize, const SINCE: u16] AddedField<O, FIELD, SINCE>);

impl<T: RkyvReadable, D: Fallible<Error: Source> + ?Sized> DeserializeWith<(), T, D>
    for VariantField
{
    fn deserialize_with((): &(), _: &mut D) -> Result<T, D::Error> {
        let entry = READER.with_borrow_mut(AdditionReader::entry);
        entry.and_then(|it| read(&it)).map_err(Source::new)
    }
}

impl<T, D, O, const FIELD: usize, const SINCE: u16> DeserializeWith<(), T, D>
    for AddedField<O, FIELD, SINCE>
where
    T: RkyvReadable,
    D: Fallible<Error: Source> + ?Sized,
    O: FieldDefault<T, FIELD>,
{
    fn deserialize_with((): &(), from: &mut D) -> Result<T, D::Error> {
        if READER.with_borrow(|it| it.release < SINCE) {
            return Ok(O::value());
        }
        <VariantField as DeserializeWith<(), T, D>>::deserialize_with(&(), from)
    }
}
