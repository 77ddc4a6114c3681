#include "node/diff/recheck.h"

#include <stdlib.h>
#include <string.h>

#include "base/check.h"
#include "base/phrase.h"
#include "cluster/core/ledger/resync/resync.h"
#include "connectors/interface/connector.h"
#include "node/task/history/event.h"
#include "proto/keyless.h"

enum {
	ROUND_KEYS_MAX = 200000,
	ROUND_KEY_BYTES_MAX = 8 << 20,
	LOCKED_ATTEMPTS = 60,
	LOCKED_PAUSE_US = 500 * 1000,
	TABLES_NAMED_MAX = 5,
	RECHECK_ARENA_BYTES = 16 << 10,
};

static struct bytes id_bytes(const uint32_t *id)
{
	return (struct bytes){(const uint8_t *)id, sizeof *id};
}

void recheck_init(struct recheck *r)
{
	arena_init(&r->arena, RECHECK_ARENA_BYTES);
	r->places = map_new();
	r->seen = map_new();
	r->tables = mem_zero(r->sync->n_tables + 1, sizeof *r->tables);
	for (size_t i = 0; i < r->sync->n_tables; i++) {
		const uint32_t *id = &r->sync->tables[i]->id;
		struct recheck_table *t = &r->tables[r->n_tables];

		t->table = catalog_current(r->spec->catalog, *id);
		if (!t->table)
			continue;
		map_put(r->places, id_bytes(id),
			(struct bytes){(const uint8_t *)&r->n_tables,
				       sizeof r->n_tables});
		r->n_tables++;
	}
}

void recheck_clear(struct recheck *r)
{
	for (size_t i = 0; i < r->n_tables; i++)
		value_buf_free(&r->tables[i].keys);
	free(r->tables);
	map_free(r->places);
	map_free(r->seen);
	value_buf_free(&r->scratch);
	history_page_free(&r->page);
	arena_free(&r->arena);
}

static struct recheck_table *table_by_id(const struct recheck *r, uint32_t id)
{
	struct bytes value;
	size_t place = 0;

	if (!map_get(r->places, id_bytes(&id), &value))
		return NULL;
	memcpy(&place, value.data, sizeof place);
	return &r->tables[place];
}

static void require_all_rows(struct recheck_table *t, enum recheck_cause cause)
{
	if (t->cause == RECHECK_KEYS)
		t->cause = cause;
	value_buf_free(&t->keys);
}

/* -- the state ------------------------------------------------------------- */
/* A scheduled or requested verification counts like a cutover's comparison. */
static void take_last_verification(const struct kv *kv, uint32_t table_id,
				   struct continuity *c)
{
	struct verification_table v;

	verification_table_read(kv, table_id, &v);
	if (v.result.begun_index <= c->equal_index)
		return;
	if (verification_n_differing(&v.result) || v.violation[0]) {
		c->equal_index = v.result.begun_index;
		c->broken_index = c->equal_index + 1;
		c->cause = CONTINUITY_DIFFERED;
	} else if (verification_status_of(&v) == VERIFICATION_EQUAL) {
		c->equal_index = v.result.begun_index;
		c->n_rows = v.result.n_rows;
	}
}

static enum recheck_cause judge_continuity(const struct continuity *c)
{
	static const enum recheck_cause causes[CONTINUITY__N] = {
		[CONTINUITY_NEW] = RECHECK_UNVERIFIED,
		[CONTINUITY_EDITED] = RECHECK_EDITED,
		[CONTINUITY_OUTDATED] = RECHECK_OUTDATED,
		[CONTINUITY_DIFFERED] = RECHECK_DIFFERED,
	};

	if (!c->equal_index)
		return RECHECK_UNVERIFIED;
	if (!c->stamp)
		return RECHECK_UNCOUNTED;
	return c->equal_index < c->broken_index ? causes[c->cause]
						: RECHECK_KEYS;
}

static void read_continuity(const struct kv *kv, void *arg)
{
	struct recheck *r = arg;

	r->read_index = r->index;
	for (size_t i = 0; i < r->n_tables; i++) {
		struct recheck_table *t = &r->tables[i];
		struct continuity c = continuity_of(kv, t->table->table->id);

		take_last_verification(kv, t->table->table->id, &c);
		t->cause =
			r->is_full ? RECHECK_UNVERIFIED : judge_continuity(&c);
		t->equal_index = c.equal_index;
		t->n_rows = (int64_t)c.n_rows;
		if (!c.stamp)
			t->caveat = RECHECK_UNCOUNTED;
		else if (keyless_is(t->table->table))
			t->caveat = RECHECK_KEYLESS;
	}
}

/* Starts at the oldest comparison that the log still covers. */
static void choose_first_entry(struct recheck *r)
{
	struct history_bounds bounds;

	r->ports->history->bounds(r->ports->history->ctx, &bounds);
	for (size_t i = 0; i < r->n_tables; i++) {
		struct recheck_table *t = &r->tables[i];

		if (t->equal_index + 1 < bounds.first)
			require_all_rows(t, RECHECK_TRIMMED);
		if (t->cause == RECHECK_KEYS && t->equal_index < r->read_index)
			r->read_index = t->equal_index;
	}
}

/* -- the log --------------------------------------------------------------- */
static void add_changed_key(struct recheck *r, struct recheck_table *t,
			    struct bytes key)
{
	struct bytes none = bytes_of_text("");

	value_buf_set(&r->scratch, id_bytes(&t->table->table->id));
	value_buf_put(&r->scratch, key.data, key.len);
	if (!key.len || map_get(r->seen, value_buf_view(&r->scratch), &none))
		return;
	map_put(r->seen, value_buf_view(&r->scratch), none);
	value_buf_bytes(&t->keys, key);
	r->n_keys++;
	r->key_bytes += key.len;
}

static void note_source_change(struct recheck *r, struct recheck_table *t,
			       const struct history_event *event)
{
	const struct change *c = &event->change;

	r->changed_us = event->time_us;
	if (!c->is_insert)
		t->written_index = event->index;
	if (c->op == CHANGE_MOVE || c->is_key_changed) {
		t->moved_index = event->index;
		r->has_deletes = true;
		/* An insert of the new key follows. */
		t->n_rows -= c->is_key_changed && event->index > t->equal_index;
	} else if (c->op == CHANGE_DELETE || c->op == CHANGE_TRUNCATE) {
		t->deleted_index = event->index;
		t->n_rows -= event->index > t->equal_index;
		r->has_deletes = true;
	} else {
		t->n_rows += c->is_insert && event->index > t->equal_index;
	}
}

static int take_changed_row(void *ctx, const struct history_event *event,
			    struct err *e)
{
	struct recheck *r = ctx;
	struct recheck_table *t = table_by_id(r, event->table->table->id);
	const struct change *c = &event->change;

	if (event->cause == HISTORY_CHANGE)
		note_source_change(r, t, event);
	if (t->cause != RECHECK_KEYS || event->index <= t->equal_index)
		return 0;
	if (keyless_is(t->table->table)) {
		require_all_rows(t, RECHECK_KEYLESS);
	} else if (c->key.len == 0 || c->op == CHANGE_SPAN) {
		require_all_rows(t, RECHECK_RELOADED);
	} else {
		add_changed_key(r, t, c->key);
		add_changed_key(r, t, change_other_key(c));
	}
	return 0;
}

static const struct catalog_table *find_sync_table(void *ctx, uint32_t id)
{
	const struct recheck_table *t = table_by_id(ctx, id);

	return t ? t->table : NULL;
}

static bool needs_more_entries(const struct recheck *r)
{
	return r->read_index < r->index && r->n_keys < ROUND_KEYS_MAX &&
	       r->key_bytes < ROUND_KEY_BYTES_MAX;
}

static int read_changed_rows(struct recheck *r, struct err *e)
{
	const struct log_walk walk = {
		.ctx = r, .table = find_sync_table, .visit = take_changed_row};
	const struct history_range range = {r->read_index + 1, r->index, true};
	int rc = history_read(r->ports->history, range, &r->page, e);

	for (size_t i = 0; rc == 0 && i < r->page.n && needs_more_entries(r);
	     i++) {
		const struct history_entry *entry = &r->page.list[i];
		struct command_view v;

		r->read_index = entry->index;
		if (!history_open_entry(entry, &v))
			continue;
		rc = history_walk(&walk, entry, &v, e);
		command_view_clear(&v);
	}
	if (rc != ERR_NOTFOUND)
		return rc;
	for (size_t i = 0; i < r->n_tables; i++)
		require_all_rows(&r->tables[i], RECHECK_TRIMMED);
	r->read_index = r->index;
	*e = (struct err){0};
	return 0;
}

/* -- cascades that the source does not log --------------------------------- */
static const Synod__Definition__Side *source_side(const struct recheck_table *t)
{
	return t->table->table->sides[0];
}

static struct recheck_table *table_by_name(const struct recheck *r,
					   const char *name)
{
	for (size_t i = 0; i < r->n_tables; i++)
		if (strcmp(source_side(&r->tables[i])->table, name) == 0)
			return &r->tables[i];
	return NULL;
}

static bool are_key_columns(const struct recheck_table *t,
			    struct name_list columns)
{
	const Synod__Definition__Side *side = source_side(t);
	size_t n = 0;

	for (size_t i = 0; i < side->n_columns; i++)
		n += t->table->table->fields[i]->is_key &&
		     name_list_has(columns, side->columns[i]);
	return n == columns.n;
}

/* Returns the last entry that may have set the key's action off. The log may
 * lack the changes of a parent that is filtered or not in the sync. */
static uint64_t find_last_cascade(const struct recheck *r,
				  const struct schema_object *key)
{
	const struct recheck_table *parent = table_by_name(r, key->parent);

	if (!parent || source_side(parent)->n_where ||
	    source_side(parent)->condition[0] ||
	    parent->cause == RECHECK_OUTDATED)
		return UINT64_MAX;
	const uint64_t deleted = key->on_delete ? parent->deleted_index : 0;
	const uint64_t updated = !key->on_update ? 0
				 : are_key_columns(parent, key->details)
					 ? parent->moved_index
					 : parent->written_index;

	return deleted > updated ? deleted : updated;
}

/* Returns true if the table's own children must be examined again. A target
 * that repeats a logged cascade counts writes that are not Synod's. */
static bool follow_cascade(const struct recheck *r,
			   const struct schema_object *key, bool is_logged)
{
	struct recheck_table *t =
		key->kind == OBJECT_FOREIGN_KEY &&
				(key->on_delete || key->on_update)
			? table_by_name(r, key->table)
			: NULL;

	if (!t)
		return false;
	if (is_logged) {
		t->caveat = t->caveat ? t->caveat : RECHECK_EDITED;
		return false;
	}
	const uint64_t index = find_last_cascade(r, key);
	const bool is_new = index > t->deleted_index ||
			    index > t->moved_index || index > t->written_index;

	if (!t->caveat)
		t->caveat = RECHECK_CASCADE;
	if (index > t->equal_index)
		require_all_rows(t, RECHECK_CASCADE);
	t->deleted_index = index > t->deleted_index ? index : t->deleted_index;
	t->moved_index = index > t->moved_index ? index : t->moved_index;
	t->written_index = index > t->written_index ? index : t->written_index;
	return is_new;
}

static int follow_cascades(struct recheck *r, struct err *e)
{
	const uint32_t id = r->sync->connection_ids[0];
	const struct connector *source = task_connector(r->spec, r->ports, id);
	struct connector_target target = r->spec->target;
	struct schema_model model = {.arena = &r->arena};
	struct schema_query query = {0};

	if (source->traits.tells_cascades && r->sync->is_replica_mode)
		return 0;
	target.connection = catalog_connection(r->spec->catalog, id);
	for (size_t i = 0; i < r->n_tables; i++)
		name_list_add(&query.tables, source_side(&r->tables[i])->table,
			      &r->arena);
	if (source->alter.read(&target, &query, &model, e) < 0)
		return err_wrap(e, target.connection->name);
	for (bool is_new = true; is_new;) {
		is_new = false;
		for (size_t i = 0; i < model.n; i++)
			is_new |= follow_cascade(r, &model.objects[i],
						 source->traits.tells_cascades);
	}
	return 0;
}

int recheck_step(void *recheck, int64_t *wait_us, struct err *e)
{
	struct recheck *r = recheck;

	*wait_us = 0;
	if (!r->has_state) {
		r->ports->history->state(r->ports->history->ctx,
					 read_continuity, r);
		choose_first_entry(r);
		r->has_state = true;
	}
	if (needs_more_entries(r)) {
		const int rc = read_changed_rows(r, e);

		return rc ? rc : 1;
	}
	const int rc = follow_cascades(r, e);

	/* The catalog is read with a short timeout, which a migration's lock
	 * may outlast. */
	if (rc != ERR_BUSY || ++r->n_locked > LOCKED_ATTEMPTS)
		return rc;
	*e = (struct err){0};
	*wait_us = LOCKED_PAUSE_US;
	return 1;
}

/* -- explanations ---------------------------------------------------------- */
static const char *name_tables(struct recheck *r, enum recheck_cause cause,
			       bool of_caveats)
{
	const char *text = "";
	size_t n = 0;

	for (size_t i = 0; i < r->n_tables; i++) {
		const struct recheck_table *t = &r->tables[i];

		if ((of_caveats ? t->caveat : t->cause) == cause &&
		    n++ < TABLES_NAMED_MAX)
			text = schema_text(&r->arena, "%s%s%s", text,
					   n > 1 ? ", " : "",
					   t->table->table->name);
	}
	if (n > TABLES_NAMED_MAX)
		text = schema_text(&r->arena, "%s and %zu more", text,
				   n - TABLES_NAMED_MAX);
	return n ? schema_text(&r->arena, "table%s %s", phrase_s(n), text)
		 : NULL;
}

struct name_list recheck_explain(struct recheck *r, bool of_caveats)
{
	static const char *const causes[RECHECK__N] = {
		[RECHECK_UNVERIFIED] = "",
		[RECHECK_UNCOUNTED] =
			" again, because the target cannot show who has written to it",
		[RECHECK_EDITED] =
			" again, because the target may have writes that Synod cannot account for (edit, cascade, trigger, long transaction or restart)",
		[RECHECK_OUTDATED] =
			" again, because of a resynchronization, a repair or a new definition",
		[RECHECK_DIFFERED] =
			" again, because the last comparison found differences",
		[RECHECK_TRIMMED] =
			" again, because the change log no longer reaches back to the last comparison",
		[RECHECK_RELOADED] = " again, because of a TRUNCATE or a load",
		[RECHECK_KEYLESS] =
			" again, because rows without a key have changed",
		[RECHECK_CASCADE] =
			" again, because the source does not log the cascades of foreign keys",
	};
	static const char *const caveats[RECHECK__N] = {
		[RECHECK_UNCOUNTED] =
			", because the target cannot show who has written to it",
		[RECHECK_EDITED] =
			" if a foreign key cascades in the target, which apply_mode: replica would prevent",
		[RECHECK_KEYLESS] = " if rows without a key change",
		[RECHECK_CASCADE] =
			" if a foreign key may have cascaded, which the source does not log",
	};
	struct name_list all = {0};

	for (enum recheck_cause i = RECHECK_UNVERIFIED; i < RECHECK__N; i++) {
		const char *tables = name_tables(r, i, of_caveats);

		if (tables)
			name_list_add(
				&all,
				schema_text(
					&r->arena,
					of_caveats
						? "the last round compares all rows of %s%s"
						: "comparing all rows of %s%s",
					tables,
					of_caveats ? caveats[i] : causes[i]),
				&r->arena);
	}
	return all;
}
