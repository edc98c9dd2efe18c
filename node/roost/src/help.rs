//! The application's name in help and errors, whose texts are written for the program `roost`.

use clap::Command;
use clap::builder::StyledStr;
use gateway::nouns::Noun;

const WRITTEN: &str = "roost ";

/// Replaces `roost` where it begins a command line.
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
    pub(crate) fn in_text(&self, text: &str) -> String {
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

    /// Renames in the help of a command, of its flags, and of all commands below it.
    pub(crate) fn in_help(&self, mut command: Command) -> Command {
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
