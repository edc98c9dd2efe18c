# shellcheck shell=bash disable=SC2154
# Part of ./dev: installs what builds and tests need. Only Debian's packages need root; the rest goes into target/tools.
# An installation that fails ends the script with its cause, and the next call repeats only that one.

readonly nextest_version=0.9.143 npm_version=12.2.3 node_version_min=26
readonly tools=$target/tools

# Debian's packages for building. curl is for the examples of the manual.
readonly build_packages=(build-essential ca-certificates clang curl libavcodec-dev libavfilter-dev libavformat-dev pkgconf python3-venv)
# Those that checks and tests find by themselves. The others are in .ci/tools.
readonly test_packages=(ffmpeg iproute2 libfaketime mount procps shellcheck strace)

# A disk with less room counts as full: a compiler that fails removes the files that it has begun.
readonly free_mib_min=512

# How apt, cargo, npm, pip and rustup say that they have not reached their registry.
readonly network_errors='Failed to fetch|resolve host|not connect|t connect|failed to download|not download|network error|ECONN|ENOTFOUND|EAI_AGAIN|ETIMEDOUT|connection broken'

# Ends the script if the disk of the build, of the system, of the caches or of temporary files is full.
check_disks() {
    local folder free
    for folder in "$target" "${target%/*}" /usr "${HOME:-}" "${TMPDIR:-/tmp}"; do
        [[ -w $folder ]] || continue
        free=$(df --block-size=1M --output=avail "$folder" | tail -n 1)
        ((free >= free_mib_min)) || fail "the disk of $folder is full ($((free)) MiB are free). Make room, and run the command again."
    done
}

# installing WHAT REGISTRY COMMAND...: runs an installer, and shows its output only if it fails.
installing() {
    local output cause='see above'
    say "installing $1"
    output=$("${@:3}" 2>&1 </dev/null) && return
    tail -n 20 <<<"$output" >&2
    check_disks
    if grep -qiE 'No space left|enough free space' <<<"$output"; then
        cause='a disk is full'
    elif grep -qE "$network_errors" <<<"$output"; then
        cause="$2 cannot be reached"
    fi
    fail "could not install $1: $cause. The next call goes on from here."
}

# once FOLDER VERSION WHAT REGISTRY COMMAND...: fills an empty folder, unless that has been completed for this version.
once() {
    # The path counts too: a Python environment does not work after the checkout has moved.
    local stamp="$1 $2"
    [[ ! -f $1/.installed || $(<"$1/.installed") != "$stamp" ]] || return 0
    [[ ! -d $1 || -f $1/.installed ]] || say "the last installation of $3 was not completed"
    rm -f "$1/.installed" && rm -rf "$1" && mkdir -p "$1"
    installing "${@:3}"
    echo "$stamp" >"$1/.installed"
}

# need_debian PACKAGE...
need_debian() {
    local package missing=() as_root=()
    if ! command -v dpkg-query >/dev/null; then
        say "this is not Debian, so install the equivalents of these packages yourself: $*"
        return
    fi
    for package; do
        case $(dpkg-query --show --showformat='${db:Status-Status}' "$package" 2>/dev/null) in
        installed*) ;;
        # The program may come from elsewhere.
        '' | not-installed | config-files) command -v "$package" >/dev/null || missing+=("$package") ;;
        *) missing+=("$package") ;;
        esac
    done
    ((${#missing[@]} > 0)) || return 0
    ((EUID == 0)) || as_root=(sudo)
    "${as_root[@]}" true 2>/dev/null || fail "Debian packages are missing, and only root can install them. Run this as root, and try again:
    apt-get update && apt-get install --no-install-recommends ${missing[*]}"
    installing "${missing[*]}" "Debian's archive" apt_install "${missing[@]}"
}

apt_install() {
    local root=("${as_root[@]}" env DEBIAN_FRONTEND=noninteractive LC_ALL=C)
    local install=(apt-get install --yes --no-install-recommends --no-remove --quiet -o DPkg::Lock::Timeout=600)
    # A broken source of another vendor fails the update, and need not fail the installation.
    "${root[@]}" apt-get update --quiet
    "${root[@]}" "${install[@]}" "$@" && return
    # After an interruption apt refuses to work until dpkg has finished, and the missing dependencies are there.
    "${root[@]}" dpkg --configure --pending
    "${root[@]}" "${install[@]}" --fix-broken && "${root[@]}" "${install[@]}" "$@"
}

# apt-get with the machine's sources and package lists of its own: it needs no root, and also knows source packages.
private_apt() {
    local apt=$tools/apt file
    local get=(env LC_ALL=C apt-get --quiet -o Dir::Etc::SourceList=/dev/null -o "Dir::Etc::SourceParts=$apt/parts")
    get+=(-o "Dir::State::Lists=$apt/lists" -o "Dir::Cache=$apt/cache" -o Dir::Cache::pkgcache=packages -o Acquire::Languages=none)
    [[ -d $apt ]] && "${get[@]}" "$@" && return
    rm -rf "$apt" && mkdir -p "$apt"/{parts,lists/partial,cache} || return
    for file in /etc/apt/sources.list /etc/apt/sources.list.d/*.{list,sources}; do
        [[ ! -f $file ]] || sed -E '/^deb-src\s/d; s/^deb(\s.*)/&\ndeb-src\1/; s/^Types:.*/Types: deb deb-src/' "$file" \
            >"$apt/parts/machine-${file##*/}" || return
    done
    "${get[@]}" update
    "${get[@]}" "$@"
}

# from_SOURCE FOLDER PATH PACKAGE...: installs a row of .ci/tools. Each runs in a shell of its own, without `set -e`.
from_source() {
    cd "$1" && private_apt source --download-only "$3" && tar -x -f ./*.orig.tar.?z --strip-components=1 --no-same-owner
}

from_unpack() {
    local program=$1/$2 package libraries
    cd "$1" && private_apt download "${@:3}" || return
    for package in *.deb; do
        dpkg -x "$package" . && rm "$package" || return
    done
    # A program that comes with libraries is replaced by a script that finds them.
    if [[ -f $program ]] && libraries=$(compgen -G "$1/usr/lib/*-linux-gnu"); then
        mv "$program" "$program.real" &&
            printf '#!/bin/sh\nLD_LIBRARY_PATH="%s" exec "%s.real" "$@"\n' "$libraries" "$program" >"$program" &&
            chmod +x "$program"
    fi
}

# micromamba refuses a folder that exists.
from_conda() { rmdir "$1" && micromamba create --yes --quiet --prefix "$1" --override-channels --channel conda-forge "$3"; }

from_wheel() { pip_install "$tools/installer" --no-deps --target "$1" "$3" && ln -sf "$1/$2" "$tools/bin/"; }

from_pip() {
    python3 -m venv --without-pip "$1" && pip_install "$1" --requirement .ci/clients/requirements.txt --constraint .ci/clients/constraints.txt
}

from_npm() { cp .ci/clients/package*.json "$1" && npm_in "$1" ci; }

# pip_install ENVIRONMENT ARGS...
pip_install() { "$tools/installer/bin/python" -m pip --python "$1" install --quiet --disable-pip-version-check --no-compile "${@:2}"; }

# npm_in FOLDER ARGS...
npm_in() { npm --prefix "$@" --no-audit --no-fund --no-update-notifier --ignore-scripts --loglevel=error; }

tool_rows() { grep -vE '^(#|$)' .ci/tools; }

# need_tool NAME: installs a row of .ci/tools, and sets `tool` to its path. It leaves Debian's packages to `need_debian`.
need_tool() {
    local source path list packages folder=$tools/$1
    read -r _ source path list < <(tool_rows | grep "^$1 ")
    read -ra packages <<<"$list"
    case $source in
    debian) tool=$(command -v "$path" || true) && return ;;
    web) folder=$PWD/node/web ;;
    wheel) once "$folder" "$list" "$list" PyPI from_wheel "$folder" "$path" "$list" ;;
    conda)
        command -v micromamba >/dev/null || { tool='' && return; }
        once "$folder" "$list" "$list" conda-forge from_conda "$folder" "$path" "$list"
        ;;
    source | unpack)
        command -v apt-get >/dev/null || { tool='' && return; }
        once "$folder" "$list" "${packages[0]}" "Debian's archive" "from_$source" "$folder" "$path" "${packages[@]}"
        ;;
    pip)
        folder=$tools/python
        once "$folder" "$(cksum .ci/clients/*.txt)" "the Python clients" PyPI from_pip "$folder"
        ;;
    npm)
        folder=$tools/javascript
        once "$folder" "$(cksum .ci/clients/*.json)" "the JavaScript clients" "npm's registry" from_npm "$folder"
        ;;
    esac
    tool=$folder/$path
}

# Checks Node.js, and puts the pinned npm first in the PATH.
need_node() {
    (($(node --print 'parseInt(process.versions.node)' 2>/dev/null || echo 0) >= node_version_min)) ||
        fail "Node.js $node_version_min or later is missing. Install it with its npm, and put both into the PATH."
    mkdir -p "$tools/bin"
    once "$tools/installer" "$(python3 --version)" pip PyPI python3 -m venv "$tools/installer"
    once "$tools/npm" $npm_version "npm $npm_version" "npm's registry" npm_in "$tools/npm" install "npm@$npm_version"
    ln -sf "$tools"/npm/node_modules/.bin/np{m,x} "$tools/bin/"
    export PATH=$tools/bin:$PATH NPM_CONFIG_UPDATE_NOTIFIER=false
}

need_rust() {
    local fetch=(cargo fetch --locked --target host-tuple)
    RUSTUP_AUTO_INSTALL=0 cargo --version >/dev/null 2>&1 ||
        installing "the Rust of rust-toolchain.toml" "rustup's server" rustup toolchain install --no-self-update
    "${fetch[@]}" --offline 2>/dev/null || installing "the crates of Cargo.lock" "cargo's registry" "${fetch[@]}"
}

# need_build_tools [DEBIAN_PACKAGE...]
need_build_tools() {
    command -v cargo >/dev/null || fail "cargo is missing. Install rustup, and put its folder ~/.cargo/bin into the PATH."
    check_disks
    need_debian "${build_packages[@]}" "$@"
    need_rust
    need_node
    once "$PWD/node/web/node_modules" "$(cksum node/web/package*.json)" "the packages of the web app" "npm's registry" npm_in node/web ci
}

# Not optimised, which would take three times as long: it only starts processes.
build_nextest() {
    CARGO_INCREMENTAL=0 CARGO_PROFILE_DEV_DEBUG=false \
        cargo install --debug --locked --no-default-features --root "$1" "cargo-nextest@$nextest_version"
}

# Installs all that checks and tests need, and sets the variables of the tools.
need_test_tools() {
    local packages name variable
    mapfile -t packages < <(tool_rows | awk '$2 == "debian" { for (at = 4; at <= NF; at++) print $at }')
    need_build_tools "${test_packages[@]}" "${packages[@]}"
    { cargo fmt --version && cargo clippy --version; } >/dev/null 2>&1 ||
        installing "clippy and rustfmt" "rustup's server" rustup component add clippy rustfmt
    nextest=cargo-nextest
    if [[ $($nextest --version 2>/dev/null) != *" $nextest_version"* ]]; then
        once "$tools/nextest" $nextest_version "cargo-nextest, which takes some minutes" "cargo's registry" build_nextest "$tools/nextest"
        nextest=$tools/nextest/bin/cargo-nextest
    fi
    for name in $(tool_rows | cut -d ' ' -f 1); do
        variable=ROOST_TEST_$name
        [[ -z ${!variable:-} ]] || continue
        need_tool "$name"
        export "$variable=$tool"
    done
    # Debian gives only root the folder of `ip` and others.
    PATH+=:/usr/sbin
}
