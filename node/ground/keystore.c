#include "node/ground/keystore.h"

#include <stdlib.h>
#include <string.h>

#include "cluster/core/control/key.h"
#include "node/ground/ground.h"

_Static_assert((int)ENVELOPE_TEXT_MAX == LIMIT_SECRET_BYTES &&
		       (int)ENVELOPE_KEY_BYTES == VAULT_KEY_BYTES &&
		       (int)ENVELOPE_BYTES_MAX <= VAULT_SEALED_MAX,
	       "the vault takes what is sealed");

/* An envelope opens as this value of this secret, and as no other. */
struct context {
	uint8_t data[VAULT_VALUE_ID_BYTES + LIMIT_NAME_BYTES];
};

static struct bytes context_of(const struct vault_secret *s,
			       struct context *out)
{
	const struct bytes name = bytes_of_text(s->name);

	memcpy(out->data, s->value_id, VAULT_VALUE_ID_BYTES);
	memcpy(out->data + VAULT_VALUE_ID_BYTES, name.data, name.len);
	return (struct bytes){out->data, VAULT_VALUE_ID_BYTES + name.len};
}

struct state_at_start {
	struct key_hasher key_hasher;
	bool has_definition;
};

static void read_past(const struct kv *kv, void *ctx)
{
	struct state_at_start *p = ctx;
	struct bytes v;

	key_hasher_load(&p->key_hasher, kv);
	p->has_definition = key_get(kv, key_table(KEY_DEFINITION), &v);
}

/* The rewrite is asked for beforehand: this process may be killed between the
 * end of the move and its next look. */
static int note_older_file(struct ground *ground, struct err *e)
{
	struct state_at_start p;

	state_read(ground->state, read_past, &p);
	if (!ground->keyring || (p.key_hasher.is_on && !p.key_hasher.is_moving))
		return 0;
	ground->keystore.is_file_older = true;
	return p.has_definition ? state_ask_rewrite(ground->state, e) : 0;
}

int keystore_open(struct ground *ground, uint64_t incarnation,
		  const struct keyring *ring, struct keystore_files files,
		  struct err *e)
{
	struct keystore *c = &ground->keystore;

	*c = (struct keystore){.incarnation = incarnation, .files = files};
	if (key_pair_open(&c->pair, ground->config.data, ring, e) ||
	    key_pair_follow(&c->pair, ground->config.data, ground->keyring, e))
		return e->code;
	c->sealed_by = c->pair.sealed_by;
	return note_older_file(ground, e);
}

void keystore_close(struct keystore *c)
{
	key_pair_close(&c->pair);
}

bool keystore_is_sole(const struct keystore *c, uint64_t id)
{
	for (size_t i = 0; i < c->n_sole; i++)
		if (c->sole_ids[i] == id)
			return true;
	return false;
}

/* -- opening --------------------------------------------------------------- */
int keystore_unseal(const struct keystore *c, const struct vault_secret *s,
		    char value[LIMIT_SECRET_BYTES + 1])
{
	const struct bytes sealed = vault_envelope(s, c->pair.keys.public_key);
	struct context context;

	if (sealed.len == 0)
		return ERR_NOTFOUND;
	return envelope_open(&c->pair.keys, context_of(s, &context), sealed,
			     value);
}

struct opening {
	const struct keystore *keystore;
	const char *name;
	bool is_known;
	int code;
	char value[LIMIT_SECRET_BYTES + 1];
};

static void open_named(const struct kv *kv, void *ctx)
{
	struct opening *o = ctx;
	struct vault_secret s;

	o->is_known = vault_find(kv, o->name, &s);
	if (o->is_known)
		o->code = keystore_unseal(o->keystore, &s, o->value);
}

int keystore_get(void *ctx, const char *name, char *buf, size_t cap,
		 struct err *e)
{
	struct ground *ground = ctx;
	struct opening o = {.keystore = &ground->keystore, .name = name};

	state_read(ground->state, open_named, &o);
	if (!o.is_known)
		return ERR_NOTFOUND;
	if (o.code)
		return err_set(
			e, ERR_PERMISSION,
			"secret '%s' is not encrypted for this node; "
			"start a node that has it (synodctl secret list), "
			"or set it again: synodctl secret set %s",
			name, name);
	const size_t len = strlen(o.value);

	if (len < cap)
		memcpy(buf, o.value, len + 1);
	explicit_bzero(o.value, sizeof o.value);
	return len < cap
		       ? 0
		       : err_set(e, ERR_LIMIT,
				 "secret '%s' is too long for this use: it has %zu bytes, "
				 "and the limit here is %zu bytes; "
				 "set a shorter one with synodctl secret set",
				 name, len, cap - 1);
}

/* -- sealing --------------------------------------------------------------- */
static int by_member_name(const void *a, const void *b)
{
	return strcmp(((const struct replica_member *)a)->name,
		      ((const struct replica_member *)b)->name);
}

void keystore_list_members(const struct ground *ground,
			   struct keystore_members *out)
{
	out->n = ground->replica ? replica_members(ground->replica, out->list,
						   LIMIT_NODES)
				 : 0;
	qsort(out->list, out->n, sizeof out->list[0], by_member_name);
}

void keystore_read_members(const struct kv *kv, struct keystore_members *m)
{
	m->n_all = vault_recipients(kv, m->all);
	for (size_t i = 0; i < m->n; i++) {
		m->recipients[i] = NULL;
		for (size_t k = 0; k < m->n_all; k++)
			if (m->all[k].node_id == m->list[i].id &&
			    m->all[k].is_current)
				m->recipients[i] = &m->all[k];
	}
}

static void read_recipients(const struct kv *kv, void *ctx)
{
	keystore_read_members(kv, ctx);
}

bool keystore_find_quorum(const struct ground *ground,
			  struct keystore_members *m)
{
	size_t n_voters = 0, n_known = 0;

	keystore_list_members(ground, m);
	state_read(ground->state, read_recipients, m);
	for (size_t i = 0; i < m->n; i++) {
		n_voters += m->list[i].role == REPLICA_VOTER;
		n_known += m->list[i].role == REPLICA_VOTER && m->recipients[i];
	}
	return 2 * n_known > n_voters;
}

bool keystore_has(const struct keystore_members *m, size_t i,
		  const struct vault_secret *s)
{
	return m->recipients[i] &&
	       vault_envelope(s, m->recipients[i]->key).len > 0;
}

static ProtobufCBinaryData bytes_in(struct arena *arena, const void *data,
				    size_t len)
{
	return (ProtobufCBinaryData){len, arena_copy(arena, data, len)};
}

Synod__Command__Secret *keystore_seal(const struct keystore_members *m,
				      const struct vault_secret *s,
				      struct bytes value, struct arena *arena)
{
	Synod__Command__Secret *out = arena_alloc(arena, sizeof *out);
	struct context context;

	synod__command__secret__init(out);
	out->name = arena_strdup(arena, s->name);
	out->value_id = bytes_in(arena, s->value_id, sizeof s->value_id);
	out->envelopes = arena_alloc(arena, LIMIT_NODES * sizeof(void *));
	for (size_t i = 0; i < m->n; i++) {
		if (!m->recipients[i] || keystore_has(m, i, s))
			continue;
		const uint8_t *key = m->recipients[i]->key;
		struct blob *sealed =
			envelope_seal(key, context_of(s, &context), value);

		if (!sealed)
			continue;
		Synod__Command__Envelope *one = arena_alloc(arena, sizeof *one);

		synod__command__envelope__init(one);
		one->public_key = bytes_in(arena, key, VAULT_KEY_BYTES);
		one->sealed = bytes_in(arena, sealed->data, sealed->len);
		out->envelopes[out->n_envelopes++] = one;
		blob_unref(sealed);
	}
	return out;
}
