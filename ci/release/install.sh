#!/bin/sh
# Installs a released binary of Testimony, after comparing it with its checksum.
#
#   install.sh [--version v1.2.3] [--to FOLDER] [--built-from FINGERPRINT]
#
# By default it installs the latest one into ~/.local/bin. The copy of this script in a release
# knows the repository that published it. TESTIMONY_REPOSITORY gives the address of another
# repository, and TESTIMONY_RELEASES that of a mirror of its releases.
# Exit codes: 2 usage; 3 there is no such release for this machine; 4 the download is damaged.
set -eu

fail() {
    code=$1
    shift
    echo "install.sh: $*" >&2
    exit "$code"
}

target() {
    case $(uname -s)-$(uname -m) in
        Linux-x86_64) echo x86_64-unknown-linux-gnu ;;
        Linux-aarch64) echo aarch64-unknown-linux-gnu ;;
        Darwin-x86_64) echo x86_64-apple-darwin ;;
        Darwin-arm64) echo aarch64-apple-darwin ;;
        *) fail 3 "no binary is released for $(uname -sm); $otherwise" ;;
    esac
}

fetch() {
    curl --fail --silent --show-error --location --retry 3 --connect-timeout 20 \
        --output "$work/$1" "$from/$1" || fail 3 "$from/$1 cannot be fetched; $otherwise"
}

# All is in a function, so that half of this file, piped into a shell, does nothing.
main() {
    # `seal` fills this in.
    published_by=
    repository=${TESTIMONY_REPOSITORY:-$published_by}
    otherwise="it can be built in a checkout: cargo install --locked --path harness/cli"
    releases=${TESTIMONY_RELEASES:-${repository:+$repository/releases}}
    from=$releases/latest/download to=${HOME:-.}/.local/bin sources=
    while [ $# -gt 0 ]; do
        case ${2:+$1} in
            --version) from=$releases/download/v${2#v} ;;
            --to) to=$2 ;;
            --built-from) sources=$2 ;;
            *) fail 2 "$1 is not understood; there are --version VERSION and --to FOLDER" ;;
        esac
        shift 2
    done
    [ -n "$releases" ] || fail 3 "no repository is known (set TESTIMONY_REPOSITORY); $otherwise"
    name=testimony-$(target)
    mkdir -p -- "$to"
    # Beside its place: /tmp may forbid to execute, and a rename never leaves half a program.
    work=$(mktemp -d "$to/.testimony.XXXXXX")
    trap 'rm -rf "$work"' EXIT
    trap 'exit 130' INT TERM HUP

    if [ -n "$sources" ]; then
        fetch FINGERPRINT
        [ "$(cat "$work/FINGERPRINT")" = "$sources" ] || fail 3 "$from was built from other sources"
    fi
    fetch SHA256SUMS
    fetch "$name.tar.gz"
    sum=$(cd "$work" && { sha256sum "$name.tar.gz" 2>/dev/null || shasum -a 256 "$name.tar.gz"; })
    grep -qxF "$sum" "$work/SHA256SUMS" ||
        fail 4 "$from/$name.tar.gz does not match its checksum; nothing was installed"
    tar -xzof "$work/$name.tar.gz" -C "$work"
    version=$("$work/$name/testimony" --version) ||
        fail 3 "the released binary does not run here (on Linux it needs glibc); $otherwise"
    mv -f "$work/$name/testimony" "$to/testimony"
    echo "$version is installed as $to/testimony"
    case :$PATH: in
        *:"$to":*) ;;
        *) echo "$to is not in your PATH" ;;
    esac
}

main "$@"
