/* Only an owner may grant, alter or publish a PostgreSQL table. Who runs the
 * script is not known when it is printed, so the script looks up the owners of
 * the objects that it names, and joins their roles until it ends. */
#include <string.h>

#include "connectors/common/sql/script_inner.h"
#include "connectors/common/value/sql_token.h"

/* The block is one transaction, so a refusal leaves nothing behind. On RDS, a
 * member of rds_iam or rds_ad can no longer log in with a password. */
static const char join_owners[] =
	"$names$, chr(10));\n"
	"BEGIN\n"
	"  FOR r IN SELECT a.oid, a.oid::regrole AS name, min(needed_for) AS needed_for FROM (\n"
	"      SELECT relowner, CASE WHEN NOT has_table_privilege(c.oid, 'SELECT WITH GRANT OPTION')\n"
	"        THEN nspname || '.' || relname END\n"
	"      FROM pg_class c JOIN pg_namespace n ON n.oid = relnamespace\n"
	"      WHERE translate(nspname || '.' || relname, '\"$', '') IN (SELECT unnest(names))\n"
	"      UNION SELECT pubowner, pubname FROM pg_publication WHERE pubname = ANY (names)\n"
	"      UNION SELECT nspowner, NULL FROM pg_namespace "
	"WHERE translate(nspname, '\"$', '') = ANY (names)\n"
	"      UNION SELECT datdba, NULL FROM pg_database WHERE datname = current_database()\n"
	"    ) a (oid, needed_for) GROUP BY 1 ORDER BY 1 DESC\n"
	"  LOOP\n"
	"    CONTINUE WHEN pg_has_role(r.oid, 'USAGE');\n"
	"    BEGIN\n"
	"      IF EXISTS (SELECT FROM pg_roles WHERE rolname IN ('rds_iam', 'rds_ad')\n"
	"          AND pg_has_role(r.oid, oid, 'USAGE') AND NOT pg_has_role(oid, 'USAGE')) THEN\n"
	"        RAISE 'the membership would disable your password login';\n"
	"      END IF;\n"
	"      EXECUTE format('GRANT %s TO %I', r.name, current_user);\n"
	"      IF NOT pg_has_role(r.oid, 'USAGE') THEN\n"
	"        RAISE 'the membership is NOINHERIT';\n"
	"      END IF;\n"
	"      undo := undo || format('REVOKE %s FROM %I; ', r.name, current_user);\n"
	"    EXCEPTION WHEN others THEN\n"
	"      IF r.needed_for IS NOT NULL THEN\n"
	"        RAISE '% is owned by role %, which % cannot join: %', "
	"r.needed_for, r.name, current_user, SQLERRM\n"
	"          USING HINT = 'Nothing was changed. "
	"Run this script as the owner or a member of its role.';\n"
	"      END IF;\n"
	"    END;\n"
	"  END LOOP;\n"
	"  PERFORM set_config('synod.undo', undo, false);\n"
	"  IF undo <> '' THEN\n"
	"    RAISE NOTICE 'if this script stops with an error, run: %', undo;\n"
	"  END IF;\n"
	"END $synod$;\n";

/* Without quotes and dollar signs, a name cannot end the list that it is in. */
static void add_name(struct sql_script *s, const char *from, const char *to)
{
	struct sql line = {0};

	sql_add(&line, "\n");
	for (; from < to; from++)
		if (!strchr("\"$", *from))
			sql_add(&line, "%c", *from);
	sql_add(&line, "\n");
	if (!s->objects.len)
		sql_add(&s->objects, "\n");
	if (!strstr(s->objects.text, line.text))
		sql_add(&s->objects, "%s", line.text + 1);
	sql_free(&line);
}

/* An unqualified name counts only if the text is known to start with one. */
static void read_name(struct sql_script *s, const char *text, bool is_name)
{
	const struct token first = token_read(text);
	const char *end = first.at + first.len;

	if (!token_is_name(&first) || token_is_one(&first, "if new old"))
		return;
	if (is_name || *end == '.')
		add_name(s, first.at, end);
	if (*end == '.') {
		const struct token second = token_read(end + 1);

		add_name(s, first.at, second.at + second.len);
	}
}

void sql_script_note_objects(struct sql_script *s, const char *repair)
{
	/* These precede the names inside DO blocks, which are single tokens. */
	static const char *const markers[] = {"pg_partition_tree('",
					      "ALTER PUBLICATION "};
	bool is_name = false;

	for (struct token t = token_read(repair); t.kind != TOKEN_END;
	     t = token_read(t.at + t.len)) {
		read_name(s, t.at, is_name);
		is_name = token_is_one(&t, "schema publication");
	}
	for (size_t i = 0; i < sizeof markers / sizeof *markers; i++) {
		const char *at = strstr(repair, markers[i]);

		if (at)
			read_name(s, at + strlen(markers[i]), true);
	}
}

void sql_script_join_owners(struct sql_script *s)
{
	if (!s->is_postgres || !s->objects.len)
		return;
	sql_script_need(s, SCRIPT_POSTGRES_STOP);
	sql_add(&s->head,
		"\n"
		"-- Makes you a member of the roles that own these objects until the script ends,\n"
		"-- unless you already have their privileges.\n"
		"DO $synod$ DECLARE r record; undo text := ''; "
		"names text[] := string_to_array($names$%s%s",
		s->objects.text, join_owners);
	sql_add(&s->tail,
		"\n-- Revokes the temporary memberships.\n"
		"DO $$ BEGIN EXECUTE current_setting('synod.undo'); END $$;\n");
}
