//! `roost audit-log search`: searches the audit log.

use axum::http::Method;
use clap::{Args, Subcommand};
use entity::Time;
use serde::Deserialize;
use serde_json::{Value, json};

use super::asking::{ClientOptions, OperateError};
use super::moment;
use super::progress::{print, read};
use super::table::{Table, or_dash};

/// Most entries of a page that the route gives.
const PAGE_MAX: usize = 100;

/// The verbs of `roost audit-log`.
#[derive(Clone, Debug, Subcommand)]
pub enum AuditLog {
    /// Searches the changes that operators have made, the newest first.
    #[command(after_help = AUDIT_EXAMPLES)]
    Search(Audit),
}

/// A search of the audit log.
#[derive(Args, Clone, Debug)]
pub struct Audit {
    /// Text that occurs in a field of the entry, in any case.
    text: Option<String>,
    /// Only the changes by the key with this name or id.
    #[arg(long, value_name = "KEY")]
    who: Option<String>,
    /// Only this operation, by its name in the API reference.
    #[arg(long, value_name = "NAME")]
    operation: Option<String>,
    /// Only later changes: a duration before now such as 12h, a day (0:00 UTC), or an RFC 3339 time.
    #[arg(long, value_name = "WHEN", value_parser = moment::past)]
    since: Option<Time>,
    /// Only earlier changes; written like --since.
    #[arg(long, value_name = "WHEN", value_parser = moment::past)]
    until: Option<Time>,
    /// Most entries to print, 1 to 100,000.
    #[arg(short = 'n', long, value_name = "COUNT", default_value_t = 100, value_parser = clap::value_parser!(u32).range(1..=100_000))]
    limit: u32,
    #[command(flatten)]
    asking: ClientOptions,
}

const AUDIT_EXAMPLES: &str = "\
Examples:
  roost audit-log search --since 24h
  roost audit-log search ann --operation MakeResetCode
  roost audit-log search --who deploy -n 1000 --json";

#[derive(Deserialize)]
struct AuditLogRow {
    created_at: Time,
    who: String,
    address: String,
    operation: String,
    result: String,
    target: String,
}

impl AuditLog {
    /// Does what the command says.
    ///
    /// # Errors
    ///
    /// [`OperateError`]
    pub async fn run(self) -> Result<(), OperateError> {
        let Self::Search(audit) = self;
        audit.run().await
    }
}

impl Audit {
    async fn run(self) -> Result<(), OperateError> {
        let (limit, mut entries, mut next) = (self.limit as usize, Vec::new(), None);
        // A page may be empty although older entries match.
        loop {
            let path = self.path(next, PAGE_MAX.min(limit - entries.len()));
            let page = self.asking.send(Method::GET, &path, None).await?;
            entries.extend(read::<Vec<Value>>(&page["items"])?);
            next = read(&page["next"])?;
            if next.is_none() || entries.len() >= limit {
                break;
            }
        }
        let mut table = Table::new(&["time", "who", "from", "operation", "result", "target"]);
        for entry in &entries {
            let AuditLogRow { created_at, who, address, operation, result, target } = read(entry)?;
            table.row(vec![
                moment::shown(created_at),
                who,
                address,
                operation,
                result,
                or_dash(&target),
            ]);
        }
        let text = if entries.is_empty() { "No entry matches.".into() } else { table.to_string() };
        print(&self.asking, &json!({ "items": entries, "next": next }), &text);
        if next.is_some() {
            eprintln!("roost: older entries may match too; raise --limit, or use --until");
        }
        Ok(())
    }

    fn path(&self, cursor: Option<String>, limit: usize) -> String {
        let parameters = [
            ("text", self.text.clone()),
            ("who", self.who.clone()),
            ("operation", self.operation.clone()),
            ("from", self.since.map(|it| it.to_string())),
            ("to", self.until.map(|it| it.to_string())),
            ("limit", Some(limit.to_string())),
            ("cursor", cursor),
        ];
        let given = parameters.into_iter().filter_map(|(name, value)| Some((name, value?)));
        let query = form_urlencoded::Serializer::new(String::new()).extend_pairs(given).finish();
        format!("audit-log?{query}")
    }
}
