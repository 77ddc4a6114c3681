/* The request of `synodctl shadow report`. */
#include <stdio.h>

#include "node/admin/admin.h"
#include "node/admin/comparison.h"

/* False: the request was refused. */
static bool is_anything_off(const struct comparison_wish *wish,
			    struct door_request *request)
{
	const Synod__Definition__Sync *sync = wish->sync;
	char text[ERR_TEXT_MAX], hint[LIMIT_NAME_BYTES + 64];

	for (size_t i = 0; i < sync->n_tables; i++)
		if ((!wish->table || wish->table == sync->tables[i]) &&
		    shadow_report_covers(sync, sync->tables[i]))
			return true;
	(void)snprintf(
		text, sizeof text,
		"sync %.100s is not in shadow mode, and no flag of %.200s is off, "
		"so there is no old job to compare with",
		sync->name, wish->table ? wish->table->name : "it");
	(void)snprintf(hint, sizeof hint, "synodctl verify run %.*s",
		       LIMIT_NAME_BYTES, sync->name);
	admin_refuse(request, ERR_INVALID, text, hint);
	return false;
}

/* 0: the request was refused. */
static uint64_t begin_shadow_report(struct admin *admin,
				    struct door_request *request,
				    const Synod__Admin__ShadowReportRequest *in)
{
	struct comparison_wish wish = {
		.shadow = in,
		.sync = admin_find_sync(admin, request, in->sync)};
	uint64_t id = 0;

	if (!wish.sync ||
	    (in->table[0] &&
	     !(wish.table = admin_find_table(wish.sync, request, in->table))) ||
	    !is_anything_off(&wish, request))
		return 0;
	if (in->from_us < 0 || in->from_us > in->to_us ||
	    in->to_us > INT64_MAX / 2)
		admin_refuse(request, ERR_INVALID,
			     "the time of the job's run is not a valid range",
			     "give --as-of TIME or --as-of START..END");
	else
		id = comparison_begin_or_refuse(admin, request, &wish);
	return id;
}

static void admin_shadow_report(struct admin *admin,
				struct door_request *request,
				const Synod__Admin__Request *asked)
{
	const Synod__Admin__ShadowReportRequest *in = asked->shadow_report;
	const uint64_t id =
		in->id ? in->id : begin_shadow_report(admin, request, in);
	Synod__Admin__DiffResponse body;
	struct err e = {0};

	if (!id)
		return;
	struct shadow_report *report = comparison_shadow(admin, id);

	if (!report) {
		admin_refuse(
			request, ERR_NOTFOUND,
			"the report was lost because the node restarted or the report expired",
			"run the same command again");
		return;
	}
	synod__admin__diff_response__init(&body);
	const int rc = shadow_report_poll(report, &body, &e);

	body.id = id;
	if (body.is_done)
		state_read(admin->ground->state, shadow_report_read_dry_run,
			   report);
	if (rc || body.is_done || in->is_over)
		comparison_end(admin, id);
	if (rc)
		admin_refuse(request, rc, e.text, NULL);
	else
		admin_reply(request, &body.base);
}

const struct request_type request_shadow_report = {
	.body = SYNOD__ADMIN__REQUEST__BODY_SHADOW_REPORT,
	.handle = admin_shadow_report,
	.rules = {{.when = "id", .role = ROLE_OPERATOR, .audit = AUDIT_NONE},
		  {.role = ROLE_OPERATOR,
		   .audit = AUDIT_BEFORE_OR_LATER,
		   .fields = "sync table"}},
};
