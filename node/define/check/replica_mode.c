/* Decides whether replica mode is safe for a sync, and says so in the plan
 * (docs/internals/design/replica-mode.md). */
#include <string.h>

#include "base/check.h"
#include "base/map.h"
#include "connectors/common/constraint/foreign_key.h"
#include "connectors/common/constraint/replica_mode.h"
#include "connectors/interface/connector.h"
#include "node/define/check/internal.h"
#include "proto/flag.h"
#include "proto/level.h"
#include "proto/lookup.h"

/* A finding with a fact is not shown to people. */
static const char hidden_fact[] = "only in replica mode";

/* -- the connectors' findings ---------------------------------------------- */
/* Is the table written in replica mode? NULL stands for any table. */
static bool is_written_as_replica(const struct mode_check *m, const char *table)
{
	for (size_t i = 0; i < m->n; i++) {
		const struct connector_table *t = &m->tables[i];

		if (!t->side->is_target ||
		    (table && strcmp(table, t->side->table) != 0))
			continue;
		const Synod__Definition__Sync *s =
			m->sync_of(m->ctx, t->table->id);

		if (s && s->is_replica_mode)
			return true;
	}
	return false;
}

void check_filter_by_apply_mode(const struct mode_check *m,
				struct connector_findings *found)
{
	size_t n = 0;

	for (size_t i = 0; i < found->n; i++) {
		struct connector_finding f = found->list[i];

		if ((f.labels & FINDING_IF_CHECKED) &&
		    is_written_as_replica(m, f.table))
			continue;
		if ((f.labels & FINDING_IF_REPLICA) &&
		    !is_written_as_replica(m, f.table)) {
			f.fact = hidden_fact;
			f.is_fatal = false;
		}
		found->list[n++] = f;
	}
	found->n = n;
}

/* -- obstacles ------------------------------------------------------------- */
struct mode_survey {
	struct compile *c;
	const Synod__Definition__Sync *sync;
	const struct compile_connection *target;
	struct map *places; /* from a table's name there to its place in sync */
	const char *obstacle;                       /* the first one, or NULL */
	const struct connector_findings *of_source; /* NULL if it has none */
	const struct compile_connection *source;    /* likewise */
};

/* Does the target get all rows of the table, and all deletes? */
static bool is_unfiltered(const Synod__Definition__Table *t,
			  const Synod__Definition__Side *target)
{
	const Synod__Definition__Side *source = t->sides[0];

	return !source->n_where && !source->condition[0] && !target->n_holds &&
	       !target->n_constants && !target->n_references &&
	       !t->keeps_deleted && !t->n_quality && !flag_has_any(t);
}

static const Synod__Definition__Table *find_table(const struct mode_survey *s,
						  const char *name)
{
	struct bytes value;
	size_t place = 0;

	if (!map_get(s->places, bytes_of_text(name), &value))
		return NULL;
	CHECK(value.len == sizeof place);
	memcpy(&place, value.data, sizeof place);
	return s->sync->tables[place];
}

static void add_key_obstacle(struct mode_survey *s, const char *child,
			     const char *text, const char *advice)
{
	s->obstacle = s->obstacle ? s->obstacle : text;
	if (s->sync->is_replica_mode)
		line_add(s->c->plan, LINE_WARNING,
			 of_connection(s->target->definition->name),
			 "%s, so replica mode can leave rows without a parent; "
			 "%s, or remove `apply_mode: replica`",
			 text, advice)
			->table = child;
}

static void survey_key(struct mode_survey *s, const char *child,
		       const char *parent)
{
	const char *names[] = {child, parent};

	if (!find_table(s, child) && !find_table(s, parent))
		return;
	for (size_t i = 0; i < 2; i++) {
		const Synod__Definition__Table *t = find_table(s, names[i]);

		if (t &&
		    is_unfiltered(t, lookup_side(t, s->target->definition->id)))
			continue;
		add_key_obstacle(
			s, child,
			line_format(
				s->c->plan, "%s references %s, and %s %s",
				child, parent, names[i],
				t ? "does not get all of the source's changes"
				  : "is not in this sync"),
			"replicate both tables in full");
		return;
	}
}

/* The table of this sync that a foreign key on that connection references; or
 * NULL. */
static const Synod__Definition__Table *
find_parent(const struct mode_survey *s, const struct compile_connection *k,
	    const struct foreign_key *key)
{
	const struct connector_table *t =
		key->parent_name ? foreign_keys_table(k->tables, k->n_tables,
						      key->parent_name)
				 : NULL;

	for (size_t i = 0; t && i < s->sync->n_tables; i++) {
		const Synod__Definition__Side *side =
			lookup_side(s->sync->tables[i], k->definition->id);

		if (side && strcmp(side->table, t->side->table) == 0)
			return s->sync->tables[i];
	}
	return NULL;
}

/* Does the target's column get the values of the source's, unchanged? */
static bool is_copied(const struct mode_survey *s,
		      const Synod__Definition__Table *t, const char *from,
		      const char *to)
{
	const struct connector_table source = {.table = t, .side = t->sides[0]};
	const struct connector_table target = {
		.table = t, .side = lookup_side(t, s->target->definition->id)};
	uint32_t read = 0, written = 0;

	return from && foreign_keys_field(&source, from, &read) &&
	       foreign_keys_field(&target, to, &written) && read == written &&
	       !lookup_is_mapped(t, read);
}

/* Do all rows that meet the source's key `own` also meet the target's? Their
 * actions may differ, because the target gets the results of the source's. */
static bool implies_key(const struct mode_survey *s,
			const Synod__Definition__Table *child,
			const struct foreign_key *own,
			const struct foreign_key *key)
{
	const Synod__Definition__Table *parent = find_parent(s, s->target, key);

	if (own->n != key->n || find_parent(s, s->source, own) != parent ||
	    (own->is_violated && !key->is_violated) ||
	    (own->is_collated && !key->is_collated))
		return false;
	for (size_t i = 0; i < key->n; i++) {
		bool is_paired = false;

		for (size_t j = 0; j < own->n; j++)
			is_paired |=
				is_copied(s, child, own->columns[j],
					  key->columns[i]) &&
				is_copied(s, parent, own->parent_columns[j],
					  key->parent_columns[i]);
		if (!is_paired)
			return false;
	}
	return true;
}

/* Reports the foreign keys within the sync that nobody would enforce. */
static void survey_own_keys(struct mode_survey *s,
			    const Synod__Definition__Table *t)
{
	const Synod__Definition__Side *side =
		lookup_side(t, s->target->definition->id);

	if (!side || !s->source || s->source->is_down || s->source->stand_in)
		return;
	const struct connector_schema *target =
		compile_cached_schema(s->target, side->table);
	const struct connector_schema *source =
		compile_cached_schema(s->source, t->sides[0]->table);

	for (size_t i = 0; target && i < target->n_keys; i++) {
		const struct foreign_key *key = &target->keys[i];
		bool is_enforced = false;
		struct plan_text columns = {0};

		if (!find_parent(s, s->target, key))
			continue;
		for (size_t j = 0; source && j < source->n_keys; j++)
			is_enforced |= implies_key(s, t, &source->keys[j], key);
		if (is_enforced)
			continue;
		for (size_t j = 0; j < key->n; j++)
			line_put_item(&columns, "%s", key->columns[j]);
		add_key_obstacle(
			s, side->table,
			line_format(
				s->c->plan,
				"%s (%s) references %s, and the source does not enforce that on the same replicated columns",
				side->table, columns.text, key->parent_name),
			"give both sides the same foreign key on columns that are copied unchanged");
	}
}

/* Returns the rest of a fact that has this prefix, and otherwise NULL. */
static const char *read_fact(const struct connector_finding *f,
			     const char *prefix)
{
	const size_t len = strlen(prefix);

	return f->fact && strncmp(f->fact, prefix, len) == 0 ? f->fact + len
							     : NULL;
}

/* Does the source enforce this constraint for all rows that the target has? */
static bool is_enforced_by_source(const struct mode_survey *s,
				  const Synod__Definition__Table *t,
				  const char *signature)
{
	const Synod__Definition__Side *target =
		lookup_side(t, s->target->definition->id);

	if (!signature || !signature[0] || t->keeps_deleted ||
	    t->sides[0]->keeps_left || target->n_constants ||
	    target->n_references || flag_has_any(t))
		return false;
	for (size_t i = 0; s->of_source && i < s->of_source->n; i++) {
		const struct connector_finding *f = &s->of_source->list[i];
		const char *own = read_fact(f, REPLICA_MODE_FACT_IMMEDIATE);

		own = own ? own : read_fact(f, REPLICA_MODE_FACT_DEFERRABLE);
		if (own && strcmp(own, signature) == 0 &&
		    strcmp(f->table, t->sides[0]->table) == 0)
			return true;
	}
	return false;
}

static void survey_constraint(struct mode_survey *s,
			      const struct connector_finding *f)
{
	const Synod__Definition__Table *t = find_table(s, f->table);

	if (!t || is_enforced_by_source(
			  s, t, read_fact(f, REPLICA_MODE_FACT_DEFERRABLE)))
		return;
	const char *text = line_format(
		s->c->plan,
		"%s: the source does not enforce the deferrable constraint %s",
		f->table, f->text);

	s->obstacle = s->obstacle ? s->obstacle : text;
	if (s->sync->is_replica_mode)
		line_add(
			s->c->plan, LINE_WARNING,
			of_connection(s->target->definition->name),
			"%s, and replica mode does not check it; "
			"make it NOT DEFERRABLE, or remove `apply_mode: replica`",
			text)
			->table = f->table;
}

static void survey_target(struct mode_survey *s,
			  const struct connector_findings *found)
{
	s->places = map_new();
	for (size_t i = 0; i < s->sync->n_tables; i++) {
		const Synod__Definition__Side *side = lookup_side(
			s->sync->tables[i], s->target->definition->id);

		if (side)
			map_put(s->places, bytes_of_text(side->table),
				(struct bytes){(const uint8_t *)&i, sizeof i});
	}
	for (size_t i = 0; i < found->n; i++) {
		const struct connector_finding *f = &found->list[i];

		if (f->fact && strcmp(f->fact, REPLICA_MODE_FACT_KEY) == 0)
			survey_key(s, f->table, f->text);
		else if (read_fact(f, REPLICA_MODE_FACT_DEFERRABLE))
			survey_constraint(s, f);
		else if ((f->labels & FINDING_IF_REPLICA) && !s->obstacle &&
			 (!f->table || find_table(s, f->table)))
			s->obstacle = line_format(
				s->c->plan, "%s%s%s", f->table ? f->table : "",
				f->table ? ": " : "", f->text);
	}
	for (size_t i = 0; i < s->sync->n_tables; i++)
		survey_own_keys(s, s->sync->tables[i]);
	map_free(s->places);
}

/* -- the plan -------------------------------------------------------------- */
static void describe_mode(const struct mode_survey *s)
{
	const bool is_replica = s->sync->is_replica_mode;
	const bool is_safe = !is_replica && !s->obstacle;
	struct plan_text l = {0};

	line_put(&l,
		 is_replica ? "replica mode: %s skips its %s"
			    : "checked mode: %s runs its own %s",
		 s->target->definition->name,
		 s->target->connector->kind == NATIVE_POSTGRES
			 ? "foreign key checks, cascades and triggers"
			 : "foreign key checks and cascades");
	if (is_replica)
		line_put(
			&l,
			", because the source has run them; verification validates the foreign keys");
	else if (is_safe)
		line_put(
			&l,
			"; `apply_mode: replica` would skip them, and is safe here");
	else
		line_put(&l, "; replica mode does not fit, because %s",
			 s->obstacle);
	line_add(s->c->plan, LINE_NOTE, of_sync(s->sync->name), "%s", l.text)
		->labels =
		FINDING_APPLY_MODE | (is_safe ? FINDING_REPLICA_IS_SAFE : 0);
}

static void check_apply_mode(struct compile *c,
			     const Synod__Definition__Sync *sync,
			     const struct connector_findings *found)
{
	const Synod__Definition__Sync *old =
		lookup_sync_named(c->env->current, sync->name);
	const struct compile_connection *source =
		compile_connection_of(c, sync->connection_ids[0]);
	const char *obstacle =
		source && source->connector &&
				!source->connector->traits.tells_cascades
			? line_format(c->plan, "%s does not log cascades",
				      source->definition->name)
			: NULL;
	size_t n_able = 0;

	for (size_t i = 0; i < c->out->n_connections; i++) {
		const struct compile_connection *k = &c->connections[i];
		struct mode_survey s = {
			c,
			sync,
			k,
			NULL,
			obstacle,
			source ? &found[source - c->connections] : NULL,
			source};

		if (k == source || !k->connector ||
		    !k->connector->traits.has_replica_mode ||
		    !lookup_takes_part(sync, k->definition->id))
			continue;
		n_able++;
		if (k->is_down || k->stand_in || sync == old ||
		    (obstacle && sync->is_replica_mode))
			continue;
		survey_target(&s, &found[i]);
		if (!old || old->is_replica_mode != sync->is_replica_mode)
			describe_mode(&s);
	}
	if (!obstacle && n_able == 0)
		obstacle = "only PostgreSQL, MySQL and MariaDB targets have it";
	if (sync->is_replica_mode && obstacle)
		line_add(
			c->plan, LINE_FAILED, of_sync(sync->name),
			"replica mode is not possible, because %s; remove `apply_mode: replica`",
			obstacle);
}

void check_apply_modes(struct compile *c,
		       const struct connector_findings *found)
{
	for (size_t i = 0; i < c->out->n_syncs; i++)
		if (!c->out->syncs[i]->is_two_way &&
		    c->env->level >= LEVEL_REPLICA_MODE)
			check_apply_mode(c, c->out->syncs[i], found);
}
