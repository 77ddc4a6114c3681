/* The steps that restore rules of the source's columns at the cut-over. While
 * rows stream, they would reject new labels and longer values, or overwrite the
 * source's timestamps. */
#include <inttypes.h>
#include <string.h>

#include "base/digest.h"
#include "connectors/common/schema/syntax.h"
#include "node/ctl/replicate/choice.h"
#include "node/ctl/replicate/translated.h"

enum { NAME_BYTES_MAX = 63, DIGEST_BYTES = 9, LABEL_BYTES = 1024 };

/* One column on both sides. */
struct finisher {
	struct replicate *r;
	const struct schema_translation *x;
	const struct ddl_writer *w;
	const struct table_pair *pair;
	const struct schema_object *source, *target;
	const char *table; /* quoted for the target */
	struct ddl_steps *out;
};

/* TABLE_COLUMN_SUFFIX */
static const char *name_object(const struct finisher *f, const char *suffix)
{
	const char *stem = REPLICATE_TEXT(
		f->r, "%s_%s",
		writer_split(f->w->dialect, f->pair->target, f->w->arena).name,
		f->target->name);
	int len = NAME_BYTES_MAX - (int)strlen(suffix) - 1;

	if (strlen(stem) <= (size_t)len)
		return REPLICATE_TEXT(f->r, "%s_%s", stem, suffix);
	for (len -= DIGEST_BYTES; ((unsigned char)stem[len] & 0xc0) == 0x80;)
		len--;
	return REPLICATE_TEXT(f->r, "%.*s_%08" PRIx32 "_%s", len, stem,
			      (uint32_t)digest64(stem, strlen(stem)), suffix);
}

static void add_final_step(const struct finisher *f, enum object_kind kind,
			   const char *what, const char *sql)
{
	ddl_steps_add(
		f->out,
		(struct ddl_step){.phase = PHASE_AT_CUTOVER,
				  .kind = kind,
				  .object = REPLICATE_TEXT(
					  f->r, "%s of column %s of %s", what,
					  f->source->name, f->pair->source),
				  .table = f->pair->source,
				  .sql = sql},
		&f->r->arena);
}

/* -- enums ----------------------------------------------------------------- */
/* In the standard's quoting; NULL: the source's column is not an enum. */
static const char *list_labels(const struct finisher *f)
{
	const struct schema_object *type =
		f->source->uses.n && !strchr(f->source->definition, '[')
			? schema_find(schema_span(f->x->source, ""),
				      OBJECT_ENUM, f->source->uses.names[0])
			: NULL;
	const char *group = f->x->source->dialect == NATIVE_MARIADB
				    ? syntax_skip(f->source->definition, "enum")
				    : NULL;
	struct name_list labels = type ? type->columns : (struct name_list){0};
	const struct native n = native_parse(NATIVE_MARIADB, group);
	char label[LABEL_BYTES];
	struct sql s = {0};

	for (const char *at = NULL;
	     native_label(&n, &at, label, sizeof label);) {
		size_t len = 0;

		/* SHOW CREATE doubles a backslash. */
		for (const char *c = label; *c; c += 1 + (c[0] == '\\' && c[1]))
			label[len++] = *c;
		name_list_add(&labels, arena_text(f->w->arena, label, len),
			      f->w->arena);
	}
	for (size_t i = 0; i < labels.n; i++) {
		sql_comma(&s, i);
		sql_quote(&s, labels.names[i], '\'');
	}
	return labels.n ? sql_finish(&s, f->w->arena) : NULL;
}

/* SQLite cannot add a constraint, so there two triggers enforce it. */
static void add_enum_check(const struct finisher *f)
{
	const char *labels = list_labels(f), *name = name_object(f, "enum");
	const char *column = f->target->name;

	if (!labels || f->w->dialect == NATIVE_MARIADB ||
	    conversion_type_of(f->w->dialect, f->target->definition) !=
		    VALUE_TEXT)
		return;
	if (f->w->dialect == NATIVE_POSTGRES) {
		add_final_step(
			f, OBJECT_CHECK, "the labels",
			writer_text(
				f->w,
				"ALTER TABLE %s ADD CONSTRAINT {%s} CHECK ({%s} IN (%s))",
				f->table, name, column, labels));
		return;
	}
	const char *body = writer_text(
		f->w,
		"ON %s WHEN new.{%s} NOT IN (%s) BEGIN SELECT RAISE(ABORT, {'%s'}); END;",
		f->table, column, labels,
		REPLICATE_TEXT(f->r, "CHECK constraint failed: %s", name));

	add_final_step(
		f, OBJECT_CHECK, "the labels",
		writer_text(
			f->w,
			"CREATE TRIGGER IF NOT EXISTS {%s} BEFORE INSERT %s "
			"CREATE TRIGGER IF NOT EXISTS {%s} BEFORE UPDATE OF {%s} %s",
			name, body, name_object(f, "update_enum"), column,
			body));
}

/* -- ON UPDATE CURRENT_TIMESTAMP ------------------------------------------- */
/* As in MariaDB, the row must change, and a value that the update sets wins. */
static const char *write_postgres_trigger(const struct finisher *f,
					  const char *name)
{
	const char *column = f->target->name;
	const char *function = writer_text(
		f->w, "{%s.%s}",
		writer_split(f->w->dialect, f->pair->target, f->w->arena)
			.schema,
		name);

	return writer_text(
		f->w,
		"CREATE OR REPLACE FUNCTION %s() RETURNS trigger LANGUAGE plpgsql AS {'%s'}; "
		"CREATE TRIGGER {%s} BEFORE UPDATE ON %s FOR EACH ROW "
		"WHEN (NEW.{%s} IS NOT DISTINCT FROM OLD.{%s}) EXECUTE FUNCTION %s()",
		function,
		writer_text(
			f->w,
			"BEGIN IF NEW::text <> OLD::text THEN NEW.{%s} := CURRENT_TIMESTAMP; END IF; RETURN NEW; END",
			column),
		name, f->table, column, column, function);
}

static const char *write_sqlite_trigger(const struct finisher *f,
					const char *name)
{
	const char *column = f->target->name;
	struct sql changed = {0};

	for (size_t i = 0; i < f->pair->n_columns; i++) {
		const char *other = f->pair->columns[i].target;

		sql_add(&changed, "%s",
			writer_text(f->w,
				    "%snew.{%s} IS NOT old.{%s} COLLATE BINARY",
				    i ? " OR " : "", other, other));
	}
	return writer_text(
		f->w,
		"CREATE TRIGGER {%s} AFTER UPDATE ON %s WHEN new.{%s} IS old.{%s} AND (%s) "
		"BEGIN UPDATE %s SET {%s} = CURRENT_TIMESTAMP WHERE _rowid_ = new._rowid_; END",
		name, f->table, column, column,
		sql_finish(&changed, f->w->arena), f->table, column);
}

static void add_on_update(const struct finisher *f)
{
	if (f->x->source->dialect != NATIVE_MARIADB ||
	    !syntax_find(f->source->definition, "on update"))
		return;
	const char *name = name_object(f, "on_update");

	add_final_step(f, OBJECT_OTHER, "ON UPDATE CURRENT_TIMESTAMP",
		       f->w->dialect == NATIVE_POSTGRES
			       ? write_postgres_trigger(f, name)
			       : write_sqlite_trigger(f, name));
}

/* -- counters outside the primary key -------------------------------------- */
/* It inserts the row itself, since it cannot assign to the new one. */
static const char *write_counter_trigger(const struct finisher *f)
{
	const char *column = f->target->name, *name = name_object(f, "counter");
	struct sql names = {0}, values = {0};

	for (size_t i = 0; i < f->pair->n_columns; i++) {
		const char *other = f->pair->columns[i].target;

		if (strcmp(other, column) == 0)
			continue;
		sql_add(&names, "%s", writer_text(f->w, "{%s}, ", other));
		sql_add(&values, "%s", writer_text(f->w, "new.{%s}, ", other));
	}
	sql_add(&names, "%s", writer_text(f->w, "{%s}", column));
	sql_add(&values, "%s",
		writer_text(f->w, "(SELECT coalesce(max({%s}), 0) + 1 FROM %s)",
			    column, f->table));
	return writer_text(
		f->w,
		"CREATE INDEX IF NOT EXISTS {%s} ON %s ({%s}); "
		"CREATE TRIGGER {%s} BEFORE INSERT ON %s WHEN new.{%s} IS NULL "
		"BEGIN INSERT INTO %s (%s) VALUES (%s); SELECT RAISE(IGNORE); END",
		name_object(f, "counter_index"), f->table, column, name,
		f->table, column, f->table, sql_finish(&names, f->w->arena),
		sql_finish(&values, f->w->arena));
}

/* SQLite itself only counts a key of one column, which a partitioned table
 * rarely has. */
static void add_counter(const struct finisher *f)
{
	const struct object_span source =
		schema_span(f->x->source, f->pair->source);
	const struct object_span target =
		schema_span(f->x->target, f->pair->target);
	const struct schema_object *value =
		schema_find(source, OBJECT_DEFAULT, f->source->name);
	const char *column = f->target->name;

	if (f->w->dialect != NATIVE_SQLITE ||
	    schema_find(target, OBJECT_IDENTITY, column) ||
	    !schema_find(target, OBJECT_NOT_NULL, column) ||
	    !(schema_find(source, OBJECT_IDENTITY, f->source->name) ||
	      (value && syntax_skip(value->definition, "nextval ("))))
		return;
	add_final_step(f, OBJECT_OTHER, "the default",
		       write_counter_trigger(f));
}

/* -- citext ---------------------------------------------------------------- */
/* The source has checked the lengths, so the table need not be read. */
static void add_length_check(const struct finisher *f)
{
	const struct column_rule u =
		choice_load(f->r, f->pair->source, f->source->name);
	const char *rest = syntax_skip(f->source->definition, "varchar");

	rest = rest ? rest : syntax_skip(f->source->definition, "char");
	if (!rest || f->x->source->dialect != NATIVE_MARIADB ||
	    !(u.final_type || strstr(f->target->definition, ".citext")))
		return;
	add_final_step(
		f, OBJECT_CHECK, "the length limit",
		writer_text(f->w,
			    "ALTER TABLE %s ADD CONSTRAINT {%s} "
			    "CHECK (char_length({%s}::text) <= %d) NOT VALID",
			    f->table, name_object(f, "length"), f->target->name,
			    native_parse(NATIVE_MARIADB, rest).first));
}

static void add_final_type(const struct finisher *f)
{
	const char *type =
		choice_load(f->r, f->pair->source, f->source->name).final_type;

	/* The change discards the column's statistics. */
	if (type && strcmp(type, f->target->definition) != 0)
		add_final_step(
			f, OBJECT_COLUMN, "the case-insensitive type",
			writer_text(
				f->w,
				"ALTER TABLE %s ALTER {%s} TYPE %s; ANALYZE %s ({%s})",
				f->table, f->target->name, type, f->table,
				f->target->name));
}

/* How many foreign keys lead from the column to one that references nothing. */
static int count_hops(const struct finisher *f)
{
	enum { HOPS_MAX = 8 };
	const char *table = f->pair->source, *column = f->source->name;
	int n = 0;

	for (bool has_parent = true; has_parent && n < HOPS_MAX;
	     n += has_parent) {
		const struct object_span all = schema_span(f->x->source, table);

		has_parent = false;
		for (const struct schema_object *o = all.begin;
		     o != all.end && !has_parent; o++) {
			const size_t i = name_list_find(o->columns, column);

			has_parent = o->kind == OBJECT_FOREIGN_KEY &&
				     i < o->details.n;
			table = has_parent ? o->parent : table;
			column = has_parent ? o->details.names[i] : column;
		}
	}
	return n;
}

/* Texts that only match without regard to case need citext on both sides. */
bool translated_is_late_key(const struct replicate *r,
			    const struct schema_object *o)
{
	return o->kind == OBJECT_FOREIGN_KEY && o->obstacle && o->definition &&
	       r->sides[REPLICATE_SOURCE].writer.dialect == NATIVE_MARIADB &&
	       r->sides[REPLICATE_TARGET].writer.dialect == NATIVE_POSTGRES;
}

static void add_late_keys(struct replicate *r,
			  const struct schema_translation *x,
			  struct ddl_steps *out)
{
	struct schema_model wanted = {.arena = &r->arena};

	translation_run(x, &wanted);
	for (const struct schema_object *o = wanted.objects;
	     o < wanted.objects + wanted.n; o++)
		if (translated_is_late_key(r, o) &&
		    choice_is_stored(r, o->origin->table))
			ddl_steps_add(
				out,
				(struct ddl_step){
					.phase = PHASE_AT_CUTOVER,
					.kind = o->kind,
					.object = schema_label(o->origin,
							       &r->arena),
					.table = o->origin->table,
					.sql = writer_add_constraint(
						&r->sides[REPLICATE_TARGET]
							 .writer,
						o),
					.origin = o->origin,
					.name = o->origin->name},
				&r->arena);
}

/* -- all columns ----------------------------------------------------------- */
static struct finisher *list_columns(struct finisher all, size_t *n)
{
	struct finisher *list =
		arena_zero(&all.r->arena, all.x->source->n + 1, sizeof *list);

	for (size_t i = 0; i < all.x->n_tables; i++) {
		const struct table_pair *t = &all.x->tables[i];

		all.pair = t;
		all.table = writer_path(all.w, t->target);
		for (size_t j = 0;
		     j < t->n_columns && choice_is_stored(all.r, t->source);
		     j++) {
			all.source = schema_find_column(
				schema_span(all.x->source, t->source),
				t->columns[j].source);
			all.target = schema_find_column(
				schema_span(all.x->target, t->target),
				t->columns[j].target);
			if (all.source && all.target)
				list[(*n)++] = all;
		}
	}
	return list;
}

int translated_cutover_steps(struct replicate *r,
			     const struct schema_translation *x,
			     struct ddl_steps *out)
{
	size_t n = 0;
	int most = 0;

	if (x->source->dialect == x->target->dialect)
		return 0;
	const struct finisher *list = list_columns(
		(struct finisher){.r = r,
				  .x = x,
				  .w = &r->sides[REPLICATE_TARGET].writer,
				  .out = out},
		&n);

	for (size_t i = 0; i < n; i++)
		most = count_hops(&list[i]) > most ? count_hops(&list[i])
						   : most;
	/* A citext can reference a varchar, but not the reverse. */
	for (int hops = most; hops >= 0; hops--)
		for (size_t i = 0; i < n; i++)
			if (count_hops(&list[i]) == hops)
				add_final_type(&list[i]);
	for (size_t i = 0; i < n; i++) {
		add_length_check(&list[i]);
		add_enum_check(&list[i]);
		add_on_update(&list[i]);
		add_counter(&list[i]);
	}
	add_late_keys(r, x, out);
	return 0;
}
