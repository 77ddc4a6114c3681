# connectors/http, part by part.
