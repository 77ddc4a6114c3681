#include "node/define/common/db_url.h"

#include <ctype.h>
#include <stdlib.h>
#include <string.h>
#include <strings.h>

#include "base/check.h"
#include "base/phrase.h"
#include "connectors/interface/connector.h"
#include "node/define/define.h"

enum { SCHEME_LETTERS_MIN = 4, PARAMETER_NAME_MAX = 48 };

#define DIGITS "0123456789"
#define WORD "abcdefghijklmnopqrstuvwxyzABCDEFGHIJKLMNOPQRSTUVWXYZ_-." DIGITS

/* Aliases are compared without case, '-' and '_'. */
struct alias {
	const char *alias, *name;
};

/* The names in libpq, the MySQL clients and common drivers. */
static const struct alias parameters[] = {
	{"host", "host"},
	{"socket", "host"},
	{"socketpath", "host"},
	{"unixsocket", "host"},
	{"port", "port"},
	{"dbname", "database"},
	{"database", "database"},
	{"user", "user"},
	{"username", "user"},
	{"password", "password"},
	{"sslmode", "tls"},
	{"sslrootcert", "ca"},
	{"sslca", "ca"},
	{"serversslcert", "ca"},
	{"sslcert", "cert"},
	{"sslkey", "key"},
	{"channelbinding", "channel_binding"},
	{"authsource", "auth_source"},
	{"replicaset", "replica_set"},
	{0},
};
static const struct alias tls_modes[] = {
	{"disable", "disable"},
	{"disabled", "disable"},
	{"allow", "prefer"},
	{"prefer", "prefer"},
	{"preferred", "prefer"},
	{"require", "require"},
	{"required", "require"},
	{"trust", "require"},
	{"noverify", "require"},
	{"verifyca", "verify-ca"},
	{"verifyfull", "verify-full"},
	{"verifyidentity", "verify-full"},
	{0},
};
static const struct alias tls_switches[] = {
	{"ssl", "encrypt"},
	{"tls", "encrypt"},
	{"usessl", "encrypt"},
	{"requiressl", "encrypt"},
	{"sslaccept", "verify"},
	{"sslverifycert", "verify"},
	{"sslverifyidentity", "verify"},
	{"sslverifyservercert", "verify"},
	{"verifyservercertificate", "verify"},
	{0},
};
/* Parameters of common drivers. After a password, any other unsupported name
 * may be the rest of that password. */
static const struct alias driver_parameters[] = {
	{"applicationname", ""},
	{"autoreconnect", ""},
	{"characterencoding", ""},
	{"charset", ""},
	{"connectionlimit", ""},
	{"connecttimeout", ""},
	{"currentschema", ""},
	{"logintimeout", ""},
	{"parsetime", ""},
	{"preparethreshold", ""},
	{"rewritebatchedinserts", ""},
	{"rewritebatchedstatements", ""},
	{"schema", ""},
	{"servertimezone", ""},
	{"sockettimeout", ""},
	{"stringtype", ""},
	{"targetservertype", ""},
	{"targetsessionattrs", ""},
	{"tcpkeepalive", ""},
	{"timezone", ""},
	{"useunicode", ""},
	{0},
};
/* An unsupported parameter with one of these in its name may decide which
 * server is reached, or how the session is authenticated or encrypted. */
static const char *const security_words[] = {
	"ssl",      "tls",           "cert",     "crypt",   "cipher",
	"keystore", "keyfile",       "trust",    "verify",  "auth",
	"gss",      "krb",           "kerberos", "scram",   "pass",
	"pwd",      "token",         "peer",     "binding", "credential",
	"service",  "socketfactory", "hostaddr", NULL};

struct parser {
	struct db_url *url;
	struct err *e;
	const char *tls_mode;     /* NULL: none is given */
	const char *optional_tls; /* "disable" or "prefer", from a switch */
	bool wants_tls, wants_verification;
	bool is_after_password; /* the previous parameter was `password` */
};

/* -- text ------------------------------------------------------------------ */

/* Looks up the word at the start of text, which ends at '=' or NUL. */
static const char *resolve_alias(const struct alias *a, const char *text)
{
	char word[PARAMETER_NAME_MAX] = "";

	for (size_t n = 0; *text && *text != '=' && n + 1 < sizeof word; text++)
		if (*text != '-' && *text != '_')
			word[n++] = *text;
	while (a->alias && strcasecmp(a->alias, word) != 0)
		a++;
	return a->name;
}

/* Ends text at the separator, and returns the rest; "" if there is none. */
static char *split_at(char *text, char *separator)
{
	if (!separator)
		return text + strlen(text);
	*separator = '\0';
	return separator + 1;
}

/* A percent sign that starts no escape is kept. */
static const char *percent_decode(char *text)
{
	char *to = text;

	for (const char *at = text; *at; at++) {
		bool is_escape = at[0] == '%' &&
				 isxdigit((unsigned char)at[1]) &&
				 isxdigit((unsigned char)at[2]) &&
				 strncmp(at, "%00", 3) != 0;
		if (is_escape) {
			const char digits[] = {at[1], at[2], '\0'};
			*to++ = (char)strtol(digits, NULL, 16);
			at += 2;
		} else {
			*to++ = *at;
		}
	}
	*to = '\0';
	return text;
}

static char *trimmed_copy(struct arena *arena, const char *text)
{
	char *copy = arena_strdup(arena, text + strspn(text, " \t\r\n"));

	for (size_t n = strlen(copy); n && isspace((unsigned char)copy[n - 1]);)
		copy[--n] = '\0';
	return copy;
}

/* -- options --------------------------------------------------------------- */

static size_t option_index(const struct db_url *u, const char *name)
{
	size_t i = 0;

	while (i < u->n_options && strcmp(u->options[i].name, name) != 0)
		i++;
	return i;
}

const char *db_url_get(const struct db_url *u, const char *option)
{
	const size_t i = option_index(u, option);

	return i < u->n_options ? u->options[i].value : NULL;
}

/* As in libpq, a later value replaces an earlier one. */
void db_url_set(struct db_url *u, const char *name, const char *value)
{
	const size_t i = option_index(u, name);

	if (!value[0])
		return;
	CHECK(i < DB_URL_OPTIONS_MAX);
	u->options[i] = (struct db_url_option){name, value};
	u->n_options += i == u->n_options;
}

static int fail_syntax(struct parser *p)
{
	return err_set(p->e, ERR_INVALID,
		       "invalid URL or host; use %s://USER@HOST:PORT/DATABASE, "
		       "and percent-encode special characters (%%40 for @)",
		       p->url->kind->type);
}

/* -- parameters ------------------------------------------------------------ */

/* The same switch verifies the certificate in one driver and not in another
 * (ssl=true does in JDBC), so each gets its strictest meaning. So does a mode
 * that the connector lacks. Given a CA, libpq also verifies under `require`.
 * Only libpq's URLs can ask for verify-ca; the others mean verify-full. */
static void choose_tls_mode(struct parser *p)
{
	struct db_url *u = p->url;
	const struct connector_option *o = define_word(u->kind->options, "tls");
	const bool has_ca = u->has_ca || db_url_get(u, "ca");
	const char *mode = p->tls_mode;

	if (!o || (!mode && u->has_tls))
		return;
	if (p->wants_verification ||
	    (!mode && (p->wants_tls || db_url_get(u, "ca"))))
		mode = "verify-full";
	else if (!mode && !p->optional_tls)
		return;
	else if (!mode)
		mode = p->optional_tls;
	else if (has_ca && strcmp(mode, "require") == 0)
		mode = "verify-ca";
	const char *const *word = o->words;

	while (*word && strcmp(*word, mode) != 0)
		word++;
	const bool is_taken =
		*word && (strcmp(mode, "verify-ca") != 0 ||
			  strcmp(u->kind->type, "postgresql") == 0);

	db_url_set(u, "tls", is_taken ? mode : "verify-full");
}

static int reject_or_ignore(struct parser *p, const char *name)
{
	struct db_url *u = p->url;

	/* It may be the rest of a password with a raw '&'. */
	p->is_after_password &= !resolve_alias(driver_parameters, name);
	if (p->is_after_password)
		return err_set(
			p->e, ERR_INVALID,
			"the URL parameter after the password is not supported; "
			"remove it, or write an & in the password as %%26");
	if (name[strspn(name, WORD "[]")])
		return fail_syntax(p);
	for (const char *const *word = security_words; *word; word++)
		if (strcasestr(name, *word))
			return err_set(
				p->e, ERR_INVALID,
				"URL parameter '%.48s' affects security and is not supported; "
				"remove it, and see synodctl explain connections.%s",
				name, u->kind->type);
	phrase_add(u->ignored, sizeof u->ignored, "%s%.48s",
		   u->ignored[0] ? ", " : "", name);
	return 0;
}

static int parse_option(struct parser *p, const char *option, char *value)
{
	const bool is_password = strcmp(option, "password") == 0;

	/* What came before may be the start of a password, and not a host. */
	if (strchr(value, '@') && value[0] != '/' && !is_password &&
	    strcmp(option, "user") != 0)
		return fail_syntax(p);
	p->is_after_password = is_password;
	if (strcmp(option, "tls") == 0) {
		p->tls_mode = resolve_alias(tls_modes, value);
		return p->tls_mode
			       ? 0
			       : err_set(p->e, ERR_INVALID,
					 "invalid sslmode; "
					 "use disable, prefer, require, verify-ca or verify-full");
	}
	const bool is_system_ca =
		strcmp(option, "ca") == 0 && strcmp(value, "system") == 0;

	db_url_set(p->url, option,
		   is_system_ca ? DB_URL_SYSTEM_CA : percent_decode(value));
	return 0;
}

/* asyncpg and Go's MySQL driver put a mode where others have true or false. */
static void parse_tls_switch(struct parser *p, bool verifies, const char *value)
{
	const char *mode = verifies ? NULL : resolve_alias(tls_modes, value);

	if (mode &&
	    (strcmp(mode, "disable") == 0 || strcmp(mode, "prefer") == 0)) {
		p->optional_tls = mode;
	} else if (strcasecmp(value, "false") != 0 &&
		   strcasecmp(value, "off") != 0 && strcmp(value, "0") != 0) {
		p->wants_tls = true;
		p->wants_verification |= verifies;
	}
}

static int parse_parameter(struct parser *p, char *name)
{
	const struct connector_option *options = p->url->kind->options;
	char *value = split_at(name, strchr(name, '='));
	const char *option = resolve_alias(parameters, name);
	const char *effect = resolve_alias(tls_switches, name);

	if (option && define_word(options, option))
		return parse_option(p, option, value);
	if (strchr(value, '@'))
		return fail_syntax(p);
	if (!effect || !define_word(options, "tls"))
		return reject_or_ignore(p, name);
	p->is_after_password = false;
	parse_tls_switch(p, strcmp(effect, "verify") == 0, value);
	return 0;
}

static int parse_query(struct parser *p, char *query)
{
	int rc = 0;

	while (!rc && *query) {
		char *name = query;

		query = split_at(name, strchr(name, '&'));
		rc = name[0] ? parse_parameter(p, name) : 0;
	}
	choose_tls_mode(p);
	return rc;
}

/* -- servers --------------------------------------------------------------- */

/* Leaves the host without brackets, and returns its port or "". Returns NULL
 * for invalid syntax. A bare IPv6 address has no port. */
static const char *split_port(char *host)
{
	char *colon = strchr(host, ':'), *bracket = strchr(host, ']');

	if (host[0] == '[') {
		if (!bracket || (bracket[1] && bracket[1] != ':'))
			return NULL;
		colon = bracket[1] ? bracket + 1 : NULL;
		*bracket = '\0';
		memmove(host, host + 1, strlen(host));
	} else if (colon != strrchr(host, ':')) {
		const char end = host[strspn(host, DIGITS "abcdefABCDEF:.")];

		return !end || end == '%' ? "" : NULL;
	}
	const char *port = split_at(host, colon);

	return port[strspn(port, DIGITS)] ? NULL : port;
}

/* HOST[:PORT][,HOST[:PORT]...] */
static int parse_hosts(struct parser *p, char *list)
{
	struct db_url *u = p->url;
	const size_t cap = strlen(list) + 1;
	char *hosts = arena_zero(u->arena, cap, 1);
	const char *port = NULL;
	bool has_one_port = define_word(u->kind->options, "port") != NULL;

	for (char *rest = arena_strdup(u->arena, list); *rest;) {
		char *host = rest;

		rest = split_at(host, strchr(host, ','));
		const char *own_port = split_port(host);

		if (!own_port)
			return fail_syntax(p);
		has_one_port &= !port || strcmp(port, own_port) == 0;
		phrase_add(hosts, cap, "%s%s", port ? "," : "", host);
		port = own_port;
	}
	if (!has_one_port && u->kind->kind == NATIVE_POSTGRES)
		return err_set(p->e, ERR_INVALID,
			       "the hosts have different ports; "
			       "use the same port for all of them");
	db_url_set(u, "host", percent_decode(has_one_port ? hosts : list));
	db_url_set(u, "port", has_one_port && port ? port : "");
	return 0;
}

/* A password may contain any raw character, so the credentials end at the last
 * '@' before the first known parameter. */
static char *find_credentials_end(char *text)
{
	char *end = NULL;
	bool may_be_query = false;

	for (char *at = text; *at; at++) {
		may_be_query |= *at == '?';
		if (may_be_query && (*at == '?' || *at == '&') &&
		    resolve_alias(parameters, at + 1))
			break;
		if (*at == '@')
			end = at;
	}
	return end;
}

/* Could the '@' after the credentials belong to a database name or a parameter
 * instead? A wrong guess would send the password to another host. */
static bool is_ambiguous(const char *credentials, const char *database)
{
	const size_t n_plain = strcspn(credentials, "/?");
	const char *query = strchr(credentials, '?');

	if (!credentials[n_plain])
		return false;
	return !database[0] || n_plain < strcspn(credentials, ":") ||
	       (credentials[n_plain] == '/' && query &&
		query[1 + strspn(query + 1, WORD)] == '=');
}

/* [USER[:PASSWORD]@]HOSTS[/DATABASE][?NAME=VALUE&...] */
static int parse_server(struct parser *p, char *text)
{
	char *at = find_credentials_end(text);
	char *hosts = at ? split_at(text, at) : text;
	char *query = split_at(hosts, strchr(hosts, '?'));
	char *database = split_at(hosts, strchr(hosts, '/'));

	if (strpbrk(database, "=;") || strpbrk(hosts, "=;#&(") ||
	    (at && is_ambiguous(text, database)))
		return fail_syntax(p);
	const int rc = parse_hosts(p, hosts);

	if (rc)
		return rc;
	db_url_set(p->url, "database", percent_decode(database));
	if (at) {
		char *password = split_at(text, strchr(text, ':'));

		db_url_set(p->url, "user", percent_decode(text));
		db_url_set(p->url, "password", percent_decode(password));
	}
	return parse_query(p, query);
}

/* -- files ----------------------------------------------------------------- */

/* PATH[?NAME=VALUE&...]. SQLAlchemy doubles the slash of an absolute path, and
 * puts one before a relative path. */
static int parse_file(struct parser *p, char *path)
{
	char *query = split_at(path, strchr(path, '?'));

	if (strncmp(path, "/./", 3) == 0 || strncmp(path, "/../", 4) == 0)
		path++;
	else if (path[0] == '/')
		path += strspn(path, "/") - 1;
	if (!path[0] || strcmp(path, "/:memory:") == 0 ||
	    path[strcspn(path, ":/")] == ':')
		return err_set(
			p->e, ERR_INVALID,
			"the URL does not name a file; use %s:///ABSOLUTE/PATH",
			p->url->kind->type);
	db_url_set(p->url, "path", percent_decode(path));
	return parse_query(p, query);
}

/* -- schemes --------------------------------------------------------------- */

bool db_url_is_supported(const struct connector *kind)
{
	const struct connector_traits *t = &kind->traits;

	return t->has_transactions && t->stores_checkpoint &&
	       !t->takes_what_comes && !t->gives_what_fits && !t->uses_adapter;
}

static size_t jdbc_prefix_len(const char *text)
{
	return strncasecmp(text, "jdbc:", 5) == 0 ? 5 : 0;
}

const struct connector *db_url_kind(connector_list kinds, const char *text)
{
	text += jdbc_prefix_len(text);
	const size_t len = strcspn(text, "+:"); /* a driver follows '+' */

	for (size_t i = 0; kinds(i); i++) {
		const size_t n = strnlen(kinds(i)->type, len);

		if (db_url_is_supported(kinds(i)) && n >= SCHEME_LETTERS_MIN &&
		    strncasecmp(text, kinds(i)->type, n) == 0)
			return kinds(i);
	}
	return NULL;
}

static bool is_file_kind(const struct connector *kind)
{
	return kind && !define_word(kind->options, "host");
}

int db_url_parse(struct db_url *u, const char *text, struct err *e)
{
	struct parser p = {.url = u, .e = e};
	char *copy = trimmed_copy(u->arena, text);
	const struct connector *named = db_url_kind(u->kinds, copy);
	char *rest = copy + jdbc_prefix_len(copy);

	rest += strspn(rest, WORD "+");
	const bool has_slashes = strncmp(rest, "://", 3) == 0;

	if (!has_slashes && u->kind && !is_file_kind(u->kind))
		return strstr(copy, "://") ? fail_syntax(&p)
					   : parse_server(&p, copy);
	if (!named || *rest != ':' || !(has_slashes || is_file_kind(named)))
		return err_set(e, ERR_INVALID,
			       "not a database URL; use postgresql://, "
			       "mysql://, mariadb:// or sqlite:///");
	if (strcasestr(copy, "+srv://"))
		return err_set(
			e, ERR_INVALID,
			"SRV URLs are not supported here; "
			"list the hosts, or use the option uri for MongoDB");
	if (u->kind && u->kind->kind != named->kind)
		return err_set(
			e, ERR_INVALID,
			"this is a %s URL, but the connection has type %s; "
			"correct one of them",
			named->type, u->kind->type);
	u->kind = u->kind ? u->kind : named;
	rest += has_slashes ? 3 : 1;
	return is_file_kind(named) ? parse_file(&p, rest)
				   : parse_server(&p, rest);
}

/* -- catalogs -------------------------------------------------------------- */

const struct connector *db_url_catalog_kind(connector_list kinds,
					    const char *text)
{
	const size_t len = strcspn(text, "+:");

	for (size_t i = 0; kinds(i); i++)
		if (strlen(kinds(i)->type) == len &&
		    strncasecmp(text, kinds(i)->type, len) == 0 &&
		    define_word(kinds(i)->options, "catalog"))
			return kinds(i);
	return NULL;
}

static int fail_catalog_syntax(struct err *e)
{
	return err_set(
		e, ERR_INVALID,
		"invalid URL; "
		"percent-encode special characters in tokens and secrets (%%2F for /, %%26 for &, %%3F for ?)");
}

static int parse_catalog_query(struct db_url *u, char *query, struct err *e)
{
	/* An unknown name may be the rest of a secret with a raw separator. */
	bool may_be_secret = strchr(query, '@') != NULL;

	while (*query) {
		char *name = query;

		query = split_at(name, strchr(name, '&'));
		const char *value =
			percent_decode(split_at(name, strchr(name, '=')));
		const struct connector_option *o =
			define_word(u->kind->options, name);

		if (!o && (may_be_secret || name[strspn(name, WORD)]))
			return fail_catalog_syntax(e);
		if (!o || strcmp(name, "catalog") == 0)
			return err_set(e, ERR_INVALID,
				       "URL parameter '%.48s' is not supported",
				       name);
		if (!o->is_secret && strstr(value, "://") && strchr(value, '@'))
			return err_set(
				e, ERR_INVALID,
				"URL parameter '%.48s' must not contain credentials",
				name);
		may_be_secret |= o->is_secret;
		db_url_set(u, o->name, value);
	}
	return 0;
}

static void parse_catalog_login(struct db_url *u, char *login)
{
	char *colon = strchr(login, ':');

	if (colon)
		db_url_set(u, "client_secret",
			   percent_decode(split_at(login, colon)));
	db_url_set(u, colon ? "client_id" : "token", percent_decode(login));
}

int db_url_parse_catalog(struct db_url *u, const char *text, struct err *e)
{
	char *rest = trimmed_copy(u->arena, text);

	rest += strcspn(rest, "+:");
	const bool is_plain = strncasecmp(rest, "+http://", 8) == 0;

	if (!is_plain && strncmp(rest, "://", 3) != 0)
		return err_set(e, ERR_INVALID,
			       "the URL must begin with %s:// or %s+http://",
			       u->kind->type, u->kind->type);
	rest = strchr(rest, '/') + 2;
	char *query = split_at(rest, strchr(rest, '?'));
	char *at = strrchr(rest, '@');
	const char *server = at ? split_at(rest, at) : rest;
	const size_t host_len = strcspn(server, "/");
	char *host = arena_text(u->arena, server, host_len);

	if ((at && strchr(rest, '/')) || !split_port(host) || !host[0] ||
	    strspn(server, WORD ":[]") != host_len || strchr(server, '#'))
		return fail_catalog_syntax(e);
	const size_t cap = strlen(server) + sizeof "https://";
	char *catalog = arena_zero(u->arena, cap, 1);

	phrase_add(catalog, cap, "http%s://%s", is_plain ? "" : "s", server);
	for (size_t n = strlen(catalog); catalog[n - 1] == '/';)
		catalog[--n] = '\0';
	db_url_set(u, "catalog", catalog);
	if (at)
		parse_catalog_login(u, rest);
	return parse_catalog_query(u, query, e);
}
