//! Routes that call and inspect entities, with their access checks and the redaction of credentials.

use axum::response::Response;
use cluster::envelope::DeadLetter;
use cluster::inspect::{EntityContents, FindDeadLetters, PAGE_MAX, ReadEntity, TablePage};
use cluster::meta::MetaKey;
use cluster::meta::api::Describe;
use cluster::slots::ShardId;
use data_encoding::BASE64URL_NOPAD;
use entity::Method::Post;
use entity::inspection::{HIDDEN, names_credential, redacted};
use entity::limits::ENTITY_KEY_BYTES_MAX;
use entity::operation::{ASKED_MAX, StepRequest};
use entity::permission::narrowed;
use entity::registry::{EncodedOutcome, KindDescriptor, Registry, RequestDescriptor};
use entity::route::Access;
use entity::{
    Data, EntityAddress, Id, Inspection, Permission, Problem, ProblemClass, Release,
    RequestContext, Time,
};
use gateway::action::{ActionInvocation, ActionSpec};
use gateway::adapter::AdapterRequest;
use gateway::admission::Pass;
use gateway::keys::{ScopeForm, scope_missing};
use gateway::page::PageSpec;
use gateway::part::Mount;
use gateway::problem::{INTERNAL, INVALID_INPUT, NOT_FOUND};
use schemars::JsonSchema;
use serde::{Deserialize, Serialize};
use serde_json::{Map, Value, json};

/// A kind of entities.
#[derive(JsonSchema, Serialize)]
struct EntityKind {
    name: &'static str,
    inspection: Inspection,
    commands: Vec<&'static str>,
    queries: Vec<&'static str>,
    /// Its tables and streams.
    tables: Vec<&'static str>,
}

pub(crate) fn add(node: &mut Mount<'_>) {
    let kinds = node.description.schema::<Vec<EntityKind>>();
    let page = PageSpec {
        access: Access::Operator,
        schema: json!({ "type": "object", "required": ["items"], "properties": { "items": kinds } }),
        problems: &[NOT_FOUND],
        list: Some("items"),
        ..PageSpec::json("ListEntityKinds", "/v2/operator/entities", "Lists the kinds of entities.")
    };
    node.page(&page, async |request: AdapterRequest| {
        let mut kinds: Vec<_> =
            request.gateway.client.node().registry().kinds().map(describe).collect();
        kinds.sort_by_key(|it| (it.inspection as u8, it.name));
        Ok(Response::new(json!({ "items": kinds }).to_string().into()))
    });

    let bytes_max = node.gateway.body_bytes_max;
    let action = ActionSpec {
        name: "InspectEntity",
        method: Post,
        path: "/v2/operator/entities/{kind}/inspect",
        summary: "Shows the state, timers and dead letters of an entity. It changes nothing, but is audited.",
        problems: &[KIND_HIDDEN, KIND_UNKNOWN, TABLE_UNKNOWN],
    };
    node.add_action(&action, bytes_max, view);
    let action = ActionSpec {
        name: "CallEntity",
        method: Post,
        path: "/v2/operator/entities/{kind}/call",
        summary: "Sends a command or query to an entity, as the operator. A refusal has the entity's own status and code.",
        problems: &[COMMAND_UNKNOWN, KIND_HIDDEN, KIND_UNKNOWN],
    };
    node.add_action(&action, bytes_max, call);

    node.permit(Permission { readers: &["call"], ..INSPECT }, &["ListEntityKinds"]);
    node.permit(INSPECT, &["InspectEntity"]);
    node.permit(CALL, &["CallEntity"]);
    node.scope_form(ScopeForm {
        name: "call:KIND",
        fits: |it| names_kind(it, "call"),
        signs: false,
    });
    node.scope_form(ScopeForm {
        name: "inspect:KIND",
        fits: |it| names_kind(it, "inspect"),
        signs: false,
    });
}

fn names_kind(scope: &str, system: &str) -> bool {
    narrowed(scope, system).is_some_and(|(kind, is_read_only)| !kind.is_empty() && !is_read_only)
}

fn describe(descriptor: &KindDescriptor) -> EntityKind {
    let names = |entries: &[RequestDescriptor]| entries.iter().map(|it| it.name).collect();
    EntityKind {
        name: descriptor.name,
        inspection: descriptor.inspection,
        commands: names(&descriptor.commands),
        queries: names(&descriptor.queries),
        tables: descriptor.tables.iter().map(|it| it.name).collect(),
    }
}

pub(super) const CALL: Permission = Permission::of("call").per("kind").naming(&["key", "command"]);
pub(super) const INSPECT: Permission =
    Permission::of("inspect").per("kind").naming(&["key", "table"]);

pub(super) const KIND_HIDDEN: ProblemClass = ProblemClass { status: 403, code: "kind_hidden" };
pub(super) const KIND_UNKNOWN: ProblemClass = ProblemClass { status: 404, code: "kind_unknown" };

/// The kind that the path names, if the caller has the permission for it.
pub(super) fn find_kind<'a>(
    registry: &'a Registry,
    invocation: &ActionInvocation,
    permission: Permission,
) -> Result<&'a KindDescriptor, Problem> {
    let name = &*percent_encoding::percent_decode_str(&invocation.parameter).decode_utf8_lossy();
    let Some(descriptor) = registry.kinds().find(|it| it.name == name) else {
        let known = registry.kinds().filter(|it| it.inspection.shows_values());
        return Err(KIND_UNKNOWN.because(unknown("kind", name, known.map(|it| it.name))));
    };
    check(&invocation.pass, permission, descriptor)?;
    Ok(descriptor)
}

/// The address of the entity with this key.
pub(super) fn locate(descriptor: &KindDescriptor, key: &str) -> Result<EntityAddress, Problem> {
    let name = descriptor.name;
    let encoded = (descriptor.key_of)(key).filter(|it| it.len() <= ENTITY_KEY_BYTES_MAX);
    let key = encoded.ok_or_else(|| {
        INVALID_INPUT.because(format!(
            "The field \"key\" is not a key of {name}, or has over {ENTITY_KEY_BYTES_MAX} bytes."
        ))
    })?;
    Ok(EntityAddress { kind: descriptor.tag, key })
}

/// Checks that the key of a request has a permission for a kind.
pub(super) fn check(
    pass: &Pass,
    permission: Permission,
    descriptor: &KindDescriptor,
) -> Result<(), Problem> {
    let needed = match descriptor.inspection {
        Inspection::Scoped => permission,
        Inspection::Restricted | Inspection::Hidden => Permission::ALL,
    };
    let is_admitted =
        pass.key().is_none_or(|it| needed.admits(&it.scopes, "POST", Some(descriptor.name)));
    if is_admitted { Ok(()) } else { Err(scope_missing(&needed)) }
}

pub(super) fn hidden(descriptor: &KindDescriptor) -> Problem {
    KIND_HIDDEN.because(format!(
        "The kind {} is hidden from operators. Use the routes of its service.",
        descriptor.name
    ))
}

/// The error for an unknown name, which lists the known ones.
pub(super) fn unknown<'a>(what: &str, name: &str, known: impl Iterator<Item = &'a str>) -> String {
    let known = known.collect::<Vec<_>>().join(", ");
    format!(
        "There is no {what} {name:?}. Known: {}.",
        if known.is_empty() { "none" } else { &known }
    )
}

pub(super) const COMMAND_UNKNOWN: ProblemClass =
    ProblemClass { status: 404, code: "command_unknown" };

#[derive(Deserialize, JsonSchema)]
#[serde(deny_unknown_fields)]
pub(super) struct CallEntity {
    /// The key of the entity.
    key: String,
    /// The name of a command or query.
    command: String,
    /// The command or query. One without fields needs none.
    input: Option<Value>,
}

/// The result of a call.
#[derive(JsonSchema, Serialize)]
pub(super) struct EntityReply {
    /// The reply of the entity, without credentials.
    reply: Value,
}

pub(super) async fn call(
    invocation: ActionInvocation,
    call: CallEntity,
) -> Result<EntityReply, Problem> {
    let registry = invocation.request.gateway.client.node().registry().clone();
    let descriptor = find_kind(&registry, &invocation, CALL)?;
    let to = locate(descriptor, &call.key)?;
    let entries = || descriptor.commands.iter().chain(&descriptor.queries);
    let Some((index, entry)) = entries().enumerate().find(|(_, it)| it.name == call.command) else {
        let detail = unknown("command or query", &call.command, entries().map(|it| it.name));
        return Err(COMMAND_UNKNOWN.because(detail));
    };
    let is_command = index < descriptor.commands.len();
    send(&invocation, descriptor, to, entry, is_command, call.input.as_ref()).await
}

/// Sends a command or query from its JSON. A refusal is the error.
pub(super) async fn send(
    invocation: &ActionInvocation,
    descriptor: &KindDescriptor,
    to: EntityAddress,
    entry: &RequestDescriptor,
    is_command: bool,
    input: Option<&Value>,
) -> Result<EntityReply, Problem> {
    let callable = entry.callable.ok_or_else(|| hidden(descriptor))?;
    check_routes(invocation, descriptor.tag, (entry.tag, is_command))?;
    let body = match input {
        Some(input) => (callable.encode)(input),
        None => (callable.encode)(&Value::Null).or_else(|_| (callable.encode)(&json!({}))),
    };
    let body = body.map_err(|why| {
        INVALID_INPUT.because(format!("The input does not fit {}: {why}.", entry.name))
    })?;

    let request = StepRequest { to, tag: entry.tag, body };
    let outcome = invocation.pass.run(async |cx| {
        let request = request.clone();
        if is_command { cx.call_encoded(request) } else { cx.ask_encoded(request) }.await
    });
    match outcome.await? {
        EncodedOutcome::Reply(bytes) => {
            let reply = scrub(redacted(callable.reply, &bytes));
            let is_shown = shows_messages(descriptor) || reply.is_null();
            Ok(EntityReply { reply: if is_shown { reply } else { HIDDEN.into() } })
        }
        EncodedOutcome::Refusal(bytes) => {
            let unreadable =
                |error| INTERNAL.because(format!("The refusal cannot be read: {error}."));
            let mut problem = (entry.problem)(&bytes).map_err(unreadable)?;
            problem.detail =
                scrub_text(if shows_messages(descriptor) { &problem.detail } else { HIDDEN });
            Err(problem)
        }
    }
}

/// A command that has a route for operators needs the scope of that route too.
fn check_routes(
    invocation: &ActionInvocation,
    kind: u16,
    request: (u16, bool),
) -> Result<(), Problem> {
    let Some(key) = invocation.pass.key() else { return Ok(()) };
    let routes = invocation.request.gateway.endpoints.values().map(|it| &it.route);
    for route in routes.filter(|it| it.kind() == Some(kind) && it.request == Some(request)) {
        let needed =
            route.permission.or((route.access == Access::Operator).then_some(Permission::ALL));
        // A scope for a single resource does not count: there is no path to compare it with.
        if let Some(needed) = needed.map(|it| Permission { resource: None, ..it })
            && !needed.admits(&key.scopes, route.method.name(), None)
        {
            return Err(scope_missing(&needed));
        }
    }
    Ok(())
}

const TABLE_UNKNOWN: ProblemClass = ProblemClass { status: 404, code: "table_unknown" };

/// Most steps of the search for dead letters. Each queries all shards that have more.
const SEARCH_STEPS_MAX: usize = 40;

#[derive(Deserialize, JsonSchema)]
#[serde(deny_unknown_fields)]
pub(super) struct InspectEntity {
    /// The key of the entity.
    key: String,
    /// Shows a page of this table or stream, and neither timers nor dead letters.
    table: Option<String>,
    /// The `next` of that table's page before.
    cursor: Option<String>,
}

/// An entity, without its credentials.
#[derive(JsonSchema, Serialize)]
pub(super) struct EntityView {
    shard: u32,
    /// Since when it is quarantined.
    quarantined_at: Option<Time>,
    /// Its head. An entity that has had no command has the default.
    state: Value,
    /// Its tables and streams.
    tables: Vec<EntityTable>,
    /// The next 100 at most.
    timers: Vec<EntityTimer>,
    /// The number of all its timers.
    timer_count: u64,
    /// Messages from or to it that were not handled, oldest first; 100 at most.
    dead_letters: Vec<EntityDeadLetter>,
    /// False if there are too many dead letters to search or to show, or a shard has not answered.
    has_all_dead_letters: bool,
}

/// A page of a table or stream.
#[derive(JsonSchema, Serialize)]
struct EntityTable {
    name: &'static str,
    rows: Vec<EntityRow>,
    /// The `cursor` of the next page, if there is one.
    next: Option<String>,
}

#[derive(JsonSchema, Serialize)]
struct EntityRow {
    /// The key of a row, or the offset of an item.
    key: String,
    value: Value,
}

#[derive(JsonSchema, Serialize)]
struct EntityTimer {
    at: Time,
    command: String,
    input: Value,
}

#[derive(JsonSchema, Serialize)]
struct EntityDeadLetter {
    /// The shard that keeps it.
    shard: u32,
    id: Id,
    created_at: Time,
    from: String,
    to: String,
    command: String,
    input: Value,
    code: String,
    detail: String,
}

/// Renders the values of one entity, as far as the caller may see them.
struct EntityRenderer<'a> {
    registry: &'a Registry,
    pass: &'a Pass,
    descriptor: &'a KindDescriptor,
    entity: &'a EntityAddress,
}

type ShardDeadLetters = Vec<(Id, u32, DeadLetter)>;

pub(super) async fn view(
    invocation: ActionInvocation,
    wanted: InspectEntity,
) -> Result<EntityView, Problem> {
    let registry = invocation.request.gateway.client.node().registry().clone();
    let descriptor = find_kind(&registry, &invocation, INSPECT)?;
    let entity = locate(descriptor, &wanted.key)?;
    let pass = &invocation.pass;
    let viewer = EntityRenderer { registry: &registry, pass, descriptor, entity: &entity };
    let body = ReadEntity { table: viewer.page_start(&wanted)? }.encoded(Release::NEWEST);
    let request = StepRequest { to: entity.clone(), tag: ReadEntity::TAG, body };

    let outcome = pass.run(async |cx| cx.ask_encoded(request.clone()).await).await?;
    let contents = EntityContents::decode(outcome.bytes())
        .map_err(|error| INTERNAL.because(format!("The entity cannot be read: {error}.")))?;
    let (letters, has_all_dead_letters) = match wanted.table {
        None => pass.run(async |cx| search_dead_letters(&cx, &entity).await).await?,
        Some(_) => (Vec::new(), false),
    };

    let timer = |(at, tag, body): &(Time, u16, Vec<u8>)| {
        let (command, input) = viewer.command(entity.kind, *tag, body, &entity);
        EntityTimer { at: *at, command, input }
    };
    let state = descriptor
        .format
        .as_ref()
        .map(|it| scrub(shown(&contents.head, |head| redacted(it.head, head))));
    Ok(EntityView {
        shard: contents.shard,
        quarantined_at: contents.quarantined_at,
        state: state.unwrap_or_else(|| HIDDEN.into()),
        tables: contents.tables.iter().filter_map(|it| viewer.table(it)).collect(),
        timers: contents.timers.iter().map(timer).collect(),
        timer_count: contents.timer_count,
        dead_letters: letters.into_iter().map(|it| viewer.dead_letter(it)).collect(),
        has_all_dead_letters,
    })
}

/// The JSON of a value. The shard omits a value that it could render only by running code of a failed entity.
fn shown(value: &[u8], show: impl FnOnce(&[u8]) -> Value) -> Value {
    if value.is_empty() {
        "(not shown: it needs a default or an upgrade)".into()
    } else {
        show(value)
    }
}

/// Queries every shard, since a dead letter stays where its receiver was. Also returns whether the result is complete.
async fn search_dead_letters(
    cx: &RequestContext,
    entity: &EntityAddress,
) -> Result<(ShardDeadLetters, bool), Problem> {
    let shards = cx.ask(&MetaKey, &Describe {}).await?.cluster.shards;
    let mut pending: Vec<_> = (0..shards).map(|it| (it, Id::MIN)).collect();
    let (mut letters, mut have_all_answered) = (ShardDeadLetters::new(), true);
    for _ in 0..SEARCH_STEPS_MAX {
        let asked = pending.split_off(pending.len().saturating_sub(ASKED_MAX));
        let find = |&(shard, after): &(u32, Id)| {
            (ShardId(shard), FindDeadLetters { entity: entity.clone(), after })
        };
        let answers = cx.ask_reachable(asked.iter().map(find)).await?;
        for (&(shard, _), answer) in asked.iter().zip(answers) {
            have_all_answered &= answer.is_some();
            let Some(Ok(found)) = answer else { continue };
            letters.extend(found.letters.into_iter().map(|(id, it)| (id, shard, it)));
            pending.extend(found.next.map(|it| (shard, it)));
        }
        if pending.is_empty() || letters.len() > PAGE_MAX {
            break;
        }
    }
    let are_all = have_all_answered && pending.is_empty() && letters.len() <= PAGE_MAX;
    letters.sort_by_key(|it| it.0);
    letters.truncate(PAGE_MAX);
    Ok((letters, are_all))
}

impl EntityRenderer<'_> {
    /// The tag of the wanted table, and the key at which its page begins.
    fn page_start(&self, wanted: &InspectEntity) -> Result<Option<(u8, Vec<u8>)>, Problem> {
        let invalid = || {
            INVALID_INPUT.because(
                "The field \"cursor\" is not the `next` of the table that \"table\" names.",
            )
        };
        let Some(name) = wanted.table.as_deref() else {
            return if wanted.cursor.is_some() { Err(invalid()) } else { Ok(None) };
        };
        let tables =
            &self.descriptor.format.as_ref().ok_or_else(|| hidden(self.descriptor))?.tables;
        let Some(table) = tables.iter().find(|it| it.name == name) else {
            return Err(TABLE_UNKNOWN.because(unknown(
                "table",
                name,
                tables.iter().map(|it| it.name),
            )));
        };
        let open = |cursor: &str| {
            let sealed = BASE64URL_NOPAD.decode(cursor.as_bytes()).ok()?;
            self.registry.settings.sealer.open(&self.cursor_purpose(table.tag), &sealed)
        };
        let from = wanted.cursor.as_deref().map_or(Some(Vec::new()), open).ok_or_else(invalid)?;
        Ok(Some((table.tag, from)))
    }

    /// A cursor is sealed, because it is the key of a row, which may be a credential.
    fn cursor_purpose(&self, table: u8) -> Vec<u8> {
        [&b"cursor "[..], &[table], &self.entity.kind.to_be_bytes(), &self.entity.key].concat()
    }

    /// None for a table that only a newer program has.
    fn table(&self, page: &TablePage) -> Option<EntityTable> {
        let table = self.descriptor.format.as_ref()?.tables.iter().find(|it| it.tag == page.tag)?;
        let row = |(key, row): &(Vec<u8>, Vec<u8>)| {
            if names_credential(table.name) {
                return EntityRow { key: HIDDEN.to_owned(), value: HIDDEN.into() };
            }
            let key = scrub_text(&(table.key)(key));
            let value = if names_credential(&key) {
                HIDDEN.into()
            } else {
                shown(row, |it| redacted(table.row, it))
            };
            EntityRow { key, value: scrub(value) }
        };
        let next = page.next.as_ref().map(|key| {
            let sealed = self.registry.settings.sealer.seal(&self.cursor_purpose(page.tag), key);
            BASE64URL_NOPAD.encode(&sealed.expect("every node has a sealing key"))
        });
        Some(EntityTable { name: table.name, rows: page.rows.iter().map(row).collect(), next })
    }

    fn dead_letter(&self, (id, shard, letter): (Id, u32, DeadLetter)) -> EntityDeadLetter {
        let (command, input) =
            self.command(letter.to.kind, letter.command, &letter.body, &letter.from);
        // The error message may quote any part of the input.
        let is_whole = !input.to_string().contains(HIDDEN);
        let detail = scrub_text(if is_whole { &letter.detail } else { HIDDEN });
        let (from, to) = (self.address(&letter.from), self.address(&letter.to));
        EntityDeadLetter {
            shard,
            id,
            created_at: letter.at,
            from,
            to,
            command,
            input,
            code: letter.code,
            detail,
        }
    }

    /// The name and input of a command. The input is shown only if the caller may see both its receiver and its sender.
    fn command(&self, kind: u16, tag: u16, body: &[u8], from: &EntityAddress) -> (String, Value) {
        let Some(entry) = self.registry.kind(kind).and_then(|it| it.command(tag)) else {
            return (tag.to_string(), HIDDEN.into());
        };
        let is_shown =
            [kind, from.kind].iter().all(|it| self.visible(*it).is_some_and(shows_messages));
        (
            entry.name.to_owned(),
            if is_shown { scrub(shown(body, |it| entry.redacted(it))) } else { HIDDEN.into() },
        )
    }

    fn address(&self, address: &EntityAddress) -> String {
        let kind = self.registry.kind(address.kind).map_or("unknown", |it| it.name);
        let key = self.visible(address.kind).map(|it| scrub_text(&(it.show_key)(&address.key)));
        format!("{kind} {}", key.as_deref().unwrap_or(HIDDEN))
    }

    /// A kind, if the caller may see its values.
    fn visible(&self, kind: u16) -> Option<&KindDescriptor> {
        self.registry
            .kind(kind)
            .filter(|it| it.inspection.shows_values() && check(self.pass, INSPECT, it).is_ok())
    }
}

/// Whether the commands, replies and refusals of a kind are shown. They carry the credentials of its tables unmarked.
fn shows_messages(descriptor: &KindDescriptor) -> bool {
    descriptor.inspection.shows_values() && !descriptor.has_credentials()
}

/// Applies [`scrub_text`] to all texts of a value, and to the keys of its maps. It hides the credentials that
/// `entity::inspection` does not know by type or name.
pub(super) fn scrub(value: Value) -> Value {
    match value {
        Value::Array(items) => items.into_iter().map(scrub).collect(),
        Value::Object(fields) => {
            let mut scrubbed = Map::new();
            for (at, (name, value)) in fields.into_iter().enumerate() {
                let name = scrub_text(&name);
                // Redacted keys are all alike, and would overwrite each other.
                let name = if scrubbed.contains_key(&name) { format!("{name} {at}") } else { name };
                scrubbed.insert(name, scrub(value));
            }
            Value::Object(scrubbed)
        }
        Value::String(text) => scrub_text(&text).into(),
        Value::Bool(_) | Value::Null | Value::Number(_) => value,
    }
}

/// Hides keys and tokens of roost, JWTs, private keys, sealed values, and the user and query of URLs.
pub(super) fn scrub_text(text: &str) -> String {
    if text.contains("PRIVATE KEY-----") || entity::sealing::is_sealed(text) {
        return HIDDEN.to_owned();
    }
    let mut scrubbed = String::new();
    for piece in text.split_inclusive(char::is_whitespace) {
        let word = piece.trim_end();
        let mut kept = Value::from(if word.contains(".eyJ") { HIDDEN } else { word });
        gateway::redact(&mut kept);
        let kept = kept.as_str().unwrap_or(HIDDEN);
        let mark = if kept == word || kept.contains(HIDDEN) { "" } else { HIDDEN };
        scrubbed.extend([kept, mark, &piece[word.len()..]]);
    }
    scrubbed
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_map_keeps_each_entry_whose_key_is_hidden() {
        let map = json!({ "eyJa.eyJb.one": 1, "eyJa.eyJb.two": 2 });
        assert_eq!(scrub(map), json!({ "(hidden)": 1, "(hidden) 1": 2 }));
    }
}
