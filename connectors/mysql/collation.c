#include "connectors/mysql/collation.h"

#include <stdlib.h>
#include <string.h>

#include "connectors/common/value/fold_key.h"
#include "connectors/mysql/sql.h"
#include "proto/definition.pb-c.h"

/* Numbers of four hexadecimal digits, on servers of every version. */
static void add_digits(struct sql *sql, const char *name)
{
	sql_add(sql, "(SELECT 0 d");
	for (int i = 1; i < 16; i++)
		sql_add(sql, " UNION ALL SELECT %d", i);
	sql_add(sql, ") %s", name);
}

/* The weights of 65536 characters from `first` on. */
static int weigh_characters(struct my_session *s, struct fold *f,
			    const char *collation, unsigned first,
			    struct err *e)
{
	struct sql sql = {0};
	MYSQL_RES *r;
	MYSQL_ROW row;

	sql_add(&sql,
		"SELECT n, WEIGHT_STRING(CONVERT(CHAR(n USING utf32) USING "
		"%.*s) COLLATE %s) FROM (SELECT %u + 4096 * a.d + 256 * b.d "
		"+ 16 * c.d + e.d n FROM ",
		(int)strcspn(collation, "_"), collation, collation, first);
	add_digits(&sql, "a, ");
	add_digits(&sql, "b, ");
	add_digits(&sql, "c, ");
	add_digits(&sql, "e");
	/* Halves of a character are none. */
	sql_add(&sql, ") x WHERE n NOT BETWEEN 55296 AND 57343");
	int error = my_session_query(s, sql.text, &r, e);
	sql_free(&sql);
	if (error)
		return error;
	while ((row = mysql_fetch_row(r))) {
		unsigned long *lengths = mysql_fetch_lengths(r);
		if (row[0] && row[1])
			fold_weigh(f, (uint32_t)strtoul(row[0], NULL, 10),
				   (struct bytes){(const uint8_t *)row[1],
						  lengths[1]});
	}
	mysql_free_result(r);
	return 0;
}

static bool ends_with(const char *text, const char *end)
{
	size_t len = strlen(text), n = strlen(end);

	return len >= n && strcmp(text + len - n, end) == 0;
}

/* One in which all characters differ only has its blanks at the end. */
static int make_fold(struct my_session *s, const char *collation, struct err *e)
{
	bool pads = !strstr(collation, "nopad") && !strstr(collation, "_0900_");
	struct fold *f = fold_new(collation, pads);
	int error = 0;

	for (unsigned first = 0;
	     first < FOLD_CHARACTERS && !error && !ends_with(collation, "_bin");
	     first += 65536)
		error = weigh_characters(s, f, collation, first, e);
	if (error)
		fold_free(f);
	else
		fold_publish(f);
	return error;
}

int my_collation_read(struct my_session *s, const struct connector_table *t,
		      struct err *e)
{
	int error = 0;

	for (size_t i = 0; i < t->table->n_fields && !error; i++) {
		const char *collation = t->table->fields[i]->collation;
		if (collation[0] && !fold_find(collation))
			error = make_fold(s, collation, e);
	}
	return error;
}
