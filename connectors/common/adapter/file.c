/* File fields. A record has only a stub for its file, so listings and
 * read-backs transfer no content. A file is downloaded when its row is written
 * to the batch, one at a time. A large one goes into a spool, and the row gets
 * its reference.
 *
 * A failed download blocks nothing. The connector state lists the record under
 * PREFIX_FILE, with the number of attempts as a varint, and the row is captured
 * when a retry succeeds. After a few attempts it is also captured as unread,
 * which makes it a dead letter until then. */
#include "base/backoff.h"
#include "connectors/common/adapter/ids.h"
#include "connectors/common/adapter/inner.h"
#include "proto/definition.pb-c.h"

enum {
	ATTEMPTS_REPORTED = 3,
	/* The file is too large, or the API refuses it. A new definition or
	 * node file may help, so it is retried once after each start. */
	ATTEMPTS_FINAL = 100,
	RETRY_US = 500 * 1000,
	RETRY_MAX_US = 512 * 1000 * 1000
};

int adapter_file_download(const struct service *service,
			  struct service_call call,
			  const struct service_record *r, struct value *out,
			  struct err *e)
{
	const struct service_table *t = &service->tables[call.table];
	struct service_record own = *r;
	int rc = 0;

	if (t->has_child_ids) {
		call.parent = adapter_child_id_split(r->id).parent;
		own.id = adapter_child_id_split(r->id).own;
	} else if (t->parent_field && r->ids &&
		   r->ids->values[t->parent_field].state == VALUE_SET) {
		call.parent = r->ids->values[t->parent_field].bytes;
	}
	while (rc == 0) {
		call.until_us =
			service->now_us(service->ctx) + ADAPTER_SLICE_US;
		rc = service->download(service->ctx, &call, &own, e);
	}
	if (rc > 0)
		rc = cargo_intake_finish(call.intake, call.arena, out, e);
	cargo_intake_clear(call.intake);
	return rc;
}

size_t adapter_file_column(const struct adapter_source *source)
{
	const size_t field = source->of->file_field;

	for (size_t i = 1; field && i < source->table->table->n_fields; i++)
		if (source->fields[i] == field)
			return i;
	return 0;
}

void adapter_file_release(struct adapter *c)
{
	arena_free(&c->file_arena);
	arena_init(&c->file_arena, 4096);
}

struct file_download {
	struct resource *resource;
	const struct service_record *record;
	const struct adapter_source *to; /* NULL: the file is only compared */
};

/*
 * Downloads a file. An error that concerns the whole connection also pauses the
 * other requests.
 */
static int download(struct adapter *c, struct file_download d,
		    struct value *out, struct err *e)
{
	struct resource *s = d.resource;
	struct cargo_intake intake = {.store = &c->setup.target.node->cargo};
	const struct service_call call = {
		.table = s->place, .arena = &c->file_arena, .intake = &intake};

	if (d.to) {
		intake.list = &c->w->cargo;
		intake.is_whole = !connector_may_stream(
			d.to->table->table, adapter_file_column(d.to));
	}
	adapter_file_release(c);
	if (c->is_stopping)
		return err_set(e, ERR_CLOSED,
			       "the task is stopping; no action is needed");
	const int rc =
		adapter_file_download(&c->service, call, d.record, out, e);

	if (rc == ERR_BUSY || rc == ERR_CLOSED)
		adapter_problem_take(c, &s->problems[CALL_PROBLEM_READS], rc,
				     e);
	return rc;
}

static void put_attempts(struct adapter *c, const struct state_key *name,
			 uint64_t n)
{
	struct value_buf buf = {0};

	value_buf_varint(&buf, n);
	state_view_put(&c->view, name, value_buf_view(&buf));
	value_buf_free(&buf);
}

bool adapter_file_fill(struct adapter *c, const struct adapter_source *to,
		       const struct emission *t, struct value *row)
{
	struct resource *s = to->resource;
	const size_t column = adapter_file_column(to);
	struct err e = {0};

	if (!column || row[column].state == VALUE_UNCHANGED)
		return true;
	const struct state_key name =
		state_key(PREFIX_FILE, s->entries.number, t->record->id);
	const int rc = download(c, (struct file_download){s, t->record, to},
				&row[column], &e);
	uint64_t n = t->n_downloads;

	if (rc == 0) {
		row[column] = adapter_field_convert(
			&row[column], to->table->table->fields[column]->type,
			&c->file_arena);
		return true;
	}
	if (rc == ERR_DATA)
		n = ATTEMPTS_FINAL;
	else if (n >= ATTEMPTS_REPORTED)
		n = ATTEMPTS_REPORTED;
	else
		n += rc != ERR_BUSY && rc != ERR_CLOSED;
	put_attempts(c, &name, n);
	if (n != ATTEMPTS_FINAL && t->n_downloads == 0) {
		s->files.n_passes = 0;
		s->files.due_us = adapter_now(c) + RETRY_US;
	}
	s->files.is_idle &= n == ATTEMPTS_FINAL;
	s->files.has_failure |= n != ATTEMPTS_FINAL;
	row[column] = value_unread(arena_strdup(&c->turn, e.text));
	return n >= ATTEMPTS_REPORTED && t->n_downloads < ATTEMPTS_REPORTED;
}

/* Retries a download. Returns false if it must wait for the next pass. */
static bool retry(struct adapter *c, struct resource *s,
		  const struct state_key *name, uint64_t n_attempts)
{
	const struct bytes id = state_key_rest(name);
	struct service_record r = {
		.id = {arena_copy(&c->turn, id.data, id.len), id.len}};
	struct id_map_entry entry;

	if (!id_map_by_id(&s->entries, r.id, &entry)) {
		state_view_delete(&c->view, name);
		return true;
	}
	if (adapter_observe_is_busy(c, s, &entry) ||
	    !adapter_read_all(c, s, &r, 1) || r.state != RECORD_WHOLE)
		return false;
	state_view_delete(&c->view, name);
	adapter_emit_change(
		c, s,
		&(struct emission){.key = entry.key,
				   .record = &r,
				   .known = arena_zero(&c->turn,
						       s->table->n_fields,
						       sizeof(uint64_t)),
				   .n_downloads = n_attempts});
	return true;
}

static void retry_next(struct adapter *c, struct resource *s)
{
	struct file_retries *f = &s->files;
	struct bytes value;

	if (f->at.len == 0) {
		f->at = state_key(PREFIX_FILE, s->entries.number,
				  (struct bytes){0});
		f->has_failure = false;
	}
	while (state_view_next(&c->view, &f->at, STATE_KEY_HEAD, &c->turn,
			       &value)) {
		struct value_reader in = value_reader(value);
		const uint64_t n_attempts = value_read_varint(&in);

		if (n_attempts == ATTEMPTS_FINAL && f->has_passed)
			continue;
		if (!retry(c, s, &f->at, n_attempts))
			f->has_failure = true;
		return;
	}
	f->at.len = 0;
	f->has_passed = true;
	f->is_idle = !f->has_failure;
	f->due_us = adapter_now(c) +
		    backoff_delay(RETRY_US, RETRY_MAX_US, f->n_passes++);
}

bool adapter_file_turn(struct adapter *c)
{
	for (size_t i = 0; i < c->n_resources; i++) {
		struct resource *s = &c->resources[i];

		if (s->table->file_field && s->sources && !s->files.is_idle &&
		    adapter_is_due(c, s->files.due_us) &&
		    adapter_may_read(c, s)) {
			retry_next(c, s);
			return true;
		}
	}
	return false;
}

bool adapter_file_is_unchanged(struct adapter *c, struct mutation *o,
			       const struct service_record *there)
{
	struct resource *s = o->resource;
	const size_t i = s->table->file_field;
	const struct value *wanted = &o->values[i];
	struct value content = {0};
	struct err e = {0};

	if (!i || !value_is_told(wanted) || o->action != SERVICE_UPDATE ||
	    mutation_is_read(o) || o->was_created || o->is_file_checked)
		return true;
	const int rc = download(c, (struct file_download){s, there, NULL},
				&content, &e);

	if (rc == 0 && value_equal(wanted, &content)) {
		o->is_file_checked = true;
	} else if (rc == ERR_BUSY || rc == ERR_CLOSED) {
		o->state = MUTATION_WAITS;
	} else if (rc) {
		mutation_reject(
			c->round.job, o,
			"could not check that field %s is unchanged: %s",
			s->table->fields[i].name, e.text);
	} else {
		mutation_reject(
			c->round.job, o,
			"the file in field %s cannot be changed in the API; "
			"discard this change, and insert the new file as another row",
			s->table->fields[i].name);
	}
	return o->is_file_checked;
}
