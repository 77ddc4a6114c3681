/* `missing_tables: wait`: a listed table that the source does not have is no
 * error. It joins the sync once it exists, like a table of a pattern. */
#include <strings.h>

#include "node/define/common/names.h"
#include "node/define/resolve/internal.h"
#include "proto/level.h"
#include "proto/lookup.h"

static const char *source_name(const struct define_sync *s,
			       const struct define_table *entry)
{
	return define_table_name(entry, s->members[0].text, NULL);
}

static int describe_source(struct compile *c, const struct define_sync *s,
			   const struct define_table *entry,
			   struct connector_schema *out)
{
	struct compile_connection *k =
		compile_connection(c, s->members[0].text);
	struct err e = {0};

	if (!k || k->is_down)
		return ERR_NETWORK;
	return compile_describe(c, k, source_name(s, entry), out, &e);
}

void missing_begin(struct compile *c, struct sync_work *w)
{
	const struct define_sync *s = w->text;

	if (!s->waits_for_tables)
		return;
	if (s->is_two_way || define_is_source_schemaless(c->text, s))
		define_report_conflict(
			c->problems, s->missing_tables_key,
			"'missing_tables: wait' requires a one-way sync from a source that can list its tables",
			"remove the key");
	else if (c->env->level < LEVEL_COMPLETE_LOG)
		define_report_conflict(
			c->problems, s->missing_tables_key,
			"'missing_tables: wait' requires all nodes to be upgraded",
			"finish the upgrade, or remove the key");
	w->out->takes_tables = true;
	resolve_note_patterns(c, w);
}

bool missing_skip(struct compile *c, const struct define_sync *s,
		  const struct define_table *entry)
{
	struct connector_schema schema;

	if (!s->waits_for_tables ||
	    describe_source(c, s, entry, &schema) != ERR_NOTFOUND)
		return false;
	line_warn(
		c->plan, of_sync(s->name), source_name(s, entry),
		"it does not exist on the source, or the user cannot see it; "
		"it is added within 30 s of its creation, starting with a snapshot of its rows");
	return true;
}

void missing_end(struct compile *c, const struct sync_work *w)
{
	const struct define_sync *s = w->text;

	if (s->waits_for_tables && !w->out->n_tables &&
	    !define_has_pattern(s) && !c->is_broken && !c->problems->n &&
	    !create_count_missing(c, s->name))
		define_report_conflict(
			c->problems, s->tables[0].node,
			"none of the listed tables exists on the source",
			"a sync needs one table to start; "
			"create it, or correct the names");
}

static bool is_among(const char *name, const char *const *names, size_t n)
{
	for (size_t i = 0; i < n; i++)
		if (strcasecmp(names[i], name) == 0)
			return true;
	return false;
}

static void join_entry(struct compile *c, struct sync_work *w,
		       const struct define_table *entry)
{
	Synod__Definition__Sync *out = w->out;
	struct connector_schema schema;

	compile_queue_table(c, w->text, entry);
	compile_fetch_queued(c);
	const int rc = describe_source(c, w->text, entry, &schema);

	if (rc == ERR_NOTFOUND ||
	    (!rc && lookup_table_named(out, schema.table)))
		return;
	out->tables = arena_widen(c->arena, out->tables, out->n_tables, 1,
				  sizeof(void *));
	out->left_out = arena_widen(c->arena, out->left_out, out->n_left_out, 1,
				    sizeof(void *));
	resolve_optional_table(c, w, entry, NULL);
}

void missing_join(struct compile *c, struct sync_work *w)
{
	const struct define_sync *s = w->text;
	const size_t n = w->out->n_tables;

	if (!s->waits_for_tables)
		return;
	const char **active = arena_zero(c->arena, n + 1, sizeof *active);

	for (size_t i = 0; i < n; i++)
		active[i] = names_plain(c->arena, w->out->tables[i]->name);
	resolve_note_patterns(c, w);
	for (size_t i = 0; i < s->n_tables; i++) {
		const struct define_table *entry = &s->tables[i];

		if (!entry->is_pattern &&
		    !is_among(names_plain(c->arena, source_name(s, entry)),
			      active, n))
			join_entry(c, w, rename_entry(c, s, entry));
	}
}

/* The pattern would replicate it without the masks of its own entry. */
const char *missing_why_reserved(struct compile *c, const struct define_sync *s,
				 const char *table)
{
	const char *plain = names_plain(c->arena, table);

	for (size_t i = 0; s->waits_for_tables && i < s->n_tables; i++)
		if (!s->tables[i].is_pattern &&
		    strcasecmp(names_plain(c->arena,
					   source_name(s, &s->tables[i])),
			       plain) == 0)
			return "its own entry in 'tables' could not be applied; "
			       "run synodctl config plan";
	return NULL;
}
