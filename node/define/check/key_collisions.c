/* Detects tables whose sides have generated their keys independently. The same
 * key then identifies different rows, and the initial load would merge them. A
 * sample of the rows with common keys is compared, and if too many are
 * unrelated, the operator has to choose the winning side.
 *
 * A copy that was modified later also differs. It is recognized because some
 * distinguishing column of each row is still equal. */
#include <stdlib.h>
#include <string.h>
#include <strings.h>

#include "base/clock.h"
#include "base/digest.h"
#include "connectors/common/constraint/foreign_key.h"
#include "connectors/common/value/canonical.h"
#include "connectors/interface/connector.h"
#include "connectors/interface/read.h"
#include "node/define/check/internal.h"
#include "proto/level.h"
#include "proto/lookup.h"

enum {
	ROWS = 84, /* rows sampled per table: 4 + 16 + 64 */
	/* The plan fails if at least one in SHARE common keys collides. */
	SHARE = 4,
	/* This limits the time for all tables. The rest get a warning. */
	LOOK_MS = 8000,
};

static const char unseen[] =
	"could not check whether rows with the same generated key on two sides are the same row; "
	"where they are not, one of the two is lost; "
	"set 'initial: { authority: ... }' to choose the winning side";

/* The sampled keys, with a digest of each value, or 0 if there is no value. */
struct sample {
	struct arena arena;
	size_t n, n_fields;
	size_t unique; /* a field that could be the key; 0: there is none */
	struct bytes keys[ROWS];
	/* there[i] is NULL if the other side lacks the row. */
	uint64_t *here[ROWS], *there[ROWS];
};

/* -- reading the sample ---------------------------------------------------- */

static uint64_t value_digest(const struct value *value)
{
	struct value_buf buf = {0};
	struct arena arena;
	uint64_t digest = 0;

	if (value->state != VALUE_SET)
		return 0;
	arena_init(&arena, 256);
	const struct value worth = canonical_value(value, &arena);
	if (worth.state == VALUE_SET) {
		value_write(&buf, &worth);
		digest = digest64(buf.data, buf.len);
	}
	value_buf_free(&buf);
	arena_free(&arena);
	return digest;
}

static uint64_t *digests_of(struct sample *s, const struct reader_row *row)
{
	uint64_t *out = arena_alloc(&s->arena, s->n_fields * sizeof *out);

	for (size_t i = 0; i < s->n_fields; i++)
		out[i] = i < row->n_values ? value_digest(&row->values[i]) : 0;
	return out;
}

static void take_here(void *ctx, const struct reader_row *row)
{
	struct sample *s = ctx;

	if (s->n == ROWS || !row->is_in)
		return;
	s->keys[s->n] = (struct bytes){
		arena_copy(&s->arena, row->key.data, row->key.len),
		row->key.len};
	s->here[s->n++] = digests_of(s, row);
}

static void take_there(void *ctx, const struct reader_row *row)
{
	struct sample *s = ctx;

	for (size_t i = 0; i < s->n && row->is_in; i++)
		if (bytes_compare(s->keys[i], row->key) == 0)
			s->there[i] = digests_of(s, row);
}

/*
 * Reads a side's first rows if the sample is empty, and otherwise its rows with
 * the sampled keys.
 */
static int read_sample(struct compile *c, struct compile_connection *k,
		       const Synod__Definition__Table *t, struct sample *s)
{
	bool is_first = s->n == 0;
	const struct reader_sink sink = {s, is_first ? take_here : take_there};
	struct err e = {0};

	int rc = compile_open_reader(c, k, compile_table_of(k, t->id));
	if (rc)
		return rc;
	if (is_first)
		do
			rc = k->connector->read.next(k->reader, ROWS, &sink,
						     &e);
		while (rc == 1 && s->n < ROWS);
	else
		rc = k->connector->read.find(k->reader, s->keys, s->n, &sink,
					     &e);
	return rc < 0 ? rc : 0;
}

/* -- comparing rows -------------------------------------------------------- */

static bool is_number(uint32_t type)
{
	return type == VALUE_INT64 || type == VALUE_UINT64 ||
	       type == VALUE_DECIMAL;
}

/*
 * Does the field distinguish rows? Each row is compared with the next row of
 * the other side, and at most a tenth of these unrelated pairs may be equal.
 */
static bool is_distinguishing(const struct sample *s, size_t field)
{
	size_t n = 0, n_equal = 0, last = s->n;

	for (size_t i = 0; i < s->n; i++) {
		if (!s->there[i])
			continue;
		n_equal += last < s->n && s->here[last][field] &&
			   s->here[last][field] == s->there[i][field];
		last = i;
		n++;
	}
	return n_equal * 10 <= n;
}

/*
 * Lists the distinguishing fields. Numeric fields are used only if there are no
 * others, because both sides may have counted them up from one.
 */
static size_t find_distinguishing(const struct sample *s,
				  const Synod__Definition__Table *t,
				  size_t *out)
{
	size_t n = 0;

	for (int numbers = 0; numbers < 2 && n == 0; numbers++)
		for (size_t i = 1; i < t->n_fields; i++)
			if (!t->fields[i]->is_retired &&
			    !lookup_is_mapped(t, i) &&
			    is_number(t->fields[i]->type) == (numbers == 1) &&
			    is_distinguishing(s, i))
				out[n++] = i;
	return n;
}

static bool may_be_key(const struct connector_schema *schema, const char *name)
{
	bool is_unique = false;

	for (size_t i = 0; i < schema->n_keys; i++) {
		const struct foreign_key *r = &schema->keys[i];

		is_unique |= !r->parent_name && r->n == 1 &&
			     strcasecmp(r->columns[0], name) == 0;
	}
	for (size_t i = 0; is_unique && i < schema->n; i++)
		if (strcasecmp(schema->columns[i].name, name) == 0)
			return !schema->columns[i].is_nullable;
	return false;
}

static bool is_unique_everywhere(struct compile *c,
				 const Synod__Definition__Table *t,
				 size_t field)
{
	for (size_t i = 0; i < t->n_sides; i++) {
		const Synod__Definition__Side *side = t->sides[i];
		struct compile_connection *k =
			compile_connection_of(c, side->connection_id);

		if (!k || k->stand_in || !k->connector->read.open_beside)
			return false;
		const struct connector_look *look =
			compile_fetch_keys(c, k, side->table);

		if (!look || !may_be_key(&look->schema, side->columns[field]))
			return false;
	}
	return true;
}

/* Returns the first field that is unique and NOT NULL on all sides, or 0. */
static size_t find_unique(struct compile *c, const Synod__Definition__Table *t)
{
	if (c->env->level < LEVEL_REFERENCES)
		return 0;
	for (size_t i = 1; i < t->n_fields; i++)
		if (!t->fields[i]->is_retired && !lookup_is_mapped(t, i) &&
		    is_unique_everywhere(c, t, i))
			return i;
	return 0;
}

/*
 * A difference in a unique field counts even if other values are equal, because
 * unrelated rows can share a value such as a name.
 */
static bool differs_in_unique(const struct sample *s, size_t row)
{
	return s->unique && s->here[row][s->unique] != s->there[row][s->unique];
}

/* Counts the keys that identify unrelated rows, out of *n_both common keys. */
static size_t count_collisions(struct sample *s,
			       const Synod__Definition__Table *t,
			       size_t *n_both)
{
	size_t *fields = arena_alloc(&s->arena, s->n_fields * sizeof *fields);
	size_t n = find_distinguishing(s, t, fields), n_collisions = 0;

	*n_both = 0;
	for (size_t i = 0; i < s->n; i++) {
		size_t n_equal = 0, n_other = 0;
		if (!s->there[i])
			continue;
		for (size_t j = 0; j < n; j++) {
			uint64_t a = s->here[i][fields[j]];
			uint64_t b = s->there[i][fields[j]];
			n_equal += a && a == b;
			n_other += a && b && a != b;
		}
		n_collisions +=
			(n_other && !n_equal) || differs_in_unique(s, i);
		++*n_both;
	}
	return n_collisions;
}

/* -- reporting ------------------------------------------------------------- */

static void report_collisions(struct compile *c, const struct merged_table *m,
			      size_t unique, size_t n_collisions, size_t n_both)
{
	const char *key = unique ? m->table->sides[0]->columns[unique] : NULL;
	const char *lost = line_format(
		c->plan,
		"keys that exist on both sides identify different rows: one row of each pair would be lost, "
		"and its references would point to the other; "
		"%srenumber one side first, or choose the winning side in the definition%s",
		key ? line_format(
			      c->plan,
			      "to keep both, "
			      "match the rows with 'key: %s' and add 'references' to the columns that hold their IDs; "
			      "otherwise ",
			      key)
		    : "",
		key ? " with 'initial: { authority: ... }'" : "");
	const char *table = m->table->sides[0]->table;
	struct define_change *change = line_add(
		c->plan, LINE_FAILED, of_sync(m->sync->name),
		"%s: %zu of %zu %s", table, n_collisions, n_both, lost);

	change->table = table;
	change->shape = lost;
	change->needs_authority = true;
	change->repair =
		key ? line_format(c->plan, "key: %s", key)
		    : line_format(c->plan, "initial: { authority: %s }",
				  lookup_connection_name(
					  c->out, m->sync->connection_ids[0]));
}

/* Compares the first side that has rows with each later side. */
static int sample_table(struct compile *c, const struct merged_table *m,
			struct sample *s)
{
	int rc = 0;

	s->n_fields = m->table->n_fields;
	for (size_t i = 0; i < c->out->n_connections && !rc; i++) {
		struct compile_connection *k = &c->connections[i];
		size_t n_both, n_before = s->n;
		if (k->stand_in || !compile_table_of(k, m->table->id))
			continue;
		memset(s->there, 0, sizeof s->there);
		rc = read_sample(c, k, m->table, s);
		s->unique = rc || !n_before ? 0 : find_unique(c, m->table);
		size_t n_collisions =
			rc || !n_before
				? 0
				: count_collisions(s, m->table, &n_both);
		if (n_collisions && n_collisions * SHARE >= n_both) {
			report_collisions(c, m, s->unique, n_collisions,
					  n_both);
			break;
		}
	}
	return rc;
}

void check_key_collisions(struct compile *c)
{
	const struct clock clock = clock_system();
	int64_t until_us = clock_mono_us(&clock) + (int64_t)LOOK_MS * 1000;
	struct sample *s = mem_zero(1, sizeof *s);

	/* A failed check may explain a read error, so do not warn then. */
	bool is_ready = c->plan->n_failed == 0;
	for (size_t i = 0; i < c->n_merges; i++) {
		const struct merged_table *m = &c->merges[i];
		arena_init(&s->arena, 16384);
		s->n = 0;
		if ((clock_mono_us(&clock) > until_us ||
		     sample_table(c, m, s)) &&
		    is_ready)
			line_warn(c->plan, of_sync(m->sync->name),
				  m->table->sides[0]->table, unseen);
		arena_free(&s->arena);
	}
	free(s);
}
