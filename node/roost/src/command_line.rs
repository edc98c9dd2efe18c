//! The command line of an application: its definition, and the dispatch to commands and worker processes.

use std::io::{self, Write};
use std::mem::take;
use std::pin::Pin;
use std::process::ExitCode;

use clap::error::{ContextKind, ContextValue};
use clap::{ArgMatches, Command, FromArgMatches, Subcommand};
use clap_complete::{Shell, generate};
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
use crate::grammar::tree::{CommandTree, VerbAction, missing_verb};
use crate::help::ProgramName;

const EXAMPLES: &str = "\
Examples:
  roost dev
  roost node --peers a:7400,b:7400,c:7400 --secret-file secret";

/// The umask of commands: data, secrets and keys are for their owner only.
const OWNER_ONLY: Mode = Mode::RWXG.union(Mode::RWXO);

/// The commands that need the services and settings of a node.
#[derive(Debug, Subcommand)]
enum NodeCommand {
    /// Makes, lists and verifies backups; makes keys for their encryption.
    Backups(Backups),
    /// Starts a local development cluster.
    Dev(Dev),
    /// Starts a node, alone or as a member of a cluster.
    Node(Box<Node>),
    /// Makes a backup or a new cluster from data folders, after the quorum is lost.
    Recover(Recover),
}

/// Runs the worker process or the command that the arguments name.
pub(crate) fn run(mut app: App) -> Result<ExitCode, BoxError> {
    let plugins = app.compose()?;
    let first = std::env::args_os().nth(1).unwrap_or_default();
    if let Some((_, main)) = plugins.processes.iter().find(|it| first == it.0) {
        return Ok(main());
    }
    let commands = define(&app, &plugins)?;
    let name = ProgramName::of(&commands, &plugins.nouns);
    // Commands come before nouns: no new verb can change the meaning of a line, and most lines need no services.
    let running: Pin<Box<dyn Future<Output = _>>> = match commands.clone().try_get_matches() {
        Ok(line) => Box::pin(dispatch(app, plugins, line)),
        Err(refusal) => Box::pin(dispatch_verb(app, plugins, commands, refusal)),
    };
    Runtime::new()?.block_on(running).map_err(|error| name.in_text(&error.to_string()))?;
    Ok(ExitCode::SUCCESS)
}

/// The command line as help and completions show it.
pub(crate) fn shown(app: App, mut plugins: Contents) -> Result<Command, BoxError> {
    let (root, commands, nouns) = (root(&app), define(&app, &plugins)?, take(&mut plugins.nouns));
    let verbs = take(&mut plugins.verbs);
    let program = app.assemble(plugins)?;
    let tree = CommandTree::new(root, &commands, &nouns, &verbs, program.services());
    Ok(ProgramName::of(&commands, &nouns).in_help(tree.definition))
}

/// The program without its commands.
fn root(app: &App) -> Command {
    let examples = app.examples.iter().fold(EXAMPLES.to_owned(), |all, it| all + "\n  " + it);
    app.help.clone().subcommand_required(true).arg_required_else_help(true).after_help(examples)
}

/// The program with its commands, but without the nouns.
fn define(app: &App, plugins: &Contents) -> Result<Command, CompositionError> {
    let mut commands = variants::<NodeCommand>();
    commands.extend(plugins.commands.iter().flat_map(|it| (it.define)()));
    let reserved = plugins.processes.iter().map(|it| it.0);
    let mut names: Vec<&str> = reserved.chain(["help"]).collect();
    names.extend(commands.iter().map(Command::get_name));
    check_unique("command", names.into_iter())?;

    let program = root(app).subcommands(commands).mut_subcommand("dev", |mut dev| {
        if let Some(demo) = app.demo {
            dev = dev.mut_arg("demo", |it| it.hide(false).help(demo.help));
        }
        let examples = dev.get_after_help().map_or_default(ToString::to_string);
        dev.after_help(plugins.dev_help.iter().fold(examples, |all, it| all + "\n\n" + it))
    });
    Ok(ProgramName::of(&program, &plugins.nouns).in_help(program))
}

/// Runs a line that the `commands` have refused as `NOUN VERB`, or prints the help or the error.
async fn dispatch_verb(
    app: App,
    mut plugins: Contents,
    commands: Command,
    refusal: clap::Error,
) -> Result<(), BoxError> {
    let first = std::env::args_os().skip(1).find(|it| it != "help").unwrap_or_default();
    let (root, nouns, verbs) = (root(&app), take(&mut plugins.nouns), take(&mut plugins.verbs));
    let program = app.assemble(plugins)?;
    // Schemas take time, so a line that names a noun or a command defines no other noun.
    let named: Vec<_> = nouns.iter().copied().filter(|it| first == it.name).collect();
    let is_named = !named.is_empty() || commands.find_subcommand(&first).is_some();
    let needed = if is_named { &named } else { &nouns };
    let CommandTree { definition, actions } =
        CommandTree::new(root, &commands, needed, &verbs, program.services());
    let mut definition = ProgramName::of(&commands, &nouns).in_help(definition);

    let line = definition.try_get_matches_from_mut(std::env::args_os()).unwrap_or_else(|error| {
        let error = if is_named {
            missing_verb(&definition).unwrap_or(error)
        } else {
            suggest_verbs(error, &definition)
        };
        error.exit()
    });
    let (noun, given) = line.subcommand().expect("a command is required");
    if let Ok(Some(shell)) = given.try_get_one::<Shell>("SHELL") {
        // The generator panics on a closed output.
        let mut script = Vec::new();
        generate(*shell, &mut definition, commands.get_name(), &mut script);
        return Ok(io::stdout().write_all(&script)?);
    }
    let Some((verb, arguments)) = given.subcommand() else { refusal.exit() };
    match actions.get(&(noun, verb.to_owned())) {
        Some(VerbAction::Route(route)) => route.run(arguments).await,
        Some(VerbAction::Plugin(verbs)) => {
            umask(OWNER_ONLY);
            (verbs.run)(given).await
        }
        None => refusal.exit(),
    }
}

/// Suggests, for an unknown command, the verbs of that name. Failing those and similar names, it suggests the commands
/// whose summary has the word.
fn suggest_verbs(mut error: clap::Error, program: &Command) -> clap::Error {
    let Some(ContextValue::String(word)) = error.get(ContextKind::InvalidSubcommand) else {
        return error;
    };
    let nouns = program.get_subcommands().filter(|it| it.find_subcommand(word).is_some());
    let mut lines: Vec<_> = nouns.map(|it| format!("{} {word}", it.get_name())).collect();
    if lines.is_empty() && error.get(ContextKind::SuggestedSubcommand).is_none() {
        let mentions = |command: &&Command| {
            let summary = command.get_about().map_or_default(ToString::to_string);
            summary.split([' ', ',', ';']).any(|it| it.eq_ignore_ascii_case(word))
        };
        lines.extend(program.get_subcommands().filter(mentions).map(|it| it.get_name().to_owned()));
    }
    if !lines.is_empty() {
        error.insert(ContextKind::SuggestedSubcommand, ContextValue::Strings(lines));
    }
    error
}

async fn dispatch(app: App, plugins: Contents, line: ArgMatches) -> Result<(), BoxError> {
    let is_named = |it: &Command| line.subcommand_name() == Some(it.get_name());
    let command = plugins.commands.iter().find(|it| (it.define)().iter().any(is_named));
    if !command.is_some_and(|it| it.keeps_umask) {
        umask(OWNER_ONLY);
    }
    if let Some(command) = command {
        return (command.run)(&line).await;
    }
    let demo = app.demo;
    let program = app.assemble(plugins)?;
    match NodeCommand::from_arg_matches(&line)? {
        NodeCommand::Backups(backups) => backups.run(&program).await?,
        NodeCommand::Dev(dev) => dev.run(program, demo).await?,
        NodeCommand::Node(node) => node.run(program).await?,
        NodeCommand::Recover(recover) => recover.run(program).await?,
    }
    Ok(())
}
