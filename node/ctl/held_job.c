#include "node/ctl/held_job.h"

#include <errno.h>
#include <signal.h>
#include <string.h>
#include <sys/prctl.h>
#include <sys/wait.h>
#include <unistd.h>

#include "base/check.h"

enum { JOB_NOT_EXECUTABLE = 126, JOB_NOT_FOUND = 127, JOB_SIGNAL_BASE = 128 };

static void become_job(const struct ctl *c, char **argv,
		       const struct stop *stop, pid_t parent)
{
	/* Without its parent, the job would continue after the hold. */
	if (prctl(PR_SET_PDEATHSIG, SIGTERM) || getppid() != parent)
		_exit(JOB_NOT_EXECUTABLE);
	(void)signal(SIGPIPE, SIG_DFL);
	(void)pthread_sigmask(SIG_SETMASK, &stop->before, NULL);
	if (output_is_json(&c->output))
		(void)dup2(STDERR_FILENO, STDOUT_FILENO);
	(void)execvp(argv[0], argv);
	const int error = errno;

	(void)dprintf(STDERR_FILENO, "synodctl: could not run %s: %s\n",
		      argv[0], strerror(error));
	_exit(error == ENOENT ? JOB_NOT_FOUND : JOB_NOT_EXECUTABLE);
}

int held_job_start(struct held_job *job, const struct ctl *c, char **argv,
		   const struct stop *stop, struct err *e)
{
	const pid_t parent = getpid();

	CHECK(!c->world->host);
	/* If the caller ignores this signal, the exit code is discarded. */
	(void)signal(SIGCHLD, SIG_DFL);
	(void)fflush(NULL);
	const pid_t pid = fork();

	if (pid < 0)
		return err_set(e, ERR_SYSTEM,
			       "could not start %.100s: %s; "
			       "check the limit on processes (ulimit -u)",
			       argv[0], strerror(errno));
	if (pid == 0)
		become_job(c, argv, stop, parent);
	*job = (struct held_job){.pid = pid};
	return 0;
}

bool held_job_is_running(struct held_job *job)
{
	int status = 0;
	const pid_t ended = job->pid ? waitpid(job->pid, &status, WNOHANG) : 0;

	CHECK(ended >= 0);
	if (ended) {
		job->pid = 0;
		job->status = WIFEXITED(status)
				      ? WEXITSTATUS(status)
				      : JOB_SIGNAL_BASE + WTERMSIG(status);
	}
	return job->pid != 0;
}

void held_job_terminate(const struct held_job *job)
{
	if (job->pid)
		(void)kill(job->pid, SIGTERM);
}
