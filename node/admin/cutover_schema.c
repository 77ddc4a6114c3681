/* The last step of a cutover: sequences, and what the target lacks. */
#include <string.h>

#include "cluster/core/command.h"
#include "connectors/common/schema/syntax.h"
#include "node/admin/cutover.h"
#include "node/define/common/remote_check.h"
#include "node/run/schema/migration_pass.h"

/* So that the response fits into a frame. Failures are always listed. */
enum { ITEMS_MAX = 4000 };

struct cutover {
	struct migration_pass *p;
	Synod__Admin__CutoverResponse *out;
};

static void add_item(struct cutover *c, const char *status, const char *object,
		     const char *text)
{
	Synod__Admin__CutoverItem item;
	Synod__Admin__CutoverResponse *out = c->out;
	const size_t n = out->n_items;

	synod__admin__cutover_item__init(&item);
	if (n >= ITEMS_MAX && strcmp(status, "failed") != 0) {
		if (n > ITEMS_MAX)
			return;
		object = "further objects";
		text = "they are not listed";
	}
	item.status = command_text(status);
	item.object = command_text(object);
	item.text = arena_strdup(&c->p->arena, text);
	if (!(n & (n - 1)))
		out->items = arena_widen(&c->p->arena, out->items, n, n ? n : 1,
					 sizeof(void *));
	out->items[out->n_items++] =
		arena_copy(&c->p->arena, &item, sizeof item);
}

/* -- what is missing ------------------------------------------------------- */
static int list_missing_tables(struct cutover *c)
{
	struct migration_pass *p = c->p;
	const char **names =
		arena_zero(&p->arena, REMOTE_CHECK_NAMES_MAX, sizeof *names);
	const int n =
		p->source.connector->tables(&p->source.target, &p->arena, names,
					    REMOTE_CHECK_NAMES_MAX, &p->e);

	for (size_t i = 0; i < p->sync->n_left_out; i++)
		add_item(c, "missing",
			 schema_text(&p->arena, "table %s",
				     p->sync->left_out[i]->table),
			 p->sync->left_out[i]->why);
	for (int i = 0; i < n; i++) {
		const char *name = names[i];
		bool is_known = translation_find(&p->request.x, name);

		for (size_t j = 0; j < p->sync->n_left_out; j++)
			is_known |=
				strcmp(p->sync->left_out[j]->table, name) == 0;
		if (!is_known && name_list_has(p->source.model.tables, name))
			add_item(c, "missing",
				 schema_text(&p->arena, "table %s", name),
				 "it is not in the sync");
	}
	return n < 0 ? n : 0;
}

static void list_missing(struct cutover *c)
{
	struct migration_pass *p = c->p;

	for (size_t i = 0; i < p->request.x.n_tables; i++) {
		const struct table_pair *t = &p->tables[i];
		const struct object_span source =
			schema_span(&p->source.model, t->source);

		for (size_t j = 0; j < t->ignored.n; j++) {
			const struct schema_object *o = schema_find(
				source, OBJECT_COLUMN, t->ignored.names[j]);

			if (o)
				add_item(c, "missing",
					 schema_label(o, &p->arena),
					 "it is not in the sync");
		}
	}
	diff_plan(&p->request, &p->arena, &p->diff);
	for (size_t i = 0; i < p->diff.n_steps; i++)
		if (strcmp(p->diff.steps[i].verb, "drop") != 0)
			add_item(c, "missing", p->diff.steps[i].object,
				 strcmp(p->diff.steps[i].verb, "add") == 0
					 ? "the target lacks it"
					 : "it differs on the target");
	for (size_t i = 0; i < p->diff.n_notes; i++)
		add_item(c, "missing", p->diff.notes[i].object,
			 p->diff.notes[i].why);
}

/* -- sequences ------------------------------------------------------------- */
static const struct schema_object *find_sequence(const struct schema_model *m,
						 const char *name)
{
	return schema_find((struct object_span){m->objects, m->objects + m->n},
			   OBJECT_SEQUENCE, name);
}

/* The identity of a column, or its default if that is a sequence; or NULL. */
static const struct schema_object *find_counter(const struct schema_model *m,
						const char *table,
						const char *column)
{
	const struct object_span span = schema_span(m, table);
	const struct schema_object *o =
		schema_find(span, OBJECT_DEFAULT, column);

	return o && o->uses.n && syntax_skip(o->definition, "nextval")
		       ? o
		       : schema_find(span, OBJECT_IDENTITY, column);
}

static void advance(struct cutover *c, const struct schema_object *target,
		    const struct schema_object *source)
{
	struct migration_pass *p = c->p;
	const struct ddl_writer w = {
		.dialect = p->target.model.dialect,
		.arena = &p->arena,
		.table = schema_span(&p->target.model, target->table)};
	const char *next = source ? source->next_value : "";
	const char *label = schema_label(target, &p->arena);
	const struct ddl_change change = writer_advance(&w, target, next);
	struct err e = {0};

	if (!next[0] && target->kind == OBJECT_SEQUENCE)
		add_item(c, "failed", label,
			 "the source's value cannot be read; "
			 "grant SELECT on the sequence");
	else if (writer_run(p->target.connector, &p->target.target, &change,
			    &e))
		add_item(c, "failed", label, e.text);
	else
		add_item(c, "advanced", label,
			 next[0] ? schema_text(&p->arena,
					       "it continues at %s or later",
					       next)
				 : "it continues after the existing rows");
}

static void advance_columns(struct cutover *c, const struct table_pair *t)
{
	const struct schema_model *source = &c->p->source.model;

	for (size_t i = 0; i < t->n_columns; i++) {
		const struct schema_object *from =
			find_counter(source, t->source, t->columns[i].source);
		const struct schema_object *to = find_counter(
			&c->p->target.model, t->target, t->columns[i].target);

		if (from && from->kind == OBJECT_DEFAULT)
			from = find_sequence(source, from->uses.names[0]);
		if (to)
			advance(c, to, from);
	}
}

static void advance_sequences(struct cutover *c)
{
	struct migration_pass *p = c->p;
	struct schema_model wanted = {.arena = &p->arena};

	for (size_t i = 0; i < p->request.x.n_tables; i++)
		advance_columns(c, &p->tables[i]);
	translation_run(&p->request.x, &wanted);
	for (size_t i = 0; i < wanted.n; i++) {
		const struct schema_object *o = &wanted.objects[i];
		const struct schema_object *found =
			o->kind == OBJECT_SEQUENCE
				? find_sequence(&p->target.model, o->name)
				: NULL;

		if (found && !(found->columns.n &&
			       find_counter(&p->target.model, found->table,
					    found->columns.names[0])))
			advance(c, found, o);
	}
}

int cutover_finish(struct migration_pass *p, Synod__Admin__CutoverResponse *out)
{
	const struct schema_query query = {.wants_counters = true};
	struct cutover c = {p, out};

	if (migration_pass_read(p, &p->source, query) ||
	    migration_pass_read(p, &p->target, query) ||
	    list_missing_tables(&c))
		return p->e.code;
	p->request.mode = DIFF_MIRROR;
	p->request.x.takes_schemas |= p->sync->takes_tables;
	list_missing(&c);
	advance_sequences(&c);
	return 0;
}
