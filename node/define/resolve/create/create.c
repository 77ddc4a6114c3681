/* Derives the columns, types and keys of missing tables, and orders their
 * creation by foreign keys. */
#include "node/define/resolve/create/create.h"

#include <string.h>
#include <strings.h>

#include "connectors/common/constraint/foreign_key.h"
#include "connectors/common/constraint/slice.h"
#include "connectors/common/schema/writer.h"
#include "connectors/common/sql/create.h"
#include "connectors/common/sql/online.h"
#include "connectors/common/tracking/tracking.h"
#include "connectors/interface/connector.h"
#include "connectors/interface/declared_types.h"
#include "node/define/common/lend.h"
#include "node/define/common/table_pair.h"
#include "node/define/resolve/table/table.h"
#include "proto/lookup.h"

/* -- one table ------------------------------------------------------------- */

const char *table_target_column(const struct table_work *w,
				const struct connector_column *c,
				const char *from, const char *into)
{
	const struct define_table *t = w->text;

	for (size_t i = 0; i < t->n_keys + t->n_fields; i++) {
		const struct define_field *f =
			i < t->n_keys ? &t->keys[i] : &t->fields[i - t->n_keys];
		bool is_constant = define_constant(w->sync, f);
		const char *here =
			f->is_all ? NULL
				  : define_column(f, is_constant ? into : from,
						  NULL);
		if (here && strcasecmp(here, c->name) == 0)
			return is_constant ? NULL
					   : define_column(f, into, NULL);
	}
	if (c->is_key)
		return c->name;
	return define_takes_unlisted(t) && !define_excludes_column(t, c->name)
		       ? c->name
		       : NULL;
}

/* Returns the source's replicated columns, with their new names in `there`. */
static struct connector_schema take_columns(struct table_work *w,
					    const struct table_side *from,
					    const struct table_side *into,
					    const char **there)
{
	struct connector_schema out = from->schema;

	out.columns =
		arena_alloc(w->c->arena, (out.n + 1) * sizeof out.columns[0]);
	out.n = 0;
	for (size_t i = 0; i < from->schema.n; i++) {
		const struct connector_column *c = &from->schema.columns[i];
		const char *name =
			c->is_generated ? NULL
					: table_target_column(w, c, from->name,
							      into->name);
		if (!name)
			continue;
		there[out.n] = name;
		out.columns[out.n++] = *c;
	}
	return out;
}

/*
 * Should this key be auto-generated in a site's new table? A site inserts rows
 * too, and gets a key range only for a generated key
 * (connectors/common/constraint/key_ranges.h). A 32-bit key has too few values
 * for many sites.
 */
static bool is_counted_there(const struct table_work *w,
			     const struct table_side *from,
			     const struct table_side *into,
			     const struct connector_column *c)
{
	return w->sync->is_two_way && into->connection->definition->list[0] &&
	       table_count_keys(&from->schema) == 1 && c->is_key &&
	       c->is_counted && c->type == VALUE_INT64 &&
	       table_takes_long(from->connection->connector->kind, c->native);
}

static bool is_mapped(const struct table_work *w, const char *column,
		      const char *from, const char *into)
{
	const struct define_table *t = w->text;

	for (size_t i = 0; i < t->n_keys + t->n_fields; i++) {
		const struct define_field *f =
			i < t->n_keys ? &t->keys[i] : &t->fields[i - t->n_keys];
		const char *here =
			f->is_all ? NULL : define_column(f, from, NULL);
		if (here && strcasecmp(here, column) == 0)
			return define_mapping(w->sync, f, into, true) ||
			       define_mapping(w->sync, f, from, false);
	}
	return false;
}

/*
 * Removes the length limit of text columns that an expression transforms,
 * because the length of the result is unknown.
 */
static struct connector_schema widen_mapped(struct table_work *w,
					    struct connector_schema s,
					    const char *from, const char *into)
{
	s.columns = arena_copy(w->c->arena, s.columns,
			       (s.n + 1) * sizeof s.columns[0]);
	for (struct connector_column *c = s.columns; c < s.columns + s.n; c++) {
		const char *type = declared_type(c);

		if (c->type != VALUE_TEXT || !strchr(type, '(') ||
		    !is_mapped(w, c->name, from, into))
			continue;
		c->native = "text";
		c->declared = NULL;
	}
	return s;
}

/*
 * A client that creates the table chooses its types from the values. Until the
 * table exists, text stands in for a type that cannot be derived.
 */
static void assume_text(struct table_work *w, const struct table_side *from,
			const struct table_side *into,
			struct connector_schema *s)
{
	const struct compile_connection *k = into->connection;

	if (!w->c->env->n_prepared ||
	    !create_was_made(w->c->env, k->definition, into->lacks,
			     w->c->arena))
		return;
	for (struct connector_column *c = s->columns; c < s->columns + s->n;
	     c++) {
		const struct connector_schema one = {.columns = c, .n = 1};

		if (create_schema(k->connector,
				  from->connection->connector->kind, &one,
				  w->c->arena, &(struct err){0}))
			continue;
		c->type = VALUE_TEXT;
		c->native = "text";
		c->declared = NULL;
	}
}

static bool has_condition(const struct define_where *w, const char *connection)
{
	for (size_t i = 0; i < w->n_conditions; i++)
		if (strcmp(w->conditions[i].connection, connection) == 0)
			return true;
	return false;
}

static bool is_cleared_by_rule(const struct define_sync *s, const char *column)
{
	for (size_t i = 0; i < s->n_quality; i++)
		for (size_t j = 0; j < s->quality[i].n_fields; j++)
			if (strcasecmp(s->quality[i].fields[j].text, column) ==
			    0)
				return true;
	return false;
}

static struct table_pair pair_of_lack(const struct table_work *w,
				      const struct missing_table *l)
{
	const struct ddl_writer to = {.dialect = l->into->connector->kind,
				      .arena = w->c->arena};
	const char *from = l->from->definition->name,
		   *into = l->into->definition->name;
	const bool is_one_way = !w->sync->is_two_way,
		   has_filter = has_condition(&w->text->where, from);
	const bool is_same_name =
		l->from->connector->kind == to.dialect &&
		strcmp(writer_path(&to, l->was),
		       writer_path(&to, l->schema.table)) == 0;
	struct table_pair out = {
		.source = l->was,
		.target = is_same_name ? l->was : l->schema.table,
		.columns = arena_zero(to.arena, l->source.n + 1,
				      sizeof *out.columns),
		.n_columns = l->source.n,
		.is_filtered =
			is_one_way &&
			(has_filter || has_condition(&w->text->holds, into)),
		.keeps_deleted =
			is_one_way &&
			(define_keeps_deleted(w->sync, w->text) ||
			 tracking_marks_deletes(l->into->definition) ||
			 (has_filter && w->text->where.on_leave == LEAVE_KEEP)),
		.is_shared = l->slice.n_constants > 0};

	for (size_t i = 0; i < out.n_columns; i++)
		out.columns[i] = (struct column_pair){
			.source = l->columns[i],
			.target = l->schema.columns[l->slice.n_constants + i]
					  .name,
			.is_transformed =
				is_mapped(w, l->columns[i], from, into) ||
				is_cleared_by_rule(w->sync, l->columns[i])};
	return out;
}

/* Derives the new table's columns and their types from the source's. */
static int take_schema(struct table_work *w, const struct table_side *from,
		       const struct table_side *into, struct missing_table *out,
		       struct err *e)
{
	struct arena *arena = w->c->arena;
	size_t bytes = (from->schema.n + 1) * sizeof(char *);
	const char **there = arena_alloc(arena, bytes);
	const struct connector_schema here = take_columns(w, from, into, there);

	if (!into->connection->connector->alter.run)
		return err_set(
			e, ERR_INVALID,
			"Synod cannot create tables on a connection of type %s; "
			"create them yourself",
			into->connection->connector->type);
	struct connector_schema wide =
		widen_mapped(w, here, from->name, into->name);

	assume_text(w, from, into, &wide);
	const struct connector_schema *schema = create_schema(
		into->connection->connector, from->connection->connector->kind,
		&wide, arena, e);

	if (!schema)
		return e->code;
	if (!out->is_assumed)
		table_outline_source(w, from, &here);
	out->source = wide;
	out->schema = *schema;
	out->schema.table = arena_strdup(arena, into->lacks);
	out->columns = arena_alloc(arena, bytes);
	for (size_t i = 0; i < here.n; i++) {
		out->columns[i] = here.columns[i].name;
		out->schema.columns[i].name = there[i];
		if (w->sync->schema == DEFINE_SCHEMA_MIRROR &&
		    mirror_wants_boolean(into->connection->connector,
					 &here.columns[i]))
			out->schema.columns[i].native = "boolean";
		out->schema.columns[i].is_counted =
			is_counted_there(w, from, into, &here.columns[i]);
	}
	table_make_constants(w, into, &out->schema, &out->slice);
	return 0;
}

bool table_assume(struct table_work *w, struct table_side *into)
{
	struct missing_table lack = {.is_assumed = true};
	struct err e = {0};

	if (take_schema(w, w->sides, into, &lack, &e)) {
		table_report(
			w, into->node->place, PROBLEM_BAD_VALUE,
			"table '%.64s' was not found on '%.64s', and its columns there cannot be derived: %s",
			into->lacks, into->name, e.text);
		return false;
	}
	into->schema = lack.schema;
	return true;
}

static bool is_to_be_made(const struct compile *c,
			  const struct table_side *into)
{
	for (size_t i = 0; i < c->n_missing; i++)
		if (c->missing[i].into == into->connection &&
		    strcasecmp(c->missing[i].schema.table, into->lacks) == 0)
			return true;
	return false;
}

void table_create(struct table_work *w, const struct table_side *from,
		  const struct table_side *into)
{
	struct compile *c = w->c;
	struct missing_table lack = {.sync = w->sync,
				     .from = from->connection,
				     .into = into->connection,
				     .was = from->schema.table};
	struct err e = {0};

	lack.is_made = lack.is_shared = is_to_be_made(c, into);
	if (!table_has_key(w, from))
		return;
	if (take_schema(w, from, into, &lack, &e)) {
		table_report(w, into->node->place, PROBLEM_BAD_VALUE,
			     "table '%.64s' cannot be created on '%.64s': %s",
			     into->lacks, into->name, e.text);
		return;
	}
	compile_fetch_violations(c, from->connection, &lack.source);
	lack.pair = pair_of_lack(w, &lack);
	lack.keys = lack.source.keys;
	lack.n_keys = lack.source.n_keys;
	c->missing = mem_room(c->missing, c->n_missing, &c->cap_missing,
			      sizeof c->missing[0]);
	c->missing[c->n_missing++] = lack;
}

/* Several sides may lack the same table. */
static bool is_lack_repeated(const struct compile *c, size_t i)
{
	const struct missing_table *l = &c->missing[i];

	for (size_t j = 0; j < i; j++)
		if (c->missing[j].sync == l->sync &&
		    c->missing[j].from == l->from &&
		    strcmp(c->missing[j].was, l->was) == 0)
			return true;
	return false;
}

size_t create_count_missing(const struct compile *c, const char *sync)
{
	size_t n = 0;

	for (size_t i = 0; i < c->n_missing; i++)
		n += strcmp(c->missing[i].sync->name, sync) == 0 &&
		     !is_lack_repeated(c, i);
	return n;
}

bool create_is_missing(const struct compile *c,
		       const Synod__Definition__Table *t)
{
	for (size_t i = 0; i < c->n_missing; i++)
		for (size_t j = 0; j < t->n_sides; j++)
			if (t->sides[j]->connection_id ==
				    c->missing[i].from->definition->id &&
			    strcmp(t->sides[j]->table, c->missing[i].was) == 0)
				return true;
	return false;
}

/* -- translating foreign and unique keys ----------------------------------- */

static const char *column_there(const struct missing_table *l,
				const char *column)
{
	size_t first = l->slice.n_constants;

	for (size_t i = first; i < l->schema.n; i++)
		if (strcasecmp(l->columns[i - first], column) == 0)
			return l->schema.columns[i].name;
	return NULL;
}

/*
 * Finds a source table that is already replicated to the same target, and sets
 * *into to its side there.
 */
static const struct connector_table *
synced_as(const struct missing_table *l, const char *name,
	  const struct connector_table **into)
{
	for (size_t i = 0; i < l->from->n_tables; i++) {
		const struct connector_table *t = &l->from->tables[i];
		if (strcmp(t->side->table, name) == 0 &&
		    (*into = compile_table_of(l->into, t->table->id)))
			return t;
	}
	return NULL;
}

/* Translates the parent's names in a foreign key to an existing table. */
static bool find_synced(const struct missing_table *l, struct foreign_key *r)
{
	const struct connector_table *into = NULL;
	const struct connector_table *from =
		synced_as(l, r->parent_name, &into);

	if (!from)
		return false;
	for (size_t i = 0; i < r->n; i++) {
		const char *was = r->parent_columns[i];
		r->parent_columns[i] = NULL;
		for (size_t j = 0; j < from->side->n_columns; j++)
			if (strcasecmp(from->side->columns[j], was) == 0)
				r->parent_columns[i] = into->side->columns[j];
		if (!r->parent_columns[i])
			return false;
	}
	r->parent_name = into->side->table;
	return slice_refer(&l->slice, into->side, r);
}

/* Finds a table that is created in the same target, or returns NULL. */
static const struct missing_table *find_lack(const struct compile *c,
					     const struct missing_table *l,
					     const char *was)
{
	const struct missing_table *found = NULL;

	for (size_t i = 0; i < c->n_missing; i++)
		if (c->missing[i].from == l->from &&
		    c->missing[i].into == l->into &&
		    strcmp(c->missing[i].was, was) == 0 &&
		    (!found || c->missing[i].sync == l->sync))
			found = &c->missing[i];
	return found;
}

const struct missing_table *create_find_row_type(const struct compile *c,
						 const struct missing_table *l,
						 size_t column)
{
	const struct connector_column *of = &l->schema.columns[column];
	const struct ddl_writer w = {.dialect = NATIVE_POSTGRES,
				     .arena = c->arena};

	if (!of->make_type || of->type != VALUE_NATIVE)
		return NULL;
	const size_t len = strlen(of->native);
	const bool is_array =
		len > 2 && strcmp(of->native + len - 2, "[]") == 0;
	const char *type = writer_path(
		&w, arena_text(c->arena, of->native, is_array ? len - 2 : len));

	for (size_t i = 0; i < c->n_missing; i++)
		if (c->missing[i].into == l->into &&
		    strcmp(writer_path(&w, c->missing[i].schema.table), type) ==
			    0)
			return &c->missing[i];
	return NULL;
}

static const char *why_unkept(const struct compile *c,
			      const struct missing_table *l,
			      struct foreign_key key)
{
	const struct name_list columns = {key.columns, key.n};

	if (!key.parent_name)
		return translation_why_unkept(&l->pair, columns, NULL);
	const struct missing_table *made = find_lack(c, l, key.parent_name);
	const struct connector_table *into = NULL,
				     *from = made ? NULL
						  : synced_as(l,
							      key.parent_name,
							      &into);
	const struct table_pair parent =
		made   ? made->pair
		: from ? table_pair_of(from->table, from->side, into->side,
				       l->into->definition, c->arena)
		       : (struct table_pair){0};

	return translation_why_unkept(&l->pair, columns, &parent);
}

/* key may be NULL. */
static struct create_warnings unfit_of(const struct compile *c,
				       const struct missing_table *l,
				       const struct foreign_key *key)
{
	return (struct create_warnings){l->from,
					l->into,
					&l->source,
					l->schema.table,
					l->schema.columns +
						l->slice.n_constants,
					key ? why_unkept(c, l, *key) : NULL,
					l->pair.keeps_deleted};
}

/*
 * Translates a key to the target's names. Returns false if it involves a column
 * or a table that is not replicated. *parent is the referenced table if that is
 * created too, and otherwise NULL.
 */
static bool name_key(const struct compile *c, const struct missing_table *l,
		     const struct foreign_key *of, struct foreign_key *out,
		     const struct missing_table **parent)
{
	*out = *of;
	*parent = NULL;
	for (size_t i = 0; i < of->n; i++)
		if (!(out->columns[i] = column_there(l, of->columns[i])))
			return false;
	/* A source's key is unique only together with its constants. */
	if (!of->parent_name)
		return slice_refer(&l->slice, &l->slice, out);
	*parent = find_lack(c, l, of->parent_name);
	if (!*parent)
		return find_synced(l, out);
	out->parent_name = (*parent)->schema.table;
	for (size_t i = 0; i < of->n; i++)
		if (!(out->parent_columns[i] =
			      column_there(*parent, of->parent_columns[i])))
			return false;
	return slice_refer(&l->slice, &(*parent)->slice, out);
}

/* Like name_key(), but also returns false if the new table omits the key. */
static bool key_there(const struct compile *c, const struct missing_table *l,
		      const struct foreign_key *of, struct foreign_key *out,
		      const struct missing_table **parent)
{
	const struct create_warnings u = unfit_of(c, l, of);

	return name_key(c, l, of, out, parent) &&
	       create_keeps_reference(&u, of);
}

/* -- the statements -------------------------------------------------------- */

static void create_add_statement(struct compile *c,
				 const struct missing_table *l,
				 struct create_statement s)
{
	struct define_plan *p = c->plan;
	struct define_change *change = line_add(
		p, LINE_CREATE, of_connection(l->into->definition->name),
		"%s: %s", l->schema.table, s.text);

	change->table = l->schema.table;
	change->repair =
		online_repair(l->into->connector->kind, s.repair, c->arena);
	/* The list doubles whenever its length is a power of two. */
	if (!(p->n_creates & (p->n_creates - 1)))
		p->creates = arena_widen(c->arena, p->creates, p->n_creates,
					 p->n_creates + 1, sizeof *p->creates);
	p->creates[p->n_creates++] = (struct define_create){
		.connection = l->into->definition,
		.connector = l->into->connector,
		.node = l->into->node,
		.table = l->schema.table,
		.sql = s.sql,
		.defers_foreign_keys = s.defers_foreign_keys};
}

void create_add_once(struct compile *c, const struct missing_table *l,
		     const char *text, const char *sql)
{
	const struct define_plan *p = c->plan;
	bool is_there = !sql;

	for (size_t i = 0; i < p->n_creates && !is_there; i++)
		is_there = p->creates[i].connection == l->into->definition &&
			   strcmp(p->creates[i].sql, sql) == 0;
	if (!is_there)
		create_add_statement(c, l,
				     (struct create_statement){.text = text,
							       .sql = sql,
							       .repair = sql});
}

/*
 * Must the parent be created first? SQLite accepts a foreign key to a table
 * that does not exist yet.
 */
static bool waits_for(const struct missing_table *l,
		      const struct missing_table *parent)
{
	return parent && parent != l && !parent->is_made &&
	       l->into->connector->kind != NATIVE_SQLITE;
}

static struct connector_column *column_of(const struct missing_table *l,
					  const char *name)
{
	for (size_t i = 0; i < l->schema.n; i++)
		if (strcasecmp(l->schema.columns[i].name, name) == 0)
			return &l->schema.columns[i];
	return NULL;
}

/*
 * Gives integer columns the type of the columns that they reference. MariaDB
 * requires equal types in a foreign key, and no valid value is lost by that.
 */
static void take_numbers(struct missing_table *l, const struct foreign_key *key,
			 const struct missing_table *parent)
{
	if (!parent || l->into->connector->kind != NATIVE_MARIADB)
		return;
	for (size_t i = 0; i < key->n; i++) {
		struct connector_column *c = column_of(l, key->columns[i]);
		const struct connector_column *up =
			column_of(parent, key->parent_columns[i]);
		if (c && up && c->type == VALUE_INT64 &&
		    up->type == VALUE_INT64)
			c->native = up->native;
	}
}

/*
 * Gives columns the collation of the columns that they reference, which MariaDB
 * also requires. An existing parent may not have the default collation.
 */
static void take_collations(struct compile *c, struct missing_table *l,
			    const struct foreign_key *key)
{
	const struct connector_schema *up =
		key->parent_name && l->into->connector->kind == NATIVE_MARIADB
			? compile_cached_schema(l->into, key->parent_name)
			: NULL;

	for (size_t i = 0; up && i < key->n; i++) {
		struct connector_column *own = column_of(l, key->columns[i]);
		for (size_t j = 0; own && j < up->n; j++)
			if (strcasecmp(up->columns[j].name,
				       key->parent_columns[i]) == 0)
				create_collate_as(own, &up->columns[j],
						  c->arena);
	}
}

static void warn_of_unfit(struct compile *c, const struct missing_table *l)
{
	const struct create_warnings u = unfit_of(c, l, NULL);
	const struct missing_table *parent;
	struct foreign_key key;

	for (size_t i = 0; i < l->n_keys; i++) {
		const struct create_warnings of_key =
			unfit_of(c, l, &l->keys[i]);

		if (name_key(c, l, &l->keys[i], &key, &parent))
			create_warn_of_reference(c, &of_key, &l->keys[i]);
	}
	create_warn_of_values(c, &u);
}

/*
 * Adds the CREATE TABLE statement. It omits foreign keys to tables that are
 * created later, which add_late_foreign_keys() adds.
 */
static void add_create_table(struct compile *c, struct missing_table *l)
{
	struct foreign_key *keys =
		arena_alloc(c->arena, (l->n_keys + 1) * sizeof keys[0]);
	const struct missing_table *parent;
	size_t n = 0;

	for (size_t i = 0; i < l->n_keys; i++) {
		if (!key_there(c, l, &l->keys[i], &keys[n], &parent))
			continue;
		take_numbers(l, &keys[n], parent);
		take_collations(c, l, &keys[n]);
		n += !waits_for(l, parent);
	}
	l->schema.keys = keys;
	l->schema.n_keys = n;
	struct create_statement s = create_write_table(c, l);

	if (l->preamble)
		s.sql = schema_text(c->arena, "%s %s", l->preamble, s.sql);
	create_add_statement(c, l, s);
	l->is_made = true;
	warn_of_unfit(c, l);
	const char *sql = create_write_whole_rows(c, l);

	if (sql && l->sync->is_two_way)
		create_add_once(
			c, l, "make its changes include the full old row", sql);
}

static bool is_ready(const struct compile *c, const struct missing_table *l)
{
	const struct missing_table *parent;
	struct foreign_key key;

	for (size_t i = 0; i < l->n_keys; i++)
		if (key_there(c, l, &l->keys[i], &key, &parent) && parent &&
		    parent != l && !parent->is_made)
			return false;
	for (size_t i = 0; i < l->schema.n; i++) {
		parent = create_find_row_type(c, l, i);
		if (parent && !parent->is_made)
			return false;
	}
	return true;
}

/*
 * Plans the tables whose parents exist, and returns their number. is_forced
 * breaks a cycle by planning one table regardless of its parents.
 */
static size_t make_next(struct compile *c, bool is_forced)
{
	size_t n = 0;

	for (size_t i = 0; i < c->n_missing; i++) {
		struct missing_table *l = &c->missing[i];
		if (l->is_made || (!is_forced && !is_ready(c, l)))
			continue;
		add_create_table(c, l);
		n++;
		if (is_forced)
			break;
	}
	return n;
}

/* Adds the foreign keys that the CREATE TABLE statement had to omit. */
static void add_late_foreign_keys(struct compile *c,
				  const struct missing_table *l)
{
	const struct missing_table *parent;
	struct foreign_key key;

	for (size_t i = 0; i < l->n_keys; i++) {
		if (!l->keys[i].parent_name ||
		    !key_there(c, l, &l->keys[i], &key, &parent))
			continue;
		bool is_there = false;
		for (size_t j = 0; j < l->schema.n_keys; j++)
			is_there |= l->schema.keys[j].name == key.name;
		if (!is_there)
			create_add_once(
				c, l,
				"add its foreign key to a table that is created later",
				create_write_reference(c, l, &key));
	}
}

void create_plan_statements(struct compile *c)
{
	create_read_details(c);
	create_defer_large_keys(c);
	while (make_next(c, false) > 0)
		;
	create_defer_cycles(c);
	while (make_next(c, false) > 0 || make_next(c, true) > 0)
		;
	for (size_t i = 0; i < c->n_missing; i++)
		if (!c->missing[i].is_shared)
			add_late_foreign_keys(c, &c->missing[i]);
}

/* A copy of its sync, with only this table and only the side that has it. */
static Synod__Definition__Sync *sync_of_lack(struct compile *c,
					     const struct missing_table *l)
{
	Synod__Definition__Sync *sync =
		arena_copy(c->arena, lookup_sync_named(c->out, l->sync->name),
			   sizeof *sync);
	Synod__Definition__Table *table = arena_alloc(c->arena, sizeof *table);
	Synod__Definition__Side *side = arena_alloc(c->arena, sizeof *side);

	synod__definition__side__init(side);
	side->connection_id = l->from->definition->id;
	side->table = lend(l->was);
	side->is_source = true;
	side->is_target = sync->is_two_way;
	synod__definition__table__init(table);
	table->sides = arena_copy(c->arena, &side, sizeof(void *));
	table->n_sides = 1;
	sync->tables = arena_copy(c->arena, &table, sizeof(void *));
	sync->n_tables = 1;
	return sync;
}

const Synod__Definition__Definition *
create_outline_definition(struct compile *c, const struct compile_connection *k)
{
	Synod__Definition__Definition *d =
		arena_copy(c->arena, c->out, sizeof *d);

	d->syncs = arena_widen(c->arena, d->syncs, d->n_syncs, c->n_missing,
			       sizeof(void *));
	for (size_t i = 0; i < c->n_missing; i++)
		if (c->missing[i].from == k && !is_lack_repeated(c, i))
			d->syncs[d->n_syncs++] =
				sync_of_lack(c, &c->missing[i]);
	return d;
}
