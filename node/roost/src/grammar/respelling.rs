//! Verbs that run another command. Both spellings end in one parser, so they cannot differ in what they do.

use std::ffi::OsString;

use clap::builder::Resettable::Reset;
use clap::parser::ValueSource;
use clap::{Arg, ArgMatches, Command};
use gateway::nouns::Verb;

use super::tree::CONNECTION;

/// A verb with the command that it runs.
pub(crate) struct Respelling<'a> {
    pub(super) verb: &'a Verb,
    /// The name of the command, and its fixed arguments.
    pub(super) words: &'static str,
    pub(super) command: &'a Command,
}

impl Respelling<'_> {
    /// Defines the verb. It keeps the command's examples that begin with `example`, or else has its own.
    pub(super) fn define(&self, example: &str) -> Command {
        let help = self.command.get_after_help().map_or_default(ToString::to_string);
        let mut continues = false;
        let lines = help.lines().filter(|it| {
            let is_kept = continues || it.starts_with(example) || !it.starts_with("  ");
            continues = is_kept && it.ends_with('\\');
            is_kept
        });
        let mut help = lines.collect::<Vec<_>>().join("\n");
        if !help.contains(example) {
            let own = format!("Examples:\n{example} {}", self.verb.example);
            help = help.replacen("Examples:", own.trim_end(), 1);
        }
        let Some(taken) = self.verb.arguments else {
            return self.command.clone().name(self.verb.name).after_help(help);
        };
        let kept = self.command.get_arguments().filter_map(|argument| {
            let id = argument.get_id().as_str();
            let common = CONNECTION.into_iter().chain(["json"]);
            let word =
                taken.split(' ').chain(common).find(|it| it.trim_matches(['<', '>']) == id)?;
            // These rules may name dropped flags. The command itself still applies them.
            let free = argument.clone().requires(Reset).conflicts_with(Reset).group(Reset);
            Some(if word == id { free } else { free.long(None).required(true) })
        });
        let about = self.command.get_about().cloned().unwrap_or_default();
        Command::new(self.verb.name).about(about).args(kept).after_help(help)
    }

    /// Spells what the verb was given as a line for the command, without the name of the program.
    pub(crate) fn line(&self, given: &ArgMatches) -> Vec<OsString> {
        let mut line: Vec<_> = self.words.split(' ').map(OsString::from).collect();
        let mut positional = vec![OsString::from("--")];
        let is_given = |it: &&Arg| {
            given.ids().any(|id| id == it.get_id())
                && given.value_source(it.get_id().as_str()) == Some(ValueSource::CommandLine)
        };
        for argument in self.command.get_arguments().filter(is_given) {
            let long = argument.get_long().map(|it| format!("--{it}"));
            let flag = long.or(argument.get_short().map(|it| format!("-{it}"))).map(OsString::from);
            let occurrences = given.get_raw_occurrences(argument.get_id().as_str());
            for values in occurrences.into_iter().flatten() {
                let values = values.map(OsString::from);
                match flag.clone() {
                    None => positional.extend(values),
                    Some(flag) if !argument.get_action().takes_values() => line.push(flag),
                    // After `=`, a value may begin with a hyphen.
                    Some(flag) if values.len() == 1 => {
                        line.push([flag, "=".into()].into_iter().chain(values).collect());
                    }
                    Some(flag) => line.extend([flag].into_iter().chain(values)),
                }
            }
        }
        [line, positional].concat()
    }
}
