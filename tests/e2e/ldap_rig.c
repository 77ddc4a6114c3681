#include "tests/e2e/ldap_rig.h"

#include <net/if.h>
#include <sched.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/ioctl.h>
#include <sys/socket.h>
#include <unistd.h>

#include "tests/e2e/acts.h"
#include "tests/e2e/api_rig.h"

static const char CONTAINERS[] =
	"dn: " LDAP_RIG_STAFF "\nobjectClass: organizationalUnit\n\n"
	"dn: " LDAP_RIG_LEFT "\nobjectClass: organizationalUnit\n\n"
	"dn: ou=Sales," LDAP_RIG_STAFF "\nobjectClass: organizationalUnit\n\n"
	"dn: ou=R&D\\, East," LDAP_RIG_STAFF
	"\nobjectClass: organizationalUnit\n";

#define WRITER "cn=writer," LDAP_RIG_TOP

static const char DIRECTIVES[] =
	"'access to * by dn.exact=" WRITER " write by * auth' "
	"'database mdb' 'suffix " LDAP_RIG_PLAIN "' 'directory plain' dbnosync "
	"'rootdn " WRITER "'";

void ldap_rig_start_slapd(struct ldap_rig *r)
{
	struct peer *p = &r->peer;

	peer_open(p, "slapd");
	peer_make_certificates(p);
	peer_run(p, "mkdir plain");
	peer_start(p,
		   "'ldaps://127.0.0.1:%u ldap://127.0.0.1:%u' " LDAP_RIG_TOP
		   " cn=root," LDAP_RIG_TOP " " LDAP_RIG_PASSWORD " %s",
		   p->port + 1, p->port, DIRECTIVES);
	snprintf(r->login, sizeof r->login,
		 "-x -H ldap://127.0.0.1:%u -D cn=root," LDAP_RIG_TOP
		 " -w " LDAP_RIG_PASSWORD,
		 p->port);
	ldap_rig_write(r, "dn: " LDAP_RIG_TOP "\nobjectClass: domain\n\n"
			  "dn: " WRITER "\nobjectClass: person\n"
			  "sn: w\nuserPassword: " LDAP_RIG_PASSWORD "\n");
	ldap_rig_write(r, CONTAINERS);
	peer_write(p, "in.ldif",
		   "dn: " LDAP_RIG_PLAIN "\nobjectClass: domain\n");
	peer_run(p,
		 "ldapadd -x -H ldap://127.0.0.1:%u -D " WRITER
		 " -w " LDAP_RIG_PASSWORD " -f in.ldif",
		 p->port);
}

static void enter_namespace(void)
{
	struct ifreq lo = {.ifr_name = "lo", .ifr_flags = IFF_UP};

	if (geteuid() != 0 || unshare(CLONE_NEWNET)) {
		print_message("skipped: Samba needs root and a namespace\n");
		skip();
	}
	const int fd = socket(AF_INET, SOCK_DGRAM | SOCK_CLOEXEC, 0);

	assert_int_equal(ioctl(fd, SIOCSIFFLAGS, &lo), 0);
	close(fd);
}

void ldap_rig_start_samba(struct ldap_rig *r)
{
	struct peer *p = &r->peer;

	enter_namespace();
	peer_open(p, "samba");
	peer_make_certificates(p);
	peer_run(p, "chmod 600 server.key; : >empty.conf; "
		    "samba-tool domain provision -s $PWD/empty.conf "
		    "--realm=EXAMPLE.TEST --domain=EXAMPLE --host-name=dc1 "
		    "--server-role=dc --dns-backend=NONE --targetdir=$PWD/ad "
		    "--adminpass=" LDAP_RIG_PASSWORD);
	p->port = 636;
	peer_start(p, "-s ad/etc/smb.conf -i -M single -l $PWD "
		      "--option='server services=ldap' --option=interfaces=lo "
		      "--option='bind interfaces only=yes' "
		      "--option='ldap server require strong auth=no' "
		      "--option=\"pid directory=$PWD\" "
		      "--option=\"ncalrpc dir=$PWD/rpc\" "
		      "--option=\"tls keyfile=$PWD/server.key\" "
		      "--option=\"tls certfile=$PWD/server.pem\" "
		      "--option=\"tls cafile=$PWD/ca.pem\"");
	snprintf(r->login, sizeof r->login,
		 "-x -H ldaps://127.0.0.1 -o TLS_CACERT=ca.pem "
		 "-D administrator@example.test -w " LDAP_RIG_PASSWORD);
	ldap_rig_write(r, CONTAINERS);
}

void ldap_rig_give_secret(void *ctx, struct rig *r)
{
	stage_wait_ready(&r->stage);
	api_rig_give_secret(&r->stage, "ldap", LDAP_RIG_PASSWORD);
}

void ldap_rig_write(struct ldap_rig *r, const char *ldif)
{
	peer_write(&r->peer, "in.ldif", "%s", ldif);
	peer_run(&r->peer, "ldapmodify -a %s -f in.ldif", r->login);
}

char *ldap_rig_search(struct ldap_rig *r, const char *filter)
{
	char path[PEER_TEXT_BYTES];

	peer_run(&r->peer,
		 "ldapsearch -LLL -o ldif-wrap=no %s -b " LDAP_RIG_TOP
		 " '%s' '*' + >found; sed -i '/^#/d; /^$/d' found",
		 r->login, filter);
	snprintf(path, sizeof path, "%s/found", r->peer.dir.path);
	return acts_read_file(path);
}

void ldap_rig_wait(struct ldap_rig *r, const char *filter, const char *text)
{
	const int64_t until_ms = stage_now_ms() + STAGE_WAIT_MS;

	for (bool is_so = false; !is_so;) {
		char *found = ldap_rig_search(r, filter);

		is_so = text ? strcasestr(found, text) != NULL : !found[0];
		if (!is_so)
			stage_nap_until(&r->rig.stage, until_ms,
					"%s has not %s:\n%s", filter,
					text ? text : "gone", found);
		free(found);
	}
}

size_t ldap_rig_count(struct ldap_rig *r, const char *filter)
{
	char *found = ldap_rig_search(r, filter);
	size_t n = found[0] != '\0';

	for (const char *at = found; (at = strstr(at, "\ndn:")); at++)
		n++;
	free(found);
	return n;
}
