#include "node/run/definition_pruner.h"

#include <stdlib.h>

#include "cluster/core/definitions/revision.h"
#include "cluster/core/definitions/table_version.h"
#include "node/config/yaml_tree.h"
#include "node/run/running.h"

enum {
	TEXTS_US = 2 * 1000 * 1000,
	VERSIONS_US = 60 * 1000 * 1000,
	OBSOLETE_MAX = 256, /* texts in one proposal */
};

struct findings {
	uint32_t revision; /* whose texts were examined */
	uint32_t obsolete[OBSOLETE_MAX], textless_syncs[LIMIT_SYNCS];
	size_t n_obsolete, n_textless;
};

struct pruner {
	struct job job; /* first */
	struct running *run;
	bool is_busy;
	int64_t texts_due_us, versions_due_us;
	struct findings known;
	/* The worker's while it is busy. */
	bool wants_texts;
	uint64_t log_from; /* 0: no version is to be deleted */
	struct findings found;
};

/* -- on the worker --------------------------------------------------------- */
/* An active connection, sync or script whose newest text is still sought. */
struct sought {
	const char *section, *name;
	uint32_t sync_id;
};

static size_t list_sought(const Synod__Definition__Definition *d,
			  struct sought *out)
{
	size_t n = 0;

	for (size_t i = 0; i < d->n_connections; i++) {
		const Synod__Definition__Connection *k = d->connections[i];

		out[n++] = (struct sought){"connections",
					   k->list[0] ? k->list : k->name, 0};
	}
	for (size_t i = 0; i < d->n_syncs; i++) {
		const Synod__Definition__Sync *s = d->syncs[i];

		out[n++] = (struct sought){
			"syncs", s->share_of[0] ? s->share_of : s->name, s->id};
	}
	for (size_t i = 0; i < d->n_scripts; i++)
		out[n++] = (struct sought){"scripts", d->scripts[i]->name, 0};
	return n;
}

/* Removes what the text declares from the list; returns how many are left. */
static size_t remove_declared(struct bytes text, struct sought *list, size_t n)
{
	struct config_problems problems;
	struct yaml_tree tree;
	size_t n_left = 0;

	config_problems_init(&problems);
	yaml_tree_read(&tree, text, &problems);
	for (size_t i = 0; i < n; i++) {
		const struct yaml_node *all =
			yaml_tree_key(tree.root, list[i].section);

		if (!all || !yaml_tree_key(all->value, list[i].name))
			list[n_left++] = list[i];
	}
	yaml_tree_clear(&tree);
	config_problems_clear(&problems);
	return n_left;
}

static void examine_texts(const struct kv *kv,
			  const Synod__Definition__Definition *d,
			  struct findings *out)
{
	struct sought *list = mem_zero(
		d->n_connections + d->n_syncs + d->n_scripts + 1, sizeof *list);
	size_t n = list_sought(d, list);
	struct value_buf newer = {0};
	struct bytes text;

	for (uint32_t r = out->revision; r; r = revision_before(kv, r)) {
		const size_t n_before = n;

		if (n && revision_text(kv, r, &text) &&
		    bytes_compare(text, value_buf_view(&newer)) != 0) {
			value_buf_set(&newer, text);
			n = remove_declared(text, list, n);
		}
		if (n == n_before && r + LIMIT_REVISIONS <= out->revision &&
		    out->n_obsolete < OBSOLETE_MAX)
			out->obsolete[out->n_obsolete++] = r;
	}
	for (size_t i = 0; i < n; i++)
		if (list[i].sync_id)
			out->textless_syncs[out->n_textless++] =
				list[i].sync_id;
	value_buf_free(&newer);
	free(list);
}

static void examine_state(const struct kv *kv, void *ctx)
{
	struct pruner *p = ctx;

	if (p->log_from > control_floor(kv))
		p->log_from = control_floor(kv);
	if (p->log_from && !table_versions_are_obsolete(kv, p->log_from))
		p->log_from = 0;
	if (!p->wants_texts)
		return;
	struct catalog *catalog = catalog_load(kv);

	p->found = (struct findings){.revision = catalog_revision(catalog)};
	if (p->found.revision)
		examine_texts(kv, catalog_definition(catalog), &p->found);
	catalog_free(catalog);
}

static void run_pruner(struct job *job)
{
	struct pruner *p = (struct pruner *)job;

	state_read(p->run->ground->state, examine_state, p);
}

/* -- on the loop ----------------------------------------------------------- */
static bool is_leading(const struct running *run)
{
	return run->ground->view.leader_id == run->ground->config.id;
}

static void drop_pruner(struct job *job)
{
	((struct pruner *)job)->is_busy = false;
}

/* Below LEVEL_COMPLETE_LOG the state has nothing that could be obsolete. */
static void finish_pruner(struct job *job)
{
	struct pruner *p = (struct pruner *)job;
	Synod__Command__Tidy tidy = SYNOD__COMMAND__TIDY__INIT;

	p->is_busy = false;
	p->known = p->found;
	tidy.log_from = p->log_from;
	tidy.obsolete_texts = p->known.obsolete;
	tidy.n_obsolete_texts = p->known.n_obsolete;
	if (is_leading(p->run) && (tidy.log_from || tidy.n_obsolete_texts))
		(void)runner_tell(p->run, &tidy.base);
}

void pruner_turn(struct running *run)
{
	const int64_t now_us = ground_now_us(run->ground);
	struct log_bounds bounds = {0};

	if (!run->pruner)
		run->pruner = mem_zero(1, sizeof *run->pruner);
	struct pruner *p = run->pruner;

	if (p->is_busy || now_us < p->texts_due_us)
		return;
	const uint32_t revision = catalog_revision(runner_catalog(run));

	p->texts_due_us = now_us + TEXTS_US;
	p->wants_texts = revision > LIMIT_REVISIONS &&
			 (revision != p->known.revision ||
			  (p->known.n_obsolete && is_leading(run)));
	if (is_leading(run) && now_us >= p->versions_due_us) {
		p->versions_due_us = now_us + VERSIONS_US;
		log_bounds(run->ground->log, &bounds);
	}
	p->log_from = bounds.first_index;
	if (!p->wants_texts && p->log_from <= 1)
		return;
	p->run = run;
	p->is_busy = true;
	p->job = (struct job){
		.run = run_pruner, .done = finish_pruner, .drop = drop_pruner};
	worker_give(&run->ground->imager, &p->job);
}

void pruner_close(struct running *run)
{
	free(run->pruner);
	run->pruner = NULL;
}

bool pruner_lacks_text(const struct running *run, uint32_t sync_id)
{
	const struct pruner *p = run->pruner;

	for (size_t i = 0; p && i < p->known.n_textless; i++)
		if (p->known.textless_syncs[i] == sync_id)
			return true;
	return false;
}
