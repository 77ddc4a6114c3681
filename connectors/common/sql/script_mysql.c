/* The script for the client of MariaDB or MySQL. Only a stored procedure can
 * catch an error in both, so the script makes one in the database of its
 * tables, and drops it at its end. */
#include <string.h>

#include "connectors/common/sql/ddl.h"
#include "connectors/common/sql/online.h"
#include "connectors/common/sql/script_inner.h"

static const char about[] =
	"-- synod_run waits only a second for a metadata lock, because the application\n"
	"-- queues up behind it, and retries for about ten minutes. A change that\n"
	"-- cannot run online is made only to a table of at most 50,000 rows.\n" ONLINE_MYSQL
	" /*!80003 , information_schema_stats_expiry = 0 */;\n";

/* A second run must not set AUTO_INCREMENT back, to just after a row of another
 * side. The errors: 1205 and 1213, no lock; 1061, 1068, 1091 and 1826, it is
 * there or gone already, for which MariaDB has 1005 with errno 121 or 1823;
 * 1845 and 1846, not with LOCK = NONE. */
static const char body[] =
	"synod_run(tbl TEXT CHARSET utf8mb4, step LONGTEXT CHARSET utf8mb4)\n"
	"SQL SECURITY INVOKER attempts: BEGIN\n"
	"  DECLARE attempt INT DEFAULT 0;\n"
	"  DECLARE why TEXT CHARSET utf8mb4;\n"
	"  IF step LIKE 'ALTER TABLE % AUTO_INCREMENT = %' AND EXISTS (SELECT 1\n"
	"      FROM information_schema.tables WHERE table_schema = DATABASE()\n"
	"      AND BINARY tbl = CONCAT('`', DATABASE(), '`.`', REPLACE(table_name, '`', '``'), '`')\n"
	"      AND auto_increment >= CAST(SUBSTRING_INDEX(SUBSTRING_INDEX(step, ' = ', -2), ',', 1) "
	"AS UNSIGNED)) THEN\n"
	"    LEAVE attempts;\n"
	"  END IF;\n"
	"  LOOP BEGIN\n"
	"    DECLARE EXIT HANDLER FOR 1205, 1213 BEGIN\n"
	"      SET attempt = attempt + 1;\n"
	"      IF attempt = 200 THEN\n"
	"        SET why = LEFT(CONCAT('No lock: end the open transaction, run this again. ', step), 128);\n"
	"        RESIGNAL SET MESSAGE_TEXT = why;\n"
	"      END IF;\n"
	"      DO SLEEP(2);\n"
	"    END;\n"
	"    DECLARE EXIT HANDLER FOR 1061, 1068, 1091, 1826 SET step = NULL;\n"
	"    DECLARE EXIT HANDLER FOR 1005, 1823 BEGIN\n"
	"      IF NOT EXISTS (SELECT 1 FROM information_schema.referential_constraints\n"
	"          WHERE constraint_schema = DATABASE() AND step NOT LIKE '%DROP FOREIGN%'\n"
	"          AND LOCATE(BINARY CONCAT(' CONSTRAINT ', constraint_name, ' '), BINARY step)) THEN\n"
	"        RESIGNAL;\n"
	"      END IF;\n"
	"      SET step = NULL;\n"
	"    END;\n"
	"    DECLARE EXIT HANDLER FOR 1845, 1846 BEGIN\n"
	"      SET @synod_sql = CONCAT('SELECT COUNT(*) INTO @synod_rows FROM (SELECT 1 FROM ',\n"
	"        tbl, ' LIMIT 50001) t');\n"
	"      PREPARE synod_count FROM @synod_sql;\n"
	"      EXECUTE synod_count;\n"
	"      IF @synod_rows > 50000 OR NOT LOCATE('" ONLINE_MYSQL_UNLOCKED
	"', step) THEN\n"
	"        SET why = LEFT(CONCAT('This blocks writes; run it in a maintenance window: ',\n"
	"          REPLACE(step, '" ONLINE_MYSQL_UNLOCKED "', '')), 128);\n"
	"        RESIGNAL SET MESSAGE_TEXT = why;\n"
	"      END IF;\n"
	"      SET step = REPLACE(step, '" ONLINE_MYSQL_UNLOCKED "', '');\n"
	"    END;\n"
	"    IF step IS NULL THEN\n"
	"      LEAVE attempts;\n"
	"    END IF;\n"
	"    SET @synod_sql = step;\n"
	"    PREPARE synod_step FROM @synod_sql;\n"
	"    EXECUTE synod_step;\n"
	"    LEAVE attempts;\n"
	"  END; END LOOP;\n"
	"END $$\n"
	"DELIMITER ;\n";

/* A backslash means something or nothing, as sql_mode has it. */
static void put_text(struct sql *out, const char *text)
{
	bool has_backslash = strchr(text, '\\') != NULL;

	sql_add(out, has_backslash ? "CONCAT('" : "'");
	for (; *text; text++)
		if (*text == '\\')
			sql_add(out, "', CHAR(92 USING ascii), '");
		else
			sql_add(out, *text == '\'' ? "%c'" : "%c", *text);
	sql_add(out, has_backslash ? "')" : "'");
}

/* With its dot; empty: the table is named without one. */
static struct ddl_part database_of(const struct ddl *d)
{
	const struct token first = token_read(d->table.at);
	bool is_named = (int)first.len < d->table.len;

	return (struct ddl_part){is_named ? (int)first.len + 1 : 0,
				 d->table.at};
}

static void need_procedure(struct sql_script *s, struct ddl_part db)
{
	struct sql drop = {0};

	sql_script_need(s, about);
	sql_add(&drop, "DROP PROCEDURE IF EXISTS %.*ssynod_run;\n", db.len,
		db.at);
	if (!strstr(s->tail.text, drop.text)) {
		sql_add(&s->head, "%sDELIMITER $$\nCREATE PROCEDURE %.*s%s",
			drop.text, db.len, db.at, body);
		sql_add(&s->tail, "\n%s", drop.text);
	}
	sql_free(&drop);
}

static void put_call(struct sql_script *s, const struct ddl *d, struct sql *out)
{
	const struct ddl_part db = database_of(d);
	struct sql text = {0};

	need_procedure(s, db);
	sql_add(out, "CALL %.*ssynod_run(", db.len, db.at);
	sql_add(&text, "%.*s", d->table.len, d->table.at);
	put_text(out, text.text);
	sql_add(out, ", ");
	sql_clear(&text);
	sql_add(&text, "%.*s%s", d->text.len, d->text.at,
		d->is_alter && !ddl_has(d, "lock") ? ONLINE_MYSQL_UNLOCKED
						   : "");
	put_text(out, text.text);
	sql_add(out, ");\n");
	sql_free(&text);
}

/* A procedure can run neither LOCK TABLES nor, in MySQL, CREATE TRIGGER: these
 * fail if they do not get their lock within a second. */
static void put_plain(const struct ddl *d, struct sql *out)
{
	sql_add(out,
		d->kind == DDL_TRIGGER ? "DELIMITER $$\n%.*s $$\nDELIMITER ;\n"
				       : "%.*s;\n",
		d->text.len, d->text.at);
}

/* Moves the statements of ONLINE_MYSQL_CHECK to the head, once for each
 * definer. d is the first of them, and becomes the last. */
static void need_check(struct sql_script *s, struct ddl *d)
{
	struct sql text = {0};
	struct ddl next;

	sql_add(&text,
		"-- Stops before any change unless you may replace this definer's triggers.\n"
		"-- Error 1419: set log_bin_trust_function_creators to ON on the server.\n"
		"-- Error 1227: replace the triggers as the definer, then print this again.\n");
	put_plain(d, &text);
	while (ddl_read(d->next, &next) && ddl_has(&next, ONLINE_MYSQL_CHECK)) {
		*d = next;
		put_plain(d, &text);
	}
	if (!strstr(s->head.text, text.text)) {
		sql_add(&text, "%s", s->head.text);
		sql_clear(&s->head);
		sql_add(&s->head, "\n%s", text.text);
	}
	sql_free(&text);
}

void sql_script_mysql(struct sql_script *s, const char *repair, struct sql *out)
{
	bool is_locked = false;

	sql_script_need(s, about);
	for (struct ddl d; ddl_read(repair, &d); repair = d.next) {
		const struct token first = token_read(d.text.at);
		is_locked |= token_is(&first, "lock");
		if (ddl_has(&d, ONLINE_MYSQL_CHECK))
			need_check(s, &d);
		else if (d.kind >= DDL_LOCKING && d.table.len && !is_locked)
			put_call(s, &d, out);
		else if (d.kind != DDL_SETTING)
			put_plain(&d, out);
	}
}
