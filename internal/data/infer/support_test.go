package infer

import (
	"bytes"
	"fmt"
	"slices"
	"strings"
	"testing"

	"choir.example/internal/data/readers"
	"choir.example/internal/data/schemas"
)

func TestSupportOfUnrecordedRowsIsBounded(t *testing.T) {
	const valueBytes = 180
	for name, limit := range map[string]int{"device": 100 + 1, "sku": 2 * (100 + 1)} {
		counter := newSupportCounter(&supportPlan{columns: []string{name}})
		p := newProfile(name, nil, 1, nil)
		p.bytesLeft = 100 * (valueBytes + wordOverhead)
		counter.watch(p)
		for row := range 5000 {
			p.cell = fmt.Sprintf("%0*d", valueBytes, row)
			p.countWord(p.cell)
			if p.manyItems != nil && len(p.manyItems.rows) > 100 {
				p.manyItems.forgetRarerHalf()
			}
			counter.finishRow(row, true)
		}
		if n := len(counter.values[name]); n == 0 || n > limit {
			t.Errorf("%s: %d values are counted, want 1 to %d", name, n, limit)
		}
	}
}

// A draft may raise SkipBad. The next pass then skips a row of totals, and numbers the later rows
// differently.
func TestSecondPassCountsNoRowTwice(t *testing.T) {
	lines := []string{"category,price"}
	sum := 0
	for i := range longRows {
		category := "shoes"
		if i == 300 || i == lateRow {
			category = "belts"
		}
		price := 11 + i*i%89
		sum += price
		lines = append(lines, fmt.Sprintf("%s,%d", category, price))
		if i == 100 {
			lines = append(lines, fmt.Sprint("Total,", sum))
		}
	}
	file := File{Reader: strings.NewReader(strings.Join(lines, "\n")), How: readers.CSV{AsIs: true}}
	c := newCollection("", []File{file}, JointOptions{})
	c.single = true
	c.logLimit = 5000
	e := c.files[0]
	if err := c.profileFile(e); err != nil {
		t.Fatal(err)
	}
	e.how.SkipBad = 1
	category := e.named("category")
	counter, err := c.countAllSupport(e.drafter, nil, []*profile{category})
	if err != nil {
		t.Fatal(err)
	}
	if n := counter.count(category, "belts"); n != 2 {
		t.Errorf("%d rows have belts, want 2", n)
	}
}

func TestSupportOfCustomersWhoAreAlsoGroups(t *testing.T) {
	file := longOrders(1, func(i int, row map[string]string) {
		switch {
		case i >= 100 && i < 110:
			row["category"], row["customer_id"] = "belts", "c1"
		case i >= lateRow:
			row["category"] = "gloves"
		}
	})
	d, err := FromOneFile("", File{Reader: bytes.NewReader(file)}, JointOptions{
		DraftOptions: DraftOptions{Label: "returned"},
		Choices:      Choices{Owner: "customer_id", Group: "customer_id"}})
	if err != nil {
		t.Fatal(err)
	}
	listed := d.Schema.Columns[schemas.ColumnIndex(d.Schema, "category")].Categories
	if !slices.Equal(listed, []string{"coats", "gloves", "hats", "shoes"}) {
		t.Errorf("the schema lists %v", listed)
	}
}
