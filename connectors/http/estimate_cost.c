/* Computes the requests of a definition, following the adapter's schedule. */
#include <stdlib.h>
#include <string.h>
#include <strings.h>

#include "base/phrase.h"
#include "connectors/http/api_draft.h"
#include "connectors/http/budget.h"
#include "connectors/http/bulk.h"
#include "connectors/http/estimate_inner.h"
#include "connectors/http/template.h"
#include "proto/limits.h"

enum {
	/* Salesforce answers an idle request for events after this long. */
	EVENTS_HELD_S = 110,
	/* Even a small node keeps up with a limit that allows fewer records. */
	PACED_RECORDS_PER_S = 5000,
	/* A load gets at least one request in this many (rate_limit.c). */
	LOAD_SHARE = 5,
	/* A load waits when this much of the quota is used (vendor_quota.c). */
	LOAD_QUOTA_PERCENT = 90,
	/* A guess at the speed of a bulk job, which sets how often it is
	   checked. */
	JOB_RECORDS_PER_S = 50000,
	LOAD_ITERATIONS = 20
};

static double greater(double a, double b)
{
	return a > b ? a : b;
}

static double lesser(double a, double b)
{
	return a < b ? a : b;
}

static double a_day(int64_t every_us)
{
	return every_us > 0 ? ESTIMATE_DAY_S * 1e6 / (double)every_us : 0;
}

static double batches_of(uint64_t n, uint64_t size)
{
	const uint64_t n_batches = size > 1 ? (n + size - 1) / size : n;

	return (double)n_batches;
}

/* -- the description ------------------------------------------------------- */
/* The number after the name of a page size, in a query or a body; or 0. */
static uint64_t find_page_size(const char *text)
{
	static const char *const endings[] = {
		"limit", "size", "per_page", "maxResults", "page_length",
		"count", "$top", "size]",    "size%5D"};

	for (const char *at = text; at && *at; at++)
		for (size_t i = 0; i < sizeof endings / sizeof *endings; i++) {
			const size_t len = strlen(endings[i]);

			if (strncasecmp(at, endings[i], len) != 0)
				continue;
			const char *digits =
				at + len + strspn(at + len, "=\": ");

			if (digits > at + len && *digits > '0' &&
			    *digits <= '9')
				return strtoull(digits, NULL, 10);
		}
	return 0;
}

/* Returns the request that is used for many records. */
static const struct api_request *batch_request(const struct api_request *r)
{
	return r->batch ? r->batch : r;
}

static const struct api_request *listing_request(const struct estimate_table *u)
{
	const struct api_listing *l = &u->t->changes;

	if (u->s->has_child_ids)
		return &u->t->children.request;
	return l->by_id.method ? &l->by_id : batch_request(&l->request);
}

/* A listing that names the fields may still lack those of other records. */
static bool has_only_own_fields(const struct estimate_table *u)
{
	for (size_t i = 0; i < u->s->n_fields; i++) {
		const struct api_field *f = &u->t->fields[i];

		if (f->nested || (i && f->path && f->path[0] == '/'))
			return false;
	}
	return true;
}

void estimate_read_description(struct estimate_table *u)
{
	const struct api_listing *l = &u->t->changes;
	const struct api_request *r = listing_request(u);

	if (!l->request.method)
		return;
	u->page_size = l->by_id.max;
	if (l->next == API_NEXT_NONE && !l->cursor && !l->by_id.method)
		u->page_size = UINT32_MAX; /* One response has all records. */
	if (!u->page_size)
		u->page_size = find_page_size(r->path);
	if (!u->page_size)
		u->page_size = find_page_size(r->body);
	if (u->s->can_get && u->s->is_whole)
		u->detail = DETAIL_PARTIAL;
	else if (!u->s->can_get ||
		 (template_names(r, "name") && has_only_own_fields(u)))
		u->detail = DETAIL_WHOLE;
}

/* -- one table ------------------------------------------------------------- */
/* A job is created, checked at doubling intervals, and read. */
static double job_requests(const struct estimate_table *u, uint64_t n)
{
	double n_checks = 1;

	for (uint64_t seconds = n / JOB_RECORDS_PER_S; seconds > 1;
	     seconds /= 2)
		n_checks++;
	return 1 + n_checks + batches_of(n, u->job_page_size);
}

double estimate_pages(const struct estimate_table *u, uint64_t n)
{
	const struct api_listing *l = &u->t->changes;
	const double pages = batches_of(
		n, u->page_size ? u->page_size : ESTIMATE_PAGE_ASSUMED);

	if (!u->s->can_list)
		return 0;
	if (u->job_page_size && pages > BULK_AFTER_PAGES)
		return BULK_AFTER_PAGES +
		       job_requests(u, n - BULK_AFTER_PAGES * u->page_size);
	/* A numbered page is read twice, in case it has shifted (listing.h). */
	if (l->next == API_NEXT_COUNT && !l->by_id.method && !l->cursor)
		return 2 * pages;
	return pages;
}

static double reads_of(const struct estimate_table *u, uint64_t n,
		       uint64_t n_at_once)
{
	const uint64_t max = batch_request(&u->t->get)->max;

	return u->s->can_get ? batches_of(n, max < n_at_once ? max : n_at_once)
			     : 0;
}

double estimate_reads(const struct estimate_table *u, uint64_t n)
{
	return reads_of(u, n, ADAPTER_READS_MAX);
}

static double writes_of(const struct estimate_table *u,
			const struct api_request *r, uint64_t n)
{
	if (r->guard_header || r->once)
		return (double)n;
	return batches_of(n, u->joins_writes && r->max > 1 ? u->s->n_at_once
							   : r->max);
}

double estimate_creates(const struct estimate_table *u, uint64_t n)
{
	const struct api_request *r = batch_request(
		u->t->upsert.method ? &u->t->upsert : &u->t->create);
	const int n_reads =
		(u->s->key == SERVICE_KEY_ID) + (r->reply != API_REPLY_RECORD);
	const bool is_searched = u->s->key != SERVICE_KEY_ID &&
				 !u->s->can_list && u->s->can_find;

	return writes_of(u, r, n) + (is_searched ? (double)n : 0) +
	       n_reads * reads_of(u, n, u->s->n_at_once);
}

/* Each record is read, written and read back. It is read again from the queue
 * that it waited in, and a poll lists it. */
double estimate_key_writes(const struct estimate_table *u, uint64_t n)
{
	const struct service_table *s = u->s;
	const struct api_request *r = batch_request(&u->t->update);

	if (!u->is_source || !u->is_target || s->key != SERVICE_KEY_FIELD ||
	    !r->method || !s->can_get || s->is_on_demand ||
	    s->fields[0].writes == SERVICE_AT_CREATE)
		return 0;
	return writes_of(u, r, n) + estimate_pages(u, n) +
	       (1 + (r->reply != API_REPLY_RECORD)) *
		       reads_of(u, n, s->n_at_once) +
	       (1 + (u->detail != DETAIL_WHOLE)) * estimate_reads(u, n);
}

static bool is_polled(const struct estimate_table *u)
{
	return u->is_source && u->t->changes.request.method;
}

/* Any other listing returns all records at each poll. */
static bool lists_only_changes(const struct estimate_table *u)
{
	return u->t->changes.cursor ||
	       template_names(listing_request(u), "since");
}

static int64_t idle_interval_us(const struct estimate_table *u)
{
	return lists_only_changes(u) && u->s->quiet_us > u->s->every_us
		       ? u->s->quiet_us
		       : u->s->every_us;
}

static double delete_polls(const struct estimate_table *u)
{
	return is_polled(u) && u->s->can_list_deleted
		       ? a_day(u->s->deleted_every_us)
		       : 0;
}

double estimate_polls(const struct estimate_table *u)
{
	return is_polled(u) ? a_day(idle_interval_us(u)) + delete_polls(u) : 0;
}

double estimate_comparisons(const struct estimate_table *u)
{
	return is_polled(u) ? a_day(u->s->compare_us) : 0;
}

/* -- limits ---------------------------------------------------------------- */
/* Selects the requests that one limit applies to, or all if it is NULL. */
struct cost_tally {
	const struct estimate *x;
	const struct api_limit *limit;
};

/* Returns 1 if the request counts, and else 0. Like the gate, it decides by
 * the whole path, without the query. */
static double weight_of(struct cost_tally y, const struct api_request *r)
{
	char path[CONNECTOR_TEXT_MAX] = "";
	const char *host = strstr(y.x->api->url, "://");
	const char *base = host ? strchr(host + 3, '/') : NULL;

	if (!y.limit || !y.limit->part)
		return 1;
	if (r->method)
		phrase_add(path, sizeof path, "%s%.*s", base ? base : "",
			   (int)strcspn(r->path, "?"), r->path);
	return strstr(path, y.limit->part) != NULL;
}

static struct budget budget_of(const struct api_limit *limit)
{
	struct budget b;

	budget_init(&b, limit->n, limit->span_us, 0);
	return b;
}

static double step_s(const struct api_limit *limit)
{
	return (double)budget_of(limit).step_us / 1e6;
}

/* -- polls ----------------------------------------------------------------- */
static bool is_polled_together(const struct estimate *x,
			       const struct estimate_table *u)
{
	return is_polled(u) && x->api->together.request.method &&
	       lists_only_changes(u) && !u->s->can_list_children &&
	       strcmp(listing_request(u)->method, "GET") == 0;
}

/* Returns the table's share of the requests of one poll. */
static double poll_cost(struct cost_tally y, const struct estimate_table *u)
{
	const struct estimate *x = y.x;
	const struct api_request *together = &x->api->together.request;
	uint64_t n_alike = 0;

	for (size_t i = 0; is_polled_together(x, u) && i < x->api->n_tables;
	     i++)
		n_alike +=
			is_polled_together(x, &x->tables[i]) &&
			idle_interval_us(&x->tables[i]) == idle_interval_us(u);
	if (n_alike > 1)
		return weight_of(y, together) *
		       batches_of(n_alike, together->max) / (double)n_alike;
	return weight_of(y, listing_request(u)) *
	       (lists_only_changes(u)
			? 1
			: greater(1, estimate_pages(u, u->n_records)));
}

/* Counts the polls in the first seconds, while the interval grows. */
static double early_polls(const struct estimate_table *u, double seconds)
{
	const double every_s = (double)u->s->every_us / 1e6;
	const double idle_s = (double)idle_interval_us(u) / 1e6;
	double at_s = 0, interval_s = every_s, n = 0;

	while (interval_s > 0 && interval_s < idle_s &&
	       at_s + interval_s < seconds) {
		at_s += interval_s;
		interval_s = lesser(
			idle_s, greater(every_s, at_s / SERVICE_QUIET_PART));
		n++;
	}
	return interval_s > 0 ? n + (seconds - at_s) / interval_s : n;
}

/* -- reading all records --------------------------------------------------- */
static const struct estimate_table *parent_of(const struct estimate *x,
					      const struct estimate_table *u)
{
	return &x->tables[u->s->fields[u->s->parent_field].reference->table];
}

/* One pass over the records of a table. */
struct cost_scan {
	const struct estimate_table *u;
	double n_listings, n_readings; /* how often all records are fetched */
	double n_others;               /* requests that are neither */
};

static double scan_cost(struct cost_tally y, struct cost_scan scan)
{
	const struct estimate_table *u = scan.u;
	const struct api_listing *l = &u->t->changes;
	/* Only an empty page shows that a feed has ended. */
	const double pages = u->s->has_child_ids
				     ? (double)parent_of(y.x, u)->n_records
				     : greater(u->s->can_list,
					       estimate_pages(u, u->n_records) +
						       (l->cursor && !l->last));

	return scan.n_listings * pages * weight_of(y, listing_request(u)) +
	       scan.n_readings * estimate_reads(u, u->n_records) *
		       weight_of(y, batch_request(&u->t->get)) +
	       scan.n_others * (!y.limit || !y.limit->part);
}

/* Returns the lookups of a scan that takes this long. Their cache expires. */
static double lookup_cost(struct cost_tally y, const struct estimate_table *u,
			  double seconds)
{
	const struct estimate *x = y.x;
	double n = 0, counted = 0, spent_s = 0;

	for (size_t i = 0; u->n_records && i < x->api->n_tables; i++) {
		const struct estimate_table *to = &x->tables[i];
		const uint64_t n_ids = to->n_records < u->n_records
					       ? to->n_records
					       : u->n_records;
		const bool is_read = to->s->gets_many || !to->s->can_list;
		const double own =
			greater(1, is_read ? estimate_reads(to, n_ids)
					   : estimate_pages(to, to->n_records));

		if (!u->looks_up[i])
			continue;
		n += own;
		counted +=
			own * weight_of(y, is_read ? batch_request(&to->t->get)
						   : listing_request(to));
	}
	for (size_t i = 0; i < x->api->n_limits; i++)
		if (!x->api->limits[i].part)
			spent_s = greater(spent_s,
					  n * step_s(&x->api->limits[i]));
	return counted * (1 + seconds / greater(LOOKUP_CACHE_US / 1e6,
						LOOKUP_KEEP_FACTOR * spent_s));
}

/* Returns how long the limits or the responses make a scan take, at least. */
static double scan_seconds(const struct estimate *x, struct cost_scan scan)
{
	double seconds = x->round_trip_s / CLIENT_AT_ONCE *
			 scan_cost((struct cost_tally){x, NULL}, scan);

	for (size_t i = 0; i < x->api->n_limits; i++) {
		const struct api_limit *l = &x->api->limits[i];

		seconds = greater(
			seconds,
			step_s(l) * scan_cost((struct cost_tally){x, l}, scan) -
				(double)budget_of(l).burst_us / 1e6);
	}
	return seconds;
}

static double full_cost(struct cost_tally y, struct cost_scan scan)
{
	return scan_cost(y, scan) +
	       lookup_cost(y, scan.u, scan_seconds(y.x, scan));
}

bool estimate_has_size(const struct estimate *x, const struct estimate_table *u)
{
	return estimate_is_used(u) &&
	       (u->s->has_child_ids ? parent_of(x, u) : u)->is_counted;
}

/* -- an idle day ----------------------------------------------------------- */
static double verification_cost(struct cost_tally y,
				const struct estimate_table *u)
{
	const struct cost_scan scan = {.u = u,
				       .n_listings = 1,
				       .n_readings = u->detail != DETAIL_WHOLE,
				       .n_others = y.x->api->auth.kind ==
						   API_AUTH_CLIENT};
	const double interval_s = lesser(
		LIMIT_RECONCILE_EVERY_MAX_S,
		greater(LIMIT_RECONCILE_EVERY_S,
			LIMIT_RECONCILE_WAIT_FACTOR * scan_seconds(y.x, scan)));

	return (u->n_fixed + u->n_adaptive * ESTIMATE_DAY_S / interval_s) *
	       full_cost(y, scan);
}

struct estimate_day estimate_day(const struct estimate *x,
				 const struct api_limit *limit)
{
	const struct cost_tally y = {x, limit};
	struct estimate_day day = {0};

	for (size_t i = 0; i < x->api->n_tables; i++) {
		const struct estimate_table *u = &x->tables[i];

		if (is_polled(u))
			day.polls +=
				a_day(idle_interval_us(u)) * poll_cost(y, u) +
				delete_polls(u) *
					weight_of(y, &u->t->deleted.request);
		if (is_polled(u) && x->api->events.bayeux && !limit)
			day.events = ESTIMATE_DAY_S / EVENTS_HELD_S;
		if (!estimate_has_size(x, u))
			continue;
		day.comparisons +=
			estimate_comparisons(u) *
			full_cost(y,
				  (struct cost_scan){.u = u, .n_listings = 1});
		day.verifications += verification_cost(y, u);
	}
	return day;
}

/* -- the first load -------------------------------------------------------- */
static bool awaits_load(const struct estimate *x,
			const struct estimate_table *u)
{
	return estimate_has_size(x, u) && !u->is_loaded &&
	       (u->is_source || u->s->key != SERVICE_KEY_ID);
}

/* Where rows are linked to records, one listing finds the candidates, and a
 * second one loads the rest. Only `match` saves reading them again. */
static struct cost_scan load_scan(const struct estimate_table *u)
{
	const struct service_table *s = u->s;
	const bool has_match = api_has_match(s);
	const bool links = u->is_two_way && (has_match || s->gives_numbers) &&
			   s->key != SERVICE_KEY_ID &&
			   s->key != SERVICE_KEY_PARTS && s->can_get;

	return (struct cost_scan){
		.u = u,
		.n_listings = 1 + links,
		.n_readings = u->detail == DETAIL_WHOLE ? links && !has_match
							: 1 + links,
		.n_others = estimate_key_writes(u, u->n_records)};
}

/* Returns the requests of a load that takes this long, with its polls. */
static double load_cost(struct cost_tally y, double seconds)
{
	const struct estimate *x = y.x;
	const struct cost_tally all = {x, NULL};
	double own = 0, total = 0, others = 0;

	for (size_t i = 0; i < x->api->n_tables; i++)
		if (awaits_load(x, &x->tables[i])) {
			own += scan_cost(y, load_scan(&x->tables[i]));
			total += scan_cost(all, load_scan(&x->tables[i]));
		}
	for (size_t i = 0; total > 0 && i < x->api->n_tables; i++) {
		const struct estimate_table *u = &x->tables[i];
		const double loading_s =
			awaits_load(x, u)
				? seconds * scan_cost(all, load_scan(u)) / total
				: 0;

		if (awaits_load(x, u))
			others += lookup_cost(y, u, loading_s);
		if (!is_polled(u))
			continue;
		/* A table is polled alone right after its load, and during it
		 * if its listing can start at a time. */
		const double n_during =
			template_names(listing_request(u), "since")
				? a_day(u->s->every_us) * loading_s /
					  ESTIMATE_DAY_S
				: 0;

		others += weight_of(y, listing_request(u)) *
			  (awaits_load(x, u) + n_during);
		others += poll_cost(y, u) * early_polls(u, seconds - loading_s);
	}
	return own + lesser(others, (LOAD_SHARE - 1) * own);
}

static double wait_for_quota_s(const struct estimate *x, double n_requests)
{
	const double share = (double)x->quota.limit * LOAD_QUOTA_PERCENT / 100;
	const double excess = n_requests + (double)x->quota.used - share;

	return x->quota.limit && excess > 0 ? ESTIMATE_DAY_S * excess / share
					    : 0;
}

struct estimate_load estimate_load(const struct estimate *x)
{
	struct estimate_load load = {0};
	double paced_s = 0;

	/* The longer a load takes, the more polls and lookups delay it. */
	for (int k = 0; k < LOAD_ITERATIONS; k++)
		for (size_t i = 0; i < x->api->n_limits; i++) {
			const struct api_limit *l = &x->api->limits[i];

			paced_s = greater(
				paced_s,
				step_s(l) * load_cost((struct cost_tally){x, l},
						      paced_s));
		}
	load.n_requests = load_cost((struct cost_tally){x, NULL}, paced_s);
	paced_s = greater(paced_s, wait_for_quota_s(x, load.n_requests));
	for (size_t i = 0; i < x->api->n_tables; i++)
		if (awaits_load(x, &x->tables[i]))
			load.n_records += (double)x->tables[i].n_records;
	load.seconds = greater(paced_s, x->round_trip_s / CLIENT_AT_ONCE *
						load.n_requests);
	load.is_paced = paced_s >= load.seconds &&
			paced_s * PACED_RECORDS_PER_S >= load.n_records;
	return load;
}
