synod_test(backup.archive LABELS unit SOURCES archive_test.c NEEDS synod_backup)
