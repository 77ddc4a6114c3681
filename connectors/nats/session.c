#include "connectors/nats/session.h"

#include <inttypes.h>
#include <limits.h>
#include <stdio.h>
#include <stdlib.h>

#include "base/rng.h"
#include "connectors/common/session/wait.h"

enum {
	/* So soon a wait sees an interrupt. */
	SLICE_MS = 50,
	/* For each server; the library cannot be interrupted meanwhile. */
	CONNECT_MS = 4000,
};

/* More numbers of JetStream. */
enum {
	JET_BAD_REQUEST = 10003,
	JET_NO_ACCOUNT = 10039,
	JET_BAD_CONFIG = 10052,
	JET_SUBJECTS_OVERLAP = 10065,
	JET_NO_REPLICAS = 10074,
};

int nats_link_fail(struct nats_link *l, natsStatus status, struct err *e)
{
	natsStatus last = NATS_OK;
	const char *why = nats_GetLastError(&last);

	if (status == NATS_OK)
		return 0;
	if (!why || last != status)
		why = natsStatus_GetText(status);
	switch (status) {
	case NATS_CONNECTION_AUTH_FAILED:
		return err_set(
			e, ERR_PERMISSION,
			"authentication to %s failed; "
			"check the options credentials, user and password, or token",
			l->url);
	case NATS_SSL_ERROR:
		return err_set(e, ERR_TLS,
			       "%s: %s; check the options ca and cert", l->url,
			       why);
	case NATS_SECURE_CONNECTION_WANTED:
		return err_set(
			e, ERR_TLS,
			"%s does not support TLS; "
			"enable it on the server, or use nats:// and remove ca and cert",
			l->url);
	case NATS_NO_SERVER:
	case NATS_TIMEOUT:
	case NATS_PROTOCOL_ERROR:
		return err_set(
			e, ERR_NETWORK,
			"%s: no NATS server responded; "
			"check that it is running and that the option url is correct",
			l->url);
	case NATS_INVALID_ARG:
		return err_set(e, ERR_INVALID, "%s: %s", l->url, why);
	default:
		return err_set(e, ERR_NETWORK, "%s: %s", l->url, why);
	}
}

/* -- logging in ------------------------------------------------------------ */
/* A copy of the line of the credentials that begins so; NULL: there is none. */
static char *copy_line(const char *text, const char *begin)
{
	static const char blanks[] = " \t\r\n";

	for (size_t len; *(text += strspn(text, blanks)); text += len) {
		len = strcspn(text, blanks);
		if (strncmp(text, begin, strlen(begin)) == 0)
			return strndup(text, len);
	}
	return NULL;
}

static natsStatus give_jwt(char **jwt, char **why, void *ctx)
{
	*jwt = copy_line(ctx, "eyJ");
	return *jwt ? NATS_OK : NATS_CONNECTION_AUTH_FAILED;
}

static natsStatus sign(char **why, unsigned char **signature, int *len,
		       const char *nonce, void *ctx)
{
	char *seed = copy_line(ctx, "SU");
	const bool is_signed =
		seed && nats_Sign(seed, nonce, signature, len) == NATS_OK;

	option_wipe(seed);
	return is_signed ? NATS_OK : NATS_CONNECTION_AUTH_FAILED;
}

static int set_login(struct nats_link *l, natsOptions *o,
		     const struct option_source *options, struct err *e)
{
	const char *user = option_find(options, "user");
	char *password = NULL, *token = NULL;
	natsStatus s = NATS_OK;
	int rc = option_secret(options, "password", &password, e);

	if (rc == 0 && !(rc = option_secret(options, "token", &token, e)))
		rc = option_secret(options, "credentials", &l->credentials, e);
	if (user)
		s = natsOptions_SetUserInfo(o, user, password);
	if (!s && token)
		s = natsOptions_SetToken(o, token);
	if (!s && l->credentials)
		s = natsOptions_SetUserCredentialsCallbacks(
			o, give_jwt, l->credentials, sign, l->credentials);
	option_wipe(password);
	option_wipe(token);
	return rc ? rc : nats_link_fail(l, s, e);
}

static int set_tls(struct nats_link *l, natsOptions *o,
		   const struct option_source *options, struct err *e)
{
	char ca[PATH_MAX], cert[PATH_MAX];
	natsStatus s = NATS_OK;
	int rc = option_path(ca, sizeof ca, options, "ca", e);

	if (rc || (rc = option_path(cert, sizeof cert, options, "cert", e)))
		return rc;
	if (ca[0] || cert[0] || strstr(l->url, "tls://"))
		s = natsOptions_SetSecure(o, true);
	if (!s && ca[0])
		s = natsOptions_LoadCATrustedCertificates(o, ca);
	if (!s && cert[0])
		s = natsOptions_LoadCertificatesChain(o, cert, cert);
	return nats_link_fail(l, s, e);
}

static natsStatus set_servers(natsOptions *o, const char *url)
{
	enum { SERVERS_MAX = 16 };
	const char *list[SERVERS_MAX];
	char *copy = mem_strdup(url), *rest = NULL;
	int n = 0;

	for (char *at = strtok_r(copy, ", ", &rest); at && n < SERVERS_MAX;
	     at = strtok_r(NULL, ", ", &rest))
		list[n++] = at;
	const natsStatus s = natsOptions_SetServers(o, list, n);
	free(copy);
	return s;
}

/* Without it the library prints them. Who waits asks for the last one. */
static void pass_over_error(natsConnection *c, natsSubscription *from,
			    natsStatus status, void *ctx)
{
}

static int connect_to(struct nats_link *l, const struct option_source *options,
		      struct err *e)
{
	natsOptions *o = NULL;
	natsStatus s;

	if (!(s = natsOptions_Create(&o)) && !(s = set_servers(o, l->url)) &&
	    !(s = natsOptions_SetName(o, "synod")) &&
	    !(s = natsOptions_SetAllowReconnect(o, false)) &&
	    !(s = natsOptions_SetSendAsap(o, true)) &&
	    !(s = natsOptions_SetTimeout(o, CONNECT_MS)) &&
	    !(s = natsOptions_SetWriteDeadline(o, CONNECTOR_CALL_MS)))
		s = natsOptions_SetErrorHandler(o, pass_over_error, NULL);
	int rc = nats_link_fail(l, s, e);
	if (rc == 0 && !(rc = set_login(l, o, options, e)) &&
	    !(rc = set_tls(l, o, options, e)))
		rc = nats_link_fail(
			l, natsConnection_Connect(&l->connection, o), e);
	natsOptions_Destroy(o);
	return rc;
}

int nats_link_open(struct nats_link *l, const struct option_source *options,
		   struct err *e)
{
	char inbox[LINK_SUBJECT_BYTES];
	uint64_t luck;

	*l = (struct nats_link){.url = option_find(options, "url"),
				.stream = option_find(options, "stream")};
	if (!l->url || !l->url[0] || strchr(l->url, '@'))
		return err_set(
			e, ERR_INVALID,
			"option url must be nats://HOST:PORT; "
			"put credentials in the options user and password, or token");
	if (!l->stream || !words_is_subject(l->stream) ||
	    strpbrk(l->stream, "./") || strlen(l->stream) >= LINK_NAME_BYTES)
		return err_set(
			e, ERR_INVALID,
			"option stream must not contain spaces or any of . * > "
			"/ \\ \", and must be shorter than %d bytes",
			LINK_NAME_BYTES);
	rng_entropy(&luck, sizeof luck);
	snprintf(l->token, sizeof l->token, "%016" PRIx64, luck);
	snprintf(inbox, sizeof inbox, "_INBOX.%s.*", l->token);
	const int rc = connect_to(l, options, e);
	return rc ? rc
		  : nats_link_fail(l,
				   natsConnection_SubscribeSync(
					   &l->answers, l->connection, inbox),
				   e);
}

void nats_link_close(struct nats_link *l)
{
	natsMsg_Destroy(l->answer);
	/* First, so that nothing is written to a server that stands still. */
	natsConnection_Close(l->connection);
	natsSubscription_Destroy(l->answers);
	natsConnection_Destroy(l->connection);
	option_wipe(l->credentials);
	*l = (struct nats_link){0};
}

/* -- messages -------------------------------------------------------------- */
struct bytes nats_link_data(const natsMsg *m)
{
	const int len = natsMsg_GetDataLength(m);

	return len > 0 ? (struct bytes){(const uint8_t *)natsMsg_GetData(m),
					(size_t)len}
		       : bytes_of_text("");
}

int nats_link_send(struct nats_link *l, const char *subject,
		   const char *const *headers, struct bytes data, struct err *e)
{
	char reply[LINK_SUBJECT_BYTES];
	natsMsg *m = NULL;

	snprintf(reply, sizeof reply, "_INBOX.%s.%" PRIu64, l->token,
		 ++l->n_sent);
	natsStatus s = natsMsg_Create(&m, subject, reply,
				      (const char *)data.data, (int)data.len);
	for (; !s && headers && headers[0]; headers += 2)
		s = natsMsgHeader_Set(m, headers[0], headers[1]);
	if (!s)
		s = natsConnection_PublishMsg(l->connection, m);
	natsMsg_Destroy(m);
	return nats_link_fail(l, s, e);
}

int nats_link_next(struct nats_link *l, natsSubscription *from, int64_t wait_ms,
		   natsMsg **out, struct err *e)
{
	const int64_t until_ms = wait_now_ms() + wait_ms;
	const char *why = "";

	do {
		if (atomic_exchange(&l->is_interrupted, false))
			return err_set(e, ERR_CLOSED, "interrupted");
		const natsStatus s = natsSubscription_NextMsg(
			out, from, wait_ms < SLICE_MS ? wait_ms : SLICE_MS);
		if (s == NATS_OK)
			return 1;
		if (s == NATS_NO_RESPONDERS)
			return err_set(
				e, ERR_BUSY,
				"%s: JetStream did not respond for stream %s; "
				"check that it is enabled (-js)",
				l->url, l->stream);
		if (s != NATS_TIMEOUT)
			return err_set(e, ERR_NETWORK,
				       "%s: the connection was lost", l->url);
		if (natsConnection_GetLastError(l->connection, &why) ==
		    NATS_NOT_PERMITTED)
			return err_set(
				e, ERR_PERMISSION,
				"%s: %s; see docs/connectors/nats.md for the required permissions",
				l->url, why);
	} while ((wait_ms = until_ms - wait_now_ms()) > 0);
	return 0;
}

static int refuse(const struct nats_link *l, struct err *e)
{
	const struct bytes why = words_member(l->said, "error.description");
	int code = ERR_INVALID;
	const char *way_out = "";

	switch (l->refusal) {
	case JET_WRONG_LAST_ID:
	case JET_WRONG_LAST_SEQUENCE:
		code = ERR_BUSY;
		way_out =
			"; another client wrote to the stream, so Synod continues after its messages";
		break;
	case JET_NO_STREAM:
		way_out = "; create it, or change the option stream";
		break;
	case JET_SUBJECTS_OVERLAP:
		way_out =
			"; change the option subject, or create the stream manually";
		break;
	case JET_NO_REPLICAS:
		return err_set(e, ERR_INVALID, LINK_ONE_REPLICA, l->url,
			       l->stream);
	case JET_NO_ACCOUNT:
	case JET_BAD_CONFIG:
	case JET_BAD_REQUEST:
		break;
	default:
		code = ERR_BUSY;
	}
	return err_set(e, code, "%s: stream %s: %.*s (%" PRIu64 ")%s", l->url,
		       l->stream, (int)why.len, (const char *)why.data,
		       l->refusal, way_out);
}

int nats_link_receive(struct nats_link *l, struct err *e)
{
	const uint64_t wanted = ++l->n_answered;
	uint64_t nth = 0;

	l->said = bytes_of_text("");
	l->refusal = 0;
	/* An earlier one is of a message that nobody waits for any more. */
	while (nth < wanted) {
		natsMsg_Destroy(l->answer);
		l->answer = NULL;
		const int rc = nats_link_next(l, l->answers, CONNECTOR_CALL_MS,
					      &l->answer, e);
		if (rc <= 0)
			return rc ? rc
				  : err_set(e, ERR_TIMEOUT,
					    "%s has not responded for %d s",
					    l->url, CONNECTOR_CALL_MS / 1000);
		const char *dot = strrchr(natsMsg_GetSubject(l->answer), '.');
		nth = dot ? words_number(bytes_of_text(dot + 1)) : 0;
	}
	if (nth > wanted)
		return err_set(e, ERR_NETWORK,
			       "%s did not acknowledge a message", l->url);
	l->said = nats_link_data(l->answer);
	l->refusal = nats_link_number(l, "error.err_code");
	return words_member(l->said, "error").len ? refuse(l, e) : 0;
}

int nats_link_ask(struct nats_link *l, const char *verb, const char *stream,
		  const char *json, struct err *e)
{
	char subject[LINK_SUBJECT_BYTES];

	snprintf(subject, sizeof subject, "$JS.API.%s%s%s", verb,
		 stream ? "." : "", stream ? stream : "");
	l->n_answered = l->n_sent;
	l->refusal = 0;
	const int rc = nats_link_send(l, subject, NULL, bytes_of_text(json), e);
	return rc ? rc : nats_link_receive(l, e);
}

uint64_t nats_link_number(const struct nats_link *l, const char *path)
{
	return words_number(words_member(l->said, path));
}
