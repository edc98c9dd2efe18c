//! Centrifugo's protocol: live channels and requests over a WebSocket or a stream, and the server API.
//!
//! In reading order:
//!
//! | module       | is                                                       |
//! |--------------|----------------------------------------------------------|
//! | `part`       | the routes, and the state that sessions share            |
//! | `socket`     | sessions of clients                                      |
//! | `channels`   | live channels: streams that clients subscribe to         |
//! | `namespaces` | channels in namespaces, their tokens, and the server API |
//! | `description` | the routes in the `OpenAPI` document                    |
//! | `knobs`      | limits that simulations lower                            |

mod channels;
mod description;
mod knobs;
mod namespaces;
mod part;
mod socket;

pub use knobs::Knobs;
pub use part::Centrifugo;
