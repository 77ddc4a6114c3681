synod_room(synod_event
  SOURCES cell.c cell_native.c cell_number.c cell_shape.c check.c convert.c event.c fact.c
    form.c form_preset.c kind.c layout.c make.c nested.c pattern.c
    parcel.c
    plain.c put.c schema.c style.c
  NEEDS synod_connectors PkgConfig::PCRE2)
