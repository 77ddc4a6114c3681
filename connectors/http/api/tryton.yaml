# Tryton: parties, addresses and sales, with products, currencies and countries to look up
# Reads have no JSON-RPC `id`, so Tryton returns the bare result, or an error status.
# Writes have one, so that every rejection is reported in `error` instead of as status 500.
vars: { database: '', user: synod, company: 1, unit: 1 }
auth: { user: '{user}', password: secret://tryton }
limit: 10/s
tables:
  party:
    inactive: active = false
    key: { field: synod_key, new: uuid }
    version: _timestamp
    fields:
      synod_key: { in: identifier, path: code }
      name: text
      code: { write: never }
      active: bool
      street: { in: billing }
      postal_code: { in: billing }
      city: { in: billing }
      country: { in: billing, type: int64, references: country, by: code }
    nested:
      identifier:
        path: '"identifiers."[type=null]'
        names: [identifiers.code, identifiers.type]
        create: { identifiers: [[create, ['{values}']]] }
        update: { identifiers: [[write, ['{id:number}'], '{values}']] }
      billing:
        path: '"addresses."[invoice=true]'
        names: [addresses.invoice, addresses.street, addresses.postal_code, addresses.city, addresses.country]
        with: { invoice: true, delivery: true }
        create: { addresses: [[create, ['{values}']]] }
        update: { addresses: [[write, ['{id:number}'], '{values}']] }
    # An address can change without its party's version, so the listing omits the version.
    changes:
      call: 'POST /{database}/'
      body: { method: model.party.party.search_read, params: [[[OR, [create_date, '>=', '{since:sql}'], [write_date, '>=', '{since:sql}'], [addresses.create_date, '>=', '{since:sql}'], [addresses.write_date, '>=', '{since:sql}']], [active, in, [true, false]]], '{page:number}', 500, [[id, ASC]], [id], { company: '{company:number}' }] }
      next: offset
      overlap: 5m
      every: 30s
    get:
      call: 'POST /{database}/'
      body: { method: model.party.party.search_read, params: [[[id, in, ['{id:number}']], [active, in, [true, false]]], 0, null, null, ['{name}'], { company: '{company:number}' }] }
      max: 200
    create:
      call: 'POST /{database}/'
      body: { id: 1, method: model.party.party.create, params: [['{values}'], { company: '{company:number}' }] }
      error: error
      row: result
      reply: id
    update:
      call: 'POST /{database}/'
      body: { id: 1, method: model.party.party.write, params: [['{id:number}'], '{values}', { company: '{company:number}', _timestamp: { 'party.party,{id}': '{version}' } }] }
      error: error
      reply: none
    delete:
      call: 'POST /{database}/'
      body: { id: 1, method: model.party.party.delete, params: [['{id:number}'], { company: '{company:number}' }] }
      error: error
    deleted: { compare: 6h }
    find:
      call: 'POST /{database}/'
      body: { method: model.party.party.search_read, params: [[[identifiers.code, '=', '{key}'], [active, in, [true, false]]], 0, null, null, [id], { company: '{company:number}' }] }
      settle: 1m
  address:
    key: { new: uuid }
    version: _timestamp
    fields:
      party: { type: int64, references: party, write: create }
      street: text
      postal_code: text
      city: text
      country: { type: int64, references: country, by: code }
      invoice: bool
      delivery: bool
      active: bool
    changes:
      call: 'POST /{database}/'
      body: { method: model.party.address.search_read, params: [[[OR, [create_date, '>=', '{since:sql}'], [write_date, '>=', '{since:sql}']], [active, in, [true, false]]], '{page:number}', 500, [[id, ASC]], [_timestamp], { company: '{company:number}' }] }
      next: offset
      overlap: 5m
      every: 30s
    get:
      call: 'POST /{database}/'
      body: { method: model.party.address.search_read, params: [[[id, in, ['{id:number}']], [active, in, [true, false]]], 0, null, null, ['{name}'], { company: '{company:number}' }] }
      max: 200
    create:
      call: 'POST /{database}/'
      body: { id: 1, method: model.party.address.create, params: [['{values}'], { company: '{company:number}' }] }
      error: error
      row: result
      reply: id
    update:
      call: 'POST /{database}/'
      body: { id: 1, method: model.party.address.write, params: [['{id:number}'], '{values}', { company: '{company:number}', _timestamp: { 'party.address,{id}': '{version}' } }] }
      error: error
      reply: none
    delete:
      call: 'POST /{database}/'
      body: { id: 1, method: model.party.address.delete, params: [['{id:number}'], { company: '{company:number}' }] }
      error: error
    deleted: { compare: 6h }
  sale:
    key: { field: reference, new: uuid }
    version: _timestamp
    fields:
      number: { write: never }
      state: { write: never }
      party: { type: int64, references: party, edits: keep }
      description: { edits: keep }
      sale_date: { type: date, edits: keep }
      currency: { type: int64, references: currency, by: code, edits: keep }
      lines: { type: json, in: lines, references: product, by: code, item: sku, edits: keep }
    nested:
      lines:
        path: '"lines."'
        names: [lines.product, lines.quantity, lines.unit_price, lines.amount]
        members:
          sku: { type: int64, path: product }
          quantity: decimal
          price: { type: decimal, path: unit_price.decimal, to: unit_price, quoted: true }
          amount: { type: decimal, path: amount.decimal, write: never }
        with: { unit: '{unit:number}' }
        create: { lines: [[create, ['{values}']]] }
        delete: { lines: [[delete, ['{id:number}']]] }
    changes:
      call: 'POST /{database}/'
      body: { method: model.sale.sale.search_read, params: [[[OR, [create_date, '>=', '{since:sql}'], [write_date, '>=', '{since:sql}'], [lines.create_date, '>=', '{since:sql}'], [lines.write_date, '>=', '{since:sql}']]], '{page:number}', 500, [[id, ASC]], [id], { company: '{company:number}' }] }
      next: offset
      overlap: 5m
      every: 30s
    get:
      call: 'POST /{database}/'
      body: { method: model.sale.sale.search_read, params: [[[id, in, ['{id:number}']]], 0, null, null, ['{name}'], { company: '{company:number}' }] }
      max: 200
    create:
      call: 'POST /{database}/'
      body: { id: 1, method: model.sale.sale.create, params: [['{values}'], { company: '{company:number}' }] }
      error: error
      row: result
      reply: id
    update:
      call: 'POST /{database}/'
      body: { id: 1, method: model.sale.sale.write, params: [['{id:number}'], '{values}', { company: '{company:number}', _timestamp: { 'sale.sale,{id}': '{version}' } }] }
      error: error
      reply: none
    delete:
      call: 'POST /{database}/'
      body: { id: 1, method: model.sale.sale.delete, params: [['{id:number}'], { company: '{company:number}' }] }
      error: error
    deleted: { compare: 6h }
    find:
      call: 'POST /{database}/'
      body: { method: model.sale.sale.search_read, params: [[[reference, '=', '{key}']], 0, null, null, [id], { company: '{company:number}' }] }
      settle: 1m
  sale_line:
    key: { new: uuid }
    version: _timestamp
    parent: sale
    fields:
      sale: { type: int64, references: sale, to: sale }
      product: { type: int64, references: product, by: code }
      quantity: decimal
      unit_price: { type: decimal, path: unit_price.decimal, to: unit_price, quoted: true }
      description: text
    list:
      call: 'POST /{database}/'
      body: { method: model.sale.line.search_read, params: [[[sale, '=', '{parent:number}']], 0, null, null, ['{name}'], { company: '{company:number}' }] }
    changes:
      call: 'POST /{database}/'
      body: { method: model.sale.line.search_read, params: [[[OR, [create_date, '>=', '{since:sql}'], [write_date, '>=', '{since:sql}']]], '{page:number}', 500, [[id, ASC]], [_timestamp], { company: '{company:number}' }] }
      next: offset
      overlap: 5m
      every: 30s
    get:
      call: 'POST /{database}/'
      body: { method: model.sale.line.search_read, params: [[[id, in, ['{id:number}']]], 0, null, null, ['{name}'], { company: '{company:number}' }] }
      max: 200
    create:
      call: 'POST /{database}/'
      body: { id: 1, method: model.sale.line.create, params: [['{values}'], { company: '{company:number}' }] }
      error: error
      row: result
      reply: id
      with: { unit: '{unit:number}' }
    update:
      call: 'POST /{database}/'
      body: { id: 1, method: model.sale.line.write, params: [['{id:number}'], '{values}', { company: '{company:number}', _timestamp: { 'sale.line,{id}': '{version}' } }] }
      error: error
      reply: none
    delete:
      call: 'POST /{database}/'
      body: { id: 1, method: model.sale.line.delete, params: [['{id:number}'], { company: '{company:number}' }] }
      error: error
    deleted: { compare: 6h }
  product:
    key: { new: uuid }
    version: _timestamp
    fields: { code: text, name: text }
    changes:
      call: 'POST /{database}/'
      body: { method: model.product.product.search_read, params: [[[OR, [create_date, '>=', '{since:sql}'], [write_date, '>=', '{since:sql}']], [active, in, [true, false]]], '{page:number}', 500, [[id, ASC]], [_timestamp], { company: '{company:number}' }] }
      next: offset
      overlap: 5m
      every: 30s
    get:
      call: 'POST /{database}/'
      body: { method: model.product.product.search_read, params: [[[id, in, ['{id:number}']], [active, in, [true, false]]], 0, null, null, ['{name}'], { company: '{company:number}' }] }
      max: 200
    search:
      call: 'POST /{database}/'
      body: { method: model.product.product.search_read, params: [[['{name}', '=', '{key}']], 0, null, null, ['{name}'], { company: '{company:number}' }] }
  currency:
    key: { new: uuid }
    version: _timestamp
    fields: { code: text, name: text }
    changes:
      call: 'POST /{database}/'
      body: { method: model.currency.currency.search_read, params: [[[OR, [create_date, '>=', '{since:sql}'], [write_date, '>=', '{since:sql}']], [active, in, [true, false]]], '{page:number}', 500, [[id, ASC]], [_timestamp], { company: '{company:number}' }] }
      next: offset
      overlap: 5m
      every: 30s
    get:
      call: 'POST /{database}/'
      body: { method: model.currency.currency.search_read, params: [[[id, in, ['{id:number}']], [active, in, [true, false]]], 0, null, null, ['{name}'], { company: '{company:number}' }] }
      max: 200
    search:
      call: 'POST /{database}/'
      body: { method: model.currency.currency.search_read, params: [[['{name}', '=', '{key}']], 0, null, null, ['{name}'], { company: '{company:number}' }] }
  country:
    key: { new: uuid }
    version: _timestamp
    fields: { code: text, name: text }
    changes:
      call: 'POST /{database}/'
      body: { method: model.country.country.search_read, params: [[[OR, [create_date, '>=', '{since:sql}'], [write_date, '>=', '{since:sql}']], [active, in, [true, false]]], '{page:number}', 500, [[id, ASC]], [_timestamp], { company: '{company:number}' }] }
      next: offset
      overlap: 5m
      every: 30s
    get:
      call: 'POST /{database}/'
      body: { method: model.country.country.search_read, params: [[[id, in, ['{id:number}']], [active, in, [true, false]]], 0, null, null, ['{name}'], { company: '{company:number}' }] }
      max: 200
    search:
      call: 'POST /{database}/'
      body: { method: model.country.country.search_read, params: [[['{name}', '=', '{key}']], 0, null, null, ['{name}'], { company: '{company:number}' }] }
