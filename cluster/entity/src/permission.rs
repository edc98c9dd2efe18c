//! Permissions: the scope that a key needs for a route, and what the audit log records of the route.

/// The scope with all rights of the operator.
pub const ALL: &str = "all";

/// The scope of dashboards and monitoring.
pub const METRICS: &str = "metrics";

/// The scope that reads everything but secrets and the private data of users.
pub const READ_ONLY: &str = "read-only";

/// The permission that a route needs. A scope exists because a permission names it.
#[derive(Clone, Copy, Debug, Eq, PartialEq)]
#[must_use]
pub struct Permission {
    /// The scope that opens the route, besides [`ALL`]. Without one, every key does.
    pub scope: Option<&'static str>,
    /// Further scopes that open it if its method is `GET`.
    pub readers: &'static [&'static str],
    /// The part of the path to which a key can be limited; see [`narrowed`].
    pub resource: Option<&'static str>,
    /// How its changes are recorded.
    pub audit: Audit,
    /// The fields of input or reply that the audit log shows.
    pub named: &'static [&'static str],
    /// Whether the audit log leaves out the parts of the path.
    pub hides_path: bool,
}

/// How the audit log treats the requests to a route. Only [`Audit::WithReads`] and [`Audit::Access`] record a `GET`.
#[derive(Clone, Copy, Debug, Eq, PartialEq)]
pub enum Audit {
    /// A request is refused unless its entry is on a disk.
    Required,
    /// As [`Audit::Required`], also for a `GET`.
    WithReads,
    /// As [`Audit::Required`], in any number, and a `GET` once an hour for each target. The entries are kept apart, so that
    /// they push no others out of the log.
    Access,
    /// A request is served even if no disk takes its entry.
    Essential,
    /// Only the first requests of each hour are recorded.
    Sampled,
    /// No request is recorded.
    Off,
}

impl Permission {
    /// For routes whose effect is not confined to one system.
    pub const ALL: Self = Self::of(ALL);

    /// For routes that every valid key may use.
    pub const ANY_KEY: Self = Self { scope: None, ..Self::ALL };

    /// For keys with a scope.
    pub const fn of(scope: &'static str) -> Self {
        let (scope, audit) = (Some(scope), Audit::Required);
        Self { scope, readers: &[], resource: None, audit, named: &[], hides_path: false }
    }

    /// Opens `GET` to [`READ_ONLY`]. The reply must hold no secret and no private data.
    pub const fn read_only(self) -> Self {
        Self { readers: &[READ_ONLY], ..self }
    }

    /// Opens `GET` to [`METRICS`] and [`READ_ONLY`].
    pub const fn metrics(self) -> Self {
        Self { readers: &[METRICS, READ_ONLY], ..self }
    }

    /// Opens a route of a service to keys that are limited to the value of this part of its path.
    pub const fn per(self, part: &'static str) -> Self {
        Self { resource: Some(part), ..self }
    }

    /// Has the audit log show fields of the input, or else of the reply. `a/b` is the field `b` within `a`.
    pub const fn naming(self, named: &'static [&'static str]) -> Self {
        Self { named, ..self }
    }

    /// Keeps a secret in the path out of the audit log.
    pub const fn hiding_path(self) -> Self {
        Self { hides_path: true, ..self }
    }

    /// For changes that repair a cluster without a quorum or with full disks.
    pub const fn essential(self) -> Self {
        Self { audit: Audit::Essential, ..self }
    }

    /// For changes that people make one by one, and programs by the thousand.
    pub const fn sampled(self) -> Self {
        Self { audit: Audit::Sampled, ..self }
    }

    /// For routes of services that return the private data of an account.
    pub const fn auditing_reads(self) -> Self {
        Self { audit: Audit::WithReads, ..self }
    }

    /// For routes that programs use all day, and that open accounts or show the private data of many.
    pub const fn auditing_access(self) -> Self {
        Self { audit: Audit::Access, ..self }
    }

    /// For the data traffic of applications, and for requests that change nothing.
    pub const fn unaudited(self) -> Self {
        Self { audit: Audit::Off, ..self }
    }

    /// Whether the audit log records requests with a method.
    pub fn is_audited(&self, method: &str) -> bool {
        matches!(self.audit, Audit::WithReads | Audit::Access)
            || method != "GET" && self.audit != Audit::Off
    }

    /// Whether a key with these scopes may send a request. While the resource is unknown, a key for any resource may.
    pub fn admits(&self, scopes: &[String], method: &str, resource: Option<&str>) -> bool {
        let Some(own) = self.scope else { return true };
        let is_read = method == "GET";
        let covers = |(name, is_read_only): (&str, bool)| {
            resource.is_none_or(|it| it == name) && (is_read || !is_read_only)
        };
        scopes.iter().map(String::as_str).any(|it| {
            [ALL, own].contains(&it)
                || is_read && self.readers.contains(&it)
                || self.resource.is_some() && narrowed(it, own).is_some_and(covers)
        })
    }
}

/// Parses the scopes `SYSTEM:NAME` and `SYSTEM:NAME:read`. Yields the name, and whether the scope only reads.
pub fn narrowed<'a>(scope: &'a str, system: &str) -> Option<(&'a str, bool)> {
    let rest = scope.strip_prefix(system)?.strip_prefix(':')?;
    Some(rest.strip_suffix(":read").map_or((rest, false), |name| (name, true)))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_scope_opens_only_what_names_it() {
        let whole = Permission::of("stores");
        let (listed, data) = (whole.read_only(), whole.per("store"));
        let cases = [
            (whole, "all", "PUT", true),
            (whole, "stores", "PUT", true),
            (whole, "api:all", "GET", false),
            (whole, "read-only", "GET", false),
            (whole, "stores:a", "GET", false),
            (listed, "read-only", "GET", true),
            (listed, "read-only", "PUT", false),
            (listed, "metrics", "GET", false),
            (data, "stores:a", "PUT", true),
            (data, "stores:a:read", "GET", true),
            (data, "stores:a:read", "PUT", false),
            (data, "stores:ab", "GET", false),
            (Permission::ALL, "stores", "GET", false),
            (Permission::ANY_KEY, "stores:b", "GET", true),
        ];
        for (permission, scope, method, expected) in cases {
            let is_admitted = permission.admits(&[scope.to_owned()], method, Some("a"));
            assert_eq!(is_admitted, expected, "{scope} {method} {permission:?}");
        }
    }
}
