//! A game room over WebSockets: players send moves, and all subscribers of the room see them.

pub mod map;
pub mod room;
