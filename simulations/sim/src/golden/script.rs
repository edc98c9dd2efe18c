//! Golden scripts: their files, their syntax, and their execution on one shard.

use std::collections::BTreeMap;
use std::path::{Path, PathBuf};
use std::sync::Arc;
use std::time::Duration;
use std::{fs, io};

use cluster::request::ShardResponse;
use entity::registry::{EncodedOutcome, Registry, RequestDescriptor};
use entity::{Caller, EntityAddress, Id, Time};
use serde_json::Value;
use simulator::single_shard::SingleShard;
use workload::Call;

use super::transcript;

#[derive(Clone, Debug, Eq, PartialEq)]
pub enum ScriptLine {
    /// Nothing to do: narration, or an empty line.
    Narration,
    Act(ScriptAction),
}

#[derive(Clone, Debug, Eq, PartialEq)]
pub enum ScriptAction {
    /// Names the next account.
    User(String),
    /// Sends a command or a query to an entity, and waits for the answer.
    Request(ScriptRequest),
    /// Lets time pass.
    Pass(Duration),
    /// Crashes the executor; another one takes over.
    Crash,
}

/// A request as it is written: names are not replaced yet.
#[derive(Clone, Debug, Eq, PartialEq)]
pub struct ScriptRequest {
    pub caller: ScriptCaller,
    /// Command or query.
    pub way: ScriptRequestKind,
    pub kind: String,
    /// Text of the key.
    pub key: String,
    /// Name of the command or query.
    pub name: String,
    pub json: String,
    /// Binds a part of the reply to a variable.
    pub binding: Option<VariableBinding>,
}

#[derive(Clone, Debug, Eq, PartialEq)]
pub enum ScriptCaller {
    Operator,
    /// A caller without a token.
    Anyone,
    /// An account, by its id or variable.
    Account(String),
}

#[derive(Clone, Copy, Debug, Eq, PartialEq)]
pub enum ScriptRequestKind {
    /// A command.
    Call,
    /// A query.
    Ask,
}

/// ` -> $name` or ` -> $name .field`.
#[derive(Clone, Debug, Eq, PartialEq)]
pub struct VariableBinding {
    pub name: String,
    /// The reply's field to bind; if `None`, the whole reply, which must then be a string.
    pub field: Option<String>,
}

/// Reads a line; `None` when it is transcript.
pub fn line(text: &str) -> Result<Option<ScriptLine>, String> {
    if text.starts_with("  ") {
        return Ok(None);
    }
    if text.is_empty() || text.starts_with('#') {
        return Ok(Some(ScriptLine::Narration));
    }
    act(text).map(|act| Some(ScriptLine::Act(act)))
}

fn act(text: &str) -> Result<ScriptAction, String> {
    let (first, rest) = word(text);
    match first {
        "user" if !rest.is_empty() => Ok(ScriptAction::User(rest.to_owned())),
        "pass" => {
            duration(rest).map(ScriptAction::Pass).ok_or(format!("`{rest}` is no time, as 60s is"))
        }
        "crash" => Ok(ScriptAction::Crash),
        "as" => {
            let (who, rest) = word(rest);
            let caller = match who {
                "operator" => ScriptCaller::Operator,
                "anyone" => ScriptCaller::Anyone,
                account => ScriptCaller::Account(account.to_owned()),
            };
            let (way, rest) = word(rest);
            asked(caller, way, rest)
        }
        way => asked(ScriptCaller::Operator, way, rest),
    }
}

fn asked(caller: ScriptCaller, way: &str, text: &str) -> Result<ScriptAction, String> {
    let way = match way {
        "call" => ScriptRequestKind::Call,
        "ask" => ScriptRequestKind::Ask,
        other => return Err(format!("`{other}` is nothing that a script can do")),
    };
    let (text, binding) = match text.rsplit_once(" -> $") {
        Some((text, binding)) => (text, Some(binding)),
        None => (text, None),
    };
    let binding = binding.map(|it| {
        let (name, field) = word(it);
        let field = field.strip_prefix('.').map(ToOwned::to_owned);
        VariableBinding { name: name.to_owned(), field }
    });
    let ((kind, rest), name_at) = (word(text), |rest| word(rest));
    let (key, rest) = name_at(rest);
    let (name, json) = name_at(rest);
    if json.is_empty() {
        return Err("expected kind, key, name and JSON".to_owned());
    }
    let [kind, key, name, json] = [kind, key, name, json].map(ToOwned::to_owned);
    Ok(ScriptAction::Request(ScriptRequest { caller, way, kind, key, name, json, binding }))
}

/// The first word, and the rest.
fn word(text: &str) -> (&str, &str) {
    let (first, rest) = text.trim_start().split_once(' ').unwrap_or((text.trim_start(), ""));
    (first, rest.trim())
}

fn duration(text: &str) -> Option<Duration> {
    let unit = text.chars().last()?;
    let count: u64 = text[..text.len() - unit.len_utf8()].parse().ok()?;
    let seconds = match unit {
        's' => 1,
        'm' => 60,
        'h' => 3_600,
        'd' => 86_400,
        _ => return None,
    };
    Some(Duration::from_secs(count * seconds))
}

/// Shortest text that is printed back under its name, in characters: that of an id. A shorter one
/// may occur by chance.
const PRINTED_CHARS_MIN: usize = 26;

/// The variables of a script, written `$name`.
#[derive(Clone, Debug, Default, Eq, PartialEq)]
pub struct ScriptVariables {
    texts: BTreeMap<String, String>,
}

impl ScriptVariables {
    /// Binds a variable, replacing its earlier value.
    pub fn bind(&mut self, name: &str, text: &str) {
        self.texts.insert(name.to_owned(), text.to_owned());
    }

    /// Replaces every `$name` by its value. Fails if a variable is not bound.
    pub fn replace(&self, text: &str) -> Result<String, String> {
        let mut parts = text.split('$');
        let mut replaced = parts.next().unwrap_or_default().to_owned();
        for part in parts {
            let is_end = |it: char| !it.is_ascii_alphanumeric() && it != '_';
            let (name, rest) = part.split_at(part.find(is_end).unwrap_or(part.len()));
            replaced += self.texts.get(name).ok_or(format!("nothing is named ${name}"))?;
            replaced += rest;
        }
        Ok(replaced)
    }

    /// Replaces the values of variables by their names.
    pub fn restore(&self, text: &str) -> String {
        let long = self.texts.iter().filter(|(_, it)| it.len() >= PRINTED_CHARS_MIN);
        let mut long: Vec<_> = long.collect();
        // A token begins with an id: the longer text comes first.
        long.sort_by_key(|(name, text)| (usize::MAX - text.len(), *name));
        let restore = |line: String, (name, text): &(&String, &String)| {
            line.replace(text.as_str(), &format!("${name}"))
        };
        long.iter().fold(text.to_owned(), restore)
    }
}

/// Virtual time that each line of a script takes.
const LINE_DURATION: Duration = Duration::from_millis(1);

/// One shard, and the names that a script has given.
pub struct ScriptRunner {
    pub shard: SingleShard,
    pub names: ScriptVariables,
    users: u128,
}

impl ScriptRunner {
    /// An empty shard.
    pub fn new(registry: Registry) -> Self {
        Self {
            shard: SingleShard::new(Arc::new(registry)),
            names: ScriptVariables::default(),
            users: 0,
        }
    }

    /// Performs an act, and yields the answer in readable form if it has one.
    pub fn perform(&mut self, act: &ScriptAction) -> Result<Option<String>, String> {
        self.shard.now = self.shard.now + LINE_DURATION;
        match act {
            ScriptAction::User(name) => {
                self.users += 1;
                self.names.bind(name, &Id(self.users).to_string());
            }
            ScriptAction::Request(asked) => return self.request(asked).map(Some),
            ScriptAction::Pass(duration) => self.shard.pass(*duration),
            ScriptAction::Crash => self.shard.restart(),
        }
        Ok(None)
    }

    fn request(&mut self, asked: &ScriptRequest) -> Result<String, String> {
        let (request, names) = (self.encode(asked)?, (request_names(asked)));
        let outcome = match self.shard.send(request) {
            ShardResponse::Outcome(outcome) => outcome,
            ShardResponse::Failure(failure) => {
                return Ok(format!("failure {}", failure.class().code));
            }
        };
        let text = entry(&self.shard.registry, &names)?.1.layouts.show_outcome(&outcome);
        if let Some(binding) = &asked.binding {
            let reply = text.strip_prefix("ok ").ok_or("a refusal has nothing to be named")?;
            self.names.bind(&binding.name, &bound(binding, reply)?);
        }
        Ok(text)
    }

    fn encode(&self, asked: &ScriptRequest) -> Result<Call, String> {
        let (descriptor, entry) = entry(&self.shard.registry, &request_names(asked))?;
        let key = self.names.replace(&asked.key)?;
        let key =
            (descriptor.key_of)(&key).ok_or(format!("`{key}` is no key of {}", descriptor.name))?;
        let caller = match &asked.caller {
            ScriptCaller::Operator => Caller::Operator,
            ScriptCaller::Anyone => Caller::Anyone,
            ScriptCaller::Account(text) => {
                let id = self.names.replace(text)?.parse();
                Caller::Account(id.map_err(|error| format!("`{text}`: {error}"))?)
            }
        };
        let body = entry.layouts.request.encode(&self.names.replace(&asked.json)?)?;
        let to = EntityAddress { kind: descriptor.tag, key };
        Ok(Call {
            to,
            caller,
            tag: entry.tag,
            body,
            is_command: matches!(asked.way, ScriptRequestKind::Call),
        })
    }
}

/// Lets a test run routes and channels on what a script has stored.
impl workload::QueryBackend for ScriptRunner {
    fn answer(&mut self, call: Call) -> Result<EncodedOutcome, String> {
        match self.shard.send(call) {
            ShardResponse::Outcome(outcome) => Ok(outcome),
            ShardResponse::Failure(failure) => Err(failure.to_string()),
        }
    }

    fn is_at_rest(&self) -> bool {
        self.shard.status().wake_ups == 0
    }

    fn now(&self) -> Time {
        self.shard.now
    }
}

/// Identifies a request in the registry: entity kind, command or query, and name.
struct RequestNames<'a>(&'a str, ScriptRequestKind, &'a str);

fn request_names(asked: &ScriptRequest) -> RequestNames<'_> {
    RequestNames(&asked.kind, asked.way, &asked.name)
}

fn entry<'a>(
    registry: &'a Registry,
    RequestNames(kind, way, name): &RequestNames<'_>,
) -> Result<(&'a entity::registry::KindDescriptor, &'a RequestDescriptor), String> {
    let mut kinds = registry.kinds();
    let descriptor = kinds.find(|it| it.name == *kind).ok_or(format!("no kind is named {kind}"))?;
    let entries = match way {
        ScriptRequestKind::Call => &descriptor.commands,
        ScriptRequestKind::Ask => &descriptor.queries,
    };
    let entry = entries.iter().find(|it| it.name == *name);
    Ok((descriptor, entry.ok_or(format!("{kind} has no {name} in its contract"))?))
}

/// The part of a reply that a binding selects.
fn bound(binding: &VariableBinding, reply: &str) -> Result<String, String> {
    let reply: Value = serde_json::from_str(reply).map_err(|error| error.to_string())?;
    let value = match &binding.field {
        Some(field) => &reply[field.as_str()],
        None => &reply,
    };
    let text = value.as_str().ok_or(format!("${} would be no string: {value}", binding.name))?;
    Ok(text.to_owned())
}

/// Lines that are shown of two texts that differ.
const SHOWN_LINES: usize = 12;

/// Every script in `folder`, in the order of their names.
pub fn scripts(folder: &Path) -> io::Result<Vec<PathBuf>> {
    let files = fs::read_dir(folder)?.map(|it| Ok(it?.path()));
    let mut found = files.collect::<io::Result<Vec<_>>>()?;
    found.retain(|it| it.extension().is_some_and(|it| it == "txt"));
    found.sort();
    Ok(found)
}

/// Runs a script, and returns it with its transcript. An error has the number of the line.
pub fn perform(text: &str, registry: Registry) -> Result<String, String> {
    let mut stage = ScriptRunner::new(registry);
    let mut written = String::new();
    for (index, text) in text.lines().enumerate() {
        let at = |error: String| format!("line {}: {error}", index + 1);
        let Some(line) = line(text).map_err(at)? else { continue };
        written += text;
        written += "\n";
        if let ScriptLine::Act(act) = line {
            for line in performed(&mut stage, &act).map_err(at)? {
                written.extend(["  ", &stage.names.restore(&line), "\n"]);
            }
        }
    }
    Ok(written)
}

fn performed(stage: &mut ScriptRunner, act: &ScriptAction) -> Result<Vec<String>, String> {
    let answer = stage.perform(act)?;
    let mut lines: Vec<_> = answer.map(|it| format!("= {it}")).into_iter().collect();
    for record in stage.shard.take_records() {
        lines.extend(transcript::lines(&stage.shard.registry, &record)?);
    }
    Ok(lines)
}

/// The first lines in which two texts differ, for people; `None` when they are equal.
pub fn difference(is: &str, should_be: &str) -> Option<String> {
    if is == should_be {
        return None;
    }
    let (is, should_be): (Vec<_>, Vec<_>) = (is.lines().collect(), should_be.lines().collect());
    let same = is.iter().zip(&should_be).take_while(|(one, other)| one == other).count();
    let above = same.saturating_sub(3)..same;
    let mut shown = format!("they differ from line {} on:\n", same + 1);
    for (mark, lines) in [(" ", &is[above]), ("-", &should_be[same..]), ("+", &is[same..])] {
        for line in lines.iter().take(SHOWN_LINES) {
            shown.extend([mark, " ", line, "\n"]);
        }
    }
    Some(shown)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn lines_are_understood() {
        let asked = |caller, way, binding| {
            let [kind, key, name, json] = ["a.b", "$ann", "Do", "{\"x\": 1}"].map(str::to_owned);
            Ok(Some(ScriptLine::Act(ScriptAction::Request(ScriptRequest {
                caller,
                way,
                kind,
                key,
                name,
                json,
                binding,
            }))))
        };
        let binding = |field: Option<&str>| {
            Some(VariableBinding { name: "x".into(), field: field.map(str::to_owned) })
        };
        let ann = ScriptCaller::Account("$ann".into());
        let cases = [
            ("", Ok(Some(ScriptLine::Narration))),
            ("# Hm.", Ok(Some(ScriptLine::Narration))),
            ("  = ok", Ok(None)),
            ("user ann", Ok(Some(ScriptLine::Act(ScriptAction::User("ann".into()))))),
            ("crash", Ok(Some(ScriptLine::Act(ScriptAction::Crash)))),
            ("pass 2m", Ok(Some(ScriptLine::Act(ScriptAction::Pass(Duration::from_mins(2)))))),
            (
                "call a.b $ann Do {\"x\": 1}",
                asked(ScriptCaller::Operator, ScriptRequestKind::Call, None),
            ),
            (
                "as anyone ask a.b $ann Do {\"x\": 1}",
                asked(ScriptCaller::Anyone, ScriptRequestKind::Ask, None),
            ),
            (
                "as $ann call a.b $ann Do {\"x\": 1} -> $x",
                asked(ann, ScriptRequestKind::Call, binding(None)),
            ),
            (
                "call a.b $ann Do {\"x\": 1} -> $x .y",
                asked(ScriptCaller::Operator, ScriptRequestKind::Call, binding(Some("y"))),
            ),
        ];
        for (text, expected) in cases {
            assert_eq!(line(text), expected, "{text}");
        }
    }

    #[test]
    fn other_lines_are_refused() {
        for text in ["go", "pass", "pass 3", "pass 3w", "call a.b $ann Do", "user", "as $ann"] {
            assert!(line(text).is_err(), "{text}");
        }
    }

    #[test]
    fn names_are_replaced_and_restored() {
        let mut names = ScriptVariables::default();
        names.bind("a", &"x".repeat(26));
        names.bind("b_1", "short");
        let long = "x".repeat(26);
        assert_eq!(names.replace("{\"$a\":$b_1}"), Ok(format!("{{\"{long}\":short}}")));
        assert_eq!(names.replace("$c"), Err("nothing is named $c".into()));
        assert_eq!(names.restore(&format!("({long}) short")), "($a) short");
    }

    #[test]
    fn differences_are_found() {
        assert_eq!(difference("a\nb\n", "a\nb\n"), None);
        let shown = difference("a\nb\n", "a\nc\n").expect("they differ");
        assert_eq!(shown, "they differ from line 2 on:\n  a\n- c\n+ b\n");
    }
}
