/* Expands `all` and table patterns to the tables that exist on the sides. */
#include <stdlib.h>
#include <string.h>

#include "cluster/core/definitions/catalog.h"
#include "connectors/interface/connector.h"
#include "node/define/common/lend.h"
#include "node/define/common/names.h"
#include "node/define/resolve/internal.h"
#include "proto/level.h"
#include "proto/limits.h"
#include "proto/lookup.h"

/* A plan line lists about this many bytes of table names. */
enum { LONE_MAX_BYTES = 800 };

/* A table of one side that the pattern matches. */
struct candidate {
	size_t side;
	const char *name;  /* canonical */
	const char *plain; /* without quotes and public */
	const char *key;   /* equal keys are paired */
	bool is_taken;
};

/* The tables that a pattern expands to. */
struct found {
	struct define_table *tables; /* that all sides have */
	size_t n;
	struct define_unpaired *lone; /* missing somewhere, or ambiguous */
	size_t n_lone;
	/* For each of those that the source has: a target without it. */
	const struct compile_connection **lacking;
};

struct search {
	struct compile *c;
	const struct define_sync *sync;
	const struct define_table *item;
	struct candidate *list;
	size_t n, cap;
	struct found *out;
};

bool resolve_has_alike_names(const struct define_sync *s,
			     const struct define_table *t)
{
	return s->names == NAMES_ALIKE || t->names == NAMES_ALIKE;
}

/* -- matching -------------------------------------------------------------- */

/* Returns the side's pattern, or NULL for `all`. */
static const char *pattern_of(const struct define_sync *s,
			      const struct define_table *t, size_t side)
{
	return t->is_all ? NULL
			 : define_table_name(t, s->members[side].text, NULL);
}

static const char *candidate_key(struct search *q, size_t side,
				 const char *plain)
{
	struct arena *arena = q->c->arena;
	const char *pattern = pattern_of(q->sync, q->item, side);
	const char *part = plain;

	/* With a pattern for each side, pair by what `*` matches. */
	if (pattern && q->item->sides.n > 0)
		part = names_starred(arena, pattern, plain);
	return names_fold(arena, part,
			  resolve_has_alike_names(q->sync, q->item));
}

static void report_used_table(struct search *q, size_t side,
			      const struct declared_table_use *use)
{
	const char *way =
		"; it can still be replicated one-way from there to other replicas";

	if (!q->c->env->tells_pairs)
		return;
	if (use->is_target)
		way = use->is_source
			      ? "; to add a side, list it in that sync's 'between'"
			      : "; to add a replica, list it in that sync's 'to'";
	else if (!q->sync->is_two_way && side == 0)
		way = "";
	pairing_add_unpaired(q->c, q->sync, q->sync->members[side].text,
			     use->table,
			     line_format(q->c->plan, "already in sync '%s'%s",
					 use->sync, way));
}

static void take_candidate(struct search *q, size_t side, const char *name)
{
	const char *pattern = pattern_of(q->sync, q->item, side);
	const struct names_table table = names_parse_table(q->c->arena, name);

	if (excluded_is_listed(q->sync, table) ||
	    (pattern && !names_match_table(pattern, table)))
		return;
	const struct declared_table_use *use =
		resolve_find_use(q->c, q->sync, q->item, side, name);
	if (use) {
		report_used_table(q, side, use);
		return;
	}
	q->list = mem_room(q->list, q->n, &q->cap, sizeof q->list[0]);
	q->list[q->n++] =
		(struct candidate){.side = side,
				   .name = name,
				   .plain = table.plain,
				   .key = candidate_key(q, side, table.plain)};
}

/* -- pairing --------------------------------------------------------------- */

static int by_key(const void *a, const void *b)
{
	const struct candidate *x = a, *y = b;
	int order = strcmp(x->key, y->key);

	if (order == 0)
		order = (x->side > y->side) - (x->side < y->side);
	return order ? order : strcmp(x->name, y->name);
}

/* Derives the name under which this side would create the table, or NULL. */
static const char *name_there(struct search *q, const struct candidate *from,
			      size_t side)
{
	struct arena *arena = q->c->arena;
	const char *pattern = pattern_of(q->sync, q->item, side);
	const char *star = pattern ? strchr(pattern, '*') : NULL;
	const char *here = pattern_of(q->sync, q->item, from->side);
	struct plan_text l = {0};

	if (star && q->item->sides.n > 0) {
		if (strchr(star + 1, '*') || !strchr(here, '*'))
			return NULL;
		line_put(&l, "%.*s%s%s", (int)(star - pattern), pattern,
			 names_starred(arena, here, from->plain), star + 1);
		return arena_strdup(arena, l.text);
	}
	const struct compile_connection *a =
		compile_connection(q->c, q->sync->members[from->side].text);
	const struct compile_connection *b =
		compile_connection(q->c, q->sync->members[side].text);
	if (a->connector->kind == b->connector->kind ||
	    b->connector->traits.takes_what_comes)
		return from->name;
	/* Schema names do not carry over to other kinds of database. */
	return strchr(from->plain, '.') ? NULL : from->plain;
}

static struct compile_connection *member_at(const struct search *q, size_t side)
{
	return compile_connection(q->c, q->sync->members[side].text);
}

/* Fills the gaps in `sides` with tables to create, if that is possible. */
static bool fill_sides(struct search *q, struct candidate **sides)
{
	const struct candidate *from = NULL;

	for (size_t i = 0; i < q->sync->n_members && !from; i++)
		from = define_is_schema_origin(q->sync, i) ? sides[i] : NULL;
	if (!mirror_creates(q->c, q->sync) || !from ||
	    (q->c->only_sync &&
	     !mirror_creates_table(q->c->only_sync, from->name)))
		return false;
	for (size_t i = 0; i < q->sync->n_members; i++) {
		if (sides[i])
			continue;
		const char *name = name_there(q, from, i);
		if (!name)
			return false;
		sides[i] = arena_alloc(q->c->arena, sizeof *sides[i]);
		*sides[i] = (struct candidate){
			.side = i,
			.name = member_at(q, i)->is_down
					? absent_name(q->c, member_at(q, i),
						      name)
					: name};
	}
	return true;
}

/* Includes the targets that lack the table, if another target has it. */
static bool assume_sides(struct search *q, struct candidate **sides,
			 size_t n_sides)
{
	if (!sides[0] || n_sides < 2)
		return false;
	for (size_t i = 1; i < q->sync->n_members; i++)
		if (!sides[i] &&
		    !(absent_is_allowed(q->c, q->sync, q->item, sides[0]->name,
					member_at(q, i)) &&
		      name_there(q, sides[0], i)))
			return false;
	for (size_t i = 1; i < q->sync->n_members; i++) {
		if (sides[i])
			continue;
		sides[i] = arena_alloc(q->c->arena, sizeof *sides[i]);
		*sides[i] = (struct candidate){
			.side = i,
			.name = absent_name(q->c, member_at(q, i),
					    name_there(q, sides[0], i))};
	}
	return true;
}

static void add_found(struct search *q, struct candidate *const *sides)
{
	struct define_table *t = &q->out->tables[q->out->n++];
	struct define_named *called = arena_alloc(
		q->c->arena, q->sync->n_members * sizeof(called[0]));

	for (size_t i = 0; i < q->sync->n_members; i++) {
		sides[i]->is_taken = true;
		called[i] =
			(struct define_named){.name = q->sync->members[i].text,
					      .text = sides[i]->name};
	}
	*t = *q->item;
	t->is_all = t->is_pattern = false;
	t->is_match = true;
	t->called = called;
	t->n_called = q->sync->n_members;
}

/* Picks each side's free candidate (named `plain`, if set) and counts them. */
static size_t count_sides(const struct search *q, struct candidate *group,
			  size_t n, const char *plain, struct candidate **sides)
{
	size_t found = 0;

	memset(sides, 0, q->sync->n_members * sizeof(sides[0]));
	for (size_t i = 0; i < n; i++) {
		struct candidate *x = &group[i];
		if (x->is_taken || sides[x->side] ||
		    (plain && strcmp(x->plain, plain) != 0))
			continue;
		sides[x->side] = x;
		found++;
	}
	return found;
}

/* Pairs candidates with equal keys, preferring those with identical names. */
static void pair_candidates(struct search *q, struct candidate *group, size_t n,
			    struct candidate **sides)
{
	size_t n_left = 0;

	for (size_t i = 0; i < n && n > q->sync->n_members; i++)
		if (group[i].side == 0 &&
		    count_sides(q, group, n, group[i].plain, sides) ==
			    q->sync->n_members)
			add_found(q, sides);
	for (size_t i = 0; i < n; i++)
		n_left += !group[i].is_taken;
	if (n_left == 0)
		return;
	size_t n_sides = count_sides(q, group, n, NULL, sides);
	bool is_whole = n_sides == q->sync->n_members;
	if (n_left == n_sides && (is_whole || fill_sides(q, sides) ||
				  assume_sides(q, sides, n_sides))) {
		add_found(q, sides);
		return;
	}
	for (size_t i = q->sync->n_members; sides[0] && i-- > 1;)
		if (!sides[i])
			q->out->lacking[q->out->n_lone] = member_at(q, i);
	for (size_t i = 0; i < n; i++) {
		const struct candidate *x = &group[i];
		if (!x->is_taken)
			q->out->lone[q->out->n_lone++] =
				(struct define_unpaired){
					.sync = q->sync->name,
					.connection =
						q->sync->members[x->side].text,
					.table = x->name,
					.is_ambiguous = is_whole};
	}
}

/* Copies the source's n candidates to a side that accepts any table. */
static void copy_source_candidates(struct search *q, size_t side, size_t n)
{
	for (size_t i = 0; i < n; i++) {
		struct candidate x = q->list[i];

		x.name = name_there(q, &x, side);
		x.side = side;
		if (!x.name ||
		    resolve_find_use(q->c, q->sync, q->item, side, x.name))
			continue;
		q->list = mem_room(q->list, q->n, &q->cap, sizeof q->list[0]);
		q->list[q->n++] = x;
	}
}

/* Returns false if a side's tables cannot be listed. */
static bool gather_candidates(struct search *q)
{
	size_t n_first = 0;

	for (size_t i = 0; i < q->sync->n_members; i++) {
		struct compile_connection *k =
			compile_connection(q->c, q->sync->members[i].text);
		if (k && i > 0 && k->connector &&
		    (k->connector->traits.takes_what_comes ||
		     (k->connector->traits.has_documents && !k->is_down &&
		      !q->sync->is_two_way))) {
			copy_source_candidates(q, i, n_first);
			continue;
		}
		if (k && i > 0 && k->is_down && q->c->only_sync)
			continue;
		if (!k || !compile_fetch_names(q->c, k))
			return false;
		for (size_t j = 0; j < k->n_names; j++)
			take_candidate(q, i, k->names[j]);
		n_first = i ? n_first : q->n;
	}
	return true;
}

static void search_tables(struct compile *c, const struct define_sync *s,
			  const struct define_table *item, struct found *out)
{
	struct search q = {.c = c, .sync = s, .item = item, .out = out};
	struct candidate **sides =
		arena_alloc(c->arena, (s->n_members + 1) * sizeof(sides[0]));

	*out = (struct found){0};
	/* Without every side's list, no table can be paired. */
	if (!gather_candidates(&q))
		q.n = 0;
	if (q.n > 0) {
		qsort(q.list, q.n, sizeof(q.list[0]), by_key);
		out->tables =
			arena_alloc(c->arena, q.n * sizeof(out->tables[0]));
		out->lone = arena_alloc(c->arena, q.n * sizeof(out->lone[0]));
		out->lacking = arena_zero(c->arena, q.n, sizeof(void *));
	}
	for (size_t from = 0, to = 0; from < q.n; from = to) {
		while (to < q.n &&
		       strcmp(q.list[to].key, q.list[from].key) == 0)
			to++;
		pair_candidates(&q, &q.list[from], to - from, sides);
	}
	free(q.list);
}

/* -- tables that cannot be replicated -------------------------------------- */

/* Replaces quoted names with "...", so that similar messages are grouped. */
static const char *shape_of(struct arena *arena, const char *text)
{
	char *out = arena_alloc(arena, 2 * strlen(text) + 1);
	size_t n = 0;

	for (const char *at = text; *at; at++) {
		const char *end = *at == '\'' ? strchr(at + 1, '\'') : NULL;
		if (!end) {
			out[n++] = *at;
			continue;
		}
		memcpy(out + n, "...", 3);
		n += 3;
		at = end;
	}
	out[n] = '\0';
	return out;
}

/* Removes the table's name from a problem, so that equal ones are grouped. */
static const char *describe_exclusion(struct arena *arena,
				      const struct config_problem *p)
{
	static const char head[] = "table '", middle[] = "' of '",
			  tail[] = "' has ";
	const char *of = strstr(p->text, middle);
	const char *has = of ? strstr(of + strlen(middle), tail) : NULL;
	struct plan_text l = {0};

	if (has && strncmp(p->text, head, strlen(head)) == 0) {
		of += strlen(middle);
		const char *what = has + strlen(tail);
		const size_t len = strcspn(what, ";"); /* up to the advice */

		line_put(&l, "it has %.*s on %.*s%s", (int)len, what,
			 (int)(has - of), of, what + len);
	} else {
		line_put(&l, "%s", p->text);
	}
	if (p->note)
		line_put(&l, ": %s", p->note);
	return arena_strdup(arena, l.text);
}

void resolve_add_left_out(struct arena *arena, Synod__Definition__Sync *s,
			  const char *table, const char *why, uint32_t level)
{
	Synod__Definition__LeftOut *out = arena_alloc(arena, sizeof *out);

	synod__definition__left_out__init(out);
	out->table = lend(table);
	out->why = lend(why);
	if (level >= LEVEL_CAUSES)
		out->cause = SYNOD__DEFINITION__LEFT_OUT__CAUSE__UNFIT;
	s->left_out[s->n_left_out++] = out;
}

void resolve_exclude_table(struct compile *c, Synod__Definition__Sync *s,
			   const char *table, const char *why)
{
	struct define_change *change = line_add(
		c->plan, LINE_LEFT_OUT, of_sync(s->name), "%s: %s", table, why);

	change->table = table;
	change->shape = shape_of(c->arena, why);
	resolve_add_left_out(c->arena, s, table, why, c->env->level);
}

static void leave_out_single(struct compile *c, Synod__Definition__Sync *s,
			     const char *table, const char *why)
{
	resolve_exclude_table(c, s, table, why);
	Synod__Definition__LeftOut *out = s->left_out[s->n_left_out - 1];

	if (c->env->level >= LEVEL_CAUSES)
		out->cause = SYNOD__DEFINITION__LEFT_OUT__CAUSE__SINGLE;
	else
		out->why = lend(local_table_stored_reason(c->arena, why));
}

void resolve_optional_table(struct compile *c, struct sync_work *w,
			    const struct define_table *t, const char *single)
{
	struct config_problems *problems = c->problems, aside;
	size_t n_changes = c->plan->n_changes;
	const bool was_broken = c->is_broken;
	const char *name = define_table_name(t, w->text->members[0].text, NULL);

	config_problems_init(&aside);
	pairing_begin(c, w->text, t);
	c->problems = &aside;
	bool is_taken = !single && resolve_add_table(c, w, t);
	c->problems = problems;
	const char *why =
		aside.n ? describe_exclusion(c->arena, &aside.items[0]) : NULL;
	pairing_end(c, &aside, why);
	if (!is_taken && c->is_broken == was_broken)
		c->plan->n_changes = n_changes;
	if (single)
		leave_out_single(c, w->out, name, single);
	else if (!is_taken && why)
		resolve_exclude_table(c, w->out, name, why);
	/* An operator who chooses tables needs all their problems. */
	for (size_t i = 1; c->env->tells_pairs && i < aside.n; i++)
		line_add(c->plan, LINE_LEFT_OUT, of_sync(w->text->name),
			 "%s: %s", name,
			 describe_exclusion(c->arena, &aside.items[i]))
			->table = name;
	config_problems_clear(&aside);
}

static void try_table(struct compile *c, struct sync_work *w,
		      const struct define_table *t)
{
	const char *single = local_table_reason(c, w->text, t);
	const char *barred = excluded_why(c, w, t->called[0].text);

	if (!single)
		single = excluded_why_copy(c, w, t->called[0].text);
	if (!barred)
		barred = rename_why_reserved(c, w, t->called[0].text);
	if (!barred)
		barred = missing_why_reserved(c, w->text, t->called[0].text);
	if (barred && !single)
		resolve_exclude_table(c, w->out, t->called[0].text, barred);
	else
		resolve_optional_table(c, w, t, single);
}

/* -- tables that some sides lack ------------------------------------------- */

static void add_lone(struct compile *c, const struct define_sync *s,
		     const struct found *f)
{
	struct define_plan *p = c->plan;

	for (size_t i = 0; i < f->n_lone; i++) {
		pairing_add_unpaired(
			c, s, f->lone[i].connection, f->lone[i].table,
			f->lone[i].is_ambiguous
				? "its name matches several tables"
				: "the other side has no matching table");
		p->lone = mem_room(p->lone, p->n_lone, &p->lone_cap,
				   sizeof p->lone[0]);
		p->lone[p->n_lone++] = f->lone[i];
	}
}

/* "crm has a, b; shop has c" */
static size_t put_lone(struct plan_text *l, const struct define_sync *s,
		       const struct found *f, bool is_ambiguous)
{
	size_t n = 0, n_shown = 0;

	for (size_t i = 0; i < s->n_members; i++) {
		const char *member = s->members[i].text;
		bool is_first = true;
		for (size_t j = 0; j < f->n_lone; j++) {
			const struct define_unpaired *t = &f->lone[j];
			if (t->is_ambiguous != is_ambiguous ||
			    strcmp(t->connection, member) != 0)
				continue;
			n++;
			if (l->len > LONE_MAX_BYTES)
				continue;
			if (is_first)
				line_put(l, "%s%s has ", n_shown ? "; " : "",
					 member);
			line_put(l, "%s%s", is_first ? "" : ", ", t->table);
			is_first = false;
			n_shown++;
		}
	}
	if (n > n_shown)
		line_put(l, " and %zu more", n - n_shown);
	return n;
}

static void report_unpaired_tables(struct compile *c, struct sync_work *w,
				   const struct found *f)
{
	const struct line_subject what = of_sync(w->text->name);
	struct plan_text lone = {0}, doubtful = {0};

	if (put_lone(&lone, w->text, f, false))
		line_add(
			c->plan, LINE_LONE, what,
			"not synced because they do not exist on all sides: %s",
			lone.text);
	if (put_lone(&doubtful, w->text, f, true))
		line_add(c->plan, LINE_LEFT_OUT, what,
			 "these tables cannot be matched unambiguously; "
			 "list them in 'tables': %s",
			 doubtful.text);
}

/* -- expanding the patterns ------------------------------------------------ */

/* Returns whether --create would give the sync a table. */
static bool would_create_help(const struct compile *c,
			      const struct define_sync *s,
			      const struct found *f)
{
	if (mirror_creates(c, s) || define_is_shadow(s) || c->text->is_diff)
		return false;
	for (size_t i = 0; i < s->n_members; i++)
		for (size_t j = 0; j < f->n_lone; j++)
			if (define_is_schema_origin(s, i) &&
			    !f->lone[j].is_ambiguous &&
			    strcmp(f->lone[j].connection, s->members[i].text) ==
				    0)
				return true;
	return false;
}

/* Reports that the patterns leave the sync without any table. */
static void report_none(struct compile *c, struct sync_work *w,
			const struct define_table *item, const struct found *f)
{
	const Synod__Definition__Sync *out = w->out;
	struct plan_text l = {0};

	config_problem_add(
		c->problems, item->node->place, PROBLEM_REFERENCE,
		out->n_left_out ? "none of the matching tables can be synced"
				: "no table that exists on all sides matches");
	if (out->n_left_out)
		config_problem_note(c->problems, "%.200s: %.400s",
				    out->left_out[0]->table,
				    out->left_out[0]->why);
	else if (put_lone(&l, w->text, f, false) ||
		 put_lone(&l, w->text, f, true))
		config_problem_note(
			c->problems, "%.400s%s", l.text,
			would_create_help(c, w->text, f)
				? "; use --create to create the missing tables"
				: "");
}

/* Counts by name, since describing thousands of tables takes long, and a mirror
 * would create them. Tables that the active sync leaves out do not count. */
static bool check_room(struct compile *c, const struct sync_work *w,
		       const struct define_table *item, const struct found *f)
{
	for (size_t i = 0; i < f->n; i++)
		c->n_selected += !absent_find_left_out(
			w->old, f->tables[i].called[0].text);
	if (c->n_selected <= LIMIT_TABLES)
		return true;
	config_problem_add(
		c->problems, item->node->place, PROBLEM_LIMIT,
		"all syncs together would have %zu tables, and the limit is %d; "
		"exclude some with 'except', or use a second cluster",
		c->n_selected, LIMIT_TABLES);
	return false;
}

/* A table that appears later must not keep the sync from being revised. */
static void try_new_table(struct compile *c, struct sync_work *w,
			  const struct define_table *t)
{
	const size_t n = catalog_count_tables(c->env->current) -
			 c->only_sync->n_tables + w->out->n_tables +
			 c->n_missing;
	struct plan_text why = {0};

	if (n < LIMIT_TABLES) {
		try_table(c, w, t);
		return;
	}
	line_put(&why,
		 "the cluster has reached its limit of %d tables; "
		 "exclude this or another table with 'except'",
		 LIMIT_TABLES);
	resolve_exclude_table(c, w->out, t->called[0].text,
			      arena_strdup(c->arena, why.text));
}

static void take_pattern(struct compile *c, struct sync_work *w,
			 const struct define_table *item, bool is_last)
{
	Synod__Definition__Sync *s = w->out;
	struct found f;

	search_tables(c, w->text, item, &f);
	if (!c->only_sync && !check_room(c, w, item, &f))
		return;
	for (size_t i = 0; i < f.n; i++)
		compile_queue_table(c, w->text, &f.tables[i]);
	compile_fetch_queued(c);
	s->tables = arena_widen(c->arena, s->tables, s->n_tables, f.n,
				sizeof s->tables[0]);
	s->left_out = arena_widen(c->arena, s->left_out, s->n_left_out,
				  f.n + f.n_lone + 1, sizeof s->left_out[0]);
	for (size_t i = 0; i < f.n; i++)
		if (c->only_sync)
			try_new_table(c, w, &f.tables[i]);
		else
			try_table(c, w, &f.tables[i]);
	if (is_last && w->out->n_tables == 0 && !c->is_broken &&
	    create_count_missing(c, w->text->name) == 0)
		report_none(c, w, item, &f);
	for (size_t i = 0; i < f.n_lone; i++)
		if (f.lacking[i])
			absent_leave_out(c, s, f.lone[i].table, f.lacking[i]);
	add_lone(c, w->text, &f);
	report_unpaired_tables(c, w, &f);
}

void resolve_patterns(struct compile *c, struct sync_work *w)
{
	size_t n_left = 0;

	for (size_t i = 0; i < w->text->n_tables; i++)
		n_left += w->text->tables[i].is_pattern;
	if (n_left == 0)
		return;
	rename_take_matched(c, w);
	excluded_record(c, w);
	resolve_note_patterns(c, w);
	for (size_t i = 0; i < w->text->n_tables; i++) {
		if (!w->text->tables[i].is_pattern)
			continue;
		w->out->takes_tables = true;
		take_pattern(c, w, &w->text->tables[i], --n_left == 0);
	}
	absent_forget_taken(w->out);
	if (c->env->counting_us)
		compile_close_readers(c);
}
