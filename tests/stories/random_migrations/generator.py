"""Generates a schema and its migrations from a seed and the state of the source.

It avoids what PostgreSQL rejects in a published table: SET UNLOGGED, and an UPDATE or DELETE
between dropping and adding a primary key."""

import re
from dataclasses import replace

from .catalog import Column, Table
from .rows import HISTORY, N_PARTITIONS, PARTITION_COLUMN, PARTITION_WIDTH, UNSTABLE, Writer, names

# The pools are small, so that the names of dropped and renamed objects are used again.
TABLES = "account invoice item note project tag team ticket visit".split()
COLUMNS = "amount code color due extra label memo owner price score size state title total".split()
LABELS = "draft open closed held late paid void".split()
TYPES = ["smallint", "int", "int", "bigint", "varchar(12)", "varchar(12)", "varchar(40)", "text",
         "decimal(8,2)", "boolean", "date", "enum"]
ACTIONS = ["", "", " ON DELETE CASCADE", " ON DELETE SET NULL", " ON DELETE CASCADE ON UPDATE CASCADE"]
CHECKS = {"integer": ["{} >= 0", "{} <> 13"], "decimal": ["{} > -1"], "date": ["{} > '1980-01-01'"],
          "text": ["{} <> ''", "char_length({}) < 999"]}
# For each kind: a new type, and the expression that PostgreSQL converts with.
CONVERSIONS = {
    "integer": [("varchar(40)", ""), ("decimal(18,2)", ""), ("boolean", "{} % 2 = 0"),
                ("bigint", "{} * 100::bigint")],
    "decimal": [("bigint", ""), ("bigint", "{} * 100"), ("varchar(40)", "")],
    "text": [("int", "length({})"), ("text", "upper({})"), ("varchar(12)", "left({}, 12)")],
    "boolean": [("int", "CASE WHEN {} THEN 1 ELSE 2 END"), ("varchar(12)", "")],
    "date": [("varchar(12)", ""), ("timestamp", "")], "label": [("varchar(40)", "")],
    "json": [("text", "")]}
WEIGHTS = {
    "add_column": 8, "add_filled_column": 2, "add_generated_column": 1, "drop_column": 4,
    "rename_column": 4, "widen_column": 4, "retype_column": 3, "toggle_not_null": 3,
    "change_default": 3, "add_index": 4, "drop_index": 2, "add_unique": 2, "add_check": 2,
    "add_foreign_key": 3, "drop_constraint": 4, "move_key": 1, "replace_key": 1, "retype_key": 1,
    "create_table": 4, "drop_table": 1, "recreate_table": 1, "rename_table": 2, "truncate_table": 1,
    "rebuild_table": 1, "create_view": 2, "drop_view": 1, "add_label": 3}
POSTGRES_WEIGHTS = {"rename_label": 1, "create_partition": 4, "attach_partition": 4,
                    "detach_partition": 4, "drop_partition": 3}


def alter(table, *changes):
    return f"ALTER TABLE {table.name} {', '.join(changes)}"


def bounds(partition):
    low = int(partition[-1]) * PARTITION_WIDTH
    return f"FOR VALUES FROM ({low}) TO ({low + PARTITION_WIDTH})"


class Generator(Writer):
    """Each migration in WEIGHTS takes a table and returns statements, or nothing if it does not
    suit that table."""

    def __init__(self, db, seed, needs_keys=False):
        super().__init__(db, seed)
        self.needs_keys = needs_keys
        self.n_names = 0

    def create_schema(self):
        self.run(f"CREATE TABLE {HISTORY} (version int PRIMARY KEY)")
        if self.is_postgres:
            self.run("CREATE TYPE stage AS ENUM ('draft', 'open')")
        for _ in range(self.random.randint(2, 4)):
            self.migrate("create_table")
        for _ in range(self.random.randint(2, 6)):
            self.migrate(self.pick(["add_index", "add_unique", "add_check", "add_foreign_key",
                                    "add_generated_column", "create_view"]))
        for table in self.tables.values():
            for _ in range(0 if table.parent else 3):
                self.insert(table)
            # The setup script would do this to a table without a key.
            if self.is_postgres and not table.key and not table.parent:
                self.run(alter(table, "REPLICA IDENTITY FULL"))

    def deploy(self, version):
        """The last row shows when the target has received the whole deploy."""
        weights = {**WEIGHTS, **(POSTGRES_WEIGHTS if self.is_postgres else {})}
        for _ in range(self.random.randint(1, 12)):
            for migration in self.random.choices(list(weights), list(weights.values()), k=20):
                if changed := self.migrate(migration):
                    self.write(self.random.randrange(4), changed)
                    break
        assert self.run(f"INSERT INTO {HISTORY} VALUES ({version})"), "cannot record the deploy"

    def migrate(self, migration):
        """Returns the name of the chosen table if the source has accepted the migration."""
        tables = [t for t in self.tables.values() if not t.parent]
        self.random.shuffle(tables)
        for table in tables or [Table(TABLES[0])] * (migration == "create_table"):
            statements = getattr(self, migration)(table)
            if not statements:
                continue
            old_names, n_lines = set(self.tables), len(self.script)
            is_accepted = self.run(*statements)
            if len(self.script) > n_lines:
                self.script.insert(n_lines, f"-- {migration}")
                self.read_catalog()
            for name, new in self.tables.items():
                if name not in old_names and not new.parent:
                    self.insert(new)
            return table.name if is_accepted else None
        return None

    # -- parts of statements ---------------------------------------------------------------------

    def new_name(self, prefix):
        self.n_names += 1
        return f"{prefix}_{self.n_names}"

    def free_column_name(self, table):
        taken = [c.name for c in table.columns]
        return self.pick(name for name in COLUMNS if name not in taken) or self.new_name("field")

    def free_table_name(self):
        return self.pick(name for name in TABLES if name not in self.tables) or self.new_name("list")

    def new_column(self, table):
        more = ["timestamptz", "jsonb", "uuid"] if self.is_postgres else ["datetime(6)", "json"]
        column = Column(self.free_column_name(table), self.pick(TYPES + more))
        if column.type == "enum":
            column.type = "stage" if self.is_postgres else "enum('draft','open')"
            column.labels = self.enum_labels() if self.is_postgres else LABELS[:2]
        return column

    def enum_labels(self):
        return [label for label, in self.db.sql("SELECT unnest(enum_range(NULL::stage))")]

    def default(self, column):
        return {"moment": "CURRENT_TIMESTAMP(6)", "uuid": "gen_random_uuid()"}.get(
            column.kind) or self.constant(column)

    def define(self, column, may_lack_default):
        default = self.maybe(0.4, f" DEFAULT {self.default(column)}")
        not_null = self.maybe(0.5 if default or may_lack_default else 0, " NOT NULL")
        return f"{column.name} {column.type}{not_null}{default}"

    def counter(self):
        return self.pick(["serial", "bigserial", "int GENERATED BY DEFAULT AS IDENTITY",
                          "bigint GENERATED ALWAYS AS IDENTITY"] if self.is_postgres else
                         ["int AUTO_INCREMENT", "bigint AUTO_INCREMENT"])

    def ordinary_columns(self, table):
        return [c for c in table.columns if c.name not in table.key and c.name != PARTITION_COLUMN
                and not c.is_generated and not c.is_counter]

    def indexable_columns(self, table):
        columns = [c for c in self.ordinary_columns(table) if c.kind not in UNSTABLE
                   and (self.is_postgres or c.type != "text")]
        return self.random.sample(columns, min(len(columns), self.random.randint(1, 2)))

    def unique_list(self, table, columns):
        return names(columns) + (f", {PARTITION_COLUMN}" if table.is_partitioned else "")

    def reference(self, child):
        """Returns the definition of a new column of `child`, and that of its foreign key."""
        parent = self.pick(t for t in self.tables.values() if len(t.key) == 1)
        name = parent and f"{parent.name}_id"
        if not parent or any(c.name == name for c in child.columns):
            return []
        return [f"{name} {parent.column(parent.key[0]).type}",
                f"CONSTRAINT {self.new_name('fk')} FOREIGN KEY ({name}) "
                f"REFERENCES {parent.name} ({parent.key[0]}){self.pick(ACTIONS)}"]

    def references_to(self, table):
        return [(child, key) for child in self.tables.values() for key in child.find("FOREIGN KEY")
                if key.target[0] == table.name]

    def drop(self, constraint):
        if not self.is_postgres and constraint.name == "PRIMARY":
            return "DROP PRIMARY KEY"
        is_foreign = constraint.target and not self.is_postgres
        return f"DROP {'FOREIGN KEY' if is_foreign else 'CONSTRAINT'} {constraint.name}"

    def drop_all(self, constraints):
        return [alter(table, self.drop(constraint)) for table, constraint in constraints]

    def add_all(self, constraints):
        return [alter(table, f"ADD CONSTRAINT {c.name} {c.definition}") for table, c in constraints]

    def set_type(self, column, declared, using=""):
        if self.is_postgres:
            return f"ALTER {column.name} TYPE {declared}" + (using and f" USING {using}")
        return f"MODIFY {column.name} {declared}{column.options}"

    def view(self, name, table):
        columns = self.random.sample(table.columns, min(len(table.columns), 2))
        security = "" if self.is_postgres else "SQL SECURITY INVOKER "
        return (f"CREATE {security}VIEW {name} AS SELECT {names(columns)} FROM {table.name}"
                + self.maybe(0.5, f" WHERE {columns[0].name} IS NOT NULL"))

    def around_views(self, table, statements, changed=None):
        """Drops the table's views first, and defines them again for the `changed` table."""
        changed = changed or table
        return [*(f"DROP VIEW {name}" for name in table.views), *statements,
                *(self.view(name, changed) for name in table.views if changed.columns)]

    def define_table(self, name):
        table = Table(name)
        for _ in range(self.random.randint(2, 4)):
            table.columns.append(self.new_column(table))
        items = [self.define(column, True) for column in table.columns]
        items += self.reference(table) if self.chance(0.6) else []
        if self.is_postgres and self.chance(0.2):
            declared = self.pick(["bigserial", "int"])
            return [f"CREATE TABLE {name} (id {declared}, {PARTITION_COLUMN} int, "
                    f"{', '.join(items)}, PRIMARY KEY (id, {PARTITION_COLUMN})) "
                    f"PARTITION BY RANGE ({PARTITION_COLUMN})",
                    *(f"CREATE TABLE {part} PARTITION OF {name} {bounds(part)}"
                      for part in self.free_partition_names()[:2]),
                    *[f"CREATE TABLE {self.new_name('rest')} PARTITION OF {name} DEFAULT"]
                    * self.chance(0.4)]
        keys = [f"id {self.counter()} PRIMARY KEY"] * 4 + [
            "id int PRIMARY KEY", "id varchar(12) PRIMARY KEY",
            "id int, line smallint, PRIMARY KEY (id, line)"] + ["id int"] * (not self.needs_keys)
        return [f"CREATE TABLE {name} ({self.pick(keys)}, {', '.join(items)})"]

    # -- columns ---------------------------------------------------------------------------------

    def add_column(self, table):
        place = "" if self.is_postgres else self.maybe(0.3, f" AFTER {self.pick(table.columns).name}")
        return [alter(table, f"ADD {self.define(self.new_column(table), False)}{place}")]

    def add_filled_column(self, table):
        column = self.new_column(table)
        return [alter(table, f"ADD {column.name} {column.type}"),
                f"UPDATE {table.name} SET {column.name} = {self.constant(column)}",
                alter(table, f"ALTER {column.name} SET NOT NULL" if self.is_postgres else
                      f"MODIFY {column.name} {column.type} NOT NULL")]

    def add_generated_column(self, table):
        base = self.pick(c for c in self.ordinary_columns(table) if c.kind in ("integer", "text"))
        if not base:
            return None
        expression = f"char_length({base.name})" if base.kind == "text" else f"{base.name} + 1"
        storage = "STORED" if self.is_postgres else self.pick(["STORED", "VIRTUAL"])
        return [alter(table, f"ADD {self.free_column_name(table)} bigint "
                             f"GENERATED ALWAYS AS ({expression}) {storage}")]

    def drop_column(self, table):
        column = self.pick(self.ordinary_columns(table) + [c for c in table.columns if c.is_generated])
        if not column or len(table.columns) < 3:
            return None
        keys = [(table, key) for key in table.find("FOREIGN KEY") if column.name in key.columns]
        return self.around_views(table, [*self.drop_all(keys), alter(table, f"DROP {column.name}")],
                                 replace(table, columns=[c for c in table.columns if c != column]))

    def rename_column(self, table):
        column = self.pick(c for c in table.columns if c.name != PARTITION_COLUMN)
        name = self.free_column_name(table)
        statements = [alter(table, f"RENAME COLUMN {column.name} TO {name}")]
        return statements if self.is_postgres else self.around_views(table, statements, replace(
            table, columns=[replace(c, name=name) if c == column else c for c in table.columns]))

    def wider_type(self, column):
        size = re.search(r"\((\d+)", column.type)
        if column.kind == "integer" and not column.type.startswith("big"):
            return "bigint"
        if column.kind == "text" and size:
            return self.pick([f"varchar({int(size[1]) + 30})"] * 2 + ["text"])
        return f"decimal({int(size[1]) + 4},3)" if column.kind == "decimal" else None

    def widen_column(self, table):
        column = self.pick(self.ordinary_columns(table))
        declared = column and self.wider_type(column)
        return declared and self.around_views(table, [alter(table, self.set_type(column, declared))])

    def retype_column(self, table):
        column = self.pick(c for c in self.ordinary_columns(table) if c.kind in CONVERSIONS)
        if not column:
            return None
        declared, using = self.pick(CONVERSIONS[column.kind])
        if self.is_postgres:
            changes = [f"ALTER {column.name} DROP DEFAULT"] * column.has_default + [
                self.set_type(column, declared, using.format(column.name))]
            return self.around_views(table, [alter(table, *changes)])
        # MariaDB has no USING, so a migration first makes the values fit.
        fit = {"boolean": "{0} % 2", "int": "char_length({0})", "varchar(12)": "left({0}, 12)"}
        fits = [f"UPDATE {table.name} SET {column.name} = {fit[declared].format(column.name)}"
                ] if using and declared in fit else []
        bare = replace(column, options=" NOT NULL" * column.is_required)
        return fits + [alter(table, self.set_type(bare, declared.replace("timestamp", "datetime")))]

    def toggle_not_null(self, table):
        column = self.pick(self.ordinary_columns(table))
        if not column:
            return None
        if self.is_postgres:
            change = f"ALTER {column.name} {'DROP' if column.is_required else 'SET'} NOT NULL"
        else:
            options = re.sub(" NOT NULL| DEFAULT NULL", "", column.options)
            options = re.sub("(?= CHECK)|$", " NOT NULL" * (not column.is_required), options, count=1)
            change = self.set_type(replace(column, options=options), column.type)
        fill = (f"UPDATE {table.name} SET {column.name} = "
                f"{self.value(table, replace(column, is_required=True))} WHERE {column.name} IS NULL")
        return [fill] * (not column.is_required) + [alter(table, change)]

    def change_default(self, table):
        column = self.pick(self.ordinary_columns(table))
        return column and [alter(table, f"ALTER {column.name} " + (
            "DROP DEFAULT" if column.has_default and self.chance(0.5) else
            f"SET DEFAULT {self.default(column)}"))]

    def add_label(self, table):
        column = self.pick(c for c in table.columns if c.labels)
        label = column and self.pick(label for label in LABELS if label not in column.labels)
        if not label:
            return None
        place = self.pick([len(column.labels)] * 2 + [0, 1])
        if self.is_postgres:
            before = "".join(f" BEFORE '{other}'" for other in column.labels[place:place + 1])
            return [f"ALTER TYPE {column.type} ADD VALUE '{label}'{before}"]
        labels = "','".join([*column.labels[:place], label, *column.labels[place:]])
        return [alter(table, self.set_type(column, f"enum('{labels}')"))]

    def rename_label(self, table):
        column = self.pick(c for c in table.columns if c.labels)
        label = column and self.pick(label for label in LABELS if label not in column.labels)
        return label and [
            f"ALTER TYPE {column.type} RENAME VALUE '{self.pick(column.labels)}' TO '{label}'"]

    # -- indexes and constraints -----------------------------------------------------------------

    def add_index(self, table):
        columns = self.indexable_columns(table)
        if not columns:
            return None
        keys, where = names(columns) + self.maybe(0.2, " DESC"), ""
        if self.is_postgres:
            where = self.maybe(0.25, f" WHERE {columns[0].name} IS NOT NULL")
            if columns[0].kind == "text" and self.chance(0.4):
                keys = f"lower({columns[0].name})"
        return [f"CREATE {self.maybe(0.2, 'UNIQUE ')}INDEX {self.new_name('ix')} "
                f"ON {table.name} ({keys}){where}"]

    def drop_index(self, table):
        name = self.pick(table.indexes)
        return name and [f"DROP INDEX {name}" + ("" if self.is_postgres else f" ON {table.name}")]

    def add_unique(self, table):
        columns = [c for c in self.indexable_columns(table) if c.kind not in ("boolean", "label")]
        name = self.maybe(0.5, f"CONSTRAINT {self.new_name('uq')} ")
        return columns and [alter(table, f"ADD {name}UNIQUE ({self.unique_list(table, columns)})")]

    def add_check(self, table):
        column = self.pick(c for c in self.ordinary_columns(table) if c.kind in CHECKS)
        return column and [alter(table, f"ADD CONSTRAINT {self.new_name('ck')} CHECK "
                                        f"({self.pick(CHECKS[column.kind]).format(column.name)})")]

    def add_foreign_key(self, table):
        items = self.reference(table)
        if not items:
            return None
        value = self.existing_value(*re.search(r"REFERENCES (\w+) \((\w+)", items[1]).groups())
        return [alter(table, f"ADD {items[0]}"),
                f"UPDATE {table.name} SET {items[0].split()[0]} = {value}",
                alter(table, f"ADD {items[1]}")]

    def drop_constraint(self, table):
        constraint = self.pick(c for c in table.constraints if c not in table.find("PRIMARY KEY"))
        return constraint and self.drop_all([(table, constraint)])

    # -- primary keys ----------------------------------------------------------------------------

    def swap_key(self, table, *additions):
        """One statement drops and adds the key, so no write can come between."""
        changes = [self.drop(key) for key in table.find("PRIMARY KEY")]
        if not self.is_postgres:
            changes += [f"MODIFY {c.name} {c.type} NOT NULL" for c in table.columns if c.is_counter]
        return [*self.drop_all(self.references_to(table)), alter(table, *changes, *additions)]

    def move_key(self, table):
        columns = self.indexable_columns(table)
        if not columns:
            return None
        if table.key and self.chance(0.5):
            columns = [table.column(table.key[0]), columns[0]]
        return [f"DELETE FROM {table.name} WHERE " + " OR ".join(f"{c.name} IS NULL" for c in columns),
                *self.swap_key(table, f"ADD PRIMARY KEY ({self.unique_list(table, columns)})")]

    def replace_key(self, table):
        column = Column(self.new_name("id"), self.counter())
        statements = self.swap_key(table, f"ADD {column.name} {column.type}",
                                   f"ADD PRIMARY KEY ({self.unique_list(table, [column])})")
        if not table.key or self.chance(0.5):
            return statements
        return self.around_views(table, [*statements, alter(table, f"DROP {table.key[0]}")],
                                 replace(table, columns=[column]))

    def retype_key(self, table):
        if not table.key:
            return None
        column, keys = table.column(table.key[0]), self.references_to(table)
        declared = self.pick([self.wider_type(column), "varchar(40)"])
        if not declared or declared == "text" and not self.is_postgres:
            return None
        changes = []
        if column.is_counter and declared != "bigint":
            column = replace(column, options=" NOT NULL")
            changes = [f"ALTER {column.name} DROP {what}" for what in ("IDENTITY IF EXISTS", "DEFAULT")
                       if self.is_postgres]
        return self.around_views(table, [
            *self.drop_all(keys), *(alter(table, change) for change in changes),
            alter(table, self.set_type(column, declared)),
            *(alter(child, self.set_type(child.column(key.columns[0]), declared))
              for child, key in keys),
            *self.add_all(keys)])

    # -- tables and views ------------------------------------------------------------------------

    def create_table(self, _):
        return self.define_table(self.free_table_name())

    def drop_table(self, table):
        if sum(not t.parent for t in self.tables.values()) < 2:
            return None
        return self.around_views(
            table, [*self.drop_all(self.references_to(table)), f"DROP TABLE {table.name}"], Table(""))

    def recreate_table(self, table):
        statements = self.drop_table(table)
        if not statements or table.name.startswith("part_"):
            return None
        tables = self.tables
        self.tables = {name: t for name, t in tables.items() if t is not table}
        statements += self.define_table(table.name)
        self.tables = tables
        return statements

    def rename_table(self, table):
        name = self.free_table_name()
        statements = [alter(table, f"RENAME TO {name}")]
        return statements if self.is_postgres else self.around_views(
            table, statements, replace(table, name=name))

    def truncate_table(self, table):
        options = self.maybe(0.3, " RESTART IDENTITY") + self.maybe(0.5, " CASCADE")
        return [f"TRUNCATE {table.name}{options * self.is_postgres}"]

    def rebuild_table(self, table):
        if table.is_partitioned:
            return None
        old, new = table.name, self.new_name("copy")
        keys = self.references_to(table)
        keys += [(table, key) for key in table.find("FOREIGN KEY") if key.target[0] != old]
        columns = names(c for c in table.columns if not c.is_generated)
        statements = [f"CREATE TABLE {new} (LIKE {old}{' INCLUDING ALL' * self.is_postgres})"]
        if self.chance(0.5):
            statements += self.add_column(replace(table, name=new))
        statements += [f"INSERT INTO {new} ({columns}){' OVERRIDING SYSTEM VALUE' * self.is_postgres} "
                       f"SELECT {columns} FROM {old}", *self.drop_all(keys)]
        for column in (c for c in table.columns if c.is_counter and self.is_postgres):
            if column.has_default:
                sequence = self.db.value(f"SELECT pg_get_serial_sequence('{old}', '{column.name}')")
                if sequence:
                    statements += [f"ALTER SEQUENCE {sequence} OWNED BY {new}.{column.name}"]
            else:
                statements += [f"SELECT setval(pg_get_serial_sequence('{new}', '{column.name}'), "
                               f"max({column.name})) FROM {new}"]
        if self.chance(0.5):
            statements += [f"DROP TABLE {old}", f"ALTER TABLE {new} RENAME TO {old}"]
        elif self.is_postgres:
            statements += [alter(table, f"RENAME TO {new}_old"), f"ALTER TABLE {new} RENAME TO {old}",
                           f"DROP TABLE {new}_old"]
        else:
            statements += [f"RENAME TABLE {old} TO {new}_old, {new} TO {old}", f"DROP TABLE {new}_old"]
        return self.around_views(table, statements + self.add_all(keys))

    def create_view(self, table):
        return [self.view(self.new_name("view"), table)]

    def drop_view(self, table):
        return table.views and [f"DROP VIEW {self.pick(table.views)}"]

    # -- partitions ------------------------------------------------------------------------------

    def free_partition_names(self):
        return [name for name in (f"part_{n}" for n in range(N_PARTITIONS)) if name not in self.tables]

    def pick_partition(self, table):
        return self.pick(t.name for t in self.tables.values() if t.parent == table.name)

    def create_partition(self, table):
        name = table.is_partitioned and self.pick(self.free_partition_names())
        return name and [f"CREATE TABLE {name} PARTITION OF {table.name} {bounds(name)}"]

    def attach_partition(self, table):
        """Attaches a detached table. Otherwise it creates one, to attach now or later."""
        if not table.is_partitioned:
            return None
        name = self.pick(t.name for t in self.tables.values()
                         if t.name.startswith("part_") and not t.parent)
        if not name:
            name = self.pick(self.free_partition_names())
            if not name or not self.run(f"CREATE TABLE {name} (LIKE {table.name} INCLUDING ALL)"):
                return None
            self.read_catalog()
            self.insert(self.tables[name])
            if self.chance(0.4):
                return None
        return [alter(table, f"ATTACH PARTITION {name} {bounds(name)}")]

    def detach_partition(self, table):
        name = self.pick_partition(table)
        return name and [alter(table, f"DETACH PARTITION {name}")]

    def drop_partition(self, table):
        name = self.pick_partition(table)
        return name and [f"DROP TABLE {name}"]
