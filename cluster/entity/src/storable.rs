//! The types that fields can have, and the fingerprints by which a changed layout is detected.

use core::net::{IpAddr, Ipv4Addr, Ipv6Addr, SocketAddr};
use std::collections::{BTreeMap, BTreeSet, VecDeque};
use std::num::{NonZeroU8, NonZeroU16, NonZeroU32, NonZeroU64};
use std::ops::{Range, RangeInclusive};
use std::time::Duration;

use crate::{Data, Id, Time};

/// A type that a field of an application's `#[data]` type can have.
#[diagnostic::on_unimplemented(
    message = "`{Self}` cannot be stored",
    note = "write #[data] above a struct or enum of your own",
    note = "write BTreeMap for HashMap and BTreeSet for HashSet, because a handler has to be deterministic",
    note = "write u64 for usize, String for &str, and Time for SystemTime and Instant"
)]
pub trait Storable {
    /// A hash of its stored layout, which does not depend on the names of types.
    const FINGERPRINT: u32;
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
    ($($name:ident $(<$($part:ident),+>)?)+) => { $(
        impl$(<$($part: Storable),+>)? Storable for $name$(<$($part),+>)? {
            const FINGERPRINT: u32 = hash(stringify!($name), &[$($($part::FINGERPRINT),+)?]);
        }
    )+ };
}
named!(bool char f32 f64 i8 i16 i32 i64 i128 u8 u16 u32 u64 u128 String Duration Id Time);
named!(IpAddr Ipv4Addr Ipv6Addr SocketAddr NonZeroU8 NonZeroU16 NonZeroU32 NonZeroU64);
named!(Box<T> Option<T> Result<T, E> Range<T> RangeInclusive<T>);
named!(BTreeMap<K, V> BTreeSet<T> Vec<T> VecDeque<T>);

macro_rules! tuples {
    ($(($($part:ident)*))+) => { $(
        impl<$($part: Storable),*> Storable for ($($part,)*) {
            const FINGERPRINT: u32 = hash("tuple", &[$($part::FINGERPRINT),*]);
        }
    )+ };
}
tuples! { () (A) (A B) (A B C) (A B C D) (A B C D E) (A B C D E F) }

impl<T: Storable, const N: usize> Storable for [T; N] {
    #[expect(clippy::cast_possible_truncation, reason = "no layout has 4 GiB")]
    const FINGERPRINT: u32 = hash("array", &[T::FINGERPRINT, N as u32]);
}
