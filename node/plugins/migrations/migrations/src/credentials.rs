//! Moves the credentials of earlier releases into rows, where they are sealed.

use cluster::request::Failure;
use runtime::calls::call;
use runtime::client::Client;
use upstreams::certificates::api::{AcmeAccount, KeepAcmeAccount};
use upstreams::upstreams::api::CatalogId;

/// Release 3 kept the ACME account in a head. Asking for it moves it to a row.
pub(crate) async fn move_acme_account(client: &Client) -> Result<(), Failure> {
    let none = AcmeAccount { directory: String::new(), credentials: String::new() };
    call(client, &CatalogId::ONLY, &KeepAcmeAccount(none)).await.map(drop)
}
