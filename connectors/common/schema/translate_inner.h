/* What the files of translate.h share. */
#ifndef CONNECTORS_COMMON_SCHEMA_TRANSLATE_INNER_H
#define CONNECTORS_COMMON_SCHEMA_TRANSLATE_INNER_H

#include "connectors/common/schema/expression.h"
#include "connectors/common/schema/translate.h"

/* The translation of one table. */
struct schema_translator {
	const struct schema_translation *x;
	struct schema_model *out;
	const struct table_pair *pair;
	struct object_span source;
	bool is_same_product, is_same_name;
	struct name_list generated; /* columns that the target can have */
};

/* -- translate.c ----------------------------------------------------------- */
/* The first obstacle counts. */
void translate_obstruct(struct schema_object *o, const char *why);
/* With NULL, the object gets an obstacle. */
void translate_rewrite(struct schema_object *o, const char *definition);
/* Why the target lacks the source's values of these columns; or NULL. */
const char *translate_why_transformed(const struct table_pair *t,
				      struct name_list columns);
/* False: the target lacks one of them, and the list is unchanged. */
bool translate_columns(const struct schema_translator *r,
		       const struct table_pair *t, struct name_list *columns);
/* A column of the source on both sides. If the target has yet to get it, its
 * type there is the one that is to be expected, with an empty definition. */
struct expression_column translate_types(const struct schema_translator *r,
					 const struct table_pair *t,
					 const char *column);
struct expression_scope translate_scope(const struct schema_translator *r,
					struct name_list columns);

/* -- translate_key.c: o is a copy of `of`, with the target's columns ------- */
void translate_index(const struct schema_translator *r,
		     const struct schema_object *of, struct schema_object *o);
void translate_foreign_key(const struct schema_translator *r,
			   const struct schema_object *of,
			   struct schema_object *o);

/* -- translate_name.c ------------------------------------------------------ */
/* Names the indexes and constraints of all tables. */
void translate_names(const struct schema_translation *x,
		     struct schema_model *out);

#endif
