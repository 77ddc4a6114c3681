#include "bench/counts.h"

#include <dirent.h>
#include <errno.h>
#include <linux/perf_event.h>
#include <math.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/ioctl.h>
#include <sys/syscall.h>
#include <unistd.h>

#include "base/bytes.h"

static const struct tracepoint {
	enum count_kind kind;
	const char *name, *filter;
} tracepoints[] = {
	{COUNT_SYSCALLS, "raw_syscalls/sys_enter", NULL},
	/* FUTEX_WAKE returns the number of threads that it woke. */
	{COUNT_WAKEUPS, "syscalls/sys_exit_futex", "ret > 0"},
	/* The nodes write exactly eight bytes only to an eventfd. */
	{COUNT_WAKEUPS, "syscalls/sys_enter_write", "count == 8"},
	/* Interruptible or uninterruptible sleep. */
	{COUNT_SWITCHES, "sched/sched_switch", "prev_state & 3"},
	{COUNT_FSYNCS, "syscalls/sys_enter_fsync", NULL},
	{COUNT_FSYNCS, "syscalls/sys_enter_fdatasync", NULL},
};

static const struct {
	enum count_kind kind;
	const char *line; /* how the sample starts in the metrics text */
} metrics[] = {
	{COUNT_MESSAGES, "\nsynod_wire_frames_sent_total "},
	{COUNT_FSYNCS, "\nsynod_raft_fsync_duration_seconds_count "},
};

enum {
	N_TRACEPOINTS = sizeof tracepoints / sizeof tracepoints[0],
	N_METRICS = sizeof metrics / sizeof metrics[0]
};

struct counter {
	enum count_kind kind;
	int fd;
};

struct counts {
	struct fleet *fleet;
	double at_start[COUNT__N]; /* of the metrics */
	bool has_tracepoints;
	struct counter *counters; /* one for each thread and tracepoint */
	size_t n_counters, cap;
};

/* -- metrics --------------------------------------------------------------- */
static int add_samples(const char *text, double sums[COUNT__N], struct err *e)
{
	for (size_t i = 0; i < N_METRICS; i++) {
		const char *at = strstr(text, metrics[i].line);

		if (!at)
			return err_set(e, ERR_FORMAT,
				       "a node does not report the metric %s",
				       metrics[i].line + 1);
		sums[metrics[i].kind] +=
			strtod(at + strlen(metrics[i].line), NULL);
	}
	return 0;
}

static int add_node_metrics(struct fleet *f, unsigned node,
			    double sums[COUNT__N], struct err *e)
{
	Synod__Admin__MetricsRequest body = SYNOD__ADMIN__METRICS_REQUEST__INIT;
	Synod__Admin__Request request = SYNOD__ADMIN__REQUEST__INIT;
	Synod__Admin__Response *response = NULL;
	struct door_client *client;
	int rc = fleet_dial(f, node, 1, &client, e);

	if (rc)
		return rc;
	request.body_case = SYNOD__ADMIN__REQUEST__BODY_METRICS;
	request.metrics = &body;
	rc = ask(client, &request, FLEET_ASK_MS, &response, e);
	door_hang_up(client);
	if (rc)
		return rc;
	rc = add_samples(response->body_case ==
					 SYNOD__ADMIN__RESPONSE__BODY_METRICS
				 ? response->metrics->text
				 : "",
			 sums, e);
	answer_free(response);
	return rc;
}

static int add_metrics(struct fleet *f, double sums[COUNT__N], struct err *e)
{
	int rc = 0;

	for (unsigned i = 0; i < fleet_size(f) && rc == 0; i++)
		rc = add_node_metrics(f, i, sums, e);
	return rc;
}

/* -- tracepoints: these functions return 0 or an errno --------------------- */
static int tracepoint_id(const struct tracepoint *t, uint64_t *id)
{
	char path[128], text[32] = "";

	snprintf(path, sizeof path, "/sys/kernel/tracing/events/%s/id",
		 t->name);
	FILE *file = fopen(path, "re");
	if (!file)
		return errno;
	const bool is_read = fgets(text, sizeof text, file) != NULL;

	fclose(file);
	*id = strtoull(text, NULL, 10);
	return is_read ? 0 : EIO;
}

static int open_counter(struct counts *c, const struct tracepoint *t,
			uint64_t id, pid_t thread)
{
	struct perf_event_attr attr = {.type = PERF_TYPE_TRACEPOINT,
				       .size = sizeof attr,
				       .config = id,
				       .disabled = 1,
				       .inherit = 1};
	const int fd = (int)syscall(SYS_perf_event_open, &attr, thread, -1, -1,
				    PERF_FLAG_FD_CLOEXEC);

	if (fd < 0)
		return errno == ESRCH ? 0 : errno; /* the thread has ended */
	c->counters = mem_room(c->counters, c->n_counters, &c->cap,
			       sizeof c->counters[0]);
	c->counters[c->n_counters++] = (struct counter){t->kind, fd};
	if (t->filter && ioctl(fd, PERF_EVENT_IOC_SET_FILTER, t->filter))
		return errno;
	return 0;
}

static int open_process(struct counts *c, const struct tracepoint *t, pid_t pid)
{
	char path[64];
	uint64_t id = 0;
	int rc = tracepoint_id(t, &id);

	if (rc)
		return rc;
	snprintf(path, sizeof path, "/proc/%d/task", (int)pid);
	DIR *threads = opendir(path);
	if (!threads)
		return errno;
	for (const struct dirent *d; rc == 0 && (d = readdir(threads));)
		if (d->d_name[0] != '.')
			rc = open_counter(c, t, id,
					  (pid_t)strtol(d->d_name, NULL, 10));
	closedir(threads);
	return rc;
}

static int open_counters(struct counts *c)
{
	int rc = 0;

	for (unsigned node = 0; node < fleet_size(c->fleet); node++)
		for (size_t i = 0; i < N_TRACEPOINTS && rc == 0; i++)
			rc = open_process(c, &tracepoints[i],
					  fleet_pid(c->fleet, node));
	return rc;
}

/* -- the whole ------------------------------------------------------------- */
int counts_start(struct counts **out, struct fleet *f, struct err *e)
{
	struct counts *c = mem_zero(1, sizeof *c);

	c->fleet = f;
	const int why = open_counters(c);

	c->has_tracepoints = why == 0;
	if (why)
		fprintf(stderr,
			"synod-bench: warning: only messages are counted, "
			"because kernel tracepoints are unavailable: %s; "
			"run as root, with tracefs mounted on /sys/kernel/tracing\n",
			strerror(why));
	const int rc = add_metrics(f, c->at_start, e);

	if (rc) {
		counts_free(c);
		return rc;
	}
	for (size_t i = 0; i < c->n_counters; i++)
		ioctl(c->counters[i].fd, PERF_EVENT_IOC_ENABLE, 0);
	*out = c;
	return 0;
}

int counts_read(struct counts *c, double out[COUNT__N], struct err *e)
{
	for (int k = 0; k < COUNT__N; k++)
		out[k] = -c->at_start[k];
	for (size_t i = 0; i < c->n_counters; i++) {
		uint64_t n;

		if (read(c->counters[i].fd, &n, sizeof n) != sizeof n)
			return err_set(e, ERR_SYSTEM,
				       "could not read a kernel counter: %s",
				       strerror(errno));
		out[c->counters[i].kind] += (double)n;
	}
	for (size_t i = 0; i < N_TRACEPOINTS && !c->has_tracepoints; i++)
		out[tracepoints[i].kind] = NAN;
	return add_metrics(c->fleet, out, e);
}

void counts_free(struct counts *c)
{
	if (!c)
		return;
	for (size_t i = 0; i < c->n_counters; i++)
		close(c->counters[i].fd);
	free(c->counters);
	free(c);
}
