//! `roost sync` with real nodes that are killed or put back.

mod histories;
mod kills;
mod put_back;
