/* A table that is dropped, or gets another name, is often back at once: a
 * migration puts a copy into its place, a dump is read back. What rows that one
 * brought along nobody is told, so it heals. If the name stays free, the table
 * is followed to its new one. */
#include <inttypes.h>
#include <stdlib.h>
#include <string.h>

#include "connectors/common/schema/rebuild.h"
#include "connectors/common/stream/dropped.h"
#include "connectors/common/table/lineage.h"
#include "connectors/mysql/capture.h"
#include "connectors/mysql/catalog_cache.h"
#include "connectors/mysql/sql.h"
#include "proto/level.h"
#include "proto/lookup.h"
#include "proto/rebuilt.h"

enum {
	/* The stream stands in front of it for so long. */
	GONE_WAIT_MS = 3000,
	GONE_LOOK_MS = 20,
	/* How far the binlog is searched for what became of a name. */
	GONE_EVENTS = 10000,
	GONE_PAGES = 200,
	GONE_FILES = 3, /* backward, for the creation of a copy */
	/* Of SHOW BINLOG EVENTS. */
	COLUMN_POS = 1,
	COLUMN_TYPE = 2,
	COLUMN_INFO = 5,
};

int my_capture_await(struct capture_handle *h, size_t i, int64_t wait_ms,
		     struct my_schema_table *out, struct err *e)
{
	int64_t end_ms = wait_now_ms() + wait_ms;

	for (;;) {
		int error = my_catalog_read(&h->side,
					    h->setup.tables[i].side->table,
					    &h->schema_arena, out, e);
		if (error != ERR_NOTFOUND || wait_now_ms() >= end_ms)
			return error;
		int n = my_session_wait(&h->side, GONE_LOOK_MS, e);
		if (n < 0)
			return n;
	}
}

/* What was written on the other sides since the dump was made is not to be
 * deleted, whoever has the table go on. */
void my_capture_let_others_win(struct capture_handle *h, size_t i)
{
	struct position_table *at =
		position_find(&h->at.tables, h->setup.tables[i].table->id);

	if (!at || at->state != POSITION_LOADED ||
	    at->resync == POSITION_RESTORING)
		return;
	at->resync = POSITION_RESTORING;
	position_reach(at, (struct bytes){0});
	h->is_news = true;
}

/* MariaDB lists the session's flags that were changed before the text. */
static const char *skip_flags(const char *text)
{
	const char *end = strncmp(text, "set ", strlen("set "))
				  ? NULL
				  : strstr(text, "; ");

	return end ? end + strlen("; ") : text;
}

/* The server shows a statement as "use `database`; text". */
static struct bytes split_shown(const char *shown, struct bytes *database)
{
	static const char use[] = "use `", behind[] = "`; ";
	const char *end = strncmp(shown, use, sizeof use - 1) == 0
				  ? strstr(shown, behind)
				  : NULL;
	const char *text = skip_flags(end ? end + sizeof behind - 1 : shown);

	*database = (struct bytes){0};
	if (end)
		*database = (struct bytes){
			(const uint8_t *)shown + sizeof use - 1,
			(size_t)(end - shown) - (sizeof use - 1)};
	return (struct bytes){(const uint8_t *)text, strlen(text)};
}

/* -- looking ahead in the binlog ------------------------------------------- */
enum coming { COMES_LATER, COMES_RENAMED, COMES_ANEW };

struct search {
	struct capture_handle *h;
	/* Sees each statement. True ends the search. */
	bool (*take)(struct search *s, struct bytes text,
		     struct bytes database);
	struct table_name table;
	enum coming coming;
	const char *new_name; /* canonical */
	size_t replaced;      /* the table of find_coming */
	/* Of the statement, and of the last CREATE: my_position_order. */
	uint64_t place, created;
};

/* 1: the search continues at the new *at. */
static int search_page(struct search *s, struct position *at, struct err *e)
{
	MYSQL_RES *rows;
	int rc = my_session_queryf(&s->h->side, &rows, e,
				   "SHOW BINLOG EVENTS IN {'%s'} FROM %" PRIu64
				   " LIMIT %d",
				   at->file, at->pos, GONE_EVENTS);
	MYSQL_ROW row;

	if (rc)
		return rc;
	for (int n = 1; rc == 0 && (row = mysql_fetch_row(rows)); n++) {
		const char *info = row[COLUMN_INFO] ? row[COLUMN_INFO] : "";
		struct bytes database;
		const struct bytes text = split_shown(info, &database);

		if (!row[COLUMN_POS] || !row[COLUMN_TYPE])
			break;
		(void)my_position_order(at->file,
					strtoull(row[COLUMN_POS], NULL, 10),
					&s->place);
		if (n == GONE_EVENTS) {
			at->pos = strtoull(row[COLUMN_POS], NULL, 10);
			rc = 1;
		} else if (strcmp(row[COLUMN_TYPE], "Rotate") == 0) {
			at->pos = 0;
			rc = my_position_set_file(
				at, (struct bytes){(const uint8_t *)info,
						   strcspn(info, ";")});
		} else if (strcmp(row[COLUMN_TYPE], "Query") == 0 &&
			   s->take(s, text, database)) {
			break;
		}
	}
	mysql_free_result(rows);
	return rc;
}

/* Only a broken connection is an error. A purged binlog shows nothing. */
static int search_binlog(struct search *s, const struct position *from,
			 struct err *e)
{
	struct position at = {.pos = from->pos};
	int rc = from->file[0] &&
		 my_position_set_file(&at, bytes_of_text(from->file));

	for (int i = 0; rc > 0 && i < GONE_PAGES; i++)
		rc = search_page(s, &at, e);
	return rc < 0 && s->h->side.is_broken ? rc : 0;
}

static enum coming coming_of(const struct table_name *table, struct bytes text,
			     struct bytes database)
{
	struct statement s = my_statement_read(text);
	struct bytes at = s.names;
	struct statement_renamed r;
	struct statement_name name;
	bool is_index = false;

	while (my_statement_next_renamed(&s, &at, &r))
		if (my_capture_is_named(table, &r.to, database))
			return COMES_RENAMED;
	if (s.kind == STATEMENT_OTHER)
		s = my_statement_read_created(text, &is_index);
	at = s.names;
	return s.kind == STATEMENT_REPLACE && !is_index && !s.is_temporary &&
			       my_statement_next_name(&s, &at, &name) &&
			       my_capture_is_named(table, &name, database)
		       ? COMES_ANEW
		       : COMES_LATER;
}

static bool find_coming(struct search *s, struct bytes text,
			struct bytes database)
{
	s->coming = coming_of(&s->table, text, database);
	if (s->coming == COMES_RENAMED) {
		const struct statement rename = my_statement_read(text);

		my_capture_date_copy(s->h, s->replaced, &rename, database);
	}
	return s->coming != COMES_LATER;
}

static const char *copy_name(struct arena *arena, struct bytes name)
{
	return arena_text(arena, name.len ? (const char *)name.data : "",
			  name.len);
}

/* Follows the table from name to name, up to one that exists. */
static bool find_new_name(struct search *s, struct bytes text,
			  struct bytes database)
{
	const struct statement statement = my_statement_read(text);
	struct arena *arena = &s->h->schema_arena;
	struct bytes at = statement.names;
	struct statement_renamed r;
	struct my_schema_table now;
	bool is_renamed = false;

	/* After a swap, the table that has the name is the replicated one. */
	if (coming_of(&s->table, text, database) != COMES_LATER)
		return false;
	while (my_statement_next_renamed(&statement, &at, &r)) {
		if (!my_capture_is_named(&s->table, &r.from, database))
			continue;
		s->table.database = copy_name(
			arena, r.to.database.len ? r.to.database : database);
		s->table.name = copy_name(arena, r.to.name);
		is_renamed = true;
	}
	if (is_renamed && !my_schema_read(&s->h->side,
					  my_sql_path(arena, s->table.database,
						      s->table.name),
					  arena, &now, NULL))
		s->new_name = now.path;
	return s->new_name != NULL;
}

/* -- when a copy was created ----------------------------------------------- */
static bool find_creation(struct search *s, struct bytes text,
			  struct bytes database)
{
	if (s->place >= s->h->txn.place)
		return true;
	if (coming_of(&s->table, text, database) == COMES_ANEW)
		s->created = s->place;
	return false;
}

static void name_previous_file(char *file)
{
	size_t i = strlen(file);

	while (i > 0 && file[i - 1] == '0')
		file[--i] = '9';
	if (i > 0)
		file[i - 1]--;
}

void my_capture_date_copy(struct capture_handle *h, size_t i,
			  const struct statement *rename, struct bytes database)
{
	struct position_table *t =
		position_find(&h->at.tables, h->setup.tables[i].table->id);
	struct search s = {.h = h, .take = find_creation};
	struct position from = {0};
	struct bytes at = rename->names;
	struct statement_renamed r;

	if (!t || t->copied_at || !h->setup.tables[i].is_two_way ||
	    h->setup.level < LEVEL_COMPLETE_LOG)
		return;
	while (my_statement_next_renamed(rename, &at, &r))
		if (my_capture_is_named(&h->names[i], &r.to, database))
			s.table = (struct table_name){
				.database = copy_name(&h->schema_arena,
						      r.from.database.len
							      ? r.from.database
							      : database),
				.name = copy_name(&h->schema_arena,
						  r.from.name)};
	(void)my_position_set_file(&from, bytes_of_text(h->now.file));
	for (int n = 0; s.table.name && !s.created && n < GONE_FILES; n++) {
		if (my_capture_side(h, NULL) || search_binlog(&s, &from, NULL))
			break;
		name_previous_file(from.file);
	}
	/* In doubt, the copy is older than all writes. */
	t->copied_at = s.created ? s.created : 1;
}

enum copy_order my_capture_place_batch(const struct capture_healing *table,
				       struct bytes writers)
{
	struct value_reader in = value_reader(writers);

	return value_read_varint(&in) <= table->copied_at ? COPY_IS_LATER
							  : COPY_MAY_LACK;
}

/* -- Synod's own rebuilds -------------------------------------------------- */
static bool find_last_swap(struct search *s, struct bytes text,
			   struct bytes database)
{
	const struct statement statement = my_statement_read(text);
	struct bytes at = statement.names;
	struct statement_renamed r;

	while (my_statement_next_renamed(&statement, &at, &r))
		if (my_capture_is_named(&s->table, &r.to, database) &&
		    rebuild_is_copy(
			    copy_name(&s->h->schema_arena, r.from.name)))
			s->created = s->place;
	return false;
}

int my_capture_find_swap(struct capture_handle *h, size_t i, struct err *e)
{
	const struct connector_table *t = &h->setup.tables[i];
	struct search s = {
		.h = h, .take = find_last_swap, .table = h->names[i]};

	/* A layout is stored only after the stream has passed the swap. */
	if (h->tracker.tables[i].is_restored ||
	    !rebuilt_is_own_copy(t->table, t->side))
		return 0;
	const int rc = search_binlog(&s, &h->at, e);

	h->names[i].swapped_at = s.created;
	return rc;
}

void my_capture_pass_swaps(struct capture_handle *h)
{
	uint64_t place = 0;

	(void)my_position_order(h->now.file, h->now.pos, &place);
	for (size_t i = 0; i < h->setup.n_tables; i++)
		if (h->names[i].swapped_at < place)
			h->names[i].swapped_at = 0;
}

/* -- what follows ---------------------------------------------------------- */
static bool parse_name(struct capture_handle *h, const char *text,
		       struct arena *arena, struct table_name *out)
{
	struct sql_path path;

	if (!text || !my_sql_parse_path(text, arena, &path))
		return false;
	*out = (struct table_name){
		.database = path.schema ? path.schema : h->options.database,
		.name = path.name};
	return true;
}

static int report_drained(struct capture_handle *h, size_t i, struct err *e)
{
	const struct connector_table *t = &h->setup.tables[i];

	return dropped_report(t, position_find(&h->at.tables, t->table->id), e);
}

/* ERR_SCHEMA reports that a missing table has a new name. */
static int check_renamed(struct capture_handle *h, size_t i, struct err *e)
{
	const struct connector_table *t = &h->setup.tables[i];
	struct search s = {.h = h, .take = find_new_name};
	int error = 0;

	if (h->setup.level >= LEVEL_COMPLETE_LOG &&
	    parse_name(h, t->side->table, &h->schema_arena, &s.table))
		error = search_binlog(&s, &h->at, e);
	if (error || !s.new_name)
		return error;
	return capture_report_rename(&h->setup, t, s.new_name, e);
}

int my_capture_missing(struct capture_handle *h, size_t i, struct err *e)
{
	const struct connector_table *t = &h->setup.tables[i];
	const struct position_table *at =
		position_find(&h->at.tables, t->table->id);
	const int error = check_renamed(h, i, e);

	if (error)
		return error;
	if (!dropped_can_drain(t, at) || !position_layout(at).len ||
	    !parse_name(h, t->side->table, &h->schema_arena, &h->names[i]))
		return dropped_report(t, NULL, e);
	h->schemas[i] =
		(struct my_schema_table){.database = h->names[i].database,
					 .name = h->names[i].name,
					 .path = t->side->table};
	return 0;
}

void my_capture_stop_drained(struct capture_handle *h)
{
	uint64_t place = 0;
	size_t i = 0;

	if (h->tracker.n_missing && h->at.file[0] &&
	    my_position_order(h->now.file, h->now.pos, &place) &&
	    tracker_find_drained(&h->tracker, place, &i))
		(void)report_drained(h, i, &h->stop);
}

static bool is_empty(struct capture_handle *h, size_t i)
{
	MYSQL_RES *rows;

	if (my_capture_side(h, NULL) ||
	    my_session_queryf(&h->side, &rows, NULL,
			      "SELECT 1 FROM {%s.%s} LIMIT 1",
			      h->names[i].database, h->names[i].name))
		return false;
	const bool is = !mysql_fetch_row(rows);

	mysql_free_result(rows);
	return is;
}

void my_capture_replace(struct capture_handle *h, size_t i, bool is_created)
{
	const struct connector_table *t = &h->setup.tables[i];

	if (t->is_two_way && (is_created || is_empty(h, i))) {
		if (dropped_is_refilled(&h->setup, t->table->id))
			my_capture_let_others_win(h, i);
		h->has_recreated = true;
	}
	my_capture_miss_one(h, i, my_missed_another);
}

/* A table that is created while it is paused starts empty, too. */
static void check_paused(struct capture_handle *h, struct bytes text)
{
	const struct capture_setup *s = &h->setup;
	struct table_name name;

	for (size_t i = 0; s->paused_names && i < s->n_paused; i++) {
		struct position_table *at =
			position_find(&h->at.tables, s->paused[i]);
		const Synod__Definition__Table *t =
			lookup_any_table(s->definition, s->paused[i]);

		if (at && at->state == POSITION_LOADED && t &&
		    t->sides[0]->is_target && dropped_is_refilled(s, t->id) &&
		    parse_name(h, s->paused_names[i], &h->event_arena, &name) &&
		    coming_of(&name, text, h->in.event.query.database) ==
			    COMES_ANEW) {
			at->resync = POSITION_RESTORING;
			h->is_news = true;
			h->given_ms = 0;
		}
	}
}

/* The name was free at the start, so a table that gets it later is another. */
static void release_former(struct capture_handle *h, size_t i,
			   struct bytes text)
{
	const struct table_name former = {.database = h->names[i].database,
					  .name = h->names[i].former};

	if (former.name && h->txn.place >= h->names[i].free_at &&
	    coming_of(&former, text, h->in.event.query.database) != COMES_LATER)
		h->names[i].former = NULL;
}

int my_capture_check_vacated(struct capture_handle *h, struct bytes text,
			     struct err *e)
{
	const struct bytes database = h->in.event.query.database;
	struct my_schema_table now;
	struct table_name name;

	if (h->txn.is_known || !(my_statement_mentions(text, "create") ||
				 my_statement_mentions(text, "rename")))
		return 0;
	check_paused(h, text);
	for (size_t i = 0; i < h->setup.n_tables; i++) {
		const struct connector_table *t = &h->setup.tables[i];
		const char *vacated = lineage_vacated_name(t->table, t->side);

		release_former(h, i, text);
		if (parse_name(h, vacated, &h->event_arena, &name) &&
		    coming_of(&name, text, database) != COMES_LATER &&
		    !my_capture_side(h, NULL) &&
		    !my_schema_read(&h->side, vacated, &h->event_arena, &now,
				    NULL))
			return capture_report_rename(&h->setup, t, vacated, e);
		/* The statement is read again after that report. MySQL also
		 * logs a CREATE TABLE IF NOT EXISTS that does nothing. */
		if (t->side->former[0] &&
		    coming_of(&h->names[i], text, database) == COMES_ANEW &&
		    (!h->names[i].former ||
		     !my_statement_mentions(text, "exists")))
			my_capture_replace(h, i, true);
	}
	return 0;
}

int my_capture_gone(struct capture_handle *h, size_t i, bool is_dropped,
		    struct err *e)
{
	const bool is_two_way = h->setup.tables[i].is_two_way;
	struct search s = {.h = h,
			   .take = find_coming,
			   .table = h->names[i],
			   .replaced = i};
	struct my_schema_table now;

	int error = my_capture_side(h, e);
	if (!error)
		error = my_capture_await(
			h, i,
			h->tracker.tables[i].missing_at ? 0 : GONE_WAIT_MS,
			&now, e);
	if (error == ERR_NOTFOUND) {
		error = check_renamed(h, i, e);
		if (!error)
			error = report_drained(h, i, e);
		/* This comes last, because it makes a comparison due. */
		if (is_dropped && is_two_way &&
		    dropped_is_refilled(&h->setup,
					h->setup.tables[i].table->id))
			my_capture_let_others_win(h, i);
		return error;
	}
	if (!error)
		tracker_set_missing(&h->tracker, i, 0);
	if (!error && is_two_way)
		error = search_binlog(&s, &h->now, e);
	/* A renamed copy was complete when it got the name. In doubt, a dropped
	 * table was not replaced by one. */
	if (!error)
		my_capture_replace(
			h, i,
			s.coming == COMES_ANEW ||
				(s.coming == COMES_LATER && is_dropped));
	return error;
}
