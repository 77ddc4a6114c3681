/* Entries: searches and writes. */
#include <strings.h>

#include "base/advice.h"
#include "base/check.h"
#include "connectors/ldap/directory.h"

enum { PAGE_ENTRIES = 500, BLOCK_BYTES = 16 << 10 };

/* libldap declares without const what it only reads. */
static void *lent(const void *p)
{
	union {
		const void *given;
		void *taken;
	} same = {p};

	return same.taken;
}

/* -- one entry ------------------------------------------------------------- */
struct entry_attribute entry_get(const struct entry *entry, const char *name)
{
	for (size_t i = 0; i < entry->n; i++)
		if (strcasecmp(entry->attributes[i].name, name) == 0)
			return entry->attributes[i];
	return (struct entry_attribute){.name = name};
}

struct bytes entry_first(const struct entry *entry, const char *name)
{
	const struct entry_attribute a = entry_get(entry, name);

	return a.n ? a.values[0] : bytes_of_text("");
}

bool entry_has(const struct entry *entry, const char *name, struct bytes value)
{
	const struct entry_attribute a = entry_get(entry, name);

	for (size_t i = 0; i < a.n; i++)
		if (bytes_compare(a.values[i], value) == 0)
			return true;
	return false;
}

static struct bytes copy_of(struct arena *arena, const struct berval *v)
{
	return (struct bytes){(uint8_t *)arena_text(arena,
						    v->bv_len ? v->bv_val : "",
						    v->bv_len),
			      v->bv_len};
}

static int take_entry(struct directory *d, LDAPMessage *m, struct arena *arena,
		      struct entry *out, struct err *e)
{
	BerElement *rest = NULL;
	struct berval name, *values = NULL;
	int result = ldap_get_dn_ber(d->ld, m, &rest, &name);

	*out = (struct entry){0};
	if (result == 0)
		out->dn = (const char *)copy_of(arena, &name).data;
	while (result == 0 &&
	       !(result = ldap_get_attribute_ber(d->ld, m, rest, &name,
						 &values)) &&
	       name.bv_val) {
		struct entry_attribute a = {
			.name = (const char *)copy_of(arena, &name).data};

		while (values && values[a.n].bv_val)
			a.n++;
		a.values = arena_zero(arena, a.n, sizeof *a.values);
		for (size_t i = 0; i < a.n; i++)
			a.values[i] = copy_of(arena, &values[i]);
		ber_memfree(values);
		values = NULL;
		out->attributes = arena_widen(arena, out->attributes, out->n, 1,
					      sizeof a);
		out->attributes[out->n++] = a;
	}
	ber_free(rest, 0);
	return directory_judge(d, result, "search result", e);
}

/* -- searches -------------------------------------------------------------- */
/* A search that fails is never the fault of one row. */
static int judge_search(struct directory *d, int result, const char *base,
			struct err *e)
{
	const int rc = directory_judge(d, result, base, e);

	if (rc != ERR_DATA)
		return rc;
	return err_reword(e, ERR_PERMISSION,
			  "could not search %.200s: %s; "
			  "create it and give the `bind` account read access",
			  base, ldap_err2string(result));
}

int entry_read(struct directory *d, const char *dn,
	       const char *const *attributes, struct entry *out, struct err *e)
{
	LDAPMessage *answer = NULL;
	const int result = ldap_search_ext_s(
		d->ld, dn, LDAP_SCOPE_BASE, "(objectClass=*)", lent(attributes),
		0, NULL, NULL, NULL, 0, &answer);
	int rc = judge_search(d, result == LDAP_NO_SUCH_OBJECT ? 0 : result, dn,
			      e);
	LDAPMessage *m = rc || !answer ? NULL : ldap_first_entry(d->ld, answer);

	*out = (struct entry){0};
	if (m)
		rc = take_entry(d, m, &d->scratch, out, e);
	ldap_msgfree(answer);
	return rc;
}

/* NULL: move_to lies below base, or there is none. */
static const char *second_root(struct directory *d)
{
	return name_is_below(&d->scratch, d->move_to, d->base) ? NULL
							       : d->move_to;
}

static int find_below(struct directory *d, const struct entry_search *s,
		      struct entry *out, struct err *e)
{
	LDAPMessage *answer = NULL;
	const int result = ldap_search_ext_s(d->ld, s->base, LDAP_SCOPE_SUBTREE,
					     s->filter, lent(s->attributes), 0,
					     NULL, NULL, NULL, 2, &answer);
	const bool has_more = result == LDAP_SIZELIMIT_EXCEEDED && answer &&
			      ldap_count_entries(d->ld, answer) > 1;
	int rc = judge_search(d, has_more ? 0 : result, s->base, e);

	for (LDAPMessage *m = rc ? NULL : ldap_first_entry(d->ld, answer);
	     m && rc == 0; m = ldap_next_entry(d->ld, m)) {
		const char *first = out->dn;

		rc = take_entry(d, m, &d->scratch, out, e);
		if (rc == 0 && first)
			rc = err_set(
				e, ERR_DATA,
				"two entries match %.100s; "
				"remove the value from either %.150s or %.150s",
				s->filter, first, out->dn);
	}
	ldap_msgfree(answer);
	return rc;
}

int entry_find(struct directory *d, const char *filter,
	       const char *const *attributes, struct entry *out, struct err *e)
{
	struct entry_search s = {
		.base = d->base, .filter = filter, .attributes = attributes};

	*out = (struct entry){0};
	const int rc = find_below(d, &s, out, e);

	s.base = second_root(d);
	return rc || !s.base ? rc : find_below(d, &s, out, e);
}

/* The cookie is empty behind the last page. */
static void take_cookie(struct directory *d, LDAPMessage *answer,
			struct berval *cookie)
{
	LDAPControl **controls = NULL;
	ber_int_t n;

	(void)ldap_parse_result(d->ld, answer, NULL, NULL, NULL, NULL,
				&controls, 0);
	LDAPControl *page =
		ldap_control_find(LDAP_CONTROL_PAGEDRESULTS, controls, NULL);

	if (page)
		(void)ldap_parse_pageresponse_control(d->ld, page, &n, cookie);
	ldap_controls_free(controls);
}

/* What came in front of an error is taken, too. */
static int list_page(struct directory *d, const struct entry_search *s,
		     struct berval *cookie, struct err *e)
{
	LDAPControl *controls[2] = {NULL, NULL};
	LDAPMessage *answer = NULL;
	struct arena arena;
	int rc = 0;

	CHECK(!ldap_create_page_control(d->ld, PAGE_ENTRIES, cookie, 0,
					controls));
	const int result = ldap_search_ext_s(d->ld, s->base, s->scope,
					     s->filter, lent(s->attributes), 0,
					     controls, NULL, NULL, 0, &answer);

	ldap_control_free(controls[0]);
	ber_memfree(cookie->bv_val);
	*cookie = (struct berval){0};
	arena_init(&arena, BLOCK_BYTES);
	for (LDAPMessage *m = answer ? ldap_first_entry(d->ld, answer) : NULL;
	     m && rc == 0; m = ldap_next_entry(d->ld, m)) {
		struct entry entry;

		arena_clear(&arena);
		rc = take_entry(d, m, &arena, &entry, e);
		if (rc == 0)
			rc = s->take(s->ctx, &entry, e);
	}
	arena_free(&arena);
	if (rc == 0 && (rc = judge_search(d, result, s->base, e)) == 0)
		take_cookie(d, answer, cookie);
	ldap_msgfree(answer);
	return rc;
}

static int list_below(struct directory *d, struct entry_search s,
		      const char *base, struct err *e)
{
	struct berval cookie = {0};
	int rc;

	s.base = base;
	do
		rc = list_page(d, &s, &cookie, e);
	while (rc == 0 && cookie.bv_len);
	ber_memfree(cookie.bv_val);
	return rc;
}

int entry_list(struct directory *d, const struct entry_search *s, struct err *e)
{
	const char *second = s->base ? NULL : second_root(d);
	const int rc = list_below(d, *s, s->base ? s->base : d->base, e);

	return rc || !second ? rc : list_below(d, *s, second, e);
}

/* -- writes ---------------------------------------------------------------- */
static struct berval **with_value(struct arena *arena, struct berval **list,
				  struct bytes value)
{
	const struct berval one = {value.len, lent(value.data)};
	size_t n = 0;

	while (list && list[n])
		n++;
	list = arena_widen(arena, list, n, 2, sizeof(struct berval *));
	list[n] = arena_copy(arena, &one, sizeof one);
	return list;
}

void entry_change(struct directory *d, struct entry_changes *c, int op,
		  const char *attribute, struct bytes value)
{
	LDAPMod *m = c->n ? c->list[c->n - 1] : NULL;

	op |= LDAP_MOD_BVALUES;
	if (!m || m->mod_op != op || strcmp(m->mod_type, attribute) != 0) {
		m = arena_zero(&d->scratch, 1, sizeof *m);
		m->mod_op = op;
		m->mod_type = lent(attribute);
		c->list = arena_widen(&d->scratch, c->list, c->n, 2,
				      sizeof(LDAPMod *));
		c->list[c->n++] = m;
	}
	if (value.len)
		m->mod_bvalues = with_value(&d->scratch, m->mod_bvalues, value);
}

struct entry_guard {
	LDAPControl *controls[2];
};

static int begin_write(struct directory *d, const struct entry *entry,
		       struct entry_guard *g, struct err *e)
{
	const struct bytes version = entry_first(entry, "entryCSN");
	const int rc = d->before_write ? d->before_write(d->ctx, e) : 0;

	*g = (struct entry_guard){0};
	if (rc) {
		d->result = LDAP_OTHER;
		return rc;
	}
	if (version.len)
		CHECK(!ldap_create_assertion_control(
			d->ld,
			name_format(&d->scratch, "(entryCSN=%s)",
				    name_escape(&d->scratch, version)),
			0, g->controls));
	d->is_leased = d->before_write != NULL;
	d->has_left = false;
	return 0;
}

static int end_write(struct directory *d, struct entry_guard *g, int result,
		     const char *dn, struct err *e)
{
	/* A result above 0 is a refusal of the server. */
	d->is_late = d->is_leased && d->has_left && result <= 0 &&
		     directory_now_ms() > d->lease_ms;
	d->is_leased = false;
	if (g->controls[0])
		ldap_control_free(g->controls[0]);
	/* Only the checkpoint can say whether this is still the owner. */
	if (d->is_late && result == 0) {
		const int rc = d->before_write(d->ctx, e);

		d->is_late = rc != 0;
		if (rc)
			return rc;
	}
	return directory_judge(d, result, dn, e);
}

int entry_add(struct directory *d, const char *dn,
	      const struct entry_changes *c, struct err *e)
{
	struct entry_guard g;
	int rc = begin_write(d, &(struct entry){0}, &g, e);

	if (rc)
		return rc;
	rc = end_write(d, &g, ldap_add_ext_s(d->ld, dn, c->list, NULL, NULL),
		       dn, e);
	if (d->is_late)
		d->late_entry = arena_strdup(&d->arena, dn);
	return rc;
}

int entry_modify(struct directory *d, const struct entry *entry,
		 const struct entry_changes *c, struct err *e)
{
	struct entry_guard g;

	if (c->n == 0)
		return 0;
	int rc = begin_write(d, entry, &g, e);

	if (rc)
		return rc;
	rc = end_write(
		d, &g,
		ldap_modify_ext_s(d->ld, entry->dn, c->list, g.controls, NULL),
		entry->dn, e);
	if (rc == ERR_DATA && d->result == LDAP_NO_SUCH_OBJECT)
		return err_set(e, ERR_BUSY,
			       "%.200s was moved concurrently" ADVICE_RETRY,
			       entry->dn);
	return rc;
}

int entry_rename(struct directory *d, const struct entry *entry,
		 const char *rdn, const char *container, struct err *e)
{
	struct entry_guard g;
	const int rc = begin_write(d, entry, &g, e);

	if (rc)
		return rc;
	return end_write(d, &g,
			 ldap_rename_s(d->ld, entry->dn, rdn, container, 1,
				       g.controls, NULL),
			 name_format(&d->scratch, "%s,%s", rdn, container), e);
}

int entry_delete(struct directory *d, const struct entry *entry, struct err *e)
{
	struct entry_guard g;
	const int rc = begin_write(d, entry, &g, e);

	if (rc)
		return rc;
	return end_write(d, &g,
			 ldap_delete_ext_s(d->ld, entry->dn, g.controls, NULL),
			 entry->dn, e);
}
