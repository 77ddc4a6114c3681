# Workday: a custom report of workers, read only
vars: { tenant: '', user: '', owner: '', report: '' }
auth: { user: '{user}@{tenant}', password: secret://workday }
timeout: 2m
omits_empty: true
limit: 10/1m
# Not in the first release of this description, so `all` does not include them.
added:
  workers: [Full_Name, User_Name, Email_Login, Manager_ID, Groups, Active]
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
      Full_Name: text
      User_Name: text
      Email_Login: { path: Email } # for a target that needs the address in two fields
      Manager_ID: text # an Employee_ID, which is the key
      Groups: text
      Active: bool
    # There is no `get`: the report omits empty values, so each poll would run it again for
    # every worker who has one.
    changes: { call: 'GET /ccx/service/customreport2/{tenant}/{owner}/{report}?format=json', every: 15m }
    deleted: { compare: 15m }
