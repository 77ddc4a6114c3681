/* The kind `ldap`: its options, and what a plan asks of it. */
#include <stdio.h>
#include <strings.h>

#include "connectors/common/types/contract.h"
#include "connectors/interface/connector.h"
#include "connectors/interface/reference_column.h"
#include "connectors/interface/spare_columns.h"
#include "connectors/ldap/directory.h"
#include "proto/definition.pb-c.h"
#include "proto/level.h"

#define PPOLICY_LOCK "pwdAccountLockedTime"

/* The cluster feature version of the options `groups` and `match`. */
enum { LEVEL_GROUPS = 4 };

static const char *const kinds[] = {"openldap", "active-directory", NULL};
static const char *const fates[] = {"disable", "move", "remove", NULL};

const struct connector_option directory_options[] = {
	{.name = "url",
	 .doc = "Server URL: ldaps://HOST, or ldap://HOST for StartTLS. "
		"It must name one specific server.",
	 .is_required = true},
	{.name = "kind",
	 .doc = "Server type, which determines how accounts are created and disabled. "
		"Use openldap for any server other than Active Directory.",
	 .preset = "openldap",
	 .words = kinds},
	{.name = "bind",
	 .doc = "DN of the account that Synod binds as.",
	 .is_required = true},
	{.name = "password",
	 .doc = "Password of the bind account, as secret://NAME.",
	 .is_required = true,
	 .is_secret = true},
	{.name = "base",
	 .doc = "Base DN under which entries are searched for and created.",
	 .is_required = true},
	{.name = "rdn",
	 .doc = "Attribute used as the relative distinguished name (RDN) of new entries.",
	 .preset = "cn"},
	{.name = "match",
	 .doc = "Attribute, "
		"such as mail, by which a row adopts an existing entry that has no key yet.",
	 .level = LEVEL_GROUPS},
	{.name = "groups",
	 .doc = "DN of the container with the groups that the column `groups` may name. "
		"Synod creates missing groups there.",
	 .level = LEVEL_GROUPS},
	{.name = "on_delete",
	 .doc = "What happens to an entry when its row is deleted.",
	 .preset = "disable",
	 .words = fates},
	{.name = "move_to",
	 .doc = "DN of the container that entries are moved to when their rows are deleted. "
		"It can also be combined with on_delete: disable."},
	{.name = "disabled",
	 .doc = "The ATTRIBUTE=VALUE that disables an entry. "
		"Not used for Active Directory.",
	 .preset = PPOLICY_LOCK "=000001010000Z"},
	{.name = "max_deletes",
	 .doc = "Maximum number of deletes per sync and hour; "
		"further deletes become dead letters. "
		"The default is 5% of the sync's entries, and at least 20."},
	{.name = "max_clears",
	 .doc = "Maximum number of entries per hour in which one column is cleared; "
		"more become dead letters. "
		"The default is 5% of the sync's entries, and at least 20 or `max_deletes`.",
	 .level = LEVEL_COMPLETE_LOG},
	{.name = "state",
	 .doc = "DN of the container in which Synod keeps its state (cn=synod). "
		"The default is the base DN."},
	{.name = "tls",
	 .doc = "TLS mode. "
		"Only verify-full checks the server's certificate and host name.",
	 .preset = "verify-full",
	 .words = socket_tls_words},
	{.name = "ca",
	 .doc = "File with the certificate authority (CA) that signed the server's certificate. "
		"The default is the host's trust store.",
	 .is_path = true},
	{.name = "cert",
	 .doc = "File with a client certificate and its private key, for mutual TLS.",
	 .is_path = true},
	{.name = NULL},
};

static const struct contract_row types[] = {
	{.type = VALUE_TEXT,
	 .natives = "text|texts|reference",
	 .write = CONTRACT_CONDITION,
	 .condition = "as the attribute allows; "
		      "an empty string is stored as no value"},
	{.type = VALUE_BOOL, .natives = "boolean"},
	{.type = VALUE_INT64, .natives = "integer"},
	{.type = VALUE_TIMESTAMP,
	 .natives = "time",
	 .write = CONTRACT_CONDITION,
	 .condition = "years 1 to 9999"},
	{.type = VALUE_BYTES,
	 .natives = "binary",
	 .write = CONTRACT_CONDITION,
	 .condition = "at most 2 MiB per row"},
};

/* Everything has a text, and a text may be in the form of any syntax. */
static const char *directory_refuses(const struct connector_column *column,
				     enum value_type type, const char *native)
{
	if (type == column->type || type == VALUE_TEXT ||
	    unwritten_is_name(column->name))
		return NULL;
	if (column->type == VALUE_TEXT)
		return type == VALUE_BYTES
			       ? "the attribute holds text, not binary data"
			       : NULL;
	if (column->type == VALUE_INT64 &&
	    (type == VALUE_UINT64 || type == VALUE_DECIMAL))
		return NULL;
	return "the attribute has a different syntax";
}

/* -- looking --------------------------------------------------------------- */
static int find_containers(struct directory *d, struct err *e)
{
	static const char *const nothing[] = {LDAP_NO_ATTRS, NULL};
	const char *const options[] = {"base", "move_to", "groups", "state"};
	const char *const dns[] = {d->base, d->move_to, d->groups,
				   name_dn(&d->scratch, d->home, 1)};

	for (size_t i = 0; i < sizeof dns / sizeof dns[0]; i++) {
		struct entry entry;
		const int rc =
			dns[i] ? entry_read(d, dns[i], nothing, &entry, e) : 0;

		if (rc)
			return rc;
		if (dns[i] && !entry.dn)
			return err_set(
				e, ERR_INVALID,
				"option %s: %.200s does not exist; "
				"create it and give the `bind` account read access",
				options[i], dns[i]);
	}
	return 0;
}

static int find_kind(struct directory *d, struct err *e)
{
	static const char *const what[] = {"supportedCapabilities", NULL};
	struct entry root;
	const int rc = entry_read(d, "", what, &root, e);

	if (rc ||
	    d->is_active == entry_has(&root, what[0],
				      bytes_of_text("1.2.840.113556.1.4.800")))
		return rc;
	return err_set(e, ERR_INVALID,
		       "the server is %s Active Directory server; set kind: %s",
		       d->is_active ? "not an" : "an", kinds[!d->is_active]);
}

static int directory_test(const struct connector_target *t, char *text,
			  size_t cap, struct err *e)
{
	struct directory d;
	int rc = directory_open(&d, t, e);

	if (rc == 0 && (rc = find_kind(&d, e)) == 0 &&
	    (rc = find_containers(&d, e)) == 0 &&
	    (rc = trial_notes(&d, e)) == 0)
		snprintf(text, cap, "%s at %s, %s",
			 d.is_active ? "Active Directory" : "LDAP",
			 socket_name(d.socket),
			 d.is_encrypted ? "with TLS" : "unencrypted");
	directory_close(&d);
	return rc;
}

/* A session with the schema of its server. */
struct look {
	struct directory d;
	struct ldap_schema *schema;
};

static int look_open(struct look *l, const struct connector_target *t,
		     struct err *e)
{
	const int rc = directory_open(&l->d, t, e);

	l->schema = NULL;
	return rc ? rc : schema_read(&l->d, &l->schema, e);
}

static int look_close(struct look *l, int rc)
{
	schema_free(l->schema);
	directory_close(&l->d);
	return rc;
}

static int directory_describe(const struct connector_target *t,
			      const char *name, struct arena *arena,
			      struct connector_schema *out, struct err *e)
{
	struct look l;
	const int rc = look_open(&l, t, e);

	return look_close(
		&l, rc ? rc : schema_describe(l.schema, name, arena, out, e));
}

static int directory_describe_all(const struct connector_target *t,
				  struct connector_look *looks, size_t n,
				  struct arena *arena, struct err *e)
{
	struct look l;
	const int rc = look_open(&l, t, e);

	for (size_t i = 0; rc == 0 && i < n; i++) {
		struct err why = {0};

		schema_describe(l.schema, looks[i].name, arena,
				&looks[i].schema, &why);
		connector_looked(&looks[i], arena, &why);
	}
	return look_close(&l, rc);
}

static int directory_tables(const struct connector_target *t,
			    struct arena *arena, const char **names, size_t max,
			    struct err *e)
{
	struct look l;
	const int rc = look_open(&l, t, e);

	return look_close(
		&l, rc ? rc : (int)schema_classes(l.schema, arena, names, max));
}

/* -- what stands in the way ------------------------------------------------ */
struct checked {
	struct look *look;
	struct entry_shape shape;
	struct connector_schema schema;
	struct connector_findings *out;
};

/* The number of columns where none is that attribute. */
static size_t place_of(const struct entry_shape *s, const char *attribute)
{
	size_t i = 0;

	while (i < s->n &&
	       !(s->columns[i].attribute &&
		 strcasecmp(s->columns[i].attribute, attribute) == 0))
		i++;
	return i;
}

static bool has_column(const struct connector_schema *schema, const char *name)
{
	for (size_t i = 0; i < schema->n; i++)
		if (strcasecmp(schema->columns[i].name, name) == 0)
			return true;
	return false;
}

static void check_column(struct checked *k, const struct connector_column *c)
{
	const struct entry_shape *s = &k->shape;
	const char *table = s->table->side->table;
	const size_t at = place_of(s, c->name);

	if (at == s->n) {
		if (!c->is_nullable && !c->is_generated)
			connector_find(
				k->out, true, table, NULL,
				"every %s must have attribute %s; add a field for it",
				table, c->name);
		return;
	}
	const char *by = s->columns[at].refers_to;
	const char *length = strchr(c->native, '(');

	if (by && !schema_has_attribute(k->look->schema, by))
		connector_find(
			k->out, true, table, NULL,
			"refers_to of %s: no attribute has the primary name %.64s; "
			"correct refers_to",
			c->name, by);
	if (!by && strcmp(c->native, REFERS_NATIVE) == 0)
		connector_find(
			k->out, false, table, NULL,
			"%s holds a DN; "
			"unless the rows contain DNs, "
			"set refers_to to the attribute that identifies the referenced entry",
			c->name);
	/* The schema has the limit of groups; accounts have a lower one. */
	if (strcmp(c->name, "sAMAccountName") == 0 &&
	    has_column(&k->schema, DIRECTORY_ACCOUNT))
		length = "(20)";
	if (length && k->look->d.is_active) {
		connector_find(
			k->out, false, table, NULL,
			"%s holds at most %.*s characters; "
			"rows with longer values may become dead letters; "
			"shorten them with an expression",
			c->name, (int)strcspn(length + 1, ")"), length + 1);
		connector_find_label(k->out, FINDING_NOTE);
	}
}

static void check_disabling(struct checked *k)
{
	struct directory *d = &k->look->d;
	const char *table = k->shape.table->side->table;
	const bool is_account =
		d->is_active && has_column(&k->schema, DIRECTORY_ACCOUNT);

	if (is_account && !d->is_encrypted)
		connector_find(
			k->out, true, table, NULL,
			"new accounts get a password, which Active Directory accepts only over TLS; "
			"remove tls: disable");
	if ((d->disables || is_account) &&
	    place_of(&k->shape, d->off_attribute) < k->shape.n)
		connector_find(
			k->out, true, table, NULL,
			"Synod sets %s itself when a row is inserted or deleted; "
			"remove its field, and select rows with `where`",
			d->off_attribute);
	if (d->disables &&
	    !(d->is_active ? is_account
			   : schema_has_attribute(k->look->schema,
						  d->off_attribute)))
		connector_find(
			k->out, true, table, NULL,
			"a %s entry cannot be disabled because it has no attribute %s; "
			"%sset on_delete: move or remove",
			table, d->off_attribute,
			d->is_active
				? ""
				: "load the ppolicy overlay, name another attribute in `disabled`, or ");
	else if (d->disables &&
		 strcasecmp(d->off_attribute, PPOLICY_LOCK) == 0 &&
		 trial_lacks_ppolicy(d))
		connector_find(
			k->out, true, table, NULL,
			"a disabled %s could still log in; "
			"add the ppolicy overlay to the database of `base`, or set on_delete: move or remove",
			table);
	else if (d->disables &&
		 strcasecmp(d->off_attribute, PPOLICY_LOCK) == 0 &&
		 trial_lacks_lockout(d))
		connector_find(
			k->out, false, table, NULL,
			"a disabled %s can still log in unless its password policy has pwdLockout: TRUE, "
			"and the `bind` account sees no such policy; "
			"create one and make it the overlay's default",
			table);
}

static void promise(struct checked *k, const char *text)
{
	connector_find(k->out, false, k->shape.table->side->table, NULL, "%s",
		       text);
	connector_find_label(k->out, FINDING_NOTE);
}

static void tell_promises(struct checked *k)
{
	promise(k,
		"each row is one entry that holds its latest state; "
		"entries are written one by one, not in transactions; "
		"entries whose key never belonged to a row are not modified, except by a cut-over");
	promise(k,
		"if a node freezes or is cut off during a write, "
		"that write can arrive after those of the node that took over; "
		"Synod repairs this, "
		"but in rare cases only synodctl verify run detects it (docs/connectors/ldap.md)");
	if (!k->look->d.is_active)
		promise(k,
			"a renamed or moved entry loses the group memberships that Synod did not grant, "
			"unless the server updates `member` (slapd: the refint overlay)");
}

static void check_table(struct checked *k)
{
	const struct entry_shape *s = &k->shape;
	const Synod__Definition__Side *side = s->table->side;
	size_t n_places = 0;

	if (!s->columns[0].attribute || s->columns[0].refers_to ||
	    (s->n > 1 && s->table->table->fields[1]->is_key))
		connector_find(
			k->out, true, side->table, NULL,
			"entries are looked up by one attribute, "
			"so the key must be a single column that is not a reference; "
			"change `key`");
	for (size_t i = 0; i < s->n; i++)
		n_places += !strcmp(side->columns[i], DIRECTORY_CONTAINER) ||
			    !strcmp(side->columns[i], DIRECTORY_CONTAINER_DN);
	if (n_places > 1)
		connector_find(k->out, true, side->table, NULL,
			       "set container or container_dn, not both");
	if (side->n_constants)
		connector_find(k->out, true, side->table, NULL,
			       "LDAP does not support constants; "
			       "use an expression on a field");
	if (place_of(s, k->look->d.rdn) == s->n)
		connector_find(
			k->out, true, side->table, NULL,
			"%.64s is the RDN of new entries; "
			"add a field for it, or set `rdn` to another attribute",
			k->look->d.rdn);
	if (k->look->d.match && place_of(s, k->look->d.match) == s->n)
		connector_find(k->out, true, side->table, NULL,
			       "existing entries are matched by %.64s; "
			       "add a field for it, or remove `match`",
			       k->look->d.match);
	if (k->look->d.match) {
		connector_find(k->out, false, side->table, NULL,
			       LINK_PLAN_ADVICE);
		connector_find_label(k->out, FINDING_NOTE | FINDING_FIRST);
	}
	for (size_t i = 0; i < k->schema.n; i++)
		check_column(k, &k->schema.columns[i]);
	check_disabling(k);
	tell_promises(k);
}

static int directory_check(const struct connector_target *t,
			   const struct connector_table *tables, size_t n,
			   struct connector_findings *out, struct err *e)
{
	struct look l;
	int rc = look_open(&l, t, e);

	for (size_t i = 0; rc == 0 && i < n; i++) {
		struct checked k = {.look = &l, .out = out};

		shape_init(&l.d, &tables[i], &k.shape);
		rc = schema_describe(l.schema, tables[i].side->table,
				     &l.d.arena, &k.schema, e);
		if (rc == 0)
			check_table(&k);
	}
	return look_close(&l, rc);
}

/* The other notes are about entries, which stay. */
static int directory_forget(const struct connector_target *t, uint32_t task_id,
			    struct err *e)
{
	struct directory d;
	struct err why = {0};
	int rc = directory_open(&d, t, &why);
	const char *name = checkpoint_name(&d, t->cluster, task_id);

	if (rc == 0 && (rc = note_drop(&d, late_name(&d, name), &why)) == 0)
		rc = note_drop(&d, name, &why);
	directory_close(&d);
	return rc ? err_copy(e, &why) : 0;
}

const struct connector connector_ldap = {
	.type = "ldap",
	.options = directory_options,
	.types = types,
	.n_types = sizeof types / sizeof types[0],
	.traits = {.stores_checkpoint = true, .drops_empty = true},
	.meters = {[METER_REPEATS] = true, [METER_DELETES] = true},
	.test = directory_test,
	.describe = directory_describe,
	.describe_all = directory_describe_all,
	.tables = directory_tables,
	.refuses = directory_refuses,
	.check = directory_check,
	.forget = directory_forget,
	.links = &directory_links,
	.apply = {.open = directory_apply_open,
		  .submit = directory_apply_write,
		  .references.list_dependencies = directory_apply_refer,
		  .monitor.checkpoint = directory_apply_checkpoint,
		  .monitor.look = directory_apply_look,
		  .interrupt = directory_apply_interrupt,
		  .close = directory_apply_close},
	.read = {.open = directory_read_open,
		 .next = directory_read_next,
		 .find = directory_read_find,
		 .find_adopted = directory_read_adopted,
		 .include_foreign = directory_read_include_foreign,
		 .estimate = directory_read_estimate,
		 .interrupt = directory_read_interrupt,
		 .close = directory_read_close},
};
