#include "cluster/core/definitions/definition.h"

#include <inttypes.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "base/advice.h"
#include "base/check.h"
#include "proto/codec.h"
#include "proto/definition.pb-c.h"
#include "proto/flag.h"
#include "proto/keyless.h"
#include "proto/limits.h"
#include "proto/lookup.h"
#include "proto/value.h"

/* A task's id is its sync's times 64, and a connection's. */
#define SYNC_ID_MAX ((uint32_t)TASK_SYNC_MAX)

static struct bytes pack_message(const ProtobufCMessage *m, uint8_t **buf)
{
	size_t len = protobuf_c_message_get_packed_size(m);

	*buf = mem_alloc(len + 1);
	protobuf_c_message_pack(m, *buf);
	return (struct bytes){*buf, len};
}

bool definition_same(const ProtobufCMessage *a, const ProtobufCMessage *b)
{
	uint8_t *x, *y;
	struct bytes p = pack_message(a, &x), q = pack_message(b, &y);
	bool is_same = bytes_compare(p, q) == 0;

	free(x);
	free(y);
	return is_same;
}

bool definition_knows_columns(const Synod__Definition__Sync *s,
			      const Synod__Definition__Side *side)
{
	return s->schema != SYNOD__DEFINITION__SYNC__SCHEMA__FOLLOW ||
	       (side->n_ignored && !side->ignored[0][0]);
}

/* -- checking -------------------------------------------------------------- */
struct check {
	const struct catalog *before;
	const Synod__Definition__Definition *d;
	connection_set connections; /* those that exist */
	uint32_t sync_from, table_from;
	size_t n_tables, n_tasks;
	struct err *e;
};

static bool name_fits(const char *name)
{
	return name[0] && strlen(name) <= LIMIT_NAME_BYTES;
}

static int check_connections(struct check *k)
{
	const Synod__Definition__Definition *d = k->d;

	if (d->n_connections > LIMIT_CONNECTIONS)
		return err_set(
			k->e, ERR_LIMIT,
			"the cluster would have %zu connections, and the limit "
			"is %d; remove some from the definition",
			d->n_connections, LIMIT_CONNECTIONS);
	for (size_t i = 0; i < d->n_connections; i++) {
		const Synod__Definition__Connection *c = d->connections[i];

		if (!name_fits(c->name) || !name_fits(c->type))
			return err_set(
				k->e, ERR_INVALID,
				"the %s of connection '%.64s' must have 1 to "
				"%d bytes; correct it in the definition",
				name_fits(c->name) ? "type" : "name", c->name,
				LIMIT_NAME_BYTES);
		if (c->id == 0 || c->id > CATALOG_CONNECTIONS ||
		    (k->connections & catalog_bit(c->id)))
			return err_set(
				k->e, ERR_INVALID,
				"connection %s: id %" PRIu32
				" is out of range or already in use" ADVICE_BUG,
				c->name, c->id);
		const Synod__Definition__Connection *old =
			catalog_connection(k->before, c->id);
		/* Positions and checkpoints are kept by id. */
		if (old && strcmp(old->name, c->name) != 0)
			return err_set(
				k->e, ERR_INVALID,
				"connection %s: id %" PRIu32
				" belongs to %s until that connection has been "
				"removed; apply the definition again later",
				c->name, c->id, old->name);
		for (size_t j = 0; j < i; j++) {
			if (strcmp(d->connections[j]->name, c->name) == 0)
				return err_set(k->e, ERR_INVALID,
					       "two connections are named %s; "
					       "rename one of them",
					       c->name);
		}
		k->connections |= catalog_bit(c->id);
	}
	return 0;
}

static int bad_table(const struct check *k, const Synod__Definition__Table *t,
		     const char *why)
{
	return err_set(k->e, ERR_INVALID,
		       "table %s (ID %" PRIu32 ") is invalid: %s" ADVICE_BUG,
		       t->name, t->id, why);
}

static bool is_one_way(const Synod__Definition__Table *t)
{
	for (size_t i = 0; i < t->n_sides; i++)
		if (t->sides[i]->is_source && t->sides[i]->is_target)
			return false;
	return true;
}

static int check_fields(const struct check *k,
			const Synod__Definition__Table *t)
{
	bool is_behind_key = false;

	if (t->n_fields > LIMIT_FIELDS)
		return err_set(k->e, ERR_LIMIT,
			       "table %s has %zu fields, and the limit is %d; "
			       "exclude some of its columns",
			       t->name, t->n_fields, LIMIT_FIELDS);
	if (t->n_fields == 0 || (keyless_is(t) && !is_one_way(t)))
		return bad_table(k, t,
				 "the first field is not part of the key");
	for (size_t i = 0; i < t->n_fields; i++) {
		const Synod__Definition__Field *f = t->fields[i];

		if (!f->name[0])
			return bad_table(k, t, "a field has no name");
		if (f->type == 0 || f->type >= VALUE__N)
			return bad_table(k, t, "a field has an unknown type");
		if (f->is_key && is_behind_key)
			return bad_table(k, t,
					 "the key fields do not come first");
		if (f->is_key && f->is_retired)
			return bad_table(k, t, "a key field is retired");
		if (flag_off_percent(t, i) > FLAG_BUCKETS ||
		    (f->is_key && f->off_percent) ||
		    (flag_off_percent(t, i) && !is_one_way(t)))
			return bad_table(k, t, "a flag is invalid");
		is_behind_key = !f->is_key;
	}
	return 0;
}

static int check_quality(const struct check *k,
			 const Synod__Definition__Table *t)
{
	for (size_t i = 0; i < t->n_quality; i++) {
		const Synod__Definition__Quality *q = t->quality[i];

		if (!name_fits(q->name) || !q->check[0] ||
		    (unsigned)q->on_fail >
			    SYNOD__DEFINITION__QUALITY__ON_FAIL__CLEAR)
			return bad_table(k, t, "a quality rule is invalid");
	}
	return 0;
}

static bool are_comparisons(const Synod__Definition__Table *t,
			    Synod__Definition__Comparison *const *list,
			    size_t n)
{
	for (size_t i = 0; i < n; i++)
		if (list[i]->field >= t->n_fields ||
		    (unsigned)list[i]->op >
			    SYNOD__DEFINITION__COMPARISON__OP__IN)
			return false;
	return true;
}

static bool are_constants(const Synod__Definition__Side *s)
{
	for (size_t i = 0; i < s->n_constants; i++) {
		const Synod__Definition__Constant *c = s->constants[i];
		struct value_reader in = value_reader(codec_bytes(c->value));
		struct value v;

		if (s->is_source || !c->column[0] || !value_read(&in, &v) ||
		    in.at != in.end || v.state != VALUE_SET ||
		    (i && c->is_key && !s->constants[i - 1]->is_key))
			return false;
	}
	return s->n_constants <= LIMIT_CONSTANTS &&
	       s->n_columns + s->n_constants <= LIMIT_FIELDS;
}

static bool are_references(const Synod__Definition__Table *t,
			   const Synod__Definition__Side *s)
{
	for (size_t i = 0; i < s->n_references; i++) {
		const Synod__Definition__Reference *r = s->references[i];

		if (r->field >= t->n_fields || !r->table[0] || !r->own ||
		    !r->id || !r->by || r->own->type != r->id->type ||
		    !value_type_name((enum value_type)r->own->type) ||
		    r->by->type != t->fields[r->field]->type)
			return false;
	}
	return true;
}

/* Only level 5 has such records, and only there can a side lack a column. */
static bool is_altered(const Synod__Definition__Table *t, size_t field)
{
	for (size_t i = 0; i < t->n_sides; i++)
		if (lookup_altered(t->sides[i], field))
			return true;
	return false;
}

static int check_side(const struct check *k, const Synod__Definition__Table *t,
		      const Synod__Definition__Side *s)
{
	if (!s->table[0])
		return bad_table(k, t, "a side has no table");
	if (!s->is_source && !s->is_target)
		return bad_table(k, t, "a side is neither source nor target");
	if (s->n_columns != t->n_fields)
		return bad_table(k, t,
				 "a side does not have exactly one column for "
				 "each field");
	if (!are_references(t, s))
		return bad_table(k, t, "a reference is invalid");
	if (!are_constants(s))
		return bad_table(k, t, "a constant is invalid");
	if (s->n_where > LIMIT_COMPARISONS || s->n_holds > LIMIT_COMPARISONS)
		return bad_table(k, t, "a side has too many conditions");
	for (size_t i = 0; i < s->n_mappings; i++) {
		const Synod__Definition__Mapping *m = s->mappings[i];

		if (m->field >= t->n_fields || t->fields[m->field]->is_key ||
		    !value_type_name((enum value_type)m->type))
			return bad_table(k, t, "a mapping is invalid");
	}
	for (size_t i = 0; i < s->n_columns; i++) {
		bool has_column = s->columns[i][0];
		if (has_column == (t->fields[i]->is_retired != 0) &&
		    (has_column || t->fields[i]->is_key || !is_altered(t, i)))
			return bad_table(k, t, "a column has no name");
	}
	for (size_t i = 0; i < s->n_altered; i++)
		if (s->altered[i]->field > t->n_fields)
			return bad_table(k, t, "an altered column is invalid");
	if (!are_comparisons(t, s->where, s->n_where) ||
	    !are_comparisons(t, s->holds, s->n_holds))
		return bad_table(k, t, "a condition is invalid");
	return 0;
}

static int check_sides(const struct check *k, const Synod__Definition__Table *t,
		       connection_set members)
{
	connection_set seen = 0;
	bool has_source = false, has_target = false;
	int rc = 0;

	for (size_t i = 0; i < t->n_sides && !rc; i++) {
		const Synod__Definition__Side *s = t->sides[i];
		uint32_t id = s->connection_id;

		if (id > CATALOG_CONNECTIONS || !(members & catalog_bit(id)))
			return bad_table(k, t,
					 "a side does not belong to the sync");
		if (seen & catalog_bit(id))
			return bad_table(k, t, "a connection has two sides");
		seen |= catalog_bit(id);
		has_source |= s->is_source;
		has_target |= s->is_target;
		rc = check_side(k, t, s);
	}
	if (!rc && (!has_source || !has_target || t->n_sides < 2))
		rc = bad_table(k, t, "it has no source or no target");
	return rc;
}

/* A table in force means what it meant, and maybe more; another one has a new
 * id. */
static int check_table_id(const struct check *k,
			  const Synod__Definition__Sync *s,
			  const Synod__Definition__Table *t)
{
	const struct catalog_table *old = catalog_current(k->before, t->id);

	if (!old) {
		if (t->id == 0 || t->id < k->table_from ||
		    t->id >= k->d->next_table_id)
			return bad_table(k, t, "its id has been used before");
		return 0;
	}
	if (old->sync->id != s->id)
		return bad_table(k, t,
				 "its id belongs to a table of another sync");
	const char *why = definition_grow_refused(old->table, t);
	if (why)
		return err_set(k->e, ERR_INVALID,
			       "table %s (ID %" PRIu32
			       ") needs a new id: %s" ADVICE_BUG,
			       t->name, t->id, why);
	return 0;
}

static int check_settings(const struct check *k,
			  const Synod__Definition__Sync *s,
			  connection_set members)
{
	uint32_t authority = s->initial ? s->initial->authority_id : 0;

	if ((unsigned)s->schema > SYNOD__DEFINITION__SYNC__SCHEMA__PAUSE)
		return err_set(
			k->e, ERR_INVALID,
			"sync %s: unknown schema rule; upgrade all nodes",
			s->name);
	if (s->reconcile && s->reconcile->share_percent > 100)
		return err_set(
			k->e, ERR_INVALID,
			"sync %s: reconcile.share is above 100%%; lower it",
			s->name);
	if (authority && (authority > CATALOG_CONNECTIONS ||
			  !(members & catalog_bit(authority))))
		return err_set(
			k->e, ERR_INVALID,
			"sync %s: the authority for the initial load is not a "
			"connection of the sync; correct `initial` in the sync",
			s->name);
	return 0;
}

static int check_members(const struct check *k,
			 const Synod__Definition__Sync *s,
			 connection_set *members)
{
	*members = 0;
	for (size_t i = 0; i < s->n_connection_ids; i++) {
		uint32_t id = s->connection_ids[i];

		if (id == 0 || id > CATALOG_CONNECTIONS ||
		    !(k->connections & catalog_bit(id)) ||
		    (*members & catalog_bit(id)))
			return err_set(k->e, ERR_INVALID,
				       "sync %s: connection %" PRIu32
				       " does not exist or is listed twice; "
				       "correct the sync's connections",
				       s->name, id);
		*members |= catalog_bit(id);
	}
	if (s->n_connection_ids < 2)
		return err_set(k->e, ERR_INVALID,
			       "sync %s has fewer than two connections; it "
			       "needs a source and a target",
			       s->name);
	return 0;
}

static int check_sync_id(const struct check *k,
			 const Synod__Definition__Sync *s)
{
	if (!name_fits(s->name))
		return err_set(
			k->e, ERR_INVALID,
			"sync %" PRIu32
			" has an invalid name; a name must have 1 to %d bytes",
			s->id, LIMIT_NAME_BYTES);
	if (!catalog_sync(k->before, s->id) &&
	    (s->id == 0 || s->id < k->sync_from ||
	     s->id >= k->d->next_sync_id || s->id > SYNC_ID_MAX))
		return err_set(k->e, ERR_INVALID,
			       "sync %s: id %" PRIu32
			       " has been used before" ADVICE_BUG,
			       s->name, s->id);
	for (size_t i = 0; k->d->syncs[i] != s; i++) {
		if (k->d->syncs[i]->id == s->id ||
		    strcmp(k->d->syncs[i]->name, s->name) == 0)
			return err_set(k->e, ERR_INVALID,
				       "sync %s has the same id or name as "
				       "another sync; rename one of them",
				       s->name);
	}
	return 0;
}

static int check_sync(struct check *k, const Synod__Definition__Sync *s)
{
	connection_set members = 0;
	int rc = check_sync_id(k, s);

	if (!rc)
		rc = check_members(k, s, &members);
	if (!rc)
		rc = check_settings(k, s, members);
	for (size_t i = 0; i < s->n_tables && !rc; i++) {
		const Synod__Definition__Table *t = s->tables[i];

		if (!t->name[0])
			return bad_table(k, t, "it has no name");
		rc = check_table_id(k, s, t);
		if (!rc)
			rc = check_fields(k, t);
		if (!rc)
			rc = check_quality(k, t);
		if (!rc)
			rc = check_sides(k, t, members);
	}
	if (!rc)
		rc = definition_check_rules(k->d, s, k->e);
	k->n_tables += s->n_tables;
	k->n_tasks += s->n_connection_ids;
	return rc;
}

static int check_scripts(const struct check *k)
{
	const Synod__Definition__Definition *d = k->d;

	for (size_t i = 0; i < d->n_scripts; i++) {
		if (!name_fits(d->scripts[i]->name) || !d->scripts[i]->text[0])
			return err_set(k->e, ERR_INVALID,
				       "script '%.64s' has an invalid name or "
				       "is empty; it needs code and a name of "
				       "1 to %d bytes",
				       d->scripts[i]->name, LIMIT_NAME_BYTES);
		for (size_t j = 0; j < i; j++)
			if (strcmp(d->scripts[j]->name, d->scripts[i]->name) ==
			    0)
				return err_set(k->e, ERR_INVALID,
					       "two scripts are named %s; "
					       "rename one of them",
					       d->scripts[i]->name);
	}
	return 0;
}

static int compare_ids(const void *a, const void *b)
{
	uint32_t x = *(const uint32_t *)a, y = *(const uint32_t *)b;

	return (x > y) - (x < y);
}

static int check_twice(const struct check *k)
{
	uint32_t *ids = mem_zero(k->n_tables + 1, sizeof(*ids));
	size_t n = 0;
	int rc = 0;

	for (size_t i = 0; i < k->d->n_syncs; i++) {
		for (size_t j = 0; j < k->d->syncs[i]->n_tables; j++)
			ids[n++] = k->d->syncs[i]->tables[j]->id;
	}
	qsort(ids, n, sizeof(*ids), compare_ids);
	for (size_t i = 1; i < n && !rc; i++) {
		if (ids[i] == ids[i - 1])
			rc = err_set(
				k->e, ERR_INVALID,
				"two tables have the id %" PRIu32 ADVICE_BUG,
				ids[i]);
	}
	free(ids);
	return rc;
}

int definition_check(const struct catalog *before,
		     const Synod__Definition__Definition *d, struct err *e)
{
	const Synod__Definition__Definition *old = catalog_definition(before);
	struct check k = {.before = before,
			  .d = d,
			  .sync_from = old ? old->next_sync_id : 1,
			  .table_from = old ? old->next_table_id : 1,
			  .e = e};
	int rc = check_connections(&k);

	if (!rc)
		rc = check_scripts(&k);
	if (!rc && d->n_syncs > LIMIT_SYNCS)
		rc = err_set(e, ERR_LIMIT,
			     "the cluster would have %zu syncs, and the limit "
			     "is %d; merge or remove some in the definition",
			     d->n_syncs, LIMIT_SYNCS);
	if (!rc && old &&
	    (d->next_sync_id < k.sync_from || d->next_table_id < k.table_from))
		rc = err_set(e, ERR_INVALID,
			     "the definition would reuse ids" ADVICE_BUG);
	for (size_t i = 0; i < d->n_syncs && !rc; i++)
		rc = check_sync(&k, d->syncs[i]);
	if (!rc && k.n_tables > LIMIT_TABLES)
		rc = err_set(e, ERR_LIMIT,
			     "all syncs together would have %zu tables, and "
			     "the limit is %d; remove some from the definition",
			     k.n_tables, LIMIT_TABLES);
	if (!rc && k.n_tasks + d->n_connections > LIMIT_TASKS)
		rc = err_set(e, ERR_LIMIT,
			     "the cluster would need %zu tasks (one for each "
			     "connection, and one for each side of each sync), "
			     "and the limit is %d; merge syncs that have the "
			     "same connections, or remove some",
			     k.n_tasks + d->n_connections, LIMIT_TASKS);
	return rc ? rc : check_twice(&k);
}

/* -- what changed ---------------------------------------------------------- */
struct summary {
	char *buf;
	size_t cap, len;
	bool is_cut;
};

static void summary_add(struct summary *s, char sign, const char *name)
{
	static const size_t room = sizeof(" ...");
	size_t need = strlen(name) + 2;

	if (s->is_cut || s->len + need + room > s->cap) {
		s->is_cut = true;
		return;
	}
	s->len += (size_t)snprintf(s->buf + s->len, s->cap - s->len, "%s%c%s",
				   s->len ? " " : "", sign, name);
}

static void say_connections(struct summary *s, const struct catalog *before,
			    const struct catalog *after)
{
	for (uint32_t id = 1; id <= CATALOG_CONNECTIONS; id++) {
		const Synod__Definition__Connection *c =
			catalog_connection(after, id);
		const Synod__Definition__Connection *old =
			c ? catalog_connection_named(before, c->name) : NULL;

		if (c && !old)
			summary_add(s, '+', c->name);
		else if (c && !definition_same(&c->base, &old->base))
			summary_add(s, '~', c->name);
	}
	for (uint32_t id = 1; id <= CATALOG_CONNECTIONS; id++) {
		const Synod__Definition__Connection *old =
			catalog_connection(before, id);

		if (old && !catalog_connection_named(after, old->name))
			summary_add(s, '-', old->name);
	}
}

static void say_syncs(struct summary *s, const struct catalog *before,
		      const struct catalog *after)
{
	const Synod__Definition__Definition *d = catalog_definition(after);
	const Synod__Definition__Definition *was = catalog_definition(before);

	for (size_t i = 0; i < d->n_syncs; i++) {
		const Synod__Definition__Sync *now = d->syncs[i];
		const Synod__Definition__Sync *old =
			catalog_sync_named(before, now->name);

		if (!old)
			summary_add(s, '+', now->name);
		else if (!definition_same(&now->base, &old->base))
			summary_add(s, '~', now->name);
	}
	for (size_t i = 0; was && i < was->n_syncs; i++) {
		if (!catalog_sync_named(after, was->syncs[i]->name))
			summary_add(s, '-', was->syncs[i]->name);
	}
}

char *definition_summary(const struct catalog *before,
			 const Synod__Definition__Definition *d, char *buf,
			 size_t cap)
{
	struct summary s = {.buf = buf, .cap = cap};
	struct catalog *after = catalog_of(d);

	CHECK(cap >= 8);
	buf[0] = '\0';
	say_syncs(&s, before, after);
	say_connections(&s, before, after);
	if (s.is_cut)
		snprintf(buf + s.len, cap - s.len, "%s...", s.len ? " " : "");
	catalog_free(after);
	return buf;
}

bool definition_is_numbered(const Synod__Definition__Table *t)
{
	return t->n_fields > 0 && t->fields[0]->is_counted &&
	       (t->n_fields < 2 || !t->fields[1]->is_key);
}

bool definition_is_site(const struct catalog *c, uint32_t id)
{
	const Synod__Definition__Connection *k = catalog_connection(c, id);

	return k && k->list[0];
}

static bool has_hub(const Synod__Definition__Table *t)
{
	for (size_t i = 0; i < t->n_sides; i++) {
		const Synod__Definition__Side *s = t->sides[i];

		if (!s->is_site && s->n_holds == 0 && s->n_where == 0 &&
		    !s->condition[0])
			return true;
	}
	return false;
}

bool definition_has_hub(const Synod__Definition__Sync *s)
{
	for (size_t i = 0; i < s->n_tables; i++)
		if (!has_hub(s->tables[i]))
			return false;
	return true;
}

bool definition_heeds(const struct catalog *c, uint32_t sync_id, uint32_t id,
		      uint32_t other_id)
{
	if (id == other_id || !definition_is_site(c, id) ||
	    !definition_is_site(c, other_id))
		return true;
	const Synod__Definition__Sync *s = catalog_sync(c, sync_id);
	return !s || !s->is_two_way || !definition_has_hub(s);
}
