//! The commands that operators of every application have.

use clap::Subcommand;
use client::operate::audit::Audit;
use client::operate::backup::Backup;
use client::operate::consumers::Consumers;
use client::operate::credentials::Credentials;
use client::operate::entities::{Call, Inspect};
use client::operate::finalize::Finalize;
use client::operate::jobs::Jobs;
use client::operate::keys::Keys;
use client::operate::login::{Login, Logout};
use client::operate::moves::Moves;
use client::operate::restore::Resume;
use client::operate::shards::Shards;
use client::operate::splits::Splits;
use client::operate::status::Status;
use client::operate::token::Token;
use gateway::subcommands::BoxError;

#[derive(Debug, Subcommand)]
pub(crate) enum OperatorCommand {
    /// Searches the audit log: the changes that operators have made.
    Audit(Audit),
    /// Makes a backup while the cluster serves, or shows the newest one.
    Backup(Backup),
    /// Sends a command or query to an entity.
    Call(Call),
    /// Shows the consumers of events and their lag.
    Consumers(Consumers),
    /// Shows whether stored credentials are sealed, and which have to be issued anew.
    Credentials(Credentials),
    /// Finalizes an upgrade: raises the cluster's storage release. Cannot be undone.
    Finalize(Finalize),
    /// Shows the state, timers and dead letters of an entity.
    Inspect(Inspect),
    /// Shows the job queues of a cluster; retries, discards, pauses.
    Jobs(Jobs),
    /// Lists, creates and revokes keys.
    Keys(Keys),
    /// Stores the address of a cluster and a key, for all later commands.
    Login(Login),
    /// Removes what `roost login` has stored.
    Logout(Logout),
    /// Ends the pause of a cluster that was restored with --paused.
    Resume(Resume),
    /// Lists, moves and splits shards; shows their load.
    Shards(Shards),
    /// Shows the nodes, shards and backups of a cluster, and names what is unsafe.
    Status(Status),
    /// Prints the operator token.
    Token(Token),
    #[command(flatten)]
    Moves(Moves),
    #[command(flatten)]
    Splits(Splits),
}

impl OperatorCommand {
    pub(crate) async fn run(self) -> Result<(), BoxError> {
        match self {
            Self::Audit(audit) => audit.run().await?,
            Self::Backup(backup) => backup.run().await?,
            Self::Call(call) => call.run().await?,
            Self::Consumers(consumers) => consumers.run().await?,
            Self::Credentials(credentials) => credentials.run().await?,
            Self::Finalize(finalize) => finalize.run().await?,
            Self::Inspect(inspect) => inspect.run().await?,
            Self::Jobs(jobs) => jobs.run().await?,
            Self::Keys(keys) => keys.run().await?,
            Self::Login(login) => login.run().await?,
            Self::Logout(Logout) => Logout::run()?,
            Self::Moves(moves) => moves.run().await?,
            Self::Resume(resume) => resume.run().await?,
            Self::Shards(shards) => shards.run().await?,
            Self::Splits(splits) => splits.run().await?,
            Self::Status(status) => status.run().await?,
            Self::Token(token) => token.run()?,
        }
        Ok(())
    }
}
