#include "connectors/common/warehouse/warehouse.h"

#include <linux/magic.h>
#include <stdio.h>
#include <stdlib.h>
#include <sys/vfs.h>

#include "connectors/common/sql/sql.h"
#include "connectors/common/types/limit.h"
#include "connectors/common/value/raw_value.h"
#include "connectors/common/value/text.h"
#include "proto/definition.pb-c.h"

#define DAY_US INT64_C(86400000000)

int warehouse_read_options(const struct option_source *s,
			   struct warehouse_options *out, struct err *e)
{
	const char *scale = option_find(s, "scale");
	int64_t every_us = 0;

	if (!option_duration(option_find(s, "every"), &every_us))
		return err_set(e, ERR_INVALID,
			       "option every must be an integer with a unit, "
			       "such as 500ms, 30s, 5m or 1h");
	*out = (struct warehouse_options){
		every_us, scale ? (int)strtol(scale, NULL, 10) : 0};
	return 0;
}

/* -- columns --------------------------------------------------------------- */
static void size_decimal(struct warehouse_column *c,
			 const struct origin_table *origin, int scale)
{
	const struct native native =
		native_parse(origin ? origin->kind : NATIVE_NONE,
			     origin ? origin->columns[c->field].native : NULL);
	const char *why = NULL;
	struct limit l;

	if (origin && limit_of(&native, VALUE_DECIMAL, false, &l, &why) &&
	    l.is_declared && l.has_scale) {
		c->scale = l.scale > 0 ? l.scale : 0;
		c->precision = (l.whole > 0 ? l.whole : 0) + c->scale;
	}
	if (c->precision > 0 && c->precision <= WAREHOUSE_DIGITS_MAX)
		return;
	c->precision = WAREHOUSE_DIGITS_MAX;
	c->scale = scale;
	if (!scale)
		c->type = VALUE_TEXT;
}

static bool is_text_there(const struct connector_table *t, enum value_type type)
{
	/* A time of MariaDB may be negative, or longer than a day. */
	if (type == VALUE_TIME)
		return t->origin && t->origin->kind == NATIVE_MARIADB;
	return type == VALUE_JSON || type == VALUE_ENUM || type == VALUE_BIT ||
	       type == VALUE_NATIVE;
}

struct warehouse_table warehouse_table_of(const struct connector_table *t,
					  const struct warehouse_options *o,
					  struct arena *arena)
{
	struct warehouse_table out = {.of = t, .name = t->side->table};
	struct sql_path path;

	if (sql_parse_path(out.name, strchr(out.name, '`') ? '`' : '"', arena,
			   &path)) {
		out.schema = path.schema;
		out.name = path.name;
	}
	out.columns =
		arena_zero(arena, t->table->n_fields, sizeof *out.columns);
	for (size_t i = 0; i < t->table->n_fields; i++) {
		const Synod__Definition__Field *f = t->table->fields[i];

		if (f->is_retired || !t->side->columns[i][0])
			continue;
		struct warehouse_column *c = &out.columns[out.n++];

		*c = (struct warehouse_column){.name = t->side->columns[i],
					       .field = i,
					       .type = (enum value_type)f->type,
					       .is_key = f->is_key};
		out.n_keys += c->is_key;
		if (is_text_there(t, c->type))
			c->type = VALUE_TEXT;
		if (c->type == VALUE_DECIMAL)
			size_decimal(c, t->origin, o->scale);
	}
	return out;
}

bool warehouse_is_untyped(const Synod__Definition__Field *f)
{
	return f->type == VALUE_NATIVE &&
	       strncmp(f->native, "sqlite:", strlen("sqlite:")) == 0;
}

void warehouse_check_texts(const struct warehouse_table *t,
			   struct connector_findings *out)
{
	for (size_t i = 0; i < t->n; i++) {
		const struct warehouse_column *c = &t->columns[i];
		const Synod__Definition__Field *f =
			t->of->table->fields[c->field];
		const char *why = NULL;

		if (c->type == VALUE_TEXT && f->type == VALUE_DECIMAL)
			why = "its source does not limit it to 38 digits; "
			      "set the option `scale` to write it as a decimal";
		else if (warehouse_is_untyped(f))
			why = "SQLite allows any type of value in it; "
			      "cast it when you query it";
		if (!why)
			continue;
		connector_find(out, false, t->of->side->table, NULL,
			       "column %s is written as text because %s",
			       c->name, why);
		connector_find_label(out, FINDING_NOTE);
	}
}

/* -- values ---------------------------------------------------------------- */
void warehouse_values(const struct warehouse_table *t, struct bytes key,
		      const struct value *values, size_t n_values,
		      struct value *out)
{
	struct value_reader r = value_reader(key);

	for (size_t i = 0; i < t->n; i++) {
		const size_t field = t->columns[i].field;
		struct value part = {.state = VALUE_ABSENT};

		if (t->columns[i].is_key && r.at < r.end)
			(void)value_read(&r, &part);
		out[i] = values && field < n_values &&
					 (value_is_told(&values[field]) ||
					  !t->columns[i].is_key)
				 ? values[field]
				 : part;
		if (out[i].state == VALUE_SET)
			out[i] = native_bare(
				&out[i], t->of->table->fields[field]->native);
	}
}

static bool has_digits_for(const struct warehouse_column *c, struct bytes text)
{
	int whole = 0;
	size_t at = text.data[0] == '-';

	if (text.data[at] > '9') /* NaN, Infinity */
		return false;
	for (; at < text.len && text.data[at] != '.'; at++)
		whole += whole || text.data[at] != '0';
	for (at += 1 + (size_t)c->scale; at < text.len; at++)
		if (text.data[at] != '0')
			return false;
	return whole <= c->precision - c->scale;
}

static bool is_infinite(const struct value *v)
{
	return v->i64 == INT64_MAX || v->i64 == INT64_MIN;
}

static bool holds(const struct warehouse_column *c, const struct value *v)
{
	switch (c->type) {
	case VALUE_TEXT:
		return text_is_utf8(v->bytes);
	case VALUE_DECIMAL:
		return has_digits_for(c, v->bytes);
	case VALUE_INT64:
		return !c->max || (v->i64 <= c->max && v->i64 >= -c->max - 1);
	case VALUE_DATE:
		return is_infinite(v) ||
		       (v->i64 > -INT32_MAX && v->i64 < INT32_MAX);
	case VALUE_TIME:
		return v->i64 >= 0 && v->i64 <= DAY_US;
	default:
		return true;
	}
}

/* As a cast by way of text would. */
static bool retype(enum value_type type, struct value *v, struct arena *arena)
{
	struct value_buf buf = {0};
	struct bytes text =
		v->state == VALUE_RAW ? raw_value_of(v).body : v->bytes;

	if (v->state == VALUE_SET) {
		const int rc = value_to_text(v, &buf, NULL);

		text = value_buf_end(&buf, arena);
		if (rc)
			return false;
	}
	if (type != VALUE_TEXT && type != VALUE_BYTES)
		return text_to_value(type, text, arena, v, NULL) == 0;
	*v = (struct value){.state = VALUE_SET, .type = type, .bytes = text};
	return true;
}

int warehouse_fit(const struct warehouse_column *c, struct value *v,
		  struct arena *arena, struct err *e)
{
	char what[64];

	if (v->state != VALUE_SET && v->state != VALUE_RAW)
		return 0;
	if (((v->state == VALUE_SET && v->type == c->type) ||
	     retype(c->type, v, arena)) &&
	    holds(c, v))
		return 0;
	if (c->type == VALUE_DECIMAL)
		snprintf(what, sizeof what, "decimal(%d,%d)", c->precision,
			 c->scale);
	else
		snprintf(what, sizeof what, "%s%s", c->max ? "narrow " : "",
			 value_type_name(c->type));
	return err_set_about(
		e, ERR_DATA, NULL, c->name,
		"the value does not fit column %.200s of type %s%s; "
		"correct the row in the source",
		c->name, what, c->type == VALUE_TEXT ? " (UTF-8)" : "");
}

/* n = n * by + more */
static void multiply(uint8_t n[WAREHOUSE_DECIMAL_BYTES], unsigned by,
		     unsigned more)
{
	for (size_t i = WAREHOUSE_DECIMAL_BYTES; i-- > 0; more >>= 8) {
		more += n[i] * by;
		n[i] = (uint8_t)more;
	}
}

void warehouse_unscaled(const struct warehouse_column *c, struct bytes decimal,
			uint8_t out[WAREHOUSE_DECIMAL_BYTES])
{
	const bool is_negative = decimal.data[0] == '-';
	size_t at = is_negative;

	memset(out, 0, WAREHOUSE_DECIMAL_BYTES);
	for (; at < decimal.len && decimal.data[at] != '.'; at++)
		multiply(out, 10, decimal.data[at] - (unsigned)'0');
	for (int i = 0; i < c->scale; i++) {
		at++;
		multiply(out, 10,
			 at < decimal.len ? decimal.data[at] - (unsigned)'0'
					  : 0);
	}
	if (!is_negative)
		return;
	for (size_t i = 0; i < WAREHOUSE_DECIMAL_BYTES; i++)
		out[i] = (uint8_t)~out[i];
	multiply(out, 1, 1);
}

int64_t warehouse_moment(const struct value *v)
{
	const int64_t max = v->type == VALUE_DATE ? INT32_MAX : INT64_MAX;

	if (!is_infinite(v))
		return v->i64;
	return v->i64 < 0 ? -max : max;
}

/* -- what goes wrong ------------------------------------------------------- */
void warehouse_reject(struct apply_rejects *rejects, size_t row,
		      const struct err *why)
{
	struct apply_reject r = {.row = row, .code = ERR_DATA};

	snprintf(r.text, sizeof r.text, "%s", why->text);
	apply_rejects_add(rejects, &r);
}

int warehouse_is_elsewhere(const char *path, struct err *e)
{
	return err_set(
		e, ERR_NETWORK,
		"%.150s lacks the data that this sync wrote, so writing has stopped; "
		"share the directory between hosts or bring back the host that has it; "
		"if it was deleted, remove the sync and apply it again",
		path);
}

bool warehouse_check_host(const char *folder, struct connector_findings *out)
{
	static const uint32_t shared[] = {NFS_SUPER_MAGIC, CIFS_SUPER_MAGIC,
					  SMB2_SUPER_MAGIC, CEPH_SUPER_MAGIC};
	struct statfs fs;

	if (statfs(folder, &fs))
		return false;
	if (fs.f_blocks && fs.f_bavail == 0)
		connector_find(out, false, NULL, NULL,
			       "the disk that holds %s is full; "
			       "changes wait until you free up space",
			       folder);
	for (size_t i = 0; i < sizeof shared / sizeof *shared; i++)
		if ((uint32_t)fs.f_type == shared[i])
			return false;
	connector_find(
		out, false, NULL, NULL,
		"%s is on a local disk, "
		"so the sync stays on the first host that writes to it and waits while that host is down; "
		"create the directory on only one host, or use shared storage",
		folder);
	connector_find_label(out, FINDING_FIRST);
	return true;
}
