//! Reads a list that a route returns in pages, each with `items` and the cursor `next`.

use serde_json::Value;

use super::options::OperateError;

/// The largest page that every list allows.
pub const PAGE_ITEMS_MAX: usize = base::page::PAGE_ITEMS_MAX as usize;

/// The parameters that select a page.
#[derive(Debug)]
pub struct PageRequest {
    /// Null for the first page.
    pub cursor: Value,
    /// `None` if the whole list is read: the path or the route then sets the size of a page.
    pub limit: Option<usize>,
}

/// Requests pages until the list ends, or until it has `items_max` items. Returns the last page with the items of all,
/// so its `next` is null unless more may follow.
pub async fn read_pages<E: From<OperateError>>(
    items_max: Option<usize>,
    mut get: impl AsyncFnMut(PageRequest) -> Result<Value, E>,
) -> Result<Value, E> {
    let (mut items, mut cursor) = (Vec::new(), Value::Null);
    loop {
        let limit = items_max.map(|it| PAGE_ITEMS_MAX.min(it - items.len()));
        // Boxed, since its size would add to the future of every command.
        let mut page = Box::pin(get(PageRequest { cursor, limit })).await?;
        items.append(items_of(&mut page)?);
        cursor = page["next"].clone();
        // A page may be empty although more follow.
        if cursor.is_null() || items_max.is_some_and(|it| items.len() >= it) {
            page["items"] = Value::Array(items);
            return Ok(page);
        }
    }
}

pub fn items_of(page: &mut Value) -> Result<&mut Vec<Value>, OperateError> {
    const MISSING: &str = "reply_unexpected: the reply has no list `items`";
    let items = page.get_mut("items").and_then(Value::as_array_mut);
    items.ok_or_else(|| OperateError::Refused(MISSING.to_owned()))
}

impl PageRequest {
    /// Adds the parameters to the path of a list, which may have a query already.
    pub(super) fn path(&self, list: &str) -> String {
        let (route, query) = list.split_once('?').unwrap_or((list, ""));
        let query = form_urlencoded::Serializer::new(query.to_owned())
            .extend_pairs(self.limit.map(|it| ("limit", it.to_string())))
            .extend_pairs(self.cursor_text().map(|it| ("cursor", it)))
            .finish();
        if query.is_empty() { route.to_owned() } else { format!("{route}?{query}") }
    }

    fn cursor_text(&self) -> Option<String> {
        let text = self.cursor.as_str().map(str::to_owned);
        text.or_else(|| self.cursor.as_number().map(ToString::to_string))
    }
}
