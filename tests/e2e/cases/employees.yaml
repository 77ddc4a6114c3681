# The HRIS has a report and nothing else: who has left is missing in it.
synod: 1
connections:
  hris:
    type: http
    url: $0
    auth: { bearer: secret://secret }
    tables:
      workers:
        rows: rows
        fields: { id: text, mail: text, name: text, unit: text }
        changes: { call: GET /api/workers, next: Link, every: 200ms }
        deleted: { compare: 1s }
  directory:
    type: http
    url: $1
    auth: { bearer: secret://secret }
    tables:
      users:
        key: { field: employee }
        version: version
        rows: rows
        settle: 200ms
        fields: { employee: text, login: text, display: text, department: text }
        get: GET /api/users/{id}
        create: POST /api/users
        find: { call: 'GET /api/users/find?field=employee&value={key}', settle: 500ms }
        update: PATCH /api/users/{id}
        delete: DELETE /api/users/{id}
  badges:
    type: http
    url: $2
    tables:
      people:
        settle: 200ms
        push: { call: POST /receive/people, sign: secret://signing }
$3
syncs:
  employees:
    from: hris
    to: [directory, badges, a]
    tables:
      - hris: workers
        directory: users
        badges: people
        a: staff
        key: { hris: id, directory: employee, badges: id, a: id }
        fields:
          - { hris: mail, directory: login, badges: mail, a: mail }
          - { hris: name, directory: display, badges: name, a: name }
          - { hris: unit, directory: department, badges: unit, a: unit }
