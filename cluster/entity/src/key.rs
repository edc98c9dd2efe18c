//! Keys: encoded so that bytes sort as values do.

use std::fmt::Debug;

use crate::storable::hash;

/// Identifies an entity within its kind, or a row within its table.
///
/// Encoded keys sort as the values do, and no encoding is a prefix of another one of the same type, so keys can be
/// concatenated.
#[diagnostic::on_unimplemented(
    message = "`{Self}` cannot be a key",
    note = "write String, an integer, Id or Time; the key of a row may also be a pair of keys",
    note = "for `struct Sku(String)`, derive Ord and PartialOrd, and write `key!(Sku(String));`"
)]
pub trait Key: Clone + Debug + Ord + Send + Sync + 'static {
    /// A hash of its encoding, by which an application's change of a key type is detected.
    const KEY_FINGERPRINT: u32 = 0;

    /// Appends the encoding.
    fn encode(&self, to: &mut Vec<u8>);

    /// Decodes a key from the front of `from`, and advances `from` past it.
    ///
    /// `None` if the bytes are not a valid key.
    fn decode(from: &mut &[u8]) -> Option<Self>;

    /// Encodes into a new vector.
    fn to_bytes(&self) -> Vec<u8> {
        let mut bytes = Vec::new();
        self.encode(&mut bytes);
        bytes
    }

    /// Decodes a key that fills `bytes` completely.
    fn from_bytes(mut bytes: &[u8]) -> Option<Self> {
        let key = Self::decode(&mut bytes)?;
        bytes.is_empty().then_some(key)
    }
}

/// Flipping the sign bit puts negative numbers first.
macro_rules! big_endian {
    ($($number:ty)+) => { $(
        impl Key for $number {
            const KEY_FINGERPRINT: u32 = hash(stringify!($number), &[]);

            fn encode(&self, to: &mut Vec<u8>) {
                to.extend_from_slice(&(self ^ Self::MIN).to_be_bytes());
            }

            fn decode(from: &mut &[u8]) -> Option<Self> {
                let (bytes, rest) = from.split_first_chunk()?;
                *from = rest;
                Some(Self::from_be_bytes(*bytes) ^ Self::MIN)
            }
        }
    )+ };
}
big_endian!(i8 i16 i32 i64 i128 u8 u16 u32 u64 u128);

impl Key for () {
    fn encode(&self, _: &mut Vec<u8>) {}

    fn decode(_: &mut &[u8]) -> Option<Self> {
        Some(())
    }
}

/// A zero byte within a string is followed by [`ESCAPED`], and the terminating zero by [`END`], which is smaller: "a"
/// sorts before "a\0".
const ESCAPED: u8 = 0xFF;
const END: u8 = 0x01;

impl Key for String {
    const KEY_FINGERPRINT: u32 = hash("String", &[]);

    fn encode(&self, to: &mut Vec<u8>) {
        for byte in self.bytes() {
            to.push(byte);
            if byte == 0 {
                to.push(ESCAPED);
            }
        }
        to.extend_from_slice(&[0, END]);
    }

    fn decode(from: &mut &[u8]) -> Option<Self> {
        let mut bytes = Vec::new();
        let mut rest = from.iter().copied();
        loop {
            match rest.next()? {
                0 => match rest.next()? {
                    ESCAPED => bytes.push(0),
                    END => break,
                    _ => return None,
                },
                byte => bytes.push(byte),
            }
        }
        *from = &from[from.len() - rest.len()..];
        Self::from_utf8(bytes).ok()
    }
}

impl<A: Key, B: Key> Key for (A, B) {
    const KEY_FINGERPRINT: u32 = hash("tuple", &[A::KEY_FINGERPRINT, B::KEY_FINGERPRINT]);

    fn encode(&self, to: &mut Vec<u8>) {
        self.0.encode(to);
        self.1.encode(to);
    }

    fn decode(from: &mut &[u8]) -> Option<Self> {
        Some((A::decode(from)?, B::decode(from)?))
    }
}

impl Key for bool {
    const KEY_FINGERPRINT: u32 = hash("bool", &[]);

    fn encode(&self, to: &mut Vec<u8>) {
        to.push(u8::from(*self));
    }

    fn decode(from: &mut &[u8]) -> Option<Self> {
        Self::try_from(u8::decode(from)?).ok()
    }
}

/// The JSON name of a variant without fields.
#[doc(hidden)]
pub fn variant_name(variant: &impl serde::Serialize) -> String {
    let name = serde_json::to_value(variant).and_then(serde_json::from_value);
    name.expect("a variant without fields is a string in JSON")
}

/// The variant with a JSON name.
#[doc(hidden)]
pub fn parse_variant<T: serde::de::DeserializeOwned>(name: &str) -> Result<T, String> {
    serde_json::from_value(name.into()).map_err(|error| error.to_string())
}

/// Implements `Key` for a newtype of a key, with the text form of the wrapped type: `key!(Sku(String))`.
///
/// `#[data(key)]` does that too, also for an enum without fields, whose JSON names are its text. That key is the
/// discriminant, so add variants only at the end of the enum.
#[macro_export]
macro_rules! key {
    (enum $name:ident { $($variant:ident),+ $(,)? }) => {
        impl $crate::Key for $name {
            const KEY_FINGERPRINT: u32 = $crate::export::hash("enum", &[]);

            fn encode(&self, to: &mut Vec<u8>) {
                to.push(match self { $(Self::$variant => Self::$variant as u8,)+ });
            }

            fn decode(from: &mut &[u8]) -> Option<Self> {
                let byte = <u8 as $crate::Key>::decode(from)?;
                $(if byte == Self::$variant as u8 { return Some(Self::$variant); })+
                None
            }
        }

        impl ::std::fmt::Display for $name {
            fn fmt(&self, f: &mut ::std::fmt::Formatter<'_>) -> ::std::fmt::Result {
                f.pad(&$crate::key::variant_name(self))
            }
        }

        impl ::std::str::FromStr for $name {
            type Err = String;

            fn from_str(text: &str) -> ::std::result::Result<Self, String> {
                $crate::key::parse_variant(text)
            }
        }
    };
    ($($name:ident($inner:ty))+) => { $(
        impl $crate::Key for $name {
            const KEY_FINGERPRINT: u32 = <$inner as $crate::Key>::KEY_FINGERPRINT;

            fn encode(&self, to: &mut Vec<u8>) {
                $crate::Key::encode(&self.0, to);
            }

            fn decode(from: &mut &[u8]) -> Option<Self> {
                <$inner as $crate::Key>::decode(from).map(Self)
            }
        }

        impl ::std::fmt::Display for $name {
            fn fmt(&self, f: &mut ::std::fmt::Formatter<'_>) -> ::std::fmt::Result {
                ::std::fmt::Display::fmt(&self.0, f)
            }
        }

        impl ::std::str::FromStr for $name {
            type Err = <$inner as ::std::str::FromStr>::Err;

            fn from_str(text: &str) -> ::std::result::Result<Self, Self::Err> {
                text.parse().map(Self)
            }
        }
    )+ };
    ($($other:tt)*) => { compile_error!("write key!(Sku(String)); for `struct Sku(String)`"); };
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::{Id, Time};

    #[test]
    fn encodings_sort_as_values_do() {
        let mut texts = ["", "\0", "\0\0", "\0a", "a", "a\0", "a\0b", "ab", "b", "한글"]
            .map(|text| (text.to_owned(), 7_u32));
        texts.sort();
        assert!(texts.is_sorted_by_key(Key::to_bytes));
        assert!([i64::MIN, -1, 0, 1, i64::MAX].is_sorted_by_key(Key::to_bytes));
        assert!([0_u64, 1, 255, 256, u64::MAX].is_sorted_by_key(Key::to_bytes));
    }

    #[test]
    fn what_was_encoded_is_decoded() {
        for text in ["", "\0", "a\0b", "한글"] {
            let key = (text.to_owned(), 300_u16);
            assert_eq!(<(String, u16)>::from_bytes(&key.to_bytes()), Some(key));
        }
    }

    /// It would be ambiguous for types that are `Data` too.
    #[test]
    fn keys_are_encoded_with_both_traits_in_scope() {
        use crate::Data;

        let mut bytes = Vec::new();
        1_u8.encode(&mut bytes);
        2_u16.encode(&mut bytes);
        3_u128.encode(&mut bytes);
        (4_u32, 5_u64).encode(&mut bytes);
        assert_eq!(Option::<u8>::decode(&[]).ok(), None);
        let all = <((u8, u16), (u128, (u32, u64)))>::decode(&mut &bytes[..]);
        assert_eq!(all, Some(((1, 2), (3, (4, 5)))));
    }

    fn check_key<K: Key>(bytes: &[u8]) {
        if let Some(key) = K::from_bytes(bytes) {
            assert_eq!(key.to_bytes(), bytes, "{key:?}");
        }
        let mut rest = bytes;
        if let Some(key) = K::decode(&mut rest) {
            assert_eq!([&key.to_bytes()[..], rest].concat(), bytes, "{key:?}");
        }
    }

    #[test]
    fn arbitrary_input_is_the_one_encoding_of_a_key_or_none() {
        let seeds = [
            ("a\0b".to_owned(), 300_u16).to_bytes(),
            (7_u64, "한글".to_owned()).to_bytes(),
            (Id(9), Time(5)).to_bytes(),
        ];
        fuzz::target("key").seeds(seeds).run(|bytes| {
            check_key::<(String, u16)>(bytes);
            check_key::<(u64, String)>(bytes);
            check_key::<(Id, (Time, u8))>(bytes);
            check_key::<(u32, i16)>(bytes);
            check_key::<(u32, ())>(bytes);
            check_key::<(bool, u8)>(bytes);
        });
    }

    #[test]
    fn damaged_encodings_are_refused() {
        let cases: [&[u8]; 6] = [b"", b"a", b"a\0", b"a\0\x02", b"a\0\x01tail", b"\xFF\0\x01"];
        for bytes in cases {
            assert_eq!(String::from_bytes(bytes), None, "{bytes:?}");
        }
        assert_eq!(u64::from_bytes(&[0; 7]), None);
    }
}
