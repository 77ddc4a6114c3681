#!/bin/sh
# Becomes a temporary NATS server on 127.0.0.1. The option -js enables
# JetStream, whose data is in ./data.
#
#   nats.sh NATS_SERVER PORT [OPTION...]
set -eu
server=$1 port=$2
shift 2
exec "$server" -a 127.0.0.1 -p "$port" -sd data "$@"
