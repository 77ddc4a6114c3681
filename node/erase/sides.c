/* Reads the sides of a table, each time in a session of its own. */
#include <stdlib.h>
#include <strings.h>

#include "base/check.h"
#include "connectors/common/table/recovery.h"
#include "connectors/common/tracking/tracking.h"
#include "connectors/interface/connector.h"
#include "node/erase/inner.h"
#include "proto/definition.pb-c.h"

enum { FIND_KEYS = 200, SCAN_ROWS = 1000 };

static const struct connector *connector_of(const struct erase_side *s)
{
	if (!s->table->is_current)
		return NULL;
	return tracking_plain(task_connector(&s->w->spec, &s->w->ports,
					     s->side->connection_id));
}

enum erase_side_kind erase_side_kind(const struct erase_side *s)
{
	const struct connector *k = connector_of(s);

	if (k && k->traits.is_on_one_host &&
	    (k->traits.wants_versions || k->traits.keeps_no_rows))
		return SIDE_FILES;
	return recovery_can_read(k,
				 catalog_connection(s->table->catalog,
						    s->side->connection_id),
				 s->side)
		       ? SIDE_READABLE
		       : SIDE_MESSAGES;
}

const char *erase_side_name(const struct erase_side *s)
{
	return catalog_name(s->table->catalog, s->side->connection_id, "?");
}

bool erase_side_maps(const Synod__Definition__Side *side, uint32_t field)
{
	for (size_t i = 0; i < side->n_mappings; i++)
		if (side->mappings[i]->field == field)
			return true;
	return !side->columns[field][0];
}

/* The text of a query's error is left out, because it can quote a key. */
static bool close_side(const struct erase_side *s, struct link_reader *r,
		       int rc, const struct err *e)
{
	const connection_set bit = catalog_bit(s->side->connection_id);

	if (rc) {
		s->table->unread |= bit;
		if (!r->handle && (rc == ERR_NETWORK || rc == ERR_TIMEOUT))
			s->w->unreachable |= bit;
		erase_warn(
			s->w,
			erase_text(
				s->w, "could not read %s in %s%s: %s",
				s->side->table, erase_side_name(s),
				s->w->id
					? ""
					: ", so dependent rows may have been missed",
				r->handle ? err_sentence(rc) : e->text));
	}
	link_reader_close(r);
	return rc == 0;
}

static bool open_side(const struct erase_side *s, struct link_reader *r)
{
	struct err e = {0};

	s->table->unread |= s->w->unreachable;
	if (erase_side_kind(s) != SIDE_READABLE ||
	    (s->table->unread & catalog_bit(s->side->connection_id)))
		return false;
	int rc = link_reader_open(r, &s->w->readers, s->table->entry, s->side,
				  &e);

	/* A marked row still has the values that are to be erased. */
	r->spec.connector = tracking_plain(r->spec.connector);
	if (rc == 0)
		rc = link_reader_connect(r, &e);
	if (r->rules.deactivates)
		s->table->deactivating |= catalog_bit(s->side->connection_id);
	return rc == 0 || close_side(s, r, rc, &e);
}

bool erase_side_find(const struct erase_side *s, enum erase_verdict verdict,
		     const struct reader_sink *sink)
{
	const struct erase_table *t = s->table;
	struct link_reader r;
	struct err e = {0};
	int rc = 0;

	if (!open_side(s, &r))
		return false;
	const struct connector *k = r.spec.connector;

	for (size_t i = 0; rc == 0 && i < t->n_rows;) {
		struct bytes keys[FIND_KEYS];
		size_t n = 0;

		for (; n < FIND_KEYS && i < t->n_rows; i++)
			if (t->rows[i]->verdict == verdict &&
			    connector_may_have_key(k, t->rows[i]->key))
				keys[n++] = t->rows[i]->key;
		rc = link_reader_connect(&r, &e);
		if (rc == 0 && n)
			rc = k->read.find(r.handle, keys, n, sink, &e);
	}
	return close_side(s, &r, rc, &e);
}

bool erase_side_find_missing(const struct erase_side *s,
			     struct erase_row **asked,
			     const struct reader_sink *sink)
{
	const struct erase_table *t = s->table;
	const struct connector *k = connector_of(s);
	const size_t n = t->n_rows; /* the sink may add rows */
	struct link_reader r;
	struct err e = {0};
	int rc = 0;

	if (!k || !k->read.find_by || !open_side(s, &r))
		return false;
	for (size_t i = 0; rc == 0 && i < n; i++) {
		struct erase_row *row = t->rows[i];

		if (row->verdict != ROW_CANDIDATE ||
		    (row->present & t->entry->sources) ||
		    !connector_may_have_key(k, row->key))
			continue;
		*asked = row;
		if ((rc = link_reader_connect(&r, &e)) == 0)
			rc = r.spec.connector->read.find(r.handle, &row->key, 1,
							 sink, &e);
	}
	return close_side(s, &r, rc, &e);
}

/* Decodes the next new tuples after *last. Returns how many. */
static size_t read_tuples(const struct erase_edge *edge, struct bytes *last,
			  struct value *out)
{
	struct bytes tuple, state;
	size_t n = 0;

	while (n < READER_TUPLES_MAX &&
	       map_seek(edge->tuples, *last, true, &tuple, &state)) {
		struct value_reader in = value_reader(tuple);

		*last = tuple;
		if (state.data[0] != TUPLE_NEW)
			continue;
		while (in.at != in.end && value_read(&in, out))
			out++;
		n++;
	}
	return n;
}

bool erase_side_search(const struct erase_side *s,
		       const struct erase_edge *edge,
		       const struct reader_sink *sink)
{
	const struct connector *k = connector_of(s);
	uint32_t fields[ROW_DEPS_COLUMNS];
	struct reader_match match = {.fields = fields,
				     .max_rows = ERASE_ROWS_MAX + 1};
	struct bytes last = {0};
	struct link_reader r;
	struct err e = {0};
	int rc = 0;

	for (size_t i = 0; i < edge->n; i++) {
		if (edge->to_terms[i].constant)
			continue;
		if (erase_side_maps(s->side, edge->to_terms[i].field))
			return false;
		fields[match.n++] = edge->to_terms[i].field;
	}
	if (!match.n || !k || !k->read.find_by || !open_side(s, &r))
		return false;
	struct value *values =
		mem_zero(READER_TUPLES_MAX * match.n, sizeof *values);

	match.values = values;
	while (rc == 0 && s->w->n_rows <= ERASE_ROWS_MAX &&
	       (match.n_tuples = read_tuples(edge, &last, values)))
		if ((rc = link_reader_connect(&r, &e)) == 0)
			rc = r.spec.connector->read.find_by(r.handle, &match,
							    sink, &e);
	free(values);
	return close_side(s, &r, rc, &e);
}

bool erase_side_scan(const struct erase_side *s, const struct reader_sink *sink)
{
	struct link_reader r;
	struct err e = {0};
	int rc = 1;

	if (!open_side(s, &r))
		return false;
	while (rc > 0 && (rc = link_reader_connect(&r, &e)) == 0)
		rc = r.spec.connector->read.next(r.handle, SCAN_ROWS, sink, &e);
	return close_side(s, &r, rc, &e);
}

/* -- foreign keys ---------------------------------------------------------- */
static void take_foreign_key(void *ctx, const char *child, const char *parent,
			     bool has_action)
{
	struct foreign_keys *all = ctx;

	*foreign_keys_add(all) = (struct foreign_key){
		.child_name = arena_strdup(all->arena, child),
		.parent_name = arena_strdup(all->arena, parent),
		.on_delete = has_action ? FOREIGN_KEY_CASCADE
					: FOREIGN_KEY_NO_ACTION};
}

/* SQLite keeps the case in which a foreign key spells its table. */
static bool is_parent(const struct erase_side *s, const struct foreign_key *key)
{
	const struct connector *k = connector_of(s);

	if (!k || !key->parent_name)
		return false;
	return k->kind == NATIVE_SQLITE
		       ? strcasecmp(key->parent_name, s->side->table) == 0
		       : strcmp(key->parent_name, s->side->table) == 0;
}

static int describe_referrer(const struct erase_side *s,
			     const struct link_reader *r,
			     const struct foreign_key *listed,
			     struct foreign_keys *out, struct err *e)
{
	struct connector_look look = {.name = listed->child_name,
				      .wants_keys = true};
	const struct connector *k = connector_of(s);
	const size_t n_before = out->n;

	CHECK(k);
	if (k->describe_all(&r->spec.target, &look, 1, out->arena, e))
		return e->code;
	for (size_t i = 0; !look.code && i < look.schema.n_keys; i++) {
		struct foreign_key key = look.schema.keys[i];

		key.child_name = listed->child_name;
		if (is_parent(s, &key))
			*foreign_keys_add(out) = key;
	}
	if (out->n == n_before)
		*foreign_keys_add(out) = *listed;
	return 0;
}

bool erase_side_referrers(const struct erase_side *s, struct foreign_keys *out)
{
	const struct connector *k = connector_of(s);
	struct foreign_keys *all = &s->w->foreign_keys[s->side->connection_id];
	const struct apply_referrers sink = {all, take_foreign_key};
	struct reader_handle *plain = NULL;
	struct link_reader r;
	struct err e = {0};
	int rc = 0;

	if (!k || !k->read.referrers || !open_side(s, &r))
		return false;
	if (!all->arena) {
		/* A reader that translates references cannot list them. */
		all->arena = &s->w->arena;
		if (r.spec.connector != k)
			rc = k->read.open(&r.spec.target, &r.table, &plain, &e);
		if (rc == 0)
			rc = k->read.referrers(plain ? plain : r.handle, &sink,
					       &e);
		k->read.close(plain);
	}
	for (size_t i = 0; rc == 0 && i < all->n; i++)
		if (is_parent(s, &all->list[i]))
			rc = describe_referrer(s, &r, &all->list[i], out, &e);
	return close_side(s, &r, rc, &e);
}
