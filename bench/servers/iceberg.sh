#!/bin/sh
# Becomes a temporary Apache Iceberg REST catalog on 127.0.0.1. Its state is in
# the current directory and survives a restart.
#
#   iceberg.sh JARS PORT WAREHOUSE [S3_PORT]
#
# JARS is a directory. WAREHOUSE is the default place of new tables: a directory
# or s3://BUCKET/PREFIX. S3_PORT is the port of seaweedfs.sh. A table can be in a
# directory or in S3, wherever the warehouse is.
#
# The server listens on all interfaces, so it runs in a network namespace of its
# own. Relays connect that to the host through Unix sockets, and end with the
# server. Until the server is ready, they close each connection.
set -eu
jars=$1 port=$2 warehouse=$3 s3_port=${4:-}

# relay LISTEN_ADDRESS CONNECT_ADDRESS
relay() {
	setpriv --pdeathsig KILL socat -b 65536 "$1,fork,backlog=128" "$2" &
}

if [ -z "${SYNOD_IN_NAMESPACE:-}" ]; then
	rm -f catalog.sock storage.sock
	relay "TCP-LISTEN:$port,bind=127.0.0.1,reuseaddr,nodelay" UNIX:catalog.sock
	[ -z "$s3_port" ] ||
		relay UNIX-LISTEN:storage.sock "TCP:127.0.0.1:$s3_port,nodelay"
	set -- sh "$0" "$@"
	[ "$(id -u)" -eq 0 ] || set -- --map-root-user "$@"
	SYNOD_IN_NAMESPACE=1 exec unshare --net "$@"
fi

PATH=$PATH:/usr/sbin ip link set lo up
relay UNIX-LISTEN:catalog.sock TCP:127.0.0.1:8181,nodelay
if [ -n "$s3_port" ]; then
	relay "TCP-LISTEN:$s3_port,bind=127.0.0.1,nodelay" UNIX:storage.sock
	export CATALOG_S3_ENDPOINT="http://127.0.0.1:$s3_port" \
		CATALOG_S3_PATH__STYLE__ACCESS=true AWS_REGION=us-east-1 \
		AWS_ACCESS_KEY_ID=tester AWS_SECRET_ACCESS_KEY=s3cret
fi
export CATALOG_WAREHOUSE="$warehouse" CATALOG_CLIENTS=1 \
	CATALOG_URI="jdbc:sqlite:$PWD/catalog.db?synchronous=OFF" \
	CATALOG_IO__IMPL=org.apache.iceberg.io.ResolvingFileIO \
	AWS_EC2_METADATA_DISABLED=true
exec java -XX:TieredStopAtLevel=1 -XX:+UseSerialGC -XX:-UsePerfData -Xmx1g \
	--enable-native-access=ALL-UNNAMED -Djava.io.tmpdir="$PWD" \
	-Dorg.slf4j.simpleLogger.defaultLogLevel=error \
	-cp "$jars/*" org.apache.iceberg.rest.RESTCatalogServer
