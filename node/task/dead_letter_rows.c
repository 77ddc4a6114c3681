#include "node/task/dead_letter_rows.h"

#include <string.h>

#include "cluster/core/ledger/ledger.h"
#include "connectors/common/value/json.h"
#include "connectors/common/value/text.h"
#include "node/task/viewer/reason.h"
#include "proto/comparison.h"
#include "proto/definition.pb-c.h"
#include "proto/keyless.h"

/* A site must not learn of the rows of other sites. */
static bool holds_row(struct dead_letter_rows *r, const struct catalog_table *t,
		      const struct ledger_letter *l)
{
	const connection_set own = catalog_bit(r->connection_id);
	struct change c;

	if (!(t->parts & own))
		return true;
	if (change_decode(l->change, &c))
		return false;
	const uint32_t n = c.n_values > t->table->n_fields
				   ? c.n_values
				   : (uint32_t)t->table->n_fields;
	struct value *values = arena_zero(&r->arena, n, sizeof *values);

	if (c.n_values ? change_values(&c, values) != 0
		       : change_key_values(l->key, values, n) < 0)
		return false;
	return (comparison_homes(t->table, &(struct comparison_row){values, n})
			.in &
		own) != 0;
}

/* The log does not say where a dead letter's change was made, so every other
 * source lists it. A source lists its own only if it cannot read the row. */
static bool is_listed(struct dead_letter_rows *r, const struct kv *kv,
		      const struct catalog_table *t,
		      const struct ledger_letter *l)
{
	if (!t || !(t->sources & catalog_bit(r->connection_id)) ||
	    viewer_hides(
		    kv,
		    &(struct change){.table_id = l->table_id, .key = l->key},
		    l->index))
		return false;
	if (l->connection_id == r->connection_id)
		return l->id ==
		       ledger_untold(kv, l->connection_id, l->table_id, l->key);
	return l->id == ledger_parked(kv, l->connection_id, l->table_id,
				      l->key) &&
	       holds_row(r, t, l);
}

static bool put_key_value(struct value_buf *json, const struct value *v)
{
	struct value_buf text = {0};
	const bool is_text = v->state == VALUE_SET &&
			     value_to_text(v, &text, NULL) == 0 &&
			     text_is_utf8(value_buf_view(&text));

	if (is_text && (v->type == VALUE_INT64 || v->type == VALUE_UINT64))
		value_buf_put(json, text.data, text.len);
	else if (is_text)
		json_quote(json, value_buf_view(&text), JSON_STYLE_SHORT);
	value_buf_free(&text);
	return is_text;
}

/* By the source's own column names. NULL if it is withheld or has no text. */
static const char *print_key(struct dead_letter_rows *r,
			     const struct shown_table *shown,
			     const Synod__Definition__Side *side,
			     struct bytes key)
{
	const Synod__Definition__Table *t = shown->table;

	if (!t || keyless_is(t) || shown_is_key_withheld(shown))
		return NULL;
	struct value *values =
		arena_zero(&r->arena, t->n_fields, sizeof *values);
	const int n = change_key_values(key, values, (uint32_t)t->n_fields);
	struct value_buf json = {0};
	bool is_valid = n > 0;

	for (int i = 0; is_valid && i < n; i++) {
		const char *column = side->columns[i];
		const struct value v =
			native_bare(&values[i], t->fields[i]->native);

		if (!column[0])
			continue;
		value_buf_put(&json, json.len ? "," : "{", 1);
		json_quote(
			&json,
			(struct bytes){(const uint8_t *)column, strlen(column)},
			JSON_STYLE_SHORT);
		value_buf_put(&json, ":", 1);
		is_valid = put_key_value(&json, &v);
	}
	value_buf_put(&json, "}", 1);
	const char *text =
		is_valid && json.len > 1
			? arena_text(&r->arena, (const char *)json.data,
				     json.len)
			: NULL;

	value_buf_free(&json);
	return text;
}

static struct dead_letter_row describe_letter(struct dead_letter_rows *r,
					      const struct kv *kv,
					      const struct catalog_table *t,
					      const struct ledger_letter *l)
{
	const Synod__Definition__Side *side = catalog_side(t, r->connection_id);
	const struct shown_table shown = viewer_table(&r->viewer, kv, t);

	return (struct dead_letter_row){
		.id = l->id,
		.table = side->table,
		.key = print_key(r, &shown, side, l->key),
		.target =
			catalog_name(r->viewer.catalog, l->connection_id, "?"),
		.code = l->code ? err_name(l->code) : "",
		.reason = arena_strdup(&r->arena,
				       ROW_REASON(&r->viewer, &shown, l->text)),
		.time_us = l->time_us,
	};
}

void dead_letter_rows_step(const struct kv *kv, void *ctx)
{
	struct dead_letter_rows *r = ctx;
	struct ledger_letter l;

	arena_clear(&r->arena);
	r->n = 0;
	for (int i = 0; i < DEAD_LETTER_ROWS_STEP; i++) {
		r->is_done = !ledger_next_letter(kv, r->from_id, &l);
		if (r->is_done)
			return;
		const struct catalog_table *t =
			catalog_table(r->viewer.catalog, l.table_id);

		r->from_id = l.id + 1;
		if (is_listed(r, kv, t, &l))
			r->list[r->n++] = describe_letter(r, kv, t, &l);
	}
}
