#include "node/run/secret_store.h"

#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "base/check.h"
#include "base/rng.h"
#include "node/ground/ground.h"
#include "proto/codec.h"

enum {
	WAIT_US = 5 * 1000 * 1000,
	RETRY_US = 100 * 1000,
	GRACE_US = 5 * 1000 * 1000
};

_Static_assert((int)CONNECTOR_VERSION_BYTES == (int)VAULT_VALUE_ID_BYTES,
	       "a version is the ID of a value");

/* The caller frees it, unless it is abandoned. */
struct secret_update {
	struct secret_update *next;
	struct vault_secret secret; /* its name and the new ID */
	struct connector_version replaces;
	bool is_conditional, is_finished, is_abandoned;
	struct err result;
	char value[LIMIT_SECRET_BYTES + 1];
};

static void update_free(struct secret_update *u)
{
	explicit_bzero(u->value, sizeof u->value);
	free(u);
}

/* -- the port -------------------------------------------------------------- */
struct loading {
	const struct keystore *keystore;
	const char *name;
	struct connector_stored *out;
	int code;
};

static void read_stored(const struct kv *kv, void *ctx)
{
	struct loading *l = ctx;
	struct vault_secret s = {0};

	if (!vault_find(kv, l->name, &s))
		l->code = ERR_NOTFOUND;
	else if (keystore_unseal(l->keystore, &s, l->out->value))
		l->code = ERR_PERMISSION;
	memcpy(l->out->version.id, s.value_id, sizeof s.value_id);
}

static int load_stored(void *ctx, const char *name,
		       struct connector_stored *out)
{
	struct secret_store *s = ctx;
	struct loading l = {&s->ground->keystore, name, out, 0};

	CHECK(out->cap > LIMIT_SECRET_BYTES);
	state_read(s->ground->state, read_stored, &l);
	return l.code;
}

/* False: an earlier update replaces the same value, so this one would fail.
 * That bounds the queue while there is no quorum. */
static bool enqueue_update(struct secret_store *s, struct secret_update *u)
{
	struct secret_update **at = &s->queue;

	for (; *at; at = &(*at)->next)
		if ((*at)->is_abandoned && (*at)->is_conditional &&
		    u->is_conditional &&
		    !strcmp((*at)->secret.name, u->secret.name) &&
		    !memcmp(&(*at)->replaces, &u->replaces, sizeof u->replaces))
			return false;
	*at = u;
	return true;
}

/* False: it is not finished, and the caller no longer owns it. */
static bool await_update(struct secret_store *s, struct secret_update *u)
{
	const int64_t until_us = thread_now_us() + WAIT_US;

	pthread_mutex_lock(&s->lock);
	const bool is_queued = enqueue_update(s, u);

	if (is_queued && !s->is_stopped)
		ground_wake(s->ground);
	while (is_queued && !u->is_finished && !s->is_stopped)
		if (!thread_wait_until(&s->finished, &s->lock, until_us))
			break;
	const bool is_finished = u->is_finished;

	u->is_abandoned = !is_finished;
	pthread_mutex_unlock(&s->lock);
	if (!is_queued)
		update_free(u);
	return is_finished;
}

static int swap_stored(void *ctx, const char *name, const char *value,
		       struct connector_version *version, struct err *e)
{
	const size_t len = strlen(value);

	CHECK(len > 0 && strlen(name) <= LIMIT_NAME_BYTES);
	if (len > LIMIT_SECRET_BYTES)
		return err_set(
			e, ERR_LIMIT,
			"could not store secret '%s': it has %zu bytes, and the limit is %d; "
			"configure the system that issued it to use shorter tokens",
			name, len, LIMIT_SECRET_BYTES);
	struct secret_update *u = mem_zero(1, sizeof *u);

	memcpy(u->secret.name, name, strlen(name) + 1);
	memcpy(u->value, value, len + 1);
	rng_entropy(u->secret.value_id, sizeof u->secret.value_id);
	u->is_conditional = version != NULL;
	if (version)
		u->replaces = *version;
	if (!await_update(ctx, u))
		return err_set(
			e, ERR_TIMEOUT,
			"could not store secret '%s' on a quorum yet; "
			"start any nodes that are down (synodctl node list), then repeat the command, "
			"or wait for the task to retry",
			name);
	const int rc = u->result.code ? err_copy(e, &u->result) : 0;

	if (!rc && version)
		memcpy(version->id, u->secret.value_id, sizeof version->id);
	update_free(u);
	return rc;
}

/* -- the loop -------------------------------------------------------------- */
/* An unconditional update that may have been committed is not repeated: it
 * could replace a later value. */
static bool is_to_repeat(const struct secret_update *u, int code)
{
	if (code == ERR_UNKNOWN_FATE)
		return u->is_conditional;
	return code && code != ERR_CHANGED && code != ERR_LIMIT &&
	       code != ERR_INVALID && code != ERR_REFUSED;
}

static void finish_update(struct secret_store *s, struct secret_update *u,
			  int code, const char *why)
{
	if (is_to_repeat(u, code)) {
		s->retry_us = ground_now_us(s->ground) + RETRY_US;
		return;
	}
	pthread_mutex_lock(&s->lock);
	s->queue = u->next;
	if (code)
		err_set(&u->result, code, "could not store secret '%s': %s",
			u->secret.name, *why ? why : err_name(code));
	u->is_finished = true;
	if (u->is_abandoned)
		update_free(u);
	pthread_cond_broadcast(&s->finished);
	pthread_mutex_unlock(&s->lock);
}

static void on_update_decided(void *room, void *ctx, int code, uint64_t index)
{
	struct secret_store *s = room;
	struct secret_update *u = ctx;

	/* Without an index, the state machine has not refused the update. It
	 * did not reach the log, because the leader changed or there was none.
	 */
	if (code == ERR_REFUSED && !index && u->is_conditional)
		code = ERR_NO_LEADER;
	s->is_proposing = false;
	s->decided_us = ground_now_us(s->ground);
	finish_update(s, u, code, submissions_refusal(s->ground));
}

static int propose_update(struct secret_store *s, struct secret_update *u,
			  struct err *e)
{
	Synod__Command__Command command = SYNOD__COMMAND__COMMAND__INIT;
	struct keystore_members members;
	struct arena arena;

	if (!keystore_find_quorum(s->ground, &members))
		return err_set(
			e, ERR_BUSY,
			"the secret cannot be encrypted yet, "
			"because too few nodes have published their keys; "
			"start the nodes that are down (synodctl node list), then repeat the command");
	arena_init(&arena, 4096);
	Synod__Command__Secret *c = keystore_seal(
		&members, &u->secret, bytes_of_text(u->value), &arena);

	c->time_us = clock_wall_us(&s->ground->clock);
	if (u->is_conditional) {
		c->action = SYNOD__COMMAND__SECRET__ACTION__SWAP;
		c->replaces = (ProtobufCBinaryData){sizeof u->replaces.id,
						    u->replaces.id};
	}
	codec_wrap(&command.base, &c->base);
	const int rc = submissions_propose(
		s->ground, &command,
		(struct submission){on_update_decided, s, u}, e);

	arena_free(&arena);
	return rc;
}

void secret_store_turn(struct secret_store *s)
{
	if (!s->ground || s->is_proposing)
		return;
	pthread_mutex_lock(&s->lock);
	struct secret_update *u = s->queue;

	pthread_mutex_unlock(&s->lock);
	if (!u || ground_now_us(s->ground) < s->retry_us)
		return;
	struct err e = {0};

	s->is_proposing = propose_update(s, u, &e) == 0;
	if (!s->is_proposing)
		finish_update(s, u, e.code, e.text);
}

void secret_store_open(struct secret_store *s, struct ground *ground)
{
	*s = (struct secret_store){.port = {s, load_stored, swap_stored},
				   .ground = ground};
	CHECK(pthread_mutex_init(&s->lock, NULL) == 0);
	thread_cond_init(&s->finished);
}

int64_t secret_store_grace_us(const struct secret_store *s)
{
	const bool is_recent =
		s->decided_us &&
		ground_now_us(s->ground) - s->decided_us < GRACE_US;

	return s->is_proposing || is_recent ? GRACE_US : 0;
}

void secret_store_stop(struct secret_store *s)
{
	if (!s->ground)
		return;
	pthread_mutex_lock(&s->lock);
	s->is_stopped = true;
	pthread_cond_broadcast(&s->finished);
	pthread_mutex_unlock(&s->lock);
}

void secret_store_close(struct secret_store *s)
{
	if (!s->ground)
		return;
	while (s->queue) {
		struct secret_update *u = s->queue;

		s->queue = u->next;
		update_free(u);
	}
	pthread_cond_destroy(&s->finished);
	pthread_mutex_destroy(&s->lock);
	s->ground = NULL;
}
