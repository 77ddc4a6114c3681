#include "node/loop/resource_monitor.h"

#include <inttypes.h>
#include <stdio.h>
#include <string.h>
#include <sys/statvfs.h>

#include "base/log.h"
#include "cluster/core/control/command.h"
#include "node/node.h"
#include "node/run/external_secrets.h"

enum { DISK_LOOK_US = 500 * 1000, SECOND_US = 1000 * 1000 };

static const char *const USES[SUPPLY__N] = {"node", "ca", "http", "hooks",
					    "page"};

void supply_note_reload(struct node *n, const char *why)
{
	struct supply *s = &n->supply;

	if (why[0] && s->reload_problem[0])
		return;
	(void)snprintf(s->reload_problem, sizeof s->reload_problem, "%s", why);
	atomic_store(&n->run.figures.has_news, true);
}

void supply_withdraw_reload(struct node *n, const char *why)
{
	if (strcmp(n->supply.reload_problem, why) == 0)
		supply_note_reload(n, "");
}

/* -- quotas ---------------------------------------------------------------- */
static void read_quotas(const struct kv *kv, void *ctx)
{
	quota_read(kv, ctx);
}

static void give_quotas(struct node *n)
{
	uint64_t set[QUOTA__N];

	n->supply.read_index = n->ground.state_done;
	state_read(n->ground.state, read_quotas, set);
	for (enum quota_store i = 0; i < QUOTA__N; i++) {
		Synod__Supply__Store *s = &n->supply.stores[i];
		uint64_t bytes = set[i] ? set[i] : s->file_bytes;

		/* An image brings a new map. */
		s->most_bytes = i == QUOTA_LOG
					? log_quota_most(n->ground.log)
					: state_quota_most(n->ground.state);
		if (bytes > s->most_bytes)
			bytes = s->most_bytes;
		if (bytes == s->limit_bytes && set[i] == s->cluster_bytes)
			continue;
		s->limit_bytes = bytes;
		s->cluster_bytes = set[i];
		if (i == QUOTA_LOG)
			log_set_quota(n->ground.log, bytes);
		else
			state_set_quota(n->ground.state, bytes);
		atomic_store(&n->run.figures.has_news, true);
		log_event(LOG_INFO, "limit_in_effect",
			  "store=%s bytes=%" PRIu64 " by=%s", s->name, bytes,
			  set[i] ? "cluster" : "file");
	}
}

static void reload_limit(struct node *n, Synod__Supply__Store *s,
			 int64_t wanted)
{
	const uint64_t bytes = (uint64_t)wanted;
	char setting[32], text[CONFIG_VALUE_TEXT_MAX];

	if (bytes == s->file_bytes)
		return;
	(void)snprintf(setting, sizeof setting, "limits.%s", s->name);
	if (!s->cluster_bytes && bytes < s->limit_bytes &&
	    s->bytes >= bytes / 100 * LIMIT_LOG_FULL_PERCENT) {
		log_event(
			LOG_ERROR, "reload_failed",
			"setting=%s used_bytes=%" PRIu64 " why=%s", setting,
			s->bytes,
			LOG_Q("the store would be full immediately, so the old limit was kept"));
		supply_note_reload(
			n,
			"a store would be full immediately with the new limit");
		return;
	}
	if (s->cluster_bytes || bytes > s->most_bytes)
		log_event(
			LOG_WARN, "reload_ignored", "setting=%s why=%s",
			setting,
			LOG_Q(s->cluster_bytes
				      ? "the cluster-wide limit takes precedence until you run synodctl limit reset"
				      : "a limit this large requires a restart"));
	s->file_bytes = bytes;
	config_value_put_size(wanted, text);
	config_settings_derive(&n->ground.config.settings, setting, text,
			       "reloaded");
}

void supply_reload(struct node *n, const struct node_limits *limits)
{
	reload_limit(n, &n->supply.stores[QUOTA_LOG], limits->log_bytes);
	reload_limit(n, &n->supply.stores[QUOTA_STATE], limits->state_bytes);
	give_quotas(n);
}

/* -- looking --------------------------------------------------------------- */
/* Each may be a mount of its own. */
static void look_at_store_disk(const char *data, Synod__Supply__Store *s)
{
	char path[IMAGES_PATH_MAX];
	struct statvfs disk;

	(void)snprintf(path, sizeof path, "%s/%s", data, s->name);
	if (statvfs(path, &disk))
		return;
	s->disk_bytes = (uint64_t)disk.f_frsize * disk.f_blocks;
	s->disk_free_bytes = (uint64_t)disk.f_frsize * disk.f_bavail;
}

static void look_at_stores(struct node *n)
{
	Synod__Supply__Store *stores = n->supply.stores;
	struct log_bounds bounds;
	size_t used = 0, max = 0;

	log_bounds(n->ground.log, &bounds);
	state_bytes(n->ground.state, &used, &max);
	stores[QUOTA_LOG].bytes = bounds.bytes_used;
	stores[QUOTA_LOG].is_full = n->ground.is_log_full;
	stores[QUOTA_STATE].bytes = used;
	stores[QUOTA_STATE].is_full = n->ground.is_state_full;
}

static void look_at_certificates(struct node *n)
{
	struct supply *s = &n->supply;
	struct wire_stats wire = {0};

	wire_stats(n->ground.wire, &wire);
	s->certificates[SUPPLY_NODE].until_us = wire.cert_until_s * SECOND_US;
	s->certificates[SUPPLY_CA].until_us = wire.ca_until_s * SECOND_US;
	s->certificates[SUPPLY_HTTP].until_us =
		https_until_s(http_https(n->http)) * SECOND_US;
	s->certificates[SUPPLY_HOOKS].until_us =
		https_until_s(hooks_https(n->hooks)) * SECOND_US;
	s->certificates[SUPPLY_PAGE].until_us =
		https_until_s(console_https(n->page)) * SECOND_US;
	s->told.n_certificates = 0;
	for (int i = 0; i < SUPPLY__N; i++)
		if (s->certificates[i].until_us)
			s->certificate_list[s->told.n_certificates++] =
				&s->certificates[i];
}

void supply_turn(struct node *n, int64_t now_us)
{
	struct supply *s = &n->supply;

	if (s->read_index != n->ground.state_done)
		give_quotas(n);
	look_at_stores(n);
	look_at_certificates(n);
	if (external_secrets_turn(&n->ground, &s->told))
		atomic_store(&n->run.figures.has_news, true);
	n->run.fitness.told.supply = &s->told;
	if (now_us < s->disk_look_us)
		return;
	s->disk_look_us = now_us + DISK_LOOK_US;
	for (enum quota_store i = 0; i < QUOTA__N; i++)
		look_at_store_disk(n->ground.config.data, &s->stores[i]);
}

void supply_open(struct node *n)
{
	const struct node_limits *limits = &n->ground.config.limits;
	struct supply *s = &n->supply;

	synod__supply__supply__init(&s->told);
	s->told.reload_problem = s->reload_problem;
	s->told.n_stores = QUOTA__N;
	s->told.stores = s->store_list;
	s->told.certificates = s->certificate_list;
	for (enum quota_store i = 0; i < QUOTA__N; i++) {
		Synod__Supply__Store *store = s->store_list[i] = &s->stores[i];
		const bool is_log = i == QUOTA_LOG;

		synod__supply__store__init(store);
		store->name = command_text(quota_name(i));
		store->limit_bytes = store->file_bytes =
			(uint64_t)(is_log ? limits->log_bytes
					  : limits->state_bytes);
	}
	for (int i = 0; i < SUPPLY__N; i++) {
		synod__supply__certificate__init(&s->certificates[i]);
		s->certificates[i].use = command_text(USES[i]);
	}
	give_quotas(n);
}

/* -- metrics --------------------------------------------------------------- */
static void show_supply(struct node *n, const char *name, const char *label,
			uint64_t value)
{
	metric_set(stats_series(&n->ground.stats, name, label), (int64_t)value);
}

void supply_show(struct node *n)
{
	char label[32];

	for (enum quota_store i = 0; i < QUOTA__N; i++) {
		const Synod__Supply__Store *s = &n->supply.stores[i];

		(void)snprintf(label, sizeof label, "store=\"%s\"", s->name);
		show_supply(n, "synod_store_full", label, s->is_full != 0);
		show_supply(n, "synod_store_volume_bytes", label,
			    s->disk_bytes);
		show_supply(n, "synod_store_volume_free_bytes", label,
			    s->disk_free_bytes);
	}
	external_secrets_show(&n->ground);
	metric_set(n->ground.stats.http_until_s,
		   https_until_s(http_https(n->http)));
	metric_set(n->ground.stats.hooks_until_s,
		   https_until_s(hooks_https(n->hooks)));
	metric_set(n->ground.stats.page_until_s,
		   https_until_s(console_https(n->page)));
}
