name: plan
unit: visit
label: plan
ignore: [bought, spend]
columns:
  - {name: price, kind: numeric, max: 10000, longTail: true}
  - {name: share, kind: numeric, max: 1}
  - {name: device, kind: category, categories: [phone, tablet, desk]}
  - {name: member, kind: boolean}
  - {name: plan, kind: category, categories: [none, basic, gold]}
