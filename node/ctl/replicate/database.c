/* The two databases of synodctl replicate: URLs, logins and SQL. */
#include <errno.h>
#include <fcntl.h>
#include <limits.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

#include "connectors/interface/connector.h"
#include "node/ctl/draft/draft.h"
#include "node/ctl/replicate/lake.h"
#include "node/ctl/security/secret.h"
#include "node/define/define.h"
#include "proto/definition.pb-c.h"

static const char url_forms[] =
	"use postgres://USER:PASSWORD@HOST:PORT/DATABASE, "
	"mysql://USER:PASSWORD@HOST:PORT/DATABASE or sqlite:PATH; "
	"the target may also be iceberg://HOST";

static const char *password_variable(const struct replicate_side *side)
{
	return side->url.kind->kind == NATIVE_POSTGRES ? "PGPASSWORD"
						       : "MYSQL_PWD";
}

static const char *option_or_default(const struct db_url *url, const char *name)
{
	const char *value = db_url_get(url, name);

	value = value ? value : define_word(url->kind->options, name)->preset;
	return value ? value : "";
}

/* The file itself need not exist. */
static int resolve_path(struct replicate *r, struct replicate_side *side,
			struct db_url_option *path)
{
	const char *slash = strrchr(path->value, '/');
	const char *name = slash ? slash + 1 : path->value;
	const char *dir = REPLICATE_TEXT(r, "%.*s.", (int)(name - path->value),
					 path->value);
	char real[PATH_MAX];

	if (realpath(path->value, real))
		path->value = arena_strdup(&r->arena, real);
	else if (realpath(dir, real))
		path->value =
			REPLICATE_TEXT(r, "%s/%s", real[1] ? real : "", name);
	else
		return ctl_usage_hint(
			r->c, url_forms,
			"%s: cannot open the file's directory: %s", side->name,
			strerror(errno));
	side->address = REPLICATE_TEXT(r, "sqlite:%s", path->value);
	return 0;
}

/* A side's password is the secret NAME, and another option is NAME.OPTION. */
static const char *find_secret(const struct replicate_side *side,
			       const char *name)
{
	const char *dot = strchr(name, '.');

	return dot ? db_url_get(&side->url, dot + 1) : side->password;
}

/* Connectors resolve every option through this. */
static int get_secret(void *ctx, const char *reference, char *buf, size_t cap,
		      struct err *e)
{
	const struct replicate_side *side = ctx;
	const char *secret = strncmp(reference, "secret://", 9) == 0
				     ? find_secret(side, reference + 9)
				     : NULL;
	const char *value = secret ? secret : reference;

	return (size_t)snprintf(buf, cap, "%s", value) < cap
		       ? 0
		       : err_set(e, ERR_LIMIT,
				 "the password or a parameter is too long");
}

static void add_option(struct replicate *r, Synod__Definition__Connection *k,
		       const char *name, const char *value)
{
	Synod__Definition__Option option;

	synod__definition__option__init(&option);
	option.name = ctl_text(name);
	option.value = ctl_text(value);
	k->options[k->n_options++] =
		arena_copy(&r->arena, &option, sizeof option);
}

static bool is_secret_option(const struct replicate_side *side,
			     const char *name)
{
	return define_word(side->url.kind->options, name)->is_secret;
}

static void make_connection(struct replicate *r, struct replicate_side *side)
{
	Synod__Definition__Connection k;
	const struct db_url *url = &side->url;

	synod__definition__connection__init(&k);
	k.name = ctl_text(side->name);
	k.type = ctl_text(url->kind->type);
	k.options = arena_zero(&r->arena, url->n_options + 1, sizeof(void *));
	for (size_t i = 0; i < url->n_options; i++) {
		const struct db_url_option *o = &url->options[i];

		if (strcmp(o->name, "password") != 0)
			add_option(r, &k, o->name,
				   is_secret_option(side, o->name)
					   ? REPLICATE_TEXT(r, "secret://%s.%s",
							    side->name, o->name)
					   : o->value);
	}
	if (side->password)
		add_option(r, &k, "password",
			   REPLICATE_TEXT(r, "secret://%s", side->name));
	side->secrets = (struct connector_secrets){side, get_secret, NULL};
	side->target = (struct connector_target){
		.connection = arena_copy(&r->arena, &k, sizeof k),
		.cluster = r->cluster_id,
		.secrets = &side->secrets,
		.node = side->allowed.n ? &side->node : NULL};
	side->node = (struct connector_node){.allowed = side->allowed.names,
					     .n_allowed = side->allowed.n};
	side->writer = (struct ddl_writer){.dialect = url->kind->kind,
					   .arena = &r->arena};
}

static int read_url(struct replicate *r, struct replicate_side *side,
		    char *text)
{
	struct db_url *url = &side->url;
	struct err e = {0};

	*url = (struct db_url){.arena = &r->arena, .kinds = connectors_at};
	url->kind = db_url_catalog_kind(connectors_at, text);
	if (url->kind)
		return lake_read_url(r, side, text);
	if (db_url_parse(url, text, &e))
		return ctl_usage_hint(r->c, url_forms, "%s: %s", side->name,
				      e.text);
	if (url->ignored[0])
		replicate_say(r, "warning: %s: ignoring the URL parameters %s",
			      side->name, url->ignored);
	for (const struct connector_option *o = url->kind->options; o->name;
	     o++)
		if (o->is_required && !db_url_get(url, o->name))
			return ctl_usage_hint(r->c, url_forms,
					      "%s: the URL has no %s",
					      side->name, o->name);
	for (size_t i = 0; i < url->n_options; i++) {
		struct db_url_option *o = &url->options[i];
		char real[PATH_MAX];

		if (strcmp(o->name, "path") == 0)
			return resolve_path(r, side, o);
		if (draft_is_file(define_word(url->kind->options, o->name)) &&
		    realpath(o->value, real))
			o->value = arena_strdup(&r->arena, real);
	}
	const char *password = db_url_get(url, "password");

	password = password ? password : getenv(password_variable(side));
	if (password && password[0])
		side->password = arena_strdup(&r->arena, password);
	side->address = REPLICATE_TEXT(
		r, "%s://%s:%s/%s",
		url->kind->kind == NATIVE_POSTGRES ? "postgres" : "mysql",
		option_or_default(url, "host"), option_or_default(url, "port"),
		option_or_default(url, "database"));
	return 0;
}

/* /proc shows the original memory of the arguments and the environment. */
static void erase_password(const struct replicate_side *side, char *argument)
{
	char *value = getenv(password_variable(side));

	if (db_url_get(&side->url, "password"))
		explicit_bzero(argument, strlen(argument));
	if (value)
		explicit_bzero(value, strlen(value));
}

int replicate_read_urls(struct replicate *r)
{
	memset(r->cluster_id, '0', sizeof r->cluster_id - 1);
	for (size_t i = 0; i < REPLICATE_SIDES; i++) {
		r->sides[i].name = i == REPLICATE_SOURCE ? "source" : "target";
		const int rc = read_url(r, &r->sides[i], r->c->args[i]);

		if (rc)
			return rc;
		make_connection(r, &r->sides[i]);
	}
	for (size_t i = 0; i < REPLICATE_SIDES; i++)
		erase_password(&r->sides[i], r->c->args[i]);
	if (strcmp(r->sides[0].address, r->sides[1].address) == 0)
		return ctl_usage(
			r->c,
			"the source and the target are the same database");
	return 0;
}

int replicate_store_secrets(struct replicate *r)
{
	int rc = 0;

	for (size_t i = 0; i < REPLICATE_SIDES; i++) {
		const struct replicate_side *side = &r->sides[i];
		const Synod__Definition__Connection *k =
			side->target.connection;

		for (size_t j = 0; rc == 0 && j < k->n_options; j++) {
			if (!is_secret_option(side, k->options[j]->name))
				continue;
			const char *name =
				k->options[j]->value + strlen("secret://");

			rc = secret_set(r->c, name, find_secret(side, name));
		}
	}
	return rc;
}

/* -- logins ---------------------------------------------------------------- */
/* An empty file is an empty database, which the plan can inspect. */
static int create_target_file(struct replicate *r)
{
	const char *path = db_url_get(&r->sides[REPLICATE_TARGET].url, "path");

	if (!path || lake_is_target(r) || r->phase != REPLICATE_PLANNING ||
	    access(path, F_OK) == 0)
		return 0;
	const int fd =
		open(path, O_WRONLY | O_CREAT | O_EXCL | O_CLOEXEC, 0644);

	if (fd < 0)
		return ctl_error(r->c, ERR_IO, NULL, "cannot create %s: %s",
				 path, strerror(errno));
	(void)close(fd);
	r->created_file = path;
	return 0;
}

/* A connector's advice about secrets applies to definitions, not to URLs. The
 * client library's message follows it. */
static const char *skip_secret_advice(const char *text)
{
	const char *advice = strstr(text, " secret");
	const char *end = advice ? strstr(advice, ": ") : NULL;

	return end ? end + 2 : text;
}

static int check_login(struct replicate *r, struct replicate_side *side)
{
	const enum native_kind dialect = side->url.kind->kind;
	char version[CONNECTOR_TEXT_MAX];
	struct err e = {0};
	const int rc = side->url.kind->test(&side->target, version,
					    sizeof version, &e);

	if (rc && lake_is_side(side))
		return ctl_error(
			r->c, rc,
			"check the URL and its credentials; without TLS, it begins with iceberg+http://",
			"cannot connect to the %s: %s", side->name, e.text);
	if (rc)
		return ctl_error(
			r->c, e.code,
			e.code == ERR_PERMISSION && dialect != NATIVE_SQLITE
				? REPLICATE_TEXT(
					  r,
					  "check the user, password and database in the URL; "
					  "%s can also supply the password",
					  password_variable(side))
				: "check the URL; the database must exist",
			"cannot connect to the %s: %s", side->name,
			e.code == ERR_PERMISSION && dialect != NATIVE_SQLITE
				? skip_secret_advice(e.text)
				: e.text);
	/* Applications use the scheme mysql for both products. */
	if (dialect == NATIVE_MARIADB) {
		side->url.kind = connectors_find(
			strncmp(version, "MariaDB", 7) == 0 ? "mariadb"
							    : "mysql");
		make_connection(r, side);
	}
	return 0;
}

int replicate_check_logins(struct replicate *r)
{
	int rc = check_login(r, &r->sides[REPLICATE_SOURCE]);

	rc = rc ? rc : create_target_file(r);
	return rc ? rc : check_login(r, &r->sides[REPLICATE_TARGET]);
}

void replicate_run_sql(struct replicate *r, const struct replicate_side *side,
		       struct connector_statement *list, size_t n)
{
	struct err e = {0};

	if (n &&
	    side->url.kind->alter.run(&side->target, list, n, &r->arena, &e))
		for (size_t i = 0; i < n; i++)
			(void)connector_ran(&list[i], &r->arena, &e);
}

int replicate_connect(struct replicate *r, const struct replicate_side *side,
		      struct sql_client *out)
{
	struct err e = {0};

	if (sql_client_open(out, side->url.kind, &side->target, &e) == 0)
		return 0;
	return ctl_error(r->c, e.code, "run the command again",
			 "cannot connect to the %s: %s", side->name, e.text);
}

/* -- access that depends on this host or user ------------------------------ */
static void add_move_warning(struct replicate *r, json_t *list,
			     const struct replicate_side *side,
			     const char *text)
{
	json_array_append_new(list, output_string(REPLICATE_TEXT(
					    r, "the %s %s", side->name, text)));
}

static bool is_local_host(const char *host)
{
	return !host[0] || host[0] == '/' || strcmp(host, "localhost") == 0 ||
	       strcmp(host, "::1") == 0 || strncmp(host, "127.", 4) == 0;
}

static void list_side_warnings(struct replicate *r, json_t *list,
			       const struct replicate_side *side)
{
	const struct db_url *url = &side->url;

	for (size_t i = 0; i < url->n_options; i++) {
		const struct db_url_option *o = &url->options[i];

		if (!strstr(o->value, "://") &&
		    (strcmp(o->name, "path") == 0 ||
		     draft_is_file(define_word(url->kind->options, o->name))))
			add_move_warning(
				r, list, side,
				REPLICATE_TEXT(
					r,
					"uses the file %s, which is not moved; "
					"the service needs access to it, and cannot see home directories",
					o->value));
	}
	if (side->allowed.n)
		add_move_warning(
			r, list, side,
			"has a local address or uses plain HTTP; "
			"every node needs the `outbound` setting of this one");
	if (url->kind->kind == NATIVE_SQLITE || lake_is_side(side))
		return;
	if (is_local_host(option_or_default(url, "host")))
		add_move_warning(
			r, list, side,
			"has a local address, at which other hosts cannot reach it; "
			"change `host` in the definition");
	if (!side->password)
		add_move_warning(
			r, list, side,
			"has no stored password, and the service cannot read your ~/.pgpass; "
			"if it needs one, add `password` to the definition");
}

json_t *replicate_move_warnings(struct replicate *r)
{
	json_t *list = json_array();

	for (size_t i = 0; i < REPLICATE_SIDES; i++)
		list_side_warnings(r, list, &r->sides[i]);
	return list;
}
