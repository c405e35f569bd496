#!/bin/sh
# Tests the Go module against the binary that LEVERET names. It needs no network.
set -eu
cd "$(dirname "$0")/go"
if ! command -v go >/dev/null; then
    echo "skipped: Go is not installed (Debian's package is golang-go)"
    exit 0
fi
LEVERET=$(cd "$OLDPWD" && realpath "${LEVERET:-build/release/bin/leveret}")
export LEVERET GOPROXY=off CGO_ENABLED=0
go test -count=1 .
/usr/bin/python3 -B ../running_kit.py env LEVERET=missing go test -count=1 .
