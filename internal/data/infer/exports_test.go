package infer_test

import (
	"errors"
	"fmt"
	"io"
	"math"
	"math/rand/v2"
	"slices"
	"strings"
	"testing"

	"choir.example/internal/data/datatest"
	"choir.example/internal/data/dialects"
	"choir.example/internal/data/infer"
	"choir.example/internal/data/readers"
	"choir.example/internal/data/readers/parse"
	"choir.example/internal/data/schemas"
	"choir.example/internal/data/validate"
	"choir.example/internal/testutil/tier"
)

func oneOf(r *rand.Rand, words string) string {
	all := strings.Split(words, "|")
	return all[r.IntN(len(all))]
}

// Personal values are never listed in a draft, even if they repeat, predict the label and have an
// uninformative header. They cannot be the label either.
func TestDraftListsNoPersonalValues(t *testing.T) {
	tier.Long.Require(t)
	from := func(words string) func(int) string {
		return func(i int) string { all := strings.Fields(words); return all[i%len(all)] }
	}
	form := func(f string) func(int) string {
		return func(i int) string { return fmt.Sprintf(f, 11+i) }
	}
	given, family := from("Anna Peter Mia Tunde Ingeborg"), from("Okafor Smith Lindqvist Haas")
	unusual := from("Zorvek Quilla Brandoth Ysolde Tavrin Okonjo Velmira")
	for name, c := range map[string]struct {
		header  string
		value   func(i int) string
		certain bool // certainly personal, so rejected as the label; other labels get a warning
	}{
		"e-mail":       {"c1", form("kim%d@example.com"), true},
		"names":        {"c1", func(i int) string { return given(i) + " " + family(i) }, true},
		"family first": {"info", func(i int) string { return family(i) + ", " + given(i) }, true},
		"given names":  {"info", given, true},
		"unusual names": {"c1",
			func(i int) string { return unusual(i) + " " + unusual(i/7) + "son" }, false},
		"Chinese names":  {"列1", from("王伟 李娜 张秀英 刘洋 陈静 欧阳峰"), true},
		"Korean names":   {"c1", from("김민준 이서연 박지훈 최수빈"), true},
		"masked names":   {"c1", from("j***n a***7 张**"), true},
		"by the header":  {"Billing Name", unusual, true},
		"nicknames":      {"昵称", from("快乐小猪 一只猫 晴天 阿飞 路人甲"), true},
		"phones":         {"c1", form("+49 171 55501%d"), true},
		"US phones":      {"c1", form("(415) 555-01%d"), true},
		"mobile numbers": {"c1", form("138123456%d"), true},
		"bare phones":    {"c1", form("41555501%d"), false},
		"streets":        {"c1", form("%d Baker Street"), true},
		"German streets": {"c1", form("Lindenstraße %d"), true},
		"Chinese street": {"c1", form("中山路%d号"), true},
		"IPv4":           {"c1", form("192.0.2.%d"), true},
		"IPv6":           {"c1", form("2001:db8::%d"), true},
		"IBAN":           {"c1", form("DE89 3704 0044 0532 0130 %d"), true},
		"cards":          {"c1", form("4111 1111 1111 11%d"), true},
		"bare cards":     {"c1", form("41111111111111%d"), false},
		"payments":       {"c1", form("ch_3NxT9b%dKq"), false},
		"customer keys":  {"c1", form("C104%d"), false},
		"short keys":     {"c1", form("cust-%d"), true},
		"numbered":       {"Kundennummer", form("70%d"), true},
		"births":         {"date_of_birth", form("19%d-04-05"), true},
	} {
		text := datatest.MakeCSV(c.header+",total,paid", 200, func(i int, r *rand.Rand) []any {
			return []any{c.value(i % 20), r.IntN(9), i%20 < 7}
		})
		d := datatest.DraftFor(t, text, infer.DraftOptions{})
		for i := range 20 {
			if strings.Contains(datatest.Shown(d), c.value(i)) ||
				datatest.Drafted(d, c.header).Kind == schemas.Numeric {
				t.Errorf("%s: %s shows in %s", name, c.value(i), datatest.Shown(d))
				break
			}
		}
		d, err := infer.FromFile(readers.FormatCSV, strings.NewReader(text), "f", readers.CSV{},
			infer.DraftOptions{Label: c.header})
		if err == nil && (c.certain || !strings.Contains(datatest.Shown(d),
			"a person's name or id")) ||
			err != nil && !strings.Contains(err.Error(), "would reveal to every node") {
			t.Errorf("%s as the label: %v", name, err)
		}
	}
}

// Categories that merely resemble personal values are still listed.
func TestDraftListsThings(t *testing.T) {
	for header, words := range map[string]string{
		"Ship Mode":     "First Class|Second Class|Same Day",
		"city":          "New York|San Jose|Los Angeles|Charlotte|Santa Ana",
		"customer_type": "new|returning",
		"城市":            "北京|上海|苏州|郑州|武汉|广州",
		"颜色":            "白色|黄色|金色",
		"细分":            "公司|消费者|小型企业",
		"列1":            "个人|小型企业|高端客户",
		"列2":            "普通会员|白银会员|黄金会员",
		"列3":            "高风险|中风险|低风险",
		"列4":            "周一|周二|周六|周日",
		"列5":            "常规配送|加急配送|自提",
		"列6":            "余额支付|小程序|微信",
		"item_name":     "Chicken Bowl|Steak Burrito|Bloody Mary",
		"payment":       "Credit Card|Bank Transfer|Cash",
		"sku":           "SKU-10442|SKU-10443",
		"band":          "18-25|26-35|36-45",
	} {
		d := datatest.DraftFor(t, datatest.MakeCSV(header+",total,paid", 200,
			func(i int, r *rand.Rand) []any {
				return []any{oneOf(r, words), r.IntN(9), i%3 == 0}
			}), infer.DraftOptions{})
		if c := datatest.Drafted(d, header); len(c.Categories) != strings.Count(words,
			"|")+1 || c.Open {
			t.Errorf("%s: %s", header, datatest.Shown(d))
		}
	}
}

// A name of four characters is not listed, even among the values of a category.
func TestDraftListsNoLongEasternNames(t *testing.T) {
	for name := range strings.SplitSeq("欧阳娜娜|司马相如|司徒美堂|黄陈小萍|高伟先生|周敏经理|王伟团队|"+
		"小林健一|高橋大輔|山田花子|田中一郎|小柴ゆい|小栗 旬一|高伟01|高建国|황보민수", "|") {
		d := datatest.DraftFor(t, datatest.MakeCSV("列1,total,paid", 200,
			func(i int, r *rand.Rand) []any {
				return []any{oneOf(r, "官网|门店|电话|展会|"+name), r.IntN(9), i%3 == 0}
			}), infer.DraftOptions{})
		if shown := datatest.Shown(d); strings.Contains(shown, name) || !strings.Contains(shown, "官网") {
			t.Errorf("%s: %s", name, shown)
		}
	}
}

// An invalid cell may be a name, so the draft skips its row instead of listing it as a marker.
func TestDraftDoesNotQuoteAnInvalidName(t *testing.T) {
	d := datatest.DraftFor(t, datatest.MakeCSV("price,paid", 200, func(i int, _ *rand.Rand) []any {
		if i == 3 {
			return []any{"Zorvek", true}
		}
		return []any{i % 77, i%3 == 0}
	}), infer.DraftOptions{})
	if shown := datatest.Shown(d) + d.How.Missing; strings.Contains(shown, "Zorvek") ||
		d.How.SkipBad != 1 || datatest.Drafted(d, "price").Kind != schemas.Numeric {
		t.Errorf("skips %d rows: %s", d.How.SkipBad, shown)
	}
}

// Rare values that could identify a person are omitted from the categories and read as missing.
func TestDraftLeavesSingleValuesOut(t *testing.T) {
	text := datatest.MakeCSV("email,source,zip,price,paid", 1000, func(i int, r *rand.Rand) []any {
		source := oneOf(r, "web|app|phone|shop|fair|radio|poster")
		zip, price := oneOf(r, "N1|E2"), any(i%77)
		switch {
		case i < 4:
			source = "the vicar"
		case i < 30:
			source = "kim@example.com"
		case i < 60:
			source = "Anna Haas"
		}
		if i%50 == 7 {
			zip = "SW9"
		}
		return []any{fmt.Sprintf("u%d@example.com", i%50), source, zip, price, i%3 == 0}
	})
	d := datatest.DraftFor(t, text, infer.DraftOptions{})
	for _, value := range []string{"vicar", "@", "Haas", "SW9"} {
		if strings.Contains(datatest.Shown(d), value) {
			t.Errorf("%s shows in %s", value, datatest.Shown(d))
		}
	}
	rows, _, err := datatest.ReadAll(d.Schema, text)
	if c := datatest.Drafted(d, "source"); err != nil || len(c.Categories) != 7 ||
		!math.IsNaN(rows[0][0]) || math.IsNaN(rows[99][0]) {
		t.Errorf("%+v: %v", c, err)
	}
	d.Schema.Grow = false // otherwise the schema would add the values
	for other, warnings := range map[string]int{text: 0,
		"source,zip,price,paid\nWWW,N1,3,1\napp,N1,4,0\n": 1} {
		if skipped, err := readers.FormatCSV.Check(strings.NewReader(other), "f", d.Schema,
			readers.CSV{}); err != nil || len(skipped.Warnings) != warnings {
			t.Errorf("%q, %v; want %d warnings", skipped.Warnings, err, warnings)
		}
	}
	_, err = infer.FromReader(readers.FormatCSV,
		strings.NewReader(strings.SplitN(text, "\n", 100)[99]), "f", readers.CSV{})
	if err == nil || !strings.Contains(err.Error(), "starts with a row of data") {
		t.Errorf("without a header: %v", err)
	}
}

func TestDraftDoesNotShowAConstant(t *testing.T) {
	d := datatest.DraftFor(t, datatest.MakeCSV("vendor,total,paid", 20,
		func(i int, _ *rand.Rand) []any { return []any{"Zorvek", i % 7, i%2 == 0} }),
		infer.DraftOptions{})
	if strings.Contains(datatest.Shown(d), "Zorvek") {
		t.Error(datatest.Shown(d))
	}
}

func TestDraftTellsCodesFromMeasures(t *testing.T) {
	tier.Long.Require(t)
	risky := rand.New(rand.NewPCG(1, 1)).Perm(40)
	d := datatest.DraftFor(t,
		datatest.MakeCSV("a,b,c,d,StoreType,hour,customers,amount,balance,late", 6000,
			func(_ int, r *rand.Rand) []any {
				code, age, visits, popular := r.IntN(40), 18+r.IntN(60), int(4*r.ExpFloat64()), r.IntN(60)
				if risky[popular%40] < 20 && r.IntN(9) > 0 {
					popular = 60
				}
				risk := .05 + .01*float64(visits)
				if risky[code] < 10 {
					risk += .3
				}
				if age > 30 && age < 45 {
					risk += .3
				}
				return []any{code, age, visits, popular, fmt.Sprintf("%d.0", 1+r.IntN(4)), r.IntN(24),
					r.IntN(30), math.Exp(3 + 2*r.NormFloat64()), math.Exp(3+2*r.NormFloat64()) - 50,
					r.Float64() < risk}
			}), infer.DraftOptions{})
	// Only a name marks codes. The columns a and d need --kind.
	for name, codes := range map[string]int{"a": 0, "b": 0, "c": 0, "d": 0, "StoreType": 4,
		"hour": 24, "customers": 0} {
		if c := datatest.Drafted(d, name); len(c.Categories) != codes ||
			codes == 0 && c.Kind != schemas.Numeric {
			t.Errorf("%+v, want %d categories", c, codes)
		}
	}
	if !datatest.Drafted(d, "amount").LongTail || datatest.Drafted(d, "b").LongTail ||
		datatest.Drafted(d, "balance").LongTail || d.Warnings != nil {
		t.Error(datatest.Shown(d))
	}
}

func TestDraftLabels(t *testing.T) {
	tier.Long.Require(t)
	parcels := func(header string) string {
		return datatest.MakeCSV(header, 400, func(i int, r *rand.Rand) []any {
			kg, km := float64(r.IntN(900))/100, r.IntN(300)
			return []any{kg, km, oneOf(r, "是|否"), 1 + r.IntN(5), fmt.Sprint("topic ", r.IntN(60)),
				oneOf(r, "ja|nein|nein"), 1, fmt.Sprintf("$%.2f", 4+kg+float64(km)/40)}
		})
	}
	text := parcels("kg,km,gift,stars,topic,express,quantity,postage")
	for _, c := range []struct {
		want  infer.DraftOptions
		label string
		kind  schemas.Kind
	}{
		{infer.DraftOptions{}, "postage", schemas.Numeric},
		{infer.DraftOptions{Label: "KM"}, "km", schemas.Numeric},
		{infer.DraftOptions{Label: "gift"}, "gift", schemas.Boolean},
		{infer.DraftOptions{Label: "stars"}, "stars", schemas.Category},
		{infer.DraftOptions{Label: "topic"}, "topic", schemas.Category},
		{infer.DraftOptions{Label: "express"}, "express", schemas.Category},
		{infer.DraftOptions{Label: "express", Assume: true}, "express", schemas.Boolean},
		{infer.DraftOptions{NodesBy: "postage"}, "gift", schemas.Boolean},
	} {
		d := datatest.DraftFor(t, text, c.want)
		if label := d.Schema.LabelColumn(); label.Name != c.label || label.Kind != c.kind ||
			label.LongTail || c.want.Assume && d.How.Positive != "ja" || datatest.Drafted(d,
			"quantity").Kind != "" || datatest.Drafted(d, c.want.NodesBy).Kind != "" {
			t.Errorf("%+v: %s", c.want, datatest.Shown(d))
		}
	}
	if d := datatest.DraftFor(t, "km,minutes\n1.5,4.2\n3,\n2.5,7\n",
		infer.DraftOptions{Label: "minutes"}); d.How.SkipBad != 0 {
		t.Errorf("a row without a label: %+v, %s", d.How, datatest.Shown(d))
	}
	for want, message := range map[infer.DraftOptions]string{
		{Label: "cost"}: `no column "cost"; its columns are kg, km, gift`,
		{Label: "km", NodesBy: "km"}: "column km cannot be the label: the column only assigns rows " +
			"to nodes",
	} {
		_, err := infer.FromFile(readers.FormatCSV, strings.NewReader(text), "f",
			readers.CSV{}, want)
		if err == nil || !strings.Contains(err.Error(), message) {
			t.Errorf("%+v: %v", want, err)
		}
	}
}

// Column x leaks the label y. Column z is a good, legitimate predictor, and w is noise.
func TestDraftWarnsOfLeaks(t *testing.T) {
	tier.Long.Require(t)
	for name, pair := range map[string]func(z float64, r *rand.Rand) (x, y any){
		"a refund": func(z float64, r *rand.Rand) (x, y any) {
			if z > .9 && r.IntN(5) == 0 {
				return 1 + 90*r.Float64(), "yes"
			}
			return 0, "no"
		},
		"a date that only some have": func(z float64, r *rand.Rand) (x, y any) {
			if r.Float64() < z {
				return fmt.Sprintf("2026-03-%02d 10:%02d", 1+r.IntN(28), r.IntN(60)), "yes"
			}
			return "", "no"
		},
		"another name of a class": func(z float64, r *rand.Rand) (x, y any) {
			class := int(20*z) + r.IntN(4)
			return fmt.Sprint("desk ", class*7%23), fmt.Sprint("topic ", class)
		},
		"a total with tax": func(z float64, r *rand.Rand) (x, y any) {
			net := 100*z + 30*r.Float64()
			return 1.19 * net, net
		},
	} {
		d := datatest.DraftFor(t, datatest.MakeCSV("x,z,w,y", 1500,
			func(_ int, r *rand.Rand) []any {
				z := r.Float64()
				x, y := pair(z, r)
				return []any{x, z, r.Float64(), y}
			}), infer.DraftOptions{Label: "y"})
		if len(d.Warnings) != 1 || !strings.HasPrefix(d.Warnings[0], "column x: ") ||
			!strings.Contains(d.Notes["x"], "possible label leakage") {
			t.Errorf("%s: %q", name, d.Warnings)
		}
	}
}

func TestDraftOfLogs(t *testing.T) {
	tier.Long.Require(t)
	log := func(header string, customer func(int) any) string {
		return datatest.MakeCSV(header, 600, func(i int, r *rand.Rand) []any {
			return []any{customer(i / 3 % 70), fmt.Sprintf("%d-07-2015", 28-i/30),
				oneOf(r, "whole|skimmed|oat|soy") + " " + oneOf(r, "milk|cream|yogurt|cheese"), r.Float64()}
		})
	}
	number := func(i int) any { return 4000 + i }
	for header, customer := range map[string]func(int) any{
		"Member_number,Date,itemDescription,price": number,
		"用户编号,日期,商品名称,金额":                          number,
		"user,date,sku,price":                      func(i int) any { return []any{"", i}[min(i%9, 1)] },
		"a,b,c,d":                                  number,
		"e,f,g,h":                                  func(i int) any { return fmt.Sprintf("u%d@example.com", i) },
	} {
		d, names := datatest.DraftFor(t, log(header, customer), infer.DraftOptions{}),
			strings.Split(header, ",")
		if label, h := d.Schema.LabelColumn(),
			datatest.Drafted(d, "history"); label.Name != names[2] || label.Kind != schemas.ID ||
			h.By != names[0] || !datatest.Drafted(d, names[0]).Owner || !datatest.Drafted(d,
			names[0]).Required || !datatest.Drafted(d, names[1]).Required || datatest.Drafted(d,
			names[1]).Kind != schemas.Time || d.Schema.Features() != h.Length ||
			strings.Contains(datatest.Shown(d), fmt.Sprintf("%q", fmt.Sprint(customer(5)))) {
			t.Errorf("%s: %s", header, datatest.Shown(d))
		}
	}
	if d := datatest.DraftFor(t, log("user,at,item,price", number),
		infer.DraftOptions{Label: "price"}); d.Schema.Gathers() {
		t.Errorf("with another label: %s", datatest.Shown(d))
	}
}

// Texts without spaces are still recognised as texts, even next to numbers, and time columns
// produce derived features such as the hour.
func TestDraftOfReviews(t *testing.T) {
	d := datatest.DraftFor(t, datatest.MakeCSV("时间,评论,价格,意图", 300, func(i int, r *rand.Rand) []any {
		return []any{fmt.Sprintf("2026/3/%d %d:30", 1+i%28, i%24), oneOf(r, "|你好，|请问|在吗，") +
			oneOf(r, "这双鞋|昨天买的书|那个杯子|这件外套|我的耳机|风扇") +
			oneOf(r, "什么时候发货|快递到哪了|想申请退款|能开发票吗|坏了|太小了|有货吗|怎么用"),
			fmt.Sprintf("¥%d.00", i%90), oneOf(r, "物流|退款|发票")}
	}), infer.DraftOptions{})
	var kinds []string
	for _, c := range d.Schema.Columns {
		kinds = append(kinds, string(c.Kind)+c.Part)
	}
	if d.Schema.Label != "意图" || !slices.Equal(kinds,
		[]string{"time", "text", "numeric", "category", "categoryhour", "categoryweekday"}) {
		t.Error(datatest.Shown(d))
	}
	long := datatest.DraftFor(t, datatest.MakeCSV("review,liked", 50,
		func(i int, _ *rand.Rand) []any {
			return []any{fmt.Sprint(strings.Repeat("it came late ", 4), i), i%2 == 0}
		}), infer.DraftOptions{})
	if c := datatest.Drafted(long, "review"); c.Length != 192 {
		t.Errorf("a text of 54 letters: %+v", c)
	}
}

// If one value is ambiguous, the rest of the file may determine the format options.
func TestDraftFindsSettings(t *testing.T) {
	tier.Long.Require(t)
	rows := func(row string) string { return strings.Repeat(row, 2+parse.BufferSize/len(row)) }
	const long = ",a remark that makes the row so long that few rows fill the buffer\n"
	for name, c := range map[string]struct {
		text string
		want readers.CSV
	}{
		"decimal comma": {"x;y\n1,500;1\n12,5 €;0\n", readers.CSV{Numbers: dialects.NumbersComma}},
		"and thousands": {"x;z;y\n1.500;2,5;1\n12;3;0\n",
			readers.CSV{Numbers: dialects.NumbersGroupedByPoint}},
		"thousands": {"x,z,y\n\"1,500\",2.5,1\n12,3,0\n",
			readers.CSV{Numbers: dialects.NumbersGroupedByComma}},
		"dollars":       {"x,y\n\"$1,500\",1\n$12,0\n", readers.CSV{}},
		"an early 13th": {"x,y\n3/4/2020,1\n3/13/2020,0\n", readers.CSV{}},
		"a late 13th": {"x,y,z\n" + rows("3/4/2020,1"+long) + "13/4/2020,0" + long,
			readers.CSV{Dates: schemas.DatesDayFirst}},
		"a short year": {"x,y\n3/4/20,1\n21/4/20,0\n", readers.CSV{Dates: schemas.DatesDayFirst}},
		"question marks": {datatest.MakeCSV("x,y", 40, func(i int, _ *rand.Rand) []any {
			return []any{[]any{"?", i * i}[min(i%3, 1)], i % 2}
		}), readers.CSV{Missing: "?"}},
	} {
		if d := datatest.DraftFor(t, c.text,
			infer.DraftOptions{Label: "y", Assume: true}); d.How != c.want {
			t.Errorf("%s: %+v, want %+v", name, d.How, c.want)
		}
	}
	for text, want := range map[string]error{
		"x,y\n03/04/2026,1\n04/04/2026,0\n": schemas.ErrDates,
		"x,y\n13/04/2026,1\n04/14/2026,0\n": schemas.ErrDates,
		"x;y\n1,500;1\n12;0\n":              validate.ErrThousands,
		"x,y\nKöln,1\nK\xf6ln,0\n":          validate.ErrEncoding,
	} {
		_, err := infer.FromFile(readers.FormatCSV, strings.NewReader(text), "f", readers.CSV{},
			infer.DraftOptions{})
		if !errors.Is(err, want) {
			t.Errorf("%q: %v, want %v", text, err, want)
		}
	}
	_, err := infer.FromFile(readers.FormatCSV, pipe{strings.NewReader("x;y\n1,5;1\n")}, "f",
		readers.CSV{}, infer.DraftOptions{})
	if !errors.Is(err, validate.ErrDecimalComma) {
		t.Errorf("from a pipe: %v", err)
	}
}

type pipe struct{ io.Reader }

func (pipe) Seek(int64, int) (int64, error) { return 0, errors.ErrUnsupported }

func TestDraftFindsTheHeader(t *testing.T) {
	for name, text := range map[string]string{
		"pandas, filtered": ",dish,paid\n3,soup,yes\n0,wrap,no\n17,soup,no\n",
		"commas in a TSV":  "dish\tpaid\nsoup\tyes\nrice, beans, corn, lime\tno\nsoup\tno\n",
		"20 lines above":   strings.Repeat("a title\n", 20) + "dish,paid\nsoup,yes\nwrap,no\n",
	} {
		if s := datatest.DraftFor(t, text, infer.DraftOptions{}).Schema; s.Label != "paid" ||
			s.Columns[0].Name != "dish" {
			t.Errorf("%s: %s", name, s.Encode())
		}
	}
}
