# Predicts whether a card payment is charged back.
name: payments
unit: order          # what one row represents, which is also the unit of privacy
label: chargeback    # the column to predict
labelDelay: 7d       # an outcome is final after this time; keep it equal to labelDelay in orders.go
history: {by: [customer, terminal], number: amount}  # the node looks up their earlier payments
columns:
  - {name: order_id, key: true}
  - {name: time, kind: time, zone: UTC, required: true}
  - {name: hour, part: hour, of: time}
  - {name: customer, owner: true}
  - {name: terminal, entity: true}
  - {name: amount, kind: numeric, max: 100000, longTail: true, required: true}
  - {name: chargeback, kind: boolean, required: true}
