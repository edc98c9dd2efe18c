//! Budget of open files: client connections must never exhaust the descriptors that the log and the rows need, or the
//! node would crash.

/// Files for all but rows and clients: segments of the log, tables while they are written, sockets to
/// other nodes.
const RESERVED: usize = 64;

/// Most open files of the storage engine. More would only save reopening them.
const ROWS_MAX: usize = 900;

/// Minimum of each share, however low the limit is.
const LEAST: usize = 16;

/// The split of a process's open-file limit.
#[derive(Clone, Copy, Debug, Eq, PartialEq)]
pub struct OpenFileBudget {
    /// Most tables of rows that stay open.
    pub rows: usize,
    pub connections: usize,
}

impl OpenFileBudget {
    /// Splits a limit of `all` open files.
    pub fn share(all: usize) -> Self {
        let rows = (all / 4).clamp(LEAST, ROWS_MAX);
        let connections = all.saturating_sub(rows + RESERVED).max(LEAST);
        Self { rows, connections }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn clients_get_what_is_left() {
        let cases = [
            (usize::MAX, 900, usize::MAX - 964),
            (20_000, 900, 19_036),
            (1_024, 256, 704),
            (256, 64, 128),
            (64, 16, 16),
        ];
        for (all, rows, connections) in cases {
            assert_eq!(OpenFileBudget::share(all), OpenFileBudget { rows, connections }, "{all}");
        }
    }
}
