/* The steps for the objects of one table. */
#include <inttypes.h>
#include <string.h>

#include "base/digest.h"
#include "connectors/common/schema/column_type.h"
#include "connectors/common/schema/diff_inner.h"
#include "connectors/common/schema/syntax.h"

struct table_differ {
	struct schema_differ *d;
	const struct table_pair *t;
	struct matching m;
	enum diff_mode mode;
	enum step_time late;
	bool is_new;        /* it is compared for the first time */
	bool needs_indexes; /* it was created without them */
	bool lacks_index;   /* one of those is still missing */
	/* of the target's columns, after the steps so far */
	struct name_list order;
};

static bool is_property(const struct schema_object *o)
{
	return o->kind >= OBJECT_NOT_NULL && o->kind <= OBJECT_IDENTITY;
}

static const struct column_pair *find_target_column(const struct table_pair *t,
						    const char *name)
{
	for (size_t i = 0; i < t->n_columns; i++)
		if (strcmp(t->columns[i].target, name) == 0)
			return &t->columns[i];
	return NULL;
}

/* Does the step that redefines its column also take care of it? */
static bool comes_with_column(const struct table_differ *x,
			      const struct schema_object *o)
{
	const struct schema_object *column =
		schema_find_column(x->m.wanted, o->name);

	return x->m.target.dialect == NATIVE_MARIADB &&
	       (is_property(o) || o->is_in_column) && column &&
	       column->definition && !column->obstacle;
}

static bool changes_rows(const struct schema_object *o)
{
	return o->kind == OBJECT_FOREIGN_KEY && (o->on_delete || o->on_update);
}

static void add_step(struct table_differ *x, const char *verb,
		     const struct schema_object *o, struct ddl_change change,
		     enum step_time time)
{
	const bool is_structural =
		(o->kind >= OBJECT_TABLE && o->kind <= OBJECT_NOT_NULL) ||
		o->kind == OBJECT_PRIMARY_KEY;

	(is_structural ? diff_add_structural_step
		       : diff_add_step)(x->d, verb, o, change, time);
}

/* -- the baseline ---------------------------------------------------------- */
static void record_shared(struct table_differ *x,
			  const struct schema_object *found,
			  const struct schema_object *wanted)
{
	const struct column_pair *c =
		found->kind == OBJECT_NOT_NULL
			? find_target_column(x->t, found->name)
			: NULL;

	/* These are never dropped because of the baseline. */
	if (found->kind == OBJECT_TABLE || found->kind == OBJECT_COLUMN ||
	    found->kind == OBJECT_PRIMARY_KEY || found->kind == OBJECT_OTHER ||
	    (is_property(found) && !c))
		return;
	baseline_put(x->d->after, match_entry(&x->m, found, wanted));
	if (c)
		baseline_put(x->d->after, (struct baseline_entry){
						  x->t->first_id,
						  BASELINE_FIELD, c->field, 0});
}

/* Is it not the target's own? Such an object stays in the baseline. */
static bool claim_object(struct table_differ *x,
			 const struct schema_object *found)
{
	const struct column_pair *c =
		is_property(found) ? find_target_column(x->t, found->name)
				   : NULL;
	bool is_shared = x->is_new && x->t->is_created;

	if (c && found->kind == OBJECT_NOT_NULL)
		is_shared |= !c->source[0] ||
			     baseline_get(x->d->before,
					  &(struct baseline_entry){
						  x->t->first_id,
						  BASELINE_FIELD, c->field, 0});
	is_shared |= c && c->source[0] && !c->is_transformed &&
		     x->mode == DIFF_MIRROR &&
		     x->d->q->x.source->dialect == x->m.target.dialect;
	is_shared |= strcmp(found->name, WRITER_TEMPORARY_NAME) == 0 &&
		     !x->d->q->is_building;
	if (is_shared)
		record_shared(x, found, found);
	return diff_keep_entry(x->d, &x->m, found) || is_shared;
}

/* The table is resynchronized once no plan marks this object any more. */
static void mark_changed_rows(struct table_differ *x,
			      const struct schema_object *o)
{
	struct baseline_entry mark = match_entry(&x->m, o, o);

	mark.kind = BASELINE_CHANGES_ROWS;
	baseline_put(x->d->after, mark);
}

/* The target drops a foreign key at another moment than the source. In between,
 * only one of them cascades. So too when it adds one, which matters unless the
 * source logs the cascaded changes. The table is then resynchronized, and so it
 * is after a step that mark_changed_rows has marked. */
static void watch_row_changes(struct table_differ *x)
{
	struct baseline_entry entry = {.table = x->t->first_id,
				       .kind = BASELINE_CHANGES_ROWS};
	bool has_changed = false;

	for (const struct schema_object *o = x->m.target.table.begin;
	     o != x->m.target.table.end; o++) {
		struct baseline_entry now = match_entry(&x->m, o, o);

		if (!changes_rows(o))
			continue;
		now.kind = BASELINE_CHANGES_ROWS;
		now.digest =
			(uint32_t)o->on_delete * FOREIGN_KEY__N + o->on_update;
		baseline_put(x->d->after, now);
		has_changed |= !x->is_new &&
			       x->d->q->x.source->dialect == NATIVE_MARIADB &&
			       !baseline_get(x->d->before, &now);
	}
	while (baseline_next(x->d->before, &entry) &&
	       entry.kind == BASELINE_CHANGES_ROWS) {
		struct baseline_entry now = entry;

		has_changed |= !baseline_get(x->d->after, &now) ||
			       now.digest != entry.digest;
	}
	if (has_changed && !x->t->is_dropped && x->mode > DIFF_COMPLETE)
		diff_add_id(x->d, &x->d->out->resync, x->t->id);
}

/* -- drops ----------------------------------------------------------------- */
static bool is_altered_in_place(const struct schema_object *o)
{
	return o->kind <= OBJECT_PRIMARY_KEY && o->kind != OBJECT_GENERATED &&
	       o->kind != OBJECT_PARTITION;
}

/* MariaDB and MySQL cannot change the type of a column in a foreign key, and
 * PostgreSQL only to one that is comparable. */
static bool is_retype_blocked(const struct table_differ *x, const char *column)
{
	const enum native_kind dialect = x->m.target.dialect;
	const struct schema_object *wanted =
		schema_find_column(x->m.wanted, column);
	const char *type =
		schema_find_column(x->m.target.table, column)->definition;

	if (!wanted || !wanted->definition)
		return false;
	if (dialect == NATIVE_MARIADB)
		return strncmp(wanted->definition, type, strcspn(type, " ")) !=
		       0;
	return dialect == NATIVE_POSTGRES &&
	       column_type_of(dialect, x->m.wanted, column).family !=
		       column_type_of(dialect, x->m.target.table, column)
			       .family;
}

/* The target needs a key's cascades unless the source logs them. */
static bool blocks_retype(const struct table_differ *x,
			  const struct schema_object *key)
{
	if (key->kind != OBJECT_FOREIGN_KEY || x->mode != DIFF_MIRROR ||
	    (changes_rows(key) && x->m.target.dialect != NATIVE_POSTGRES))
		return false;
	for (size_t i = 0; i < key->columns.n; i++)
		if (is_retype_blocked(x, key->columns.names[i]))
			return true;
	return false;
}

static bool is_outdated(const struct table_differ *x,
			const struct schema_object *wanted,
			const struct schema_object *found)
{
	return !is_altered_in_place(found) &&
	       (!match_is_equal(&x->m, wanted, found) ||
		blocks_retype(x, found));
}

static bool may_drop(const struct table_differ *x,
		     const struct schema_object *o)
{
	const struct schema_object *key =
		schema_find(x->m.target.table, OBJECT_PRIMARY_KEY, NULL);

	if (o->kind == OBJECT_FOREIGN_KEY) {
		const size_t parent = diff_find_table(x->d, o->parent);

		return x->mode >= DIFF_RELAX &&
		       (parent == SIZE_MAX ? x->d->out->n_unsettled == 0
					   : x->d->is_settled[parent]);
	}
	if (x->t->is_dropped || (o->kind == OBJECT_NOT_NULL && key &&
				 name_list_has(key->columns, o->name)))
		return false;
	if (schema_is_restriction(o))
		return x->mode >= DIFF_RELAX;
	/* It has been detached, and is created again as a table. */
	if (o->kind == OBJECT_PARTITION && x->mode == DIFF_EVOLVE)
		return !x->t->keeps_deleted &&
		       name_list_has(x->d->q->x.source->tables, o->name);
	/* A serial column stands for an identity, and the reverse. */
	const struct schema_object *identity =
		schema_find(x->m.wanted, OBJECT_IDENTITY, o->name);

	return x->mode == DIFF_MIRROR && !comes_with_column(x, o) &&
	       !(o->kind == OBJECT_DEFAULT && identity &&
		 identity->is_rewritten) &&
	       !(o->kind == OBJECT_SEQUENCE &&
		 schema_is_used(x->d->q->x.target, o->name)) &&
	       !(o->kind == OBJECT_IDENTITY &&
		 x->m.target.dialect == NATIVE_SQLITE);
}

/* Could another partition of the source have taken over a dropped one's range?
 * Its rows then reach the dropped one on the target. */
static bool has_successor(const struct table_differ *x)
{
	for (const struct schema_object *o = x->m.wanted.begin;
	     o != x->m.wanted.end; o++)
		if (o->kind == OBJECT_PARTITION &&
		    (syntax_skip(o->definition, "default") ||
		     !x->m.found[o - x->m.wanted.begin]))
			return true;
	return false;
}

/* A partition that only has other bounds now still has its rows in the source.
 * A successor's rows are resynchronized after the drop (watch_row_changes),
 * except on a bidirectional side, which therefore keeps them. */
static void drop_partition(struct table_differ *x,
			   const struct schema_object *o, bool is_in_source)
{
	struct ddl_change change = writer_drop(&x->m.target, o);
	const bool may_have_rows = !is_in_source && has_successor(x);

	if (may_have_rows && !x->d->q->first_key)
		mark_changed_rows(x, o);
	if (change.n && (is_in_source || !x->d->q->allows_drops ||
			 (may_have_rows && x->d->q->first_key)))
		change.statements[0].sql =
			writer_text(&x->m.target, "LOCK TABLE %s; %s %s",
				    writer_path(&x->m.target, o->name),
				    writer_require_empty(&x->m.target, o->name),
				    change.statements[0].sql);
	/* The rows of a dropped partition wait for an approval. */
	(is_in_source ? diff_add_structural_step
		      : diff_add_step)(x->d, "drop", o, change, x->late);
}

/* MariaDB and MySQL need an index for each foreign key. */
static bool serves_foreign_key(const struct table_differ *x,
			       const struct schema_object *index)
{
	const struct object_span all = x->m.target.table;
	bool is_needed = false;

	if (index->kind != OBJECT_INDEX || !index->columns.n ||
	    x->m.target.dialect != NATIVE_MARIADB)
		return false;
	for (const struct schema_object *o = all.begin; o != all.end; o++) {
		if (o == index || !o->columns.n ||
		    strcmp(o->columns.names[0], index->columns.names[0]) != 0)
			continue;
		if (o->kind == OBJECT_INDEX || o->kind == OBJECT_PRIMARY_KEY)
			return false;
		is_needed |= o->kind == OBJECT_FOREIGN_KEY;
	}
	return is_needed;
}

/* In one statement, so that the foreign key always has an index. */
static void replace_index(struct table_differ *x,
			  const struct schema_object *found)
{
	const struct schema_object *wanted =
		x->m.wanted_as[found - x->m.target.table.begin];

	if (!wanted || wanted->obstacle)
		return;
	const struct ddl_change change = writer_add(&x->m.target, wanted);

	if (change.n)
		change.statements[0].sql =
			writer_text(&x->m.target, "%s, DROP INDEX {%s}",
				    change.statements[0].sql, found->name);
	diff_add_step(x->d, "replace", wanted, change, x->late);
}

static void drop_object(struct table_differ *x, const struct schema_object *o)
{
	const bool is_early =
		schema_is_restriction(o) || o->kind == OBJECT_GENERATED;
	struct ddl_change change = writer_drop(&x->m.target, o);

	if (serves_foreign_key(x, o)) {
		if (!o->is_unique) {
			replace_index(x, o);
			return;
		}
		change.statements[0].sql = writer_text(
			&x->m.target, "%s, ADD KEY {%s} %s",
			change.statements[0].sql, o->name, o->definition);
	}
	add_step(x, "drop", o, change, is_early ? STEP_EARLY : x->late);
}

/* If the source's column is no longer generated, the target's becomes an
 * ordinary one too, which the sync then fills. False: that is not so, or the
 * column has to be dropped and added again. */
static bool drop_expression(struct table_differ *x,
			    const struct schema_object *o)
{
	const struct schema_model *source = x->d->q->x.source;
	const struct schema_object *plain = schema_find(
		schema_span(source, x->t->source), OBJECT_COLUMN, o->name);
	const char *generated = syntax_find(o->definition, "generated always");
	struct schema_object to = *o;

	if (o->kind != OBJECT_GENERATED || !plain || !generated ||
	    x->mode < DIFF_EVOLVE || x->m.target.dialect == NATIVE_SQLITE ||
	    !syntax_find(generated, "stored"))
		return false;
	to.kind = OBJECT_COLUMN;
	to.definition = arena_text(x->d->arena, o->definition,
				   (size_t)(generated - o->definition) - 1);
	if (source->dialect == x->m.target.dialect &&
	    strncmp(plain->definition, to.definition, strlen(to.definition)) !=
		    0)
		return false;
	add_step(x, "alter", o, writer_alter(&x->m.target, o, &to), STEP_EARLY);
	return true;
}

static void plan_drops(struct table_differ *x)
{
	for (const struct schema_object *o = x->m.target.table.end;
	     o != x->m.target.table.begin;) {
		const struct schema_object *wanted =
			x->m.wanted_as[--o - x->m.target.table.begin];

		if (o->kind == OBJECT_TABLE || o->kind == OBJECT_COLUMN ||
		    o->kind == OBJECT_PRIMARY_KEY || o->kind == OBJECT_OTHER ||
		    (wanted && !is_outdated(x, wanted, o)))
			continue;
		if (!claim_object(x, o)) {
			if (wanted && x->mode == DIFF_MIRROR)
				diff_add_note(
					x->d, wanted,
					"the target has its own under that name");
		} else if (may_drop(x, o) && o->kind == OBJECT_PARTITION) {
			drop_partition(x, o, wanted != NULL);
		} else if (!drop_expression(x, o) && may_drop(x, o)) {
			drop_object(x, o);
		}
	}
}

/* -- additions ------------------------------------------------------------- */
static bool is_partitioned_alike(const struct table_differ *x)
{
	const char *wanted =
		schema_find(x->m.wanted, OBJECT_TABLE, NULL)->options;
	const char *found =
		schema_find(x->m.target.table, OBJECT_TABLE, NULL)->options;

	/* MariaDB and MySQL list the partitions after the first line. */
	return found[0] && strncmp(wanted, found, strcspn(found, "\n")) == 0;
}

static bool is_deferred_key(const struct table_differ *x,
			    const struct schema_object *o)
{
	return o->kind == OBJECT_FOREIGN_KEY && x->needs_indexes &&
	       x->t->defers_foreign_keys && !o->is_invalid;
}

static bool is_wanted(const struct table_differ *x,
		      const struct schema_object *o)
{
	const struct schema_object *serial =
		schema_find(x->m.target.table, OBJECT_DEFAULT, o->name);

	if (o->kind == OBJECT_COLUMN || comes_with_column(x, o) ||
	    (o->kind == OBJECT_IDENTITY && o->is_rewritten && serial &&
	     syntax_skip(serial->definition, "nextval")))
		return false;
	if (o->kind == OBJECT_PARTITION)
		return x->mode >= DIFF_EVOLVE && is_partitioned_alike(x);
	if (x->mode == DIFF_MIRROR || is_deferred_key(x, o))
		return true;
	if (o->kind == OBJECT_INDEX)
		return x->needs_indexes && !o->obstacle &&
		       (o->is_unique || !schema_is_restriction(o));
	/* MariaDB and MySQL do not log cascades, so the target must repeat
	 * them. */
	return x->mode == DIFF_EVOLVE && changes_rows(o) &&
	       x->d->q->x.source->dialect == NATIVE_MARIADB;
}

/* True: the partition is one of the sync's tables, so it exists already. The
 * resynchronization of its parent corrects its rows. */
static bool attach_partition(struct table_differ *x,
			     const struct schema_object *o)
{
	const size_t place = diff_find_table(x->d, o->name);

	if (o->kind != OBJECT_PARTITION ||
	    x->m.target.dialect != NATIVE_POSTGRES || place == SIZE_MAX ||
	    !name_list_has(x->d->q->x.target->tables, o->name))
		return false;
	if (x->d->q->first_key && !x->d->q->may_rebuild_waiting) {
		diff_add_note(x->d, o,
			      "it is a table on this side; attach it here too");
		return true;
	}
	const struct table_pair *table = &x->d->q->x.tables[place];
	const bool may_replace = diff_is_replaceable(x->d, table);

	record_shared(x, o, o);
	if (may_replace)
		mark_changed_rows(x, o);
	add_step(x, "attach", o, writer_attach(&x->m.target, o, may_replace),
		 STEP_EARLY);
	return true;
}

static void add_creation(struct table_differ *x, const struct schema_object *o,
			 enum step_time time)
{
	const enum diff_stage stage =
		!x->needs_indexes || time != STEP_LATE ? STAGE_NONE
		: o->kind == OBJECT_INDEX              ? STAGE_INDEXES
		: o->kind == OBJECT_FOREIGN_KEY        ? STAGE_FOREIGN_KEYS
						       : STAGE_NONE;
	struct diff *out = x->d->out;
	const size_t place = out->n_steps;
	struct ddl_writer w = x->m.target;

	w.may_block_writers = stage == STAGE_INDEXES && x->d->q->is_idle;
	add_step(x, "add", o, writer_add(&w, o), time);
	if (out->n_steps > place)
		out->steps[place].stage = stage;
}

static void add_object(struct table_differ *x, const struct schema_object *o)
{
	enum step_time time =
		o->kind == OBJECT_PARTITION ? STEP_EARLY : x->late;

	if (!is_wanted(x, o))
		return;
	if (o->obstacle) {
		diff_add_note(x->d, o, o->obstacle);
		return;
	}
	if (o->kind == OBJECT_FOREIGN_KEY && time == STEP_LATE)
		time = diff_late_time(x->d, o->parent);
	/* A bidirectional side needs it before the source resynchronizes the
	 * table for the cascades that it has missed. */
	if (changes_rows(o) && x->d->q->first_key &&
	    x->d->q->x.source->dialect == NATIVE_MARIADB &&
	    x->m.target.dialect == NATIVE_MARIADB &&
	    diff_late_time(x->d, o->parent) == STEP_LATE)
		time = STEP_EARLY;
	/* The source may drop it again before the target has it. */
	if (changes_rows(o) && !x->is_new &&
	    x->d->q->x.source->dialect == NATIVE_MARIADB)
		mark_changed_rows(x, o);
	x->lacks_index |= o->kind == OBJECT_INDEX || is_deferred_key(x, o);
	if (attach_partition(x, o) ||
	    (o->kind == OBJECT_PRIMARY_KEY && diff_gain_key(x->d, x->t)))
		return;
	record_shared(x, o, o);
	add_creation(x, o, time);
}

/* -- changes in place ------------------------------------------------------ */
static struct name_list list_columns(struct object_span span,
				     struct arena *arena)
{
	struct name_list names = {0};

	for (const struct schema_object *o = span.begin; o != span.end; o++)
		if (o->kind == OBJECT_COLUMN || o->kind == OBJECT_GENERATED)
			name_list_add(&names, o->name, arena);
	return names;
}

/* Moves the column to its place in x->order. False: it is there already, or the
 * two tables do not have the same columns. */
static bool move_column(struct table_differ *x, const struct schema_object *o)
{
	if (o->kind != OBJECT_COLUMN || !o->definition || !x->order.n)
		return false;
	const size_t from = name_list_find(x->order, o->name);
	const size_t to =
		o->parent[0] ? name_list_find(x->order, o->parent) + 1 : 0;

	if (from <= to || (o->parent[0] && to == 0))
		return false;
	memmove(&x->order.names[to + 1], &x->order.names[to],
		(from - to) * sizeof *x->order.names);
	x->order.names[to] = o->name;
	return true;
}

/* The table is held until the target has the new key, so it is never ready. */
static void replace_primary_key(struct table_differ *x,
				const struct schema_object *wanted,
				const struct schema_object *found)
{
	bool is_sync_key = x->t->id != x->t->first_id &&
			   x->mode >= DIFF_EVOLVE && !x->t->is_shared;

	for (size_t i = 0; i < x->t->n_columns; i++)
		is_sync_key &=
			x->t->columns[i].is_key ==
			name_list_has(wanted->columns, x->t->columns[i].target);
	if (is_sync_key)
		add_step(x, "replace", found,
			 writer_alter(&x->m.target, found, wanted), STEP_LATE);
	else if (x->mode == DIFF_MIRROR)
		add_step(x, "replace", wanted,
			 (struct ddl_change){
				 .obstacle =
					 "the target has another primary key"},
			 x->late);
}

static bool has_other_index(const struct schema_model *model,
			    const struct schema_object *except,
			    const char *name)
{
	for (const struct schema_object *o = model->objects;
	     o != model->objects + model->n; o++)
		if (o != except && strcmp(o->name, name) == 0 &&
		    (o->kind == OBJECT_INDEX || o->kind == OBJECT_PRIMARY_KEY))
			return true;
	return false;
}

/* In PostgreSQL, the names of indexes are unique within a schema. If indexes
 * have exchanged theirs, each first gets a temporary one. */
static const char *choose_next_name(const struct table_differ *x,
				    const struct schema_object *wanted,
				    const struct schema_object *found)
{
	if (x->m.target.dialect != NATIVE_POSTGRES ||
	    (found->kind != OBJECT_INDEX &&
	     found->kind != OBJECT_PRIMARY_KEY) ||
	    strcmp(wanted->name, found->name) == 0 ||
	    !has_other_index(x->d->q->x.target, found, wanted->name) ||
	    !has_other_index(&x->d->wanted, wanted, found->name))
		return wanted->name;
	return schema_text(x->d->arena, WRITER_TEMPORARY_NAME "_%016" PRIx64,
			   digest64(found->name, strlen(found->name)));
}

static void alter_object(struct table_differ *x,
			 const struct schema_object *wanted,
			 const struct schema_object *found)
{
	const bool is_equal = match_is_equal(&x->m, wanted, found);
	const bool is_unfinished = found->is_invalid && !wanted->is_invalid;
	struct schema_object to = *wanted;

	record_shared(x, found, wanted);
	if (wanted->kind == OBJECT_PRIMARY_KEY && !is_equal) {
		replace_primary_key(x, wanted, found);
		return;
	}
	if (x->mode != DIFF_MIRROR && !(is_unfinished && is_wanted(x, wanted)))
		return;
	/* A name that translation has chosen is no better than the target's. */
	if (wanted->is_rewritten || !wanted->definition ||
	    wanted->is_in_column || found->is_in_column ||
	    !translation_keeps_name(x->t))
		to.name = found->name;
	else
		to.name = choose_next_name(x, wanted, found);
	const bool is_detached = wanted->is_constraint &&
				 !found->is_constraint && !wanted->is_rewritten;
	const bool is_renamed =
		strcmp(to.name, found->name) != 0 ||
		(wanted->kind == OBJECT_IDENTITY && wanted->parent[0] &&
		 strcmp(wanted->parent, found->parent) != 0);

	if (comes_with_column(x, wanted) ||
	    (!move_column(x, wanted) && is_equal && !is_unfinished &&
	     !is_detached && !is_renamed))
		return;
	if (wanted->obstacle) {
		if (!is_equal)
			diff_add_note(x->d, wanted, wanted->obstacle);
		return;
	}
	x->lacks_index |= is_unfinished;
	record_shared(x, &to, wanted);
	add_step(x, "alter", wanted, writer_alter(&x->m.target, found, &to),
		 x->late);
}

/* -- the whole ------------------------------------------------------------- */
static void finish_dropped(struct table_differ *x, bool has_steps)
{
	const struct schema_object *table =
		schema_find(x->m.target.table, OBJECT_TABLE, NULL);
	const struct schema_object replaced = {
		.kind = OBJECT_TABLE, .table = x->t->replaces, .name = ""};

	/* The target has repeated a rename that the definition has yet to
	 * follow. */
	if (!table && x->t->new_name &&
	    name_list_has(x->d->q->x.target->tables, x->t->new_name))
		return;
	/* The copy goes last, because its absence ends the table's drop. */
	if (x->t->replaces &&
	    name_list_has(x->d->q->x.target->tables, x->t->replaces))
		table = &replaced;
	if (table && x->mode == DIFF_MIRROR && x->d->q->allows_drops)
		diff_add_step(x->d, "drop", table,
			      writer_drop(&x->m.target, table), x->late);
	else if (!table || (x->mode == DIFF_EVOLVE && !has_steps))
		diff_add_id(x->d, &x->d->out->dropped, x->t->id);
}

/* A table that the source has attached to this one is no longer needed by
 * itself, unless the target has yet to attach it. */
static void finish_attached(struct table_differ *x)
{
	const struct schema_translation *all = &x->d->q->x;
	const struct object_span source =
		schema_span(all->source, x->t->source);

	if (all->source->dialect != NATIVE_POSTGRES)
		return;
	for (const struct schema_object *o = source.begin; o != source.end;
	     o++) {
		const struct table_pair *table =
			o->kind == OBJECT_PARTITION
				? translation_find(all, o->name)
				: NULL;
		const struct schema_object *wanted =
			table ? schema_find(x->m.wanted, o->kind, o->name)
			      : NULL;

		if (table && (!wanted || !is_wanted(x, wanted) ||
			      x->m.found[wanted - x->m.wanted.begin]))
			diff_add_id(x->d, &x->d->out->dropped, table->id);
	}
}

void diff_table(struct schema_differ *d, const struct table_pair *t)
{
	struct baseline_entry mark = {.table = t->first_id,
				      .kind = BASELINE_TABLE};
	struct table_differ x = {.d = d,
				 .t = t,
				 .m = diff_match(d, t),
				 .mode = d->q->mode,
				 .late = t->is_ready ? STEP_LATE
						     : STEP_DEFERRED,
				 .is_new = !baseline_get(d->before, &mark)};
	const size_t n_steps = d->out->n_steps;

	x.needs_indexes = t->is_created && !mark.digest;
	x.order = list_columns(x.m.target.table, d->arena);
	if (x.m.target.dialect != NATIVE_MARIADB ||
	    x.order.n != list_columns(x.m.wanted, d->arena).n)
		x.order.n = 0;
	plan_drops(&x);
	/* An outdated object is added again by the plan that follows
	 * its drop. */
	for (const struct schema_object *o = x.m.wanted.begin;
	     o != x.m.wanted.end; o++) {
		const struct schema_object *found =
			x.m.found[o - x.m.wanted.begin];

		if (is_property(o) &&
		    !schema_find_column(x.m.target.table, o->name))
			continue;
		if (!found)
			add_object(&x, o);
		else if (!is_outdated(&x, o, found))
			alter_object(&x, o, found);
	}
	if (x.m.wanted.begin == x.m.wanted.end && t->is_ready)
		finish_dropped(&x, d->out->n_steps > n_steps);
	finish_attached(&x);
	diff_partitions(d, t, &x.m, d->out->n_steps > n_steps);
	diff_lose_key(d, t);
	diff_column_order(d, t, &x.m, x.is_new);
	watch_row_changes(&x);
	mark.digest |= !x.lacks_index;
	baseline_put(d->after, mark);
}
