/* Batches that the log will never accept. The capture reads them again and
 * again, because the source may change, and reports the problem until one is
 * accepted. */
#include "node/task/capture/inner.h"

enum {
	/* A single batch that the ledger rejects is normal after a failover. */
	REJECTED_MAX = 5,
	/* A source that offers no batch for this long has nothing to refuse. */
	QUIET_US = 10 * 1000 * 1000,
};

const char capture_refused_hint[] =
	"nothing is lost while the source retains its changes; "
	"if a batch is too large, spread the tables over several connections, "
	"otherwise check with synodctl doctor that all nodes run the same version";

static bool is_permanent(int code)
{
	return code == ERR_LIMIT || code == ERR_INVALID || code == ERR_FORMAT ||
	       code == ERR_CORRUPT;
}

bool capture_refused_find(struct capture *c, struct err *e)
{
	const struct flight *f = c->window.n ? window_at(&c->window, 0) : NULL;

	if (!f || !f->is_known)
		return false;
	if (f->code == ERR_LIMIT)
		err_set(e, ERR_LIMIT,
			"a batch of %zu bytes with a source position of %zu bytes exceeds the log's limit of %zu bytes per entry",
			f->bytes, f->to.len, LIMIT_ENTRY_BYTES);
	else if (is_permanent(f->code))
		err_set(e, f->code, "the change log rejected a batch: %s",
			err_sentence(f->code));
	else if (c->refused.n_rejected >= REJECTED_MAX)
		err_set(e, ERR_REFUSED,
			"the cluster rejected the last %u batches",
			c->refused.n_rejected);
	else
		return false;
	c->refused.is_reported = true;
	c->refused.until_us = 0;
	return true;
}

void capture_refused_end(struct capture *c)
{
	if (c->refused.is_reported)
		capture_report(c, NULL, NULL);
	c->refused = (struct capture_refused){0};
}

void capture_refused_step(struct capture *c)
{
	struct capture_refused *r = &c->refused;

	if (!r->is_reported)
		return;
	if (!r->until_us)
		r->until_us = capture_now(c) + QUIET_US;
	if (c->window.n == 0 && capture_now(c) >= r->until_us)
		capture_refused_end(c);
}
