#include <string.h>

#include "connectors/common/stream/ddl_notice.h"
#include "connectors/mysql/capture.h"
#include "connectors/mysql/foreign.h"
#include "connectors/mysql/statement.h"
#include "proto/definition.pb-c.h"

/* On some servers names have no case; a table too much is no harm. */
static bool is_text(struct bytes b, const char *text)
{
	return my_charset_is_name(
		b, (struct bytes){(const uint8_t *)text, strlen(text)});
}

bool my_capture_is_named(const struct table_name *table,
			 const struct statement_name *name,
			 struct bytes database)
{
	return !table->swapped_at && is_text(name->name, table->name) &&
	       is_text(name->database.len ? name->database : database,
		       table->database);
}

static bool is_table(const struct capture_handle *h, size_t i,
		     const struct statement_name *name)
{
	return my_capture_is_named(&h->names[i], name,
				   h->in.event.query.database);
}

/* 1: given, or not to be given; 0: no room. */
static int truncate_one(struct capture_handle *h, size_t i,
			struct change_writer *w)
{
	uint32_t id = h->setup.tables[i].table->id;
	const struct change_row row = {.op = CHANGE_TRUNCATE,
				       .table_id = id,
				       .is_event =
					       h->setup.tables[i].wants_events};

	/* The empty key outdates all rows that were read before. */
	if (h->loader.table == &h->setup.tables[i] || h->loader.lookup.table)
		my_history_note(&h->load.history, id, (struct bytes){0},
				h->txn.place);
	my_capture_turn(h, w);
	(void)my_capture_add(h, w, &row, NULL); /* it is never deferred */
	return 1;
}

/* Do the keys that were read after the first n_known have no unlogged cascade?
 */
static bool is_cascade_gone(const struct capture_handle *h, size_t n_known)
{
	for (size_t i = n_known; i < h->references.n; i++)
		if (h->references.list[i].on_delete ||
		    h->references.list[i].on_update)
			return false;
	return !my_foreign_is_told(&h->side.flavour);
}

static int take_alter(struct capture_handle *h, size_t i,
		      const struct statement *s, struct err *e)
{
	if (s->is_cascading && !h->setup.tables[i].shares_cascades)
		return err_set_about(e, ERR_SCHEMA,
				     h->setup.tables[i].side->table, NULL,
				     "table %s now has a cascading foreign key "
				     "(CASCADE or SET NULL), whose changes are "
				     "not in the binlog; change it to RESTRICT",
				     h->setup.tables[i].side->table);
	const size_t n_known = h->references.n;
	int rc = my_capture_alter(h, i, s, e);

	if (rc || !s->is_cascading)
		return rc;
	rc = my_capture_read_cascades(h, i, e);
	/* The other sides get the key a moment later. A one-way target is
	 * resynchronized at that time, unless the key is gone by now. */
	if (h->setup.tables[i].is_two_way ? !h->setup.tables[i].needs_ddl
					  : !rc && is_cascade_gone(h, n_known))
		my_capture_miss_one(h, i, my_missed_altered);
	return rc;
}

/* An ALTER from before the table got its current name. */
static bool alters_former(const struct capture_handle *h, size_t i,
			  const struct statement *s,
			  const struct statement_name *name)
{
	const struct table_name former = {.database = h->names[i].database,
					  .name = h->names[i].former};

	return s->kind == STATEMENT_ALTER && former.name &&
	       my_capture_is_named(&former, name, h->in.event.query.database);
}

/* Its own rows under a new name, as the definition knows. */
static bool is_itself(const struct capture_handle *h, size_t i,
		      const struct statement_renamed *r)
{
	const char *former = h->setup.tables[i].side->former;

	return former[0] && is_text(r->from.name, former);
}

/* What became of the table of that name, at the end of the statement. */
static int take_renamed(struct capture_handle *h, size_t i,
			const struct statement *s, struct err *e)
{
	struct bytes at = s->names;
	struct statement_renamed r;
	bool is_away = false, is_another = false, is_same = false;

	while (my_statement_next_renamed(s, &at, &r)) {
		bool comes = is_table(h, i, &r.to);
		if (comes || is_table(h, i, &r.from)) {
			is_same = comes && is_itself(h, i, &r);
			is_another = comes && !is_same;
			is_away = !comes;
			my_load_outdate_marks(h, i);
		}
	}
	/* Rows of before were not told, and what the other sides made of them
	 * meanwhile is newer. */
	if (is_same && !h->names[i].former)
		my_capture_let_others_win(h, i);
	if (is_another) {
		my_capture_date_copy(h, i, s, h->in.event.query.database);
		my_capture_replace(h, i, false);
	}
	return is_away ? my_capture_gone(h, i, false, e) : 0;
}

static int take_name(struct capture_handle *h, size_t i,
		     const struct statement *s, const struct load_room *room,
		     struct err *e)
{
	my_load_outdate_marks(h, i);
	switch (s->kind) {
	case STATEMENT_TRUNCATE:
		truncate_one(h, i, room->w);
		return 0;
	case STATEMENT_DROP:
	case STATEMENT_DROP_DATABASE:
	case STATEMENT_REPLACE:
		return my_capture_gone(h, i, true, e);
	default:
		return take_alter(h, i, s, e);
	}
}

/* What a statement does to whole tables. */
static int take_names(struct capture_handle *h, const struct statement *s,
		      const struct load_room *room, struct err *e)
{
	struct bytes at = s->names;
	struct statement_name name;
	int error = 0;

	while (s->kind != STATEMENT_RENAME && !error &&
	       my_statement_next_name(s, &at, &name))
		for (size_t i = 0; i < h->setup.n_tables && !error; i++)
			if (s->kind == STATEMENT_DROP_DATABASE
				    ? is_text(name.name, h->names[i].database)
				    : is_table(h, i, &name) ||
					      alters_former(h, i, s, &name))
				error = take_name(h, i, s, room, e);
	for (size_t i = 0; i < h->setup.n_tables && !error; i++) {
		/* One that changes places with a partition of another one is
		 * named somewhere behind. */
		if (s->is_moving &&
		    my_statement_mentions(s->names, h->names[i].name))
			my_capture_miss_one(h, i, my_missed_moved);
		error = take_renamed(h, i, s, e);
		if (!error && h->columns[i].missed == my_missed_another &&
		    my_statement_mentions(s->names, h->names[i].name))
			error = my_capture_doubt_layout(h, i, e);
	}
	return error;
}

/* Rows that did not survive: those of tables without transactions did, those
 * of others did not, and both look alike. */
static int roll_back(struct capture_handle *h, struct change_writer *w,
		     bool is_whole, struct err *e)
{
	bool has_rows = (!h->txn.is_echo || h->txn.has_forwarded) &&
			(h->txn.is_given || (w->is_open && w->n_txn_changes));

	/* A load of a table without a key may have queued changes of it. */
	if (h->load.written_place == h->txn.place)
		keyless_load_clear(&h->loader.keyless);
	if (has_rows &&
	    (!is_whole || h->txn.is_given || h->txn.has_lasting_rows))
		return err_set(e, ERR_GAP,
			       "a transaction was partly rolled back, and the "
			       "binlog does not show which rows remain");
	if (has_rows)
		change_abort(w);
	if (is_whole)
		my_capture_commit(h, w);
	return 0;
}

static int take_statement(struct capture_handle *h, const struct statement *s,
			  const struct load_room *room, struct err *e)
{
	switch (s->kind) {
	case STATEMENT_BEGIN:
		h->txn.is_alone = false;
		return 0;
	case STATEMENT_XA_BEGIN:
		my_capture_xa_begin(h);
		return 0;
	case STATEMENT_XA_COMMIT:
	case STATEMENT_XA_ROLLBACK:
		return my_capture_xa_end(h, s, e);
	case STATEMENT_COMMIT:
		my_capture_commit(h, room->w);
		return 0;
	case STATEMENT_ROLLBACK:
	case STATEMENT_ROLLBACK_TO:
		return roll_back(h, room->w, s->kind == STATEMENT_ROLLBACK, e);
	case STATEMENT_CHANGE:
		if (!my_statement_is_of_server(h->in.event.query.text,
					       h->in.event.query.database))
			my_capture_miss(h);
		return 0;
	case STATEMENT_XA_END:
	case STATEMENT_OTHER:
		return 0;
	default:
		return s->is_temporary ? 0 : take_names(h, s, room, e);
	}
}

/* The text as names are compared: it comes as the session wrote it. False: it
 * cannot be told which it has. */
static bool read_text(struct capture_handle *h, struct bytes *out)
{
	*out = h->in.event.query.text;
	if (my_charset_is_ascii(*out))
		return true;
	const struct charset_number *client =
		my_charset_number(&h->charsets, h->in.event.query.client);
	return client && client->charset &&
	       my_charset_to_utf8(client->charset, *out, &h->event_arena,
				  out) == 0;
}

/* The binlog has the statements of all databases on the server. */
static bool may_change_catalog(const struct capture_handle *h,
			       const struct statement *s, struct bytes text)
{
	const char *last = NULL;

	/* Only CREATE TABLE ... SELECT is part of a longer transaction. */
	if (s->is_temporary ||
	    (s->kind != STATEMENT_OTHER && s->kind <= STATEMENT_TRUNCATE) ||
	    !(h->txn.is_alone || my_statement_mentions(text, "create")))
		return false;
	for (size_t i = 0; i <= h->setup.n_tables; i++) {
		const char *name =
			i ? h->names[i - 1].database : h->options.database;

		if ((!last || strcmp(name, last) != 0) &&
		    (is_text(h->in.event.query.database, name) ||
		     my_statement_mentions(text, name)))
			return true;
		last = name;
	}
	return false;
}

int my_capture_query(struct capture_handle *h, const struct load_room *room,
		     struct err *e)
{
	struct bytes text;
	bool is_read = read_text(h, &text);
	struct statement s = my_statement_read(text);

	if (!h->txn.is_open)
		return err_set(e, ERR_CORRUPT,
			       "binlog file %.200s has a statement outside a "
			       "transaction" MY_ADVICE_BINLOG,
			       h->now.file);
	/* What was read already: only where it ends. */
	if ((h->txn.is_known || h->txn.is_tentative) &&
	    s.kind >= STATEMENT_TRUNCATE)
		s.kind = STATEMENT_OTHER;
	else if (may_change_catalog(h, &s, text))
		ddl_notice_send(&h->setup);
	if (!is_read && s.kind >= STATEMENT_TRUNCATE)
		my_capture_miss(h);
	int error = my_capture_check_vacated(h, text, e);
	if (!error)
		error = take_statement(h, &s, room, e);
	if (!error)
		error = my_capture_ddl_take(h, &s, text, e);
	if (error || !h->txn.is_alone)
		return error;
	my_capture_pass_swaps(h);
	my_capture_commit(h, room->w);
	return 0;
}
