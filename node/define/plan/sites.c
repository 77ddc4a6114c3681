/* Folds lines that differ only in a site's name, so that the plan for a hundred
 * sites is as short as the plan for one. */
#include <ctype.h>
#include <stdlib.h>
#include <string.h>

#include "node/define/plan/internal.h"
#include "proto/lookup.h"

/* A line names sites until it has used about this many bytes. */
enum { NAMES_BYTES = 40 };

/* -- members --------------------------------------------------------------- */

static const char *list_of(const Synod__Definition__Definition *d, uint32_t id)
{
	const Synod__Definition__Connection *k = lookup_connection(d, id);

	return k ? k->list : "";
}

const char *compare_member(const Synod__Definition__Definition *d,
			   const Synod__Definition__Sync *s, size_t at)
{
	const char *list = list_of(d, s->connection_ids[at]);
	size_t n_sites = 0, n_members = 0, n_before = 0;

	for (size_t i = 0; i < d->n_connections; i++)
		n_sites += strcmp(d->connections[i]->list, list) == 0;
	for (size_t i = 0; list[0] && i < s->n_connection_ids; i++) {
		if (strcmp(list_of(d, s->connection_ids[i]), list) != 0)
			continue;
		n_members++;
		n_before += i < at;
	}
	if (!list[0] || n_members < n_sites || (at == 0 && s->share_of[0]))
		return lookup_connection_name(d, s->connection_ids[at]);
	return n_before ? NULL : list;
}

static size_t count_own(const Synod__Definition__Table *t,
			const Synod__Definition__Table *other)
{
	size_t n = 0;

	for (size_t i = 0; i < t->n_sides; i++)
		n += t->sides[i]->is_site &&
		     !lookup_side(other, t->sides[i]->connection_id);
	return n;
}

void compare_put_sites(struct plan_text *l, const Synod__Definition__Table *was,
		       const Synod__Definition__Table *t)
{
	const size_t n[] = {count_own(t, was), count_own(was, t)};

	for (size_t i = 0; i < 2; i++)
		if (n[i])
			line_put_item(l, "%c %zu site%s", "+-"[i], n[i],
				      n[i] == 1 ? "" : "s");
}

/* -- lines that are alike -------------------------------------------------- */

static bool is_at(const char *text, struct bytes site)
{
	return site.len > 0 &&
	       strncmp(text, (const char *)site.data, site.len) == 0 &&
	       !isalnum((unsigned char)text[site.len]);
}

bool define_is_like(const char *a, struct bytes site_a, const char *b,
		    struct bytes site_b)
{
	while (*a || *b) {
		if (is_at(a, site_a) && is_at(b, site_b)) {
			a += site_a.len;
			b += site_b.len;
		} else if (*a++ != *b++) {
			return false;
		}
	}
	return true;
}

/* The site that a line is about, within its `what`. */
struct about {
	const char *site; /* NULL: none */
	size_t len;
};

static size_t prefix_in(const Synod__Definition__Definition *d, bool is_sync,
			const char *name, size_t len)
{
	size_t n = !d ? 0 : is_sync ? d->n_syncs : d->n_connections;

	for (size_t i = 0; i < n; i++) {
		const char *own =
			is_sync ? d->syncs[i]->name : d->connections[i]->name;
		if (strncmp(own, name, len) == 0 && !own[len])
			return strlen(is_sync ? d->syncs[i]->share_of
					      : d->connections[i]->list);
	}
	return 0;
}

/* Finds the site in "connection NAME", "sync NAME" or "table NAME/TABLE". */
static struct about about_of(const struct compile *c, const char *what)
{
	const char *name = strchr(what, ' ');
	bool is_sync = strncmp(what, "connection ", 11) != 0;

	if (!name++)
		return (struct about){0};
	size_t len = strcspn(name, "/");
	size_t prefix = prefix_in(c->out, is_sync, name, len);
	if (prefix == 0)
		prefix = prefix_in(c->env->current, is_sync, name, len);
	if (prefix == 0 || prefix >= len)
		return (struct about){0};
	return (struct about){name + prefix + 1, len - prefix - 1};
}

static bool is_like(const char *a, struct about x, const char *b,
		    struct about y)
{
	return define_is_like(a, (struct bytes){(const uint8_t *)x.site, x.len},
			      b,
			      (struct bytes){(const uint8_t *)y.site, y.len});
}

static bool is_line_alike(const struct define_change *a, struct about x,
			  const struct define_change *b, struct about y)
{
	bool is_same_site =
		x.len == y.len && strncmp(x.site, y.site, x.len) == 0;

	return !is_same_site && a->mark == b->mark &&
	       strcmp(a->class_name, b->class_name) == 0 &&
	       is_like(a->what, x, b->what, y) &&
	       is_like(a->text, x, b->text, y);
}

static bool is_next_site(struct about a, struct about b)
{
	char *end_a, *end_b;
	unsigned long x = strtoul(a.site, &end_a, 10);
	unsigned long y = strtoul(b.site, &end_b, 10);

	return end_a == a.site + a.len && end_b == b.site + b.len && y == x + 1;
}

/* "connection tills-1..100, berlin" */
static const char *name_all(struct define_plan *p, const char *what,
			    const struct about *sites, size_t n)
{
	struct plan_text l = {0};
	size_t i = 0;

	line_put(&l, "%.*s", (int)(sites[0].site - what), what);
	for (size_t from = l.len; i < n && l.len - from < NAMES_BYTES; i++) {
		size_t first = i;
		while (i + 1 < n && is_next_site(sites[i], sites[i + 1]))
			i++;
		line_put(&l, "%s%.*s", first ? ", " : "", (int)sites[first].len,
			 sites[first].site);
		if (i > first)
			line_put(&l, "..%.*s", (int)sites[i].len,
				 sites[i].site);
	}
	if (i < n)
		line_put(&l, " and %zu more", n - i);
	line_put(&l, "%s", sites[0].site + sites[0].len);
	return arena_strdup(&p->arena, l.text);
}

void plan_fold_sites(const struct compile *c)
{
	struct define_plan *p = c->plan;
	struct about *all = mem_zero(p->n_changes + 1, sizeof *all);
	struct about *sites = mem_zero(p->n_changes + 1, sizeof *sites);

	for (size_t i = 0; i < p->n_changes; i++)
		all[i] = about_of(c, p->changes[i].what);
	for (size_t i = 0; i < p->n_changes; i++) {
		struct define_change *first = &p->changes[i];
		size_t n = 1;
		if (!all[i].site || first->is_repeated)
			continue;
		sites[0] = all[i];
		for (size_t j = i + 1; j < p->n_changes; j++) {
			struct define_change *other = &p->changes[j];
			if (!all[j].site || other->is_repeated ||
			    !is_line_alike(first, all[i], other, all[j]))
				continue;
			other->is_repeated = true;
			sites[n++] = all[j];
		}
		if (n > 1)
			first->likewise = name_all(p, first->what, sites, n);
	}
	free(sites);
	free(all);
}
