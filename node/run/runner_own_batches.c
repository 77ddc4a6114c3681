#include "cluster/core/control/command.h"
#include "node/run/runner_task.h"
#include "proto/codec.h"

/* If it is a batch that the task's own connection told. Its changes may be the
 * view's, and go with it. */
static void show_batch(const struct runner_task *t,
		       const struct log_entry *entry,
		       void (*take)(void *arg, struct bytes changes), void *arg)
{
	struct command_view v;

	if (!machine_peek_command(&v, entry))
		return;
	if (v.kind == COMMAND_BATCH &&
	    task_connection(v.batch.task_id) == task_connection(t->id) &&
	    command_view_expand(&v, NULL) == 0)
		take(arg, codec_bytes(v.batch.changes));
	command_view_clear(&v);
}

void runner_told(void *ctx, uint64_t after, uint64_t upto,
		 void (*take)(void *arg, struct bytes changes), void *arg)
{
	struct runner_task *t = ctx;
	struct log_reader reader;
	struct log_entry entry;

	pthread_rwlock_rdlock(&t->run->runner.stores);
	if (log_read_begin(t->run->ground->log, &reader, NULL) == 0) {
		while (after < upto &&
		       log_read(&reader, ++after, &entry, NULL) == 0) {
			show_batch(t, &entry, take, arg);
			log_read_release(&reader);
		}
		log_read_end(&reader);
	}
	pthread_rwlock_unlock(&t->run->runner.stores);
	mapped_look(t->run->ground);
}
