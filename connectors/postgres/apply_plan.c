#include "connectors/postgres/apply_plan.h"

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

/* False: the table's own key is not a single integer. */
static bool find_integer_key(const struct apply_target *t, size_t *out)
{
	const Synod__Definition__Table *table = t->table->table;
	size_t n_keys = 0;

	for (size_t i = 0; i < table->n_fields; i++)
		if (table->fields[i]->is_key && n_keys++ == 0)
			*out = i;
	return n_keys == 1 && t->schema.key == SCHEMA_KEY_OWN &&
	       t->columns[*out] && t->columns[*out]->type == VALUE_INT64;
}

static bool is_integer_insert(const struct apply_row *row, size_t field)
{
	return (row->is_insert || row->change.is_insert) &&
	       field < row->change.n_values &&
	       row->values[field].state == VALUE_SET &&
	       row->values[field].type == VALUE_INT64;
}

/* How many of the statement's last rows are worth a set with `inserted`. Keys
 * from a sequence sort last. Without forces_nested_loops, the look at their
 * range could scan the table. */
static size_t count_last_inserts(const struct translating *x,
				 const struct plan_statement *statement,
				 size_t *key_field)
{
	const struct apply_target *t = &x->h->targets[statement->table->place];
	size_t n = 0;

	if (statement->is_atomic || !t->has_sets ||
	    !x->h->forces_nested_loops ||
	    pg_apply_op_of(statement->rows[0]) != APPLY_PUT ||
	    !find_integer_key(t, key_field))
		return 0;
	while (n < statement->n &&
	       is_integer_insert(statement->rows[statement->n - 1 - n],
				 *key_field))
		n++;
	return n >= APPLY_RANGE_ROWS_MIN ? n : 0;
}

static const struct apply_range *
find_range(struct arena *arena, const struct apply_set *s, size_t field)
{
	struct apply_range range = {field, INT64_MAX, INT64_MIN};

	for (size_t i = 0; i < s->n; i++) {
		const int64_t key = s->rows[i]->values[field].i64;

		if (key < range.min)
			range.min = key;
		if (key > range.max)
			range.max = key;
	}
	return arena_copy(arena, &range, sizeof range);
}

/* key_field: of a statement of inserts; otherwise NULL. */
static void add_sets(const struct translating *x,
		     const struct plan_statement *statement,
		     const size_t *key_field)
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
		if (key_field)
			s->inserted = find_range(&x->h->arena, s, *key_field);
		rest.rows += s->n;
		rest.n -= s->n;
	}
}

static void add_statement(const struct translating *x,
			  const struct plan_statement *statement)
{
	struct plan_statement others = *statement, inserts = *statement;
	size_t key_field = 0;

	inserts.n = count_last_inserts(x, statement, &key_field);
	others.n -= inserts.n;
	inserts.rows += others.n;
	if (others.n)
		add_sets(x, &others, NULL);
	if (inserts.n)
		add_sets(x, &inserts, &key_field);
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
