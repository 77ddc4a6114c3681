/* Validates `retry`, `breaker` and `alerts`, including their webhooks. */
#include <string.h>

#include "node/define/parse/internal.h"

enum { URL_MAX = 2048 };

static const char secret_prefix[] = "secret://";

/* Returns the text after the prefix, or NULL if it does not start with it. */
static const char *after_prefix(const char *text, const char *prefix)
{
	return strncmp(text, prefix, strlen(prefix)) == 0
		       ? text + strlen(prefix)
		       : NULL;
}

static void report_plain_secret(const struct yaml_node *node, const char *what,
				struct config_problems *problems)
{
	config_problem_add(problems, node->place, PROBLEM_SECRET,
			   "%s must not be written in plain text", what);
	config_problem_note(
		problems,
		"write secret://NAME, and store the value with synodctl secret set NAME");
	config_problems_hide(problems, node->place, node->end);
}

/* Validates a secret reference. Returns false if the text is not one. */
static bool check_reference(const struct yaml_node *node,
			    struct config_problems *problems)
{
	const char *name = after_prefix(node->text, secret_prefix);

	if (name && !config_value_name(name)) {
		config_problem_add(problems, node->place, PROBLEM_BAD_VALUE,
				   "the secret has no name, or an invalid one");
		config_problem_note(
			problems,
			"write secret://NAME, where NAME has letters, digits, '-', '_' and '.'");
	}
	return name != NULL;
}

static bool is_printable(const char *text)
{
	for (; *text; text++)
		if ((uint8_t)*text <= ' ' || *text == 0x7f)
			return false;
	return true;
}

static void check_url(const struct yaml_node *node,
		      struct config_problems *problems)
{
	const char *host = after_prefix(node->text, "https://");

	if (check_reference(node, problems))
		return;
	if (!host)
		host = after_prefix(node->text, "http://");
	const size_t host_len = host ? strcspn(host, "/?#") : 0;

	if (host_len && memchr(host, '@', host_len)) {
		report_plain_secret(node, "a URL with credentials", problems);
	} else if (!host_len || node->len > URL_MAX ||
		   !is_printable(node->text)) {
		config_problem_add(problems, node->place, PROBLEM_BAD_VALUE,
				   "the webhook does not have a valid URL");
		config_problem_note(
			problems,
			"write https://HOST/PATH, without spaces and in at most %d bytes, or secret://NAME",
			URL_MAX);
	}
}

static void check_webhook(const struct define_webhook *w,
			  struct config_problems *problems)
{
	if (w->plain)
		check_url(w->key->value, problems);
	else if (w->url)
		check_url(w->url_key->value, problems);
	else if (w->key && !w->url_key && w->key->value &&
		 w->key->value->kind == TREE_MAPPING)
		config_problem_add(problems, w->key->place, PROBLEM_MISSING_KEY,
				   "'webhook.url' is missing");
	if (w->secret && !check_reference(w->secret_key->value, problems))
		report_plain_secret(w->secret_key->value, "'secret'", problems);
}

static void check_alerts(const struct define_alerts *a,
			 struct config_problems *problems)
{
	const struct {
		const char *name;
		int64_t warn, crit;
	} pairs[] = {{"lag", a->lag_warn_ms, a->lag_crit_ms},
		     {"dlq", a->dlq_warn, a->dlq_crit},
		     {"failing", a->failing_warn_ms, a->failing_crit_ms}};
	bool has_threshold = false;

	for (size_t i = 0; i < sizeof pairs / sizeof *pairs; i++) {
		has_threshold |= pairs[i].warn || pairs[i].crit;
		if (!pairs[i].crit || pairs[i].warn <= pairs[i].crit)
			continue;
		config_problem_add(
			problems, a->key->place, PROBLEM_CONFLICT,
			"'%s_crit' would be reached before '%s_warn'",
			pairs[i].name, pairs[i].name);
		config_problem_note(problems,
				    "raise the one or lower the other");
	}
	if (!has_threshold) {
		config_problem_add(problems, a->key->place, PROBLEM_MISSING_KEY,
				   "'alerts' has no threshold");
		config_problem_note(
			problems,
			"add one, such as lag_warn: 30s or dlq_warn: 1");
	}
	check_webhook(&a->webhook, problems);
}

void parse_breaker(const struct define_sync *s,
		   struct config_problems *problems)
{
	if (s->retry.key && s->retry.first_ms > s->retry.max_ms)
		define_report_conflict(problems, s->retry.key,
				       "'first' is longer than 'max'",
				       "raise 'max', which is 15s by default");
	check_webhook(&s->breaker.webhook, problems);
	if (s->alerts.key)
		check_alerts(&s->alerts, problems);
}
