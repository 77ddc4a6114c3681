/* `outbound`: an entry that means nothing would be passed over in silence
 * where requests are judged (connectors/common/session/reach.h). */
#include <arpa/inet.h>
#include <stdio.h>

#include "node/config/config.h"

static bool is_net(const char *text, const char *slash)
{
	char address[INET6_ADDRSTRLEN + 1];
	struct in6_addr bytes;
	int64_t bits = 0;

	snprintf(address, sizeof address, "%.*s", (int)(slash - text), text);
	if (!config_value_integer(slash + 1, &bits) || bits < 0)
		return false;
	return (inet_pton(AF_INET, address, &bytes) == 1 && bits <= 32) ||
	       (inet_pton(AF_INET6, address, &bytes) == 1 && bits <= 128);
}

static bool is_place(const char *text)
{
	char host[CONFIG_HOST_MAX], with_port[CONFIG_HOST_MAX + 8];
	const char *slash = strchr(text, '/');
	struct in6_addr bytes;
	uint16_t port = 0;

	if (slash)
		return is_net(text, slash);
	snprintf(with_port, sizeof with_port, "%s:1", text);
	return inet_pton(AF_INET6, text, &bytes) == 1 ||
	       ((config_value_address(text, host, &port) ||
		 config_value_address(with_port, host, &port)) &&
		port > 0);
}

static bool is_proxy_url(const char *url)
{
	char authority[CONFIG_HOST_MAX + 8], host[CONFIG_HOST_MAX];
	const char *at = strchr(url, '@');
	uint16_t port = 0;

	if (strncmp(url, "http://", 7) != 0 && strncmp(url, "https://", 8) != 0)
		return false;
	const char *rest = strstr(url, "://") + 3;
	const char *end = rest + strcspn(rest, "/?# ");

	if (*end && strcmp(end, "/") != 0)
		return false;
	rest = at ? at + 1 : rest;
	(void)snprintf(authority, sizeof authority, "%.*s", (int)(end - rest),
		       rest);
	return config_value_address(authority, host, &port) && port > 0;
}

static void check_proxy(const struct node_config *cfg,
			struct config_problems *problems)
{
	struct config_setting *s =
		config_settings_find(&cfg->settings, "outbound.proxy");

	/* --print-config shows the settings. */
	if (strchr(cfg->outbound.proxy, '@'))
		s->value = "(withheld)";
	if (is_proxy_url(cfg->outbound.proxy))
		return;
	config_problem_add(problems, s->place, PROBLEM_BAD_VALUE,
			   "outbound.proxy is not a valid URL");
	config_problem_note(
		problems,
		"write http://HOST:PORT, and percent-encode a user and password");
}

static bool is_valid_entry(const struct config_setting *s)
{
	if (strcmp(s->path, "outbound.no_proxy.*") == 0)
		return s->value[0] == '.' ? !strpbrk(s->value, ":/") &&
						    is_place(s->value + 1)
					  : is_place(s->value);
	return strcmp(s->path, "outbound.allow.*") != 0 || is_place(s->value);
}

void node_config_check_outbound(const struct node_config *cfg,
				struct config_problems *problems)
{
	if (cfg->outbound.proxy)
		check_proxy(cfg, problems);
	for (const struct config_setting *s = cfg->settings.first; s;
	     s = s->next) {
		if (!s->value || is_valid_entry(s))
			continue;
		config_problem_add(problems, s->place, PROBLEM_BAD_VALUE,
				   "'%.64s' is not a valid host or network",
				   s->value);
		config_problem_note(problems,
				    "write HOST, HOST:PORT or ADDRESS/BITS, "
				    "such as 127.0.0.1, erp:8080, 10.1.0.0/16");
	}
}
