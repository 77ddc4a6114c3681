/* Chooses the replication key. A one-way target's rows are found by the
 * source's key, even if its own primary key is a serial or includes a
 * partitioning column. The connector's check reports a missing index on that
 * key. */
#include <string.h>
#include <strings.h>

#include "connectors/common/constraint/foreign_key.h"
#include "connectors/common/table/reshape.h"
#include "connectors/interface/connector.h"
#include "connectors/interface/features.h"
#include "node/define/resolve/table/table.h"
#include "proto/keyless.h"
#include "proto/level.h"

static bool is_of_source_key(const struct table_field *f)
{
	return f->is_key || f->columns[0]->is_key;
}

/* Are all columns of the source's key replicated? Rows are found by them. */
static bool is_key_paired(const struct table_work *w)
{
	const struct connector_schema *source = &w->sides[0].schema;
	bool has_any = false;

	for (size_t i = 0; i < source->n; i++) {
		if (!source->columns[i].is_key)
			continue;
		if (!table_is_taken(w, 0, &source->columns[i]))
			return false;
		has_any = true;
	}
	return has_any;
}

/* SQLite generates an INTEGER PRIMARY KEY even without AUTOINCREMENT. */
static bool is_own_number(const struct connector_schema *schema,
			  const struct connector_column *c)
{
	return c->is_key && (c->is_counted || (table_count_keys(schema) == 1 &&
					       c->type == VALUE_INT64));
}

/*
 * Rejects a replica's generated key that is paired with a non-key column only
 * because their names match. Each update of that column would break the
 * references to the replica's row.
 */
static void check_own_number(struct table_work *w, const struct table_field *f,
			     size_t side)
{
	const struct table_side *s = &w->sides[side];
	const char *name = f->columns[side]->name;

	if (f->text || is_of_source_key(f) ||
	    !is_own_number(&s->schema, f->columns[side]))
		return;
	table_report(
		w, s->node->place, PROBLEM_KEY,
		"column '%.64s' is the auto-generated key on '%.64s' but is not the key on '%.64s'",
		name, s->name, w->sides[0].name);
	config_problem_note(w->c->problems,
			    "let the replica generate it with except: [%.64s], "
			    "or replicate it with fields: [all, %.64s]",
			    name, name);
}

/*
 * Gives a target the source's key. The columns are copied first, because other
 * tables may share the cached description.
 */
static void adopt_key(struct table_work *w, size_t side)
{
	struct connector_schema *schema = &w->sides[side].schema;
	struct connector_column *columns = arena_copy(
		w->c->arena, schema->columns, schema->n * sizeof *columns);

	for (size_t i = 0; i < schema->n; i++)
		columns[i].is_key = false;
	for (size_t i = 0; i < w->n_fields; i++) {
		struct table_field *f = &w->fields[i];
		struct connector_column *c =
			&columns[f->columns[side] - schema->columns];

		check_own_number(w, f, side);
		c->is_key = is_of_source_key(f);
		f->columns[side] = c;
	}
	schema->columns = columns;
}

static void check_written(struct table_work *w, const struct table_field *f)
{
	if (!f->is_key || f->columns[0]->is_key)
		return;
	table_report(w, f->place, PROBLEM_KEY,
		     "'%.64s' is not part of the primary key on '%.64s'",
		     f->columns[0]->name, w->sides[0].name);
	config_problem_note(
		w->c->problems,
		"the source identifies changed rows by its primary key or a unique index; "
		"list that in 'key', paired with the replica's column for it");
}

/* -- a source's key that is not its primary key ---------------------------- */
static bool is_written_key(const struct table_work *w,
			   const struct table_side *s, const char *column)
{
	const struct connector_column *c =
		resolve_find_column(&s->schema, column);

	for (size_t i = 0; i < w->text->n_keys; i++) {
		const char *name =
			define_column(&w->text->keys[i], s->name, NULL);

		if (name && (strcasecmp(name, column) == 0 ||
			     (c && reshape_was_called(c->altered, name))))
			return true;
	}
	return false;
}

static bool has_written_index(const struct table_work *w,
			      const struct table_side *s,
			      const struct connector_schema *schema)
{
	for (size_t i = 0; i < schema->n_keys; i++) {
		const struct foreign_key *r = &schema->keys[i];
		size_t n = 0;

		for (size_t j = 0; !r->parent_name && j < r->n; j++)
			n += is_written_key(w, s, r->columns[j]);
		if (n == r->n && n == w->text->n_keys)
			return true;
	}
	return false;
}

/*
 * Can `key` replace the primary key? It must name a unique index whose columns
 * are NOT NULL. Returns false if it names the primary key.
 */
static bool may_choose_key(struct table_work *w, const struct table_side *s)
{
	const struct connector_column *other = NULL;
	bool is_nullable = false;

	for (size_t i = 0; i < s->schema.n; i++) {
		const struct connector_column *c = &s->schema.columns[i];

		if (c->is_key || !is_written_key(w, s, c->name))
			continue;
		other = c;
		is_nullable |= c->is_nullable;
	}
	if (!other)
		return false;
	const struct connector_look *look =
		compile_fetch_keys(w->c, s->connection, s->schema.table);

	w->is_bad |= !look;
	if (!look || !has_written_index(w, s, &look->schema))
		return false;
	if (!is_nullable)
		return true;
	table_report(w, w->text->keys_key->place, PROBLEM_KEY,
		     "key column '%.64s' of '%.64s' is nullable on '%.64s'",
		     other->name, s->schema.table, s->name);
	config_problem_note(
		w->c->problems,
		"a row without a key cannot be replicated; "
		"make the column NOT NULL, with a default for new rows");
	return false;
}

static void choose_key(struct table_work *w, struct table_side *s)
{
	struct connector_column *columns = arena_copy(
		w->c->arena, s->schema.columns, s->schema.n * sizeof *columns);

	for (size_t i = 0; i < s->schema.n; i++) {
		struct connector_column *c = &columns[i];
		const bool is_own_id = is_own_number(&s->schema, c) ||
				       (c->is_key && c->preset);

		c->is_key = is_written_key(w, s, c->name);
		c->is_apart |= c->is_key && !c->is_counted;
		/* Each side generates its own, unless `fields` lists it. */
		c->is_generated |=
			is_own_id && !c->is_key &&
			!resolve_is_excluded(w->text, s->name, c->name);
	}
	s->schema.columns = columns;
}

void table_choose_key(struct table_work *w)
{
	const size_t n_sources = w->sync->is_two_way ? w->n_sides : 1;

	if (w->text->n_keys == 0 || w->c->text->is_diff ||
	    w->c->env->level < LEVEL_REFERENCES)
		return;
	for (size_t i = 0; i < n_sources; i++)
		if (w->sides[i].connection->connector->read.open_beside &&
		    may_choose_key(w, &w->sides[i]))
			choose_key(w, &w->sides[i]);
}

/* -- without any key ------------------------------------------------------- */
/*
 * Returns the first side that requires a key, or NULL. A source can do without
 * one only if it is an SQL database.
 */
static const struct table_side *find_key_user(const struct table_work *w)
{
	for (size_t i = 0; i < w->n_sides; i++) {
		const struct connector *k = w->sides[i].connection->connector;

		if (i == 0 ? k->kind == NATIVE_NONE
			   : !feature_is_supported(k, FEATURE_KEYLESS))
			return &w->sides[i];
	}
	return NULL;
}

static bool is_keyless(const struct table_work *w)
{
	return (!w->sync->is_two_way || w->c->text->is_diff) &&
	       w->c->env->level >= LEVEL_KEYLESS &&
	       table_count_keys(&w->sides[0].schema) == 0 &&
	       w->text->n_keys == 0 && !find_key_user(w);
}

static void put_yaml_name(struct plan_text *l, const char *name)
{
	const bool is_plain = name[strspn(name, "abcdefghijklmnopqrstuvwxyz"
						"ABCDEFGHIJKLMNOPQRSTUVWXYZ"
						"0123456789_.")] == '\0';

	line_put(l, "%s", is_plain ? "" : "\"");
	for (; *name; name++)
		line_put(l, "%s%c", strchr("\"\\", *name) ? "\\" : "", *name);
	line_put(l, "%s", is_plain ? "" : "\"");
}

/* Formats a one-way sync of this table, from the first side to the others. */
static void put_one_way(struct plan_text *l, const struct table_work *w)
{
	line_put(l, "{ from: %s, to: [", w->sides[0].name);
	for (size_t i = 1; i < w->n_sides; i++)
		line_put(l, "%s%s", i > 1 ? ", " : "", w->sides[i].name);
	line_put(l, "], tables: [{ ");
	for (size_t i = 0; i < w->n_sides; i++) {
		const struct table_side *s = &w->sides[i];

		line_put(l, "%s%s: ", i ? ", " : "", s->name);
		put_yaml_name(l, s->lacks ? s->lacks : s->schema.table);
	}
	line_put(l, " }] }");
}

static void put_way_out(struct plan_text *l, const struct table_work *w)
{
	const struct table_side *user = find_key_user(w);

	if (user && user != w->sides && !w->sync->is_two_way)
		line_put(l, "; %s requires a key", user->name);
	if (user)
		return;
	if (w->c->env->level < LEVEL_KEYLESS) {
		line_put(
			l,
			"; a one-way sync needs no key once all nodes are upgraded");
	} else if (w->sync->is_two_way) {
		line_put(l, "; or replicate it one-way in a separate sync: '");
		put_one_way(l, w);
		line_put(l, "'");
	} else if (w->text->n_keys) {
		line_put(l, "; or remove 'key' to replicate whole rows");
	}
}

bool table_may_lack_key(struct table_work *w, const struct table_side *s)
{
	struct plan_text l = {0};

	if (is_keyless(w))
		return true;
	table_report(w, s->node->place, PROBLEM_KEY,
		     "table '%.64s' of '%.64s' has no primary key",
		     s->schema.table, s->name);
	if (w->c->text->is_diff) {
		config_problem_note(w->c->problems,
				    "list the columns that identify a row, "
				    "such as key: [account, day]");
		return false;
	}
	line_put(&l,
		 "a key is needed to identify rows; "
		 "add a primary key, or a unique index on NOT NULL columns");
	put_way_out(&l, w);
	config_problem_note(w->c->problems, "%s", l.text);
	return false;
}

/*
 * Returns a setting that requires a key, or NULL. The load of a table without a
 * key replaces all rows of the target, so none can be kept there.
 */
static const char *find_key_need(const Synod__Definition__Table *t)
{
	for (size_t i = 0; i < t->n_sides; i++) {
		if (t->sides[i]->n_constants)
			return "a column with a constant";
		if (t->sides[i]->n_holds)
			return "'holds'";
		if (t->sides[i]->keeps_left)
			return "keeping rows that stop matching 'where'";
	}
	return t->keeps_deleted ? "'deletes: keep'" : NULL;
}

void table_check_keyless(struct table_work *w,
			 const Synod__Definition__Table *t)
{
	const struct table_side *s = &w->sides[0];
	const char *need = keyless_is(t) ? find_key_need(t) : NULL;

	if (!need)
		return;
	table_report(w, s->node->place, PROBLEM_KEY,
		     "table '%.64s' of '%.64s' has no primary key",
		     s->schema.table, s->name);
	config_problem_note(
		w->c->problems,
		"%s requires a key; "
		"add a primary key, or a unique index on NOT NULL columns",
		need);
}

void table_adopt_key(struct table_work *w)
{
	if (w->sync->is_two_way || w->c->env->level < LEVEL_SITES ||
	    (!is_key_paired(w) && !is_keyless(w)))
		return;
	for (size_t i = 0; i < w->n_fields; i++)
		check_written(w, &w->fields[i]);
	for (size_t i = 1; i < w->n_sides && !w->is_bad; i++)
		adopt_key(w, i);
}
