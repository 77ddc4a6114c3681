# shellcheck shell=sh
# Sourced by tests/run.sh from the top folder: puts the database servers that
# Debian 12 lacks below build/. The tests of one that cannot be had are skipped.

# server_install NAME FOLDER TOOL COMMAND...: the command fills $home, with the
# help of that tool.
server_install() {
	server=$1 home=$PWD/build/$2 tool=$3
	shift 3
	if [ -e "$home/complete" ]; then
		echo "$server is present"
	elif ! command -v "$tool" >/dev/null; then
		echo "no $tool to get $server with: its tests are skipped"
	elif
		echo "installing: $server into $home"
		rm -rf "$home"
		"$@" >"$home.log" 2>&1
	then
		touch "$home/complete"
	else
		tail -n 3 "$home.log" >&2
		echo "no $server ($home.log): its tests are skipped" >&2
		rm -rf "$home"
	fi
}

conda_make() {
	micromamba create -y -p "$home" --override-channels -c conda-forge "$1"
}

# postgres_install VERSION...: each into build/postgresVERSION.
postgres_install() {
	for version in "$@"; do
		server_install "PostgreSQL $version" "postgres$version" micromamba \
			conda_make "postgresql=$version"
	done
}

# mysql_install VERSION FOLDER
mysql_install() {
	server_install "MySQL $1" "$2" micromamba mysql_make "$1"
}

# With an empty data directory, which each test copies.
mysql_make() {
	conda_make "mysql-server=$1" &&
		"$home/bin/mysqld" --no-defaults --initialize-insecure --user=root \
			--datadir="$home/data" --innodb-redo-log-capacity=16M
}

# It writes another binlog than that of Debian 12.
mariadb_install() {
	server_install "MariaDB 11.8" mariadb11 apt-get mariadb_make
}

# apt-get with lists and a cache of its own.
mariadb_apt() {
	apt-get -q -o Dir::Etc::SourceList="$home/apt/sources.list" \
		-o Dir::Etc::SourceParts=/dev/null \
		-o Dir::State::Lists="$home/apt/lists" \
		-o Dir::Cache="$home/apt/cache" \
		-o APT::Sandbox::User="$(id -un)" "$@"
}

# Its package of Debian 13 is unpacked with the libraries that it was built for,
# and installed nowhere.
mariadb_make() (
	set -e
	mkdir -p "$home/apt/lists/partial" "$home/apt/cache/archives/partial" \
		"$home/bin"
	echo "deb [signed-by=/usr/share/keyrings/debian-archive-keyring.gpg]" \
		"http://deb.debian.org/debian trixie main" >"$home/apt/sources.list"
	mariadb_apt update
	cd "$home/apt"
	mariadb_apt download mariadb-server-core libaio1t64 libc6 libcap2 \
		libcrypt1 libgcc-s1 libnuma1 libpcre2-8-0 libssl3t64 libstdc++6 \
		libsystemd0 liburing2 libzstd1 zlib1g
	for package in *.deb; do
		dpkg-deb -x "$package" "$home/root"
	done
	cd "$home"
	rm -rf apt
	lib=$(dirname "$(find "$home/root" -name 'libc.so.6')")
	cat >"$home/bin/mariadbd" <<-END
		#!/bin/sh
		exec "$lib"/ld-linux-*.so.* --library-path "$lib" \\
			"$home/root/usr/sbin/mariadbd" "\$@" \\
			--lc-messages-dir="$home/root/usr/share/mariadb" \\
			--character-sets-dir="$home/root/usr/share/mariadb/charsets"
	END
	chmod 755 "$home/bin/mariadbd"
	"$home/bin/mariadbd" --no-defaults --version
)
