#include "connectors/common/constraint/foreign_key.h"

#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <strings.h>

#include "base/arena.h"
#include "connectors/common/constraint/slice.h"
#include "connectors/common/constraint/trigger.h"
#include "proto/definition.pb-c.h"

static const char *const actions[] = {"NO ACTION", "CASCADE", "SET NULL",
				      "SET DEFAULT"};
_Static_assert(sizeof actions / sizeof *actions == FOREIGN_KEY__N, "all");

enum foreign_key_action foreign_key_action_of(const char *text)
{
	for (int i = 1; text && i < FOREIGN_KEY__N; i++)
		if (strcasecmp(text, actions[i]) == 0)
			return (enum foreign_key_action)i;
	return FOREIGN_KEY_NO_ACTION;
}

const char *foreign_key_action_name(enum foreign_key_action a)
{
	return actions[a];
}

struct foreign_key *foreign_keys_add(struct foreign_keys *r)
{
	if (r->n == r->cap) {
		size_t cap = r->cap ? 2 * r->cap : 16;
		struct foreign_key *list =
			arena_alloc(r->arena, cap * sizeof *list);
		if (r->n)
			memcpy(list, r->list, r->n * sizeof *list);
		r->list = list;
		r->cap = cap;
	}
	r->list[r->n] = (struct foreign_key){0};
	return &r->list[r->n++];
}

const struct connector_table *
foreign_keys_table(const struct connector_table *tables, size_t n,
		   const char *name)
{
	const struct connector_table *alike = NULL;

	for (size_t i = 0; i < n; i++) {
		if (strcmp(tables[i].side->table, name) == 0)
			return &tables[i];
		if (strcasecmp(tables[i].side->table, name) == 0)
			alike = &tables[i];
	}
	return alike;
}

/* -- fields ---------------------------------------------------------------- */
bool foreign_keys_field(const struct connector_table *t, const char *column,
			uint32_t *out)
{
	bool has_alike = false;

	for (uint32_t i = 0; i < t->table->n_fields; i++) {
		const char *name = t->side->columns[i];
		if (t->table->fields[i]->is_retired)
			continue;
		if (strcmp(name, column) == 0) {
			*out = i;
			return true;
		}
		if (strcasecmp(name, column) == 0) {
			*out = i;
			has_alike = true;
		}
	}
	return has_alike;
}

static bool find_fields(const struct connector_table *t,
			const char *const *columns, size_t n, uint32_t *out)
{
	for (size_t i = 0; i < n; i++)
		if (!t || !foreign_keys_field(t, columns[i], &out[i]))
			return false;
	return n > 0;
}

/* NULL: its side does not translate the foreign key. */
static const Synod__Definition__Reference *
find_translation(const struct foreign_key *r)
{
	const Synod__Definition__Side *s = r->child ? r->child->side : NULL;

	for (size_t i = 0; s && r->n == 1 && i < s->n_references; i++)
		if (strcasecmp(s->references[i]->own->name, r->columns[0]) == 0)
			return s->references[i];
	return NULL;
}

struct foreign_key foreign_key_as_logged(const struct foreign_key *r)
{
	const Synod__Definition__Reference *t = find_translation(r);
	struct foreign_key out = *r;

	if (t && r->parent_name && strcasecmp(t->table, r->parent_name) == 0)
		out.parent_columns[0] = t->by->name;
	return out;
}

bool foreign_key_to_deps(const struct foreign_key *r, struct row_deps_key *out)
{
	*out = (struct row_deps_key){.parent = r->parent_name,
				     .n = r->n,
				     .is_partial = r->is_partial};
	if (!find_fields(r->child, r->columns, r->n, out->fields))
		return false;
	out->child_id = r->child->table->id;
	if (!r->parent_name) {
		memcpy(out->columns, r->columns, sizeof out->columns);
		return true;
	}
	if (find_fields(r->parent, r->parent_columns, r->n, out->parent_fields))
		out->parent_id = r->parent->table->id;
	memcpy(out->columns, r->parent_columns, sizeof out->columns);
	return true;
}

/* -- order ----------------------------------------------------------------- */
struct ordering {
	const struct foreign_keys *refs;
	const struct connector_table *tables;
	size_t n_tables;
	bool *is_seen;
	size_t *out, n;
};

bool foreign_keys_is_same_table(const struct connector_table *a,
				const struct connector_table *b)
{
	return a && b &&
	       (a == b || strcmp(a->side->table, b->side->table) == 0);
}

/* As deep as tables refer to each other, at most once to each. */
static void visit_table(struct ordering *o, size_t table)
{
	if (o->is_seen[table])
		return;
	o->is_seen[table] = true;
	for (size_t i = 0; i < o->refs->n; i++) {
		const struct foreign_key *r = &o->refs->list[i];
		if (!foreign_keys_is_same_table(r->child, &o->tables[table]))
			continue;
		for (size_t j = 0; j < o->n_tables; j++)
			if (foreign_keys_is_same_table(r->parent,
						       &o->tables[j]))
				visit_table(o, j);
	}
	o->out[o->n++] = table;
}

void foreign_keys_order(const struct foreign_keys *r,
			const struct connector_table *tables, size_t n,
			size_t *out)
{
	struct ordering o = {.refs = r,
			     .tables = tables,
			     .n_tables = n,
			     .is_seen = mem_zero(n + 1, sizeof(bool)),
			     .out = out};

	for (size_t i = 0; i < n; i++)
		visit_table(&o, i);
	free(o.is_seen);
}

static bool table_needs(const struct foreign_keys *r,
			const struct connector_table *of,
			const struct connector_table *parent, size_t depth)
{
	for (size_t i = 0; i < r->n && depth; i++)
		if (r->list[i].child == of && r->list[i].parent &&
		    r->list[i].parent != of &&
		    (r->list[i].parent == parent ||
		     table_needs(r, r->list[i].parent, parent, depth - 1)))
			return true;
	return false;
}

void foreign_keys_add_trigger(struct foreign_keys *r,
			      const struct connector_table *tables, size_t n,
			      const struct connector_table *of,
			      const char *body)
{
	enum { DEPTH = 4 };

	for (size_t i = 0; i < n; i++) {
		if (&tables[i] == of || !trigger_asks(&tables[i], body) ||
		    table_needs(r, of, &tables[i], DEPTH))
			continue;
		struct foreign_key *k = foreign_keys_add(r);
		k->child = &tables[i];
		k->parent = of;
	}
}

/* -- facts ----------------------------------------------------------------- */
static void put_fact_number(char *out, size_t cap, unsigned n)
{
	size_t len = strlen(out);

	snprintf(out + len, cap - len, "%s%u", len ? " " : "", n);
}

const char *foreign_key_fact_text(const struct foreign_key_fact *f,
				  struct arena *arena)
{
	char text[ROW_DEPS_COLUMNS * 24 + 64] = "";

	put_fact_number(text, sizeof text, f->child_id);
	put_fact_number(text, sizeof text, f->parent_id);
	put_fact_number(text, sizeof text, f->on_delete);
	put_fact_number(text, sizeof text, f->on_update);
	for (size_t i = 0; i < f->n; i++) {
		put_fact_number(text, sizeof text, f->fields[i]);
		put_fact_number(text, sizeof text, f->parent_fields[i]);
	}
	return arena_strdup(arena, text);
}

static bool get_fact_number(const char **at, unsigned long max,
			    unsigned long *out)
{
	char *end;

	*out = strtoul(*at, &end, 10);
	bool is_one = end != *at && *out <= max;
	*at = end;
	return is_one;
}

bool foreign_key_fact_read(const char *text, struct foreign_key_fact *out)
{
	unsigned long head[4], a, b;

	*out = (struct foreign_key_fact){0};
	for (int i = 0; i < 4; i++)
		if (!get_fact_number(&text,
				     i < 2 ? UINT32_MAX : FOREIGN_KEY__N - 1,
				     &head[i]))
			return false;
	out->child_id = (uint32_t)head[0];
	out->parent_id = (uint32_t)head[1];
	out->on_delete = (enum foreign_key_action)head[2];
	out->on_update = (enum foreign_key_action)head[3];
	for (; *text && out->n < ROW_DEPS_COLUMNS; out->n++) {
		if (!get_fact_number(&text, UINT32_MAX, &a) ||
		    !get_fact_number(&text, UINT32_MAX, &b))
			return false;
		out->fields[out->n] = (uint32_t)a;
		out->parent_fields[out->n] = (uint32_t)b;
	}
	return out->n > 0 && *text == '\0';
}

/* In the order of the fields: the same key may be written in another one. */
static void sort_fields(struct foreign_key_fact *f)
{
	for (size_t i = 1; i < f->n; i++)
		for (size_t j = i; j > 0 && f->fields[j - 1] > f->fields[j];
		     j--) {
			uint32_t field = f->fields[j];
			uint32_t parent = f->parent_fields[j];
			f->fields[j] = f->fields[j - 1];
			f->parent_fields[j] = f->parent_fields[j - 1];
			f->fields[j - 1] = field;
			f->parent_fields[j - 1] = parent;
		}
}

/* As the log has the two tables: a constant that refers to a constant is no
 * part of it. False: one of them is paired with a field. */
static bool pass_constants(const struct foreign_key *r,
			   struct foreign_key_fact *f)
{
	size_t n = 0;

	for (size_t i = 0; i < f->n; i++) {
		const Synod__Definition__Side *child = r->child->side;
		const Synod__Definition__Side *parent = r->parent->side;
		bool is_one =
			slice_constant(child, child->columns[f->fields[i]]);

		if (is_one !=
		    !!slice_constant(parent,
				     parent->columns[f->parent_fields[i]]))
			return false;
		if (is_one)
			continue;
		f->fields[n] = slice_field(r->child, f->fields[i]);
		f->parent_fields[n++] =
			slice_field(r->parent, f->parent_fields[i]);
	}
	f->n = n;
	return n > 0;
}

/* NULL: some of it is not synced. */
static const char *fact_of(const struct foreign_key *r, struct arena *arena)
{
	struct foreign_key_fact f = {.n = r->n,
				     .on_delete = r->on_delete,
				     .on_update = r->on_update};

	if (!find_fields(r->child, r->columns, r->n, f.fields) ||
	    !find_fields(r->parent, r->parent_columns, r->n, f.parent_fields) ||
	    !pass_constants(r, &f))
		return NULL;
	f.child_id = r->child->table->id;
	f.parent_id = r->parent->table->id;
	sort_fields(&f);
	return foreign_key_fact_text(&f, arena);
}

/* -- findings -------------------------------------------------------------- */
static bool changes_rows(const struct foreign_key *r)
{
	return r->on_delete || r->on_update;
}

static const char *columns_of(const struct foreign_key *r, char *out,
			      size_t cap)
{
	out[0] = '\0';
	for (size_t i = 0; i < r->n; i++) {
		size_t len = strlen(out);
		snprintf(out + len, cap - len, "%s%s", i ? ", " : "",
			 r->columns[i]);
	}
	return out;
}

static void say_actions(const struct foreign_key *r, char *out, size_t cap)
{
	snprintf(out, cap, "%s%s%s%s%s", r->on_delete ? "ON DELETE " : "",
		 r->on_delete ? actions[r->on_delete] : "",
		 r->on_delete && r->on_update ? ", " : "",
		 r->on_update ? "ON UPDATE " : "",
		 r->on_update ? actions[r->on_update] : "");
}

/* Nobody could do the same: what it refers to is not synced. */
static void refuse_reference(const struct foreign_key *r,
			     struct connector_findings *out)
{
	const char *repair = NULL;
	char what[64], text[1024];

	say_actions(r, what, sizeof what);
	if (r->replace &&
	    snprintf(text, sizeof text, "%s;", r->replace) < (int)sizeof text)
		repair = text;
	connector_find(
		out, true, r->child->side->table, repair,
		"foreign key %.64s cascades (%s), "
		"and cascaded changes to this table are not in the binlog; "
		"also replicate table %.128s and the foreign key columns so that each side cascades by itself, "
		"or apply the fix, after which a referenced row can no longer be deleted",
		r->name, what, r->parent_name);
	connector_find_label(out, FINDING_CHOICE);
	out->list[out->n - 1].lacks = arena_strdup(out->arena, r->parent_name);
}

/* What it changes is done by each side for itself. */
static void check_actions(const struct foreign_key *r, bool is_hidden,
			  struct connector_findings *out)
{
	const struct foreign_key logged = foreign_key_as_logged(r);
	const char *fact = fact_of(&logged, out->arena);

	if (is_hidden && changes_rows(r) && r->child->side->is_source) {
		if (!fact) {
			refuse_reference(r, out);
			return;
		}
		connector_find(out, true, r->child->side->table, NULL, "%s",
			       "");
		out->list[out->n - 1].fact = fact;
		out->list[out->n - 1].needs_fact = true;
	}
	if (fact && r->child->side->is_target) {
		connector_find(out, false, r->child->side->table, r->replace,
			       "%s", "");
		out->list[out->n - 1].fact = fact;
	}
}

static void check_parent(const struct foreign_key *r,
			 struct connector_findings *out)
{
	char columns[256];

	if (r->parent || !r->is_numbered || !r->child->side->is_target ||
	    find_translation(r))
		return;
	connector_find(
		out, false, r->child->side->table, NULL,
		"%s references table %.128s, "
		"which is not replicated and generates its keys separately on each side, "
		"so the same key can identify different rows; "
		"replicate that table too",
		columns_of(r, columns, sizeof columns), r->parent_name);
}

static void check_part(const struct foreign_key *r,
		       struct connector_findings *out)
{
	char columns[256];

	if (!r->parent || r->parent->side->n_holds == 0 ||
	    r->child->side->n_holds || !r->child->side->is_target)
		return;
	connector_find(
		out, false, r->child->side->table, NULL,
		"%s references table %.128s, which has a row filter on this side, "
		"so rows that reference filtered-out rows become dead letters; "
		"add a matching `holds` filter to this table",
		columns_of(r, columns, sizeof columns), r->parent_name);
}

static void check_index(const struct foreign_key *r,
			struct connector_findings *out)
{
	char columns[256];

	if (r->add_index && r->child->side->is_target && r->parent)
		connector_find(
			out, false, r->child->side->table, r->add_index,
			"the foreign key on %s has no index, "
			"so every delete from table %.128s scans this table; "
			"create one",
			columns_of(r, columns, sizeof columns), r->parent_name);
}

/* Rows of a table that only this side has. */
static void check_stranger(const struct foreign_key *r,
			   struct connector_findings *out)
{
	if (!r->parent->side->is_target)
		return;
	if (r->on_delete)
		connector_find(
			out, false, r->parent->side->table, NULL,
			"table %.128s is not replicated and references this table with ON DELETE %s, "
			"so a replicated delete also changes its rows, %s",
			r->child_name, actions[r->on_delete],
			r->parent->is_two_way
				? "even if the row is re-inserted at once (as when a table is emptied and reloaded)"
				: "unless the table is emptied and the row is re-inserted in time (see refill)");
	else
		connector_find(
			out, false, r->parent->side->table, NULL,
			"table %.128s is not replicated and references this table; "
			"while a row is referenced, a replicated delete cannot remove it here, "
			"and a bidirectional sync restores it on the other side; "
			"replicate that table too",
			r->child_name);
}

void foreign_keys_check(const struct foreign_keys *r, bool is_hidden,
			struct connector_findings *out)
{
	for (size_t i = 0; i < r->n; i++) {
		const struct foreign_key *one = &r->list[i];

		if (one->child) {
			check_actions(one, is_hidden, out);
			check_parent(one, out);
		}
		const size_t from = out->n;

		if (one->child) {
			check_part(one, out);
			check_index(one, out);
		} else {
			check_stranger(one, out);
		}
		for (size_t j = from; j < out->n; j++)
			out->list[j].labels |= FINDING_IF_CHECKED;
	}
}
