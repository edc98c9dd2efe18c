//! Stored layouts of notifications of earlier releases, with their conversions.

use base::accounts::api::TokenSecret;
use entity::builtin::prelude::*;

use crate::notifications::address::{Address, DeliveryTarget, SentCode};

base::old_layouts! {
    written
    pub struct TargetV2(secret, version = 2, previous = DeliveryTargetV1) for DeliveryTarget {
        address: Address, label: String, secret: Vec<u8>, is_confirmed: bool, code: Option<SentCode>, added_at: Time, registration: Id;
        session_created_at = None
    }
}

/// [`DeliveryTarget`] up to release 3, which sealed nothing.
#[data(json)]
pub struct DeliveryTargetV1 {
    address: Address,
    label: String,
    secret: TokenSecret,
    is_confirmed: bool,
    code: Option<SentCode>,
    added_at: Time,
    registration: Id,
}

impl From<DeliveryTargetV1> for TargetV2 {
    fn from(old: DeliveryTargetV1) -> Self {
        let DeliveryTargetV1 { address, label, secret, is_confirmed, code, added_at, registration } =
            old;
        let secret = secret.0.to_vec();
        Self { address, label, secret, is_confirmed, code, added_at, registration }
    }
}
