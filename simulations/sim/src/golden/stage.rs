//! One shard that performs a script.

use std::sync::Arc;
use std::time::Duration;

use cluster::request::Answer;
use entity::registry::{Entry, Outcome, Registry};
use entity::{Address, Caller, Id, Time};
use serde_json::Value;
use simulator::single_shard::SingleShard;
use workload::Call;

use super::names::ScriptVariables;
use super::script::{
    ScriptAction, ScriptCaller, ScriptRequest, ScriptRequestKind, VariableBinding,
};

/// What every line of a script takes.
const LINE_DURATION: Duration = Duration::from_millis(1);

/// One shard, and the names that a script has given.
pub struct ScriptRunner {
    /// The shard.
    pub shard: SingleShard,
    /// Short names.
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
    ///
    /// # Errors
    ///
    /// What is wrong with the act.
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
            Answer::Outcome(outcome) => outcome,
            Answer::Failure(failure) => return Ok(format!("failure {}", failure.class().code)),
        };
        let text = entry(&self.shard.registry, &names)?.1.layouts.show_outcome(&outcome);
        if let Some(binding) = &asked.binding {
            let reply = text.strip_prefix("ok ").ok_or("a refusal has nothing to be named")?;
            self.names.bind(&binding.name, &bound(binding, reply)?);
        }
        Ok(text)
    }

    fn encode(&self, asked: &ScriptRequest) -> Result<Call, String> {
        let (family, entry) = entry(&self.shard.registry, &request_names(asked))?;
        let key = self.names.replace(&asked.key)?;
        let key = (family.key_of)(&key).ok_or(format!("`{key}` is no key of {}", family.name))?;
        let caller = match &asked.caller {
            ScriptCaller::Operator => Caller::Operator,
            ScriptCaller::Anyone => Caller::Anyone,
            ScriptCaller::Account(text) => {
                let id = self.names.replace(text)?.parse();
                Caller::Account(id.map_err(|error| format!("`{text}`: {error}"))?)
            }
        };
        let body = entry.layouts.request.encode(&self.names.replace(&asked.json)?)?;
        let to = Address { kind: family.tag, key };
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
impl workload::Asked for ScriptRunner {
    fn answer(&mut self, call: Call) -> Result<Outcome, String> {
        match self.shard.send(call) {
            Answer::Outcome(outcome) => Ok(outcome),
            Answer::Failure(failure) => Err(failure.to_string()),
        }
    }

    fn is_at_rest(&self) -> bool {
        self.shard.status().wake_ups == 0
    }

    fn now(&self) -> Time {
        self.shard.now
    }
}

/// What names a request in the registry: kind, way, command or query.
struct RequestNames<'a>(&'a str, ScriptRequestKind, &'a str);

fn request_names(asked: &ScriptRequest) -> RequestNames<'_> {
    RequestNames(&asked.kind, asked.way, &asked.name)
}

fn entry<'a>(
    registry: &'a Registry,
    RequestNames(kind, way, name): &RequestNames<'_>,
) -> Result<(&'a entity::registry::KindDescriptor, &'a Entry), String> {
    let mut kinds = registry.kinds();
    let family = kinds.find(|it| it.name == *kind).ok_or(format!("no kind is named {kind}"))?;
    let entries = match way {
        ScriptRequestKind::Call => &family.commands,
        ScriptRequestKind::Ask => &family.queries,
    };
    let entry = entries.iter().find(|it| it.name == *name);
    Ok((family, entry.ok_or(format!("{kind} has no {name} in its contract"))?))
}

/// The text that a reply gives a name to.
fn bound(binding: &VariableBinding, reply: &str) -> Result<String, String> {
    let reply: Value = serde_json::from_str(reply).map_err(|error| error.to_string())?;
    let value = match &binding.field {
        Some(field) => &reply[field.as_str()],
        None => &reply,
    };
    let text = value.as_str().ok_or(format!("${} would be no string: {value}", binding.name))?;
    Ok(text.to_owned())
}
