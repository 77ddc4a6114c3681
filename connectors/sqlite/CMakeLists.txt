# One module: SQLite.
synod_module(synod_sqlite
  SOURCES sqlite.c options.c db.c ear.c gate.c writer.c
          sql.c listing.c table.c key.c types.c bookkeeping.c triggers.c
          triggers_text.c position.c wake.c capture.c captured.c changes.c
          load.c keyless.c start.c gap.c lookup_queue.c
          columns.c verify.c rekey.c remade.c objects.c replaced.c
          reader.c alter.c purge.c apply.c apply_plan.c apply_watch.c applied.c
          checkpoint.c client.c codec.c applied_form.c applied_sql.c
          rival.c moment.c newer.c unchecked.c numbers.c foreign.c orphans.c
          catalog.c look.c statement.c heir.c group.c check.c check_trigger.c
  NEEDS synod_connectors synod_base synod_proto PkgConfig::SQLITE3)
