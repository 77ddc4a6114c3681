#include "connectors/mysql/after.h"

#include <inttypes.h>
#include <stdlib.h>
#include <string.h>

#include "connectors/common/stream/after.h"

enum { AFTER_GTIDS_BYTES = 4096 };

static int read_size(struct my_session *s, const struct my_options *o,
		     uint64_t *out, struct err *e)
{
	MYSQL_RES *r;
	MYSQL_ROW row;

	int error = my_session_query(s, "SHOW BINARY LOGS", &r, e);
	if (error)
		return error;
	*out = 0;
	while ((row = mysql_fetch_row(r)))
		if (row[0] && row[1] && strcmp(row[0], o->after_file) == 0)
			*out = strtoull(row[1], NULL, 10);
	mysql_free_result(r);
	if (*out >= o->after_pos)
		return 0;
	return err_set(
		e, ERR_INVALID,
		"binlog position %.200s %" PRIu32
		" does not exist: it was purged or belongs to another server; "
		"connect to the server that Debezium read, "
		"or remove after_file and after_pos and run a new initial load",
		o->after_file, o->after_pos);
}

/* Of a MySQL, Debezium names the BEGIN behind a transaction's GTID. */
static bool is_beginning(const char *type, const char *info)
{
	static const char *const types[] = {
		"Gtid",   "Anonymous_Gtid", "Format_desc",       "Gtid_list",
		"Rotate", "Previous_gtids", "Binlog_checkpoint", "Stop"};

	for (size_t i = 0; i < sizeof types / sizeof *types; i++)
		if (strcmp(type, types[i]) == 0)
			return true;
	return strcmp(type, "Query") == 0 && strcmp(info, "BEGIN") == 0;
}

/* A stream that began within a transaction would lose the rest of it. */
static int check_event(struct my_session *s, const struct my_options *o,
		       struct err *e)
{
	enum { EVENT_TYPE = 2, EVENT_INFO = 5, EVENT_COLUMNS };
	struct err why = {0};
	MYSQL_RES *r;

	int error = my_session_queryf(
		s, &r, &why,
		"SHOW BINLOG EVENTS IN {'%s'} FROM %" PRIu32 " LIMIT 1",
		o->after_file, o->after_pos);
	if (error && (s->is_broken || error == ERR_PERMISSION))
		return err_copy(e, &why);
	if (!error) {
		MYSQL_ROW row = mysql_fetch_row(r);
		bool is_fit =
			row && mysql_num_fields(r) >= EVENT_COLUMNS &&
			row[EVENT_TYPE] &&
			is_beginning(row[EVENT_TYPE],
				     row[EVENT_INFO] ? row[EVENT_INFO] : "");
		mysql_free_result(r);
		if (is_fit)
			return 0;
	}
	return err_set(
		e, ERR_INVALID,
		"no transaction starts at binlog position %.200s %" PRIu32
		"; use file and pos from the stopped connector's offsets (GET /connectors/NAME/offsets), "
		"not from a message",
		o->after_file, o->after_pos);
}

static int read_gtids(struct my_session *s, const struct my_options *o,
		      struct gtid_set *out, struct err *e)
{
	char text[AFTER_GTIDS_BYTES];
	struct sql sql = {0};

	my_sql_add(&sql,
		   "SELECT IFNULL(BINLOG_GTID_POS({'%s'}, %" PRIu32 "), '-')",
		   o->after_file, o->after_pos);
	int error = my_session_text(s, sql.text, text, sizeof text, e);
	sql_free(&sql);
	if (error)
		return error;
	if (strlen(text) + 1 < sizeof text && my_gtid_parse(out, text) == 0)
		return 0;
	return err_set(
		e, ERR_INVALID,
		"the server cannot map binlog position %.200s %" PRIu32
		" to GTIDs; "
		"let the Debezium connector run into the next file (FLUSH BINARY LOGS), stop it again, "
		"and set after_file and after_pos to its new offsets",
		o->after_file, o->after_pos);
}

int my_after_look(struct my_session *s, const struct my_options *o,
		  struct gtid_set *gtids, struct err *e)
{
	uint64_t size = 0;

	*gtids = (struct gtid_set){0};
	int error = read_size(s, o, &size, e);
	if (!error && o->after_pos < size)
		error = check_event(s, o, e);
	if (!error && my_flavour_has_places(&s->flavour))
		error = read_gtids(s, o, gtids, e);
	return error;
}

int my_after_check(const struct my_preflight *p, struct err *e)
{
	const struct my_options *o = p->options;
	struct gtid_set gtids;
	struct err why = {0};

	if (!o->after_pos || !my_preflight_is_source(p))
		return 0;
	if (after_check_tables(p->tables, p->n, p->findings, &why) ||
	    my_after_look(p->session, o, &gtids, &why))
		return after_refuse(p->findings, &why, e);
	my_gtid_free(&gtids);
	connector_find(
		p->findings, false, NULL, NULL,
		"capture starts at binlog position %s %" PRIu32
		"; keep the previous connector stopped, because Synod cannot check that on the server",
		o->after_file, o->after_pos);
	connector_find_label(p->findings, FINDING_NOTE | FINDING_FIRST);
	return 0;
}
