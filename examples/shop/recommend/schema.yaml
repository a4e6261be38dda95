# One row per order line. Files omit the history column; requests use it to list items.
name: purchases
unit: purchase
label: item
baskets: true         # the rows of an order form a set
grow: true            # imports may contain new items
columns:
  - {name: order, group: true}
  - {name: customer, kind: id, hashed: true, owner: true, required: true}
  - {name: at, kind: time, required: true}
  - {name: history, kind: sequence, length: 20, max: 40, of: item, by: customer}
  - name: item
    kind: id
    required: true
    categories: ["20725", "20726", "20727", "20728", "20914", "21034", "21212", "22086", "22138", "22139", "22178",
      "22197", "22382", "22383", "22384", "22386", "22411", "22423", "22457", "22469", "22470", "22666",
      "22699", "22720", "22726", "22727", "22960", "22961", "22993", "23084", "23203", "23206", "23209",
      "23298", "47566", "82482", "82494L", "84879", "85099B", "85123A"]
