#include "connectors/common/schema/code.h"

#include <string.h>

struct code_object *code_add(struct schema_model *m, enum code_kind kind,
			     const char *noun, const char *table,
			     const char *name)
{
	struct code_list *l = m->code;

	/* The list doubles whenever its length is a power of two. */
	if (!(l->n & (l->n - 1)))
		l->objects = arena_widen(m->arena, l->objects, l->n,
					 l->n ? l->n : 1, sizeof *l->objects);
	l->objects[l->n] = (struct code_object){.base = {.kind = OBJECT_OTHER,
							 .table = table,
							 .name = name,
							 .definition = noun,
							 .options = "",
							 .parent = "",
							 .next_value = ""},
						.kind = kind,
						.key = "",
						.path = "",
						.drop = "",
						.check = "",
						.substitute = ""};
	return &l->objects[l->n++];
}

const char *code_member_key(const char *relation, const char *name,
			    struct arena *arena)
{
	return schema_text(arena, "%s\n%s", relation, name);
}

static bool is_ascii(const char *text)
{
	while (*text && !((unsigned char)*text & 0x80))
		text++;
	return !*text;
}

/* The text has been converted to UTF-8, whatever the character set of the
 * client that created the object was. */
const char *code_with_settings(const struct ddl_writer *w, const char *sql,
			       const char *sql_mode, const char *charset,
			       const char *collation)
{
	if (strncmp(charset, "utf8", 4) != 0 && !is_ascii(sql))
		charset = "utf8mb4";
	return writer_text(
		w,
		"SET character_set_client = {%s}, collation_connection = {%s}%s; %s",
		charset, collation,
		sql_mode ? writer_text(w, ", sql_mode = '%s'", sql_mode) : "",
		sql);
}
