//! The application builder [`App`], and its command line: definition, dispatch and help.

use std::any::Any;
use std::io::{self, Write};
use std::mem::take;
use std::pin::Pin;
use std::process::ExitCode;
use std::thread::available_parallelism;

use authentication::Authentication;
use clap::builder::StyledStr;
use clap::error::{ContextKind, ContextValue};
use clap::{ArgMatches, Command, FromArgMatches, Subcommand};
use clap_complete::{Shell, generate};
use config::Config;
use entity::Service;
use entity::application::{Application, BUILTIN};
use gateway::Plugin;
use gateway::job_runner::Worker;
use gateway::nouns::Noun;
use gateway::plugin::{
    BoxError, CompositionError, PluginContents, check_unique, compose, variants,
};
use rustix::fs::Mode;
use rustix::process::umask;
use serde::de::DeserializeOwned;
use server::commands::backups::OfflineBackupsArgs;
use server::commands::demo::Demo;
use server::commands::dev::DevArgs;
use server::commands::node::NodeArgs;
use server::commands::recover::RecoverArgs;
use server::launch::Program;
use tokio::runtime::{Builder, Runtime};

use crate::grammar::tree::{CommandTree, VerbAction, missing_verb};
use crate::typescript::ClientArgs;
use crate::{activities, plugins};

/// Longest name of an application, in bytes. It is a part of file names.
const NAME_BYTES_MAX: usize = 32;

/// An application: its services and plugins, and the program that runs them.
///
/// Every application has entities with timers, jobs, live channels, rate limits, keys, an audit log, `OpenAPI`,
/// metrics and backups. Its program has the commands `dev` and `node`, and those of operators.
///
/// ```no_run
/// use roost::jobs::api::QueueId;
/// use roost::worker::Worker;
/// use roost::{App, Plugin, Service, clap};
///
/// #[derive(clap::Args)]
/// struct Greet {
///     name: String,
/// }
///
/// async fn greet(Greet { name }: Greet) -> std::io::Result<()> {
///     println!("Hello, {name}.");
///     Ok(())
/// }
///
/// fn main() -> std::process::ExitCode {
///     let receipts = Worker::new(QueueId::system("orders.receipts"), |job, _| async move {
///         println!("sending the receipt {}", job.key());
///         Ok(())
///     });
///     App::new("shop")
///         .release(2)
///         .service(Service::new("orders").needs("accounts"))
///         .worker(receipts)
///         .with(roost::accounts())
///         .with(Plugin::new("greeting").command("greet", "Says hello.", greet))
///         .main()
/// }
/// ```
#[must_use]
pub struct App {
    application: Application,
    is_platform: bool,
    has_authentication: bool,
    services: Vec<Service>,
    /// Collects the services and workers that are added without a plugin.
    own: Plugin,
    plugins: Vec<Plugin>,
    pub(crate) help: Command,
    pub(crate) examples: Vec<&'static str>,
    pub(crate) demo: Option<Demo>,
}

impl App {
    /// Creates an application at release 1. Its name has up to 32 lowercase letters, digits, `-` and `_`, and begins
    /// with a letter. A cluster stores the name, and refuses programs with another name.
    pub fn new(name: &'static str) -> Self {
        Self {
            application: Application { name, release: 1, retired: Vec::new() },
            is_platform: false,
            has_authentication: false,
            services: Vec::new(),
            own: Plugin::new("application"),
            plugins: Vec::new(),
            help: Command::new(name),
            examples: Vec::new(),
            demo: None,
        }
    }

    /// The base of roost's own program, whose release number is that of the runtime.
    #[doc(hidden)]
    pub fn platform() -> Self {
        Self { is_platform: true, ..Self::new(BUILTIN) }
    }

    /// Sets the release. Raise it when a stored type gets a new version, restart the nodes one by one, and run the
    /// command `finalize`. The command `dev` finalizes by itself.
    pub fn release(mut self, release: u16) -> Self {
        self.application.release = release;
        self
    }

    /// Declares that an entity kind was removed on purpose. Otherwise a node refuses to start if it lacks a kind that
    /// its cluster has.
    pub fn retire(mut self, kind: &'static str) -> Self {
        self.application.retired.push(kind);
        self
    }

    /// Adds a service. Its name is unique within the application.
    pub fn service(mut self, service: Service) -> Self {
        self.services.push(service);
        self
    }

    /// Adds the services of a crate. A service that other crates or plugins also add is registered once.
    pub fn services(
        mut self,
        services: impl IntoIterator<Item = Service, IntoIter: Send + 'static>,
    ) -> Self {
        self.own = self.own.services(services);
        self
    }

    /// Adds a worker of a job queue, which runs on every node. Unlike a handler, it may wait and do I/O.
    pub fn worker(mut self, worker: Worker) -> Self {
        self.own = self.own.worker(worker);
        self
    }

    /// Provides a value, such as the client of a database, to all activities and workers. An activity takes it as a
    /// parameter `&T`, and a worker with [`JobHandle::provided`](crate::worker::JobHandle::provided).
    ///
    /// `make` runs before the node opens its data folder, and an error of it ends the start. It runs more than once, and
    /// has no async runtime: open connections when they are first used.
    pub fn provide<T: Any + Send + Sync>(
        mut self,
        make: impl Fn(&Config) -> Result<T, BoxError> + Send + 'static,
    ) -> Self {
        self.own = self.own.provide(make);
        self
    }

    /// Adds the section `[name]` to the configuration, and [provides](Self::provide) it as a `T`. The environment has it as
    /// `ROOST_NAME='{key = "value"}'`, so the name has only small letters, digits and `_`. An unknown key ends the start.
    pub fn settings<T: DeserializeOwned + Any + Send + Sync>(mut self, name: &'static str) -> Self {
        self.own = self.own.settings::<T>(name);
        self
    }

    /// Adds a plugin, and the plugins that it includes.
    pub fn with(mut self, plugin: Plugin) -> Self {
        self.plugins.push(plugin);
        self
    }

    /// Maps bearer tokens to users, by a [`Jwt`](crate::auth::Jwt) or an async function. Without it and without
    /// [`accounts()`](crate::accounts()), routes that need a user work only under `dev`, with the token `dev-NAME`.
    pub fn authenticate(mut self, authentication: impl Into<Authentication>) -> Self {
        self.has_authentication = true;
        let authentication: Authentication = authentication.into();
        let plugin = Plugin::new("authentication").after("proxy");
        self.with(plugin.part_with(move |_| Ok(authentication.clone().part())))
    }

    /// Sets the first line of the help.
    pub fn about(mut self, about: &'static str) -> Self {
        self.help = self.help.about(about);
        self
    }

    /// Adds the flag `--version`, usually with `env!("CARGO_PKG_VERSION")`.
    pub fn version(mut self, version: &'static str) -> Self {
        self.help = self.help.version(version);
        self
    }

    /// Adds a command line to the examples of the help.
    pub fn example(mut self, line: &'static str) -> Self {
        self.examples.push(line);
        self
    }

    /// Adds sample data, which `dev --demo` writes.
    pub fn demo(mut self, demo: Demo) -> Self {
        self.demo = Some(demo);
        self
    }

    /// Parses the command line, and runs the command. Call it from `main`, outside any async runtime.
    pub fn main(self) -> ExitCode {
        let name = self.application.name;
        config::program::set_name(name);
        run(self).unwrap_or_else(|error| {
            eprintln!("{name}: {error}");
            ExitCode::FAILURE
        })
    }

    /// The definition of the command line, for shell completions and manual pages.
    ///
    /// # Errors
    ///
    /// The name is invalid, or plugins or commands conflict.
    pub fn command_line(mut self) -> Result<Command, BoxError> {
        let plugins = self.compose()?;
        shown(self, plugins)
    }

    /// The program of a node, for tests that start one within their process.
    ///
    /// # Errors
    ///
    /// The name is invalid, or plugins or services conflict.
    #[doc(hidden)]
    pub fn program(mut self) -> Result<Program, BoxError> {
        let plugins = self.compose()?;
        Ok(self.assemble(plugins)?)
    }

    /// Takes the added plugins, and combines them with the built-in ones.
    fn compose(&mut self) -> Result<PluginContents, BoxError> {
        let mut own = std::mem::replace(&mut self.own, Plugin::new("application"));
        if !self.is_platform {
            check_name(self.application.name)?;
            own = own.configure(plugins::restrict_registration);
        }
        let all = [plugins::first(), own].into_iter().chain(take(&mut self.plugins));
        Ok(compose(all.chain(plugins::last()).collect())?)
    }

    fn assemble(self, mut plugins: PluginContents) -> Result<Program, CompositionError> {
        let providers = take(&mut plugins.providers);
        plugins.sections.push(activities::SECTION);
        let application = (!self.is_platform).then_some(self.application);
        let mut program = Program::new(application, self.services, plugins)?;
        program.read_activities =
            Some(Box::new(move |config, services| activities::read(config, services, &providers)));
        if !self.has_authentication && program.services().iter().all(|it| it.name != "accounts") {
            program.development_users = Some(authentication::development_users);
        }
        Ok(program)
    }
}

fn check_name(name: &str) -> Result<(), String> {
    let is_allowed = |it: u8| matches!(it, b'a'..=b'z' | b'0'..=b'9' | b'-' | b'_');
    let begins_well = name.starts_with(|it: char| it.is_ascii_lowercase());
    if begins_well
        && name != BUILTIN
        && name.len() <= NAME_BYTES_MAX
        && name.bytes().all(is_allowed)
    {
        return Ok(());
    }
    Err(format!(
        "application_name_invalid: {name:?} is no name for an application. Use up to {NAME_BYTES_MAX} small letters, \
         digits, - and _, and begin with a letter. The name {BUILTIN} is taken."
    ))
}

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
    Backups(OfflineBackupsArgs),
    /// Writes a typed client of the application's routes and channels.
    Client(ClientArgs),
    /// Starts a local development cluster.
    Dev(DevArgs),
    /// Starts a node, alone or as a member of a cluster.
    Node(Box<NodeArgs>),
    /// Makes a backup or a new cluster from data folders, after the quorum is lost.
    Recover(RecoverArgs),
}

/// Runs the worker process or the command that the command line names.
pub(crate) fn run(mut app: App) -> Result<ExitCode, BoxError> {
    let plugins = app.compose()?;
    let first = std::env::args_os().nth(1).unwrap_or_default();
    if let Some((_, main)) = plugins.processes.iter().find(|it| first == it.0) {
        return Ok(main());
    }
    let commands = define(&app, &plugins)?;
    let name = ProgramName::of(&commands, &plugins.nouns);
    // Commands take precedence over nouns: no new verb can change the meaning of a command line, and most command lines
    // need no services.
    let running: Pin<Box<dyn Future<Output = _>>> = match commands.clone().try_get_matches() {
        Ok(line) => Box::pin(dispatch(app, plugins, line)),
        Err(refusal) => Box::pin(dispatch_verb(app, plugins, commands, refusal)),
    };
    let runtime = if first == "node" { gateway_runtime() } else { Runtime::new() }?;
    runtime.block_on(running).map_err(|error| name.in_text(&error.to_string()))?;
    Ok(ExitCode::SUCCESS)
}

/// The threads that serve the clients of a node. They leave a processor to replication and shards: further threads
/// would wake each other for work that no processor is free to do. There are at least two, because with one a busy
/// client delays the others more.
fn gateway_runtime() -> io::Result<Runtime> {
    let mut builder = Builder::new_multi_thread();
    // Tokio reads this variable itself, unless it is given a number.
    if std::env::var_os("TOKIO_WORKER_THREADS").is_none() {
        builder.worker_threads(available_parallelism().map_or(2, |it| (it.get() - 1).max(2)));
    }
    builder.enable_all().build()
}

/// The command line as help and completions show it.
pub(crate) fn shown(app: App, mut plugins: PluginContents) -> Result<Command, BoxError> {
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
fn define(app: &App, plugins: &PluginContents) -> Result<Command, CompositionError> {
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

/// Runs a command line that the `commands` have rejected as `NOUN VERB`, or prints the help or the error.
async fn dispatch_verb(
    app: App,
    mut plugins: PluginContents,
    commands: Command,
    refusal: clap::Error,
) -> Result<(), BoxError> {
    let first = std::env::args_os().skip(1).find(|it| it != "help").unwrap_or_default();
    let (root, nouns, verbs) = (root(&app), take(&mut plugins.nouns), take(&mut plugins.verbs));
    let program = app.assemble(plugins)?;
    // Generating schemas is slow, so a command line that names a noun or a command defines no other noun.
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

async fn dispatch(app: App, plugins: PluginContents, line: ArgMatches) -> Result<(), BoxError> {
    let is_named = |it: &Command| line.subcommand_name() == Some(it.get_name());
    let command = plugins.commands.iter().find(|it| (it.define)().iter().any(is_named));
    // A generated client is the user's own source file.
    if !command.map_or(line.subcommand_name() == Some("client"), |it| it.keeps_umask) {
        umask(OWNER_ONLY);
    }
    if let Some(command) = command {
        return (command.run)(&line).await;
    }
    let demo = app.demo;
    let program = app.assemble(plugins)?;
    match NodeCommand::from_arg_matches(&line)? {
        NodeCommand::Backups(backups) => backups.run(&program).await?,
        NodeCommand::Client(client) => {
            client.run(program.into_services(), App::platform().program()?.services())?;
        }
        NodeCommand::Dev(dev) => dev.run(program, demo).await?,
        NodeCommand::Node(node) => node.run(program).await?,
        NodeCommand::Recover(recover) => recover.run(program).await?,
    }
    Ok(())
}

const WRITTEN: &str = "roost ";

/// Puts the application's name into help and errors, whose texts are written for the program `roost`.
pub(crate) struct ProgramName {
    name: String,
    commands: Vec<String>,
}

impl ProgramName {
    pub(crate) fn of(program: &Command, nouns: &[Noun]) -> Self {
        let commands = program.get_subcommands().map(Command::get_name).chain(["completions"]);
        let commands = commands.chain(nouns.iter().map(|it| it.name)).map(str::to_owned).collect();
        Self { name: program.get_name().to_owned(), commands }
    }

    /// Leaves the word alone in paths, and where no command follows.
    fn in_text(&self, text: &str) -> String {
        let mut renamed = text.to_owned();
        for (at, _) in text.rmatch_indices(WRITTEN) {
            let end = at + WRITTEN.len();
            let is_word = at == 0 || text[..at].ends_with([' ', '\n', '`', '(']);
            let next =
                text[end..].split(|it: char| !it.is_ascii_alphanumeric() && it != '-').next();
            if is_word && self.commands.iter().any(|it| Some(it.as_str()) == next) {
                renamed.replace_range(at..end - 1, &self.name);
            }
        }
        renamed
    }

    /// Replaces the name in the help of a command, its flags and its subcommands.
    fn in_help(&self, mut command: Command) -> Command {
        let rename = |text: &StyledStr| self.in_text(&text.to_string());
        if let Some(text) = command.get_about().map(rename) {
            command = command.about(text);
        }
        if let Some(text) = command.get_long_about().map(rename) {
            command = command.long_about(text);
        }
        if let Some(text) = command.get_after_help().map(rename) {
            command = command.after_help(text);
        }
        command.mut_subcommands(|it| self.in_help(it)).mut_args(|mut flag| {
            if let Some(text) = flag.get_help().map(rename) {
                flag = flag.help(text);
            }
            if let Some(text) = flag.get_long_help().map(rename) {
                flag = flag.long_help(text);
            }
            flag
        })
    }
}
