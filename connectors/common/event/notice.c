#include "connectors/common/event/notice.h"

#include <poll.h>
#include <string.h>

#include "base/advice.h"
#include "connectors/common/event/maker.h"
#include "proto/definition.pb-c.h"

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

int event_report_lost_topic(const struct event_maker *m,
			    const struct event_lost_topic *lost, struct err *e)
{
	const struct apply_setup *setup = m->setup;
	bool has_writer = false;
	int rc = 0;

	for (size_t i = 0; i < setup->n_tables; i++)
		has_writer |= setup->tables[i].table->id == lost->table_id;
	for (size_t i = 0; has_writer && rc == 0 && i < setup->n_tables; i++) {
		const uint32_t id = setup->tables[i].table->id;

		if (id == lost->table_id ||
		    (!event_is_routed(m, i) &&
		     strcmp(event_topic(m, i), lost->name) == 0))
			rc = event_store_notice(setup, id, lost->text, e);
	}
	return rc;
}
