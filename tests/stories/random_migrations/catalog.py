"""Reads what the generator must know of a database. Every list has a stable order."""

import re
from dataclasses import dataclass, field

# The first pattern that matches a type gives the kind of its values.
KINDS = {"boolean": r"bool|tinyint\(1\)", "integer": r"(small|big)?int", "decimal": "numeric|decimal",
         "json": "json|longtext", "text": "text|(var)?char", "date": "date$", "uuid": "uuid",
         "moment": "timestamp|datetime", "label": ""}


@dataclass
class Column:
    name: str
    type: str
    is_required: bool = False
    has_default: bool = False
    is_counter: bool = False
    is_generated: bool = False
    options: str = ""  # In MariaDB, the rest of the definition, which MODIFY must repeat.
    labels: list = field(default_factory=list)

    @property
    def kind(self):
        return next(kind for kind, pattern in KINDS.items() if re.match(pattern, self.type))


@dataclass
class Constraint:
    name: str
    definition: str

    @property
    def columns(self):
        return re.search(r"\((.*?)\)", self.definition)[1].replace(" ", "").split(",")

    @property
    def target(self):
        """Returns the table and the column that a foreign key refers to, or None."""
        found = re.search(r"REFERENCES (\w+) ?\((\w+)", self.definition)
        return found and found.groups()


@dataclass
class Table:
    name: str
    columns: list = field(default_factory=list)
    constraints: list = field(default_factory=list)
    indexes: list = field(default_factory=list)
    views: list = field(default_factory=list)
    is_partitioned: bool = False
    parent: str | None = None  # The table of which this is a partition.

    def find(self, prefix):
        return [c for c in self.constraints if c.definition.startswith(prefix)]

    @property
    def key(self):
        return [name for key in self.find("PRIMARY KEY") for name in key.columns]

    def column(self, name):
        return next(c for c in self.columns if c.name == name)


def read_postgres(db):
    relations = ("JOIN pg_class r ON r.oid = {} AND r.relkind IN ('r', 'p') "
                 "AND r.relnamespace = 'public'::regnamespace AND r.relname !~ 'synod'")
    tables = {}
    for name, relkind, parent, column, declared, *flags, labels in db.sql(f"""
            SELECT relname, relkind,
                (SELECT inhparent::regclass FROM pg_inherits WHERE inhrelid = r.oid),
                attname, format_type(atttypid, atttypmod), attnotnull, atthasdef,
                attidentity <> '' OR pg_get_expr(adbin, adrelid) ~ 'nextval', attgenerated <> '',
                (SELECT string_agg(enumlabel, ',' ORDER BY enumsortorder) FROM pg_enum
                 WHERE enumtypid = atttypid)
            FROM pg_attribute {relations.format('attrelid')}
            LEFT JOIN pg_attrdef ON (adrelid, adnum) = (attrelid, attnum)
            WHERE attnum > 0 AND NOT attisdropped ORDER BY relname, attnum"""):
        table = tables.setdefault(name, Table(name, is_partitioned=relkind == "p", parent=parent))
        table.columns.append(Column(column, declared, *(flag == "t" for flag in flags),
                                    labels=labels.split(",") if labels else []))
    for table, role, name, definition in db.sql(f"""
            SELECT relname, 'constraint', conname, pg_get_constraintdef(c.oid)
            FROM pg_constraint c {relations.format('conrelid')} WHERE conparentid = 0 AND contype <> 'n'
            UNION SELECT relname, 'index', indexrelid::regclass::name, ''
            FROM pg_index {relations.format('indrelid')}
            WHERE indexrelid NOT IN (SELECT conindid FROM pg_constraint)
            UNION SELECT relname, 'view', ev_class::regclass::name, ''
            FROM pg_rewrite w JOIN pg_depend ON objid = w.oid {relations.format('refobjid')}
            ORDER BY 1, 2, 3"""):
        if role == "constraint":
            tables[table].constraints.append(Constraint(name, definition))
        else:
            (tables[table].indexes if role == "index" else tables[table].views).append(name)
    return tables


def parse_mariadb(name, statement):
    table = Table(name)
    for line in statement.splitlines()[1:-1]:
        line = line.strip().rstrip(",")
        plain = line.replace("`", "")
        if line.startswith("`"):
            column, declared, options = re.fullmatch(r"(\w+) (\S+)(.*)", plain).groups()
            table.columns.append(Column(
                column, declared, "NOT NULL" in options, bool(re.search("DEFAULT (?!NULL)", options)),
                "AUTO_INCREMENT" in options, "GENERATED" in options, options,
                re.findall(r"'(\w+)'", declared)))
        elif found := re.match(r"UNIQUE KEY (\w+) (.*)", plain):
            table.constraints.append(Constraint(found[1], f"UNIQUE {found[2]}"))
        elif found := re.match(r"CONSTRAINT (\w+) (.*)", plain):
            table.constraints.append(Constraint(*found.groups()))
        elif plain.startswith("PRIMARY KEY"):
            table.constraints.append(Constraint("PRIMARY", plain))
        else:
            table.indexes.append(plain.split()[1])
    return table


def read_mariadb(db):
    found = sorted(row for row in db.sql("SHOW FULL TABLES") if "synod" not in row[0])
    texts = {name: db.sql(f"SHOW CREATE TABLE {name}")[0][1] for name, _ in found}
    tables = {name: parse_mariadb(name, texts[name]) for name, role in found if role != "VIEW"}
    for table in tables.values():
        table.views = [name for name, role in found
                       if role == "VIEW" and f"`{table.name}`" in texts[name]]
    return tables
