//! QR code operation: renders a link as SVG.

use base::qr;
use entity::reply::Content;
use entity::{Operating, Operation, ProblemClass, Refusal, Stop, data};

use crate::links::api::{Resolve, TargetError, VisitError};
use crate::links::code::LinkCode;
use crate::links::redirect::{check_owner, path};
use crate::links::target::Target;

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
        check_owner(cx.ask(&self.code, &Resolve {})??.owner, cx)?;
        let host = || format!("http://{}", self.host.as_deref().unwrap_or_default());
        let origin = self.origin.clone().unwrap_or_else(host);
        let address =
            Target::read(&format!("{}{}", origin.trim_end_matches('/'), path(&self.code)))?;
        // The code has the escapes of the address in it.
        let svg = qr::svg(&address.0).ok_or(TargetError::Size { chars: address.0.len() as u64 })?;
        Ok(Content { bytes: svg.into_bytes() })
    }
}
