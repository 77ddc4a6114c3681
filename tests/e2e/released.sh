#!/bin/sh
# sh released.sh TOP COMMIT PROGRAM...: a test that needs the programs of a release
# (tests/releases.txt). They are built once, into build/released/COMMIT.
# SYNOD_RELEASED names that folder: its sources, with the programs in build/demo.
# Ends with 77, which ctest calls skipped, in a clone without that commit.
set -eu

top=$1
commit=$2
shift 2
home=$top/build/released/$commit

# These releases can crash when a task stops during a write to MySQL, which would
# fail the tests at random. The fix changes nothing that they store or send.
fix_known_crash() {
	case $commit in
	4f8aa62 | 6977305e | 62e0a1d0)
		sed -i '/^int my_session_send(/,/^{/s/^{/{ if (!s->conn) return err_set(e, ERR_NETWORK, "the connection was lost");/' \
			"$new/connectors/mysql/session.c"
		;;
	esac
}

# Not optimised: that takes less than half of the time.
make_programs() {
	cd "$new"
	# On a system without libraft 0.15.0, our own build has downloaded it.
	export PKG_CONFIG_PATH="$top/build/release/libraft:${PKG_CONFIG_PATH:-}"
	cmake --preset demo \
		"-DCMAKE_C_FLAGS_RELWITHDEBINFO=-O0 -DNDEBUG -U_FORTIFY_SOURCE -w -pipe" &&
		cmake --build --preset demo --target synodd synodctl
}

# tests/run.sh has them built ahead, and may still be at it.
mkdir -p "$top/build/released"
exec 9>"$home.lock"
flock 9
if [ ! -d "$home" ]; then
	git() { command git -c safe.directory="$top" -C "$top" "$@"; }
	if ! git cat-file -e "$commit^{commit}" 2>/dev/null; then
		echo "skipped: this clone has no commit $commit"
		exit 77
	fi
	new=$(mktemp -d "$top/build/released/new.XXXXXX")
	trap 'rm -rf "$new"' EXIT
	git archive "$commit" | tar -x -C "$new"
	fix_known_crash
	if ! (make_programs) >"$home.log" 2>&1; then
		tail -n 40 "$home.log"
		echo "release $commit cannot be built: $home.log"
		exit 1
	fi
	# It is whole, or has no name.
	mv "$new" "$home"
	trap - EXIT
fi
SYNOD_RELEASED=$home exec "$@" 9>&-
