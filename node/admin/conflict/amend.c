#include "node/admin/conflict/amend.h"

#include <string.h>

#include "cluster/core/ledger/conflict/merge.h"
#include "cluster/core/ledger/row/image.h"
#include "connectors/common/types/limit.h"
#include "connectors/common/value/canonical.h"
#include "connectors/common/value/text.h"

static const struct value absent = {.state = VALUE_ABSENT};

/* A row of a table. */
struct place {
	const struct catalog_table *table;
	struct bytes key;
};

/* -- rows as values -------------------------------------------------------- */
/* One value for each field of the table, ABSENT where the change has none. */
static struct value *open_row(const struct catalog_table *table,
			      struct bytes change, struct arena *arena)
{
	size_t n = table->table->n_fields;
	struct value *out = arena_alloc(arena, (n + 1) * sizeof out[0]);
	struct value *all =
		arena_alloc(arena, CHANGE_VALUES_MAX * sizeof all[0]);
	struct change c = {0};
	bool is_read = change.len > 0 && !change_decode(change, &c) &&
		       !change_values(&c, all);

	for (size_t i = 0; i < n; i++)
		out[i] = is_read && i < c.n_values ? all[i] : absent;
	return out;
}

/* values NULL: the row is deleted. */
static void write_change(struct arena *arena, enum change_op op,
			 const struct place *key, const struct value *values,
			 struct amend_result *out)
{
	struct value_buf buf = {0};
	uint32_t n = values ? (uint32_t)key->table->table->n_fields : 0;

	change_encode(&buf,
		      &(struct change_row){.op = op,
					   .table_id = key->table->table->id,
					   .key = key->key,
					   .values = values,
					   .n_values = n});
	out->op = op;
	out->change =
		(struct bytes){arena_copy(arena, buf.data, buf.len), buf.len};
	value_buf_free(&buf);
}

static bool is_whole_row(const struct catalog_table *table,
			 const struct value *values)
{
	for (size_t i = 0; i < table->table->n_fields; i++)
		if (!value_is_told(&values[i]))
			return false;
	return true;
}

static void note_effect(struct amend_result *out, uint32_t field,
			const struct value *now, const struct value *then,
			const char *reason)
{
	out->effects[out->n_effects++] =
		(struct amend_effect){field, *now, *then, reason};
}

static void open_result(const struct catalog_table *table, struct arena *arena,
			struct amend_result *out)
{
	*out = (struct amend_result){0};
	out->effects = arena_alloc(arena, (table->table->n_fields + 1) *
						  sizeof out->effects[0]);
}

/* -- other values ---------------------------------------------------------- */
static size_t find_named_field(const struct catalog_table *table,
			       const char *name)
{
	size_t i = 0;

	while (i < table->table->n_fields &&
	       (table->table->fields[i]->is_retired ||
		strcmp(table->table->fields[i]->name, name) != 0))
		i++;
	return i;
}

static int read_typed_value(const struct catalog_table *table,
			    const struct amend_value *from, struct arena *arena,
			    struct value *values, struct err *e)
{
	size_t i = find_named_field(table, from->field);
	struct err why = {0};

	if (i == table->table->n_fields)
		return err_set(e, ERR_INVALID,
			       "%.100s has no field '%.64s'; "
			       "see synodctl conflict show for its fields",
			       table->table->name, from->field);
	const Synod__Definition__Field *f = table->table->fields[i];
	if (f->is_key)
		return err_set(
			e, ERR_INVALID,
			"'%.64s' is part of the key and cannot be changed; "
			"set only other fields",
			from->field);
	if (!from->text) {
		values[i] = (struct value){.state = VALUE_NULL};
		return f->is_nullable ? 0
				      : err_set(e, ERR_INVALID,
						"'%.64s' cannot be NULL; "
						"specify a value",
						from->field);
	}
	const bool is_bytes = (enum value_type)f->type == VALUE_BYTES;
	const char *typed = is_bytes && !from->text[0] ? "\\x" : from->text;
	const struct bytes text = {(const uint8_t *)typed, strlen(typed)};
	if (text_to_value((enum value_type)f->type, text, arena, &values[i],
			  &why))
		return err_set(
			e, ERR_DATA, "%.64s: %.200s%s", from->field, why.text,
			is_bytes ? "; write binary values as \\x00ff" : "");
	return 0;
}

static bool is_listed_field(const struct amend_set *in, size_t field)
{
	for (size_t i = 0; i < in->n; i++)
		if (find_named_field(in->table, in->list[i].field) == field)
			return true;
	return false;
}

int amend_set(const struct amend_set *in, struct arena *arena,
	      struct amend_result *out, struct err *e)
{
	const Synod__Definition__Table *t = in->table->table;
	struct change c;
	const struct value *was = open_row(in->table, in->from, arena);
	struct value *values = open_row(in->table, in->from, arena);

	open_result(in->table, arena, out);
	if (change_decode(in->from, &c) || image_is_delete(in->from))
		return err_set(
			e, ERR_INVALID,
			"that version is a delete, so it has no field values; "
			"pick the other side");
	for (size_t i = 0; i < in->n; i++) {
		int rc = read_typed_value(in->table, &in->list[i], arena,
					  values, e);
		if (rc)
			return rc;
	}
	bool is_put = !in->only && is_whole_row(in->table, values);
	for (uint32_t i = 0; i < t->n_fields; i++) {
		if (is_listed_field(in, i))
			note_effect(out, i, &was[i], &values[i], NULL);
		else if (!is_put && !t->fields[i]->is_key &&
			 !(in->only && in->only->fields[i]))
			values[i] = absent;
	}
	const struct place place = {in->table, c.key};
	write_change(arena, is_put ? CHANGE_PUT : CHANGE_PATCH, &place, values,
		     out);
	return 0;
}

/* NULL: none takes the field's value as it is. */
static const struct connector_column *
find_column(const struct amend_side *there, size_t field)
{
	const Synod__Definition__Side *s = there->side;

	for (size_t i = 0; i < s->n_mappings; i++)
		if (s->mappings[i]->field == field)
			return NULL;
	for (size_t i = 0; field < s->n_columns && i < there->schema.n; i++)
		if (strcmp(there->schema.columns[i].name, s->columns[field]) ==
		    0)
			return &there->schema.columns[i];
	return NULL;
}

int amend_fits(const struct amend_set *in, const struct amend_side *there,
	       struct arena *arena, struct err *e)
{
	struct value *values = open_row(in->table, (struct bytes){0}, arena);

	for (size_t i = 0; i < in->n; i++) {
		size_t at = find_named_field(in->table, in->list[i].field);
		const struct connector_column *c = find_column(there, at);
		if (!c || read_typed_value(in->table, &in->list[i], arena,
					   values, NULL))
			continue;
		const Synod__Definition__Field *f =
			in->table->table->fields[at];
		const struct native native =
			native_parse(there->kind, c->native);
		struct limit limit;
		struct err why = {0};
		const char *other;
		if (values[at].state == VALUE_NULL && !c->is_nullable)
			err_set(&why, ERR_DATA,
				"the value cannot be NULL; specify a value");
		else if (limit_of(&native, (enum value_type)f->type, false,
				  &limit, &other))
			limit_check(&limit, &values[at], f->is_lossy, &why);
		if (why.code)
			return err_set(e, ERR_DATA, "column %.64s: %.200s",
				       c->name, why.text);
	}
	return 0;
}

/* -- the same value -------------------------------------------------------- */
/* What a field may lose does not count. */
static bool is_same_value(const Synod__Definition__Field *f,
			  const struct value *a, const struct value *b)
{
	if (a->state != VALUE_SET || b->state != VALUE_SET)
		return a->state == b->state;
	return f->is_lossy || canonical_equal(a, b);
}

/* -- back ------------------------------------------------------------------ */
struct undo {
	const struct amend_undo *in;
	struct place place;
	struct arena *arena;
	struct amend_result *out;
	bool is_a; /* whose version comes back */
	struct bytes target;
	/* By field: what the verdict left, what a and b had, what stands now.
	 */
	const struct value *left, *a, *b, *now;
};

static int find_target(struct undo *u, struct err *e)
{
	const struct ledger_conflict *c = u->in->conflict;
	uint32_t id = u->in->connection_id;

	if (id && id != c->a.connection_id && id != c->b.connection_id)
		return err_set(
			e, ERR_INVALID,
			"that connection has no version in this conflict; "
			"pick a side that synodctl conflict show lists");
	/* b, when both are of one connection: its latest. */
	u->is_a = id ? id != c->b.connection_id : !c->is_a_winner;
	u->target = u->is_a ? c->a.change : c->b.change;
	return 0;
}

static bool is_row_there(const struct undo *u)
{
	return u->in->now.len > 0;
}

/* Is the row as the verdict left it? False if the journal has no value of it.
 */
static bool is_untouched(const struct undo *u)
{
	const Synod__Definition__Table *t = u->in->table->table;
	bool has_value = false;

	for (size_t i = 0; i < t->n_fields; i++) {
		if (!value_is_told(&u->left[i]))
			continue;
		if (!is_same_value(t->fields[i], &u->left[i], &u->now[i]))
			return false;
		has_value = true;
	}
	return has_value;
}

/* The verdict deleted the row. */
static int put_back(struct undo *u, struct err *e)
{
	const struct value *was = u->is_a ? u->a : u->b;

	if (is_row_there(u) && !u->in->is_forced)
		return err_set(
			e, ERR_CHANGED,
			"the row has been inserted again since the resolution");
	if (!is_whole_row(u->in->table, was))
		return err_set(
			e, ERR_INVALID,
			"some values of the deleted row are unknown, so it cannot be restored; "
			"insert it again manually");
	for (uint32_t i = 0; i < u->in->table->table->n_fields; i++)
		note_effect(u->out, i, &u->now[i], &was[i], NULL);
	write_change(u->arena, CHANGE_PUT, &u->place, was, u->out);
	return 0;
}

/* The verdict kept a row that one side had deleted. */
static int delete_again(struct undo *u, struct err *e)
{
	if (!is_row_there(u))
		return 0;
	if (!is_untouched(u) && !u->in->is_forced)
		return err_set(
			e, ERR_CHANGED,
			"this undo would delete the row, which has changed since the resolution");
	write_change(u->arena, CHANGE_DELETE, &u->place, NULL, u->out);
	return 0;
}

/* What became of a field where the two were merged; NULL: it was not fought
 * over, or the row was decided whole. */
static const struct ledger_choice *
find_choice(const struct undo *u, uint32_t field, struct ledger_choice *buf)
{
	struct bytes left = u->in->conflict->choices;

	while (ledger_next_choice(&left, buf))
		if (buf->field == field)
			return buf;
	return NULL;
}

/* What field i is to have again; NULL: it keeps what it has. */
static const struct value *wanted_value(struct undo *u, uint32_t i)
{
	struct ledger_choice buf;
	const struct ledger_choice *c = find_choice(u, i, &buf);
	bool is_merged = u->in->conflict->choices.len > 0;

	if (is_merged && (!c || strcmp(c->rule, "alone") == 0))
		return NULL;
	if (u->in->connection_id || !c)
		return u->is_a ? &u->a[i] : &u->b[i];
	if (c->from != LEDGER_BOTH) {
		const struct value *first = c->from == LEDGER_A ? u->a : u->b;
		const struct value *other = c->from == LEDGER_A ? u->b : u->a;
		/* A person may have picked the one that had to wait. */
		bool is_picked =
			c->is_open && value_equal(&other[i], &u->left[i]);
		return is_picked ? &first[i] : &other[i];
	}
	note_effect(
		u->out, i, &u->now[i], &u->now[i],
		"merged from both versions; specify which side's value to use");
	return NULL;
}

static int take_fields_back(struct undo *u, struct err *e)
{
	const Synod__Definition__Table *t = u->in->table->table;
	struct value *values =
		arena_alloc(u->arena, (t->n_fields + 1) * sizeof values[0]);
	size_t n = 0;

	if (!is_row_there(u))
		return err_set(
			e, ERR_CHANGED,
			"the row has been deleted since the resolution, so nothing was undone; "
			"insert it again manually if you need it");
	if (!u->in->is_forced && !is_untouched(u) &&
	    merge_was_unmet(u->in->table, u->in->conflict))
		return err_set(
			e, ERR_CHANGED,
			"the row has changed since the resolution, "
			"and the other version can only be restored as a whole");
	for (uint32_t i = 0; i < t->n_fields; i++) {
		const struct value *then =
			t->fields[i]->is_key ? NULL : wanted_value(u, i);
		values[i] = t->fields[i]->is_key ? u->now[i] : absent;
		if (!then || !value_is_told(then) ||
		    is_same_value(t->fields[i], then, &u->now[i]))
			continue;
		if (!u->in->is_forced &&
		    !is_same_value(t->fields[i], &u->left[i], &u->now[i])) {
			note_effect(u->out, i, &u->now[i], then,
				    "changed since the resolution");
			continue;
		}
		values[i] = *then;
		note_effect(u->out, i, &u->now[i], then, NULL);
		n++;
	}
	if (n > 0)
		write_change(u->arena, CHANGE_PATCH, &u->place, values, u->out);
	return 0;
}

int amend_undo(const struct amend_undo *in, struct arena *arena,
	       struct amend_result *out, struct err *e)
{
	const struct ledger_conflict *c = in->conflict;
	struct undo u = {.in = in,
			 .place = {in->table, c->key},
			 .arena = arena,
			 .out = out};
	int rc = find_target(&u, e);

	open_result(in->table, arena, out);
	if (rc)
		return rc;
	u.left = open_row(in->table, question_outcome(c), arena);
	u.a = open_row(in->table, c->a.change, arena);
	u.b = open_row(in->table, c->b.change, arena);
	u.now = open_row(in->table, in->now, arena);
	if (image_is_delete(u.target))
		return delete_again(&u, e);
	return image_is_delete(question_outcome(c)) ? put_back(&u, e)
						    : take_fields_back(&u, e);
}
