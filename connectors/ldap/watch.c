/* Watch: no server refuses the making of an entry that comes late, and its
 * sender may be dead by then, or have hung up long before. So nothing here
 * depends on the sender. The note of a row names the DN in front of the making.
 * Whoever finds that note and no entry cannot know whether one will come: he
 * writes a note "OWNER SECONDS DN" that outlives the row, and each owner looks
 * at that DN between its groups, where it races with none of its own writes. */
#include <inttypes.h>
#include <stdlib.h>

#include "connectors/ldap/row_inner.h"

enum { WATCH_S = 30 * 24 * 3600 };

#define BORN "createTimestamp"

static int64_t now_s(void)
{
	return connector_wall_us() / 1000000;
}

static const char *name_of(const struct entry_work *w, const char *dn)
{
	struct arena *arena = &w->d->scratch;

	return name_format(
		arena, "watch-%s",
		shape_digest(arena,
			     name_format(arena, "%s %s",
					 shape_note(w->d, w->s, w->key, ""),
					 dn)));
}

static int take_note(void *ctx, const struct entry *note, struct err *e)
{
	map_put(ctx, entry_first(note, "cn"), entry_first(note, "description"));
	return 0;
}

int watch_open(struct directory *d, struct err *e)
{
	static const char *const attributes[] = {"cn", "description", NULL};

	d->watched = map_new();
	return entry_list(d,
			  &(struct entry_search){.base = d->home,
						 .scope = LDAP_SCOPE_ONELEVEL,
						 .filter = "(cn=watch-*)",
						 .attributes = attributes,
						 .take = take_note,
						 .ctx = d->watched},
			  e);
}

int watch_begin(struct entry_work *w, struct err *e)
{
	struct directory *d = w->d;
	const char *dn = NULL, *was = NULL;
	int rc = w->entry.dn ? 0 : account_making(w, &dn, e);

	if (rc || !dn)
		return rc;
	const char *name = name_of(w, dn);
	const char *text = name_format(&d->scratch, "%s %" PRId64 " %s",
				       w->s->owner, now_s(), dn);

	map_put(d->watched, bytes_of_text(name), bytes_of_text(text));
	if ((rc = note_read(d, name, &was, e)) || (was && !strcmp(was, text)))
		return rc;
	return note_swap(d, name, was, text, e);
}

static int end_watch(struct directory *d, const char *name, struct err *e)
{
	map_delete(d->watched, bytes_of_text(name));
	return note_drop(d, name, e);
}

struct elders {
	struct bytes born;
	size_t n; /* that are no younger; the entry itself is one */
};

static int count_elder(void *ctx, const struct entry *entry, struct err *e)
{
	struct elders *elders = ctx;
	const struct bytes born = entry_first(entry, BORN);

	elders->n += born.len && bytes_compare(born, elders->born) <= 0;
	return 0;
}

/* The row has an older entry, which has another DN by now. ERR_DATA: it has
 * none, so the one at hand may be the account that somebody uses. */
static int remove_twin(struct entry_work *w, const struct entry *twin,
		       struct err *e)
{
	static const char *const attributes[] = {BORN, NULL};
	struct elders elders = {.born = entry_first(twin, BORN)};
	const int rc =
		entry_list(w->d,
			   &(struct entry_search){
				   .scope = LDAP_SCOPE_SUBTREE,
				   .filter = shape_filter(w->d, w->s, w->key),
				   .attributes = attributes,
				   .take = count_elder,
				   .ctx = &elders},
			   e);

	if (rc)
		return rc;
	return elders.n > 1 ? entry_delete(w->d, twin, e) : ERR_DATA;
}

/* An entry that is nobody's becomes ours, and a comparison asks the source what
 * is to become of it. The stamp comes first, for the note ends the matter. */
static int look_at(const struct checkpoint *c, const struct entry_shape *s,
		   const char *name, const char *dn, struct err *e)
{
	const char *const what[] = {s->columns[0].attribute, BORN, "entryCSN",
				    NULL};
	struct entry_work w = {.d = c->d, .s = s};
	struct entry there;
	int rc = entry_read(w.d, dn, what, &there, e);

	w.key = entry_first(&there, what[0]);
	if (rc || strcmp(name_of(&w, dn), name) != 0)
		return rc;
	rc = shape_find(w.d, s, w.key, &w.entry, e);
	if (rc == ERR_DATA && (rc = remove_twin(&w, &there, e)) == ERR_DATA)
		return (rc = late_raise(c, e)) ? rc : end_watch(w.d, name, e);
	if (rc || (rc = account_read(&w, e)) || w.note || !w.entry.dn)
		return rc;
	return (rc = late_raise(c, e)) ? rc : account_note(&w, NOTE_NEW, e);
}

/* Those of other tables are left to their syncs, until their time is over. */
static int follow_note(const struct checkpoint *c, const struct refer *r,
		       const char *name, char *text, struct err *e)
{
	char *blank = strchr(text, ' '), *rest = NULL;

	if (!blank || strtoll(blank, &rest, 10) < now_s() - WATCH_S || !*rest)
		return end_watch(c->d, name, e);
	*blank = '\0';
	for (size_t i = 0; i < r->n_shapes; i++)
		if (strcmp(r->shapes[i].owner, text) == 0)
			return look_at(c, &r->shapes[i], name, rest + 1, e);
	return 0;
}

int watch_look(const struct checkpoint *c, const struct refer *r, struct err *e)
{
	struct arena *arena = &c->d->scratch;
	struct value_buf at = {0};
	struct bytes name, text;
	int rc = 0;

	while (rc == 0 && map_seek(c->d->watched, value_buf_view(&at), true,
				   &name, &text)) {
		value_buf_set(&at, name);
		arena_clear(arena);
		rc = follow_note(c, r, arena_text(arena, name.data, name.len),
				 arena_text(arena, text.data, text.len), e);
	}
	value_buf_free(&at);
	return rc;
}
