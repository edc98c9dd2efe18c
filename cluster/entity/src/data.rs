//! Stored and sent data: versioned values with a validated layout.

use std::cell::Cell;
use std::collections::{BTreeMap, BTreeSet, VecDeque};
use std::fmt::{self, Debug};

use bytes::Bytes;
use rkyv::api::high::{HighDeserializer, HighSerializer, HighValidator};
use rkyv::bytecheck::CheckBytes;
use rkyv::rancor::{Failure, Strategy};
use rkyv::ser::Serializer;
use rkyv::ser::allocator::ArenaHandle;
use rkyv::ser::sharing::Share;
use rkyv::util::with_arena;
use rkyv::{Archive, Deserialize, Portable, Serialize, SerializeUnsized};

use crate::release::downgraded;
pub use crate::release::{APPLICATION_RELEASE_MAX, Release};
use crate::since::{self, AdditionWriter, Shape, WITH_ADDITIONS};

/// A value with a stored form: two bytes of layout version, then the rkyv layout of that version.
///
/// A value has no checksum of its own: it is always inside a record or envelope that has one ([`crate::header`]). A
/// layout never changes once released: a change is a new type with an [`Upgrade`] from the previous one. An
/// application can also add fields and variants with `#[since]`. Write `#[data]` instead of implementing this by hand.
#[diagnostic::on_unimplemented(
    message = "`{Self}` cannot be stored or sent by itself",
    note = "write #[data] above a struct or enum of your own, and u64 for usize",
    note = "wrap a float, a pair, u8, u16 or u128 in a struct: #[data] pub struct Price(pub f64);"
)]
pub trait Data: Clone + Debug + Eq + Send + Sized + Sync + 'static {
    /// The layout this type has. Counts from 1 within a chain of predecessors.
    const VERSION: u16;
    /// The first cluster release whose nodes can all read this layout.
    const RELEASE: Release = Release(1);
    /// Whether it is a type of an application, so that [`Data::RELEASE`] counts the application's releases.
    const IS_APPLICATION: bool = false;
    /// Its [fingerprint](crate::storable::Storable).
    const LAYOUT_FINGERPRINT: u32 = 0;
    /// Its parts, with the releases that have added them.
    #[doc(hidden)]
    const LAYOUT_SHAPE: Shape = Shape::leaf(0);
    /// Encodes it from JSON, if it is a `#[data]` type that is read from JSON.
    const FROM_JSON: Option<crate::inspection::Encode> = None;
    /// The layout before this one, [`Never`] for the first.
    type Previous: Data;

    /// Appends the layout, without its version and without what `#[since]` has added.
    fn write(&self, to: &mut Vec<u8>);

    /// Writes what `#[since]` has added.
    #[doc(hidden)]
    fn write_additions(&self, _: &mut AdditionWriter) {}

    /// Reads what [`Data::write`] wrote.
    ///
    /// # Errors
    ///
    /// [`DataError::Invalid`] when the bytes are not a valid layout.
    fn read(bytes: &[u8]) -> Result<Self, DataError>;

    /// Converts from the previous version.
    fn up(before: Self::Previous) -> Self;

    /// Converts to the previous version; `None` for the first.
    fn down(&self) -> Option<Self::Previous>;

    /// Appends the value in the newest layout that every node of `release` can read.
    ///
    /// The value of an application never loses anything. If that layout cannot hold it, the handler is unwound and its
    /// command refused. If `release` names no release of the application, the oldest layout that holds it is written.
    fn encode(&self, release: Release, to: &mut Vec<u8>) {
        if const { Self::IS_APPLICATION } {
            if let Some(before) = downgraded(self, release) {
                return before.encode(release, to);
            }
        } else if release < Self::RELEASE
            && let Some(before) = self.down()
        {
            return before.encode(release, to);
        }
        if const { Self::LAYOUT_SHAPE.may_have_additions() } {
            return since::encode(self, release, false, to);
        }
        to.extend_from_slice(&Self::VERSION.to_le_bytes());
        self.write(to);
    }

    /// Encodes into an allocation of the exact size, because heads and replies stay in memory for long.
    fn encoded(&self, release: Release) -> Bytes {
        let mut scratch = take_scratch();
        self.encode(release, &mut scratch);
        copy_scratch(scratch)
    }

    /// Reads a value in this layout or any before it.
    ///
    /// # Errors
    ///
    /// [`DataError::Invalid`] when bytes are damaged, [`DataError::TooNew`] when the layout comes
    /// from a later release than this one.
    fn decode(bytes: &[u8]) -> Result<Self, DataError> {
        let Some((version, layout)) = bytes.split_first_chunk() else {
            return Err(DataError::Invalid);
        };
        Self::decode_version(u16::from_le_bytes(*version), layout)
    }

    /// Reads layout `version`.
    fn decode_version(version: u16, layout: &[u8]) -> Result<Self, DataError> {
        if const { Self::LAYOUT_SHAPE.may_have_additions() }
            && version & !WITH_ADDITIONS == Self::VERSION
        {
            return since::decode(version, layout);
        }
        match version {
            0 => Err(DataError::Invalid),
            it if it == Self::VERSION => Self::read(layout),
            it if it & !WITH_ADDITIONS < Self::VERSION => {
                Self::Previous::decode_version(it, layout).map(Self::up)
            }
            it => Err(DataError::TooNew { version: it, known: Self::VERSION }),
        }
    }
}

/// The conversion from the previous version, and back to it while a rolling upgrade is not finalized.
#[diagnostic::on_unimplemented(
    message = "`{Self}` has no conversion from its previous version",
    note = "write `impl Upgrade<{Previous}> for {Self}` with `fn up(old: {Previous}) -> Self` and `fn down(&self) -> {Previous}`"
)]
#[doc(alias("migration"))]
pub trait Upgrade<Previous>: Sized {
    /// Converts from the previous version. It has to be deterministic.
    fn up(before: Previous) -> Self;
    /// Converts to the previous version, and drops what that cannot hold.
    fn down(&self) -> Previous;
}

/// A decoding error.
#[derive(Clone, Copy, Debug, Eq, PartialEq)]
pub enum DataError {
    /// The bytes are truncated or corrupt.
    Invalid,
    /// A later release wrote them.
    TooNew {
        /// The layout found.
        version: u16,
        /// The newest layout known here.
        known: u16,
    },
}

impl fmt::Display for DataError {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::Invalid => write!(f, "the bytes are not a valid layout"),
            Self::TooNew { version, known } => {
                write!(f, "layout {version} is newer than {known}, the newest known here")
            }
        }
    }
}

impl std::error::Error for DataError {}

/// A value that cannot exist: the refusal of a command that never refuses.
#[derive(Clone, Copy, Debug, Eq, PartialEq)]
pub enum Never {}

impl Data for Never {
    const VERSION: u16 = 0;
    const RELEASE: Release = Release(0);
    type Previous = Self;

    fn write(&self, _: &mut Vec<u8>) {
        match *self {}
    }

    fn read(_: &[u8]) -> Result<Self, DataError> {
        Err(DataError::Invalid)
    }

    fn up(before: Self) -> Self {
        before
    }

    fn down(&self) -> Option<Self> {
        match *self {}
    }
}

impl serde::Serialize for Never {
    fn serialize<S: serde::Serializer>(&self, _: S) -> Result<S::Ok, S::Error> {
        match *self {}
    }
}

impl<'de> serde::Deserialize<'de> for Never {
    fn deserialize<D: serde::Deserializer<'de>>(_: D) -> Result<Self, D::Error> {
        Err(serde::de::Error::custom("there is no such value"))
    }
}

impl schemars::JsonSchema for Never {
    fn schema_name() -> std::borrow::Cow<'static, str> {
        "Never".into()
    }

    fn json_schema(_: &mut schemars::SchemaGenerator) -> schemars::Schema {
        false.into()
    }
}

/// Implements `Data` for types that get their JSON form elsewhere. Their layouts stay at version 1.
macro_rules! standard {
    ($($type:ty $(where [$($parameter:tt)+])?),+) => { $(
        impl$(<$($parameter)+>)? $crate::data::Data for $type
        where
            Self: Clone + std::fmt::Debug + Eq + Send + Sync + 'static,
            Self: $crate::data::RkyvReadable + $crate::data::RkyvWritable + $crate::storable::Storable,
        {
            const VERSION: u16 = 1;
            const RELEASE: $crate::data::Release = $crate::data::Release(1);
            const LAYOUT_FINGERPRINT: u32 = <Self as $crate::storable::Storable>::FINGERPRINT;
            const LAYOUT_SHAPE: $crate::since::Shape = <Self as $crate::storable::Storable>::SHAPE;
            type Previous = $crate::data::Never;

            fn write_additions(&self, to: &mut $crate::since::AdditionWriter) {
                to.part(self);
            }

            fn write(&self, to: &mut Vec<u8>) {
                $crate::data::write(self, to);
            }

            fn read(bytes: &[u8]) -> Result<Self, $crate::data::DataError> {
                $crate::data::read(bytes)
            }

            fn up(before: $crate::data::Never) -> Self {
                match before {}
            }

            fn down(&self) -> Option<$crate::data::Never> {
                None
            }
        }
    )+ };
}
pub(crate) use standard;

// `u8`, `u16`, `u128` and pairs stay keys only: services call `encode` and `decode` on them with both traits in scope.
standard! { (), bool, char, i8, i16, i32, i64, i128, u32, u64, String, std::time::Duration }
standard! { Option<T> where [T], (A, B, C) where [A, B, C], [T; N] where [T, const N: usize] }
standard! { BTreeMap<K, V> where [K, V], BTreeSet<T> where [T], Vec<T> where [T], VecDeque<T> where [T] }

/// The bounds for serializing a type with rkyv.
pub trait RkyvWritable:
    for<'a, 'b> Serialize<HighSerializer<RkyvOutput<'a>, ArenaHandle<'b>, Failure>>
{
}

impl<T> RkyvWritable for T where
    T: for<'a, 'b> Serialize<HighSerializer<RkyvOutput<'a>, ArenaHandle<'b>, Failure>>
{
}

/// The bounds for deserializing a type with rkyv: its archived form can be checked.
pub trait RkyvReadable:
    Sized
    + Archive<
        Archived: for<'a> CheckBytes<HighValidator<'a, Failure>>
                      + Deserialize<Self, HighDeserializer<Failure>>,
    >
{
}

impl<T> RkyvReadable for T where
    T: Archive<
        Archived: for<'a> CheckBytes<HighValidator<'a, Failure>>
                      + Deserialize<T, HighDeserializer<Failure>>,
    >
{
}

/// The output buffer of rkyv.
pub type RkyvOutput<'a> = &'a mut Vec<u8>;

/// Appends the rkyv layout of `value`.
pub fn write<T: RkyvWritable>(value: &T, to: &mut Vec<u8>) {
    with_serializer(to, &|serializer| value.serialize_unsized(serializer));
}

type SerializeFn<'a> = dyn Fn(&mut HighSerializer<RkyvOutput<'_>, ArenaHandle<'_>, Failure>) -> Result<usize, Failure>
    + 'a;

/// Does what `rkyv::api::high::to_bytes_in` does, without being instantiated for each of a thousand types.
fn with_serializer(to: &mut Vec<u8>, serialize: &SerializeFn<'_>) {
    let written = with_arena(|arena| {
        serialize(Strategy::wrap(&mut Serializer::new(to, arena.acquire(), Share::new())))
    });
    written.expect("memory is the only resource");
}

/// Largest scratch that a thread keeps, in bytes: an envelope may take megabytes.
const SCRATCH_BYTES_MAX: usize = 64 * 1024;

thread_local! {
    /// Reusable buffer for values whose length is not known yet.
    static SCRATCH: Cell<Vec<u8>> = const { Cell::new(Vec::new()) };
}

fn take_scratch() -> Vec<u8> {
    let mut scratch = SCRATCH.take();
    scratch.clear();
    scratch
}

/// Copies what was written, and keeps the scratch for the next value.
fn copy_scratch(scratch: Vec<u8>) -> Bytes {
    let bytes = Bytes::copy_from_slice(&scratch);
    if scratch.capacity() <= SCRATCH_BYTES_MAX {
        SCRATCH.set(scratch);
    }
    bytes
}

/// Validates and reads an rkyv layout.
///
/// # Errors
///
/// [`DataError::Invalid`] when validation fails.
pub fn read<T: RkyvReadable>(bytes: &[u8]) -> Result<T, DataError> {
    rkyv::from_bytes::<T, Failure>(bytes).or(Err(DataError::Invalid))
}

/// Validates a stored form in exactly the newest layout, and returns a zero-copy view of it.
///
/// # Errors
///
/// [`DataError::Invalid`] when it is damaged or in an earlier layout, [`DataError::TooNew`].
pub fn view<T>(bytes: &[u8]) -> Result<&T::Archived, DataError>
where
    T: Data + Archive<Archived: Portable + for<'a> CheckBytes<HighValidator<'a, Failure>>>,
{
    let (version, layout) = bytes.split_first_chunk().ok_or(DataError::Invalid)?;
    match u16::from_le_bytes(*version) {
        it if it == T::VERSION => {
            rkyv::access::<T::Archived, Failure>(layout).or(Err(DataError::Invalid))
        }
        it if it < T::VERSION => Err(DataError::Invalid),
        it => Err(DataError::TooNew { version: it, known: T::VERSION }),
    }
}
