/* The session: options, the socket below libldap, the log-in, and what the
 * results of LDAP mean. */
#include <errno.h>
#include <limits.h>
#include <stdlib.h>
#include <time.h>

#include "base/check.h"
#include "connectors/common/value/text.h"
#include "connectors/ldap/directory.h"
#include "proto/definition.pb-c.h"

#include <openldap.h>

enum { BLOCK_BYTES = 16 << 10, ANSWER_BYTES = 32 << 20 };

int64_t directory_now_ms(void)
{
	struct timespec now;

	CHECK(clock_gettime(CLOCK_BOOTTIME, &now) == 0);
	return (int64_t)now.tv_sec * 1000 + now.tv_nsec / 1000000;
}

/* -- our socket below libldap ---------------------------------------------- */
static int io_setup(Sockbuf_IO_Desc *io, void *directory)
{
	io->sbiod_pvt = directory;
	return 0;
}

/* There is always something to read, so libldap never waits by itself. */
static int io_control(Sockbuf_IO_Desc *io, int option, void *value)
{
	return option == LBER_SB_OPT_DATA_READY;
}

static ber_slen_t io_fail(void)
{
	errno = ECONNRESET;
	return -1;
}

static ber_slen_t io_read(Sockbuf_IO_Desc *io, void *buf, ber_len_t len)
{
	struct directory *d = io->sbiod_pvt;

	if (!d->broke.code && d->n_taken == d->received.len) {
		d->n_taken = d->received.len = 0;
		if (socket_receive(d->socket, CONNECTOR_CALL_MS, &d->received,
				   &d->broke) == 0)
			err_set(&d->broke, ERR_TIMEOUT,
				"%s has not responded for %d s",
				socket_name(d->socket),
				CONNECTOR_CALL_MS / 1000);
	}
	if (d->broke.code)
		return io_fail();
	if (len > d->received.len - d->n_taken)
		len = d->received.len - d->n_taken;
	memcpy(buf, d->received.data + d->n_taken, len);
	d->n_taken += len;
	return (ber_slen_t)len;
}

/* The clock is asked here, as close to the socket as can be. */
static ber_slen_t io_write(Sockbuf_IO_Desc *io, void *buf, ber_len_t len)
{
	struct directory *d = io->sbiod_pvt;

	if (d->is_leased && directory_now_ms() > d->lease_ms)
		err_set(&d->broke, ERR_TIMEOUT,
			"a write to %s took more than %d ms and was abandoned; "
			"Synod retries it, "
			"but if this recurs, check the load on that server and on the node that runs the task",
			socket_name(d->socket), DIRECTORY_LEASE_MS);
	d->has_left |= !d->broke.code;
	if (d->broke.code ||
	    socket_send(d->socket, (struct bytes){buf, len}, &d->broke))
		return io_fail();
	return (ber_slen_t)len;
}

static Sockbuf_IO socket_io = {.sbi_setup = io_setup,
			       .sbi_ctrl = io_control,
			       .sbi_read = io_read,
			       .sbi_write = io_write};

/* libldap wants a descriptor, and does nothing with it. What the files of the
 * host may have set (ldap.conf) is set anew. */
static int attach(struct directory *d, struct err *e)
{
	Sockbuf *below;

	if (ldap_init_fd(d->bell.fd, LDAP_PROTO_EXT, "ldap://synod", &d->ld))
		return err_set(
			e, ERR_SYSTEM,
			"libldap could not create a session; "
			"check the memory and ldap.conf of the node that runs the task");
	CHECK(!ldap_get_option(d->ld, LDAP_OPT_SOCKBUF, &below));
	CHECK(!ber_sockbuf_add_io(below, &socket_io, LBER_SBIOD_LEVEL_PROVIDER,
				  d));
	ber_sockbuf_ctrl(below, LBER_SB_OPT_SET_MAX_INCOMING,
			 &(ber_len_t){ANSWER_BYTES});
	CHECK(!ldap_set_option(d->ld, LDAP_OPT_PROTOCOL_VERSION, &(int){3}));
	CHECK(!ldap_set_option(d->ld, LDAP_OPT_REFERRALS, LDAP_OPT_OFF));
	CHECK(!ldap_set_option(d->ld, LDAP_OPT_DEREF, &(int){0}));
	CHECK(!ldap_set_option(d->ld, LDAP_OPT_TIMELIMIT, &(int){0}));
	return 0;
}

/* -- results --------------------------------------------------------------- */
static const struct {
	int result, code;
	const char *way_out;
} results[] = {
	{LDAP_BUSY, ERR_BUSY, ""},
	{LDAP_UNAVAILABLE, ERR_BUSY, ""},
	{LDAP_ASSERTION_FAILED, ERR_BUSY,
	 "; the entry was modified concurrently"},
	{LDAP_TIMELIMIT_EXCEEDED, ERR_TIMEOUT, ""},
	{LDAP_STRONG_AUTH_REQUIRED, ERR_PERMISSION,
	 "; remove the option `tls`"},
	{LDAP_CONFIDENTIALITY_REQUIRED, ERR_PERMISSION,
	 "; remove the option `tls`"},
	{LDAP_INAPPROPRIATE_AUTH, ERR_PERMISSION,
	 "; check the options bind and password"},
	{LDAP_INVALID_CREDENTIALS, ERR_PERMISSION,
	 "; check the options bind and password"},
	{LDAP_INSUFFICIENT_ACCESS, ERR_PERMISSION,
	 "; give the `bind` account write access"},
	{LDAP_SIZELIMIT_EXCEEDED, ERR_PERMISSION,
	 "; lift the size limit of the `bind` account (slapd: limits dn.exact=DN size=unlimited)"},
	{LDAP_ADMINLIMIT_EXCEEDED, ERR_PERMISSION,
	 "; index the key attribute, or raise the limits of the `bind` account"},
	{LDAP_REFERRAL, ERR_PERMISSION,
	 "; referrals are not followed, "
	 "so set `url` to the server that accepts writes for this subtree"},
	{LDAP_UNDEFINED_TYPE, ERR_SCHEMA, ""},
	{LDAP_NO_SUCH_OBJECT, ERR_DATA, "; create the container, then replay"},
	{LDAP_ALREADY_EXISTS, ERR_DATA,
	 "; another entry has this name or account; "
	 "rename one of them, or give that entry this row's key"},
	{LDAP_NOT_ALLOWED_ON_NONLEAF, ERR_DATA,
	 "; the entry has child entries, so move or delete them, then replay"},
	{LDAP_NO_SUCH_ATTRIBUTE, ERR_DATA, ""},
	{LDAP_CONSTRAINT_VIOLATION, ERR_DATA, ""},
	{LDAP_TYPE_OR_VALUE_EXISTS, ERR_DATA, ""},
	{LDAP_INVALID_SYNTAX, ERR_DATA, ""},
	{LDAP_INVALID_DN_SYNTAX, ERR_DATA, ""},
	{LDAP_UNWILLING_TO_PERFORM, ERR_DATA, ""},
	{LDAP_NAMING_VIOLATION, ERR_DATA, ""},
	{LDAP_OBJECT_CLASS_VIOLATION, ERR_DATA, ""},
	{LDAP_NOT_ALLOWED_ON_RDN, ERR_DATA, ""},
	{LDAP_NO_OBJECT_CLASS_MODS, ERR_DATA, ""},
	{LDAP_AFFECTS_MULTIPLE_DSAS, ERR_DATA, ""},
};

int directory_judge(struct directory *d, int result, const char *dn,
		    struct err *e)
{
	int code = result < 0 ? ERR_NETWORK : ERR_SYSTEM;
	const char *way_out = "";
	char *said = NULL;

	d->result = result;
	if (d->broke.code)
		return err_copy(e, &d->broke);
	if (result == LDAP_SUCCESS)
		return 0;
	for (size_t i = 0; i < sizeof results / sizeof results[0]; i++)
		if (results[i].result == result) {
			code = results[i].code;
			way_out = results[i].way_out;
		}
	(void)ldap_get_option(d->ld, LDAP_OPT_DIAGNOSTIC_MESSAGE, &said);
	const char *legible = name_dn(&d->scratch, dn, 0);
	char *text = name_format(&d->scratch, "%.150s: %s (%d)%s%.180s",
				 legible ? legible : dn,
				 ldap_err2string(result), result,
				 said && *said ? ": " : "", said ? said : "");
	const bool is_text = text_is_utf8(bytes_of_text(text));

	ldap_memfree(said);
	for (char *c = text; *c; c++)
		if ((uint8_t)*c < ' ' || (!is_text && (uint8_t)*c > '~'))
			*c = ' ';
	return err_set(e, code, "%s%s", text, way_out);
}

/* -- options --------------------------------------------------------------- */
static int read_dn(struct directory *d, const struct option_source *o,
		   const char *option, const char **out, struct err *e)
{
	const char *text = option_find(o, option);

	if (text && !(*out = name_dn(&d->arena, text, 0)))
		return err_set(
			e, ERR_INVALID,
			"option %s must be a DN such as ou=people,dc=example,dc=org",
			option);
	return 0;
}

static int read_limit(const struct option_source *o, const char *name,
		      int64_t *out, struct err *e)
{
	const char *max = option_find(o, name);

	*out = -1;
	if (max && (text_read_i64(bytes_of_text(max), out) || *out < 0))
		return err_set(e, ERR_INVALID,
			       "option %s must be 0 or a positive integer",
			       name);
	return 0;
}

static int read_deletes(struct directory *d, const struct option_source *o,
			struct err *e)
{
	const char *fate = option_find(o, "on_delete");
	const char *off = option_find(o, "disabled"), *sign = strchr(off, '=');

	d->disables = strcmp(fate, "disable") == 0;
	d->removes = strcmp(fate, "remove") == 0;
	if (!d->disables && d->removes == (d->move_to != NULL))
		return err_set(
			e, ERR_INVALID,
			"on_delete: move requires move_to, and on_delete: remove does not allow it; "
			"correct one of these options");
	if (d->move_to && name_is_below(&d->scratch, d->base, d->move_to))
		return err_set(
			e, ERR_INVALID,
			"option move_to must be a container below or beside base");
	if (!sign || sign == off || !sign[1])
		return err_set(
			e, ERR_INVALID,
			"option disabled must have the form ATTRIBUTE=VALUE, such as nsAccountLock=TRUE");
	d->off_value = sign + 1;
	d->off_attribute =
		d->is_active ? DIRECTORY_ACCOUNT
			     : arena_text(&d->arena, off, (size_t)(sign - off));
	const int rc = read_limit(o, "max_deletes", &d->max_deletes, e);

	return rc ? rc : read_limit(o, "max_clears", &d->max_clears, e);
}

static int read_options(struct directory *d, const struct option_source *o,
			struct err *e)
{
	const char *state = NULL;

	if (read_dn(d, o, "base", &d->base, e) ||
	    read_dn(d, o, "state", &state, e) ||
	    read_dn(d, o, "move_to", &d->move_to, e) ||
	    read_dn(d, o, "groups", &d->groups, e))
		return ERR_INVALID;
	if (!d->base || !option_find(o, "url") || !option_find(o, "bind"))
		return err_set(e, ERR_INVALID,
			       "options url, bind and base are required; "
			       "add them to the connection");
	d->is_active = strcmp(option_find(o, "kind"), "active-directory") == 0;
	d->rdn = option_find(o, "rdn");
	d->match = option_find(o, "match");
	d->writer = name_format(&d->arena, "%.32s %s",
				o->target->cluster ? o->target->cluster : "",
				o->target->connection->name);
	d->home =
		name_format(&d->arena, "cn=synod,%s", state ? state : d->base);
	return read_deletes(d, o, e);
}

/* -- logging in ------------------------------------------------------------ */
static int start_tls(struct directory *d, const struct option_source *plain,
		     bool verifies, struct err *e)
{
	const int result = ldap_extended_operation_s(
		d->ld, LDAP_EXOP_START_TLS, NULL, NULL, NULL, NULL, NULL);
	struct err why = {0};

	if (result <= 0 && directory_judge(d, result, "StartTLS", &why))
		return err_set(
			e, why.code,
			"StartTLS failed: %.350s; "
			"if the port expects TLS (usually 636), use an ldaps:// URL, otherwise check the server",
			why.text);
	/* What came in clear must not be taken for an answer within TLS. */
	if (result || d->n_taken != d->received.len)
		return err_set(
			e, ERR_TLS,
			"%s does not support StartTLS; "
			"configure a certificate on it, or set tls: disable, "
			"which sends the password unencrypted",
			socket_name(d->socket));
	return socket_start_tls(d->socket, plain, verifies, e);
}

/* The socket reads host, port and tls as options; here the URL says them. */
static int reach(struct directory *d, const struct option_source *o,
		 const LDAPURLDesc *url, struct err *e)
{
	const char *tls = option_find(o, "tls");
	const bool is_ldaps = strcmp(url->lud_scheme, "ldaps") == 0;
	Synod__Definition__Connection bare = *o->target->connection;
	struct connector_target target = *o->target;
	const struct connector_option list[] = {
		{.name = "host", .preset = url->lud_host},
		{.name = "port",
		 .preset = name_format(&d->scratch, "%d", url->lud_port)},
		{.name = "tls", .preset = is_ldaps ? tls : "disable"},
		{.name = "ca", .preset = option_find(o, "ca")},
		{.name = "cert", .preset = option_find(o, "cert")},
		{.name = NULL}};
	const struct option_source plain = {&target, list};

	bare.n_options = 0;
	target.connection = &bare;
	d->is_encrypted = strcmp(tls, "disable") != 0;
	if (is_ldaps && !d->is_encrypted)
		return err_set(e, ERR_INVALID,
			       "ldaps:// always uses TLS; remove tls: disable");
	if (socket_open(&plain, &d->bell, &d->socket, e) || attach(d, e))
		return e->code;
	/* Else the kernel brings a write behind the end of an outage. */
	socket_drop_unsent(d->socket);
	if (is_ldaps || !d->is_encrypted)
		return 0;
	return start_tls(d, &plain, strcmp(tls, "require") != 0, e);
}

static int log_in(struct directory *d, const struct option_source *o,
		  struct err *e)
{
	const char *bind = option_find(o, "bind");
	char *password = NULL;
	int rc = option_secret(o, "password", &password, e);

	if (rc)
		return rc;
	/* A server takes an empty one, and lets nobody in particular in. */
	if (!password || !*password) {
		option_wipe(password);
		return err_set(e, ERR_PERMISSION,
			       "the password is empty; "
			       "set the option password to secret://NAME");
	}
	const int result = ldap_sasl_bind_s(
		d->ld, bind, LDAP_SASL_SIMPLE,
		&(struct berval){strlen(password), password}, NULL, NULL, NULL);

	option_wipe(password);
	rc = directory_judge(d, result, bind, e);
	if (rc == ERR_DATA)
		return err_reword(
			e, ERR_PERMISSION,
			"could not bind as %.150s: %s; check the option bind",
			bind, ldap_err2string(result));
	return rc;
}

static bool is_server(const LDAPURLDesc *url)
{
	return strncmp(url->lud_scheme, "ldap", 4) == 0 &&
	       strcmp(url->lud_scheme, "ldapi") != 0 && url->lud_host &&
	       url->lud_host[0] && !strchr(url->lud_host, '@') &&
	       !(url->lud_dn && url->lud_dn[0]);
}

int directory_open(struct directory *d, const struct connector_target *t,
		   struct err *e)
{
	const struct option_source o = {t, directory_options};
	LDAPURLDesc *url = NULL;
	struct err why = {0};

	*d = (struct directory){0};
	arena_init(&d->arena, BLOCK_BYTES);
	arena_init(&d->scratch, BLOCK_BYTES);
	if (read_options(d, &o, &why) || wait_bell_open(&d->bell, &why))
		return err_copy(e, &why);
	if (ldap_url_parse(option_find(&o, "url"), &url) || !is_server(url))
		err_set(&why, ERR_INVALID,
			"option url must be ldaps://HOST[:PORT] or ldap://HOST[:PORT]");
	else if (reach(d, &o, url, &why) == 0)
		log_in(d, &o, &why);
	ldap_free_urldesc(url);
	return why.code ? err_copy(e, &why) : 0;
}

void directory_close(struct directory *d)
{
	/* Nobody waits for a server to take a farewell. */
	d->broke.code = ERR_CLOSED;
	if (d->ld)
		ldap_unbind_ext(d->ld, NULL, NULL);
	socket_close(d->socket);
	wait_bell_close(&d->bell);
	if (d->watched)
		map_free(d->watched);
	value_buf_free(&d->received);
	arena_free(&d->arena);
	arena_free(&d->scratch);
}
