# ERPNext: Customer and Item
vars: { zone: '', key_field: custom_synod_key }
auth: { header: Authorization, prefix: 'token ', value: secret://erpnext }
omits_empty: true
limit: 10/s
tables:
  Customer:
    inactive: disabled = 1
    id: name
    key: { field: '{key_field}', new: uuid }
    version: modified
    zone: '{zone}'
    row: data
    rows: data
    fields:
      customer_name: text
      customer_type: text
      customer_group: text
      territory: text
      tax_id: text
      disabled: int64
    changes:
      call: 'GET /api/resource/Customer?fields=["name","modified"]&filters=[["modified",">=","{since:sql}"]]&order_by=creation+asc&limit_page_length=500&limit_start={page}'
      next: offset
      # The site's local time can go back an hour (daylight saving time).
      overlap: 65m
      every: 10s
    get: 'GET /api/resource/Customer/{id}'
    create: { call: POST /api/resource/Customer, body: '{values}' }
    find: { call: 'GET /api/resource/Customer?fields=["name","modified"]&filters=[["{key_field}","=","{key}"]]', settle: 2m }
    update: { call: 'PUT /api/resource/Customer/{id}', body: '{values}', guard: { modified: '{version}' } }
    delete: 'DELETE /api/resource/Customer/{id}'
    deleted: { compare: 6h }
    webhook: { header: X-Frappe-Webhook-Signature, form: '{base64}', id: name }
  Item:
    inactive: disabled = 1
    id: name
    key: { field: '{key_field}', new: uuid }
    version: modified
    zone: '{zone}'
    row: data
    rows: data
    fields:
      item_code: { type: text, write: create }
      item_name: text
      item_group: text
      stock_uom: text
      description: text
      disabled: int64
    changes:
      call: 'GET /api/resource/Item?fields=["name","modified"]&filters=[["modified",">=","{since:sql}"]]&order_by=creation+asc&limit_page_length=500&limit_start={page}'
      next: offset
      # The site's local time can go back an hour (daylight saving time).
      overlap: 65m
      every: 10s
    get: 'GET /api/resource/Item/{id}'
    create: { call: POST /api/resource/Item, body: '{values}' }
    find: { call: 'GET /api/resource/Item?fields=["name","modified"]&filters=[["{key_field}","=","{key}"]]', settle: 2m }
    update: { call: 'PUT /api/resource/Item/{id}', body: '{values}', guard: { modified: '{version}' } }
    delete: 'DELETE /api/resource/Item/{id}'
    deleted: { compare: 6h }
    webhook: { header: X-Frappe-Webhook-Signature, form: '{base64}', id: name }
