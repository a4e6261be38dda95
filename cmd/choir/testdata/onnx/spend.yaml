name: spend
unit: visit
label: spend
ignore: [bought, plan]
columns:
  - {name: price, kind: numeric, max: 10000, longTail: true}
  - {name: share, kind: numeric, max: 1}
  - {name: device, kind: category, categories: [phone, tablet, desk]}
  - {name: member, kind: boolean}
  - {name: spend, kind: numeric, max: 1000, longTail: true}
