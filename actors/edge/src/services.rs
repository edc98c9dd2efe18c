//! The list of the services of this crate.

use std::iter::once_with;

use entity::Service;

/// The services of this crate and of those that it builds on, but for `base`. Some may come twice.
pub fn services() -> impl Iterator<Item = Service> + Send {
    once_with(crate::certificates::service)
        .chain(once_with(crate::flags::service))
        .chain(once_with(crate::functions::service))
        .chain(once_with(crate::identities::service))
        .chain(once_with(crate::upstreams::service))
        .chain(once_with(crate::webhooks::service))
}
