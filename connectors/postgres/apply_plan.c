#include "connectors/postgres/apply_plan.h"

#include "proto/definition.pb-c.h"
#include "proto/limits.h"

/* The encoded changes of one set. */
#define SET_BYTES_MAX ((size_t)1 << 20)

struct translating {
	struct apply_handle *h;
	bool may_copy;
	struct apply_plan *out;
};

/* COPY knows no ON CONFLICT, and fails where a row exists. So it is for rows of
 * an initial load, into a table whose index would report such a row. */
static bool may_copy(const struct translating *x, const struct apply_set *s)
{
	return x->may_copy && s->target->has_sets &&
	       s->n >= APPLY_COPY_ROWS_MIN &&
	       s->target->schema.key != SCHEMA_KEY_WIDER &&
	       x->h->n_calls >= s->target->no_copy.from &&
	       (s->op == APPLY_READ || s->op == APPLY_READ_OVER);
}

static bool has_array_form(const struct apply_set *s)
{
	return s->target->has_array_sql && !pg_apply_is_move(s->op) &&
	       !pg_apply_has_heir(s->op) && s->op != APPLY_TRUNCATE &&
	       s->op != APPLY_SELECT &&
	       !pg_apply_may_be_bound(s->target, s->rows[0]);
}

static enum apply_form choose_form(const struct translating *x,
				   const struct plan_statement *statement,
				   const struct apply_set *s)
{
	/* Its array form converts the whole table to text. A single delete
	 * scans up to its row, or uses an index. */
	enum { KEYLESS_DELETES_MIN = 32 };

	if (may_copy(x, s))
		return FORM_COPY;
	if (!has_array_form(s))
		return FORM_ROWS;
	if (s->op == APPLY_DELETE_ONE &&
	    (!s->target->lacks_index || s->n < KEYLESS_DELETES_MIN))
		return FORM_ROWS;
	/* Only the row form keeps triggers from firing for an equal row. */
	if (statement->is_atomic &&
	    (s->target->has_sets || s->op != APPLY_READ_OVER))
		return FORM_ARRAYS;
	/* An UPDATE follows its arrays only in a nested loop. */
	if (statement->is_ordered && pg_apply_is_patch(s->op) &&
	    s->target->schema.has_unique && !x->h->forces_nested_loops)
		return FORM_ROWS;
	return s->target->has_sets && s->n >= APPLY_SET_ROWS_MIN ? FORM_ARRAYS
								 : FORM_ROWS;
}

static struct apply_set start_set(struct apply_handle *h,
				  const struct plan_statement *statement,
				  enum apply_op op)
{
	struct apply_target *t = &h->targets[statement->table->place];
	const size_t n_fields = t->table->table->n_fields;
	uint8_t *fields = arena_alloc(&h->arena, n_fields + 1);

	for (size_t i = 0; i < n_fields; i++)
		fields[i] = pg_apply_writes(statement->rows[0], op, t, i);
	return (struct apply_set){.target = t,
				  .op = op,
				  .fields = fields,
				  .rows = statement->rows,
				  .n = statement->n};
}

/* How many of the set's first rows one array statement takes. */
static size_t count_fitting(const struct apply_set *s)
{
	size_t n = 0;

	for (size_t bytes = 0;
	     n < s->n && n < LIMIT_APPLY_GROUP_ROWS && bytes < SET_BYTES_MAX;
	     n++)
		bytes += s->rows[n]->change.whole.len;
	return n;
}

/* Moves the inserts to the end of the statement as far as its order allows, and
 * returns how many of its last rows are worth a set with `inserted`. */
static size_t gather_inserts(struct arena *arena, const struct range_key *key,
			     struct plan_statement *statement)
{
	const struct apply_row *const *rows = statement->rows;
	size_t n = 0;

	for (size_t i = 0; i < statement->n; i++)
		if (pg_ranges_may_cover(key, rows[i]))
			n++;
		else if (statement->is_ordered)
			n = 0;
	if (n < APPLY_RANGE_ROWS_MIN)
		return 0;
	if (statement->is_ordered || n == statement->n)
		return n;
	const struct apply_row **moved =
		arena_alloc(arena, statement->n * sizeof(void *));
	size_t other = 0, insert = statement->n - n;

	for (size_t i = 0; i < statement->n; i++)
		moved[pg_ranges_may_cover(key, rows[i]) ? insert++ : other++] =
			rows[i];
	statement->rows = moved;
	return n;
}

/* key: of a statement of inserts; otherwise NULL. */
static void add_sets(const struct translating *x,
		     const struct plan_statement *statement,
		     const struct range_key *key)
{
	struct apply_plan *out = x->out;
	struct apply_set rest =
		start_set(x->h, statement, pg_apply_op_of(statement->rows[0]));

	rest.form = choose_form(x, statement, &rest);
	out->is_plain &= rest.form == FORM_ROWS;
	out->has_copy |= rest.form == FORM_COPY;
	while (rest.n) {
		struct apply_set *s = &out->sets[out->n++];

		*s = rest;
		if (rest.form == FORM_ARRAYS && !statement->is_atomic)
			s->n = count_fitting(&rest);
		if (key)
			s->inserted = pg_ranges_cover(*key, s->rows, s->n,
						      &x->h->arena);
		rest.rows += s->n;
		rest.n -= s->n;
	}
}

static void add_statement(const struct translating *x,
			  const struct plan_statement *statement)
{
	const struct apply_target *t = &x->h->targets[statement->table->place];
	struct plan_statement others = *statement, inserts = *statement;
	struct range_key key = {0};

	inserts.n = 0;
	/* Without forces_nested_loops, a probe could scan the table. */
	if (!statement->is_atomic && t->has_sets && x->h->forces_nested_loops &&
	    pg_apply_op_of(statement->rows[0]) == APPLY_PUT) {
		key = pg_ranges_find_key(t);
		inserts.n = gather_inserts(&x->h->arena, &key, &others);
	}
	x->out->needs_guard |= others.rows != statement->rows;
	others.n -= inserts.n;
	inserts.rows = others.rows + others.n;
	if (others.n)
		add_sets(x, &others, NULL);
	if (inserts.n)
		add_sets(x, &inserts, &key);
}

static void add_lock(const struct translating *x,
		     const struct plan_statement *lock)
{
	struct apply_set s = start_set(x->h, lock, APPLY_LOCK);

	if (!s.target->has_array_sql)
		return;
	s.form = FORM_ARRAYS;
	x->out->sets[x->out->n++] = s;
	x->out->is_plain = false;
}

/* The guard would add to the latency of a small group, which has little to gain
 * from the model anyway. */
int pg_apply_plan(struct apply_handle *h, const struct apply_group *g,
		  bool may_copy, struct apply_plan *out, struct err *e)
{
	const bool is_large = g->n >= APPLY_SET_ROWS_MIN;
	const struct plan_request request = {
		.model = h->model,
		.rows = g->rows,
		.n = g->n,
		.mode = is_large ? DEPENDENCIES_MERGE : DEPENDENCIES_CAUTIOUS};
	const struct translating x = {h, may_copy, out};
	struct plan plan;

	*out = (struct apply_plan){.is_plain = true};
	if (g->n < 2)
		return 0;
	const int error = plan_make(&request, &h->arena, &plan, e);

	if (error)
		return error;
	*out = (struct apply_plan){
		.sets = arena_alloc(&h->arena, (plan.n_rows + plan.n_locks) *
						       sizeof *out->sets),
		.is_plain = plan.is_log_order,
		.has_triggers = is_large && plan.has_triggers,
		.needs_guard = is_large && !plan.is_log_order};
	for (size_t i = 0; i < plan.n_locks; i++)
		add_lock(&x, &plan.locks[i]);
	for (size_t i = 0; i < plan.n_statements; i++)
		add_statement(&x, &plan.statements[i]);
	return 0;
}
