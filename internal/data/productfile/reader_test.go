package productfile

import (
	"fmt"
	"strings"
	"testing"

	"choir.example/internal/data/schemas"
)

func salesTable(items ...string) *schemas.Schema {
	return &schemas.Schema{Label: "article",
		Columns: []schemas.Column{{Name: "article", Kind: schemas.ID, Categories: items}}}
}

// read returns a file's rows as text, or its error.
func read(file string, o Options, known Layout) string {
	o.Name = "f"
	var rows []string
	_, err := Read(strings.NewReader(file), o, salesTable("a"), known, func(r Row) error {
		stock := []string{"?", "+", "-"}[max(r.Availability, r.Publication)]
		rows = append(rows, fmt.Sprintf("%s%s %s %v", r.ID, stock, r.Title, r.Attributes))
		return nil
	})
	if err != nil {
		return err.Error()
	}
	return strings.Join(rows, "; ")
}

const wooCommerce = `ID,SKU,Name,Description,In stock?,Stock,Regular price,Categories
11,a,Vase,Tall,1,,9.50,"Home > Vases, Food\, drink"
12,b,Mug,Small,0,0,3,
`

func TestExportsAreUnderstoodOrRefused(t *testing.T) {
	sku := Columns{ID: "sku"}
	for _, c := range []struct {
		file         string
		given, saved Columns
		want         string
	}{
		{file: wooCommerce, want: "f: several columns could hold the id: ID, SKU"},
		{file: wooCommerce, given: sku,
			want: "a+ Vase [{categories [food, drink home home > vases vases]}]; " +
				"b- Mug [{categories []}]"},
		{file: wooCommerce, saved: sku, given: Columns{Attributes: []string{None}},
			want: "a+ Vase []; b- Mug []"},
		{file: "Handle,Title,Vendor,Variant SKU,Variant Inventory Qty,Image Src\n" +
			"tee,Tee,Acme,a,3,http://x/1\ntee,,,b,-1,\ntee,,,,,http://x/2\n",
			want: "a+ Tee [{vendor [acme]}]; b- Tee [{vendor [acme]}]"},
		{file: "Handle,Title,Variant SKU,Variant Inventory Qty,Status\n" +
			"tee,Tee,'001,3,draft\ntee,,'002,3,\nmug,Mug,'003,3,active\n",
			want: "001- Tee []; 002- Tee []; 003+ Mug []"},
		{file: "sku,Published,Visibility in catalog,In stock?\n" +
			"a,1,visible,1\nb,-1,visible,1\nc,1,hidden,1\nd,1,search,0\n",
			want: "a+  []; b-  []; c-  []; d-  []"},
		{file: "sku,类目\na,家居>花瓶\nb,>5 kg\n",
			want: "a?  [{类目 [家居 家居 > 花瓶 花瓶]}]; b?  [{类目 [>5 kg]}]"},
		{file: "id\ttitle\tavailability\tlink\na\tVase\tout_of_stock\thttp://x\n",
			want: "a- Vase []"},
		{file: "StockCode;Description;Status\n77.0;RED  VASE;sold out\n", want: "77- RED VASE []"},
		{file: "id,article,sold out\n1,a,yes\n2,b,no\n", want: "a-  []; b+  []"},
		{file: `{"id":12345678901234567890,"tags":["X, y","z"]}` + "\n" + `{"id":"b","stock":0}`,
			want: "12345678901234567890?  [{tags [x, y z]}]; b-  []"},
		{file: strings.Repeat(`{"id":"a"}`+"\n", sampleRows) + `{"id":"b","available":false}`,
			want: strings.Repeat("a?  []; ", sampleRows) + "b-  []"},
		{file: "sku,stock,qty\na,1,2\n",
			want: "f: several columns could hold the availability: stock, qty"},
		{file: "thing,colour\na,red\n", want: "f: no column seems to hold the id"},
		{file: "sku,name\na,x\n", given: Columns{Title: "label"},
			want: `f: there is no column "label"`},
		{file: "sku,available\na,maybe\n", want: `f:2: column available: "maybe" does not say`},
		{file: "sku,name\n4.00638E+12,x\n", want: "f:2: column sku: a spreadsheet has rounded"},
		{file: "sku,name\na,x\n,y\n", want: "f:3: column sku: the id is empty"},
		{file: "sku,\xbf\xe2\xb4\xe6\na,0\n", want: "f: header: the text is not valid UTF-8"},
		{file: "sku,name\n", want: "f has no products"},
	} {
		got := read(c.file, Options{Columns: c.given}, Layout{Chosen: c.saved})
		if got != c.want && !(strings.HasPrefix(c.want, "f") && strings.HasPrefix(got, c.want)) {
			t.Errorf("%.60q:\n got %.200s\nwant %.200s", c.file, got, c.want)
		}
	}
}

func TestIDsAreSpelledAsInTheTable(t *testing.T) {
	named := NewIDs(salesTable("5.0", "77"))
	numbered := NewIDs(salesTable())
	got := []string{named.Of("5.0"), named.Of(" 77.0"), named.Of("007"), named.Of("a\u00a0 b"),
		numbered.Of("007")}
	if text := strings.Join(got, "|"); text != "5.0|77|007|a b|7" {
		t.Errorf("got %s", text)
	}
}
