/* synodctl audit verify. The chain is computed here: a node whose store was
 * changed is not asked whether it was. */
#include <inttypes.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "base/phrase.h"
#include "node/ctl/command.h"
#include "proto/audit_chain.h"
#include "proto/codec.h"

enum { HEAD_TEXT_MAX = 24 + 2 * FINGERPRINT_BYTES };

struct audit_step {
	uint8_t hash[FINGERPRINT_BYTES];
	uint64_t index;
};

/* One node's audit log, as it was at its first answer. */
struct chain {
	char node[LIMIT_ADDRESS_BYTES + 1];
	struct err e; /* it could not be read */
	struct audit_head head;
	uint64_t first, applied_index;
	uint64_t last; /* up to which it is found whole */
	/* From first - 1 on: the oldest record says the hash at the cut. */
	struct audit_step *steps;
	char fault[ERR_TEXT_MAX];
};

/* NULL: it is not among those that were found whole. */
static const struct audit_step *step_at(const struct chain *ch, uint64_t number)
{
	return ch->steps && number >= ch->first - 1 && number <= ch->last
		       ? &ch->steps[number - (ch->first - 1)]
		       : NULL;
}

static void find_fault(struct chain *ch, uint64_t number, const char *what)
{
	if (!ch->fault[0])
		snprintf(ch->fault, sizeof(ch->fault), "record %" PRIu64 " %s",
			 number, what);
}

static bool is_same_hash(const uint8_t *a, const uint8_t *b)
{
	return memcmp(a, b, FINGERPRINT_BYTES) == 0;
}

/* -- one node -------------------------------------------------------------- */
static void take_record(struct chain *ch, const Synod__Admin__AuditRecord *r)
{
	struct bytes stored = codec_bytes(r->stored);
	struct audit_step *before = &ch->steps[ch->last - (ch->first - 1)];
	struct audit_link link = {0};

	if (r->number != ch->last + 1) {
		find_fault(ch, r->number > ch->last ? ch->last + 1 : r->number,
			   r->number > ch->last ? "is missing"
						: "is out of sequence");
		return;
	}
	if (!audit_chain_read(stored, &link) || !audit_chain_is_whole(stored) ||
	    link.number != r->number) {
		find_fault(ch, r->number, "was modified");
		return;
	}
	if (r->number == ch->first && ch->first > 1)
		memcpy(before->hash, link.before, FINGERPRINT_BYTES);
	if (!is_same_hash(before->hash, link.before)) {
		find_fault(ch, r->number,
			   "does not chain to the previous record");
		return;
	}
	memcpy(before[1].hash, link.hash, FINGERPRINT_BYTES);
	before[1].index = link.index;
	ch->last++;
}

static void begin_chain(struct chain *ch, const Synod__Admin__AuditResponse *p)
{
	snprintf(ch->node, sizeof(ch->node), "%s", p->node);
	ch->head.number = p->head_number;
	if (p->head_hash.len == FINGERPRINT_BYTES)
		memcpy(ch->head.hash, p->head_hash.data, FINGERPRINT_BYTES);
	ch->applied_index = p->applied_index;
	ch->first = audit_chain_first(p->head_number);
	ch->last = ch->first - 1;
	ch->steps = mem_zero(LIMIT_AUDIT_RECORDS + 1, sizeof(*ch->steps));
}

/* Gives where to go on; 0: nowhere. What came while we read is left alone. */
static uint64_t take_page(struct chain *ch,
			  const Synod__Admin__AuditResponse *page)
{
	if (!ch->steps)
		begin_chain(ch, page);
	for (size_t i = 0; i < page->n_records && !ch->fault[0]; i++) {
		const Synod__Admin__AuditRecord *r = page->records[i];

		if (r->number > page->head_number)
			find_fault(ch, r->number,
				   "is beyond the head of the audit log");
		else if (r->number <= ch->head.number)
			take_record(ch, r);
	}
	if (page->next_number > page->head_number)
		find_fault(ch, page->next_number,
			   "is beyond the head of the audit log");
	return ch->fault[0] || ch->last == ch->head.number ? 0
							   : page->next_number;
}

static void read_chain(struct ctl *c, size_t end, struct chain *ch)
{
	Synod__Admin__AuditRequest body = SYNOD__ADMIN__AUDIT_REQUEST__INIT;

	snprintf(ch->node, sizeof(ch->node), "%s", c->link.ends[end].url);
	for (uint64_t next = 1; next > body.from_number && !ch->e.code;) {
		struct link_answer a;

		body.from_number = next;
		if (link_call(&c->link, end, &body.base, ctl_timeout_ms(c, 0),
			      &a))
			ch->e = a.e;
		else if (a.response->body_case !=
			 SYNOD__ADMIN__RESPONSE__BODY_AUDIT)
			err_set(&ch->e, ERR_FORMAT,
				"the node sent an unexpected response; "
				"check that the versions of synodctl and synodd match");
		else
			next = take_page(ch, a.response->audit);
		link_answer_clear(&a);
	}
	if (ch->e.code)
		return;
	if (ch->last < ch->head.number)
		find_fault(ch, ch->last + 1, "is missing");
	else if (!is_same_hash(step_at(ch, ch->last)->hash, ch->head.hash))
		find_fault(ch, ch->last, "does not match the hash of the head");
}

/* -- against what others know ---------------------------------------------- */
/* Who has the store can write a whole chain anew, but not on all nodes at once,
 * nor into what was noted elsewhere. */
static void compare_chains(struct chain *ch, const struct chain *other)
{
	uint64_t upto = ch->last < other->last ? ch->last : other->last;
	const struct audit_step *beyond = step_at(other, ch->last + 1);
	char what[ERR_TEXT_MAX] = "";

	for (uint64_t n = ch->first; n <= upto && !what[0]; n++) {
		const struct audit_step *theirs = step_at(other, n);

		if (!theirs || is_same_hash(theirs->hash, step_at(ch, n)->hash))
			continue;
		phrase_add(what, sizeof(what), "differs on %s", other->node);
		find_fault(ch, n, what);
	}
	if (beyond && beyond->index && beyond->index <= ch->applied_index) {
		phrase_add(what, sizeof(what),
			   "is missing here but present on %s", other->node);
		find_fault(ch, ch->last + 1, what);
	}
}

static void compare_head(struct chain *ch, const struct audit_head *noted)
{
	const struct audit_step *step = step_at(ch, noted->number);

	if (noted->number > ch->last)
		find_fault(
			ch, noted->number,
			"from --head is missing: the audit log was truncated, or this node is lagging");
	else if (!step)
		find_fault(
			ch, noted->number,
			"from --head is no longer retained, so it cannot be checked");
	else if (!is_same_hash(step->hash, noted->hash))
		find_fault(
			ch, noted->number,
			"does not match --head: this record or an earlier one was modified");
}

/* -- the command ----------------------------------------------------------- */
static void put_head(const struct audit_head *head, char text[HEAD_TEXT_MAX])
{
	snprintf(text, HEAD_TEXT_MAX, "%" PRIu64 ":", head->number);
	for (size_t i = 0; i < FINGERPRINT_BYTES; i++)
		phrase_add(text, HEAD_TEXT_MAX, "%02x", head->hash[i]);
}

static bool read_head(const char *text, struct audit_head *out)
{
	char again[HEAD_TEXT_MAX], *at;

	out->number = strtoull(text, &at, 10);
	if (strlen(at) != 1 + 2 * FINGERPRINT_BYTES)
		return false;
	for (size_t i = 0; i < FINGERPRINT_BYTES; i++) {
		char pair[] = {at[1 + 2 * i], at[2 + 2 * i], '\0'};

		out->hash[i] = (uint8_t)strtoul(pair, NULL, 16);
	}
	put_head(out, again);
	return strcmp(again, text) == 0;
}

static const struct column columns[] = {
	{"node", "NODE", COLUMN_TEXT, 0},
	{"result", "RESULT", COLUMN_TEXT, COLUMN_IS_STATE},
	{"first", "FIRST", COLUMN_NUMBER, 0},
	{"head", "HEAD", COLUMN_TEXT, 0},
	{"problem", "PROBLEM", COLUMN_TEXT, COLUMN_IS_SPARSE},
};
SHAPE(audit_chain, columns);

static void put_chain(struct ctl *c, const struct chain *ch)
{
	char head[HEAD_TEXT_MAX] = "";

	if (!ch->e.code && !ch->fault[0])
		put_head(&ch->head, head);
	struct cell cells[] = {
		cell_text(ch->node),
		cell_text(ch->e.code     ? "unread"
			  : ch->fault[0] ? "failed"
					 : "ok"),
		cell_some(ch->first),
		cell_filled(head),
		cell_filled(ch->e.code ? ch->e.text : ch->fault),
	};
	output_row(&c->output, cells);
}

static int judge_chains(struct ctl *c, struct chain *all,
			const struct audit_head *noted)
{
	const struct err *unread = NULL;
	bool has_fault = false;

	output_begin(&c->output, columns, N_OF(columns));
	for (size_t i = 0; i < c->link.n_ends; i++) {
		struct chain *ch = &all[i];

		if (ch->e.code)
			unread = &ch->e;
		else if (noted)
			compare_head(ch, noted);
		for (size_t j = 0; j < c->link.n_ends && !ch->e.code; j++)
			compare_chains(ch, &all[j]);
		has_fault |= ch->fault[0] != '\0';
		put_chain(c, ch);
	}
	if (has_fault)
		return EXIT_DIFFERENT;
	return unread ? ctl_fail(c, unread, NULL) : 0;
}

static int run_verify(struct ctl *c)
{
	struct audit_head noted;

	if (c->options.head && !read_head(c->options.head, &noted))
		return ctl_usage(
			c,
			"--head must be NUMBER:HASH, as printed by audit verify");
	struct chain *all = mem_zero(c->link.n_ends, sizeof(*all));
	for (size_t i = 0; i < c->link.n_ends; i++)
		read_chain(c, i, &all[i]);
	int rc = judge_chains(c, all, c->options.head ? &noted : NULL);
	for (size_t i = 0; i < c->link.n_ends; i++)
		free(all[i].steps);
	free(all);
	return rc;
}

static const struct ctl_flag verify_flags[] = {
	OPTION_TEXT("head", 0, "NUMBER:HASH", head,
		    "also check that the audit log still contains this head, "
		    "printed by an earlier run"),
	{0},
};

const struct ctl_command command_audit_verify = {
	.noun = "audit",
	.verb = "verify",
	.args = "",
	.summary = "check the audit log for tampering",
	.detail =
		"Recomputes the hash chain of the audit log on each endpoint, "
		"compares the nodes and prints the head of the chain. "
		"Store the head outside the cluster: "
		"an audit log that was rewritten on all nodes can only be detected with --head. "
		"Exits with 6 if the audit log was modified.",
	.flags = verify_flags,
	.examples = {"synodctl audit verify",
		     "synodctl audit verify --head \"$(cat head.txt)\""},
	.risk = RISK_READ,
	.role = ROLE_VIEWER,
	.route = {.method = "GET", .path = "/audit/verify"},
	.result = {.rows = {&shape_audit_chain}},
	.group = GROUP_SECURITY,
	.order = 1030,
	.run = run_verify,
};
