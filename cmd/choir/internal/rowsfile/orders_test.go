package rowsfile

import (
	"cmp"
	"encoding/json"
	"errors"
	"fmt"
	"math/rand/v2"
	"os"
	"path/filepath"
	"regexp"
	"strings"
	"testing"
	"time"

	"choir.example/cmd/choir/internal/cli"
	"choir.example/cmd/choir/internal/shopsfile"
	"choir.example/internal/data/datatest"
	"choir.example/internal/data/dialects"
	"choir.example/internal/data/infer"
	"choir.example/internal/data/readers"
	"choir.example/internal/data/schemas"
	"choir.example/internal/testutil/tier"
	"choir.example/internal/usererr"
)

// placedAt returns the time of order i, plus some hours.
func placedAt(i, hours int) string {
	return time.Date(2026, 5, 1, hours, 97*i, 0, 0, time.UTC).Format(time.DateTime)
}

func onlyIf(condition bool, v any) string {
	if !condition {
		return ""
	}
	return fmt.Sprint(v)
}

// webShop returns an export that has an order's fields only on its first line. The orders start
// with the given number.
func webShop(first int) string {
	text := "Name,Email,Financial Status,Paid at,Total,Created at,Lineitem sku,Lineitem price," +
		"Cancelled at,Id\n"
	r := rand.New(rand.NewPCG(1, uint64(first)))
	for i := range 200 {
		person := r.IntN(60)
		status := cycle("paid paid paid paid refunded paid voided")(r.IntN(7))
		for k, item := range r.Perm(30)[:1+r.IntN(3)] {
			text += fmt.Sprintf("#%d,%s,%s,%s,%s,%s,SKU-%d,%d,%s,%s\n", first+i,
				onlyIf(k == 0, fmt.Sprintf("c%d@example.com", person)), onlyIf(k == 0, status),
				onlyIf(k == 0, placedAt(i, 1+i%3)), onlyIf(k == 0, 20+r.IntN(280)), placedAt(i, 0), item,
				5+item, onlyIf(k == 0 && i%17 == 0, placedAt(i, 30)),
				onlyIf(k == 0, 5100000000000+32768*int64(1000*first+i)))
		}
	}
	return text
}

// mall returns an export with Chinese columns, one very long title, and several possible labels.
func mall() string {
	return datatest.MakeCSV("买家会员名,订单创建时间,宝贝标题,金额,returned,late,took,pickup,rating,shop", 400,
		func(i int, r *rand.Rand) []any {
			title := fmt.Sprintf("全彩版编程入门教程第%d册赠送视频与习题", r.IntN(20))
			if i == 77 {
				title = strings.Repeat(title+"，", 6)
			}
			return []any{fmt.Sprint("tb", r.IntN(100)), placedAt(i, 0), title, 20 + r.IntN(280),
				onlyIf(r.IntN(10) == 0, "Yes"), r.IntN(2), fmt.Sprintf("%d:%02d:00", 20+r.IntN(20), i%60),
				fmt.Sprintf("%02d:%02d:00", 8+r.IntN(12), i%60), cycle("1 3 3")(i), "north"}
		})
}

// deliveries returns an export with several dates. One delivery date is a mistake.
func deliveries() string {
	const header = "order_id,customer_id,opened,promised,delivered_at,booked,birth_date,price"
	return datatest.MakeCSV(header,
		300, func(i int, r *rand.Rand) []any {
			delivered, person := onlyIf(i < 280, placedAt(i, 50+r.IntN(200))), r.IntN(40)
			if i == 9 {
				delivered = "1970-01-01 00:00:00"
			}
			return []any{fmt.Sprint("A", 7000+i), fmt.Sprint("C", person), placedAt(-400-9*person, 0),
				placedAt(i, 24*(3+i%5)), delivered, placedAt(i, 0), fmt.Sprintf("19%d-03-04", 50+person),
				10 + r.IntN(90)}
		})
}

// orderLines returns 300 rows with a price, the label "back" and the given extra columns.
func orderLines(header string, more func(i int) string) string {
	return rows(header+",price,back", 300, func(i int) string {
		return fmt.Sprintf("%s,%d.25,%s", more(i), 10+i*37%50, cycle("yes no no no no yes no")(i))
	})
}

// asJSON converts a CSV text without quotes to JSON Lines. Empty cells are left out.
func asJSON(text string) (lines string) {
	all := strings.Split(strings.TrimSpace(text), "\n")
	for _, line := range all[1:] {
		object := map[string]string{}
		for i, cell := range strings.Split(line, ",") {
			if cell != "" {
				object[strings.Split(all[0], ",")[i]] = cell
			}
		}
		encoded, _ := json.Marshal(object)
		lines += string(encoded) + "\n"
	}
	return lines
}

// draftCase is drafted both from its first file alone and jointly from all of its files.
type draftCase struct {
	files           []string
	label, positive string
	flags           DraftFlags
	schema          string
	jointOnly, asIs bool
	// These are regular expressions for the schema file and the notes, or for the error and its hint.
	want, not, wantJoint []string
	refusal              string
}

// run returns the schema file and the notes. It also imports each file with the schema.
func (c draftCase) run(t *testing.T, joint bool) (string, error) {
	dir := t.TempDir()
	write := func(name, text string) string {
		if err := os.WriteFile(filepath.Join(dir, name), []byte(text), 0o600); err != nil {
			t.Fatal(err)
		}
		return filepath.Join(dir, name)
	}
	var shops []shopsfile.Shop
	for i, text := range c.files {
		shops = append(shops, shopsfile.Shop{File: write(fmt.Sprintf("%c.csv", 'a'+i), text)})
	}
	from := SchemaSource{File: shops[0].File, Flags: &Flags{Positive: c.positive, AsIs: c.asIs},
		DraftFlags: c.flags, Draft: infer.DraftOptions{Label: c.label, Assume: joint}}
	if c.schema != "" {
		from.Schema = write("own.yaml", c.schema)
	}
	var notes strings.Builder
	var text []byte
	var reads []dialects.Options
	if joint {
		d, err := DraftShared(&cli.Terminal{Err: &notes}, shops, from)
		if err != nil {
			return "", err
		}
		text = d.Text
		for _, shop := range d.Shops {
			reads = append(reads, shop.Read)
		}
	} else {
		d, err := Draft(&cli.Terminal{Err: &notes}, from)
		if err != nil {
			return "", err
		}
		text, reads = d.Text, append(reads, d.Read)
	}
	for i, read := range reads {
		s, err := schemaText(t, string(text))
		if err != nil {
			t.Fatalf("%v in\n%s", err, text)
		}
		format, how, _ := readers.Configure(read)
		if _, err := format.Check(strings.NewReader(c.files[i]), "file", s, how); err != nil {
			t.Errorf("import: %v with\n%s", err, text)
		}
		if schemas.IsDerived(&s.Columns[schemas.LabelIndex(s)]) && read.Positive != "" {
			t.Errorf("the format options still have the positive value %q", read.Positive)
		}
	}
	return string(text) + notes.String(), nil
}

func (c draftCase) check(t *testing.T, joint bool) {
	text, err := c.run(t, joint)
	if err != nil || c.refusal != "" {
		text = fmt.Sprint(err)
		if hinted := (*usererr.Hinted)(nil); errors.As(err, &hinted) {
			text += "\n" + hinted.Hint
		}
		if usage := (*usererr.UsageError)(nil); errors.As(err, &usage) {
			text += "\n" + usage.Hint
		}
		if c.refusal == "" || !regexp.MustCompile(c.refusal).MatchString(text) {
			t.Errorf("joint %v: got the error %s, want %q", joint, text, c.refusal)
		}
		return
	}
	var wrong []string
	if joint {
		c.want = append(c.want, c.wantJoint...)
	}
	for i, pattern := range append(c.want, c.not...) {
		if regexp.MustCompile(pattern).MatchString(text) != (i < len(c.want)) {
			wrong = append(wrong, pattern)
		}
	}
	if wrong != nil {
		t.Errorf("joint %v: wrong about %q in\n%s", joint, wrong, text)
	}
}

func checkDrafts(t *testing.T, cases map[string]draftCase) {
	for name, c := range cases {
		t.Run(name, func(t *testing.T) {
			c.check(t, true)
			if !c.jointOnly && c.schema == "" {
				c.check(t, false)
			}
		})
	}
}

// final answers the questions about open rows.
var final = DraftFlags{Pending: all("none"), LabelDelay: "0"}

func all(texts ...string) []string { return texts }

func TestDraftDerivesLabels(t *testing.T) {
	tier.Long.Require(t)
	web, mall, olist := all(webShop(4001), webShop(4101)), all(mall()), all(deliveries())
	const status = "Financial Status"
	checkDrafts(t, map[string]draftCase{
		"one status of three": {files: web, label: status, positive: "refunded", flags: final,
			want: all(`Financial Status, kind: boolean.*oneOf: \[refunded\]`), not: all("with --positive")},
		"two statuses": {files: web[:1], label: status, positive: "Refunded, voided", flags: final,
			want: all(`oneOf: \[refunded, voided\]`)},
		"the label is found by its value": {files: web[:1], positive: "refunded", flags: final,
			want: all("label: Financial Status")},
		"three values across files": {files: all(labelled("paid lost"), labelled("paid void")),
			label: "back", positive: "lost", flags: final, jointOnly: true, want: all(`oneOf: \[lost\]`)},
		"a rare positive": {files: all(labelled("paid open") + "3.25,fraud\n"), label: "back",
			positive: "fraud", flags: final, want: all(`oneOf: \[fraud\]`), not: all("--missing")},
		"a value with a comma": {files: all(labelled(`late lost "late,lost" fine`)), label: "back",
			positive: "late,lost", flags: final, want: all(`oneOf: \[.late,lost.\]`)},
		"a value that no row has": {files: web, label: status, positive: "refunded,lost",
			refusal: `no row has the value "lost".*"paid", "refunded", "voided"`},
		"all values": {files: all(labelled("a b c")), label: "back", positive: "a,b,c",
			refusal: "it is true in every row"},
		"two values": {files: mall, label: "rating", positive: "3", not: all("oneOf", "other value")},
		"a guessed positive": {files: mall, label: "rating",
			wantJoint: all(`\n1 +\d+ +yes\n`, `# true for the value "1"`)},
		"filled": {files: web, label: "Cancelled at", flags: DraftFlags{Filled: true, LabelDelay: "0"},
			want: all("Cancelled at, kind: boolean.*filled: true, inherit: true"), not: all("labelDelay")},
		"Yes or nothing": {files: mall, label: "returned", flags: final, want: all("filled: true")},
		"Yes or nothing, and a file without Yes": {label: "back", positive: "Yes", flags: final,
			files: all(labelled("Yes _ _"), labelled("_")), want: all("filled: true")},
		"a delay": {files: mall, label: "returned", flags: DraftFlags{LabelDelay: "30d"},
			want: all("labelDelay: 30d"), not: all("--label-delay")},
		"a delay without dates": {files: all(labelled("yes no")), label: "back",
			flags: DraftFlags{LabelDelay: "30d"}, refusal: "requires a date column"},
		"an invalid delay": {files: mall, flags: DraftFlags{LabelDelay: "soon"},
			refusal: "expected a duration"},
		"a single value": {files: mall, label: "shop", refusal: `it is "north" in every row`},
		"a date": {files: append(olist, olist...), label: "delivered_at",
			refusal: "--label delivered_at --since booked; .*--label delivered_at --filled"},
		"since": {files: append(olist, olist...), label: "delivered_at",
			flags: DraftFlags{Since: "booked", LabelDelay: "0"}, asIs: true,
			want: all("delivered_at, kind: numeric, max: 20, required: true, duration: days, since: booked",
				"booked, kind: time")},
		"since a later date": {files: olist, label: "booked", flags: DraftFlags{Since: "promised"},
			refusal: "--label promised --since booked"},
		"since a number": {files: olist, label: "delivered_at", flags: DraftFlags{Since: "price"},
			refusal: "--since: column price .* cannot be the time column"},
		"an interval": {files: append(mall, mall...), label: "took",
			want: all("took, kind: numeric, max: 50, required: true, duration: hours")},
		"a time of day":  {files: mall, label: "pickup", refusal: "times of day"},
		"one long title": {files: mall, label: "宝贝标题", want: all("of: 宝贝标题, by: 买家会员名")},
	})
}

func TestDraftMeasuresDatesFromTheOrder(t *testing.T) {
	tier.Long.Require(t)
	olist := all(deliveries())
	checkDrafts(t, map[string]draftCase{
		"earlier and later dates": {files: olist, label: "price",
			want: all("booked, kind: time", "\n  - {name: opened, kind: numeric, min: -.*since: booked",
				"\n  - promised  # .*since: booked", "birth_date  # personal data", "--time",
				"\npromised +left out", "\ndelivered_at +left out")},
		"kept": {files: olist, label: "price", flags: DraftFlags{Keep: all("promised")},
			want: all("\n  - {name: promised, kind: numeric, max: 8, duration: days, since: booked}")},
		"another time": {files: olist, label: "price", flags: DraftFlags{Time: "promised"},
			want: all("promised, kind: time", "\n  - {name: booked, .*since: promised"),
			not:  all("note: .*--time")},
		"ignored": {files: olist, label: "price", flags: DraftFlags{Ignore: all("opened")},
			want: all("opened  # excluded with --ignore\n")},
		"personal data is not kept": {files: olist, label: "price",
			flags: DraftFlags{Keep: all("birth_date")}, refusal: "cannot be an input: personal data"},
		"birth dates under another name": {label: "price", want: all("x1  # personal data"),
			files: all(strings.Replace(olist[0], "birth_date", "x1", 1))},
		"durations as inputs": {files: all(mall()), label: "late",
			want: all("took, kind: numeric.*duration: hours", "\n  - pickup  #")},
	})
}

func TestDraftFindsGroups(t *testing.T) {
	tier.Long.Require(t)
	web := all(webShop(4001), webShop(4101))
	const status = "Financial Status"
	// The lines of order i%100 are far apart.
	apart := func(header, pattern string) []string {
		return all(orderLines(header+",at,sku", func(i int) string {
			return fmt.Sprintf(pattern+",%s,P%d", 5000+i%100, placedAt(i%100, 0), i%23)
		}))
	}
	cases := map[string]draftCase{
		"first lines": {files: web, label: status,
			want: all("name: Name,.*group: true", "name: Name,.*key: true", "Total,.*inherit: true",
				"Financial Status,.*inherit: true", "name: Email,.*owner: true.*inherit: true",
				"Created at, kind: time", "\nName +.*group", "\nTotal .*inherited"),
			wantJoint: all("\nLineitem sku +key", "\nName +key"),
			not:       all("Lineitem price,.*inherit", "no label", "no value for", "example.com")},
		"JSON": {files: all(asJSON(web[0])), label: status,
			want: all("name: Name,.*group: true", "Total,.*inherit: true"), not: all("no label")},
		"no group": {files: web, label: status, flags: DraftFlags{Group: "none"},
			want: all("name: Id, key: true"), not: all("group: true", "inherit: ")},
		"no inheritance": {files: web, label: status, flags: DraftFlags{Inherit: all("none")},
			want: all("group: true"), not: all("inherit: ")},
		"chosen": {files: web, label: status, flags: DraftFlags{Group: "name", Owner: "Email",
			Inherit: all(status, "Email"), Key: all("Name", "Lineitem sku")},
			want: all("\n  - {name: Name, key: true, group: true}", "\n  - {name: Email,.*owner: true"),
			not:  all("Total,.*inherit")},
		"the customer of a recommender": {files: web, label: "Lineitem sku",
			want: all("by: Email", "\nEmail +customer"), not: all("example.com")},
		"the customer without a group": {files: web, label: "Lineitem sku",
			flags: DraftFlags{Group: "none"}, want: all("by: Email")},
		"the owner as group": {files: all(deliveries()), label: "price",
			flags: DraftFlags{Group: "customer_id", Owner: "customer_id"},
			want:  all("\n  - {name: customer_id,.*owner: true, group: true")},
		"a key that repeats": {files: web, label: status, flags: DraftFlags{Key: all("Name")},
			refusal: "--key: .*must be unique"},
		"no key": {files: web, label: status, flags: DraftFlags{Key: all("none")},
			not: all("key: true")},
		"inheritance without a group": {files: all(mall()), label: "late",
			flags: DraftFlags{Inherit: all("金额")}, refusal: "--group COLUMN"},
		"a shop, a product and a day": {label: "back", not: all("group: true"),
			files: all(orderLines("store_id,product_id,day,d", func(i int) string {
				return fmt.Sprintf("S%d,P%d,2026-03-%02d,d_%[3]d", 100+i/12, 100+i/12, 1+i/12)
			}))},
		"receipts that restart": {label: "back", not: all("group: true"),
			files: all(orderLines("receipt_no,at",
				func(i int) string { return fmt.Sprintf("%d,%s", 1+i%50, placedAt(i, 0)) }))},
		"ids of order lines": {label: "back", want: all("name: Order Item Id, key: true"),
			files: all(orderLines("Row ID,Order Id,Order Item Id",
				func(i int) string { return fmt.Sprintf("%d,%d,%d", i+1, 1+i/2, 1+i*7%300) }))},
	}
	for header, pattern := range map[string]string{"Order ID": "CA-%d", "receipt": "%d",
		"订单编号": "2026%d", "Name": "#%d", "Bon": "B%d"} {
		cases[header] = draftCase{files: apart(header, pattern), label: "back",
			want: all("name: " + header + ",.*group: true")}
	}
	checkDrafts(t, cases)
}

func TestDraftKeepsColumnsUsable(t *testing.T) {
	file := orderLines("weight,Customer Zipcode,return_count,is_gift", func(i int) string {
		return fmt.Sprintf("%d.5,%d,%d,%d", i%40, 10007+i*i%977*83, i%11/10, i%2)
	})
	checkDrafts(t, map[string]draftCase{
		"one bad cell": {files: all(strings.Replace(file, "\n7.5,", "\ntbd,", 1)), label: "back",
			want: all("weight, kind: numeric", "--missing tbd")},
		"postcodes and counts": {files: all(file), label: "back", not: all("Zipcode, kind: numeric"),
			want: all("return_count, kind: numeric", "is_gift, kind: boolean")},
	})
}

func TestDraftFlagsMustFit(t *testing.T) {
	web := all(webShop(4001))
	own := draftCase{files: web, label: "Financial Status", positive: "refunded", flags: final}
	text, err := own.run(t, true)
	if err != nil {
		t.Fatal(err)
	}
	own.schema, _, _ = strings.Cut(text, "\nCOLUMN ")
	with := func(flags DraftFlags, refusal string) draftCase {
		c := own
		c.flags, c.refusal = flags, refusal
		return c
	}
	checkDrafts(t, map[string]draftCase{
		"a typo": {files: web, flags: DraftFlags{Ignore: all("Totl")},
			refusal: `(?s)--ignore: a.csv has no column "Totl".*did you mean "Total"`},
		"two roles": {files: web, flags: DraftFlags{Ignore: all("Total"), Keep: all("total")},
			refusal: "--ignore and --keep both name column Total"},
		"two labels": {files: web, label: "Paid at", flags: DraftFlags{Filled: true, Since: "Created at"},
			refusal: "each define the label"},
		"the same owner": with(DraftFlags{Owner: "Email"}, ""),
		"another owner":  with(DraftFlags{Owner: "none"}, "owner column is Email"),
		"another positive": {files: web, label: own.label, positive: "paid", schema: own.schema,
			refusal: "omit --positive"},
		"a group": with(DraftFlags{Group: "Name"}, "(?s)change a drafted schema.*omit --schema"),
		"a time":  with(DraftFlags{Time: "Created at"}, "change a drafted schema"),
	})
}

func TestDraftsAgreeWithImports(t *testing.T) {
	// lines returns orders of two lines. `later` gives the customer of an order's second line.
	lines := func(later func(order int) string) []string {
		return all(orderLines("order_id,customer_id,total", func(i int) string {
			if i%2 == 1 {
				return fmt.Sprintf("A%d,%s,", 7000+i/2, later(i/2))
			}
			return fmt.Sprintf("A%d,C%d,%d", 7000+i/2, i/2%40, 20+i%70)
		}))
	}
	mixed := lines(func(order int) string { return fmt.Sprint("C", order%40, onlyIf(order == 50, 9)) })
	due := func(bad string) []string {
		return all(orderLines("ordered_at,due_at", func(i int) string {
			return placedAt(i, 0) + "," + cmp.Or(onlyIf(i == 7, bad), placedAt(i, 48+i%90))
		}))
	}
	negative := func(n int) draftCase {
		return draftCase{label: "took", refusal: "negative in 1 of .* would count as 0",
			files: all(rows("x,took", n, func(i int) string {
				return fmt.Sprintf("%d,%s", i*37%50,
					cmp.Or(onlyIf(i == 5, "-01:00:00"), fmt.Sprint(25+i%60, ":10:00")))
			}))}
	}
	const otherOwner = `a.csv:103: the customer differs .*\(1 row in total`
	checkDrafts(t, map[string]draftCase{
		"two customers": {files: mixed, label: "back",
			wantJoint: all(otherOwner, "--skip-bad 1", "\n  - {name: customer_id,.*owner: true")},
		"reused order numbers": {label: "back", flags: DraftFlags{Owner: "customer_id"},
			files:   lines(func(order int) string { return onlyIf(order%25 == 0, "C99") }),
			refusal: "(?s)the customer differs .*--skip-bad 6"},
		"two customers in a given owner column": {files: mixed, label: "back",
			flags: DraftFlags{Owner: "customer_id"}, want: all(otherOwner, "--skip-bad 1")},
		"an owner that is not listed": {files: lines(func(int) string { return "" }), label: "back",
			flags: DraftFlags{Inherit: all("total")}, not: all("is empty in", "--skip-bad")},
		"a word in a later date": {files: due("tbd"), label: "back",
			want: all("since: ordered_at", "--missing tbd")},
		"a typo in a later date": {files: due("2026-13-45 00:00:00"), label: "back",
			want: all("since: ordered_at", "skipped if the column becomes an input")},
		"a negative duration":             negative(300),
		"a negative duration in few rows": negative(30),
	})
}

func TestDraftExplainsDoubtfulChoices(t *testing.T) {
	column := func(name string, cell func(i int) string) []string {
		return all(orderLines(name, cell))
	}
	references := column("payment", func(i int) string {
		return fmt.Sprintf("rX%dq.1 + #AP-%d.1", 7919*i, 4000+i)
	})
	region := func(i int) string {
		return cycle("上海 北京 江苏省 广东省 浙江省 四川省 湖北省")(i / 2)
	}
	street := func(i int) string { return fmt.Sprint("lane-", i) }
	address := DraftFlags{Keep: all("收货地址")}
	checkDrafts(t, map[string]draftCase{
		"references are no text": {files: references, label: "back", want: all("\n  - payment  #"),
			not: all("kind: text")},
		"regions are kept": {files: column("收货地址", region), label: "back", flags: address,
			want: all("收货地址, kind: category.*北京")},
		"regions are not used unasked": {files: column("收货地址", region), label: "back",
			not: all("北京")},
		"addresses stay hashed": {files: column("收货地址", street), label: "back", flags: address,
			want: all("name: 收货地址, kind: id.*hashed: true"), not: all("categories:")},
		"few groups": {files: column("payment", cycle("card cash bill")), label: "back",
			flags: DraftFlags{Group: "payment"}, refusal: "the group column has only 3 values"},
		"a final status": {files: all(webShop(4001)), label: "Financial Status",
			positive: "refunded", flags: final, want: all("inherited")},
		"no key": {files: all(mall()), label: "returned", flags: DraftFlags{LabelDelay: "30d"},
			want: all("no key or order number")},
		"many ignored columns": {label: "back", wantJoint: all("(. +left out .*no values\n){9}"),
			files: column("a,b,c,d,e,f,g,h,i", func(int) string { return ",,,,,,,," })},
	})
}
