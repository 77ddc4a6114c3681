/* The adapter of LDAP: slapd, with one person for each record. */
#include "tests/e2e/api_rig.h"
#include "tests/e2e/ldap_rig.h"
#include "tests/e2e/suite/suite.h"

static struct ldap_rig directory;

static void prepare_server(struct suite *s)
{
	ldap_rig_start_slapd(&directory);
	s->peer = directory.peer; /* the suite owns it from here on */
	/* A resynchronization lists all entries; the default stops at 500. */
	peer_stop(&s->peer);
	peer_run(&s->peer, "sed -i '1i sizelimit unlimited' slapd.conf");
	peer_restart(&s->peer);
}

static void open_server(struct suite *s)
{
	if (s->is_tight) {
		peer_stop(&s->peer);
		peer_run(&s->peer, "sed -i '1c sizelimit 5\\nidletimeout 1\\n"
				   "sockbuf_max_incoming_auth 16384\\n"
				   "conn_max_pending_auth 4' slapd.conf");
		peer_restart(&s->peer);
	}
	api_rig_give_secret(&s->rig.stage, "ldap", LDAP_RIG_PASSWORD);
	suite_connect(s,
		      "{ type: ldap, url: 'ldap://127.0.0.1:%u', tls: disable, "
		      "bind: 'cn=writer," LDAP_RIG_TOP "', "
		      "password: secret://ldap, base: '" LDAP_RIG_STAFF "', "
		      "on_delete: remove }",
		      s->peer.port);
	s->table = "{ local: item, system: inetOrgPerson, "
		   "key: { local: ref, system: cn }, "
		   "fields: [{ local: n, system: sn }] }";
}

static void read_people(struct suite *s)
{
	peer_run(&s->peer,
		 "ldapsearch -LLL %s -b " LDAP_RIG_STAFF
		 " objectClass=inetOrgPerson cn sn | awk '/^cn:/ { ref = $2 } "
		 "/^sn:/ { n = $2 } /^$/ { printf \"{\\\"ref\\\":%%d,"
		 "\\\"n\\\":%%d}\\n\", ref, n }' >seen",
		 directory.login);
	suite_see_file(s, "seen");
}

const struct suite_adapter suite_ldap = {
	.name = "ldap",
	.type = "ldap",
	.n_usual = 200,
	.prepare = prepare_server,
	.open = open_server,
	.read = read_people,
	.set_down = suite_set_peer_down,
	.set_frozen = suite_set_peer_frozen,
};
