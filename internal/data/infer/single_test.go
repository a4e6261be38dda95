package infer_test

import (
	"fmt"
	"slices"
	"strings"
	"testing"

	"choir.example/internal/data/infer"
	"choir.example/internal/data/readers"
)

// A customer may buy an item twice in a day, even if nobody in this file did.
func TestDraftOfALogSuggestsNoKey(t *testing.T) {
	file := "customer_id,day,item\n"
	for i := range 300 {
		file += fmt.Sprintf("c%d,%d,p%d\n", i%30, i/10, i*7%23)
	}
	d, err := infer.FromReader(readers.FormatCSV, strings.NewReader(file), "log.csv", readers.CSV{})
	if err != nil || !d.Schema.Baskets || d.Key != nil {
		t.Fatalf("%+v, %v", d, err)
	}
}

func TestDraftSuggestsKeyAndOwner(t *testing.T) {
	for _, c := range []struct {
		header string
		row    func(i int) string
		key    []string
		owner  string
	}{
		{"order_id,customer_id", func(i int) string { return fmt.Sprintf("A%d,c%d", 7000+i, i%40) },
			[]string{"order_id"}, "customer_id"},
		{"order_id,line", func(i int) string { return fmt.Sprintf("%d,%d", 7000+i/3, 1+i%3) },
			[]string{"order_id", "line"}, ""},
		{"order_id,weight", func(i int) string { return fmt.Sprintf("%d,%d.5", 7000+i/3, i) }, nil, ""},
		{"index,weight", func(i int) string { return fmt.Sprintf("%d,%d.5", i, i) }, nil, ""},
	} {
		file := c.header + ",total,paid\n"
		for i := range 200 {
			file += fmt.Sprintf("%s,%d.25,%v\n", c.row(i), i*37%90, i%7 < 3)
		}
		d, err := infer.FromReader(readers.FormatCSV, strings.NewReader(file), "orders.csv",
			readers.CSV{})
		if err != nil {
			t.Fatal(err)
		}
		if !slices.Equal(d.Key, c.key) || d.Owner != c.owner || d.Schema.Keyed() {
			t.Errorf("%s: key %v and owner %q in %s", c.header, d.Key, d.Owner, d.Schema.Encode())
		}
	}
}
