#include "connectors/redis/session.h"

#include <inttypes.h>
#include <stdio.h>

/* No command of ours has a longer answer. */
enum { ANSWER_BYTES_MAX = 1 << 20, NUMBER_BYTES = 32, TOLD_BYTES = 200 };

#define NO_CLUSTER                                                                                              \
	"Redis Cluster is not supported because the streams and the checkpoint must be updated in one script; " \
	"use a single server, optionally with replicas"
#define LOG_IN "check the options user and password"

static const struct refusal {
	const char *begin;
	int code;
	const char *way_out;
} refusals[] = {
	{"OOM", ERR_BUSY,
	 "raise the server's maxmemory, or lower the option keep"},
	{"LOADING", ERR_BUSY,
	 "writing resumes when the server has loaded its data"},
	{"READONLY", ERR_BUSY, "this is a replica; set host to the primary"},
	{"MASTERDOWN", ERR_BUSY, "set host to the primary"},
	{"MISCONF", ERR_BUSY,
	 "the server cannot write to its disk; check its log"},
	{"NOREPLICAS", ERR_BUSY,
	 "writing resumes when the server's replicas are back"},
	{"BUSY", ERR_BUSY, "writing resumes when that script ends"},
	{"NOAUTH", ERR_PERMISSION, LOG_IN},
	{"WRONGPASS", ERR_PERMISSION, LOG_IN},
	{"ERR AUTH", ERR_PERMISSION, LOG_IN},
	{"DENIED", ERR_PERMISSION, "set a password on the server"},
	{"NOPERM", ERR_PERMISSION,
	 "see docs/connectors/redis.md for the required permissions"},
	{"ERR The user executing", ERR_PERMISSION,
	 "see docs/connectors/redis.md for the required permissions"},
	{"WRONGTYPE", ERR_INVALID,
	 "delete that key, or change the option stream"},
	{"ERR DB index", ERR_INVALID, "change the option database"},
	{"ERR SELECT", ERR_INVALID, NO_CLUSTER},
	{"MOVED", ERR_INVALID, NO_CLUSTER},
	{"CROSSSLOT", ERR_INVALID, NO_CLUSTER},
	{"CLUSTERDOWN", ERR_INVALID, NO_CLUSTER},
	{"ERR The ID specified", ERR_BUSY,
	 "another client writes to the stream, so Synod continues after its entries"},
	/* These two are said by our scripts. */
	{"FENCED", ERR_FENCED, "the new owner continues"},
	{"CHANGED", ERR_BUSY, "Synod continues from the stored checkpoint"},
	{"", ERR_SYSTEM, "check the server's log"},
};

void redis_words_add(struct redis_words *w, struct bytes word)
{
	char head[NUMBER_BYTES];
	const int len = snprintf(head, sizeof head, "$%zu\r\n", word.len);

	value_buf_put(&w->buf, head, (size_t)len);
	value_buf_put(&w->buf, word.data, word.len);
	value_buf_put(&w->buf, "\r\n", 2);
	w->n++;
}

void redis_words_text(struct redis_words *w, const char *word)
{
	redis_words_add(w, bytes_of_text(word));
}

void redis_words_number(struct redis_words *w, uint64_t n)
{
	char text[NUMBER_BYTES];

	snprintf(text, sizeof text, "%" PRIu64, n);
	redis_words_text(w, text);
}

static bool begins_with(struct bytes text, const char *begin)
{
	return text.len >= strlen(begin) &&
	       memcmp(text.data, begin, strlen(begin)) == 0;
}

/* Of a command that it does not know a server repeats the words, and one of
 * them may be the password. */
static int refuse(const struct redis_link *l, const char *command,
		  struct bytes text, struct err *e)
{
	const struct refusal *r = refusals;

	if (begins_with(text, "ERR unknown command"))
		return err_set(
			e, ERR_INVALID,
			"%s does not support the command %s; "
			"use a newer server, and check that the command is not renamed",
			socket_name(l->socket), command);
	while (!begins_with(text, r->begin))
		r++;
	return err_set(e, r->code, "%s: %.*s: %s", socket_name(l->socket),
		       (int)(text.len < TOLD_BYTES ? text.len : TOLD_BYTES),
		       (const char *)text.data, r->way_out);
}

static int send_command(struct redis_link *l, const char *const *texts,
			const struct redis_words *more, struct err *e)
{
	struct redis_words w = {0};
	char head[NUMBER_BYTES];
	size_t n = 0;

	while (texts[n])
		n++;
	snprintf(head, sizeof head, "*%zu\r\n", n + (more ? more->n : 0));
	value_buf_put(&w.buf, head, strlen(head));
	for (size_t i = 0; i < n; i++)
		redis_words_text(&w, texts[i]);
	int rc = socket_send(l->socket, value_buf_view(&w.buf), e);
	explicit_bzero(w.buf.data, w.buf.len);
	value_buf_free(&w.buf);
	if (rc == 0 && more)
		rc = socket_send(l->socket, value_buf_view(&more->buf), e);
	return rc;
}

static int receive_answer(struct redis_link *l, struct err *e)
{
	const int64_t until_ms = wait_now_ms() + CONNECTOR_CALL_MS;
	const char *name = socket_name(l->socket);

	for (l->in.len = 0;;) {
		struct bytes rest = value_buf_view(&l->in);
		int rc = resp_decode_whole(&rest);

		if (rc > 0)
			return 0;
		if (rc < 0 || l->in.len > ANSWER_BYTES_MAX)
			return err_set(
				e, ERR_NETWORK,
				"%s did not respond with the Redis protocol; "
				"check the options port and tls",
				name);
		const int64_t left_ms = until_ms - wait_now_ms();
		rc = left_ms > 0 ? socket_receive(l->socket, left_ms, &l->in, e)
				 : 0;
		if (rc <= 0)
			return rc ? rc
				  : err_set(e, ERR_TIMEOUT,
					    "%s has not responded for %d s",
					    name, CONNECTOR_CALL_MS / 1000);
	}
}

int redis_link_ask(struct redis_link *l, const char *const *texts,
		   const struct redis_words *more, struct err *e)
{
	struct resp_item first;

	l->rest = (struct bytes){0};
	if (l->is_broken)
		return err_set(e, ERR_NETWORK, "%s: the connection was lost",
			       socket_name(l->socket));
	int rc = send_command(l, texts, more, e);
	if (rc || (rc = receive_answer(l, e))) {
		l->is_broken = true;
		return rc;
	}
	struct bytes answer = l->rest = value_buf_view(&l->in);
	return resp_decode(&answer, &first) == 1 && first.kind == RESP_ERROR
		       ? refuse(l, texts[0], first.text, e)
		       : 0;
}

struct bytes redis_link_next(struct redis_link *l)
{
	for (struct resp_item item; resp_decode(&l->rest, &item) == 1;)
		if (item.kind != RESP_LIST)
			return item.text;
	return bytes_of_text("");
}

static void copy_line(struct bytes text, char out[REDIS_WORD_BYTES])
{
	snprintf(out, REDIS_WORD_BYTES, "%.*s", (int)text.len,
		 (const char *)text.data);
	out[strcspn(out, "\r\n")] = 0;
}

void redis_link_info(struct redis_link *l, const char *name,
		     char out[REDIS_WORD_BYTES])
{
	char label[REDIS_WORD_BYTES];
	const size_t len = (size_t)snprintf(label, sizeof label, "\n%s:", name);

	out[0] = 0;
	if (redis_link_ask(l, (const char *[]){"INFO", NULL}, NULL, NULL))
		return;
	const struct bytes all = redis_link_next(l);
	const uint8_t *at = memmem(all.data, all.len, label, len);
	if (at)
		copy_line(
			(struct bytes){at + len,
				       all.len - len - (size_t)(at - all.data)},
			out);
}

void redis_link_setting(struct redis_link *l, const char *name,
			char out[REDIS_WORD_BYTES])
{
	out[0] = 0;
	if (redis_link_ask(l, (const char *[]){"CONFIG", "GET", name, NULL},
			   NULL, NULL))
		return;
	redis_link_next(l);
	copy_line(redis_link_next(l), out);
}

static int log_in(struct redis_link *l, const struct option_source *options,
		  struct err *e)
{
	const char *user = option_find(options, "user");
	char *password = NULL;
	int rc = option_secret(options, "password", &password, e);

	if (rc == 0 && (user || password)) {
		const char *word = password ? password : "";
		const char *const texts[] = {"AUTH", user ? user : word,
					     user ? word : NULL, NULL};

		rc = redis_link_ask(l, texts, NULL, e);
	}
	option_wipe(password);
	return rc;
}

int redis_link_open(struct redis_link *l, const struct option_source *options,
		    struct err *e)
{
	const char *const choose[] = {"SELECT",
				      option_find(options, "database"), NULL};
	char word[REDIS_WORD_BYTES];
	int rc;

	*l = (struct redis_link){0};
	if ((rc = wait_bell_open(&l->bell, e)) ||
	    (rc = socket_open(options, &l->bell, &l->socket, e)) ||
	    (rc = log_in(l, options, e)) ||
	    (rc = redis_link_ask(l, (const char *[]){"PING", NULL}, NULL, e)))
		return rc;
	redis_link_info(l, "cluster_enabled", word);
	if (strcmp(word, "1") == 0)
		return err_set(e, ERR_INVALID, "%s: " NO_CLUSTER,
			       socket_name(l->socket));
	return strcmp(choose[1], "0") != 0 ? redis_link_ask(l, choose, NULL, e)
					   : 0;
}

void redis_link_close(struct redis_link *l)
{
	socket_close(l->socket);
	wait_bell_close(&l->bell);
	value_buf_free(&l->in);
	*l = (struct redis_link){0};
}
