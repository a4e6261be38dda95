# Predicts whether a visit to a web shop ends in a purchase.
name: shop-sessions
unit: session        # what one row represents, which is also the unit of privacy
label: Revenue       # the column to predict
ignore: [Region]
columns:
  - {name: Administrative, kind: numeric, max: 100, longTail: true}
  - {name: Administrative_Duration, kind: numeric, max: 100000, longTail: true}
  - {name: Informational, kind: numeric, max: 100, longTail: true}
  - {name: Informational_Duration, kind: numeric, max: 100000, longTail: true}
  - {name: ProductRelated, kind: numeric, max: 2000, longTail: true}
  - {name: ProductRelated_Duration, kind: numeric, max: 200000, longTail: true}
  - {name: BounceRates, kind: numeric, max: 1}
  - {name: ExitRates, kind: numeric, max: 1}
  - {name: PageValues, kind: numeric, max: 1000, longTail: true}
  - {name: SpecialDay, kind: numeric, max: 1}
  - {name: Month, kind: category, categories: [Feb, Mar, May, June, Jul, Aug, Sep, Oct, Nov, Dec]}
  - {name: OperatingSystems, kind: category, categories: ["1", "2", "3", "4", "5", "6", "7", "8"]}
  - {name: Browser, kind: category, categories: ["1", "2", "3", "4", "5", "6", "7", "8", "9", "10", "11", "12", "13"]}
  - {name: TrafficType, kind: category, categories: ["1", "2", "3", "4", "5", "6", "7", "8", "9", "10", "11", "12",
      "13", "14", "15", "16", "17", "18", "19", "20"]}
  - {name: VisitorType, kind: category, categories: [Returning_Visitor, New_Visitor, Other]}
  - {name: Weekend, kind: boolean}
  - {name: Revenue, kind: boolean, required: true}
