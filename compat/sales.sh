#!/usr/bin/env bash
# Covers what releases since 9785b198b store about sales: totals with a forecast, a prediction log
# with open predictions, a workbook's percent cells, and releases that a person or keep_releases
# deleted.
#
#   sales.sh make BINARY FIXTURE.tar.gz   writes the fixture
#   sales.sh open BINARY FIXTURE.tar.gz   prints what failed; exit code 0 if everything opens
. "$(dirname "$0")/fixture.sh"

write_inputs() {
  python3 - <<'P'
import datetime, random, zipfile
r = random.Random(0)
for name, days in ("lines", range(70)), ("later", range(70, 72)):
    with open(name + ".csv", "w") as f:
        f.write("order_id,ordered_at,item,quantity\n")
        for day in days:
            date = datetime.date(2026, 1, 5) + datetime.timedelta(day)
            for i in range(12):
                quantity = r.randint(1, 3) + i % 4 + 3 * (day % 7 == 5)
                f.write(f"A{day}-{i},{date} {8 + i:02}:00:00,tea-{i % 4},{quantity}\n")

def text(value): return f'<c t="inlineStr"><is><t>{value}</t></is></c>'
rows = ["".join(map(text, ["offer", "customer", "discount", "taken"]))]
for i in range(60):  # style 1 shows 0.15 as 15%
    rows.append(text(f"f{i}") + text(f"c{i}") + f'<c s="1"><v>{(1 + i % 8) / 20}</v></c>'
                + text("true" if i % 8 > 3 else "false"))
main = 'xmlns="http://schemas.openxmlformats.org/spreadsheetml/2006/main"'
kinds = "http://schemas.openxmlformats.org/officeDocument/2006/relationships"
def links(*targets):
    return ('<Relationships xmlns="http://schemas.openxmlformats.org/package/2006/relationships">'
            + "".join(f'<Relationship Id="{kind}" Type="{kinds}/{kind}" Target="{path}"/>'
                      for kind, path in targets) + "</Relationships>")
with zipfile.ZipFile("offers.xlsx", "w") as z:
    z.writestr("[Content_Types].xml", "<Types/>")
    z.writestr("_rels/.rels", links(("officeDocument", "xl/workbook.xml")))
    z.writestr("xl/_rels/workbook.xml.rels",
               links(("worksheet", "worksheets/sheet1.xml"), ("styles", "styles.xml")))
    z.writestr("xl/workbook.xml", f'<workbook {main} xmlns:r="{kinds}"><sheets>'
               '<sheet name="offers" sheetId="1" r:id="worksheet"/></sheets></workbook>')
    z.writestr("xl/styles.xml", f'<styleSheet {main}><cellXfs><xf numFmtId="0"/><xf numFmtId="9"/>'
               "</cellXfs></styleSheet>")
    z.writestr("xl/worksheets/sheet1.xml", f"<worksheet {main}><sheetData>"
               + "".join(f"<row>{row}</row>" for row in rows) + "</sheetData></worksheet>")
P
  cat >offers.yaml <<'Y'
name: offers
unit: offer
label: taken
columns:
  - {name: offer, key: true}
  - {name: customer, owner: true}
  - {name: discount, kind: numeric, max: 100, required: true}
  - {name: taken, kind: boolean, required: true}
Y
  "$choir" data schema --draft lines.csv --label quantity --history item --horizon 3d |
    sed 's/^name: .*/name: sales/' >sales.yaml
  grep -q 'totals: true' sales.yaml
  write_orders_schema 'logPredictions: true'
  orders 0 400 >orders.csv
  orders 400 200 >outcomes.csv
  cut -d, -f1-3 outcomes.csv >open.csv
}

# forecast prints the stored model's own forecast, without the node's mix.
forecast() {
  curl -sf -H "Authorization: Bearer $(<n1/http.token)" \
    'localhost:8701/v2/models/quantity/forecast?next=3&log=false&answer=shared'
}

# live EXPRESSION tests m, the live metrics of the model "returned".
live() { pick "[m for m in j['live'] if m['model'] == 'returned' and $1]" at 1 node status; }

on_stopped_node() {
  stored tables at 1 data list
  stored customer pick "j['tables']" at 1 data show --owner c2
}

on_federation() {
  stored forecast pick "[j['steps'], j['series']]" forecast
  stored prediction outputs 3 at 1 predict returned --no-log total=700
  stored quantity.rounds rounds quantity
  stored quantity.digests digests quantity 1
  stored releases pick "[(r['model'], r['version'], r.get('deleted'), r['variants'])
    for r in j['releases']]" operator model list
}

make_fixture() {
  local small=('minimum_cohort: 1' 'personalise: false' 'student: {name: none}')
  write_inputs
  bootstrap
  configure 1
  enrol 1
  at 1 data import --schema sales.yaml lines.csv
  at 1 data import --schema orders.yaml orders.csv
  at 1 data import --schema offers.yaml offers.xlsx
  train recent 'schema: orders.yaml' 'architecture: {name: linear}' 'rounds: 1' \
    'keep_releases: 1' "${small[@]}"
  trains_on recent 2
  trains_on recent 3
  train quantity 'schema: sales.yaml' 'architecture: {name: trees}' 'rounds: 4' "${small[@]}"
  train returned 'schema: orders.yaml' 'architecture: {name: linear}' 'rounds: 3' "${small[@]}"
  trains_on returned 2
  trains_on returned 3
  "$choir" model delete returned --version 1 --yes
  "$choir" model delete returned --version 2 --yes
  soon outputs 3 at 1 predict returned --no-log total=700
  "$choir" predict returned open.csv --config n1.yaml >predicted.csv
  soon live "m['log']['open'] == 200"
  soon pick "[r for r in j['releases'] if r['model'] == 'recent' and r.get('deleted')]" \
    operator model list
  date +%s >was/time
  on_federation
  "$choir" audit export run.bundle
  stop
  on_stopped_node
}

# The node's live metric must be the AUC of the predictions that it served.
scores_the_log() {
  local auc
  auc=$(python3 -c 'import csv
scores = {"true": [], "false": []}
for p, o in zip(*(csv.DictReader(open(name)) for name in ("predicted.csv", "outcomes.csv"))):
    scores[o["returned"]].append(float(p["probability"]))
wins = [a > b for a in scores["true"] for b in scores["false"]]
print(sum(wins) / len(wins))') &&
    at 1 data import --table orders outcomes.csv &&
    soon live "m['log']['open'] == 0 and
      [d['rows'] for d in m['days'] if abs(d['shared'] - $auc) < .005] == [200]"
}

# offers FIRST DISCOUNT... prints offers to the customers cFIRST and following.
offers() {
  local i=$1 discount
  echo offer,customer,discount,taken
  for discount in "${@:2}"; do
    echo "f$i,c$i,$discount,false"
    i=$((i + 1))
  done
}

open_fixture() {
  local days version
  on_stopped_node
  resume 1
  on_federation

  days=$((($(date +%s) - $(<was/time)) / 86400))
  if [ $days -lt 89 ]; then # the log keeps predictions for 90 days
    check "the open predictions" soon live "m['log']['open'] == 200"
  fi
  if [ $days -lt 27 ]; then check "their outcomes" scores_the_log; fi # live metrics expire sooner

  check "a percent cell" pick "j['tables'][0]['rows'][0]['values']['discount'] == 15" \
    at 1 data show --owner c2
  offers 100 0.05 0.1 0.15 0.2 >fractions.csv
  check "fractions after percentages" refused 'earlier imports are in %' \
    at 1 data import --table offers fractions.csv
  offers 0 5% 10% 15% 20% >percentages.csv
  check "the same percentages as text" pick "j['unchanged'] == 4 and j['added'] == 0" \
    at 1 data import --table offers percentages.csv

  check "new lines" pick "j['added'] == 24" at 1 data import --table sales later.csv
  check "they move the forecast" soon pick "j['steps'][0] == '2026-03-18'" forecast

  for version in 1 2; do
    check "release $version stays deleted" refused deleted \
      "$choir" model pull returned --version $version
  done
  check "the surplus release stays deleted" refused deleted "$choir" model pull recent --version 1
  check "version numbers are not reused" trains_on returned 4
  check "audit log" log_grows
}

run
