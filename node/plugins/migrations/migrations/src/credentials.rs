//! Moves the credentials of earlier releases into rows, where they are sealed.

use edge::certificates::api::{AcmeAccount, KeepAcmeAccount};
use edge::upstreams::api::CatalogId;
use entity::Problem;
use runtime::client::Client;

/// Release 3 kept the ACME account in a head. Asking for it moves it to a row.
pub(crate) async fn move_acme_account(client: &Client) -> Result<(), Problem> {
    let none = AcmeAccount { directory: String::new(), credentials: String::new() };
    client.context().try_call(&CatalogId::ONLY, &KeepAcmeAccount(none)).await.map(drop)
}
