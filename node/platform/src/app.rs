//! The services, plugins and tools of the program: the one entry of each plugin is here.

use std::io::{self, Write};
use std::iter::once_with;

use actors::moderation::registration::{RegisterClosed, RegisterForApproval, RegisterInvited};
use client::operate::alerts::{AlertReceivers, AlertRules, SilencesArgs};
use client::operate::export_drive::ExportVerb;
use config::{Config, SettingError};
use drive_sync::SyncFolder;
use entity::Service;
use entity::setting::SettingValues;
use gateway::plugin::BoxError;
use gateway::site::{Registration, Site};
use oidc::register_with;
use roost::{App, Plugin};
use roost_new::NewProjectArgs;

use crate::sample::DEMO;

/// The program `roost`.
pub fn app() -> App {
    App::platform()
        .about("The back end of a social and media platform in one program")
        .version(env!("CARGO_PKG_VERSION"))
        .services(once_with(actors::services).flatten())
        .with(Plugin::new("registration").configure(restrict_registration))
        .with(blob_maintenance::plugin())
        .with(senders::plugin())
        .with(media::video::plugin())
        .with(media::pictures::plugin())
        .with(proxy::plugin())
        .with(telemetry::plugin())
        .with(acme::plugin())
        .with(functions::plugin())
        .with(functions::webhooks::plugin())
        .with(crawler_plugin::plugin())
        .with(oidc::plugin())
        .with(authentication::plugin())
        .with(ofrep::plugin())
        .with(s3::plugin())
        .with(sqs::plugin())
        .with(redis_port::plugin())
        .with(media::uploads::plugin())
        .with(drive_plugin::plugin())
        .with(media::streaming::plugin())
        .with(search_plugin::plugin())
        .with(warehouse_plugin::plugin())
        .with(maintenance::erasure::plugin())
        .with(migrations::plugin())
        .with(maintenance::partial_restore::plugin())
        .with(monitoring::plugin())
        .with(web_app::plugin())
        .with(tools())
        .demo(DEMO)
        .example("roost setup")
        .example("roost dev --demo")
}

fn tools() -> Plugin {
    let sync = "Keeps a folder and the drive of an account the same, in both directions.";
    Plugin::new("tools")
        .command("setup", "Sets up a new site on this machine.", server::commands::setup::run)
        .verbs("users", ExportVerb::run)
        .command("alert-rules", "Manages alerting rules.", AlertRules::run)
        .command(
            "alert-receivers",
            "Manages and tests the receivers of alerts.",
            AlertReceivers::run,
        )
        .command("silences", "Manages the silences of alerts.", SilencesArgs::run)
        .user_command("new", "Creates a project for actors of your own.", |it: NewProjectArgs| {
            std::future::ready(create(&it))
        })
        .user_command("sync", sync, SyncFolder::run)
}

fn create(project: &NewProjectArgs) -> Result<(), BoxError> {
    Ok(writeln!(io::stdout(), "{}", project.run()?)?)
}

/// Binds the registration route to the operation for the site's mode.
fn restrict_registration(
    config: &Config,
    services: &mut [Service],
    _: &mut SettingValues,
) -> Result<(), SettingError> {
    match Site::read(config)?.registration {
        Registration::Open => {}
        Registration::Invitation => register_with::<RegisterInvited>(services),
        Registration::Approval => register_with::<RegisterForApproval>(services),
        Registration::Closed => register_with::<RegisterClosed>(services),
    }
    Ok(())
}
