//! Sockets: their frames, their compression, and requests over them.

mod compression;
mod frames;
mod requests;

pub(crate) use requests::Socket;
