# Odoo 19 and later: partners and products
vars: { key_field: x_synod_key }
auth: { bearer: secret://odoo }
limit: 60/1m
# Not in the first release of this description, so `all` does not include them.
added:
  partners: [street, zip, parent_id, country_id]
  countries: all
tables:
  partners:
    inactive: active = false
    key: { field: '{key_field}', new: uuid }
    version: write_date
    step: 1s
    fields:
      name: text
      email: text
      phone: text
      city: text
      is_company: bool
      active: bool
      street: text
      zip: text
      # A reference is read as [ID, name] and written as the ID.
      parent_id: { type: int64, path: parent_id.0, to: parent_id, references: partners }
      country_id: { type: int64, path: country_id.0, to: country_id, references: countries, by: code }
    changes:
      call: POST /json/2/res.partner/search_read
      body: { domain: [[write_date, '>=', '{since:sql}']], fields: [write_date], order: id, limit: 500, offset: '{page:number}', context: { active_test: false } }
      next: offset
      overlap: 5m
      every: 15s
    get:
      call: POST /json/2/res.partner/search_read
      body: { domain: [[id, in, ['{id:number}']]], context: { active_test: false }, fields: ['{name}'] }
      max: 100
    create: { call: POST /json/2/res.partner/create, body: { vals_list: ['{values}'], context: { mail_create_nosubscribe: true, mail_auto_subscribe_no_notify: true } }, reply: id, id: '0' }
    find:
      call: POST /json/2/res.partner/search_read
      body: { domain: [['{key_field}', '=', '{key}']], fields: [write_date], context: { active_test: false } }
      settle: 2m
    update: { call: POST /json/2/res.partner/write, body: { ids: ['{id:number}'], vals: '{values}', context: { mail_auto_subscribe_no_notify: true } }, reply: none }
    delete: { call: POST /json/2/res.partner/unlink, body: { ids: ['{id:number}'] } }
    deleted: { compare: 6h }
  products:
    inactive: active = false
    key: { field: '{key_field}', new: uuid }
    version: write_date
    step: 1s
    fields:
      name: text
      default_code: text
      list_price: decimal
      active: bool
    changes:
      call: POST /json/2/product.template/search_read
      body: { domain: [[write_date, '>=', '{since:sql}']], fields: [write_date], order: id, limit: 500, offset: '{page:number}', context: { active_test: false } }
      next: offset
      overlap: 5m
      every: 15s
    get:
      call: POST /json/2/product.template/search_read
      body: { domain: [[id, in, ['{id:number}']]], context: { active_test: false }, fields: ['{name}'] }
      max: 100
    create: { call: POST /json/2/product.template/create, body: { vals_list: ['{values}'], context: { mail_create_nosubscribe: true, mail_auto_subscribe_no_notify: true } }, reply: id, id: '0' }
    find:
      call: POST /json/2/product.template/search_read
      body: { domain: [['{key_field}', '=', '{key}']], fields: [write_date], context: { active_test: false } }
      settle: 2m
    update: { call: POST /json/2/product.template/write, body: { ids: ['{id:number}'], vals: '{values}', context: { mail_auto_subscribe_no_notify: true } }, reply: none }
    delete: { call: POST /json/2/product.template/unlink, body: { ids: ['{id:number}'] } }
    deleted: { compare: 6h }
  countries:
    key: { new: uuid }
    fields: { code: text }
    get: { call: POST /json/2/res.country/search_read, body: { domain: [[id, in, ['{id:number}']]], fields: [code] }, max: 100 }
    search: { call: POST /json/2/res.country/search_read, body: { domain: [[code, '=', '{key}']], fields: [code] } }
