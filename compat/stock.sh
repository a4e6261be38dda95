#!/usr/bin/env bash
# Covers what releases since 310156eba store about a shop's stock: a recommender's catalogue, tills
# with their declared exports, guest words, and a forecast with its mix and its own backtest.
#
#   stock.sh make BINARY FIXTURE.tar.gz   writes the fixture
#   stock.sh open BINARY FIXTURE.tar.gz   prints what failed; exit code 0 if everything opens
. "$(dirname "$0")/fixture.sh"

write_inputs() {
  cat >tills.yaml <<'Y'
name: tills
unit: line
label: paid
columns:
  - {name: at, kind: time, required: true}
  - {name: receipt, group: true}
  - {name: customer, owner: true, guests: [guest]}
  - {name: item, kind: category, categories: [i0, i1, i2, i3]}
  - {name: paid, kind: numeric, max: 9}
Y
  cat >products.csv <<'C'
ID,SKU,Name,Categories,Brand,In stock?,Price
1,i5,Tall vase,Home > Vases,Acme,1,9
2,i6,Round vase,Home > Vases,Other,1,12
3,i7,Flat vase,Home > Vases,Acme,0,7
4,i8,Mug,Mugs,Acme,1,3
C
  awk 'BEGIN {
    print "customer,time,item"
    for (i = 0; i < 720; i++)
      printf "c%d,%d,i%d\n", i / 2 % 120, 1770000000 + int(i / 2) * 3600, i % 30
  }' >purchases.csv
  sales 0 84 >sales.csv
  "$choir" data schema --draft purchases.csv | sed 's/^name: .*/name: purchases/' >purchases.yaml
  "$choir" data schema --draft sales.csv --label quantity --history item --horizon 3d |
    sed 's/^name: .*/name: sales/' >sales.yaml
  grep -q 'totals: true' sales.yaml
}

# sales FIRST_DAY DAYS prints order lines with a weekly peak.
sales() {
  python3 - "$@" <<'P'
import datetime, random, sys
first, days = map(int, sys.argv[1:])
r = random.Random(first)
print("order_id,ordered_at,item,quantity")
for day in range(first, first + days):
    date = datetime.date(2026, 1, 5) + datetime.timedelta(day)
    for i in range(8):
        quantity = r.randint(1, 3) + i % 4 + 3 * (day % 7 == 5)
        print(f"A{day}-{i},{date} {8 + i:02}:00:00,tea-{i % 4},{quantity}")
P
}

# till NUMBER FIRST_DAY LAST_DAY prints a till's export. A day has ten receipts of two lines, and
# all tills use the same receipt numbers.
till() {
  awk -v till="$1" -v first="$2" -v last="$3" 'BEGIN {
    print "at,receipt,customer,item,paid"
    for (day = first; day <= last; day++) for (i = 0; i < 20; i++) {
      receipt = day * 100 + int(i / 2)
      printf "2026-03-%02d %02d:%02d:00,%d,c%d-%d,i%d,%d\n", day, 8 + i / 2, till, receipt, till,
        receipt % 9, i % 4, 1 + (day + i + till) % 3
    }
  }'
}

# load [FLAG...] imports its input into the table "tills".
load() { cat >export.csv && at 1 data import --table tills export.csv "$@"; }

# sale DAY CUSTOMER [FLAG...] imports one sale of the web shop.
sale() {
  printf 'at,receipt,customer,item,paid\n2026-03-%s 12:00:00,%s00,%s,i0,2\n' "$1" "$1" "$2" |
    load --source web "${@:3}"
}

# holds CUSTOMER ROWS
holds() {
  pick "sum(t['count'] for t in j['tables'] or []) == $2" at 1 data show --owner "$1"
}

# vases prints the titles of two available vases.
vases() {
  pick "[o['data'] for o in j['outputs'] if o['name'] == 'titles'][0]" \
    at 1 predict item history=i4 --only categories=vases --titles -k 2 --no-log
}

# forecast prints the node's mix, with the stock for three days.
forecast() {
  curl -sf -H "Authorization: Bearer $(<n1/predict.token)" \
    'localhost:8701/v2/models/quantity/forecast?next=3&cover=0.9&log=false'
}

on_stopped_node() {
  stored tables at 1 data list
  stored catalogue at 1 data catalogue --table purchases
  stored cash pick "j['tables']" at 1 data show --owner Cash
}

on_federation() {
  local job
  stored recommendation outputs 1 at 1 predict item history=i4 --not brand=other --titles --no-log
  stored vases vases
  stored forecast pick "j['answer'] == 'personal' and [j['steps'], j['series'], j['weights']]" \
    forecast
  stored backtest pick "j['backtest']" operator model show quantity --version 1
  for job in item quantity; do
    stored $job.rounds rounds $job
    stored $job.digests digests $job 1
  done
}

make_fixture() {
  write_inputs
  bootstrap
  configure 1
  enrol 1
  till 1 1 7 | load --source 'till 1' --exports complete --schema tills.yaml
  till 2 1 7 | load --source 'till 2' --exports orders
  till 3 1 7 | load --source 'till 3'
  sale 10 guest
  refused as-is sale 11 Cash
  sale 11 Cash --as-is
  at 1 data import --schema purchases.yaml purchases.csv
  at 1 data catalogue products.csv --table purchases --id SKU
  at 1 data import --schema sales.yaml sales.csv
  train item 'schema: purchases.yaml' 'minimum_cohort: 1'
  train quantity 'schema: sales.yaml' 'minimum_cohort: 1' 'architecture: {name: trees}' \
    'rounds: 4' 'student: {name: none}'
  on_federation
  "$choir" audit export run.bundle
  stop
  on_stopped_node
}

# cancelled TILL imports a till's next export, which lacks receipt 405 and one line of receipt 503.
cancelled() { till "$1" 2 8 | grep -v -e ,405, -e ',503,.*,i2,' | load --source "till $1"; }

open_fixture() {
  on_stopped_node
  resume 1
  on_federation

  check "a complete export" pick "(j['added'], j['removed']) == (20, 3)" cancelled 1
  check "an export of orders" pick "(j['added'], j['removed']) == (20, 1)" cancelled 2
  check "an undeclared export" refused --exports cancelled 3
  check "a file without a source" refused --source load < <(till 1 9 9)

  check "a confirmed guest word" sale 12 Cash
  check "is one customer" holds Cash 2
  check "a listed guest word" sale 13 guest
  check "is nobody" holds guest 0
  check "another guest word" refused as-is sale 14 Anonymous

  printf '%s\n' 'ID,SKU,In stock?' 1,i5,0 2,i6,0 3,i7,1 >stock.csv
  check "the catalogue's id column" pick "(j['added'], j['updated']) == (0, 3)" \
    at 1 data catalogue stock.csv --table purchases
  check "a stock list keeps the titles" soon pick "j == ['Flat vase', '']" vases

  sales 84 2 >later.csv
  check "new sales" pick "j['added'] == 16" at 1 data import --table sales later.csv
  check "they move the forecast" soon pick "j['steps'][0] == '2026-04-01'" forecast
  check "audit log" log_grows
}

run
