#include "node/ctl/act.h"

#include <errno.h>
#include <stdlib.h>
#include <string.h>

static const struct column columns[] = {
	{"name", "NAME", COLUMN_TEXT, 0},
	{"action", "DONE", COLUMN_TEXT, 0},
	{"index", "INDEX", COLUMN_NUMBER, 0},
	{"text", "TEXT", COLUMN_TEXT, COLUMN_IS_SPARSE | COLUMN_IS_LONG},
};
SHAPE(action, columns);

int act_ask(struct ctl *c, const ProtobufCMessage *body)
{
	const struct ctl_due due = {
		.body_case = SYNOD__ADMIN__RESPONSE__BODY_DONE,
		.otherwise = "not a confirmation",
	};

	return ctl_ask(c, body, &due);
}

void act_show(struct ctl *c, const Synod__Admin__DoneResponse *done,
	      const char *name, const char *action)
{
	/* "1 resolved" adds nothing, and beside an ID it is misread. */
	bool is_echo = output_is_table(&c->output) &&
		       strncmp(done->text, "1 ", 2) == 0 &&
		       strcmp(done->text + 2, action) == 0 &&
		       strcmp(name, "all") != 0;
	struct cell cells[] = {cell_text(name), cell_text(action),
			       cell_some(done->index),
			       cell_filled(is_echo ? NULL : done->text)};
	output_begin(&c->output, columns, N_OF(columns));
	output_row(&c->output, cells);
}

int act_run(struct ctl *c, const ProtobufCMessage *body, const char *name,
	    const char *action)
{
	int rc = act_ask(c, body);

	if (rc == 0)
		act_show(c, c->response->done, name, action);
	return rc;
}

void act_preview_resume(struct ctl *c, const char *sync, const char *table)
{
	Synod__Admin__SchemaRequest body;
	struct link_answer answer = {0};

	if (c->options.is_quiet || output_is_json(&c->output))
		return;
	synod__admin__schema_request__init(&body);
	body.action = SYNOD__ADMIN__SCHEMA_REQUEST__ACTION__SHOW;
	body.sync = ctl_text(sync);
	body.table = ctl_text(table);
	const int rc = link_call_any(&c->link, &body.base, ctl_timeout_ms(c, 0),
				     &answer);
	const Synod__Admin__Response *r = answer.response;

	if (rc == 0 && r->body_case == SYNOD__ADMIN__RESPONSE__BODY_SCHEMA)
		for (size_t i = 0; i < r->schema->n_overwrites; i++)
			ctl_note(c, "%s", r->schema->overwrites[i]);
	else if (rc == ERR_TIMEOUT || rc == ERR_UNKNOWN_FATE)
		ctl_note(c,
			 "the rows that will be replaced could not be counted "
			 "in time; see synodctl repair journal afterward");
	link_answer_clear(&answer);
}

static bool read_id(const char *text, uint64_t *id)
{
	char *end = NULL;

	errno = 0;
	*id = strtoull(text, &end, 10);
	return *text >= '0' && *text <= '9' && !*end && !errno && *id;
}

int act_ids(struct ctl *c, char letter, uint64_t *ids)
{
	for (int i = 0; i < c->n_args; i++) {
		const char *text = c->args[i];
		if (text[0] == letter && text[1] == '-')
			text += 2;
		if (!read_id(text, &ids[i]))
			return ctl_usage(c, "'%.32s' is not a valid ID",
					 c->args[i]);
	}
	return 0;
}

int act_number(struct ctl *c, const char *text, uint64_t *id)
{
	return read_id(text, id)
		       ? 0
		       : ctl_usage(c, "'%.32s' is not a valid ID", text);
}

int act_revision(struct ctl *c, uint32_t *revision)
{
	const char *text = c->args[0];
	char *end = NULL;
	unsigned long n = strtoul(text, &end, 10);

	if (*text < '0' || *text > '9' || *end || n == 0 || n > UINT32_MAX)
		return ctl_usage(c, "'%.32s' is not a valid revision number",
				 text);
	*revision = (uint32_t)n;
	return 0;
}
