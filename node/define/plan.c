/* Compare: what a new definition changes, line by line, and how deep it goes.
 *
 *   new          something that was not there
 *   live         counts from the next change on; nothing stops
 *   restart      tasks start again where they were
 *   load         the table goes on; what is new of it is brought over
 *   reload       the table is another one: its rows are brought over again
 *   destructive  what is known of it goes: positions, conflicts, dead letters
 */
#include <inttypes.h>
#include <stdarg.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "base/check.h"
#include "base/digest.h"
#include "cluster/core/definition.h"
#include "node/define/compare.h"
#include "proto/limits.h"
#include "proto/lookup.h"

/* -- lines ----------------------------------------------------------------- */

__attribute__((format(printf, 2, 0))) static const char *
format(struct define_plan *p, const char *fmt, va_list args)
{
	char text[LINE_MAX_BYTES];
	vsnprintf(text, sizeof text, fmt, args);
	return arena_strdup(&p->arena, text);
}

struct define_change *define_change_add(struct define_plan *p, char mark,
					const char *class_name, const char *fmt,
					...)
{
	p->changes = mem_room(p->changes, p->n_changes, &p->changes_cap,
			      sizeof p->changes[0]);
	struct define_change *change = &p->changes[p->n_changes++];
	va_list args;
	va_start(args, fmt);
	*change = (struct define_change){.mark = mark,
					 .what = "",
					 .class_name = class_name,
					 .text = format(p, fmt, args)};
	va_end(args);
	return change;
}

struct define_change *define_change_what(struct define_plan *p,
					 struct define_change *change,
					 const char *fmt, ...)
{
	va_list args;
	va_start(args, fmt);
	change->what = format(p, fmt, args);
	va_end(args);
	return change;
}

void line_put(struct line *l, const char *fmt, ...)
{
	va_list args;
	va_start(args, fmt);
	int n = vsnprintf(l->text + l->len, sizeof l->text - l->len, fmt, args);
	va_end(args);
	if (n > 0)
		l->len += (size_t)n < sizeof l->text - l->len
				  ? (size_t)n
				  : sizeof l->text - l->len - 1;
}

/* -- names ----------------------------------------------------------------- */

static void put_members(struct line *l, const Synod__Definition__Definition *d,
			const Synod__Definition__Sync *s)
{
	for (size_t i = 0; i < s->n_connection_ids; i++)
		if (compare_member(d, s, i))
			line_put(l, "%s%s",
				 i == 0          ? ""
				 : s->is_two_way ? " <-> "
				 : i == 1        ? " -> "
						 : ", ",
				 compare_member(d, s, i));
}

static void put_option(struct line *l, const Synod__Definition__Option *o)
{
	line_put(l, " %s=%s", o->name, o->value);
}

/* -- connections ----------------------------------------------------------- */

static const Synod__Definition__Option *
find_option(const Synod__Definition__Connection *c, const char *name)
{
	for (size_t i = 0; i < c->n_options; i++)
		if (strcmp(c->options[i]->name, name) == 0)
			return c->options[i];
	return NULL;
}

/* "path /a -> /b, user - -> synod" */
static void put_options(struct line *l, const Synod__Definition__Connection *a,
			const Synod__Definition__Connection *b)
{
	for (size_t i = 0; i < b->n_options; i++) {
		const Synod__Definition__Option *was =
			find_option(a, b->options[i]->name);
		if (was && strcmp(was->value, b->options[i]->value) == 0)
			continue;
		line_put(l, "%s%s %s -> %s", l->len > 0 ? ", " : "",
			 b->options[i]->name, was ? was->value : "(default)",
			 b->options[i]->value);
	}
	for (size_t i = 0; i < a->n_options; i++)
		if (!find_option(b, a->options[i]->name))
			line_put(l, "%s%s %s -> (default)",
				 l->len > 0 ? ", " : "", a->options[i]->name,
				 a->options[i]->value);
}

void compare_add(struct compare *k, char mark, const char *class_name,
		 const char *what, const struct line *l)
{
	struct define_change *change =
		define_change_add(k->plan, mark, class_name, "%s", l->text);
	define_change_what(k->plan, change, "%s", what);
}

static void compare_connection(struct compare *k,
			       const Synod__Definition__Connection *c)
{
	const Synod__Definition__Connection *was =
		lookup_connection_named(k->old, c->name);
	struct line l = {0};
	char what[LIMIT_NAME_BYTES + 32];
	snprintf(what, sizeof what, "connection %s", c->name);
	if (!was) {
		line_put(&l, "%s", c->type);
		for (size_t i = 0; i < c->n_options; i++)
			put_option(&l, c->options[i]);
		compare_add(k, '+', "new", what, &l);
	} else if (was->id != c->id) {
		line_put(&l, "type %s -> %s: another system", was->type,
			 c->type);
		compare_add(k, '~', "destructive", what, &l);
	} else if (!definition_same(&was->base, &c->base)) {
		put_options(&l, was, c);
		if (l.len == 0)
			line_put(&l, c->list[0] ? "it is a site now"
						: "it is no site any more");
		compare_add(k, '~', "restart", what, &l);
	}
}

/* -- syncs ----------------------------------------------------------------- */

void compare_setting(struct compare *k, const char *what, const char *setting,
		     const struct line *was, const struct line *now)
{
	struct line l = {0};
	if (strcmp(was->text, now->text) == 0)
		return;
	line_put(&l, "%s  %.400s  ->  %.400s", setting, was->text, now->text);
	bool is_live = strncmp(setting, "between", 7) != 0;
	compare_add(k, '~', is_live ? "live" : "restart", what, &l);
}

static void put_initial(struct line *l, const Synod__Definition__Definition *d,
			const Synod__Definition__Initial *i)
{
	if (i)
		line_put(l, "%s, authority %s, chunk %" PRIu32,
			 i->is_off ? "none" : "merge",
			 i->authority_id
				 ? lookup_connection_name(d, i->authority_id)
				 : "none",
			 i->chunk);
}

static void put_refill(struct line *l, const Synod__Definition__Refill *r)
{
	if (r)
		line_put(l, "wait %g s, pause %g s, %s tables",
			 r->wait_ms / 1e3, r->pause_ms / 1e3,
			 r->is_for_all ? "all" : "referred");
	else
		line_put(l, "as by default");
}

static const char *schema_rule(Synod__Definition__Sync__Schema rule)
{
	static const char *const names[] = {"follow", "evolve", "pause"};

	return names[rule];
}

static void compare_settings(struct compare *k,
			     const Synod__Definition__Sync *was,
			     const Synod__Definition__Sync *s, const char *what)
{
	struct line a = {0};
	struct line b = {0};
	put_members(&a, k->old, was);
	put_members(&b, k->new, s);
	compare_setting(k, what, "between", &a, &b);
	compare_policies(k, was, s, what);
	a = b = (struct line){0};
	put_initial(&a, k->old, was->initial);
	put_initial(&b, k->new, s->initial);
	compare_setting(k, what, "initial", &a, &b);
	a = b = (struct line){0};
	put_refill(&a, was->refill);
	put_refill(&b, s->refill);
	compare_setting(k, what, "refill", &a, &b);
	a = b = (struct line){0};
	line_put(&a, "%s", schema_rule(was->schema));
	line_put(&b, "%s", schema_rule(s->schema));
	compare_setting(k, what, "schema", &a, &b);
	a = b = (struct line){0};
	line_put(&a, "%s", was->takes_tables ? "join" : "stay out");
	line_put(&b, "%s", s->takes_tables ? "join" : "stay out");
	compare_setting(k, what, "tables that come", &a, &b);
}

static void compare_sync(struct compare *k, const Synod__Definition__Sync *s)
{
	const Synod__Definition__Sync *was = lookup_sync_named(k->old, s->name);
	char what[LIMIT_NAME_BYTES + 32];
	struct line l = {0};
	snprintf(what, sizeof what, "sync %s", s->name);
	if (!was) {
		put_members(&l, k->new, s);
		size_t n = s->n_tables + compile_lacking(k->compile, s->name);
		line_put(&l, ", %zu table%s", n, n == 1 ? "" : "s");
		if (s->schema == SYNOD__DEFINITION__SYNC__SCHEMA__EVOLVE)
			line_put(&l, "; schema: evolve makes new columns on "
				     "all sides, so let no migration make "
				     "them there, too");
		compare_add(k, '+', "new", what, &l);
		return;
	}
	compare_settings(k, was, s, what);
	compare_tables(k, was, s);
}

/* -- the whole ------------------------------------------------------------- */

/* What stays without being named: nobody shall wonder. */
static void add_kept(struct compare *k)
{
	const struct define_text *d = k->compile->text;
	struct line l = {0};
	char what[LIMIT_NAME_BYTES + 32];
	line_put(&l, "stays: it is not named here (--prune removes it)");
	for (size_t i = 0; i < k->new->n_syncs; i++) {
		if (define_sync_named(d, k->new->syncs[i]->name))
			continue;
		snprintf(what, sizeof what, "sync %s", k->new->syncs[i]->name);
		compare_add(k, '=', "kept", what, &l);
	}
	for (size_t i = 0; d->connections_key && i < k->new->n_connections;
	     i++) {
		const char *name = k->new->connections[i]->name;
		if (define_has_connection(d, name))
			continue;
		snprintf(what, sizeof what, "connection %s", name);
		compare_add(k, '=', "kept", what, &l);
	}
}

static void add_gone(struct compare *k)
{
	char what[LIMIT_NAME_BYTES + 32];
	struct line l = {0};
	line_put(&l,
		 "its positions, open conflicts and dead letters go; rows stay "
		 "where they are");
	for (size_t i = 0; i < k->old->n_syncs; i++) {
		if (lookup_sync_named(k->new, k->old->syncs[i]->name))
			continue;
		snprintf(what, sizeof what, "sync %s", k->old->syncs[i]->name);
		compare_add(k, '-', "destructive", what, &l);
	}
	l = (struct line){0};
	line_put(&l, "what was kept there for Synod is no longer read");
	for (size_t i = 0; i < k->old->n_connections; i++) {
		const char *name = k->old->connections[i]->name;
		if (lookup_connection_named(k->new, name))
			continue;
		snprintf(what, sizeof what, "connection %s", name);
		compare_add(k, '-', "destructive", what, &l);
	}
}

static uint64_t digest_of(const Synod__Definition__Definition *d, uint64_t seed)
{
	size_t len = synod__definition__definition__get_packed_size(d);
	uint8_t *buf = mem_alloc(len + 1);
	synod__definition__definition__pack(d, buf);
	uint64_t digest = digest64_seed(buf, len, seed);
	free(buf);
	return digest;
}

void define_compare(struct compile *c)
{
	Synod__Definition__Definition none;
	synod__definition__definition__init(&none);
	struct compare k = {.plan = c->plan,
			    .compile = c,
			    .old = c->env->current ? c->env->current : &none,
			    .new = c->out};
	for (size_t i = 0; i < k.new->n_connections; i++)
		compare_connection(&k, k.new->connections[i]);
	for (size_t i = 0; i < k.new->n_syncs; i++)
		compare_sync(&k, k.new->syncs[i]);
	compare_scripts(&k);
	add_gone(&k);
	add_kept(&k);
	uint64_t digest = digest_of(k.new, digest_of(k.old, 0));
	for (size_t i = 0; i < c->plan->n_creates; i++) {
		const char *sql = c->plan->creates[i].sql;
		digest = digest64_seed(sql, strlen(sql), digest);
	}
	snprintf(c->plan->hash, sizeof c->plan->hash, "%016" PRIx64, digest);
}

/* Changes first; then what was looked at, in the order in which it is to be
 * done: a server before its tables, what stands in the way before what only
 * hurts. */
static int rank(const struct define_change *c)
{
	bool is_failed = strcmp(c->class_name, "check failed") == 0;
	bool is_left_out = strcmp(c->class_name, "left out") == 0;

	if (c->mark != '!')
		return c->mark == '=';
	return 2 +
	       (is_failed     ? 0
		: is_left_out ? 2
			      : 3) +
	       (c->table != NULL || c->marks & FINDING_LAST);
}

void define_order(struct define_plan *p)
{
	enum { RANKS = 7 };
	struct define_change *sorted =
		mem_zero(p->n_changes + 1, sizeof(*sorted));
	size_t n = 0;

	for (int turn = 0; turn < RANKS; turn++)
		for (size_t i = 0; i < p->n_changes; i++)
			if (rank(&p->changes[i]) == turn)
				sorted[n++] = p->changes[i];
	CHECK(n == p->n_changes);
	free(p->changes);
	p->changes = sorted;
	p->changes_cap = p->n_changes + 1;
}

void define_plan_clear(struct define_plan *p)
{
	free(p->changes);
	free(p->lone);
	arena_free(&p->arena);
	*p = (struct define_plan){0};
}
