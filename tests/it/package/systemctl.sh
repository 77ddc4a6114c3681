#!/bin/sh
# Stands in for systemctl: starts what the unit says, as its user, with its
# folders. Its sandbox is not imitated. Each call is noted in /run/calls.
set -eu
echo "$*" >>/run/calls
[ "$1" != --quiet ] || shift
unit=/etc/systemd/system/synodd.service
[ -e $unit ] || unit=/lib/systemd/system/synodd.service
wants=/etc/systemd/system/multi-user.target.wants

value() { sed -n "s/^$1=//p" "$unit"; }
runs() { [ -e /run/synodd.pid ] && [ -e "/proc/$(cat /run/synodd.pid)/exe" ]; }

start() {
	user=$(value User)
	install -d -o "$user" -g "$(value Group)" -m "$(value RuntimeDirectoryMode)" \
		"/run/$(value RuntimeDirectory)"
	install -d -o "$user" -g "$(value Group)" -m "$(value StateDirectoryMode)" \
		"/var/lib/$(value StateDirectory)"
	umask "$(value UMask)"
	cd /
	# shellcheck disable=SC2046 # lists of words
	setpriv --reuid "$user" --regid "$(value Group)" --init-groups --no-new-privs \
		env -i $(value Environment) $(value ExecStart) </dev/null >>/run/journal 2>&1 &
	echo $! >/run/synodd.pid
	until [ -S /run/synod/admin.sock ]; do
		runs
		sleep 0.05
	done
}

stop() {
	! runs || kill "$(cat /run/synodd.pid)"
	while runs; do sleep 0.05; done
	rm -rf "/run/$(value RuntimeDirectory)"
}

# A oneshot unit: its exit code is that of systemctl.
back_up() {
	unit=$(dirname "$unit")/synod-backup.service
	install -d -o "$(value User)" -g "$(value Group)" -m "$(value StateDirectoryMode)" \
		"/var/lib/$(value StateDirectory)"
	umask "$(value UMask)"
	cd /
	# shellcheck disable=SC2046 # a list of words
	setpriv --reuid "$(value User)" --regid "$(value Group)" --init-groups --no-new-privs \
		env -i $(value Environment) sh -c "$(value ExecStart)"
}

case $* in
daemon-reload | '--system daemon-reload') ;;
'link '*) shift && ln -s "$@" /etc/systemd/system ;;
'is-active synodd') runs ;;
'enable synodd --now')
	mkdir -p $wants
	ln -sf $unit $wants
	runs || start
	;;
'enable --now synod-backup.timer')
	mkdir -p /etc/systemd/system/timers.target.wants
	ln -sf "${unit%/*}/$3" /etc/systemd/system/timers.target.wants
	;;
'try-reload-or-restart synodd') ! runs || kill -HUP "$(cat /run/synodd.pid)" ;;
'restart synodd') stop && start ;;
'stop synodd') stop ;;
'start synodd') runs || start ;;
'start synod-backup') back_up ;;
'stop synod-backup.timer') ;;
*) echo "systemctl $*: not imitated" >&2 && exit 1 ;;
esac
