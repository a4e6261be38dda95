package shopsfile

import (
	"os"
	"path/filepath"
	"strings"
	"testing"

	"choir.example/internal/config/setting"
)

func TestShopsHaveValidNamesOfTheirOwn(t *testing.T) {
	long := strings.Repeat("x", 70)
	for files, want := range map[string]string{
		"North Shop 2026-12.csv|north.csv.gz|St. Gallen.XLSX": "north-shop-2026-12 north st-gallen",
		"München.csv|Straße.csv|北京.csv|上海 2026.csv|+.csv":     "munchen strasse u5317-u4eac u4e0a-u6d77-2026 shop-5",
		"a/orders.csv|b/orders.csv|a-orders.csv":              "orders-csv b-orders a-orders",
		"d/north.csv|d/north.xlsx":                            "north-csv north-xlsx",
		"d/North.csv|d/north.csv|shop-1.csv":                  "shop-2 shop-3 shop-1",
		long + "1.csv|" + long + "2.csv":                      "shop-1 shop-2",
	} {
		var names []string
		for _, shop := range nameShops(strings.Split(files, "|")) {
			if err := setting.CheckName(shop.Name); err != nil {
				t.Error(err)
			}
			names = append(names, shop.Name)
		}
		if got := strings.Join(names, " "); got != want {
			t.Errorf("%s: %s, want %s", files, got, want)
		}
	}
}

func TestModelIsNamedAfterTheLabel(t *testing.T) {
	for label, want := range map[string]string{"Returned?": "returned", "2nd visit": "2nd-visit",
		"退货": "u9000-u8d27", "Rückgabe": "ruckgabe", "_is_late": "is_late", "%": "model"} {
		if got := ModelName(label); got != want || setting.CheckName(got) != nil {
			t.Errorf("%s: %s, want %s", label, got, want)
		}
	}
}

func TestFindInAFolder(t *testing.T) {
	for _, c := range []struct {
		files, shops, skipped string
		oneTable              bool
	}{
		{files: "a.csv b.XLSX c.csv.gz .d.csv ~$b.xlsx README.txt notes.txt old.xls job.yaml " +
			"chain/job.yaml chain/schema.yaml chain/scored.csv",
			shops: "a b c", skipped: "notes.txt old.xls"},
		{files: "a.txt b.txt readme.txt", shops: "a b"},
		{files: "a.csv archive/a.csv", shops: "a", skipped: "archive"},
		{files: "a/orders.csv b/orders.csv", shops: "a-orders b-orders"},
		{files: "north.parquet south.parquet", shops: "north south"},
		{files: "north.parquet south.parquet", shops: "in", oneTable: true},
		{files: "north.parquet south.parquet _SUCCESS", shops: "in"},
		{files: "part-0.parquet part-1.snappy.parquet", shops: "in"},
		{files: "shop=a/x.parquet shop=b/x.parquet", shops: "in"},
	} {
		dir := filepath.Join(t.TempDir(), "in")
		for file := range strings.FieldsSeq(c.files) {
			path := filepath.Join(dir, file)
			if err := os.MkdirAll(filepath.Dir(path), 0o700); err != nil {
				t.Fatal(err)
			}
			if err := os.WriteFile(path, nil, 0o600); err != nil {
				t.Fatal(err)
			}
		}
		shops, skipped, err := Find([]string{dir}, c.oneTable)
		var names []string
		for _, shop := range shops {
			names = append(names, shop.Name)
		}
		others := strings.ReplaceAll(strings.Join(skipped, " "), dir+string(filepath.Separator), "")
		if err != nil || strings.Join(names, " ") != c.shops || others != c.skipped {
			t.Errorf("%+v: shops %v, left %v, %v", c, names, skipped, err)
		}
	}
}
