//! The manual's table of commands is that of the code. `UPDATE_GOLDEN=1` writes it anew.

use std::fs;

use stores::stores::commands::dispatch::{BLOCKS, GROWS, NO_SCRIPT, RedisCommandSpec, WRITES};
use stores::stores::commands::table::COMMANDS;
use testkit::{ROOT, variable};

/// The table is the end of its page.
const HEAD: &str = "| command | arguments | properties |\n|---|---|---|\n";

fn row(command: &RedisCommandSpec) -> String {
    let flags = [
        (WRITES, "writes"),
        (GROWS, "needs room"),
        (BLOCKS, "may block"),
        (NO_SCRIPT, "not in scripts"),
    ];
    let flags: Vec<_> = flags.iter().filter(|it| command.has(it.0)).map(|it| it.1).collect();
    let (count, more) = (command.arity.abs() - 1, if command.arity < 0 { "+" } else { "" });
    format!("| `{}` | {count}{more} | {} |\n", command.name.to_uppercase(), flags.join(", "))
}

#[test]
fn the_manual_lists_every_command() {
    let path = format!("{ROOT}/docs/store-commands.md");
    let page = fs::read_to_string(&path).unwrap();
    let (text, listed) = page.split_once(HEAD).expect("the page has the table");
    let rows: String = COMMANDS.iter().map(row).collect();
    if variable("UPDATE_GOLDEN").is_some() {
        return fs::write(&path, [text, HEAD, &rows].concat()).unwrap();
    }
    assert_eq!(listed, rows, "Run this test with UPDATE_GOLDEN=1 to write the table.");
}
