#include "node/task/convert.h"

#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "base/advice.h"
#include "base/check.h"
#include "cluster/core/security/scrub.h"
#include "connectors/common/table/mapping.h"
#include "node/script/script.h"
#include "node/task/uncast.h"
#include "proto/capture_mask.h"
#include "proto/definition.pb-c.h"

/* The expressions of a mapped field; -1: as it is. */
struct converted_field {
	uint32_t field;
	int function[2]; /* by convert_way */
	enum value_type type[2];
	bool is_cast;      /* Mapping.is_cast */
	bool keeps_uncast; /* uncast.h */
	bool may_odd;      /* as connector_table has it */
};
struct converted_table {
	uint32_t id;
	struct converted_field *fields;
	size_t n;
	bool *is_lacking;  /* n_fields: the side has no such column */
	bool *is_retyping; /* n_fields: uncast_is_retyping() */
	size_t n_fields;
	bool is_masked; /* at capture */
};

struct convert {
	const struct catalog *catalog;
	struct script *script;
	struct arena cast; /* of the last value that was cast */
	struct converted_table *tables;
	size_t n;
};

/* -- its life -------------------------------------------------------------- */

struct source {
	const char *connection, *column, *text;
	enum convert_way way;
};

static enum value_type log_type(const struct task_spec *spec,
				const struct connector_table *t, uint32_t field)
{
	const struct catalog_table *found =
		catalog_table(spec->catalog, t->table->id);

	CHECK(found && field < found->table->n_fields);
	return (enum value_type)found->table->fields[field]->type;
}

static int compile_expression(struct convert *c, const struct source *s,
			      int *function, struct err *e)
{
	char name[256];

	*function = -1;
	if (!s->text[0])
		return 0;
	snprintf(name, sizeof name, "%s_%s of %s",
		 s->way == CONVERT_TO_SIDE ? "to" : "from", s->connection,
		 s->column);
	struct script_source source = {
		.name = name, .text = s->text, .parameters = "v"};
	return script_compile(c->script, &source, function, NULL, e);
}

/* Connectors report NULL for such a field, as for one that no side has. */
static bool lacks_column(const struct task_spec *spec,
			 const struct connector_table *t, size_t field)
{
	if (!t->table->fields[field]->is_retired)
		return false;
	const struct catalog_table *found =
		catalog_table(spec->catalog, t->table->id);

	return found && field < found->table->n_fields &&
	       !found->table->fields[field]->is_retired;
}

static bool needs_conversion(const struct task_spec *spec,
			     const struct connector_table *t)
{
	for (size_t i = 0; i < t->table->n_fields; i++)
		if (lacks_column(spec, t, i) ||
		    uncast_is_retyping(spec, t->table->id, i))
			return true;
	return t->side->n_mappings > 0;
}

static int add_mapped_table(struct convert *c, const struct task_spec *spec,
			    const struct connector_table *t, struct err *e)
{
	const char *connection = spec->target.connection->name;
	const Synod__Definition__Side *side = t->side;
	struct converted_table *out = &c->tables[c->n++];

	*out = (struct converted_table){
		.id = t->table->id, .is_masked = capture_mask_is_used(side)};
	out->fields = mem_zero(side->n_mappings + 1, sizeof *out->fields);
	out->n_fields = t->table->n_fields;
	out->is_lacking = mem_zero(out->n_fields, sizeof(bool));
	out->is_retyping = mem_zero(out->n_fields, sizeof(bool));
	for (size_t i = 0; i < out->n_fields; i++) {
		out->is_lacking[i] = lacks_column(spec, t, i);
		out->is_retyping[i] = uncast_is_retyping(spec, out->id, i);
	}
	for (size_t i = 0; i < side->n_mappings; i++) {
		const Synod__Definition__Mapping *m = side->mappings[i];
		struct converted_field *f = &out->fields[out->n++];
		struct source to = {connection, side->columns[m->field], m->to,
				    CONVERT_TO_SIDE};
		struct source from = {connection, side->columns[m->field],
				      m->from, CONVERT_TO_LOG};

		f->field = m->field;
		f->is_cast = m->is_cast;
		f->keeps_uncast = m->is_cast && uncast_is_kept(spec, out->id);
		f->may_odd = t->may_odd;
		f->type[CONVERT_TO_SIDE] = (enum value_type)m->type;
		f->type[CONVERT_TO_LOG] = log_type(spec, t, m->field);
		int rc = compile_expression(c, &to,
					    &f->function[CONVERT_TO_SIDE], e);
		if (rc == 0)
			rc = compile_expression(
				c, &from, &f->function[CONVERT_TO_LOG], e);
		if (rc)
			return rc;
	}
	return 0;
}

int convert_new(const struct task_spec *spec,
		const struct connector_table *tables, size_t n,
		struct convert **out, struct err *e)
{
	struct convert *c = NULL;
	int rc = 0;

	for (size_t i = 0; i < n && rc == 0; i++) {
		if (!needs_conversion(spec, &tables[i]))
			continue;
		if (!c) {
			c = mem_zero(1, sizeof *c);
			c->catalog = spec->catalog;
			c->script = script_new();
			arena_init(&c->cast, 256);
			script_meter(c->script, spec->scripts);
			script_secrets(c->script, spec->target.secrets);
			c->tables = mem_zero(n, sizeof *c->tables);
		}
		rc = add_mapped_table(c, spec, &tables[i], e);
	}
	if (rc) {
		convert_free(c);
		return rc;
	}
	*out = c;
	return 0;
}

void convert_free(struct convert *c)
{
	if (!c)
		return;
	for (size_t i = 0; i < c->n; i++) {
		free(c->tables[i].fields);
		free(c->tables[i].is_lacking);
		free(c->tables[i].is_retyping);
	}
	free(c->tables);
	arena_free(&c->cast);
	script_free(c->script);
	free(c);
}

/* -- values ---------------------------------------------------------------- */

static const struct converted_table *find_mapped(const struct convert *c,
						 uint32_t id)
{
	for (size_t i = 0; c && i < c->n; i++)
		if (c->tables[i].id == id)
			return &c->tables[i];
	return NULL;
}

static bool is_masked(const struct convert *c, uint32_t id)
{
	const struct converted_table *t = find_mapped(c, id);

	return t && t->is_masked;
}

static bool has_bytes(const struct value *v)
{
	if (v->state == VALUE_RAW)
		return true;
	switch (v->type) {
	case VALUE_DECIMAL:
	case VALUE_TEXT:
	case VALUE_BYTES:
	case VALUE_JSON:
	case VALUE_ENUM:
	case VALUE_BIT:
	case VALUE_NATIVE:
		return v->state == VALUE_SET;
	default:
		return false;
	}
}

static int cast_field(struct convert *c, const struct converted_field *f,
		      enum convert_way way, struct value *v, struct err *e)
{
	arena_clear(&c->cast);
	if (f->keeps_uncast && way == CONVERT_TO_SIDE)
		uncast_restore(v);
	const int rc = mapping_cast(v, f->type[way], &c->cast, e);

	if (rc == 0)
		return 0;
	if (way != CONVERT_TO_SIDE)
		return f->keeps_uncast ? uncast_keep(v, &c->cast, e) : rc;
	/* The target can take the value once it has the new type. */
	if (e)
		e->code = ERR_UNFIT;
	return ERR_UNFIT;
}

static int convert_field(struct convert *c, const struct converted_field *f,
			 enum convert_way way, struct value *v, struct err *e)
{
	struct script_call call = {.function = f->function[way],
				   .arguments = {{.value = v}},
				   .n = 1,
				   .type = f->type[way],
				   .may_odd = f->may_odd};

	if (f->is_cast)
		return cast_field(c, f, way, v, e);
	if (call.function < 0 || v->state == VALUE_ABSENT ||
	    v->state == VALUE_UNCHANGED)
		return 0;
	return script_run(c->script, &call, v, e);
}

static void drop_lacking(const struct converted_table *t, struct value *values,
			 size_t n)
{
	for (size_t i = 0; t && i < n && i < t->n_fields; i++)
		if (t->is_lacking[i])
			values[i] = (struct value){.state = VALUE_ABSENT};
}

int convert_values(struct convert *c, enum convert_way way,
		   const struct convert_row *row, const struct value **out,
		   struct err *e)
{
	const struct converted_table *t = find_mapped(c, row->table_id);

	*out = row->values;
	if (!t || row->n == 0)
		return 0;
	struct value *values = arena_copy(row->arena, row->values,
					  row->n * sizeof *row->values);

	drop_lacking(t, values, row->n);
	for (size_t i = 0; i < t->n && t->fields[i].field < row->n; i++) {
		struct value *v = &values[t->fields[i].field];
		int rc = convert_field(c, &t->fields[i], way, v, e);

		if (rc && e && t->is_masked)
			return err_set(
				e, rc, "the capture mask failed: %s",
				SCRUB_TEXT(c->catalog, ERR_DATA, e->text));
		if (rc)
			return rc;
		if (has_bytes(v))
			v->bytes.data = arena_copy(row->arena, v->bytes.data,
						   v->bytes.len);
	}
	*out = values;
	return 0;
}

/* -- old values ------------------------------------------------------------ */

/* An old value that cannot be converted is withheld. It must not leave as it
 * is, and must not block the change that corrects it. */
static void convert_old_values(struct convert *c, enum convert_way way,
			       const struct convert_row *row, struct value *old)
{
	const struct converted_table *t = find_mapped(c, row->table_id);

	drop_lacking(t, old, row->n);
	for (size_t i = 0; t && i < t->n && t->fields[i].field < row->n; i++) {
		const struct converted_field *f = &t->fields[i];
		struct value *v = &old[f->field];
		struct err ignored = {0};

		if (f->function[way] < 0 && !f->is_cast)
			continue;
		if ((v->state == VALUE_SET && v->type == VALUE_CARGO) ||
		    convert_field(c, f, way, v, &ignored))
			*v = (struct value){.state = VALUE_ABSENT};
		else if (has_bytes(v))
			v->bytes.data = arena_copy(row->arena, v->bytes.data,
						   v->bytes.len);
	}
}

const struct value *convert_old(struct convert *c,
				const struct convert_row *row)
{
	if (!row->values || !find_mapped(c, row->table_id))
		return row->values;
	struct value *old =
		arena_copy(row->arena, row->values, row->n * sizeof *old);

	convert_old_values(c, CONVERT_TO_SIDE, row, old);
	return old;
}

void convert_before(struct convert *c, struct change *change,
		    struct arena *arena)
{
	const struct convert_row row = {.table_id = change->table_id,
					.n = change->n_values,
					.arena = arena};
	struct value_buf buf = {0};
	uint64_t n_told = 0;

	if (!change->has_before || !find_mapped(c, change->table_id))
		return;
	struct value *old = arena_alloc(arena, (row.n + 1) * sizeof *old);

	if (change_before(change, old)) {
		change->has_before = false;
		return;
	}
	convert_old_values(c, CONVERT_TO_SIDE, &row, old);
	for (uint32_t i = 0; i < row.n; i++)
		n_told += old[i].state != VALUE_ABSENT;
	value_buf_varint(&buf, n_told);
	for (uint32_t i = 0; i < row.n; i++) {
		if (old[i].state == VALUE_ABSENT)
			continue;
		value_buf_varint(&buf, i);
		value_write(&buf, &old[i]);
	}
	change->before = value_buf_end(&buf, arena);
}

/* The origin of a change, with its old row in the form of the log. */
static const struct change_origin *convert_origin(struct convert *c,
						  const struct change *change,
						  struct arena *arena)
{
	const struct change_origin *origin = change->origin;
	struct convert_row row = {.table_id = change->table_id, .arena = arena};
	struct value_buf buf = {0};
	struct value v;

	if (!origin || !origin->old.len || !find_mapped(c, change->table_id))
		return origin;
	struct value_reader in = value_reader(origin->old);

	while (in.at != in.end && value_read(&in, &v))
		row.n++;
	struct value *old = arena_alloc(arena, (row.n + 1) * sizeof *old);
	struct change_origin *out = arena_copy(arena, origin, sizeof *out);

	in = value_reader(origin->old);
	for (uint32_t i = 0; i < row.n; i++)
		(void)value_read(&in, &old[i]);
	convert_old_values(c, CONVERT_TO_LOG, &row, old);
	for (uint32_t i = 0; i < row.n; i++)
		value_write(&buf, &old[i]);
	out->old = value_buf_end(&buf, arena);
	return out;
}

/* -- changes --------------------------------------------------------------- */

/* What the row was: a field that is not told there stayed as it is now. */
static int read_before(const struct change *change, const struct value *values,
		       struct arena *arena, const struct value **out)
{
	*out = NULL;
	if (!change->has_before)
		return 0;
	struct value *before =
		arena_alloc(arena, (change->n_values + 1) * sizeof *before);
	if (change_before(change, before))
		return ERR_CORRUPT;
	for (uint32_t i = 0; i < change->n_values; i++)
		if (before[i].state == VALUE_ABSENT)
			before[i] = values[i];
	*out = before;
	return 0;
}

/* While a column gets another type, an update does not carry a value that it
 * has left alone, so that the migrated side keeps the one that it has
 * converted. */
static void omit_unwritten(const struct converted_table *t,
			   struct change_row *row, struct arena *arena)
{
	const size_t bytes = row->n_values * sizeof *row->values;

	for (size_t i = 0; t && i < t->n_fields && i < row->n_values; i++) {
		if (!t->is_retyping[i] || !value_is_told(&row->values[i]) ||
		    !value_equal(&row->values[i], &row->before[i]))
			continue;
		struct value *values = arena_copy(arena, row->values, bytes);
		struct value *before = arena_copy(arena, row->before, bytes);

		values[i] = before[i] = (struct value){.state = VALUE_ABSENT};
		row->values = values;
		row->before = before;
	}
}

/* The same change with its values in the form of the log. */
static int convert_one(struct convert *c, const struct change *change,
		       struct arena *arena, struct change_row *out,
		       struct err *e)
{
	struct value *values =
		arena_alloc(arena, (change->n_values + 1) * sizeof *values);
	const struct value *before = NULL;
	struct convert_row row = {.table_id = change->table_id,
				  .values = values,
				  .n = change->n_values,
				  .arena = arena};

	if (change_values(change, values) ||
	    read_before(change, values, arena, &before))
		return err_set(e, ERR_CORRUPT,
			       "could not decode a change" ADVICE_BUG);
	*out = (struct change_row){
		.op = change->op,
		.table_id = change->table_id,
		.key = change->key,
		.old_key = change->old_key,
		.n_values = change->n_values,
		.is_insert = change->is_insert,
		.is_key_changed = change->is_key_changed,
		.is_early = change->is_early,
		.stamp_us = change->stamp_us,
		.origin = change->origin,
	};
	int rc = convert_values(c, CONVERT_TO_LOG, &row, &out->values, e);
	row.values = before;
	if (rc || !before)
		return rc;
	rc = convert_values(c, CONVERT_TO_LOG, &row, &out->before, e);
	if (rc == 0 && !change->is_key_changed)
		omit_unwritten(find_mapped(c, change->table_id), out, arena);
	if (rc == 0 || !is_masked(c, change->table_id))
		return rc;
	/* An old value must not block the change that corrects it. */
	out->before = NULL;
	return 0;
}

/* A writer that is written anew. */
struct rewrite {
	struct convert *convert;
	struct change_writer out;
	struct arena arena; /* for one change */
	uint32_t table_id;  /* of the last one */
};

/* The connector's reason can quote the value that it could not read. */
static void add_scrubbed(struct rewrite *r, const struct change *change)
{
	struct change_unread unread;
	char buf[ERR_TEXT_MAX];

	CHECK(change_why_unread(change, &unread) == 0);
	const char *why =
		arena_text(&r->arena, unread.why.data, unread.why.len);

	unread.why = bytes_of_text(
		scrub_text(r->convert->catalog, unread.code, why, buf));
	unread.message = (struct bytes){0};
	change_add_unread(&r->out,
			  &(struct change_row){.op = CHANGE_PUT,
					       .table_id = change->table_id,
					       .key = change->key,
					       .stamp_us = change->stamp_us},
			  &unread);
}

static int add_change(struct rewrite *r, struct change *change, struct err *e)
{
	struct change_row row;
	bool is_small =
		change->whole.len <= r->out.apart_min || r->out.apart_min == 0;

	r->table_id = change->table_id;
	arena_clear(&r->arena);
	if (change->op == CHANGE_UNREAD &&
	    is_masked(r->convert, change->table_id)) {
		add_scrubbed(r, change);
		return 0;
	}
	change->origin = convert_origin(r->convert, change, &r->arena);
	if (change->op == CHANGE_UNREAD ||
	    (is_small && !find_mapped(r->convert, change->table_id)) ||
	    change->n_values == 0) {
		change_add_again(&r->out, change);
		return 0;
	}
	int rc = convert_one(r->convert, change, &r->arena, &row, e);
	if (rc == 0)
		change_add(&r->out, &row);
	/* It costs the row, not its table. */
	if ((rc != ERR_DATA && rc != ERR_LIMIT) || !r->out.tells_unread)
		return rc;
	change_add_unread(
		&r->out, &row,
		&(struct change_unread){
			.code = rc,
			.field = -1,
			.why = {(const uint8_t *)e->text, strlen(e->text)}});
	return 0;
}

static int add_txn(struct rewrite *r, struct change_reader *in,
		   const struct change_txn *txn, struct err *e)
{
	bool is_segment = txn->kind == TXN_SEGMENT;
	struct change change;
	int rc = 0;

	if (txn->kind == TXN_ECHO) {
		change_echo(&r->out, txn->task_id, txn->applied_index);
		return 0;
	}
	change_begin(&r->out, is_segment ? TXN_LOCAL : txn->kind,
		     txn->stamp_us);
	while (rc == 0 && change_next(in, &change) > 0)
		rc = add_change(r, &change, e);
	if (rc)
		change_abort(&r->out);
	else if (is_segment)
		change_segment(&r->out);
	else
		change_end(&r->out);
	return rc;
}

int convert_changes(struct convert *c, struct change_writer *w,
		    uint32_t *table_id, struct err *e)
{
	struct rewrite r = {.convert = c};
	struct change_reader in;
	struct origin_reader origins;
	struct change_txn txn;
	int rc = 0;

	CHECK(!w->is_open);
	if (!c || w->buf.len == 0)
		return 0;
	change_writer_init(&r.out);
	r.out.apart_min = w->apart_min;
	r.out.tells_unread = w->tells_unread;
	arena_init(&r.arena, 4096);
	change_reader_again(&in, &origins, w);
	while (rc == 0 && change_next_txn(&in, &txn) > 0)
		rc = add_txn(&r, &in, &txn, e);
	arena_free(&r.arena);
	if (rc) {
		*table_id = r.table_id;
		change_writer_free(&r.out);
		return rc;
	}
	change_writer_replace(w, &r.out);
	return 0;
}

int convert_change(struct convert *c, struct value_buf *change, struct err *e)
{
	struct change decoded;
	struct change_row row;
	struct arena arena;
	struct value_buf out = {0};

	if (!c || change->len == 0)
		return 0;
	if (change_decode(value_buf_view(change), &decoded))
		return err_set(e, ERR_CORRUPT,
			       "could not decode a change" ADVICE_BUG);
	if (!find_mapped(c, decoded.table_id) || decoded.n_values == 0)
		return 0;
	arena_init(&arena, 4096);
	int rc = convert_one(c, &decoded, &arena, &row, e);
	if (rc == 0) {
		change_encode(&out, &row);
		value_buf_free(change);
		*change = out;
	}
	arena_free(&arena);
	return rc;
}
