//! Releases of roost and of applications, and the layout that a value is written in under each.

use std::cmp::Ordering;
use std::panic::resume_unwind;

use bytes::Bytes;

use crate::Data;
use crate::registry::UndecodableRequest;
use crate::since::{self, all_bytes, release_needed};

/// The version of a cluster: the release whose layouts all its nodes can read. Raised by an explicit command after a
/// rolling upgrade, never by a restart.
///
/// `Release(4)` is release 4 of roost. In the handlers of an application, the upper ten bits hold the
/// [application's release](Self::application) as well. Releases are ordered by roost's first.
#[derive(Clone, Copy, Debug, Eq, PartialEq)]
pub struct Release(pub u16);

const RUNTIME_BITS: u32 = 6;

/// The highest release of an application.
pub const APPLICATION_RELEASE_MAX: u16 = u16::MAX >> RUNTIME_BITS;

impl Release {
    /// The release that this program writes when nothing older has to read it.
    pub const NEWEST: Self = Self(5);

    /// The oldest release that this program writes: rolling upgrades span one release. It reads the data of all.
    pub const OLDEST: Self = Self(Self::NEWEST.0 - 1);

    /// Whether the cluster is finalized at this program's release of roost, so that no node of an older one is left.
    pub const fn is_finalized(self) -> bool {
        self.runtime().0 >= Self::NEWEST.0
    }

    /// The newest release of roost, with the same release of the application.
    #[must_use]
    pub const fn finalized(self) -> Self {
        Self(self.0 - self.runtime().0 + Self::NEWEST.0)
    }

    /// Whether all nodes know a type with this [`MaybeNew::IS_NEW`].
    pub(crate) const fn supports(self, is_new: bool) -> bool {
        !is_new || self.is_finalized()
    }

    /// The finalized release of the application. Where none is set, as in tests, it is [`APPLICATION_RELEASE_MAX`].
    pub const fn application(self) -> u16 {
        match self.0 >> RUNTIME_BITS {
            0 => APPLICATION_RELEASE_MAX,
            release => release,
        }
    }

    /// Whether it names a release of the application.
    pub(crate) const fn has_application(self) -> bool {
        self.0 >> RUNTIME_BITS != 0
    }

    /// Sets the release of the application, from 1 to [`APPLICATION_RELEASE_MAX`].
    #[must_use]
    pub const fn with_application(self, release: u16) -> Self {
        Self(self.runtime().0 | release << RUNTIME_BITS)
    }

    /// The release of roost alone.
    #[must_use]
    pub const fn runtime(self) -> Self {
        Self(self.0 % (1 << RUNTIME_BITS))
    }
}

impl Ord for Release {
    fn cmp(&self, other: &Self) -> Ordering {
        self.0.rotate_right(RUNTIME_BITS).cmp(&other.0.rotate_right(RUNTIME_BITS))
    }
}

impl PartialOrd for Release {
    fn partial_cmp(&self, other: &Self) -> Option<Ordering> {
        Some(self.cmp(other))
    }
}

/// A command, query or event, which `#[data(release = N)]` marks as new in this release of roost.
///
/// Until the cluster is finalized, operations and routes refuse what is new with `cluster_not_finalized`, and handlers
/// neither send nor publish it. So the handler of a new command always sees a finalized release.
#[diagnostic::on_unimplemented(note = "write #[data] above `{Self}`")]
pub trait MaybeNew {
    /// Whether the previous release lacks it.
    const IS_NEW: bool = false;
}

impl<D: Data> MaybeNew for D {
    const IS_NEW: bool = !D::IS_APPLICATION && D::VERSION == 1 && D::RELEASE.0 == Release::NEWEST.0;
}

/// A value in its previous layout, if it is to be written in that; see [`Data::encode`].
pub(crate) fn downgraded<D: Data>(value: &D, release: Release) -> Option<D::Previous> {
    let is_known = release.has_application();
    if is_known && release.application() >= D::RELEASE.0 {
        return None;
    }
    let before = value.down()?;
    let again = D::up(before.clone());
    // Compare the encoded bytes, because NaN is not equal to itself.
    let is_lossless = again == *value || all_bytes(&again) == all_bytes(value);
    if is_known && !is_lossless {
        resume_unwind(Box::new(UndecodableRequest));
    }
    // The catalog has only those additions to a version that precede the next version.
    (is_lossless && (is_known || release_needed(&before) < D::RELEASE.0)).then_some(before)
}

/// Encodes a command or query in the oldest layout that holds it, so that a leader of the previous release reads it.
pub(crate) fn encoded_request<D: Data>(request: &D) -> Bytes {
    match downgraded(request, Release::NEWEST) {
        Some(before) => encoded_request(&before),
        None => request.encoded(Release::NEWEST),
    }
}

/// Encodes a reply. Unlike state, a reply may drop the fields that the cluster's release lacks.
pub(crate) fn encoded_reply<D: Data>(reply: &D, release: Release) -> Bytes {
    if const { D::IS_APPLICATION }
        && release.application() < D::RELEASE.0
        && let Some(before) = reply.down()
    {
        return encoded_reply(&before, release);
    }
    if const { D::LAYOUT_SHAPE.may_have_additions() } && release.has_application() {
        let mut bytes = Vec::new();
        since::encode(reply, release, true, &mut bytes);
        return bytes.into_boxed_slice().into();
    }
    reply.encoded(release)
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::{Upgrade, data};

    #[data]
    struct EditV1(u32);

    #[data(version = 2, release = 5, previous = EditV1)]
    struct Edit(u32, Option<u32>);

    impl Upgrade<EditV1> for Edit {
        fn up(before: EditV1) -> Self {
            Self(before.0, None)
        }

        fn down(&self) -> EditV1 {
            EditV1(self.0)
        }
    }

    #[test]
    fn a_request_has_the_previous_layout_unless_that_loses_something() {
        assert_eq!(EditV1::decode(&encoded_request(&Edit(1, None))), Ok(EditV1(1)));
        assert_eq!(Edit::decode(&encoded_request(&Edit(1, Some(2)))), Ok(Edit(1, Some(2))));
    }
}
