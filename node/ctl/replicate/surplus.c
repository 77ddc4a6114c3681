/* synodctl replicate: removes or reports what only the target has, because the
 * source has lost it while rows streamed. */
#include <string.h>

#include "base/map.h"
#include "node/ctl/replicate/target_schema.h"

/* -- dropped tables and columns -------------------------------------------- */
static int ask_schema(struct ctl *c, Synod__Admin__SchemaRequest *request)
{
	static const struct ctl_due due = {
		.body_case = SYNOD__ADMIN__RESPONSE__BODY_SCHEMA,
		.otherwise = "not a list of schema changes"};

	return ctl_ask(c, &request->base, &due);
}

static bool is_only_drop(struct replicate *r,
			 const Synod__Admin__SchemaChange *k)
{
	for (size_t i = 0; i < k->n_differences; i++)
		if (strcmp(k->differences[i]->mark, "-") != 0)
			return false;
	return k->n_differences && !k->problem[0] && k->plan_hash[0] &&
	       strcmp(k->connection, r->sides[REPLICATE_SOURCE].name) == 0 &&
	       target_schema_creates(r, k->table);
}

static bool approve_drop(struct replicate *r,
			 const Synod__Admin__SchemaChange *k)
{
	Synod__Admin__SchemaRequest request =
		SYNOD__ADMIN__SCHEMA_REQUEST__INIT;
	const char *what = arena_strdup(&r->arena, k->revision);
	struct link_answer answer = {0};

	request.action = SYNOD__ADMIN__SCHEMA_REQUEST__ACTION__APPROVE;
	request.id = k->id;
	request.plan_hash = k->plan_hash;
	request.author = ctl_text("synodctl replicate");
	const bool is_done =
		link_call_any(&r->c->link, &request.base,
			      ctl_timeout_ms(r->c, 0), &answer) == 0 &&
		answer.response->body_case == SYNOD__ADMIN__RESPONSE__BODY_DONE;

	link_answer_clear(&answer);
	if (is_done)
		replicate_say(r, "Following the source: %s", what);
	return is_done;
}

bool surplus_approve_drop(struct replicate *r)
{
	Synod__Admin__SchemaRequest request =
		SYNOD__ADMIN__SCHEMA_REQUEST__INIT;
	struct ctl *c = r->c;

	if (ask_schema(c, &request)) {
		c->failure.is_set = false;
		return false;
	}
	for (size_t i = 0; i < c->response->schema->n_changes; i++)
		if (is_only_drop(r, c->response->schema->changes[i]) &&
		    approve_drop(r, c->response->schema->changes[i]))
			return true;
	return false;
}

static size_t count_columns(struct object_span table)
{
	size_t n = 0;

	for (const struct schema_object *o = table.begin; o != table.end; o++)
		n += o->kind == OBJECT_COLUMN;
	return n;
}

/* Only the source's own DDL gives a column the same definition. */
static bool is_outdated(struct replicate *r, const struct translation *x,
			const struct table_pair *t)
{
	const struct object_span source = schema_span(x->source, t->source);
	const struct object_span target = schema_span(x->target, t->target);

	if (target.begin == target.end)
		return false;
	for (size_t i = 0; i < t->n_columns; i++) {
		const struct schema_object *own =
			schema_find_column(source, t->columns[i].source);
		const struct schema_object *twin =
			schema_find_column(target, t->columns[i].target);

		if (!twin || (target_schema_has_code(r) &&
			      strcmp(own->definition, twin->definition) != 0))
			return true;
	}
	return target_schema_has_code(r) &&
	       count_columns(target) > count_columns(source);
}

bool surplus_drop_outdated(struct replicate *r, const struct translation *x)
{
	const struct replicate_side *side = &r->sides[REPLICATE_TARGET];
	const json_t *copied = json_object_get(r->state, "copied_tables");
	bool is_any = false;

	for (size_t i = 0; i < r->unstreamed.n; i++) {
		const struct table_pair *t =
			translation_find(x, r->unstreamed.names[i]);

		if (!t || !target_schema_creates(r, t->source) ||
		    !is_outdated(r, x, t))
			continue;
		/* If it fails, the copy names the column. */
		struct connector_statement drop = {
			.sql = REPLICATE_TEXT(
				r, "%s DROP TABLE %s",
				json_object_get(copied, t->source)
					? ""
					: writer_require_empty(&side->writer,
							       t->target),
				writer_path(&side->writer, t->target))};

		target_schema_forget_steps(r);
		if (replicate_save_state(r, r->phase) == 0)
			replicate_run_sql(r, side, &drop, 1);
		is_any = true;
	}
	return is_any;
}

void surplus_show_columns(struct replicate *r, const struct translation *x)
{
	for (size_t i = 0; i < x->n_tables; i++) {
		const struct table_pair *t = &x->tables[i];
		const struct object_span source =
			schema_span(x->source, t->source);
		const struct object_span target =
			schema_span(x->target, t->target);

		if (!target_schema_creates(r, t->source))
			continue;
		for (const struct schema_object *o = target.begin;
		     o != target.end; o++)
			if (o->kind == OBJECT_COLUMN &&
			    !schema_find_column(source, o->name))
				replicate_say(r,
					      "warning: only the target has %s",
					      schema_label(o, &r->arena));
	}
}

/* -- grants in PostgreSQL -------------------------------------------------- */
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

static void index_known(struct grant_check *g, const struct translation *x)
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

static int revoke_surplus(struct grant_check *g, const struct translation *x,
			  struct err *e)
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

int surplus_revoke_grants(struct replicate *r, const struct translation *x)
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
