//! Items for the code that the macros generate. Not for direct use.

use std::cmp::Ordering;
use std::fmt::Debug;

pub use entity_derive::{application_json, application_refusal, data};
pub use futures::future;
pub use {rkyv, schemars, serde};

pub use crate::active::panic_text;
use crate::data::{APPLICATION_RELEASE_MAX, RkyvReadable};
pub use crate::data::{read, view, write};
use crate::kind::JsonType;
pub use crate::storable::{hash, opaque};
use crate::{Data, DataError, ProblemClass};

/// A value in the `errors(..)` of an `#[operation]`: one problem, or a list of them.
pub trait ProblemList {
    /// The problems.
    fn problems(&self) -> &[ProblemClass];
}

impl ProblemList for ProblemClass {
    fn problems(&self) -> &[ProblemClass] {
        std::slice::from_ref(self)
    }
}

impl ProblemList for [ProblemClass] {
    fn problems(&self) -> &[ProblemClass] {
        self
    }
}

/// Checks the numbers in an application's `#[data(..)]`, at compile time.
pub const fn check_version<D: Data>() {
    assert!(
        D::VERSION == D::Previous::VERSION + 1,
        "write a `version` that is one above that of `previous`; a plain #[data] is version 1"
    );
    assert!(
        D::RELEASE.0 > D::Previous::RELEASE.0,
        "write a `release` above that of `previous`, and raise App::release to it; a plain #[data] is release 1"
    );
    assert!(
        D::LAYOUT_SHAPE.newest <= APPLICATION_RELEASE_MAX,
        "the release in #[since] is at most 1023"
    );
}

/// Writes a limit for the description in a schema. A number gets thousands separators.
pub fn limit(value: &dyn Debug) -> String {
    let mut text = format!("{value:?}");
    let mut digits = text.bytes().take_while(u8::is_ascii_digit).count();
    while digits > 3 {
        digits -= 3;
        text.insert(digits, ',');
    }
    text
}

/// Orders stored forms as their values are ordered.
pub fn compare<T: RkyvReadable + Ord>(one: &T::Archived, other: &T::Archived) -> Ordering {
    let value = |it: &T::Archived| rkyv::deserialize::<T, rkyv::rancor::Failure>(it).ok();
    value(one).cmp(&value(other))
}

/// Appends the JSON of a refusal. If that could not be read again, the handler panics, and not the reader.
pub fn write_json<T: JsonType>(refusal: &T, to: &mut Vec<u8>) {
    let json = serde_json::to_vec(refusal).ok().filter(|it| read_json::<T>(it).is_ok());
    to.extend(json.expect("the fields of a refusal need a JSON form, which NaN and infinity lack"));
}

/// Reads the JSON of a refusal.
pub fn read_json<T: JsonType>(bytes: &[u8]) -> Result<T, DataError> {
    serde_json::from_slice(bytes).or(Err(DataError::Invalid))
}
