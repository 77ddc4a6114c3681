#include "connectors/kinesis/kinesis.h"

#include <stdio.h>
#include <string.h>

#include "connectors/common/event/kind.h"
#include "proto/definition.pb-c.h"

enum { NAME_LEN_MAX = 128, TARGET_BYTES = 64 };

const struct event_manner kinesis_manner = {.topic_option = "stream",
					    .lacks_headers = true};

static const struct connector_option options[] = {
	AWS_OPTIONS,
	{.name = "stream",
	 .doc = "Template for a table's stream name, with the same placeholders as `topic`. "
		"The stream must exist. Tables can share a stream."},
	{.name = "record_kib",
	 .doc = "Maximum record size that the streams accept, in KiB. "
		"A larger record becomes a dead letter.",
	 .preset = "1024",
	 .is_number = true,
	 .max = 10240},
	EVENT_OPTIONS,
	{.name = NULL},
};

int kinesis_call(struct aws *a, const char *action, struct bytes body,
		 struct bytes *answer, struct err *e)
{
	char target[TARGET_BYTES];
	struct aws_request r = {
		.method = "POST",
		.path = "/",
		.headers = {{"content-type", "application/x-amz-json-1.1"},
			    {"x-amz-target", target}},
		.body = body};

	snprintf(target, sizeof target, "Kinesis_20131202.%s", action);
	const int rc = aws_send(a, &r, e);

	if (rc || r.status != 200)
		return rc ? rc : aws_refusal(&r, e);
	*answer = r.answer;
	return 0;
}

int kinesis_begin_body(struct value_buf *body, const char *stream,
		       struct err *e)
{
	static const char head[] = "{\"StreamName\":\"";
	const size_t len =
		strspn(stream, "abcdefghijklmnopqrstuvwxyz_.-"
			       "ABCDEFGHIJKLMNOPQRSTUVWXYZ0123456789");

	if (len == 0 || len > NAME_LEN_MAX || stream[len])
		return err_set(
			e, ERR_INVALID,
			"'%.140s' is not a valid stream name (at most %d letters, digits, '_', '.' and '-'); "
			"change the connection's option `stream`",
			stream, NAME_LEN_MAX);
	value_buf_put(body, head, strlen(head));
	value_buf_put(body, stream, len);
	value_buf_put(body, "\"", 1);
	return 0;
}

int kinesis_about_stream(const char *stream, const struct err *why,
			 struct err *e)
{
	if (why->code == ERR_BUSY)
		return err_set(
			e, ERR_BUSY,
			"stream %s is not accepting records: %.250s; %s",
			stream, why->text,
			strstr(why->text, "ProvisionedThroughput")
				? "add shards, or switch it to on-demand mode"
				: "if this persists, check the stream's status in AWS");
	/* To a task ERR_NOTFOUND would say that our log is too short. */
	if (!strstr(why->text, "ResourceNotFound"))
		return err_set(
			e, why->code == ERR_NOTFOUND ? ERR_INVALID : why->code,
			"%s", why->text);
	return err_set(
		e, ERR_INVALID,
		"stream %s does not exist in this region; "
		"create it with: aws kinesis create-stream --stream-name %s",
		stream, stream);
}

/* Who may only write is known all the same: a wrong key is refused otherwise.
 */
static bool is_only_denied(const struct err *e)
{
	return e->code == ERR_PERMISSION && strstr(e->text, "AccessDenied");
}

static int kinesis_test(const struct connector_target *t, char *text,
			size_t cap, struct err *e)
{
	const struct option_source source = {t, options};
	struct err why = {0};
	struct bytes answer;
	struct aws *a;
	int rc = aws_open(&source, "kinesis", &a, e);

	if (rc)
		return rc;
	rc = kinesis_call(a, "ListStreams", bytes_of_text("{\"Limit\":1}"),
			  &answer, &why);
	aws_close(a);
	if (rc && !is_only_denied(&why))
		return err_set(e, rc, "%s", why.text);
	snprintf(text, cap, "Kinesis in %s", option_find(&source, "region"));
	return 0;
}

static void check_stream(struct aws *a, const char *stream, const char *table,
			 struct connector_findings *out)
{
	struct value_buf body = {0};
	struct err why = {0}, said = {0};
	struct bytes answer;

	if (kinesis_begin_body(&body, stream, &why) == 0) {
		value_buf_put(&body, "}", 1);
		kinesis_call(a, "DescribeStreamSummary", value_buf_view(&body),
			     &answer, &why);
	}
	value_buf_free(&body);
	if (!why.code || why.code == ERR_BUSY || is_only_denied(&why))
		return;
	kinesis_about_stream(stream, &why, &said);
	connector_find(out, true, table, NULL, "%s", said.text);
}

static int kinesis_check(const struct connector_target *t,
			 const struct connector_table *tables, size_t n,
			 struct connector_findings *out, struct err *e)
{
	const struct option_source source = {t, options};
	const struct apply_setup setup = {
		.target = *t, .tables = tables, .n_tables = n};
	struct event_maker *maker = NULL;
	struct aws *a = NULL;

	event_check(&source, &kinesis_manner, tables, n, out);
	connector_find(
		out, false, NULL, NULL,
		"each change is delivered to Kinesis at least once; "
		"after a failure, the most recent changes are re-sent with the same IDs");
	/* What is wrong with the options has just been told. */
	if (event_open(&setup, &source, &kinesis_manner, &maker,
		       &(struct err){0}))
		return 0;
	const int rc = aws_open(&source, "kinesis", &a, e);

	for (size_t i = 0; rc == 0 && i < n; i++)
		if (i == 0 || strcmp(event_topic(maker, i),
				     event_topic(maker, i - 1)) != 0)
			check_stream(a, event_topic(maker, i),
				     tables[i].side->table, out);
	aws_close(a);
	event_close(maker);
	return rc;
}

static int kinesis_forget(const struct connector_target *t, uint32_t task_id,
			  struct err *e)
{
	return 0;
}

static enum connector_addressing
kinesis_addressing(const struct connector_target *t,
		   const struct connector_table *table)
{
	const struct option_source o = {t, connector_kinesis.options};

	return event_addressing(&o, &kinesis_manner, table);
}

const struct connector connector_kinesis = {
	.type = "kinesis",
	.options = options,
	EVENT_KIND,
	.traits = {EVENT_BROKER_TRAITS},
	.meters = {EVENT_METERS, [METER_THROTTLED] = true},
	.test = kinesis_test,
	.addressing = kinesis_addressing,
	.check = kinesis_check,
	.forget = kinesis_forget,
	.apply = {.open = kinesis_open,
		  .submit = kinesis_write,
		  .interrupt = kinesis_interrupt,
		  .close = kinesis_close},
};
