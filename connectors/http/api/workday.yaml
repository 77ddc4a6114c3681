# Workday: a custom report of workers, read only
vars: { tenant: '', user: '', owner: '', report: '' }
auth: { user: '{user}@{tenant}', password: secret://workday }
timeout: 2m
limit: 10/1m
tables:
  workers:
    id: Employee_ID
    key: id
    rows: Report_Entry
    fields:
      Employee_ID: text
      First_Name: text
      Last_Name: text
      Email: text
      Job_Title: text
      Department: text
    changes: { call: 'GET /ccx/service/customreport2/{tenant}/{owner}/{report}?format=json', every: 15m }
    get: { call: 'GET /ccx/service/customreport2/{tenant}/{owner}/{report}?format=json&Employee_ID={id}' , rows: Report_Entry }
    deleted: { compare: 24h }
