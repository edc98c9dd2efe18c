# shellcheck shell=bash disable=SC2154
# Part of ./dev: `./dev profile`, which sums the CPU profile of a benchmark by stage.

# profile BENCHMARK [ARGS...]
profile() {
    [[ ${1:--} != -* ]] || usage "expected a benchmark with its arguments, such as: durable --routing random --seconds 3"
    need_debian "${build_packages[@]}" linux-perf
    need_rust
    step cargo build --locked --profile perf -p lean -p bench --config "build.rustflags=['-Cforce-frame-pointers=yes']"
    record_profile "$target/perf" "$@"
}

# record_profile FOLDER BENCHMARK [ARGS...]: runs the programs in FOLDER, and leaves perf.data there.
record_profile() {
    local folder=$1 cpu_us
    local record=(perf record --quiet -g -e cpu-clock --freq 1999 --no-buildid --output "$folder/perf.data")
    local benchmark=("$folder/roost-bench" "${@:2}" --spawn 3)
    [[ " ${*:2}" == *' --program'* ]] || benchmark+=(--program "$folder/roost-lean")
    case $2 in
    broadcast | chat | durable | feed)
        rm -f "$folder/perf.control" && mkfifo "$folder/perf.control"
        record+=(--delay -1 --control "fifo:$folder/perf.control")
        benchmark+=(--perf-control "$folder/perf.control")
        ;;
    esac
    "${record[@]}" -- "${benchmark[@]}" | tee "$folder/figures.txt" || return
    # With several cases the samples are of all of them, so no single figure is their sum.
    cpu_us=$(awk '$2 == "cpu_us_per_op" { count++; value = $3 } END { if (count == 1) print value }' "$folder/figures.txt")
    echo
    stages "$folder/perf.data" "$cpu_us"
}

# stages FILE [CPU_US]: sums the samples of the nodes in a perf.data by stage. CPU_US is their CPU time per operation.
stages() {
    perf script --input "$1" --no-inline --fields pid,ip,sym,dso | awk -v cpu_us="${2:-0}" '
        function rule(stage, pattern) {
            stage_of_rule[++rules] = stage
            patterns[rules] = "^(" pattern ")"
            if (!(stage in is_listed)) { is_listed[stage]; listed[++stage_count] = stage }
        }
        function rule_of(path,    at, found) {
            for (at = 1; at <= rules; at++)
                if (match(path, patterns[at]) && RLENGTH > found) { found = RLENGTH; best = at }
            return found ? stage_of_rule[best] : ""
        }
        # The first path in a symbol that has a stage decides. Futures are inlined into the functions of tokio that poll
        # them, so there a type argument goes first.
        function stage_of(symbol,    is_poll, path, stage, fallback) {
            is_poll = symbol ~ /^<*tokio::(runtime::task|time::timeout|task::task_local).*::poll/
            while (match(symbol, /[A-Za-z_][A-Za-z0-9_]*(::[A-Za-z_][A-Za-z0-9_]*)*/)) {
                path = substr(symbol, RSTART, RLENGTH)
                symbol = substr(symbol, RSTART + RLENGTH)
                stage = rule_of(path)
                if (is_poll && stage == tokio) fallback = stage
                else if (stage != "") return stage
            }
            return fallback
        }
        function end_sample() {
            if (pid == "") return
            samples[pid]++
            sums[pid, stage == "" ? "other" : stage]++
            allocating[pid] += is_allocating
            pid = stage = ""
            is_allocating = 0
        }
        function row(name, count) {
            printf "%-30s %9d %7.1f", name, count, 100 * count / all
            printf (cpu_us > 0 ? " %9.2f\n" : "\n"), cpu_us * count / all
        }
        BEGIN {
            # The longest match counts. Code without a rule, such as a service or a codec, belongs to its caller.
            tokio = "tokio, futex, epoll"
            rule("TCP in the kernel", "_*tcp_|tokio::net::tcp")
            rule("hyper", "(hyper|hyper_util|httparse|h2)::")
            rule("axum, middleware, admission", "(axum|axum_core|tower|matchit|gateway)::")
            rule("operations, JSON, read cache", "serde_json::|entity::operation|gateway::(answer|batcher|driver|fields|json|keyed_run)")
            rule("forwarding", "runtime::|raft::(answers|peers)")
            rule("QUIC and UDP", "_*udp_|(quic|quinn|quinn_proto|quinn_udp)::|tokio::net::udp")
            rule("openraft, records", "(openraft|raft)::")
            rule("log and fsync", "wal::|raft::storage|vfs_fsync|__x64_sys_f(data)?sync")
            rule("executor, handlers", "cluster::executor|runtime::shard|entity::(active|context|execution|transaction)")
            rule("row engine", "(engine|engine_fjall|fjall|lsm_tree)::|raft::rows")
            rule("search indexer", "(search_view|search_plugin|tantivy[a-z_]*)::|raft::export|runtime::changes")
            rule("topics, sessions", "(centrifugo|tungstenite|tokio_tungstenite)::|runtime::follow")
            rule(tokio, "(tokio|mio)::|do_futex|do_epoll_|eventfd_")
            listed[++stage_count] = "other"
        }
        # A sample is a line with its process, and then its frames from the innermost: address, symbol and (file).
        NF == 1 { end_sample(); pid = $1 }
        NF >= 3 {
            symbol = $0
            sub(/^[ \t]*[0-9a-f]+ /, "", symbol)
            sub(/ \([^()]*(\(deleted\))?\)$/, "", symbol)
            if (!(symbol in stages)) stages[symbol] = stage_of(symbol)
            if (stage == "") stage = stages[symbol]
            if (symbol ~ /^_*(mi_|rust_(de|re)?alloc|mem(cpy|move|set))/) is_allocating = 1
            if ($0 ~ /\/roost-bench( \(deleted\))?\)$/) is_client[pid]
            else if (symbol ~ /^<*tokio::/) is_node[pid]
        }
        END {
            end_sample()
            for (process in samples) {
                if (!(process in is_node)) {
                    if (process in is_client) client += samples[process]; else others += samples[process]
                    continue
                }
                all += samples[process]
                all_allocating += allocating[process]
                for (at = 1; at <= stage_count; at++) total[at] += sums[process, listed[at]]
            }
            if (!all) { print "there are no samples of nodes" >"/dev/stderr"; exit 1 }
            printf "%-30s %9s %7s%s\n", "stage", "samples", "%", (cpu_us > 0 ? "     us/op" : "")
            for (at = 1; at <= stage_count; at++) row(listed[at], total[at])
            row("all nodes", all)
            row("of all: allocating, copying", all_allocating)
            row("beside them: roost-bench", client)
            if (others) row("beside them: other programs", others)
        }'
}
