# One module: PostgreSQL.
synod_module(synod_postgres
  SOURCES postgres.c options.c own_type.c session.c primary.c failure.c foreign.c sql.c types.c upgrade.c schema.c key.c apply_apart.c
          dead_letters.c
          checkpoint.c client.c codec.c collation.c publication.c slot.c numbers.c partition.c preflight.c preflight_catalog.c preflight_right.c preflight_server.c
          pgoutput_decode.c position.c history.c identity.c relation.c rows.c moved.c fetch.c fetch_key.c filter.c stream.c
          load.c gap.c altered.c capture.c capture_start.c capture_txn.c
          capture_check.c capture_message.c
    capture_poll.c capture_spans.c span.c
  span_copy.c span_plan.c span_worker.c apply_span.c capture_gone.c capture_resync.c capture_tail.c capture_altered.c reader.c alter.c
          apply.c apply_write.c apply_pipe.c apply_model.c apply_plan.c apply_ranges.c apply_set.c apply_compare.c apply_copy.c binary.c apply_sql.c
          apply_send.c apply_reject.c apply_screen.c apply_ahead.c apply_rule.c apply_newer.c apply_refs.c apply_fit.c apply_rival.c apply_yield.c apply_denied.c writers.c watch.c watchdog.c heir.c
          apply_parallel.c apply_parts.c pace.c measure.c
          standby.c catalog_batch.c connections.c load_ahead.c load_standby.c capture_standby.c preflight_standby.c preflight_failover.c
          replica_mode.c orphans.c autovacuum.c
          apply_speculate.c apply_guard.c
          keyless.c capture_keyless.c preflight_publication.c writable.c
          apply_composite.c apply_count.c code.c inventory.c objects.c preflight_created.c preflight_ddl.c preflight_ranges.c catalog_cache.c session_pool.c look.c after.c attnum.c capture_catalog.c capture_relation.c
          generated.c generated_sql.c
  NEEDS synod_connectors synod_base synod_proto PkgConfig::PQ)
