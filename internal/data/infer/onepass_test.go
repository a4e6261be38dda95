package infer

import (
	"bytes"
	"fmt"
	"math"
	"math/rand/v2"
	"reflect"
	"slices"
	"strconv"
	"strings"
	"testing"
	"time"

	"choir.example/internal/data/schemas"
	"choir.example/internal/testutil/tier"
)

const (
	longRows = 3000
	lateRow  = 2900 // after the first rows, and after the recorded ones
)

// longOrders returns a file that is longer than the rows that predict its schema. `change` may edit
// each row.
func longOrders(seed uint64, change func(i int, row map[string]string)) []byte {
	names := strings.Fields("order_id customer_id ordered_at category price items returned")
	rng := rand.New(rand.NewPCG(seed, 0))
	text := []byte(strings.Join(names, ",") + "\n")
	for i := range longRows {
		at := time.Date(2025, 3, 1, 0, 37*i, 0, 0, time.UTC)
		row := map[string]string{
			"order_id":    fmt.Sprintf("A%d-%d", seed, i),
			"customer_id": fmt.Sprint("c", rng.IntN(700)),
			"ordered_at":  at.Format(time.DateTime),
			"category":    []string{"shoes", "hats", "coats"}[rng.IntN(3)],
			"price":       fmt.Sprintf("%.2f", 10+40*rng.Float64()),
			"items":       strconv.Itoa(1 + rng.IntN(5)),
			"returned":    strconv.Itoa(rng.IntN(2)),
		}
		if change != nil {
			change(i, row)
		}
		var cells []string
		for _, name := range names {
			cells = append(cells, row[name])
		}
		text = append(text, strings.Join(cells, ",")+"\n"...)
	}
	return text
}

// meteredFile counts the times that it is read to its end.
type meteredFile struct {
	*bytes.Reader
	passes int
}

func (f *meteredFile) Read(b []byte) (int, error) {
	n, err := f.Reader.Read(b)
	if n > 0 && f.Len() == 0 {
		f.passes++
	}
	return n, err
}

// draftLong drafts files as large ones, or else as small ones. It returns the passes over the
// first.
func draftLong(large bool, logLimit int, texts ...[]byte) (*Draft, int, error) {
	var files []File
	for i, text := range texts {
		// Blank lines keep the end of the file out of the buffers that hold its first rows.
		text = append(slices.Clip(text), bytes.Repeat([]byte("\n"), 1<<17)...)
		files = append(files,
			File{Name: fmt.Sprint("shop", i), Reader: &meteredFile{Reader: bytes.NewReader(text)}})
	}
	c := newCollection("", files, JointOptions{
		DraftOptions: DraftOptions{Label: "returned", Assume: true},
		Choices:      Choices{Key: []string{"order_id"}, Owner: "customer_id"}})
	c.logLimit = logLimit
	c.smallBytes = math.MaxInt64
	if large {
		c.smallBytes = 0
	}
	draft := c.draft
	if len(files) == 1 {
		draft = c.draftOne
	}
	d, err := draft()
	return d, files[0].Reader.(*meteredFile).passes, err
}

func setFrom(first int, column string, values ...string) func(int, map[string]string) {
	return func(i int, row map[string]string) {
		if i >= first {
			row[column] = values[i%len(values)]
		}
	}
}

func setUntil(end int, column, value string) func(int, map[string]string) {
	return func(i int, row map[string]string) {
		if i < end {
			row[column] = value
		}
	}
}

func setAt(at int, column, value string) func(int, map[string]string) {
	return func(i int, row map[string]string) {
		if i == at {
			row[column] = value
		}
	}
}

func TestLateRowsDecideTheDraft(t *testing.T) {
	tier.Long.Require(t)
	for name, c := range map[string]struct {
		change  func(int, map[string]string)
		onePass bool
	}{
		"no surprise":     {nil, true},
		"category":        {setFrom(lateRow, "category", "gloves"), true},
		"rare category":   {setAt(lateRow, "category", "gloves"), true},
		"extreme":         {setAt(lateRow, "price", "-95.5"), true},
		"empty cell":      {setAt(lateRow, "price", ""), true},
		"marker":          {setAt(lateRow, "items", "NA"), true},
		"no label":        {setFrom(lateRow, "returned", ""), true},
		"no customer":     {setFrom(lateRow, "customer_id", ""), true},
		"empty at first":  {setUntil(lateRow-300, "price", ""), true},
		"constant":        {setUntil(lateRow-300, "items", "1"), true},
		"leak":            {func(_ int, row map[string]string) { row["items"] = row["returned"] }, true},
		"sorted by label": {setUntil(lateRow-300, "returned", "0"), false},
		"class":           {setFrom(lateRow, "returned", "2"), false},
		"text":            {setAt(lateRow, "price", "tbd"), false},
		"much text":       {setFrom(lateRow-600, "price", "low", "high"), false},
		"decimal comma":   {setAt(lateRow, "price", `"12,5"`), false},
		"currencies":      {setFrom(lateRow, "price", "$12.50", "€13.50"), false},
		"cents":           {setFrom(lateRow-300, "price", "2150", "3325", "4075", "2999"), false},
		"ambiguous date":  {setAt(lateRow, "ordered_at", "03/04/2025 10:00"), false},
		"invalid date":    {setAt(lateRow, "ordered_at", "2025-13-45 10:00:00"), false},
		"zone":            {setFrom(lateRow, "ordered_at", "2025-06-01T10:00:00+02:00"), false},
		"earlier time":    {setAt(lateRow, "ordered_at", "2024-01-01 10:00:00"), true},
		"repeated key":    {setAt(lateRow, "order_id", "A1-7"), false},
		"no key":          {setAt(lateRow, "order_id", ""), false},
		"extra field":     {setAt(lateRow, "price", "1,2"), false},
		"invalid bytes":   {setAt(lateRow, "category", "h\xffts"), false},
	} {
		t.Run(name, func(t *testing.T) {
			if name != "category" && name != "decimal comma" {
				tier.Costly.Require(t)
			}
			file := longOrders(1, c.change)
			for _, files := range [][][]byte{{file}, {file, longOrders(2, nil)}} {
				want, _, wantErr := draftLong(false, 0, files...)
				got, passes, err := draftLong(true, 0, files...)
				if fmt.Sprint(err) != fmt.Sprint(wantErr) || !reflect.DeepEqual(got, want) {
					t.Errorf("%d files: got %+v, %v\nwant %+v, %v", len(files), got, err, want, wantErr)
				}
				if c.onePass && len(files) == 1 && (passes != 1 || err != nil) {
					t.Errorf("%d passes: %v", passes, err)
				}
			}
		})
	}
}

func TestJointDraftReadsEachFileOnce(t *testing.T) {
	if _, passes, err := draftLong(true, 0, longOrders(1, nil), longOrders(2, nil)); passes != 1 {
		t.Errorf("%d passes: %v", passes, err)
	}
}

func TestSupportIncludesUnrecordedRows(t *testing.T) {
	for _, constantAtFirst := range []bool{false, true} {
		file := longOrders(1, func(i int, row map[string]string) {
			switch {
			case i == 5: // one customer of gloves is in the recorded rows, and two are not
				row["category"], row["customer_id"] = "gloves", "c3"
			case i >= lateRow+50:
				row["category"], row["customer_id"] = "gloves", fmt.Sprint("c", i%2)
			case i >= lateRow:
				row["category"], row["customer_id"] = "belts", fmt.Sprint("c", i%2)
			}
			if constantAtFirst && i != 5 && i < lateRow-300 {
				row["category"] = ""
			}
		})
		d, passes, err := draftLong(true, 20_000, file)
		if err != nil {
			t.Fatal(err)
		}
		listed := d.Schema.Columns[schemas.ColumnIndex(d.Schema, "category")].Categories
		if !slices.Equal(listed, []string{"coats", "gloves", "hats", "shoes"}) ||
			!constantAtFirst && passes != 1 {
			t.Errorf("%v after %d passes", listed, passes)
		}
	}
}

func TestLateTextIsCountedInAMeasurement(t *testing.T) {
	file := longOrders(1, setFrom(lateRow-1000, "price", "low", "high"))
	c := newCollection("", []File{{Reader: bytes.NewReader(file)}},
		JointOptions{DraftOptions: DraftOptions{Label: "returned"}})
	c.large = true
	if err := c.profileFile(c.files[0]); err != nil {
		t.Fatal(err)
	}
	if n := c.files[0].named("price").words["low"]; n != 550 {
		t.Errorf("%d rows are low, want 550", n)
	}
}
