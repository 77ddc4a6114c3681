#include "connectors/common/sql/unfit.h"

#include <string.h>

#include "connectors/common/sql/ddl.h"
#include "proto/definition.pb-c.h"
#include "proto/lookup.h"

static bool redesigns_table(const char *repair)
{
	for (struct ddl d; ddl_read(repair, &d); repair = d.next)
		if (d.is_alter ? !ddl_has(&d, "replica") : d.is_unique)
			return true;
	return false;
}

void unfit_label(struct connector_findings *f, size_t from)
{
	for (size_t i = from; i < f->n; i++) {
		struct connector_finding *found = &f->list[i];

		if (found->is_fatal && found->table &&
		    (!found->repair || redesigns_table(found->repair)))
			found->labels |= FINDING_UNFIT;
	}
}

bool unfit_goes_to_iceberg(const Synod__Definition__Definition *d,
			   const struct connector_table *t)
{
	bool has_target = false;

	for (size_t i = 0; i < t->table->n_sides; i++) {
		const Synod__Definition__Side *side = t->table->sides[i];
		const Synod__Definition__Connection *k =
			lookup_connection(d, side->connection_id);

		if (side->is_target && (!k || strcmp(k->type, "iceberg") != 0))
			return false;
		has_target |= side->is_target;
	}
	return has_target && !t->side->is_target;
}

/* Several syncs can have the table. Returns false if the finding is void. */
static bool adapt_finding(const struct unfit_check *c,
			  struct connector_finding *f)
{
	size_t n_uses = 0, n_to_iceberg = 0;
	bool is_active = false;

	for (size_t i = 0; i < c->n; i++) {
		const struct connector_table *t = &c->tables[i];

		if (strcmp(t->side->table, f->table) != 0)
			continue;
		n_uses++;
		n_to_iceberg += unfit_goes_to_iceberg(c->planned, t);
		is_active |= c->active &&
			     lookup_any_table(c->active, t->table->id) != NULL;
	}
	const bool is_iceberg = n_uses && n_to_iceberg == n_uses;

	if (f->labels & FINDING_UNLESS_ICEBERG)
		return !is_iceberg;
	if (is_active) {
		f->is_fatal = false;
		f->labels &= ~(unsigned)FINDING_UNFIT;
	}
	return is_iceberg;
}

void unfit_filter(const struct unfit_check *c, struct connector_findings *f)
{
	const unsigned labels = FINDING_UNLESS_ICEBERG | FINDING_IF_ICEBERG;
	size_t n = 0;

	for (size_t i = 0; i < f->n; i++) {
		struct connector_finding *found = &f->list[i];

		if (!(found->labels & labels) || !found->table ||
		    adapt_finding(c, found))
			f->list[n++] = *found;
	}
	f->n = n;
}
