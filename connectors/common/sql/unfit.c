#include "connectors/common/sql/unfit.h"

#include "connectors/common/sql/ddl.h"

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
