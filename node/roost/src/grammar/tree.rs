//! The commands that help and completions show.

use std::collections::{BTreeMap, BTreeSet};

use clap::builder::{PossibleValuesParser, TypedValueParser};
use clap::{Arg, Command};
use clap_complete::Shell;
use entity::Service;
use gateway::nouns::{Noun, Verb, VerbTarget};

use super::groups::with_headings;
use super::respelling::Respelling;
use super::route_verb::RouteVerb;

/// The flags that say where a command connects, and with which credential.
pub(super) const CONNECTION: [&str; 5] = ["to", "ca_file", "token_file", "secret_file", "config"];

/// The command that stays in the help although a verb runs it.
const SHORTCUT: &str = "status";

/// The commands of a program in the grammar `NOUN VERB`.
pub(crate) struct Tree<'a> {
    pub(crate) definition: Command,
    /// By noun and verb. The verbs that a command defines itself are not among them.
    pub(crate) actions: BTreeMap<(&'a str, &'a str), Action<'a>>,
}

/// A verb whose target the application has.
pub(crate) enum Action<'a> {
    Command(Respelling<'a>),
    Route(RouteVerb<'a>),
}

impl<'a> Tree<'a> {
    /// Adds to `root` the nouns, and those of the `commands` that no verb stands for.
    pub(crate) fn new(
        root: Command,
        commands: &'a Command,
        nouns: &[Noun],
        services: &'a [Service],
    ) -> Self {
        let all = [completions()].into_iter().chain(commands.get_subcommands().cloned());
        let mut shown: BTreeMap<_, _> = all.map(|it| (it.get_name().to_owned(), it)).collect();
        let (mut actions, mut replaced) = (BTreeMap::new(), BTreeSet::new());
        for noun in nouns {
            let mut command = match (noun.about, shown.get(noun.name)) {
                (Some(about), None) => Command::new(noun.name).about(about),
                (None, Some(extended)) => without_flags(noun.name, extended),
                (Some(_), Some(_)) | (None, None) => continue,
            };
            for verb in noun.verbs {
                let Some(action) = Action::find(verb, commands, services) else { continue };
                let words = format!("  {} {} {}", root.get_name(), noun.name, verb.name);
                let mut defined = match &action {
                    Action::Command(it) => {
                        let name = it.command.get_name();
                        replaced.extend((name != noun.name && name != SHORTCUT).then_some(name));
                        it.define(&words)
                    }
                    Action::Route(it) => it.define(&words),
                };
                if let Some(about) = verb.about {
                    defined = defined.about(about).long_about(None);
                }
                let place = command.get_subcommands().count();
                command = command.subcommand(defined.display_order(place));
                actions.insert((noun.name, verb.name), action);
            }
            if command.has_subcommands() {
                let command = command.subcommand_required(true).arg_required_else_help(true);
                shown.insert(noun.name.to_owned(), with_examples(command));
            }
        }
        let shown = shown.into_values().filter(|it| !replaced.contains(it.get_name()));
        let shown = shown.map(|it| {
            let earlier = commands.find_subcommand(it.get_name());
            let words = earlier.map_or_default(|earlier| unlisted(earlier, &it));
            with_spellings(group_flags(it), &words)
        });
        let words: Vec<_> = replaced.iter().map(ToString::to_string).collect();
        let root = with_spellings(root, &words);
        Self { definition: with_headings(root.subcommands(shown)), actions }
    }
}

impl<'a> Action<'a> {
    fn find(verb: &'a Verb, commands: &'a Command, services: &'a [Service]) -> Option<Self> {
        match verb.target {
            VerbTarget::Command(words) => {
                let command = commands.find_subcommand(words.split(' ').next()?)?;
                Some(Self::Command(Respelling { verb, words, command }))
            }
            VerbTarget::Route(route) => {
                let wanted = route.split_once(' ')?;
                let mut routes = services.iter().flat_map(|it| &it.routes);
                let route = routes.find(|it| (it.method.name(), it.path) == wanted)?;
                Some(Self::Route(RouteVerb::new(verb, route)))
            }
        }
    }
}

fn completions() -> Command {
    let shells = PossibleValuesParser::new(["bash", "fish", "zsh"]);
    let shell = Arg::new("SHELL").value_parser(shells.try_map(|it| it.parse::<Shell>()));
    Command::new("completions")
        .about("Prints a script that completes commands and flags in a shell")
        .arg(shell.required(true))
        .after_help(
            "Examples:\n  roost completions bash\n  source <(roost completions zsh)\n  \
             source (roost completions fish | psub)",
        )
}

fn without_flags(name: &'static str, command: &Command) -> Command {
    let about = command.get_about().cloned().unwrap_or_default();
    Command::new(name).about(about).subcommands(command.get_subcommands().cloned())
}

/// Gives a noun the first example of each verb.
fn with_examples(noun: Command) -> Command {
    let first =
        |verb: &Command| Some(format!("\n{}", verb.get_after_help()?.to_string().lines().nth(1)?));
    let examples: String = noun.get_subcommands().filter_map(first).collect();
    noun.after_help(format!("Examples:{examples}"))
}

/// The flags and aliases that a command takes, and that the help of `shown` does not list.
fn unlisted(command: &Command, shown: &Command) -> Vec<String> {
    let is_listed = |long: &str| shown.get_arguments().any(|it| it.get_long() == Some(long));
    let flags = command.get_arguments().filter_map(Arg::get_long).filter(|it| !is_listed(it));
    let aliases = command.get_subcommands().flat_map(Command::get_all_aliases);
    aliases.map(str::to_owned).chain(flags.map(|it| format!("--{it}"))).collect()
}

/// Ends the help with the words that readers of existing scripts look for.
fn with_spellings(command: Command, words: &[String]) -> Command {
    if words.is_empty() {
        return command;
    }
    let help = command.get_after_help().map_or_default(|it| format!("{it}\n\n"));
    command.after_help(format!("{help}Earlier spellings that still work: {}", words.join(", ")))
}

/// Sets the flags of the connection apart.
fn group_flags(command: Command) -> Command {
    let connects = command.get_arguments().any(|it| it.get_id() == "token_file");
    command.mut_subcommands(group_flags).mut_args(|flag| match flag.get_id().as_str() {
        id if connects && CONNECTION.contains(&id) => flag.help_heading("Connection"),
        _ => flag,
    })
}
