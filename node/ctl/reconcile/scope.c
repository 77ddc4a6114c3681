/* The tables that a `verify` or `repair` command is about, and requests that
 * outlast a fail-over. */
#include <stdlib.h>
#include <string.h>
#include <strings.h>

#include "base/bytes.h"
#include "base/phrase.h"
#include "base/shell.h"
#include "node/config/nearest.h"
#include "node/ctl/reconcile/reconcile.h"

enum { RETRY_MS = 500, RETRIES_MAX = 20 };

void reconcile_add_tables(struct reconcile_tables *t,
			  const Synod__Admin__SyncInfo *sync)
{
	const Synod__Admin__SyncVerification *v = sync->verification;

	if (!v || v->n_tables == 0)
		return;
	t->list = mem_grow(t->list, (t->n + v->n_tables) * sizeof t->list[0]);
	for (size_t i = 0; i < v->n_tables; i++)
		t->list[t->n++] = (struct reconcile_table){sync, v->tables[i]};
}

static int by_attention(const void *left, const void *right)
{
	const struct reconcile_table *a = left, *b = right;
	const int order =
		(int)parity_state_of(a->state) - (int)parity_state_of(b->state);
	const uint64_t n_a = parity_differing(a->state);
	const uint64_t n_b = parity_differing(b->state);

	if (order)
		return order;
	if (n_a != n_b)
		return n_a > n_b ? -1 : 1;
	if (a->sync != b->sync)
		return strcmp(a->sync->name, b->sync->name);
	return strcmp(a->state->table, b->state->table);
}

void reconcile_sort(struct reconcile_tables *t)
{
	if (t->n > 1)
		qsort(t->list, t->n, sizeof t->list[0], by_attention);
}

static bool is_supported(const Synod__Admin__SyncInfo *sync)
{
	const Synod__Admin__SyncVerification *v = sync->verification;

	return v &&
	       (v->n_tables == 0 ||
		v->tables[0]->obstacle !=
			SYNOD__ADMIN__TABLE_VERIFICATION__OBSTACLE__OLD_LEVEL);
}

static int refuse_old_cluster(struct ctl *c, const char *sync)
{
	char hint[LINK_HINT_MAX] = "";

	phrase_add(hint, sizeof hint, "synodctl sync compare %s",
		   SHELL_Q(sync));
	return ctl_error(
		c, ERR_REFUSED, hint,
		"verification requires cluster feature version 4: upgrade all nodes, "
		"and use `sync compare` until then");
}

/* As in a definition, the schema and the case may be left out. */
static bool is_short_name(const char *name, const char *typed)
{
	const char *dot = strrchr(name, '.');

	return strcasecmp(name, typed) == 0 ||
	       (dot && strcasecmp(dot + 1, typed) == 0);
}

static size_t keep_named(struct reconcile_tables *t, const char *typed,
			 bool is_exact)
{
	size_t n = 0;

	for (size_t i = 0; i < t->n; i++) {
		const char *name = t->list[i].state->table;

		if (is_exact ? strcmp(name, typed) == 0
			     : is_short_name(name, typed))
			t->list[n++] = t->list[i];
	}
	t->n = n ? n : t->n;
	return n;
}

static int select_table(struct ctl *c, struct reconcile_tables *t)
{
	const char *typed = c->options.table;
	struct config_nearest near = config_nearest_init(typed);

	if (keep_named(t, typed, true))
		return 0;
	const size_t n = keep_named(t, typed, false);

	if (n > 1 && c->n_args > 0)
		return ctl_usage(
			c,
			"table name '%.100s' is ambiguous: it matches %.100s and %.100s",
			typed, t->list[0].state->table,
			t->list[1].state->table);
	if (n)
		return 0;
	for (size_t i = 0; i < t->n; i++)
		config_nearest_try(&near, t->list[i].state->table);
	return ctl_error(c, ERR_NOTFOUND, "synodctl verify status",
			 "table '%.100s' was not found%s", typed,
			 ctl_meant(near.best).text);
}

int reconcile_scope_select(struct ctl *c, struct reconcile_scope *s)
{
	const Synod__Admin__OverviewResponse *all = s->overview.all;
	const char *only = c->n_args > 0 ? c->args[0] : NULL;

	if (only && !overview_sync(&s->overview, only))
		return overview_no_sync(c, &s->overview, only);
	for (size_t i = 0; i < all->n_syncs; i++) {
		if (only && strcmp(all->syncs[i]->name, only) != 0)
			continue;
		if (!is_supported(all->syncs[i]))
			return refuse_old_cluster(c, all->syncs[i]->name);
		reconcile_add_tables(&s->tables, all->syncs[i]);
	}
	return c->options.table ? select_table(c, &s->tables) : 0;
}

int reconcile_scope_read(struct ctl *c, struct reconcile_scope *s)
{
	*s = (struct reconcile_scope){0};
	const int rc = overview_ask(c, OVERVIEW_EVERYONE, &s->overview);

	return rc ? rc : reconcile_scope_select(c, s);
}

void reconcile_scope_clear(struct reconcile_scope *s)
{
	overview_clear(&s->overview);
	free(s->tables.list);
	*s = (struct reconcile_scope){0};
}

static bool is_transient(const struct link_answer *a)
{
	switch (a->e.code) {
	case ERR_NETWORK:
	case ERR_TIMEOUT:
	case ERR_CLOSED:
	case ERR_BUSY:
	case ERR_NOT_LEADER:
	case ERR_NO_LEADER:
	case ERR_UNKNOWN_FATE:
		return true;
	default:
		return false;
	}
}

int reconcile_ask(struct ctl *c, struct stop *stop,
		  const Synod__Admin__ReconcileRequest *body,
		  struct link_answer *out)
{
	for (int i = 0;; i++) {
		link_answer_clear(out);
		const int rc = link_call_any(&c->link, &body->base,
					     (int)c->options.timeout_ms, out);

		if (!is_transient(out) || i == RETRIES_MAX ||
		    stop_wait(stop, RETRY_MS))
			return rc;
		ctl_detail(c, "%s; trying again", out->e.text);
		link_forgive(&c->link);
		c->link.current = (c->link.current + 1) % c->link.n_ends;
	}
}
