#include "connectors/common/event/notice.h"

#include <poll.h>
#include <string.h>

#include "base/advice.h"
#include "connectors/common/event/maker.h"
#include "connectors/common/table/lineage.h"
#include "proto/definition.pb-c.h"
#include "proto/lookup.h"

/* The wait cannot be interrupted, so it is short. */
enum { NOTICE_POLL_MS = 10, NOTICE_POLLS_MAX = 200 };

int event_store_notice(const struct apply_setup *setup, uint32_t table_id,
		       const char *text, struct err *e)
{
	if (!setup->report_loss)
		return 0;
	for (int i = 0; i < NOTICE_POLLS_MAX; i++) {
		if (setup->report_loss(setup->ctx, table_id, i ? NULL : text))
			return 0;
		(void)poll(NULL, 0, NOTICE_POLL_MS);
	}
	return err_set(
		e, ERR_TIMEOUT,
		"the cluster did not store a notice of missing messages in time" ADVICE_RETRY);
}

/* IDs rise, so a table that was added after the last write has a higher one. */
static bool had_written(const struct event_maker *m, size_t table,
			const struct event_lost_topic *lost)
{
	const Synod__Definition__Table *t = m->setup->tables[table].table;
	const uint32_t first_id =
		t->n_predecessor_ids ? t->predecessor_ids[0] : t->id;

	if (!event_is_routed(m, table) &&
	    strcmp(event_topic(m, table), lost->name) == 0)
		return first_id <= lost->table_id;
	return t->id == lost->table_id ||
	       lineage_succeeds(t, (uint32_t)lost->table_id);
}

int event_report_lost_topic(const struct event_maker *m,
			    const struct event_lost_topic *lost, struct err *e)
{
	const struct apply_setup *setup = m->setup;
	int rc = 0;

	for (size_t i = 0; rc == 0 && i < setup->n_tables; i++) {
		const struct connector_table *t = &setup->tables[i];

		/* The task keeps a table that has left the definition. */
		if (had_written(m, i, lost) &&
		    lookup_sync_of(t->definition, t->table->id))
			rc = event_store_notice(setup, t->table->id, lost->text,
						e);
	}
	return rc;
}
