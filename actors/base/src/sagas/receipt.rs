//! Receipt entity: tells a coordinator that the messages before it were handled.

use entity::{Context, Entity, Handle, Never, data};

use crate::sagas::api::{Advance, Confirm, Receipts, Sign};

/// A receipt. It has no state: what counts is its place behind the command of a step.
#[data]
#[derive(Default)]
pub struct Receipt {}

impl Entity for Receipt {
    type Kind = Receipts;
    type Tables = ();
}

impl Handle<Confirm> for Receipt {
    fn handle(&mut self, confirm: Confirm, cx: &mut Context<'_, Self>) -> Result<(), Never> {
        let Confirm { saga, attempt } = confirm;
        cx.send(&saga.coordinator(), &Advance { saga, attempt, sign: Sign::Handled });
        Ok(())
    }
}
