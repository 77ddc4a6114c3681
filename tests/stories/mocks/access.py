"""The fields and permissions that a template's guide tells its reader to set up."""

import re

from harness import SOURCE


def guide_needs(name):
    """The (system, subject, item) of each `field` and **permission** in the guide's table."""
    text = (SOURCE / f"docs/guides/{name}.md").read_text()
    table = text.split("| System | For | Required |\n|---|---|---|\n")[1].split("\n\n")[0]
    return [(system, subject, item)
            for system, subject, cell in re.findall(r"^\| (.*) \| (.*) \| (.*) \|$", table, re.M)
            for _, item in re.findall(r"(`|\*\*)(.+?)\1", cell)]


class Access:
    """A mock allows everything until restrict() is called."""

    SYSTEM, granted = None, None

    def restrict(self, needs):
        self.granted = {(subject, item) for system, subject, item in needs
                        if system == self.SYSTEM}

    def has(self, subject, item):
        return self.granted is None or (subject, item) in self.granted


def check_plan_needs(story, definition, mocks, needs, named):
    """The plan passes with `needs`, and complains when any one of them is missing.
    named(need) is what it must say then, or None if it cannot know."""
    def plan(given):
        for mock in mocks:
            mock.restrict(given)
        done = story.cluster.plan(definition)
        return " ".join((done.stdout + done.stderr).split())

    complete = plan(needs)
    story.assertNotRegex(complete, "account needs|be listed|no listed|the check|not all fields")
    for need in filter(named, needs):
        with story.subTest(need):
            story.assertNotRegex(complete, named(need))
            story.assertRegex(plan(set(needs) - {need}), named(need))
