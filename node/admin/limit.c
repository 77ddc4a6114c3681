/* Limits for all nodes. How full a store is differs from node to node and is no
 * fact of the log, so it is looked at here, before the proposal. */
#include <inttypes.h>
#include <string.h>

#include "cluster/core/storage/quota.h"
#include "node/admin/admin.h"
#include "proto/age_limit.h"

static int judge_store(const char *node, const Synod__Supply__Store *s,
		       uint64_t bytes, struct err *e)
{
	const uint64_t wanted = bytes ? bytes : s->file_bytes;

	if (wanted > s->most_bytes)
		return err_set(
			e, ERR_REFUSED,
			"%s has reserved address space for a %s of only %" PRIu64
			" MiB; raise limits.%s in its node file and restart it",
			node, s->name, s->most_bytes >> 20, s->name);
	if (wanted >= s->limit_bytes ||
	    s->bytes < wanted / 100 * LIMIT_LOG_FULL_PERCENT)
		return 0;
	return err_set(
		e, ERR_REFUSED,
		"the %s of %s uses %" PRIu64
		" MiB and would be full immediately with a limit of %" PRIu64
		" MiB%s",
		s->name, node, s->bytes >> 20, wanted >> 20,
		strcmp(s->name, quota_name(QUOTA_LOG)) == 0
			? "; lower the limit in steps, because the log shrinks to half of its limit"
			: "; choose a higher limit");
}

static int judge_limit(struct admin *admin,
		       const Synod__Admin__LimitRequest *in, struct err *e)
{
	const struct members *members = &admin->ground->members;

	for (size_t i = 0; i < members->n; i++) {
		const struct cluster_member *m = &members->list[i];
		const Synod__Peer__Fitness *told = fitness_of(admin->run, m);
		if (!told || !told->supply || !assign_is_heard(admin->run, m))
			continue;
		for (size_t j = 0; j < told->supply->n_stores; j++) {
			const Synod__Supply__Store *s = told->supply->stores[j];
			if ((!in->store[0] ||
			     strcmp(in->store, s->name) == 0) &&
			    judge_store(m->name, s, in->bytes, e))
				return e->code;
		}
	}
	return 0;
}

static void set_age_limit(struct admin *admin, struct door_request *request,
			  const Synod__Admin__LimitRequest *in)
{
	Synod__Command__Expiry body;

	synod__command__expiry__init(&body);
	body.limit = in->store;
	body.age_s = in->age_s;
	body.time_us = clock_wall_us(&admin->ground->clock);
	admin_do(admin, request, &body.base, "", "synodctl limit list");
}

static void admin_limit(struct admin *admin, struct door_request *request,
			const Synod__Admin__Request *asked)
{
	Synod__Command__Quota body;
	struct err e = {0};

	if (age_limits_named(asked->limit->store)) {
		set_age_limit(admin, request, asked->limit);
		return;
	}
	synod__command__quota__init(&body);
	if (judge_limit(admin, asked->limit, &e)) {
		admin_refuse(request, e.code, e.text, "synodctl limit list");
		return;
	}
	body.store = asked->limit->store;
	body.bytes = asked->limit->bytes;
	body.time_us = clock_wall_us(&admin->ground->clock);
	admin_do(admin, request, &body.base, "", "synodctl limit list");
}

const struct request_type request_limit = {
	.body = SYNOD__ADMIN__REQUEST__BODY_LIMIT,
	.handle = admin_limit,
	.rules = {{.role = ROLE_ADMIN,
		   .audit = AUDIT_BEFORE,
		   .fields = "store bytes age_s"}},
};
