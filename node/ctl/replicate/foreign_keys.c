/* synodctl replicate: when the target gets each foreign key.
 *
 * Rows load fastest without foreign keys, and rows that violate one only load
 * without it. So a key is added after the load, unless the target has to repeat
 * its cascades. In a bidirectional sync, that goes for all cascades, and small
 * tables get their keys at once. */
#include <string.h>

#include "base/map.h"
#include "connectors/interface/connector.h"
#include "node/ctl/replicate/target_schema.h"

/* In the state: the label of each violated key, with its number of rows. */
#define ORPHANS "orphans"

static bool is_key(const struct schema_object *o)
{
	return o->kind == OBJECT_FOREIGN_KEY && o->columns.n == o->details.n;
}

/* -- rows without a parent ------------------------------------------------- */
static const char *count_orphans(const struct ddl_writer *w,
				 const struct schema_object *key)
{
	const char *is_set = "", *is_equal = "";

	for (size_t i = 0; i < key->columns.n; i++) {
		const char *column = key->columns.names[i];

		is_set = writer_text(w, "%sc.{%s} IS NOT NULL AND ", is_set,
				     column);
		is_equal = writer_text(w, "%s%sp.{%s} = c.{%s}", is_equal,
				       i ? " AND " : "", key->details.names[i],
				       column);
	}
	return writer_text(
		w,
		"SELECT count(*) FROM %s c WHERE %sNOT EXISTS (SELECT 1 FROM %s p WHERE %s)",
		writer_path(w, key->table), is_set, writer_path(w, key->parent),
		is_equal);
}

static bool has_unlogged_cascade(const struct replicate *r,
				 const struct schema_object *key)
{
	return (key->on_delete || key->on_update) &&
	       !r->sides[REPLICATE_SOURCE].url.kind->traits.tells_cascades;
}

bool target_schema_may_need_key(const struct replicate *r,
				const struct schema_object *key)
{
	if (!r->c->options.is_two_way)
		return has_unlogged_cascade(r, key);
	return key->on_delete || key->on_update ||
	       !target_schema_is_large(r, key->table);
}

/* Counting would take about as long as the validation that follows the load. */
static bool is_left_to_target(const struct target_schema *s,
			      const struct schema_object *key)
{
	return s->x.target->dialect == NATIVE_POSTGRES &&
	       s->x.source->dialect != NATIVE_POSTGRES &&
	       target_schema_is_large(s->r, key->table) &&
	       !s->r->c->options.is_two_way &&
	       !target_schema_may_need_key(s->r, key);
}

static bool has_invalid_key(const struct target_schema *s,
			    const struct schema_model *target,
			    const char *table)
{
	const struct table_pair *t = translation_find(&s->x, table);
	const struct object_span all =
		t ? schema_span(target, t->target) : (struct object_span){0};

	for (const struct schema_object *o = all.begin; o != all.end; o++)
		if (o->kind == OBJECT_FOREIGN_KEY && o->is_invalid)
			return true;
	return false;
}

/* `target` is NULL before the load. */
static bool must_count(const struct target_schema *s,
		       const struct schema_model *target,
		       const struct schema_object *key)
{
	if (!is_key(key))
		return false;
	if (target)
		return is_left_to_target(s, key) &&
		       has_invalid_key(s, target, key->table);
	/* The source has checked such a key, and the target will. */
	if (s->x.source->dialect == NATIVE_POSTGRES &&
	    s->x.target->dialect == NATIVE_POSTGRES)
		return key->is_invalid;
	return !is_left_to_target(s, key);
}

static int count_all_orphans(struct target_schema *s,
			     const struct schema_model *target)
{
	struct replicate *r = s->r;
	const struct replicate_side *source = &r->sides[REPLICATE_SOURCE];
	const struct schema_model *m = s->x.source;
	json_t *orphans = replicate_state_object(r, ORPHANS);
	struct sql_client client = {0};
	bool is_connected = false;
	int rc = 0;

	for (size_t i = 0; i < m->n; i++) {
		const struct schema_object *key = &m->objects[i];
		struct sql_result count = {0};

		if (!must_count(s, target, key))
			continue;
		if (!is_connected &&
		    (rc = replicate_connect(r, source, &client)))
			break;
		is_connected = true;
		replicate_show_progress(
			r,
			REPLICATE_TEXT(r, "Checking the foreign keys of %s",
				       key->table),
			REPLICATE_LINE_MS);
		/* The plan reports a table that cannot be read. */
		(void)sql_client_query(&client,
				       count_orphans(&source->writer, key),
				       &r->arena, &count, &(struct err){0});
		if (count.n && strcmp(count.rows[0][0], "0") != 0)
			json_object_set_new(orphans,
					    schema_label(key, &r->arena),
					    json_string(count.rows[0][0]));
	}
	sql_client_close(&client);
	return rc;
}

int target_schema_find_orphans(struct target_schema *s)
{
	json_object_clear(replicate_state_object(s->r, ORPHANS));
	return count_all_orphans(s, NULL);
}

/* The report of missing objects names the key in any case. */
void target_schema_count_late_orphans(struct target_schema *s,
				      const struct schema_model *target)
{
	if (count_all_orphans(s, target))
		s->r->c->failure = (struct ctl_failure){0};
}

bool target_schema_has_orphans(const struct replicate *r)
{
	return json_object_size(json_object_get(r->state, ORPHANS)) > 0;
}

void target_schema_show_orphans(struct replicate *r, const char *prefix)
{
	json_t *orphans = replicate_state_object(r, ORPHANS);

	for (void *at = json_object_iter(orphans); at;
	     at = json_object_iter_next(orphans, at)) {
		const char *n = json_string_value(json_object_iter_value(at));

		replicate_say(r,
			      "%sthe source has rows that violate %s (%s); "
			      "they are copied, and the key is not validated",
			      prefix, json_object_iter_key(at), n ? n : "?");
	}
}

static bool is_violated(struct replicate *r, const struct schema_object *key)
{
	return key->is_invalid ||
	       json_object_get(json_object_get(r->state, ORPHANS),
			       schema_label(key, &r->arena));
}

/* -- tables that cannot be streamed without a key -------------------------- */
/* SQLite gets the keys with its tables, and enforces all of them or none. */
static bool leave_out_child(struct target_schema *s,
			    const struct schema_object *key)
{
	struct replicate *r = s->r;
	const bool has_no_parent = name_list_has(r->unstreamed, key->parent) ||
				   !name_list_has(r->tables, key->parent);

	if (!is_key(key) || !target_schema_creates(r, key->table) ||
	    name_list_has(r->unstreamed, key->table) ||
	    (!has_no_parent && !is_violated(r, key)))
		return false;
	replicate_leave_out(
		r, key->table,
		REPLICATE_TEXT(
			r,
			"SQLite would reject the rows that have no parent in %s yet",
			key->parent));
	return true;
}

static void leave_out_children(struct target_schema *s)
{
	struct replicate *r = s->r;
	const struct schema_model *m = s->x.source;
	bool is_changed = s->x.target->dialect == NATIVE_SQLITE &&
			  m->dialect == NATIVE_MARIADB &&
			  !r->c->options.is_two_way;

	for (size_t i = 0; i < s->steps.n; i++) {
		const struct ddl_step *step = &s->steps.list[i];

		if (step->kind == OBJECT_FOREIGN_KEY && step->origin &&
		    step->error && has_unlogged_cascade(r, step->origin))
			replicate_leave_out(
				r, step->table,
				REPLICATE_TEXT(
					r,
					"the source does not log the cascades of %s, "
					"and the target cannot have that key",
					step->object));
	}
	while (is_changed) {
		is_changed = false;
		for (size_t i = 0; i < m->n; i++)
			is_changed |= leave_out_child(s, &m->objects[i]);
	}
}

/* -- the phases ------------------------------------------------------------ */
/* Do these keys lead from one table to the other? The
 * recursion is at most as deep as there are tables. */
static bool has_path(const struct ddl_steps *keys, const char *from,
		     const char *to, struct map *visited)
{
	struct bytes none = bytes_of_text("");
	bool is_found = strcmp(from, to) == 0;

	if (map_get(visited, bytes_of_text(from), &none))
		return false;
	map_put(visited, bytes_of_text(from), none);
	for (size_t i = 0; !is_found && i < keys->n; i++)
		is_found = strcmp(keys->list[i].table, from) == 0 &&
			   has_path(keys, keys->list[i].origin->parent, to,
				    visited);
	return is_found;
}

/* No order of the tables could satisfy a cycle during the load. */
static bool closes_cycle(const struct ddl_steps *keys,
			 const struct schema_object *key)
{
	struct map *visited = map_new();
	const bool is_found = strcmp(key->parent, key->table) != 0 &&
			      has_path(keys, key->parent, key->table, visited);

	map_free(visited);
	return is_found;
}

static enum ddl_phase choose_phase(struct replicate *r,
				   const struct ddl_steps *cascades,
				   const struct ddl_step *step)
{
	const struct schema_object *key = step->origin;

	if (name_list_has(r->unstreamed, step->table) ||
	    (key && name_list_has(r->unstreamed, key->parent)))
		return PHASE_AT_CUTOVER;
	if (!key)
		return PHASE_AFTER_LOAD;
	if (r->c->options.is_two_way && is_violated(r, key) &&
	    !has_unlogged_cascade(r, key))
		return PHASE_AT_CUTOVER;
	if (r->c->options.is_two_way)
		return target_schema_may_need_key(r, key) ? PHASE_BEFORE_LOAD
							  : PHASE_AFTER_LOAD;
	return has_unlogged_cascade(r, key) && !is_violated(r, key) &&
			       !closes_cycle(cascades, key)
		       ? PHASE_BEFORE_LOAD
		       : PHASE_AFTER_LOAD;
}

void target_schema_place_keys(struct target_schema *s)
{
	struct replicate *r = s->r;
	struct ddl_steps cascades = {0};

	if (!r->has_sync)
		leave_out_children(s);
	for (size_t i = 0; i < s->steps.n; i++) {
		const struct ddl_step *step = &s->steps.list[i];

		if (step->kind == OBJECT_FOREIGN_KEY && step->origin &&
		    has_unlogged_cascade(r, step->origin))
			ddl_steps_add(&cascades, *step, &r->arena);
	}
	for (size_t i = 0; i < s->steps.n; i++) {
		struct ddl_step *step = &s->steps.list[i];

		if (step->kind != OBJECT_FOREIGN_KEY || !step->sql)
			continue;
		const size_t len = strlen(step->sql);

		step->phase = choose_phase(r, &cascades, step);
		if (s->x.target->dialect == NATIVE_POSTGRES)
			step->fallback = REPLICATE_TEXT(
				r, "%.*s NOT VALID",
				(int)(len - (step->sql[len - 1] == ';')),
				step->sql);
	}
}
