//! The command tree: nouns with their verbs, and their grouping in the help.

use std::collections::BTreeMap;

use clap::builder::{PossibleValuesParser, TypedValueParser};
use clap::error::ErrorKind;
use clap::{Arg, Command};
use clap_complete::Shell;
use entity::Service;
use gateway::nouns::Noun;
use gateway::plugin::Subcommands;

use super::route_verb::RouteVerb;

/// The flags that say where a command connects, and with which credential.
const CONNECTION: [&str; 4] = ["to", "ca_file", "token_file", "config"];

/// The commands of a program in the grammar `NOUN VERB`.
pub(crate) struct CommandTree<'a> {
    pub(crate) definition: Command,
    /// By noun and verb. The verbs that a command defines itself are not among them.
    pub(crate) actions: BTreeMap<(&'a str, String), VerbAction<'a>>,
}

/// The implementation of a verb.
pub(crate) enum VerbAction<'a> {
    Plugin(&'a Subcommands),
    Route(RouteVerb<'a>),
}

impl<'a> CommandTree<'a> {
    /// Adds the nouns to the `commands`, with the `verbs` of plugins and those whose routes the `services` have.
    pub(crate) fn new(
        root: Command,
        commands: &Command,
        nouns: &[Noun],
        verbs: &'a [(&'static str, Subcommands)],
        services: &'a [Service],
    ) -> Self {
        let all = [completions()].into_iter().chain(commands.get_subcommands().cloned());
        let mut shown: BTreeMap<_, _> = all.map(|it| (it.get_name().to_owned(), it)).collect();
        let mut actions = BTreeMap::new();
        for noun in nouns {
            let mut command = match (noun.about, shown.get(noun.name)) {
                (Some(about), None) => Command::new(noun.name).about(about),
                (None, Some(extended)) => extended.clone(),
                (Some(_), Some(_)) | (None, None) => continue,
            };
            for (verb, action) in verbs_of(noun, root.get_name(), verbs, services) {
                // A noun that a plugin extends occurs more than once.
                if command.find_subcommand(verb.get_name()).is_some() {
                    continue;
                }
                actions.insert((noun.name, verb.get_name().to_owned()), action);
                let place = command.get_subcommands().count();
                command = command.subcommand(verb.display_order(place));
            }
            if command.has_subcommands() {
                let command = command.subcommand_required(true).arg_required_else_help(true);
                shown.insert(noun.name.to_owned(), command);
            }
        }
        let shown = shown.into_values().map(with_examples).map(group_flags);
        Self { definition: with_headings(root.subcommands(shown)), actions }
    }
}

/// The error for a line whose noun is followed by a flag of its verbs. The parser would blame the flag.
pub(crate) fn missing_verb(program: &Command) -> Option<clap::Error> {
    let mut words = std::env::args_os().skip(1);
    let (noun, word) = (program.find_subcommand(words.next()?)?, words.next()?);
    let flag = word.to_str()?.strip_prefix("--")?.split('=').next();
    let takes = |it: &Command| it.get_arguments().any(|it| it.get_long() == flag);
    let verbs: Vec<_> = noun.get_subcommands().map(Command::get_name).collect();
    let why =
        format!("a verb is missing. Write one of these before the flags: {}", verbs.join(", "));
    (!takes(noun) && noun.get_subcommands().any(takes))
        .then(|| noun.clone().error(ErrorKind::MissingSubcommand, why))
}

/// Defines the verbs of a noun, in the order of the help: `list` first, and those that cannot be undone last.
fn verbs_of<'a>(
    noun: &Noun,
    program: &str,
    verbs: &'a [(&'static str, Subcommands)],
    services: &'a [Service],
) -> Vec<(Command, VerbAction<'a>)> {
    let mut all = Vec::new();
    for (_, own) in verbs.iter().filter(|it| it.0 == noun.name) {
        all.extend((own.define)().into_iter().map(|it| (it, VerbAction::Plugin(own))));
    }
    for verb in noun.verbs {
        let wanted = verb.route.split_once(' ');
        let mut routes = services.iter().flat_map(|it| &it.routes);
        let Some(route) = routes.find(|it| Some((it.method.name(), it.path)) == wanted) else {
            continue;
        };
        let route = RouteVerb::new(verb, route);
        let mut defined = route.define(&format!("  {program} {} {}", noun.name, verb.name));
        if let Some(about) = verb.about {
            defined = defined.about(about).long_about(None);
        }
        all.push((defined, VerbAction::Route(route)));
    }
    let list = all.iter().position(|it| it.0.get_name() == "list");
    all.rotate_left(list.unwrap_or_default());
    all.sort_by_key(|it| it.0.get_arguments().any(|it| it.get_id() == "yes"));
    all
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

/// Gives a noun without examples the first example of each verb.
fn with_examples(noun: Command) -> Command {
    let first =
        |verb: &Command| Some(format!("\n{}", verb.get_after_help()?.to_string().lines().nth(1)?));
    let examples: String = noun.get_subcommands().filter_map(first).collect();
    if examples.is_empty() || noun.get_after_help().is_some() {
        return noun;
    }
    noun.after_help(format!("Examples:{examples}"))
}

/// Groups the connection flags under their own heading.
fn group_flags(command: Command) -> Command {
    let connects = command.get_arguments().any(|it| it.get_id() == "token_file");
    command.mut_subcommands(group_flags).mut_args(|flag| match flag.get_id().as_str() {
        id if connects && CONNECTION.contains(&id) => flag.help_heading("Connection"),
        _ => flag,
    })
}

/// Headings with their commands, in the order of the help.
const GROUPS: [(&str, &str); 8] = [
    ("Get started", "setup dev node new client login logout completions"),
    ("Monitor", "status logs alert-rules alert-receivers silences audit-log event-consumers"),
    ("Cluster", "nodes shards regions blobs backups finalize recover resume"),
    ("Access", "keys access-keys token credentials limits"),
    ("Members", "users moderators reserved-handles broadcasts templates"),
    ("Data", "entities stores buckets files sync search warehouse reports"),
    ("Background work", "queues schedules workflows sagas dead-letters crawls webhooks"),
    ("Gateway", "upstreams certificates functions flags purges"),
];

/// The heading of all other commands. They come first.
const OWN: &str = "Application";

fn with_headings(program: Command) -> Command {
    let (header, literal) = (program.get_styles().get_header(), program.get_styles().get_literal());
    let names = || program.get_subcommands().map(Command::get_name);
    let width = names().map(str::len).max().unwrap_or_default();
    let is_own = |name: &&str| !GROUPS.iter().flat_map(|it| it.1.split(' ')).any(|it| it == *name);
    let own = names().filter(is_own).collect::<Vec<_>>().join(" ");
    let line = |name: &str| {
        let command = program.find_subcommand(name).filter(|it| !it.is_hide_set())?;
        let about = command.get_about().cloned().unwrap_or_default();
        Some(format!("  {literal}{name:width$}{literal:#}  {about}\n"))
    };
    let group = |(heading, names): (&str, &str)| {
        let lines: String = names.split(' ').filter_map(line).collect();
        (!lines.is_empty()).then(|| format!("{header}{heading}:{header:#}\n{lines}\n"))
    };
    let groups: String = [(OWN, &*own)].into_iter().chain(GROUPS).filter_map(group).collect();
    let template = format!(
        "{{about-with-newline}}\n{{usage-heading}} {{usage}}\n\n{groups}{header}Options:{header:#}\n{{options}}{{after-help}}"
    );
    program.help_template(template)
}
