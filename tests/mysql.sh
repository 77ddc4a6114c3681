# shellcheck shell=sh
# Sourced by tests/run.sh from the top folder: mysql_install VERSION FOLDER puts
# a MySQL server into build/FOLDER, for the tests that need a real one. Debian 12
# has none, so it comes from conda-forge, where micromamba is there to get it.
# Without it those tests are skipped.

mysql_install() {
	home=$PWD/build/$2
	if [ -e "$home/complete" ]; then
		echo "MySQL $1 is present"
	elif ! command -v micromamba >/dev/null; then
		echo "no micromamba to get MySQL $1 with: its tests are skipped"
	elif
		echo "installing: mysql-server $1 from conda-forge into build/$2"
		mysql_make "$1" >"$home.log" 2>&1
	then
		touch "$home/complete"
	else
		tail -n 3 "$home.log" >&2
		echo "no MySQL $1 (build/$2.log): its tests are skipped" >&2
		rm -rf "$home"
	fi
}

# With an empty data directory, which each test copies.
mysql_make() {
	rm -rf "$home" &&
		micromamba create -y -p "$home" --override-channels \
			-c conda-forge "mysql-server=$1" &&
		"$home/bin/mysqld" --no-defaults --initialize-insecure --user=root \
			--datadir="$home/data" --innodb-redo-log-capacity=16M
}
