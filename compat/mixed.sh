#!/usr/bin/env bash
# Upgrades a federation of version 7 or later, one process at a time, while it trains:
# mixed.sh OLD-BINARY NEW-BINARY [TIMES]
set -euo pipefail
[ $# -ge 2 ] || { echo "usage: mixed.sh OLD-BINARY NEW-BINARY [TIMES]" >&2; exit 2; }
old=$(readlink -f "$1") new=$(readlink -f "$2")
cd "$(dirname "$0")/.."
CHOIR_TEST_OLD=$old CHOIR_TEST_BINARY=$new go run ./internal/testutil/runtests upgrade -count="${3:-1}" -failfast -timeout=60m
