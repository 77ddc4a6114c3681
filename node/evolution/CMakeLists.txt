# Schema evolution: the next definition after a table has changed.
synod_module(synod_evolution
  SOURCES
    columns/needed_columns.c
    columns/alter_ddl.c
    columns/approval.c
    columns/catalog.c
    columns/columns.c
    columns/match.c
    columns/messages.c
    columns/new_columns.c
    columns/primary_key.c
    columns/references.c
    columns/renamed_counter.c
    columns/row_filters.c
    columns/types.c
    create_tables.c
    ddl.c
    drop_table.c
    evolution.c
    inspect.c
    new_tables.c
    partitions.c
    pending.c
    recompile.c
    recompile_follow.c
  NEEDS synod_define)
