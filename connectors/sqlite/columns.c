#include "connectors/sqlite/columns.h"

#include <stdio.h>
#include <string.h>
#include <strings.h>

#include "base/digest.h"
#include "connectors/common/constraint/slice.h"
#include "connectors/common/stream/layout.h"
#include "connectors/common/table/reshape.h"
#include "connectors/common/types/column_default.h"
#include "connectors/common/value/text.h"
#include "connectors/sqlite/key.h"
#include "proto/counter.h"
#include "proto/keyless.h"
#include "proto/lookup.h"

enum { TRIGGER_NAME_BYTES = 80 };

static const char list_words[] = " AFTER UPDATE OF ";

static bool carries(const struct connector_column *c,
		    const Synod__Definition__Field *field)
{
	return !sqlite_types_refuse(c->native, field->type, field->native);
}

static const struct layout_dialect dialect = {strcasecmp, carries};

struct connector_column sqlite_columns_describe(const struct table_column *c)
{
	const char *native = NULL;
	const enum value_type type = sqlite_types_of_column(c, &native);

	return (struct connector_column){
		.name = c->name,
		.type = type,
		.native = native,
		.declared = native == c->declared ? NULL : c->declared,
		.is_key = c->key_place > 0,
		.is_nullable = c->is_nullable && c->key_place == 0,
		.is_generated = c->is_generated,
		.preset = c->preset};
}

static struct layout layout_of(const struct connector_table *ct,
			       const struct table *table, struct arena *arena)
{
	const struct layout empty = {.table = ct, .dialect = &dialect};
	struct layout l = layout_begin(&empty, table->n, arena);

	for (; l.n < table->n; l.n++)
		l.columns[l.n].column =
			sqlite_columns_describe(&table->columns[l.n]);
	return l;
}

/* -- the trigger ----------------------------------------------------------- */
/* RENAME COLUMN turns the backticks into double quotes, which shows even a
 * rename that was undone. */
static void put_listed_name(struct sql *s, const char *before, const char *name)
{
	sql_add(s, "%s`", before);
	for (const char *c = name; *c; c++)
		sql_add(s, "%c%s", *c, *c == '`' ? "`" : "");
	sql_add(s, "`");
}

static void put_trigger(struct sql *s, const struct connector_table *ct,
			const struct table *table, int n_altered)
{
	struct value_buf buf = {0};
	struct arena arena;

	arena_init(&arena, 4096);
	struct layout l = layout_of(ct, table, &arena);

	layout_accept(&l);
	l.version = (uint64_t)n_altered;
	layout_write(&l, &buf);
	for (size_t i = 0; i < table->n; i++)
		put_listed_name(s, i ? ", " : list_words,
				table->columns[i].name);
	sqlite_sql_add(s, " ON {%s}", table->name);
	sql_add(s, " WHEN 0 BEGIN SELECT '\\x");
	for (size_t i = 0; i < buf.len; i++)
		sql_add(s, "%02x", buf.data[i]);
	sql_add(s, "'; END");
	value_buf_free(&buf);
	arena_free(&arena);
}

void sqlite_columns_trigger(struct sql *s, const struct connector_table *ct,
			    const struct table *table)
{
	put_trigger(s, ct, table, 0);
}

/* The comparison of one table with its trigger. */
struct alteration {
	struct capture_handle *h;
	struct captured *captured;
	struct arena *arena;
	struct table table;
	struct layout was, now;
	const char **names; /* that the columns of `was` have in the list */
	bool *was_renamed;  /* for each of them, even if that was undone */
	size_t n_renamed_back;
	uint32_t table_id; /* in the triggers' names; 0: the table has none */
	int n_altered; /* the least number of ALTERs since their installation */
	bool has_reused_name;
};

/* The next quoted name; NULL if there is none. */
static const char *take_name(const char **at, struct arena *arena)
{
	const char *c = *at + strspn(*at, ", ");
	struct value_buf name = {0};
	const char quote = *c++;

	if (quote != '"' && quote != '`')
		return NULL;
	for (; *c && (c[0] != quote || c[1] == quote); c += 1 + (*c == quote))
		value_buf_put(&name, c, 1);
	*at = c + (*c != 0);
	value_buf_put(&name, "", 1);
	return (const char *)value_buf_end(&name, arena).data;
}

static bool parse_trigger(struct alteration *x, const char *sql)
{
	const char *at = strstr(sql, list_words), *hex = strrchr(sql, '\\');
	struct bytes stored;

	x->was = x->now;
	x->n_renamed_back = 0;
	if (!at || !hex ||
	    text_read_bytes(
		    (struct bytes){(const uint8_t *)hex, strcspn(hex, "'")},
		    x->arena, &stored) ||
	    !layout_read(&x->was, stored, x->arena))
		return false;
	at += strlen(list_words);
	x->names = arena_zero(x->arena, x->was.n, sizeof *x->names);
	x->was_renamed = arena_zero(x->arena, x->was.n, sizeof(bool));
	for (size_t i = 0; i < x->was.n; i++) {
		x->names[i] = take_name(&at, x->arena);
		if (!x->names[i])
			return false;
		x->was_renamed[i] = at[-1] == '"';
		x->n_renamed_back +=
			x->was_renamed[i] &&
			strcmp(x->names[i], x->was.columns[i].column.name) == 0;
	}
	x->now.version = digest64(stored.data, stored.len);
	return true;
}

static bool read_trigger_of(struct alteration *x, uint32_t table_id)
{
	struct listed trigger = {0};
	char prefix[64];

	(void)snprintf(prefix, sizeof prefix, "_synod_%lld_t%u_",
		       (long long)x->h->triggers.id, table_id);
	/* The names of shape triggers sort last. */
	while (sqlite_listing_next(&x->h->triggers.listing, prefix, &trigger))
		if (strcasecmp(trigger.table, x->table.name) == 0 &&
		    parse_trigger(x, trigger.sql)) {
			x->table_id = table_id;
			return true;
		}
	return false;
}

/* False: the table is new, was rebuilt, or has triggers of an older release. */
static bool read_trigger(struct alteration *x)
{
	const Synod__Definition__Table *t = x->now.table->table;
	bool is_read = read_trigger_of(x, t->id);

	for (size_t i = t->n_predecessor_ids; !is_read && i-- > 0;)
		is_read = read_trigger_of(x, t->predecessor_ids[i]);
	return is_read;
}

static const char *name_shape_trigger(const struct alteration *x,
				      uint64_t digest)
{
	char *name = arena_alloc(x->arena, TRIGGER_NAME_BYTES);

	(void)snprintf(name, TRIGGER_NAME_BYTES,
		       "_synod_%lld_t%u_shape_%016llx",
		       (long long)x->h->triggers.id, x->table_id,
		       (unsigned long long)digest);
	return name;
}

/* Returns the text of the trigger for a reported shape, or NULL. */
static const char *find_shape_trigger(const struct alteration *x,
				      uint64_t digest)
{
	struct listed trigger;

	return sqlite_listing_find(&x->h->triggers.listing,
				   name_shape_trigger(x, digest), &trigger)
		       ? trigger.sql
		       : NULL;
}

/* -- identity -------------------------------------------------------------- */
static bool is_renamed(const struct alteration *x, size_t i)
{
	return strcasecmp(x->names[i], x->was.columns[i].column.name) != 0;
}

/* No ALTER changes a column's type or default. */
static bool may_be(const struct alteration *x, size_t i,
		   const struct connector_column *c)
{
	const struct connector_column *old = &x->was.columns[i].column;

	return strcasecmp(x->names[i], c->name) == 0 &&
	       strcmp(old->native, c->native) == 0 &&
	       strcmp(old->preset ? old->preset : "",
		      c->preset ? c->preset : "") == 0;
}

/* A dropped column stays in the list, so its name is there twice once another
 * column has taken it. Returns the index from which the search continues:
 * columns keep their order, and new ones come last. */
static size_t link_column(const struct alteration *x, struct layout_column *c,
			  size_t from)
{
	size_t found = x->was.n, n_renamed = 0;

	for (size_t i = from; i < x->was.n; i++) {
		if (!may_be(x, i, &c->column))
			continue;
		if (n_renamed == 0)
			found = i;
		n_renamed += is_renamed(x, i);
	}
	c->link.identity = n_renamed > 1 ? SHAPE_UNKNOWN : SHAPE_NEW;
	if (found < x->was.n && n_renamed <= 1)
		c->previous = &x->was.columns[found];
	return found + 1;
}

/* The default of a column never changes. Its affinity converts some literals.
 */
static void set_initial(const struct alteration *x, struct connector_column *c)
{
	char literal[256];
	size_t len = 0;

	if (c->is_generated)
		return;
	if (!preset_is(c)) {
		layout_set_initial(c, NULL, x->arena);
		return;
	}
	if ((c->type != VALUE_TEXT && c->type != VALUE_INT64) ||
	    !preset_literal(c, literal, sizeof literal))
		return;
	if (c->type == VALUE_TEXT) {
		for (const char *at = literal + 1; at[1]; at++) {
			literal[len++] = *at;
			at += *at == '\'';
		}
		literal[len] = 0;
	}
	layout_set_initial(c, literal, x->arena);
}

/* Returns the least number of statements that lead from `was` to `now`. */
static int link_columns(struct alteration *x)
{
	size_t from = 0, n = x->was.n + 2 * x->n_renamed_back;

	for (size_t i = 0; i < x->now.n; i++) {
		struct layout_column *c = &x->now.columns[i];

		from = link_column(x, c, from);
		if (!c->previous) {
			set_initial(x, &c->column);
			n++;
		} else if (!is_renamed(x, from - 1)) {
			n--;
		} else if (c->previous->field &&
			   layout_find(&x->now, c->previous->column.name)) {
			x->has_reused_name = true;
		}
	}
	/* Two of them may have had each other's name meanwhile. */
	x->has_reused_name |= x->n_renamed_back > 1;
	layout_succeed(&x->was, &x->now, x->arena);
	return (int)n;
}

/*
 * If the definition has followed a shape since the triggers were installed,
 * links the columns to that shape instead.
 */
static void link_to_followed_shape(struct alteration *x)
{
	const struct connector_table *ct = x->now.table;
	const char *sql = find_shape_trigger(x, ct->side->shape_digest);

	if (!sql)
		return;
	x->now = layout_of(ct, &x->table, x->arena);
	if (!parse_trigger(x, sql))
		return;
	layout_accept(&x->was);
	const int n = (int)x->was.version + link_columns(x);

	if (n > x->n_altered)
		x->n_altered = n;
}

/* Only rebuilding a table changes its key or a type. */
static void link_names(struct alteration *x)
{
	const struct captured *t = x->captured;

	x->now = layout_of(x->now.table, &x->table, x->arena);
	layout_adopt(&x->now, 0);
	for (size_t i = 0; t->declared && i < x->now.n; i++) {
		struct layout_column *c = &x->now.columns[i];

		if (c->field && strcasecmp(x->table.columns[i].declared,
					   t->declared[c->field - 1]) != 0)
			x->now.is_changed = c->link.is_retyped = true;
	}
	if (x->table.n_key && !t->ct.side->has_old_key &&
	    sqlite_key_check(slice_widen(&t->ct, 1, x->arena), &x->table, NULL))
		x->now.is_changed = x->now.is_key_changed = true;
}

/* No statement may name a column that Synod has yet to add. */
static void hide_expected(const struct alteration *x)
{
	struct connector_table *ct = &x->captured->ct;
	struct arena *arena = &x->h->arena;

	for (size_t i = 0; i < ct->table->n_fields; i++) {
		if (ct->table->fields[i]->is_retired ||
		    !layout_is_expected(&x->now, i))
			continue;
		Synod__Definition__Table *t =
			arena_copy(arena, ct->table, sizeof *t);

		t->fields = arena_copy(arena, t->fields,
				       t->n_fields * sizeof(void *));
		t->fields[i] =
			arena_copy(arena, t->fields[i], sizeof *t->fields[i]);
		t->fields[i]->is_retired = true;
		ct->table = t;
	}
}

/* -- the check ------------------------------------------------------------- */
/* Starts a comparison, with the table's current columns. */
static int read_table(struct alteration *x, const struct connector_table *ct,
		      struct err *e)
{
	struct capture_handle *h = x->h;
	int rc =
		sqlite_listing_read(&h->triggers.listing, &h->db, "trigger", e);

	*x = (struct alteration){
		.h = h, .captured = x->captured, .arena = x->arena};
	if (rc == 0)
		rc = sqlite_table_read(&h->db, ct->side->table, x->arena,
				       &x->table, e);
	if (rc == 0)
		x->now = layout_of(ct, &x->table, x->arena);
	return rc;
}

/* Afterwards, now.is_changed says whether the shape has to be reported. */
static int compare_table(struct alteration *x, const struct connector_table *ct,
			 struct err *e)
{
	const int rc = read_table(x, ct, e);

	if (rc)
		return rc;
	if (read_trigger(x)) {
		x->n_altered = link_columns(x);
		/* The other triggers read a row by the old names. */
		x->captured->has_wrong_records |= x->has_reused_name;
		link_to_followed_shape(x);
	}
	if (!x->now.is_changed)
		link_names(x);
	(void)layout_review(&x->now);
	return 0;
}

static bool needs_shape_trigger(const struct alteration *x)
{
	return x->now.is_changed && x->table_id &&
	       !find_shape_trigger(x, layout_digest(&x->now));
}

/*
 * Ends the caller's transaction and commits a trigger for the current shape.
 * The table may be altered in between, so it is compared again under the lock.
 */
static int create_shape_trigger(struct alteration *x, struct err *e)
{
	struct db *db = &x->h->db;
	struct sql s = {0};

	sqlite_db_rollback(db);
	sqlite_listing_clear(&x->h->triggers.listing);
	int rc = sqlite_db_begin(db, e);

	if (rc == 0)
		rc = compare_table(x, x->now.table, e);
	if (rc == ERR_NOTFOUND || (rc == 0 && !x->now.is_changed))
		rc = err_set(e, ERR_BUSY,
			     "the schema is changing; Synod will retry");
	if (rc == 0 && needs_shape_trigger(x)) {
		sqlite_sql_add(&s, "CREATE TRIGGER {%s}",
			       name_shape_trigger(x, layout_digest(&x->now)));
		put_trigger(&s, x->now.table, &x->table, x->n_altered);
		rc = sqlite_db_exec(db, s.text, e);
	}
	if (rc == 0)
		rc = sqlite_db_commit(db, e);
	sqlite_db_rollback(db);
	sql_free(&s);
	/* A power failure must not undo a shape that has been reported. */
	return rc ? rc : sqlite_db_sync(db, e);
}

/* Returns as sqlite_columns_check does. */
static int check_table(struct capture_handle *h, size_t i, struct arena *arena,
		       struct err *e)
{
	struct alteration x = {
		.h = h, .captured = &h->tables[i], .arena = arena};
	int rc = compare_table(&x, &h->setup.tables[i], e);

	if (rc == 0 && needs_shape_trigger(&x))
		rc = create_shape_trigger(&x, e);
	if (rc)
		return rc == ERR_NOTFOUND ? 0 : rc;
	if (x.now.is_changed)
		return layout_report(&x.now, &x.now, &h->setup, e);
	hide_expected(&x);
	x.captured->n_altered = x.n_altered;
	return x.n_altered;
}

int sqlite_columns_check(struct capture_handle *h, struct err *e)
{
	struct arena arena;
	int n = 0, rc = 0;

	if (!h->triggers.tracks_columns)
		return 0;
	arena_init(&arena, 4096);
	for (size_t i = 0; rc >= 0 && i < h->n_tables; i++) {
		arena_clear(&arena);
		rc = check_table(h, i, &arena, e);
		n += rc;
	}
	arena_free(&arena);
	return rc < 0 ? rc : n;
}

/* -- records of the wrong column ------------------------------------------- */
/*
 * Appends a condition for the records that may have been written while another
 * column had the former name of this one. A replicated column has no value in
 * the records from that time. An excluded one leaves no such trace, and neither
 * does a masked one that has taken part in a swap.
 */
static void put_suspects(struct sql *s, const struct alteration *x,
			 size_t column)
{
	const Synod__Definition__Side *side = x->now.table->side;
	const char *name = x->was.columns[column].column.name;
	bool is_all = lookup_is_ignored(side, name);

	sql_add(s, "'" TRIGGERS_UNTOLD "' IN (NULL");
	for (size_t i = 0; i < x->was.n; i++) {
		const uint32_t field = x->was.columns[i].field;

		if (i == column || !x->was_renamed[i])
			continue;
		if (!field || reshape_mapping(side, field - 1))
			is_all = true;
		else
			sql_add(s, ", c%u", field - 1);
	}
	sql_add(s, ") OR %d", is_all);
}

static int erase_column(const struct alteration *x, size_t column,
			struct err *e)
{
	const struct connector_table *ct = x->now.table;
	const uint32_t field = x->was.columns[column].field - 1;
	struct sql s = {0};

	/* The current row cannot supply a row's identity or an increment. */
	if (field >= ct->table->n_fields || keyless_is(ct->table) ||
	    ct->table->fields[field]->is_key ||
	    counter_is(ct->table->fields[field]))
		return 0;
	sql_add(&s,
		"UPDATE \"_synod_%lld_change\" SET c%u = '" TRIGGERS_UNTOLD "'",
		(long long)x->h->triggers.id, field);
	if (sqlite_triggers_tell(ct))
		sql_add(&s, ", b%u = '" TRIGGERS_UNTOLD "'", field);
	sql_add(&s, " WHERE tab = %u AND (", ct->table->id);
	put_suspects(&s, x, column);
	sql_add(&s, ")");
	const int rc = sqlite_db_exec(&x->h->db, s.text, e);

	sql_free(&s);
	return rc;
}

int sqlite_columns_erase_suspects(struct capture_handle *h,
				  const struct captured *t, struct arena *arena,
				  struct err *e)
{
	struct alteration x = {.h = h, .arena = arena};

	/* It takes one statement to free a name and another to reuse it. */
	if (t->n_altered < 2)
		return 0;
	int rc = read_table(&x, &t->ct, e);

	if (rc || !read_trigger_of(&x, t->ct.table->id))
		return rc;
	for (size_t i = 0; rc == 0 && i < x.was.n; i++)
		if (x.was.columns[i].field && x.was_renamed[i])
			rc = erase_column(&x, i, e);
	return rc;
}
