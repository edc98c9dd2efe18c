//! Stored layouts of notifications of earlier releases, with their conversions.

use base::accounts::api::Secret;
use entity::builtin::prelude::*;

use crate::notifications::address::{Address, SentCode, Target};

base::old_layouts! {
    written
    pub struct TargetV2(secret, version = 2, previous = TargetV1) for Target {
        address: Address, label: String, secret: Vec<u8>, is_confirmed: bool, code: Option<SentCode>, added_at: Time, registration: Id;
        session_created_at = None
    }
}

/// [`Target`] up to release 3, which sealed nothing.
#[data(json)]
pub struct TargetV1 {
    address: Address,
    label: String,
    secret: Secret,
    is_confirmed: bool,
    code: Option<SentCode>,
    added_at: Time,
    registration: Id,
}

impl From<TargetV1> for TargetV2 {
    fn from(old: TargetV1) -> Self {
        let TargetV1 { address, label, secret, is_confirmed, code, added_at, registration } = old;
        let secret = secret.0.to_vec();
        Self { address, label, secret, is_confirmed, code, added_at, registration }
    }
}
