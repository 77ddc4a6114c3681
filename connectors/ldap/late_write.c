/* Late writes. An owner may freeze between its last look at the clock and the
 * socket, and a network may hold a request back. The server refuses such a
 * write only where it knows entryCSN and the entry has changed since. So an
 * owner whose write has outlasted its lease says so in a note. That is the
 * stamp of all tables of the task, and a table with another stamp is compared
 * with its source and mended (docs/internals/design/gap.md). The making of an
 * entry needs none of this: watch.c. */
#include <inttypes.h>

#include "connectors/common/value/text.h"
#include "connectors/ldap/row_inner.h"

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

int late_raise(const struct checkpoint *c, struct err *e)
{
	const char *name = late_name(c->d, c->name), *note = NULL;
	int rc = note_read(c->d, name, &note, e);

	if (rc)
		return rc;
	rc = note_swap(
		c->d, name, note,
		name_format(&c->d->scratch, "%" PRIu64, count_of(note) + 1), e);
	/* Another one has raised it since we read it, which is as good. */
	return rc == ERR_BUSY ? 0 : rc;
}

/* What a comparison cannot see by itself: a reference that waits no more, and
 * who has disabled an entry. One that does wait is missed then, and told again.
 */
static int mend_notes(struct directory *d, const struct late *l, struct err *e)
{
	const char *made = l->checkpoint->d->late_entry;
	struct entry_work w = {.d = d, .s = l->shape, .key = l->key};
	struct name_first name;

	if (made && name_is_below(&d->scratch, made, d->home) &&
	    name_first(&d->scratch, made, &name) &&
	    strncmp(name.whole, "cn=wait-", strlen("cn=wait-")) == 0)
		return note_drop(d, name.whole + strlen("cn="), e);
	if (!w.s || !d->disables)
		return 0;
	const int rc = shape_find(d, w.s, w.key, &w.entry, e);

	if (rc || !w.entry.dn || !account_is_off(d, &w.entry))
		return rc == ERR_DATA ? 0 : rc;
	return account_leave(&w, e);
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
		const int rc_row = mend_notes(&d, l, e);

		rc = late_raise(&c, e);
		rc = rc ? rc : rc_row;
	}
	directory_close(&d);
	return rc < 0 ? rc : 0;
}
