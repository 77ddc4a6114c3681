# One room: a file of lines, the example of docs/CONNECTORS.md.
synod_room(synod_lines SOURCES lines.c capture.c apply.c NEEDS synod_connectors)
