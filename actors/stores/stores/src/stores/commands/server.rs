//! Commands without keys that transactions and scripts may call: channels, the time, the database.

use resp::Reply;

use crate::stores::blob::Binary;
use crate::stores::commands::dispatch::{Answer, Args};
use crate::stores::commands::streams::name;
use crate::stores::events::Topic;
use crate::stores::partition::tx::Tx;

pub(super) fn ping(_: &mut Tx<'_>, args: &mut Args<'_>) -> Answer {
    match args.rest() {
        [] => Ok(Reply::Status("PONG".to_owned())),
        [message] => Ok(Reply::bulk(message)),
        _ => Err(args.arity_error()),
    }
}

pub(super) fn time(tx: &mut Tx<'_>, args: &mut Args<'_>) -> Answer {
    let micros = tx.view().now().micros();
    args.end().map(|()| {
        Reply::array([micros / 1_000_000, micros % 1_000_000].map(|it| Reply::bulk(it.to_string())))
    })
}

pub(super) fn select(tx: &mut Tx<'_>, args: &mut Args<'_>) -> Answer {
    tx.session.database = args.database(tx.id.count)?;
    Ok(Reply::ok())
}

/// `PUBLISH` and `SPUBLISH`.
pub(super) fn publish(tx: &mut Tx<'_>, args: &mut Args<'_>) -> Answer {
    let kind = if args.name == "spublish" { Topic::Shard } else { Topic::Channel };
    Ok(tx.publish(&kind(Binary(name(args.take()?)?.to_vec())), args.take()?).into())
}

/// `PUBSUB`
pub(super) fn subscriptions(tx: &mut Tx<'_>, args: &mut Args<'_>) -> Answer {
    if tx.id != tx.id.hub() {
        return Err("ERR PUBSUB needs a call of its own in a sharded or volatile store".into());
    }
    let subcommand = args.option().unwrap_or_default();
    let kind = if subcommand.starts_with("shard") { Topic::Shard } else { Topic::Channel };
    match (&*subcommand, args.left()) {
        ("channels" | "shardchannels", ..=1) => {
            let (pattern, channels) = (args.take().unwrap_or(b"*"), tx.topics(kind));
            Ok(Reply::array(channels.into_keys().filter(|it| tx.matches(pattern, it))))
        }
        ("numsub" | "shardnumsub", _) => Ok(Reply::array(args.rest().iter().flat_map(|it| {
            let count = tx.subscribers(&kind(Binary(it.to_vec())));
            [Reply::bulk(it), count.into()]
        }))),
        ("numpat", 0) => Ok(tx.topics(Topic::Pattern).len().into()),
        _ => Err(args.subcommand_error()),
    }
}
