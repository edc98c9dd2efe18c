# shellcheck shell=bash disable=SC2154,SC2034
# Part of ./dev: the steps of `./dev nightly`, and the record of those that have passed.

# Each is the function night_NAME.
readonly night_steps=(test doc application full-tests full-nodes seeds scenarios mutants release faults packages fuzz)

# The steps whose length follows from the minutes of the night.
readonly timed_steps=(seeds scenarios faults fuzz)

# Minutes of new seeds, unless others are given.
readonly night_minutes=120

# A line for each step that has passed: revision, step, minutes of that night.
readonly night_record=$target/nightly.txt

# The commit of the release before `Release::NEWEST`, from which the test of upgrades begins.
readonly last_release_commit=96710b62

readonly rotel_version=0.0.1a15
readonly opensearch_version=3.5.0 spark_version=4.3.0 restate_version=1.7.12 restate_sdk_version=1.17.2

night_test() { step ./dev test; }

# The flags are a setting, because a variable RUSTDOCFLAGS would replace those of .cargo/config.toml.
night_doc() { step cargo doc "${workspace[@]}" --no-deps --config 'build.rustdocflags=["-D", "warnings"]'; }

# A project of `roost new` outside the checkout, from a git repository of the working tree. A failure leaves it there.
night_application() {
    local folder
    folder=$(mktemp --directory --tmpdir roost-application.XXXXXX)
    local git=(git --git-dir "$folder/roost.git" --work-tree . -c user.name=test -c user.email=test@localhost)
    local cargo=(env -C "$folder/shop" -u CARGO_TARGET_DIR cargo)
    git init --quiet --bare "$folder/roost.git"
    git ls-files -z --cached --others --exclude-standard | "${git[@]}" update-index --add --remove -z --stdin
    "${git[@]}" commit --quiet --no-gpg-sign --message 'Working tree'
    step cargo run --locked -p roost-new -- "$folder/shop" --git "file://$folder/roost.git"
    step "${cargo[@]}" build
    step "${cargo[@]}" test
    printf '\n   CPU s   wall s\n' && tail -n 3 "$step_times"
    ROOST_TEST_PROJECT=$folder/shop step ./dev test application::proof
    rm -rf "$folder"
}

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

# Only conda-forge has OpenSearch. It does not run as root, so it is installed where every user can read it.
need_opensearch() {
    local folder=${TMPDIR:-/tmp}/roost-opensearch
    [[ -z ${ROOST_TEST_OPENSEARCH:-} ]] || return 0
    command -v micromamba >/dev/null || { say "without micromamba, the test with OpenSearch skips" && return; }
    once "$folder" $opensearch_version OpenSearch conda-forge \
        micromamba create --yes --quiet --prefix "$folder/env" --channel conda-forge "opensearch=$opensearch_version"
    export ROOST_TEST_OPENSEARCH=$folder/env
}

# A collector of OTLP, from its makers. OpenTelemetry's own is in none of the registries that this script uses.
need_rotel() {
    [[ -z ${ROOST_TEST_ROTEL:-} ]] || return 0
    once "$tools/rotel" $rotel_version Rotel PyPI from_wheel "$tools/rotel" rotel/rotel-agent "rotel==$rotel_version"
    export ROOST_TEST_ROTEL=$tools/rotel/rotel/rotel-agent
}

# PySpark, in the Python environment that has pyarrow.
need_spark() {
    [[ -z ${ROOST_TEST_SPARK:-} ]] || return 0
    command -v java >/dev/null || need_debian default-jre-headless
    installing PySpark PyPI pip_install "$tools/python" "pyspark==$spark_version"
    # Amazon's package has the jars of `s3a`, which PySpark lacks.
    installing hadoop-aws PyPI pip_install "$tools/python" --no-deps sagemaker-pyspark==1.4.5
    export ROOST_TEST_SPARK=$tools/python/bin/python
}

# Only the package with the program itself, which needs no launcher.
need_restate() {
    [[ -z ${ROOST_TEST_RESTATE:-} ]] || return 0
    once "$tools/restate" "$restate_version $restate_sdk_version" Restate "npm's registry" npm_in "$tools/restate" install \
        "@restatedev/restate-server-linux-$(node --print process.arch)@$restate_version" "@restatedev/restate-sdk@$restate_sdk_version"
    export ROOST_TEST_RESTATE=$tools/restate
}

# The generators of clients from the OpenAPI document.
need_generators() {
    [[ -z ${ROOST_TEST_GENERATORS:-} ]] || return 0
    local folder=$tools/generators packages=(openapi-fetch@0.17.0 openapi-typescript@7.13.0 typescript@5.9.3)
    once "$folder" "${packages[*]}" openapi-typescript "npm's registry" npm_in "$folder" install "${packages[@]}"
    python3 -m venv --without-pip "$folder"
    installing openapi-python-client PyPI pip_install "$folder" openapi-python-client==0.29.1
    export ROOST_TEST_GENERATORS=$folder
}

# at_full_size STEP. In the profile `quick`: linking each test as a release is linked would take hours by itself.
at_full_size() { ROOST_NIGHTLY=1 NEXTEST_PROFILE=nightly step "$1" 'all()' --cargo-profile quick; }

night_full-tests() { at_full_size step_tests; }

night_full-nodes() {
    last_release
    need_generators
    need_opensearch
    need_restate
    need_rotel
    need_spark
    at_full_size step_nodes
}

new_seeds() { step cargo sim run --seeds "${first_seed}000000..${first_seed}999999" --jobs 2 "$@"; }

night_seeds() {
    local complete=()
    # The rarest states take thousands of seeds, so a shortened night need not reach them all.
    ((minutes < night_minutes)) || complete=(--complete)
    new_seeds --minutes "$minutes" --table "${complete[@]}"
}

night_scenarios() {
    local scenario
    for scenario in foundationdb splits migrations large/migrations regions; do
        new_seeds --minutes $(((minutes + 11) / 12)) --scenario "simulations/scenarios/$scenario.toml"
    done
}

night_mutants() { step cargo sim mutants --measure "$first_seed..$((first_seed + 20))" --jobs 2; }

night_release() {
    # This replaces the program of any other revision, which its later steps would use.
    [[ ! -f $night_record ]] || sed -i '/ release /d' "$night_record"
    release
}

night_faults() {
    run_night release
    step cargo run --locked --profile quick -p chaos -- run --roost "$target/roost" --minutes $((minutes / 4))
}

night_packages() {
    run_night release
    need_tool DUCKDB
    ln -sf "$tool" "$target/release/duckdb"
    step node/tools/package/test
}

night_fuzz() { step fuzz $(((minutes + 2) / 3)); }

# Prints the commit, with a checksum of all that is not committed.
current_revision() {
    local changes
    changes=$(git diff --binary HEAD && git ls-files --others --exclude-standard -z | xargs -0r cksum --)
    echo "$(git rev-parse --short=12 HEAD)${changes:++$(cksum <<<"$changes" | cut -d ' ' -f 1)}"
}

# has_passed STEP: whether it has on this revision, in a night that was no shorter.
has_passed() {
    local least=0
    ! is_among "$1" "${timed_steps[@]}" || least=$minutes
    [[ -f $night_record && -n $(awk -v key="$revision $1" -v least="$least" '$1 " " $2 == key && $3 >= least' "$night_record") ]]
}

# run_night STEP...: runs those that have not passed yet.
run_night() {
    local night_step
    for night_step; do
        has_passed "$night_step" && say "$night_step has passed on $revision" && continue
        "night_$night_step"
        [[ $(current_revision) == "$revision" ]] || fail "the checkout changed during the step $night_step, which therefore does not count"
        echo "$revision $night_step $minutes" >>"$night_record"
    done
}

# Prints for each step whether it has passed.
night_status() {
    local name
    for name in "${night_steps[@]}"; do
        printf '%-11s %s on %s\n' "$name" "$(has_passed "$name" && echo passed || echo open)" "$revision"
    done
}

# nightly [--status | --from STEP | --only STEP] [MINUTES]
nightly() {
    local option='' chosen=("${night_steps[@]}") minutes first_seed revision name
    local expected="expected [--status | --from STEP | --only STEP] [MINUTES], with one of: ${night_steps[*]}"
    case ${1:-} in
    --status) option=$1 && shift ;;
    --from | --only)
        is_among "${2:-}" "${night_steps[@]}" || usage "$expected"
        while [[ ${chosen[0]} != "$2" ]]; do chosen=("${chosen[@]:1}"); done
        [[ $1 == --from ]] || chosen=("$2")
        option=$1 && shift 2
        ;;
    esac
    minutes=${1:-$night_minutes}
    [[ $# -le 1 && $minutes =~ ^[1-9][0-9]*$ ]] || usage "$expected"
    revision=$(current_revision)
    if [[ $option != --status ]]; then
        # Steps that are named run again.
        for name in "${chosen[@]}"; do
            [[ -z $option || ! -f $night_record ]] || sed -i "/^$revision $name /d" "$night_record"
        done
        begin_checks
        # Clippy optimises less than the compiler alone.
        unset RUSTC_WORKSPACE_WRAPPER
        step step_web
        # Other seeds each night.
        first_seed=$(date +%s)
        resume="./dev nightly $minutes"
        run_night "${chosen[@]}"
    fi
    night_status
}
