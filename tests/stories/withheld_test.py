"""No command shows a masked or sensitive value, unless an admin reveals it."""

import datetime
import re
import shlex
import subprocess

from harness import Cluster, Sqlite, Story, main, wait_until
from harness.cluster import SYNODCTL
from harness.web import PAGE, Client, page_url

MARKER = "zq7"  # Part of every value that must be withheld.
PERSON = "CREATE TABLE person (mail text PRIMARY KEY, pay text, age int)"
MEMBER = "CREATE TABLE member (id int PRIMARY KEY, hashed text, fixed text, age int)"
REJECT = ("; CREATE TRIGGER old BEFORE INSERT ON member WHEN new.age > 99 "
          "BEGIN SELECT raise(ABORT, 'zq7 is too old'); END")
PAIR = ("  pair: { between: [a, b], conflicts: { default: queue },\n"
        "    tables: [{ table: person, sensitive: [mail, pay] }] }\n")
MASKED = ("  masked: { from: src, to: dst, tables: [{ table: member, fields: [age,\n"
          "    { column: hashed, to_dst: sha256(v) },\n"
          "    { column: fixed, to_dst: \"rpad('', 8, '*')\" }] }] }\n")
# These two mask nothing, but read the same columns.
PLAIN = "  plain: { from: src, to: copy, history: true, tables: [member] }\n"
SHADOW = ("  dry: { from: src, to: old, mode: shadow, tables: [member],\n"
          "    quality: [{ name: young, check: 'row.age < 100 or tonumber(row.fixed) > 0' }] }\n")

# These show the marker with --reveal, and only then.
SHOWING = """
conflict list; conflict show 1; conflict export; conflict policy-test {other}
conflict resolve 1 --pick a; conflict resolve 1 --set pay=1; conflict undo 2 --dry-run
dlq list; dlq show {letter}; dlq list --search zq7; log rows --from 1; gap show src
history --table person --key zq7-ann; history --table member --sync plain --key 2
history --table member --sync masked --key 1; config plan {other} --replay 1h
verify paused plain; verify run plain; verify report; verify diff dry -f {file}
repair run plain --dry-run; repair journal {repair}
shadow report dry --as-of {now}
repair undo {repair} -y; link report pair; link report plain
restore --table person --at {start} --dry-run --where "mail = 'zq7-cy'"; repair journal
"""
# These succeed.
OTHERS = """
status; doctor; events; metrics; console token; sync list; sync show dry; sync show pair
sync lag; sync stats pair; flag list; flag owner plain member 1; verify status; gap list
schema pending; config history; config export; config new --choices
connection list; connection test src; connection schema a person; connection setup a
secret set s; secret list; secret remove s -y; node list; token create t; token list
token revoke t -y; cert revoke 1F -y; cert revoked; encryption status; check cluster
check sync; check cert; check disk; limit list; limit set log 8GiB -y; limit reset -y
log append x; snapshot list; erase --table person --key zq7-cy --dry-run; erasure show
erasure export; dlq replay {letter} -y; sync pause pair -y; sync resume pair
config apply {file} -y; node undrain n1; log tail --from 1; debug bundle -; audit verify
audit list -n 1000
"""
# These end with a refusal, or with the plan that they want confirmed.
REFUSED = """
sync cutover plain; sync acknowledge plain; sync batch plain; sync move a/capture --to n1
sync snapshot plain --table member --where "fixed > 'a'"; snapshot wait 1; snapshot cancel 1
sync wait plain --wait 1ms
flag set plain member on; link set pair a=1 b=2; link import pair -; link remove pair --all
dlq discard --all; export accept 1; export reject 1; schema show 1; schema approve 1
schema reject 1; config rollback 1; connection login a; node remove n1; node promote n1
node add n1 127.0.0.1:1; node replace n2 n3 127.0.0.1:1; node set n1=127.0.0.1:1
node demote n1; node drain n1; node transfer-leader; cluster recover
"""
# The tap has a check of its own, and a backup has to contain the values.
SPECIAL = {"sync tap", "backup create"}
# These wait for seconds, or need one that does.
SLOW = re.compile("sync cutover|restore|repair |verify (?!diff|status)")


def now():
    return datetime.datetime.now(datetime.timezone.utc).strftime("%Y-%m-%dT%H:%M:%S.%fZ")


def lines_of(text):
    return [line.strip() for line in re.split("[;\n]", text) if line.strip()]


class Withheld(Story):
    def start(self, syncs, **tables):
        self.db = {name: Sqlite(self, name) for name in tables}
        for name, statements in tables.items():
            self.db[name].sql(statements)
        self.cluster = Cluster(self, 1, PAGE)
        self.endpoint = f"--endpoint=ipc://{self.dir}/n1.sock"
        self.cluster.apply(self.definition(syncs))

    def definition(self, syncs):
        lines = "".join(f"  {name}: {db.connection()}\n" for name, db in self.db.items())
        return f"synod: 1\nconnections:\n{lines}" + (syncs and f"syncs:\n{syncs}")

    def write(self, name, syncs):
        (self.dir / name).write_text(self.definition(syncs))
        return self.dir / name

    def output(self, line, *flags):
        done = self.cluster.run(*shlex.split(line), *flags, stdin="x")
        self.exit_code = done.returncode
        return done.stdout + done.stderr

    def rows(self, line):
        return self.cluster.ctl(*shlex.split(line))["result"]

    def arrive(self, name, query, expected):
        self.wait_equal(lambda: self.db[name].value(query), str(expected), query)

    def check(self, line):
        self.assertNotIn(MARKER, self.output(line, "-o", "json"), line)
        self.assertIn(MARKER, self.output(line, "-o", "json", "--reveal"), line)

    def plant_conflicts(self):
        self.db["a"].sql("INSERT INTO person VALUES ('zq7-ann', 'zq7', 1), "
                         "('zq7-bob', 'zq7', 2), ('zq7-cy', 'zq7', 3)")
        self.arrive("b", "SELECT count(*) FROM person", 3)
        start = now()
        self.cluster.kill("n1")
        for name in "ab":
            self.db[name].sql(f"UPDATE person SET pay = '{'zq7' * 100}{name}' WHERE age < 3")
        self.db["a"].sql("UPDATE person SET pay = 'zq7-new' WHERE age = 3")
        # Without its triggers, this source loses its position.
        for (name,) in self.db["src"].sql("SELECT name FROM sqlite_master WHERE type = 'trigger'"):
            self.db["src"].sql(f'DROP TRIGGER "{name}"')
        self.db["src"].sql("INSERT INTO member VALUES (1, 'zq7-h', 'zq7-f', 30)")
        self.cluster.start("n1")
        wait_until(lambda: "gap_healed" in self.cluster.logs(), "the resynchronization")
        self.wait_equal(lambda: len(self.rows("conflict list")), 2)
        self.assertIn("placeholder", self.output("conflict resolve 2 --set pay=(withheld) -y"))
        self.rows("conflict resolve 2 --pick a --set age=20 -y")
        self.arrive("b", "SELECT pay FROM person WHERE age = 20", "zq7" * 100 + "a")
        return start

    def plant_repair(self):
        self.arrive("copy", "SELECT count(*) FROM member", 1)
        self.db["copy"].sql("UPDATE member SET fixed = 'zq7-wrong'")
        self.output("verify run plain")
        self.rows("repair run plain -y")
        self.db["copy"].sql("UPDATE member SET hashed = 'zq7-wrong'")
        return self.rows("repair journal")[-1]["id"]

    def check_tap(self):
        taps = [subprocess.Popen([SYNODCTL, self.endpoint, "sync", "tap", "plain", "-n1", *flags],
                                 text=True, stdout=subprocess.PIPE, stderr=subprocess.PIPE)
                for flags in ([], ["--reveal"])]
        for tap in taps:
            self.addCleanup(tap.kill)
            self.assertIn("from now on", tap.stderr.readline())
        self.db["src"].sql("INSERT INTO member VALUES (2, 'zq7-h', 'zq7-f', 130)")
        self.assertEqual([MARKER in tap.communicate(timeout=60)[0] for tap in taps], [False, True])

    def check_all_commands_are_listed(self):
        table = self.output("help --all").split("Global flags:\n")[0]
        names = re.findall(r"(?m)^  ([a-z-]+(?: [a-z-]+(?= |$))?)", table)
        self.assertGreater(len(names), 100)
        for name in set(names) - SPECIAL - {"completion bash"}:
            text = self.output(f"help {name}")
            lines = lines_of(SHOWING if "--reveal " in text else OTHERS + REFUSED)
            if "Required role: none" not in text:
                self.assertTrue(any(f"{line} ".startswith(f"{name} ") for line in lines),
                                f"add `{name}` to this test")

    def test_short_every_quick_command(self):
        self.walk(with_slow=False)

    def test_every_command(self):
        self.walk(with_slow=True)

    def walk(self, with_slow):
        def chosen(text):
            return [line for line in lines_of(text.format(**values))
                    if with_slow or not SLOW.match(line)]

        syncs = PAIR + MASKED + PLAIN + SHADOW
        self.start(syncs, a=PERSON, b=PERSON, src=MEMBER, dst=MEMBER, copy=MEMBER + REJECT,
                   old=MEMBER + "; INSERT INTO member VALUES (1, 'zq7-x', 'zq7-x', 30)")
        self.check_all_commands_are_listed()
        other = syncs.replace("queue", "first-write-wins").replace("sha256(v)", "v")
        values = {"file": self.write("same.yaml", syncs), "other": self.write("other.yaml", other),
                  "start": self.plant_conflicts(), "repair": with_slow and self.plant_repair()}
        self.check_tap()
        values["letter"] = wait_until(self.cluster.dead_letters)[0]["id"]
        values["now"] = now()
        for line in chosen(SHOWING):
            with self.subTest(line):
                self.check(line)
        for text in (REFUSED, OTHERS):
            for line in chosen(text):
                with self.subTest(line):
                    shown = self.output(line, "-o", "json")
                    self.assertNotIn(MARKER, shown)
                    self.assertNotIn("synodctl help", shown)
                    self.assertTrue(text is REFUSED or self.exit_code in (0, 5)
                                    or line.startswith("check"), shown)
        self.assertNotIn(MARKER, self.cluster.logs())

    def test_short_reads_are_audited_and_only_admins_reveal(self):
        self.start(PAIR, a=PERSON + "; INSERT INTO person VALUES ('zq7', 'zq7', 1)", b=PERSON)
        self.arrive("b", "SELECT pay FROM person", "zq7")
        tokens = {role: self.rows(f"token create {role} --role {role}")[0]["token"]
                  for role in ("viewer", "operator", "admin")}
        url, client = page_url(self.cluster, "n1") + "/api/v1", Client()
        for role, path, status in 3 * [
                ("viewer", "/overview", 200), ("operator", "/overview", 200),
                ("operator", "/log/rows", 200), ("admin", "/log/rows?reveal=true", 200)] + [
                ("operator", "/log/rows?reveal=true", 403)]:
            response = client.ask(url + path, tokens[role])
            self.assertEqual((response.status, MARKER in response.text),
                             (status, role == "admin"), response.text)
        self.wait_equal(lambda: sorted(
            (r["who"], r["request"], r["outcome"]) for r in self.rows("audit list -n 100")
            if r["who"] in [*tokens, "page"]), [
                ("admin", "tail", "revealed"), ("operator", "overview", "read"),
                ("operator", "tail", "denied: needs admin"), ("operator", "tail", "read")])

    def test_a_declaration_follows_its_column(self):
        plain = "  s: { from: a, to: b, schema: evolve, tables: [{ table: person }] }\n"
        self.start(plain, a=PERSON + "; INSERT INTO person VALUES ('ann', 'zq7', 1)", b=PERSON)
        self.arrive("b", "SELECT pay FROM person", "zq7")
        self.assertIn(MARKER, self.output("log rows --from 1"))

        def declare(names):
            return self.definition(plain.replace("person", f"person, sensitive: [{names}]"))
        self.assertIn("did you mean 'pay'", self.cluster.plan(declare("pai")).stderr)
        plan = self.cluster.ctl("config", "plan", "-f", "-", stdin=declare("pay"))["result"]
        self.assertEqual([(line["class"], line["text"]) for line in plan if line["class"] not in ("note", "warning")],
                         [("live", "pay is sensitive")])
        self.cluster.apply(declare("pay, 'tax_*'"))
        for age, (change, column) in enumerate([
                ("RENAME pay TO wage", "wage"), ("RENAME wage TO salary", "salary"),
                ("ADD tax_id text", "tax_id")], 2):
            for name in "ba":
                self.db[name].sql(f"ALTER TABLE person {change}")
            self.db["a"].sql(f"UPDATE person SET {column} = 'zq7-{age}', age = {age}")
            self.arrive("b", f"SELECT {column} FROM person", f"zq7-{age}")
            self.cluster.apply(declare("pay, 'tax_*'"))
            self.check("log rows --from 1")
            self.check("history --table person --key ann")

    def test_a_later_mask_outlasts_its_sync(self):
        self.start("  masked: { from: src, to: dst, tables: [member] }\n", dst=MEMBER,
                   src=MEMBER + "; INSERT INTO member VALUES (1, 'zq7', 'zq7', 31)")
        self.arrive("dst", "SELECT fixed FROM member", "zq7")
        self.cluster.apply(self.definition(MASKED))
        self.arrive("dst", "SELECT fixed FROM member", "********")
        for syncs in (MASKED, ""):
            self.cluster.apply(self.definition(syncs), "--prune", wait=False)
            self.check("log rows --from 1")
            self.assertIn("age=31", self.output("log rows --from 1"))

    def test_without_a_quorum_nothing_is_revealed(self):
        self.cluster = Cluster(self, 2)
        self.rows("audit list")
        self.cluster.kill("n2")
        wait_until(lambda: "\tleader" not in self.output("node list"), "no leader")
        self.assertEqual(self.rows("dlq list"), [])
        self.assertIn("nothing was done", self.output("dlq list --reveal --timeout 30s"))
        self.cluster.start("n2")
        wait_until(lambda: "letters\tread" in self.output("audit list"), "the late record")

    def test_an_erased_row_is_not_revealed(self):
        self.start(PAIR, a=PERSON, b=PERSON)
        self.db["a"].sql("INSERT INTO person VALUES ('ann', 'zq7', 1), ('bob', 'kept', 2)")
        self.arrive("b", "SELECT count(*) FROM person", 2)
        self.rows("erase --table person --key ann -y")
        self.arrive("a", "SELECT count(*) FROM person", 1)
        self.db["a"].sql("INSERT INTO person VALUES ('ann', 'new', 3)")
        self.arrive("b", "SELECT pay FROM person WHERE age = 3", "new")
        for line in ("log rows --from 1", "history --table person --key ann"):
            self.assertNotIn(MARKER, self.output(line, "--reveal"))
            self.assertIn("new", self.output(line, "--reveal"))
        self.assertIn("kept", self.output("log rows --from 1 --reveal"))


if __name__ == "__main__":
    main()
