/* What two databases have: a plan of all their tables, read table by table. */
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "node/ctl/draft/draft.h"

const char *draft_short(const char *table)
{
	return strncmp(table, "public.", 7) == 0 ? table + 7 : table;
}

const char *draft_said(const Synod__Admin__DefineChange *x)
{
	size_t len = strlen(x->table);

	return len && strncmp(x->text, x->table, len) == 0 &&
			       strncmp(x->text + len, ": ", 2) == 0
		       ? x->text + len + 2
		       : x->text;
}

static bool is_class(const Synod__Admin__DefineChange *x, const char *name)
{
	return strcmp(x->class_name, name) == 0;
}

bool draft_is_about(const struct draft *d, const Synod__Admin__DefineChange *x,
		    const struct draft_table *t)
{
	bool is_of_connection = strncmp(x->what, "connection ", 11) == 0;
	size_t side =
		is_of_connection && strcmp(x->what + 11, d->sides[1].name) == 0;

	if (x->mark[0] != '!' && !is_class(x, "create"))
		return false;
	if (!t)
		return !x->table[0] && is_of_connection;
	return x->table[0] && strcmp(x->table, t->pair->tables[side]) == 0;
}

static enum draft_state state_of(const Synod__Admin__DefineChange *x)
{
	if (is_class(x, "left out"))
		return DRAFT_LEFT_OUT;
	if (is_class(x, "create"))
		return DRAFT_FITS;
	return is_class(x, "check failed") ? DRAFT_REPAIR : DRAFT_WARNED;
}

static void take_verdict(const struct draft *d, struct draft_table *t)
{
	const Synod__Admin__DefineResponse *r = t->look;
	const Synod__Admin__TablePair *p = t->pair;

	t->state = p->lacks[0] || p->lacks[1] ? DRAFT_CREATE : DRAFT_FITS;
	t->why = p->why[0] ? p->why : NULL;
	for (size_t i = 0; !t->why && i < DRAFT_SIDES; i++) {
		const char *name = p->tables[i];
		if (strchr(name, '*') ||
		    !output_is_plain((const uint8_t *)name, strlen(name)))
			t->why =
				"its name contains * or invalid characters and cannot be listed in a definition; "
				"`tables: all` includes it";
	}
	t->may_tick = !t->why;
	if (t->why)
		t->state = DRAFT_LEFT_OUT;
	for (size_t i = 0; i < r->n_changes; i++) {
		const Synod__Admin__DefineChange *x = r->changes[i];
		if (!draft_is_about(d, x, t) || state_of(x) <= t->state)
			continue;
		t->state = state_of(x);
		t->why = draft_said(x);
	}
	if (t->state == DRAFT_CREATE)
		t->why =
			"missing on one side; it will be created if you select it";
}

static bool is_whole_pair(const Synod__Admin__TablePair *p)
{
	for (size_t i = 0; i < p->n_columns; i++)
		if (p->columns[i]->n_names != DRAFT_SIDES ||
		    p->columns[i]->n_types != DRAFT_SIDES)
			return false;
	return p->n_tables == DRAFT_SIDES && p->n_lacks == DRAFT_SIDES;
}

/* 0: c->response is that plan. */
static int ask_look(struct draft *d, bool is_lossy)
{
	struct ctl *c = d->c;
	struct config_wanted w = {
		.file = {.name = "the new sync",
			 .text = draft_text_look(d, is_lossy)},
		.creates = true,
		.with_row_counts = d->counts_rows,
		.with_pairs = true};
	int rc = config_plan_ask(c, &w,
				 SYNOD__ADMIN__DEFINE_REQUEST__ACTION__PLAN);

	config_file_clear(&w.file);
	if (rc)
		return rc;
	const Synod__Admin__DefineResponse *r = c->response->define;
	if (!r->has_pairs)
		return ctl_error(
			c, ERR_REFUSED,
			"upgrade the node, or use another one with --endpoint URL",
			"this node's version is too old to show tables side by side");
	for (size_t i = 0; i < r->n_pairs; i++)
		if (!is_whole_pair(r->pairs[i]))
			return ctl_fail_answer(c, "a comparison of two sides");
	return 0;
}

static int fail_check(struct draft *d, const Synod__Admin__DefineChange *x)
{
	char hint[LINK_HINT_MAX];

	for (size_t i = 0; i < DRAFT_SIDES; i++)
		if (strncmp(x->what, "connection ", 11) == 0 &&
		    strcmp(x->what + 11, d->sides[i].name) == 0)
			d->failed = &d->sides[i];
	d->is_password_refused = x->is_login_refused;
	(void)snprintf(hint, sizeof hint, "%s%s",
		       d->is_password_refused
			       ? "only if the account does not exist: "
			       : "",
		       x->repair);
	return ctl_error(d->c, ERR_REFUSED, hint[0] ? hint : NULL, "%s: %s",
			 x->what, x->text);
}

/* Why there is nothing to choose from. */
static int fail_empty(struct draft *d)
{
	const Synod__Admin__DefineResponse *r = d->look->define;

	for (size_t i = 0; i < r->n_changes; i++)
		if (is_class(r->changes[i], "check failed"))
			return fail_check(d, r->changes[i]);
	if (r->n_problem_list == 0)
		return ctl_error(
			d->c, ERR_NOTFOUND, NULL,
			"neither side has any tables; "
			"check that the connections name the right databases");
	const Synod__Admin__DefineProblem *p = r->problem_list[0];
	return ctl_error(d->c, ERR_INVALID, p->note[0] ? p->note : NULL, "%s",
			 p->text);
}

/* -- types that do not fit ------------------------------------------------- */

enum fate { FATE_KEPT, FATE_NARROW, FATE_CHANGED, FATE_REFUSED };

/* strict: its table as it was without `lossy: allow`. */
static enum fate fate_of(const struct draft_table *t,
			 const Synod__Admin__TablePair *strict, size_t column)
{
	if (t->pair->columns[column]->is_unfit)
		return FATE_REFUSED;
	if (strict->columns[column]->is_unfit)
		return FATE_CHANGED;
	return t->pair->columns[column]->is_narrow ? FATE_NARROW : FATE_KEPT;
}

/* "a, b"; NULL: no column has that fate. */
static const char *columns_of(struct draft *d, const struct draft_table *t,
			      const Synod__Admin__TablePair *strict,
			      enum fate fate)
{
	const char *names = NULL;

	for (size_t i = 0; i < t->pair->n_columns; i++) {
		const char *name = t->pair->columns[i]->names[0];
		if (fate_of(t, strict, i) == fate)
			names = names ? draft_join(d, names, ", ", name) : name;
	}
	return names;
}

/* As it would be with `lossy: allow`: what is left then is the true obstacle.
 */
static void take_losses(struct draft *d, struct draft_table *t,
			const Synod__Admin__TablePair *lossy)
{
	const Synod__Admin__TablePair *strict = t->pair;

	t->look = d->lossy_look->define;
	t->pair = lossy;
	take_verdict(d, t);
	const char *refused = columns_of(d, t, strict, FATE_REFUSED);
	const char *changed = columns_of(d, t, strict, FATE_CHANGED);
	const char *narrow = columns_of(d, t, strict, FATE_NARROW);
	if (refused)
		t->why = draft_join(
			d, "the types of ", refused,
			" are incompatible: exclude those columns or change their types");
	if (!changed)
		return;
	t->loss = draft_join(d, changed, " may be rounded or changed; ",
			     "a value that does not fit");
	if (narrow)
		t->loss = draft_join(d, t->loss, " in those columns or in ",
				     narrow);
	t->loss = draft_join(d, t->loss,
			     " sends its row to the dead-letter queue", "");
	if (t->state == DRAFT_LEFT_OUT) {
		t->why = draft_join(d, t->why, "; also, ", t->loss);
	} else {
		t->state = DRAFT_LOSES;
		t->why = t->loss;
	}
}

static int look_at_losses(struct draft *d)
{
	size_t n = 0;

	for (size_t i = 0; i < d->n_tables; i++)
		n += d->tables[i].pair->has_unfit_types != 0;
	int rc = n ? ask_look(d, true) : 0;
	if (rc || n == 0)
		return rc;
	synod__admin__response__free_unpacked(d->lossy_look, NULL);
	d->lossy_look = ctl_take_response(d->c);
	const Synod__Admin__DefineResponse *r = d->lossy_look->define;
	for (struct draft_table *t = d->tables; t < d->tables + d->n_tables;
	     t++)
		for (size_t i = 0; t->pair->has_unfit_types && i < r->n_pairs;
		     i++)
			if (strcmp(r->pairs[i]->tables[0],
				   t->pair->tables[0]) == 0 &&
			    r->pairs[i]->n_columns == t->pair->n_columns) {
				take_losses(d, t, r->pairs[i]);
				break;
			}
	return 0;
}

/* -- all of them ----------------------------------------------------------- */

static bool is_empty_side(const Synod__Admin__DefineResponse *r, size_t side)
{
	for (size_t i = 0; i < r->n_pairs; i++)
		if (r->pairs[i]->tables[side][0] && !r->pairs[i]->lacks[side])
			return false;
	return true;
}

/* Those that cannot be chosen come last. */
static void take_tables(struct draft *d)
{
	const Synod__Admin__DefineResponse *r = d->look->define;
	const bool is_filling = is_empty_side(r, 0) || is_empty_side(r, 1);

	d->tables = arena_zero(&d->arena, r->n_pairs, sizeof d->tables[0]);
	for (int is_unpaired = 0; is_unpaired < 2; is_unpaired++)
		for (size_t i = 0; i < r->n_pairs; i++) {
			if ((r->pairs[i]->why[0] != '\0') != is_unpaired)
				continue;
			struct draft_table *t = &d->tables[d->n_tables++];
			t->pair = r->pairs[i];
			t->rules = arena_zero(&d->arena, t->pair->n_columns,
					      sizeof t->rules[0]);
			t->look = r;
			take_verdict(d, t);
			t->is_in_all = t->state < DRAFT_CREATE ||
				       (t->state == DRAFT_CREATE && is_filling);
		}
}

int draft_look(struct draft *d)
{
	int rc = draft_text_check_sides(d);

	rc = rc ? rc : ask_look(d, false);
	if (!rc &&
	    d->c->response->define->base_revision != d->now.all->revision) {
		rc = draft_catch_up(d);
		rc = rc ? rc : ask_look(d, false);
	}
	if (rc)
		return rc;
	synod__admin__response__free_unpacked(d->look, NULL);
	d->look = ctl_take_response(d->c);
	d->n_tables = 0;
	if (d->look->define->base_revision != d->now.all->revision)
		return ctl_error(
			d->c, ERR_CHANGED, "run the command again",
			"another revision was applied in the meantime");
	take_tables(d);
	/* Of a side that is down, the other one's used tables are all there is.
	 */
	if (d->n_tables == 0 ||
	    (d->look->define->n_failed > 0 && d->tables[0].pair->why[0]))
		return fail_empty(d);
	return look_at_losses(d);
}

int draft_tick(struct draft *d, const char *table)
{
	for (size_t i = 0; table[0] && i < d->n_tables; i++) {
		struct draft_table *t = &d->tables[i];
		const char *name = t->pair->tables[0];
		if (strcmp(name, table) != 0 &&
		    strcmp(draft_short(name), table) != 0)
			continue;
		if (!t->may_tick)
			return ctl_usage(d->c, "%.200s: %s", table, t->why);
		t->is_ticked = true;
		return 0;
	}
	if (strstr(table, "://"))
		return ctl_usage(
			d->c,
			"a URL is not a table name; pass it with --from or --to");
	return ctl_usage_hint(
		d->c,
		"run the same command without table names to list the tables",
		"table '%.200s' does not exist in '%s'", table,
		d->sides[0].name);
}

void draft_tick_all(struct draft *d)
{
	for (size_t i = 0; i < d->n_tables; i++)
		d->tables[i].is_ticked |= d->tables[i].is_in_all;
}
