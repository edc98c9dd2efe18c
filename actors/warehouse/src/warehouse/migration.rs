//! Warehouse entity: the end of the capture keys in its settings.

use entity::builtin::prelude::*;

use crate::warehouse::state::Warehouse;

tables! {
    /// Has a row after [`ForgetCaptureKeys`].
    7: pub(super) KeysMoved "keys_moved": () => ();
}

#[handlers(migration)]
impl Warehouse {
    /// Removes the capture keys from the settings for good, once the keyring has them.
    #[command(15)]
    #[data(release = 5)]
    fn forget_capture_keys(&mut self, cx: &mut Context) {
        if let Some(settings) = &mut self.view.settings {
            settings.capture_keys.clear();
        }
        cx.put::<KeysMoved>(&(), &());
    }
}
