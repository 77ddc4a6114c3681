# shellcheck shell=sh
# Sourced by tests/run.sh from the top folder: postgres_install VERSION... puts
# each PostgreSQL into build/postgresVERSION. Debian 12 has 15 alone, so they
# come from conda-forge, where micromamba is there to get them. Without it their
# tests are skipped.

postgres_install() {
	for version in "$@"; do
		home=$PWD/build/postgres$version
		if [ -e "$home/complete" ]; then
			echo "PostgreSQL $version is present"
		elif ! command -v micromamba >/dev/null; then
			echo "no micromamba to get PostgreSQL $version with: its tests are skipped"
		elif
			echo "installing: postgresql $version from conda-forge into $home"
			rm -rf "$home"
			micromamba create -y -p "$home" --override-channels -c conda-forge \
				"postgresql=$version" >"$home.log" 2>&1
		then
			touch "$home/complete"
		else
			tail -n 3 "$home.log" >&2
			echo "no PostgreSQL $version ($home.log): its tests are skipped" >&2
			rm -rf "$home"
		fi
	done
}
