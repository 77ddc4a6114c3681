#include "node/admin/cells.h"

#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "base/bytes.h"
#include "base/phrase.h"
#include "base/rng.h"
#include "cluster/core/control/command.h"
#include "cluster/wire/door.h"
#include "connectors/common/value/native_type.h"
#include "connectors/common/value/text.h"
#include "proto/change.h"
#include "proto/definition.pb-c.h"
#include "proto/keyless.h"

enum { CELL_TEXT_MAX = 256, KEY_TEXT_MAX = 1024, KEY_FIELDS_MAX = 64 };
/* What is shown in front of the place where two long values differ. */
enum { LEAD_BYTES = 16 };

struct viewer admin_viewer(const struct door_request *request,
			   const struct catalog *catalog)
{
	return (struct viewer){.catalog = catalog,
			       .is_revealing = request->is_revealing};
}

uint64_t admin_job_id(const struct viewer *v, uint64_t *last_id)
{
	uint64_t secret;

	if (!v->is_revealing)
		return ++*last_id;
	rng_entropy(&secret, sizeof secret);
	return secret | UINT64_C(1) << 63U;
}

const char *admin_field(struct arena *arena, const struct shown_table *shown,
			size_t i)
{
	char buf[32];

	if (shown->table && i < shown->table->n_fields)
		return shown->table->fields[i]->name;
	snprintf(buf, sizeof(buf), "field %zu", i + 1);
	return arena_strdup(arena, buf);
}

static struct value bare_value(const struct shown_table *shown, size_t i,
			       const struct value *v)
{
	if (!shown->table || i >= shown->table->n_fields)
		return *v;
	return native_bare(v, shown->table->fields[i]->native);
}

static bool is_key_field(const struct shown_table *shown, size_t i)
{
	return shown->table && i < shown->table->n_fields &&
	       shown->table->fields[i]->is_key;
}

/* Of a table without a key it is the digest of the row. */
static const char *key_name(struct arena *arena,
			    const struct shown_table *shown, size_t i)
{
	return shown->table && keyless_is(shown->table)
		       ? "row"
		       : admin_field(arena, shown, i);
}

char *admin_value(struct arena *arena, const struct shown_table *shown,
		  size_t field, const struct value *v)
{
	const struct value bare = bare_value(shown, field, v);
	char buf[CELL_TEXT_MAX];

	return arena_strdup(arena,
			    shown_value(shown, field, &bare, buf, sizeof buf));
}

/* All of its text. What has none, a date of a year without one, as people see
 * it. */
static char *whole_text(struct arena *arena, const struct value *v)
{
	struct value_buf text = {0};
	char buf[CELL_TEXT_MAX];

	if (v->state < VALUE_SET)
		return command_text("");
	if (v->state == VALUE_RAW || value_to_text(v, &text, NULL))
		return arena_strdup(arena, value_print(v, buf, sizeof(buf)));
	value_buf_put(&text, "", 1);
	char *copy = arena_copy(arena, text.data, text.len);
	value_buf_free(&text);
	return copy;
}

static Synod__Admin__Cell **fill_cells(struct arena *arena,
				       const struct shown_table *shown,
				       enum cells_form form,
				       const struct value *values, size_t n)
{
	Synod__Admin__Cell **list = arena_alloc(arena, (n + 1) * sizeof(*list));

	for (size_t i = 0; i < n; i++) {
		Synod__Admin__Cell *cell = arena_alloc(arena, sizeof(*cell));
		const struct value *v = &values[i];
		const bool is_withheld = shown_is_withheld(shown, i);
		synod__admin__cell__init(cell);
		cell->name = command_text(admin_field(arena, shown, i));
		cell->value = form == CELLS_WHOLE && !is_withheld
				      ? whole_text(arena, v)
				      : admin_value(arena, shown, i, v);
		cell->is_key = is_key_field(shown, i);
		cell->is_null = v->state == VALUE_NULL && !is_withheld;
		cell->is_absent =
			v->state == VALUE_ABSENT || v->state == VALUE_UNCHANGED;
		list[i] = cell;
	}
	return list;
}

/* values: room for CHANGE_VALUES_MAX. Gives how many; 0: it does not decode. */
static size_t read_values(struct bytes change, struct value *values)
{
	struct change c;

	if (change.len == 0 || change_decode(change, &c))
		return 0;
	if (c.op == CHANGE_UNREAD || c.n_values == 0) {
		/* A DELETE: its key is all there is. */
		int n = change_key_values(c.key, values, KEY_FIELDS_MAX);
		return n > 0 ? (size_t)n : 0;
	}
	return c.n_values > CHANGE_VALUES_MAX || change_values(&c, values)
		       ? 0
		       : c.n_values;
}

size_t admin_cells(struct arena *arena, const struct shown_table *shown,
		   struct bytes change, enum cells_form form,
		   Synod__Admin__Cell ***out)
{
	struct value *values = mem_zero(CHANGE_VALUES_MAX, sizeof(*values));
	size_t n = read_values(change, values);

	*out = n ? fill_cells(arena, shown, form, values, n) : NULL;
	free(values);
	return n;
}

/* Would a terminal only show it? */
static bool is_shown(struct bytes text)
{
	for (size_t i = 0; i < text.len; i++) {
		const uint8_t c = text.data[i];

		if ((c < ' ' && c != '\t' && c != '\n' && c != '\r') ||
		    c == 0x7f || (i && text.data[i - 1] == 0xc2 && c < 0xa0))
			return false;
	}
	return text_is_utf8(text);
}

Synod__Admin__Cell *admin_message(struct arena *arena,
				  const struct shown_table *shown,
				  struct bytes change)
{
	struct change_unread why;
	struct change c;

	if (change_decode(change, &c) || change_why_unread(&c, &why) ||
	    why.message.len == 0)
		return NULL;
	const struct value v = {
		VALUE_SET, is_shown(why.message) ? VALUE_TEXT : VALUE_BYTES,
		.bytes = why.message};
	/* It may contain any field. */
	const struct shown_table whole = {.is_open = shown->is_open};
	Synod__Admin__Cell *cell =
		fill_cells(arena, &whole, CELLS_WHOLE, &v, 1)[0];
	cell->name = command_text("$value");
	return cell;
}

char *admin_key(struct arena *arena, const struct shown_table *shown,
		struct bytes key)
{
	struct value values[KEY_FIELDS_MAX];
	char buf[CELL_TEXT_MAX], text[KEY_TEXT_MAX] = "";
	int n = change_key_values(key, values, KEY_FIELDS_MAX);

	if (n > 0 && shown->table && keyless_is(shown->table) &&
	    !shown->is_open)
		return command_text("row=" SHOWN_WITHHELD);
	for (int i = 0; i < n; i++) {
		const struct value v = bare_value(shown, (size_t)i, &values[i]);
		phrase_add(text, sizeof(text), "%s%s=%s", i ? " " : "",
			   key_name(arena, shown, (size_t)i),
			   shown_value(shown, (size_t)i, &v, buf, sizeof(buf)));
	}
	return arena_strdup(arena, text);
}

bool admin_key_is(struct arena *arena, const struct catalog_table *table,
		  struct bytes key, const char *typed)
{
	const struct shown_table *shown =
		&(struct shown_table){.table = table ? table->table : NULL};
	struct value values[KEY_FIELDS_MAX];
	int n = change_key_values(key, values, KEY_FIELDS_MAX);
	struct value_buf bare = {0}, named = {0};

	for (int i = 0; i < n; i++) {
		const char *name = key_name(arena, shown, (size_t)i);
		const struct value v = bare_value(shown, (size_t)i, &values[i]);
		const char *text = whole_text(arena, &v);
		value_buf_put(&bare, " ", i > 0);
		value_buf_put(&named, " ", i > 0);
		value_buf_put(&bare, text, strlen(text));
		value_buf_put(&named, name, strlen(name));
		value_buf_put(&named, "=", 1);
		value_buf_put(&named, text, strlen(text));
	}
	struct bytes wanted = {(const uint8_t *)typed, strlen(typed)};
	bool is = bytes_compare((struct bytes){bare.data, bare.len}, wanted) ==
			  0 ||
		  bytes_compare((struct bytes){named.data, named.len},
				wanted) == 0;
	value_buf_free(&named);
	value_buf_free(&bare);
	return is;
}

/* -- beside another version ------------------------------------------------ */
static bool is_string(const struct value *v)
{
	return v->state == VALUE_SET &&
	       (value_may_be_cargo(v->type) || v->type == VALUE_DECIMAL ||
		v->type == VALUE_BIT);
}

static bool is_cut(const struct value *v)
{
	char buf[2 * CELL_TEXT_MAX];

	return strlen(value_print(v, buf, sizeof(buf))) >= CELL_TEXT_MAX;
}

/* From where v is shown, so that it is seen to be another one. */
static size_t find_place(const struct value *v, const struct value *other)
{
	size_t at = 0;

	if (!is_string(v) || !is_string(other) || !(is_cut(v) || is_cut(other)))
		return 0;
	while (at < v->bytes.len && at < other->bytes.len &&
	       v->bytes.data[at] == other->bytes.data[at])
		at++;
	at = at > LEAD_BYTES ? at - LEAD_BYTES : 0;
	while (at && v->type != VALUE_BYTES &&
	       (v->bytes.data[at] & 0xc0) == 0x80)
		at--;
	return at;
}

static char *text_from(struct arena *arena, struct value v, size_t at)
{
	char buf[CELL_TEXT_MAX];
	int len = snprintf(buf, sizeof(buf), "(from byte %zu) ...", at + 1);

	v.bytes = (struct bytes){v.bytes.data + at, v.bytes.len - at};
	value_print(&v, buf + len, sizeof(buf) - (size_t)len);
	return arena_strdup(arena, buf);
}

void admin_cells_compare(struct arena *arena, const struct shown_table *shown,
			 const struct cells_row *row, struct bytes other)
{
	struct value *own = mem_zero(CHANGE_VALUES_MAX, 2 * sizeof(*own));
	struct value *others = own + CHANGE_VALUES_MAX;
	size_t n = read_values(row->change, own);
	size_t n_others = read_values(other, others);

	for (size_t i = 0; i < n && i < n_others; i++) {
		Synod__Admin__Cell *cell = row->cells[i];
		if (cell->differs || value_equal(&own[i], &others[i]))
			continue;
		const struct value v = bare_value(shown, i, &own[i]);
		const struct value w = bare_value(shown, i, &others[i]);
		size_t at = row->form == CELLS_SHORT ? find_place(&v, &w) : 0;
		cell->differs = true;
		if (at && !shown_is_withheld(shown, i))
			cell->value = text_from(arena, v, at);
	}
	free(own);
}
