#include "connectors/postgres/capture.h"

#include <stdlib.h>
#include <string.h>

#include "connectors/common/session/heartbeat.h"
#include "connectors/postgres/session_pool.h"
#include "connectors/postgres/slot.h"
#include "proto/definition.pb-c.h"

int pg_capture_side(struct capture_handle *h, struct err *e)
{
	char name[SLOT_NAME_BYTES];

	/* Some ask only for what they can do without: an interrupted one left
	 * its answer there. */
	if (!h->side.is_deferring &&
	    PQtransactionStatus(h->side.conn) == PQTRANS_ACTIVE)
		pg_session_close(&h->side);
	if (pg_session_is_open(&h->side))
		return 0;
	pg_slot_reader_name(name, &h->options, h->setup.epoch);
	const struct session_spec spec = {.options = &h->options,
					  .bell = &h->bell,
					  .kind = SESSION_PLAIN,
					  .name = name,
					  .is_local = true};
	return pg_session_acquire(&h->side, &spec, e);
}

/* The publication and the nudges need a primary, wherever the slot is. */
static int check_server(struct capture_handle *h, struct err *e)
{
	PGresult *r;

	int error = pg_session_query(
		&h->side,
		"select pg_is_in_recovery(), current_setting('wal_level')", &r,
		e);
	if (error)
		return error;
	if (PQgetvalue(r, 0, 0)[0] == 't')
		error = err_set(
			e, ERR_BUSY,
			"%s is currently a standby; set host to the primary, "
			"and name a standby in option standby",
			h->options.host);
	else if (strcmp(PQgetvalue(r, 0, 1), "logical") != 0)
		error = err_set(
			e, ERR_INVALID,
			"wal_level is %s but must be logical; run ALTER SYSTEM "
			"SET wal_level = 'logical'; and restart the server",
			PQgetvalue(r, 0, 1));
	PQclear(r);
	return error;
}

int pg_capture_open(const struct capture_setup *setup,
		    struct capture_handle **out, struct err *e)
{
	struct capture_handle *h = mem_zero(1, sizeof *h);

	h->setup = *setup;
	arena_init(&h->schema_arena, (size_t)16 << 10);
	arena_init(&h->arena, (size_t)64 << 10);
	arena_init(&h->look_arena, 1024);
	for (size_t i = 0; i < setup->n_tables; i++) {
		h->has_two_way |= setup->tables[i].is_two_way;
		h->needs_visibility |=
			setup->tables[i].side->n_references > 0 ||
			setup->tables[i].side->has_old_key;
	}
	pg_load_init(h);
	int error = pg_options_read(&h->options, &setup->target, e);
	if (!error)
		error = wait_bell_open(&h->bell, e);
	if (!error)
		error = pg_capture_side(h, e);
	if (!error)
		error = check_server(h, e);
	if (!error)
		error = pg_capture_free_slot(h, e);
	if (error) {
		pg_capture_close(h);
		return error;
	}
	h->figures.is_connected = true;
	*out = h;
	return 0;
}

struct heartbeat_link {
	struct options options; /* borrows the password */
	struct session session;
};

static int run_heartbeat(void *ctx, const char *sql,
			 const struct wait_bell *bell, struct err *e)
{
	struct heartbeat_link *link = ctx;
	struct session *s = &link->session;
	const struct session_spec spec = {.options = &link->options,
					  .bell = bell,
					  .name = "synod:heartbeat",
					  .has_own_zone = true,
					  .has_own_path = true};
	int error = pg_session_is_open(s) ? 0 : pg_session_open(s, &spec, e);

	s->silent_ms = HEARTBEAT_QUERY_TIMEOUT_MS;
	if (!error)
		error = pg_session_run(s, sql, e);
	if (error)
		pg_session_close(s);
	return error;
}

static void close_heartbeat(void *ctx)
{
	struct heartbeat_link *link = ctx;

	pg_session_close(&link->session);
	free(link);
}

int pg_capture_start_heartbeat(struct capture_handle *h, struct err *e)
{
	const struct option_source options = {&h->setup.target,
					      pg_options_list};

	if (h->heartbeat)
		return 0;
	struct heartbeat_link *link = mem_zero(1, sizeof *link);
	const struct heartbeat_session session = {link, run_heartbeat,
						  close_heartbeat};

	link->options = h->options;
	return heartbeat_query_start(&options, session, &h->heartbeat, e);
}

void pg_capture_close(struct capture_handle *h)
{
	if (!h)
		return;
	heartbeat_query_stop(h->heartbeat);
	pg_stream_close(&h->stream);
	pg_session_release(&h->side);
	pg_standby_close(&h->standby.standby);
	wait_bell_close(&h->bell);
	pg_relation_free_all(&h->relations);
	tracker_close(&h->tracker);
	pg_load_free(h);
	pg_spans_free(&h->spans);
	pg_position_free(&h->at);
	value_buf_free(&h->mark);
	value_buf_free(&h->skipped_checkpoints);
	pg_moved_free(&h->moved);
	value_buf_free(&h->writers);
	value_buf_free(&h->messages.pending);
	value_buf_free(&h->polled);
	arena_free(&h->arena);
	arena_free(&h->look_arena);
	arena_free(&h->schema_arena);
	pg_options_clear(&h->options);
	free(h);
}

int pg_capture_confirm(struct capture_handle *h, struct bytes position,
		       struct err *e)
{
	uint64_t lsn = 0;

	if (position.len == 0 || !h->is_streaming)
		return 0;
	int error = pg_position_lsn(position, &lsn, e);
	if (error)
		return error;
	pg_stream_confirm(&h->stream, lsn);
	return pg_stream_tell(&h->stream, e);
}

void pg_capture_figures(struct capture_handle *h, struct capture_figures *out)
{
	loader_figures(&h->loader, &h->figures);
	*out = h->figures;
	pg_spans_figures(h, out);
	if (h->options.captures_standby)
		out->retained_bytes = h->standby.retained_bytes;
	out->silent_ms = h->is_streaming ? wait_now_ms() - h->heard_ms : 0;
}

void pg_capture_interrupt(struct capture_handle *h)
{
	wait_bell_ring(&h->bell);
}
