#!/bin/sh
# Stands in for `ssh root@HOST WORD...` and `scp -r FILE... root@HOST:`. A host
# is a network namespace of that name, and a root below /hosts.
set -eu
if [ "${0##*/}" = scp ]; then
	for last in "$@"; do :; done
	host=${last#root@}
	for word in "$@"; do
		case $word in
		-r | "$last") ;;
		*) cp -r "$word" "/hosts/${host%:}/root" ;;
		esac
	done
	exit
fi
host=${1#root@}
shift
exec nsenter "--net=/run/netns/$host" chroot "/hosts/$host" sh -c "cd && $*"
