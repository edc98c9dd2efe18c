# shellcheck shell=bash disable=SC2154,SC2034
# Part of ./dev: the steps of `./dev nightly`.

# Each is the function night_NAME.
readonly night_steps=(test doc full-size seeds mutants release faults packages fuzz)

# Minutes of new seeds, unless others are given.
readonly night_minutes=120

# The commit of the last release, from which the test of upgrades begins.
readonly last_release_commit=edb30c0

night_test() { test_all; }

# The flags are a setting, because a variable RUSTDOCFLAGS would replace those of .cargo/config.toml.
night_doc() { step cargo doc "${workspace[@]}" --no-deps --config 'build.rustdocflags=["-D", "warnings"]'; }

# Builds the last release from the history, for the test of upgrades. Without the history that test is skipped.
last_release() {
    local folder=$target/release-$last_release_commit
    if ! git cat-file -e "$last_release_commit^{commit}" 2>/dev/null; then
        say "the history lacks the last release ($last_release_commit): upgrades are not tested"
        return
    fi
    mkdir -p "$folder"
    git archive "$last_release_commit" | tar -x -C "$folder"
    step env -C "$folder" cargo build --locked -p node --bin roost --target-dir target
    export ROOST_TEST_LAST_RELEASE=$folder/target/debug/roost
}

# In the profile `quick`: linking each test as a release is linked would take hours by itself.
night_full-size() {
    last_release
    start_tools
    finish_tools
    export_tools
    need_opensearch
    need_spark
    ROOST_NIGHTLY=1 NEXTEST_PROFILE=nightly step run_tests --cargo-profile quick "${workspace[@]}"
}

night_seeds() {
    local run=(cargo sim run --seeds "${first_seed}000000..${first_seed}999999" --jobs 2) complete=() scenario
    # The rarest states take thousands of seeds, so a shortened night need not reach them all.
    ((minutes < night_minutes)) || complete=(--complete)
    step "${run[@]}" --minutes "$minutes" --table "${complete[@]}"
    for scenario in foundationdb splits regions; do
        step "${run[@]}" --minutes $(((minutes + 11) / 12)) --scenario "simulations/scenarios/$scenario.toml"
    done
}

night_mutants() { step cargo sim mutants --hunt --from "$first_seed" --jobs 2; }

night_release() { release; }

night_faults() { step cargo run --locked --profile quick -p chaos -- run --roost "$target/roost" --minutes $((minutes / 4)); }

night_packages() { step node/tools/package/test; }

night_fuzz() { step fuzz $(((minutes + 2) / 3)); }

# nightly [--from STEP] [MINUTES]
nightly() {
    local first=${night_steps[0]} minutes first_seed night_step has_begun=''
    if [[ ${1:-} == --from ]]; then
        first=${2:-}
        shift $(($# > 1 ? 2 : 1))
    fi
    minutes=${1:-$night_minutes}
    if (($# > 1)) || [[ " ${night_steps[*]} " != *" $first "* || $first == *' '* || ! $minutes =~ ^[1-9][0-9]*$ ]]; then
        say "expected [--from STEP] [MINUTES], with one of: ${night_steps[*]}"
        exit 2
    fi
    need_checkers
    choose_workspace
    begin_records
    # Other seeds each night.
    first_seed=$(date +%s)
    for night_step in "${night_steps[@]}"; do
        [[ -n $has_begun || $night_step == "$first" ]] || continue
        has_begun=1
        resume="./dev nightly --from $night_step $minutes"
        "night_$night_step"
    done
}
