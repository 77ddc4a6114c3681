#include "node/loop/encryption_keys.h"

#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "base/log.h"
#include "node/node.h"

enum {
	/* Programs of this level know encrypted images. */
	SEALING_LEVEL = 3,
	/* Behind it, a peer that is not asked for any more has what it needs.
	 */
	WITHHELD_US = 3 * LIMIT_IMAGE_SILENCE_MS * 1000
};

struct sealing {
	struct node *node;
	struct keyring *ring; /* NULL: no key is given */
	struct worker loader; /* open when there is a ring */
	/* What the node's fitness borrows. */
	char keys[KEY_IDS_TEXT_BYTES], needed[KEY_IDS_TEXT_BYTES];
	char problem[ERR_TEXT_MAX];
	char reload_problem[ERR_TEXT_MAX], image_problem[ERR_TEXT_MAX];
	uint64_t image_index; /* the state's, when an image was refused */
	char withheld[ERR_TEXT_MAX]; /* from whom an image is; "": nobody */
	int64_t withheld_us;
};

struct load_job {
	struct job job;
	struct sealing *sealing;
	char *file, *credential, *command;
	struct keyring *ring;
	struct err e;
};

int sealing_open(struct node *n, struct err *e)
{
	struct sealing *s = n->sealing = mem_zero(1, sizeof(*s));
	bool is_decrypting = n->ground.config.encryption.is_decrypting;
	int rc = node_config_keyring(&n->ground.config, &s->ring, e);

	s->node = n;
	if (rc || !s->ring)
		return rc;
	n->ground.keyring = is_decrypting ? NULL : s->ring;
	struct key_ids ids = keyring_ids(s->ring);
	log_event(LOG_INFO, "keys_loaded", "keys=%s encrypts=%s",
		  LOG_Q(key_ids_text(&ids, s->keys)),
		  is_decrypting ? "no" : "yes");
	return worker_open(&s->loader, "keys", &n->ground.mailbox, e);
}

void sealing_close(struct sealing *s)
{
	if (!s)
		return;
	worker_close(&s->loader);
	keyring_free(s->ring);
	free(s);
}

const struct keyring *sealing_ring(const struct sealing *s)
{
	return s->ring;
}

/* The first key is among them: a store may take it up at any moment. */
static struct key_ids needed_keys(const struct sealing *s)
{
	const struct ground *ground = &s->node->ground;
	struct key_ids needed = {0};

	if (!ground->keyring)
		return needed;
	const struct key_ids used[] = {log_keys(ground->log),
				       state_keys(ground->state)};
	key_ids_add(&needed, keyring_first(s->ring));
	for (size_t i = 0; i < sizeof(used) / sizeof(used[0]); i++)
		for (size_t k = 0; k < used[i].n; k++)
			key_ids_add(&needed, used[i].id[k]);
	if (ground->keystore.sealed_by && needed.n < KEYRING_KEYS_MAX)
		key_ids_add(&needed, ground->keystore.sealed_by);
	return needed;
}

void sealing_turn(struct sealing *s)
{
	Synod__Peer__Fitness *told = &s->node->run.fitness.told;
	struct key_ids ids = keyring_ids(s->ring), needed = needed_keys(s);
	/* Another leader may have the entries, and need no image. */
	bool is_stuck = s->image_problem[0] &&
			s->image_index == s->node->ground.state_done;
	const char *problem = is_stuck ? s->image_problem : s->reload_problem;
	char text[KEY_IDS_TEXT_BYTES];

	if (s->withheld[0] &&
	    ground_now_us(&s->node->ground) - s->withheld_us > WITHHELD_US)
		s->withheld[0] = '\0';
	if (s->withheld[0])
		problem = s->withheld;
	if (strcmp(key_ids_text(&needed, text), s->needed) != 0 ||
	    strcmp(problem, s->problem) != 0)
		atomic_store(&s->node->run.figures.has_news, true);
	snprintf(s->problem, sizeof(s->problem), "%s", problem);
	told->keys = key_ids_text(&ids, s->keys);
	told->keys_needed = key_ids_text(&needed, s->needed);
	told->key_problem = s->problem;
}

void sealing_note_image(struct sealing *s, const struct err *why)
{
	s->image_problem[0] = '\0';
	if (!why)
		return;
	s->image_index = s->node->ground.state_done;
	log_event(
		LOG_ERROR, "image_refused",
		"why=%s next=\"this node cannot catch up until the cause is fixed\"",
		LOG_Q(why->text));
	snprintf(s->image_problem, sizeof(s->image_problem),
		 "the node cannot catch up: %.400s", why->text);
}

bool sealing_may_send_image(struct sealing *s, uint64_t peer)
{
	struct ground *ground = &s->node->ground;
	const struct cluster_member *m = members_find(&ground->members, peer);

	if (!ground->keyring || ground->members.level >= SEALING_LEVEL)
		return true;
	if (!m || !m->facts.is_heard || !m->is_connected)
		return false;
	if (m->facts.level >= SEALING_LEVEL)
		return true;
	const bool is_new = !s->withheld[0];
	s->withheld_us = ground_now_us(ground);
	snprintf(
		s->withheld, sizeof(s->withheld),
		"%s cannot catch up because its version cannot read an encrypted state snapshot; "
		"upgrade it and give it the key, "
		"or make a node without encryption the leader (synodctl node transfer-leader)",
		m->name);
	if (is_new)
		log_event(LOG_ERROR, "image_withheld", "why=%s",
			  LOG_Q(s->withheld));
	return false;
}

/* -- reload ---------------------------------------------------------------- */
static void refuse_reload(struct sealing *s, const char *why)
{
	log_event(LOG_ERROR, "reload_failed", "setting=encryption why=%s",
		  LOG_Q(why));
	snprintf(s->reload_problem, sizeof(s->reload_problem),
		 "the encryption keys were not reloaded: %.400s", why);
}

static void load_drop(struct job *job)
{
	struct load_job *j = (struct load_job *)job;

	keyring_free(j->ring);
	free(j->file);
	free(j->credential);
	free(j->command);
	free(j);
}

static void load_run(struct job *job)
{
	struct load_job *j = (struct load_job *)job;
	const struct keyring_source source = {j->file, j->credential,
					      j->command};

	(void)keyring_load(&j->ring, &source, &j->e);
}

static void load_done(struct job *job)
{
	struct load_job *j = (struct load_job *)job;
	struct sealing *s = j->sealing;
	struct key_ids needed = needed_keys(s);

	if (j->e.code ||
	    keyring_check(j->ring, &needed, "the data directory", &j->e)) {
		refuse_reload(s, j->e.text);
	} else {
		keyring_replace(s->ring, j->ring);
		log_reseal(s->node->ground.log);
		state_reseal(s->node->ground.state);
		s->reload_problem[0] = '\0';
		sealing_turn(s);
		atomic_store(&s->node->run.figures.has_news, true);
		log_event(LOG_INFO, "keys_reloaded", "keys=%s", LOG_Q(s->keys));
	}
	load_drop(job);
}

static char *copy_text(const char *text)
{
	return text ? mem_strdup(text) : NULL;
}

void sealing_reload(struct sealing *s, const struct node_config *cfg)
{
	const struct keyring_source *source = &cfg->encryption.source;
	const struct ground *ground = &s->node->ground;
	bool is_given = source->file || source->credential || source->command;

	if (!is_given && ground->keyring) {
		refuse_reload(
			s,
			"the node file specifies no key, but the next start needs one; "
			"to disable encryption, keep the key and set `decrypt: true`");
		return;
	}
	if (is_given &&
	    (!s->ring || cfg->encryption.is_decrypting != !ground->keyring))
		log_event(
			LOG_WARN, "reload_ignored",
			"setting=encryption why=\"enabling or disabling encryption takes effect at the next restart\"");
	if (!is_given || !s->ring)
		return;
	struct load_job *j = mem_alloc(sizeof(*j));
	*j = (struct load_job){
		.job = {.run = load_run, .done = load_done, .drop = load_drop},
		.sealing = s,
		.file = copy_text(source->file),
		.credential = copy_text(source->credential),
		.command = copy_text(source->command)};
	worker_give(&s->loader, &j->job);
}
