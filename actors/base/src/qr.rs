//! QR codes, as SVG.

use std::fmt::Write;

use qrcodegen::{QrCode, QrCodeEcc};

/// Empty modules around a code. Source: ISO/IEC 18004, 9.1.
const MARGIN: i32 = 4;

/// Draws a text as a QR code; none if it is too long for one.
pub fn svg(text: &str) -> Option<String> {
    let code = QrCode::encode_text(text, QrCodeEcc::Medium).ok()?;
    let (size, mut squares) = (code.size(), String::new());
    for (x, y) in (0..size).flat_map(|y| (0..size).map(move |x| (x, y))) {
        if code.get_module(x, y) {
            write!(squares, "M{} {}h1v1h-1z", x + MARGIN, y + MARGIN).expect("a string takes it");
        }
    }
    let width = size + 2 * MARGIN;
    Some(format!(
        "<svg xmlns=\"http://www.w3.org/2000/svg\" viewBox=\"0 0 {width} {width}\" shape-rendering=\"crispEdges\">\
         <path fill=\"#fff\" d=\"M0 0h{width}v{width}H0z\"/><path d=\"{squares}\"/></svg>\n"
    ))
}
