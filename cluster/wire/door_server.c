/* The node's side of the door: opening and closing, and the thread that accepts
 * clients, identifies and greets them, and then passes them to the owner's
 * loop. It holds the lock only between calls to the system. */
#include "cluster/wire/door_server.h"

#include <errno.h>
#include <poll.h>
#include <stdlib.h>
#include <string.h>
#include <sys/eventfd.h>
#include <sys/socket.h>
#include <sys/stat.h>
#include <unistd.h>

#include "cluster/wire/door_port.h"
#include "cluster/wire/wire_ssl.h"

/* New clients, before the others get their turn. */
enum { TURN_MAX = 16 };
/* Without file descriptors: others may give some back meanwhile. */
enum { PAUSE_US = 20000, US_PER_MS = 1000 };
enum { AT_WAKE, AT_IPC, AT_REMOTE, AT_CLIENTS };

/* What one turn waits for. */
struct door_watch {
	struct pollfd fds[AT_CLIENTS + LIMIT_DOOR_CLIENTS];
	struct door_conn *conns[AT_CLIENTS + LIMIT_DOOR_CLIENTS];
	size_t n;
	int64_t until_us, pause_until_us;
};

/* -- clients come and go --------------------------------------------------- */
/* Under lock. NULL: there is no room for him. */
static struct door_conn *place_for(struct door *d, const struct door_line *l)
{
	struct door_conn *place = NULL;
	bool is_stranger = door_user_caller(d, l).is_stranger;
	size_t n_strangers = 0;
	const size_t n_places =
		LIMIT_DOOR_CLIENTS -
		(l->caller.kind == CALLER_USER ? 0 : LIMIT_DOOR_LOCAL);

	for (size_t i = n_places; i-- > 0;) {
		const struct door_line *other = d->conns[i].line;

		if (!other)
			place = &d->conns[i];
		else if (is_stranger && other->caller.kind == CALLER_USER)
			n_strangers += door_user_caller(d, other).is_stranger;
	}
	return n_strangers < LIMIT_DOOR_STRANGERS ? place : NULL;
}

static struct door_line *new_remote_line(struct door *d, int fd)
{
	thread_lock(&d->lock);
	SSL *ssl = d->tls.context ? wire_ssl_server(d->tls.context) : NULL;
	thread_unlock(&d->lock);
	return door_line_new_remote(fd, ssl);
}

static void let_in(struct door *d, struct door_line *l)
{
	thread_lock(&d->lock);
	struct door_conn *c = place_for(d, l);
	if (c)
		c->line = l;
	thread_unlock(&d->lock);
	if (!c)
		door_line_free(l);
}

static void accept_clients(struct door *d, struct door_watch *w, int port_fd)
{
	for (int i = 0; i < TURN_MAX; i++) {
		int fd = accept4(port_fd, NULL, NULL,
				 SOCK_NONBLOCK | SOCK_CLOEXEC);

		if (fd < 0) {
			if (errno != EAGAIN && errno != ECONNABORTED)
				w->pause_until_us = thread_now_us() + PAUSE_US;
			return;
		}
		struct door_line *l = port_fd == d->ipc_fd
					      ? door_line_new_local(fd)
					      : new_remote_line(d, fd);
		if (l)
			let_in(d, l);
	}
}

static void greet_client(struct door *d, struct door_conn *c)
{
	struct door_line *l = c->line;

	door_line_begin_round(l);
	const enum line_step step = door_line_greet(l);
	const bool is_lost = step == LINE_BROKEN ||
			     door_line_write(l) == LINE_BROKEN ||
			     door_line_deadline_us(l) <= thread_now_us();

	thread_lock(&d->lock);
	d->n_auth_failures += step == LINE_UNBELIEVED;
	if (is_lost)
		c->line = NULL;
	else
		c->is_open = step == LINE_DONE;
	thread_unlock(&d->lock);
	if (is_lost)
		door_line_free(l);
	else if (step == LINE_DONE)
		CHECK(uv_async_send(&d->admitted) == 0);
}

/* -- the thread ------------------------------------------------------------ */
static void watch_conn(struct door_watch *w, struct door_conn *c)
{
	const int64_t until_us = door_line_deadline_us(c->line);

	w->conns[w->n] = c;
	w->fds[w->n++] = (struct pollfd){.fd = c->line->socket.fd,
					 .events = door_line_wants_room(c->line)
							   ? POLLIN | POLLOUT
							   : POLLIN};
	if (until_us < w->until_us)
		w->until_us = until_us;
}

/* False: the door closes. */
static bool fill_watch(struct door *d, struct door_watch *w, int64_t now_us)
{
	bool is_pausing = now_us < w->pause_until_us;

	w->fds[AT_WAKE] = (struct pollfd){d->wake_fd, POLLIN, 0};
	w->fds[AT_IPC] =
		(struct pollfd){is_pausing ? -1 : d->ipc_fd, POLLIN, 0};
	w->fds[AT_REMOTE] =
		(struct pollfd){is_pausing ? -1 : d->remote_fd, POLLIN, 0};
	w->n = AT_CLIENTS;
	w->until_us = is_pausing ? w->pause_until_us : INT64_MAX;
	thread_lock(&d->lock);
	for (size_t i = 0; i < LIMIT_DOOR_CLIENTS; i++)
		if (d->conns[i].line && !d->conns[i].is_open)
			watch_conn(w, &d->conns[i]);
	bool is_open = !d->is_closed;
	thread_unlock(&d->lock);
	return is_open;
}

static bool make_turn(struct door *d, struct door_watch *w)
{
	int64_t now_us = thread_now_us();

	if (!fill_watch(d, w, now_us))
		return false;
	int wait_ms = w->until_us == INT64_MAX ? -1
		      : w->until_us <= now_us
			      ? 0
			      : (int)((w->until_us - now_us) / US_PER_MS) + 1;
	if (poll(w->fds, w->n, wait_ms) < 0)
		return true;
	now_us = thread_now_us();
	for (size_t i = AT_CLIENTS; i < w->n; i++)
		if (w->fds[i].revents ||
		    door_line_deadline_us(w->conns[i]->line) <= now_us)
			greet_client(d, w->conns[i]);
	for (size_t i = AT_IPC; i < AT_CLIENTS; i++)
		if (w->fds[i].revents)
			accept_clients(d, w, w->fds[i].fd);
	return true;
}

static void *door_main(void *arg)
{
	struct door *d = arg;
	struct door_watch w = {0};

	while (make_turn(d, &w))
		;
	return NULL;
}

/* -- the owner ------------------------------------------------------------- */
uint64_t door_auth_failures(struct door *d)
{
	thread_lock(&d->lock);
	uint64_t n = d->n_auth_failures;
	thread_unlock(&d->lock);
	return n;
}

int64_t door_tls_until_s(struct door *d)
{
	thread_lock(&d->lock);
	int64_t until_s = d->tls.until_s;
	thread_unlock(&d->lock);
	return until_s;
}

int door_reload_tls(struct door *d, const struct wire_tls *tls, struct err *e)
{
	struct door_tls new;

	thread_lock(&d->lock);
	bool has_tls = d->tls.context != NULL;
	thread_unlock(&d->lock);
	if (!has_tls)
		return 0;
	int rc = door_tls_open(&new, tls, e);
	if (rc)
		return rc;
	thread_lock(&d->lock);
	struct door_tls old = d->tls;
	d->tls = new;
	thread_unlock(&d->lock);
	door_tls_close(&old);
	return 0;
}

static struct door *new_door(const struct door_config *cfg)
{
	struct door *d = mem_zero(1, sizeof *d);

	d->owner = cfg->owner;
	d->ipc_fd = d->remote_fd = d->wake_fd = -1;
	d->parked_tail = &d->parked;
	door_conns_open(d, cfg->loop);
	CHECK(pthread_mutex_init(&d->lock, NULL) == 0);
	for (size_t i = 0; i < DOOR_SLOTS; i++) {
		d->slots[i].door = d;
		d->slots[i].is_aside = i >= LIMIT_DOOR_REQUESTS;
		door_slot_free(&d->slots[i]);
	}
	return d;
}

static int open_ipc(struct door *d, const char *path, struct err *e)
{
	struct stat st;

	if (door_port_open_local(path, &d->ipc_fd, e))
		return e->code;
	d->ipc_path = mem_strdup(path);
	d->ipc_group = stat(path, &st) == 0 ? st.st_gid : getegid();
	return 0;
}

static int open_parts(struct door *d, const struct door_config *cfg,
		      struct err *e)
{
	d->wake_fd = eventfd(0, EFD_NONBLOCK | EFD_CLOEXEC);
	if (d->wake_fd < 0)
		return err_set(
			e, ERR_SYSTEM,
			"eventfd: %s; check the limit on open files (LimitNOFILE)",
			strerror(errno));
	if (cfg->ipc_path && open_ipc(d, cfg->ipc_path, e))
		return e->code;
	if (cfg->remote_host &&
	    ((cfg->tls.ca_file && door_tls_open(&d->tls, &cfg->tls, e)) ||
	     door_port_open_remote(cfg, &d->remote_fd, e)))
		return e->code;
	return thread_start(&d->thread, "door", door_main, d, e);
}

int door_open(struct door **out, const struct door_config *cfg, struct err *e)
{
	struct door *d = new_door(cfg);
	struct err unread;
	int rc = open_parts(d, cfg, e ? e : &unread);

	if (rc) {
		door_close(d);
		return rc;
	}
	*out = d;
	return 0;
}

void door_close(struct door *d)
{
	if (!d)
		return;
	if (d->ipc_path)
		(void)unlink(d->ipc_path);
	thread_lock(&d->lock);
	d->is_closed = true;
	thread_unlock(&d->lock);
	if (d->wake_fd >= 0)
		CHECK(eventfd_write(d->wake_fd, 1) == 0);
	thread_join(&d->thread);
	const int fds[] = {d->ipc_fd, d->remote_fd, d->wake_fd};
	for (size_t i = 0; i < sizeof(fds) / sizeof(fds[0]); i++)
		if (fds[i] >= 0)
			close(fds[i]);
	door_tls_close(&d->tls);
	free(d->ipc_path);
	door_conns_close(d);
}
