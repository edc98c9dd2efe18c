# shellcheck shell=bash disable=SC2154
# Part of ./dev: the steps of `./dev test`, how they are run, and the report.

# Cheapest first. Each is the function step_NAME.
readonly steps=(fmt scripts tidy web web-lint web-test build lint doctests tests nodes)

# CPU seconds that the steps may take from a clean clone, however the code grows: what does not fit moves to the night.
# The budget is 45 minutes of two cores, and above it the run warns.
# CI fails above the limit, which allows for machines that are 70 % slower.
readonly cpu_budget=5400 cpu_limit=9180

# Seconds of each compiler and test, seconds of each step, and the tests that skipped.
readonly times=$target/times.txt step_times=$target/steps.txt skips=$target/skips.txt

# Exists once the tests have been built. `./dev run` then uses that build.
readonly test_build_marker=$target/debug/tests.built

# Always the whole workspace: `--package` resolves other features, and builds the dependencies a second time.
readonly workspace=(--locked --workspace)

# The tests of real nodes. Their timeouts are real, so no simulation runs beside them.
readonly node_tests='package(=faulty) | package(=http-tests) | package(=insight-tests) | package(=process-tests) | package(=store-tests) | binary_id(=boot::nodes)'

passed=0 failed=0

step_fmt() { cargo fmt --all --check; }

step_scripts() {
    local scripts
    mapfile -t scripts < <(git grep --untracked -lE '^(#!/.*[/ ](ba)?sh$|# shellcheck shell=)' -- ':!*.rs' ':!*.md')
    shellcheck --external-sources "${scripts[@]}" && .ci/test-dev "$tools"
}

# It has no dependencies, so the build of the workspace reuses this one.
step_tidy() { run_tests --locked --package tidy; }

# The program embeds what this leaves in node/web/dist. It builds the SDK first, and checks the types of both.
step_web() {
    local built=$target/web.built
    [[ ! -f $built || ! -f node/web/dist/index.html || ! -f node/sdk/dist/browser.js ||
        -n $(find node/sdk node/web \( -name node_modules -o -name dist \) -prune -o -type f -newer "$built" -print) ]] || return 0
    rm -f "$built" && npm --prefix node/web run --silent build >&2 && touch "$built"
}

step_web-lint() {
    npm --prefix node/sdk run --silent lint && npm --prefix node/web run --silent lint &&
        env -C node/plugins/edge/isolate ../../../web/node_modules/.bin/biome lint --error-on-warnings
}

step_web-test() { npm --prefix node/sdk run --silent test && npm --prefix node/web run --silent test; }

step_build() { cargo test "${workspace[@]}" --tests --no-run && touch "$test_build_marker"; }

# Clippy has run within the build (see `begin_checks`), and cargo repeats its warnings.
step_lint() {
    local messages version
    messages=$(cargo test "${workspace[@]}" --tests --no-run --quiet --color never 2>&1) ||
        { echo "$messages" && return 1; }
    grep -q '^warning' <<<"$messages" || return 0
    echo "$messages"
    read -r _ version _ < <(rustc --version)
    ! grep -qF "\"$version\"" rust-toolchain.toml && say "Rust $version is not that of rust-toolchain.toml, so these fail nothing"
}

step_doctests() { RUSTDOC=$PWD/.ci/rustdoc cargo test "${workspace[@]}" --doc --quiet; }

# step_tests [FILTERSET [OPTIONS...]]
step_tests() { run_tests "${workspace[@]}" --filterset "(${1:-all()}) - package(=tidy) - ($node_tests)" "${@:2}"; }

# step_nodes [FILTERSET [OPTIONS...]]. They often wait, so two more run than there are cores.
step_nodes() {
    run_tests "${workspace[@]}" --test-threads $(($(nproc) + 2)) --filterset "(${1:-all()}) & ($node_tests)" "${@:2}"
}

# run_tests OPTIONS...: runs nextest, and counts its tests.
run_tests() {
    local report=target/nextest/${NEXTEST_PROFILE:-default}/junit.xml status=0 all bad
    rm -f "$report"
    "$nextest" nextest run --config "target.'cfg(all())'.runner=['$PWD/.ci/timed', '--test']" "$@" || status=$?
    if [[ -f $report ]]; then
        all=$(grep -c '<testcase ' "$report" || true)
        bad=$(grep -cE '^ *<(failure|error)[ >/]' "$report" || true)
        passed=$((passed + all - bad)) failed=$((failed + bad))
    fi
    return "$status"
}

# Sets `cpu` to the CPU seconds of the children of this script that have ended.
count_cpu() {
    local fields
    read -ra fields <"/proc/$$/stat"
    cpu=$(((fields[15] + fields[16]) / $(getconf CLK_TCK)))
}

# Installs the tools, and starts the records of a run.
begin_checks() {
    need_test_tools
    : >"$times" && : >"$skips"
    export TEST_TIMES=$times ROOST_TEST_SKIPS=$skips RUSTC_WRAPPER=${RUSTC_WRAPPER:-$PWD/.ci/timed}
    # Some tests make a handler panic. Printing its backtrace can outlast an attempt, whose outcome is then unknown.
    export RUST_BACKTRACE=0
    # Clippy is the compiler with more lints, so one pass builds and lints. `cargo clippy` would compile all crates again.
    export RUSTC_WORKSPACE_WRAPPER=clippy-driver
    count_cpu
    cpu_at_start=$cpu
    printf '%8d %8d  install\n' "$cpu" "$SECONDS" >"$step_times"
}

# step COMMAND...: runs it, and notes what it took. A failure ends the script.
step() {
    local began=$SECONDS label="${*#step_}" before
    printf '\n== %s\n' "$label"
    count_cpu
    before=$cpu
    if ! "$@"; then
        printf '== failed after %d s: %s\n' $((SECONDS - began)) "$label"
        [[ -z ${resume:-} ]] || printf '== to resume: %s\n' "$resume"
        report_counts
        check_disks
        exit 1
    fi
    count_cpu
    printf '%8d %8d  %.90s\n' $((cpu - before)) $((SECONDS - began)) "$label" >>"$step_times"
    printf '== %d s\n' $((SECONDS - began))
}

# is_among WORD WORDS...
is_among() { [[ $1 != *' '* && " ${*:2} " == *" $1 "* ]]; }

# test_all [--from STEP]
test_all() {
    local first=${2:-${steps[0]}} name is_reached=''
    (($# == 0)) || { [[ $# == 2 && $1 == --from ]] && is_among "$2" "${steps[@]}"; } ||
        usage "expected names of tests, or --from STEP with one of: ${steps[*]}"
    begin_checks
    for name in "${steps[@]}"; do
        [[ -n $is_reached || $name == "$first" ]] || continue
        is_reached=1
        resume="./dev test --from $name"
        step "step_$name"
    done
    resume=''
    report_times
    [[ $first != "${steps[0]}" ]] || step check_budget
}

# test_some NAME...: the tests whose names contain one of these, also those of the night.
test_some() {
    begin_checks
    step step_web
    local filter
    for filter in "not ($node_tests)" "$node_tests"; do
        step run_tests "${workspace[@]}" --ignore-default-filter --no-tests=pass --filterset "$filter" "$@"
    done
    ((passed > 0)) || usage "no test has such a name: $*"
}

# slowest PATTERN WORDS: the ten labels that took most CPU seconds, of those that match, summed by their first words.
slowest() {
    awk -v pattern="$1" -v words="$2" '
        $4 ~ pattern {
            label = $4
            for (at = 5; at <= NF && at < 4 + words; at++) label = label " " $at
            cpu[label] += $1 + $2
            wall[label] += $3
        }
        END { for (label in cpu) printf "%8d %8d  %.110s\n", cpu[label], wall[label], label }' "$times" |
        sort -rn | sed -n 1,10p
}

report_times() {
    printf '\n   CPU s   wall s  steps\n'
    cat "$step_times"
    printf '\n   CPU s   wall s  slowest crates\n'
    slowest '^build$' 3
    printf '\n   CPU s   wall s  slowest test programs\n'
    slowest '^run$' 3
    printf '\n   CPU s   wall s  slowest tests (all are in %s)\n' "${times#"$PWD/"}"
    slowest '^run$' 4
}

# The budget is in CPU seconds, because they depend little on what else a machine does.
check_budget() {
    local used=$((cpu - cpu_at_start))
    printf '%d CPU seconds; the budget is %d, and the limit in CI %d\n' "$used" $cpu_budget $cpu_limit
    ((used <= cpu_budget)) || say "this is above the budget: see what took longest, above"
    [[ $used -le $cpu_limit || -z ${CI:-} ]]
}

# nextest counts a test that skips as passed, and hides what it prints.
report_counts() {
    ((passed + failed > 0)) || return 0
    local skipped
    skipped=$(awk -F ': ' '!seen[$1]++ { count++ } END { print count + 0 }' "$skips")
    echo
    sort -u "$skips" | sed 's/^/SKIP /'
    printf 'tests: %d passed, %d failed, %d skipped\n' $((passed - skipped)) "$failed" "$skipped"
}
