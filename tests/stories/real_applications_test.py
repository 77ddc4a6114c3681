"""Real applications keep working on a database that `synodctl replicate --once` has moved."""

from harness import main
from moves.applications import PASSWORD, Tryton, Wagtail, Wordpress
from moves.story import MARIADB, POSTGRES, SQLITE, MoveStory

BEFORE, AFTER = "before the move, with ü and 🚚", "after the move, with ü and 🚚"


class RealApplications(MoveStory):
    def check(self, application, source_product, target_product):
        source = self.database(source_product, "source")
        target = self.database(target_product, "target")
        application.install(source)
        with application.serve(source):
            self.assertTrue(application.log_in(PASSWORD))
            application.write(BEFORE)
            titles = application.titles()
        self.assertIn(BEFORE, titles)

        self.move(source, target)
        if source_product == SQLITE:
            source.path.unlink()
        else:
            source.server.crash()

        with application.serve(target):
            self.assertFalse(application.log_in("a wrong password"))
            self.assertTrue(application.log_in(PASSWORD))
            self.assertCountEqual(application.titles(), titles)
            application.write(AFTER)
            self.assertCountEqual(application.titles(), [*titles, AFTER])

    def test_tryton_within_postgresql(self):
        self.check(Tryton(self), POSTGRES, POSTGRES)

    def test_wagtail_from_sqlite_to_postgresql(self):
        self.check(Wagtail(self), SQLITE, POSTGRES)

    def test_short_wordpress_within_mariadb(self):
        self.check(Wordpress(self), MARIADB, MARIADB)


if __name__ == "__main__":
    main()
