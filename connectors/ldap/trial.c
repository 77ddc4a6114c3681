/* Trial: what a write would meet, found by searches alone. No write is sent,
 * not even with the No-Op control: slapd 2.5 keeps the attribute numbers of the
 * aborted transaction, and then stores later entries under wrong attributes. */
#include "connectors/ldap/directory.h"

/* The search control of slapd's ppolicy overlay, from 2.5 on. */
#define ACCOUNT_USABILITY "1.3.6.1.4.1.42.2.27.9.5.8"

/* Only Active Directory reports the effective rights of an account. */
int trial_notes(struct directory *d, struct err *e)
{
	static const char *const what[] = {"allowedChildClassesEffective",
					   NULL};
	struct entry above;

	if (!d->is_active)
		return 0;
	int rc = entry_read(d, d->home, what, &above, e);

	if (rc == 0 && !above.dn)
		rc = entry_read(d, name_dn(&d->scratch, d->home, 1), what,
				&above, e);
	if (rc || !above.dn ||
	    entry_has(&above, what[0], bytes_of_text("container")))
		return rc;
	return err_set(
		e, ERR_PERMISSION,
		"the `bind` account cannot create a container object below %.200s; "
		"give it write access, or set `state` to another container",
		above.dn);
}

/* The module brings the attribute to all databases; only one that has the
 * overlay accepts its control. */
bool trial_lacks_ppolicy(struct directory *d)
{
	static const char *const what[] = {"supportedControl", NULL};
	LDAPControl control = {
		.ldctl_oid = arena_strdup(&d->scratch, ACCOUNT_USABILITY),
		.ldctl_iscritical = 1};
	LDAPControl *controls[] = {&control, NULL};
	char *nothing[] = {arena_strdup(&d->scratch, LDAP_NO_ATTRS), NULL};
	LDAPMessage *answer = NULL;
	struct err ignored = {0};
	struct entry root;

	if (entry_read(d, "", what, &root, &ignored) ||
	    !entry_has(&root, what[0], bytes_of_text(ACCOUNT_USABILITY)))
		return false;
	const int result = ldap_search_ext_s(d->ld, d->base, LDAP_SCOPE_BASE,
					     "(objectClass=*)", nothing, 0,
					     controls, NULL, NULL, 1, &answer);

	ldap_msgfree(answer);
	return result == LDAP_UNAVAILABLE_CRITICAL_EXTENSION;
}

static int count_policy(void *ctx, const struct entry *entry, struct err *e)
{
	++*(size_t *)ctx;
	return 0;
}

bool trial_lacks_lockout(struct directory *d)
{
	static const char *const what[] = {"namingContexts", NULL};
	static const char *const nothing[] = {LDAP_NO_ATTRS, NULL};
	struct err ignored = {0};
	struct entry root;
	size_t n = 0;

	if (entry_read(d, "", what, &root, &ignored))
		return false;
	const struct entry_attribute contexts = entry_get(&root, what[0]);

	for (size_t i = 0; i < contexts.n; i++) {
		const struct entry_search policies = {
			.base = (const char *)contexts.values[i].data,
			.scope = LDAP_SCOPE_SUBTREE,
			.filter = "(&(objectClass=pwdPolicy)(pwdLockout=TRUE))",
			.attributes = nothing,
			.take = count_policy,
			.ctx = &n};

		if (name_is_below(&d->scratch, d->base, policies.base))
			(void)entry_list(d, &policies, &ignored);
	}
	return n == 0;
}
