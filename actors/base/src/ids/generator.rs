//! Generator entity: allocates ranges of ids.

use entity::builtin::prelude::*;

use crate::ids::types::{
    AHEAD_MILLIS_MAX, EPOCH, GeneratorId, IDS_MAX, Place, SEQUENCE_MAX, TakeError, Taken,
};

/// A generator: the first place that it has not given out.
#[data]
#[derive(Default)]
pub struct Generator {
    next: Place,
}

#[actor("ids.generator", key = GeneratorId, inspection = Restricted)]
impl Generator {
    /// Takes places that no other request gets.
    #[command(1, json)]
    fn take(
        &mut self,
        cx: &mut Context,
        /// How many: 1 to [`IDS_MAX`].
        count: u32,
    ) -> Result<Taken, TakeError> {
        if !(1..=IDS_MAX).contains(&count) {
            return Err(TakeError::Count { count: count.into() });
        }
        let millis = u64::try_from(cx.now().since(EPOCH).as_millis()).unwrap_or(u64::MAX);
        let now = Place(millis.saturating_mul(SEQUENCE_MAX));
        // A clock that went back repeats no place, and neither does a state restored from a backup.
        let first = self.next.max(now);
        let next = Place(first.0 + u64::from(count));
        if next.0 > now.0 + AHEAD_MILLIS_MAX * SEQUENCE_MAX {
            return Err(TakeError::Ahead);
        }

        self.next = next;
        Ok(Taken { first })
    }
}
