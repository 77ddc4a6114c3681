/* The two connections of a draft, by questions. */
#include <limits.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

#include "base/phrase.h"
#include "connectors/interface/connector.h"
#include "node/config/value.h"
#include "node/ctl/draft/question.h"
#include "node/ctl/security/secret.h"

/* A new connection while it is asked for. */
struct side_form {
	struct draft *d;
	struct draft_side *side;
	const struct connector *kind;
	struct draft_side was;  /* what was answered before; it is offered */
	struct draft_side told; /* by its address; it is not asked for */
	bool is_of_account;     /* nothing else is asked again */
};

/* A secret that is there may be somebody's: it is never written over. NULL: the
 * node has not told, which is the failure. */
static const char *name_secret(struct draft *d, const char *connection)
{
	char url[sizeof "secret://" + LIMIT_NAME_BYTES];

	if (secret_ask_list(d->c))
		return NULL;
	const Synod__Admin__SecretResponse *r = d->c->response->secret;
	for (unsigned n = 1;; n++) {
		bool is_taken = false;
		(void)snprintf(url, sizeof url, "secret://%.56s", connection);
		if (n > 1)
			phrase_add(url, sizeof url, "-%u", n);
		for (size_t i = 0; i < r->n_secrets; i++)
			is_taken |= strcmp(r->secrets[i]->name,
					   strrchr(url, '/') + 1) == 0;
		if (!is_taken)
			return arena_strdup(&d->arena, url);
	}
}

static int store_password(struct side_form *f, const char *setting,
			  const char *url)
{
	struct draft *d = f->d;

	url = url ? url : name_secret(d, f->side->name);
	if (!url)
		return EXIT_ENVIRONMENT;
	int rc = secret_set(d->c, strrchr(url, '/') + 1,
			    draft_setting(&f->told, setting));
	if (rc)
		return rc;
	question_say(d, "  the password is stored as %s\n", url);
	return draft_set(d, f->side, setting, url);
}

/* An empty answer keeps the one before. */
static int ask_password(struct side_form *f, const char *setting)
{
	struct draft *d = f->d;
	const char *url = draft_setting(&f->was, setting);
	bool was_set = url != NULL, is_set = false;
	/* Else that secret was named, and is not ours to write over. */
	bool is_typed = isatty(d->c->world->in_fd);

	if (draft_setting(&f->told, setting))
		return store_password(f, setting, is_typed ? url : NULL);
	if (!is_typed) {
		url = question_ask(d, "  password, as secret://NAME", "");
		if (!url)
			return EXIT_FAILED;
		return url[0] ? draft_set(d, f->side, setting, url) : 0;
	}
	url = was_set ? url : name_secret(d, f->side->name);
	if (!url)
		return EXIT_ENVIRONMENT;
	int rc = secret_type_in(
		d->c, strrchr(url, '/') + 1,
		was_set ? "  password [unchanged]: "
			: "  password (hidden, stored as a secret): ",
		&is_set);
	return !rc && (is_set || was_set) ? draft_set(d, f->side, setting, url)
					  : rc;
}

static int ask_setting(struct draft *d, struct draft_side *side,
		       const struct connector_option *o, const char *preset)
{
	char path[PATH_MAX];

	for (;;) {
		question_say(d, "  ");
		const char *value =
			question_ask(d, o->name, preset ? preset : "");
		if (!value)
			return EXIT_FAILED;
		if (!value[0] && o->is_required) {
			question_say(d, "! this setting is required\n");
			continue;
		}
		if (draft_is_file(o) && value[0] != '/' &&
		    realpath(value, path))
			value = arena_strdup(&d->arena, path);
		int rc = value[0] ? question_forgive(
					    d,
					    draft_set(d, side, o->name, value))
				  : 0;
		if (rc != QUESTION_AGAIN)
			return rc;
	}
}

static int ask_host(struct side_form *f, const char *preset)
{
	for (;;) {
		const char *host = question_ask(f->d, "  host or URL", preset);
		if (!host)
			return EXIT_FAILED;
		f->told = (struct draft_side){.name = f->side->name};
		int rc = question_forgive(
			f->d,
			draft_address_read(f->d, f->side, host, &f->told));
		if (rc != QUESTION_AGAIN)
			return rc;
	}
}

/* Without an answer TLS is spoken where the server can, which gets past one
 * that demands it. Who answers matters only beyond the node's own host. */
static int ask_ca(struct side_form *f, const struct connector_option *o)
{
	const char *tls = draft_setting(f->side, "tls");
	const char *host = draft_setting(f->side, "host");
	const char *was = draft_setting(&f->was, o->name);

	if (tls && strncmp(tls, "verify", 6) == 0) {
		question_say(
			f->d,
			"  Enter the path, on the nodes, of the CA file for the server's certificate.\n");
		return ask_setting(f->d, f->side, o,
				   was ? was : DB_URL_SYSTEM_CA);
	}
	if (tls || !host || host[0] == '/' || strcmp(host, "localhost") == 0 ||
	    strncmp(host, "127.", 4) == 0)
		return 0;
	question_say(f->d, "  TLS is used if the server supports it. "
			   "To verify its certificate, enter the\n"
			   "  path of the CA file on the nodes; "
			   "press Enter to skip verification.\n");
	return ask_setting(f->d, f->side, o, NULL);
}

static int ask_option(struct side_form *f, const struct connector_option *o)
{
	const char *was = draft_setting(&f->was, o->name);
	const char *preset = was ? was : o->preset;
	bool is_tls = strcmp(o->name, "tls") == 0;

	if (!draft_is_asked(o) && !is_tls) {
		const char *value = draft_setting(&f->told, o->name);

		/* Only another URL replaces what the last one has set. */
		if (!value && !draft_setting(&f->told, "database"))
			value = was;
		return value ? draft_set(f->d, f->side, o->name, value) : 0;
	}
	if (o->is_secret)
		return ask_password(f, o->name);
	if (f->is_of_account && strcmp(o->name, "user") != 0)
		return was ? draft_set(f->d, f->side, o->name, was) : 0;
	if (strcmp(o->name, "host") == 0) {
		int rc = ask_host(f, preset);
		if (rc)
			return rc;
	}
	const char *told = draft_setting(&f->told, o->name);
	bool is_url = draft_setting(&f->told, "database") != NULL;
	if (told)
		return draft_set(f->d, f->side, o->name, told);
	if (strcmp(o->name, "ca") == 0)
		return ask_ca(f, o);
	/* What a URL leaves out is the default; tls is asked only to take back.
	 */
	if (strcmp(o->name, "host") == 0 || (is_url && o->preset) ||
	    (is_tls && !was))
		return 0;
	return ask_setting(f->d, f->side, o, preset);
}

static int ask_options(struct side_form *f)
{
	int rc = draft_set(f->d, f->side, "type", f->kind->type);

	for (const struct connector_option *o = f->kind->options;
	     !rc && o->name; o++)
		rc = ask_option(f, o);
	return rc;
}

/* NULL: the input has ended. */
static const struct connector *ask_kind(struct draft *d, const char *preset)
{
	char types[QUESTION_BYTES] = "",
	     question[sizeof "  type ()" + sizeof types];

	for (const struct connector *const *k = connectors_all; *k; k++)
		if (draft_is_offered(*k))
			phrase_add(types, sizeof types, "%s%s",
				   types[0] ? ", " : "", (*k)->type);
	(void)snprintf(question, sizeof question, "  type (%s)", types);
	for (;;) {
		const char *type =
			question_ask(d, question, preset ? preset : "");
		const struct connector *kind =
			type && !strchr(type, ':') ? draft_kind(type) : NULL;
		if (!type || kind)
			return kind;
		question_say(d, "! enter one of %s; the URL comes next\n",
			     types);
	}
}

static int ask_side(struct draft *d, struct draft_side *side)
{
	const char *question = side == d->sides
				       ? "Name of the first connection"
				       : "Name of the second connection";
	struct side_form f = {.d = d, .side = side, .was = *side};

	*side = (struct draft_side){0};
	while (!side->name || !config_value_name(side->name)) {
		if (side->name)
			question_say(d, "! a name may contain only letters, "
					"digits, '-', '_' and '.'\n");
		side->name =
			question_ask(d, question, f.was.name ? f.was.name : "");
		if (!side->name)
			return EXIT_FAILED;
	}
	if (overview_connection(&d->now, side->name))
		return 0;
	f.kind = ask_kind(d, draft_setting(&f.was, "type"));
	return f.kind ? ask_options(&f) : EXIT_FAILED;
}

static int ask_account(struct draft *d, struct draft_side *side)
{
	struct side_form f = {
		.d = d,
		.side = side,
		.kind = connectors_find(draft_setting(side, "type")),
		.was = *side,
		.is_of_account = true};

	question_say(d, "Enter the credentials for %s again\n", side->name);
	side->n_settings = 0;
	return ask_options(&f);
}

static int ask_both(struct draft *d)
{
	char question[QUESTION_BYTES];
	int rc = ask_side(d, &d->sides[0]);

	rc = rc ? rc : ask_side(d, &d->sides[1]);
	if (rc)
		return rc;
	(void)snprintf(question, sizeof question,
		       "Bidirectional? (no: one-way from %s to %s)",
		       d->sides[0].name, d->sides[1].name);
	return question_yes(d, question, "yes", &d->is_two_way);
}

/* Other answers than those about tables are needed. */
static int refuse_barren(struct draft *d)
{
	for (size_t i = 0; i < d->n_tables; i++)
		if (d->tables[i].may_tick)
			return 0;
	char *const *names = d->tables[0].pair->tables;
	draft_show_tables(d);
	return ctl_error(d->c, ERR_REFUSED, NULL,
			 "no table can be selected; %.200s: %s",
			 names[!names[0][0]], d->tables[0].why);
}

static int look(struct draft *d)
{
	d->failed = NULL;
	question_say(d, "\nInspecting the databases ...\n");
	int rc = draft_check_sides(d);
	rc = rc ? rc : draft_name(d, NULL);
	rc = rc ? rc : draft_look(d);
	return question_forgive(d, rc ? rc : refuse_barren(d));
}

/* Only what has failed is asked again. A password that is refused twice may be
 * right, and the server the wrong one. */
int draft_ask_sides(struct draft *d)
{
	const struct draft_side *doubted = NULL;
	int rc = ask_both(d);

	while (!rc && (rc = look(d)) == QUESTION_AGAIN) {
		struct draft_side *side = d->failed;
		question_say(d, "\n");
		doubted = side && side->n_settings && d->is_password_refused &&
					  side != doubted
				  ? side
				  : NULL;
		if (doubted)
			rc = ask_account(d, side);
		else
			rc = side ? ask_side(d, side) : ask_both(d);
	}
	return rc;
}
