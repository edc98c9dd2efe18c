//! Table of all commands, for clients, scripts, routing and `COMMAND`, and the one way by which a call runs.

use std::sync::LazyLock;

use resp::RespReply;

use crate::stores::commands::dispatch::KeyPositions::{
    Counted, Radius, Range, Sort, StoredCounted, Streams,
};
use crate::stores::commands::dispatch::{
    ALL_PARTITIONS, Args, BLOCKS, CHANNELS, GROWS, KeyPositions, MAY_WRITE, NO_PERMISSION,
    NO_SCRIPT, OUT_OF_MEMORY, RedisCommandError, RedisCommandHandler, RedisCommandSpec, WRITES,
    arity_error, shown,
};
use crate::stores::commands::{
    algebra, bits, dump, geo, hashes, hyperloglog, info, keys, lists, scan, scripts, server, sets,
    slots, sort, sorted_sets, streams, strings,
};
use crate::stores::partition::rows::CollectionType::{Hash, List, Set, SortedSet, Stream};
use crate::stores::partition::tx::Tx;

const READS: u8 = 0;
const SCRIPT: u8 = MAY_WRITE | NO_SCRIPT;

const NONE: KeyPositions = Range(0, 0, 0);
const KEY: KeyPositions = Range(1, 1, 1);
const TWO: KeyPositions = Range(1, 2, 1);
const ALL: KeyPositions = Range(1, -1, 1);

const fn stored(
    name: &'static str,
    arity: i8,
    flags: u8,
    keys: KeyPositions,
    run: RedisCommandHandler,
) -> RedisCommandSpec {
    RedisCommandSpec { name, arity, flags, keys, run: Some(run) }
}

const fn local(name: &'static str, arity: i8) -> RedisCommandSpec {
    RedisCommandSpec { name, arity, flags: NO_SCRIPT, keys: NONE, run: None }
}

/// Finds a command by its name, in any case.
pub fn find(name: &[u8]) -> Option<&'static RedisCommandSpec> {
    static PREFIXES: LazyLock<Vec<u64>> =
        LazyLock::new(|| COMMANDS.iter().map(|it| prefix_of(it.name.as_bytes())).collect());
    let prefix = prefix_of(name);
    let from = PREFIXES.partition_point(|it| *it < prefix);
    let count = PREFIXES[from..].iter().take_while(|it| **it == prefix).count();
    COMMANDS[from..from + count].iter().find(|it| name.eq_ignore_ascii_case(it.name.as_bytes()))
}

/// The first eight bytes of a name in small letters. Numbers compare faster than names, and in the same order.
fn prefix_of(name: &[u8]) -> u64 {
    u64::from_be_bytes(std::array::from_fn(|at| name.get(at).map_or(0, u8::to_ascii_lowercase)))
}

/// The index of a command in [`COMMANDS`].
pub fn index_of(command: &'static RedisCommandSpec) -> usize {
    (std::ptr::from_ref(command).addr() - COMMANDS.as_ptr().addr()) / size_of::<RedisCommandSpec>()
}

/// Steps of a call, and of each of its words.
const CALL_STEPS: (u64, u64) = (200, 10);

impl RedisCommandSpec {
    /// Finds the command of a call, and checks the number of its words.
    pub fn of(words: &[&[u8]]) -> Result<&'static Self, String> {
        let Some(command) = find(words[0]) else {
            let arguments = words[1..].iter().take(3).map(|it| ["'", &shown(it), "' "].concat());
            let (name, arguments) = (shown(words[0]), arguments.collect::<String>());
            return Err(format!(
                "ERR unknown command '{name}', with args beginning with: {arguments}"
            ));
        };
        let count = usize::from(command.arity.unsigned_abs());
        let fits = words.len() == count || command.arity < 0 && words.len() > count;
        fits.then_some(command).ok_or_else(|| arity_error(command.name))
    }
}

impl Tx<'_> {
    pub fn call(&mut self, words: &[&[u8]]) -> RespReply {
        self.spend(CALL_STEPS.0 + CALL_STEPS.1 * words.len() as u64);
        let answer = self.admit(words).and_then(|(command, run)| {
            self.publish_changes("", &[]);
            self.session.is_reading = !command.may_write();
            let answer = run(self, &mut Args::new(command.name, words));
            self.publish_changes(command.name, words);
            answer
        });
        answer.unwrap_or_else(|RedisCommandError(text)| RespReply::Error(text.into_owned()))
    }

    /// The answer to `redis.acl_check_cmd()`.
    pub(super) fn is_permitted(&self, words: &[&[u8]]) -> Result<bool, &'static str> {
        find(words[0]).ok_or("ERR Invalid command passed to redis.acl_check_cmd()")?;
        let command = RedisCommandSpec::of(words)
            .or(Err("ERR Wrong number of args for redis.acl_check_cmd()"))?;
        Ok(!command.has(WRITES) || self.session.write_error != Some(NO_PERMISSION))
    }

    fn admit(
        &self,
        words: &[&[u8]],
    ) -> Result<(&'static RedisCommandSpec, RedisCommandHandler), RedisCommandError> {
        let is_script = self.session.is_script;
        let command = match RedisCommandSpec::of(words) {
            Err(_) if is_script && find(words[0]).is_none() => {
                Err("ERR Unknown Redis command called from script")?
            }
            Err(_) if is_script => {
                Err("ERR Wrong number of args calling Redis command from script")?
            }
            found => found?,
        };
        let is_partial = command.has(ALL_PARTITIONS) && self.id.count > 1;
        let run = command.run.filter(|_| !is_script || !command.has(NO_SCRIPT) && !is_partial);
        let run = run.ok_or("ERR This Redis command is not allowed from script")?;
        if command.has(WRITES) {
            self.check_writable()?;
        }
        if command.has(GROWS) && self.is_full {
            return Err(OUT_OF_MEMORY.into());
        }
        let is_foreign = |key: &&[u8]| self.id.of_key(key) != self.id;
        if is_script && self.id.count > 1 && command.keys_of(words).iter().any(is_foreign) {
            return Err("ERR Script attempted to access a non local key in a cluster node".into());
        }
        Ok((command, run))
    }
}

/// In the order of their names.
pub static COMMANDS: &[RedisCommandSpec] = &[
    stored("append", 3, GROWS, KEY, strings::set_range),
    local("auth", -2),
    stored("bitcount", -2, READS, KEY, bits::count),
    stored("bitfield", -2, GROWS, KEY, bits::fields),
    stored("bitfield_ro", -2, READS, KEY, bits::fields),
    stored("bitop", -4, GROWS, Range(2, -1, 1), bits::combine),
    stored("bitpos", -3, READS, KEY, bits::position),
    stored("blmove", 6, GROWS | BLOCKS, TWO, lists::move_item),
    stored("blmpop", -5, WRITES | BLOCKS, Counted(2), lists::multi_pop),
    stored("blpop", -3, WRITES | BLOCKS, Range(1, -2, 1), lists::blocking_pop),
    stored("brpop", -3, WRITES | BLOCKS, Range(1, -2, 1), lists::blocking_pop),
    stored("brpoplpush", 4, GROWS | BLOCKS, TWO, lists::move_item),
    stored("bzmpop", -5, WRITES | BLOCKS, Counted(2), sorted_sets::multi_pop),
    stored("bzpopmax", -3, WRITES | BLOCKS, Range(1, -2, 1), sorted_sets::blocking_pop),
    stored("bzpopmin", -3, WRITES | BLOCKS, Range(1, -2, 1), sorted_sets::blocking_pop),
    local("client", -2),
    stored("cluster", -2, READS, NONE, slots::cluster),
    local("command", -1),
    local("config", -2),
    stored("copy", -3, GROWS, TWO, keys::copy),
    stored("dbsize", 1, ALL_PARTITIONS, NONE, keys::count),
    stored("decr", 2, GROWS, KEY, strings::increment),
    stored("decrby", 3, GROWS, KEY, strings::increment),
    stored("del", -2, WRITES, ALL, keys::delete),
    local("discard", 1),
    stored("dump", 2, READS, KEY, dump::dump),
    stored("echo", 2, READS, NONE, server::ping),
    stored("eval", -3, SCRIPT, Counted(2), scripts::eval),
    stored("eval_ro", -3, NO_SCRIPT, Counted(2), scripts::eval),
    stored("evalsha", -3, SCRIPT, Counted(2), scripts::eval),
    stored("evalsha_ro", -3, NO_SCRIPT, Counted(2), scripts::eval),
    local("exec", 1),
    stored("exists", -2, READS, ALL, keys::exists),
    stored("expire", -3, WRITES, KEY, keys::expire),
    stored("expireat", -3, WRITES, KEY, keys::expire),
    stored("expiretime", 2, READS, KEY, keys::time_to_live),
    stored("fcall", -3, SCRIPT, Counted(2), scripts::call_function),
    stored("fcall_ro", -3, NO_SCRIPT, Counted(2), scripts::call_function),
    stored("flushall", -1, WRITES | ALL_PARTITIONS, NONE, keys::flush),
    stored("flushdb", -1, WRITES | ALL_PARTITIONS, NONE, keys::flush),
    stored("function", -2, SCRIPT | ALL_PARTITIONS, NONE, scripts::manage_functions),
    stored("geoadd", -5, GROWS, KEY, geo::add),
    stored("geodist", -4, READS, KEY, geo::distance),
    stored("geohash", -2, READS, KEY, geo::hash),
    stored("geopos", -2, READS, KEY, geo::position),
    stored("georadius", -6, GROWS, Radius, geo::search),
    stored("georadius_ro", -6, READS, KEY, geo::search),
    stored("georadiusbymember", -5, GROWS, Radius, geo::search),
    stored("georadiusbymember_ro", -5, READS, KEY, geo::search),
    stored("geosearch", -7, READS, KEY, geo::search),
    stored("geosearchstore", -8, GROWS, TWO, geo::search),
    stored("get", 2, READS, KEY, strings::get),
    stored("getbit", 3, READS, KEY, bits::bit),
    stored("getdel", 2, WRITES, KEY, strings::get_and_delete),
    stored("getex", -2, WRITES, KEY, strings::get_and_expire),
    stored("getrange", 4, READS, KEY, strings::get_range),
    stored("getset", 3, GROWS, KEY, strings::set),
    stored("hdel", -3, WRITES, KEY, |tx, args| hashes::remove(tx, args, Hash)),
    local("hello", -1),
    stored("hexists", 3, READS, KEY, hashes::exists),
    stored("hexpire", -6, WRITES, KEY, hashes::expire),
    stored("hexpireat", -6, WRITES, KEY, hashes::expire),
    stored("hexpiretime", -5, READS, KEY, hashes::time_to_live),
    stored("hget", 3, READS, KEY, hashes::get),
    stored("hgetall", 2, READS, KEY, hashes::list),
    stored("hincrby", 4, GROWS, KEY, hashes::increment),
    stored("hincrbyfloat", 4, GROWS, KEY, hashes::increment_float),
    stored("hkeys", 2, READS, KEY, hashes::list),
    stored("hlen", 2, READS, KEY, |tx, args| hashes::length(tx, args, Hash)),
    stored("hmget", -3, READS, KEY, hashes::get),
    stored("hmset", -4, GROWS, KEY, hashes::set),
    stored("hpersist", -5, WRITES, KEY, hashes::persist),
    stored("hpexpire", -6, WRITES, KEY, hashes::expire),
    stored("hpexpireat", -6, WRITES, KEY, hashes::expire),
    stored("hpexpiretime", -5, READS, KEY, hashes::time_to_live),
    stored("hpttl", -5, READS, KEY, hashes::time_to_live),
    stored("hrandfield", -2, READS, KEY, hashes::random_field),
    stored("hscan", -3, READS, KEY, |tx, args| scan::scan_members(tx, args, Hash)),
    stored("hset", -4, GROWS, KEY, hashes::set),
    stored("hsetnx", 4, GROWS, KEY, hashes::set),
    stored("hstrlen", 3, READS, KEY, hashes::value_length),
    stored("httl", -5, READS, KEY, hashes::time_to_live),
    stored("hvals", 2, READS, KEY, hashes::list),
    stored("incr", 2, GROWS, KEY, strings::increment),
    stored("incrby", 3, GROWS, KEY, strings::increment),
    stored("incrbyfloat", 3, GROWS, KEY, strings::increment_float),
    stored("info", -1, READS, NONE, info::info),
    stored("keys", 2, ALL_PARTITIONS, NONE, scan::keys),
    stored("lcs", -3, READS, TWO, strings::lcs),
    stored("lindex", 3, READS, KEY, lists::index),
    stored("linsert", 5, GROWS, KEY, lists::insert),
    stored("llen", 2, READS, KEY, |tx, args| hashes::length(tx, args, List)),
    stored("lmove", 5, GROWS, TWO, lists::move_item),
    stored("lmpop", -4, WRITES, Counted(1), lists::multi_pop),
    stored("lpop", -2, WRITES, KEY, lists::pop),
    stored("lpos", -3, READS, KEY, lists::position),
    stored("lpush", -3, GROWS, KEY, lists::push),
    stored("lpushx", -3, GROWS, KEY, lists::push),
    stored("lrange", 4, READS, KEY, lists::range),
    stored("lrem", 4, WRITES, KEY, lists::remove),
    stored("lset", 4, GROWS, KEY, lists::set),
    stored("ltrim", 4, WRITES, KEY, lists::trim),
    stored("memory", -2, READS, Range(2, 2, 1), keys::memory),
    stored("mget", -2, READS, ALL, strings::get_many),
    local("monitor", 1),
    stored("move", 3, WRITES, KEY, keys::move_key),
    stored("mset", -3, GROWS, Range(1, -1, 2), strings::set_many),
    stored("msetnx", -3, GROWS, Range(1, -1, 2), strings::set_many),
    local("multi", 1),
    stored("object", -2, READS, Range(2, 2, 1), keys::object),
    stored("persist", 2, WRITES, KEY, keys::persist),
    stored("pexpire", -3, WRITES, KEY, keys::expire),
    stored("pexpireat", -3, WRITES, KEY, keys::expire),
    stored("pexpiretime", 2, READS, KEY, keys::time_to_live),
    stored("pfadd", -2, GROWS, KEY, hyperloglog::add),
    stored("pfcount", -2, READS, ALL, hyperloglog::count),
    stored("pfmerge", -2, GROWS, ALL, hyperloglog::merge),
    stored("ping", -1, READS, NONE, server::ping),
    stored("psetex", 4, GROWS, KEY, strings::set_expiring),
    local("psubscribe", -2),
    stored("pttl", 2, READS, KEY, keys::time_to_live),
    stored("publish", 3, WRITES | CHANNELS, NONE, server::publish),
    stored("pubsub", -2, CHANNELS, NONE, server::subscriptions),
    local("punsubscribe", -1),
    local("quit", -1),
    stored("randomkey", 1, ALL_PARTITIONS, NONE, keys::random_key),
    local("readonly", 1),
    local("readwrite", 1),
    stored("rename", 3, WRITES, TWO, keys::rename),
    stored("renamenx", 3, WRITES, TWO, keys::rename),
    local("reset", 1),
    stored("restore", -4, GROWS, KEY, dump::restore),
    stored("restore-asking", -4, GROWS, KEY, dump::restore),
    stored("role", 1, NO_SCRIPT, NONE, info::role),
    stored("rpop", -2, WRITES, KEY, lists::pop),
    stored("rpoplpush", 3, GROWS, TWO, lists::move_item),
    stored("rpush", -3, GROWS, KEY, lists::push),
    stored("rpushx", -3, GROWS, KEY, lists::push),
    stored("sadd", -3, GROWS, KEY, sets::add),
    stored("scan", -2, ALL_PARTITIONS, NONE, scan::scan),
    stored("scard", 2, READS, KEY, |tx, args| hashes::length(tx, args, Set)),
    stored("script", -2, SCRIPT | ALL_PARTITIONS, NONE, scripts::manage),
    stored("sdiff", -2, READS, ALL, algebra::combine),
    stored("sdiffstore", -3, GROWS, ALL, algebra::combine),
    stored("select", 2, READS, NONE, server::select),
    stored("set", -3, GROWS, KEY, strings::set),
    stored("setbit", 4, GROWS, KEY, bits::bit),
    stored("setex", 4, GROWS, KEY, strings::set_expiring),
    stored("setnx", 3, GROWS, KEY, strings::set),
    stored("setrange", 4, GROWS, KEY, strings::set_range),
    stored("sinter", -2, READS, ALL, algebra::combine),
    stored("sintercard", -3, READS, Counted(1), algebra::combine),
    stored("sinterstore", -3, GROWS, ALL, algebra::combine),
    stored("sismember", 3, READS, KEY, sets::contains),
    local("slowlog", -2),
    stored("smembers", 2, READS, KEY, sets::members),
    stored("smismember", -3, READS, KEY, sets::contains),
    stored("smove", 4, WRITES, TWO, sets::move_member),
    stored("sort", -2, GROWS, Sort, sort::sort),
    stored("sort_ro", -2, READS, KEY, sort::sort),
    stored("spop", -2, WRITES, KEY, sets::pop),
    stored("spublish", 3, WRITES | CHANNELS, KEY, server::publish),
    stored("srandmember", -2, READS, KEY, |tx, args| hashes::random(tx, args, Set, None)),
    stored("srem", -3, WRITES, KEY, |tx, args| hashes::remove(tx, args, Set)),
    stored("sscan", -3, READS, KEY, |tx, args| scan::scan_members(tx, args, Set)),
    RedisCommandSpec { keys: ALL, ..local("ssubscribe", -2) },
    stored("strlen", 2, READS, KEY, strings::length),
    local("subscribe", -2),
    stored("substr", 4, READS, KEY, strings::get_range),
    stored("sunion", -2, READS, ALL, algebra::combine),
    stored("sunionstore", -3, GROWS, ALL, algebra::combine),
    RedisCommandSpec { keys: ALL, ..local("sunsubscribe", -1) },
    stored("swapdb", 3, WRITES, NONE, keys::swap_databases),
    stored("time", 1, READS, NONE, server::time),
    stored("touch", -2, READS, ALL, keys::exists),
    stored("ttl", 2, READS, KEY, keys::time_to_live),
    stored("type", 2, READS, KEY, keys::type_of),
    stored("unlink", -2, WRITES, ALL, keys::delete),
    local("unsubscribe", -1),
    stored("unwatch", 1, NO_SCRIPT, NONE, |_, _| Ok(RespReply::ok())),
    local("wait", 3),
    RedisCommandSpec { keys: ALL, ..local("watch", -2) },
    stored("xack", -4, WRITES, KEY, streams::acknowledge),
    stored("xadd", -5, GROWS, KEY, streams::add),
    stored("xautoclaim", -6, WRITES, KEY, streams::auto_claim),
    stored("xclaim", -6, WRITES, KEY, streams::claim),
    stored("xdel", -3, WRITES, KEY, streams::delete),
    stored("xgroup", -2, WRITES, Range(2, 2, 1), streams::manage_groups),
    stored("xinfo", -2, READS, Range(2, 2, 1), streams::info),
    stored("xlen", 2, READS, KEY, |tx, args| hashes::length(tx, args, Stream)),
    stored("xpending", -3, READS, KEY, streams::pending),
    stored("xrange", -4, READS, KEY, streams::range),
    stored("xread", -4, BLOCKS, Streams, streams::read),
    stored("xreadgroup", -7, WRITES | BLOCKS, Streams, streams::read),
    stored("xrevrange", -4, READS, KEY, streams::range),
    stored("xsetid", -3, GROWS, KEY, streams::set_id),
    stored("xtrim", -4, WRITES, KEY, streams::trim),
    stored("zadd", -4, GROWS, KEY, sorted_sets::add),
    stored("zcard", 2, READS, KEY, |tx, args| hashes::length(tx, args, SortedSet)),
    stored("zcount", 4, READS, KEY, sorted_sets::count_range),
    stored("zdiff", -3, READS, Counted(1), algebra::combine),
    stored("zdiffstore", -4, GROWS, StoredCounted, algebra::combine),
    stored("zincrby", 4, GROWS, KEY, sorted_sets::add),
    stored("zinter", -3, READS, Counted(1), algebra::combine),
    stored("zintercard", -3, READS, Counted(1), algebra::combine),
    stored("zinterstore", -4, GROWS, StoredCounted, algebra::combine),
    stored("zlexcount", 4, READS, KEY, sorted_sets::count_range),
    stored("zmpop", -4, WRITES, Counted(1), sorted_sets::multi_pop),
    stored("zmscore", -3, READS, KEY, sorted_sets::score),
    stored("zpopmax", -2, WRITES, KEY, sorted_sets::pop),
    stored("zpopmin", -2, WRITES, KEY, sorted_sets::pop),
    stored("zrandmember", -2, READS, KEY, sorted_sets::random_member),
    stored("zrange", -4, READS, KEY, sorted_sets::range),
    stored("zrangebylex", -4, READS, KEY, sorted_sets::range),
    stored("zrangebyscore", -4, READS, KEY, sorted_sets::range),
    stored("zrangestore", -5, GROWS, TWO, sorted_sets::range),
    stored("zrank", -3, READS, KEY, sorted_sets::rank),
    stored("zrem", -3, WRITES, KEY, sorted_sets::remove),
    stored("zremrangebylex", 4, WRITES, KEY, sorted_sets::remove_range),
    stored("zremrangebyrank", 4, WRITES, KEY, sorted_sets::remove_range),
    stored("zremrangebyscore", 4, WRITES, KEY, sorted_sets::remove_range),
    stored("zrevrange", -4, READS, KEY, sorted_sets::range),
    stored("zrevrangebylex", -4, READS, KEY, sorted_sets::range),
    stored("zrevrangebyscore", -4, READS, KEY, sorted_sets::range),
    stored("zrevrank", -3, READS, KEY, sorted_sets::rank),
    stored("zscan", -3, READS, KEY, |tx, args| scan::scan_members(tx, args, SortedSet)),
    stored("zscore", 3, READS, KEY, sorted_sets::score),
    stored("zunion", -3, READS, Counted(1), algebra::combine),
    stored("zunionstore", -4, GROWS, StoredCounted, algebra::combine),
];
