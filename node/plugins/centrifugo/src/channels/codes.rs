//! Codes of the protocol, for clients and for the server API.

use super::hub::SubscribeError;

/// Why a command was refused, as the protocol numbers it.
pub(crate) type Code = (u16, &'static str);

/// There is no channel of this name.
pub(crate) const UNKNOWN_CHANNEL: Code = (102, "unknown channel");
/// The channel is not for this client.
pub(crate) const PERMISSION_DENIED: Code = (103, "permission denied");
/// There is no route of this name.
pub(crate) const METHOD_NOT_FOUND: Code = (104, "method not found");
/// The client follows the channel already.
pub(crate) const ALREADY_SUBSCRIBED: Code = (105, "already subscribed");
/// The connection follows as many channels as it may.
pub(crate) const LIMIT_EXCEEDED: Code = (106, "limit exceeded");
/// A publication is beyond its limits.
pub(crate) const PUBLICATION_TOO_LARGE: Code =
    (106, "limit exceeded: a publication has at most 60,000 bytes and 32 tags");
/// The history or the list of subscribers does not fit a reply.
pub(crate) const REPLY_TOO_LARGE: Code = (106, "limit exceeded: a reply has at most 2 MiB");
/// The fields of a request to the server API do not fit its method.
pub(crate) const BAD_FIELDS: Code =
    (107, "bad request: a field is missing, unknown, or has the wrong type");
/// What is to be published is no JSON.
pub(crate) const NO_JSON: Code =
    (107, "bad request: the data have to be JSON, nested at most 32 deep");
/// A subscriber wants only publications with certain tags.
pub(crate) const NO_FILTERS: Code = (107, "bad request: tag filters are not supported");
/// A command is for a kind of channel that has keys.
pub(crate) const NO_MAPS: Code =
    (107, "bad request: map and shared poll channels are not supported");
/// What an rpc says does not fit any route.
pub(crate) const BAD_DATA: Code =
    (107, "bad request: the data have to be an object with the fields of the route");
/// This is not served, or not for this channel.
pub(crate) const NOT_AVAILABLE: Code = (108, "not available");
/// The channel cannot be read now.
pub(crate) const INTERNAL_ERROR: Code = (100, "internal server error");
/// The session of the token is over: the client gets another one, and connects again.
pub(crate) const TOKEN_EXPIRED: Code = (109, "token expired");
/// The connection has reached its limit of concurrent requests.
pub(crate) const TOO_MANY_REQUESTS: Code = (111, "too many requests");
/// Items behind this position are not known.
pub(crate) const UNRECOVERABLE: Code = (112, "unrecoverable position");

/// Why a subscription ends that the client may no longer have.
pub(crate) const UNSUBSCRIBED: Code = (2000, "server unsubscribe");
/// Why a subscription ends of which items may have been missed.
pub(crate) const INSUFFICIENT_STATE: Code = (2500, "insufficient state");
/// Why a subscription ends whose token was not refreshed.
pub(crate) const SUBSCRIPTION_EXPIRED: Code = (2501, "subscription expired");

/// Why a connection ends by an order of the server API, unless that names another code.
pub(crate) const FORCE_DISCONNECT: Code = (3503, "force disconnect");

impl From<SubscribeError> for Code {
    fn from(refused: SubscribeError) -> Self {
        match refused {
            SubscribeError::Unknown => UNKNOWN_CHANNEL,
            SubscribeError::Forbidden => PERMISSION_DENIED,
            SubscribeError::NoPast => NOT_AVAILABLE,
            SubscribeError::TooLarge => REPLY_TOO_LARGE,
            SubscribeError::NotNow => INTERNAL_ERROR,
        }
    }
}
