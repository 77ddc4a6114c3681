/* The steps of a mirror for what a PostgreSQL partition does not get from its
 * parent: its own indexes, constraints and defaults, and the names of the
 * indexes that it inherits. Its entries in the baseline belong to its table. */
#include <string.h>

#include "connectors/common/schema/diff_inner.h"
#include "connectors/common/schema/rebuild.h"

struct partition_differ {
	struct schema_differ *d;
	const struct table_pair *t;
	const struct matching *table;
	struct matching m; /* of the partition's own objects */
	/* The table's own steps come first, because they reach its partitions.
	 */
	enum step_time late;
	bool is_on_source; /* the partition, under whichever name */
};

static void add_step(const struct partition_differ *x, const char *verb,
		     const struct schema_object *o, struct ddl_change change,
		     enum step_time time)
{
	struct diff *out = x->d->out;
	const size_t i = out->n_steps;

	diff_add_step(x->d, verb, o, change, time);
	if (out->n_steps > i)
		out->steps[i].table_id = x->t->id;
}

/* -- defaults -------------------------------------------------------------- */
/* The source's default of a column in a partition, with an empty definition if
 * there is none. */
static struct schema_object find_default(const struct partition_differ *x,
					 const char *partition,
					 const char *column)
{
	const struct schema_object *o = NULL, *level = NULL;

	for (const char *at = partition; at && !o;
	     at = level ? level->parent : NULL) {
		level = schema_find(x->table->wanted, OBJECT_PARTITION, at);
		o = schema_find(level ? schema_span(x->d->wanted.partitions, at)
				      : x->table->wanted,
				OBJECT_DEFAULT, column);
	}
	struct schema_object result =
		o ? *o
		  : (struct schema_object){.kind = OBJECT_DEFAULT,
					   .name = column,
					   .definition = ""};

	result.table = partition;
	return result;
}

static void follow_default(const struct partition_differ *x,
			   const struct schema_object *own)
{
	const struct schema_object o = find_default(x, own->table, own->name);

	if (o.obstacle)
		diff_add_note(x->d, &o, o.obstacle);
	else if (o.definition[0])
		add_step(x, "alter", &o, writer_add(&x->m.target, &o), x->late);
	else
		add_step(x, "drop", &o, writer_drop(&x->m.target, &o), x->late);
}

/* -- indexes and constraints ----------------------------------------------- */
/* The table's index, foreign key or NOT NULL can reach a partition first. */
static bool awaits_parent(const struct partition_differ *x,
			  const struct schema_object *found)
{
	const struct object_span table = x->table->wanted;

	if (found->kind != OBJECT_INDEX && found->kind != OBJECT_PRIMARY_KEY)
		return schema_find(table, found->kind, found->name) != NULL;
	for (const struct schema_object *o = table.begin; o != table.end; o++)
		if (o->kind == found->kind &&
		    name_list_has(o->details, found->name))
			return true;
	return false;
}

/* Is it not the target's own? An attached table brings its entries along. */
static bool claim_object(const struct partition_differ *x,
			 const struct schema_object *found)
{
	const size_t i = diff_find_table(x->d, found->table);
	struct baseline_entry entry = match_entry(&x->m, found, found);

	if (diff_keep_entry(x->d, &x->m, found))
		return true;
	if (found->kind == OBJECT_INDEX && rebuild_is_synod_index(found->name))
		return false;
	if (i != SIZE_MAX)
		entry.table = x->d->q->x.tables[i].first_id;
	/* The baseline omits these kinds for a table that Synod has created. */
	const bool is_created =
		i != SIZE_MAX
			? found->kind <= OBJECT_PRIMARY_KEY &&
				  x->d->q->x.tables[i].is_created
			: found->kind < OBJECT_PRIMARY_KEY && x->t->is_created;

	if (!is_created && !awaits_parent(x, found) &&
	    !(i != SIZE_MAX && baseline_get(x->d->before, &entry)))
		return false;
	entry.table = x->m.table_id;
	baseline_put(x->d->after, entry);
	return true;
}

static void plan_drop(const struct partition_differ *x,
		      const struct schema_object *found, bool stays)
{
	const struct schema_object *wanted =
		x->m.wanted_as[found - x->m.target.table.begin];
	/* A partition that the source lacks keeps what protects its rows. */
	const bool is_early =
		(schema_is_restriction(found) || found->is_unique) &&
		(x->is_on_source || found->kind == OBJECT_FOREIGN_KEY);

	if (found->kind == OBJECT_TABLE ||
	    (wanted && match_is_equal(&x->m, wanted, found)))
		return;
	if (found->kind == OBJECT_DEFAULT) {
		if (stays && !wanted)
			follow_default(x, found);
	} else if (!claim_object(x, found)) {
		if (wanted)
			diff_add_note(x->d, wanted,
				      "the target has its own under that name");
	} else if ((stays || is_early) &&
		   (wanted || !awaits_parent(x, found))) {
		add_step(x, "drop", found, writer_drop(&x->m.target, found),
			 is_early ? STEP_EARLY : x->late);
	}
}

static void plan_addition(const struct partition_differ *x,
			  const struct schema_object *o)
{
	const struct schema_object *found = x->m.found[o - x->m.wanted.begin];
	const bool is_equal = found && match_is_equal(&x->m, o, found);
	const enum step_time time =
		o->kind == OBJECT_FOREIGN_KEY && x->late == STEP_LATE
			? diff_late_time(x->d, o->parent)
			: x->late;

	if (o->kind == OBJECT_DEFAULT && !is_equal)
		follow_default(x, o);
	/* An outdated object is added by the plan that follows its drop. */
	if (o->kind == OBJECT_DEFAULT || o->kind == OBJECT_TABLE ||
	    (found && !is_equal))
		return;
	if (o->obstacle) {
		if (!found)
			diff_add_note(x->d, o, o->obstacle);
		return;
	}
	baseline_put(x->d->after, match_entry(&x->m, o, o));
	if (!found) {
		add_step(x, "add", o, writer_add(&x->m.target, o), time);
	} else if (strcmp(o->name, found->name) != 0 ||
		   (found->is_invalid && !o->is_invalid) ||
		   (o->is_constraint && !found->is_constraint)) {
		baseline_put(x->d->after, match_entry(&x->m, found, o));
		add_step(x, "alter", o, writer_alter(&x->m.target, found, o),
			 time);
	}
}

static void diff_partition(struct partition_differ *x,
			   const struct schema_object *partition)
{
	const struct schema_object *wanted =
		x->table->wanted_as[partition - x->table->target.table.begin];
	const bool stays = wanted && strcmp(wanted->name, partition->name) == 0;

	x->is_on_source = wanted != NULL;
	x->m = *x->table;
	x->m.target.table =
		schema_span(x->d->q->x.target->partitions, partition->name);
	x->m.wanted = schema_span(x->d->wanted.partitions,
				  wanted ? wanted->name : "");
	match_run(&x->m);
	for (const struct schema_object *o = x->m.target.table.end;
	     o != x->m.target.table.begin;)
		plan_drop(x, --o, stays);
	/* A partition that has yet to be renamed has deferred the steps. */
	for (const struct schema_object *o = x->m.wanted.begin;
	     o != x->m.wanted.end; o++)
		plan_addition(x, o);
}

/* -- the names of inherited indexes ---------------------------------------- */
/* PostgreSQL derives them from the names that a partition and its columns have
 * at that moment, and an attached table keeps those that it had. */
static void rename_inherited(const struct partition_differ *x)
{
	const struct matching *m = x->table;
	struct name_list partitions = {0}, from = {0}, to = {0};

	for (const struct schema_object *o = m->wanted.begin;
	     o != m->wanted.end; o++) {
		const struct schema_object *found =
			o->kind == OBJECT_INDEX || o->kind == OBJECT_PRIMARY_KEY
				? m->found[o - m->wanted.begin]
				: NULL;

		for (size_t i = 0; found && i < o->uses.n; i++) {
			const size_t j =
				name_list_find(found->uses, o->uses.names[i]);

			if (j == SIZE_MAX || strcmp(found->details.names[j],
						    o->details.names[i]) == 0)
				continue;
			name_list_add(&partitions, o->uses.names[i],
				      x->d->arena);
			name_list_add(&from, found->details.names[j],
				      x->d->arena);
			name_list_add(&to, o->details.names[i], x->d->arena);
		}
	}
	const size_t n_steps = x->d->out->n_steps;

	add_step(x, "rename",
		 &(struct schema_object){.kind = OBJECT_OTHER,
					 .table = x->t->target,
					 .name = "",
					 .definition =
						 "the partitions' indexes"},
		 writer_rename_indexes(&m->target, partitions, from, to),
		 x->late);
	if (x->d->out->n_steps > n_steps)
		x->d->out->steps[n_steps].is_optional = true;
}

void diff_partitions(struct schema_differ *d, const struct table_pair *t,
		     const struct matching *table, bool has_steps)
{
	struct partition_differ x = {
		.d = d,
		.t = t,
		.table = table,
		.late = t->is_ready && !has_steps ? STEP_LATE : STEP_DEFERRED};

	if (!d->wanted.partitions || !d->q->x.target->partitions)
		return;
	rename_inherited(&x);
	for (const struct schema_object *o = table->target.table.begin;
	     o != table->target.table.end; o++)
		if (o->kind == OBJECT_PARTITION)
			diff_partition(&x, o);
}
