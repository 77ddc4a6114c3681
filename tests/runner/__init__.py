"""Runs the tests that CMake has registered. tests/run.sh is the entry point."""
