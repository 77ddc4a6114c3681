#include "node/run/external_secrets.h"

#include <stdio.h>
#include <stdlib.h>

#include "base/digest.h"
#include "base/log.h"
#include "base/phrase.h"
#include "node/ground/ground.h"
#include "node/secrets/cache.h"

/* The report goes to every peer all the time, so its texts are limited. */
enum { PROBLEMS_MAX = 16 };

enum external_store_kind { STORE_VAULT, STORE_COMMAND, STORE__N };

static const struct {
	const char *name, *section;
	struct backend *(*new)(const struct node_config *cfg);
} KINDS[STORE__N] = {{"vault", "vault.", backend_new_vault},
		     {"command", "secret_command.", backend_new_command}};

struct external_store {
	struct external_secrets *all;
	struct cache *cache;
	uint64_t settings_digest, reported_version;
	Synod__Supply__SecretStore *report; /* NULL: it is not configured */
	size_t n_stale, n_unavailable;
	bool has_metrics;
};

struct external_secrets {
	struct ground *ground;
	struct external_store stores[STORE__N];
	struct view_catalog *catalog; /* whose secrets are kept */

	struct arena arena; /* of the report */
	Synod__Supply__SecretStore *told_stores[STORE__N];
	Synod__Supply__ExternalSecret *told_secrets[LIMIT_SECRETS];
	size_t n_stores, n_secrets, n_problems;
};

/* -- looking up ------------------------------------------------------------ */
struct search {
	const char *name;
	bool is_found;
};

static void find_in_cluster(const struct kv *kv, void *ctx)
{
	struct search *s = ctx;

	s->is_found = vault_find(kv, s->name, &(struct vault_secret){0});
}

static bool is_overridden(void *ctx, const char *name)
{
	const struct external_store *store = ctx;
	const struct ground *ground = store->all->ground;
	const struct keystore_files *files = &ground->keystore.files;
	struct search search = {.name = name};
	char path[VAULT_PATH_MAX + 1];

	for (const struct external_store *s = store->all->stores; s != store;
	     s++)
		if (cache_may_have(s->cache, name))
			return true;
	state_read(ground->state, find_in_cluster, &search);
	return search.is_found ||
	       files->find(files->ctx, name, path, sizeof path);
}

int external_secrets_get(void *ctx, const char *name, char *buf, size_t cap,
			 struct err *e)
{
	const struct ground *ground = ctx;
	char value[SECRET_EXTERNAL_BYTES_MAX + 1], asked[ERR_TEXT_MAX] = "";
	int rc = keystore_get(ctx, name, buf, cap, e);
	struct err why = {0};

	if (rc != ERR_NOTFOUND)
		return rc;
	for (size_t i = 0; i < STORE__N && rc == ERR_NOTFOUND; i++) {
		why.text[0] = '\0';
		rc = cache_get(ground->external_secrets->stores[i].cache, name,
			       value, &why);
		if (why.text[0])
			phrase_add(asked, sizeof asked, "%s%s",
				   asked[0] ? ", and " : "", why.text);
	}
	if (rc == ERR_NOTFOUND && !asked[0])
		return rc;
	if (rc == ERR_NOTFOUND)
		return err_set(e, rc,
			       "secret '%s' was not found: %.340s; "
			       "create it there, or run synodctl secret set %s",
			       name, asked, name);
	if (rc)
		return err_copy(e, &why);
	const size_t len = strlen(value);

	if (len < cap)
		memcpy(buf, value, len + 1);
	explicit_bzero(value, sizeof value);
	return len < cap
		       ? 0
		       : err_set(e, ERR_LIMIT,
				 "secret '%s' is too long for this use, which allows %zu bytes; "
				 "store a shorter one",
				 name, cap - 1);
}

enum backend_claim
external_secrets_locate(const struct ground *ground, const char *store,
			const char *name, char location[BACKEND_LOCATION_BYTES])
{
	for (size_t i = 0; i < STORE__N; i++)
		if (strcmp(KINDS[i].name, store) == 0)
			return cache_locate(
				ground->external_secrets->stores[i].cache, name,
				location);
	return BACKEND_NEVER;
}

/* -- reporting ------------------------------------------------------------- */
static void report_store(void *ctx, const char *address, const char *problem)
{
	struct external_store *s = ctx;
	struct external_secrets *x = s->all;

	s->report = arena_alloc(&x->arena, sizeof *s->report);
	synod__supply__secret_store__init(s->report);
	s->report->name = arena_strdup(&x->arena, KINDS[s - x->stores].name);
	s->report->address = arena_strdup(&x->arena, address);
	s->report->problem = arena_strdup(&x->arena, problem);
	x->told_stores[x->n_stores++] = s->report;
}

static void report_secret(void *ctx, const char *name, bool has_value,
			  const char *problem)
{
	struct external_store *s = ctx;
	struct external_secrets *x = s->all;

	s->n_stale += problem[0] && has_value;
	s->n_unavailable += !has_value;
	if (x->n_secrets == LIMIT_SECRETS)
		return;
	Synod__Supply__ExternalSecret *r = arena_alloc(&x->arena, sizeof *r);

	synod__supply__external_secret__init(r);
	r->name = arena_strdup(&x->arena, name);
	r->store = s->report->name;
	r->has_value = has_value;
	r->is_failing = problem[0] != '\0';
	if (problem[0] && !s->report->problem[0] &&
	    x->n_problems++ < PROBLEMS_MAX)
		r->problem = arena_strdup(&x->arena, problem);
	x->told_secrets[x->n_secrets++] = r;
}

static int by_name(const void *a, const void *b)
{
	return strcmp((*(Synod__Supply__ExternalSecret *const *)a)->name,
		      (*(Synod__Supply__ExternalSecret *const *)b)->name);
}

static void make_report(struct external_secrets *x)
{
	arena_clear(&x->arena);
	x->n_stores = x->n_secrets = x->n_problems = 0;
	for (struct external_store *s = x->stores; s < x->stores + STORE__N;
	     s++) {
		s->report = NULL;
		s->n_stale = s->n_unavailable = 0;
		s->reported_version = cache_version(s->cache);
		cache_visit(s->cache, &(struct cache_visitor){s, report_store,
							      report_secret});
	}
	qsort(x->told_secrets, x->n_secrets, sizeof(void *), by_name);
}

/* Any text of an option counts as a use, but a store must only see valid names:
 * they cannot be taken for an option or a parent directory. */
static void add_name(void *names, const char *name, const char *user)
{
	if (config_value_name(name))
		map_put(names, bytes_of_text(name), bytes_of_text(""));
}

static void follow_definition(struct external_secrets *x)
{
	struct view *view = decided_view(&x->ground->machine.decided);

	if (view && view->shared != x->catalog) {
		struct map *names = map_new();

		view_catalog_unref(x->catalog);
		x->catalog = view_catalog_ref(view->shared);
		vault_each_use(catalog_definition(view->catalog), add_name,
			       names);
		for (size_t i = 0; i < STORE__N; i++)
			cache_keep(x->stores[i].cache, names);
		map_free(names);
	}
	view_unref(view);
}

bool external_secrets_turn(struct ground *ground, Synod__Supply__Supply *told)
{
	struct external_secrets *x = ground->external_secrets;
	bool is_news = false;

	if (!x)
		return false;
	if (x->n_stores)
		follow_definition(x);
	for (const struct external_store *s = x->stores;
	     s < x->stores + STORE__N; s++)
		is_news |= s->reported_version != cache_version(s->cache);
	if (is_news)
		make_report(x);
	told->secret_stores = x->told_stores;
	told->n_secret_stores = x->n_stores;
	told->secrets = x->told_secrets;
	told->n_secrets = x->n_secrets;
	return is_news;
}

void external_secrets_show(struct ground *ground)
{
	struct stats *stats = &ground->stats;
	char label[32];

	for (size_t i = 0; ground->external_secrets && i < STORE__N; i++) {
		struct external_store *s = &ground->external_secrets->stores[i];

		s->has_metrics |= s->report != NULL;
		if (!s->has_metrics)
			continue;
		(void)snprintf(label, sizeof label, "store=\"%s\"",
			       KINDS[i].name);
		metric_set(stats_series(stats, "synod_secret_store_failing",
					label),
			   s->n_stale || s->n_unavailable ||
				   (s->report && s->report->problem[0]));
		metric_set(
			stats_series(stats, "synod_secrets_unavailable", label),
			(int64_t)s->n_unavailable);
	}
}

/* -- life ------------------------------------------------------------------ */
static uint64_t digest_section(const struct node_config *cfg,
			       const char *section)
{
	uint64_t digest = 0;

	for (const struct config_setting *s = cfg->settings.first; s;
	     s = s->next)
		if (s->value && strncmp(s->path, section, strlen(section)) == 0)
			digest = digest64_seed(s->value, strlen(s->value),
					       digest64_seed(s->path,
							     strlen(s->path),
							     digest));
	return digest;
}

int external_secrets_reload(struct ground *ground,
			    const struct node_config *cfg, struct err *e)
{
	for (size_t i = 0; i < STORE__N; i++) {
		struct external_store *s = &ground->external_secrets->stores[i];
		const uint64_t digest = digest_section(cfg, KINDS[i].section);

		if (digest == s->settings_digest &&
		    !(s->report && s->report->problem[0]))
			continue;
		struct backend *b = KINDS[i].new(cfg);

		s->settings_digest = digest;
		if (b || s->report)
			log_event(LOG_INFO, "secret_store",
				  "store=%s address=%s", KINDS[i].name,
				  LOG_Q(b ? b->address : ""));
		if (cache_set_backend(s->cache, b, e))
			return e->code;
	}
	return 0;
}

int external_secrets_open(struct ground *ground, struct err *e)
{
	struct external_secrets *x = mem_zero(1, sizeof *x);

	x->ground = ground;
	arena_init(&x->arena, 4096);
	for (size_t i = 0; i < STORE__N; i++) {
		x->stores[i].all = x;
		x->stores[i].cache = cache_new(&(struct cache_config){
			KINDS[i].name, is_overridden, &x->stores[i]});
	}
	ground->external_secrets = x;
	return external_secrets_reload(ground, &ground->config, e);
}

void external_secrets_stop(struct ground *ground)
{
	for (size_t i = 0; ground->external_secrets && i < STORE__N; i++)
		cache_stop(ground->external_secrets->stores[i].cache);
}

void external_secrets_close(struct ground *ground)
{
	struct external_secrets *x = ground->external_secrets;

	if (!x)
		return;
	external_secrets_stop(ground);
	for (size_t i = 0; i < STORE__N; i++)
		cache_free(x->stores[i].cache);
	view_catalog_unref(x->catalog);
	arena_free(&x->arena);
	free(x);
	ground->external_secrets = NULL;
}
