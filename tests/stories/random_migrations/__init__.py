"""The generator of random_migrations_test.py."""
