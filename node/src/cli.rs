//! The command line. Each command has a file of its own.

use bench::Bench;
use clap::{Parser, Subcommand};
use client::operate::audit::Audit;
use client::operate::backup::Backup;
use client::operate::blobs::Blobs;
use client::operate::consumers::Consumers;
use client::operate::crawl::Crawl;
use client::operate::credentials::Credentials;
use client::operate::files::Files;
use client::operate::finalize::Finalize;
use client::operate::functions::Functions;
use client::operate::jobs::Jobs;
use client::operate::keys::Keys;
use client::operate::login::{Login, Logout};
use client::operate::logs::Logs;
use client::operate::moves::Moves;
use client::operate::restore::{Restore, Resume};
use client::operate::search::Search;
use client::operate::shards::Shards;
use client::operate::splits::Splits;
use client::operate::sql::Sql;
use client::operate::status::Status;
use client::operate::stores::Stores;
use client::operate::token::Token;
use drive_sync::SyncFolder;
use import::Import;
use rustix::fs::Mode;
use rustix::process::umask;
use server::commands::backups::Backups;
use server::commands::dev::Dev;
use server::commands::node::Node;
use server::commands::recover::Recover;

/// The back end of a social and media platform in one program.
#[derive(Debug, Parser)]
#[command(name = "roost", version, arg_required_else_help = true, after_help = EXAMPLES)]
pub struct Cli {
    #[command(subcommand)]
    command: Command,
}

const EXAMPLES: &str = "\
Examples:
  roost dev
  roost node --peers a:7400,b:7400,c:7400 --secret-file secret
  roost bench executor
  roost import --follows follows.txt --posts posts.csv --to http://127.0.0.1:8080";

#[derive(Debug, Subcommand)]
enum Command {
    /// Searches the audit log: the changes that operators have made.
    Audit(Audit),
    /// Makes a backup while the cluster serves, or shows the newest one.
    Backup(Backup),
    /// Lists and verifies backups without a cluster; makes keys for their encryption.
    Backups(Backups),
    /// Runs benchmarks on this machine or against a running cluster.
    Bench(Bench),
    /// Shows the copies of blobs on the nodes; moves blobs to another store.
    Blobs(Blobs),
    /// Shows the consumers of events and their lag.
    Consumers(Consumers),
    /// Crawls web sites, and shows the progress; lists and steers crawls.
    Crawl(Crawl),
    /// Shows whether stored credentials are sealed; lists those that have to be issued anew.
    Credentials(Credentials),
    /// Starts a local development cluster.
    Dev(Dev),
    /// Uploads, lists, downloads and deletes files of an account.
    Files(Files),
    /// Finalizes an upgrade: raises the cluster's storage release. Cannot be undone.
    Finalize(Finalize),
    /// Shows and deploys functions, with their versions, secrets and calls.
    Functions(Functions),
    /// Imports users, follows and posts into a running cluster through its HTTP API.
    Import(Import),
    /// Shows the job queues of a cluster; retries, discards, pauses.
    Jobs(Jobs),
    /// Lists, creates and revokes keys.
    Keys(Keys),
    /// Stores the address of a cluster and a key, for all later commands.
    Login(Login),
    /// Removes what `roost login` has stored.
    Logout(Logout),
    /// Searches and follows the logs of all nodes.
    Logs(Logs),
    /// Starts a node, alone or as a member of a cluster.
    Node(Node),
    /// Restores one store or bucket from a backup into the running cluster, under a new name.
    Restore(Restore),
    /// Ends the pause of a cluster that was restored with --paused.
    Resume(Resume),
    /// Makes a backup or a new cluster from stopped data folders, after the quorum is lost.
    Recover(Recover),
    /// Shows how far the search index of each node is; rebuilds it.
    Search(Search),
    /// Shows the status of the shards of a cluster: leader, replicas, lag.
    Shards(Shards),
    /// Runs SQL on the warehouse; shows reports.
    Sql(Sql),
    /// Shows the status of the nodes of a cluster and a summary of its shards.
    Status(Status),
    /// Shows key-value stores; creates, changes and deletes them and their access keys.
    Stores(Stores),
    /// Keeps a folder and the drive of an account the same, in both directions.
    Sync(SyncFolder),
    /// Prints the operator token.
    Token(Token),
    #[command(flatten)]
    Moves(Moves),
    #[command(flatten)]
    Splits(Splits),
}

impl Cli {
    /// Does what the command says.
    ///
    /// # Errors
    ///
    /// A sentence that says what to do.
    pub async fn run(self) -> Result<(), Box<dyn std::error::Error>> {
        // What roost creates is for its owner only. A user's own files get the permissions that the user has chosen.
        if !matches!(self.command, Command::Files(_) | Command::Sync(_)) {
            umask(Mode::RWXG | Mode::RWXO);
        }
        match self.command {
            Command::Audit(audit) => audit.run().await?,
            Command::Backup(backup) => backup.run().await?,
            Command::Backups(backups) => backups.run().await?,
            Command::Bench(bench) => bench.run().await?,
            Command::Blobs(blobs) => blobs.run().await?,
            Command::Consumers(consumers) => consumers.run().await?,
            Command::Crawl(crawl) => crawl.run().await?,
            Command::Credentials(credentials) => credentials.run().await?,
            Command::Dev(dev) => dev.run().await?,
            Command::Files(files) => files.run().await?,
            Command::Finalize(finalize) => finalize.run().await?,
            Command::Functions(functions) => functions.run().await?,
            Command::Import(import) => import.run().await?,
            Command::Keys(keys) => keys.run().await?,
            Command::Login(login) => login.run().await?,
            Command::Logout(Logout) => Logout::run()?,
            Command::Logs(logs) => logs.run().await?,
            Command::Jobs(jobs) => jobs.run().await?,
            Command::Moves(moves) => moves.run().await?,
            Command::Node(node) => node.run().await?,
            Command::Recover(recover) => recover.run().await?,
            Command::Restore(restore) => restore.run().await?,
            Command::Resume(resume) => resume.run().await?,
            Command::Search(search) => search.run().await?,
            Command::Shards(shards) => shards.run().await?,
            Command::Splits(splits) => splits.run().await?,
            Command::Sql(sql) => sql.run().await?,
            Command::Status(status) => status.run().await?,
            Command::Stores(stores) => stores.run().await?,
            Command::Sync(sync) => sync.run().await?,
            Command::Token(token) => token.run()?,
        }
        Ok(())
    }
}
