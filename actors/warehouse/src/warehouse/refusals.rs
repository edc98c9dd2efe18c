//! Errors of the warehouse: HTTP status, stable code, and message.

use entity::refusals;

use crate::warehouse::api::REPORTS_MAX;

refusals! {
    /// Why the warehouse stays as it is, or does not answer.
    pub WarehouseError {
        Invalid { field: String, expected: String } => 422 "warehouse_invalid" "The field {field} needs {expected}.",
        Moved => 409 "warehouse_elsewhere" "The warehouse is in another bucket; turn it off first.",
        #[retired]
        NotFinalized => 409 "cluster_not_finalized" "The cluster was being upgraded; send a new request.",
        Off => 409 "warehouse_off" "The warehouse is off; give it a bucket at /v2/operator/warehouse.",
    }

    /// Why a report stays as it is.
    pub ReportError {
        Unknown => 404 "sql_report_unknown" "There is no such report.",
        Invalid { field: String, expected: String } => 422 "sql_report_invalid" "The field {field} needs {expected}.",
        Full => 409 "sql_reports_full" "There are at most {REPORTS_MAX} reports; delete one.",
    }
}
