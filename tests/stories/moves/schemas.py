"""Each function returns the SQL with which an application creates its database.

The files come from the packages that tests/servers.sh unpacks. If one is missing, the case is
skipped.
"""

import gzip
import re

from harness.search import installation


def home(package):
    return installation(f"applications/{package}")


def read(package, folder, *names):
    paths = [home(package) / folder / name for name in names]
    return "\n".join(gzip.decompress(path.read_bytes()).decode() if path.suffix == ".gz"
                     else path.read_text() for path in paths)


def cacti():
    return read("cacti", "usr/share/cacti/conf_templates", "cacti.sql")


def calibre():
    return read("calibre", "usr/share/calibre", "metadata_sqlite.sql")


def davical():
    """Follows the order of its script create-database.sh."""
    return (read("libawl-php", "usr/share/awl/dba", "awl-tables.sql", "schema-management.sql")
            + read("davical", "usr/share/davical/dba", "davical.sql", "supported_locales.sql",
                   "views/dav_principal.sql", "caldav_functions.sql", "rrule_functions.sql",
                   "base-data.sql"))


def icinga():
    return read("icinga2-ido-pgsql", "usr/share/icinga2-ido-pgsql/schema", "pgsql.sql")


def mediawiki():
    sql = read("mediawiki", "usr/share/mediawiki/maintenance", "tables-generated.sql", "tables.sql")
    return sql.replace("/*$wgDBTableOptions*/", "ENGINE=InnoDB, DEFAULT CHARSET=binary")


def powerdns():
    return read("pdns-backend-pgsql", "usr/share/pdns-backend-pgsql/schema", "schema.pgsql.sql")


def request_tracker():
    return read("request-tracker5", "usr/share/request-tracker5/etc", "schema.Pg")


def roundcube():
    return read("roundcube-core", "usr/share/roundcube/SQL", "sqlite.initial.sql")


def synapse():
    names = [f"{part}/full_schemas/72/full.sql.sqlite" for part in ("common", "main", "state")]
    return read("matrix-synapse", "synapse/storage/schema", *names)


def wordpress():
    """The statements are in PHP strings, followed by those for a network of sites."""
    php = read("wordpress", "usr/share/wordpress/wp-admin/includes", "schema.php")
    single_site = php.partition("// Multisite users table")[0] + php.partition("// Usermeta")[2]
    sql = "\n".join(re.findall(r"CREATE TABLE .*?\$charset_collate;",
                               single_site.partition("// Multisite global tables")[0], re.S))
    return (sql.replace("$wpdb->", "wp_").replace("$max_index_length", "191")
            .replace("$charset_collate", "CHARACTER SET utf8mb4 COLLATE utf8mb4_unicode_520_ci"))


def zabbix():
    return read("zabbix-server-pgsql", "usr/share/zabbix-server-pgsql", "schema.sql.gz")


def zoneminder():
    """The script names its database, and the installed path of the triggers."""
    sql = read("zoneminder", "usr/share/zoneminder/db", "zm_create.sql", "triggers.sql")
    return re.sub(r"(?m)^(CREATE DATABASE|USE|source) .*", "", sql)
