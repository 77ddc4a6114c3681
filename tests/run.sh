#!/bin/sh
# sh tests/run.sh [TIER | LABEL... | TEST...] [--shard K/N] [--resume] [--summary]
#
# Installs what the tests need (with sudo when not root), builds them and runs
# them. The last line is "N passed, N failed, N skipped".
# docs/internals/testing.md describes the tiers and the options.
set -eu
cd "$(dirname "$0")/.."
. tests/packages.sh

[ -z "$(packages_missing runner)" ] || packages_install runner
exec python3 -B -m tests.runner "$@"
