//! Generator entity: allocates ranges of ids.

use entity::{Context, Entity, Handle, data};

use crate::ids::api::{
    AHEAD_MILLIS_MAX, EPOCH, Generators, IDS_MAX, Place, SEQUENCE_MAX, Take, TakeError, Taken,
};

/// A generator: the first place that it has not given out.
#[data]
#[derive(Default)]
pub struct Generator {
    next: Place,
}

impl Entity for Generator {
    const INSPECTION: entity::Inspection = entity::Inspection::Restricted;
    type Kind = Generators;
    type Tables = ();
}

impl Handle<Take> for Generator {
    fn handle(&mut self, take: Take, cx: &mut Context<'_, Self>) -> Result<Taken, TakeError> {
        let Take { count } = take;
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
