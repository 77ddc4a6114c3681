/* What `connection test` does. It never writes. */
#include <inttypes.h>
#include <stdio.h>

#include "connectors/http/preflight.h"
#include "connectors/http/signature.h"
#include "connectors/http/template.h"
#include "proto/calendar.h"

/* The listing is to be short, but some APIs refuse the last minute. */
#define SINCE_US INT64_C(3600000000)

/* Is the secret there, and if it signs, is it one that can? */
static int test_secret(const struct remote *r, const char *reference,
		       bool signs, struct err *e)
{
	const struct connector_secrets *secrets = r->target.secrets;
	char secret[REMOTE_SECRET_MAX];
	struct signature signature;

	if (!reference)
		return 0;
	int rc =
		secrets->get(secrets->ctx, reference, secret, sizeof secret, e);
	if (!rc && signs)
		rc = signature_with_secret(bytes_of_text(secret), NULL, 0,
					   &signature, e);
	explicit_bzero(secret, sizeof secret);
	return rc;
}

static int test_signing(const struct remote *r, struct err *e)
{
	for (size_t i = 0; i < r->api.n_tables; i++) {
		const struct api_table *t = &r->api.tables[i];
		const char *const secrets[] = {t->push_secret,
					       t->webhook.secrets[0],
					       t->webhook.secrets[1]};

		for (size_t k = 0; k < sizeof secrets / sizeof secrets[0];
		     k++) {
			int rc = test_secret(r, secrets[k], true, e);
			if (rc)
				return rc;
		}
	}
	return 0;
}

/* A table without a listing is asked for the ID 0. */
int remote_sample_request(struct remote *r, size_t table,
			  struct client_request *out, struct err *e)
{
	const struct api_table *t = &r->api.tables[table];
	const struct api_request *read = !t->changes.request.method ? &t->get
					 : t->changes.first.method
						 ? &t->changes.first
						 : &t->changes.request;
	struct service_call call = {.table = table, .arena = &r->arena};
	struct template_record record = {.id = bytes_of_text("0"),
					 .key = bytes_of_text("0")};
	struct template_values v = remote_names(r, &call);

	v.records = &record;
	v.n_records = 1;
	/* Some APIs, such as Redmine, reject a fraction of a second. */
	v.now_us =
		connector_wall_us() / CALENDAR_SECOND_US * CALENDAR_SECOND_US;
	v.since_us = v.now_us - SINCE_US;
	if (t->changes.next == API_NEXT_COUNT)
		v.page = bytes_of_text("1");
	if (t->changes.next == API_NEXT_OFFSET)
		v.page = bytes_of_text("0");
	return template_request(read, &v, &r->arena, out, e);
}

struct trial {
	struct remote *remote;
	int64_t until_us;
	bool is_refused; /* The error may concern only that table. */
	char text[CONNECTOR_TEXT_MAX];
};

static int test_table(struct trial *t, size_t table, struct err *e)
{
	struct remote *r = t->remote;
	const struct service_call call = {
		.table = table, .until_us = t->until_us, .arena = &r->arena};
	const char *name = r->api.services[table].name;
	const bool is_get = !r->api.tables[table].changes.request.method;
	const int64_t start_us = client_now_us();
	struct client_request q = {0};
	int rc = remote_sample_request(r, table, &q, e);

	if (!rc)
		rc = client_send(r->client, &q, 1, &call, e);
	t->is_refused = q.is_forbidden || q.fate == CLIENT_ANSWERED;
	if (rc)
		return rc;
	if (q.fate != CLIENT_ANSWERED)
		return err_set(
			e, ERR_BUSY,
			"`limit` allowed no request within %d s; try again later",
			CONNECTOR_CALL_MS / 1000);
	if (q.status / 100 != 2 && !is_get)
		return err_set(e, ERR_INVALID,
			       "could not list table %s (%s); "
			       "check `url` and the table's `changes`",
			       name, q.why ? q.why : "no reason was given");
	(void)snprintf(
		t->text, sizeof t->text, "%s %s: status %d in %" PRId64 " ms",
		is_get ? "requested ID 0 (which need not exist) of" : "listed",
		name, q.status, (client_now_us() - start_us) / 1000);
	return 0;
}

/* Any table proves the login. Those of the syncs are checked in preflight.c. */
static int test_read(struct trial *t, struct err *e)
{
	const struct api *api = &t->remote->api;
	struct err first = {0}, later = {0};

	for (size_t i = 0; i < api->n_tables; i++) {
		if (!api->tables[i].changes.request.method)
			continue;
		if (test_table(t, i, first.code ? &later : &first) == 0)
			return 0;
		if (!t->is_refused)
			break;
	}
	if (first.code)
		return err_copy(e, &first);
	for (size_t i = 0; i < api->n_tables; i++)
		if (api->tables[i].get.method &&
		    !api->services[i].has_child_ids)
			return test_table(t, i, e);
	(void)snprintf(
		t->text, sizeof t->text,
		"the secrets are set; "
		"no request was sent because no table has a read request");
	return test_secret(t->remote, api->auth.secret, false, e);
}

int remote_test(struct remote *r, char *text, size_t cap, struct err *e)
{
	struct trial t = {.remote = r,
			  .until_us = client_now_us() +
				      CONNECTOR_CALL_MS * INT64_C(1000)};
	int rc = test_signing(r, e);

	if (!rc)
		rc = test_read(&t, e);
	(void)snprintf(text, cap, "%s", t.text);
	return rc;
}
