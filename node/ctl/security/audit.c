/* synodctl audit list. */
#include <inttypes.h>
#include <string.h>

#include "node/ctl/command.h"
#include "proto/audit_chain.h"
#include "proto/codec.h"
#include "proto/command.pb-c.h"

enum { COUNT_DEFAULT = 50 };

static const struct column columns[] = {
	{"number", "NO", COLUMN_NUMBER, 0},
	{"time", "WHEN", COLUMN_TIME, 0},
	{"who", "WHO", COLUMN_TEXT, 0},
	{"role", "ROLE", COLUMN_TEXT, COLUMN_IS_WIDE},
	{"credential", "CREDENTIAL", COLUMN_TEXT, COLUMN_IS_WIDE},
	{"from", "FROM", COLUMN_TEXT, 0},
	{"node", "NODE", COLUMN_TEXT, 0},
	{"request", "REQUEST", COLUMN_TEXT, 0},
	{"outcome", "OUTCOME", COLUMN_TEXT, 0},
	{"requests", "TIMES", COLUMN_NUMBER, COLUMN_IS_SPARSE},
	{"index", "INDEX", COLUMN_NUMBER, COLUMN_IS_WIDE},
	{"asked_index", "ASKED", COLUMN_NUMBER, COLUMN_IS_WIDE},
	{"done_index", "DONE", COLUMN_NUMBER, COLUMN_IS_WIDE},
	{"arguments", "ARGUMENTS", COLUMN_TEXT, COLUMN_IS_LONG},
};
SHAPE(audit_record, columns);

/* JSON has no word for a text that is not UTF-8: by one such byte a caller
 * would take all his arguments out of an export. */
static const char *made_plain(char *text)
{
	if (!output_is_plain((const uint8_t *)text, strlen(text)))
		for (char *at = text; *at; at++)
			if (*at < ' ' || *at > '~')
				*at = '?';
	return text;
}

/* False: it is none. */
static bool put_record(struct ctl *c, const Synod__Admin__AuditRecord *record)
{
	struct bytes stored = codec_bytes(record->stored);
	Synod__Command__Audit *a = NULL;
	struct audit_link link;

	if (audit_chain_is_whole(stored) && audit_chain_read(stored, &link))
		a = (Synod__Command__Audit *)codec_unpack(
			&synod__command__audit__descriptor, link.packed, NULL);
	if (!a)
		return false;
	struct cell cells[] = {
		cell_number(record->number),
		cell_time(a->time_us),
		cell_text(made_plain(a->who)),
		cell_filled(a->role),
		cell_filled(a->credential),
		cell_filled(a->address),
		cell_text(a->node),
		cell_text(a->request),
		cell_text(a->outcome[0] ? a->outcome : "asked"),
		cell_some(a->n_requests),
		cell_number(link.index),
		cell_some(a->asked_index),
		cell_some(a->done_index),
		cell_filled(made_plain(a->arguments)),
	};
	output_row(&c->output, cells);
	synod__command__audit__free_unpacked(a, NULL);
	return true;
}

static int ask_records(struct ctl *c, uint64_t from_number, uint64_t count)
{
	Synod__Admin__AuditRequest body = SYNOD__ADMIN__AUDIT_REQUEST__INIT;
	const struct ctl_due due = {.body_case =
					    SYNOD__ADMIN__RESPONSE__BODY_AUDIT,
				    .otherwise = "not an audit log"};

	body.from_number = from_number;
	body.count = count < LIMIT_TAIL_ENTRIES ? (uint32_t)count
						: LIMIT_TAIL_ENTRIES;
	return ctl_ask(c, &body.base, &due);
}

static int put_records(struct ctl *c, uint64_t from, uint64_t left)
{
	uint64_t damaged = 0;

	while (from && left) {
		int rc = ask_records(c, from, left);
		if (rc)
			return rc;
		const Synod__Admin__AuditResponse *page = c->response->audit;
		for (size_t i = 0; i < page->n_records && left; i++, left--)
			if (!put_record(c, page->records[i]))
				damaged = page->records[i]->number;
		from = page->next_number > from ? page->next_number : 0;
	}
	return damaged ? ctl_error(c, ERR_CORRUPT, "synodctl audit verify",
				   "audit record %" PRIu64
				   " was modified and is not shown",
				   damaged)
		       : 0;
}

static int run_list(struct ctl *c)
{
	uint64_t from = c->options.from, count = c->options.count;
	int rc = ask_records(c, 0, 1);

	if (rc)
		return rc;
	uint64_t head = c->response->audit->head_number;
	uint64_t first = audit_chain_first(head);
	if (!count)
		count = from ? UINT64_MAX : COUNT_DEFAULT;
	if (!from)
		from = head > count ? head - count + 1 : 1;
	output_begin(&c->output, columns, N_OF(columns));
	output_summary_number(&c->output, "first", first);
	output_summary_number(&c->output, "last", head);
	if (from < first)
		ctl_note(
			c,
			"audit records before %" PRIu64
			" are no longer available: only the last %d are retained",
			first, LIMIT_AUDIT_RECORDS);
	if (!head)
		ctl_note(c, "the audit log is empty");
	return put_records(c, from, count);
}

static const struct ctl_flag list_flags[] = {
	OPTION_COUNT(
		"number of records to show (default: the newest 50, or all with --from)"),
	OPTION_NUMBER("from", 0, "NUMBER", from, "start at this record number"),
	{0},
};

static const struct result_member audit_summary[] = {
	{.name = "first", .kind = COLUMN_NUMBER},
	{.name = "last", .kind = COLUMN_NUMBER},
	{0},
};

const struct ctl_command command_audit_list = {
	.noun = "audit",
	.verb = "list",
	.args = "",
	.summary = "list who ran which request, and its outcome",
	.detail =
		"Each change has two audit records: \"asked\", written before the change starts, "
		"and a second one with the outcome. "
		"If the second record is missing, the node stopped in between, "
		"and the change may or may not have been made.",
	.flags = list_flags,
	.examples = {"synodctl audit list",
		     "synodctl audit list --from 1 -o jsonl"},
	.risk = RISK_READ,
	.role = ROLE_VIEWER,
	.route = {.method = "GET",
		  .path = "/audit",
		  .paging = {"number", "first", "last"},
		  .traits = API_STREAMS},
	.result = {.rows = {&shape_audit_record}, .summary = audit_summary},
	.group = GROUP_SECURITY,
	.order = 1020,
	.run = run_list,
};
