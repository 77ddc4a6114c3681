# connectors/http, part by part.
synod_test(http.signature LABELS unit
  SOURCES signature_test.c NEEDS synod_http)
