#include "node/task/reconcile/compare/rounding.h"

#include <limits.h>
#include <stdlib.h>
#include <string.h>
#include <strings.h>

#include "base/check.h"
#include "connectors/common/types/limit.h"
#include "connectors/common/value/canonical.h"
#include "connectors/interface/connector.h"
#include "connectors/interface/describe.h"
#include "node/task/reconcile/compare/compare_sides.h"
#include "proto/counter.h"
#include "proto/definition.pb-c.h"
#include "proto/lookup.h"

/* How a server drops digits. All of them round a decimal half away from zero.
 * tests/stories/verification_test.py checks this against the servers. */
enum rounding_method {
	/* It rounds half away from zero, which for a timestamp is the year
	 * 2000. */
	ROUNDS_AS_POSTGRES,
	/* It rounds a timestamp half up, and a time half away from zero. */
	ROUNDS_AS_MYSQL,
	ROUNDS_AS_MARIADB /* It truncates fractional seconds. */
};

/* Values of column_precision.digits besides a count of fractional digits. */
enum {
	KEEPS_YEARS = -5,
	KEEPS_MONTHS,
	KEEPS_DAYS,
	KEEPS_HOURS,
	KEEPS_MINUTES,
	KEEPS_FLOAT32 = 0,
	KEEPS_ALL = INT_MAX
};

#define POSTGRES_EPOCH_US INT64_C(946684800000000)
#define MINUTE_US INT64_C(60000000)

struct column_precision {
	bool is_known;
	int digits;
	enum rounding_method method;
};

struct rounding_side {
	const struct compare_side *side;
	struct connector_schema schema;
	enum rounding_method method;
};

struct rounding {
	const Synod__Definition__Table *table;
	struct rounding_side *sides; /* those that have rows */
	size_t n;
	struct column_precision *fields; /* NULL until it is prepared */
	struct arena arena;              /* of the last row */
};

/* -- which fields ---------------------------------------------------------- */
static bool is_temporal(enum value_type type)
{
	return type == VALUE_TIME || type == VALUE_DATETIME ||
	       type == VALUE_TIMESTAMP || type == VALUE_INTERVAL;
}

/* The log has the key of the referenced row, and not the column's value. */
static bool is_reference_field(const Synod__Definition__Table *t, size_t field)
{
	for (size_t i = 0; i < t->n_sides; i++)
		for (size_t j = 0; j < t->sides[i]->n_references; j++)
			if (t->sides[i]->references[j]->field == field)
				return true;
	return false;
}

/* The rounding errors of a counter's increments add up. */
static bool is_roundable(const struct rounding *r, size_t field)
{
	const Synod__Definition__Field *f = r->table->fields[field];
	const enum value_type type = (enum value_type)f->type;

	return f->is_lossy && !f->is_retired && !counter_is(f) &&
	       !lookup_is_mapped(r->table, field) &&
	       !is_reference_field(r->table, field) &&
	       (is_temporal(type) || type == VALUE_DECIMAL ||
		type == VALUE_F32 || type == VALUE_F64 ||
		type == VALUE_UINT64 || type == VALUE_BIT ||
		type == VALUE_NATIVE);
}

/* A bidirectional side that is left out may have written the values. */
static bool has_work(const struct rounding *r, bool is_two_way)
{
	if (r->n < 2 || (is_two_way && r->n < r->table->n_sides))
		return false;
	for (size_t i = 0; i < r->n; i++)
		if (r->sides[i].side->connector->kind == NATIVE_NONE)
			return false;
	for (size_t i = 0; i < r->table->n_fields; i++)
		if (is_roundable(r, i))
			return true;
	return false;
}

struct rounding *rounding_new(const struct compare_sides *sides)
{
	struct rounding *r = mem_zero(1, sizeof *r);

	r->table = sides->tables[0].table;
	r->sides = mem_zero(sides->n, sizeof *r->sides);
	arena_init(&r->arena, 4096);
	for (size_t i = 0; i < sides->n; i++)
		if (!(sides->unread &
		      catalog_bit(sides->tables[i].side->connection_id)))
			r->sides[r->n++].side = &sides->list[i];
	if (has_work(r, sides->tables[0].is_two_way))
		return r;
	rounding_free(r);
	return NULL;
}

void rounding_free(struct rounding *r)
{
	if (!r)
		return;
	free(r->sides);
	free(r->fields);
	arena_free(&r->arena);
	free(r);
}

/* -- the columns ----------------------------------------------------------- */
/* A connection's type does not say which of MariaDB and MySQL it reaches. */
static int describe_rounding(struct rounding_side *s, struct arena *arena,
			     struct err *e)
{
	static const char mariadb[] = "MariaDB";
	const struct compare_side *side = s->side;
	const struct connector *k = side->connector;
	char version[256] = "";
	int rc = k->describe(&side->target, side->table->side->table, arena,
			     &s->schema, e);

	if (rc || k->kind != NATIVE_MARIADB)
		return rc;
	rc = k->test(&side->target, version, sizeof version, e);
	s->method = strncmp(version, mariadb, strlen(mariadb)) == 0
			    ? ROUNDS_AS_MARIADB
			    : ROUNDS_AS_MYSQL;
	return rc;
}

static const struct connector_column *
find_rounding_column(const struct rounding_side *s, size_t field)
{
	const char *name = s->side->table->side->columns[field];
	const struct connector_column *found = NULL;

	for (size_t i = 0; i < s->schema.n; i++) {
		if (strcmp(s->schema.columns[i].name, name) == 0)
			return &s->schema.columns[i];
		if (strcasecmp(s->schema.columns[i].name, name) == 0)
			found = &s->schema.columns[i];
	}
	return found;
}

static int count_time_digits(const struct limit *l)
{
	if (l->type != VALUE_INTERVAL || l->unit_us == 1)
		return l->second_digits;
	if (l->is_without_days)
		return l->is_whole_years ? KEEPS_YEARS : KEEPS_MONTHS;
	if (l->unit_us == 0)
		return KEEPS_DAYS;
	return l->unit_us == MINUTE_US ? KEEPS_MINUTES : KEEPS_HOURS;
}

static struct column_precision find_precision(const struct rounding_side *s,
					      const struct connector_column *c,
					      enum value_type type)
{
	const struct native native =
		native_parse(s->side->connector->kind, c->native);
	struct column_precision p = {true, KEEPS_ALL, s->method};
	const char *why;
	struct limit l;

	if (!limit_of(&native, type, false, &l, &why))
		return (struct column_precision){0};
	if (is_temporal(type)) {
		p.is_known =
			type != VALUE_TIME || !native_is(&native, "interval *");
		p.digits = count_time_digits(&l);
	} else if (type == VALUE_DECIMAL) {
		p.is_known = native.kind == NATIVE_SQLITE ||
			     native_is(&native, "numeric|decimal");
		p.digits = l.has_scale ? l.scale : KEEPS_ALL;
		p.method = ROUNDS_AS_POSTGRES;
	} else if (type == VALUE_F32 || type == VALUE_F64) {
		/* How double(16,4) breaks ties depends on the platform. */
		p.is_known = !l.has_scale;
		p.digits = l.is_narrow ? KEEPS_FLOAT32 : KEEPS_ALL;
		p.method = ROUNDS_AS_MYSQL;
	}
	return p;
}

/* Returns the precision to which `into` reduces the values of `from`. */
static struct column_precision find_loss(const struct rounding_side *from,
					 const struct rounding_side *into,
					 size_t field, enum value_type type)
{
	const struct connector_column *a = find_rounding_column(from, field);
	const struct connector_column *b = find_rounding_column(into, field);
	struct column_precision none = {.digits = KEEPS_ALL};

	if (!a || !b)
		return none;
	/* A type's parser may normalize a text in any way. */
	if (type == VALUE_NATIVE) {
		none.is_known = b->type == VALUE_TEXT ||
				strcmp(a->native, b->native) == 0;
		return none;
	}
	const struct column_precision given = find_precision(from, a, type);
	const struct column_precision kept = find_precision(into, b, type);

	none.is_known = given.is_known && kept.is_known;
	return none.is_known && kept.digits < given.digits ? kept : none;
}

/* Rounding twice can give another result than rounding once, so two different
 * losses leave the field unknown. */
static struct column_precision find_field_loss(const struct rounding *r,
					       size_t field)
{
	const enum value_type type =
		(enum value_type)r->table->fields[field]->type;
	struct column_precision all = {.is_known = true, .digits = KEEPS_ALL};

	for (size_t i = 0; i < r->n * r->n; i++) {
		const struct rounding_side *from = &r->sides[i / r->n];
		const struct rounding_side *into = &r->sides[i % r->n];

		if (from == into || !from->side->table->side->is_source ||
		    !into->side->table->side->is_target)
			continue;
		const struct column_precision p =
			find_loss(from, into, field, type);

		if (!p.is_known)
			return p;
		if (p.digits == KEEPS_ALL)
			continue;
		if (all.digits != KEEPS_ALL &&
		    (all.digits != p.digits || all.method != p.method))
			return (struct column_precision){0};
		all = p;
	}
	return all;
}

int rounding_prepare(struct rounding *r, struct err *e)
{
	if (!r || r->fields)
		return 0;
	arena_clear(&r->arena);
	for (size_t i = 0; i < r->n; i++)
		if (describe_rounding(&r->sides[i], &r->arena, e))
			return err_wrap(
				e, r->sides[i].side->target.connection->name);
	r->fields = mem_zero(r->table->n_fields, sizeof *r->fields);
	for (size_t i = 0; i < r->table->n_fields; i++)
		if (is_roundable(r, i))
			r->fields[i] = find_field_loss(r, i);
	return 0;
}

/* -- values ---------------------------------------------------------------- */
/* Adds one at the digit before `end`. The first digit must be a zero. */
static void carry_digit(char *digits, size_t end)
{
	while (digits[--end] == '9' || digits[end] == '.')
		if (digits[end] == '9')
			digits[end] = '0';
	digits[end]++;
}

static struct bytes round_decimal(struct bytes text, int scale,
				  struct arena *arena)
{
	const bool is_negative = text.len && text.data[0] == '-';
	const size_t len = text.len - is_negative + 1;

	if (len < 2 || text.data[text.len - 1] > '9')
		return text; /* NaN or Infinity */
	/* There is room for a sign and a carry. */
	char *digits = (char *)arena_zero(arena, len + 2, 1) + 1;

	digits[0] = '0';
	memcpy(digits + 1, text.data + is_negative, len - 1);
	const ptrdiff_t point = (ptrdiff_t)strcspn(digits, ".");
	const ptrdiff_t cut = point + scale + (scale >= 0);

	if (cut >= (ptrdiff_t)len)
		return text;
	if (cut > 0 && digits[cut] >= '5')
		carry_digit(digits, (size_t)cut);
	for (char *at = digits + (cut > 0 ? cut : 0); *at; at++)
		if (*at != '.')
			*at = '0';
	while (digits[0] == '0' && digits[1] && digits[1] != '.')
		digits++;
	if (is_negative && digits[strspn(digits, "0.")])
		*--digits = '-';
	return bytes_of_text(digits);
}

/* A column of 32 bits has no negative zero for a tiny number to become. */
static double round_float(double d)
{
	const float f = (float)d;

	return f == 0 ? 0 : (double)f;
}

static int64_t round_microseconds(int64_t us, enum value_type type,
				  const struct column_precision *p)
{
	const bool is_duration = type == VALUE_TIME || type == VALUE_INTERVAL;
	int64_t unit = 1, zero = 0;

	for (int i = p->digits; i < 6; i++)
		unit *= 10;
	if (us < INT64_MIN + unit || us > INT64_MAX - unit)
		return us; /* infinity */
	if (!is_duration)
		zero = p->method == ROUNDS_AS_POSTGRES ? POSTGRES_EPOCH_US
						       : INT64_MIN;
	const int64_t rest = (us % unit + unit) % unit;
	const bool is_up = p->method == ROUNDS_AS_MARIADB
				   ? us < zero && rest > 0
				   : rest + (us >= zero) > unit / 2;

	return us - rest + (is_up ? unit : 0);
}

static void round_interval(struct value *v, const struct column_precision *p)
{
	if (p->digits >= 0)
		v->interval.us = round_microseconds(v->interval.us, v->type, p);
	else if (p->digits == KEEPS_MINUTES)
		v->interval.us -= v->interval.us % MINUTE_US;
	else if (p->digits == KEEPS_HOURS)
		v->interval.us -= v->interval.us % (60 * MINUTE_US);
	else
		v->interval.us = 0;
	if (p->digits <= KEEPS_MONTHS)
		v->interval.days = 0;
	if (p->digits == KEEPS_YEARS)
		v->interval.months -= v->interval.months % 12;
}

static void round_value(struct value *v, const struct column_precision *p,
			struct arena *arena)
{
	if (p->digits == KEEPS_ALL)
		return;
	if (v->type == VALUE_DECIMAL)
		v->bytes = round_decimal(v->bytes, p->digits, arena);
	else if (v->type == VALUE_F64)
		v->f64 = round_float(v->f64);
	else if (v->type == VALUE_INTERVAL)
		round_interval(v, p);
	else
		v->i64 = round_microseconds(v->i64, v->type, p);
}

/* compare_digest() heeds all of a lossy text except its padding. */
static void make_significant(struct value *v, struct arena *arena)
{
	const struct value plain = canonical_value(v, arena);
	struct value_buf buf = {0};

	if (v->type != VALUE_NATIVE) {
		value_write(&buf, &plain);
		value_buf_put(&buf, ".", 1);
		v->bytes = value_buf_end(&buf, arena);
	}
	v->type = VALUE_TEXT;
}

void rounding_apply(struct rounding *r, struct reader_row *row)
{
	if (!r)
		return;
	CHECK(r->fields);
	arena_clear(&r->arena);
	struct value *values = arena_copy(&r->arena, row->values,
					  row->n_values * sizeof *values);

	for (size_t i = 0; i < row->n_values && i < r->table->n_fields; i++) {
		if (!r->fields[i].is_known || values[i].state != VALUE_SET ||
		    (uint32_t)values[i].type != r->table->fields[i]->type)
			continue;
		round_value(&values[i], &r->fields[i], &r->arena);
		make_significant(&values[i], &r->arena);
	}
	row->values = values;
}
