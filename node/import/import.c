#include "node/import/import.h"

#include <string.h>

#include "node/import/translation.h"

const char *import_status_name(enum import_status status)
{
	static const char *const names[IMPORT__N] = {
		"not_needed",  "translated", "default", "differs",
		"unsupported", "unknown",    "missing"};

	return names[status];
}

static int add_override(struct import_translation *t, const char *text,
			struct err *e)
{
	const char *equals = strchr(text, '=');
	json_t *valid = json_string(text);
	const bool is_valid = valid && equals && equals > text;

	json_decref(valid);
	if (!is_valid)
		return err_set(
			e, ERR_INVALID,
			"--set and --brokers need UTF-8 text, and --set the form KEY=VALUE");
	return import_add(t,
			  arena_text(t->arena, text, (size_t)(equals - text)),
			  equals + 1, false, e);
}

static int read_request(struct import_translation *t,
			const struct import_request *r, struct err *e)
{
	int rc = import_read(t, &r->connector, false, e);

	if (rc == 0 && r->worker.name)
		rc = import_read(t, &r->worker, true, e);
	if (rc == 0 && r->brokers)
		rc = add_override(
			t,
			import_format(t,
				      "producer.override.bootstrap.servers=%s",
				      r->brokers),
			e);
	for (size_t i = 0; rc == 0 && i < r->n_overrides; i++)
		rc = add_override(t, r->overrides[i], e);
	if (rc == 0 && import_source_type(t, e))
		rc = err_wrap(e, r->connector.name);
	return rc;
}

/* What no step could know about an option. */
static void finish_option(struct import_translation *t, struct import_option *o)
{
	const char *key = o->finding.option;

	if (!o->finding.detail && !*o->value)
		import_mark(t, o, IMPORT_NOT_NEEDED, "it is empty");
	else if (!o->finding.detail)
		import_mark(
			t, o, IMPORT_UNKNOWN,
			"this is not a known option of %s, so it has no effect on the definition; "
			"check its spelling",
			o->finding.is_worker ? "the worker" : "this connector");
	else if (o->finding.status != IMPORT_NOT_NEEDED && !o->is_secret &&
		 import_is_unresolved(o->name, o->value))
		import_mark(
			t, o, IMPORT_MISSING,
			"its value comes from a config provider or a variable; %s",
			o->finding.is_worker
				? "replace it in a copy of the worker's file"
				: import_format(t, "pass --set %s=VALUE", key));
}

static void collect(struct import_translation *t, struct import_result *out)
{
	*out = (struct import_result){
		.findings = arena_zero(t->arena, t->n_options + t->n_extras,
				       sizeof *out->findings),
		.secrets = t->secrets,
		.n_secrets = t->n_secrets};
	for (size_t i = 0; i < t->n_options; i++) {
		finish_option(t, &t->options[i]);
		out->findings[out->n_findings++] = t->options[i].finding;
	}
	for (size_t i = 0; i < t->n_extras; i++)
		out->findings[out->n_findings++] = t->extras[i];
	for (size_t i = 0; i < out->n_findings; i++)
		out->n_not_honored += out->findings[i].status >= IMPORT_DIFFERS;
	out->definition = import_output(t, out);
}

int import_debezium(const struct import_request *request, struct arena *arena,
		    struct import_result *out, struct err *e)
{
	struct import_translation t = {
		.arena = arena,
		.options = arena_zero(arena, IMPORT_OPTIONS_MAX,
				      sizeof *t.options),
		.has_worker = request->worker.name != NULL,
		.source = json_object(),
		.kafka = json_pack("{s:s}", "type", "kafka"),
		.sync = json_object(),
		.databases = json_object()};
	int rc = read_request(&t, request, e);

	if (rc == 0) {
		import_source(&t);
		rc = import_position(&t, &request->offsets, e);
	}
	if (rc == 0) {
		import_client(&t);
		import_topics(&t);
		import_transforms(&t);
		import_converters(&t);
		import_check_fields(&t);
		import_tables(&t);
		import_source_rules(&t);
		import_route_metadata(&t);
		collect(&t, out);
	}
	json_decref(t.source);
	json_decref(t.kafka);
	json_decref(t.sync);
	json_decref(t.databases);
	return rc;
}
