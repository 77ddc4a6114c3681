/* synodctl replicate: turns the output of SHOW CREATE into steps. */
#include <string.h>
#include <strings.h>

#include "connectors/common/schema/code.h"
#include "connectors/common/schema/syntax.h"
#include "node/ctl/replicate/dump.h"
#include "node/ctl/replicate/target_schema.h"

struct show_reader {
	struct dump *d;
	struct replicate *r;
	const struct ddl_writer *w;
	const char *source_name, *target_name; /* of the databases, quoted */
	struct name_list accounts;             /* of the target: user@host */
};

/* The columns of SHOW CREATE for one kind of stored object. 0: it has none. */
struct stored_kind {
	const char *type;
	size_t statement, sql_mode, time_zone, charset;
	enum ddl_phase phase;
};

/* The object's kind, its name, and its table or engine. */
/* clang-format off */
static const char objects_query[] =
	"SELECT kind, name, detail FROM ("
	"SELECT IF(table_type = 'SEQUENCE', 0, IF(table_type = 'VIEW', 3, 1)) AS place, 0 AS n, "
		"IF(table_type IN ('SEQUENCE', 'VIEW'), LOWER(table_type), 'table') AS kind, "
		"CAST(table_name AS BINARY) AS name, CAST(COALESCE(engine, '') AS BINARY) AS detail "
		"FROM information_schema.tables WHERE table_schema = DATABASE() "
	"UNION ALL SELECT 2, LENGTH(routine_type), LOWER(routine_type), routine_name, '' "
		"FROM information_schema.routines WHERE routine_schema = DATABASE() "
	"UNION ALL SELECT 4, action_order, 'trigger', trigger_name, event_object_table "
		"FROM information_schema.triggers WHERE trigger_schema = DATABASE() "
	"UNION ALL SELECT 5, 0, 'event', event_name, '' "
		"FROM information_schema.events WHERE event_schema = DATABASE()"
	") o ORDER BY place, n, name";

/* The account as GRANT writes it, the privilege, its table and column, and
 * whether the account may grant it. */
static const char grants_query[] =
	"SELECT grantee, privilege_type, NULL, NULL, is_grantable "
		"FROM information_schema.schema_privileges "
		"WHERE DATABASE() IN (table_schema, REPLACE(table_schema, '\\\\_', '_')) "
	"UNION ALL SELECT grantee, privilege_type, table_name, NULL, is_grantable "
		"FROM information_schema.table_privileges WHERE table_schema = DATABASE() "
	"UNION ALL SELECT grantee, privilege_type, table_name, column_name, is_grantable "
		"FROM information_schema.column_privileges WHERE table_schema = DATABASE()";

/* Likewise, and the kind of routine. Only an administrator may read them. */
static const char routine_grants_query[] =
	"SELECT CONCAT(QUOTE(user), '@', QUOTE(host)), privilege, routine_name, NULL, "
		"IF(FIND_IN_SET('Grant', proc_priv), 'Y', 'N'), routine_type "
	"FROM mysql.procs_priv "
	"JOIN (SELECT 'Execute' AS privilege UNION SELECT 'Alter Routine') p "
		"ON FIND_IN_SET(privilege, CONVERT(proc_priv USING utf8mb4)) "
	"WHERE db = DATABASE()";
/* clang-format on */

static void add_step(struct show_reader *p, struct ddl_step step)
{
	step.table = step.table ? step.table : "";
	ddl_steps_add(&p->d->steps, step, &p->r->arena);
}

/* The canonical name of a selected table; or NULL. */
static const char *find_selected(const struct show_reader *p, const char *name)
{
	const char *path =
		strpbrk(name, ".`") ? writer_text(p->w, "{%s}", name) : name;

	return name_list_has(p->r->tables, path) ? path : NULL;
}

/* A definition names the database of a sequence, and sometimes of a table. */
static const char *rename_database(const struct show_reader *p, const char *at)
{
	const char *qualifier = REPLICATE_TEXT(p->r, "%s.`", p->source_name);
	const size_t len = strlen(p->source_name);
	struct sql s = {0};
	char quote = '\0';

	for (const char *begin = at; *at; at++) {
		if (!quote && strncmp(at, qualifier, len + 2) == 0 &&
		    at > begin && at[-1] == '(' &&
		    strncasecmp(at - strlen("val("), "val(", 4) == 0) {
			sql_add(&s, "%s", p->target_name);
			at += len;
		}
		if (quote == '\'' && *at == '\\' && at[1])
			sql_put(&s, at++, 1);
		else if (quote ? *at == quote : *at == '\'' || *at == '`')
			quote = (char)(quote ? '\0' : *at);
		sql_put(&s, at, 1);
	}
	return sql_finish(&s, &p->r->arena);
}

/* -- tables ---------------------------------------------------------------- */
/* Such a table shows the rows of other tables, which may be on other servers.
 * Copying it would write to those. */
static bool is_proxy_engine(const char *engine)
{
	static const char *const engines[] = {"MRG_MyISAM", "FEDERATED",
					      "SPIDER", "CONNECT", "SPHINX"};

	for (size_t i = 0; i < N_OF(engines); i++)
		if (strcasecmp(engine, engines[i]) == 0)
			return true;
	return false;
}

/* False: the line of CREATE TABLE is something else. */
static bool add_foreign_key(struct show_reader *p, const char *table,
			    const char *line)
{
	const char *rest = syntax_skip(line, "constraint");
	const char *name = rest ? syntax_take_name(&rest, &p->r->arena) : NULL;
	const struct schema_object *key =
		name && syntax_skip(rest, "foreign key")
			? schema_find(schema_span(p->d->x->source, table),
				      OBJECT_FOREIGN_KEY, name)
			: NULL;

	if (!key)
		return false;
	const size_t len = strlen(line);

	add_step(p, (struct ddl_step){
			    .kind = OBJECT_FOREIGN_KEY,
			    .phase = PHASE_AFTER_LOAD,
			    .object = schema_label(key, &p->r->arena),
			    .table = table,
			    .name = name,
			    .origin = key,
			    .sql = writer_text(
				    p->w, "ALTER TABLE %s ADD%.*s",
				    writer_path(p->w, table),
				    (int)(len - 1 - (line[len - 1] == ',')),
				    line + 1)});
	return true;
}

/* False: the line of CREATE TABLE stays there. */
static bool add_deferred_index(struct show_reader *p, const char *table,
			       const char *line)
{
	const struct schema_model *source = p->d->x->source;
	const char *rest = syntax_skip(line, "key");

	rest = rest ? rest : syntax_skip(line, "unique key");
	const char *name = rest ? syntax_take_name(&rest, &p->r->arena) : NULL;
	const struct schema_object *index =
		name ? schema_find(schema_span(source, table), OBJECT_INDEX,
				   name)
		     : NULL;
	const size_t len = strlen(line);

	if (!target_schema_defers_index(p->r, source, index))
		return false;
	add_step(p,
		 (struct ddl_step){.kind = OBJECT_INDEX,
				   .phase = PHASE_AFTER_LOAD,
				   .object = schema_label(index, &p->r->arena),
				   .table = table,
				   .name = name,
				   .sql = REPLICATE_TEXT(
					   p->r, "ALTER TABLE %s ADD%.*s",
					   writer_path(p->w, table),
					   (int)(len - (line[len - 1] == ',')),
					   line)});
	return true;
}

/* Foreign keys and deferred indexes become steps of their own. Each has a line,
 * which is never the first of the list. */
static void add_table(struct show_reader *p, const char *table,
		      const char *engine, const char *statement)
{
	const size_t place = p->d->steps.n;
	const bool is_proxy = is_proxy_engine(engine);
	struct sql s = {0};

	add_step(p, (struct ddl_step){
			    .kind = is_proxy ? OBJECT_OTHER : OBJECT_TABLE,
			    .phase = is_proxy ? PHASE_AT_CUTOVER
					      : PHASE_BEFORE_LOAD,
			    .object = REPLICATE_TEXT(p->r, "table %s", table),
			    .table = table});
	if (is_proxy)
		name_list_add(&p->r->proxy_tables, table, &p->r->arena);
	for (char *rest = arena_strdup(&p->r->arena, statement); rest;) {
		const char *line = strsep(&rest, "\n");

		if (!add_foreign_key(p, table, line) &&
		    !add_deferred_index(p, table, line))
			sql_add(&s, "%s%s", s.len ? "\n" : "", line);
		else if (line[strlen(line) - 1] != ',')
			sql_cut(&s, s.len - 1);
	}
	p->d->steps.list[place].sql =
		rename_database(p, sql_finish(&s, &p->r->arena));
}

/* -- views, routines, triggers and events ---------------------------------- */
/* The statement without its definer. *is_known: the target has that account. */
static const char *remove_definer(const struct show_reader *p, const char *sql,
				  bool *is_known)
{
	const char *at = syntax_find(sql, "definer =");
	const char *rest = at ? syntax_skip(at, "definer =") : NULL;

	if (!rest)
		return sql;
	const char *user = syntax_take_name(&rest, &p->r->arena), *host = "";

	if (*rest == '@') {
		rest++;
		host = syntax_take_name(&rest, &p->r->arena);
	}
	*is_known = name_list_has(p->accounts,
				  REPLICATE_TEXT(p->r, "%s@%s", user, host));
	return REPLICATE_TEXT(p->r, "%.*s%s", (int)(at - sql), sql, rest);
}

/* An object keeps the settings of the session that creates it. */
static const char *add_settings(const struct show_reader *p,
				const struct stored_kind *kind,
				const char **row, const char *sql)
{
	sql = code_with_settings(p->w, sql,
				 kind->sql_mode ? row[kind->sql_mode] : NULL,
				 row[kind->charset], row[kind->charset + 1]);
	return kind->time_zone
		       ? REPLICATE_TEXT(p->r, "SET time_zone = '%s'; %s",
					row[kind->time_zone], sql)
		       : sql;
}

static void add_stored(struct show_reader *p, const char **row,
		       struct ddl_step step, const char *type)
{
	static const struct stored_kind kinds[] = {
		{"view", 1, 0, 0, 2, PHASE_BEFORE_LOAD},
		{"trigger", 2, 1, 0, 3, PHASE_AT_CUTOVER},
		{"event", 3, 1, 2, 4, PHASE_AT_CUTOVER},
		{NULL, 2, 1, 0, 3, PHASE_BEFORE_LOAD}, /* a routine */
	};
	const struct stored_kind *kind = kinds;
	bool is_known = true;

	while (kind->type && strcmp(kind->type, type) != 0)
		kind++;
	step.phase = kind->phase;
	if (!row[kind->statement]) {
		step.error = "the source's user may not read its definition";
		add_step(p, step);
		return;
	}
	const char *bare = remove_definer(p, row[kind->statement], &is_known);
	const char *statement = is_known ? row[kind->statement] : bare;

	step.sql = add_settings(p, kind, row, statement);
	/* Naming another definer requires a privilege. */
	if (is_known)
		step.fallback = add_settings(p, kind, row, bare);
	else
		name_list_add(&p->r->redefined, step.object, &p->r->arena);
	if (step.phase == PHASE_BEFORE_LOAD) {
		step.undo = writer_text(p->w, "DROP %s IF EXISTS {%s}", type,
					step.name);
		step.replacement =
			REPLICATE_TEXT(p->r, "%s; %s", step.undo, step.sql);
	} else if (strcmp(type, "trigger") == 0 &&
		   schema_find(schema_span(p->d->x->target, step.table),
			       OBJECT_OTHER, step.name)) {
		step.drop = writer_text(p->w, "DROP TRIGGER IF EXISTS {%s}",
					step.name);
	}
	add_step(p, step);
}

static int add_object(struct show_reader *p, const char *type, const char *name,
		      const char *detail)
{
	const bool is_table = strcmp(type, "table") == 0;
	const bool is_trigger = strcmp(type, "trigger") == 0;
	struct ddl_step step = {
		.kind = OBJECT_OTHER,
		.object = REPLICATE_TEXT(p->r, "%s %s", type, name),
		.table = is_table     ? find_selected(p, name)
			 : is_trigger ? find_selected(p, detail)
				      : "",
		.name = name};
	struct sql_result shown = {0};
	struct err e = {0};

	if (!step.table)
		return 0;
	if (sql_client_query(
		    &p->d->source,
		    writer_text(p->w, "SHOW CREATE %s {%s}", type, name),
		    &p->r->arena, &shown, &e) ||
	    shown.n == 0) {
		if (is_table || e.code == ERR_NETWORK)
			return err_set(&p->d->e, ERR_REFUSED, "%s: %s",
				       step.object, e.text);
		step.error = arena_strdup(&p->r->arena, e.text);
		add_step(p, step);
	} else if (is_table) {
		add_table(p, step.table, detail, shown.rows[0][1]);
	} else if (strcmp(type, "sequence") == 0) {
		step.sql = shown.rows[0][1];
		add_step(p, step);
	} else {
		add_stored(p, shown.rows[0], step, type);
	}
	return 0;
}

/* -- the database ---------------------------------------------------------- */
/* Later tables and the parameters of routines get the database's collation. */
static int add_collation(struct show_reader *p)
{
	static const char query[] = "SELECT @@collation_database";
	struct sql_result source, target;

	if (dump_query(p->d, &p->d->source, query, &source) ||
	    dump_query(p->d, &p->d->target, query, &target))
		return p->d->e.code;
	if (strcmp(source.rows[0][0], target.rows[0][0]) != 0 &&
	    p->d->x->target->tables.n == 0)
		add_step(
			p,
			(struct ddl_step){
				.kind = OBJECT_OTHER,
				.object = "the collation of the database",
				.sql = writer_text(
					p->w,
					"ALTER DATABASE %s COLLATE {%s}; USE %s",
					p->target_name, source.rows[0][0],
					p->target_name)});
	return 0;
}

/* `kind` is that of a routine, or "". */
static void add_grant(struct show_reader *p, const char **row, const char *kind)
{
	const char *account = row[0];
	const char *user = syntax_take_name(&account, &p->r->arena);

	account += *account == '@';
	const char *host = syntax_take_name(&account, &p->r->arena);

	if (!name_list_has(p->accounts,
			   REPLICATE_TEXT(p->r, "%s@%s", user, host)))
		return;
	const char *privilege =
		writer_text(p->w, "%s%s ON %s %s.%s", row[1],
			    row[3] ? writer_text(p->w, " ({%s})", row[3]) : "",
			    kind, p->target_name,
			    row[2] ? writer_text(p->w, "{%s}", row[2]) : "*");
	const char *grantee =
		writer_text(p->w, "{%s}%s", user,
			    host[0] ? writer_text(p->w, "@{%s}", host) : "");

	/* A routine loses its grants when it is replaced. */
	add_step(
		p,
		(struct ddl_step){
			.phase = kind[0] ? PHASE_AT_CUTOVER : PHASE_BEFORE_LOAD,
			.kind = OBJECT_OTHER,
			.object = REPLICATE_TEXT(p->r, "a grant to %s", row[0]),
			.sql = REPLICATE_TEXT(
				p->r, "GRANT %s TO %s%s", privilege, grantee,
				row[4][0] == 'Y' ? " WITH GRANT OPTION" : ""),
			.undo = REPLICATE_TEXT(p->r, "REVOKE %s FROM %s",
					       privilege, grantee)});
}

/* A user who may not read the list of accounts knows only their own. */
static int list_accounts(struct show_reader *p)
{
	struct sql_result all = {0};

	if (sql_client_query(&p->d->target,
			     "SELECT CONCAT(user, '@', host) FROM mysql.user",
			     &p->r->arena, &all, &(struct err){0}) &&
	    dump_query(p->d, &p->d->target, "SELECT CURRENT_USER()", &all))
		return p->d->e.code;
	for (size_t i = 0; i < all.n; i++)
		name_list_add(&p->accounts, all.rows[i][0], &p->r->arena);
	return 0;
}

static const char *quote_database(const struct replicate_side *side)
{
	return writer_text(&side->writer, "{%s}",
			   db_url_get(&side->url, "database"));
}

static bool has_routines(const struct sql_result *objects)
{
	for (size_t i = 0; i < objects->n; i++)
		if (strcmp(objects->rows[i][0], "function") == 0 ||
		    strcmp(objects->rows[i][0], "procedure") == 0)
			return true;
	return false;
}

static void add_routine_grants(struct show_reader *p)
{
	struct sql_result grants = {0};
	struct err e = {0};

	if (sql_client_query(&p->d->source, routine_grants_query, &p->r->arena,
			     &grants, &e)) {
		add_step(p, (struct ddl_step){.kind = OBJECT_OTHER,
					      .phase = PHASE_AT_CUTOVER,
					      .object = "grants on routines",
					      .error = arena_strdup(
						      &p->r->arena, e.text)});
		return;
	}
	for (size_t i = 0; i < grants.n; i++)
		add_grant(p, grants.rows[i], grants.rows[i][5]);
}

int dump_mysql(struct dump *d)
{
	const struct replicate_side *sides = d->r->sides;
	struct show_reader p = {
		.d = d,
		.r = d->r,
		.w = &sides[REPLICATE_SOURCE].writer,
		.source_name = quote_database(&sides[REPLICATE_SOURCE]),
		.target_name = quote_database(&sides[REPLICATE_TARGET])};
	struct sql_result objects = {0}, grants = {0};
	int rc = list_accounts(&p);

	d->method = "SHOW CREATE";
	rc = rc ? rc : add_collation(&p);
	rc = rc ? rc : dump_query(d, &d->source, objects_query, &objects);
	for (size_t i = 0; rc == 0 && i < objects.n; i++)
		rc = add_object(&p, objects.rows[i][0], objects.rows[i][1],
				objects.rows[i][2]);
	rc = rc ? rc : dump_query(d, &d->source, grants_query, &grants);
	for (size_t i = 0; i < grants.n; i++)
		add_grant(&p, grants.rows[i], "");
	if (rc == 0 && has_routines(&objects))
		add_routine_grants(&p);
	return rc;
}
