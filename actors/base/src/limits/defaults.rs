//! Default rules of rate limits. `config/roost.toml` shows them, and a test compares both.

use crate::limits::network::Network;
use crate::limits::pattern::RoutePattern;
use crate::limits::rule::{Algorithm, Mode, Part, SetLimit};

/// Networks of this machine: development clusters, benchmarks and imports run there.
const LOOPBACK: [&str; 2] = ["127.0.0.0/8", "::1/128"];

/// The rules of [`safe_rules`] that limit a member. They do not count what a server does for its users with a key.
pub const MEMBER_RULES: [&str; 3] = [SAFE_RULES[0], SAFE_RULES[1], SAFE_RULES[2]];

/// The names of [`safe_rules`].
pub const SAFE_RULES: [&str; 4] =
    ["member_posts", "member_messages", "member_follows", "new_accounts"];

/// Rules that hold unless the settings or operators say otherwise.
pub fn defaults() -> Vec<SetLimit> {
    vec![
        SetLimit { exempt: loopback(), ..rule("default", 600_000, 60, &[Part::Address]) },
        // Together with the address: a client elsewhere cannot lock the owner out.
        log_ins("logins", 30, 300, &[Part::Handle, Part::Address]),
        log_ins("logins_by_address", 3_000, 300, &[Part::Address]),
        SetLimit {
            routes: routes(&["POST /v2/accounts"]),
            exempt: loopback(),
            ..rule("registrations", 30, 3_600, &[Part::Address])
        },
        // A stolen token must not be enough to find out the password.
        SetLimit {
            routes: routes(&[
                "PUT /v2/me/password",
                "POST /v2/me/deletion",
                "POST /v2/me/identities",
                "PUT /v2/me/mail-address",
                "POST /v2/me/mail-address/removal",
                "POST /v2/me/second-factor",
                "POST /v2/me/second-factor/recovery-codes",
                "POST /v2/me/second-factor/removal",
            ]),
            ..rule("passwords", 30, 300, &[Part::Account])
        },
        SetLimit {
            routes: routes(&["POST /v2/drive/unlock"]),
            ..rule("link_passwords", 30, 300, &[Part::Address])
        },
        SetLimit {
            routes: routes(&["POST /v2/reset-links"]),
            ..rule("reset_links", 30, 3_600, &[Part::Address])
        },
        SetLimit {
            routes: routes(&["POST /v2/previews"]),
            ..rule("previews", 300, 300, &[Part::Account])
        },
    ]
}

/// Rules that hold once the settings name them, as the safe defaults do. No person is that fast.
pub fn safe_rules() -> Vec<SetLimit> {
    let [posts, messages, follows, accounts] = SAFE_RULES;
    let of_member = |name, limit, window_seconds, all: &[&str]| SetLimit {
        routes: routes(all),
        ..rule(name, limit, window_seconds, &[Part::Account])
    };
    vec![
        of_member(posts, 300, 3_600, &["POST /v2/posts", "PATCH /v2/posts/{post}"]),
        of_member(
            messages,
            600,
            600,
            &[
                "POST /v2/conversations/{conversation}/messages",
                "PATCH /v2/conversations/{conversation}/messages/{seq}",
            ],
        ),
        of_member(follows, 2_000, 86_400, &["PUT /v2/me/following/{user}"]),
        // Each account may fill its quota of storage.
        SetLimit {
            burst: Some(10),
            routes: routes(&["POST /v2/accounts"]),
            exempt: loopback(),
            ..rule(accounts, 24, 86_400, &[Part::Address])
        },
    ]
}

fn loopback() -> Vec<Network> {
    LOOPBACK.map(|it| it.parse().expect("a network")).to_vec()
}

fn log_ins(name: &str, limit: u32, window_seconds: u32, by: &[Part]) -> SetLimit {
    let routes = routes(&[
        "POST /v2/sessions",
        "POST /v2/password-resets",
        "POST /v2/reset-links/redemption",
    ]);
    SetLimit { routes, ..rule(name, limit, window_seconds, by) }
}

fn routes(all: &[&str]) -> Vec<RoutePattern> {
    all.iter().map(|it| it.parse().expect("a route")).collect()
}

fn rule(name: &str, limit: u32, window_seconds: u32, by: &[Part]) -> SetLimit {
    let (routes, costs, exempt) = Default::default();
    SetLimit {
        name: name.parse().expect("a name"),
        algorithm: Algorithm::TokenBucket,
        limit,
        window_seconds,
        burst: None,
        by: by.to_vec(),
        routes,
        costs,
        exempt,
        mode: Mode::Enforce,
    }
}
