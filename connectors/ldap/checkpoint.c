/* The checkpoint is a note, and the fence. A directory has no transactions, so
 * the note is swapped in front of the writes of each row, and says which row
 * that is: a new owner repeats that one alone. A swap that fails tells an older
 * owner that it is one, and one that succeeds lets it write for a lease, which
 * a new owner waits out. What outlasts the lease: late_write.c. */
#include <inttypes.h>

#include "base/advice.h"
#include "connectors/common/value/text.h"
#include "connectors/ldap/directory.h"

enum { NUMBERS = 6 };

const char *checkpoint_name(struct directory *d, const char *cluster,
			    uint32_t task_id)
{
	return name_format(&d->arena, "task-%.32s-%" PRIu32, cluster, task_id);
}

static const char *text_of(struct directory *d,
			   const struct checkpoint_state *s)
{
	return name_format(&d->scratch,
			   "%" PRIu64 " %" PRIu64 " %" PRIu64 " %" PRIu64
			   " %" PRIu64 " %" PRIu64,
			   s->epoch, s->index, s->mark.index, s->mark.ordinal,
			   s->n_deletes, s->deletes_s);
}

int checkpoint_read(const struct checkpoint *c, struct checkpoint_state *out,
		    struct err *e)
{
	uint64_t n[NUMBERS] = {0};
	const char *text = NULL;
	const int rc = note_read(c->d, c->name, &text, e);

	if (rc || !text)
		return rc;
	const char *at = text;

	for (size_t i = 0; i < NUMBERS; i++) {
		const size_t len = strcspn(at, " ");

		(void)text_read_u64((struct bytes){(const uint8_t *)at, len},
				    &n[i]);
		at += len + (at[len] != '\0');
	}
	*out = (struct checkpoint_state){n[0], n[1], {n[2], n[3]}, n[4], n[5]};
	if (strcmp(text_of(c->d, out), text) != 0)
		return err_set(
			e, ERR_PERMISSION,
			"checkpoint entry %.200s was modified after Synod wrote it, "
			"or the `bind` account cannot read it; "
			"grant read access, or restore its previous `description`",
			note_dn(c->d, c->name));
	return 1;
}

static int fenced(const struct checkpoint_state *there, struct err *e)
{
	return err_set(
		e, ERR_FENCED,
		"a newer instance of this task has taken over, and the checkpoint belongs to epoch %" PRIu64
			ADVICE_FENCED,
		there->epoch);
}

static int look_again(struct checkpoint *c, struct err *e)
{
	struct checkpoint_state now = {0};
	const int rc = checkpoint_read(c, &now, e);

	if (rc < 0)
		return rc;
	if (now.epoch > c->next.epoch)
		return fenced(&now, e);
	if (memcmp(&now, &c->there, sizeof now) != 0)
		return err_set(e, ERR_BUSY,
			       "%.200s was modified concurrently" ADVICE_RETRY,
			       note_dn(c->d, c->name));
	return 0;
}

static int before_write(void *ctx, struct err *e)
{
	struct checkpoint *c = ctx;

	if (memcmp(&c->there, &c->next, sizeof c->next) == 0 &&
	    directory_now_ms() + DIRECTORY_LEASE_MS / 2 < c->d->lease_ms)
		return 0;
	return checkpoint_store(c, e);
}

int checkpoint_store(struct checkpoint *c, struct err *e)
{
	struct directory *d = c->d;
	const int64_t from_ms = directory_now_ms();
	int rc;

	d->before_write = NULL;
	if (memcmp(&c->there, &c->next, sizeof c->next) == 0) {
		rc = look_again(c, e);
	} else {
		rc = note_swap(d, c->name, text_of(d, &c->there),
			       text_of(d, &c->next), e);
		if (rc == ERR_BUSY && look_again(c, e))
			rc = e->code;
	}
	d->before_write = before_write;
	d->ctx = c;
	if (rc)
		return rc;
	c->there = c->next;
	d->lease_ms = from_ms + DIRECTORY_LEASE_MS;
	return 0;
}

static int wait_lease(struct directory *d, struct err *e)
{
	const int64_t end_ms = directory_now_ms() + DIRECTORY_LEASE_MS;
	int rc = 0;

	while (rc == 0 && directory_now_ms() <= end_ms)
		rc = wait_for_socket(&(struct pollfd){.fd = -1}, &d->bell,
				     end_ms + 1 - directory_now_ms(), e);
	return rc;
}

int checkpoint_open(struct checkpoint *c, struct directory *d,
		    const struct apply_setup *setup, struct err *e)
{
	*c = (struct checkpoint){.d = d,
				 .name = checkpoint_name(d,
							 setup->target.cluster,
							 setup->task_id)};
	int rc = note_prepare(d, e);

	if (rc || (rc = checkpoint_read(c, &c->there, e)) < 0)
		return rc;
	const bool is_new = rc == 0;

	if (c->there.epoch > setup->epoch)
		return fenced(&c->there, e);
	if (is_new &&
	    (rc = note_swap(d, c->name, NULL, text_of(d, &c->there), e)))
		return rc;
	c->next = c->there;
	c->next.epoch = setup->epoch;
	rc = checkpoint_store(c, e);
	/* Also within one epoch: the last open may not have waited it out. */
	return rc || is_new ? rc : wait_lease(d, e);
}
