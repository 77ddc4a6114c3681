#include "node/ctl/draft/draft.h"

#include <stdio.h>
#include <string.h>
#include <time.h>

#include "connectors/interface/connector.h"
#include "node/config/value.h"
#include "proto/level.h"

enum { ARENA_BYTES = 16384, NUMBER_BYTES = 8 };

/* A new cluster has the first feature version until its leader has raised it,
 * and the draft would lack the keys of all later ones. One that really stays
 * there only costs the wait. */
static int ask_once_settled(struct draft *d)
{
	enum { LOOK_NS = 50000000, LOOKS_MAX = 100 };

	for (int n = 1;; n++) {
		const int rc = overview_ask(d->c, OVERVIEW_ANYONE, &d->now);

		if (rc || d->now.all->level != LEVEL_FIRST ||
		    d->now.all->revision || n == LOOKS_MAX)
			return rc;
		overview_clear(&d->now);
		nanosleep(&(struct timespec){.tv_nsec = LOOK_NS}, NULL);
	}
}

int draft_open(struct draft *d, struct ctl *c)
{
	*d = (struct draft){.c = c};
	arena_init(&d->arena, ARENA_BYTES);
	int rc = ask_once_settled(d);
	return rc ? rc : draft_text_read(d);
}

int draft_catch_up(struct draft *d)
{
	overview_clear(&d->now);
	d->n_texts = 0;
	int rc = overview_ask(d->c, OVERVIEW_ANYONE, &d->now);

	for (size_t i = 0; !rc && i < DRAFT_SIDES; i++)
		if (d->sides[i].n_settings &&
		    overview_connection(&d->now, d->sides[i].name))
			rc = ctl_error(
				d->c, ERR_CHANGED, "synodctl config history",
				"a connection named '%s' was created in the meantime",
				d->sides[i].name);
	return rc ? rc : draft_text_read(d);
}

void draft_close(struct draft *d)
{
	config_file_clear(&d->wanted.file);
	synod__admin__response__free_unpacked(d->look, NULL);
	synod__admin__response__free_unpacked(d->lossy_look, NULL);
	overview_clear(&d->now);
	arena_free(&d->arena);
}

const char *draft_join(struct draft *d, const char *a, const char *b,
		       const char *c)
{
	size_t cap = strlen(a) + strlen(b) + strlen(c) + 1;
	char *text = arena_alloc(&d->arena, cap);

	(void)snprintf(text, cap, "%s%s%s", a, b, c);
	return text;
}

/* -- connections ----------------------------------------------------------- */

bool draft_is_asked(const struct connector_option *option)
{
	static const char *const asked[] = {
		"host", "port", "database", "user", "password", "ca", "path"};

	for (size_t i = 0; i < N_OF(asked); i++)
		if (strcmp(option->name, asked[i]) == 0)
			return true;
	return false;
}

bool draft_is_file(const struct connector_option *option)
{
	return option->is_path || strcmp(option->name, "ca") == 0;
}

bool draft_is_offered(const struct connector *kind)
{
	return db_url_is_supported(kind);
}

const struct connector *draft_kind(const char *word)
{
	return word ? db_url_kind(connectors_at, word) : NULL;
}

const char *draft_setting(const struct draft_side *side, const char *setting)
{
	for (size_t i = 0; i < side->n_settings; i++)
		if (strcmp(side->settings[i].name, setting) == 0)
			return side->settings[i].value;
	return NULL;
}

int draft_set(struct draft *d, struct draft_side *side, const char *setting,
	      const char *value)
{
	if (side->n_settings == DRAFT_SETTINGS_MAX)
		return ctl_usage(d->c,
				 "a connection can have at most %d settings",
				 DRAFT_SETTINGS_MAX);
	if (!config_value_name(setting) ||
	    !output_is_plain((const uint8_t *)value, strlen(value)))
		return ctl_usage(
			d->c,
			"a setting of '%.64s' contains invalid characters",
			side->name);
	if (draft_setting(side, setting))
		return ctl_usage(d->c, "%.64s.%s is set twice", side->name,
				 setting);
	side->settings[side->n_settings++] =
		(struct draft_setting){setting, value};
	return 0;
}

static int check_name(struct draft *d, const char *name)
{
	if (config_value_name(name))
		return 0;
	return ctl_usage(d->c,
			 "invalid name '%.64s': use up to %d letters, digits, "
			 "'-', '_' and '.'",
			 strpbrk(name, ":@=") ? "..." : name, LIMIT_NAME_BYTES);
}

/* A password must not get as far as a text, whose problems would show it. */
static int check_setting(struct draft *d, const struct draft_side *side,
			 const struct connector *kind,
			 const struct draft_setting *s)
{
	const struct connector_option *o = define_word(kind->options, s->name);

	if (strcmp(s->name, "type") == 0)
		return 0;
	if (!o)
		return ctl_usage_hint(d->c, "synodctl explain connections",
				      "%s has no setting '%s'", kind->type,
				      s->name);
	if (o->is_secret && !side->has_url_password &&
	    strncmp(s->value, "secret://", 9) != 0)
		return ctl_usage_hint(
			d->c, "synodctl secret set NAME",
			"%s.%s must be a secret reference: secret://NAME",
			side->name, s->name);
	if (draft_is_file(o) && s->value[0] != '/' && !strstr(s->value, "://"))
		return ctl_usage(
			d->c,
			"%s.%s is read by the nodes and must be an absolute path",
			side->name, s->name);
	return 0;
}

/* The settings as they are written: the type by its name, the host in parts. */
static int settle_side(struct draft *d, struct draft_side *side,
		       const struct connector *kind)
{
	const struct draft_side was = *side;
	int rc = 0;

	side->n_settings = 0;
	if (!draft_setting(&was, "type"))
		rc = draft_set(d, side, "type", kind->type);
	for (size_t i = 0; !rc && i < was.n_settings; i++) {
		const struct draft_setting *s = &was.settings[i];
		bool is_type = strcmp(s->name, "type") == 0;
		bool is_address = strcmp(s->name, "host") == 0 ||
				  strcmp(s->name, "url") == 0;
		rc = is_address && draft_is_offered(kind)
			     ? draft_address_read(d, &was, s->value, side)
			     : draft_set(d, side, s->name,
					 is_type ? kind->type : s->value);
	}
	/* With prefer, a certificate that fails would mean no TLS at all. */
	if (!rc && draft_is_offered(kind) && draft_setting(side, "ca") &&
	    !draft_setting(side, "tls"))
		rc = draft_set(d, side, "tls", "verify-full");
	return rc;
}

static int check_side(struct draft *d, struct draft_side *side)
{
	const char *type = draft_setting(side, "type");
	int rc = check_name(d, side->name);

	if (rc)
		return rc;
	if (overview_connection(&d->now, side->name))
		return side->n_settings == 0
			       ? 0
			       : ctl_usage(
					 d->c,
					 "connection '%s' already exists: use it without settings, "
					 "or choose another name for the new one",
					 side->name);
	const struct connector *kind = type ? connectors_find(type) : NULL;
	const char *url = draft_setting(side, "url");
	if (!kind)
		kind = draft_kind(type ? type : url);
	if (!kind && !type && url)
		return ctl_usage(
			d->c,
			"connection '%s': not a database URL; "
			"use postgresql://, mysql://, mariadb:// or sqlite:///, or add --set %s.type=TYPE",
			side->name, side->name);
	if (!kind)
		return ctl_usage_hint(
			d->c, "synodctl config new --choices",
			"connection '%s' does not exist; "
			"to create it, specify a supported type with --set %s.type=TYPE",
			side->name, side->name);
	rc = settle_side(d, side, kind);
	for (size_t i = 0; !rc && i < side->n_settings; i++)
		rc = check_setting(d, side, kind, &side->settings[i]);
	return rc;
}

int draft_check_sides(struct draft *d)
{
	const char *winner = d->first ? d->first : d->authority;

	if (d->first && (d->authority || !d->is_two_way))
		return ctl_usage(
			d->c,
			"--first requires --both-ways and cannot be combined with --authority");
	if (winner && strcmp(winner, d->sides[0].name) != 0 &&
	    strcmp(winner, d->sides[1].name) != 0)
		return ctl_usage(
			d->c,
			"--%s must name the same connection as --from or --to",
			d->first ? "first" : "authority");
	if (strcmp(d->sides[0].name, d->sides[1].name) == 0)
		return ctl_usage(
			d->c,
			"both sides are '%.64s': a sync needs two different connections",
			d->sides[0].name);
	int rc = check_side(d, &d->sides[0]);
	rc = rc ? rc : check_side(d, &d->sides[1]);
	for (size_t i = 0; !rc && i < DRAFT_SIDES; i++)
		rc = draft_address_store_password(d, &d->sides[i]);
	return rc;
}

/* -- the sync -------------------------------------------------------------- */

/* A sync from a list of sites is in force under other names than its text has.
 */
static bool is_name_taken(const struct draft *d, const char *name)
{
	return overview_sync(&d->now, name) || draft_text_has_sync(d, name);
}

int draft_name(struct draft *d, const char *name)
{
	char made[LIMIT_NAME_BYTES + 1];

	if (name && is_name_taken(d, name))
		return ctl_usage(
			d->c, "sync '%s' already exists: choose another name",
			name);
	if (name) {
		int rc = check_name(d, name);
		d->name = rc ? d->name : name;
		return rc;
	}
	size_t len = (size_t)snprintf(made, sizeof made, "%.27s-%.27s",
				      d->sides[0].name, d->sides[1].name);
	for (unsigned n = 2; is_name_taken(d, made); n++)
		(void)snprintf(made + len, NUMBER_BYTES, "-%u", n);
	d->name = arena_strdup(&d->arena, made);
	return 0;
}
