#include "connectors/common/ingest/row.h"

#include <stdio.h>
#include <strings.h>

#include "base/advice.h"
#include "connectors/common/table/row_filter.h"
#include "connectors/common/value/json_walk.h"
#include "connectors/common/value/text.h"
#include "proto/definition.pb-c.h"
#include "proto/held.h"
#include "proto/limits.h"

/* A dead letter keeps less than WHY_BYTES; of a value it quotes QUOTE_BYTES. */
enum { WHY_BYTES = 400, QUOTE_BYTES = 40, PLACE_BYTES = 200 };

/* -- tables ---------------------------------------------------------------- */

static void find_source(const struct row_table *t, struct row_field *f)
{
	static const char *const names[ROW__N] = {[ROW_TIME] = "$time",
						  [ROW_KEY] = "$key",
						  [ROW_TOPIC] = "$topic",
						  [ROW_VALUE] = "$value",
						  [ROW_RETIRED] = ""};
	struct bytes name;

	for (size_t i = 0; topic_field(&t->topic, i, &name); i++) {
		if (bytes_compare(name, bytes_of_text(f->name)) != 0)
			continue;
		f->source = ROW_LEVEL;
		f->level = i;
	}
	for (enum row_source s = 0; s < ROW__N; s++)
		if (names[s] && strcmp(names[s], f->name) == 0)
			f->source = s;
}

/* PostgreSQL and its exports pad char(n); no char(n) keeps trailing blanks. */
static bool is_padded(const struct cell_field *form)
{
	return form->type == VALUE_TEXT &&
	       (strncmp(form->native, "character(", strlen("character(")) ==
			0 ||
		strncmp(form->native, "char(", strlen("char(")) == 0);
}

void row_table_init(struct row_table *t, const struct connector_table *table,
		    char separator, struct arena *arena)
{
	const Synod__Definition__Side *side = table->side;
	size_t n = table->table->n_fields;

	*t = (struct row_table){
		.table = table,
		.topic = {side->table, separator},
		.fields = arena_zero(arena, n, sizeof t->fields[0]),
		.n_fields = n,
		.cells = arena_zero(arena, n, sizeof t->cells[0]),
		.values = arena_zero(arena, n, sizeof t->values[0])};
	for (size_t i = 0; i < n; i++) {
		const Synod__Definition__Field *f = table->table->fields[i];
		const Synod__Definition__Declared *d =
			i < side->n_declared ? side->declared[i] : NULL;

		t->fields[i] = (struct row_field){
			.name = side->columns[i],
			.form = {.name = side->columns[i],
				 .type = (enum value_type)f->type,
				 .native = d ? d->native : f->native,
				 .is_stated = d && d->is_stated},
			.has_default = d && d->preset[0] &&
				       strncasecmp(d->preset, "null", 4) != 0,
			.is_key = f->is_key,
			.is_nullable = f->is_nullable};
		t->fields[i].is_padded = is_padded(&t->fields[i].form);
		find_source(t, &t->fields[i]);
		t->n_keys += f->is_key != 0;
	}
}

/* -- values ---------------------------------------------------------------- */

static int64_t time_of(const struct ingest_message *m)
{
	return m->time_us ? m->time_us : connector_wall_us();
}

/* The time as a cell, no finer than the column is. */
static struct ingest_cell time_cell(const struct row_field *f, int64_t us,
				    struct arena *arena)
{
	const char *native = f->form.native;
	int digits = cell_bracket(native, 0);
	struct value_buf buf = {0};
	int64_t step = 1;

	if (digits < 0)
		digits = strcmp(native, "datetime") == 0 ? 0 : 6;
	while (digits++ < 6)
		step *= 10;
	if (f->form.type == VALUE_DATE)
		(void)text_write_date(&buf, us / INT64_C(86400000000));
	else if (f->form.type == VALUE_DATETIME)
		(void)text_write_datetime(&buf, us - us % step);
	else
		(void)text_write_timestamp(&buf, us - us % step);
	return (struct ingest_cell){CELL_TEXT,
				    .text = value_buf_end(&buf, arena)};
}

/* Whatever came, what is said of it is a text that a terminal shows. */
static void make_printable(char *text)
{
	for (size_t i = 0; text[i];) {
		size_t len = 1, left = strnlen(text + i, 4);
		while (len <= left &&
		       !text_is_utf8((struct bytes){(uint8_t *)text + i, len}))
			len++;
		if (len > left || (uint8_t)text[i] < ' ' || text[i] == 0x7f) {
			text[i] = '?';
			len = 1;
		}
		i += len;
	}
}

int row_may_lack(const struct ingest *in, const struct row_field *f,
		 struct err *e)
{
	if (f->is_key)
		return err_set(e, ERR_DATA,
			       "this key field is missing" ADVICE_RESEND);
	if (in->missing == ROW_REFUSE)
		return err_set(
			e, ERR_DATA,
			"the field is missing; "
			"send the data again with it, or set missing: keep on the connection");
	return 0;
}

/* A key or a payload that need not be JSON. */
static struct ingest_cell bare_cell(const struct row_field *f,
				    struct bytes text)
{
	struct ingest_cell c = {CELL_TEXT, .text = text};

	if (!text.data)
		c.kind = CELL_MISSING;
	else if (json_walk_whole(text, &c.text))
		c.kind = f->form.type == VALUE_TEXT && c.text.data[0] != '"'
				 ? CELL_TEXT
				 : CELL_JSON;
	return c;
}

static struct ingest_cell find_cell(struct ingest *in,
				    const struct row_table *t, size_t i,
				    const struct ingest_message *m)
{
	const struct row_field *f = &t->fields[i];
	struct ingest_cell c = {.kind = CELL_TEXT};

	switch (f->source) {
	case ROW_LEVEL:
		if (!topic_level(m->topic, t->topic.separator, f->level,
				 &c.text))
			c.kind = CELL_MISSING;
		return c;
	case ROW_TIME:
		return time_cell(f, time_of(m), &in->scratch);
	case ROW_KEY:
		return bare_cell(f, m->key);
	case ROW_TOPIC:
		c.text = bytes_of_text(m->topic);
		return c;
	case ROW_VALUE:
		return bare_cell(f, m->value);
	case ROW_RETIRED:
		return (struct ingest_cell){CELL_JSON,
					    .text = bytes_of_text("null")};
	default:
		return t->cells[i];
	}
}

static int read_field(struct ingest *in, struct row_table *t, size_t i,
		      const struct ingest_message *m, struct err *e)
{
	const struct row_field *f = &t->fields[i];
	const struct ingest_cell c = find_cell(in, t, i, m);
	struct value *v = &t->values[i];
	struct cell_field form = f->form;
	struct err why;

	form.manner = &in->manner;
	form.arena = &in->scratch;
	if (c.kind == CELL_MISSING) {
		bool is_null = in->missing == ROW_NULL && f->is_nullable;

		*v = (struct value){.state = is_null ? VALUE_NULL
						     : VALUE_ABSENT};
		return row_may_lack(in, f, e);
	}
	if (f->source == ROW_VALUE && form.type == VALUE_BYTES) {
		*v = (struct value){VALUE_SET, VALUE_BYTES, .bytes = m->value};
		return 0;
	}
	if (cell_read(&c, &form, v, &why))
		return err_set(e, ERR_DATA, "%.*s%s: %.200s",
			       c.text.len < QUOTE_BYTES ? (int)c.text.len
							: QUOTE_BYTES,
			       c.text.data,
			       c.text.len > QUOTE_BYTES ? "..." : "", why.text);
	while (f->is_padded && v->state == VALUE_SET && v->bytes.len &&
	       v->bytes.data[v->bytes.len - 1] == ' ')
		v->bytes.len--;
	if (v->state == VALUE_SET || f->source == ROW_RETIRED ||
	    (!f->is_key && (f->is_nullable || v->state != VALUE_NULL)))
		return 0;
	return err_set(
		e, ERR_DATA,
		"the value is null, but the column requires a value" ADVICE_RESEND);
}

/* -- changes --------------------------------------------------------------- */

/* The log keeps one letter for each key. What has no key gets its place for
 * one, so that it does not take the letter of another message. */
static void add_letter(const struct row_table *t,
		       const struct ingest_message *m, struct bytes key,
		       const struct change_unread *why, struct change_writer *w)
{
	char place[PLACE_BYTES], text[WHY_BYTES], cut[PLACE_BYTES / 2] = "";
	struct change_unread told = *why;
	struct value_buf own = {0};

	if (t->in->take_key) {
		t->in->take_key(t->in->key_ctx, key);
		return;
	}
	snprintf(place, sizeof place, "%.120s%s%.70s", m->topic,
		 m->place ? ", " : "", m->place ? m->place : "");
	make_printable(place);
	told.message = m->value;
	if (m->value.len > LIMIT_UNREAD_MESSAGE_BYTES) {
		told.message.len = LIMIT_UNREAD_MESSAGE_BYTES;
		snprintf(cut, sizeof cut,
			 "the message has %zu bytes, of which %zu are kept; ",
			 m->value.len, told.message.len);
	}
	/* No later row has the key of a dead letter that is keyed by place. */
	snprintf(text, sizeof text, "%s: %s%.*s%s", place, cut,
		 (int)why->why.len, why->why.data,
		 key.len == 0 && t->in->has_snapshots
			 ? "; after a good export, discard this dead letter"
			 : "");
	make_printable(text);
	told.why = bytes_of_text(text);
	if (key.len == 0) {
		const struct value v = {VALUE_SET, VALUE_TEXT,
					.bytes = bytes_of_text(place)};
		change_key(&own, &v, 1);
		key = value_buf_view(&own);
	}
	change_turn(w, TXN_LOCAL, connector_wall_us());
	change_add_unread(w,
			  &(struct change_row){.op = CHANGE_PUT,
					       .table_id = t->table->table->id,
					       .key = key},
			  &told);
	value_buf_free(&own);
}

void row_refuse(const struct row_table *t, const struct ingest_message *m,
		const char *why, struct change_writer *w)
{
	add_letter(t, m, (struct bytes){0},
		   &(struct change_unread){ERR_DATA, -1,
					   .why = bytes_of_text(why)},
		   w);
}

void row_clear(struct ingest *in, struct row_table *t)
{
	memset(t->cells, 0, t->n_fields * sizeof t->cells[0]);
	arena_clear(&in->scratch);
}

/* The first n fields, and the key. False: it became a dead letter. */
static bool read_fields(struct ingest *in, struct row_table *t, size_t n,
			const struct ingest_message *m, struct change_writer *w)
{
	struct err e;

	in->key.len = 0;
	for (size_t i = 0; i < n; i++) {
		if (read_field(in, t, i, m, &e)) {
			add_letter(t, m, value_buf_view(&in->key),
				   &(struct change_unread){
					   ERR_DATA, (int64_t)i,
					   .why = bytes_of_text(e.text)},
				   w);
			return false;
		}
		if (i + 1 == t->n_keys)
			change_key(&in->key, t->values, (uint32_t)t->n_keys);
	}
	return true;
}

void row_refuse_keyed(struct row_table *t, const struct ingest_message *m,
		      const char *why, struct change_writer *w)
{
	if (read_fields(t->in, t, t->n_keys, m, w))
		add_letter(t, m, value_buf_view(&t->in->key),
			   &(struct change_unread){ERR_DATA, -1,
						   .why = bytes_of_text(why)},
			   w);
}

/* Can a target fill in the fields that the row lacks? */
static bool may_insert(const struct row_table *t)
{
	const Synod__Definition__Side *side = t->table->side;

	for (size_t i = 0; i < t->n_fields; i++)
		if (!value_is_told(&t->values[i]) &&
		    (t->values[i].state != VALUE_ABSENT ||
		     i >= side->n_declared || !side->declared[i]->may_lack))
			return false;
	return true;
}

/* A READ must be whole, so a partial row of a snapshot is an early PATCH. */
static void add_change(struct ingest *in, const struct row_table *t,
		       enum change_op op, struct change_writer *w)
{
	const struct change_row row = {
		.op = op == CHANGE_PUT && in->has_snapshots ? CHANGE_READ : op,
		.is_early = op == CHANGE_PATCH && in->has_snapshots &&
			    may_insert(t),
		.table_id = t->table->table->id,
		.key = value_buf_view(&in->key),
		.values = t->values,
		.n_values = op == CHANGE_DELETE ? 0 : (uint32_t)t->n_fields};

	change_turn(w, TXN_LOCAL, connector_wall_us());
	change_add(w, &row);
}

void row_delete(struct ingest *in, struct row_table *t,
		const struct ingest_message *m, struct change_writer *w)
{
	if (read_fields(in, t, t->n_keys, m, w))
		add_change(in, t, CHANGE_DELETE, w);
}

void row_move(struct ingest *in, struct row_table *t,
	      const struct ingest_cell *heir, const struct ingest_message *m,
	      struct change_writer *w)
{
	if (!read_fields(in, t, t->n_keys, m, w))
		return;
	const struct bytes old_key = {
		arena_copy(&in->scratch, in->key.data, in->key.len),
		in->key.len};

	memcpy(t->cells, heir, t->n_keys * sizeof *heir);
	if (!read_fields(in, t, t->n_keys, m, w) ||
	    bytes_compare(old_key, value_buf_view(&in->key)) == 0)
		return;
	for (size_t i = t->n_keys; i < t->n_fields; i++)
		t->values[i] = (struct value){.state = VALUE_UNCHANGED};
	change_turn(w, TXN_LOCAL, connector_wall_us());
	/* A target that lacks the row reports that for the next message. */
	change_add(w, &(struct change_row){.op = CHANGE_MOVE,
					   .table_id = t->table->table->id,
					   .key = value_buf_view(&in->key),
					   .old_key = old_key,
					   .values = t->values,
					   .n_values = (uint32_t)t->n_fields,
					   .is_early = true});
}

void row_put(struct ingest *in, struct row_table *t,
	     const struct ingest_message *m, struct change_writer *w)
{
	enum change_op op = CHANGE_PUT;
	struct err e;

	if (!read_fields(in, t, in->take_key ? t->n_keys : t->n_fields, m, w))
		return;
	if (in->take_key) {
		in->take_key(in->key_ctx, value_buf_view(&in->key));
		return;
	}
	for (size_t i = 0; i < t->n_fields; i++) {
		if (t->fields[i].keeps_value && held_is_empty(&t->values[i]))
			t->values[i] = (struct value){.state = VALUE_ABSENT};
		if (!value_is_told(&t->values[i]))
			op = CHANGE_PATCH;
	}
	int verdict =
		where_is_met(t->table, t->values, (uint32_t)t->n_fields, &e);
	if (verdict == WHERE_TRUE)
		add_change(in, t, op, w);
	else if (verdict != WHERE_FALSE)
		row_refuse(
			t, m,
			verdict < 0
				? e.text
				: "the message lacks a field that 'where' uses" ADVICE_RESEND,
			w);
	else if (t->table->side->keeps_left)
		w->n_left_out++;
	else
		add_change(in, t, CHANGE_DELETE, w);
}
