//! The view of an entity: its state, timers and dead letters.

use cluster::envelope::DeadLetter;
use cluster::inspect::{EntityContents, FindDeadLetters, PAGE_MAX, ReadEntity, TablePage};
use cluster::meta::MetaKey;
use cluster::meta::api::Describe;
use cluster::slots::ShardId;
use data_encoding::BASE64URL_NOPAD;
use entity::inspection::{HIDDEN, names_credential, redacted};
use entity::operation::{ASKED_MAX, Request};
use entity::registry::{KindDescriptor, Registry};
use entity::{Address, Data, Id, Operating, Problem, ProblemClass, Release, Stop, Time};
use gateway::action::Invocation;
use gateway::admission::Pass;
use gateway::problem::{INTERNAL, INVALID_INPUT};
use schemars::JsonSchema;
use serde::{Deserialize, Serialize};
use serde_json::Value;

use super::access::{INSPECT, check, hidden, locate, unknown};
use super::redaction::{scrub, scrub_text, shows_messages};

pub(super) const TABLE_UNKNOWN: ProblemClass = ProblemClass { status: 404, code: "table_unknown" };

/// Most steps of the search for dead letters. Each asks all shards that have more.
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

/// Shows the values of one entity to one caller.
struct EntityRenderer<'a> {
    registry: &'a Registry,
    pass: &'a Pass,
    family: &'a KindDescriptor,
    entity: &'a Address,
}

type Letters = Vec<(Id, u32, DeadLetter)>;

pub(super) async fn view(
    invocation: Invocation,
    wanted: InspectEntity,
) -> Result<EntityView, Problem> {
    let registry = invocation.request.gateway.client.node().registry().clone();
    let (family, entity) = locate(&registry, &invocation, INSPECT, &wanted.key)?;
    let pass = &invocation.pass;
    let viewer = EntityRenderer { registry: &registry, pass, family, entity: &entity };
    let body = ReadEntity { table: viewer.page_start(&wanted)? }.encoded(Release::NEWEST);
    let request = Request { to: entity.clone(), tag: ReadEntity::TAG, body };

    let outcome = pass.run(|cx| cx.ask_one(request.clone()).cloned()).await?;
    let contents = EntityContents::decode(outcome.bytes())
        .map_err(|error| INTERNAL.because(format!("The entity cannot be read: {error}.")))?;
    let (letters, has_all_dead_letters) = match wanted.table {
        None => pass.run(|cx| search_dead_letters(cx, &entity)).await?,
        Some(_) => (Vec::new(), false),
    };

    let timer = |(at, tag, body): &(Time, u16, Vec<u8>)| {
        let (command, input) = viewer.command(entity.kind, *tag, body, &entity);
        EntityTimer { at: *at, command, input }
    };
    let state = family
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

/// The JSON of a value. The shard leaves out one that only code of a failed entity could show.
fn shown(value: &[u8], show: impl FnOnce(&[u8]) -> Value) -> Value {
    if value.is_empty() {
        "(not shown: it needs a default or an upgrade)".into()
    } else {
        show(value)
    }
}

/// Asks every shard, since a dead letter stays where its receiver was. Also yields whether these are all.
fn search_dead_letters(cx: &mut Operating<'_>, entity: &Address) -> Result<(Letters, bool), Stop> {
    let shards = cx.ask(&MetaKey, &Describe {})??.cluster.shards;
    let mut pending: Vec<_> = (0..shards).map(|it| (it, Id::MIN)).collect();
    let (mut letters, mut have_all_answered) = (Letters::new(), true);
    for _ in 0..SEARCH_STEPS_MAX {
        let asked = pending.split_off(pending.len().saturating_sub(ASKED_MAX));
        let find = |&(shard, after): &(u32, Id)| {
            (ShardId(shard), FindDeadLetters { entity: entity.clone(), after })
        };
        for (&(shard, _), answer) in asked.iter().zip(cx.ask_reachable(asked.iter().map(find))?) {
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
        let tables = &self.family.format.as_ref().ok_or_else(|| hidden(self.family))?.tables;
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
        let table = self.family.format.as_ref()?.tables.iter().find(|it| it.tag == page.tag)?;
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
        // The sentence may quote any part of the input.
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
    fn command(&self, kind: u16, tag: u16, body: &[u8], from: &Address) -> (String, Value) {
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

    fn address(&self, address: &Address) -> String {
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
