#include "cluster/core/command.h"
#include "node/run/runner_task.h"
#include "proto/codec.h"

/* Changes of a batch that the task's own connection told; false: it is none. */
static bool read_batch(const struct runner_task *t,
		       const struct log_entry *entry, struct bytes *changes)
{
	struct command_view v;

	if (!machine_open_command(&v, entry))
		return false;
	bool is_it = v.kind == COMMAND_BATCH &&
		     task_connection(v.batch.task_id) == task_connection(t->id);
	/* Lent by the entry, not by the view. */
	if (is_it)
		*changes = codec_bytes(v.batch.changes);
	command_view_clear(&v);
	return is_it;
}

void runner_told(void *ctx, uint64_t after, uint64_t upto,
		 void (*take)(void *arg, struct bytes changes), void *arg)
{
	struct runner_task *t = ctx;
	struct log_reader reader;
	struct log_entry entry;
	struct bytes changes;

	pthread_rwlock_rdlock(&t->run->runner.stores);
	if (log_read_begin(t->run->ground->log, &reader, NULL) == 0) {
		while (after < upto &&
		       log_read(&reader, ++after, &entry, NULL) == 0)
			if (read_batch(t, &entry, &changes))
				take(arg, changes);
		log_read_end(&reader);
	}
	pthread_rwlock_unlock(&t->run->runner.stores);
	mapped_look(t->run->ground);
}
