#!/bin/sh
# Becomes a temporary MQTT broker on 127.0.0.1 that accepts anonymous clients,
# and whose data is in the current directory.
#
#   mosquitto.sh MOSQUITTO PORT [LINE...]
#
# The lines are added to mosquitto.conf. Without "user root", a broker that root
# starts would change to a user who cannot write to the directory.
set -eu
mosquitto=$1 port=$2
shift 2
printf '%s\n' "listener $port 127.0.0.1" 'allow_anonymous true' 'user root' \
	"$@" >mosquitto.conf
exec "$mosquitto" -c mosquitto.conf
