#!/bin/sh
# sh with_mysql.sh SERVER PROGRAM...: the tests of MariaDB against a MySQL
# (mysqld) or another MariaDB (mariadbd). Ends with 77, which ctest calls skipped, where
# there is none.
set -eu
if ! "$1" --version; then
	echo "skipped: no $1; sh tests/run.sh gets one where it can be had"
	exit 77
fi
server=$1
shift
case $server in
*/mariadbd) SYNOD_MARIADBD=$server exec "$@" ;;
*) SYNOD_MYSQLD=$server exec "$@" ;;
esac
