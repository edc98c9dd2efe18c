//! Plugins: everything that a crate adds to an application, as one value.

use std::panic::Location;
use std::path::Path;
use std::process::ExitCode;

use clap::{Args, Subcommand};
use config::{Config, Section, SettingError};
use entity::Service;
use entity::setting::Settings;
use tracing_subscriber::{Layer, Registry};

use crate::job_runner::Worker;
use crate::nouns::Noun;
use crate::part::{Configured, Part};
use crate::subcommands::{BoxError, Subcommands};

/// Services, parts, commands and worker processes that an application adds with one line.
///
/// Parts open in the order in which their plugins are added, except that [`with`](Self::with) and
/// [`after`](Self::after) put other plugins first.
#[must_use]
pub struct Plugin {
    pub(crate) name: &'static str,
    /// Tells a plugin that is brought twice from two plugins of one name.
    pub(crate) origin: &'static Location<'static>,
    pub(crate) brought: Vec<Plugin>,
    pub(crate) after: Vec<&'static str>,
    pub(crate) contents: Contents,
}

/// The contents of a plugin, or of all plugins of an application.
#[derive(Default)]
pub struct Contents {
    /// Services. They are made when a node needs them: worker processes and most commands do not.
    pub services: Vec<Box<dyn Iterator<Item = Service> + Send>>,
    /// Sections of the configuration.
    pub sections: Vec<Section>,
    /// Protocols and workers, in the order in which they open.
    pub parts: Vec<ReadPart>,
    /// See [`Plugin::configure`].
    pub configure: Vec<Configure>,
    /// See [`Plugin::dev`].
    pub dev: Vec<PrepareDev>,
    /// See [`Plugin::dev_help`].
    pub dev_help: Vec<&'static str>,
    /// See [`Plugin::nouns`].
    pub nouns: Vec<Noun>,
    /// See [`Plugin::verbs`].
    pub verbs: Vec<(&'static str, Subcommands)>,
    /// Commands of the program.
    pub commands: Vec<Subcommands>,
    /// Worker processes, by the first argument that starts them.
    pub processes: Vec<(&'static str, ProcessMain)>,
    /// Receivers of the log of a node.
    pub log_layers: Vec<LogLayer>,
}

/// Reads the settings of a part.
pub type ReadPart = Box<dyn Fn(&Config) -> Result<Configured, SettingError> + Send>;

/// Adapts services and their settings to the configuration.
pub type Configure = fn(&Config, &mut [Service], &mut Settings) -> Result<(), SettingError>;

/// Prepares a development cluster.
pub type PrepareDev = fn(&mut DevCluster<'_>) -> Result<(), SettingError>;

/// The `main` of a worker process.
pub type ProcessMain = fn() -> ExitCode;

/// A receiver of log events.
pub type LogLayer = Box<dyn Layer<Registry> + Send + Sync>;

/// The cluster that the command `dev` is about to start.
#[derive(Debug)]
pub struct DevCluster<'a> {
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

    /// Brings along a plugin that this one needs, unless the application has it already. Its parts open first.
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

    /// Adds services. A service that several plugins add counts once.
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
        self.part_with(|config| P::read(config).map(Configured::of))
    }

    /// Adds a part that a function makes. The function may be called more than once.
    pub fn part_with(
        mut self,
        read: impl Fn(&Config) -> Result<Configured, SettingError> + Send + 'static,
    ) -> Self {
        self.contents.parts.push(Box::new(read));
        self
    }

    /// Adds a worker of a job queue, which runs on every node.
    pub fn worker(self, worker: Worker) -> Self {
        self.part_with(move |_| {
            let worker = worker.clone();
            Ok(Configured::new(move |node| {
                node.workers.push(worker);
                Ok(())
            }))
        })
    }

    /// Adapts routes and settings of services to the configuration, before a node starts. It may run more than once.
    pub fn configure(mut self, configure: Configure) -> Self {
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

impl Contents {
    pub(crate) fn append(&mut self, other: Self) {
        let Self {
            services,
            sections,
            parts,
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
