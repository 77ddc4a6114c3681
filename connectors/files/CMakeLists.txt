# One room: files in a folder or a bucket, written and read.
synod_room(synod_files
  SOURCES files.c
    drop.c drop_cell.c drop_file.c drop_folder.c drop_place.c drop_sheet.c
    drop_text.c
  NEEDS synod_inflow synod_connectors synod_aws PkgConfig::ZSTD)
