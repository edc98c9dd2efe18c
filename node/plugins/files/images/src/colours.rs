use std::sync::Arc;

use moxcms::{
    CicpColorPrimaries, ColorProfile, DataColorSpace, Layout, Transform8BitExecutor,
    TransformOptions,
};

use crate::canvas::{Canvas, ColourChannels};
use crate::tiff::is_adobe_rgb;

/// Conversion of the colours of a profile to sRGB.
pub(crate) struct ToSrgb {
    profile: ColorProfile,
}

impl ToSrgb {
    /// The conversion for an ICC profile, or else for what Exif data says. None if the profile is damaged or not one of RGB:
    /// decoders turn other colours into RGB by themselves, and browsers ignore damaged profiles too.
    pub(crate) fn new(profile: &[u8], exif: Option<&[u8]>) -> Option<Self> {
        let by_exif = || exif.is_some_and(is_adobe_rgb).then(ColorProfile::new_adobe_rgb);
        let profile = ColorProfile::new_from_slice(profile).ok().or_else(by_exif)?;
        (profile.color_space == DataColorSpace::Rgb).then_some(Self { profile })
    }

    /// The conversion for primaries by their number, if they are wider than those of sRGB.
    pub(crate) fn of_primaries(primaries: u8) -> Option<Self> {
        let mut profile = match CicpColorPrimaries::try_from(primaries) {
            Ok(CicpColorPrimaries::Smpte432) => ColorProfile::new_display_p3(),
            Ok(CicpColorPrimaries::Bt2020) => ColorProfile::new_bt2020(),
            Ok(_) | Err(_) => return None,
        };
        // Screens show the curves of video as that of sRGB.
        let curve = ColorProfile::new_srgb().red_trc;
        (profile.red_trc, profile.green_trc) = (curve.clone(), curve.clone());
        (profile.blue_trc, profile.cicp) = (curve, None);
        Some(Self { profile })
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

    fn conversion(&self, channels: ColourChannels) -> Option<Arc<Transform8BitExecutor>> {
        let layout = match channels {
            ColourChannels::Rgb => Layout::Rgb,
            ColourChannels::Rgba => Layout::Rgba,
        };
        let srgb = ColorProfile::new_srgb();
        let options = TransformOptions::default();
        self.profile.create_transform_8bit(layout, &srgb, layout, options).ok()
    }
}
