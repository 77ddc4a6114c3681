"""django_app.py APPLICATION CONNECTION [use]: a Django application, in its own Python environment.

For each migration, prints a line of JSON and waits for a line of input before running it.
With `use`, it checks that no migration is left, and creates some objects instead."""

import json
import sys

import django
import pymysql
from django.conf import settings


def configure(application, db):
    options = {}
    if application == "oscar":
        import oscar
        from oscar import defaults
        apps = [*oscar.INSTALLED_APPS, "sorl.thumbnail"]
        options = {name: value for name, value in vars(defaults).items() if name.isupper()}
        options["HAYSTACK_CONNECTIONS"] = {
            "default": {"ENGINE": "haystack.backends.simple_backend.SimpleEngine"}}
    else:
        apps = [f"django.contrib.{name}" for name in
                ("admin", "auth", "contenttypes", "flatpages", "sessions", "sites", "staticfiles")]
    if application == "wagtail":
        apps += ["taggit", "wagtail", *(f"wagtail.{name}" for name in (
            "admin", "contrib.forms", "contrib.redirects", "contrib.search_promotions",
            "documents", "embeds", "images", "search", "users"))]
    pymysql.install_as_MySQLdb()
    engine = "postgresql" if db["type"] == "postgresql" else "mysql"
    settings.configure(
        INSTALLED_APPS=apps, SECRET_KEY="test", STATIC_URL="/static/", LANGUAGE_CODE="en",
        DATABASES={"default": {"ENGINE": f"django.db.backends.{engine}", "NAME": db["database"],
                               "HOST": db["host"], "PORT": db["port"], "USER": db["user"]}},
        **options)
    django.setup()


def use(application):
    from django.apps import apps
    user = apps.get_model("auth.User").objects.create(username="after the cutover")
    user.groups.create(name="after the cutover")
    if application == "oscar":
        kind = apps.get_model("catalogue.ProductClass").objects.create(name="Book")
        kind.products.create(title="Atlas")
        user.baskets.create()
    elif application == "wagtail":
        page = apps.get_model("wagtailcore.Page")
        page.objects.get(slug="home").add_child(instance=page(title="News")).save_revision(user)


def main():
    configure(sys.argv[1], json.loads(sys.argv[2]))
    from django.db import connection
    from django.db.migrations.executor import MigrationExecutor

    def announce(action, migration=None, _=None):
        if action == "apply_start":
            models = [getattr(step, "model_name", None) or getattr(step, "name", "")
                      for step in migration.operations]
            print(json.dumps([str(migration),
                              [f"{migration.app_label}_{name}".lower() for name in models]]),
                  file=sys.__stdout__, flush=True)
            sys.stdin.readline()

    sys.stdout = sys.stderr
    executor = MigrationExecutor(connection, announce)
    goal = executor.loader.graph.leaf_nodes()
    if sys.argv[3:]:
        assert not executor.migration_plan(goal)
        use(sys.argv[1])
    else:
        executor.migrate(goal)


if __name__ == "__main__":
    main()
