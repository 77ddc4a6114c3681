#include "connectors/nats/nats.h"

#include <inttypes.h>
#include <stdio.h>

#include "connectors/common/event/kind.h"
#include "connectors/common/ingest/ingest.h"
#include "connectors/nats/checkpoint.h"
#include "proto/definition.pb-c.h"

enum { REPLICAS_MAX = 5, SYNC_S_MAX = 3600 };

static const char *const lost_words[] = {"stop", "skip", NULL};

/* Messages of another writer that are gone by the next open may be counted as
 * ours that were begun (apply.c), and those would never be sent. */
static const char *const sole_options[] = {"stream", "url", NULL};

static const struct connector_option options[] = {
	{.name = "url",
	 .doc = "Comma-separated server URLs, as nats://HOST:PORT or tls://HOST:PORT. "
		"With tls://, the certificate and host name are verified.",
	 .is_required = true},
	{.name = "stream",
	 .doc = "Name of the JetStream stream. "
		"A target stream is created if it does not exist, and must be used by only one sync.",
	 .is_required = true},
	{.name = "subject",
	 .doc = "Template for a table's subject, used instead of `topic`, as in shop.{table}."},
	{.name = "replicas",
	 .doc = "Number of replicas of a stream that Synod creates.",
	 .preset = "1",
	 .is_number = true,
	 .max = REPLICAS_MAX},
	{.name = "sync_s",
	 .doc = "Target only: the servers' sync_interval, in seconds. "
		"The change log retains each change for twice this time.",
	 .preset = "120",
	 .is_number = true,
	 .max = SYNC_S_MAX},
	{.name = "credentials",
	 .doc = "Contents of a .creds file (user JWT and seed), as secret://NAME.",
	 .is_secret = true},
	{.name = "user", .doc = "User name for password authentication."},
	{.name = "password",
	 .doc = "Password of the user, as secret://NAME.",
	 .is_secret = true},
	{.name = "token",
	 .doc = "Token for token authentication, as secret://NAME.",
	 .is_secret = true},
	{.name = "ca",
	 .doc = "File with the certificate authority (CA) that signed the server's certificate. "
		"The default is the host's trust store.",
	 .is_path = true},
	{.name = "cert",
	 .doc = "File with a client certificate and its private key, for mutual TLS.",
	 .is_path = true},
	EVENT_OPTIONS,
	INGEST_OPTIONS,
	INGEST_START_OPTION,
	{.name = "lost",
	 .doc = "Source only: whether to stop or continue when messages were deleted before they were read, "
		"or the stream was re-created.",
	 .preset = "stop",
	 .words = lost_words},
	{.name = NULL},
};

const struct event_manner nats_manner = {.topic_option = "subject"};

int nats_look_at_target(struct nats_link *l, const struct event_maker *maker,
			size_t n, struct nats_stream *out, struct err *e)
{
	int rc = nats_stream_look(l, out, e);

	for (size_t i = 0; rc == 0 && i < n; i++) {
		const char *subject = event_topic(maker, i);

		if (!words_is_subject(subject))
			return err_set(
				e, ERR_INVALID,
				"'%s' is not a valid subject (no spaces, empty tokens or any of * > \\ \"); "
				"correct the option subject, or the table's name on this connection",
				subject);
		rc = out->is_there ? nats_stream_takes(l, subject, e)
				   : nats_stream_could_take(l, subject, e);
	}
	return rc;
}

static int nats_test(const struct connector_target *t, char *text, size_t cap,
		     struct err *e)
{
	struct nats_stream s = {0};
	struct nats_link l;
	int rc = nats_link_open(&l, &(struct option_source){t, options}, e);

	if (rc == 0)
		rc = nats_stream_look(&l, &s, e);
	if (rc == 0 && s.is_there)
		snprintf(text, cap,
			 "NATS JetStream; stream %s is at sequence %" PRIu64
			 ", %s, replicas: %" PRIu64,
			 l.stream, s.last_sequence,
			 s.is_in_memory ? "in memory" : "on disk",
			 s.n_replicas);
	else if (rc == 0)
		snprintf(text, cap,
			 "NATS JetStream; stream %s does not exist yet",
			 l.stream);
	nats_link_close(&l);
	return rc;
}

/* That the stream has, or gets. */
static uint64_t count_replicas(const struct option_source *o,
			       const struct nats_stream *s)
{
	return s->is_there ? s->n_replicas
			   : words_number(
				     bytes_of_text(option_find(o, "replicas")));
}

static void warn_of_losses(const struct option_source *o,
			   const struct nats_stream *s,
			   struct connector_findings *out)
{
	const char *stream = option_find(o, "stream");

	if (s->is_in_memory)
		connector_find(
			out, false, NULL, NULL,
			"stream %s uses memory storage, so its messages are lost when its servers stop; "
			"create it with file storage",
			stream);
	else if (count_replicas(o, s) < 2)
		connector_find(
			out, false, NULL, NULL,
			"stream %s has one replica, so a power failure loses unsynced messages; "
			"Synod re-sends them, and consumers may see them twice; "
			"use three replicas",
			stream);
}

static int check_target(struct nats_link *l, const struct option_source *o,
			const struct apply_setup *setup,
			struct connector_findings *out, struct err *e)
{
	struct event_maker *maker = NULL;
	struct nats_stream s = {0};
	struct err why = {0};

	event_check(o, &nats_manner, setup->tables, setup->n_tables, out);
	/* What is wrong with the options is a finding by now. */
	if (event_open(setup, o, &nats_manner, &maker, &why))
		return 0;
	int rc = nats_look_at_target(l, maker, setup->n_tables, &s, &why);
	event_close(maker);
	if (rc == 0 && !s.is_there)
		rc = nats_stream_could_have(l, count_replicas(o, &s), &why);
	if (rc == 0 && !s.is_there)
		rc = nats_stream_could_be_unlimited(l, &why);
	if (rc && rc != ERR_INVALID)
		return err_copy(e, &why);
	if (rc) {
		connector_find(out, true, NULL, NULL, "%s", why.text);
		return 0;
	}
	warn_of_losses(o, &s, out);
	connector_find(
		out, false, NULL, NULL,
		"each change is stored in stream %s exactly once, in source order%s",
		l->stream,
		s.is_there ? ""
			   : "; the stream will be created without limits");
	connector_find_label(out, FINDING_NOTE);
	return 0;
}

static int check_source(struct nats_link *l,
			const struct connector_table *tables, size_t n,
			struct connector_findings *out, struct err *e)
{
	struct nats_stream s;
	const int rc = nats_stream_look(l, &s, e);

	if (rc)
		return rc;
	if (!s.is_there)
		connector_find(out, true, NULL, NULL, NATS_NO_STREAM,
			       l->stream);
	for (size_t i = 0; s.is_there && i < n; i++)
		if (tables[i].side->is_source &&
		    !nats_stream_feeds(l, tables[i].side->table))
			connector_find(
				out, false, tables[i].side->table, NULL,
				"stream %s does not include this subject, so no messages will arrive; "
				"correct the name, or add the subject to the stream",
				l->stream);
	if (s.drops_read)
		connector_find(
			out, true, NULL, NULL,
			"stream %s deletes a message when it is read, before it is in the change log; "
			"use a stream with retention policy limits",
			l->stream);
	connector_find(
		out, false, NULL, NULL,
		"each message of stream %s is captured exactly once, in order; "
		"if the stream discards unread messages, Synod reports a lost replication position",
		l->stream);
	connector_find_label(out, FINDING_NOTE);
	return 0;
}

static int nats_check(const struct connector_target *t,
		      const struct connector_table *tables, size_t n,
		      struct connector_findings *out, struct err *e)
{
	const struct option_source o = {t, options};
	struct connector_table *written =
		arena_zero(out->arena, n + 1, sizeof *written);
	struct apply_setup setup = {.target = *t, .tables = written};
	struct nats_link l;
	int rc = nats_link_open(&l, &o, e);

	for (size_t i = 0; i < n; i++)
		if (!tables[i].side->is_source)
			written[setup.n_tables++] = tables[i];
	if (rc == 0 && setup.n_tables)
		rc = check_target(&l, &o, &setup, out, e);
	if (rc == 0 && setup.n_tables < n) {
		ingest_check(&o, '.', tables, n, out);
		rc = check_source(&l, tables, n, out, e);
	}
	nats_link_close(&l);
	return rc;
}

/* The stream is its readers', and stays. A capture leaves nothing. */
static int nats_forget(const struct connector_target *t, uint32_t task_id,
		       struct err *e)
{
	struct nats_link l;

	if (task_kind(task_id) == TASK_CAPTURE)
		return 0;
	int rc = nats_link_open(&l, &(struct option_source){t, options}, e);
	if (rc == 0)
		rc = nats_mark_forget(&l, t->cluster, task_id, e);
	nats_link_close(&l);
	return rc;
}

static enum connector_addressing
nats_addressing(const struct connector_target *t,
		const struct connector_table *table)
{
	const struct option_source o = {t, connector_nats.options};

	return event_addressing(&o, &nats_manner, table);
}

const struct connector connector_nats = {
	.type = "nats",
	.options = options,
	.sole_options = sole_options,
	EVENT_KIND,
	.traits = {EVENT_BROKER_TRAITS, .stores_checkpoint = true,
		   .gives_what_fits = true},
	.meters = {EVENT_METERS, [METER_REPEATS] = true, [METER_READ] = true,
		   [METER_UNMATCHED] = true, [METER_WAITING] = true},
	.test = nats_test,
	.addressing = nats_addressing,
	.check = nats_check,
	.forget = nats_forget,
	.capture = {.open = nats_capture_open,
		    .start = nats_capture_start,
		    .poll = nats_capture_poll,
		    .confirm = nats_capture_confirm,
		    .figures = nats_capture_figures,
		    .interrupt = nats_capture_interrupt,
		    .close = nats_capture_close},
	.apply = {.open = nats_apply_open,
		  .submit = nats_apply_write,
		  .durability.has_partial_group = nats_apply_has_partial_group,
		  .durability.flush = nats_apply_flush,
		  .durability.unsynced_us = nats_apply_unsynced_us,
		  .interrupt = nats_apply_interrupt,
		  .close = nats_apply_close},
};
