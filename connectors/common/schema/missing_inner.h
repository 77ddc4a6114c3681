/* What the files behind missing.h share. */
#ifndef CONNECTORS_COMMON_SCHEMA_MISSING_INNER_H
#define CONNECTORS_COMMON_SCHEMA_MISSING_INNER_H

#include "base/map.h"
#include "connectors/common/schema/missing.h"
#include "connectors/common/sql/sql.h"

/* Comments, owners or grants. */
struct missing_summary {
	size_t n;
	const struct schema_object *first;
	struct sql statements;
};

struct subtraction {
	const struct schema_translation *x;
	struct arena *arena;
	bool is_same_product;
	bool is_whole; /* the user means to move the whole database */
	/* For each of the source's objects its translation, or NULL. */
	const struct schema_object **translated;
	/* Pointers to the target's objects that have names of their own, and to
	 * x->tables by the source's name. */
	struct map *named, *pairs;
	/* For each sequence, the only default that uses it; NULL: several do.
	 */
	struct map *sequence_users;
	struct map *target_tables; /* only keys */
	struct map *no_baseline;   /* stays empty */
	/* The table in question, or NULL; and the objects of its two sides. */
	const struct table_pair *pair;
	struct object_span source, target;
	struct missing_summary summaries[OTHER__N];
	struct missing_list out;
};

/* -- missing.c ------------------------------------------------------------- */
void missing_add(struct subtraction *s, struct missing_object item);
/* Lists an object of the source that the target lacks, or has as `found`. The
 * result is valid until the next one is listed. */
struct missing_object *missing_report(struct subtraction *s,
				      const struct schema_object *o,
				      const struct schema_object *found);
/* The translation of a source's object; NULL: it has none with a definition. */
const struct schema_object *missing_wanted(const struct subtraction *s,
					   const struct schema_object *o);
/* Does `found` equal the source's object, or its translation? */
bool missing_is_equal(const struct subtraction *s,
		      const struct schema_object *o,
		      const struct schema_object *found);
/* By the source's name; or NULL. */
const struct table_pair *missing_find_pair(const struct subtraction *s,
					   const char *table);
/* Lists an object with a name of its own unless the target has it. */
void missing_check_named(struct subtraction *s, const struct schema_object *o);

/* -- missing_table.c ------------------------------------------------------- */
/* Lists what s->target lacks of s->source. */
void missing_check_table(struct subtraction *s);

/* -- missing_sql.c --------------------------------------------------------- */
/* The statements that add a source's object to the target, or else what
 * missing_describe returns. */
const char *missing_write(const struct subtraction *s,
			  const struct schema_object *o);
/* The source's definition as comments, or "". */
const char *missing_describe(const struct subtraction *s,
			     const struct schema_object *o);

#endif
