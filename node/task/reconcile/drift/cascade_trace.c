#include "node/task/reconcile/drift/cascade_trace.h"

#include <stdlib.h>

#include "base/map.h"
#include "base/thread.h"
#include "connectors/interface/connector.h"
#include "connectors/interface/read.h"
#include "node/task/background.h"
#include "node/task/history/event.h"

enum {
	/* No further entry is read once the log has named so many keys. */
	TRACE_LOGGED_KEYS = 10 * 1000,
	/* Beyond any of these, a full comparison is the better way. */
	TRACE_KEYS_MAX = 200 * 1000,
	TRACE_BYTES_MAX = 16 << 20,
	TRACE_ROWS_MAX = 10 * 1000, /* of one query, and so of one parent */
	TRACE_READ_US_MAX = 30 * 1000 * 1000,
	TRACE_FOLLOW_UPS_MAX = 3
};

/* A suspect is compared, and the children of a parent are looked for. */
enum trace_role { ROLE_SUSPECT, ROLE_PARENT, ROLE__N };

struct traced_table {
	/* Does the role matter for a table that is at risk? */
	bool has_role[ROLE__N];
	bool is_removable; /* by a cascade, as in fk_tie_removes */
	enum cascade_trace_gap gaps[ROLE__N];
	struct value_buf keys[ROLE__N]; /* each with its length */
};

struct cascade_trace {
	struct cascade_trace_spec spec;
	const struct task_tables *tables;
	struct background *worker;

	/* These are the worker's while it runs. */
	struct traced_table *list; /* one for each table */
	size_t *followed;  /* for each tie: bytes of its parent's keys */
	struct map *known; /* table, role and key */
	struct value_buf name;
	size_t bytes;
	uint64_t index;
	bool is_log_read;
	int64_t read_us;
	struct history_page page;
	struct value *values; /* scratch space for CHANGE_VALUES_MAX */
	size_t at;            /* the tie that is being followed */
	const struct fk_tie *tie;
	size_t n_tuples, n_found;   /* parents and children of one query */
	struct compare_sides sides; /* of the table `opened`, if not NULL */
	const struct connector_table *opened;

	pthread_mutex_t lock;           /* of readers */
	struct reader_handle **readers; /* one for each of the sides */
};

/* -- keys ------------------------------------------------------------------ */
static void note_gap(struct cascade_trace *t, size_t table,
		     enum trace_role role, enum cascade_trace_gap gap)
{
	if (t->list[table].gaps[role] < gap)
		t->list[table].gaps[role] = gap;
}

static void note_unlogged(struct cascade_trace *t, size_t table)
{
	note_gap(t, table, ROLE_SUSPECT, TRACE_NOT_LOGGED);
	note_gap(t, table, ROLE_PARENT, TRACE_NOT_LOGGED);
}

static void note_all_unlogged(struct cascade_trace *t)
{
	for (size_t i = 0; i < t->tables->n; i++)
		note_unlogged(t, i);
}

static bool wants_keys(const struct cascade_trace *t, size_t table,
		       enum trace_role role)
{
	return t->list[table].has_role[role] && !t->list[table].gaps[role];
}

static void add_key(struct cascade_trace *t, size_t table, enum trace_role role,
		    struct bytes key)
{
	struct bytes value;

	if (!wants_keys(t, table, role) || key.len == 0)
		return;
	t->name.len = 0;
	value_buf_varint(&t->name, table * ROLE__N + role);
	value_buf_put(&t->name, key.data, key.len);
	if (map_get(t->known, value_buf_view(&t->name), &value))
		return;
	if (map_count(t->known) >= TRACE_KEYS_MAX ||
	    t->bytes >= TRACE_BYTES_MAX) {
		note_gap(t, table, role, TRACE_TOO_MANY);
		return;
	}
	map_put(t->known, value_buf_view(&t->name), (struct bytes){0});
	value_buf_bytes(&t->list[table].keys[role], key);
	t->bytes += 2 * key.len;
}

static void add_row(struct cascade_trace *t, size_t table, struct bytes key,
		    bool is_parent)
{
	add_key(t, table, ROLE_SUSPECT, key);
	if (is_parent)
		add_key(t, table, ROLE_PARENT, key);
}

/* -- which foreign keys ---------------------------------------------------- */
/* Returns NULL unless a cascade along this tie matters. */
static const struct fk_tie *tie_at(const struct cascade_trace *t, size_t i)
{
	const struct fk_tie *tie = fk_graph_tie(t->spec.graph, i);
	const struct traced_table *child = &t->list[tie->child];

	if (!t->spec.risks->may_cascade[i])
		return NULL;
	return child->has_role[ROLE_SUSPECT] || (child->has_role[ROLE_PARENT] &&
						 fk_tie_removes(tie))
		       ? tie
		       : NULL;
}

static void note_tie_gap(struct cascade_trace *t, const struct fk_tie *tie,
			 enum cascade_trace_gap gap)
{
	note_gap(t, tie->child, ROLE_SUSPECT, gap);
	if (fk_tie_removes(tie))
		note_gap(t, tie->child, ROLE_PARENT, gap);
}

/* The log must have all changes of the table, with the values that the
 * databases have, and each side must be able to look for references. */
static bool can_trace_table(const struct cascade_trace *t, size_t table)
{
	const struct reconcile_context *c = t->spec.context;
	const Synod__Definition__Table *d = t->tables->list[table].table;

	for (size_t i = 0; i < d->n_sides; i++) {
		const Synod__Definition__Side *s = d->sides[i];

		if (!(t->spec.sides & catalog_bit(s->connection_id)))
			continue;
		const struct connector *k =
			task_connector(c->spec, c->ports, s->connection_id);

		if (!k || !k->read.find_by || s->n_mappings ||
		    s->n_references || s->n_where || s->condition[0])
			return false;
	}
	return true;
}

/* Another sync may have other sides, and its changes are not awaited. */
static bool can_follow(const struct cascade_trace *t, const struct fk_tie *tie)
{
	const struct reconcile_context *c = t->spec.context;

	return tie->is_traceable &&
	       context_sync_of(c, &t->tables->list[tie->child]) ==
		       context_sync_of(c, &t->tables->list[tie->parent]) &&
	       can_trace_table(t, tie->child) &&
	       can_trace_table(t, tie->parent);
}

static void pass_gaps_down(struct cascade_trace *t)
{
	for (bool has_news = true; has_news;) {
		has_news = false;
		for (size_t i = 0; i < fk_graph_count(t->spec.graph); i++) {
			const struct fk_tie *tie = tie_at(t, i);

			if (!tie)
				continue;
			const enum cascade_trace_gap *child =
				&t->list[tie->child].gaps[ROLE_PARENT];
			const enum cascade_trace_gap before = *child;

			note_tie_gap(t, tie,
				     t->list[tie->parent].gaps[ROLE_PARENT]);
			has_news |= *child != before;
		}
	}
}

static void assign_roles(struct cascade_trace *t)
{
	const size_t n_ties = fk_graph_count(t->spec.graph);

	for (size_t i = 0; i < t->tables->n; i++)
		t->list[i].has_role[ROLE_SUSPECT] =
			t->spec.risks->tables[i] != FK_SAFE;
	for (bool has_news = true; has_news;) {
		has_news = false;
		for (size_t i = 0; i < n_ties; i++) {
			const struct fk_tie *tie = tie_at(t, i);

			if (!tie ||
			    t->list[tie->parent].has_role[ROLE_PARENT] ||
			    !can_follow(t, tie))
				continue;
			t->list[tie->parent].has_role[ROLE_PARENT] = true;
			has_news = true;
		}
	}
	for (size_t i = 0; i < n_ties; i++) {
		const struct fk_tie *tie = tie_at(t, i);

		if (!tie)
			continue;
		t->list[tie->child].is_removable |= fk_tie_removes(tie);
		if (!can_follow(t, tie))
			note_tie_gap(t, tie, TRACE_UNSUPPORTED);
	}
	pass_gaps_down(t);
}

/* -- the log --------------------------------------------------------------- */
/* Returns tables->n if the table plays no part. */
static size_t index_of_table(const struct cascade_trace *t, uint32_t table_id)
{
	const struct connector_table *found =
		task_tables_find(t->tables, table_id);
	const size_t i = found ? (size_t)(found - t->tables->list) : 0;

	return found && (t->list[i].has_role[ROLE_SUSPECT] ||
			 t->list[i].has_role[ROLE_PARENT])
		       ? i
		       : t->tables->n;
}

static const struct catalog_table *table_in_trace(void *ctx, uint32_t table_id)
{
	const struct cascade_trace *t = ctx;

	return index_of_table(t, table_id) < t->tables->n
		       ? catalog_table(t->spec.context->spec->catalog, table_id)
		       : NULL;
}

/* Is it a source's write that all other sides get as it is? An update can also
 * end a dead letter, and so bring a row back that a cascade has deleted. */
static bool is_plain_write(const struct cascade_trace *t,
			   const struct history_event *event)
{
	const struct change *c = &event->change;

	return event->cause == HISTORY_CHANGE &&
	       event->effect == HISTORY_SETS && !event->result.len &&
	       !event->leavers && !t->spec.has_dead_letters &&
	       (c->op == CHANGE_PUT || c->op == CHANGE_PATCH) &&
	       !c->is_key_changed;
}

/* Such a row is still found among the descendants of its ancestors. */
static bool keeps_parents(struct cascade_trace *t, size_t table,
			  const struct history_event *event)
{
	const struct change *c = &event->change;
	const bool *refers = fk_graph_refers(t->spec.graph, table);

	if (c->is_insert || !c->has_before || event->table->parts ||
	    c->n_values > event->table->table->n_fields ||
	    change_before(c, t->values))
		return false;
	for (uint32_t i = 0; i < c->n_values; i++)
		if (refers[i] && t->values[i].state != VALUE_ABSENT)
			return false;
	return true;
}

static int take_event(void *ctx, const struct history_event *event,
		      struct err *e)
{
	struct cascade_trace *t = ctx;
	const struct change *c = &event->change;
	const size_t table = index_of_table(t, c->table_id);
	const bool is_plain = is_plain_write(t, event);

	if (event->is_backfill || (is_plain && keeps_parents(t, table, event)))
		return 0;
	if (event->cause == HISTORY_LOAD || c->key.len == 0) {
		note_unlogged(t, table);
		return 0;
	}
	/* A row that a cascade has deleted can return without its children. */
	const bool is_parent = !is_plain || t->list[table].is_removable;

	add_row(t, table, c->key, is_parent);
	add_row(t, table, change_other_key(c), is_parent);
	return 0;
}

static int take_entry(struct cascade_trace *t,
		      const struct history_entry *entry, struct err *e)
{
	const struct log_walk walk = {t, table_in_trace, NULL, take_event};
	struct command_view v;

	if (!history_open_entry(entry, &v))
		return 0;
	if (v.kind == COMMAND_BATCH && v.batch.is_behind_gap &&
	    (t->spec.sides & catalog_bit(task_connection(v.batch.task_id))))
		note_all_unlogged(t);
	const int rc = history_walk(&walk, entry, &v, e);

	command_view_clear(&v);
	return rc;
}

/* The row of a dead letter has different parents on different sides. */
static void read_dead_letters(const struct kv *kv, void *arg)
{
	struct cascade_trace *t = arg;
	struct ledger_letter letter = {0};

	while (ledger_next_letter(kv, letter.id + 1, &letter)) {
		const size_t table = index_of_table(t, letter.table_id);

		if (table < t->tables->n)
			add_row(t, table, letter.key, true);
	}
}

static bool has_keys_to_find(struct cascade_trace *t)
{
	pass_gaps_down(t);
	for (size_t i = 0; i < t->tables->n; i++)
		if (wants_keys(t, i, ROLE_SUSPECT))
			return true;
	return false;
}

static bool has_enough_keys(const struct cascade_trace *t)
{
	return map_count(t->known) >= TRACE_LOGGED_KEYS;
}

static int read_log(struct cascade_trace *t, struct err *e)
{
	const struct task_ports *p = t->spec.context->ports;
	const struct history_range range = {t->index + 1, t->spec.upto, true};

	if (!has_keys_to_find(t))
		t->index = t->spec.upto;
	if (t->index >= t->spec.upto || has_enough_keys(t)) {
		p->state(p->ctx, read_dead_letters, t);
		history_page_free(&t->page);
		t->is_log_read = true;
		return 0;
	}
	int rc = history_read(p->history, range, &t->page, e);

	if (rc == ERR_NOTFOUND) {
		note_all_unlogged(t);
		return 0;
	}
	for (size_t i = 0; rc == 0 && i < t->page.n && !has_enough_keys(t);
	     i++, t->index++)
		rc = take_entry(t, &t->page.list[i], e);
	return rc;
}

/* -- descendants ----------------------------------------------------------- */
static void close_readers(struct cascade_trace *t)
{
	thread_lock(&t->lock);
	struct reader_handle **readers = t->readers;

	t->readers = NULL;
	thread_unlock(&t->lock);
	for (size_t i = 1; readers && i < t->sides.n; i++)
		t->sides.list[i].connector->read.close(readers[i]);
	free((void *)readers);
	if (t->opened)
		compare_sides_close(&t->sides);
	t->opened = NULL;
}

/* Only rows that another side has can be restored, so this side is not read. */
static int open_readers(struct cascade_trace *t, size_t table, struct err *e)
{
	const struct reconcile_context *c = t->spec.context;
	const struct compare_first first = {.table = &t->tables->list[table],
					    .without = ~t->spec.sides};

	if (t->opened == first.table)
		return 0;
	close_readers(t);
	t->opened = first.table;
	int rc = compare_sides_open(&t->sides, c->spec, c->ports, &first, e);

	thread_lock(&t->lock);
	t->readers = (struct reader_handle **)mem_zero(
		t->sides.n + 1, sizeof(struct reader_handle *));
	thread_unlock(&t->lock);
	for (size_t i = 1; rc == 0 && i < t->sides.n; i++) {
		const struct compare_side *s = &t->sides.list[i];
		struct reader_handle *h = NULL;

		rc = s->connector->read.open(&s->target, s->table, &h, e);
		thread_lock(&t->lock);
		t->readers[i] = h;
		thread_unlock(&t->lock);
	}
	return rc;
}

static void take_child(void *ctx, const struct reader_row *row)
{
	struct cascade_trace *t = ctx;

	t->n_found++;
	add_row(t, t->tie->child, row->key, fk_tie_removes(t->tie));
}

/* Copies the values that a child of this key has. False: they are not known. */
static bool copy_referenced(const struct fk_tie *tie, struct bytes key,
			    struct value *parts, struct value *out)
{
	const int n = change_key_values(key, parts, CHANGE_VALUES_MAX);

	for (size_t i = 0; i < tie->n; i++) {
		if (n <= (int)tie->key_parts[i])
			return false;
		out[i] = parts[tie->key_parts[i]];
		if (out[i].state != VALUE_SET || out[i].type == VALUE_CARGO)
			return false;
	}
	return true;
}

/* A result is held in memory with all its columns, so it has few rows.
 * ERR_LIMIT: it was cut off. */
static int match_children(struct cascade_trace *t,
			  const struct reader_match *match, struct err *e)
{
	const struct reader_sink sink = {t, take_child};
	int rc = open_readers(t, t->tie->child, e);

	for (size_t i = 1; rc == 0 && i < t->sides.n; i++) {
		t->n_found = 0;
		rc = t->sides.list[i].connector->read.find_by(t->readers[i],
							      match, &sink, e);
		if (rc == 0 && t->n_found >= match->max_rows)
			return ERR_LIMIT;
	}
	return rc;
}

/* Looks for the children of the next few parents of one tie. */
static int follow_tie(struct cascade_trace *t, size_t at, struct err *e)
{
	const struct fk_tie *tie = t->tie = tie_at(t, at);
	const struct value_buf *keys = &t->list[tie->parent].keys[ROLE_PARENT];
	struct value_reader in = value_reader(value_buf_view(keys));
	struct reader_match match = {
		.fields = tie->fields, .n = tie->n, .max_rows = TRACE_ROWS_MAX};
	struct arena arena;
	int rc = 0;

	arena_init(&arena, 16 << 10);
	struct value *values =
		arena_alloc(&arena, t->n_tuples * tie->n * sizeof *values);

	match.values = values;
	in.at += t->followed[at];
	while (rc == 0 && in.at != in.end && match.n_tuples < t->n_tuples) {
		struct bytes key = value_read_bytes(&in);

		/* A table that references itself adds keys during the query. */
		key.data = arena_copy(&arena, key.data, key.len);
		if (!copy_referenced(tie, key, t->values,
				     values + match.n_tuples++ * tie->n))
			rc = ERR_DATA;
	}
	const size_t end = (size_t)(in.at - keys->data);

	if (rc == 0)
		rc = match_children(t, &match, e);
	arena_free(&arena);
	if (rc == ERR_LIMIT && match.n_tuples > 1) {
		t->n_tuples = (match.n_tuples + 3) / 4;
		return 0;
	}
	t->followed[at] = end;
	if (t->n_found < TRACE_ROWS_MAX / 4 &&
	    2 * t->n_tuples <= READER_TUPLES_MAX)
		t->n_tuples *= 2;
	return rc;
}

static bool has_parents_left(const struct cascade_trace *t, size_t at)
{
	const struct fk_tie *tie = tie_at(t, at);

	return tie &&
	       t->followed[at] < t->list[tie->parent].keys[ROLE_PARENT].len &&
	       (wants_keys(t, tie->child, ROLE_SUSPECT) ||
		(fk_tie_removes(tie) &&
		 wants_keys(t, tie->child, ROLE_PARENT)));
}

/* 1: there may be more to do. */
static int find_descendants(struct cascade_trace *t, struct err *e)
{
	const size_t n_ties = fk_graph_count(t->spec.graph);
	size_t n_done = 0;

	pass_gaps_down(t);
	for (; n_done < n_ties && !has_parents_left(t, t->at); n_done++)
		t->at = (t->at + 1) % n_ties;
	if (n_done == n_ties)
		return 0;
	const int rc = t->read_us < TRACE_READ_US_MAX ? follow_tie(t, t->at, e)
						      : ERR_LIMIT;

	/* Any other error would end a full comparison as well. */
	if (rc != ERR_LIMIT && rc != ERR_TIMEOUT && rc != ERR_DATA &&
	    rc != ERR_INVALID)
		return rc ? rc : 1;
	close_readers(t);
	note_tie_gap(t, tie_at(t, t->at),
		     rc == ERR_LIMIT || rc == ERR_TIMEOUT ? TRACE_TOO_MANY
							  : TRACE_NOT_LOGGED);
	return 1;
}

static int step_trace(void *ctx, int64_t *wait_us, struct err *e)
{
	struct cascade_trace *t = ctx;
	const int64_t start_us = context_now(t->spec.context);

	if (!t->is_log_read) {
		const int rc = read_log(t, e);

		if (rc || !t->is_log_read)
			return rc ? rc : BACKGROUND_RUNNING;
	}
	*wait_us = read_budget_wait_us(&t->spec.share, start_us);
	if (*wait_us)
		return BACKGROUND_RUNNING;
	const int64_t query_us = context_now(t->spec.context);
	const int rc = find_descendants(t, e);
	const int64_t now_us = context_now(t->spec.context);

	t->read_us += now_us - query_us;
	read_budget_charge(&t->spec.share, query_us, now_us);
	if (rc <= 0)
		close_readers(t);
	return rc;
}

static void interrupt_trace(void *ctx)
{
	struct cascade_trace *t = ctx;

	thread_lock(&t->lock);
	for (size_t i = 1; t->readers && i < t->sides.n; i++)
		if (t->readers[i])
			t->sides.list[i].connector->read.interrupt(
				t->readers[i]);
	thread_unlock(&t->lock);
}

/* -- the interface --------------------------------------------------------- */
int cascade_trace_start(const struct cascade_trace_spec *spec,
			struct cascade_trace **out, struct err *e)
{
	const struct reconcile_context *c = spec->context;
	struct cascade_trace *t = mem_zero(1, sizeof *t);
	const struct background_spec worker = {.ports = c->ports,
					       .is_inline = c->spec->is_inline,
					       .ctx = t,
					       .step = step_trace,
					       .interrupt = interrupt_trace};

	t->spec = *spec;
	t->tables = c->host.tables;
	t->list = mem_zero(t->tables->n + 1, sizeof *t->list);
	t->followed =
		mem_zero(fk_graph_count(spec->graph) + 1, sizeof *t->followed);
	t->values = mem_zero(CHANGE_VALUES_MAX, sizeof *t->values);
	t->known = map_new();
	t->index = spec->after;
	t->n_tuples = READER_TUPLES_MAX;
	CHECK(pthread_mutex_init(&t->lock, NULL) == 0);
	assign_roles(t);
	if (!spec->after || !c->ports->history)
		note_all_unlogged(t);
	/* Most syncs have no table at risk, and need no thread. */
	if (!has_keys_to_find(t)) {
		t->index = spec->upto;
		*out = t;
		return 0;
	}
	const int rc = background_start(&worker, &t->worker, e);

	if (rc)
		cascade_trace_free(t);
	else
		*out = t;
	return rc;
}

int cascade_trace_poll(struct cascade_trace *t, struct err *e)
{
	return t->worker ? background_poll(t->worker, e) : 0;
}

void cascade_trace_free(struct cascade_trace *t)
{
	if (!t)
		return;
	background_stop(t->worker);
	close_readers(t);
	for (size_t i = 0; i < t->tables->n; i++)
		for (size_t role = 0; role < ROLE__N; role++)
			value_buf_free(&t->list[i].keys[role]);
	history_page_free(&t->page);
	value_buf_free(&t->name);
	map_free(t->known);
	free(t->values);
	free(t->followed);
	free(t->list);
	pthread_mutex_destroy(&t->lock);
	free(t);
}

uint64_t cascade_trace_index(const struct cascade_trace *t)
{
	return t->index;
}

enum cascade_trace_gap cascade_trace_gap(const struct cascade_trace *t,
					 size_t table)
{
	return t->list[table].gaps[ROLE_SUSPECT];
}

const char *cascade_trace_gap_text(enum cascade_trace_gap gap)
{
	static const char *const texts[TRACE_GAP__N] = {
		[TRACE_UNSUPPORTED] =
			"a foreign key has no index or cannot be followed",
		[TRACE_TOO_MANY] = "too many rows are at risk",
		[TRACE_NOT_LOGGED] = "the change log lacks the keys at risk"};

	CHECK(gap > TRACE_COMPLETE && gap < TRACE_GAP__N);
	return texts[gap];
}

struct bytes cascade_trace_keys(const struct cascade_trace *t, size_t table)
{
	return value_buf_view(&t->list[table].keys[ROLE_SUSPECT]);
}

/* Each level of tables between the first parent and the last child can hide one
 * move. A table that references itself has any number of levels. */
uint32_t cascade_trace_follow_ups(const struct cascade_trace *t)
{
	bool may_have_missed = false;
	uint32_t n = 0;

	for (size_t i = 0; i < fk_graph_count(t->spec.graph); i++) {
		const struct fk_tie *tie = tie_at(t, i);

		if (!tie)
			continue;
		may_have_missed |= t->followed[i] && fk_tie_removes(tie) &&
				   wants_keys(t, tie->child, ROLE_PARENT);
		if (t->list[tie->parent].is_removable)
			n += tie->parent == tie->child ? TRACE_FOLLOW_UPS_MAX
						       : 1;
	}
	if (!may_have_missed)
		return 0;
	return n < TRACE_FOLLOW_UPS_MAX ? n : TRACE_FOLLOW_UPS_MAX;
}
