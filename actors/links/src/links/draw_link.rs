//! QR code operation: renders a link as SVG.

use std::fmt::Write;

use entity::reply::Content;
use entity::{Operating, Operation, ProblemClass, Refusal, Stop, data};
use qrcodegen::{QrCode, QrCodeEcc};

use crate::links::api::{Resolve, TargetError, VisitError};
use crate::links::code::LinkCode;
use crate::links::redirect::path;
use crate::links::target::Target;

/// Empty modules around a code. Source: ISO/IEC 18004, 9.1.
const MARGIN: i32 = 4;

/// Draws a link as a QR code, in SVG.
#[data]
pub struct DrawLink {
    /// Its code.
    pub code: LinkCode,
    /// Where visitors find roost, such as `https://example.org`; the host of the request over `http` when not given.
    #[serde(default)]
    pub origin: Option<String>,
    /// The header `Host`.
    #[serde(default)]
    pub host: Option<String>,
}

impl Operation for DrawLink {
    type Reply = Content;

    fn problems() -> Vec<ProblemClass> {
        [VisitError::PROBLEMS, TargetError::PROBLEMS].concat()
    }

    fn run(&self, cx: &mut Operating<'_>) -> Result<Content, Stop> {
        cx.ask(&self.code, &Resolve {})??;
        let host = || format!("http://{}", self.host.as_deref().unwrap_or_default());
        let origin = self.origin.clone().unwrap_or_else(host);
        let address =
            Target::read(&format!("{}{}", origin.trim_end_matches('/'), path(&self.code)))?;
        let code = QrCode::encode_text(&address.0, QrCodeEcc::Medium);
        // The code has the escapes of the address in it.
        let code = code.map_err(|_too_long| TargetError::Size { chars: address.0.len() as u64 })?;
        Ok(Content { bytes: svg(&code).into_bytes() })
    }
}

fn svg(code: &QrCode) -> String {
    let (size, mut squares) = (code.size(), String::new());
    for (x, y) in (0..size).flat_map(|y| (0..size).map(move |x| (x, y))) {
        if code.get_module(x, y) {
            write!(squares, "M{} {}h1v1h-1z", x + MARGIN, y + MARGIN).expect("a string takes it");
        }
    }
    let width = size + 2 * MARGIN;
    format!(
        "<svg xmlns=\"http://www.w3.org/2000/svg\" viewBox=\"0 0 {width} {width}\" shape-rendering=\"crispEdges\">\
         <path fill=\"#fff\" d=\"M0 0h{width}v{width}H0z\"/><path d=\"{squares}\"/></svg>\n"
    )
}
