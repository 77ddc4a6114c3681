#include "bench/traffic.h"

enum {
	PG_HEAD = 5,               /* type and length */
	PG_STARTUP_HEAD = 8,       /* length and request code */
	PG_SPECIAL_REQUEST = 1234, /* the upper half of such a code */
	MY_HEAD = 4,               /* length and sequence number */
	MY_PACKET_MAX = 0xffffff,
	MY_BINLOG_DUMP = 0x12,
	MY_ERROR = 0xff,
};

static uint32_t pg_number(const uint8_t *p)
{
	return (uint32_t)p[0] << 24 | (uint32_t)p[1] << 16 |
	       (uint32_t)p[2] << 8 | p[3];
}

static uint32_t my_length(const uint8_t *p)
{
	return (uint32_t)p[2] << 16 | (uint32_t)p[1] << 8 | p[0];
}

static uint64_t less(uint64_t n, uint64_t taken)
{
	return n > taken ? n - taken : 0;
}

/* -- PostgreSQL ------------------------------------------------------------ */
static void pg_request(struct traffic *t, uint8_t type,
		       struct traffic_counts *counts)
{
	const bool is_idle = t->n_open_syncs == 0 && t->n_open_executes == 0;

	if (t->has_response && (is_idle || t->wants_copy))
		counts->n_round_trips++;
	t->has_response = t->wants_copy = false;
	/* The server ignores a Sync that was sent ahead of COPY data. */
	if (type == 'd' && t->is_synced && t->n_open_executes)
		t->n_open_syncs = less(t->n_open_syncs, 1);
	t->is_synced = type == 'Q' || type == 'S';
	t->n_open_syncs += t->is_synced;
	t->n_open_executes += type == 'E';
}

static void pg_response(struct traffic *t, uint8_t type,
			struct traffic_counts *counts)
{
	t->has_response = true;
	switch (type) {
	case 'E': /* ErrorResponse: requests up to the next Sync are skipped */
		counts->n_errors++;
		counts->n_statements++;
		t->n_open_executes = 0;
		break;
	case 'C': /* CommandComplete */
	case 'I': /* EmptyQueryResponse */
	case 's': /* PortalSuspended */
		counts->n_statements += type == 'C';
		t->n_open_executes = less(t->n_open_executes, 1);
		break;
	case 'Z': /* ReadyForQuery */
		t->n_open_syncs = less(t->n_open_syncs, 1);
		if (t->n_open_syncs == 0 && t->is_synced)
			t->n_open_executes = 0;
		break;
	case 'G': /* CopyInResponse */
		t->wants_copy = true;
		break;
	case 'W': /* CopyBothResponse */
		t->is_stream = true;
		break;
	default:
		break;
	}
}

/* The first messages of a client have no type. A request for encryption is
 * declined with a single byte. */
static void pg_read_head(struct traffic *t, enum traffic_sender sender,
			 struct traffic_counts *counts)
{
	struct traffic_frame *f = &t->frames[sender];

	if (sender == TRAFFIC_SERVER && t->is_negotiating) {
		t->is_negotiating = false;
		f->head_len = 0;
	} else if (sender == TRAFFIC_CLIENT && !t->has_started) {
		if (f->head_len < PG_STARTUP_HEAD)
			return;
		t->is_negotiating =
			pg_number(f->head + 4) >> 16 == PG_SPECIAL_REQUEST;
		t->has_started = !t->is_negotiating;
		f->n_skipped = less(pg_number(f->head), PG_STARTUP_HEAD);
		f->head_len = 0;
	} else if (f->head_len == PG_HEAD) {
		if (sender == TRAFFIC_CLIENT)
			pg_request(t, f->head[0], counts);
		else
			pg_response(t, f->head[0], counts);
		f->n_skipped = less(pg_number(f->head + 1), PG_HEAD - 1);
		f->head_len = 0;
	}
}

/* -- MariaDB --------------------------------------------------------------- */
/* The first byte of the payload identifies a command, which has the sequence
 * number 0, or an error: no row or column definition can start with 0xff. */
static void my_read_head(struct traffic *t, enum traffic_sender sender,
			 struct traffic_counts *counts)
{
	struct traffic_frame *f = &t->frames[sender];

	if (f->head_len < MY_HEAD)
		return;
	const uint32_t len = my_length(f->head);

	if (len > 0 && f->head_len == MY_HEAD)
		return;
	const int first = len > 0 && !f->is_continued ? f->head[MY_HEAD] : -1;

	if (sender == TRAFFIC_SERVER) {
		counts->n_errors += first == MY_ERROR;
	} else {
		counts->n_round_trips += t->has_response;
		t->is_stream = f->head[3] == 0 && first == MY_BINLOG_DUMP;
	}
	t->has_response = sender == TRAFFIC_SERVER;
	f->is_continued = len == MY_PACKET_MAX;
	f->n_skipped = less(len, 1);
	f->head_len = 0;
}

void traffic_read(struct traffic *t, enum traffic_sender sender,
		  struct bytes data, struct traffic_counts *counts)
{
	struct traffic_frame *f = &t->frames[sender];

	for (size_t at = 0; at < data.len && !t->is_stream;) {
		if (f->n_skipped) {
			const uint64_t rest = less(f->n_skipped, data.len - at);

			at += f->n_skipped - rest;
			f->n_skipped = rest;
			continue;
		}
		f->head[f->head_len++] = data.data[at++];
		if (t->protocol == TRAFFIC_POSTGRES)
			pg_read_head(t, sender, counts);
		else
			my_read_head(t, sender, counts);
	}
}
