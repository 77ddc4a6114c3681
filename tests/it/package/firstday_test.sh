#!/bin/sh
# sh firstday_test.sh CMAKE BUILD VERSION here|fresh|checklist|move   runs the
# section "Install a three-node cluster" of docs/operations/install.md as written,
# then checks the package's other guarantees.
#
# here: the roots are overlays of this machine's. fresh: of a new Debian with
# nothing in it, which proves Depends, and the tarball; that needs the mirror.
# checklist: like here, but it then follows docs/operations/production.md.
# move: like here, but the cluster grows from `synodctl replicate` (move.sh).
#
# A block of sh runs once and has to succeed. One that a block of text follows
# only looks: it is repeated until it prints that text.
set -eu
here=$(cd "$(dirname "$0")" && pwd)
top=${here%/tests/it/package}
commands_max=19
patience_s=${SYNOD_DEADLINE_S:-120}

skip() {
	echo "skipped: $*"
	exit 77
}

# All mounts and processes end with the namespaces; the folder stays empty.
if [ $# -eq 4 ]; then
	[ "$(id -u)" -eq 0 ] || skip "namespaces with several users need root"
	for tool in dpkg-shlibdeps ip; do
		command -v $tool >/dev/null || skip "there is no $tool"
	done
	[ "$4" != fresh ] || command -v mmdebstrap >/dev/null || skip "there is no mmdebstrap"
	scratch=$(mktemp -d)
	trap 'rmdir "$scratch"' EXIT
	# shellcheck disable=SC2016 # for the inner shell
	unshare --mount --net --pid --fork --mount-proc sh -ec '
		mount -t tmpfs none "$0"; cd "$0"; mkdir upper work root
		mount -t overlay -o lowerdir=/,upperdir=upper,workdir=work root root
		ip link add lan type bridge; ip link add to1 type veth peer name to2' "$scratch" ||
		skip "this machine gives no namespaces with overlays and veth"
	unshare --mount sh "$0" "$@" "$scratch"
	exit
fi

kind=$4
scratch=$5
desk=$scratch/desk
base=/
hidden=var/lib/apt/lists
[ "$kind" != fresh ] || base=$scratch/debian hidden=

# Hosts have no way out: what apt will want is fetched, and not installed.
fetch_debian() {
	release=$(sed -n 's/^VERSION_CODENAME=//p' /etc/os-release)
	mmdebstrap --quiet --variant=apt --skip=cleanup/apt "$release" "$base"
	cp synod_*.deb "$base/tmp/synod.deb"
	mount --bind /dev/null "$base/dev/null"
	chroot "$base" apt-get install -qq -d /tmp/synod.deb postgresql-client
	umount "$base/dev/null"
	rm "$base/tmp/synod.deb"
}

if [ $# -eq 5 ]; then
	mount -t tmpfs -o mode=755 none "$scratch"
	cd "$scratch"
	sh "$top/node/package/make.sh" "$1" "$2" "$3" "$scratch" deb >/dev/null
	if [ "$kind" = fresh ]; then
		sh "$top/node/package/make.sh" "$1" "$2" "$3" "$scratch" tar >/dev/null
		fetch_debian
	fi
	exec unshare --net --pid --fork --kill-child --mount-proc \
		sh "$here/firstday_test.sh" "$@" inside
fi

# shellcheck source=tests/it/package/hosts.sh
. "$here/hosts.sh"

fail() {
	tail -n 15 "$desk"/hosts/*/run/journal said || true
	echo "FAILED: $*"
	exit 1
}

must() { "$@" >said 2>&1 || fail "$*"; }
says() { grep -qF -e "$1" said || fail "it does not say '$1'"; }

# shows TEXT COMMAND...: it prints that, sooner or later.
shows() {
	text=$1
	shift
	deadline=$(($(date +%s) + patience_s))
	until "$@" >said 2>&1 && grep -qF -e "$text" said; do
		[ "$(date +%s)" -lt $deadline ] || fail "$* never shows '$text'"
		sleep 0.1
	done
}

# read_handbook PAGE [HEADING]. The blocks as files 10.sh, 11.text, ... A
# command that asks for the password gets one of its own, so that each has its answer.
read_handbook() {
	rm -rf blocks
	mkdir blocks
	awk -v heading="${2:-}" '/^## / { is_ours = !heading || $0 == "## " heading }
		!is_ours { next }
		/^```$/ { kind = ""; next }
		/^```/ { kind = substr($0, 4); n++; next }
		kind == "sh" && /--pwprompt|secret set/ { n++; asks = 1 }
		kind { print > ("blocks/" n + 10 "." kind) }
		asks { n++; asks = 0 }' "$top/docs/$1"
}

# Each program that is typed, also behind | && ; and in the loop.
count_commands() {
	cat blocks/*.sh | sed -e ':a' -e '/\\$/ { N; s/\\\n//; ba }' |
		grep -v '^for .*; do$\|^done$' | sed 's/|\|&&\|;/\n/g' | grep -c .
}

answer() {
	echo 'pass word'
	! grep -q -e --pwprompt "$1" || echo 'pass word'
}

follow_handbook() {
	for block in blocks/*; do
		number=${block#blocks/}
		text=blocks/$((${number%.*} + 1)).text
		case $block in
		*.text) continue ;;
		*.yaml) cp "$block" "$desk/root/stock.yaml" && continue ;;
		esac
		cat "$block"
		if [ -e "$text" ]; then
			format=table shows "$(cat "$text")" at_desk "$(cat "$block")"
		else
			answer "$block" >typed
			must at_desk "$(cat "$block")" <typed
			! grep -q '^ERROR' said || fail "a database refused"
		fi
	done
}

# A row goes each way.
rows_flow() {
	sql 10.0.0.8 crm "INSERT INTO item VALUES ('$1-crm')"
	sql 10.0.0.9 shop "INSERT INTO item VALUES ('$1-shop')"
	shows "$1-crm" sql 10.0.0.9 shop 'TABLE item'
	shows "$1-shop" sql 10.0.0.8 crm 'TABLE item'
}

is_well() { format=table shows 'health   OK' at_desk 'synodctl status --exit-code'; }

check_installed() {
	must on 1 'cd /etc/synod; stat -c "%n %U:%G %a" . * /var/lib/synod | xargs'
	says '. root:synod 750 ca.crt root:synod 640 node.crt root:synod 640 node.key synod:synod 600 node.yaml root:synod 640 /var/lib/synod synod:synod 700'
	must on 1 'synodctl cert check /etc/synod; synodctl status'
	must on 1 'chown root /etc/synod/node.key
		synodctl cert check /etc/synod || chown synod /etc/synod/node.key'
	says "account cannot read"
	dpkg-deb -c synod_*.deb >said
	for file in man1/synodctl.1.gz man5/synod.yaml.5.gz man8/synodd.8.gz \
		completions/synodctl vendor-completions/_synodctl examples/stock.yaml \
		synod-backup.service synod-backup.timer synod.rules.yml grafana/synod.json grafana/synod.yaml \
		schema/definition.schema.json schema/node.schema.json \
		examples/otel-collector.yaml copyright needrestart; do
		says $file
	done
	! grep -v daemon-reload "$desk/run/calls" | grep -v is-active ||
		fail "the installation steers the service"
}

# The timer's service, with a quorum and without.
check_backup() {
	must on 1 'systemctl start synod-backup; cd /var/lib/synod-backup
		synodctl backup verify synod-*.backup; stat -c "%U %a" . ./* | xargs
		sha256sum ./* >/root/sums; grep "roles: required" /etc/synod/node.yaml'
	says 'synod 700 synod 600'
	if [ "$kind" = here ] && command -v systemd-analyze >/dev/null; then
		must on 1 'systemd-analyze verify synod-backup.timer synod-backup.service'
		! grep synod said || fail 'systemd finds fault with the units'
	fi
	must on 2 'systemctl stop synodd'
	must on 3 'systemctl stop synodd'
	must on 1 'if systemctl start synod-backup; then exit 1; fi
		cd /var/lib/synod-backup; sha256sum ./* | cmp - /root/sums'
	must on 2 'systemctl start synodd'
	must on 3 'systemctl start synodd'
	is_well
}

# Two empty nodes that reach only each other wait, although init has created the
# cluster with them.
check_lost_disks() {
	for i in 1 2 3; do must on $i 'systemctl stop synodd; : >/run/journal'; done
	for i in 2 3; do
		must on $i 'cd /var/lib/synod; test ! -e data/bootstrap; mv data kept
			systemctl start synodd'
	done
	shows member_heard on 2 'cat /run/journal'
	# Nothing marks a decision to wait. Founding would take a second.
	must on 2 'if timeout 4 sh -c "until grep cluster_found /run/journal; do sleep 0.1; done"
		then exit 1; fi'
	for i in 2 3; do
		must on $i 'systemctl stop synodd; cd /var/lib/synod; rm -r data; mv kept data
			if grep cluster_found /run/journal; then exit 1; fi'
	done
	for i in 1 2 3; do must on $i 'systemctl start synodd'; done
	is_well
}

check_upgrade() {
	dpkg-deb -R synod_*.deb newer
	sed -i 's/^Version: .*/&+1/' newer/DEBIAN/control
	dpkg-deb -Znone -b newer "$desk/root/newer.deb" >/dev/null
	for i in 1 2 3; do
		must at_desk "scp -r newer.deb root@10.0.0.$i:"
		# shellcheck disable=SC2016 # for the host
		must on $i 'pid=$(cat /run/synodd.pid); : >/run/calls
			dpkg -i newer.deb; readlink /proc/$pid/exe
			! grep -v "daemon-reload\|is-active" /run/calls'
		says 'still running the previous version'
		says '(deleted)'
	done
	rows_flow replaced
	must on 1 'systemctl restart synodd'
	is_well
}

check_renewal() {
	must at_desk 'synodctl cert node n2; scp -r certs/n2 root@10.0.0.2:'
	must on 2 'cp /run/synodd.pid pid; synodctl init n2 --start; cmp pid /run/synodd.pid'
	shows tls_reloaded on 2 'cat /run/journal'
}

# The steps of docs/operations/certificates.md. A restart makes the nodes shake hands anew.
check_authority() {
	must at_desk 'synodctl cert ca prod --dir new; cp new/ca.crt only.crt
		cat certs/ca.crt >>new/ca.crt; cp new/ca.crt certs/ca.crt
		synodctl cert node n1 n2 n3 --dir new
		synodctl cert user alice --role admin --dir new'
	for step in 'cat only.crt >>/etc/synod/ca.crt' 'synodctl init nX --start -y' \
		'cat only.crt >/etc/synod/ca.crt'; do
		for i in 1 2 3; do
			must at_desk "scp -r only.crt new/n$i root@10.0.0.$i:"
			must on $i "$(echo "$step" | sed s/nX/n$i/); systemctl restart synodd"
			is_well
		done
		must at_desk 'cp new/alice.* certs'
	done
	rows_flow authority
}

# A fourth host, by the command that init tells; then it leaves again.
check_join() {
	must at_desk 'synodctl cert node n4=10.0.0.4
		scp -r synod_*.deb certs/n4 root@10.0.0.4:'
	must on 4 'apt-get install -y ./synod_*.deb; synodctl init n4 --join --start'
	must at_desk "$(sed -n 's/.*on a cluster member: //p' said) --yes"
	shows n4 on 4 'synodctl node list -o name'
	rows_flow joined
	must at_desk 'synodctl node remove n4 --yes'
	is_well
}

check_removal() {
	must on 3 'dpkg -r synod; test ! -e /usr/sbin/synodd
		! systemctl is-active synodd'
	must on 3 'find /etc/synod /var/lib/synod -ls >before; dpkg -P synod
		find /etc/synod /var/lib/synod -ls | cmp before -
		! find /etc /usr/share /usr/bin /usr/sbin /lib/systemd -maxdepth 4 \
			-name "*synod*" ! -path /etc/synod | grep .'
	says '/var/lib/synod and the account synod were kept'
}

check_production() {
	read_handbook operations/production.md
	follow_handbook
	for server in 10.0.0.8 10.0.0.9; do
		shows 50GB sql $server postgres 'SHOW max_slot_wal_keep_size'
	done
	for i in 1 2 3; do
		must on $i 'test -e /etc/systemd/system/timers.target.wants/synod-backup.timer'
		must at_desk "curl -fsSk https://10.0.0.$i:7420/metrics"
		[ $i -ne 1 ] || grep -q '^synod_backup_last_success_timestamp_seconds.* [1-9]' said ||
			fail 'n1 reports no backup'
	done
	must at_desk 'cat cluster.yaml; openssl x509 -in certs/vera.crt -noout -text'
	says 'between:'
	says viewer
	rows_flow production
}

# The node goes on from the tarball, on a host without the libraries.
check_tarball() {
	must on 3 'apt-get autoremove -y --purge'
	must on 3 '! ldconfig -p | grep "libraft\|libnng\|libpq\|libcurl"'
	cp synod-*.tar.gz "$desk/hosts/10.0.0.3/root"
	must on 3 "$(sed -n 's/^    \(tar\|ln\|systemctl\) /\1 /p' "$top/node/package/README.tar")
		systemctl enable synodd --now"
	is_well
	must at_desk 'synodctl node drain n1 --wait -y; synodctl node drain n2 --wait -y'
	rows_flow tarball
	shows n3 on 3 'synodctl status'
}

make_world
cp synod_*.deb "$desk/root"
if [ "$kind" = move ]; then
	# shellcheck source=tests/it/package/move.sh
	. "$here/move.sh"
	exit
fi
[ "$kind" != fresh ] || must at_desk 'apt-get install -y postgresql-client'
read_handbook operations/install.md 'Install a three-node cluster'
n_commands=$(count_commands)
[ "$n_commands" -le $commands_max ] || fail "$n_commands commands"
follow_handbook
rows_flow first
echo "the first day took $n_commands commands"
checks="installed backup lost_disks upgrade renewal removal"
[ "$kind" != fresh ] || checks="installed backup upgrade renewal join authority removal tarball"
[ "$kind" != checklist ] || checks=production
for check in $checks; do
	echo "$check"
	"check_$check"
done
echo "all is well"
