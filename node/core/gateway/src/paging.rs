//! Pagination of lists that services return whole, or in fixed-size pages, so that all lists take `limit` and `cursor`.
//!
//! A cursor into a whole list has the position of the next item and a digest of it. The next page starts at that item
//! wherever it is by then, so a client may delete what it has read; if the item has changed, the page starts at the
//! position.

use std::borrow::Cow;
use std::collections::BTreeMap;

use base::page::{PAGE_ITEMS_MAX, PageLimit};
use entity::digest::sha256;
use entity::reply::{Reply, ReplyForm};
use entity::route::RouteInput;
use entity::{Id, Method, Problem, RequestContext, Route};
use schemars::{JsonSchema, SchemaGenerator};
use serde::Serialize;
use serde::de::DeserializeOwned;
use serde_json::value::{RawValue, to_raw_value};
use serde_json::{Map, Value, json};

use crate::fields::{ParameterType, RouteFields};
use crate::problem::INVALID_INPUT;
use crate::query;

const LIMIT: &str = "limit";

/// Parameter for the start of a page.
pub(crate) const CURSOR: &str = "cursor";

pub(crate) const ITEMS: &str = "items";

/// Reply field with the cursor of the next page.
pub(crate) const NEXT: &str = "next";

#[derive(Clone, Debug)]
pub(crate) struct RoutePaging {
    /// The field of the reply that has the items.
    items: String,
    source: PagingSource,
    /// Whether a reply that is not cut gets `"next": null`.
    adds_next: bool,
}

/// The part of the list that the service returns.
#[derive(Clone, Copy, Debug, Eq, PartialEq)]
enum PagingSource {
    Whole,
    /// Its first items, as many as `limit` says.
    Top,
    /// A page of a fixed size. This field of an item is the cursor for the items after it.
    Fixed(&'static str),
}

/// The part of a list that a client wants.
#[derive(Clone, Copy, Debug, Default, Eq, PartialEq)]
pub(crate) struct PageSelection {
    pub(crate) limit: Option<PageLimit>,
    pub(crate) cursor: Option<Id>,
}

impl RoutePaging {
    /// For a field that has all of a list.
    pub(crate) fn whole(items: &str) -> Self {
        Self { items: items.to_owned(), source: PagingSource::Whole, adds_next: items == ITEMS }
    }

    /// `None` if the route is not a list, or paginates itself. Only in a built-in route does `items` alone make a list:
    /// the cart of an application has items too.
    pub(crate) fn of(
        route: &Route,
        is_built_in: bool,
        fields: &RouteFields,
        reply: &Value,
    ) -> Option<Self> {
        let takes = |name| fields.properties.contains_key(name);
        let source = match (takes(LIMIT), takes(CURSOR)) {
            _ if route.method != Method::Get || route.form != ReplyForm::Json => return None,
            _ if route.outcome.is_some() => return None,
            (true, true) => return None,
            (true, false) => PagingSource::Top,
            (false, true) => PagingSource::Fixed(route.item_cursor?),
            (false, false) => PagingSource::Whole,
        };
        let has_items = is_built_in && reply["properties"][ITEMS]["type"] == "array";
        let items = if has_items { ITEMS } else { list_in(reply)? };
        let adds_next = items == ITEMS && reply["properties"].get(NEXT).is_none();
        Some(Self { items: items.to_owned(), source, adds_next })
    }

    /// Adds `next` to the schema of the reply, and returns the schemas of the fields that the gateway takes.
    pub(crate) fn describe(&self, reply: &mut Value) -> Vec<(String, Value)> {
        let limit = |all: &str| {
            let about = format!("Most items wanted: 1 to {PAGE_ITEMS_MAX}, {all} when not given.");
            (LIMIT.to_owned(), schema::<PageLimit>(&about))
        };
        if let PagingSource::Fixed(_) = self.source {
            return vec![limit("as many as a page has")];
        }
        reply["properties"][NEXT] =
            schema::<Option<Id>>("Where to go on (`cursor`), when there are more.");
        let cursor = (CURSOR.to_owned(), schema::<Id>("The `next` of the page before."));
        if self.source == PagingSource::Top { vec![cursor] } else { vec![cursor, limit("all")] }
    }

    /// Runs the route, and paginates its reply.
    pub(crate) async fn run(
        &self,
        route: &Route,
        input: &RouteInput,
        cx: &RequestContext,
    ) -> Result<Reply, Problem> {
        let mut input = Cow::Borrowed(input);
        let wanted = self.take(&mut input)?;
        Ok(match route.run(&input, cx).await? {
            Reply::Json(reply) if !wanted.is_all() => {
                Reply::Json(self.cut(reply.as_bytes(), wanted))
            }
            Reply::Json(reply) if self.adds_next => Reply::Json(self.uncut(&reply)),
            reply @ (Reply::Json(_)
            | Reply::Redirect(_)
            | Reply::Content(_)
            | Reply::Accepted(_)) => reply,
        })
    }

    /// Takes the fields of the gateway out of an input, and leaves those of the service.
    fn take(&self, input: &mut Cow<'_, RouteInput>) -> Result<PageSelection, Problem> {
        let mut take = |name: &str| {
            input.fields.contains_key(name).then(|| input.to_mut().fields.remove(name)).flatten()
        };
        let is_ours = matches!(self.source, PagingSource::Whole | PagingSource::Top);
        let mut wanted = PageSelection::of(take(LIMIT), if is_ours { take(CURSOR) } else { None })?;
        if self.source == PagingSource::Top {
            let limit = *wanted.limit.get_or_insert_default();
            // One extra item shows whether the page is the last one.
            let count = wanted.position().saturating_add(limit.items() + 1);
            input.to_mut().fields.insert(LIMIT.into(), count.min(PageLimit::MAX.items()).into());
        }
        Ok(wanted)
    }

    /// The reply with all of the list, as its last page.
    pub(crate) fn uncut(&self, reply: &str) -> String {
        let fields = reply.strip_suffix('}').filter(|_| self.adds_next);
        fields.map_or_else(|| reply.to_owned(), |it| format!(r#"{it},"{NEXT}":null}}"#))
    }

    /// The reply with the selected items, verbatim, and with `next`.
    pub(crate) fn cut(&self, reply: &[u8], wanted: PageSelection) -> String {
        let mut reply: BTreeMap<String, &RawValue> =
            serde_json::from_slice(reply).expect("a list answers with an object");
        let items: Vec<&RawValue> = serde_json::from_str(reply[&self.items].get())
            .expect("its schema says that it is an array");
        let start = wanted.start(&items);
        let end = wanted.limit.map_or(items.len(), |it| items.len().min(start + it.items()));
        let next = items.get(end).map(|behind| match self.source {
            PagingSource::Whole | PagingSource::Top => {
                json!(Id((end as u128) << 64 | digest(behind)))
            }
            PagingSource::Fixed(cursor) => {
                items[end - 1].get().parse::<Value>().expect("it is JSON")[cursor].take()
            }
        });
        let (page, next) = (raw(&items[start..end]), next.map(|it| raw(&it)));
        reply.insert(self.items.clone(), &page);
        // The last page that is cut from one of a fixed size keeps the service's own `next`.
        let own = reply.get(NEXT).copied().unwrap_or(RawValue::NULL);
        reply.insert(NEXT.to_owned(), next.as_deref().unwrap_or(own));
        serde_json::to_string(&reply).expect("it is plain data")
    }
}

/// The parameters of a part's page that paginates its list itself, by ids.
pub(crate) fn own_parameters() -> Vec<(String, Value)> {
    let limit =
        format!("Most items wanted: 1 to {PAGE_ITEMS_MAX}, {PAGE_ITEMS_MAX} when not given.");
    vec![
        (CURSOR.to_owned(), schema::<Id>("The `next` of the page before.")),
        (LIMIT.to_owned(), schema::<PageLimit>(&limit)),
    ]
}

fn raw<T: Serialize + ?Sized>(value: &T) -> Box<RawValue> {
    to_raw_value(value).expect("it is plain data")
}

impl PageSelection {
    fn of(limit: Option<Value>, cursor: Option<Value>) -> Result<Self, Problem> {
        Ok(Self { limit: field(LIMIT, limit)?, cursor: field(CURSOR, cursor)? })
    }

    /// Parses the selection from a query string.
    pub(crate) fn in_query(query: &str) -> Result<Self, Problem> {
        let mut parameters = query::parameters(query)?;
        let number = |it: String| ParameterType::Integer.value(&it).unwrap_or(Value::String(it));
        Self::of(parameters.remove(LIMIT).map(number), parameters.remove(CURSOR).map(Value::String))
    }

    /// Whether the reply is to stay as it is.
    pub(crate) fn is_all(self) -> bool {
        self == Self::default()
    }

    fn position(self) -> usize {
        self.cursor.map_or(0, |it| usize::try_from(it.0 >> 64).unwrap_or(usize::MAX))
    }

    /// Where the page begins: at the item of the cursor that is nearest to its position, or else at that position.
    fn start(self, items: &[&RawValue]) -> usize {
        let Some(Id(cursor)) = self.cursor else { return 0 };
        let is_meant = |at: &usize| digest(items[*at]) == cursor & u128::from(u64::MAX);
        let nearest =
            (0..items.len()).filter(is_meant).min_by_key(|it| it.abs_diff(self.position()));
        nearest.unwrap_or(self.position().min(items.len()))
    }
}

/// The array of a reply that has nothing else, or only one array and `next`. The next times of a schedule are no list.
fn list_in(reply: &Value) -> Option<&str> {
    let properties: &Map<String, Value> = reply["properties"].as_object()?;
    let mut arrays = properties.iter().filter(|(_, schema)| schema["type"] == "array");
    let (name, _) = arrays.next().filter(|_| arrays.next().is_none())?;
    if name == NEXT || name == "upcoming" {
        return None;
    }
    (properties.len() == 1 || properties.contains_key(NEXT)).then_some(name)
}

fn schema<T: JsonSchema>(description: &str) -> Value {
    let mut schema = T::json_schema(&mut SchemaGenerator::default()).to_value();
    schema["description"] = description.into();
    schema
}

fn field<T: DeserializeOwned>(name: &str, value: Option<Value>) -> Result<Option<T>, Problem> {
    let wrong = |error| INVALID_INPUT.because(format!("The field {name:?} does not fit: {error}."));
    serde_json::from_value(value.unwrap_or_default()).map_err(wrong)
}

/// A 64-bit digest of an item.
fn digest(item: &RawValue) -> u128 {
    sha256(item.get().as_bytes())[..8].iter().fold(0, |sum, it| sum << 8 | u128::from(*it))
}

#[cfg(test)]
mod tests {
    use super::*;

    fn page(paging: &RoutePaging, reply: &Value, cursor: &Value) -> Value {
        let wanted = PageSelection::of(Some(2.into()), Some(cursor.clone())).unwrap();
        paging.cut(reply.to_string().as_bytes(), wanted).parse().unwrap()
    }

    #[test]
    fn a_list_goes_on_at_its_next_item_whatever_has_changed_before_it() {
        let paging = RoutePaging::whole("all");
        let first = page(&paging, &json!({ "all": [1, 2, 3, 4, 5], "other": 7 }), &Value::Null);
        assert_eq!((&first["all"], &first["other"]), (&json!([1, 2]), &json!(7)));
        let cases: [(&[u32], &[u32], bool); 6] = [
            (&[1, 2, 3, 4, 5], &[3, 4], true),
            (&[3, 4], &[3, 4], false),
            (&[0, 1, 2, 3], &[3], false),
            (&[3, 2, 3, 4, 5], &[3, 4], true),
            (&[1, 2, 4, 5], &[4, 5], false),
            (&[1], &[], false),
        ];
        for (all, items, has_next) in cases {
            let second = page(&paging, &json!({ "all": all }), &first[NEXT]);
            assert_eq!((&second["all"], second[NEXT].is_string()), (&json!(items), has_next));
        }
    }

    #[test]
    fn whole_items_are_a_last_page() {
        assert_eq!(
            RoutePaging::whole(ITEMS).uncut(r#"{"items":[]}"#),
            r#"{"items":[],"next":null}"#
        );
        assert_eq!(RoutePaging::whole("carts").uncut(r#"{"carts":[]}"#), r#"{"carts":[]}"#);
    }

    #[test]
    fn a_page_of_a_fixed_size_goes_on_behind_its_last_item() {
        let paging = RoutePaging {
            items: "all".into(),
            source: PagingSource::Fixed("id"),
            adds_next: false,
        };
        let cases =
            [(3, None, Some(2)), (3, Some(3), Some(2)), (2, Some(2), Some(2)), (2, None, None)];
        for (count, own, next) in cases {
            let all: Vec<_> = (1..=count).map(|id| json!({ "id": id })).collect();
            let cut = page(&paging, &json!({ "all": all, "next": own }), &Value::Null);
            assert_eq!(cut, json!({ "all": all[..2], "next": next }));
        }
    }
}
