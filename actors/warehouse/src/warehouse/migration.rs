//! Warehouse entity: the end of the capture keys in its settings.

use entity::{Handle, Never, Table, data};

use crate::warehouse::state::{Cx, Warehouse};

/// Removes the capture keys from the settings for good, once the keyring has them.
#[data(release = 5)]
pub struct ForgetCaptureKeys {}

/// Has a row after [`ForgetCaptureKeys`].
pub(super) enum KeysMoved {}

impl Table for KeysMoved {
    const NAME: &'static str = "keys_moved";
    const TAG: u8 = 7;
    type Key = ();
    type Row = ();
}

impl Handle<ForgetCaptureKeys> for Warehouse {
    fn handle(&mut self, _: ForgetCaptureKeys, cx: &mut Cx<'_>) -> Result<(), Never> {
        if let Some(settings) = &mut self.view.settings {
            settings.capture_keys.clear();
        }
        cx.put::<KeysMoved>(&(), &());
        Ok(())
    }
}
