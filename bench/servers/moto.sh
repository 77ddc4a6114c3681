#!/bin/sh
# Becomes a moto server on 127.0.0.1, which emulates Kinesis in memory.
#
#   moto.sh MOTO_SERVER PORT
set -eu
exec "$1" -H 127.0.0.1 -p "$2"
