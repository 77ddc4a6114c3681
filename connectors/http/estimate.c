#include "connectors/http/estimate.h"

#include <inttypes.h>

#include "base/phrase.h"
#include "connectors/common/adapter/adapter.h"
#include "connectors/http/api_draft.h"
#include "connectors/http/estimate_inner.h"
#include "proto/definition.pb-c.h"
#include "proto/level.h"
#include "proto/limits.h"
#include "proto/lookup.h"

enum {
	RECORDS = 10000, /* the unit of costs that grow with a table */
	WARN_PERCENT = 50,
	NUMBER_SIZE = 32
};

/* -- what the syncs do ----------------------------------------------------- */
static void note_lookups(struct estimate *x, struct estimate_table *u,
			 const Synod__Definition__Side *side)
{
	for (size_t i = 0; i < side->n_columns; i++) {
		const size_t field = api_find_field(u->s, side->columns[i]);
		const struct service_reference *to =
			field < u->s->n_fields ? u->s->fields[field].reference
					       : NULL;

		if (to && to->is_lookup)
			u->looks_up[to->table] =
				x->tables[to->table].is_looked_up = true;
	}
}

static void note_side(struct estimate *x, const Synod__Definition__Sync *sync,
		      const Synod__Definition__Side *side)
{
	const Synod__Definition__Reconcile *r = sync->reconcile;
	const size_t at = side ? api_find(x->api, side->table) : SIZE_MAX;

	if (at >= x->api->n_tables)
		return;
	struct estimate_table *u = &x->tables[at];

	u->is_source |= side->is_source != 0;
	u->is_target |= side->is_target != 0;
	u->is_one_way_target |= side->is_target && !sync->is_two_way;
	u->is_two_way |= sync->is_two_way != 0;
	note_lookups(x, u, side);
	if (r && r->is_off)
		return;
	if (r && r->every_s)
		u->n_fixed += ESTIMATE_DAY_S / r->every_s;
	else if (sync->created_level >= LEVEL_READ_BUDGET)
		u->n_adaptive++;
	else
		u->n_fixed += ESTIMATE_DAY_S / LIMIT_RECONCILE_EVERY_S;
}

static struct estimate describe_syncs(const struct remote *r,
				      const Synod__Definition__Definition *d,
				      struct arena *arena)
{
	const size_t n = r->api.n_tables;
	struct estimate x = {
		.api = &r->api,
		.tables = arena_zero(arena, n + 1, sizeof *x.tables)};

	for (size_t i = 0; i < n; i++) {
		x.tables[i] = (struct estimate_table){
			.s = &r->api.services[i],
			.t = &r->api.tables[i],
			.joins_writes = r->api.together.writes.items != NULL,
			.looks_up = arena_zero(arena, n, sizeof(bool)),
			.is_loaded = adapter_has_mapped(&r->target,
							&r->api.services[i])};
		estimate_read_description(&x.tables[i]);
	}
	for (size_t i = 0; i < d->n_syncs; i++)
		for (size_t k = 0; k < d->syncs[i]->n_tables; k++)
			note_side(&x, d->syncs[i],
				  lookup_side(d->syncs[i]->tables[k],
					      r->target.connection->id));
	return x;
}

/* -- the connection -------------------------------------------------------- */
/* With commas between the thousands. */
static const char *format_count(double value, char out[NUMBER_SIZE])
{
	const uint64_t n = value < 1e18 ? (uint64_t)(value + 0.5) : UINT64_MAX;
	uint64_t unit = 1;

	while (n / unit >= 1000)
		unit *= 1000;
	out[0] = '\0';
	phrase_add(out, NUMBER_SIZE, "%" PRIu64, n / unit);
	while ((unit /= 1000) > 0)
		phrase_add(out, NUMBER_SIZE, ",%03" PRIu64, n / unit % 1000);
	return out;
}
#define COUNT(value) format_count(value, (char[NUMBER_SIZE]){0})

static void put_duration(char *text, double seconds)
{
	static const struct {
		double seconds;
		const char *name;
	} units[] = {
		{86400, "day"}, {3600, "hour"}, {60, "minute"}, {1, "second"}};
	size_t i = 0;

	/* From three units on, rounding changes little. */
	while (i + 1 < sizeof units / sizeof *units &&
	       seconds < 3 * units[i].seconds)
		i++;
	const double n = seconds < 1 ? 1 : seconds / units[i].seconds;

	phrase_add(text, CONNECTOR_TEXT_MAX, "%s %s%s", COUNT(n), units[i].name,
		   n < 1.5 ? "" : "s");
}

static size_t count_uncounted(const struct estimate *x, bool only_unloaded)
{
	size_t n = 0;

	for (size_t i = 0; i < x->api->n_tables; i++) {
		const struct estimate_table *u = &x->tables[i];

		n += estimate_is_used(u) && u->s->can_list &&
		     !estimate_has_size(x, u) &&
		     !(only_unloaded && u->is_loaded);
	}
	return n;
}

static void put_uncounted(char *text, size_t n)
{
	if (n)
		phrase_add(text, CONNECTOR_TEXT_MAX,
			   ", without the records of %zu uncounted table%s "
			   "(see -o wide)",
			   n, phrase_s(n));
}

static void tell_load(const struct estimate *x, struct connector_findings *out)
{
	const struct estimate_load load = estimate_load(x);
	char text[CONNECTOR_TEXT_MAX] = "";
	bool is_written = false;

	if (load.n_records <= 0)
		return;
	phrase_add(
		text, sizeof text,
		"the first load reads %s record%s with about %s requests in %s ",
		COUNT(load.n_records), load.n_records > 1 ? "s" : "",
		COUNT(load.n_requests), load.is_paced ? "about" : "at least");
	put_duration(text, load.seconds);
	put_uncounted(text, count_uncounted(x, true));
	for (size_t i = 0; i < x->api->n_tables; i++)
		is_written |= x->tables[i].is_target && !x->tables[i].is_loaded;
	connector_find(out, false, NULL, NULL, "%s%s", text,
		       is_written ? "; rows of other sides cost more" : "");
	connector_find_label(out, FINDING_NOTE);
}

static double total_of(struct estimate_day day)
{
	return day.polls + day.events + day.comparisons + day.verifications;
}

static void put_parts(char *text, struct estimate_day day)
{
	const struct {
		double n;
		const char *name;
	} parts[] = {{day.polls, "polling"},
		     {day.events, "events"},
		     {day.comparisons, "`compare`"},
		     {day.verifications, "verification"}};
	bool has_any = false;

	for (size_t i = 0; i < sizeof parts / sizeof *parts; i++) {
		if (parts[i].n < 0.5)
			continue;
		phrase_add(text, CONNECTOR_TEXT_MAX, "%s%s for %s",
			   has_any ? ", " : " (", COUNT(parts[i].n),
			   parts[i].name);
		has_any = true;
	}
	phrase_add(text, CONNECTOR_TEXT_MAX, "%s", has_any ? ")" : "");
}

/* Warns if an idle day leaves less than half of an allowance to changes. */
static void check_allowance(struct estimate_day day, double allowed,
			    const char *name, struct connector_findings *out)
{
	const bool is_polling = 100 * day.polls > WARN_PERCENT * allowed;
	const double n = is_polling ? day.polls : total_of(day);

	if (100 * n > WARN_PERCENT * allowed)
		connector_find(
			out, false, NULL, NULL,
			"%s needs %.0f%% of %s (%s of %s requests a day), "
			"so changes will be delayed; lengthen %s, or raise %s",
			is_polling ? "idle polling alone" : "an idle day",
			100 * n / allowed, name, COUNT(n), COUNT(allowed),
			is_polling
				? "`every` in the tables' `changes` and `deleted`"
				: "the sync's `reconcile.every` and the tables' `compare`",
			name[0] == '`' ? "`limit`" : "the quota");
}

static void put_limit(char *text, const struct estimate *x,
		      const struct api_limit *l, struct connector_findings *out)
{
	const struct estimate_day day = estimate_day(x, l);
	const double allowed = ESTIMATE_DAY_S * 1e6 / (double)l->span_us * l->n;
	char name[CONNECTOR_TEXT_MAX / 4] = "`limit`";
	const char *part = name + strlen(name);

	if (l->part)
		phrase_add(name, sizeof name, " for %.64s", l->part);
	phrase_add(text, CONNECTOR_TEXT_MAX,
		   "; `limit` allows %s%s (%.0f%% used)", COUNT(allowed), part,
		   100 * total_of(day) / allowed);
	check_allowance(day, allowed, name, out);
}

static void tell_day(const struct estimate *x, struct connector_findings *out)
{
	const struct estimate_day day = estimate_day(x, NULL);
	const double quota = (double)x->quota.limit;
	char text[CONNECTOR_TEXT_MAX] = "";

	phrase_add(text, sizeof text, "an idle day takes about %s requests",
		   COUNT(total_of(day)));
	put_parts(text, day);
	put_uncounted(text, count_uncounted(x, false));
	for (size_t i = 0; i < x->api->n_limits; i++)
		put_limit(text, x, &x->api->limits[i], out);
	if (x->api->n_limits == 0)
		phrase_add(text, sizeof text, "; there is no `limit`");
	if (quota > 0) {
		phrase_add(text, sizeof text,
			   "; the API's daily quota is %s (%.0f%% used)",
			   COUNT(quota), 100 * total_of(day) / quota);
		check_allowance(day, quota, "the API's daily quota", out);
	}
	connector_find(out, false, NULL, NULL, "%s", text);
	connector_find_label(out, FINDING_NOTE);
}

/* -- each table ------------------------------------------------------------ */
/* Records are read by ID only if the listing lacks some of their fields. */
static void put_range(char *text, const struct estimate_table *u,
		      double listings, double readings)
{
	const double least = listings * estimate_pages(u, RECORDS);
	const double most = least + readings * estimate_reads(u, RECORDS);

	if (!u->s->can_list || u->detail == DETAIL_PARTIAL)
		phrase_add(text, CONNECTOR_TEXT_MAX, "%s", COUNT(most));
	else if (most <= least || u->detail == DETAIL_WHOLE)
		phrase_add(text, CONNECTOR_TEXT_MAX, "%s", COUNT(least));
	else
		phrase_add(text, CONNECTOR_TEXT_MAX, "%s to %s", COUNT(least),
			   COUNT(most));
}

static int update_cost(const struct estimate_table *u)
{
	const struct service_table *s = u->s;
	const struct api_request *r =
		u->t->update.method ? &u->t->update : &u->t->upsert;
	const bool is_read_first = !s->is_guarded || s->is_whole ||
				   s->needs_current || u->is_one_way_target;

	return 1 +
	       s->can_get * (is_read_first + (r->reply != API_REPLY_RECORD));
}

/* Returns the most verifications that a day can have. */
static double verifications_of(const struct estimate_table *u)
{
	return u->n_fixed +
	       u->n_adaptive * ESTIMATE_DAY_S / LIMIT_RECONCILE_EVERY_S;
}

static void put_scans(char *text, const struct estimate_table *u)
{
	const struct service_table *s = u->s;
	const double sweeps = estimate_comparisons(u);
	const double verifications = verifications_of(u);

	if ((!s->can_list && !s->can_get) || sweeps + verifications <= 0)
		return;
	phrase_add(text, CONNECTOR_TEXT_MAX, ", and ");
	put_range(text, u, sweeps + verifications, verifications);
	phrase_add(text, CONNECTOR_TEXT_MAX, " per 10,000 records for %s",
		   sweeps <= 0         ? "verification"
		   : verifications > 0 ? "verification and `compare`"
				       : "`compare`");
}

static void put_reads(char *text, const struct estimate_table *u)
{
	phrase_add(text, CONNECTOR_TEXT_MAX, "%s for polling",
		   COUNT(estimate_polls(u)));
	put_scans(text, u);
	if (!u->is_source)
		return;
	phrase_add(text, CONNECTOR_TEXT_MAX, "; %d per captured change",
		   u->s->can_get);
	if (!u->s->can_list)
		return;
	phrase_add(text, CONNECTOR_TEXT_MAX, "; ");
	put_range(text, u, 1, 1);
	phrase_add(text, CONNECTOR_TEXT_MAX, " to read 10,000 records");
}

/* Such a table is listed one parent at a time. */
static void put_child_reads(char *text, const struct estimate_table *u)
{
	phrase_add(text, CONNECTOR_TEXT_MAX, "0 for polling");
	if (verifications_of(u) > 0)
		phrase_add(text, CONNECTOR_TEXT_MAX,
			   ", and %s per 10,000 parents for verification",
			   COUNT(verifications_of(u) * RECORDS));
	if (u->is_source)
		phrase_add(
			text, CONNECTOR_TEXT_MAX,
			"; 1 per loaded or changed parent; 1 per captured change");
}

static void tell_table(const struct estimate_table *u,
		       struct connector_findings *out)
{
	char text[CONNECTOR_TEXT_MAX] = "a day: ";

	if (u->s->has_child_ids)
		put_child_reads(text, u);
	else
		put_reads(text, u);
	if (u->is_target && u->s->can_update)
		phrase_add(text, sizeof text, "; %d per written update",
			   update_cost(u));
	if (u->is_target && u->s->can_create)
		phrase_add(text, sizeof text, "; %s to create 10,000",
			   COUNT(estimate_creates(u, RECORDS)));
	if (u->t->changes.request.method && !u->page_size &&
	    (u->is_source || verifications_of(u) > 0))
		phrase_add(text, sizeof text, " (assuming pages of %d)",
			   ESTIMATE_PAGE_ASSUMED);
	connector_find(out, false, u->s->name, NULL, "requests %s",
		       u->s->is_push ? "per change: 1" : text);
	connector_find_label(out, FINDING_NOTE);
}

static void warn_of_key_writes(const struct estimate_table *u,
			       struct connector_findings *out)
{
	const double n = estimate_key_writes(u, u->n_records);

	if (u->is_loaded || u->n_records < RECORDS || n <= 0)
		return;
	connector_find(
		out, false, u->s->name, NULL,
		"the first load writes the key to up to %s records, which takes about %s requests; "
		"if records keep their IDs when they are merged or renamed, avoid that with "
		"fields: { %.64s: { write: create } } in the table",
		COUNT((double)u->n_records), COUNT(n), u->s->fields[0].name);
}

void estimate_requests(struct remote *r,
		       const Synod__Definition__Definition *definition,
		       struct connector_findings *out)
{
	if (!r->api.url)
		return;
	struct estimate x = describe_syncs(r, definition, out->arena);

	estimate_count(&x, r);
	tell_load(&x, out);
	tell_day(&x, out);
	for (size_t i = 0; i < r->api.n_tables; i++) {
		if (!estimate_is_used(&x.tables[i]))
			continue;
		warn_of_key_writes(&x.tables[i], out);
		tell_table(&x.tables[i], out);
	}
}
