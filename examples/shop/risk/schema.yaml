# Predicts whether a loan to a small business is charged off (not repaid).
name: loans
unit: loan           # what one row represents, which is also the unit of privacy
label: charged_off   # the column to predict
ignore: [state]
columns:
  - {name: sector, kind: category, categories: [construction, education, farming, finance, health, holdings,
      hotels and restaurants, information, leisure, manufacturing, mining, office services, other services,
      professions, public, real estate, retail, transport, utilities, wholesale]}
  - {name: year, kind: category, categories: ["1989", "1990", "1991", "1992", "1993", "1994", "1995", "1996", "1997",
      "1998", "1999", "2000", "2001", "2002", "2003", "2004", "2005", "2006", "2007", "2008", "2009", "2010"]}
  - {name: employees, kind: numeric, max: 10000, longTail: true}
  - {name: jobs_created, kind: numeric, max: 10000, longTail: true}
  - {name: jobs_kept, kind: numeric, max: 10000, longTail: true}
  - {name: new_business, kind: boolean}
  - {name: franchise, kind: boolean}
  - {name: area, kind: category, categories: [urban, rural]}
  - {name: revolving, kind: category, categories: ["yes", "no"]}
  - {name: short_form, kind: boolean}
  - {name: amount, kind: numeric, max: 5000000, longTail: true}
  - {name: guaranteed_percent, kind: numeric, max: 100}
  - {name: charged_off, kind: boolean, required: true}
