#include "node/ctl/redirect.h"

#include <ctype.h>
#include <errno.h>
#include <netinet/in.h>
#include <poll.h>
#include <stdlib.h>
#include <string.h>
#include <sys/socket.h>
#include <time.h>
#include <unistd.h>

#include "base/phrase.h"

enum { POLL_MAX_MS = 1000 };

/* -- the query ------------------------------------------------------------- */
/* Copies the decoded value; control characters become spaces. */
static void decode_value(const char *at, size_t len, char *out, size_t cap)
{
	size_t n = 0;

	for (size_t i = 0; i < len && n + 1 < cap; i++) {
		int byte = at[i] == '+' ? ' ' : (uint8_t)at[i];

		if (byte == '%' && i + 2 < len &&
		    isxdigit((uint8_t)at[i + 1]) &&
		    isxdigit((uint8_t)at[i + 2])) {
			const char hex[] = {at[i + 1], at[i + 2], '\0'};

			byte = (int)strtol(hex, NULL, 16);
			i += 2;
		}
		out[n++] = (char)(iscntrl(byte) ? ' ' : byte);
	}
	out[n] = '\0';
}

/* line is a URL or an HTTP request line. False: the value is absent or empty.
 */
static bool find_parameter(const char *line, const char *name, char *out,
			   size_t cap)
{
	const size_t name_len = strlen(name);

	out[0] = '\0';
	for (const char *at = strchr(line, '?');
	     at && *at && strchr("?&", *at);) {
		const size_t len = strcspn(++at, "&# \t\r\n");

		if (len > name_len && !strncmp(at, name, name_len) &&
		    at[name_len] == '=')
			decode_value(at + name_len + 1, len - name_len - 1, out,
				     cap);
		at += len;
	}
	return out[0] != '\0';
}

/* False: it is not the redirect of this login. */
static bool take_redirect(struct redirect *r, const char *line)
{
	char text[CTL_LINE_MAX];

	if (r->is_received ||
	    !find_parameter(line, "state", text, sizeof text) ||
	    strcmp(text, r->state) != 0)
		return false;
	if (!find_parameter(line, "error", r->error, sizeof r->error))
		r->is_received =
			find_parameter(line, "code", r->code, sizeof r->code);
	else if (find_parameter(line, "error_description", text, sizeof text))
		phrase_add(r->error, sizeof r->error, " (%.200s)", text);
	r->is_received = r->is_received || r->error[0];
	return r->is_received;
}

/* -- sources --------------------------------------------------------------- */
/* False: the source has ended, or its buffer is full. */
static bool read_source(struct redirect_source *s)
{
	const ssize_t n =
		read(s->fd, s->line + s->len, sizeof s->line - 1 - s->len);

	s->len += n > 0 ? (size_t)n : 0;
	s->line[s->len] = '\0';
	return (n > 0 && s->len < sizeof s->line - 1) ||
	       (n < 0 && (errno == EINTR || errno == EAGAIN));
}

static void read_pasted(struct redirect *r)
{
	struct redirect_source *s = &r->input;
	const bool is_open = read_source(s);

	while (s->len && !r->is_received) {
		char *end = memchr(s->line, '\n', s->len);
		const size_t len = end ? (size_t)(end - s->line) + 1 : s->len;

		if (!end && is_open)
			break;
		if (end)
			*end = '\0';
		if (s->line[strspn(s->line, " \r")] &&
		    !take_redirect(r, s->line))
			ctl_note(
				r->ctl,
				"that URL is not from this login; "
				"paste the whole URL, with its code and state");
		s->len -= len;
		memmove(s->line, s->line + len, s->len + 1);
	}
	if (!is_open)
		s->fd = -1;
}

static void close_peer(struct redirect_source *s)
{
	if (s->fd >= 0)
		close(s->fd);
	s->fd = -1;
	s->len = 0;
}

static void read_peer(struct redirect *r, struct redirect_source *s)
{
	char response[CTL_LINE_MAX] = "";

	/* Closing before the end of the headers would reset the connection. */
	if (read_source(s) && !strstr(s->line, "\r\n\r\n"))
		return;
	s->line[strcspn(s->line, "\r\n")] = '\0';
	const bool is_ours = take_redirect(r, s->line);

	phrase_add(
		response, sizeof response,
		"HTTP/1.1 %s\r\nContent-Type: text/plain\r\n"
		"Cache-Control: no-store\r\nConnection: close\r\n\r\n%s\n",
		is_ours ? "200 OK" : "400 Bad Request",
		is_ours ? "You can close this page. The result is in the terminal."
			: "This is not the login that synodctl is waiting for. "
			  "Open the URL that it printed.");
	(void)send(s->fd, response, strlen(response), MSG_NOSIGNAL);
	close_peer(s);
}

static void accept_peer(struct redirect *r)
{
	const int fd =
		accept4(r->listen_fd, NULL, NULL, SOCK_CLOEXEC | SOCK_NONBLOCK);

	if (fd < 0)
		return;
	struct redirect_source *s = &r->peers[r->n_accepted++ % REDIRECT_PEERS];

	close_peer(s);
	s->fd = fd;
}

/* 0: the URL is not plain HTTP on this host. */
static uint16_t loopback_port(const char *url)
{
	static const char *const starts[] = {"http://localhost:",
					     "http://127.0.0.1:"};

	for (size_t i = 0; i < N_OF(starts); i++) {
		if (strncmp(url, starts[i], strlen(starts[i])) != 0)
			continue;
		const unsigned long port =
			strtoul(url + strlen(starts[i]), NULL, 10);

		return port <= UINT16_MAX ? (uint16_t)port : 0;
	}
	return 0;
}

static int listen_on_loopback(struct ctl *c, uint16_t port)
{
	const struct sockaddr_in at = {.sin_family = AF_INET,
				       .sin_port = htons(port),
				       .sin_addr = {htonl(INADDR_LOOPBACK)}};
	const int fd =
		socket(AF_INET, SOCK_STREAM | SOCK_CLOEXEC | SOCK_NONBLOCK, 0);
	const int on = 1;

	if (fd >= 0 &&
	    !setsockopt(fd, SOL_SOCKET, SO_REUSEADDR, &on, sizeof on) &&
	    !bind(fd, (const struct sockaddr *)&at, sizeof at) &&
	    !listen(fd, REDIRECT_PEERS))
		return fd;
	ctl_note(c, "could not listen on 127.0.0.1:%u for the redirect: %s",
		 port, strerror(errno));
	if (fd >= 0)
		close(fd);
	return -1;
}

/* -- the whole ------------------------------------------------------------- */
struct redirect *redirect_open(struct ctl *c, const char *url,
			       const char *state)
{
	struct redirect *r = mem_zero(1, sizeof *r);
	const uint16_t port = loopback_port(url);

	r->ctl = c;
	r->state = state;
	r->input.fd = c->world->in_fd;
	for (size_t i = 0; i < REDIRECT_PEERS; i++)
		r->peers[i].fd = -1;
	r->listen_fd = port ? listen_on_loopback(c, port) : -1;
	return r;
}

static int64_t redirect_now_ms(void)
{
	struct timespec t;

	clock_gettime(CLOCK_MONOTONIC, &t);
	return (int64_t)t.tv_sec * 1000 + t.tv_nsec / 1000000;
}

static void poll_sources(struct redirect *r, int wait_ms)
{
	struct pollfd fds[REDIRECT_PEERS + 2] = {
		[REDIRECT_PEERS] = {.fd = r->input.fd, .events = POLLIN},
		{.fd = r->listen_fd, .events = POLLIN}};

	for (size_t i = 0; i < REDIRECT_PEERS; i++)
		fds[i] =
			(struct pollfd){.fd = r->peers[i].fd, .events = POLLIN};
	if (poll(fds, N_OF(fds), wait_ms) <= 0)
		return;
	for (size_t i = 0; i < REDIRECT_PEERS; i++)
		if (fds[i].revents)
			read_peer(r, &r->peers[i]);
	if (fds[REDIRECT_PEERS].revents)
		read_pasted(r);
	if (fds[REDIRECT_PEERS + 1].revents)
		accept_peer(r);
}

int redirect_wait(struct redirect *r, int64_t wait_ms)
{
	const int64_t until_ms = redirect_now_ms() + wait_ms;

	while (!r->is_received) {
		const int64_t left_ms = until_ms - redirect_now_ms();

		if (r->input.fd < 0 && r->listen_fd < 0)
			return ctl_error(
				r->ctl, ERR_INVALID, r->ctl->line,
				"standard input ended before the redirect URL; "
				"nothing was stored, so run the command again");
		if (left_ms <= 0)
			return ctl_error(
				r->ctl, ERR_REFUSED, r->ctl->line,
				"access was not granted within --wait; "
				"nothing was stored, so run the command again");
		poll_sources(r, left_ms < POLL_MAX_MS ? (int)left_ms
						      : POLL_MAX_MS);
	}
	return 0;
}

void redirect_close(struct redirect *r)
{
	for (size_t i = 0; i < REDIRECT_PEERS; i++)
		close_peer(&r->peers[i]);
	if (r->listen_fd >= 0)
		close(r->listen_fd);
	explicit_bzero(r, sizeof *r);
	free(r);
}
