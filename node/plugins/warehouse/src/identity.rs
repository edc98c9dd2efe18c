//! Identities: the links between ids that `identify` and `alias` make, and the erasure of a person.
//!
//! Each id has at most one link, and its first link stays. An identified id links to itself, and the id of an account to
//! none. So no event merges either into another person, and a shared device merges no two users. `persons.sql` follows the links.

use std::collections::BTreeSet;
use std::sync::Arc;

use entity::id::ID_TEXT_CHARS;
use entity::{Id, Method, Permission, Problem, Refusal, data};
use gateway::action::ActionSpec;
use gateway::part::Mount;
use gateway::problem::INVALID_INPUT;
use serde_json::Value;
use tasks::Shared;
use warehouse::warehouse::api::{ListErased, WarehouseError, WarehouseId, WarehouseView};

use crate::bucket::WarehouseBucket;
use crate::event::{EventRow, OWN_IDS, id_of};
use crate::parquet_io::ColumnType::Text;
use crate::parquet_io::{ColumnType, ParquetCell, ParquetRow};
use crate::part::{FAILED, WarehouseNode};
use crate::payload::NAME_BYTES_MAX;

/// The name of the table.
pub(crate) const TABLE: &str = "identities";

/// The table's only partition: a link holds on all days.
pub(crate) const FOLDER: &str = "identities/day=1970-01-01/";

pub(crate) const COLUMNS: &[(&str, ColumnType)] = &[("id", Text), ("linked_id", Text)];

/// The event that requests an erasure. It becomes a link from its own id, which the upkeep finds.
const ERASURE: &str = "person.erased";

/// Most links that an erasure follows from the id that it begins with: to the person as `persons.sql` does, and back.
const DEPTH_MAX: usize = 12;

/// Ids that name no person, in any case. `NaN` is checked apart, because Nan is a name.
const PLACEHOLDERS: &str = "$posthog_cookieless,0,[object Object],anonymous,distinct_id,distinctid,email,false,\
                            guest,id,none,not_authenticated,null,true,undefined";

/// Erases a person.
#[data(json)]
struct ErasePerson {
    /// Any of the person's ids, at most 200 bytes.
    person: String,
}

pub(crate) fn mount(node: &mut Mount<'_>, warehouse: &Arc<WarehouseNode>) {
    let action = ActionSpec {
        name: "ErasePerson",
        method: Method::Post,
        path: "/v2/operator/warehouse/erasures",
        summary: "Has the next load erase the events of a person, under all linked ids.",
        problems: &[WarehouseError::PROBLEMS, &[FAILED]].concat(),
    };
    node.permit(Permission::of("warehouse"), &[action.name]);
    node.action(&action, warehouse, |warehouse, _, ErasePerson { person }| {
        request_erasure(warehouse, person)
    });
}

async fn request_erasure(
    warehouse: Arc<WarehouseNode>,
    person: String,
) -> Result<WarehouseView, Problem> {
    if !(1..=NAME_BYTES_MAX).contains(&person.len()) {
        return Err(INVALID_INPUT.because(format!("An id has 1 to {NAME_BYTES_MAX} bytes.")));
    }
    let event = EventRow::of_node(warehouse.objects.id(), 0, ERASURE, "{}".to_owned());
    warehouse.intake.store(vec![EventRow { user_id: Some(person), ..event }.into()]).await?;
    warehouse.view().await
}

/// The links that the row of an event makes: one between two ids, and one from the id that it identifies to itself.
pub(crate) fn links(row: &[ParquetCell]) -> Vec<ParquetRow> {
    let between = link(row);
    let person = match &between {
        Some(link) if is_erasure(link) => None,
        Some(link) => link[1].text(),
        None => identified(row),
    };
    let person = person.filter(|it| is_distinct(it) && !is_account(it));
    let own = person.map(|it| vec![ParquetCell::from(it); 2]);
    between.into_iter().chain(own).collect()
}

/// The user of an event, unless it may be a visitor: `PostHog`'s clients for servers send both alike.
fn identified(row: &[ParquetCell]) -> Option<&str> {
    let [_, _, _, source, name, user, _, properties, _] = row else { return None };
    let is_identified = source.text()? == "segment"
        || name.text()? == "$identify"
        || properties
            .text()?
            .split_once(r#""$is_identified":"#)?
            .1
            .trim_start()
            .starts_with("true");
    user.text().filter(|_| is_identified)
}

fn link(row: &[ParquetCell]) -> Option<ParquetRow> {
    let [id, _, _, source, name, user, anonymous, properties, context] = row else { return None };
    let own = |it: &ParquetCell| it.text().map(str::to_owned);
    let (from, to) = match (source.text()?, name.text()?) {
        ("node", ERASURE) => return Some(vec![id.clone(), user.clone()]),
        ("posthog", "$create_alias" | "$merge_dangerously") => match own(user) {
            Some(user) => (field(properties, "alias")?, user),
            None => (own(anonymous)?, field(properties, "alias")?),
        },
        ("segment", "alias") => {
            (field(context, "previousId").or_else(|| own(anonymous))?, own(user)?)
        }
        ("posthog", "$identify") | ("segment", _) => (own(anonymous)?, own(user)?),
        _ => return None,
    };
    let (from, to) = if is_account(&from) { (to, from) } else { (from, to) };
    let is_link = from != to && !is_account(&from) && is_distinct(&from) && is_distinct(&to);
    is_link.then(|| vec![ParquetCell::Text(from), ParquetCell::Text(to)])
}

/// Whether a link requests the erasure of its person.
pub(crate) fn is_erasure(link: &[ParquetCell]) -> bool {
    id_of(link).starts_with(OWN_IDS)
}

/// The ids of products that an upkeep erases.
#[derive(Default)]
pub(crate) struct ErasedIds {
    /// All ids of the persons whose erasure the operator has requested.
    pub(crate) persons: BTreeSet<String>,
    /// The ids that link to a deleted account. Anyone can make such a link, so only their anonymous events go.
    pub(crate) devices: BTreeSet<String>,
}

pub(crate) async fn erased_ids(
    bucket: &WarehouseBucket<'_>,
    erased: &Arc<ErasedAccountCache>,
) -> Result<ErasedIds, Problem> {
    let (files, mut ids) = (bucket.files(FOLDER).await?, ErasedIds::default());
    for _ in 0..DEPTH_MAX {
        let count = ids.persons.len();
        for file in &files {
            let (links, erased) = (bucket.table(&file.object.key).await?.rows, Arc::clone(erased));
            let follow = move || {
                for link in links {
                    let ends = || link.iter().filter_map(ParquetCell::text);
                    if is_erasure(&link) || ends().any(|it| ids.persons.contains(it)) {
                        ids.persons.extend(ends().map(str::to_owned));
                    } else if ends().any(|it| erased.has(it)) {
                        ids.devices.insert(id_of(&link).to_owned());
                    }
                }
                Ok(ids)
            };
            ids = bucket.compute(follow).await?;
        }
        if ids.persons.len() == count {
            break;
        }
    }
    Ok(ids)
}

fn field(json: &ParquetCell, name: &str) -> Option<String> {
    let fields: Value = serde_json::from_str(json.text()?).ok()?;
    let value = fields.get(name)?;
    value.as_str().map(str::to_owned).or_else(|| value.is_number().then(|| value.to_string()))
}

fn is_account(id: &str) -> bool {
    id.parse::<Id>().is_ok_and(|it| it.to_string() == id)
}

/// Whether a text can name one person. Faulty code sends the same placeholder for all.
fn is_distinct(id: &str) -> bool {
    let bare = id.trim().trim_matches(['"', '\'']);
    id.len() <= NAME_BYTES_MAX
        && !id.starts_with(OWN_IDS)
        && !["", "NaN"].contains(&bare)
        && !PLACEHOLDERS.split(',').any(|it| it.eq_ignore_ascii_case(bare))
}

// Deleted accounts, as this node knows them. Their ids are in no row that is written.

/// The first `count` deleted accounts.
#[derive(Clone, Default)]
pub(crate) struct ErasedAccountCache {
    pub(crate) count: u64,
    /// The account ids, as text.
    users: BTreeSet<Vec<u8>>,
}

pub(crate) type ErasedCache = Shared<Arc<ErasedAccountCache>>;

impl ErasedAccountCache {
    /// Whether this is the id of a deleted account. In another spelling it is a product's id, which can link to any person.
    pub(crate) fn has(&self, id: &str) -> bool {
        self.users.contains(id.as_bytes())
    }

    /// Whether a row names no deleted account.
    pub(crate) fn allows(&self, row: &[ParquetCell]) -> bool {
        row.iter().filter_map(ParquetCell::text).all(|it| self.find(it).is_none())
    }

    /// The first id of a deleted account in a text, as it is written there.
    pub(crate) fn find<'a>(&self, text: &'a str) -> Option<&'a str> {
        if self.users.is_empty() {
            return None;
        }
        let words = text.split(|it: char| !it.is_ascii_alphanumeric());
        // An id may follow an escape, such as `%2F` or `\n`.
        let mut pieces = words.flat_map(|it| it.as_bytes().windows(ID_TEXT_CHARS));
        std::str::from_utf8(pieces.find(|it| self.users.contains(&*it.to_ascii_lowercase()))?).ok()
    }

    /// Overwrites the ids of erased accounts in another user's row. Returns whether it had any.
    pub(crate) fn blank(&self, row: &mut [ParquetCell]) -> bool {
        let mut is_changed = false;
        for cell in row {
            while let ParquetCell::Text(text) = cell
                && let Some(id) = self.find(text).map(str::to_owned)
            {
                // Zeros keep JSON valid wherever they stand in a string, and no account has this id.
                *text = text.replace(&id, &"0".repeat(ID_TEXT_CHARS));
                is_changed = true;
            }
        }
        is_changed
    }
}

impl WarehouseNode {
    /// All accounts that are noted as deleted now.
    pub(crate) async fn erased(&self) -> Result<Arc<ErasedAccountCache>, Problem> {
        let mut known = self.erased.with(|it| Arc::clone(it));
        loop {
            let new =
                self.cx.ask(&WarehouseId::ONLY, &ListErased { from: known.count }).await?.users;
            if new.is_empty() {
                self.erased.with(|it| *it = Arc::clone(&known));
                return Ok(known);
            }
            let ErasedAccountCache { count, users } = Arc::make_mut(&mut known);
            *count += new.len() as u64;
            users.extend(new.into_iter().map(|it| it.to_string().into_bytes()));
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn no_link_leads_away_from_an_account() {
        let (ann, ben) = (&*Id(1).to_string(), &*Id(2).to_string());
        let cases = [
            ("ann", "old", Some(["old", "ann"])),
            ("old", ann, Some(["old", ann])),
            (ben, ann, None),
            ("ann", "undefined", None),
            ("ann", "roost:1", None),
            ("distinct_id", "old", None),
            ("'null'", "old", None),
            (" ", "old", None),
            ("NaN", "old", None),
            ("nan", "old", Some(["old", "nan"])),
        ];
        for (user, alias, expected) in cases {
            let event = EventRow {
                source: "posthog",
                name: "$create_alias".to_owned(),
                user_id: Some(user.to_owned()),
                properties: format!(r#"{{"alias": "{alias}"}}"#),
                ..EventRow::default()
            };
            assert_eq!(
                link(&ParquetRow::from(event)),
                expected.map(|it| it.map(ParquetCell::from).to_vec())
            );
        }
    }
}
