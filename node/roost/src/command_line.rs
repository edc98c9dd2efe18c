//! The command line of an application: its definition, and the dispatch to commands and worker processes.

use std::process::ExitCode;

use clap::{ArgMatches, Command, FromArgMatches, Subcommand};
use gateway::composition::{CompositionError, check_unique};
use gateway::plugin::Contents;
use gateway::subcommands::{BoxError, variants};
use rustix::fs::Mode;
use rustix::process::umask;
use server::commands::backups::Backups;
use server::commands::dev::Dev;
use server::commands::node::Node;
use server::commands::recover::Recover;
use tokio::runtime::Runtime;

use crate::App;
use crate::help::ProgramName;

const EXAMPLES: &str = "\
Examples:
  roost dev
  roost node --peers a:7400,b:7400,c:7400 --secret-file secret";

/// The commands that need the services and settings of a node.
#[derive(Debug, Subcommand)]
enum NodeCommand {
    /// Lists and verifies backups without a cluster; makes keys for their encryption.
    Backups(Backups),
    /// Starts a local development cluster.
    Dev(Dev),
    /// Starts a node, alone or as a member of a cluster.
    Node(Box<Node>),
    /// Makes a backup or a new cluster from stopped data folders, after the quorum is lost.
    Recover(Recover),
}

/// Runs the worker process or the command that the arguments name.
pub(crate) fn run(mut app: App) -> Result<ExitCode, BoxError> {
    let plugins = app.compose()?;
    let first = std::env::args_os().nth(1).unwrap_or_default();
    if let Some((_, main)) = plugins.processes.iter().find(|it| first == it.0) {
        return Ok(main());
    }
    let definition = define(&app, &plugins)?;
    let name = ProgramName::of(&definition);
    let line = definition.get_matches();
    let ended = Runtime::new()?.block_on(Box::pin(dispatch(app, plugins, &line)));
    ended.map_err(|error| name.in_text(&error.to_string()))?;
    Ok(ExitCode::SUCCESS)
}

pub(crate) fn define(app: &App, plugins: &Contents) -> Result<Command, CompositionError> {
    let mut commands = variants::<NodeCommand>();
    commands.extend(plugins.commands.iter().flat_map(|it| (it.define)()));
    let reserved = plugins.processes.iter().map(|it| it.0);
    let mut names: Vec<&str> = reserved.chain(["help"]).collect();
    names.extend(commands.iter().map(Command::get_name));
    check_unique("command", names.into_iter())?;

    // Commands with the same place are listed by name.
    let commands = commands.into_iter().map(|it| it.display_order(0));
    let mut program = app.help.clone().subcommands(commands).subcommand_required(true);
    let examples = app.examples.iter().fold(EXAMPLES.to_owned(), |all, it| all + "\n  " + it);
    program = program.arg_required_else_help(true).after_help(examples);
    if let Some(demo) = app.demo {
        program = program
            .mut_subcommand("dev", |dev| dev.mut_arg("demo", |it| it.hide(false).help(demo.help)));
    }
    Ok(ProgramName::of(&program).in_help(program))
}

async fn dispatch(app: App, plugins: Contents, line: &ArgMatches) -> Result<(), BoxError> {
    let is_named = |it: &Command| line.subcommand_name() == Some(it.get_name());
    let command = plugins.commands.iter().find(|it| (it.define)().iter().any(is_named));
    // Data, secrets and keys are for their owner only.
    if !command.is_some_and(|it| it.keeps_umask) {
        umask(Mode::RWXG | Mode::RWXO);
    }
    if let Some(command) = command {
        return (command.run)(line).await;
    }
    let demo = app.demo;
    let program = app.assemble(plugins)?;
    match NodeCommand::from_arg_matches(line)? {
        NodeCommand::Backups(backups) => backups.run(&program).await?,
        NodeCommand::Dev(dev) => dev.run(program, demo).await?,
        NodeCommand::Node(node) => node.run(program).await?,
        NodeCommand::Recover(recover) => recover.run(program).await?,
    }
    Ok(())
}
