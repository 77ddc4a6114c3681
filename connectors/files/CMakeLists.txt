# One module: files in a folder or a bucket, written and read.
synod_module(synod_files
  SOURCES files.c
    source/source.c source/cell.c source/csv_escapes.c source/export.c source/file.c source/folder.c
    source/gzip.c source/csv_header.c source/input.c source/json.c source/options.c source/mask.c
    source/exported_rows.c source/parquet.c source/position.c source/scratch.c source/csv_rows.c
    source/encoding.c source/typed.c source/xlsx.c source/xlsx_book.c source/xlsx_layout.c
    source/xlsx_number.c
    source/columns.c source/xml.c source/zip.c
    handout.c target.c target_plan.c sheet.c
  NEEDS synod_connectors synod_event synod_ingest synod_object_store synod_warehouse
    synod_duckdb synod_parquet
    PkgConfig::EXPAT PkgConfig::ZIP PkgConfig::ZLIB)
