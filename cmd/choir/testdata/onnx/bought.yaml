name: bought
unit: visit
label: bought
ignore: [plan, spend]
columns:
  - {name: price, kind: numeric, max: 10000, longTail: true}
  - {name: share, kind: numeric, max: 1}
  - {name: device, kind: category, categories: [phone, tablet, desk]}
  - {name: member, kind: boolean}
  - {name: bought, kind: boolean}
