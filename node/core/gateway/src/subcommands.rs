//! Commands that plugins add to the command line.

use clap::{ArgMatches, Args, Command, FromArgMatches, Subcommand};
use futures::future::LocalBoxFuture;

/// The error of a command: a sentence that says what to do.
pub type BoxError = Box<dyn std::error::Error>;

/// Runs a command, given the matches of the whole command line.
pub type Run = Box<dyn Fn(&ArgMatches) -> LocalBoxFuture<'static, Result<(), BoxError>> + Send>;

/// One or more commands. Their futures are boxed, so that their code is generated in the crate of the plugin, and not
/// again with every change to an application.
pub struct Subcommands {
    /// Makes their definitions.
    pub define: Box<dyn Fn() -> Vec<Command> + Send>,
    /// Runs the one that the command line names.
    pub run: Run,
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
        let run: Run = Box::new(move |line| {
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
        let run: Run = Box::new(move |line| start(run, line));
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
