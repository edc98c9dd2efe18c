use std::sync::Arc;

use moxcms::{ColorProfile, DataColorSpace, Layout, Transform8BitExecutor, TransformOptions};

use crate::canvas::{Canvas, Channels};

/// Conversion of the colours of a profile to sRGB.
pub(crate) struct ToSrgb {
    profile: ColorProfile,
}

impl ToSrgb {
    /// The conversion for an ICC profile. None if it is damaged or not one of RGB: decoders turn other colours into RGB by
    /// themselves, and browsers ignore damaged profiles too.
    pub(crate) fn new(profile: &[u8]) -> Option<Self> {
        let profile = ColorProfile::new_from_slice(profile).ok()?;
        (profile.color_space == DataColorSpace::Rgb).then_some(Self { profile })
    }

    /// Converts all pixels, a row at a time. A profile that cannot be converted leaves them as they are.
    pub(crate) fn apply(&self, canvas: &mut Canvas) {
        let Some(conversion) = self.conversion(canvas.channels) else { return };
        let row_bytes = canvas.width as usize * canvas.channels.count();
        let mut converted = vec![0; row_bytes];
        for row in canvas.pixels.chunks_exact_mut(row_bytes) {
            conversion.transform(row, &mut converted).expect("rows of one length");
            row.copy_from_slice(&converted);
        }
    }

    fn conversion(&self, channels: Channels) -> Option<Arc<Transform8BitExecutor>> {
        let layout = match channels {
            Channels::Rgb => Layout::Rgb,
            Channels::Rgba => Layout::Rgba,
        };
        let srgb = ColorProfile::new_srgb();
        let options = TransformOptions::default();
        self.profile.create_transform_8bit(layout, &srgb, layout, options).ok()
    }
}
