/* In which form the application writes moments (moment.h): the last rows of a
 * table tell. Until they do, they are looked at again now and then. */
#include "connectors/sqlite/apply.h"
#include "connectors/sqlite/sql.h"
#include "proto/definition.pb-c.h"

enum { FORM_ROWS = 64, FORM_LOOK_US = 1000 * 1000 };

static void sample_sql(const struct applied *t, uint32_t field, struct sql *s)
{
	sqlite_sql_add(s, "SELECT {%s} FROM {%s}%s LIMIT %d",
		       t->ct->side->columns[field], t->name,
		       t->has_rowid ? " ORDER BY _rowid_ DESC" : "", FORM_ROWS);
}

/* What is wrong with the table is told by whoever writes it. */
static void learn_form(struct apply_handle *h, struct applied *t,
		       uint32_t field)
{
	struct types_field *f = &t->fields[field];
	sqlite3_stmt *stmt = NULL;
	struct sql s = {0};

	sample_sql(t, field, &s);
	if (sqlite_db_prepare(h->db, s.text, &stmt, NULL) == 0)
		while (f->lacks_form && sqlite_db_step(h->db, stmt, NULL) == 1)
			sqlite_types_learn(f, stmt);
	sqlite3_finalize(stmt);
	sql_free(&s);
}

void sqlite_applied_learn(struct apply_handle *h, const struct apply_group *g)
{
	int64_t now_us = connector_now_us();

	for (size_t i = 0; i < g->n; i++) {
		struct applied *t =
			sqlite_applied_table(h, g->rows[i].change.table_id);
		if (!t || now_us < t->learn_us)
			continue;
		t->learn_us = now_us + FORM_LOOK_US;
		for (uint32_t k = 0; k < t->n; k++)
			if (t->fields[k].lacks_form)
				learn_form(h, t, k);
	}
}
