# One row per event. federation.go fills in the products from products.csv.
name: events
unit: event
label: product
baskets: true
columns:
  - {name: time, kind: time, required: true}
  - {name: session, session: true}
  - {name: customer, owner: true}   # empty for guests
  - {name: action, kind: category, event: true, purchase: [purchase],
     categories: [view, search, cart, remove, purchase]}
  - {name: product, kind: id, categories: [$PRODUCTS]}
  - {name: query, search: true}
  - {name: history, kind: sequence, length: 20, max: $COUNT, of: product, by: session}
