//! The builder of applications.

use std::mem::take;
use std::process::ExitCode;

use authentication::Authentication;
use clap::Command;
use entity::Service;
use entity::application::{Application, BUILTIN};
use gateway::Plugin;
use gateway::composition::{CompositionError, compose};
use gateway::job_runner::Worker;
use gateway::plugin::Contents;
use gateway::subcommands::BoxError;
use server::commands::demo::Demo;
use server::program::Program;

use crate::{command_line, plugins};

/// Longest name of an application, in bytes. It is a part of file names.
const NAME_BYTES_MAX: usize = 32;

/// An application: its services and plugins, and the program that runs them.
///
/// Every application has entities with timers, jobs, sagas, live channels, rate limits, keys, an audit log, `OpenAPI`,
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
    /// Holds what is added without a plugin.
    own: Plugin,
    plugins: Vec<Plugin>,
    pub(crate) help: Command,
    pub(crate) examples: Vec<&'static str>,
    pub(crate) demo: Option<Demo>,
}

impl App {
    /// An application at release 1. Its name has up to 32 small letters, digits, `-` and `_`, and begins with a letter.
    /// A cluster stores the name, and refuses programs of another.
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

    /// The start of roost's own program, whose releases are those of the runtime.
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

    /// Names a kind that was removed on purpose. Otherwise a node that lacks a kind of its cluster does not start.
    pub fn retire(mut self, kind: &'static str) -> Self {
        self.application.retired.push(kind);
        self
    }

    /// Adds a service. Its name is unique within the application.
    pub fn service(mut self, service: Service) -> Self {
        self.services.push(service);
        self
    }

    /// Adds the services of a crate. A service that other crates or plugins bring too counts once.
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

    /// Adds a plugin, and those that it brings along.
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

    /// Reads the command line, and does what it says. Call it from `main`, outside of every async runtime.
    pub fn main(self) -> ExitCode {
        let name = self.application.name;
        config::program::set_name(name);
        command_line::run(self).unwrap_or_else(|error| {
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
        command_line::shown(self, plugins)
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

    /// Takes the plugins out, and joins them with those of every application.
    pub(crate) fn compose(&mut self) -> Result<Contents, BoxError> {
        let mut own = std::mem::replace(&mut self.own, Plugin::new("application"));
        if !self.is_platform {
            check_name(self.application.name)?;
            own = own.configure(plugins::restrict_registration);
        }
        let all = [plugins::first(), own].into_iter().chain(take(&mut self.plugins));
        Ok(compose(all.chain(plugins::last()).collect())?)
    }

    pub(crate) fn assemble(self, plugins: Contents) -> Result<Program, CompositionError> {
        let application = (!self.is_platform).then_some(self.application);
        let mut program = Program::new(application, self.services, plugins)?;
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
