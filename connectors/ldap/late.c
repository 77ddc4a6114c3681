/* Late writes. An owner may freeze between its last look at the clock and the
 * socket, and a network may hold a request back. The server refuses such a
 * write only where it knows entryCSN and the entry has changed since. So an
 * owner whose write has outlasted its lease says so in a note. That is the
 * stamp of all tables of the task, and a table with another stamp is compared
 * with its source and mended (docs/why/gap.md). */
#include <inttypes.h>

#include "connectors/ldap/row_inner.h"
#include "connectors/text.h"

const char *late_name(struct directory *d, const char *checkpoint_name)
{
	return name_format(&d->scratch, "late-%s", checkpoint_name);
}

static uint64_t count_of(const char *note)
{
	uint64_t n = 0;

	if (note)
		(void)text_read_u64(bytes_of_text(note), &n);
	return n;
}

int late_stamp(const struct checkpoint *c, uint64_t *out, struct err *e)
{
	const char *note = NULL;
	const int rc = note_read(c->d, late_name(c->d, c->name), &note, e);

	if (rc == 0)
		*out = count_of(note) << 1 | 1;
	return rc;
}

static int raise_stamp(const struct checkpoint *c, struct err *e)
{
	const char *name = late_name(c->d, c->name), *note = NULL;
	const int rc = note_read(c->d, name, &note, e);

	if (rc)
		return rc;
	return note_swap(
		c->d, name, note,
		name_format(&c->d->scratch, "%" PRIu64, count_of(note) + 1), e);
}

/* The successor has made the row's entry, too, and that has another DN by now.
 */
static int remove_twin(struct work *w, const char *dn, struct err *e)
{
	struct entry twin;
	const int rc = entry_read(w->d, dn, w->s->attributes, &twin, e);

	if (rc || !entry_has(&twin, w->s->columns[0].attribute, w->key))
		return rc;
	return entry_delete(w->d, &twin, e);
}

/* What a comparison cannot see by itself: a second entry of a key, one whose
 * note went with its row, and who has disabled one. */
static int show_row(struct directory *d, const struct late *l, struct err *e)
{
	const char *made = l->checkpoint->d->late_entry;
	struct work w = {.d = d, .s = l->shape, .key = l->key};

	if (made && name_is_below(&d->scratch, made, d->home))
		return 0;
	const int rc = shape_find(d, w.s, w.key, &w.entry, e);

	if (rc == ERR_DATA)
		return made ? remove_twin(&w, made, e) : 0;
	if (rc || !w.entry.dn)
		return rc;
	if (l->is_delete && d->disables && account_is_off(d, &w.entry))
		return account_note(&w, NOTE_GONE, e);
	return made ? account_adopt(&w, NOTE_KEPT, e) : 0;
}

/* The session of the write is mostly broken, or its bell was rung. */
int late_confess(const struct late *l, struct err *e)
{
	struct directory d;
	const struct checkpoint c = {.d = &d, .name = l->checkpoint->name};
	struct checkpoint_state now = {0};
	int rc = directory_open(&d, l->target, e);

	if (rc == 0)
		rc = checkpoint_read(&c, &now, e);
	if (rc > 0) {
		const int rc_row = l->shape ? show_row(&d, l, e) : 0;

		rc = raise_stamp(&c, e);
		rc = rc ? rc : rc_row;
	}
	directory_close(&d);
	return rc < 0 ? rc : 0;
}
