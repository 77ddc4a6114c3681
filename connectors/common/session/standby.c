#include "connectors/common/session/standby.h"

#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "base/digest.h"
#include "base/log.h"
#include "base/thread.h"
#include "connectors/common/session/wait.h"
#include "connectors/interface/capture.h"

/* Beyond this many, the rest that would end first is cut short. */
enum { STANDBY_RESTS_MAX = 32 };

/* -- the option ------------------------------------------------------------ */
/* An IPv6 address has several colons, and needs brackets before a port. */
static bool split_standby(struct standby_option *o, const char *default_port)
{
	const char *host = o->text, *port = strchr(host, ':');
	size_t len = port ? (size_t)(port - host) : strlen(host);

	if (host[0] == '[') {
		len = strcspn(++host, "]");
		if (!host[len] || (host[len + 1] && host[len + 1] != ':'))
			return false;
		port = host[len + 1] ? host + len + 1 : NULL;
	} else if (port && strchr(port + 1, ':')) {
		len = strlen(host);
		port = NULL;
	}
	port = port ? port + 1 : default_port;
	const unsigned long number = strtoul(port, NULL, 10);

	(void)snprintf(o->host, sizeof o->host, "%.*s", (int)len, host);
	o->port = (uint16_t)number;
	return len > 0 && !strpbrk(o->text, ", ") &&
	       !port[strspn(port, "0123456789")] && number >= 1 &&
	       number <= UINT16_MAX;
}

static const char *find_option_text(const struct option_source *s,
				    const char *name)
{
	const char *text = option_find(s, name);

	return text ? text : "";
}

int standby_option_read(struct standby_option *o, const struct option_source *s,
			struct err *e)
{
	static const char *const names[] = {"standby", "host", "port",
					    "database", "user"};

	*o = (struct standby_option){0};
	const int error = option_copy(o->text, sizeof o->text, s, "standby", e);

	if (error || !o->text[0])
		return error;
	if (!split_standby(o, find_option_text(s, "port")))
		return err_set(e, ERR_INVALID,
			       "option standby must name one server; "
			       "write HOST or HOST:PORT");
	for (size_t i = 0; i < sizeof names / sizeof *names; i++) {
		const char *text = find_option_text(s, names[i]);

		o->key = digest64_seed(text, strlen(text) + 1, o->key);
	}
	return option_copy(o->database, sizeof o->database, s, "database", e);
}

/* -- resting --------------------------------------------------------------- */
struct standby_rest {
	uint64_t key;
	int64_t until_ms;
	struct err why;
};

static pthread_mutex_t rests_lock = PTHREAD_MUTEX_INITIALIZER;
static struct standby_rest rests[STANDBY_RESTS_MAX]; /* under rests_lock */

/* Returns the entry with this key, or else the one to replace. */
static struct standby_rest *find_rest(uint64_t key)
{
	struct standby_rest *oldest = &rests[0];

	for (size_t i = 0; i < STANDBY_RESTS_MAX; i++) {
		if (rests[i].key == key)
			return &rests[i];
		if (rests[i].until_ms < oldest->until_ms)
			oldest = &rests[i];
	}
	return oldest;
}

void standby_rest(const struct standby_option *o, const struct err *why)
{
	log_event(
		LOG_WARN, "standby_unusable",
		"standby=%s database=%s error=%s next=\"reading the primary instead\"",
		LOG_Q(o->text), LOG_Q(o->database), LOG_Q(why->text));
	thread_lock(&rests_lock);
	*find_rest(o->key) = (struct standby_rest){
		o->key, wait_now_ms() + STANDBY_REST_MS, *why};
	thread_unlock(&rests_lock);
}

/* why may be NULL. */
static bool is_standby_resting(const struct standby_option *o, struct err *why)
{
	thread_lock(&rests_lock);
	const struct standby_rest *rest = find_rest(o->key);
	const bool is_resting =
		rest->key == o->key && wait_now_ms() < rest->until_ms;

	if (is_resting && why)
		*why = rest->why;
	thread_unlock(&rests_lock);
	return is_resting;
}

bool standby_is_available(const struct standby_option *o)
{
	return o->text[0] && !is_standby_resting(o, NULL);
}

/* -- status ---------------------------------------------------------------- */
void standby_warn(const struct capture_callbacks *task, const char *effect,
		  const struct err *why)
{
	struct err warning = {0};

	(void)snprintf(warning.text, sizeof warning.text, "%s: %.400s", effect,
		       why->text);
	if (task->report)
		task->report(task->ctx, &warning,
			     "check the standby; capture continues");
}

void standby_report_rest(const struct standby_option *o,
			 const struct capture_callbacks *task, bool *has_warned)
{
	if (!o->text[0])
		return;
	struct err why = {0};
	const bool is_resting = is_standby_resting(o, &why);

	if (is_resting)
		standby_warn(task, "loads and verifications read the primary",
			     &why);
	else if (*has_warned && task->report)
		task->report(task->ctx, NULL, NULL);
	*has_warned = is_resting;
}
