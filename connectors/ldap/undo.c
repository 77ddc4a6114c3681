#include "connectors/ldap/undo.h"

#include "proto/definition.pb-c.h"

/* A larger value may not be in the journal's row itself. */
enum { UNDO_VALUE_BYTES = 32 << 10 };

/* False: the value is unknown. */
static bool read_journaled(const struct entry_work *w, const struct value *v,
			   struct bytes *out)
{
	*out = (struct bytes){0};
	return value_is_told(v) &&
	       (v->state != VALUE_SET || v->type != VALUE_CARGO) &&
	       name_of_value(&w->d->scratch, v, out, NULL) == 0;
}

/* The text after a round trip through the column's type. */
static struct bytes normalize_text(const struct entry_work *w, size_t i,
				   struct bytes text)
{
	const struct value v =
		name_to_value(&w->d->scratch, directory_type_of(w->s, i), text);
	struct bytes out;

	return read_journaled(w, &v, &out) ? out : text;
}

/* The journal has a reference or a container in another form than the entry.
 * Its digest names only the column, and the undo does not insist on it. */
static bool is_indirect(const struct entry_shape *s, size_t i)
{
	return i == s->container || s->columns[i].refers_to;
}

static const char *make_digest(const struct entry_work *w, size_t i,
			       struct bytes text)
{
	struct arena *arena = &w->d->scratch;
	const bool is_named = is_indirect(w->s, i);
	const char *all = name_format(
		arena, "%s %s", w->s->table->side->columns[i],
		is_named || !text.len ? "" : name_escape(arena, text));

	return name_format(arena, UNDO_MARK "%c%.6s", is_named ? '?' : '=',
			   shape_digest(arena, all));
}

static bool is_replaced(const struct entry_work *w, size_t i, struct bytes *old)
{
	struct arena *arena = &w->d->scratch;
	const struct shape_column *column = &w->s->columns[i];

	if (i == w->s->container)
		return w->container &&
		       !name_is_same(arena, w->container,
				     name_dn(arena, w->entry.dn, 1));
	if (!column->attribute || column->is_cleared || !w->cells[i].is_told)
		return false;
	if (w->cells[i].wanted.len)
		return true;
	*old = normalize_text(w, i, entry_first(&w->entry, column->attribute));
	return old->len < UNDO_VALUE_BYTES &&
	       bytes_compare(*old, w->cells[i].text) != 0;
}

const char *undo_digests(const struct entry_work *w)
{
	const char *all = "";

	for (size_t i = 1; w->d->match && i < w->s->n; i++) {
		struct bytes old = {0};

		if (is_replaced(w, i, &old))
			all = name_format(&w->d->scratch, "%s%s%s", all,
					  all[0] ? " " : "",
					  make_digest(w, i, old));
	}
	return all;
}

/* The newest journal row that has the column's old value; or NULL. */
static const struct link_overwrite *
find_adoption(const struct entry_work *w, const struct undo_plan *p, size_t i)
{
	struct bytes old;

	for (const struct link_overwrite *o = p->link->overwrites; o;
	     o = o->older)
		if (i < o->n && !value_equal(&o->before[i], &o->after[i]) &&
		    read_journaled(w, &o->before[i], &old) &&
		    strstr(p->digests, make_digest(w, i, old)))
			return o;
	return NULL;
}

int undo_plan(struct reader_handle *h, const struct entry_work *w,
	      struct undo_plan *p, struct err *e)
{
	size_t n_wanted = 0, n_found = 0;

	p->old = arena_zero(&w->d->scratch, w->s->n, sizeof *p->old);
	p->current = arena_zero(&w->d->scratch, w->s->n, sizeof *p->current);
	for (const char *at = p->digests; *at; at++)
		n_wanted += *at == '=';
	for (size_t i = 1; i < w->s->n; i++) {
		const struct link_overwrite *o = find_adoption(w, p, i);
		const struct refer_from at = {w->s, i, w->key};
		struct bytes now, written;

		if (!o)
			continue;
		n_found += !is_indirect(w->s, i);
		if (directory_read_cell(h, &w->entry, &at, &now, e))
			return e->code;
		if (!read_journaled(w, &o->after[i], &written) ||
		    bytes_compare(normalize_text(w, i, now), written) != 0 ||
		    (w->s->columns[i].attribute &&
		     entry_get(&w->entry, w->s->columns[i].attribute).n > 1))
			continue;
		p->old[i] = o->before[i];
		p->current[i] = o->after[i];
	}
	if (n_found >= n_wanted)
		return 0;
	return err_set(
		e, ERR_NOTFOUND,
		"the repair journal no longer has the old values of %.200s; "
		"remove this link without --undo",
		w->entry.dn);
}
