/* The last step of a cutover: sequences, and what the target lacks. */
#include <string.h>

#include "cluster/core/control/command.h"
#include "connectors/common/schema/counters.h"
#include "connectors/common/schema/missing.h"
#include "node/admin/cutover.h"
#include "node/run/schema/migration_pass.h"
#include "proto/limits.h"
#include "proto/virtual_table.h"

/* So that the response fits into a frame. Failures and essential objects are
 * always listed. */
enum { ITEMS_MAX = 4000, SQL_BYTES_MAX = LIMIT_FRAME_BYTES / 2 };

struct cutover_schema_work {
	struct migration_pass *p;
	Synod__Admin__CutoverResponse *out;
	size_t sql_bytes;
	size_t n_unlisted; /* missing objects */
};

static Synod__Admin__CutoverItem *add_item(struct cutover_schema_work *c,
					   const char *status,
					   const char *object, const char *text)
{
	struct arena *arena = &c->p->arena;
	Synod__Admin__CutoverItem *item = arena_alloc(arena, sizeof *item);
	Synod__Admin__CutoverResponse *out = c->out;
	const size_t n = out->n_items;

	synod__admin__cutover_item__init(item);
	item->status = command_text(status);
	item->object = arena_strdup(arena, object);
	item->text = arena_strdup(arena, text);
	if (!(n & (n - 1)))
		out->items = arena_widen(arena, out->items, n, n ? n : 1,
					 sizeof(void *));
	out->items[out->n_items++] = item;
	return item;
}

static void add_missing(struct cutover_schema_work *c,
			const struct missing_object *o)
{
	if (c->out->n_items >= ITEMS_MAX && !o->is_essential) {
		c->n_unlisted++;
		return;
	}
	Synod__Admin__CutoverItem *item =
		add_item(c, "missing", o->object, o->why);
	const size_t len = strlen(o->sql);
	const bool fits = c->sql_bytes + len <= SQL_BYTES_MAX;

	item->is_essential = o->is_essential;
	item->sql = command_text(
		fits ? o->sql
		     : "-- Its definition is omitted, because the list is too long.");
	c->sql_bytes += fits ? len : 0;
}

/* The user has selected these tables, but the sync could not take them. A
 * virtual table is essential only if it has rows of its own. */
static void explain_left_out(const Synod__Definition__Sync *sync,
			     struct missing_object *o)
{
	for (size_t i = 0; i < sync->n_left_out; i++)
		if (strcmp(sync->left_out[i]->table, o->table) == 0 &&
		    !virtual_table_is_reason(sync->left_out[i]->why)) {
			o->why = sync->left_out[i]->why;
			o->is_essential =
				sync->left_out[i]->cause !=
				SYNOD__DEFINITION__LEFT_OUT__CAUSE__SINGLE;
		}
}

static void list_missing(struct cutover_schema_work *c)
{
	struct migration_pass *p = c->p;
	const struct missing_list missing =
		missing_find(&p->request.x, &p->arena);

	for (size_t i = 0; i < missing.n; i++) {
		explain_left_out(p->sync, &missing.list[i]);
		add_missing(c, &missing.list[i]);
	}
	if (c->n_unlisted)
		add_item(c, "missing", "further objects",
			 schema_text(&p->arena,
				     "%zu are not listed; none is essential",
				     c->n_unlisted));
}

static void add_counter(void *ctx, const char *status, const char *object,
			const char *text)
{
	struct cutover_schema_work *c = ctx;

	if (c->out->n_items < ITEMS_MAX || strcmp(status, "failed") == 0)
		add_item(c, status, object, text);
}

int cutover_finish(struct migration_pass *p, Synod__Admin__CutoverResponse *out)
{
	const struct schema_query query = {.wants_counters = true,
					   .wants_everything = true};
	struct cutover_schema_work c = {.p = p, .out = out};

	if (migration_pass_read(p, &p->source, query) ||
	    migration_pass_read(p, &p->target, query))
		return p->e.code;
	p->request.x.takes_schemas |= p->sync->takes_tables;
	list_missing(&c);
	return counters_advance(
		&p->request.x, p->target.connector, &p->target.target,
		(struct counters_reporter){add_counter, &c}, &p->e);
}
