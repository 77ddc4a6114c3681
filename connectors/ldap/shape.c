/* Shape: which entries the rows of a table are. */
#include <ctype.h>
#include <stdio.h>

#include "base/fingerprint.h"
#include "connectors/interface/reference_column.h"
#include "connectors/interface/spare_columns.h"
#include "connectors/ldap/directory.h"
#include "proto/definition.pb-c.h"
#include "proto/lookup.h"

enum { NOTE_DIGEST_BYTES = 20, MORE_ATTRIBUTES = 4 };

const char *shape_digest(struct arena *arena, const char *text)
{
	uint8_t digest[FINGERPRINT_BYTES];
	char *hex = arena_zero(arena, NOTE_DIGEST_BYTES + 1, 2);

	fingerprint(text, strlen(text), digest);
	for (size_t i = 0; i < NOTE_DIGEST_BYTES; i++)
		snprintf(hex + 2 * i, 3, "%02x", digest[i]);
	return hex;
}

static void take_classes(struct arena *arena, struct entry_shape *s)
{
	char *text = arena_strdup(arena, s->table->side->table), *rest = NULL;
	size_t n = 0;

	s->classes = arena_zero(arena, strlen(text) + 1, sizeof(char *));
	for (char *c = strtok_r(text, "+", &rest); c;
	     c = strtok_r(NULL, "+", &rest))
		s->classes[n++] = c;
	s->filter = name_format(arena, "(objectClass=%s)",
				name_escape(arena, bytes_of_text(text)));
}

void shape_init(struct directory *d, const struct connector_table *t,
		struct entry_shape *out)
{
	const size_t n = t->side->n_columns;
	const Synod__Definition__Sync *sync =
		t->definition ? lookup_sync_of(t->definition, t->table->id)
			      : NULL;
	size_t n_attributes = 0;

	*out = (struct entry_shape){
		.table = t,
		.is_new_sync = sync && sync->created_level,
		.columns = arena_zero(&d->arena, n, sizeof *out->columns),
		.n = n,
		.attributes = arena_zero(&d->arena, n + MORE_ATTRIBUTES,
					 sizeof(char *))};
	take_classes(&d->arena, out);
	out->owner =
		shape_digest(&d->arena, name_format(&d->arena, "%s %s",
						    d->writer, t->table->name));
	for (size_t i = 0; i < n; i++) {
		char *name = arena_strdup(&d->arena, t->side->columns[i]);
		char *mark = strstr(name, REFERS_MARK);
		const bool is_dn = strcmp(name, DIRECTORY_CONTAINER_DN) == 0;

		for (size_t j = 0; j < t->side->n_cleared; j++)
			out->columns[i].is_cleared |=
				strcmp(name, t->side->cleared[j]) == 0;
		if (mark) {
			*mark = '\0';
			out->columns[i].refers_to = mark + strlen(REFERS_MARK);
		}
		if (is_dn || strcmp(name, DIRECTORY_CONTAINER) == 0) {
			out->container = i;
			out->is_container_dn = is_dn;
		} else if (d->groups && strcmp(name, DIRECTORY_GROUPS) == 0) {
			out->groups = i;
		} else if (name[0] && !unwritten_is_name(name)) {
			out->columns[i].attribute = name;
			out->attributes[n_attributes++] = name;
		}
	}
	out->attributes[n_attributes++] = d->off_attribute;
	out->attributes[n_attributes] =
		d->is_active ? "pwdLastSet" : "entryCSN";
}

const char *shape_filter(struct directory *d, const struct entry_shape *s,
			 struct bytes key)
{
	return name_format(&d->scratch, "(&%s(%s=%s))", s->filter,
			   s->columns[0].attribute,
			   name_escape(&d->scratch, key));
}

int shape_find(struct directory *d, const struct entry_shape *s,
	       struct bytes key, struct entry *out, struct err *e)
{
	const char *by = s->columns[0].attribute;
	const int rc =
		entry_find(d, shape_filter(d, s, key), s->attributes, out, e);

	/* Two rows would write over each other in silence. */
	if (rc == 0 && out->dn && !entry_has(out, by, key))
		return err_set(
			e, ERR_DATA,
			"entry %.200s has the same %s spelled differently, which LDAP treats as equal; "
			"make the values identical, or differ by more than case or spaces",
			out->dn, by);
	return rc;
}

const char *shape_match_filter(struct directory *d, const struct entry_shape *s,
			       struct bytes value)
{
	return name_format(&d->scratch, "(&%s(%s=%s)(!(%s=*)))", s->filter,
			   d->match,
			   value.len ? name_escape(&d->scratch, value) : "*",
			   s->columns[0].attribute);
}

int shape_key(struct directory *d, struct bytes key, struct bytes *out,
	      struct err *e)
{
	struct value v;

	if (change_key_values(key, &v, 1) != 1 ||
	    name_of_value(&d->scratch, &v, out, NULL) || out->len == 0 ||
	    out->len > DIRECTORY_KEY_BYTES)
		return err_set(
			e, ERR_DATA,
			"the key is empty or longer than %d bytes, so it cannot identify an LDAP entry; "
			"in the source, delete the row and insert it with a valid key, then discard this dead letter",
			DIRECTORY_KEY_BYTES);
	return 0;
}

/* Neither task nor cluster is in it: a sync that is declared anew still knows
 * whom the one before has disabled. */
const char *shape_note(struct directory *d, const struct entry_shape *s,
		       struct bytes key, const char *attribute)
{
	char *what =
		name_format(&d->scratch, "%s %s %s %s", d->base, s->classes[0],
			    s->columns[0].attribute, attribute);

	for (char *c = what; *c; c++)
		*c = (char)tolower((uint8_t)*c);
	what = name_format(&d->scratch, "%s %s", what,
			   name_escape(&d->scratch, key));
	const char *kind = attribute[0] ? "wait" : "row";

	if (d->groups && strcmp(attribute, DIRECTORY_GROUPS) == 0)
		kind = DIRECTORY_GROUPS;
	return name_format(&d->scratch, "%s-%s", kind,
			   shape_digest(&d->scratch, what));
}
