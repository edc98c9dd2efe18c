# shellcheck shell=bash disable=SC2154
# Part of ./dev: installs what builds and tests need. Callers test the status of these functions, which turns `set -e`
# off within them, so each command that may fail is checked.

readonly nextest_version=0.9.143
readonly opensearch_version=3.5.0
readonly spark_version=4.3.0
readonly tools=$target/tools

as_root() {
    if ((EUID == 0)); then
        "$@"
    elif command -v sudo >/dev/null; then
        sudo "$@"
    else
        say "this needs root, and there is no sudo: $*"
        return 1
    fi
}

# The package lists of a fresh machine are empty or old, so they are fetched before the first package.
update_debian() {
    if ! command -v apt-get >/dev/null; then
        say "missing: $*. There is no apt-get here; install it by other means and try again."
        return 1
    fi
    [[ -n ${debian_is_updated:-} ]] || as_root apt-get update --quiet=2 >&2 || return
    debian_is_updated=1
}

# install_debian PACKAGE...
install_debian() {
    say "installing from Debian: $*"
    update_debian "$@" && as_root env DEBIAN_FRONTEND=noninteractive \
        apt-get install --yes --no-install-recommends --quiet=2 -o DPkg::Lock::Timeout=600 "$@" >&2
}

# need_debian COMMAND PACKAGE
need_debian() {
    command -v "$1" >/dev/null || install_debian "$2"
}

need_rust() {
    if ! command -v cargo >/dev/null; then
        say "missing: cargo. Install Rust with rustup, and see that cargo is in the PATH."
        exit 2
    fi
    need_debian cc build-essential || exit 2
}

need_checkers() {
    need_rust
    cargo fmt --version >/dev/null 2>&1 || rustup component add rustfmt
    cargo clippy --version >/dev/null 2>&1 || rustup component add clippy
    PATH+=:$tools/bin
    if ! cargo nextest --version >/dev/null 2>&1; then
        say "building cargo-nextest, which runs the tests. This happens once, and takes some minutes."
        cargo install --locked --root "$tools" "cargo-nextest@$nextest_version"
    fi
}

# The libraries that media-worker is built with, and what finds and reads them.
need_ffmpeg() {
    local library
    need_debian pkg-config pkg-config && need_debian clang clang || return
    for library in avcodec avfilter avformat; do
        pkg-config --exists "lib$library" || install_debian "lib$library-dev" || return
    done
}

need_web_packages() {
    need_debian npm npm || return
    [[ node/web/node_modules/.package-lock.json -nt node/web/package-lock.json ]] ||
        (cd node/web && npm ci --no-audit --no-fund --ignore-scripts --loglevel=error >&2)
}

# OpenSearch from conda-forge. It does not run as root, so it is installed where every user can read it.
need_opensearch() {
    local prefix=${TMPDIR:-/tmp}/roost-opensearch-$opensearch_version
    [[ -z ${ROOST_TEST_OPENSEARCH:-} ]] || return 0
    if [[ -d $prefix/libexec/opensearch ]] ||
        micromamba create --yes --quiet --prefix "$prefix" --channel conda-forge "opensearch=$opensearch_version" >&2; then
        export ROOST_TEST_OPENSEARCH=$prefix
    else
        say "OpenSearch could not be installed with micromamba (see above): its test skips"
    fi
}

# PySpark, in the Python environment that has pyarrow.
need_spark() {
    [[ -z ${ROOST_TEST_SPARK:-} ]] || return 0
    if need_debian java default-jre-headless && from_pip '' '' "pyspark==$spark_version"; then
        export ROOST_TEST_SPARK=$tools/venv/bin/python
    else
        say "PySpark could not be installed (see above): its test skips"
    fi
}

# Links DuckDB into the folder of the program, where a node looks for it.
need_duckdb() {
    local program
    install_tools DUCKDB
    # In a shell of its own: roost refuses variables that begin like its settings and are none.
    program=$(export_tools && echo "${ROOST_TEST_DUCKDB:-}")
    [[ -n $program ]] && ln -sf "$program" "$1/duckdb"
}

# The rows of the table of tools.
tool_rows() { grep -vE '^(#|$)' .ci/tools; }

# from_SOURCE FOLDER PATH PACKAGE...: installs a tool of that source.
from_debian() { install_debian "${@:3}"; }

from_conda() {
    rm -rf "$1" && micromamba create --yes --quiet --prefix "$1" --channel conda-forge "${@:3}" >&2
}

from_web() { need_web_packages; }

from_npm() {
    need_debian npm npm && mkdir -p "$1" &&
        npm install --prefix "$1" --no-audit --no-fund --ignore-scripts --loglevel=error "${@:3}" >&2
}

from_pip() {
    need_debian python3 python3 || return
    python3 -c 'import ensurepip, venv' 2>/dev/null || install_debian python3-venv || return
    # An interrupted run leaves an environment without pip.
    [[ -x $tools/venv/bin/pip ]] || python3 -m venv --clear "$tools/venv" >&2 || return
    "$tools/venv/bin/pip" install --quiet --disable-pip-version-check --no-compile "${@:3}" >&2
}

# Few machines have `deb-src` entries, so apt gets a copy of the machine's entries, and package lists of its own.
from_source() {
    local folder=$1 apt=$1/.apt file
    local options=(--quiet=2 -o "Dir::Etc::SourceList=/dev/null" -o "Dir::Etc::SourceParts=$apt/parts")
    options+=(-o "Dir::State::Lists=$apt/lists" -o "Dir::Cache=$apt/cache")
    rm -rf "$folder" && mkdir -p "$apt"/{parts,lists/partial,cache} || return
    for file in /etc/apt/sources.list /etc/apt/sources.list.d/*.{list,sources}; do
        [[ ! -f $file ]] || sed -E '/^deb-src\s/d; s/^deb\s/deb-src /; s/^Types:.*/Types: deb-src/' "$file" \
            >"$apt/parts/machine-${file##*/}" || return
    done
    (cd "$apt" && apt-get "${options[@]}" update && apt-get "${options[@]}" source --download-only "$3") >&2 &&
        tar -x -f "$apt"/*.orig.tar.?z -C "$folder" --strip-components=1 --no-same-owner && rm -r "$apt"
}

from_unpack() {
    local folder=$1 program=$1/$2 package libraries
    shift 2
    rm -rf "$folder" && mkdir -p "$folder" || return
    (cd "$folder" && { apt-get download --quiet=2 "$@" || { update_debian "$@" && apt-get download --quiet=2 "$@"; }; }) >&2 ||
        return
    for package in "$folder"/*.deb; do
        dpkg -x "$package" "$folder" && rm "$package" || return
    done
    # A program that comes with libraries is replaced by a script that finds them.
    if [[ -f $program ]] && libraries=$(compgen -G "$folder/usr/lib/*-linux-gnu"); then
        mv "$program" "$program.real" &&
            printf '#!/bin/sh\nLD_LIBRARY_PATH="%s" exec "%s.real" "$@"\n' "$libraries" "$program" >"$program" &&
            chmod +x "$program"
    fi
}

# tool_path NAME SOURCE PATH PACKAGES: prints where a tool is. Fails unless it is installed as its row says.
tool_path() {
    local folder=$tools/$1
    case $2 in
    debian)
        if [[ $3 == /* ]]; then compgen -G "$3"; else PATH+=:/usr/sbin command -v "$3"; fi
        return
        ;;
    web)
        [[ -e node/web/$3 ]] && echo "$PWD/node/web/$3"
        return
        ;;
    pip) folder=$tools/venv ;;
    esac
    # The folder is noted too: a Python environment does not work after the checkout has moved.
    [[ -e $folder/$3 && -f $tools/$1.installed && $(<"$tools/$1.installed") == "$tools $4" ]] && echo "$folder/$3"
}

# install_tools [NAME...]: installs these tools where they are missing, or all of them.
# shellcheck disable=SC2120
install_tools() {
    local name source path packages variable list
    mkdir -p "$tools"
    while read -r -u 3 name source path packages; do
        variable=ROOST_TEST_$name
        [[ -z ${!variable:-} && ($# == 0 || " $* " == *" $name "*) ]] || continue
        ! tool_path "$name" "$source" "$path" "$packages" >/dev/null || continue
        say "installing $variable"
        read -ra list <<<"$packages"
        if "from_$source" "$tools/$name" "$path" "${list[@]}"; then
            echo "$tools $packages" >"$tools/$name.installed"
        else
            say "$variable could not be installed (see above): its tests skip, which fails them in CI"
        fi
    done 3< <(tool_rows)
}

# Sets the variable of each tool that is installed.
export_tools() {
    local name source path packages variable found
    while read -r name source path packages; do
        variable=ROOST_TEST_$name
        if [[ -z ${!variable:-} ]] && found=$(tool_path "$name" "$source" "$path" "$packages"); then
            export "$variable=$found"
        fi
    done < <(tool_rows)
}

# Installs all tools while other steps run. Where sudo would ask for a password, they are left to `finish_tools`.
start_tools() {
    if ((EUID == 0)) || sudo --non-interactive true 2>/dev/null; then
        install_tools >"$target/tools.log" 2>&1 </dev/null &
        installer=$!
    fi
}

# A package manager is not interrupted half-way, also when a step has failed.
wait_for_installer() {
    [[ -n ${installer:-} ]] || return 0
    ! kill -0 "$installer" 2>/dev/null || say "waiting for the installation of tools"
    wait "$installer" || true
    installer=''
}

# What the background has failed to install is tried again, with its errors shown.
finish_tools() {
    wait_for_installer
    install_tools
}
