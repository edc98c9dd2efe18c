# shellcheck shell=bash disable=SC2154
# Part of ./dev: the steps of `./dev test`, how they are run, and the report.

# Cheapest first. Each is the function step_NAME.
readonly quick_steps=(fmt shellcheck tidy web web-lint web-test)
readonly steps=("${quick_steps[@]}" clippy build repeat tests doctests)

# Seconds of each compiler and test, seconds of each step, and the tests that skipped.
readonly times=$target/times.txt step_times=$target/steps.txt skips=$target/skips.txt

# Always the whole workspace: `--package` resolves other features, and builds the dependencies a second time.
workspace=(--locked --workspace)

passed=0 failed=0

step_fmt() { cargo fmt --all --check; }

step_shellcheck() {
    local scripts
    need_debian shellcheck shellcheck || return
    mapfile -t scripts < <(git grep --untracked -lE '^(#!/.*[/ ](ba)?sh$|# shellcheck shell=)' -- ':!*.rs' ':!*.md')
    shellcheck --external-sources "${scripts[@]}"
}

# It has no dependencies, so the build of the workspace reuses this one.
step_tidy() { run_tests --locked --package tidy; }

# The program embeds what this leaves in node/web/dist. It checks the types as well.
step_web() {
    need_web_packages || return
    local built=node/web/dist/index.html
    if [[ ! -f $built || -n $(find node/web \( -name node_modules -o -name dist \) -prune -o -type f -newer "$built" -print) ]]; then
        npm --prefix node/web run --silent build >&2
    fi
}

step_web-lint() {
    npm --prefix node/web run --silent lint &&
        env -C node/libs/isolate ../../web/node_modules/.bin/biome lint --error-on-warnings
}

step_web-test() { npm --prefix node/web run --silent test; }

step_clippy() { cargo clippy "${workspace[@]}" --all-targets -- -D warnings; }

step_build() { cargo test "${workspace[@]}" --tests --no-run; }

# Before other simulations, which mean little unless a seed repeats.
step_repeat() { run_tests "${workspace[@]}" --filterset 'binary_id(=simulations::repeat)'; }

step_tests() {
    finish_tools
    export_tools
    run_tests "${workspace[@]}" --filterset 'not (package(=tidy) | binary_id(=simulations::repeat))'
}

step_doctests() { RUSTDOC=$PWD/.ci/rustdoc cargo test "${workspace[@]}" --doc --quiet; }

# Leaves out media-worker where FFmpeg cannot be installed. CI leaves out nothing.
choose_workspace() {
    need_ffmpeg && return
    say "the libraries of FFmpeg could not be installed (see above), so media-worker cannot be tested"
    [[ -z ${CI:-} ]] || exit 1
    workspace+=(--exclude media-worker)
}

# run_tests OPTIONS...: runs nextest, and counts its tests.
run_tests() {
    local report=target/nextest/${NEXTEST_PROFILE:-default}/junit.xml status=0 all bad
    rm -f "$report"
    cargo nextest run --config "target.'cfg(all())'.runner=['$PWD/.ci/timed', '--test']" "$@" || status=$?
    if [[ -f $report ]]; then
        all=$(grep -c '<testcase ' "$report" || true)
        bad=$(grep -cE '^ *<(failure|error)[ >/]' "$report" || true)
        passed=$((passed + all - bad)) failed=$((failed + bad))
    fi
    return "$status"
}

# Sets `cpu` to the CPU seconds of this script and of all its children that have ended.
count_cpu() {
    times >"$step_times.now"
    cpu=$(awk -F '[ms ]+' '{ sum += 60 * ($1 + $3) + $2 + $4 } END { printf "%d", sum }' "$step_times.now")
}

# Starts the records of a run.
begin_records() {
    mkdir -p "$target"
    : >"$times" && : >"$step_times" && : >"$skips"
    export TEST_TIMES=$times ROOST_TEST_SKIPS=$skips RUSTC_WRAPPER=${RUSTC_WRAPPER:-$PWD/.ci/timed}
    count_cpu
    cpu_at_start=$cpu
}

# step COMMAND...: runs it, and notes what it took. A failure ends the script.
step() {
    local began=$SECONDS label="${*#step_}" before status=0
    printf '\n== %s\n' "$label"
    mkdir -p "$target"
    count_cpu
    before=$cpu
    "$@" || status=$?
    count_cpu
    printf '%8d %8d  %.90s\n' $((cpu - before)) $((SECONDS - began)) "$label" >>"$step_times"
    if ((status == 0)); then
        printf '== %d s\n' $((SECONDS - began))
        return
    fi
    wait_for_installer
    printf '== failed after %d s: %s\n' $((SECONDS - began)) "$label"
    [[ -z ${resume:-} ]] || printf '== to resume: %s\n' "$resume"
    report_counts
    exit 1
}

# test_all [--from STEP]
test_all() {
    local first=${steps[0]} name is_reached='' is_prepared=''
    if (($#)); then
        if [[ $# != 2 || $1 != --from || " ${steps[*]} " != *" $2 "* || $2 == *' '* ]]; then
            say "expected --from STEP, with one of: ${steps[*]}"
            exit 2
        fi
        first=$2
    fi
    need_checkers
    begin_records
    export ROOST_TEST_ROTATION=${ROOST_TEST_ROTATION:-$(git rev-list --count HEAD 2>/dev/null || echo all)}
    for name in "${steps[@]}"; do
        [[ -n $is_reached || $name == "$first" ]] || continue
        is_reached=1
        resume="./dev test --from $name"
        if [[ -z $is_prepared && " ${quick_steps[*]} " != *" $name "* ]]; then
            is_prepared=1
            choose_workspace
            start_tools
        fi
        step "step_$name"
    done
    wait_for_installer
    resume=''
    report_times
    [[ $first != "${steps[0]}" ]] || step check_budget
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
    printf '\n   CPU s   wall s  steps (installing tools counts for the step in which it ends)\n'
    cat "$step_times"
    printf '\n   CPU s   wall s  slowest crates\n'
    slowest '^(build|check)$' 3
    printf '\n   CPU s   wall s  slowest test programs\n'
    slowest '^run$' 3
    printf '\n   CPU s   wall s  slowest tests (all are in %s)\n' "${times#"$PWD/"}"
    slowest '^run$' 4
}

# The budget is in CPU seconds, because they depend little on what else a machine does.
check_budget() {
    local lines budget used
    # shellcheck source=.ci/budget
    source .ci/budget
    lines=$(git grep --untracked -hc '' -- '*.rs' | awk '{ sum += $1 } END { print sum + 0 }')
    budget=$((libraries + per_thousand_lines * lines / 1000))
    count_cpu
    used=$((cpu - cpu_at_start))
    printf '%d CPU seconds; the budget for %d lines is %d (.ci/budget)\n' "$used" "$lines" "$budget"
    ((used <= budget)) || say "this is above the budget: see what took longest, above"
    if ((used * 100 > budget * (100 + margin))); then
        say "this is more than $margin % above the budget"
        [[ -z ${CI:-} ]]
    fi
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
