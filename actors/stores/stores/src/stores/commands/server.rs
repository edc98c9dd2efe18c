//! Commands without keys that transactions and scripts may call: channels, the time, the database.

use resp::RespReply;

use crate::stores::blob::Binary;
use crate::stores::commands::dispatch::{Args, RespResult};
use crate::stores::commands::streams::name;
use crate::stores::events::PubSubTopic;
use crate::stores::partition::tx::Tx;

pub(super) fn ping(_: &mut Tx<'_>, args: &mut Args<'_>) -> RespResult {
    match args.rest() {
        [] => Ok(RespReply::Status("PONG".to_owned())),
        [message] => Ok(RespReply::bulk(message)),
        _ => Err(args.arity_error()),
    }
}

pub(super) fn time(tx: &mut Tx<'_>, args: &mut Args<'_>) -> RespResult {
    let micros = tx.view().now().micros();
    args.end().map(|()| {
        RespReply::array(
            [micros / 1_000_000, micros % 1_000_000].map(|it| RespReply::bulk(it.to_string())),
        )
    })
}

pub(super) fn select(tx: &mut Tx<'_>, args: &mut Args<'_>) -> RespResult {
    tx.session.database = args.database(tx.id.count)?;
    Ok(RespReply::ok())
}

/// `PUBLISH` and `SPUBLISH`.
pub(super) fn publish(tx: &mut Tx<'_>, args: &mut Args<'_>) -> RespResult {
    let kind = if args.name == "spublish" { PubSubTopic::Shard } else { PubSubTopic::Channel };
    Ok(tx.publish(&kind(Binary(name(args.take()?)?.to_vec())), args.take()?).into())
}

/// `PUBSUB`
pub(super) fn subscriptions(tx: &mut Tx<'_>, args: &mut Args<'_>) -> RespResult {
    if tx.id != tx.id.hub() {
        return Err("ERR PUBSUB needs a call of its own in a sharded or volatile store".into());
    }
    let subcommand = args.option().unwrap_or_default();
    let kind =
        if subcommand.starts_with("shard") { PubSubTopic::Shard } else { PubSubTopic::Channel };
    match (&*subcommand, args.left()) {
        ("channels" | "shardchannels", ..=1) => {
            let (pattern, channels) = (args.take().unwrap_or(b"*"), tx.topics(kind));
            Ok(RespReply::array(channels.into_keys().filter(|it| tx.matches(pattern, it))))
        }
        ("numsub" | "shardnumsub", _) => Ok(RespReply::array(args.rest().iter().flat_map(|it| {
            let count = tx.subscribers(&kind(Binary(it.to_vec())));
            [RespReply::bulk(it), count.into()]
        }))),
        ("numpat", 0) => Ok(tx.topics(PubSubTopic::Pattern).len().into()),
        _ => Err(args.subcommand_error()),
    }
}
