//! Finds the shared folder that `--share` names.

use client::access::ClusterAccess;
use drive::drive::api::{ShareKey, fold};
use indicatif::ProgressBar;
use reqwest::Method;
use serde::Deserialize;

use crate::SyncError;
use crate::remote::DriveClient;

/// Most pages of shares that are searched for a name.
const PAGES_MAX: usize = 1_000;

#[derive(Deserialize)]
struct SharePageBody {
    items: Vec<ShareBody>,
    next: Option<String>,
}

#[derive(Deserialize)]
struct ShareBody {
    #[serde(rename = "share")]
    key: ShareKey,
    name: String,
    #[serde(default)]
    is_file: bool,
}

/// The one folder with this name or key among those that are shared with the account.
pub(crate) async fn find(access: &ClusterAccess, wanted: &str) -> Result<ShareKey, SyncError> {
    let remote = DriveClient::new(access, ProgressBar::hidden())?;
    let (mut all, mut cursor) = (Vec::new(), None);
    for _ in 0..PAGES_MAX {
        let page: SharePageBody =
            remote.query(Method::GET, "shares", &[("cursor", cursor)]).await?;
        all.extend(page.items);
        cursor = page.next;
        if cursor.is_none() {
            break;
        }
    }
    // A stranger could name a folder after the key of another.
    let key = wanted.parse::<ShareKey>().ok();
    let fits =
        |it: &ShareBody| key.map_or_else(|| fold(&it.name) == fold(wanted), |key| key == it.key);
    let is_file = all.extract_if(.., |it| it.is_file).filter(fits).count() > 0;
    let (found, others): (Vec<_>, Vec<_>) = all.into_iter().partition(fits);
    let (why, listed) = match &found[..] {
        [only] => return Ok(only.key),
        [] if is_file => (
            "share_unknown: that is a single file; open it in the app. The shared folders are",
            &others,
        ),
        [] => ("share_unknown: no such folder is shared with you. These are", &others),
        _ => ("share_ambiguous: several folders have this name. Use a key", &found),
    };
    let listed: Vec<_> = listed.iter().map(|it| format!("{:?} ({})", it.name, it.key)).collect();
    Err(SyncError::Setup(format!("{why}: [{}]", listed.join(", "))))
}
