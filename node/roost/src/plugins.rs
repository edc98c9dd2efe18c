//! The plugins and operator commands of every application, and the optional plugins that need no other crate.
//!
//! The optional ones are `#[inline]`, so that only programs that use them pay for their code at build time.

use std::io;
use std::iter::once_with;

use base::{api_keys, audit, jobs, limits, realtime, sagas};
use clap::Subcommand;
use client::operate::backup::{BackupVerb, ResumeArgs};
use client::operate::consumers::ConsumerVerb;
use client::operate::dead_letters::DeadLetterVerb;
use client::operate::entities::EntityVerb;
use client::operate::finalize::FinalizeArgs;
use client::operate::jobs::QueueVerb;
use client::operate::keys::{AuditLogVerb, CredentialVerb, KeysArgs};
use client::operate::login::{LoginArgs, LogoutArgs};
use client::operate::moves::NodeVerb;
use client::operate::options::TokenArgs;
use client::operate::shards::ShardVerb;
use client::operate::splits::RegionVerb;
use client::operate::status::StatusArgs;
use client::operate::workflows::WorkflowVerb;
use config::{Config, SettingError};
use entity::route::Access;
use entity::setting::SettingValues;
use entity::{Method, Permission, Service};
use gateway::Plugin;
use gateway::part::{ConfiguredPart, Mount, OpenError};
use gateway::plugin::BoxError;
use gateway::site::{Registration, SITE, Site};
use outbound::Egress;

use crate::grammar::nouns::NOUNS;

/// Adds roost's accounts: open registration, passwords, sessions and a second factor.
#[inline]
pub fn accounts() -> Plugin {
    Plugin::new("accounts").services(once_with(base::accounts::service))
}

/// Adds schedules, which enqueue jobs at calendar times.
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
        .part::<gateway::keys::ApiKeysPart>()
        .part_with(|_| Ok(ConfiguredPart::new(provide_egress)))
        .part::<gateway::backfill::Backfills>()
}

/// The plugins that open last: the console shows the metrics of all others, over a live channel.
pub(crate) fn last() -> [Plugin; 3] {
    [
        Plugin::new("backup").after("blob-maintenance").part::<backup::Backup>(),
        add_to(Plugin::new("operator").part::<operator::Operator>()),
        Plugin::new("channels").part::<centrifugo::Centrifugo>(),
    ]
}

/// Provides outbound requests to hosts with a publicly trusted certificate. A later part may trust more.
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
    _: &mut SettingValues,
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

fn add_to(plugin: Plugin) -> Plugin {
    plugin
        .commands(OperatorCommand::run)
        .nouns(NOUNS)
        .verbs("audit-log", AuditLogVerb::run)
        .verbs("backups", BackupVerb::run)
        .verbs("credentials", CredentialVerb::run)
        .verbs("dead-letters", DeadLetterVerb::run)
        .verbs("entities", EntityVerb::run)
        .verbs("event-consumers", ConsumerVerb::run)
        .verbs("nodes", NodeVerb::run)
        .verbs("queues", QueueVerb::run)
        .verbs("regions", RegionVerb::run)
        .verbs("shards", ShardVerb::run)
        .verbs("workflows", WorkflowVerb::run)
}

#[derive(Debug, Subcommand)]
enum OperatorCommand {
    /// Finalizes an upgrade: raises the cluster's storage release. Cannot be undone.
    Finalize(FinalizeArgs),
    /// Lists, creates and revokes keys.
    Keys(KeysArgs),
    /// Stores the address of a cluster and a key, for all later commands.
    Login(LoginArgs),
    /// Removes what `roost login` has stored.
    Logout(LogoutArgs),
    /// Ends the pause of a cluster that was restored with --paused.
    Resume(ResumeArgs),
    /// Shows the nodes, shards and backups of a cluster, and names what is unsafe.
    Status(StatusArgs),
    /// Prints the operator token.
    Token(TokenArgs),
}

impl OperatorCommand {
    async fn run(self) -> Result<(), BoxError> {
        match self {
            Self::Finalize(finalize) => finalize.run().await?,
            Self::Keys(keys) => keys.run().await?,
            Self::Login(login) => login.run().await?,
            Self::Logout(LogoutArgs) => LogoutArgs::run()?,
            Self::Resume(resume) => resume.run().await?,
            Self::Status(status) => status.run().await?,
            Self::Token(token) => token.run()?,
        }
        Ok(())
    }
}
