/* The program that `sync wait --hold` runs. It shares the terminal and the
 * standard streams of synodctl, and gets SIGTERM if synodctl dies. Only the
 * main thread of synodctl may call these functions, and never a node. */
#ifndef NODE_CTL_HELD_JOB_H
#define NODE_CTL_HELD_JOB_H

#include <sys/types.h>

#include "node/ctl/ctl.h"
#include "node/ctl/stop.h"

struct held_job {
	pid_t pid;  /* 0 once it has ended */
	int status; /* then its exit code, as a shell would report it */
};

/* Runs argv, which ends with NULL, with the signal mask from before `stop`.
 * With JSON output, the job's standard output goes to standard error. A program
 * that cannot be run ends with the status 126 or 127. */
int held_job_start(struct held_job *job, const struct ctl *c, char **argv,
		   const struct stop *stop, struct err *e);
/* Returns false once the job has ended. It does not block. */
bool held_job_is_running(struct held_job *job);
/* Sends SIGTERM, unless the job has ended. */
void held_job_terminate(const struct held_job *job);

#endif
