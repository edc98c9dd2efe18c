//! Versions of the format, and the bytes that name a type or another record. Source: `rdb.h` of Redis and of Valkey.

use std::ops::RangeInclusive;

/// From the first with a checksum to that of Redis 8.10. Valkey 7 and 8 write 11.
pub(crate) const REDIS_VERSIONS: RangeInclusive<u16> = 5..=15;
/// Those of Valkey 9, whose types from 22 on are its own.
pub(crate) const VALKEY_VERSIONS: RangeInclusive<u16> = 80..=81;

pub(crate) const STRING: u8 = 0;
pub(crate) const LIST: u8 = 1;
pub(crate) const SET: u8 = 2;
pub(crate) const SORTED_SET_TEXT: u8 = 3;
pub(crate) const HASH: u8 = 4;
pub(crate) const SORTED_SET: u8 = 5;
pub(crate) const MODULE: u8 = 7;
pub(crate) const LIST_ZIPLIST: u8 = 10;
pub(crate) const SET_INTEGERS: u8 = 11;
pub(crate) const SORTED_SET_ZIPLIST: u8 = 12;
pub(crate) const HASH_ZIPLIST: u8 = 13;
pub(crate) const LIST_ZIPLISTS: u8 = 14;
pub(crate) const STREAM: u8 = 15;
pub(crate) const HASH_LISTPACK: u8 = 16;
pub(crate) const SORTED_SET_LISTPACK: u8 = 17;
pub(crate) const LIST_LISTPACKS: u8 = 18;
pub(crate) const STREAM_COUNTED: u8 = 19;
pub(crate) const SET_LISTPACK: u8 = 20;
pub(crate) const STREAM_ACTIVE: u8 = 21;
pub(crate) const HASH_VALKEY: u8 = 22;
pub(crate) const HASH_EXPIRING: u8 = 24;
pub(crate) const HASH_EXPIRING_LISTPACK: u8 = 25;
pub(crate) const STREAM_PRODUCERS: u8 = 26;
pub(crate) const STREAM_RELEASED: u8 = 27;
pub(crate) const ARRAY: u8 = 28;

pub(crate) const SLOT_SIZES: u8 = 244;
pub(crate) const LIBRARY: u8 = 245;
pub(crate) const MODULE_DATA: u8 = 247;
pub(crate) const IDLE_TIME: u8 = 248;
pub(crate) const FREQUENCY: u8 = 249;
pub(crate) const PROPERTY: u8 = 250;
pub(crate) const DATABASE_SIZES: u8 = 251;
pub(crate) const EXPIRY: u8 = 252;
pub(crate) const EXPIRY_SECONDS: u8 = 253;
pub(crate) const DATABASE: u8 = 254;
pub(crate) const END: u8 = 255;

/// The version under which a tag is written: that of Redis 7.4, 7.0 or 5.
pub(crate) fn version_of(tag: u8) -> u16 {
    match tag {
        HASH_EXPIRING => 12,
        STREAM_COUNTED | LIBRARY => 10,
        _ => 9,
    }
}
