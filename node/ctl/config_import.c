/* synodctl config import-debezium: translates a connector. Needs no node. */
#include <string.h>

#include "base/phrase.h"
#include "node/ctl/command.h"
#include "node/ctl/config_file.h"
#include "node/define/define.h"
#include "node/import/import.h"

/* The slots of its flags. */
enum { IMPORT_WORKER, IMPORT_BROKERS, IMPORT_OFFSETS };

enum { ARENA_BYTES = 64 * 1024 };
enum { FILE_CONNECTOR, FILE_WORKER, FILE_OFFSETS, FILE__N };

static const struct column columns[] = {
	{"option", "OPTION", COLUMN_TEXT, 0},
	{"file", "FILE", COLUMN_TEXT, 0},
	{"status", "STATUS", COLUMN_TEXT, 0},
	{"detail", "DETAIL", COLUMN_TEXT, COLUMN_IS_LONG},
};

static const char *const headings[IMPORT__N] = {
	[IMPORT_NOT_NEEDED] = "Not needed",
	[IMPORT_TRANSLATED] = "Translated",
	[IMPORT_DEFAULT] = "Defaults to check",
	[IMPORT_DIFFERS] = "NOT HONORED: translated with a difference",
	[IMPORT_UNSUPPORTED] = "NOT HONORED: unsupported",
	[IMPORT_UNKNOWN] = "NOT HONORED: unknown",
	[IMPORT_MISSING] = "NOT HONORED: missing value",
};

/* The most severe findings come last, where they stay on the screen. */
static void print_report(struct ctl *c, const struct import_result *r)
{
	FILE *out = c->world->err;

	for (unsigned status = c->options.is_quiet ? IMPORT_DIFFERS : 0;
	     status < IMPORT__N; status++) {
		size_t n = 0;

		for (size_t i = 0; i < r->n_findings; i++) {
			const struct import_finding *f = &r->findings[i];

			if (f->status != status)
				continue;
			if (n++ == 0)
				(void)fprintf(out, "%s:\n", headings[status]);
			(void)fputs("  ", out);
			config_file_problems(c, f->option);
			(void)fputs(f->is_worker ? " (worker) -> " : " -> ",
				    out);
			config_file_problems(c, f->detail);
			(void)fputc('\n', out);
		}
	}
	if (r->n_secrets)
		ctl_note(c, "Set the secrets before you plan the definition:");
	for (size_t i = 0; i < r->n_secrets; i++)
		ctl_note(c, "  %s  # from %s", r->secrets[i].command,
			 r->secrets[i].option);
}

static void put_rows(struct ctl *c, const struct import_result *r)
{
	json_t *secrets = json_array();

	output_begin(&c->output, columns, N_OF(columns));
	for (size_t i = 0; i < r->n_findings; i++) {
		const struct import_finding *f = &r->findings[i];
		const struct cell cells[] = {
			cell_text(f->option),
			cell_text(f->is_worker ? "worker" : "connector"),
			cell_text(import_status_name(f->status)),
			cell_text(f->detail)};

		output_row(&c->output, cells);
	}
	for (size_t i = 0; i < r->n_secrets; i++)
		json_array_append_new(secrets,
				      json_pack("{s:s,s:s,s:s}", "name",
						r->secrets[i].name, "option",
						r->secrets[i].option, "command",
						r->secrets[i].command));
	output_summary(&c->output, "definition", output_string(r->definition));
	output_summary(&c->output, "secrets", secrets);
	output_summary_number(&c->output, "not_honored", r->n_not_honored);
}

/* Values such as ports and durations are checked as in any definition. Blanks
 * are already in the report. */
static void add_problems(struct import_result *r, struct arena *arena)
{
	struct config_problems problems;

	if (r->n_not_honored && strstr(r->definition, "FILL_IN("))
		return;
	config_problems_init(&problems);
	define_text_free(define_read(bytes_of_text(r->definition), "definition",
				     connectors_at, &problems));
	r->findings = arena_widen(arena, r->findings, r->n_findings, problems.n,
				  sizeof *r->findings);
	for (size_t i = 0; i < problems.n; i++) {
		const struct config_problem *p = &problems.items[i];
		char *detail = arena_zero(arena, ERR_TEXT_MAX, 1);

		phrase_add(detail, ERR_TEXT_MAX, "line %u: %s%s%s",
			   p->place.line, p->text, p->note ? "; " : "",
			   p->note ? p->note : "");
		r->findings[r->n_findings++] = (struct import_finding){
			"(definition)", false, IMPORT_UNSUPPORTED, detail};
		r->n_not_honored++;
	}
	config_problems_clear(&problems);
}

static struct import_file file_of(const struct config_file *f)
{
	return (struct import_file){f->name,
				    {(const uint8_t *)f->text, f->len}};
}

static int translate(struct ctl *c, const struct config_file *files,
		     struct arena *arena)
{
	const struct import_request request = {
		.connector = file_of(&files[FILE_CONNECTOR]),
		.worker = file_of(&files[FILE_WORKER]),
		.offsets = file_of(&files[FILE_OFFSETS]),
		.brokers = c->options.own[IMPORT_BROKERS].text,
		.overrides = c->options.values.list,
		.n_overrides = c->options.values.n};
	struct import_result result;
	struct err e = {0};

	if (import_debezium(&request, arena, &result, &e))
		return ctl_fail(c, &e, "synodctl help config import-debezium");
	add_problems(&result, arena);
	if (output_takes_text(&c->output)) {
		(void)fputs(result.definition, c->world->out);
		(void)fflush(c->world->out);
		output_finish(&c->output);
		print_report(c, &result);
		ctl_note(c, "%zu option%s not honored", result.n_not_honored,
			 phrase_s(result.n_not_honored));
	} else {
		put_rows(c, &result);
	}
	return result.n_not_honored ? EXIT_DIFFERENT : EXIT_DONE;
}

static int run_import(struct ctl *c)
{
	const char *paths[FILE__N] = {c->args[0],
				      c->options.own[IMPORT_WORKER].text,
				      c->options.own[IMPORT_OFFSETS].text};
	struct config_file files[FILE__N] = {{0}};
	struct arena arena;
	int rc = 0, n_stdin = 0;

	for (size_t i = 0; i < FILE__N; i++)
		n_stdin += paths[i] && strcmp(paths[i], "-") == 0;
	if (n_stdin > 1)
		return ctl_usage(c, "only one file can be standard input");
	for (size_t i = 0; i < FILE__N && rc == 0; i++)
		rc = paths[i] ? config_file_load(c, paths[i], &files[i]) : 0;
	arena_init(&arena, ARENA_BYTES);
	rc = rc ? rc : translate(c, files, &arena);
	arena_free(&arena);
	for (size_t i = 0; i < FILE__N; i++)
		config_file_clear(&files[i]);
	return rc;
}

static const struct ctl_flag flags[] = {
	OPTION_TEXT("worker", 0, "FILE", own[IMPORT_WORKER].text,
		    "properties of the Kafka Connect worker, for the brokers, "
		    "their login and the default converters"),
	OPTION_TEXT("brokers", 0, "LIST", own[IMPORT_BROKERS].text,
		    "Kafka's bootstrap brokers, as in k1:9092,k2:9092"),
	OPTION_TEXTS(
		"set", 0, "KEY=VALUE", values,
		"add or replace an option of the connector; may be repeated"),
	OPTION_TEXT(
		"offsets", 0, "FILE", own[IMPORT_OFFSETS].text,
		"the stopped connector's offsets (GET /connectors/NAME/offsets), to continue at its position"),
	{0},
};

const struct ctl_command command_config_import_debezium = {
	.noun = "config",
	.verb = "import-debezium",
	.args = "FILE",
	.summary = "translate a Debezium connector, offline",
	.detail =
		"FILE is the connector's JSON or properties, or a Strimzi KafkaConnector resource; "
		"- is standard input. "
		"The definition goes to standard output. "
		"A report on standard error lists every option as translated, not needed or not honored, "
		"and the commands that set the secrets. "
		"The exit code is 6 if any option is not honored. "
		"With -o json, the report is the result and the definition is in the summary.",
	.flags = flags,
	.examples =
		{"synodctl config import-debezium shop.json --worker connect.properties",
		 "synodctl config import-debezium shop.json --brokers k1:9092 > shop.yaml"},
	.risk = RISK_READ,
	.args_max = 1,
	.without_args = "missing argument FILE: the connector's configuration",
	.is_offline = true,
	.without_route =
		"reads files on the caller's machine, whose passwords no node should receive",
	.group = GROUP_SETUP,
	.order = 600,
	.api_order = 891,
	.run = run_import,
};
