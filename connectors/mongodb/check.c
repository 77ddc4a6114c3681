#include "connectors/mongodb/check.h"

#include <stdarg.h>
#include <stdio.h>
#include <stdlib.h>

#include "connectors/common/table/before_image.h"
#include "connectors/common/value/json.h"
#include "connectors/interface/connector.h"
#include "connectors/mongodb/capture.h"
#include "connectors/mongodb/checkpoint.h"
#include "connectors/mongodb/document.h"
#include "connectors/mongodb/element.h"
#include "connectors/mongodb/indexes.h"
#include "proto/definition.pb-c.h"

enum {
	MAJOR_VERSION_MIN = 6, /* the first with pre- and post-images */
	VERSION_BYTES = 32,
	OPLOG_HOURS_MIN = 24,
	OPLOG_FULL_PERCENT = 90,
};

struct check {
	struct mongodb_client client;
	struct connector_findings *out;
	bson_t *status; /* the reply to connectionStatus */
	bool is_atlas;
};

/* -- mongosh --------------------------------------------------------------- */
static const char *quote(struct arena *arena, const char *text)
{
	struct value_buf quoted = {0};

	json_quote(&quoted, bytes_of_text(text), JSON_STYLE_SHORT);
	value_buf_put(&quoted, "", 1);
	return (const char *)value_buf_end(&quoted, arena).data;
}

__attribute__((format(printf, 2, 3))) static const char *
print(struct arena *arena, const char *format, ...)
{
	va_list args;

	va_start(args, format);
	char *text = bson_strdupv_printf(format, args);
	va_end(args);
	const char *copy = arena_strdup(arena, text);

	bson_free(text);
	return copy;
}

static const char *grant(const struct mongodb_client *c, const char *role,
			 struct arena *arena)
{
	const mongoc_uri_t *uri = libmongoc.client_get_uri(c->mongoc);
	const char *user = libmongoc.uri_get_username(uri);

	if (!user)
		return NULL;
	return print(arena,
		     "db.getSiblingDB(%s).grantRolesToUser(%s, [{role: \"%s\", "
		     "db: %s}]);",
		     quote(arena, libmongoc.uri_get_auth_source(uri)),
		     quote(arena, user), role, quote(arena, c->database));
}

/* Atlas has no commands that change users or the oplog. It is recognized by its
 * names, because a user who cannot log in cannot ask the server. */
static bool is_atlas(const struct connector_target *t)
{
	const struct option_source o = mongodb_options(t);
	const char *uri = option_find(&o, "uri");
	const char *address = uri ? uri : option_find(&o, "host");
	const char *set = option_find(&o, "replica_set");

	return (set && strncmp(set, "atlas-", strlen("atlas-")) == 0) ||
	       (address && (strstr(address, ".mongodb.net") ||
			    strstr(address, "replicaSet=atlas-")));
}

static const char *atlas_grant(const struct mongodb_client *c, const char *role,
			       struct arena *arena)
{
	const char *user =
		libmongoc.uri_get_username(libmongoc.client_get_uri(c->mongoc));

	return print(arena,
		     "give database user %s the role %s on database %s "
		     "under Database Access in Atlas, or with atlas dbusers",
		     quote(arena, user ? user : ""), role,
		     quote(arena, c->database));
}

static const char *create_user(const struct mongodb_client *c,
			       struct arena *arena)
{
	const mongoc_uri_t *uri = libmongoc.client_get_uri(c->mongoc);

	if (!libmongoc.uri_get_username(uri))
		return NULL;
	const char *user = quote(arena, libmongoc.uri_get_username(uri));
	const char *source = libmongoc.uri_get_auth_source(uri);
	const char *password = strcmp(source, "$external") == 0
				       ? ""
				       : " pwd: process.env.SYNOD_PASSWORD || "
					 "passwordPrompt(),";

	source = quote(arena, source);
	return print(arena,
		     "if (!db.getSiblingDB(%s).getUser(%s))\n"
		     "  db.getSiblingDB(%s).createUser({user: %s,%s roles: "
		     "[]});\n%s",
		     source, user, source, user, password,
		     grant(c, "read", arena));
}

const char *mongodb_account(const struct connector_target *t,
			    struct arena *arena)
{
	struct mongodb_client c;
	const char *script = NULL;

	if (mongodb_client_open(&c, t, NULL) == 0)
		script =
			is_atlas(t)
				? print(arena,
					"// Create the user if it is missing, and %s.",
					atlas_grant(&c, "read", arena))
				: create_user(&c, arena);
	mongodb_client_close(&c);
	return script;
}

/* -- reaching the server --------------------------------------------------- */
static int read_version(struct mongodb_client *c, char out[VERSION_BYTES],
			struct err *e)
{
	bson_iter_t it;
	bson_t reply;
	const int rc = mongodb_command(c, BCON_NEW("buildInfo", BCON_INT32(1)),
				       &reply, e);

	(void)snprintf(out, VERSION_BYTES, "%s",
		       element_find(&reply, "version", &it) ? element_text(&it)
							    : "");
	bson_destroy(&reply);
	return rc;
}

int mongodb_test(const struct connector_target *t, char *text, size_t cap,
		 struct err *e)
{
	struct mongodb_client c;
	struct mongodb_collection unused;
	struct mongodb_hello hello;
	char version[VERSION_BYTES];
	int rc = mongodb_client_open(&c, t, e);

	rc = rc ? rc : mongodb_hello(&c, &hello, e);
	/* Unlike hello, this needs access to the database. */
	rc = rc ? rc
		: mongodb_collection_info(&c, MONGODB_CHECKPOINTS, &unused, e);
	rc = rc ? rc : read_version(&c, version, e);
	if (rc == 0)
		(void)snprintf(text, cap, "MongoDB %s, %s%s", version,
			       hello.is_router        ? "sharded cluster"
			       : hello.replica_set[0] ? "replica set "
						      : "standalone",
			       hello.replica_set);
	mongodb_client_close(&c);
	return rc;
}

int mongodb_identify(const struct connector_target *t, char *text, size_t cap,
		     struct err *e)
{
	struct mongodb_client c;
	bson_t reply = BSON_INITIALIZER;
	bson_iter_t it;
	char process[2 * sizeof(bson_oid_t) + 1];
	int rc = mongodb_client_open(&c, t, e);

	rc = rc ? rc
		: mongodb_command(&c, BCON_NEW("hello", BCON_INT32(1)), &reply,
				  e);
	if (rc == 0 && element_find(&reply, "topologyVersion.processId", &it) &&
	    BSON_ITER_HOLDS_OID(&it)) {
		bson_oid_to_string(bson_iter_oid(&it), process);
		(void)snprintf(text, cap, "%s %s", process, c.database);
	} else if (rc == 0) {
		rc = err_set(e, ERR_NOTFOUND, "the server has no process ID");
	}
	bson_destroy(&reply);
	mongodb_client_close(&c);
	return rc;
}

int mongodb_round_trip(const struct connector_target *t, int64_t *us,
		       struct err *e)
{
	struct mongodb_client c;
	int64_t shortest_us = INT64_MAX;
	int rc = mongodb_client_open(&c, t, e);

	rc = rc ? rc : mongodb_client_pin(&c, e);
	for (int i = 0; rc == 0 && i < CONNECTOR_ROUND_TRIPS; i++) {
		const int64_t from_us = connector_now_us();

		rc = mongodb_command(&c, BCON_NEW("ping", BCON_INT32(1)), NULL,
				     e);
		const int64_t took_us = connector_now_us() - from_us;

		shortest_us = took_us < shortest_us ? took_us : shortest_us;
	}
	if (rc == 0)
		*us = shortest_us;
	mongodb_client_close(&c);
	return rc;
}

/* -- the deployment -------------------------------------------------------- */
/* 1: Synod can work with it. */
static int check_deployment(struct check *k, struct err *e)
{
	struct mongodb_hello hello;
	char version[VERSION_BYTES];
	int rc = mongodb_hello(&k->client, &hello, e);

	rc = rc ? rc : read_version(&k->client, version, e);
	if (rc)
		return rc;
	if (strtol(version, NULL, 10) < MAJOR_VERSION_MIN) {
		connector_find(
			k->out, true, NULL, NULL,
			"MongoDB %s is too old; upgrade it to %d.0 or later",
			version, MAJOR_VERSION_MIN);
	} else if (hello.is_router) {
		connector_find(
			k->out, true, NULL, NULL,
			"sharded clusters are not supported; connect to a replica set");
	} else if (!hello.replica_set[0]) {
		connector_find(
			k->out, true, NULL,
			"set replication.replSetName in mongod.conf, "
			"restart mongod and run rs.initiate()",
			"a standalone server has neither change streams nor transactions; "
			"convert it to a replica set, which may have a single member");
		connector_find_label(k->out, FINDING_BY_HAND);
	} else {
		return 1;
	}
	return 0;
}

struct oplog {
	int64_t bytes, max_bytes, first_s;
};

static int take_oplog(void *ctx, const bson_t *document, struct err *e)
{
	struct oplog *out = ctx;
	bson_iter_t it;

	if (element_find(document, "storageStats.size", &it))
		out->bytes = bson_iter_as_int64(&it);
	if (element_find(document, "storageStats.maxSize", &it))
		out->max_bytes = bson_iter_as_int64(&it);
	if (element_find(document, "ts", &it))
		out->first_s = (int64_t)(element_time(&it) >> 32);
	return 0;
}

static int read_oplog(struct mongodb_client *c, struct oplog *out,
		      struct err *e)
{
	const char *database = c->database;

	c->database = "local";
	int rc = mongodb_query(c,
			       BCON_NEW("aggregate", "oplog.rs", "pipeline",
					"[", "{", "$collStats", "{",
					"storageStats", "{", "}", "}", "}", "]",
					"cursor", "{", "}"),
			       take_oplog, out, e);

	if (rc == 0)
		rc = mongodb_query(c,
				   BCON_NEW("find", "oplog.rs", "projection",
					    "{", "ts", BCON_INT32(1), "}",
					    "limit", BCON_INT32(1)),
				   take_oplog, out, e);
	c->database = database;
	return rc;
}

/* An oplog that is not full yet says nothing about its window. */
static int check_oplog(struct check *k, struct err *e)
{
	struct oplog oplog = {0};
	const int rc = read_oplog(&k->client, &oplog, e);
	const int64_t minutes =
		(connector_wall_us() / 1000000 - oplog.first_s) / 60;

	if (rc && k->client.error_code) {
		connector_find(
			k->out, false, NULL, NULL,
			"the user cannot read the oplog, so its window was not checked; "
			"see rs.printReplicationInfo()");
		connector_find_label(k->out, FINDING_NOTE);
		return 0;
	}
	if (rc || oplog.bytes < oplog.max_bytes / 100 * OPLOG_FULL_PERCENT ||
	    minutes / 60 >= OPLOG_HOURS_MIN)
		return rc;
	connector_find(
		k->out, false, NULL,
		print(k->out->arena,
		      k->is_atlas
			      ? "set the minimum oplog window of the Atlas cluster to %d hours"
			      : "db.adminCommand({replSetResizeOplog: 1, "
				"minRetentionHours: %d});",
		      OPLOG_HOURS_MIN),
		"the oplog holds only %lld minutes of changes, "
		"and a longer outage requires a resynchronization; "
		"keep more on each member if its disk has room",
		(long long)minutes);
	connector_find_label(k->out, FINDING_CHOICE);
	if (k->is_atlas)
		connector_find_label(k->out, FINDING_BY_HAND);
	return 0;
}

/* -- privileges ------------------------------------------------------------ */
/* An empty name stands for all. */
static bool names(const bson_t *privilege, const char *path, const char *name)
{
	bson_iter_t it;

	return element_find(privilege, path, &it) &&
	       (!element_text(&it)[0] || strcmp(element_text(&it), name) == 0);
}

static bool allows(const bson_t *privilege, const char *action)
{
	bson_iter_t list, it;

	if (!element_find(privilege, "actions", &list) ||
	    !BSON_ITER_HOLDS_ARRAY(&list) || !bson_iter_recurse(&list, &it))
		return false;
	while (bson_iter_next(&it))
		if (strcmp(element_text(&it), action) == 0 ||
		    strcmp(element_text(&it), "anyAction") == 0)
			return true;
	return false;
}

/* Without a user the server has no access control, or `test` had failed. */
static bool has_privilege(const struct check *k, const char *collection,
			  const char *action)
{
	bson_iter_t list, it, unused;
	bson_t privilege;

	if (!element_find(k->status, "authInfo.authenticatedUsers.0", &it) ||
	    !element_find(k->status, "authInfo.authenticatedUserPrivileges",
			  &list) ||
	    !BSON_ITER_HOLDS_ARRAY(&list) || !bson_iter_recurse(&list, &it))
		return true;
	while (bson_iter_next(&it))
		if (element_document(&it, &privilege) &&
		    (element_find(&privilege, "resource.anyResource",
				  &unused) ||
		     (names(&privilege, "resource.db", k->client.database) &&
		      names(&privilege, "resource.collection", collection))) &&
		    allows(&privilege, action))
			return true;
	return false;
}

/* Sets the fix of the finding that was added last. */
static void ask_for_role(struct check *k, const char *role)
{
	struct connector_findings *out = k->out;

	out->list[out->n - 1].repair =
		k->is_atlas ? atlas_grant(&k->client, role, out->arena)
			    : grant(&k->client, role, out->arena);
	if (k->is_atlas)
		connector_find_label(out, FINDING_BY_HAND);
}

static void check_writable(struct check *k, const char *table,
			   const char *collection)
{
	static const char *const actions[] = {"find", "insert", "update",
					      "remove", "listIndexes"};

	for (size_t i = 0; i < sizeof actions / sizeof actions[0]; i++) {
		if (has_privilege(k, collection, actions[i]))
			continue;
		connector_find(
			k->out, true, table, NULL,
			"the user lacks the privilege %s on collection %s",
			actions[i], collection);
		ask_for_role(k, "readWrite");
		return;
	}
}

/* -- collections ----------------------------------------------------------- */
static const char *enable_images(const struct check *k, const char *name)
{
	struct arena *arena = k->out->arena;

	return print(arena,
		     "db.getSiblingDB(%s).runCommand({collMod: %s, "
		     "changeStreamPreAndPostImages: {enabled: true}});",
		     quote(arena, k->client.database), quote(arena, name));
}

static void require_images(struct check *k, const char *name, const char *user)
{
	connector_find(
		k->out, true, name, enable_images(k, name),
		"%s needs each document as it was before and after a change; "
		"enable changeStreamPreAndPostImages",
		user);
}

static void check_options(struct check *k, const struct connector_table *t,
			  const struct mongodb_collection *info)
{
	struct connector_findings *out = k->out;
	const char *name = t->side->table;

	if (info->is_capped) {
		connector_find(
			out, t->side->is_target, name, NULL, "%s",
			t->side->is_target
				? "a capped collection cannot be written in a transaction; "
				  "use an ordinary collection"
				: "a capped collection discards its oldest documents, "
				  "and those deletes may be replicated");
		if (t->side->is_target)
			connector_find_label(out, FINDING_UNFIT);
	}
	if (t->side->is_target && info->has_collation)
		connector_find(
			out, false, name, NULL,
			"the collection has a collation, "
			"so a row whose key it considers equal to another one becomes a dead letter");
	if (t->is_two_way && t->side->is_source && !info->has_images)
		require_images(k, name, "a bidirectional sync");
}

static void suggest_key_index(struct check *k, const struct mongodb_mapping *m)
{
	struct arena *arena = k->out->arena;
	const char *name = m->table->side->table, *fields = "";

	for (size_t i = 0; i < m->n_keys; i++)
		fields = print(arena, "%s%s%s: 1", fields, i ? ", " : "",
			       quote(arena, m->fields[i].path));
	connector_find(
		k->out, false, name,
		print(arena,
		      "db.getSiblingDB(%s).getCollection(%s).createIndex({%s}, "
		      "{unique: true});",
		      quote(arena, k->client.database), quote(arena, name),
		      fields),
		"the key has no unique index, so lookups may scan the collection, "
		"and documents with the same key become one row");
	connector_find_label(k->out, FINDING_CHOICE);
}

static int check_indexes(struct check *k, const struct connector_table *t,
			 const struct mongodb_collection *info, struct err *e)
{
	struct mongodb_mapping *m = mongodb_mapping_new(t);
	struct mongodb_indexes x;
	const int rc = mongodb_indexes_read(&k->client, m, &x, e);

	if (m->has_natural_key && !x.has_unique_key)
		suggest_key_index(k, m);
	if (m->has_natural_key && t->side->is_source && !t->is_two_way &&
	    !info->has_images)
		require_images(k, t->side->table, "a key other than _id");
	else if (t->wants_before && !t->is_two_way && !m->whole &&
		 !info->has_images)
		connector_find(
			k->out, false, t->side->table,
			enable_images(k, t->side->table),
			"without changeStreamPreAndPostImages, " BEFORE_EDITS_LOST);
	for (size_t i = 0; i < x.n_ttl; i++) {
		connector_find(
			k->out, false, t->side->table, NULL,
			"a TTL index expires documents %lld s after their field %s; %s",
			(long long)x.ttl[i].seconds, x.ttl[i].path,
			t->side->is_source
				? "these deletes are captured like any other"
			: x.ttl[i].field < m->n_fields || m->whole
				? "verification does not count expired documents as missing"
				: "that field has no column, so verification reports them as missing");
		connector_find_label(k->out, FINDING_FIRST);
	}
	mongodb_mapping_free(m);
	return rc;
}

static int check_table(struct check *k, const struct connector_table *t,
		       struct err *e)
{
	const char *name = t->side->table;
	struct mongodb_collection info;

	mongodb_mapping_check(t, k->out);
	if (t->side->is_target)
		check_writable(k, name, name);
	int rc = mongodb_collection_info(&k->client, name, &info, e);

	if (rc == 0 && info.exists)
		check_options(k, t, &info);
	rc = rc ? rc : check_indexes(k, t, &info, e);
	if (rc || !t->side->is_source)
		return rc;
	if (has_privilege(k, name, "find") &&
	    has_privilege(k, "", "changeStream"))
		return 0;
	connector_find(
		k->out, true, name, NULL,
		"the user needs the privileges find and changeStream on database %s",
		k->client.database);
	ask_for_role(k, "read");
	return 0;
}

static int check_tables(struct check *k, const struct connector_table *tables,
			size_t n, struct err *e)
{
	bool is_source = false, is_target = false;
	bson_t status;
	int rc = mongodb_command(&k->client,
				 BCON_NEW("connectionStatus", BCON_INT32(1),
					  "showPrivileges", BCON_BOOL(true)),
				 &status, e);

	k->status = &status;
	for (size_t i = 0; rc == 0 && i < n; i++) {
		is_source |= tables[i].side->is_source;
		is_target |= tables[i].side->is_target;
		rc = check_table(k, &tables[i], e);
	}
	if (rc == 0 && is_target)
		check_writable(k, NULL, MONGODB_CHECKPOINTS);
	if (rc == 0 && is_source)
		rc = check_oplog(k, e);
	k->status = NULL;
	bson_destroy(&status);
	return rc;
}

int mongodb_check(const struct connector_target *t,
		  const struct connector_table *tables, size_t n,
		  struct connector_findings *out, struct err *e)
{
	struct check k = {.out = out, .is_atlas = is_atlas(t)};
	int rc = mongodb_client_open(&k.client, t, e);

	rc = rc ? rc : check_deployment(&k, e);
	if (rc > 0) {
		rc = check_tables(&k, tables, n, e);
		rc = rc ? rc : mongodb_capture_check(t, tables, n, out, e);
	}
	mongodb_client_close(&k.client);
	return rc;
}
