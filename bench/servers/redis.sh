#!/bin/sh
# Becomes a temporary Redis server on 127.0.0.1, whose data is in the current
# directory. By default it saves nothing. Port 0 leaves only a --tls-port.
#
#   redis.sh REDIS_SERVER PORT [OPTION...]
set -eu
server=$1 port=$2
shift 2
exec "$server" --bind 127.0.0.1 --port "$port" --save '' "$@"
