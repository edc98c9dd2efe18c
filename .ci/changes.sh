# shellcheck shell=bash disable=SC2154
# Part of ./dev: `./dev check`, which selects checks by the files that have changed.

# Seeds for the changed services together. Each gets three at least.
readonly service_seeds=20

# The selection: filters of nextest, workloads, and sources in which to look for mutants.
declare -A filters=() workloads=() mutated=()
has_rust='' has_web='' has_shell='' has_cluster=''

# changed_files [BASE]: the files that differ from the merge base, committed or not.
changed_files() {
    local base=${1:-} candidate
    if [[ -z $base ]]; then
        local candidates=(main origin/main HEAD)
        [[ $(git branch --show-current) != main ]] || candidates=('@{upstream}' HEAD)
        for candidate in "${candidates[@]}"; do
            base=$(git rev-parse --verify --quiet "$candidate" 2>/dev/null) && break
        done
    fi
    base=$(git merge-base HEAD "$base") || return
    git diff --name-only --no-renames "$base" && git ls-files --others --exclude-standard
}

# crate_of FILE: prints the folder of the nearest manifest, which is `.` outside of all crates.
crate_of() {
    local folder=$1
    while [[ $folder == */* ]]; do
        folder=${folder%/*}
        [[ ! -f $folder/Cargo.toml ]] || { echo "$folder" && return; }
    done
    echo .
}

# package_in FOLDER...: prints the names of their packages.
package_in() {
    local folder
    for folder; do sed -n '/^name = /{s/name = "\(.*\)"/\1/p;q}' "$folder/Cargo.toml"; done
}

# select_module CRATE PROGRAM MODULE: the tests in CRATE/tests/PROGRAM/MODULE.
select_module() {
    [[ -f $1/tests/$2/main.rs ]] || return 0
    filters["(binary(=$2) & test(/^$3::/))"]=1
}

# select_http SUBJECT: the module of node/tests/http with that name, and those whose line `Covers:` names it.
select_http() {
    local module
    while read -r module; do
        select_tests node "$module"
    done < <(
        find node/tests/{http,insight} -regextype egrep -regex "node/tests/[a-z]+/${1//-/_}(/mod)?\.rs"
        grep -rlE "^//! Covers:.*\`$1\`" node/tests/{http,insight,processes,stores}
    )
}

# select_tests CRATE FILE: a changed file in the tests of a crate that has too many to run them all.
select_tests() {
    local path=${2#"$1/tests/"} user
    local program=${path%%[/.]*} module=${path#*/}
    if [[ $path == "$program.rs" ]]; then
        [[ ! -f $2 ]] || filters["binary_id(=$(package_in "$1")::$program)"]=1
    elif [[ $program == stores ]]; then
        filters['package(=store-tests)']=1
    elif [[ $path == *.rs ]]; then
        select_module "$1" "$program" "${module%%[/.]*}"
    else
        # A script or a setting: the modules that name it.
        while read -r user; do
            select_tests "$1" "$user"
        done < <(grep -rlF --include='*.rs' "${path##*/}" "$1/tests")
    fi
}

# select_cluster PACKAGE: the tests of it and of its dependants in cluster/.
select_cluster() {
    local folders
    mapfile -t folders < <(find cluster -name Cargo.toml -printf '%h\n')
    filters["(rdeps(=$1) & package(/^($(package_in "${folders[@]}" | paste -sd '|'))\$/))"]=1
    filters['binary_id(=simulations::repeat) | binary_id(=simulations::regressions)']=1
    has_cluster=1
}

# select_service CRATE FILE
select_service() {
    local service=${2#"$1/src/"}
    service=${service%%/*}
    filters['binary_id(=simulations::golden) | (binary_id(=actors::services) & test(/^units::/))']=1
    [[ -f $1/src/$service/api.rs ]] || return 0
    filters['(package(=simulations) & test(/^(amnesia|service_scripts|privacy)::/))']=1
    filters['(binary_id(=simulations::regressions) & test(/^services::/))']=1
    workloads[$service]=1 mutated[$1/src/$service]=1
    select_http "$service"
}

select_for() {
    local file=$1 crate package
    [[ $file != *.md ]] || return 0
    if [[ $file == .ci/* ]] || head -n 1 "$file" 2>/dev/null | grep -qaE '^#!.*sh$'; then
        has_shell=1
    fi
    crate=$(crate_of "$file")
    if [[ $file == node/sdk/* || $file == node/web/* ]]; then
        has_web=1
        return
    elif [[ $crate == . ]]; then
        [[ $file != *.toml && $file != Cargo.lock && $file != node/* ]] || has_rust=1
        [[ $file != simulations/scenarios/* ]] || filters['(package(=simulations) & test(/^(list|mutants|scenarios)::/))']=1
        return 0
    fi
    has_rust=1
    package=$(package_in "$crate")
    case $file in
    node/tests/*) select_tests node "$file" ;;
    node/platform/tests/* | simulations/sim/tests/*) select_tests "$crate" "$file" ;;
    cluster/*) select_cluster "$package" ;;
    *)
        if [[ $crate == node/platform || $crate == simulations/sim ]]; then
            filters["(package(=$package) & not kind(test))"]=1
        else
            filters["package(=$package)"]=1
        fi
        case $crate in
        actors/*) select_service "$crate" "$file" ;;
        simulations/sim | simulations/simulator) filters['binary_id(=simulations::repeat) | binary_id(=simulations::golden)']=1 has_cluster=1 ;;
        *) select_http "$package" ;;
        esac
        ;;
    esac
}

step_selected-tests() {
    local filter
    filter=$(printf '%s\n' "${!filters[@]}" | sort | paste -sd '|')
    say "selected: $filter"
    step_tests "$filter" --no-tests=pass && step_nodes "$filter" --no-tests=pass
}

# The simulator that was built with the tests: `cargo sim` would build another one.
sim() { "$target/debug/sim" "$@" --jobs "$(nproc)"; }

simulate_changes() {
    local workload mutants seeds
    [[ -z $has_cluster ]] || step sim run --seeds 0..10
    for workload in "${!workloads[@]}"; do
        seeds=$((service_seeds / ${#workloads[@]}))
        step sim run --workload "$workload" --seeds "0..$((seeds < 3 ? 3 : seeds))"
    done
    ((${#mutated[@]} > 0)) || return 0
    mutants=$(grep -rhoP '(?<=mutant!\()\w+' "${!mutated[@]}" | sort -u | paste -sd ,) || true
    [[ -z $mutants ]] || step sim mutants --only "$mutants"
}

# check_changes [BASE]
check_changes() {
    local files file
    if (($# > 1)) || ! files=$(changed_files "$@"); then
        usage "expected at most one revision to compare with, such as main or HEAD~3"
    fi
    if [[ -z $files ]]; then
        say "nothing has changed. To check commits, name a base: ./dev check HEAD~1"
        return
    fi
    while read -r file; do select_for "$file"; done <<<"$files"
    begin_checks
    [[ -z $has_rust ]] || step step_fmt
    [[ -z $has_shell ]] || step step_scripts
    step step_tidy
    [[ -z $has_web$has_rust ]] || step step_web
    [[ -z $has_web ]] || { step step_web-lint && step step_web-test; }
    [[ -n $has_rust ]] || return 0
    step step_build
    step step_lint
    ((${#filters[@]} == 0)) || step step_selected-tests
    simulate_changes
}
