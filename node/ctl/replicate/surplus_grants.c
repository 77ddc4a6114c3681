/* synodctl replicate: revokes the privileges that only a PostgreSQL target
 * grants. The catalogs are compared, because default privileges and renames
 * hide a revoke from the list of steps. */
#include <string.h>

#include "base/map.h"
#include "node/ctl/replicate/target_schema.h"

enum {
	GRANT_RELATION,
	GRANT_ROLE,
	GRANT_PRIVILEGE,
	GRANT_COLUMN,
	GRANT_ROOT_SCHEMA,
	GRANT_ROOT,
	GRANT_IS_OWN
};

/* What the owners have granted. Each relation also has its owner's privileges.
 */
/* clang-format off */
static const char grants_sql[] =
	"SELECT format('%I.%I', n.nspname, c.relname), "
		"CASE grantee WHEN 0 THEN 'PUBLIC' ELSE grantee::regrole::text END, "
		"privilege_type, coalesce('(' || quote_ident(attname) || ')', ''), "
		"rn.nspname, r.relname, "
		"grantee IN (c.relowner, (SELECT oid FROM pg_roles WHERE rolname = current_user)) "
	"FROM pg_class c JOIN pg_namespace n ON n.oid = c.relnamespace "
	"JOIN pg_class r ON r.oid = coalesce(pg_partition_root(c.oid), c.oid) "
	"JOIN pg_namespace rn ON rn.oid = r.relnamespace, "
	"LATERAL (SELECT NULL::name, coalesce(c.relacl, acldefault('r', c.relowner)) "
		"UNION ALL SELECT attname, attacl FROM pg_attribute "
		"WHERE attrelid = c.oid AND attacl IS NOT NULL AND NOT attisdropped) a (attname, acl), "
	"aclexplode(acl) "
	"WHERE c.relkind IN ('r', 'p', 'v', 'm', 'S') AND grantor = c.relowner "
	"AND n.nspname !~ '^(pg_|information_schema$|synod$)'";
/* clang-format on */

struct grant_check {
	struct replicate *r;
	struct sql_client sessions[REPLICATE_SIDES];
	struct sql_result grants[REPLICATE_SIDES], roles;
	/* The source's grants, relations and roles, and the target's own
	 * tables. */
	struct map *known;
};

static struct bytes name_grant(struct replicate *r, const char **row)
{
	return bytes_of_text(REPLICATE_TEXT(
		r, "%s %s ON %s FROM %s", row[GRANT_PRIVILEGE],
		row[GRANT_COLUMN], row[GRANT_RELATION], row[GRANT_ROLE]));
}

static struct bytes name_known(const struct grant_check *g, const char *kind,
			       const char *name)
{
	return bytes_of_text(REPLICATE_TEXT(g->r, "%s %s", kind, name));
}

static void index_known(struct grant_check *g,
			const struct schema_translation *x)
{
	const struct sql_result source = g->grants[REPLICATE_SOURCE];
	const struct bytes none = bytes_of_text("");

	for (size_t i = 0; i < source.n; i++) {
		map_put(g->known, name_grant(g->r, source.rows[i]), none);
		map_put(g->known,
			name_known(g, "relation",
				   source.rows[i][GRANT_RELATION]),
			none);
	}
	for (size_t i = 0; i < g->roles.n; i++)
		map_put(g->known, name_known(g, "role", g->roles.rows[i][0]),
			none);
	for (size_t i = 0; i < x->n_tables; i++)
		if (target_schema_is_own(g->r, x->tables[i].source))
			map_put(g->known,
				name_known(
					g, "own",
					writer_path(
						&g->r->sides[REPLICATE_TARGET]
							 .writer,
						x->tables[i].target)),
				none);
}

/* A grant to a role that the source does not have is the operator's. */
static bool is_surplus(const struct grant_check *g, const char **row)
{
	const char *root =
		writer_text(&g->r->sides[REPLICATE_TARGET].writer, "{%s.%s}",
			    row[GRANT_ROOT_SCHEMA], row[GRANT_ROOT]);
	struct bytes found;

	return row[GRANT_IS_OWN][0] == 'f' &&
	       !map_get(g->known, name_grant(g->r, row), &found) &&
	       map_get(g->known, name_known(g, "relation", row[GRANT_RELATION]),
		       &found) &&
	       map_get(g->known, name_known(g, "role", row[GRANT_ROLE]),
		       &found) &&
	       !map_get(g->known, name_known(g, "own", root), &found);
}

/* Revoking a privilege on a table also revokes it on the columns. */
static const char *write_revoke(const struct grant_check *g, const char **row)
{
	const struct sql_result source = g->grants[REPLICATE_SOURCE];
	const char *sql =
		REPLICATE_TEXT(g->r, "REVOKE %s CASCADE",
			       (const char *)name_grant(g->r, row).data);

	for (size_t i = 0; !row[GRANT_COLUMN][0] && i < source.n; i++) {
		const char **kept = source.rows[i];

		if (kept[GRANT_COLUMN][0] &&
		    strcmp(kept[GRANT_RELATION], row[GRANT_RELATION]) == 0 &&
		    strcmp(kept[GRANT_ROLE], row[GRANT_ROLE]) == 0 &&
		    strcmp(kept[GRANT_PRIVILEGE], row[GRANT_PRIVILEGE]) == 0)
			sql = REPLICATE_TEXT(
				g->r, "%s; GRANT %s %s ON %s TO %s", sql,
				kept[GRANT_PRIVILEGE], kept[GRANT_COLUMN],
				kept[GRANT_RELATION], kept[GRANT_ROLE]);
	}
	return sql;
}

static int revoke_surplus(struct grant_check *g,
			  const struct schema_translation *x, struct err *e)
{
	static const char roles_sql[] =
		"SELECT oid::regrole::text FROM pg_roles UNION SELECT 'PUBLIC'";
	struct replicate *r = g->r;
	int rc = sql_client_query(&g->sessions[REPLICATE_SOURCE], roles_sql,
				  &r->arena, &g->roles, e);

	for (size_t i = 0; rc == 0 && i < REPLICATE_SIDES; i++)
		rc = sql_client_query(&g->sessions[i], grants_sql, &r->arena,
				      &g->grants[i], e);
	if (rc)
		return rc;
	index_known(g, x);
	for (size_t i = 0; i < g->grants[REPLICATE_TARGET].n; i++) {
		const char **row = g->grants[REPLICATE_TARGET].rows[i];

		if (!is_surplus(g, row))
			continue;
		const char *sql = write_revoke(g, row);

		rc = sql_client_run(&g->sessions[REPLICATE_TARGET], sql, e);
		if (rc && rc != ERR_PERMISSION)
			return rc;
		replicate_say(
			r, "%s: %s",
			rc ? "warning: the target grants more than the source; as its owner, run"
			   : "Following the source",
			sql);
	}
	return 0;
}

int surplus_revoke_grants(struct replicate *r,
			  const struct schema_translation *x)
{
	struct grant_check g = {.r = r};
	struct err e = {0};
	int rc = 0;

	if (!target_schema_has_code(r) || x->target->dialect != NATIVE_POSTGRES)
		return 0;
	g.known = map_new();
	for (size_t i = 0; rc == 0 && i < REPLICATE_SIDES; i++)
		rc = replicate_connect(r, &r->sides[i], &g.sessions[i]);
	if (rc == 0 && revoke_surplus(&g, x, &e))
		rc = ctl_error(
			r->c, e.code, "fix that, and run the command again",
			"cannot revoke the grants that only the target has: %s",
			e.text);
	for (size_t i = 0; i < REPLICATE_SIDES; i++)
		sql_client_close(&g.sessions[i]);
	map_free(g.known);
	return rc;
}
