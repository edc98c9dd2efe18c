//! The commands that operators of every application have.

use clap::Subcommand;
use client::operate::audit::AuditLog;
use client::operate::backup::Backups;
use client::operate::consumers::Consumers;
use client::operate::credentials::Credentials;
use client::operate::entities::Entities;
use client::operate::finalize::Finalize;
use client::operate::jobs::Queues;
use client::operate::keys::Keys;
use client::operate::login::{Login, Logout};
use client::operate::moves::Nodes;
use client::operate::restore::Resume;
use client::operate::shards::Shards;
use client::operate::splits::Regions;
use client::operate::status::Status;
use client::operate::token::Token;
use gateway::Plugin;
use gateway::subcommands::BoxError;

use crate::grammar::nouns::NOUNS;

pub(crate) fn add_to(plugin: Plugin) -> Plugin {
    plugin
        .commands(OperatorCommand::run)
        .nouns(NOUNS)
        .verbs("audit-log", AuditLog::run)
        .verbs("backups", Backups::run)
        .verbs("credentials", Credentials::run)
        .verbs("entities", Entities::run)
        .verbs("event-consumers", Consumers::run)
        .verbs("nodes", Nodes::run)
        .verbs("queues", Queues::run)
        .verbs("regions", Regions::run)
        .verbs("shards", Shards::run)
}

#[derive(Debug, Subcommand)]
enum OperatorCommand {
    /// Finalizes an upgrade: raises the cluster's storage release. Cannot be undone.
    Finalize(Finalize),
    /// Lists, creates and revokes keys.
    Keys(Keys),
    /// Stores the address of a cluster and a key, for all later commands.
    Login(Login),
    /// Removes what `roost login` has stored.
    Logout(Logout),
    /// Ends the pause of a cluster that was restored with --paused.
    Resume(Resume),
    /// Shows the nodes, shards and backups of a cluster, and names what is unsafe.
    Status(Status),
    /// Prints the operator token.
    Token(Token),
}

impl OperatorCommand {
    async fn run(self) -> Result<(), BoxError> {
        match self {
            Self::Finalize(finalize) => finalize.run().await?,
            Self::Keys(keys) => keys.run().await?,
            Self::Login(login) => login.run().await?,
            Self::Logout(Logout) => Logout::run()?,
            Self::Resume(resume) => resume.run().await?,
            Self::Status(status) => status.run().await?,
            Self::Token(token) => token.run()?,
        }
        Ok(())
    }
}
