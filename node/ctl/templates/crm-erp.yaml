# A won deal becomes a customer and a sales order; billing addresses go both ways.
synod: 1
connections:
  crm:
    type: http
    api: salesforce
    vars:
      origin: FILL_IN(https://acme.my.salesforce.com)
      client: FILL_IN(SALESFORCE_CONSUMER_KEY)
    tables:
      # With a single currency, delete each line of this file that has CurrencyIsoCode.
      Account:
        only: referenced # An account is replicated once it has a won deal.
        delete: ~ # Deleting a customer never deletes its account.
        fields: { CurrencyIsoCode: text }
      Opportunity:
        skip: IsWon = false
        fields: { CurrencyIsoCode: text }
  erp:
    type: http
    api: netsuite
    url: FILL_IN(https://1234567.suitetalk.api.netsuite.com)
    vars:
      client: FILL_IN(NETSUITE_CLIENT_ID)
      certificate: FILL_IN(NETSUITE_CERTIFICATE_ID)
      subsidiary: FILL_IN(1)
    tables:
      # Other customers stay in the ERP, and a deleted account never deletes its customer.
      customer: { only: referenced, delete: ~ }
syncs:
  customers:
    between: [crm, erp]
    conflicts: { default: { prefer: erp } } # Finance wins if both sides change the same field.
    tables:
      - crm: Account
        erp: customer
        key: { crm: Synod_Key__c, erp: custentity_synod_key }
        fields:
          - { crm: Name, erp: companyName }
          - { crm: Phone, erp: phone }
          - { crm: BillingStreet, erp: addr1 }
          - { crm: BillingCity, erp: city }
          - { crm: BillingPostalCode, erp: zip }
          - { crm: BillingStateCode, erp: state }
          - { crm: BillingCountryCode, erp: country }
          - { crm: CurrencyIsoCode, erp: currency }
  orders:
    from: crm
    to: erp
    deletes: keep # An order outlives a deal that is deleted or reopened.
    tables:
      - crm: Opportunity
        erp: salesOrder
        key: { crm: Synod_Key__c, erp: custbody_synod_key }
        fields:
          - { crm: AccountId, erp: entity }
          - { crm: Name, erp: memo }
          - { crm: CloseDate, erp: tranDate }
          - { crm: CurrencyIsoCode, erp: currency }
          - { crm: Lines, erp: lines }
