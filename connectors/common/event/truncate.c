#include "connectors/common/event/truncate.h"

#include <string.h>

#include "connectors/common/event/maker.h"
#include "connectors/common/event/notice.h"
#include "proto/definition.pb-c.h"
#include "proto/lookup.h"

static bool skips_truncates_by_choice(const Synod__Definition__Connection *c)
{
	for (size_t i = 0; i < c->n_options; i++)
		if (strcmp(c->options[i]->name, "truncates") == 0)
			return strcmp(c->options[i]->value, "false") == 0;
	return false;
}

static const char *truncate_notice(const struct style *s)
{
	if (s->format == FORMAT_ROW)
		return "format row has no message for a TRUNCATE, so consumers keep the rows; "
		       "remove them there, and use DELETE instead or set truncates: false";
	return "a TRUNCATE was not emitted, so consumers keep the rows; "
	       "remove them there, and set truncates to true or false";
}

int event_report_truncate(const struct event_maker *m,
			  const struct apply_row *row, struct err *e)
{
	const struct apply_setup *setup = m->setup;
	const struct connector_table *t = row->table;
	const Synod__Definition__Sync *sync =
		lookup_sync_of(t->definition, t->table->id);

	/* A reload has a notice of its own, and an outbox emits no deletes. */
	if (!sync || !sync->created_level || row->kind == TXN_RESTORE ||
	    m->layouts[maker_table(m, row)].route.outbox ||
	    skips_truncates_by_choice(setup->target.connection))
		return 0;
	return event_store_notice(setup, t->table->id,
				  truncate_notice(&m->style), e);
}
