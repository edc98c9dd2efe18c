//! Accounts in the search index: handle, name, and what users say of themselves.

use entity::search::{Document, Related, Searchable};

use crate::accounts::account::{Account, Standings};
use crate::accounts::profile::{Abouts, Names};
use crate::accounts::types::UserId;

/// The accounts that others see.
pub(super) fn people() -> Searchable {
    Searchable::entities(document).reads::<Names>().reads::<Abouts>().reads::<Standings>()
}

fn document(user: UserId, account: Account, related: &Related) -> Option<Document> {
    let Account::Active { handle, created_at, .. } = account else { return None };
    if related.last::<Standings>().is_some() {
        return None;
    }
    let name = related.last::<Names>().and_then(|it| it.1.display_name).unwrap_or_default();
    let about = related.last::<Abouts>().and_then(|it| it.1.about).unwrap_or_default();
    let handle = handle.to_string();
    // A Korean name is one word, whose first syllable is the family name.
    let given = name.strip_prefix(|it| ('가'..='힣').contains(&it));
    let parts = handle.split('_').chain(name.split([' ', '-', '_', '.', '('])).chain(given);
    Some(Document {
        kind: "person",
        at: created_at,
        author: Some(user.0),
        text: format!("{name}\n{handle}\n{about}"),
        names: [&*handle, &*name].into_iter().chain(parts).map(str::to_owned).collect(),
        ..Document::default()
    })
}
