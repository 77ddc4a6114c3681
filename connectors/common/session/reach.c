#include "connectors/common/session/reach.h"

#include <arpa/inet.h>
#include <stdio.h>
#include <stdlib.h>
#include <strings.h>

enum { NAME_MAX_BYTES = 256 };

struct address {
	size_t len; /* 4 or 16; 0: it is none */
	uint8_t bytes[16];
};

static const struct {
	const char *net, *what;
} closed[] = {
	{"169.254.169.254", "a metadata address"},
	{"100.100.100.200", "a metadata address"},
	{"168.63.129.16", "a metadata address"},
	{"192.0.0.192", "a metadata address"},
	{"fd00:ec2::/32", "a metadata address"},
	{"fd20:ce::254", "a metadata address"},
	{"127.0.0.0/8", "a loopback address"},
	{"::1", "a loopback address"},
	{"169.254.0.0/16", "a link-local address"},
	{"fe80::/10", "a link-local address"},
	{"0.0.0.0/8", "an unspecified address"},
	{"::", "an unspecified address"},
	{"224.0.0.0/4", "a multicast address"},
	{"255.255.255.255", "a multicast address"},
	{"ff00::/8", "a multicast address"},
	{"::ffff:0:0/96", "an IPv4 address in IPv6 notation"},
	{"::ffff:0:0:0/96", "an IPv4 address in IPv6 notation"},
	{"::/96", "an IPv4 address in IPv6 notation"},
};

/* Without brackets, and without the dot that may end a name. */
static void bare(const char *host, size_t len, char out[NAME_MAX_BYTES])
{
	if (len >= 2 && host[0] == '[' && host[len - 1] == ']') {
		host++;
		len -= 2;
	} else if (len && host[len - 1] == '.') {
		len--;
	}
	snprintf(out, NAME_MAX_BYTES, "%.*s", (int)len, host);
}

static struct address address_of(const char *text, size_t len)
{
	char name[NAME_MAX_BYTES];
	struct address a = {0};

	bare(text, len, name);
	if (inet_pton(AF_INET, name, a.bytes) == 1)
		a.len = 4;
	else if (inet_pton(AF_INET6, name, a.bytes) == 1)
		a.len = 16;
	return a;
}

/* net: "ADDRESS" or "ADDRESS/BITS". */
static bool is_within(const struct address *a, const char *net)
{
	size_t len = strcspn(net, "/");
	struct address base = address_of(net, len);
	size_t bits = 8 * base.len;
	char *end = NULL;

	if (net[len])
		bits = strtoul(net + len + 1, &end, 10);
	if (!a->len || base.len != a->len || bits > 8 * base.len ||
	    (end && (*end || end == net + len + 1)))
		return false;
	for (size_t i = 0; i < bits; i++)
		if ((a->bytes[i / 8] ^ base.bytes[i / 8]) & (0x80 >> i % 8))
			return false;
	return true;
}

static const char *closed_address(struct address a)
{
	/* A gateway takes these to the IPv4 address that they hold. */
	size_t at = is_within(&a, "2002::/16") ? 2 : 0;

	if (is_within(&a, "64:ff9b::/96") || is_within(&a, "64:ff9b:1::/48"))
		at = 12;
	if (at) {
		memmove(a.bytes, a.bytes + at, 4);
		a.len = 4;
	}
	for (size_t i = 0; i < sizeof closed / sizeof *closed; i++)
		if (is_within(&a, closed[i].net))
			return closed[i].what;
	return NULL;
}

static const char *closed_name(const char *name)
{
	const char *last = strrchr(name, '.');
	struct in_addr odd;

	if (!strcasecmp(last ? last + 1 : name, "localhost"))
		return "a loopback address";
	if (!strcasecmp(name, "metadata.google.internal") ||
	    !strcasecmp(name, "metadata"))
		return "a metadata address";
	return inet_aton(name, &odd) ? "an address in nonstandard notation"
				     : NULL;
}

static bool is_named(const char *entry, const char *name, unsigned port,
		     const struct address *a)
{
	const char *colon = strrchr(entry, ':');
	size_t len = strlen(entry);
	char host[NAME_MAX_BYTES];

	if (colon && colon > entry &&
	    (colon == strchr(entry, ':') || colon[-1] == ']')) {
		if (strtoul(colon + 1, NULL, 10) != port)
			return false;
		len = (size_t)(colon - entry);
	}
	bare(entry, len, host);
	return !strcasecmp(host, name) || is_within(a, host);
}

int reach_judge(const struct connector_node *node,
		const struct reach_place *place, const char *address,
		struct err *e)
{
	char name[NAME_MAX_BYTES];

	bare(place->host, strlen(place->host), name);
	const char *told = address ? address : name;
	struct address a = address_of(told, strlen(told));
	const char *what = a.len ? closed_address(a) : closed_name(name);

	if (address && !a.len)
		what = "not an IPv4 or IPv6 address";
	if (!what && !place->is_plain)
		return 0;
	for (size_t i = 0; node && i < node->n_allowed; i++)
		if (is_named(node->allowed[i], name, place->port, &a))
			return 0;
	if (!what)
		return err_set(
			e, ERR_PERMISSION,
			"http:// is not encrypted; "
			"use https://, or add outbound: { allow: [\"%s:%u\"] } to the node file of every node",
			place->host, place->port);
	return err_set(e, ERR_PERMISSION,
		       "%s is %s; to allow requests to it, add outbound: { "
		       "allow: [\"%s:%u\"] } to the node file of every node",
		       told, what, place->host, place->port);
}

int reach_judge_socket(const struct connector_node *node,
		       const struct reach_place *place,
		       const struct sockaddr *to, struct err *e)
{
	char address[INET6_ADDRSTRLEN] = "";
	const size_t at = to->sa_family == AF_INET
				  ? offsetof(struct sockaddr_in, sin_addr)
				  : offsetof(struct sockaddr_in6, sin6_addr);

	inet_ntop(to->sa_family, (const char *)to + at, address,
		  sizeof address);
	return reach_judge(node, place, address, e);
}

static bool is_in_domain(const char *name, const char *domain)
{
	const size_t len = strlen(name), n = strlen(domain);

	return domain[0] == '.' && len > n &&
	       !strcasecmp(name + len - n, domain);
}

const char *reach_proxy(const struct connector_node *node,
			const struct reach_place *place)
{
	char name[NAME_MAX_BYTES];

	if (!node || !node->proxy)
		return "";
	bare(place->host, strlen(place->host), name);
	const struct address a = address_of(name, strlen(name));

	if (!node->n_no_proxy &&
	    (!strcasecmp(name, "localhost") || is_within(&a, "127.0.0.0/8") ||
	     is_within(&a, "::1")))
		return "";
	for (size_t i = 0; i < node->n_no_proxy; i++)
		if (is_named(node->no_proxy[i], name, place->port, &a) ||
		    is_in_domain(name, node->no_proxy[i]))
			return "";
	return node->proxy;
}
