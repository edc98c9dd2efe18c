//! The types that fields can have, and the fingerprints by which a changed layout is detected.

use core::net::{IpAddr, Ipv4Addr, Ipv6Addr, SocketAddr};
use std::collections::{BTreeMap, BTreeSet, VecDeque};
use std::num::{NonZeroU8, NonZeroU16, NonZeroU32, NonZeroU64};
use std::ops::{Range, RangeInclusive};
use std::time::Duration;

use crate::since::{AdditionWriter, Shape};
use crate::{Data, Id, Time};

/// A type that a field of an application's `#[data]` type can have.
#[diagnostic::on_unimplemented(
    message = "`{Self}` cannot be stored",
    note = "write #[data] above a struct or enum of your own",
    note = "write BTreeMap for HashMap and BTreeSet for HashSet, because a handler has to be deterministic",
    note = "write u64 for usize, String for &str, and Time for SystemTime and Instant"
)]
pub trait Storable {
    /// A hash of its stored layout, which does not depend on the names of types, nor on what `#[since]` has added.
    const FINGERPRINT: u32;
    /// Its parts, with the releases that have added them.
    #[doc(hidden)]
    const SHAPE: Shape = Shape::leaf(Self::FINGERPRINT);

    /// Passes its parts to the writer, in the order in which rkyv deserializes them.
    #[doc(hidden)]
    fn visit(&self, _: &mut AdditionWriter) {}
}

/// Hashes a name and other hashes with FNV-1a. Clusters store the result, so the function never changes.
pub const fn hash(name: &str, parts: &[u32]) -> u32 {
    const fn feed(mut hash: u32, mut bytes: &[u8]) -> u32 {
        while let [byte, rest @ ..] = bytes {
            hash = (hash ^ *byte as u32).wrapping_mul(0x0100_0193);
            bytes = rest;
        }
        hash
    }
    let (mut hash, mut at) = (feed(0x811c_9dc5, name.as_bytes()), 0);
    while at < parts.len() {
        hash = feed(hash, &parts[at].to_le_bytes());
        at += 1;
    }
    hash
}

/// The fingerprint of one of roost's own types, whose fields golden files guard.
#[expect(clippy::cast_possible_truncation, reason = "no layout has 4 GiB")]
pub const fn opaque<D: Data + rkyv::Archive>() -> u32 {
    hash("roost", &[D::VERSION as u32, size_of::<D::Archived>() as u32])
}

macro_rules! named {
    ($($name:ident)+) => { $(
        impl Storable for $name {
            const FINGERPRINT: u32 = hash(stringify!($name), &[]);
        }
    )+ };
}
named!(bool char f32 f64 i8 i16 i32 i64 i128 u8 u16 u32 u64 u128 String Duration Id Time);
named!(IpAddr Ipv4Addr Ipv6Addr SocketAddr NonZeroU8 NonZeroU16 NonZeroU32 NonZeroU64);

macro_rules! containers {
    ($($name:ident<$($part:ident $(: $role:ident)?),+> |$it:ident, $to:ident| $visit:expr;)+) => { $(
        impl<$($part: Storable),+> Storable for $name<$($part),+> {
            const FINGERPRINT: u32 = hash(stringify!($name), &[$($part::FINGERPRINT),+]);
            const SHAPE: Shape = Shape::new(stringify!($name), 0, &[$($part::SHAPE$(.$role())?),+]);

            fn visit(&self, $to: &mut AdditionWriter) {
                let $it = self;
                $visit;
            }
        }
    )+ };
}
containers! {
    Box<T> |it, to| to.part::<T>(it);
    Option<T> |it, to| to.parts(it);
    Result<T, E> |it, to| match it { Ok(it) => to.part(it), Err(it) => to.part(it) };
    Range<T> |it, to| to.parts([&it.start, &it.end]);
    RangeInclusive<T> |it, to| to.parts([it.start(), it.end()]);
    BTreeMap<K: key, V> |it, to| for (key, value) in it { to.part(key); to.part(value); };
    BTreeSet<T: key> |it, to| to.parts(it);
    Vec<T> |it, to| to.parts(it);
    VecDeque<T> |it, to| to.parts(it);
}

impl Storable for () {
    const FINGERPRINT: u32 = hash("tuple", &[]);
}

macro_rules! tuples {
    ($(($($part:ident $at:tt)*))+) => { $(
        impl<$($part: Storable),*> Storable for ($($part,)*) {
            const FINGERPRINT: u32 = hash("tuple", &[$($part::FINGERPRINT),*]);
            const SHAPE: Shape = Shape::new("tuple", 0, &[$($part::SHAPE),*]);

            fn visit(&self, to: &mut AdditionWriter) {
                $(to.part(&self.$at);)*
            }
        }
    )+ };
}
tuples! { (A 0) (A 0 B 1) (A 0 B 1 C 2) (A 0 B 1 C 2 D 3) (A 0 B 1 C 2 D 3 E 4) (A 0 B 1 C 2 D 3 E 4 F 5) }

impl<T: Storable, const N: usize> Storable for [T; N] {
    #[expect(clippy::cast_possible_truncation, reason = "no layout has 4 GiB")]
    const FINGERPRINT: u32 = hash("array", &[T::FINGERPRINT, N as u32]);
    const SHAPE: Shape = Shape::new("array", 0, &[T::SHAPE, Shape::leaf(Self::FINGERPRINT)]);

    fn visit(&self, to: &mut AdditionWriter) {
        to.parts(self);
    }
}
