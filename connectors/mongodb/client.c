#include "connectors/mongodb/client.h"

#include <limits.h>
#include <stdio.h>
#include <stdlib.h>
#include <strings.h>

#include "connectors/mongodb/element.h"

enum {
	/* A member that is frozen delays each search for the primary by it. */
	CONNECT_MS = 3000,
	/* The driver ends its sessions when it is closed. */
	CLOSE_MS = 200,
};

/* -- opening --------------------------------------------------------------- */
/* The driver would keep counters in /dev/shm, which a killed process leaves
 * there. The environment can only be changed before there are threads. */
__attribute__((constructor)) static void disable_counters(void)
{
	/* NOLINTNEXTLINE(concurrency-mt-unsafe) */
	(void)setenv("MONGOC_DISABLE_SHM", "1", 0);
}

static bool is_supported_mechanism(const char *name)
{
	return !name || strncasecmp(name, "SCRAM-", 6) == 0 ||
	       strcasecmp(name, "MONGODB-X509") == 0 ||
	       strcasecmp(name, "PLAIN") == 0;
}

static int parse_uri(const struct option_source *o, mongoc_uri_t **out,
		     struct err *e)
{
	const char *uri = option_find(o, "uri"), *host = option_find(o, "host");
	bson_error_t error;

	if (!uri == !host)
		return err_set(e, ERR_INVALID,
			       "set exactly one of the options uri and host");
	if (host && strpbrk(host, "/?@%"))
		return err_set(
			e, ERR_INVALID,
			"option host must be a list such as db1:27017,db2:27017; "
			"put a connection string in the option uri");
	char *text = uri ? bson_strdup(uri)
			 : bson_strdup_printf("mongodb://%s/", host);

	*out = libmongoc.uri_new_with_error(text, &error);
	bson_free(text);
	if (!*out)
		return err_set(e, ERR_INVALID, "option %s is not valid: %.200s",
			       uri ? "uri" : "host",
			       uri && strchr(uri, '@') ? "check its syntax"
						       : error.message);
	if (libmongoc.uri_get_password(*out) ||
	    libmongoc.uri_has_option(*out,
				     MONGOC_URI_TLSCERTIFICATEKEYFILEPASSWORD))
		return err_set(e, ERR_INVALID,
			       "option uri must not contain a password; "
			       "set user, and password: secret://NAME");
	if (!is_supported_mechanism(libmongoc.uri_get_auth_mechanism(*out)))
		return err_set(
			e, ERR_INVALID,
			"option uri: this authMechanism is not supported; "
			"use SCRAM-SHA-256, MONGODB-X509 or PLAIN");
	return 0;
}

static int set_login(const struct option_source *o, mongoc_uri_t *uri,
		     struct err *e)
{
	const char *user = option_find(o, "user");
	const char *source = option_find(o, "auth_source");
	const char *set = option_find(o, "replica_set");
	char *password = NULL;
	const int rc = option_secret(o, "password", &password, e);

	if (rc)
		return rc;
	const bool is_valid =
		(!user || libmongoc.uri_set_username(uri, user)) &&
		(!password || (libmongoc.uri_get_username(uri) &&
			       libmongoc.uri_set_password(uri, password))) &&
		(!source || libmongoc.uri_set_auth_source(uri, source)) &&
		(!set || libmongoc.uri_set_option_as_utf8(
				 uri, MONGOC_URI_REPLICASET, set));

	option_wipe(password);
	return is_valid
		       ? 0
		       : err_set(e, ERR_INVALID,
				 "the option password requires user, and both must be valid UTF-8");
}

static int set_tls(const struct option_source *o, mongoc_uri_t *uri,
		   struct err *e)
{
	static const char *const files[][2] = {
		{"ca", MONGOC_URI_TLSCAFILE},
		{"cert", MONGOC_URI_TLSCERTIFICATEKEYFILE}};
	const char *mode = option_find(o, "tls");
	char path[PATH_MAX];

	for (size_t i = 0; i < sizeof files / sizeof files[0]; i++) {
		if (option_path(path, sizeof path, o, files[i][0], e))
			return ERR_INVALID;
		if (!path[0])
			continue;
		libmongoc.uri_set_option_as_utf8(uri, files[i][1], path);
		mode = mode ? mode : "verify-full";
	}
	if (mode) {
		const bool is_on = strcmp(mode, "disable") != 0;

		libmongoc.uri_set_option_as_bool(uri, MONGOC_URI_TLS, is_on);
		if (is_on)
			libmongoc.uri_set_option_as_bool(
				uri, MONGOC_URI_TLSINSECURE,
				strcmp(mode, "require") == 0);
	}
	return 0;
}

/* The texts are borrowed from the client's copy of the URI. */
static void start_transport(struct mongodb_client *c)
{
	const mongoc_uri_t *uri = libmongoc.client_get_uri(c->mongoc);
	const bool is_insecure = libmongoc.uri_get_option_as_bool(
		uri, MONGOC_URI_TLSINSECURE, false);

	c->transport.silent_ms = &c->silent_ms;
	c->transport.has_tls = libmongoc.uri_get_tls(uri);
	c->transport.tls = (mongoc_ssl_opt_t){
		.ca_file = libmongoc.uri_get_option_as_utf8(
			uri, MONGOC_URI_TLSCAFILE, NULL),
		.pem_file = libmongoc.uri_get_option_as_utf8(
			uri, MONGOC_URI_TLSCERTIFICATEKEYFILE, NULL),
		.weak_cert_validation = libmongoc.uri_get_option_as_bool(
			uri, MONGOC_URI_TLSALLOWINVALIDCERTIFICATES,
			is_insecure),
		.allow_invalid_hostname = libmongoc.uri_get_option_as_bool(
			uri, MONGOC_URI_TLSALLOWINVALIDHOSTNAMES, is_insecure)};
	libmongoc.client_set_stream_initiator(
		c->mongoc, mongodb_transport_connect, &c->transport);
}

static int start_client(struct mongodb_client *c, mongoc_uri_t *uri,
			struct err *e)
{
	mongoc_read_prefs_t *primary =
		libmongoc.read_prefs_new(MONGOC_READ_PRIMARY);
	bson_error_t error;

	libmongoc.uri_set_read_prefs_t(uri, primary);
	libmongoc.read_prefs_destroy(primary);
	if (!libmongoc.uri_has_option(uri, MONGOC_URI_CONNECTTIMEOUTMS))
		libmongoc.uri_set_option_as_int32(
			uri, MONGOC_URI_CONNECTTIMEOUTMS, CONNECT_MS);
	libmongoc.uri_set_option_as_int32(uri, MONGOC_URI_SOCKETTIMEOUTMS,
					  CONNECTOR_LONG_CALL_MS);
	/* The driver's retries cannot be interrupted; the task has its own. */
	libmongoc.uri_set_option_as_bool(uri, MONGOC_URI_SERVERSELECTIONTRYONCE,
					 true);
	/* A periodic scan would wait for a frozen secondary, even while a
	 * transaction holds locks. An error starts a scan anyway. */
	libmongoc.uri_set_option_as_int32(uri, MONGOC_URI_HEARTBEATFREQUENCYMS,
					  INT32_MAX);
	/* With one host, the driver would not look for the primary. */
	if (!libmongoc.uri_has_option(uri, MONGOC_URI_DIRECTCONNECTION))
		libmongoc.uri_set_option_as_bool(
			uri, MONGOC_URI_DIRECTCONNECTION, false);
	if (!libmongoc.uri_get_appname(uri))
		libmongoc.uri_set_appname(uri, "synod");
	c->mongoc = libmongoc.client_new_from_uri_with_error(uri, &error);
	if (!c->mongoc)
		return mongodb_error(c, &error, e);
	libmongoc.client_set_error_api(c->mongoc, MONGOC_ERROR_API_VERSION_2);
	start_transport(c);
	return 0;
}

int mongodb_client_open(struct mongodb_client *c,
			const struct connector_target *t, struct err *e)
{
	const struct option_source o = mongodb_options(t);
	mongoc_uri_t *uri = NULL;

	*c = (struct mongodb_client){.database = option_find(&o, "database"),
				     .silent_ms = CONNECTOR_CALL_MS};
	if (mongodb_driver_load(e))
		return ERR_INVALID;
	if (!c->database || !c->database[0] || strpbrk(c->database, "/\\. \"$"))
		return err_set(
			e, ERR_INVALID,
			"option database must name one MongoDB database, without any of /\\.\"$ or a space");
	int rc = wait_bell_open(&c->transport.bell, e);

	rc = rc ? rc : parse_uri(&o, &uri, e);
	rc = rc ? rc : set_login(&o, uri, e);
	rc = rc ? rc : set_tls(&o, uri, e);
	rc = rc ? rc : start_client(c, uri, e);
	libmongoc.uri_destroy(uri);
	return rc;
}

void mongodb_client_close(struct mongodb_client *c)
{
	c->silent_ms = CLOSE_MS;
	if (c->mongoc) {
		libmongoc.client_session_destroy(c->session);
		libmongoc.client_destroy(c->mongoc);
	}
	wait_bell_close(&c->transport.bell);
	*c = (struct mongodb_client){0};
}

void mongodb_client_interrupt(struct mongodb_client *c)
{
	wait_bell_ring(&c->transport.bell);
}

/* -- errors ---------------------------------------------------------------- */
/* The codes are those of error_codes.yml in the server's source. */
static int server_error_class(uint32_t code)
{
	switch (code) {
	case MONGODB_UNAUTHORIZED:
	case 18:   /* AuthenticationFailed */
	case 8000: /* AtlasError, which is how Atlas denies access */
		return ERR_PERMISSION;
	case 6:     /* HostUnreachable */
	case 7:     /* HostNotFound */
	case 43:    /* CursorNotFound */
	case 89:    /* NetworkTimeout */
	case 91:    /* ShutdownInProgress */
	case 175:   /* QueryPlanKilled */
	case 189:   /* PrimarySteppedDown */
	case 237:   /* CursorKilled */
	case 9001:  /* SocketException */
	case 10107: /* NotWritablePrimary */
	case 11600: /* InterruptedAtShutdown */
	case 11601: /* Interrupted */
	case 11602: /* InterruptedDueToReplStateChange */
	case 13435: /* NotPrimaryNoSecondaryOk */
	case 13436: /* NotPrimaryOrSecondary */
		return ERR_NETWORK;
	case 50:  /* MaxTimeMSExpired */
	case 64:  /* WriteConcernFailed */
	case 262: /* ExceededTimeLimit */
	case 290: /* TransactionExceededLifetimeLimitSeconds */
		return ERR_TIMEOUT;
	case 24:  /* LockTimeout */
	case 112: /* WriteConflict */
	case 134: /* ReadConcernMajorityNotAvailableYet */
	case 251: /* NoSuchTransaction */
	case MONGODB_SNAPSHOT_TOO_OLD:
	case MONGODB_SNAPSHOT_UNAVAILABLE:
		return ERR_BUSY;
	case 2:     /* BadValue */
	case 14:    /* TypeMismatch */
	case 28:    /* PathNotViable */
	case 66:    /* ImmutableField */
	case 121:   /* DocumentValidationFailure */
	case 10334: /* BSONObjectTooLarge */
	case MONGODB_DUPLICATE_KEY:
		return ERR_DATA;
	case 136: /* CappedPositionLost */
	case MONGODB_STREAM_FATAL:
	case MONGODB_STREAM_HISTORY_LOST:
		return ERR_GAP;
	default:
		return ERR_SYSTEM;
	}
}

int mongodb_error(struct mongodb_client *c, const bson_error_t *error,
		  struct err *e)
{
	const bool is_server = error->domain == MONGOC_ERROR_SERVER ||
			       error->domain == MONGOC_ERROR_WRITE_CONCERN;

	c->error_code = is_server ? error->code : 0;
	if (c->transport.is_interrupted) {
		c->transport.is_interrupted = false;
		return err_set(e, ERR_CLOSED, "interrupted");
	}
	if (is_server)
		return err_set(e, server_error_class(error->code),
			       "MongoDB error %u: %.400s", error->code,
			       error->message);
	if (error->domain == MONGOC_ERROR_SCRAM ||
	    (error->domain == MONGOC_ERROR_CLIENT &&
	     error->code == MONGOC_ERROR_CLIENT_AUTHENTICATE &&
	     !strstr(error->message, "socket error")))
		return err_set(
			e, ERR_PERMISSION,
			"could not log in to MongoDB: %.300s; "
			"check the options user, password and auth_source",
			error->message);
	if (error->domain == MONGOC_ERROR_SERVER_SELECTION &&
	    c->transport.failure[0])
		return err_set(
			e, ERR_NETWORK,
			"no MongoDB primary is reachable; could not connect to %s",
			c->transport.failure);
	if (error->domain == MONGOC_ERROR_SERVER_SELECTION)
		return err_set(
			e, ERR_NETWORK,
			"no MongoDB primary is reachable: %.400s",
			strchr(error->message, '[')
				? strchr(error->message, '[')
				: "the replica set has none, or has another name");
	return err_set(
		e, error->domain == MONGOC_ERROR_BSON ? ERR_DATA : ERR_NETWORK,
		"MongoDB: %.400s", error->message);
}

/* -- commands -------------------------------------------------------------- */
/* A cursor can only be continued in the session that opened it. */
static bool start_session(struct mongodb_client *c, bson_error_t *error)
{
	mongoc_session_opt_t *options = libmongoc.session_opts_new();

	libmongoc.session_opts_set_causal_consistency(options, false);
	c->session = libmongoc.client_start_session(c->mongoc, options, error);
	libmongoc.session_opts_destroy(options);
	return c->session != NULL;
}

/* Without a primary, starting a session would report that sessions are not
 * supported. */
static bool find_primary(struct mongodb_client *c, uint32_t *id,
			 bson_error_t *error)
{
	mongoc_server_description_t *server =
		libmongoc.client_select_server(c->mongoc, true, NULL, error);

	if (!server)
		return false;
	*id = libmongoc.server_description_id(server);
	libmongoc.server_description_destroy(server);
	return true;
}

int mongodb_client_pin(struct mongodb_client *c, struct err *e)
{
	bson_error_t error;

	return find_primary(c, &c->server_id, &error)
		       ? 0
		       : mongodb_error(c, &error, e);
}

int mongodb_command(struct mongodb_client *c, bson_t *command, bson_t *reply,
		    struct err *e)
{
	bson_t options = BSON_INITIALIZER;
	bson_error_t error;
	uint32_t id = c->server_id;
	bool is_done =
		(id || find_primary(c, &id, &error)) &&
		(c->session || start_session(c, &error)) &&
		libmongoc.client_session_append(c->session, &options, &error);

	BSON_APPEND_INT32(&options, "serverId", (int32_t)id);
	if (is_done)
		is_done = libmongoc.client_command_with_opts(
			c->mongoc, c->database, command, NULL, &options, reply,
			&error);
	else if (reply)
		bson_init(reply);
	bson_destroy(&options);
	bson_destroy(command);
	c->error_code = 0;
	return is_done ? 0 : mongodb_error(c, &error, e);
}

/* The client itself is in the middle of a call. */
static bool is_still_primary(void *ctx, const char *host)
{
	struct mongodb_client *c = ctx;
	struct mongodb_client probe = {.silent_ms = c->silent_ms,
				       .transport.bell = c->transport.bell};
	mongoc_uri_t *uri =
		libmongoc.uri_copy(libmongoc.client_get_uri(c->mongoc));
	bson_error_t error;
	mongoc_server_description_t *server =
		start_client(&probe, uri, NULL)
			? NULL
			: libmongoc.client_select_server(probe.mongoc, true,
							 NULL, &error);
	const bool is_primary =
		server &&
		strcmp(libmongoc.server_description_host(server)->host_and_port,
		       host) == 0;

	libmongoc.server_description_destroy(server);
	libmongoc.client_destroy(probe.mongoc);
	libmongoc.uri_destroy(uri);
	c->transport.is_interrupted |= probe.transport.is_interrupted;
	return is_primary && !c->transport.is_interrupted;
}

int mongodb_long_command(struct mongodb_client *c, bson_t *command,
			 bson_t *reply, struct err *e)
{
	c->transport.is_primary = is_still_primary;
	c->transport.ctx = c;
	const int rc = mongodb_command(c, command, reply, e);

	c->transport.is_primary = NULL;
	return rc;
}

int mongodb_cursor_read(const bson_t *reply, struct mongodb_cursor *out,
			struct err *e)
{
	bson_iter_t id, name, batch;

	if (!element_find(reply, "cursor.id", &id) ||
	    !element_find(reply, "cursor.ns", &name) ||
	    !strchr(element_text(&name), '.') ||
	    (!element_find(reply, "cursor.nextBatch", &batch) &&
	     !element_find(reply, "cursor.firstBatch", &batch)) ||
	    !BSON_ITER_HOLDS_ARRAY(&batch) ||
	    !bson_iter_recurse(&batch, &out->batch))
		return err_set(e, ERR_CORRUPT,
			       "MongoDB sent a reply without a valid cursor");
	out->id = bson_iter_as_int64(&id);
	out->collection = strchr(element_text(&name), '.') + 1;
	return 0;
}

static int read_batch(struct mongodb_cursor *cursor, mongodb_each each,
		      void *ctx, struct err *e)
{
	bson_t document;
	int rc = 0;

	while (rc == 0 && bson_iter_next(&cursor->batch))
		rc = element_document(&cursor->batch, &document)
			     ? each(ctx, &document, e)
			     : err_set(e, ERR_CORRUPT,
				       "MongoDB sent an invalid document");
	return rc;
}

void mongodb_cursor_kill(struct mongodb_client *c,
			 const struct mongodb_cursor *cursor)
{
	const int64_t silent_ms = c->silent_ms;

	if (!cursor->id)
		return;
	c->silent_ms = CLOSE_MS;
	/* After a failure the server drops the cursor in ten minutes. */
	if (mongodb_command(c,
			    BCON_NEW("killCursors",
				     BCON_UTF8(cursor->collection), "cursors",
				     "[", BCON_INT64(cursor->id), "]"),
			    NULL, NULL) == ERR_CLOSED)
		mongodb_client_interrupt(c);
	c->silent_ms = silent_ms;
}

int mongodb_query(struct mongodb_client *c, bson_t *command, mongodb_each each,
		  void *ctx, struct err *e)
{
	const uint32_t server_id = c->server_id;
	int rc = server_id ? 0 : mongodb_client_pin(c, e);

	if (rc)
		bson_destroy(command);
	while (rc == 0 && command) {
		struct mongodb_cursor cursor = {0};
		bson_t reply;

		rc = mongodb_command(c, command, &reply, e);
		rc = rc ? rc : mongodb_cursor_read(&reply, &cursor, e);
		rc = rc ? rc : read_batch(&cursor, each, ctx, e);
		if (rc)
			mongodb_cursor_kill(c, &cursor);
		command = rc || !cursor.id
				  ? NULL
				  : BCON_NEW("getMore", BCON_INT64(cursor.id),
					     "collection",
					     BCON_UTF8(cursor.collection));
		bson_destroy(&reply);
	}
	c->server_id = server_id;
	return rc;
}

/* -- facts about the server ------------------------------------------------ */
static int take_collection(void *ctx, const bson_t *document, struct err *e)
{
	struct mongodb_collection *out = ctx;
	bson_iter_t it;

	out->exists = true;
	out->is_view = element_find(document, "type", &it) &&
		       strcmp(element_text(&it), "collection") != 0;
	out->has_images =
		element_find(document,
			     "options.changeStreamPreAndPostImages.enabled",
			     &it) &&
		bson_iter_as_bool(&it);
	out->has_validator = element_find(document, "options.validator", &it);
	out->has_collation = element_find(document, "options.collation", &it);
	out->is_capped = element_find(document, "options.capped", &it) &&
			 bson_iter_as_bool(&it);
	if (element_find(document, "info.uuid", &it) &&
	    element_binary(&it).len == sizeof out->uuid)
		memcpy(out->uuid, element_binary(&it).data, sizeof out->uuid);
	return 0;
}

int mongodb_collection_info(struct mongodb_client *c, const char *name,
			    struct mongodb_collection *out, struct err *e)
{
	*out = (struct mongodb_collection){0};
	return mongodb_query(c,
			     BCON_NEW("listCollections", BCON_INT32(1),
				      "filter", "{", "name", BCON_UTF8(name),
				      "}"),
			     take_collection, out, e);
}

int mongodb_hello(struct mongodb_client *c, struct mongodb_hello *out,
		  struct err *e)
{
	bson_t reply;
	bson_iter_t it;
	const int rc =
		mongodb_command(c, BCON_NEW("hello", BCON_INT32(1)), &reply, e);

	*out = (struct mongodb_hello){0};
	out->is_primary = element_find(&reply, "isWritablePrimary", &it) &&
			  bson_iter_as_bool(&it);
	out->is_router = element_find(&reply, "msg", &it) &&
			 strcmp(element_text(&it), "isdbgrid") == 0;
	if (element_find(&reply, "setName", &it))
		snprintf(out->replica_set, sizeof out->replica_set, "%s",
			 element_text(&it));
	if (element_find(&reply, "lastWrite.opTime.t", &it))
		out->term = (uint64_t)bson_iter_as_int64(&it);
	if (element_find(&reply, "lastWrite.opTime.ts", &it))
		out->last_write = element_time(&it);
	if (element_find(&reply, "lastWrite.majorityOpTime.ts", &it))
		out->majority_write = element_time(&it);
	if (element_find(&reply, "localTime", &it))
		out->clock_us = element_date_us(&it);
	bson_destroy(&reply);
	return rc;
}
