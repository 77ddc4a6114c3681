#include "connectors/interface/connector.h"

#include <ctype.h>
#include <stdarg.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <strings.h>

#include "base/arena.h"
#include "base/check.h"
#include "base/clock.h"
#include "connectors/common/value/raw_value.h"
#include "proto/definition.pb-c.h"
#include "proto/lookup.h"
#include "proto/resend.h"
#include "proto/retype.h"

/* A slower answer is no measurement. */
enum { CLOCK_ANSWER_US = 200 * 1000 };

const struct connector *connector_in(connector_list list, const char *type)
{
	const struct connector *c;

	for (size_t i = 0; (c = list(i)); i++)
		if (strcmp(c->type, type) == 0)
			break;
	return c;
}

void connector_types(connector_list list, const char *between, char *buf,
		     size_t cap)
{
	const struct connector *c;
	size_t used = 0;

	buf[0] = 0;
	for (size_t i = 0; (c = list(i)) && used < cap; i++)
		used += (size_t)snprintf(buf + used, cap - used, "%s%s",
					 i ? between : "", c->type);
}

const char *connector_flaw(const struct connector *c)
{
	const struct connector_capture *k = &c->capture;
	const struct connector_apply *a = &c->apply;
	const struct connector_read *r = &c->read;
	const struct {
		const char *name;
		int n_lacking, n;
		bool has_ground; /* what it cannot be without */
	} groups[] = {
		{"capture",
		 !k->open + !k->start + !k->poll + !k->confirm + !k->figures +
			 !k->interrupt + !k->close,
		 7, true},
		{"healing",
		 !k->leave_gap + !k->healing + !k->probe + !k->has_loaded +
			 !k->owes,
		 5, k->open && r->open},
		{"spans",
		 !k->arrived + !k->withdraw + !k->span + !a->spans.copy, 4,
		 k->open && a->open},
		{"apply", !a->open + !a->submit + !a->interrupt + !a->close, 4,
		 true},
		{"heartbeats", !a->events.heartbeat + !a->events.heartbeat_us,
		 2, a->open},
		{"references", !a->references.list_dependencies, 1, a->open},
		{"referred rows", !a->references.is_referenced, 1,
		 a->references.list_dependencies != NULL},
		{"copies", !a->monitor.checkpoint + !a->monitor.look, 2,
		 a->open && r->open},
		{"traces", !a->monitor.find + !a->monitor.count, 2,
		 a->monitor.look != NULL},
		{"waiting",
		 (!a->local_changes.is_captured && !a->can_speculate) +
			 !a->commit,
		 2, a->open},
		{"speculation", !a->can_speculate, 1, a->abort},
		{"pipelines", !a->can_pipeline, 1, a->poll},
		{"read",
		 !r->open + !r->next + !r->find + !r->estimate + !r->interrupt +
			 !r->close,
		 6, true},
		{"hook",
		 !c->hook.open + !c->hook.table + !c->hook.judge +
			 !c->hook.close,
		 4, c->traits.uses_adapter},
		{"alter",
		 !c->alter.column_type + !c->alter.column + !c->alter.run, 3,
		 true},
	};

	if (!c->type || !c->options || !c->test || !c->describe ||
	    !c->describe_all || !c->tables || !c->refuses || !c->check ||
	    !c->forget)
		return "type, options, test, describe, describe_all, tables, refuses, check or forget";
	for (size_t i = 0; i < sizeof groups / sizeof groups[0]; i++)
		if (groups[i].n_lacking < groups[i].n &&
		    (groups[i].n_lacking > 0 || !groups[i].has_ground))
			return groups[i].name;
	return NULL;
}

static const char *copy_or_null(struct arena *arena, const char *text)
{
	return text ? arena_strdup(arena, text) : NULL;
}

static struct connector_finding *next_finding(struct connector_findings *f)
{
	if (f->n == f->cap) {
		size_t cap = f->cap ? 2 * f->cap : 8;
		struct connector_finding *list =
			arena_alloc(f->arena, cap * sizeof *list);
		for (size_t i = 0; i < f->n; i++)
			list[i] = f->list[i];
		f->list = list;
		f->cap = cap;
	}
	return &f->list[f->n++];
}

/* A format without its conversions; one that is nothing else has no shape. */
static const char *shape_of_format(struct arena *arena, const char *fmt,
				   const char *text)
{
	char shape[CONNECTOR_TEXT_MAX];
	size_t n = 0;
	bool has_words = false;

	for (const char *at = fmt; *at && n + 4 < sizeof shape;) {
		if (at[0] != '%' || at[1] == '%') {
			has_words |= isalpha((unsigned char)*at) != 0;
			shape[n++] = *at;
			at += *at == '%' ? 2 : 1;
			continue;
		}
		memcpy(shape + n, "...", 3);
		n += 3;
		at += 1 + strspn(at + 1, "0123456789.*lzhj-+ #");
		at += *at != 0;
	}
	shape[n] = 0;
	return has_words ? arena_strdup(arena, shape) : text;
}

void connector_find(struct connector_findings *f, bool is_fatal,
		    const char *table, const char *repair, const char *fmt, ...)
{
	char text[CONNECTOR_TEXT_MAX];
	va_list args;

	va_start(args, fmt);
	int n = vsnprintf(text, sizeof text, fmt, args);
	va_end(args);
	CHECK(n >= 0);
	const char *kept = arena_strdup(f->arena, text);
	*next_finding(f) = (struct connector_finding){
		.is_fatal = is_fatal,
		.table = copy_or_null(f->arena, table),
		.text = kept,
		.repair = copy_or_null(f->arena, repair),
		.shape = shape_of_format(f->arena, fmt, kept),
	};
}

void connector_find_label(struct connector_findings *f, unsigned labels)
{
	CHECK(f->n > 0);
	f->list[f->n - 1].labels |= labels;
}

struct connector_schema
connector_schema_like(const struct connector_schema *source, const char *name,
		      struct arena *arena)
{
	struct connector_schema out = {
		.table = arena_strdup(arena, name),
		.columns = arena_alloc(arena,
				       (source->n + 1) * sizeof *out.columns),
		.n = source->n};

	for (size_t i = 0; i < source->n; i++) {
		const struct connector_column *c = &source->columns[i];

		out.columns[i] = (struct connector_column){
			.name = c->name,
			.type = c->type,
			.native = c->native,
			.is_key = c->is_key,
			.is_nullable = c->is_nullable,
			.is_generated = c->is_generated};
	}
	return out;
}

int connector_looked(struct connector_look *l, struct arena *arena,
		     const struct err *e)
{
	l->code = e->code;
	l->why = e->code ? arena_strdup(arena, e->text) : NULL;
	switch (e->code) {
	case 0:
	case ERR_NOTFOUND:
	case ERR_INVALID:
	case ERR_SCHEMA:
	case ERR_DATA:
	case ERR_LIMIT:
		return 0;
	default:
		return e->code;
	}
}

int connector_ran(struct connector_statement *s, struct arena *arena,
		  const struct err *e)
{
	s->code = e->code;
	s->why = e->code ? arena_strdup(arena, e->text) : NULL;
	return e->code == ERR_NETWORK || e->code == ERR_TIMEOUT ||
			       e->code == ERR_CLOSED
		       ? e->code
		       : 0;
}

bool connector_skips(struct connector_statement *list, size_t i)
{
	if (i == 0 || !list[i].needs_previous || !list[i - 1].code)
		return false;
	list[i].code = list[i - 1].code;
	list[i].why = list[i - 1].why;
	return true;
}

bool capture_forwards(const struct capture_setup *s, uint32_t task_id)
{
	for (size_t i = 0; i < s->n_tables; i++)
		if (echo_is_forwarded(&s->tables[i].echoes, task_id))
			return true;
	return false;
}

int connector_table_gone(const struct connector_table *t, struct err *e)
{
	return err_set_about(e, ERR_SCHEMA, t->side->table, NULL,
			     "table %s no longer exists", t->side->table);
}

int connector_null_key(const struct connector_table *t, struct err *e)
{
	return err_set(e, ERR_DATA,
		       "table %.100s: a row has a NULL key; "
		       "choose another `key`, or exclude the row with `where`",
		       t->side->table);
}

int connector_column_gone(const char *path, const char *column, struct err *e)
{
	err_set_about(e, ERR_SCHEMA, path, column,
		      "table %s: column %s no longer exists", path, column);
	return err_about_gone(e, ERR_SCHEMA);
}

int connector_table_takes(const struct connector_table *t,
			  const struct value *v, struct err *e)
{
	if (v->state != VALUE_RAW || t->may_odd)
		return 0;
	return err_set(
		e, ERR_DATA,
		"the value is not valid for the column's type (such as a zero date); "
		"correct it, or upgrade all nodes to this release, which can replicate it");
}

bool connector_may_stream(const Synod__Definition__Table *t, size_t field)
{
	for (size_t i = 0; i < t->n_sides; i++)
		for (size_t j = 0; j < t->sides[i]->n_mappings; j++)
			if (t->sides[i]->mappings[j]->field == field)
				return false;
	return (enum value_type)t->fields[field]->type == VALUE_BYTES;
}

bool connector_streams(const struct connector *k,
		       const Synod__Definition__Connection *connection,
		       const struct connector_table *t, size_t field)
{
	return k->is_streamed && field < t->side->n_columns &&
	       connector_may_stream(t->table, field) &&
	       k->is_streamed(connection, t->side->table,
			      t->side->columns[field]);
}

size_t connector_forerunner(const Synod__Definition__Table *t, size_t i,
			    size_t n)
{
	for (size_t j = n; j-- > 0;)
		if (retype_is_marked(t->fields[j]) &&
		    retype_follow(t, j) == retype_follow(t, i))
			return j;
	for (size_t j = 0; j < t->n_sides; j++) {
		const Synod__Definition__Column *c =
			lookup_altered(t->sides[j], i);

		if (c && c->initial.len)
			return n; /* it was added, and only has the same name */
	}
	for (size_t j = n; j-- > 0;)
		if (t->fields[j]->is_retired &&
		    strcmp(t->fields[j]->name, t->fields[i]->name) == 0)
			return j;
	return n;
}

/* What is deleted is looked for in all that refers to it, and takes along what
 * cascades. */
static bool may_take_long(const struct apply_row *row)
{
	switch (row->change.op) {
	case CHANGE_TRUNCATE:
	case CHANGE_DELETE:
	case CHANGE_ABSENT:
	case CHANGE_MOVE:
		return true;
	default:
		return false;
	}
}

int64_t apply_group_silent_ms(const struct apply_group *g)
{
	/* Of documents that a busy server writes somewhere, checks and logs. */
	const size_t least_per_ms = 1 << 10;
	bool is_long = g->has_begun && !g->goes_on;
	size_t bytes = 0;

	for (size_t i = 0; i < g->n && !is_long; i++) {
		const struct apply_row *row = &g->rows[i];
		is_long = may_take_long(row);
		bytes += cargo_weight(row->values, row->change.n_values);
	}
	return is_long ? CONNECTOR_LONG_CALL_MS
		       : CONNECTOR_CALL_MS + (int64_t)(bytes / least_per_ms);
}

void apply_rejects_add(struct apply_rejects *r,
		       const struct apply_reject *reject)
{
	r->list = mem_grow(r->list, (r->n + 1) * sizeof *r->list);
	r->list[r->n++] = *reject;
}

void apply_rejects_clear(struct apply_rejects *r)
{
	for (size_t i = 0; i < r->n; i++)
		value_buf_free(&r->list[i].existing);
	free(r->list);
	*r = (struct apply_rejects){0};
}

static int by_row(const void *a, const void *b)
{
	const struct apply_reject *x = a, *y = b;

	return (x->row > y->row) - (x->row < y->row);
}

void apply_rejects_sort(struct apply_rejects *r)
{
	if (r->n > 1)
		qsort(r->list, r->n, sizeof *r->list, by_row);
}

int apply_rejects_fail(const struct apply_rejects *r, struct err *e)
{
	return err_set(e, ERR_DATA,
		       "the target rejected %zu rows: %.300s; "
		       "they become dead letters (synodctl dlq list)",
		       r->n, r->list[0].text);
}

void capture_figures_loading(struct capture_figures *f,
			     const struct capture_loading *l)
{
	if (f->n_tables_loading < CAPTURE_LOADING_MAX)
		f->loading[f->n_tables_loading] = *l;
	else
		capture_tables_add(&f->more_loading, l->table_id);
	f->n_tables_loading++;
}

void capture_tables_add(struct capture_tables *set, uint32_t table_id)
{
	set->bits[table_id % CAPTURE_TABLES_BITS / 8] |=
		(uint8_t)(1U << table_id % 8);
}

bool capture_tables_has(const struct capture_tables *set, uint32_t table_id)
{
	return set->bits[table_id % CAPTURE_TABLES_BITS / 8] >> table_id % 8 &
	       1;
}

int64_t connector_now_us(void)
{
	const struct clock clock = clock_system();

	return clock_mono_us(&clock);
}

int64_t connector_wall_us(void)
{
	const struct clock clock = clock_system();

	return clock_wall_us(&clock);
}

void capture_figures_clock(struct capture_figures *f, int64_t asked_us,
			   int64_t source_us, int64_t answered_us)
{
	int64_t took_us = answered_us - asked_us;

	/* A step of our own clock in between tells nothing of the source's. */
	if (took_us < 0 || took_us > CLOCK_ANSWER_US)
		return;
	f->has_clock = true;
	f->clock_ahead_us = source_us - (asked_us + took_us / 2);
}

bool connector_is_lock_name(const char *name)
{
	static const char *const names[] = {"version", "lockversion",
					    "rowversion", "optlock"};
	char plain[16];
	size_t n = 0;

	for (; *name && n + 1 < sizeof plain; name++)
		if (*name != '_')
			plain[n++] = *name;
	plain[n] = '\0';
	for (size_t i = 0; i < sizeof names / sizeof *names && !*name; i++)
		if (strcasecmp(plain, names[i]) == 0)
			return true;
	return false;
}

bool capture_is_paused(const struct capture_setup *s, uint32_t table_id)
{
	for (size_t i = 0; i < s->n_paused; i++)
		if (s->paused[i] == table_id)
			return true;
	return false;
}

void capture_report_loss(const struct capture_setup *s, uint32_t table_id,
			 const char *text)
{
	if (s->callbacks.report_loss)
		s->callbacks.report_loss(s->callbacks.ctx, table_id, text);
}

bool capture_hand_over(const struct capture_setup *s, size_t table)
{
	const Synod__Definition__Table *t = s->tables[table].table;

	if (!lookup_rowless(t))
		return false;
	s->callbacks.altered(s->callbacks.ctx, t->id);
	return true;
}

void capture_report_rewrite(const struct capture_setup *s, size_t table)
{
	const Synod__Definition__Table *t = s->tables[table].table;

	if (lookup_rowless(t))
		capture_report_loss(
			s, t->id,
			"an ALTER TABLE may have changed values without emitting events, "
			"so consumers may have outdated rows; "
			"send the rows again with synodctl sync snapshot");
}

bool connector_may_have_key(const struct connector *k, struct bytes key)
{
	return raw_value_may_be_key(
		key, k->traits.has_zero_date_keys ? NATIVE_MARIADB : k->kind);
}

bool connector_is_put_back(const struct connector_table *t)
{
	return !t->is_two_way && t->wants_load &&
	       resend_since(0, t->side) == RESEND_COMPARISON;
}

bool connector_has_parts(const struct connector_table *t)
{
	for (size_t i = 0; i < t->table->n_sides; i++)
		if (t->table->sides[i]->n_holds)
			return true;
	return false;
}

bool connector_is_only_read(const struct connector_table *t)
{
	return !t->side->is_source && !t->side->is_target;
}

bool apply_row_may_be_past(const struct apply_row *row)
{
	return row->change.op == CHANGE_READ && !row->is_authority &&
	       row->table->is_two_way && row->table->side->is_source;
}
