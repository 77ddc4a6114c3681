/* `refers_to` of a field. It is encoded in the stored column name, so only the
 * connectors that support it have to know about it. */
#include <string.h>

#include "connectors/interface/reference_column.h"
#include "node/define/resolve/table/table.h"

static bool can_refer(const struct connector_column *c)
{
	return c->native && strcmp(c->native, REFERS_NATIVE) == 0;
}

bool table_is_referral(const struct connector_column *c, const char *name)
{
	const size_t len = strlen(c->name);

	return can_refer(c) && strncmp(name, c->name, len) == 0 &&
	       strncmp(name + len, REFERS_MARK, strlen(REFERS_MARK)) == 0;
}

const char *table_column_name(struct table_work *w, const struct table_field *f,
			      size_t side)
{
	const char *by = f->text ? f->text->refers_to : NULL;
	bool is_taken = false;

	for (size_t i = 1; by && i < w->n_sides; i++)
		is_taken |= can_refer(f->columns[i]);
	if (by && !is_taken && side == 0)
		table_report(
			w, f->place, PROBLEM_TYPES,
			"refers_to is only allowed for an LDAP attribute that contains a DN, such as manager");
	if (!by || side == 0 || !can_refer(f->columns[side]))
		return f->columns[side]->name;
	return arena_strdup(w->c->arena,
			    line_format(w->c->plan, "%s" REFERS_MARK "%s",
					f->columns[side]->name, by));
}
