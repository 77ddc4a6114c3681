/* synodctl debug bundle: what somebody needs who looks for a fault from afar,
 * as a tar file. What a node answers passes redact.h; nothing is asked that
 * needs a leader, and nothing about letters, conflicts or the log's entries. */
#include <ctype.h>
#include <errno.h>
#include <fcntl.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

#include "base/check.h"
#include "base/phrase.h"
#include "node/ctl/ask.h"
#include "node/ctl/command.h"
#include "node/ctl/health.h"
#include "node/ctl/overview.h"
#include "node/ctl/redact.h"
#include "proto/codec.h"
#include "proto/definition.pb-c.h"
#include "proto/stored_definition.h"

enum { BLOCK_BYTES = 512, EVENT_PAGES_MAX = 64, EVENTS_A_PAGE = 1000 };

struct bundle {
	struct ctl *c;
	FILE *file;
	char folder[LIMIT_NAME_BYTES + 16]; /* of the node at hand; or "" */
	size_t end;                         /* its endpoint */
	struct link_answer answer;          /* its last one */
	json_t *missing;                    /* "nodes/n1/log.txt": why */
	size_t n_files;
	char *text; /* of the file that is being made */
	size_t len;
};

/* -- the archive: ustar ---------------------------------------------------- */
static void put_tar_head(struct bundle *b, const char *name)
{
	struct {
		char name[100], mode[8], uid[8], gid[8], size[12], time[12];
		char sum[8], type, link[100], magic[6], version[2], owner[80];
		char prefix[155], rest[12];
	} h = {.mode = "0000600",
	       .uid = "0000000",
	       .gid = "0000000",
	       .type = '0',
	       .magic = "ustar",
	       .version = {'0', '0'}};
	unsigned sum = 0;

	_Static_assert(sizeof h == BLOCK_BYTES, "a head is one block");
	phrase_add(h.name, sizeof h.name, "%s%s", b->folder, name);
	phrase_add(h.prefix, sizeof h.prefix, "synod-bundle");
	phrase_add(h.size, sizeof h.size, "%011zo", b->len);
	phrase_add(h.time, sizeof h.time, "%011llo",
		   (unsigned long long)ctl_now_us(b->c) / 1000000);
	memset(h.sum, ' ', sizeof h.sum);
	for (size_t i = 0; i < sizeof h; i++)
		sum += ((const unsigned char *)&h)[i];
	h.sum[0] = '\0';
	phrase_add(h.sum, sizeof h.sum, "%06o", sum);
	(void)fwrite(&h, sizeof h, 1, b->file);
}

static void put_zeros(struct bundle *b, size_t n)
{
	for (; n; n--)
		(void)fputc(0, b->file);
}

static FILE *member_begin(struct bundle *b)
{
	FILE *out = open_memstream(&b->text, &b->len);

	CHECK(out);
	return out;
}

static void member_end(struct bundle *b, FILE *out, const char *name)
{
	const int rc = fclose(out);

	CHECK(rc == 0);
	put_tar_head(b, name);
	(void)fwrite(b->text, 1, b->len, b->file);
	put_zeros(b, (BLOCK_BYTES - b->len % BLOCK_BYTES) % BLOCK_BYTES);
	free(b->text);
	b->n_files++;
}

static void put_text_member(struct bundle *b, const char *name,
			    const char *text)
{
	FILE *out = member_begin(b);

	(void)fputs(text, out);
	member_end(b, out, name);
}

/* Takes value. */
static void put_json_member(struct bundle *b, const char *name, json_t *value)
{
	FILE *out = member_begin(b);

	json_dumpf(value, out, JSON_INDENT(1) | JSON_ENCODE_ANY);
	(void)fputc('\n', out);
	json_decref(value);
	member_end(b, out, name);
}

/* -- a node ---------------------------------------------------------------- */
static void note_missing(struct bundle *b, const char *what, const char *why)
{
	char key[LIMIT_ADDRESS_BYTES + sizeof b->folder] = "";

	phrase_add(key, sizeof key, "%s%s", b->folder, what);
	json_object_set_new(b->missing, key, json_string(why));
	ctl_note(b->c, "the support bundle does not include %s: %s", key, why);
}

/* NULL: it was noted. Valid until the next question. */
static Synod__Admin__Response *ask_for(struct bundle *b, const char *what,
				       const ProtobufCMessage *body,
				       Synod__Admin__Response__BodyCase due)
{
	link_answer_clear(&b->answer);
	int rc = link_call(&b->c->link, b->end, body, ctl_timeout_ms(b->c, 0),
			   &b->answer);
	if (!rc && b->answer.response->body_case != due)
		rc = ERR_FORMAT;
	if (!rc)
		return b->answer.response;
	note_missing(b, what, err_name(rc));
	return NULL;
}

static void put_node_events(struct bundle *b)
{
	Synod__Admin__EventsRequest body;
	json_t *all = json_array();

	synod__admin__events_request__init(&body);
	body.count = EVENTS_A_PAGE;
	for (int page = 0; page < EVENT_PAGES_MAX; page++) {
		const Synod__Admin__Response *r =
			ask_for(b, "events", &body.base,
				SYNOD__ADMIN__RESPONSE__BODY_EVENTS);
		if (!r || !r->events->n_events)
			break;
		for (size_t i = 0; i < r->events->n_events; i++) {
			json_array_append_new(
				all, redact_json(&r->events->events[i]->base));
			body.after_index = r->events->events[i]->index;
		}
	}
	put_json_member(b, "events.json", all);
}

static void put_node_debug(struct bundle *b)
{
	Synod__Admin__DebugRequest body = SYNOD__ADMIN__DEBUG_REQUEST__INIT;
	const Synod__Admin__Response *r =
		ask_for(b, "settings, log, definition", &body.base,
			SYNOD__ADMIN__RESPONSE__BODY_DEBUG);

	if (!r)
		return;
	put_text_member(b, "settings.txt", r->debug->settings);
	put_text_member(b, "log.txt", r->debug->log);
	Synod__Definition__Definition *definition = stored_definition_unpack(
		codec_bytes(r->debug->definition), NULL);
	if (!definition) {
		note_missing(b, "definition", err_name(ERR_CORRUPT));
		return;
	}
	put_json_member(b, "definition.json", redact_json(&definition->base));
	synod__definition__definition__free_unpacked(definition, NULL);
}

static void put_node_members(struct bundle *b,
			     const Synod__Admin__StatusResponse *status)
{
	Synod__Admin__MetricsRequest metrics;
	Synod__Admin__OverviewRequest work;

	synod__admin__overview_request__init(&work);
	synod__admin__metrics_request__init(&metrics);
	phrase_add(b->folder, sizeof b->folder, "node-%.63s",
		   status->self->name);
	/* What a node calls itself must not lead out of the folder. */
	for (char *at = b->folder; *at; at++)
		if (!isalnum((unsigned char)*at) && !strchr("-.", *at))
			*at = '_';
	phrase_add(b->folder, sizeof b->folder, "/");
	put_json_member(b, "status.json", redact_json(&status->base));
	const Synod__Admin__Response *r = ask_for(
		b, "tasks", &work.base, SYNOD__ADMIN__RESPONSE__BODY_OVERVIEW);
	if (r)
		put_json_member(b, "tasks.json",
				redact_json(&r->overview->base));
	r = ask_for(b, "metrics", &metrics.base,
		    SYNOD__ADMIN__RESPONSE__BODY_METRICS);
	if (r) {
		FILE *out = member_begin(b);
		redact_metrics(r->metrics->text, out);
		member_end(b, out, "metrics.txt");
	}
	put_node_events(b);
	put_node_debug(b);
	link_answer_clear(&b->answer);
	b->folder[0] = '\0';
}

/* -- the cluster ----------------------------------------------------------- */
/* The sentences of `status`, made of answers that have no free texts left. */
static void put_cluster_status(struct bundle *b, struct ask *a)
{
	struct overview o = {0};
	struct health h;

	overview_try(b->c, NULL, OVERVIEW_EVERYONE, &o);
	for (size_t i = 0; i < o.n_answers; i++)
		if (o.answers[i].response)
			redact_message(&o.answers[i].response->base);
	health_judge(&h, &a->view);
	health_judge_work(&h, &o);
	FILE *out = member_begin(b);
	(void)fprintf(out, "cluster  %s\nleader   %s\nhealth   %s\n",
		      a->view.cluster,
		      a->view.leader ? a->view.leader->status->name : "-",
		      health_name(h.level));
	for (size_t i = 0; i < h.n_problems; i++)
		(void)fprintf(out, "%-4s     %s\n",
			      health_name(h.problems[i].level),
			      h.problems[i].text);
	member_end(b, out, "status.txt");
	overview_clear(&o);
}

/* Its sentences quote databases: only what was tried and how it went. */
static void put_doctor_verdicts(struct bundle *b)
{
	struct ctl doctor = *b->c;

	doctor.options.is_quiet = true;
	doctor.response = NULL;
	output_init(&doctor.output, b->c->world->out);
	doctor.output.format = OUTPUT_JSON;
	command_doctor.run(&doctor);
	b->c->link = doctor.link;
	FILE *out = member_begin(b);
	for (size_t i = 0; i < json_array_size(doctor.output.rows); i++) {
		const json_t *row = json_array_get(doctor.output.rows, i);
		(void)fprintf(out, "%-4s  %s\n",
			      json_string_value(json_object_get(row, "result")),
			      json_string_value(json_object_get(row, "check")));
	}
	member_end(b, out, "doctor.txt");
	if (doctor.failure.is_set)
		note_missing(b, "doctor", doctor.failure.code);
	synod__admin__response__free_unpacked(doctor.response, NULL);
	output_clear(&doctor.output);
}

static void put_all_members(struct bundle *b, struct ask *a)
{
	json_t *versions = json_pack("{s:s}", "synodctl", SYNOD_VERSION);

	for (b->end = 0; b->end < a->n_answers; b->end++) {
		const struct link_answer *answer = &a->answers[b->end];
		if (answer->e.code || !answer->response->status->self) {
			note_missing(b, b->c->link.ends[b->end].url,
				     err_name(answer->e.code ? answer->e.code
							     : ERR_FORMAT));
			continue;
		}
		redact_message(&answer->response->base);
		const Synod__Admin__StatusResponse *s =
			answer->response->status;
		json_object_set_new(versions, s->self->name,
				    json_string(s->self->version));
		put_node_members(b, s);
	}
	for (size_t i = 0; i < a->view.n_nodes; i++)
		if (!a->view.nodes[i].is_own)
			note_missing(
				b, a->view.nodes[i].status->name,
				"none of the responding endpoints is this node");
	put_cluster_status(b, a);
	put_doctor_verdicts(b);
	put_json_member(b, "versions.json", versions);
	put_json_member(b, "missing.json", json_incref(b->missing));
	put_zeros(b, (size_t)2 * BLOCK_BYTES);
}

static int write_bundle(struct ctl *c, struct ask *a)
{
	static const struct column columns[] = {
		{"file", "FILE", COLUMN_TEXT, 0},
		{"nodes", "NODES", COLUMN_NUMBER, 0},
		{"files", "FILES", COLUMN_NUMBER, 0},
		{"missing", "MISSING", COLUMN_NUMBER, 0},
	};
	const char *path = c->args[0];
	const int fd =
		open(path, O_WRONLY | O_CREAT | O_EXCL | O_CLOEXEC, 0600);

	if (fd < 0)
		return ctl_error(
			c, ERR_IO,
			errno == EEXIST ? "name a file that does not exist yet"
					: "check the path and its permissions",
			"could not create %.200s: %s", path, strerror(errno));
	struct bundle b = {
		.c = c, .file = fdopen(fd, "w"), .missing = json_object()};
	CHECK(b.file);
	put_all_members(&b, a);
	const struct cell cells[] = {cell_text(path), cell_number(a->n_good),
				     cell_number(b.n_files),
				     cell_number(json_object_size(b.missing))};
	json_decref(b.missing);
	const bool has_failed = ferror(b.file);
	if (fclose(b.file) || has_failed) {
		const int rc = ctl_error(c, ERR_IO, NULL,
					 "could not write %.200s: %s; "
					 "check the path and its permissions",
					 path, strerror(errno));
		unlink(path);
		return rc;
	}
	output_begin(&c->output, columns, N_OF(columns));
	output_row(&c->output, cells);
	return 0;
}

static void stream_bundle(struct ctl *c, struct ask *a)
{
	struct bundle b = {
		.c = c, .file = c->world->out, .missing = json_object()};

	output_finish(&c->output);
	put_all_members(&b, a);
	json_decref(b.missing);
}

static int run_debug_bundle(struct ctl *c)
{
	const bool is_stream = strcmp(c->args[0], "-") == 0;
	struct ask a;

	if (is_stream && c->world->is_out_tty)
		return ctl_usage(
			c,
			"cannot write a bundle to a terminal: name a file or redirect the output");
	int rc = ask_status(c, &a);

	if (!rc && is_stream)
		stream_bundle(c, &a);
	else if (!rc)
		rc = write_bundle(c, &a);
	ask_clear(&a);
	return rc;
}

const struct ctl_command command_debug_bundle = {
	.noun = "debug",
	.verb = "bundle",
	.args = "FILE",
	.summary = "write a support bundle without data or secrets",
	.detail =
		"Writes a tar file with the status, doctor results, tasks, events, metrics, "
		"settings, definition and recent log lines of every endpoint that responds. "
		"It works without a leader. "
		"The bundle contains names (of hosts, tables and columns) and statistics. "
		"It contains no rows, keys, constants, connection options or database error messages. "
		"Use - as FILE for standard output.",
	.examples = {"synodctl debug bundle synod.tar"},
	.risk = RISK_READ,
	.args_max = 1,
	.without_args = "missing argument FILE: the tar file to write",
	.role = ROLE_VIEWER,
	.route = {.method = "GET",
		  .path = "/debug-bundle",
		  .args = "-",
		  .media_type = API_BYTES,
		  .file_name = "synod-bundle.tar"},
	.group = GROUP_HEALTH,
	.order = 1130,
	.api_order = 881,
	.run = run_debug_bundle,
};
