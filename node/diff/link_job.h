/* The work of one `synodctl link` command, on a thread of its own: a report, or
 * a change of links.
 *
 * One owner thread, which never blocks here, except in link_job_free. */
#ifndef NODE_DIFF_LINK_JOB_H
#define NODE_DIFF_LINK_JOB_H

#include "node/task/task.h"
#include "proto/admin.pb-c.h"

struct link_job;

/* Copies its arguments, and borrows the catalog. Ports: connector, state,
 * now_us and wall_us. */
int link_job_start(const Synod__Admin__LinkRequest *request,
		   const struct task_spec *spec, const struct task_ports *ports,
		   struct link_job **out, struct err *e);
Synod__Admin__LinkRequest__Action link_job_action(const struct link_job *j);

/* Lent until the next call. */
struct link_news {
	Synod__Admin__LinkResponse body;
	const ProtobufCMessage *refusal; /* a DefineResponse, or NULL */
	/* The body of a command that the owner must propose, or NULL. The job
	 * waits for link_job_decided. */
	const ProtobufCMessage *command;
};
int link_job_poll(struct link_job *j, struct link_news *out, struct err *e);
void link_job_decided(struct link_job *j, int code, uint64_t index);
/* Asks it to stop. True: link_job_free will not block. */
bool link_job_cancel(struct link_job *j);
void link_job_free(struct link_job *j); /* NULL is allowed */

#endif
