#include "tests/unit/planner/world.h"

#include <inttypes.h>
#include <stdlib.h>

#include "proto/definition.pb-c.h"
#include "tests/unit/unit.h"
#include "tests/unit/values.h"

/* MySQL refuses deeper cascades. */
enum { DEPTH_MAX = 10, ROWS_MAX = WORLD_TABLES * WORLD_IDS };

const char *const world_table_names[WORLD_TABLES] = {"t0", "t1", "t2", "t3"};
const char *const world_column_names[WORLD_COLUMNS] = {"id", "code", "owner",
						       "other", "payload"};

struct edit {
	enum change_op op;
	size_t table;
	int64_t id, old_id;
	int64_t values[WORLD_COLUMNS];
	bool is_told[WORLD_COLUMNS];
};

uint64_t world_choose_seed(void)
{
	const char *text = getenv("SYNOD_SEED");
	uint64_t seed;

	rng_entropy(&seed, sizeof seed);
	seed = text ? strtoull(text, NULL, 10) : seed % 1000000000;
	print_message("SYNOD_SEED=%" PRIu64 "\n", seed);
	return seed;
}

/* -- the database ---------------------------------------------------------- */
struct execution {
	const struct world *w;
	const struct world_database *before;
	struct world_database *d;
	int depth;
};

static size_t count_rows(const struct world_database *d, size_t table,
			 enum world_column column, int64_t value)
{
	size_t n = 0;

	for (int64_t id = 1; id <= WORLD_IDS; id++)
		n += d->rows[table][id][ID] &&
		     d->rows[table][id][column] == value;
	return n;
}

static bool cascade(struct execution *x, size_t table, const int64_t *old,
		    const int64_t *now);

static bool act_on_child(struct execution *x, const struct world_key *k,
			 int64_t *row, const int64_t *parent)
{
	const enum foreign_key_action action =
		parent ? k->on_update : k->on_delete;
	int64_t gone[WORLD_COLUMNS];

	if (action == FOREIGN_KEY_SET_NULL || parent) {
		row[k->column] = action == FOREIGN_KEY_SET_NULL
					 ? 0
					 : parent[k->parent_column];
		return true;
	}
	memcpy(gone, row, sizeof gone);
	memset(row, 0, sizeof gone);
	x->depth++;
	const bool is_done =
		x->depth < DEPTH_MAX && cascade(x, k->child, gone, NULL);

	x->depth--;
	return is_done;
}

/* The row was `old`, and is `now` or, if that is NULL, gone. Databases run the
 * actions in different orders, so a key without one counts the children that
 * existed before the statement. */
static bool cascade(struct execution *x, size_t table, const int64_t *old,
		    const int64_t *now)
{
	for (size_t i = 0; i < x->w->n_keys; i++) {
		const struct world_key *k = &x->w->keys[i];
		const int64_t was = old[k->parent_column];

		if (k->parent != table || !was ||
		    (now && now[k->parent_column] == was))
			continue;
		if ((now ? k->on_update : k->on_delete) ==
			    FOREIGN_KEY_NO_ACTION &&
		    count_rows(x->before, k->child, k->column, was))
			return false;
		for (int64_t id = 1; id <= WORLD_IDS; id++) {
			int64_t *row = x->d->rows[k->child][id];

			if (row[ID] && row[k->column] == was &&
			    !act_on_child(x, k, row, now))
				return false;
		}
	}
	return true;
}

static bool is_valid(const struct world *w, const struct world_database *d,
		     size_t table, const int64_t *row)
{
	const enum world_unique unique = w->uniques[table];

	for (size_t i = 0; i < w->n_keys; i++) {
		const struct world_key *k = &w->keys[i];

		if (k->child == table && row[k->column] &&
		    !count_rows(d, k->parent, k->parent_column, row[k->column]))
			return false;
	}
	if (unique == UNIQUE_NONE || !row[CODE] ||
	    (unique == UNIQUE_CODE_AND_OWNER && !row[OWNER]))
		return true;
	for (int64_t id = 1; id <= WORLD_IDS; id++) {
		const int64_t *other = d->rows[table][id];

		if (other != row && other[CODE] == row[CODE] &&
		    (unique == UNIQUE_CODE || other[OWNER] == row[OWNER]))
			return false;
	}
	return true;
}

static bool execute(const struct world *w, struct world_database *d,
		    const struct edit *e)
{
	const struct world_database before = *d;
	struct execution x = {.w = w, .before = &before, .d = d};
	const bool is_move = e->op == CHANGE_MOVE;
	const int64_t *old = before.rows[e->table][is_move ? e->old_id : e->id];
	int64_t *row = d->rows[e->table][e->id], now[WORLD_COLUMNS];

	if ((!old[ID] && (e->op == CHANGE_PATCH || is_move)) ||
	    (is_move && row[ID]))
		return false;
	memset(d->rows[e->table][old[ID]], 0, sizeof now);
	for (size_t i = 0; i < WORLD_COLUMNS && e->op != CHANGE_DELETE; i++)
		row[i] = now[i] = e->is_told[i] ? e->values[i] : old[i];
	const bool is_done = e->op == CHANGE_DELETE
				     ? cascade(&x, e->table, old, NULL)
				     : cascade(&x, e->table, old, now) &&
					       is_valid(w, d, e->table, row);

	if (!is_done)
		*d = before;
	return is_done;
}

static int64_t id_of(struct bytes key)
{
	struct value v = {0};

	return key.len && change_key_values(key, &v, 1) == 1 ? v.i64 : 0;
}

bool world_write(const struct world *w, struct world_database *d,
		 const struct change *c, const struct value *values)
{
	struct edit e = {.op = c->op,
			 .table = c->table_id - 1,
			 .id = id_of(c->key),
			 .old_id = id_of(c->old_key)};

	for (size_t i = 0; i < c->n_values; i++) {
		e.is_told[i] = value_is_told(&values[i]);
		e.values[i] = values[i].state == VALUE_SET ? values[i].i64 : 0;
	}
	return execute(w, d, &e);
}

/* -- schemas --------------------------------------------------------------- */
static void define_table(struct world *w, size_t place)
{
	struct arena *arena = &w->arena;
	Synod__Definition__Table *t = arena_alloc(arena, sizeof *t);
	Synod__Definition__Side *side = arena_alloc(arena, sizeof *side);

	synod__definition__table__init(t);
	synod__definition__side__init(side);
	t->id = (uint32_t)place + 1;
	t->name = side->table = arena_strdup(arena, world_table_names[place]);
	t->n_fields = side->n_columns = WORLD_COLUMNS;
	t->fields = arena_zero(arena, WORLD_COLUMNS, sizeof(void *));
	side->columns = arena_zero(arena, WORLD_COLUMNS, sizeof(void *));
	for (size_t i = 0; i < WORLD_COLUMNS; i++) {
		t->fields[i] = arena_alloc(arena, sizeof **t->fields);
		synod__definition__field__init(t->fields[i]);
		t->fields[i]->type = VALUE_INT64;
		t->fields[i]->is_key = i == ID;
		side->columns[i] = arena_strdup(arena, world_column_names[i]);
	}
	w->tables[place] = (struct connector_table){.table = t, .side = side};
}

/* Most keys lead to an earlier table, and the others make self-references and
 * cycles. MySQL cascades no update back into its own table. */
static void add_key(struct world *w, size_t child, enum world_column column)
{
	struct rng *r = &w->rng;
	const bool is_any = child == 0 || rng_chance(r, 0.25);
	const size_t parent = rng_below(r, is_any ? WORLD_TABLES : child);
	const bool is_by_code = column == OTHER && parent != child &&
				w->uniques[parent] == UNIQUE_CODE &&
				rng_chance(r, 0.5);

	w->keys[w->n_keys++] = (struct world_key){
		.child = child,
		.parent = parent,
		.column = column,
		.parent_column = is_by_code ? CODE : ID,
		.on_delete = (enum foreign_key_action)rng_below(r, 3),
		.on_update = (enum foreign_key_action)rng_below(r, 3)};
}

struct world *world_new(uint64_t seed)
{
	struct world *w = mem_zero(1, sizeof *w);

	rng_init(&w->rng, seed);
	arena_init(&w->arena, 1 << 16);
	w->n_ids = rng_chance(&w->rng, 0.5) ? WORLD_IDS : 6;
	w->logs_cascades = rng_chance(&w->rng, 0.5);
	w->marks_inserts = rng_chance(&w->rng, 0.8);
	for (size_t i = 0; i < WORLD_TABLES; i++) {
		define_table(w, i);
		w->uniques[i] = (enum world_unique)rng_below(&w->rng, 3);
	}
	for (size_t i = 0; i < WORLD_TABLES; i++) {
		if (rng_chance(&w->rng, i ? 0.8 : 0.2))
			add_key(w, i, OWNER);
		if (rng_chance(&w->rng, 0.3))
			add_key(w, i, OTHER);
	}
	return w;
}

void world_free(struct world *w)
{
	arena_free(&w->arena);
	free(w);
}

static void list_keys(const struct world *w, struct foreign_keys *keys)
{
	for (size_t i = 0; i < w->n_keys; i++) {
		const struct world_key *k = &w->keys[i];

		*foreign_keys_add(keys) = (struct foreign_key){
			.child = &w->tables[k->child],
			.parent = &w->tables[k->parent],
			.parent_name = world_table_names[k->parent],
			.n = 1,
			.columns = {world_column_names[k->column]},
			.parent_columns =
				{world_column_names[k->parent_column]},
			.on_delete = k->on_delete,
			.on_update = k->on_update};
	}
	for (size_t i = 0; i < WORLD_TABLES; i++)
		if (w->uniques[i] != UNIQUE_NONE)
			*foreign_keys_add(keys) = (struct foreign_key){
				.child = &w->tables[i],
				.n = w->uniques[i] == UNIQUE_CODE ? 1 : 2,
				.columns = {"code", "owner"}};
}

const struct model *world_model(struct world *w)
{
	struct model_facts facts[WORLD_TABLES];
	struct foreign_keys keys = {.arena = &w->arena};

	for (size_t i = 0; i < WORLD_TABLES; i++) {
		bool *is_exact = arena_alloc(&w->arena, WORLD_COLUMNS);

		for (size_t j = 0; j < WORLD_COLUMNS; j++)
			is_exact[j] = j == ID || rng_chance(&w->rng, 0.9);
		facts[i] = (struct model_facts){.table = &w->tables[i],
						.is_exact = is_exact,
						.has_exact_key = true,
						.has_only_fields = true,
						.needs_lock_order = true};
	}
	list_keys(w, &keys);
	return model_build(facts, WORLD_TABLES, &keys, &w->arena);
}

/* -- histories ------------------------------------------------------------- */
struct log {
	struct world *w;
	struct apply_row *rows;
	size_t n;
};

static struct edit draw_edit(struct world *w)
{
	struct rng *r = &w->rng;
	struct edit e = {.op = CHANGE_PUT,
			 .table = rng_below(r, WORLD_TABLES),
			 .id = rng_range(r, 1, w->n_ids)};
	const int64_t *row = w->source.rows[e.table][e.id];
	const uint64_t dice = rng_below(r, 100);

	if (row[ID] && dice < 45)
		e.op = dice < 15 ? CHANGE_DELETE : CHANGE_PATCH;
	if (row[ID] && dice == 99 && w->has_key_changes) {
		e.op = CHANGE_MOVE;
		e.old_id = e.id;
		e.id = rng_range(r, 1, w->n_ids);
	}
	for (size_t i = 0; i < WORLD_COLUMNS; i++) {
		const bool is_changed =
			!row[ID] || rng_chance(r, i == PAYLOAD ? 0.9 : 0.15);
		const int64_t most = i == PAYLOAD ? 1000000 : w->n_ids + 2;
		const int64_t value =
			rng_chance(r, 0.2) ? 0 : rng_range(r, 1, most);

		e.values[i] = is_changed ? value : row[i];
		e.is_told[i] = e.op == CHANGE_PUT || is_changed || i == ID;
	}
	e.values[ID] = e.id;
	return e;
}

static void log_edit(struct log *log, const struct edit *e, bool is_insert)
{
	struct world *w = log->w;
	const struct value id = int_value(e->id), old_id = int_value(e->old_id);
	struct value *values = arena_zero(&w->arena, WORLD_COLUMNS, sizeof id);
	struct value_buf key = {0}, old_key = {0}, encoded = {0};
	struct apply_row *row = &log->rows[log->n++];

	for (size_t i = 0; i < WORLD_COLUMNS; i++)
		if (e->is_told[i] && e->values[i])
			values[i] = int_value(e->values[i]);
		else
			values[i].state =
				e->is_told[i] ? VALUE_NULL : VALUE_UNCHANGED;
	change_key(&key, &id, 1);
	if (e->op == CHANGE_MOVE)
		change_key(&old_key, &old_id, 1);
	change_encode(
		&encoded,
		&(struct change_row){
			.op = e->op,
			.table_id = (uint32_t)e->table + 1,
			.key = value_buf_view(&key),
			.old_key = value_buf_view(&old_key),
			.values = values,
			.n_values = e->op == CHANGE_DELETE ? 0 : WORLD_COLUMNS,
			.is_insert = is_insert && w->marks_inserts});
	*row = (struct apply_row){.table = &w->tables[e->table],
				  .index = log->n,
				  .values = values,
				  .is_end = true,
				  .is_update = e->op == CHANGE_PUT &&
					       !is_insert && w->marks_inserts};
	assert_int_equal(
		change_decode(value_buf_end(&encoded, &w->arena), &row->change),
		0);
	value_buf_free(&key);
	value_buf_free(&old_key);
}

/* Each other row that the edit has changed is logged once, as it ends. */
static void log_cascades(struct log *log, const struct edit *cause,
			 const struct world_database *before)
{
	const size_t first = log->n - 1;

	for (size_t i = 0; i < ROWS_MAX; i++) {
		struct edit e = {.table = i / WORLD_IDS,
				 .id = (int64_t)(i % WORLD_IDS) + 1};
		const int64_t *row = log->w->source.rows[e.table][e.id];

		if ((e.table == cause->table &&
		     (e.id == cause->id || e.id == cause->old_id)) ||
		    memcmp(row, before->rows[e.table][e.id], sizeof e.values) ==
			    0)
			continue;
		e.op = row[ID] ? CHANGE_PUT : CHANGE_DELETE;
		memcpy(e.values, row, sizeof e.values);
		memset(e.is_told, true, sizeof e.is_told);
		log_edit(log, &e, false);
	}
	for (size_t i = first; i + 1 < log->n; i++)
		log->rows[i].is_end = false;
}

struct apply_group world_run(struct world *w, size_t n)
{
	struct log log = {
		.w = w,
		.rows = arena_alloc(&w->arena,
				    (n + ROWS_MAX) * sizeof *log.rows)};

	while (log.n < n) {
		const struct edit e = draw_edit(w);
		const struct world_database before = w->source;

		if (!execute(w, &w->source, &e))
			continue;
		log_edit(&log, &e,
			 e.op == CHANGE_PUT && !before.rows[e.table][e.id][ID]);
		if (w->logs_cascades)
			log_cascades(&log, &e, &before);
	}
	return (struct apply_group){
		.rows = log.rows, .n = log.n, .to_index = log.n};
}
