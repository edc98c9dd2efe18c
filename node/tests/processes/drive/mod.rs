//! `roost sync` with real nodes that are killed or rolled back.

mod histories;
mod kills;
mod put_back;
