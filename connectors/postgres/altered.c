#include "connectors/postgres/altered.h"

#include <inttypes.h>
#include <stdlib.h>
#include <string.h>

#include "base/digest.h"
#include "connectors/postgres/checkpoint.h"
#include "connectors/postgres/sql.h"
#include "proto/definition.pb-c.h"

/* -- our own labels ----------------------------------------------------------
 * An ALTER of ours makes a column wider, and every row is written anew as if
 * somebody had computed it. So a row of our table says: who is in the catalog
 * as the last one to have defined the column (epoch), and who was before
 * (applied_index). A row for column number 0 says the same of the table's
 * storage, because another statement may redefine a column just then. */
static const char label_cluster[] = "altered";

/* These are SQL for the leaves of table `t`, and for their storage. */
/* clang-format off */
#define FROM_LEAVES \
	"from pg_class where oid = any(case t.relkind when 'p' then " \
		"array(select relid::oid from pg_partition_tree(t.oid) where isleaf) " \
		"else array[t.oid] end)"
#define STORAGE_SUM \
	"coalesce(sum(coalesce(nullif(reltoastrelid, 0), relfilenode)::bigint), 0)::bigint"
/* clang-format on */

static void add_label_key(struct sql *sql)
{
	sql_add(sql,
		"k.cluster = '%s' and k.task = a.attrelid::bigint * 65536 "
		"+ a.attnum",
		label_cluster);
}

/* All of them: on PostgreSQL 17, changing one column's type also gives other
 * columns a new xmin. */
static void add_columns(const struct altered_label *m, struct sql *sql)
{
	sql_add(sql, "a.attrelid = %" PRIu32 " and a.attnum > 0", m->table);
}

/* SQL for the storage of table `t`, or for what it was before our ALTERs. */
static void add_labeled_storage(const struct options *o, struct sql *sql)
{
	/* clang-format off */
	pg_sql_add(sql,
		"(select coalesce(k.applied_index, s.storage) "
		"from (select " STORAGE_SUM " " FROM_LEAVES ") s (storage) "
		"left join {%s.%s} k on k.cluster = '%s' "
			"and k.task = t.oid::bigint * 65536 and k.epoch = s.storage)",
		o->schema, CHECKPOINT_TABLE, label_cluster);
	/* clang-format on */
}

void pg_altered_before(const struct altered_label *m, struct sql *sql)
{
	pg_sql_add(
		sql,
		"insert into {%s.%s} select '%s', a.attrelid::bigint * 65536 + "
		"a.attnum, 0, coalesce(k.applied_index, a.xmin::text::bigint) "
		"from pg_attribute a left join {%s.%s} k on ",
		m->options->schema, CHECKPOINT_TABLE, label_cluster,
		m->options->schema, CHECKPOINT_TABLE);
	add_label_key(sql);
	sql_add(sql, " and k.epoch = a.xmin::text::bigint where ");
	add_columns(m, sql);
	sql_add(sql, " union all select '%s', t.oid::bigint * 65536, 0, ",
		label_cluster);
	add_labeled_storage(m->options, sql);
	sql_add(sql,
		" from pg_class t where t.oid = %" PRIu32
		" on conflict (cluster, task) do update set "
		"applied_index = excluded.applied_index; ",
		m->table);
}

void pg_altered_behind(const struct altered_label *m, struct sql *sql)
{
	pg_sql_add(sql,
		   "; update {%s.%s} k set epoch = a.xmin::text::bigint from "
		   "pg_attribute a where ",
		   m->options->schema, CHECKPOINT_TABLE);
	add_label_key(sql);
	sql_add(sql, " and ");
	add_columns(m, sql);
	/* clang-format off */
	pg_sql_add(sql,
		"; update {%s.%s} k set epoch = (select " STORAGE_SUM " " FROM_LEAVES ") "
		"from pg_class t where t.oid = %" PRIu32 " "
		"and k.cluster = '%s' and k.task = t.oid::bigint * 65536",
		m->options->schema, CHECKPOINT_TABLE, m->table, label_cluster);
	/* clang-format on */
}

/* The version of leaf `l` has its file in the low 32 bits. The others change
 * when it is attached again, because its rows may have changed meanwhile. */
/* clang-format off */
#define LEAF_VERSION \
	"(l.relfilenode::bigint + ((select sum(i.xmin::text::bigint)::bigint from pg_inherits i " \
		"where inhrelid in (select pg_partition_ancestors(l.oid))) & 2147483647) * 4294967296)"
/* clang-format on */

/* A row of our table inverts whether a partition counts as a leaf of its table
 * (epoch) while it has that version (applied_index). */
void pg_altered_toggle_partition(const struct options *o, const char *table,
				 const char *partition, struct sql *sql)
{
	/* clang-format off */
	pg_sql_add(sql,
		"with leaf as ("
			"select 'partition ' || version as cluster, oid::bigint as task, "
				"{'%s'}::regclass::oid::bigint as epoch, version "
			"from pg_partition_tree(to_regclass({'%s'})) join pg_class l on oid = relid, "
			"lateral (select " LEAF_VERSION ") v (version) "
			"where isleaf and {'%s'}::regclass in (select pg_partition_ancestors(oid))), "
		"removed as (delete from {%s.%s} k using leaf "
			"where (k.cluster, k.task) = (leaf.cluster, leaf.task) returning k.task) "
		"insert into {%s.%s} select * from leaf where task not in (table removed); ",
		table, partition, table, o->schema, CHECKPOINT_TABLE, o->schema,
		CHECKPOINT_TABLE);
	/* clang-format on */
}

/* -- the catalog ----------------------------------------------------------- */
static void list_oids(const struct altered_spec *p, struct sql *list)
{
	sql_add(list, "{");
	for (size_t i = 0; i < p->n; i++)
		sql_add(list, "%s%" PRIu32, i ? "," : "", p->tables[i].oid);
	sql_add(list, "}");
}

static int ask_of_tables(struct session *s, const struct altered_spec *p,
			 const char *text, PGresult **out, struct err *e)
{
	struct sql list = {0};

	list_oids(p, &list);
	int error = pg_session_query_with(s, text, list.text, out, e);
	sql_free(&list);
	return error;
}

#define LABELS_SUM "(select coalesce(sum(xmin::text::bigint), 0) from pg_enum)"

int pg_altered_defer_sum(struct session *s, const struct altered_spec *p,
			 struct err *e)
{
	static const char query[] =
		"select coalesce(sum(a.xmin::text::bigint * a.attnum "
		"+ c.relfilenode::bigint), 0) + (select "
		"coalesce(sum(l.oid::bigint * 7 + " LEAF_VERSION
		" / 4294967296 + l.relfilenode::bigint), 0) from pg_class p, "
		"pg_partition_tree(p.oid) x join pg_class l on l.oid "
		"= x.relid where p.oid = any($1::oid[]) and p.relkind "
		"= 'p' and x.isleaf) + (select coalesce(sum(indexrelid::bigint "
		"* (1 + indisprimary::int)), 0) from pg_index where "
		"indisunique and indrelid = any($1::oid[])) + " LABELS_SUM
		", pg_snapshot_xmin(pg_current_snapshot()) from pg_class c "
		"join "
		"pg_attribute a on a.attrelid = c.oid and a.attnum > "
		"0 where c.oid = any($1::oid[])";
	struct sql list = {0};

	list_oids(p, &list);
	const struct session_call call = {query, 1, {list.text}};
	const int error = pg_session_defer(s, &call, e);

	sql_free(&list);
	return error;
}

/* OFFSET 0 has the lateral part computed once for each table. A partitioned
 * table has neither files nor missing values of its own. */
static void columns_sql(const struct altered_spec *p, struct sql *sql)
{
	sql_add(sql,
		"select a.attrelid, a.attnum, a.attname, "
		"coalesce(k.applied_index, a.xmin::text::bigint), c.files, "
		"c.storage, c.key_by, a.xmin, a.attisdropped, m.has, m.value, "
		"c.uniques, case when a.atttypid >= 16384 then " LABELS_SUM
		" end, a.attnum = any(c.key::int2[]), "
		"pg_snapshot_xmin(pg_current_snapshot()) from (select ");
	add_labeled_storage(p->options, sql);
	pg_sql_add(
		sql,
		" as storage, t.oid, l.*, i.* from pg_class t, lateral "
		"(select array_agg(oid) as leaves, "
		"string_agg(relfilenode::text, ' ' order by oid) as "
		"files " FROM_LEAVES
		") l, lateral (select max(xmin::text) filter (where "
		"indisprimary) as key_by, "
		"max((indkey::int2[])[0:indnkeyatts - 1]::text) filter (where "
		"indisprimary) as key, sum(indexrelid::bigint) as uniques "
		"from pg_index where indrelid = t.oid and indisunique) i where "
		"t.oid = any($1::oid[]) offset 0) c join pg_attribute a on "
		"a.attrelid = c.oid and a.attnum > 0 cross join lateral "
		"(select bool_or(atthasmissing) as has, case when "
		"bool_and(atthasmissing) and count(distinct "
		"attmissingval::text) = 1 then "
		"min(array_to_string(attmissingval, '')) end as value from "
		"pg_attribute where attrelid = any(c.leaves) and attname = "
		"a.attname) m left join {%s.%s} k on ",
		p->options->schema, CHECKPOINT_TABLE);
	add_label_key(sql);
	sql_add(sql, " and k.epoch = a.xmin::text::bigint "
		     "order by a.attrelid::bigint, a.attnum");
}

static uint64_t number_at(const PGresult *r, int row, int column)
{
	return strtoull(PQgetvalue(r, row, column), NULL, 10);
}

/* The first row of the table, or of one behind it. */
static int find_catalog_row(const PGresult *r, uint32_t oid)
{
	int from = 0, to = PQntuples(r);

	while (from < to) {
		int at = from + (to - from) / 2;
		if (number_at(r, at, 0) < oid)
			from = at + 1;
		else
			to = at;
	}
	return from;
}

/* The last column, which is not part of the signature. */
enum { HORIZON_AT = 14 };

static void take_altered_table(const PGresult *r, uint32_t oid,
			       struct arena *arena, struct altered_table *t)
{
	int first = find_catalog_row(r, oid), end = first;

	while (end < PQntuples(r) && number_at(r, end, 0) == oid)
		end++;
	t->n = (size_t)(end - first);
	t->columns = arena_alloc(arena, (t->n + 1) * sizeof *t->columns);
	for (int i = first; i < end; i++)
		t->columns[i - first] = (struct altered_column){
			.name = arena_strdup(arena, PQgetvalue(r, i, 2)),
			.number = (uint16_t)number_at(r, i, 1),
			.by = (uint32_t)number_at(r, i, 3),
			.xmin = (uint32_t)number_at(r, i, 7),
			.is_dropped = PQgetvalue(r, i, 8)[0] == 't',
			.is_in_primary_key = PQgetvalue(r, i, 13)[0] == 't',
			.has_missing = PQgetvalue(r, i, 9)[0] == 't',
			.missing =
				PQgetisnull(r, i, 10)
					? NULL
					: arena_strdup(arena,
						       PQgetvalue(r, i, 10))};
	for (int i = first; i < end; i++)
		for (int j = 0; j < HORIZON_AT; j++)
			t->signature = digest64_seed(
				PQgetvalue(r, i, j),
				(size_t)PQgetlength(r, i, j) + 1, t->signature);
	if (t->n) {
		const char *files = PQgetvalue(r, first, 4);
		t->files = digest64(files, strlen(files));
		t->storage = number_at(r, first, 5);
		t->horizon = (uint32_t)number_at(r, first, HORIZON_AT);
		t->key_by = (uint32_t)number_at(r, first, 6);
	}
}

static void leaves_of(const PGresult *r, uint32_t oid, bool is_two_way,
		      struct arena *arena, struct altered_table *t)
{
	int first = find_catalog_row(r, oid), end = first;

	while (end < PQntuples(r) && number_at(r, end, 0) == oid)
		end++;
	t->leaves = arena_alloc(arena, ((size_t)(end - first) + 1) *
					       sizeof *t->leaves);
	for (int i = first; i < end; i++) {
		const uint64_t one[] = {number_at(r, i, 1), number_at(r, i, 2)};
		const uint64_t file[] = {one[0], (uint32_t)one[1]};
		const bool is_leaf = PQgetvalue(r, i, 4)[0] == 't';
		const bool is_inverted =
			is_two_way && PQgetvalue(r, i, 5)[0] == 't';

		t->is_partitioned = true;
		if (is_leaf != is_inverted)
			t->leaves[t->n_leaves++] = (struct altered_leaf){
				.digest = digest64(one, sizeof one),
				.file_digest = digest64(file, sizeof file),
				.is_empty = PQgetvalue(r, i, 3)[0] == 't'};
	}
}

/* A partition without a page has no row. */
static int read_leaves(struct session *s, const struct altered_spec *p,
		       struct arena *arena, struct altered_table *list,
		       struct err *e)
{
	struct sql sql = {0};
	PGresult *r;

	/* clang-format off */
	pg_sql_add(&sql,
		"select c.oid, x.* from pg_class c left join lateral ("
			"select id, file, is_empty, is_leaf, is_inverted from ("
				"select l.oid::bigint, " LEAF_VERSION ", "
					"coalesce(pg_relation_size(l.oid), 0) = 0, true "
				"from pg_partition_tree(c.oid) join pg_class l on l.oid = relid "
				"where isleaf) a (id, file, is_empty, is_leaf) "
			"full join (select task, applied_index, true from {%s.%s} "
				"where cluster ~ '^partition ' and epoch = c.oid::bigint) "
				"b (id, file, is_inverted) using (id, file)) x on true "
		"where c.oid = any($1::oid[]) and c.relkind = 'p' "
		"order by c.oid::bigint, id desc",
		p->options->schema, CHECKPOINT_TABLE);
	/* clang-format on */
	const int error = ask_of_tables(s, p, sql.text, &r, e);

	sql_free(&sql);
	if (error)
		return error;
	for (size_t i = 0; i < p->n; i++)
		leaves_of(r, p->tables[i].oid, p->planned[i].is_two_way, arena,
			  &list[i]);
	PQclear(r);
	return 0;
}

int pg_altered_read(struct session *s, const struct altered_spec *p,
		    struct arena *arena, struct altered_table **out,
		    struct err *e)
{
	struct sql sql = {0};
	PGresult *r;

	columns_sql(p, &sql);
	int error = ask_of_tables(s, p, sql.text, &r, e);
	sql_free(&sql);
	if (error)
		return error;
	struct altered_table *list =
		arena_alloc(arena, (p->n + 1) * sizeof *list);
	for (size_t i = 0; i < p->n; i++) {
		list[i] = (struct altered_table){0};
		take_altered_table(r, p->tables[i].oid, arena, &list[i]);
	}
	PQclear(r);
	error = read_leaves(s, p, arena, list, e);
	if (!error)
		*out = list;
	return error;
}

/* -- what is remembered ---------------------------------------------------- */
static const struct altered_column *
find_altered_column(const struct altered_table *t, const char *name)
{
	for (size_t i = 0; i < t->n; i++)
		if (strcmp(t->columns[i].name, name) == 0)
			return &t->columns[i];
	return NULL;
}

/* Of all partitions, as a sum: that some came is seen without knowing the
 * others. A table that has none is not one that is not known. */
static uint64_t sum_of(const struct altered_table *t)
{
	uint64_t sum = t->is_partitioned;

	for (size_t i = 0; i < t->n_leaves; i++)
		sum += t->leaves[i].digest;
	return sum;
}

/* What comes into a partition that was made empty the stream tells. Rows that
 * came or went with a partition, or with its TRUNCATE, it does not. */
bool pg_altered_has_other_leaves(uint64_t was, const struct altered_table *now)
{
	uint64_t sum = sum_of(now), file_sum = now->is_partitioned;

	for (size_t i = 0; i < now->n_leaves; i++)
		file_sum += now->leaves[i].file_digest;
	for (size_t i = 0; was && sum != was && file_sum != was; i++) {
		if (i == now->n_leaves || !now->leaves[i].is_empty)
			return true;
		sum -= now->leaves[i].digest;
		file_sum -= now->leaves[i].file_digest;
	}
	return false;
}

struct position_shape pg_altered_shape(const struct altered_table *now,
				       const struct connector_table *t,
				       size_t n)
{
	uint16_t numbers[CHANGE_VALUES_MAX] = {0};
	struct position_shape shape = {
		.n = (uint32_t)n, .files = now->files, .leaves = sum_of(now)};

	for (size_t i = 0; i < n; i++) {
		const struct altered_column *c =
			find_altered_column(now, t->side->columns[i]);
		shape.n_live += !t->table->fields[i]->is_retired;
		if (!c)
			continue;
		const uint32_t one[] = {c->number, c->by};
		numbers[i] = c->number;
		/* Sums: names may have changed places. */
		shape.members += digest64(&c->number, sizeof c->number);
		shape.definition += digest64(one, sizeof one);
	}
	shape.columns = digest64(numbers, n * sizeof *numbers);
	return shape;
}

enum altered pg_altered_judge(const struct position_shape *was,
			      const struct position_shape *now,
			      const struct altered_table *table)
{
	/* What a field had that is retired since is not known any more: the
	 * side that lost it heals in any case. */
	if (!was->n || was->n_live != now->n_live)
		return ALTERED_NOT;
	if (was->members != now->members)
		return ALTERED_COLUMNS;
	if (was->columns != now->columns ||
	    pg_altered_has_other_leaves(was->leaves, table))
		return ALTERED_VALUES;
	/* A VACUUM FULL leaves other files alone, a NOT NULL another
	 * definition. */
	return was->definition != now->definition && was->files != now->files
		       ? ALTERED_VALUES
		       : ALTERED_NOT;
}
