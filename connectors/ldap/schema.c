/* Schema: the object classes of the server as tables, from its subschema entry.
 * Active Directory tells what its auxiliary classes bring as content rules, and
 * lengths in a list of its own. */
#include <stdlib.h>
#include <strings.h>

#include "connectors/interface/reference_column.h"
#include "connectors/interface/spare_columns.h"
#include "connectors/ldap/directory.h"

#include <ldap_schema.h>

#include "connectors/interface/declared_types.h"

enum {
	DEPTH_MAX = 16, /* of classes or attributes that inherit */
	SPARE_COLUMNS = 4,
};

struct ldap_schema {
	bool is_active, has_groups;
	LDAPAttributeType **attributes;
	LDAPObjectClass **classes;
	LDAPContentRule **rules;
	size_t n_attributes, n_classes, n_rules;
	struct entry_attribute ranges;
};

static void parse(struct ldap_schema *s, const struct entry *entry)
{
	const struct entry_attribute a = entry_get(entry, "attributeTypes"),
				     c = entry_get(entry, "objectClasses"),
				     r = entry_get(entry, "dITContentRules");
	const unsigned how = LDAP_SCHEMA_ALLOW_ALL;
	const char *where;
	int code;

	s->attributes = mem_zero(a.n + 1, sizeof(void *));
	s->classes = mem_zero(c.n + 1, sizeof(void *));
	s->rules = mem_zero(r.n + 1, sizeof(void *));
	for (size_t i = 0; i < a.n; i++)
		if ((s->attributes[s->n_attributes] = ldap_str2attributetype(
			     (const char *)a.values[i].data, &code, &where,
			     how)))
			s->n_attributes++;
	for (size_t i = 0; i < c.n; i++)
		if ((s->classes[s->n_classes] = ldap_str2objectclass(
			     (const char *)c.values[i].data, &code, &where,
			     how)))
			s->n_classes++;
	for (size_t i = 0; i < r.n; i++)
		if ((s->rules[s->n_rules] = ldap_str2contentrule(
			     (const char *)r.values[i].data, &code, &where,
			     how)))
			s->n_rules++;
	s->ranges = entry_get(entry, "extendedAttributeInfo");
}

int schema_read(struct directory *d, struct ldap_schema **out, struct err *e)
{
	static const char *const where[] = {"subschemaSubentry", NULL};
	static const char *const lists[] = {"attributeTypes", "objectClasses",
					    "dITContentRules",
					    "extendedAttributeInfo", NULL};
	struct entry root, entry = {0};
	int rc = entry_read(d, "", where, &root, e);
	const struct bytes dn = entry_first(&root, where[0]);

	if (rc == 0 && dn.len)
		rc = entry_read(d, (const char *)dn.data, lists, &entry, e);
	if (rc)
		return rc;
	if (!entry_get(&entry, lists[1]).n)
		return err_set(
			e, ERR_PERMISSION,
			"could not read the server's schema; "
			"give the `bind` account read access to the root DSE and the subschema entry");
	*out = mem_zero(1, sizeof **out);
	(*out)->is_active = d->is_active;
	(*out)->has_groups = d->groups != NULL;
	parse(*out, &entry);
	return 0;
}

void schema_free(struct ldap_schema *s)
{
	if (!s)
		return;
	for (size_t i = 0; i < s->n_attributes; i++)
		ldap_attributetype_free(s->attributes[i]);
	for (size_t i = 0; i < s->n_classes; i++)
		ldap_objectclass_free(s->classes[i]);
	for (size_t i = 0; i < s->n_rules; i++)
		ldap_contentrule_free(s->rules[i]);
	free((void *)s->attributes);
	free((void *)s->classes);
	free((void *)s->rules);
	free(s);
}

static bool is_called(char *const *names, const char *oid, const char *name)
{
	for (size_t i = 0; names && names[i]; i++)
		if (strcasecmp(names[i], name) == 0)
			return true;
	return names && oid && strcmp(oid, name) == 0;
}

static const LDAPAttributeType *find_attribute(const struct ldap_schema *s,
					       const char *name)
{
	for (size_t i = 0; name && i < s->n_attributes; i++)
		if (is_called(s->attributes[i]->at_names,
			      s->attributes[i]->at_oid, name))
			return s->attributes[i];
	return NULL;
}

static const LDAPObjectClass *find_class(const struct ldap_schema *s,
					 const char *name)
{
	for (size_t i = 0; i < s->n_classes; i++)
		if (is_called(s->classes[i]->oc_names, s->classes[i]->oc_oid,
			      name))
			return s->classes[i];
	return NULL;
}

/* Answers call an attribute by its first name, so no other one will do. */
bool schema_has_attribute(const struct ldap_schema *s, const char *name)
{
	const LDAPAttributeType *a = find_attribute(s, name);

	return a && strcasecmp(a->at_names[0], name) == 0;
}

size_t schema_classes(const struct ldap_schema *s, struct arena *arena,
		      const char **names, size_t max)
{
	size_t n = 0;

	for (size_t i = 0; i < s->n_classes && n < max; i++)
		if (s->classes[i]->oc_kind == LDAP_SCHEMA_STRUCTURAL &&
		    s->classes[i]->oc_names)
			names[n++] =
				arena_strdup(arena, s->classes[i]->oc_names[0]);
	return n;
}

/* -- columns --------------------------------------------------------------- */
#define SYNTAX(n) "1.3.6.1.4.1.1466.115.121.1." #n

static const struct {
	const char *oid, *native;
	enum value_type type;
} syntaxes[] = {
	{SYNTAX(5), "binary", VALUE_BYTES},
	{SYNTAX(7), "boolean", VALUE_BOOL},
	{SYNTAX(12), REFERS_NATIVE, VALUE_TEXT},
	{SYNTAX(24), "time", VALUE_TIMESTAMP},
	{SYNTAX(27), "integer", VALUE_INT64},
	{SYNTAX(28), "binary", VALUE_BYTES},
	{SYNTAX(40), "binary", VALUE_BYTES},
	{"1.2.840.113556.1.4.906", "integer", VALUE_INT64},
};

/* 0: it is not said. */
static long length_of(const struct ldap_schema *s, const LDAPAttributeType *a,
		      struct arena *arena)
{
	static const char upper[] = "RANGE-UPPER '";
	const char *name = name_format(arena, "NAME '%s'", a->at_names[0]);

	for (size_t i = 0; i < s->ranges.n; i++) {
		const char *text = (const char *)s->ranges.values[i].data;
		const char *at =
			strstr(text, name) ? strstr(text, upper) : NULL;

		if (at)
			return strtol(at + strlen(upper), NULL, 10);
	}
	return a->at_syntax_len;
}

static struct connector_column column_of(const struct ldap_schema *s,
					 const LDAPAttributeType *a,
					 struct arena *arena)
{
	struct connector_column c = {
		.name = arena_strdup(arena, a->at_names[0]),
		.type = VALUE_TEXT,
		.is_nullable = true};
	const bool is_single = a->at_single_value;
	long length = length_of(s, a, arena);

	c.is_generated = a->at_no_user_mod ||
			 strcasecmp(c.name, "objectClass") == 0 ||
			 strcasecmp(c.name, "unicodePwd") == 0;
	for (int i = 0; a && !a->at_syntax_oid && i < DEPTH_MAX; i++) {
		a = find_attribute(s, a->at_sup_oid);
		length = length || !a ? length : a->at_syntax_len;
	}
	for (size_t i = 0; i < sizeof syntaxes / sizeof syntaxes[0]; i++)
		if (a && a->at_syntax_oid &&
		    strcmp(a->at_syntax_oid, syntaxes[i].oid) == 0) {
			c.type = syntaxes[i].type;
			c.native = syntaxes[i].native;
			return c;
		}
	c.native = name_format(arena, "%s%s", is_single ? "text" : "texts",
			       length > 0 ? name_format(arena, "(%ld)", length)
					  : "");
	return c;
}

/* Active Directory fills most of what its classes demand by itself. It would
 * also make up the name of an account, which nobody wants. */
static bool is_ours_to_give(const struct ldap_schema *s, const char *name)
{
	static const char *const filled[] = {"instanceType", "objectCategory",
					     "nTSecurityDescriptor",
					     "objectSid", "groupType"};

	for (size_t i = 0; i < sizeof filled / sizeof filled[0]; i++)
		if (s->is_active && strcasecmp(filled[i], name) == 0)
			return false;
	return true;
}

struct ldap_table {
	const struct ldap_schema *s;
	struct arena *arena;
	struct connector_schema out;
};

static void add_columns(struct ldap_table *t, char *const *names, bool is_must)
{
	for (size_t i = 0; names && names[i]; i++) {
		const LDAPAttributeType *a = find_attribute(t->s, names[i]);
		struct connector_column *c = t->out.columns;

		if (!a)
			continue;
		while (c < t->out.columns + t->out.n &&
		       strcmp(c->name, a->at_names[0]) != 0)
			c++;
		if (c == t->out.columns + t->out.n)
			t->out.columns[t->out.n++] =
				column_of(t->s, a, t->arena);
		if (is_must && is_ours_to_give(t->s, c->name))
			c->is_nullable = false;
	}
}

static void add_class(struct ldap_table *t, const LDAPObjectClass *first)
{
	const LDAPObjectClass *line[DEPTH_MAX] = {first};
	size_t n = 1;

	for (size_t i = 0; i < n; i++) {
		const LDAPObjectClass *c = line[i];

		add_columns(t, c->oc_at_oids_must, true);
		add_columns(t, c->oc_at_oids_may, false);
		for (size_t j = 0; j < t->s->n_rules; j++) {
			const LDAPContentRule *r = t->s->rules[j];

			if (!r->cr_oid || !c->oc_oid ||
			    strcmp(r->cr_oid, c->oc_oid) != 0)
				continue;
			add_columns(t, r->cr_at_oids_must, true);
			add_columns(t, r->cr_at_oids_may, false);
		}
		for (char **up = c->oc_sup_oids; up && *up && n < DEPTH_MAX;
		     up++)
			if ((line[n] = find_class(t->s, *up)))
				n++;
	}
}

int schema_describe(const struct ldap_schema *s, const char *name,
		    struct arena *arena, struct connector_schema *out,
		    struct err *e)
{
	static const struct connector_column places[] = {
		{.name = DIRECTORY_CONTAINER,
		 .declared = DECLARED_CONTROL,
		 .type = VALUE_TEXT,
		 .native = "text",
		 .is_nullable = true},
		{.name = DIRECTORY_CONTAINER_DN,
		 .declared = DECLARED_CONTROL,
		 .type = VALUE_TEXT,
		 .native = "text",
		 .is_nullable = true},
		{.name = DIRECTORY_GROUPS,
		 .declared = DECLARED_CONTROL,
		 .type = VALUE_TEXT,
		 .native = "text",
		 .is_nullable = true}};
	struct ldap_table t = {s, arena, {.n = s->has_groups ? 3 : 2}};
	char *rest = NULL;

	t.out.columns =
		arena_widen(arena, places, t.out.n,
			    s->n_attributes + SPARE_COLUMNS, sizeof places[0]);
	for (char *word = strtok_r(arena_strdup(arena, name), "+", &rest); word;
	     word = strtok_r(NULL, "+", &rest)) {
		const LDAPObjectClass *c = find_class(s, word);

		if (!c ||
		    (!t.out.table && c->oc_kind != LDAP_SCHEMA_STRUCTURAL))
			return err_set(
				e, ERR_NOTFOUND,
				"the server has no %sobject class %.100s; "
				"correct the table name, or load its schema on the server",
				c ? "structural " : "", word);
		t.out.table = t.out.table
				      ? name_format(arena, "%s+%s", t.out.table,
						    c->oc_names[0])
				      : arena_strdup(arena, c->oc_names[0]);
		add_class(&t, c);
	}
	if (!t.out.table)
		return err_set(
			e, ERR_NOTFOUND,
			"the table name must be an object class, such as inetOrgPerson");
	for (int i = 1; i <= SPARE_COLUMNS; i++) {
		t.out.columns[t.out.n] = places[0];
		t.out.columns[t.out.n++].name =
			name_format(arena, UNWRITTEN_NAME "%d)", i);
	}
	*out = t.out;
	return 0;
}
