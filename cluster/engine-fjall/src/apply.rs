//! Applies batches of changes: they are gathered in memory and visible at once.

use engine::{Applied, EngineError, GroupId, Mark, check};

use crate::shared::FjallState;
use crate::visible::{EngineGroup, IntactGroup, ReadView};

impl FjallState {
    /// Makes changes visible, all of them or none. Returns how many bytes there are in memory.
    pub(crate) fn gather(&self, batch: Vec<(GroupId, Applied)>) -> Result<u64, EngineError> {
        let visible = self.visible();
        for (group, applied) in &batch {
            let mark = visible.sound(*group)?.map(|sound| &sound.mark);
            check::applied(*group, applied, mark);
        }
        drop(visible);
        // Only a reader can have changed it: it may have found damage.
        let mut visible = self.visible_mut();
        for (group, _) in &batch {
            visible.sound(*group)?;
        }
        for (group, Applied { changes, applied, detail }) in batch {
            let sound = self.sound_or_new(&mut visible, group);
            sound.mark = Mark { applied, detail, ..sound.mark };
            sound.split_gaps(&changes);
            sound.recent.gather(changes);
        }
        Ok(visible.bytes())
    }

    /// A group of which it is known that it is not damaged.
    fn sound_or_new<'a>(&self, visible: &'a mut ReadView, group: GroupId) -> &'a mut IntactGroup {
        let new = || {
            EngineGroup::sound(Mark { generation: self.begin_generation(), ..Mark::default() }, 0)
        };
        match visible.groups.entry(group).or_insert_with(new) {
            EngineGroup::Sound(sound) => sound,
            EngineGroup::Damaged { .. } => unreachable!("group {group} was looked at a moment ago"),
        }
    }
}
