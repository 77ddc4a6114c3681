/* How a relay reaches the two servers: directly, or through a proxy that
 * delays, counts or holds its traffic. The bench's own links are always direct.
 */
#include <string.h>

#include "bench/my_server.h"
#include "bench/proxy.h"
#include "bench/relay_internal.h"

static bool is_target(const struct relay *r, int side)
{
	return side == 1 || r->spec.is_two_way;
}

/* Synod runs next to the first server. The other relays run inside a target and
 * connect to its source. */
static bool is_remote(const struct relay *r, int side)
{
	return relay_is_synod(r->spec.kind) ? side == 1
					    : is_target(r, 1 - side);
}

static bool is_counted(const struct relay *r, int side)
{
	return r->spec.is_counted && relay_is_synod(r->spec.kind) &&
	       is_target(r, side);
}

static void describe_side(const struct relay *r, int side, uint16_t port,
			  struct side *out)
{
	const struct relay_spec *s = &r->spec;
	const char *name = side == 0 ? "a" : "b";

	if (s->mariadbs[side])
		side_mariadb(
			out, name, s->database,
			&(struct side_server){my_server_host(s->mariadbs[side]),
					      port, RELAY_MARIADB_USER, false});
	else
		side_postgres(
			out, name, s->database,
			&(struct side_server){pg_server_host(s->servers[side]),
					      port, PG_SERVER_USER, false});
}

int relay_route(struct relay *r, int side, struct err *e)
{
	const struct relay_spec *s = &r->spec;
	const struct my_server *mariadb = s->mariadbs[side];
	const struct proxy_spec spec = {
		.server_port = mariadb ? my_server_port(mariadb)
				       : pg_server_port(s->servers[side]),
		.protocol = mariadb ? TRAFFIC_MARIADB : TRAFFIC_POSTGRES,
		.rtt_us = is_remote(r, side) ? (int64_t)s->rtt_ms * 1000 : 0};
	const bool is_gate = mariadb && side == 0 && s->will_hold;
	struct side routed;

	r->ports[side] = spec.server_port;
	describe_side(r, side, spec.server_port, &r->sides[side]);
	if (spec.rtt_us == 0 && !is_gate && !is_counted(r, side))
		return 0;
	const int rc = proxy_open(&r->proxies[side], &spec, e);

	if (rc)
		return rc;
	r->ports[side] = proxy_port(r->proxies[side]);
	describe_side(r, side, r->ports[side], &routed);
	memcpy(r->sides[side].yaml, routed.yaml, sizeof routed.yaml);
	return 0;
}

/* MariaDB counts each statement of a batch or a routine. The execution of a
 * prepared statement is also counted by its kind, so Com_stmt_* is left out, as
 * is all that the bench's own session has run. */
static int count_mariadb_statements(struct side_link *link, uint64_t *out,
				    struct err *e)
{
	static const char sql[] =
		"SELECT sum(g.variable_value - s.variable_value) "
		"FROM information_schema.global_status g "
		"JOIN information_schema.session_status s USING (variable_name) "
		"WHERE variable_name RLIKE '^COM_' "
		"AND variable_name NOT RLIKE '^COM_(STMT_|EXECUTE_|COMPOUND_)'";
	int64_t n;
	const int rc = side_number(link, sql, &n, e);

	if (rc == 0)
		*out = (uint64_t)n;
	return rc;
}

int relay_traffic(struct relay *r, struct traffic_counts *out, struct err *e)
{
	struct traffic_counts sum = {0};

	for (int side = 0; side < 2; side++) {
		if (!is_counted(r, side))
			continue;
		struct traffic_counts c = proxy_counts(r->proxies[side]);
		const int rc =
			r->spec.mariadbs[side]
				? count_mariadb_statements(r->links[side],
							   &c.n_statements, e)
				: 0;
		if (rc)
			return rc;
		sum.n_statements += c.n_statements;
		sum.n_round_trips += c.n_round_trips;
		sum.n_errors += c.n_errors;
	}
	*out = sum;
	return 0;
}
