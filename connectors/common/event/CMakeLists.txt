synod_module(synod_event
  SOURCES cell.c cell_native.c cell_number.c cell_geometry.c cell_vector.c
    check.c convert.c document.c
    event.c fact.c
    form.c form_default.c kind.c envelope.c row_message.c meta.c meta_ddl.c meta_message.c
    meta_txn.c nested.c notice.c outbox.c outbox_init.c
    parcel.c partition_routing.c pattern.c outbox_payload.c plain_json.c put.c
    route.c route_check.c route_options.c route_row.c route_rules.c
    schema.c style.c date_format.c transform.c transform_rules.c transform_value.c
    truncate.c
  NEEDS synod_connectors PkgConfig::PCRE2)
