/* References. An attribute such as `manager` holds a DN, and the row a value by
 * which the other entry is found. While that one is not there, a note says who
 * waits for whom: "KEY WANTED", in hex. An entry that is about to be renamed or
 * removed is waited for in the same way first, so that a kill at any moment
 * leaves a note and never a DN that nobody would mend. */
#include <ctype.h>
#include <stdio.h>

#include "base/advice.h"
#include "connectors/common/value/text.h"
#include "connectors/ldap/directory.h"

enum { TRIED_AT_ONCE = 4 };

/* by_note holds this, and behind it the two texts. */
struct waiting {
	size_t shape, column, key_len;
};

static const char *note_of(struct directory *d, const struct refer_from *from)
{
	return shape_note(d, from->shape, from->key,
			  from->shape->columns[from->column].attribute);
}

static const char *hex_of(struct directory *d, struct bytes b)
{
	char *hex = arena_zero(&d->scratch, b.len + 1, 2);

	for (size_t i = 0; i < b.len; i++)
		snprintf(hex + 2 * i, 3, "%02x", b.data[i]);
	return hex;
}

static const char *text_of(struct directory *d, struct bytes key,
			   struct bytes wanted)
{
	return name_format(&d->scratch, "%s %s", hex_of(d, key),
			   hex_of(d, wanted));
}

static bool read_text(struct directory *d, const char *text, struct bytes *key,
		      struct bytes *wanted)
{
	struct arena *a = &d->scratch;
	const char *blank = strchr(text, ' ');

	return blank &&
	       !text_read_bytes(
		       bytes_of_text(name_format(a, "\\x%.*s",
						 (int)(blank - text), text)),
		       a, key) &&
	       !text_read_bytes(
		       bytes_of_text(name_format(a, "\\x%s", blank + 1)), a,
		       wanted) &&
	       key->len && wanted->len;
}

/* -- what is in memory ----------------------------------------------------- */
/* The key of by_wanted. Directories mostly compare without regard to case. */
static struct bytes wanted_key(struct directory *d, struct bytes wanted,
			       const char *note)
{
	uint8_t *lower = arena_copy(&d->scratch, wanted.data, wanted.len);

	for (size_t i = 0; i < wanted.len; i++)
		lower[i] = (uint8_t)tolower(lower[i]);
	return bytes_of_text(name_format(
		&d->scratch, "%s %s",
		hex_of(d, (struct bytes){lower, wanted.len}), note));
}

static bool recall(struct refer *r, const char *note, struct refer_from *from,
		   struct bytes *wanted)
{
	struct waiting w;
	struct bytes all;

	if (!map_get(r->by_note, bytes_of_text(note), &all))
		return false;
	memcpy(&w, all.data, sizeof w);
	const uint8_t *texts = arena_copy(&r->d->scratch, all.data + sizeof w,
					  all.len - sizeof w);

	*from = (struct refer_from){
		&r->shapes[w.shape], w.column, {texts, w.key_len}};
	*wanted = (struct bytes){texts + w.key_len,
				 all.len - sizeof w - w.key_len};
	return true;
}

static int remember(struct refer *r, const struct refer_from *from,
		    struct bytes wanted, struct err *e)
{
	const struct waiting w = {(size_t)(from->shape - r->shapes),
				  from->column, from->key.len};
	const char *note = note_of(r->d, from);
	struct value_buf all = {0};

	if (map_count(r->by_note) >= DIRECTORY_ENTRIES_MAX)
		return err_set(
			e, ERR_LIMIT,
			"more than %d references point to entries that do not exist yet; "
			"check that refers_to names the right attribute",
			DIRECTORY_ENTRIES_MAX);
	value_buf_put(&all, &w, sizeof w);
	value_buf_put(&all, from->key.data, from->key.len);
	value_buf_put(&all, wanted.data, wanted.len);
	map_put(r->by_note, bytes_of_text(note), value_buf_view(&all));
	map_put(r->by_wanted, wanted_key(r->d, wanted, note),
		bytes_of_text(note));
	value_buf_free(&all);
	return 0;
}

/* Notes of other syncs have names that none of our columns makes. */
static int take_note(void *ctx, const struct entry *note, struct err *e)
{
	struct refer *r = ctx;
	struct refer_from from;
	struct bytes wanted;

	arena_clear(&r->d->scratch);
	if (!read_text(r->d,
		       (const char *)entry_first(note, "description").data,
		       &from.key, &wanted))
		return 0;
	for (size_t i = 0; i < r->n_shapes; i++) {
		from.shape = &r->shapes[i];
		for (from.column = 0; from.column < from.shape->n;
		     from.column++)
			if (from.shape->columns[from.column].refers_to &&
			    entry_has(note, "cn",
				      bytes_of_text(note_of(r->d, &from))))
				return remember(r, &from, wanted, e);
	}
	return 0;
}

/* Each column that refers, one after the other; begin with a zeroed one. */
static bool next_column(const struct refer *r, struct refer_from *at)
{
	if (!at->shape)
		at->shape = r->shapes;
	for (; at->shape < r->shapes + r->n_shapes; at->shape++, at->column = 0)
		while (++at->column < at->shape->n)
			if (at->shape->columns[at->column].refers_to)
				return true;
	return false;
}

int refer_open(struct refer *r, struct err *e)
{
	static const char *const attributes[] = {"cn", "description", NULL};

	r->by_note = map_new();
	r->by_wanted = map_new();
	if (!next_column(r, &(struct refer_from){0}))
		return 0;
	return entry_list(r->d,
			  &(struct entry_search){.base = r->d->home,
						 .scope = LDAP_SCOPE_ONELEVEL,
						 .filter = "(cn=wait-*)",
						 .attributes = attributes,
						 .take = take_note,
						 .ctx = r},
			  e);
}

void refer_close(struct refer *r)
{
	if (r->by_note) {
		map_free(r->by_note);
		map_free(r->by_wanted);
	}
	value_buf_free(&r->turn);
}

/* -- waiting --------------------------------------------------------------- */
int refer_resolve(struct directory *d, const struct shape_column *c,
		  struct bytes wanted, struct bytes *out, struct err *e)
{
	static const char *const nothing[] = {LDAP_NO_ATTRS, NULL};
	struct entry other = {0};

	if (wanted.len > DIRECTORY_KEY_BYTES)
		return err_set(e, ERR_DATA,
			       "%s is longer than %d bytes" ADVICE_VALUE,
			       c->attribute, DIRECTORY_KEY_BYTES);
	const int rc = wanted.len
			       ? entry_find(d,
					    name_format(&d->scratch, "(%s=%s)",
							c->refers_to,
							name_escape(&d->scratch,
								    wanted)),
					    nothing, &other, e)
			       : 0;

	*out = bytes_of_text(rc == 0 && other.dn ? other.dn : "");
	return rc;
}

int refer_wait(struct refer *r, const struct refer_from *from,
	       struct bytes wanted, struct err *e)
{
	struct directory *d = r->d;
	const char *note = note_of(d, from);
	struct refer_from same;
	struct bytes was = {0};
	int rc = 0;

	if (!recall(r, note, &same, &was) && wanted.len == 0)
		return 0;
	if (bytes_compare(was, wanted) == 0)
		return 0;
	if (was.len) {
		map_delete(r->by_note, bytes_of_text(note));
		map_delete(r->by_wanted, wanted_key(d, was, note));
	}
	if (wanted.len == 0)
		return note_drop(d, note, e);
	if ((rc = remember(r, from, wanted, e)))
		return rc;
	return note_swap(d, note, was.len ? text_of(d, from->key, was) : NULL,
			 text_of(d, from->key, wanted), e);
}

int refer_wanted(struct directory *d, const struct refer_from *from,
		 struct bytes *out, struct err *e)
{
	const char *text = NULL;
	struct bytes key;
	const int rc = note_read(d, note_of(d, from), &text, e);

	if (!text || !read_text(d, text, &key, out))
		*out = (struct bytes){0};
	return rc;
}

static int point(struct directory *d, const struct entry *entry,
		 const char *attribute, struct bytes dn, struct err *e)
{
	struct entry_changes c = {0};

	if (bytes_compare(entry_first(entry, attribute), dn) != 0)
		entry_change(d, &c, LDAP_MOD_REPLACE, attribute, dn);
	return entry_modify(d, entry, &c, e);
}

/* What the directory refuses is not the fault of the row at hand: the note
 * stays, and is tried again. */
static int try_note(struct refer *r, const char *note, struct err *e)
{
	struct refer_from from;
	struct bytes wanted, dn = {0};
	struct entry entry;

	if (!recall(r, note, &from, &wanted))
		return 0;
	const struct shape_column *c = &from.shape->columns[from.column];
	int rc = refer_resolve(r->d, c, wanted, &dn, e);

	if (rc || dn.len == 0)
		return rc == ERR_DATA ? 0 : rc;
	rc = shape_find(r->d, from.shape, from.key, &entry, e);
	if (rc == 0 && entry.dn)
		rc = point(r->d, &entry, c->attribute, dn, e);
	if (rc == 0)
		rc = refer_wait(r, &from, (struct bytes){0}, e);
	return rc == ERR_DATA ? 0 : rc;
}

/* An entry may have any number of referrers: each gets a scratch of its own. */
static struct arena push_scratch(struct directory *d)
{
	const struct arena outer = d->scratch;

	arena_init(&d->scratch, outer.block_bytes);
	return outer;
}

static int pop_scratch(struct directory *d, struct arena outer, int rc)
{
	arena_free(&d->scratch);
	d->scratch = outer;
	return rc;
}

static int try_apart(struct refer *r, struct bytes note, struct err *e)
{
	const struct arena outer = push_scratch(r->d);

	return pop_scratch(
		r->d, outer,
		try_note(r, arena_text(&r->d->scratch, note.data, note.len),
			 e));
}

int refer_try_some(struct refer *r, struct err *e)
{
	struct bytes note, all;
	int rc = 0;

	for (size_t i = 0; i < TRIED_AT_ONCE && rc == 0; i++) {
		if (!map_seek(r->by_note, value_buf_view(&r->turn), true, &note,
			      &all)) {
			r->turn.len = 0;
			break;
		}
		value_buf_set(&r->turn, note);
		rc = try_apart(r, note, e);
	}
	return rc;
}

/* -- the other end --------------------------------------------------------- */
static int values_of(struct refer *r, const char *dn,
		     const struct refer_from *at, struct entry_attribute *out,
		     struct err *e)
{
	const char *const by[] = {at->shape->columns[at->column].refers_to,
				  NULL};
	struct entry entry;
	const int rc = entry_read(r->d, dn, by, &entry, e);

	*out = entry_get(&entry, by[0]);
	return rc;
}

static int arrive_as(struct refer *r, struct bytes value, struct err *e)
{
	const struct bytes first = wanted_key(r->d, value, "");
	struct value_buf at = {0};
	struct bytes key, note;
	int rc = 0;

	value_buf_set(&at, first);
	while (rc == 0 &&
	       map_seek(r->by_wanted, value_buf_view(&at), true, &key, &note) &&
	       key.len > first.len &&
	       memcmp(key.data, first.data, first.len) == 0) {
		value_buf_set(&at, key);
		rc = try_apart(r, note, e);
	}
	value_buf_free(&at);
	return rc;
}

int refer_arrive(struct refer *r, const char *dn, struct err *e)
{
	struct refer_from at = {0};
	int rc = 0;

	while (rc == 0 && map_count(r->by_note) && next_column(r, &at)) {
		struct entry_attribute a;

		rc = values_of(r, dn, &at, &a, e);
		for (size_t i = 0; rc == 0 && i < a.n; i++)
			rc = arrive_as(r, a.values[i], e);
	}
	return rc;
}

struct leaving {
	struct refer *r;
	struct refer_from from;
	struct bytes value;
	bool clears;
};

static int take_referrer(void *ctx, const struct entry *entry, struct err *e)
{
	struct leaving *l = ctx;
	struct directory *d = l->r->d;
	const struct shape_column *columns = l->from.shape->columns;

	l->from.key = entry_first(entry, columns[0].attribute);
	if (l->from.key.len == 0 || l->from.key.len > DIRECTORY_KEY_BYTES)
		return 0;
	const struct arena outer = push_scratch(d);
	int rc = refer_wait(l->r, &l->from, l->value, e);

	if (rc == 0 && l->clears)
		rc = point(d, entry, columns[l->from.column].attribute,
			   (struct bytes){0}, e);
	return pop_scratch(d, outer, rc);
}

int refer_leave(struct refer *r, const struct entry *entry, bool clears,
		struct err *e)
{
	const char *dn = entry->dn;
	struct arena *arena = &r->d->scratch;
	struct leaving l = {.r = r, .clears = clears};
	int rc = 0;

	while (rc == 0 && next_column(r, &l.from)) {
		const struct entry_shape *s = l.from.shape;
		struct entry_attribute a =
			entry_get(entry, s->columns[l.from.column].refers_to);

		if (a.n == 0)
			rc = values_of(r, dn, &l.from, &a, e);
		if (rc || a.n == 0 || a.values[0].len > DIRECTORY_KEY_BYTES)
			continue;
		l.value = a.values[0];
		rc = entry_list(
			r->d,
			&(struct entry_search){
				.scope = LDAP_SCOPE_SUBTREE,
				.filter = name_format(
					arena, "(&%s(%s=%s))", s->filter,
					s->columns[l.from.column].attribute,
					name_escape(arena, bytes_of_text(dn))),
				.attributes = s->attributes,
				.take = take_referrer,
				.ctx = &l},
			e);
	}
	return rc;
}
