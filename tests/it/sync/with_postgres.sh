#!/bin/sh
# sh with_postgres.sh VARIABLE FOLDER PROGRAM...: tests with the PostgreSQL whose
# programs are in the folder, which the variable names to them. Ends with 77,
# which ctest calls skipped, where there is none that a server could run from.
set -eu
programs=$(realpath -m "$2")
as=
[ "$(id -u)" -ne 0 ] || as="setpriv --reuid=postgres --regid=postgres --clear-groups"
# By env: setpriv itself still finds what only root may reach.
if ! $as env "$programs/postgres" --version; then
	echo "skipped: no $2/postgres that is not root's alone; sh tests/run.sh gets one where it can be had"
	exit 77
fi
variable=$1
shift 2
exec env "$variable=$programs" "$@"
