#include "node/console/api/download.h"

#include <ctype.h>
#include <errno.h>
#include <poll.h>
#include <stdlib.h>
#include <string.h>
#include <sys/socket.h>
#include <unistd.h>

#include "base/phrase.h"
#include "base/thread.h"

enum { READER, WRITER, N_ENDS };

struct download {
	struct operation *op;
	const char *endpoint;
	int fds[N_ENDS];
	int client_fd;
	struct thread thread;
	/* The operation's thread owns the rest. The reader may look at the
	 * warning after the first byte, and at is_complete after the end. */
	struct local_link_call trip;
	FILE *out;
	bool has_begun, is_complete;
	char warning[ERR_TEXT_MAX];
};

/* -- the operation's thread ------------------------------------------------ */
static void note_warnings(struct download *d)
{
	static const char prefix[] = "warning: ";
	json_t *notes = operation_notes(d->op);

	for (size_t i = 0; i < json_array_size(notes); i++) {
		const char *note = json_string_value(json_array_get(notes, i));

		if (strncmp(note, prefix, strlen(prefix)) == 0)
			phrase_add(d->warning, sizeof d->warning, "%s%s",
				   d->warning[0] ? "; " : "",
				   note + strlen(prefix));
	}
	json_decref(notes);
	for (char *at = d->warning; *at; at++)
		if (!isascii(*at) || iscntrl((unsigned char)*at))
			*at = '?';
}

/* The first byte is not data. It tells the reader to send the headers. */
static void begin_output(void *ctx)
{
	struct download *d = ctx;

	if (d->has_begun)
		return;
	d->has_begun = true;
	note_warnings(d);
	(void)send(d->fds[WRITER], "", 1, MSG_NOSIGNAL);
}

static ssize_t write_output(void *ctx, const char *data, size_t len)
{
	struct download *d = ctx;

	begin_output(d);
	for (size_t at = 0; at < len;) {
		const ssize_t n =
			send(d->fds[WRITER], data + at, len - at, MSG_NOSIGNAL);

		if (n < 0 && errno != EINTR)
			return 0;
		at += n < 0 ? 0 : (size_t)n;
	}
	return (ssize_t)len;
}

/* The status has been sent, so the last line must say what went wrong. */
static void put_error_line(struct download *d)
{
	json_t *problem = NULL;

	(void)operation_end(d->op, &problem);
	json_t *line = json_pack("{s:o}", "error", problem);

	(void)json_dumpf(line, d->out, JSON_COMPACT);
	(void)fputc('\n', d->out);
	json_decref(line);
}

static void *run_download(void *ctx)
{
	struct download *d = ctx;
	struct operation *op = d->op;

	operation_run(op, d->endpoint, &d->trip, d->out);
	d->is_complete = !op->outcome.failure.is_set;
	if (d->has_begun && !d->is_complete &&
	    strcmp(op->media_type, API_JSON_LINES) == 0)
		put_error_line(d);
	(void)fflush(d->out);
	(void)shutdown(d->fds[WRITER], SHUT_WR);
	return NULL;
}

/* -- the connection's thread ----------------------------------------------- */
int download_open(struct download **out, struct operation *op,
		  const char *endpoint, const struct local_link_call *trip,
		  struct err *e)
{
	int fds[N_ENDS];

	if (socketpair(AF_UNIX, SOCK_STREAM | SOCK_CLOEXEC, 0, fds))
		return err_set(
			e, ERR_BUSY,
			"could not start the download, because the node has too many open files; "
			"try again");
	struct download *d = mem_zero(1, sizeof *d);

	*d = (struct download){.op = op,
			       .endpoint = endpoint,
			       .fds = {fds[READER], fds[WRITER]},
			       .client_fd = trip->client_fd,
			       .trip = *trip};
	/* The client's socket may be closed before this thread ends. */
	d->trip.client_fd = fds[WRITER];
	if (op->is_live) {
		d->trip.interrupt_us =
			thread_now_us() + (int64_t)DOWNLOAD_LIVE_S * 1000000;
		d->trip.on_idle = begin_output;
		d->trip.idle_ctx = d;
	}
	d->out = fopencookie(d, "w",
			     (cookie_io_functions_t){.write = write_output});
	CHECK(d->out);
	const int rc = thread_start(&d->thread, "download", run_download, d, e);

	if (rc)
		download_close(d);
	else
		*out = d;
	return rc;
}

static void end_operation(struct download *d)
{
	(void)shutdown(d->fds[READER], SHUT_RDWR);
	thread_join(&d->thread);
}

ssize_t download_read(struct download *d, char *buf, size_t cap)
{
	struct pollfd fds[] = {{.fd = d->fds[READER], .events = POLLIN},
			       {.fd = d->client_fd, .events = POLLRDHUP}};
	int n_ready = 0;

	do
		n_ready = poll(fds, N_OF(fds), -1);
	while (n_ready < 0 && errno == EINTR);
	const ssize_t n = n_ready > 0 && fds[0].revents
				  ? recv(d->fds[READER], buf, cap, 0)
				  : -1;

	if (n > 0)
		return n;
	end_operation(d);
	return n == 0 && d->is_complete ? DOWNLOAD_END : DOWNLOAD_FAILED;
}

bool download_wait(struct download *d)
{
	char first = 0;

	return download_read(d, &first, 1) > 0;
}

const char *download_warning(const struct download *d)
{
	return d->warning;
}

void download_close(struct download *d)
{
	if (!d)
		return;
	end_operation(d);
	(void)fclose(d->out);
	(void)close(d->fds[READER]);
	(void)close(d->fds[WRITER]);
	free(d);
}
