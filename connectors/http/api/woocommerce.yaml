# WooCommerce: orders and products
vars: { consumer_key: '' }
auth: { user: '{consumer_key}', password: secret://woocommerce }
limit: 5/s
tables:
  orders:
    key: id
    version: date_modified_gmt
    step: 1s
    fields:
      id: int64
      number: { type: text, write: never }
      status: text
      currency: { type: text, write: never }
      total: { type: decimal, write: never }
      customer_id: int64
      customer_note: text
      email: { type: text, path: billing.email }
    changes: { call: 'GET /wp-json/wc/v3/orders?modified_after={since:local}&dates_are_gmt=true&orderby=id&order=asc&per_page=100', next: Link, every: 15s }
    get: 'GET /wp-json/wc/v3/orders/{id}'
    update: 'PUT /wp-json/wc/v3/orders/{id}'
    delete: 'DELETE /wp-json/wc/v3/orders/{id}'
    deleted: { where: status = 'trash', compare: 6h }
    webhook: { header: X-WC-Webhook-Signature, form: '{base64}', id: id }
  products:
    key: { new: uuid }
    match: [sku]
    version: date_modified_gmt
    step: 1s
    fields:
      sku: { type: text, clear: '' }
      name: text
      status: text
      regular_price: { type: text, clear: '' }
      manage_stock: bool
      stock_quantity: int64
    changes: { call: 'GET /wp-json/wc/v3/products?modified_after={since:local}&dates_are_gmt=true&orderby=id&order=asc&per_page=100', next: Link, every: 15s }
    get: 'GET /wp-json/wc/v3/products/{id}'
    create: POST /wp-json/wc/v3/products
    update: 'PUT /wp-json/wc/v3/products/{id}'
    delete: 'DELETE /wp-json/wc/v3/products/{id}'
    deleted: { where: status = 'trash', compare: 6h }
    webhook: { header: X-WC-Webhook-Signature, form: '{base64}', id: id }
