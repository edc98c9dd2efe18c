//! The first page of the help, which lists the commands under headings.

use clap::Command;

/// Headings with their commands, in the order of the help.
const GROUPS: [(&str, &str); 8] = [
    ("Get started", "setup dev node new login logout completions"),
    ("Monitor", "status logs alert-rules alert-receivers silences audit-log event-consumers"),
    ("Cluster", "nodes shards regions blobs backups finalize recover resume"),
    ("Access", "keys access-keys token credentials limits"),
    ("Members", "users moderators reserved-handles broadcasts templates"),
    ("Data", "entities stores buckets files sync search warehouse reports"),
    ("Background work", "queues schedules sagas dead-letters crawls webhooks"),
    ("Gateway", "upstreams certificates functions flags purges"),
];

/// The heading of all other commands. They come first.
const OWN: &str = "Application";

pub(super) fn with_headings(program: Command) -> Command {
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
