/* Changes that the binlog does not tell, or in a form that is not read: mostly
 * a session wrote a statement instead of rows. Its text names tables, views and
 * routines, and any of them may change others: who has a trigger, or is one, an
 * account like ours is not told. So every table may be concerned. They are
 * marked in the position, which goes on behind the statement; once the log has
 * it, a gap is reported, and they are compared with the other sides
 * (capture_resync.c). */
#include "connectors/mysql/capture.h"
#include "proto/definition.pb-c.h"
#include "proto/keyless.h"

enum {
	/* Such a session seldom writes once. While the tables heal already,
	 * they begin anew at most so often. */
	MISSED_AGAIN_MS = 5000,
};

const char my_missed_told[] =
	"a session logs statements (binlog_format), compressed transactions "
	"(binlog_transaction_compression) or partial JSON "
	"(binlog_row_value_options); end such sessions";
const char my_missed_altered[] = "an ALTER TABLE may have changed its values";
const char my_missed_moved[] =
	"a partition or tablespace operation added or removed rows";
const char my_missed_prepared[] =
	"the rows of a committed XA transaction could not be read: it was "
	"prepared long ago, is very large, or was logged as statements";
const char my_missed_another[] = "another table has taken its name";
const char my_missed_cascaded[] =
	"a foreign key cascade may have changed its rows during the initial load, "
	"so it is compared as a precaution";

void my_capture_miss_one(struct capture_handle *h, size_t i, const char *why)
{
	struct position_table *t =
		position_find(&h->at.tables, h->setup.tables[i].table->id);

	if (!t)
		return;
	if ((why != my_missed_altered && why != my_missed_moved) ||
	    !capture_hand_over(&h->setup, i)) {
		h->has_new_miss |=
			!t->is_missed && h->setup.tables[i].is_two_way;
		t->is_missed = true;
		t->is_cascaded = false;
		h->columns[i].missed = why;
	}
	if (t->state == POSITION_LOADING) {
		/* Without a key it only says that rows were emitted. */
		if (!keyless_is(h->setup.tables[i].table))
			position_reach(t, (struct bytes){0});
		loader_leave_table(&h->loader);
	}
	h->is_news = true;
	h->given_ms = 0;
}

/* One that is paused is compared in any case. */
void my_capture_miss(struct capture_handle *h)
{
	for (size_t i = 0; i < h->setup.n_tables; i++)
		my_capture_miss_one(h, i, my_missed_told);
}

/* Returns NULL if the reason was lost in a restart. */
static const char *missed_reason(const struct capture_handle *h,
				 const struct position_table *t)
{
	const size_t i = align_place(&h->setup, t->id);

	if (t->is_cascaded)
		return my_missed_cascaded;
	return i < h->setup.n_tables ? h->columns[i].missed : NULL;
}

static bool has_to_wait(struct capture_handle *h,
			const struct position_table *t)
{
	return t->state == POSITION_LOADING ||
	       (missed_reason(h, t) == my_missed_cascaded &&
		my_capture_may_cascade(h));
}

/* Behind a load: what went out with it before may be gone since. */
static const struct position_table *first_missed(struct capture_handle *h,
						 bool is_healing)
{
	if (position_is_settled(&h->at.tables))
		return NULL;
	for (size_t i = 0; i < h->at.tables.n; i++) {
		const struct position_table *t = &h->at.tables.list[i];
		if (t->is_missed && !has_to_wait(h, t) &&
		    position_in_resync(t) == is_healing)
			return t;
	}
	return NULL;
}

int my_capture_missed(struct capture_handle *h, struct err *e)
{
	/* A poll has to give the marks first. */
	if (h->txn.is_open || h->is_news)
		return 0;
	const struct position_table *t = first_missed(h, false);
	if (!t && (h->has_recreated ||
		   wait_now_ms() - h->begun_ms >= MISSED_AGAIN_MS))
		t = first_missed(h, true);
	if (!t)
		return 0;
	size_t i = align_place(&h->setup, t->id);
	bool is_known = i < h->setup.n_tables;
	const char *why = missed_reason(h, t);
	return err_set(e, ERR_GAP,
		       "some changes to %s are not in the binlog: %s",
		       is_known ? h->setup.tables[i].side->table : "a table",
		       why ? why
			   : "it was altered, a foreign key cascade changed "
			     "its rows, another table has taken its name, or a "
			     "session logs statements (binlog_format)");
}
