//! Storability: which responses a shared cache may store (RFC 9111, 3).

use http::header::{AUTHORIZATION, COOKIE, HeaderMap, SET_COOKIE};
use http::response::Parts;

use super::directives::Directives;
use super::freshness::{Exchange, Freshness};

/// Statuses that are understood, for `must-understand`.
const UNDERSTOOD: [u16; 20] = [
    200, 203, 204, 300, 301, 302, 303, 307, 308, 400, 403, 404, 405, 410, 414, 500, 501, 502, 503,
    504,
];

/// Permit to store what was asked for with credentials.
const PERMIT_CREDENTIALS: [&str; 3] = ["public", "s-maxage", "must-revalidate"];

/// How long a response to a GET request is good for; none if it may not be stored.
pub fn storable(request: &HeaderMap, response: &Parts, exchange: Exchange) -> Option<Freshness> {
    let headers = &response.headers;
    let targeted = Directives::targeted(headers);
    let is_targeted = targeted.is_some();
    let directives = targeted.unwrap_or_else(|| Directives::of(headers));

    let status = response.status.as_u16();
    // Neither a part nor "not modified" is a response on its own.
    if status < 200 || status == 206 || status == 304 || directives.has("private") {
        return None;
    }
    if directives.has("must-understand") {
        if !UNDERSTOOD.contains(&status) {
            return None;
        }
    } else if directives.has("no-store") {
        return None;
    }
    let is_permitted = PERMIT_CREDENTIALS.iter().any(|it| directives.has(it));
    if request.contains_key(AUTHORIZATION) && !is_permitted {
        return None;
    }
    // Stricter than the standard: many servers send personal pages and sessions without `private`.
    let is_public = directives.has("public") || Directives::of(headers).has("public");
    if headers.contains_key(SET_COOKIE) || request.contains_key(COOKIE) && !is_public {
        return None;
    }
    Freshness::of(&directives, is_targeted, response.status, headers, exchange)
}

#[cfg(test)]
mod tests {
    use std::time::UNIX_EPOCH;

    use http::Response;
    use http::header::CACHE_CONTROL;

    use super::*;

    #[test]
    fn responses_are_stored_as_they_permit() {
        let cases = [
            (200, "max-age=60", false, true),
            (200, "max-age=60", true, false),
            (200, "max-age=60, public", true, true),
            (200, "max-age=60, must-revalidate", true, true),
            (200, "s-maxage=60", true, true),
            (200, "private, max-age=60", false, false),
            (200, "no-store", false, false),
            (200, "no-cache", false, true),
            (200, "no-store, must-understand, max-age=60", false, true),
            (599, "no-store, must-understand, max-age=60", false, false),
            (599, "max-age=60", false, true),
            (599, "", false, false),
            (206, "max-age=60", false, false),
            (304, "max-age=60", false, false),
        ];
        for (status, text, has_credentials, expected) in cases {
            let mut request = HeaderMap::new();
            if has_credentials {
                request.insert(AUTHORIZATION, "Basic YTpi".parse().unwrap());
            }
            let response = Response::builder().status(status).header(CACHE_CONTROL, text);
            let response = response.body(()).unwrap().into_parts().0;
            let exchange = Exchange { sent_at: UNIX_EPOCH, received_at: UNIX_EPOCH };
            let found = storable(&request, &response, exchange).is_some();
            assert_eq!(found, expected, "{status} {text}, credentials: {has_credentials}");
        }
    }

    #[test]
    fn directives_for_shared_caches_replace_the_others() {
        let cases = [
            ("max-age=60", "no-store", Some(60)),
            ("no-store", "max-age=60", None),
            ("max-age=60, &&&", "no-store", None),
            ("max-age=60, &&&", "max-age=5", Some(5)),
        ];
        for (targeted, general, expected) in cases {
            let response = Response::builder().header("cdn-cache-control", targeted);
            let response = response.header(CACHE_CONTROL, general).body(()).unwrap().into_parts().0;
            let exchange = Exchange { sent_at: UNIX_EPOCH, received_at: UNIX_EPOCH };
            let found = storable(&HeaderMap::new(), &response, exchange);
            let found = found.map(|it| it.remaining_seconds(UNIX_EPOCH));
            assert_eq!(found, expected, "{targeted} / {general}");
        }
    }
}
