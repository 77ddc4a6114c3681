/* A row that gets another key, or whose place another one has taken: what
 * refers to it goes along (docs/internals/databases.md 5). The server does it
 * for a foreign key that says ON UPDATE CASCADE, whoever may look at the table.
 * For others, and where there is a row of the new key already, we do; that
 * takes an account that may change all tables of the database, for others it
 * does not see. */
#include <string.h>

#include "connectors/mysql/apply.h"
#include "connectors/mysql/preflight.h"
#include "proto/definition.pb-c.h"

struct my_apply_reference {
	const char *table; /* in the same database */
	size_t n;
	const char **columns;
	size_t *places; /* of what they refer to, in the key; from 0 */
};

enum reference_column {
	COLUMN_NAME,
	COLUMN_TABLE,
	COLUMN_CASCADES,
	COLUMN_MINE,
	COLUMN_THEIRS
};

/* -- what refers to the table ---------------------------------------------- */
static size_t place_in_key(const struct my_apply_target *t, const char *name)
{
	size_t place = 0;

	for (size_t i = 0; i < t->table->table->n_fields; i++) {
		if (!t->table->table->fields[i]->is_key)
			continue;
		if (strcasecmp(t->columns[i]->name, name) == 0)
			return place;
		place++;
	}
	return SIZE_MAX;
}

static bool is_next_key(const struct my_apply_reference *last, const char *name,
			MYSQL_ROW row)
{
	return !last || strcmp(last->table, row[COLUMN_TABLE]) != 0 ||
	       strcmp(name, row[COLUMN_NAME]) != 0;
}

/* A foreign key that refers to other columns, too, is left to the server. */
static void drop_others(struct my_apply_heirs *x)
{
	size_t n = 0;

	for (size_t i = 0; i < x->n; i++) {
		bool is_ours = true;
		for (size_t j = 0; j < x->list[i].n; j++)
			is_ours &= x->list[i].places[j] != SIZE_MAX;
		if (is_ours)
			x->list[n++] = x->list[i];
	}
	x->n = n;
}

static void take_references(struct apply_handle *h, struct my_apply_target *t,
			    MYSQL_RES *rows)
{
	struct arena *arena = &h->schema_arena;
	size_t most = (size_t)mysql_num_rows(rows) + 1;
	struct my_apply_heirs *x = &t->heirs;
	struct my_apply_reference *last = NULL;
	const char *name = "";

	x->list = arena_alloc(arena, most * sizeof *x->list);
	for (MYSQL_ROW row; (row = mysql_fetch_row(rows));) {
		if (is_next_key(last, name, row)) {
			last = &x->list[x->n++];
			*last = (struct my_apply_reference){
				.table = arena_strdup(arena, row[COLUMN_TABLE]),
				.columns = arena_alloc(
					arena, most * sizeof *last->columns),
				.places = arena_alloc(
					arena, most * sizeof *last->places)};
			name = arena_strdup(arena, row[COLUMN_NAME]);
		}
		x->is_bound |= row[COLUMN_CASCADES][0] == '0';
		last->places[last->n] = place_in_key(t, row[COLUMN_THEIRS]);
		last->columns[last->n++] =
			arena_strdup(arena, row[COLUMN_MINE]);
	}
	drop_others(x);
}

/* When the first key changes: to ask for it makes the server open all tables of
 * the database. */
static int read_references(struct apply_handle *h, struct my_apply_target *t,
			   struct err *e)
{
	const struct my_preflight p = {.session = &h->session};
	const struct my_schema_table whole = {.database = t->schema.database};
	MYSQL_RES *rows;

	int error =
		my_preflight_may(&p, "UPDATE", &whole, &t->heirs.may_update, e);
	if (error || !t->heirs.may_update) {
		t->heirs.is_read = !error;
		return error;
	}
	error = my_session_queryf(
		&h->session, &rows, e,
		"SELECT k.constraint_name, k.table_name, r.update_rule = "
		"'CASCADE' AND k.table_name <> k.referenced_table_name, "
		"k.column_name, k.referenced_column_name FROM "
		"information_schema.key_column_usage k JOIN "
		"information_schema.referential_constraints r ON "
		"r.constraint_schema = k.constraint_schema AND "
		"r.constraint_name = k.constraint_name AND r.table_name = "
		"k.table_name WHERE k.table_schema = {'%s'} AND "
		"r.constraint_schema = {'%s'} AND k.referenced_table_schema = "
		"{'%s'} AND k.referenced_table_name = {'%s'} ORDER BY 2, 1, "
		"k.ordinal_position",
		t->schema.database, t->schema.database, t->schema.database,
		t->schema.name);
	if (error)
		return error;
	take_references(h, t, rows);
	mysql_free_result(rows);
	t->heirs.is_read = true;
	return 0;
}

/* -- the statements -------------------------------------------------------- */
struct heir {
	struct my_apply_writing *w;
	const struct my_apply_target *t;
	size_t row;
	struct bytes old, now;
};

static struct sql *begin_step(const struct heir *x)
{
	struct apply_handle *h = x->w->h;

	my_apply_run_step(h, &(struct my_apply_sent){.step = MY_STEP_ROWS,
						     .row = x->row,
						     .may_warn = true});
	return &h->packet;
}

/* Is there a row of the new key? It stays until we are done. */
static int ask_for_heir(const struct heir *x, struct err *e)
{
	struct sql *sql = begin_step(x);

	my_sql_add(sql, "SELECT COUNT(*) INTO @synod_heir FROM {%s.%s} WHERE ",
		   x->t->schema.database, x->t->schema.name);
	int error = my_apply_sql_key(x->t, x->now, sql, e);
	sql_add(sql, " FOR UPDATE");
	return error;
}

static void begin_update(const struct heir *x, const char *table,
			 struct sql *sql)
{
	const struct my_flavour *flavour = &x->w->h->session.flavour;

	my_sql_add(sql, "%s {%s.%s} SET ",
		   x->t->heirs.is_bound ? my_flavour_unchecked(flavour)
					: "UPDATE",
		   x->t->schema.database, table);
}

static int give_new_key(const struct heir *x, struct err *e)
{
	struct sql *sql = begin_step(x);
	size_t place = 0;
	int error = 0;

	begin_update(x, x->t->schema.name, sql);
	for (size_t i = 0; i < x->t->table->table->n_fields && !error; i++) {
		if (!x->t->table->table->fields[i]->is_key)
			continue;
		sql_comma(sql, place);
		my_sql_add(sql, "{%s} = ", x->t->columns[i]->name);
		error = my_apply_sql_key_part(x->t, x->now, place++, sql, e);
	}
	sql_add(sql, " WHERE ");
	if (!error)
		error = my_apply_sql_key(x->t, x->old, sql, e);
	if (!x->t->table->table->keeps_deleted)
		sql_add(sql, " AND @synod_heir = 0");
	return error;
}

/* "f = 1, g = 2": what refers to the row, as the key has it. */
static int list_references(const struct heir *x,
			   const struct my_apply_reference *r, bool is_old,
			   struct err *e)
{
	struct sql *sql = &x->w->h->packet;
	const char *between = is_old ? " AND " : ", ";
	struct bytes key = is_old ? x->old : x->now;
	int error = 0;

	for (size_t i = 0; i < r->n && !error; i++) {
		my_sql_add(sql, "%s{%s} = ", i ? between : "", r->columns[i]);
		error = my_apply_sql_key_part(x->t, key, r->places[i], sql, e);
	}
	return error;
}

static int move_referrers(const struct heir *x, bool is_rename, struct err *e)
{
	const struct my_apply_heirs *all = &x->t->heirs;
	int error = 0;

	for (size_t i = 0; i < all->n && !error; i++) {
		struct sql *sql = begin_step(x);
		begin_update(x, all->list[i].table, sql);
		error = list_references(x, &all->list[i], false, e);
		sql_add(sql, " WHERE ");
		if (!error)
			error = list_references(x, &all->list[i], true, e);
		if (!is_rename || !all->is_bound)
			sql_add(sql, " AND @synod_heir > 0");
	}
	return error;
}

static int delete_row(const struct heir *x, bool is_rename, struct err *e)
{
	struct sql *sql = begin_step(x);

	my_apply_sql_delete(x->t, sql);
	sql_add(sql, " WHERE ");
	int error = my_apply_sql_key(x->t, x->old, sql, e);
	if (is_rename)
		sql_add(sql, " AND @synod_heir > 0");
	return error;
}

int my_apply_heir(struct my_apply_writing *w, struct my_apply_target *t,
		  size_t row, struct err *e)
{
	const struct change *c = &w->g->rows[row].change;
	bool is_rename = c->op == CHANGE_MOVE;
	const struct heir x = {.w = w,
			       .t = t,
			       .row = row,
			       .old = is_rename ? c->old_key : c->key,
			       .now = is_rename ? c->key : c->heir};
	int error = t->heirs.is_read || w->h->setup.is_replica_mode
			    ? 0
			    : read_references(w->h, t, e);

	if (!error)
		error = ask_for_heir(&x, e);
	if (!error && is_rename)
		error = give_new_key(&x, e);
	if (!error)
		error = move_referrers(&x, is_rename, e);
	/* Where rows are kept, a key that is taken is refused. */
	if (error || t->table->table->keeps_deleted)
		return error;
	return delete_row(&x, is_rename, e);
}

/* -- what a DELETE would take along ---------------------------------------- */
#define NAME_SQL(name) "'`', REPLACE(" name ", '`', '``'), '`'"

/* The condition of a row p; "": nothing refers to the table. Not every account
 * sees what a foreign key does, so all count. A row that refers to itself binds
 * nothing. */
static int read_bound(struct apply_handle *h, struct my_apply_target *t,
		      struct err *e)
{
	struct sql sql;
	MYSQL_RES *rows;

	sql_init(&sql);
	sql_add(&sql,
		"SELECT CONCAT(%s, '.', %s), GROUP_CONCAT('c.', %s ORDER BY "
		"ordinal_position), GROUP_CONCAT('p.', %s ORDER BY "
		"ordinal_position), IF(MIN(table_schema = "
		"referenced_table_schema AND BINARY table_name = "
		"referenced_table_name), GROUP_CONCAT('c.', %s ORDER BY "
		"ordinal_position), NULL) FROM "
		"information_schema.key_column_usage WHERE "
		"referenced_table_schema = ",
		NAME_SQL("table_schema"), NAME_SQL("table_name"),
		NAME_SQL("column_name"), NAME_SQL("referenced_column_name"),
		NAME_SQL("referenced_column_name"));
	my_sql_text(&sql, t->schema.database);
	sql_add(&sql, " AND BINARY referenced_table_name = ");
	my_sql_text(&sql, t->schema.name);
	sql_add(&sql, " GROUP BY table_schema, table_name, constraint_name");
	int error = my_session_query(&h->session, sql.text, &rows, e);
	sql_clear(&sql);
	for (MYSQL_ROW row; !error && (row = mysql_fetch_row(rows));) {
		sql_add(&sql, "%sEXISTS (SELECT 1 FROM %s c WHERE (%s) = (%s)",
			sql.len ? " OR " : "", row[0], row[1], row[2]);
		if (row[3])
			sql_add(&sql, " AND NOT ((%s) <=> (%s))", row[3],
				row[2]);
		sql_add(&sql, ")");
	}
	if (!error) {
		if (!t->bound || strcmp(t->bound, sql.text) != 0)
			t->bound = arena_strdup(&h->schema_arena, sql.text);
		t->is_bound_fresh = true;
		mysql_free_result(rows);
	}
	sql_free(&sql);
	return error;
}

/* Behind the lock nobody begins to refer to them, and the session reads what is
 * committed. */
static int ask_bound(const struct heir *x, const char *keys, struct err *e)
{
	struct sql *sql = begin_step(x), question;
	char found[4];

	my_sql_add(sql,
		   "SELECT COUNT(*) INTO @synod_heir FROM {%s.%s} WHERE %s FOR "
		   "UPDATE",
		   x->t->schema.database, x->t->schema.name, keys);
	int error = my_apply_run_flush(x->w, e);
	if (error)
		return error;
	sql_init(&question);
	my_sql_add(&question,
		   "SELECT COUNT(*) > 0 FROM {%s.%s} p WHERE (%s) AND (%s)",
		   x->t->schema.database, x->t->schema.name, keys, x->t->bound);
	error = my_session_text(&x->w->h->session, question.text, found,
				sizeof found, e);
	sql_free(&question);
	return error ? error : found[0] == '1';
}

/* A key that no column holds is left to the DELETE, which refuses it. */
int my_apply_is_bound(struct my_apply_writing *w, struct my_apply_target *t,
		      size_t first, size_t n, struct err *e)
{
	struct sql keys = {0};
	int rc = 0;

	for (size_t i = first; i < first + n; i++) {
		const struct change *c = &w->g->rows[i].change;
		const size_t len = keys.len;

		if (!change_is_removal(c))
			continue;
		sql_add(&keys, "%s", len ? " OR " : "");
		if (my_apply_sql_key(t, c->key, &keys, e))
			sql_cut(&keys, len);
	}
	if (keys.len && !t->is_bound_fresh)
		rc = read_bound(w->h, t, e);
	if (keys.len && rc == 0 && t->bound[0])
		rc = ask_bound(&(struct heir){.w = w, .t = t, .row = first},
			       keys.text, e);
	sql_free(&keys);
	return rc;
}
