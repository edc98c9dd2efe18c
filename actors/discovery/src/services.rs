//! The list of the services of this crate.

use std::iter::once_with;

use entity::Service;

/// The services of this crate and of those that it builds on, but for `base`. Some may come twice.
pub fn services() -> impl Iterator<Item = Service> + Send {
    once_with(crate::lists::service)
        .chain(once_with(crate::recommendations::service))
        .chain(once_with(crate::trends::service))
        .chain(files::services())
        .chain(search::services())
        .chain(social::services())
}
