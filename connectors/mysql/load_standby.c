#include "connectors/mysql/load_standby.h"

#include "connectors/mysql/capture.h"
#include "proto/definition.pb-c.h"

void my_load_forget_marks(struct my_load_standby *s)
{
	my_standby_forget_marks(&s->standby);
	s->is_table_checked = false;
	s->waiting_ms = 0;
}

void my_load_leave_standby(struct my_load_standby *s)
{
	my_load_forget_marks(s);
	my_standby_close(&s->standby);
}

uint64_t my_load_keep_marks(const struct my_load_standby *s, uint64_t place)
{
	const struct standby_mark *oldest = s->standby.passed.gtids
						    ? &s->standby.passed
						    : &s->standby.pending;

	return oldest->gtids && oldest->place < place ? oldest->place : place;
}

void my_load_outdate_marks(struct capture_handle *h, size_t i)
{
	if (h->loader.table == &h->setup.tables[i])
		h->load.standby.outdated_place = h->txn.place;
}

bool my_load_can_judge(const struct load *l, uint64_t place)
{
	return place > l->standby.outdated_place &&
	       my_history_reaches(&l->history, place);
}

/* Returns true once no chunk could be used for STANDBY_LAG_MS. */
static bool has_waited_too_long(struct my_load_standby *s)
{
	if (!s->waiting_ms)
		s->waiting_ms = wait_now_ms();
	return wait_now_ms() - s->waiting_ms > STANDBY_LAG_MS;
}

static int fail_outdated(const struct capture_handle *h, struct err *e)
{
	return err_set(
		e, ERR_BUSY,
		"standby %.200s lags too much for the load of table %s, "
		"which has frequent foreign key cascades, partial row images or very many changes; "
		"reduce the replication lag",
		h->options.standby.text, h->loader.table->side->table);
}

/* Returns LOAD_ON_STANDBY, LOAD_ON_NEITHER or an error. */
static int await_usable_mark(struct capture_handle *h, struct err *e)
{
	struct my_load_standby *s = &h->load.standby;
	const struct standby_mark *passed = &s->standby.passed;
	const struct my_session_spec spec = {
		.options = &h->options, .bell = &h->bell, .name = "synod:load"};
	int error = my_session_is_open(&s->standby.session)
			    ? 0
			    : my_standby_open(&s->standby, &spec, &h->side, e);

	if (!error && !my_load_can_judge(&h->load, passed->place))
		error = my_standby_look(&s->standby, e);
	if (error)
		return error;
	/* The look itself limits the wait for the first mark. */
	if (!passed->gtids)
		return LOAD_ON_NEITHER;
	if (!my_load_can_judge(&h->load, passed->place))
		return has_waited_too_long(s) ? fail_outdated(h, e)
					      : LOAD_ON_NEITHER;
	if (!s->is_table_checked)
		error = my_standby_check_table(&s->standby, h->loader.table, e);
	s->is_table_checked = true;
	return error ? error : LOAD_ON_STANDBY;
}

static int abandon_standby(struct my_load_standby *s, const struct err *why,
			   struct err *e)
{
	my_load_forget_marks(s);
	return my_standby_give_up(&s->standby, why, e);
}

int my_load_choose_server(struct capture_handle *h, struct err *e)
{
	struct my_load_standby *s = &h->load.standby;
	struct err why = {0};

	if (!standby_is_available(&h->options.standby)) {
		my_load_leave_standby(s);
		return LOAD_ON_PRIMARY;
	}
	int rc = await_usable_mark(h, &why);

	if (rc >= 0)
		return rc;
	rc = abandon_standby(s, &why, e);
	return rc ? rc : LOAD_ON_PRIMARY;
}

int my_load_fetch_standby(struct capture_handle *h, const char *sql,
			  struct fetch_rows *out, struct err *e)
{
	struct my_standby *s = &h->load.standby.standby;
	struct fetch_rows rows = {.from = s->passed.place};
	struct err why = {0};

	/* The replica may have been promoted or written to during the read. */
	if (my_session_query(&s->session, sql, &rows.rows, &why)) {
		(void)err_wrap(&why, "standby");
	} else if (my_standby_look(s, &why) == 0) {
		rows.to = s->end_place;
		*out = rows;
		return 1;
	}
	my_fetch_free(&rows);
	return abandon_standby(&h->load.standby, &why, e);
}

bool my_load_accept_standby(struct capture_handle *h, uint64_t from)
{
	struct my_load_standby *s = &h->load.standby;
	struct err why = {0};

	if (my_load_can_judge(&h->load, from)) {
		s->waiting_ms = 0;
		return true;
	}
	if (has_waited_too_long(s)) {
		(void)fail_outdated(h, &why);
		(void)abandon_standby(s, &why, NULL);
	}
	return false;
}
