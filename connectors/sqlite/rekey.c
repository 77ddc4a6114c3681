#include "connectors/sqlite/rekey.h"

#include "proto/definition.pb-c.h"

struct conversion {
	struct capture_handle *h;
	const struct connector_table *table;
	uint32_t former_id;
	int64_t last_key_field; /* in the former order */
	struct sql update;
};

/* The defaults of the spare table are the field numbers. -1: it had none. */
static int find_former_field(const struct conversion *c, size_t field,
			     int64_t *out, struct err *e)
{
	return sqlite_db_numberf(
		&c->h->db, out, e,
		"SELECT coalesce(max(dflt_value), -1) "
		"FROM temp.pragma_table_info('_synod_%lld_t%u_spare') "
		"WHERE name = {'%s'}",
		(long long)c->h->triggers.id, c->former_id,
		c->table->side->columns[field]);
}

static void assign_field(struct sql *s, size_t field, long long former)
{
	for (const char *image = "cb"; *image; image++) {
		sql_add(s, ", %c%zu = ", *image, field);
		if (former < 0)
			sql_add(s, "'" TRIGGERS_UNTOLD "'");
		else
			sql_add(s,
				"CASE WHEN op / %d > %lld THEN %c%lld ELSE '" TRIGGERS_UNTOLD
				"' END",
				TRIGGERS_OPS, former, *image, former);
	}
}

/* A delete has only the former key. Its row is left to the resynchronization.
 */
static int convert_records(struct conversion *c, struct err *e)
{
	const Synod__Definition__Table *t = c->table->table;
	const long long id = (long long)c->h->triggers.id;

	sql_add(&c->update,
		"UPDATE \"_synod_%lld_change\" SET tab = %u, op = op %% %d + %zu",
		id, t->id, TRIGGERS_OPS, TRIGGERS_OPS * t->n_fields);
	for (size_t i = 0; i < t->n_fields; i++) {
		int64_t former = -1;
		const int rc = find_former_field(c, i, &former, e);

		if (rc || (t->fields[i]->is_key && former < 0))
			return rc;
		if (t->fields[i]->is_key && former > c->last_key_field)
			c->last_key_field = former;
		assign_field(&c->update, i, former);
	}
	sql_add(&c->update,
		" WHERE tab = %u AND op / %d > %lld "
		"AND c0 NOT IN (SELECT c0 FROM \"_synod_%lld_change\" "
		"WHERE tab = %u AND op %% %d IN (%d, %d))",
		c->former_id, TRIGGERS_OPS, (long long)c->last_key_field, id,
		c->former_id, TRIGGERS_OPS, TRIGGERS_DELETE, TRIGGERS_BEFORE);
	return sqlite_db_exec(&c->h->db, c->update.text, e);
}

int sqlite_rekey_records(struct capture_handle *h, struct err *e)
{
	int rc = 0;

	for (size_t i = 0; i < h->n_tables; i++) {
		const struct connector_table *t = &h->tables[i].ct;

		if (!t->is_two_way || !sqlite_triggers_tell(t) ||
		    h->tables[i].has_wrong_records)
			continue;
		for (size_t k = 0; rc == 0 && k < t->table->n_predecessor_ids;
		     k++) {
			struct conversion c = {
				.h = h,
				.table = t,
				.former_id = t->table->predecessor_ids[k]};

			rc = convert_records(&c, e);
			sql_free(&c.update);
		}
	}
	return rc;
}
