#include "connectors/mongodb/apply.h"

#include <stdlib.h>

#include "base/advice.h"
#include "base/check.h"
#include "connectors/mongodb/batch.h"
#include "connectors/mongodb/checkpoint.h"
#include "connectors/mongodb/element.h"
#include "proto/definition.pb-c.h"

enum {
	/* How long one call retries after write conflicts, or looks for more
	 * rejected rows. The task then goes on with a smaller group. */
	RETRY_MS = 1000,
	PAUSE_MS_MAX = 50,
	/* Deletes cascade nowhere, so apply_group_silent_ms would allow far too
	 * much, and hide a connection that a failover has left unanswered. */
	STATEMENT_MS = 2 * CONNECTOR_CALL_MS,
	/* A transaction beyond these gets no further rows. It stays in the
	 * server's cache until it ends, and a full cache stalls all clients. */
	TRANSACTION_MIB = 8,
	TRANSACTION_S = 20,
};

/* The server's error codes. */
enum {
	NAMESPACE_EXISTS = 48,
	WRITE_CONFLICT = 112,
	NO_SUCH_TRANSACTION = 251,
	TRANSACTION_TOO_LARGE = 257,
	TRANSACTION_EXPIRED = 290,
	TRANSACTION_TOO_LARGE_FOR_CACHE = 388,
};

/* -- opening --------------------------------------------------------------- */
/* Of the collection that was added last. */
static int take_index(void *ctx, const bson_t *index, struct err *e)
{
	struct apply_handle *h = ctx;
	const struct target_collection *c =
		&h->collections[h->n_collections - 1];
	struct row_deps_key key = {.child_id = c->mapping->table->table->id};
	bson_iter_t it, field;
	bool is_mapped = true;

	if (!element_find(index, "unique", &it) || !bson_iter_as_bool(&it) ||
	    !element_find(index, "key", &it) ||
	    !BSON_ITER_HOLDS_DOCUMENT(&it) || !bson_iter_recurse(&it, &field))
		return 0;
	while (bson_iter_next(&field)) {
		const size_t i =
			mongodb_mapping_find(c->mapping, bson_iter_key(&field));

		is_mapped &=
			i < c->mapping->n_fields && key.n < ROW_DEPS_COLUMNS;
		if (i < c->mapping->n_fields)
			c->is_unique[i] = true;
		if (is_mapped) {
			key.columns[key.n] = c->mapping->fields[i].name;
			key.fields[key.n++] = (uint32_t)i;
		}
	}
	if (is_mapped) {
		h->indexes = mem_grow(h->indexes,
				      (h->n_indexes + 1) * sizeof *h->indexes);
		h->indexes[h->n_indexes++] = key;
	}
	return 0;
}

static int add_collection(struct apply_handle *h,
			  const struct connector_table *t, struct err *e)
{
	struct mongodb_client *client = &h->client;
	struct target_collection *c = &h->collections[h->n_collections++];
	const char *name = t->side->table;
	struct mongodb_collection info;

	c->mapping = mongodb_mapping_new(t);
	if (!c->mapping->whole)
		c->kept = kept_list(t, &h->arena);
	c->is_unique = mem_zero(c->mapping->n_fields, sizeof *c->is_unique);
	int rc = mongodb_collection_info(client, name, &info, e);

	if (rc)
		return rc;
	c->has_validator = info.has_validator;
	if (info.exists)
		rc = mongodb_query(client,
				   BCON_NEW("listIndexes", BCON_UTF8(name)),
				   take_index, h, e);
	else if (t->side->is_source)
		return connector_table_gone(t, e);
	else
		rc = mongodb_command(
			client, BCON_NEW("create", BCON_UTF8(name)), NULL, e);
	if (rc == 0 || client->error_code == NAMESPACE_EXISTS)
		return 0;
	return err_about(e, rc, name, NULL);
}

int mongodb_apply_open(const struct apply_setup *setup,
		       struct apply_handle **out, uint64_t *applied_index,
		       struct err *e)
{
	struct apply_handle *h = mem_zero(1, sizeof *h);

	arena_init(&h->arena, 1024);
	h->target = setup->target;
	h->owner = (struct fence_owner){h->target.cluster, setup->task_id,
					setup->epoch};
	h->may_mark = setup->may_mark;
	h->report_loss = setup->report_loss;
	h->ctx = setup->ctx;
	h->collections = mem_zero(setup->n_tables + 1, sizeof *h->collections);
	int rc = mongodb_client_open(&h->client, &h->target, e);

	rc = rc ? rc : mongodb_client_open(&h->history, &h->target, e);
	if (rc == 0)
		rc = mongodb_checkpoint_take(&h->client, &h->owner,
					     applied_index, e);
	for (size_t i = 0; rc == 0 && i < setup->n_tables; i++)
		rc = add_collection(h, &setup->tables[i], e);
	if (rc)
		mongodb_apply_close(h);
	else
		*out = h;
	return rc;
}

void mongodb_apply_close(struct apply_handle *h)
{
	if (!h)
		return;
	mongodb_client_close(&h->client);
	mongodb_client_close(&h->history);
	for (size_t i = 0; i < h->n_collections; i++) {
		mongodb_mapping_free(h->collections[i].mapping);
		free(h->collections[i].is_unique);
	}
	free(h->collections);
	free(h->indexes);
	arena_free(&h->arena);
	free(h);
}

void mongodb_apply_interrupt(struct apply_handle *h)
{
	mongodb_client_interrupt(&h->client);
	mongodb_client_interrupt(&h->history);
}

bool mongodb_apply_has_marks(const struct apply_handle *h)
{
	return h->may_mark;
}

struct target_collection *mongodb_collection_of(const struct apply_handle *h,
						const struct apply_row *row)
{
	size_t i = 0;

	while (i < h->n_collections &&
	       h->collections[i].mapping->table->table->id !=
		       row->change.table_id)
		i++;
	CHECK(i < h->n_collections);
	return &h->collections[i];
}

/* -- the transaction ------------------------------------------------------- */
/* If the server does not hear of it, the next owner kills the session. */
void mongodb_abort_transaction(struct mongodb_client *c)
{
	if (libmongoc.client_session_in_transaction(c->session))
		(void)libmongoc.client_session_abort_transaction(c->session,
								 NULL);
}

/* The local read concern takes the newest snapshot. It needs no majority of its
 * own, because the commit waits for everything that the transaction read. */
static int begin_transaction(struct apply_handle *h,
			     const struct apply_group *g, struct err *e)
{
	mongoc_transaction_opt_t *options = libmongoc.transaction_opts_new();
	mongoc_write_concern_t *write = libmongoc.write_concern_new();
	mongoc_read_concern_t *read = libmongoc.read_concern_new();
	bson_error_t error;

	mongodb_abort_transaction(&h->client);
	h->begun_ms = wait_now_ms();
	h->sent_bytes = 0;
	libmongoc.write_concern_set_w(write, MONGOC_WRITE_CONCERN_W_MAJORITY);
	libmongoc.write_concern_set_journal(write, true);
	libmongoc.write_concern_set_wtimeout_int64(write, CONNECTOR_CALL_MS);
	libmongoc.read_concern_set_level(read, MONGOC_READ_CONCERN_LEVEL_LOCAL);
	libmongoc.transaction_opts_set_write_concern(options, write);
	libmongoc.transaction_opts_set_read_concern(options, read);
	const bool is_started = libmongoc.client_session_start_transaction(
		h->client.session, options, &error);

	libmongoc.read_concern_destroy(read);
	libmongoc.write_concern_destroy(write);
	libmongoc.transaction_opts_destroy(options);
	return is_started ? mongodb_checkpoint_move(&h->client, &h->owner, g, e)
			  : mongodb_error(&h->client, &error, e);
}

/* The driver repeats a commit once. After a failure the outcome is unknown, and
 * the task opens the target again, which reads the checkpoint. */
static int commit_transaction(struct mongodb_client *c, struct err *e)
{
	bson_error_t error;

	if (libmongoc.client_session_commit_transaction(c->session, NULL,
							&error))
		return 0;
	const int rc = mongodb_error(c, &error, e);

	return rc == ERR_CLOSED ? rc : err_wrap(e, "could not commit");
}

bool mongodb_is_transaction_limit(uint32_t code)
{
	return code == TRANSACTION_TOO_LARGE || code == TRANSACTION_EXPIRED ||
	       code == TRANSACTION_TOO_LARGE_FOR_CACHE;
}

/* -- rejected rows --------------------------------------------------------- */
/* Outside the transaction. The reject stands even if nothing is found. */
static int find_duplicate(struct batch_attempt *a, struct err *e)
{
	struct apply_reject *reject = &a->rejects->list[a->rejects->n - 1];
	const int rc =
		mongodb_find_duplicate(a->handle, &a->group->rows[reject->row],
				       a->duplicate, &reject->existing, e);

	if (reject->existing.len)
		reject->code = ERR_EXISTS;
	return rc;
}

/* The task holds these back, so the next attempt must not write them either. */
static void skip_later_changes(struct batch_attempt *a, size_t rejected)
{
	const struct change *c = &a->group->rows[rejected].change;

	for (size_t i = rejected + 1; i < a->group->n; i++) {
		const struct change *later = &a->group->rows[i].change;

		a->is_skipped[i] |= later->table_id == c->table_id &&
				    bytes_compare(later->key, c->key) == 0;
	}
}

/* -- writing --------------------------------------------------------------- */
/* Unless it returns 0, no transaction is open afterward. */
static int try_rows(struct batch_attempt *a, struct err *e)
{
	struct mongodb_client *c = &a->handle->client;
	const size_t n_rejects = a->rejects->n;
	int rc = a->group->has_begun
			 ? 0
			 : begin_transaction(a->handle, a->group, e);

	for (size_t next = 0; rc == 0 && next < a->group->n;)
		rc = mongodb_batch_apply(a, &next, e);
	/* Closing the handle aborts without a long wait for a dead server. */
	if (rc == 0 || rc == ERR_NETWORK || rc == ERR_CLOSED)
		return rc;
	mongodb_abort_transaction(c);
	for (size_t i = n_rejects; rc == BATCH_RETRY && i < a->rejects->n; i++)
		skip_later_changes(a, a->rejects->list[i].row);
	if (a->duplicate) {
		const int error = find_duplicate(a, e);

		bson_destroy(a->duplicate);
		a->duplicate = NULL;
		rc = error ? error : rc;
	}
	return rc;
}

static int pause_ms(struct mongodb_client *c, int64_t ms, struct err *e)
{
	struct pollfd none = {.fd = -1};

	return wait_for_socket(&none, &c->transport.bell, ms, e);
}

/* The transaction of an application that wrote a document first always wins,
 * and this one starts over. */
static int write_rows(struct batch_attempt *a, struct err *e)
{
	const int64_t until_ms = wait_now_ms() + RETRY_MS;

	for (int64_t n_conflicts = 0;;) {
		int rc = try_rows(a, e);
		const bool may_retry =
			!a->group->has_begun && wait_now_ms() < until_ms;

		if (a->rejects->n && (rc == 0 || rc == ERR_BUSY ||
				      (rc == BATCH_RETRY && !may_retry)))
			return ERR_DATA;
		if (rc == BATCH_RETRY)
			continue;
		if (rc != ERR_BUSY || !may_retry)
			return rc;
		if (n_conflicts < PAUSE_MS_MAX)
			n_conflicts++;
		rc = pause_ms(&a->handle->client, n_conflicts, e);
		if (rc)
			return rc;
	}
}

static int explain_failure(const struct batch_attempt *a, int rc, struct err *e)
{
	const uint32_t code = a->handle->client.error_code;

	if (rc == ERR_DATA && a->rejects->n)
		return err_set(e, rc, "%.400s", a->rejects->list[0].text);
	/* A full cache is reported as a write conflict, too. */
	if (mongodb_is_transaction_limit(code) ||
	    (a->group->has_begun &&
	     (code == WRITE_CONFLICT || code == NO_SUCH_TRANSACTION)))
		return err_set(
			e, ERR_LIMIT,
			"MongoDB aborted a large transaction (error %u): "
			"it exceeded transactionLifetimeLimitSeconds or the WiredTiger cache, "
			"or met another write; "
			"raise these limits if this recurs",
			code);
	if (code == WRITE_CONFLICT)
		return err_reword(
			e, rc,
			"other transactions keep writing the same documents, "
			"or the server's cache is full (WriteConflict)" ADVICE_RETRY);
	return rc;
}

static int check_continuation(struct apply_handle *h, struct err *e)
{
	/* Its statements would otherwise be committed one by one. */
	if (!libmongoc.client_session_in_transaction(h->client.session))
		return err_set(
			e, ERR_BUSY,
			"a large transaction has to start over" ADVICE_RETRY);
	if (h->sent_bytes <= (size_t)TRANSACTION_MIB << 20 &&
	    wait_now_ms() - h->begun_ms <= (int64_t)TRANSACTION_S * 1000)
		return 0;
	mongodb_abort_transaction(&h->client);
	return err_set(e, ERR_LIMIT,
		       "the transaction exceeds %d MiB or %d s, "
		       "which is too much for one MongoDB transaction",
		       TRANSACTION_MIB, TRANSACTION_S);
}

int mongodb_apply_write(struct apply_handle *h, const struct apply_group *g,
			struct apply_rejects *rejects, struct err *e)
{
	int rc = g->has_begun ? check_continuation(h, e) : 0;

	if (rc)
		return rc;
	/* A call that continues a transaction has only one attempt. */
	struct batch_attempt a = {.handle = h,
				  .group = g,
				  .rejects = rejects,
				  .is_skipped =
					  mem_zero(g->n + 1, sizeof(bool)),
				  .deleted = map_new(),
				  .is_stepwise = g->has_begun,
				  .avoids_lock_field = g->has_begun};

	h->client.silent_ms = STATEMENT_MS;
	rc = write_rows(&a, e);
	if (rc == 0 && !g->goes_on)
		rc = commit_transaction(&h->client, e);
	if (rc == ERR_DATA)
		mongodb_abort_transaction(&h->client);
	else if (rc)
		apply_rejects_clear(rejects);
	h->client.silent_ms = CONNECTOR_CALL_MS;
	free(a.is_skipped);
	map_free(a.deleted);
	return rc ? explain_failure(&a, rc, e) : 0;
}
