"""A real OpenLDAP server, used through the command-line clients."""

import base64
import collections
import subprocess

from harness import wait_until
from soak.lab.server import launcher

TOP = "dc=acme,dc=example"
PEOPLE, TEAMS = f"ou=People,{TOP}", f"ou=Teams,{TOP}"
ADMIN, PASSWORD = f"cn=provisioning,{TOP}", "directory-secret"


class Slapd:
    """Has no refint overlay, so nothing but Synod updates references."""

    def __init__(self, story):
        home = story.dir / "slapd"
        home.mkdir()
        subprocess.run(
            "openssl req -x509 -newkey ec -pkeyopt ec_paramgen_curve:P-256 "
            "-nodes -subj /CN=slapd -addext subjectAltName=IP:127.0.0.1 "
            "-keyout server.key -out server.pem".split(),
            cwd=home, check=True, capture_output=True)
        self.ca = home / "server.pem"
        self.url = f"ldap://127.0.0.1:{story.port()}"
        story.spawn("slapd", [
            *launcher("slapd"), "/usr/sbin/slapd", self.url, TOP, ADMIN, PASSWORD,
            f"ppolicy_default cn=policy,{TOP}"], cwd=home)
        wait_until(lambda: self.can_bind(ADMIN, PASSWORD), "slapd to start")
        self.write(f"dn: {TOP}\nobjectClass: domain\n\n"
                   f"dn: cn=policy,{TOP}\nobjectClass: device\n"
                   "objectClass: pwdPolicy\npwdAttribute: userPassword\n"
                   "pwdLockout: TRUE\npwdLockoutDuration: 1\n\n"
                   f"dn: {PEOPLE}\nobjectClass: organizationalUnit\n\n"
                   f"dn: {TEAMS}\nobjectClass: organizationalUnit\n")

    def _run(self, program, *args, ldif="", login=(ADMIN, PASSWORD)):
        return subprocess.run(
            [program, "-x", "-H", self.url, "-D", login[0], "-w", login[1],
             *args], input=ldif, encoding="utf-8", capture_output=True,
            check=False)

    def can_bind(self, dn, password):
        return self._run("ldapwhoami", login=(dn, password)).returncode == 0

    def write(self, ldif):
        done = self._run("ldapmodify", "-a", ldif=ldif)
        assert done.returncode == 0, done.stderr

    def modify(self, dn, operation, attribute, value):
        self.write(f"dn: {dn}\nchangetype: modify\n{operation}: {attribute}\n"
                   f"{attribute}: {value}\n")

    def search(self, base, condition):
        """Returns {DN: {attribute: [value]}}."""
        done = self._run("ldapsearch", "-LLL", "-o", "ldif-wrap=no", "-b", base,
                         condition, "*", "pwdAccountLockedTime")
        assert done.returncode == 0, done.stderr
        entries = {}
        for block in filter(None, done.stdout.split("\n\n")):
            entry = collections.defaultdict(list)
            for line in block.splitlines():
                name, _, value = line.partition(":")
                entry[name].append(base64.b64decode(value[1:]).decode()
                                   if value.startswith(":") else value[1:])
            entries[entry["dn"][0]] = entry
        return entries

    def people(self):
        return self.search(PEOPLE, "(objectClass=inetOrgPerson)")

    def memberships(self):
        """Returns {member's DN: {group name}}, without Synod's placeholder."""
        groups = collections.defaultdict(set)
        for group in self.search(TOP, "(|(member=*)(uniqueMember=*))").values():
            for dn in group["member"] + group["uniqueMember"]:
                if not dn.startswith("cn=synod,"):
                    groups[dn].add(group["cn"][0])
        return dict(groups)
