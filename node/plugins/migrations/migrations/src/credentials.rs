//! Moves the credentials of earlier releases into rows, where they are sealed.

use cluster::request::Failure;
use edge::certificates::api::{AcmeAccount, KeepAcmeAccount};
use edge::upstreams::api::CatalogId;
use runtime::calls::call;
use runtime::client::Client;

/// Release 3 kept the ACME account in a head. Asking for it moves it to a row.
pub(crate) async fn move_acme_account(client: &Client) -> Result<(), Failure> {
    let none = AcmeAccount { directory: String::new(), credentials: String::new() };
    call(client, &CatalogId::ONLY, &KeepAcmeAccount(none)).await.map(drop)
}
