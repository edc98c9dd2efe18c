//! The plugins of every application, and the optional ones that need no other crate.
//!
//! The optional ones are `#[inline]`, so that only programs that use them pay for their code at build time.

use std::io;
use std::iter::once_with;

use base::{api_keys, audit, jobs, limits, realtime, sagas};
use config::{Config, SettingError};
use entity::route::Access;
use entity::setting::Settings;
use entity::{Method, Permission, Service};
use gateway::Plugin;
use gateway::part::{Configured, Mount, OpenError};
use gateway::site::{Registration, SITE, Site};
use outbound::Egress;

use crate::operator_commands;

/// Adds roost's accounts: open registration, passwords, sessions and a second factor.
#[inline]
pub fn accounts() -> Plugin {
    Plugin::new("accounts").services(once_with(base::accounts::service))
}

/// Adds schedules, which enqueue jobs by the calendar.
#[inline]
pub fn schedules() -> Plugin {
    Plugin::new("schedules").services(once_with(base::schedules::service))
}

/// Adds the generator of ids for clients. Handlers make ids without it.
#[inline]
pub fn ids() -> Plugin {
    Plugin::new("ids").services(once_with(base::ids::service))
}

/// The plugin that opens before all others.
pub(crate) fn first() -> Plugin {
    let services: [fn() -> Service; 6] = [
        api_keys::service,
        audit::service,
        jobs::service,
        limits::service,
        realtime::service,
        sagas::service,
    ];
    Plugin::new("core")
        .services(services.into_iter().map(|make| make()))
        .part::<gateway::keys::Keys>()
        .part_with(|_| Ok(Configured::new(provide_egress)))
}

/// The plugins that open last: the console shows the figures of all others, over a live channel.
pub(crate) fn last() -> [Plugin; 3] {
    [
        Plugin::new("backup").after("blob-maintenance").part::<backup::Backup>(),
        operator_commands::add_to(Plugin::new("operator").part::<operator::Operator>()),
        Plugin::new("channels").part::<centrifugo::Centrifugo>(),
    ]
}

/// Provides requests to hosts that have a public certificate. A later part may trust more.
fn provide_egress(node: &mut Mount<'_>) -> Result<(), OpenError> {
    let tls = boot::trust::trusting(&[]);
    let tls = tls.map_err(|error| OpenError::Io("TLS".to_owned(), io::Error::other(error)))?;
    let context = node.gateway.client.router().peers().context().clone();
    node.provide(Egress { context, tls });
    Ok(())
}

/// Leaves a closed registration to operators. Only roost's own program has invitations and approval.
pub(crate) fn restrict_registration(
    config: &Config,
    services: &mut [Service],
    _: &mut Settings,
) -> Result<(), SettingError> {
    match Site::read(config)?.registration {
        Registration::Open => return Ok(()),
        Registration::Closed => {}
        Registration::Approval | Registration::Invitation => {
            return Err(SITE.refuse("registration: this application takes only open or closed"));
        }
    }
    let accounts = services.iter_mut().filter(|it| it.name == "accounts");
    for route in accounts.flat_map(|it| &mut it.routes) {
        if (route.method, route.path) == (Method::Post, "/v2/accounts") {
            route.access = Access::Operator;
            route.permission = Some(Permission::ALL.naming(&["handle"]));
        }
    }
    Ok(())
}
