/* A table that is not there under its name, or another one that is. Our
 * publication holds tables by what they are: one that is still in it was
 * renamed, and is followed. One that is not was dropped. What somebody
 * makes in its place is empty at first, and that its rows are missing there
 * says nothing: the other sides must not lose theirs for it, unless they mirror
 * this side (dropped_is_refilled). A copy that was filled under another name is
 * complete, so it is resynchronized like any other replaced table.
 */
#include <inttypes.h>
#include <string.h>

#include "connectors/common/stream/dropped.h"
#include "connectors/common/table/lineage.h"
#include "connectors/postgres/capture.h"
#include "connectors/postgres/publication.h"
#include "connectors/postgres/sql.h"
#include "proto/definition.pb-c.h"
#include "proto/level.h"

/* The table of position_table.member. */
static const char member_sql[] =
	"select n.nspname, c.relname from pg_class c join pg_namespace n on "
	"n.oid = c.relnamespace where c.relkind in ('r', 'p') and c.oid = "
	"coalesce((select prrelid from pg_publication_rel where oid = "
	"$1::oid), $1::oid)";

/* 1: the publication still has what it was, or we took it out. */
static int is_still_member(struct capture_handle *h, uint32_t member,
			   struct err *e)
{
	int n = pg_session_count_with(&h->side, member_sql, member, e);

	return n ? n : pg_publication_took_out(&h->side, member, e);
}

/* Reads the table that was captured, whatever its name. ERR_NOTFOUND. */
static int read_member(struct capture_handle *h, uint32_t member,
		       struct schema_table *out, struct err *e)
{
	PGresult *r;
	int error = pg_session_look(&h->side, member_sql, member, &r, e);

	if (error)
		return error;
	error = PQntuples(r) == 0
			? ERR_NOTFOUND
			: pg_schema_read(&h->side,
					 pg_sql_path(&h->look_arena,
						     PQgetvalue(r, 0, 0),
						     PQgetvalue(r, 0, 1)),
					 &h->look_arena, out, e);
	PQclear(r);
	return error;
}

/* A role creates tables in the schema of its own name by default. So a copy
 * that Synod's role swaps in lands in Synod's schema, where that role's queries
 * find it. RENAME rewrites the row in pg_type, which orders the two renames. */
static const char shadow_sql[] =
	"select from pg_type n, pg_type o, pg_namespace s where s.nspname = $1 "
	"and n.typnamespace = s.oid and pg_get_userbyid(n.typowner) = "
	"s.nspname and n.typrelid = (select oid from pg_class where "
	"relnamespace = s.oid and relname = $2 and relkind in ('r', 'p')) and "
	"o.oid = (select reltype from pg_class where oid = $3::oid) and o.oid "
	"<> n.oid and age(n.xmin) between 0 and age(o.xmin)";

/* Sets *out if such a copy has taken the name that the table `oid` gave up. */
static int find_shadow(struct capture_handle *h, uint32_t oid, const char *name,
		       const char **out, struct err *e)
{
	struct arena *arena = &h->look_arena;
	struct sql_path path;
	PGresult *r = NULL;

	if (!pg_sql_parse_path(name, arena, &path))
		return 0;
	const struct session_call call = {
		shadow_sql,
		3,
		{h->options.schema, path.name,
		 pg_sql_print(arena, "%" PRIu32, oid)}};
	const int error = pg_session_call(&h->side, &call, &r, e);

	if (error)
		return error;
	if (PQntuples(r) > 0)
		*out = pg_sql_path(arena, h->options.schema, path.name);
	PQclear(r);
	return 0;
}

int pg_capture_gone(struct capture_handle *h, size_t i,
		    const struct position_table *was, struct err *e)
{
	const struct connector_table *t = &h->setup.tables[i];
	struct schema_table now, *known = &h->schemas[i];
	struct sql_path path;
	int error = was && h->setup.level >= LEVEL_COMPLETE_LOG
			    ? read_member(h, was->member, &now, e)
			    : ERR_NOTFOUND;

	if (!error)
		error = find_shadow(h, now.oid, t->side->table, &now.path, e);
	if (!error)
		return capture_report_rename(&h->setup, t, now.path, e);
	if (error != ERR_NOTFOUND)
		return error;
	if (!dropped_can_drain(t, was) || !position_layout(was).len ||
	    !pg_sql_parse_path(t->side->table, &h->schema_arena, &path) ||
	    !path.schema)
		return dropped_report(t, NULL, e);
	known->schema = path.schema;
	known->name = path.name;
	known->path = t->side->table;
	known->is_dropped = true;
	return 0;
}

int pg_capture_report_drained(struct capture_handle *h, struct err *e)
{
	struct schema_table now;
	size_t i = 0;

	if (!tracker_find_drained(&h->tracker, h->at.lsn, &i))
		return 0;
	const struct connector_table *t = &h->setup.tables[i];
	int error = pg_capture_side(h, e);

	if (!error)
		error = pg_schema_read(&h->side, t->side->table, &h->look_arena,
				       &now, e);
	if (error == ERR_NOTFOUND)
		return dropped_report(
			t, position_find(&h->at.tables, t->table->id), e);
	if (error)
		return error;
	/* The next start treats it like any other replaced table. */
	return err_set(e, ERR_BUSY,
		       "table %s was re-created; no action is needed",
		       now.path);
}

int pg_capture_report_dropped(struct capture_handle *h, struct err *e)
{
	for (size_t i = 0; i < h->setup.n_tables; i++)
		if (h->schemas[i].is_dropped)
			return dropped_report(&h->setup.tables[i], NULL, e);
	return 0;
}

int pg_capture_check_vacated(struct capture_handle *h, struct err *e)
{
	for (size_t i = 0; i < h->setup.n_tables; i++) {
		const struct connector_table *t = &h->setup.tables[i];
		const char *name = lineage_vacated_name(t->table, t->side);
		struct schema_table now;

		if (!name)
			continue;
		/* If the query fails, the next check repeats it. */
		(void)find_shadow(h, h->schemas[i].oid, name, &name, NULL);
		if (!pg_schema_read(&h->side, name, &h->look_arena, &now,
				    NULL) &&
		    strcmp(now.path, name) == 0)
			return capture_report_rename(&h->setup, t, name, e);
	}
	return 0;
}

/* 1: it had rows before it got its name. RENAME writes the table's row in
 * pg_type anew; so does another owner, whom a dump names before the rows. */
static int is_renamed_copy(struct capture_handle *h,
			   const struct schema_table *t, struct err *e)
{
	struct sql sql = {0};

	if (!t->can_select)
		return 0;
	pg_sql_add(&sql,
		   "select from (select xmin, cmin from {%s.%s} limit 1000) r, "
		   "pg_type y where y.typrelid = %" PRIu32
		   " and (age(r.xmin), y.cmin::text::bigint) > (age(y.xmin), "
		   "r.cmin::text::bigint) limit 1",
		   t->schema, t->name, t->oid);
	int n = pg_session_count(&h->side, sql.text, e);
	sql_free(&sql);
	return n;
}

/* 1: it has at least half as many rows as the table that it replaces, as far as
 * a cheap count shows. */
static int is_filled(struct capture_handle *h, const struct schema_table *t,
		     const struct schema_table *old, struct err *e)
{
	struct sql sql = {0};

	if (!t->can_select || !old->can_select)
		return 0;
	pg_sql_add(
		&sql,
		"select where 2 * (select count(*) from (select from {%s.%s} "
		"limit 10000) a) >= (select count(*) from (select from "
		"{%s.%s} limit 10000) b)",
		t->schema, t->name, old->schema, old->name);
	const int n = pg_session_count(&h->side, sql.text, e);

	sql_free(&sql);
	return n;
}

/* 1: it was only taken out of the publication. */
static int is_same_table(struct capture_handle *h, size_t i,
			 const struct position_table *was, struct err *e)
{
	const struct altered_spec spec = {.options = &h->options,
					  .tables = &h->schemas[i],
					  .n = 1,
					  .planned = &h->setup.tables[i]};
	struct altered_table *now;
	int rc = pg_publication_took_out(&h->side, was->member, e);

	if (rc == 0)
		rc = pg_altered_read(&h->side, &spec, &h->schema_arena, &now,
				     e);
	if (rc)
		return rc;
	const struct position_shape shape =
		pg_altered_shape(now, &h->setup.tables[i], was->shape.n);

	return was->shape.n && (shape.definition == was->shape.definition ||
				shape.files == was->shape.files);
}

/* relfrozenxid starts as the oldest transaction that was running when the table
 * was created. If it has advanced since, the creating one has to do. */
static int date_copy(struct capture_handle *h, uint32_t oid,
		     struct position_table *at, struct err *e)
{
	if (at->copied_at || h->setup.level < LEVEL_COMPLETE_LOG)
		return 0;
	return pg_session_numberf(
		&h->side, &at->copied_at, e,
		"select coalesce((select case when relkind = 'r' and "
		"age(relfrozenxid) > age(a.xmin) then relfrozenxid else a.xmin "
		"end from pg_class c join pg_attribute a on attrelid = c.oid "
		"and attnum = -1 where c.oid = %" PRIu32 "), '0')",
		oid);
}

int pg_capture_is_recreated(struct capture_handle *h, size_t i,
			    struct position_table *was, struct err *e)
{
	struct schema_table old;

	if (!h->setup.tables[i].is_two_way || !was->member)
		return 0;
	int rc = read_member(h, was->member, &old, e);

	if (rc == 0 && old.oid == h->schemas[i].oid)
		return 0;
	if (rc == 0)
		rc = is_filled(h, &h->schemas[i], &old, e);
	else if (rc == ERR_NOTFOUND && (rc = is_same_table(h, i, was, e)) > 0)
		return 0;
	if (rc == 0)
		rc = is_renamed_copy(h, &h->schemas[i], e);
	if (rc > 0)
		return date_copy(h, h->schemas[i].oid, was, e);
	return rc < 0 ? rc : dropped_is_refilled(&h->setup, was->id);
}

/* 1: such a copy stands in the place of a paused table, as after a migration
 * that the other sides have yet to run. */
static int is_rebuilt(struct capture_handle *h, struct position_table *at,
		      struct err *e)
{
	const struct capture_setup *s = &h->setup;
	struct schema_table t;
	size_t i = 0;

	if (!s->paused_names)
		return 0;
	while (s->paused[i] != at->id)
		i++;
	int rc = pg_schema_read(&h->side, s->paused_names[i], &h->schema_arena,
				&t, e);
	if (!rc)
		rc = is_renamed_copy(h, &t, e);
	if (rc > 0 && (rc = date_copy(h, t.oid, at, e)) == 0)
		return 1;
	return rc == ERR_NOTFOUND || rc == ERR_PERMISSION ? 0 : rc;
}

/* Before the publication forgets what is paused. */
int pg_capture_note_dropped(struct capture_handle *h, struct err *e)
{
	int rc = 1;

	for (size_t i = 0; i < h->at.tables.n && rc >= 0; i++) {
		struct position_table *at = &h->at.tables.list[i];
		if (!at->member || at->state == POSITION_FOLLOWED ||
		    !capture_is_paused(&h->setup, at->id))
			continue;
		rc = is_still_member(h, at->member, e);
		if (rc == 0)
			rc = is_rebuilt(h, at, e);
		if (rc == 0 && dropped_is_refilled(&h->setup, at->id))
			at->resync = POSITION_RESTORING;
	}
	return rc < 0 ? rc : 0;
}
