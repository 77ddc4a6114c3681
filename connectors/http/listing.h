/* Listing: where a walk through the records of a table stands, and what it asks
 * for next. All of it travels in the cursor.
 *
 * A listing is one query, or several where `cap` cuts it; a query is pages.
 * Pages that are counted, and not named by a token, shift when a row in front
 * of them goes, and then a row that nobody changed slips between two of them.
 * So each such page has to join the one before it: it has a row of that one
 * again, or that one is read once more and still has one of its rows. Where
 * neither holds, the query is made again. A page of the second kind is itself
 * read twice, since a new row may have undone the shift before the look back.
 *
 * Three shifts, to, fro and to again, each between two of these requests, look
 * like none. That takes new rows in front, so a query that is not sorted with
 * the oldest first is made twice if its pages moved at all. Open: what slips
 * through both times is found by `compare` alone.
 *
 * None of this applies to a listing by ID, whose every page is a query of its
 * own for the IDs after the last one.
 *
 * Between list.c and the files of this name. Pure; any thread. */
#ifndef CONNECTORS_HTTP_LISTING_H
#define CONNECTORS_HTTP_LISTING_H

#include "connectors/http/api.h"

enum {
	LISTING_ANCHORS = 8,
	LISTING_SPANS_MAX = 64,
	LISTING_TOKEN_MAX = 4096 /* bytes of a token, a link or their cursor */
};

/* A page that was read. */
struct listing_page {
	struct bytes page; /* how it is asked for, if it is counted */
	int64_t ids;       /* a digest */
	/* Digests of id and sign of some rows, the last row first; 0: none. */
	int64_t anchors[LISTING_ANCHORS];
};

enum listing_turn { LISTING_ON, LISTING_END, LISTING_CAPPED };

enum listing_job_state {
	LISTING_JOB_NONE,
	LISTING_JOB_DUE, /* The next request creates it. */
	LISTING_JOB_RUNNING,
	LISTING_JOB_DONE,     /* Its results are being read. */
	LISTING_JOB_ABANDONED /* The query continues by ID. */
};

/* A bulk job for the records after listing_query.page (bulk.h). */
struct listing_job {
	int64_t state;
	int64_t form;    /* a digest of its query with all fields */
	int64_t due_us;  /* of the next request, by the wall clock */
	int64_t n_waits; /* in a row */
	int64_t size;    /* records to ask for in a page */
	struct bytes id, locator;
};

/* The numbers are of one type, so that one table stores them. */
struct listing_query {
	struct bytes page; /* the next one; empty: the first */
	struct listing_page last, doubted;
	int64_t is_checking; /* doubted is read again; then comes turn */
	int64_t turn;
	int64_t has_moved; /* a page was another one at the second look */
	int64_t is_loose;  /* last has no row of the page before it */
	int64_t is_shaken; /* two pages did not join */
	int64_t n_pages, n_rows, n_empty;
	int64_t oldest_us, newest_us, is_unsorted;
	/* A digest of an earlier page, and how often that came again. */
	int64_t loop, n_loops;
	int64_t refused_us; /* by our clock */
	struct listing_job job;
};

struct listing_run {
	int64_t is_begun;
	int64_t from_us; /* {since} */
	/* {now} is the last of them; the others end spans that are to come. */
	int64_t ends_us[LISTING_SPANS_MAX], n_ends;
	int64_t began_us; /* the Date of its first answer; 0: none */
	int64_t wall_us;  /* our clock then */
	int64_t newest_us;
	int64_t n_passes, n_refusals;
	int64_t is_unsure; /* the next one has to begin where this one did */
	struct listing_query query;
};

struct http_listing {
	int64_t form; /* a digest of its request, which the pages are of */
	int64_t since_us;
	int64_t is_later;      /* a listing has ended */
	int64_t skew_us;       /* of their clock against ours */
	int64_t longest;       /* rows of a page */
	int64_t is_size_wrong; /* pages are shorter than the request asks */
	struct bytes feed;     /* {cursor} */
	struct listing_run run;
};

/* -- listing_cursor.c ------------------------------------------------------ */
/* Lends from the cursor. False: it is none that this program wrote. */
bool listing_read(struct bytes cursor, struct http_listing *out);
struct bytes listing_write(const struct http_listing *l, struct arena *arena);

/* -- listing.c ------------------------------------------------------------- */
/* What a definition says of it. */
struct listing_rules {
	const char *table, *word;
	const struct api_listing *api;
	bool has_since, has_now;
	bool is_recent; /* as in service_call */
	bool is_sorted; /* The request asks for the oldest change first. */
	int64_t size; /* of a page, as the request asks for it; 0: not known */
	int64_t wall_us;
};
struct listing_answer {
	struct service_page rows; /* with those that are skipped */
	struct bytes next, feed;  /* empty: it told none */
	bool tells_last, is_last;
	int64_t date_us;
};

void listing_begin(struct http_listing *l, const struct listing_rules *rules);
/* The page that is to be asked for. */
struct bytes listing_page(const struct http_listing *l);
/* Goes on behind the answer to that. Takes rows out of it that were told
 * before, and sets rows.is_last. */
int listing_take(struct http_listing *l, const struct listing_rules *rules,
		 struct listing_answer *a, struct arena *arena, struct err *e);
/* Returns the listing of the changes since a response with this Date, for a
 * call that is_recent. */
struct http_listing listing_recent(const struct http_listing *l,
				   const struct listing_rules *rules,
				   int64_t date_us);
/* Goes on behind a page, not the first, that was refused. 1: it can; 0: the
 * refusal is the error. */
int listing_refused(struct http_listing *l, const struct listing_rules *rules,
		    struct err *e);

#endif
