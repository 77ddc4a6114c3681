#include "tests/e2e/ldap_late.h"

#include "tests/e2e/snag.h"

#define APPLY "late/c/apply"

enum { CLEAR_PORT = 389 };

/* The key is an attribute that a contact of Active Directory has, too. */
static const char DEFINITION[] =
	"synod: 1\nconnections:\n%s"
	"  c: { type: ldap, url: 'ldap://127.0.0.1:%u', tls: disable, %s,\n"
	"       password: secret://ldap, base: '" LDAP_RIG_STAFF "',\n"
	"       on_delete: remove }\n"
	"syncs:\n  late:\n    from: a\n    to: c\n    tables:\n"
	"      - a: public.guest\n        c: %s\n"
	"        key: { a: no, c: telephoneNumber }\n"
	"        fields: [{ a: name, c: cn }, { a: last, c: sn }]\n";

struct story {
	struct ldap_rig *r;
	struct snag *snag;
	unsigned zombie;
};

/* The owner freezes with the write of this statement, which has the text, under
 * way; the next owner writes it, too. */
static void freeze_at(struct story *t, const char *sql, const char *text)
{
	struct stage *s = &t->r->rig.stage;
	const int64_t until_ms = stage_now_ms() + STAGE_WAIT_MS;

	stage_wait_running(s);
	snag_arm(t->snag, text);
	link_once(&t->r->rig.a, sql);
	while (!snag_holds(t->snag))
		stage_nap_until(s, until_ms, "%s is not written", text);
	t->zombie = stage_owner(s, APPLY);
	fleet_freeze(s->fleet, t->zombie);
	*fleet_asked(s->fleet) = (t->zombie + 1) % STAGE_NODES;
	ldap_rig_wait(t->r, "(telephoneNumber=*)", text);
}

static void thaw(struct story *t)
{
	fleet_thaw(t->r->rig.stage.fleet, t->zombie);
	stage_wait_ready(&t->r->rig.stage);
}

static void old_value_goes(struct story *t, bool is_active)
{
	freeze_at(t, "UPDATE guest SET last = 'Older'", "Older");
	link_once(&t->r->rig.a, "UPDATE guest SET last = 'Newer'");
	ldap_rig_wait(t->r, "(cn=Al)", "sn: Newer");

	snag_release(t->snag);
	/* slapd refuses it. */
	ldap_rig_wait(t->r, "(cn=Al)", is_active ? "sn: Older" : "sn: Newer");
	thaw(t);

	ldap_rig_wait(t->r, "(cn=Al)", "sn: Newer");
}

static void twin_goes(struct story *t)
{
	freeze_at(t, "INSERT INTO guest VALUES ('2', 'Bo', 'Twin')", "Twin");
	link_once(&t->r->rig.a, "UPDATE guest SET name = 'Cy' WHERE no = '2'");
	ldap_rig_wait(t->r, "(cn=Cy)", "Twin");

	snag_release(t->snag);
	ldap_rig_wait(t->r, "(cn=Bo)", "Twin");
	thaw(t);

	ldap_rig_wait(t->r, "(cn=Bo)", NULL);
	ldap_rig_wait(t->r, "(cn=Cy)", "Twin");
}

static void ghost_goes(struct story *t)
{
	freeze_at(t, "INSERT INTO guest VALUES ('3', 'Di', 'Ghost')", "Ghost");
	link_once(&t->r->rig.a, "DELETE FROM guest WHERE no = '3'");
	ldap_rig_wait(t->r, "(cn=Di)", NULL);

	snag_release(t->snag);
	ldap_rig_wait(t->r, "(cn=Di)", "Ghost");
	thaw(t);

	ldap_rig_wait(t->r, "(cn=Di)", NULL);
}

void ldap_late_run(struct ldap_rig *r, bool is_active)
{
	const unsigned port = r->peer.port + 2;
	const char *class = is_active ? "contact" : "inetOrgPerson";
	struct story t = {
		.r = r,
		.snag = snag_open(port, is_active ? CLEAR_PORT : r->peer.port)};

	ldap_rig_write(r, "dn: cn=Theirs," LDAP_RIG_STAFF "\n"
			  "objectClass: inetOrgPerson\nsn: T\n"
			  "telephoneNumber: 9\n");
	link_once(&r->rig.a,
		  "CREATE TABLE public.guest (no text PRIMARY KEY, name text, "
		  "last text); INSERT INTO guest VALUES ('1', 'Al', 'First')");
	stage_definef(&r->rig.stage, DEFINITION, r->rig.a.yaml, port,
		      is_active ? "kind: active-directory, "
				  "bind: administrator@example.test"
				: "bind: 'cn=writer," LDAP_RIG_TOP "'",
		      class);
	ldap_rig_wait(r, "(cn=Al)", "sn: First");

	old_value_goes(&t, is_active);
	twin_goes(&t);
	ghost_goes(&t);
	assert_int_equal(ldap_rig_count(r, "(telephoneNumber=*)"), 3);
	snag_close(t.snag);
}
