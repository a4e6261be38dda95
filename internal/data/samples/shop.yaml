# Sessions of the synthetic shop: does a visit end in a purchase?
name: shop
unit: session        # what one row is about, and so the unit of privacy
label: purchase      # what is predicted: a boolean column
ignore: [session, user, item]
columns:
  - {name: hour, kind: numeric, min: 0, max: 23, required: true}
  - {name: device, kind: category, categories: [desktop, mobile, tablet], required: true}
  - {name: source, kind: category, categories: [direct, search, advert, mail], required: true}
  - {name: category, kind: category, categories: [books, clothes, garden, kitchen, music, sports], required: true}
  - {name: favourite, kind: boolean, required: true}
  - {name: price, kind: numeric, min: 0, max: 1000, longTail: true, required: true}
  - {name: discount, kind: boolean, required: true}
  - {name: rating, kind: numeric, min: 1, max: 5, required: true}
  - {name: usual_spend, kind: numeric, min: 0, max: 1000, longTail: true, required: true}
  - {name: visits, kind: numeric, min: 0, max: 1000, required: true}
  - {name: pages, kind: numeric, min: 0, max: 1000, longTail: true, required: true}
  - {name: seconds, kind: numeric, min: 0, max: 100000, longTail: true, required: true}
  - {name: purchase, kind: boolean, required: true}
