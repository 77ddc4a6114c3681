/* Scans the state for commands that the keystore must propose. Each scan starts
 * afresh, so it also finds the work of proposals that were lost. */
#include <stdlib.h>
#include <string.h>

#include "base/log.h"
#include "base/phrase.h"
#include "base/rng.h"
#include "node/ground/ground.h"
#include "proto/codec.h"
#include "proto/level.h"

/* Files come and go without anybody telling us. */
enum { LOOK_US = 1000 * 1000, LOOK_COMMANDS = 64 };

struct look {
	struct job job;
	struct ground *ground;
	struct keystore_members members;
	bool is_leading, may_propose;
	bool is_file_older, is_rewrite_due;
	struct arena arena;
	const ProtobufCMessage *commands[LOOK_COMMANDS];
	size_t n_commands;
	Synod__Command__Shadow *shadows[LIMIT_SECRETS];
	size_t n_shadows;
	char lost[KEYSTORE_LOST_MAX];
	size_t n_lost_untold;
	bool is_sole[LIMIT_NODES];
};

static void want(struct look *l, const ProtobufCMessage *body)
{
	if (l->n_commands < LOOK_COMMANDS)
		l->commands[l->n_commands++] = body;
}

/* -- each secret ----------------------------------------------------------- */
static void note_shadow(struct look *l, const char *name)
{
	const struct keystore_files *files = &l->ground->keystore.files;
	char path[VAULT_PATH_MAX + 1];

	if (!files->find(files->ctx, name, path, sizeof path))
		return;
	Synod__Command__Shadow *s = arena_alloc(&l->arena, sizeof *s);

	synod__command__shadow__init(s);
	s->name = arena_strdup(&l->arena, name);
	s->path = arena_strdup(&l->arena, path);
	l->shadows[l->n_shadows++] = s;
}

static void note_lost(struct look *l, const char *name)
{
	enum { REST_BYTES = sizeof ", " + sizeof " and 1024 more" };

	if (strlen(l->lost) + strlen(name) + REST_BYTES > sizeof l->lost)
		l->n_lost_untold++;
	else
		phrase_add(l->lost, sizeof l->lost, "%s%s",
			   l->lost[0] ? ", " : "", name);
}

static void share(struct look *l, const struct vault_secret *s)
{
	char value[LIMIT_SECRET_BYTES + 1];

	if (l->n_commands == LOOK_COMMANDS ||
	    keystore_unseal(&l->ground->keystore, s, value))
		return;
	Synod__Command__Secret *c =
		keystore_seal(&l->members, s, bytes_of_text(value), &l->arena);

	explicit_bzero(value, sizeof value);
	c->action = SYNOD__COMMAND__SECRET__ACTION__SHARE;
	if (c->n_envelopes)
		want(l, &c->base);
}

static void look_at_secret(struct look *l, const struct vault_secret *s)
{
	const struct keystore_members *m = &l->members;
	size_t n_have = 0, n_could = 0, last = 0;

	for (size_t i = 0; i < m->n; i++) {
		n_could += m->recipients[i] != NULL;
		if (!keystore_has(m, i, s))
			continue;
		n_have++;
		last = i;
	}
	if (n_have == 0)
		note_lost(l, s->name);
	if (n_have == 1)
		l->is_sole[last] = true;
	if (n_have < n_could)
		share(l, s);
	note_shadow(l, s->name);
}

/* -- who is on record ------------------------------------------------------ */
static Synod__Command__Recipient *want_recipient(struct look *l, uint64_t id,
						 uint64_t incarnation)
{
	Synod__Command__Recipient *r = arena_alloc(&l->arena, sizeof *r);

	synod__command__recipient__init(r);
	r->node_id = id;
	r->incarnation = incarnation;
	want(l, &r->base);
	return r;
}

static bool has_same_shadows(const struct look *l, struct bytes recorded)
{
	struct vault_shadow s;

	for (size_t i = 0; i < l->n_shadows; i++)
		if (!vault_next_shadow(&recorded, &s) ||
		    strcmp(s.name, l->shadows[i]->name) != 0 ||
		    strcmp(s.path, l->shadows[i]->path) != 0)
			return false;
	return recorded.len == 0;
}

static size_t place_of_member(const struct keystore_members *m, uint64_t id)
{
	size_t i = 0;

	while (i < m->n && m->list[i].id != id)
		i++;
	return i;
}

static void look_at_self(struct look *l, const struct kv *kv)
{
	struct keystore *c = &l->ground->keystore;
	const uint64_t id = l->ground->config.id;
	const size_t i = place_of_member(&l->members, id);
	uint8_t *key = c->pair.keys.public_key;
	struct control_member self;

	if (i == l->members.n || !control_member(kv, id, &self) ||
	    self.incarnation != c->incarnation)
		return;
	const struct vault_recipient *was = l->members.recipients[i];

	if (was && memcmp(was->key, key, VAULT_KEY_BYTES) == 0 &&
	    has_same_shadows(l, was->shadows))
		return;
	Synod__Command__Recipient *r = want_recipient(l, id, c->incarnation);

	r->public_key = (ProtobufCBinaryData){VAULT_KEY_BYTES, key};
	r->shadows = l->shadows;
	r->n_shadows = l->n_shadows;
}

/* Only the leader is sure who the members are. */
static void look_for_removed(struct look *l)
{
	const struct keystore_members *m = &l->members;

	for (size_t i = 0; l->is_leading && i < m->n_all; i++)
		if (place_of_member(m, m->all[i].node_id) == m->n)
			want_recipient(l, m->all[i].node_id,
				       m->all[i].incarnation);
}

static void look_for_key_hasher(struct look *l, const struct kv *kv)
{
	struct key_hasher key_hasher;

	key_hasher_load(&key_hasher, kv);
	l->is_rewrite_due = l->is_file_older && key_hasher.is_on &&
			    !key_hasher.is_moving && key_hasher.has_past;
	if (key_hasher.is_on || !l->ground->keyring)
		return;
	Synod__Command__Veil *v = arena_alloc(&l->arena, sizeof *v);

	synod__command__veil__init(v);
	v->key.len = SIPHASH_KEY_BYTES;
	v->key.data = arena_alloc(&l->arena, v->key.len);
	rng_entropy(v->key.data, v->key.len);
	v->time_us = clock_wall_us(&l->ground->clock);
	want(l, &v->base);
}

/* -- the job --------------------------------------------------------------- */
static void look_at_state(const struct kv *kv, void *ctx)
{
	struct look *l = ctx;
	struct vault_secret s = {0};

	if (control_level(kv) < LEVEL_SECRETS)
		return;
	look_for_key_hasher(l, kv);
	keystore_read_members(kv, &l->members);
	while (vault_next(kv, &s))
		look_at_secret(l, &s);
	if (l->n_lost_untold)
		phrase_add(l->lost, sizeof l->lost, " and %zu more",
			   l->n_lost_untold);
	look_at_self(l, kv);
	look_for_removed(l);
}

static void run_look(struct job *job)
{
	struct look *l = (struct look *)job;
	struct ground *ground = l->ground;
	struct err e = {0};

	if (key_pair_follow(&ground->keystore.pair, ground->config.data,
			    ground->keyring, &e))
		log_event(
			LOG_ERROR, "key_pair_not_sealed",
			"reason=%s next=\"the node's key pair was not saved with the current encryption key; "
			"fix the cause, and keep the old keys until then\"",
			LOG_Q(e.text));
	state_read(ground->state, look_at_state, l);
	if (l->is_rewrite_due && state_ask_rewrite(ground->state, &e)) {
		log_event(
			LOG_ERROR, "rewrite_not_asked",
			"reason=%s next=\"the state file could not be marked for a rewrite at the next start; "
			"check the free space and permissions of the data directory\"",
			LOG_Q(e.text));
		l->is_rewrite_due = false;
	}
}

static void drop_look(struct job *job)
{
	arena_free(&((struct look *)job)->arena);
	free(job);
}

static void on_proposed(void *room, void *ctx, int code, uint64_t index)
{
	struct keystore *c = room;

	(void)ctx;
	(void)code;
	(void)index;
	c->n_busy--;
}

static void take_findings(struct keystore *c, const struct look *l)
{
	if (l->lost[0] && strcmp(l->lost, c->lost) != 0)
		log_event(
			LOG_WARN, "secrets_lost",
			"names=%s next=\"no member can decrypt these secrets; "
			"store each again with synodctl secret set NAME\"",
			LOG_Q(l->lost));
	memcpy(c->lost, l->lost, sizeof c->lost);
	c->sealed_by = c->pair.sealed_by;
	c->is_rewrite_due |= l->is_rewrite_due;
	c->n_sole = 0;
	for (size_t i = 0; i < l->members.n; i++)
		if (l->is_sole[i])
			c->sole_ids[c->n_sole++] = l->members.list[i].id;
}

static void finish_look(struct job *job)
{
	struct look *l = (struct look *)job;
	struct keystore *c = &l->ground->keystore;

	take_findings(c, l);
	for (size_t i = 0; l->may_propose && i < l->n_commands; i++) {
		Synod__Command__Command command = SYNOD__COMMAND__COMMAND__INIT;

		codec_wrap(&command.base, l->commands[i]);
		if (submissions_propose(
			    l->ground, &command,
			    (struct submission){on_proposed, c, NULL}, NULL))
			break;
		c->n_busy++;
	}
	c->n_busy--;
	drop_look(job);
}

void keystore_turn(struct ground *ground, bool is_news)
{
	struct keystore *c = &ground->keystore;
	const int64_t now_us = ground_now_us(ground);

	if (is_news)
		c->due_us = 0;
	if (ground->phase != NODE_RUNNING || c->n_busy || now_us < c->due_us)
		return;
	struct look *l = mem_zero(1, sizeof *l);

	l->job = (struct job){
		.run = run_look, .done = finish_look, .drop = drop_look};
	l->ground = ground;
	l->is_leading = ground_leads(ground);
	l->is_file_older = c->is_file_older && !c->is_rewrite_due;
	l->may_propose = ground->view.leader_id != 0;
	arena_init(&l->arena, 4096);
	keystore_list_members(ground, &l->members);
	c->n_busy = 1;
	c->due_us = now_us + LOOK_US;
	worker_give(&ground->reader, &l->job);
}
