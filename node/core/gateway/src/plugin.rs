//! Plugins: everything that a crate adds to an application, including its commands, and their composition.

use std::any::{Any, type_name};
use std::collections::BTreeSet;
use std::mem::take;
use std::panic::Location;
use std::path::Path;
use std::process::ExitCode;

use clap::{ArgMatches, Args, Command, FromArgMatches, Subcommand};
use config::{Config, Section, SettingError};
use entity::Service;
use entity::activity::ProvidedValues;
use entity::setting::SettingValues;
use futures::future::LocalBoxFuture;
use serde::de::DeserializeOwned;
use tracing_subscriber::{Layer, Registry};

use crate::job_runner::Worker;
use crate::nouns::Noun;
use crate::part::{ConfiguredPart, Part};

/// Services, parts, commands and worker processes that an application adds with one line.
///
/// Parts open in the order in which their plugins are added, except that [`with`](Self::with) and
/// [`after`](Self::after) put other plugins first.
#[must_use]
pub struct Plugin {
    pub(crate) name: &'static str,
    /// Distinguishes a plugin that is added twice from two plugins with the same name.
    pub(crate) origin: &'static Location<'static>,
    pub(crate) brought: Vec<Plugin>,
    pub(crate) after: Vec<&'static str>,
    pub(crate) contents: PluginContents,
}

/// The contents of a plugin, or of all plugins of an application.
#[derive(Default)]
pub struct PluginContents {
    /// Services. They are built lazily: worker processes and most commands do not need them.
    pub services: Vec<Box<dyn Iterator<Item = Service> + Send>>,
    pub sections: Vec<Section>,
    /// Protocols and workers, in the order in which they open.
    pub parts: Vec<ReadPart>,
    /// See [`Plugin::provide`]. Each has the name of its type.
    pub providers: Vec<(&'static str, ProvideFn)>,
    /// See [`Plugin::configure`].
    pub configure: Vec<ConfigureServicesFn>,
    /// See [`Plugin::dev`].
    pub dev: Vec<PrepareDev>,
    /// See [`Plugin::dev_help`].
    pub dev_help: Vec<&'static str>,
    /// See [`Plugin::nouns`].
    pub nouns: Vec<Noun>,
    /// See [`Plugin::verbs`].
    pub verbs: Vec<(&'static str, Subcommands)>,
    pub commands: Vec<Subcommands>,
    /// Worker processes, by the first argument that starts them.
    pub processes: Vec<(&'static str, ProcessMain)>,
    /// Receivers of the log of a node.
    pub log_layers: Vec<BoxedLogLayer>,
}

pub type ReadPart = Box<dyn Fn(&Config) -> Result<ConfiguredPart, SettingError> + Send>;

/// Makes a value from the configuration, and adds it to the others.
pub type ProvideFn = Box<dyn Fn(&Config, &mut ProvidedValues) -> Result<(), BoxError> + Send>;

/// Adapts services and their settings to the configuration.
pub type ConfigureServicesFn =
    fn(&Config, &mut [Service], &mut SettingValues) -> Result<(), SettingError>;

pub type PrepareDev = fn(&mut DevClusterSetup<'_>) -> Result<(), SettingError>;

/// The `main` of a worker process.
pub type ProcessMain = fn() -> ExitCode;

pub type BoxedLogLayer = Box<dyn Layer<Registry> + Send + Sync>;

/// The cluster that the command `dev` is about to start.
#[derive(Debug)]
pub struct DevClusterSetup<'a> {
    /// The configuration of the first node.
    pub config: &'a Config,
    /// The data folder of all nodes.
    pub data: &'a Path,
    /// For each node, its additional environment variables as name and value.
    pub variables: Vec<Vec<[String; 2]>>,
    /// Lines that `dev` prints when the cluster serves, as label and text.
    pub hints: Vec<(&'static str, String)>,
}

impl Plugin {
    /// An empty plugin. Its name is unique within an application.
    #[track_caller]
    pub fn new(name: &'static str) -> Self {
        let (brought, after, contents) = Default::default();
        Self { name, origin: Location::caller(), brought, after, contents }
    }

    /// Includes a plugin that this one needs, unless the application has it already. Its parts open first.
    pub fn with(mut self, plugin: Self) -> Self {
        self.after.push(plugin.name);
        self.brought.push(plugin);
        self
    }

    /// Opens its parts after those of another plugin, if the application has that one.
    pub fn after(mut self, plugin: &'static str) -> Self {
        self.after.push(plugin);
        self
    }

    /// Adds services. A service that several plugins add is registered once.
    pub fn services(
        mut self,
        services: impl IntoIterator<Item = Service, IntoIter: Send + 'static>,
    ) -> Self {
        self.contents.services.push(Box::new(services.into_iter()));
        self
    }

    /// Adds a part, with its sections of the configuration.
    pub fn part<P: Part>(mut self) -> Self {
        self.contents.sections.extend(P::SECTIONS);
        self.part_with(|config| P::read(config).map(ConfiguredPart::of))
    }

    /// Adds a part that a function builds. The function may be called more than once.
    pub fn part_with(
        mut self,
        read: impl Fn(&Config) -> Result<ConfiguredPart, SettingError> + Send + 'static,
    ) -> Self {
        self.contents.parts.push(Box::new(read));
        self
    }

    /// Adds a worker of a job queue, which runs on every node.
    pub fn worker(self, worker: Worker) -> Self {
        self.part_with(move |_| {
            let worker = worker.clone();
            Ok(ConfiguredPart::new(move |node| {
                node.workers.push(worker);
                Ok(())
            }))
        })
    }

    /// Provides a value to all activities and workers, by its type. `make` runs before the node opens its data folder,
    /// and an error of it ends the start. It runs more than once, and has no async runtime.
    pub fn provide<T: Any + Send + Sync>(
        mut self,
        make: impl Fn(&Config) -> Result<T, BoxError> + Send + 'static,
    ) -> Self {
        let provide: ProvideFn =
            Box::new(move |config, values| make(config).map(|it| values.insert(it)));
        self.contents.providers.push((type_name::<T>(), provide));
        self
    }

    /// Adds the section `[name]` to the configuration, and [provides](Self::provide) it as a `T`.
    pub fn settings<T: DeserializeOwned + Any + Send + Sync>(mut self, name: &'static str) -> Self {
        self.contents.sections.push(Section::table(name));
        self.provide(move |config| Ok(config.section::<T>(name)?))
    }

    /// Adapts routes and settings of services to the configuration, before a node starts. It may run more than once.
    pub fn configure(mut self, configure: ConfigureServicesFn) -> Self {
        self.contents.configure.push(configure);
        self
    }

    /// Gives the nodes of the command `dev` their defaults, such as a port for each.
    pub fn dev(mut self, prepare: PrepareDev) -> Self {
        self.contents.dev.push(prepare);
        self
    }

    /// Adds a paragraph to the help of the command `dev`, such as on the ports that the plugin opens.
    pub fn dev_help(mut self, paragraph: &'static str) -> Self {
        self.contents.dev_help.push(paragraph);
        self
    }

    /// Adds commands in the form `NOUN VERB`, which are derived from routes.
    pub fn nouns(mut self, nouns: &[Noun]) -> Self {
        self.contents.nouns.extend(nouns);
        self
    }

    /// Adds each variant of an enum as a verb of a [noun](Self::nouns). Only their owner can read the files that they
    /// create.
    pub fn verbs<A, F, E>(mut self, noun: &'static str, run: fn(A) -> F) -> Self
    where
        A: Subcommand + 'static,
        F: Future<Output = Result<(), E>> + 'static,
        E: Into<BoxError>,
    {
        self.contents.verbs.push((noun, Subcommands::all(run)));
        self
    }

    /// Adds a command with one line of help. Only their owner can read the files that it creates.
    ///
    /// If `run` is of another crate, let it return a boxed future: an `async fn` is compiled in the crate that boxes it.
    pub fn command<A, F, E>(
        mut self,
        name: &'static str,
        about: &'static str,
        run: fn(A) -> F,
    ) -> Self
    where
        A: Args + 'static,
        F: Future<Output = Result<(), E>> + 'static,
        E: Into<BoxError>,
    {
        self.contents.commands.push(Subcommands::one(name, about, run));
        self
    }

    /// Adds a command that creates the user's own files: they get the permissions of the user's umask.
    pub fn user_command<A, F, E>(
        mut self,
        name: &'static str,
        about: &'static str,
        run: fn(A) -> F,
    ) -> Self
    where
        A: Args + 'static,
        F: Future<Output = Result<(), E>> + 'static,
        E: Into<BoxError>,
    {
        let command = Subcommands { keeps_umask: true, ..Subcommands::one(name, about, run) };
        self.contents.commands.push(command);
        self
    }

    /// Adds each variant of an enum as a [`command`](Self::command).
    pub fn commands<A, F, E>(mut self, run: fn(A) -> F) -> Self
    where
        A: Subcommand + 'static,
        F: Future<Output = Result<(), E>> + 'static,
        E: Into<BoxError>,
    {
        self.contents.commands.push(Subcommands::all(run));
        self
    }

    /// Adds a worker process: started with this first argument, the program runs `main` and nothing else. It has no
    /// second thread by then, so it can confine itself.
    pub fn process(mut self, argument: &'static str, main: ProcessMain) -> Self {
        self.contents.processes.push((argument, main));
        self
    }

    /// Adds a receiver of the events that pass the log filter of a node.
    pub fn log_layer(mut self, layer: impl Layer<Registry> + Send + Sync) -> Self {
        self.contents.log_layers.push(Box::new(layer));
        self
    }
}

impl PluginContents {
    pub(crate) fn append(&mut self, other: Self) {
        let Self {
            services,
            sections,
            parts,
            providers,
            configure,
            dev,
            dev_help,
            nouns,
            verbs,
            commands,
            processes,
            log_layers,
        } = other;
        self.services.extend(services);
        self.sections.extend(sections);
        self.parts.extend(parts);
        self.providers.extend(providers);
        self.configure.extend(configure);
        self.dev.extend(dev);
        self.dev_help.extend(dev_help);
        self.nouns.extend(nouns);
        self.verbs.extend(verbs);
        self.commands.extend(commands);
        self.processes.extend(processes);
        self.log_layers.extend(log_layers);
    }
}

#[derive(Clone, Debug, Eq, PartialEq, thiserror::Error)]
pub enum CompositionError {
    #[error(
        "name_in_use: the application has the {what} `{name}` twice. Remove or rename one of them."
    )]
    NameInUse {
        /// The sort of thing, such as `plugin` or `command`.
        what: &'static str,
        name: String,
    },
    /// These plugins depend on each other in a cycle.
    #[error("plugin_cycle: the plugins {} each open after the next. Remove an `after`.", .0.join(", "))]
    Cycle(Vec<&'static str>),
}

/// Merges the contents of plugins and of those that they include.
pub fn compose(mut plugins: Vec<Plugin>) -> Result<PluginContents, CompositionError> {
    let mut at = 0;
    while at < plugins.len() {
        for brought in take(&mut plugins[at].brought) {
            if !plugins.iter().any(|it| (it.name, it.origin) == (brought.name, brought.origin)) {
                plugins.push(brought);
            }
        }
        at += 1;
    }
    check_unique("plugin", plugins.iter().map(|it| it.name))?;

    let mut all = PluginContents::default();
    while let Some(first) = plugins.first() {
        append(first.name, &mut plugins, &[], &mut all)?;
    }
    check_unique("worker process", all.processes.iter().map(|it| it.0))?;
    check_unique("provided value", all.providers.iter().map(|it| it.0))?;
    Ok(all)
}

/// Checks that no two things of one sort have the same name.
pub fn check_unique<'a>(
    what: &'static str,
    mut names: impl Iterator<Item = &'a str>,
) -> Result<(), CompositionError> {
    let mut seen = BTreeSet::new();
    let repeated = names.find(|it| !seen.insert(*it));
    repeated.map_or(Ok(()), |name| Err(CompositionError::NameInUse { what, name: name.to_owned() }))
}

/// Moves a plugin from `left` to `all`, after its dependencies. `waiting` has the plugins that have led to it.
fn append(
    name: &'static str,
    left: &mut Vec<Plugin>,
    waiting: &[&'static str],
    all: &mut PluginContents,
) -> Result<(), CompositionError> {
    let path = [waiting, &[name]].concat();
    if waiting.contains(&name) {
        return Err(CompositionError::Cycle(path));
    }
    let Some(at) = left.iter().position(|it| it.name == name) else { return Ok(()) };
    let plugin = left.remove(at);
    for earlier in plugin.after {
        append(earlier, left, &path, all)?;
    }
    all.append(plugin.contents);
    Ok(())
}

/// The error of a command, or of a provided value: a sentence that says what to do.
pub type BoxError = Box<dyn std::error::Error>;

/// Runs a command, given the matches of the whole command line.
pub type RunSubcommandFn =
    Box<dyn Fn(&ArgMatches) -> LocalBoxFuture<'static, Result<(), BoxError>> + Send>;

/// One or more commands. Their futures are boxed, so that their code is generated in the crate of the plugin, and not
/// again with every change to an application.
pub struct Subcommands {
    /// Builds their definitions.
    pub define: Box<dyn Fn() -> Vec<Command> + Send>,
    /// Runs the one that the command line names.
    pub run: RunSubcommandFn,
    /// Whether their files get the permissions that the user has chosen.
    pub keeps_umask: bool,
}

impl Subcommands {
    pub(crate) fn one<A, F, E>(name: &'static str, about: &'static str, run: fn(A) -> F) -> Self
    where
        A: Args + 'static,
        F: Future<Output = Result<(), E>> + 'static,
        E: Into<BoxError>,
    {
        // As clap shows doc comments.
        let about = about.trim_end_matches('.');
        let define =
            move || vec![A::augment_args(Command::new(name)).about(about).long_about(None)];
        let run: RunSubcommandFn = Box::new(move |line| {
            start(run, line.subcommand_matches(name).expect("the line names this command"))
        });
        Self { define: Box::new(define), run, keeps_umask: false }
    }

    pub(crate) fn all<A, F, E>(run: fn(A) -> F) -> Self
    where
        A: Subcommand + 'static,
        F: Future<Output = Result<(), E>> + 'static,
        E: Into<BoxError>,
    {
        let run: RunSubcommandFn = Box::new(move |line| start(run, line));
        Self { define: Box::new(variants::<A>), run, keeps_umask: false }
    }
}

/// The definitions of the variants of an enum.
pub fn variants<A: Subcommand>() -> Vec<Command> {
    A::augment_subcommands(Command::new("program")).get_subcommands().cloned().collect()
}

fn start<A, F, E>(
    run: fn(A) -> F,
    matches: &ArgMatches,
) -> LocalBoxFuture<'static, Result<(), BoxError>>
where
    A: FromArgMatches,
    F: Future<Output = Result<(), E>> + 'static,
    E: Into<BoxError>,
{
    let running = Box::pin(run(A::from_arg_matches(matches).unwrap_or_else(|error| error.exit())));
    Box::pin(async move { running.await.map_err(Into::into) })
}

#[cfg(test)]
mod tests {
    use super::*;

    /// A plugin whose worker process reveals its position in the order.
    fn named(name: &'static str) -> Plugin {
        Plugin::new(name).process(name, || ExitCode::SUCCESS)
    }

    #[test]
    fn plugins_count_once_and_follow_their_dependencies() {
        let cases = [
            (vec![named("b"), named("a")], "b a"),
            (vec![named("a").after("c"), named("b"), named("c")], "c a b"),
            (vec![named("a").after("absent")], "a"),
            (vec![named("a").with(named("b").with(named("c"))), named("d")], "c b a d"),
            (vec![named("a").with(named("c")), named("b").with(named("c")), named("c")], "c a b"),
        ];
        for (plugins, expected) in cases {
            let order: Vec<_> = compose(plugins).unwrap().processes.iter().map(|it| it.0).collect();
            assert_eq!(order.join(" "), expected);
        }
    }

    #[test]
    fn conflicts_are_named() {
        let cases = [
            (vec![named("a"), named("a")], "the plugin `a` twice"),
            (vec![named("a"), named("b").with(Plugin::new("a"))], "the plugin `a` twice"),
            (vec![named("a"), named("b").process("a", || ExitCode::FAILURE)], "process `a` twice"),
            (vec![named("a").after("b"), named("b").after("a")], "the plugins a, b, a each"),
        ];
        for (plugins, expected) in cases {
            let error = compose(plugins).err().expect(expected).to_string();
            assert!(error.contains(expected), "{error}");
        }
    }
}
