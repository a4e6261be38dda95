package store

import (
	"fmt"
	"math/rand/v2"
	"strings"
	"testing"
	"time"

	"choir.example/internal/data/schemas"
	"choir.example/internal/testutil/tier"
	"choir.example/node/internal/nodetest"
)

func newKeyedTill(t *testing.T) *till {
	f := &till{newForgetful(t), rand.New(rand.NewPCG(1, 2))}
	_, err := f.SetSchema("t", nodetest.ParseSchema(t, `{"name":"t","unit":"row","label":"items",
		"grow":true,"columns":[{"name":"order","kind":"key","key":true},
		{"name":"items","kind":"numeric","max":9},
		{"name":"amount","kind":"numeric","max":500}]}`))
	f.ok(err)
	return f
}

const orderHeader = "order,items,amount\n"

// orders returns lines with increasing keys.
func (f *till) orders(first, n int, factor float64) (lines string) {
	for i, line := range strings.Fields(f.file(n, "", "", factor))[1:] {
		lines += fmt.Sprintf("o%d%s\n", first+i, line)
	}
	return lines
}

func (f *till) send(file string, asIs bool) (warnings string) {
	f.now = f.now.Add(time.Minute)
	src := Source{Name: "http"}
	src.CSV.AsIs = asIs
	done, err := f.named("t").Append(f.t.Context(), strings.NewReader(file), src, "")
	f.ok(err)
	return strings.Join(done.Skipped.Warnings, "\n")
}

func TestFullExportsAreValidatedByTheirChanges(t *testing.T) {
	tier.Long.Require(t)
	f := newKeyedTill(t)
	first := f.orders(0, 10, 1)
	rest, rows := f.orders(10, 1790, 1), 1800
	night := func(factor float64, asIs bool) {
		rest, rows = rest+f.orders(rows, 10, factor), rows+10
		f.passes(orderHeader+first+rest, asIs)
	}
	for range 20 {
		night(1, false)
	}
	f.refuses(orderHeader+first+rest+f.orders(rows, 10, 100),
		"day.csv:2002: column amount: in the new rows, the numbers are about 100 times larger")
	f.refuses(orderHeader+f.orders(0, 10, 100)+rest,
		"column amount: in the changed rows, the numbers are about 100 times larger")
	night(100, true)
	for range 8 { // the old rows that each export repeats do not count as a jump back
		night(100, false)
	}
}

func TestNewImagesAreValidatedByMostOfTheirPixels(t *testing.T) {
	f := &till{newForgetful(t), rand.New(rand.NewPCG(1, 2))}
	schema := &schemas.Schema{Name: "t", Unit: "image", Label: "ok", Image: []int{1, 3}, Grow: true,
		Columns: []schemas.Column{{Name: "id", Kind: schemas.Key, Key: true},
			{Name: "ok", Kind: schemas.Boolean}}}
	schema.Complete()
	_, err := f.SetSchema("t", schema)
	f.ok(err)
	r, rows := rand.New(rand.NewPCG(3, 4)), 0
	images := func(n int, edge, others float64) (lines string) {
		pixel := func(scale float64) float64 { return scale * float64(150+r.IntN(100)) }
		for range n {
			rows++
			lines += fmt.Sprintf("i%d,%d,%g,%g,%g\n", rows, rows%2, pixel(edge), pixel(others),
				pixel(others))
		}
		return lines
	}
	export := "id,ok,p0,p1,p2\n" + images(2000, 1, 1)
	f.passes(export, false)
	export += images(10, .01, 1)
	f.passes(export, false)
	f.refuses(export+images(10, .01, .01),
		"in the new rows, the numbers are about 100 times smaller")
}

func TestConfirmedBatchSetsTheScale(t *testing.T) {
	for _, way := range []string{"again", "again without a key", "at once", "by a file"} {
		t.Run(way, func(t *testing.T) {
			f, rows := newKeyedTill(t), 0
			next := func(n int, factor float64) string {
				rows += n
				return orderHeader + f.orders(rows-n, n, factor)
			}
			if way == "again without a key" {
				f = newTill(t, true)
				next = func(n int, factor float64) string { return f.file(n, "a", "", factor) }
			}
			f.send(next(500, 1), false)
			f.passes(next(900, 1), false)
			cents := next(50, 100)
			if way != "at once" {
				_, err := f.named("t").Append(t.Context(), strings.NewReader(cents), Source{}, "")
				if err == nil || !strings.Contains(err.Error(), "100 times larger") {
					t.Fatalf("a batch in cents: %v", err)
				}
			}
			if way == "by a file" {
				f.passes(cents, true)
			} else {
				f.send(cents, true)
			}
			if said := f.send(next(50, 100), false) + f.shown(); said != "" {
				t.Error(said)
			}
			f.restart()
			f.passes(next(50, 100), false)
			f.refuses(next(50, 1e4), "times larger")
		})
	}
}

func TestBrokenColumnsAreRefused(t *testing.T) {
	f := newKeyedTill(t)
	all := func(first, n int, values string) string {
		text := orderHeader
		for i := range n {
			text += fmt.Sprintf("o%d,%s\n", first+i, values)
		}
		return text
	}
	f.passes(orderHeader+f.orders(0, 100, 1), false)
	const void = "day.csv:2: column amount: all values are 0 or empty"
	f.refuses(all(100, 40, "1,0"), void)
	f.refuses(all(100, 40, "1,"), void)
	f.refuses(all(0, 40, "1,0"), void)
	f.passes(all(100, 40, ","), false)   // the outcomes are not known yet
	f.passes(all(100, 4, "1,0"), false)  // a few free orders are normal
	f.passes(all(200, 40, "1,0"), true)  // the node owner confirms the change
	f.passes(all(300, 40, "1,0"), false) // no second confirmation is needed

	day := orderHeader + f.orders(400, 50, 1)
	f.refuses(day+"x,1,4006381333931\n", "day.csv:52: column amount: this number is over a million")
	f.passes(day+"x,1,900000\n", false)
}

func TestEmptiedCategoriesAreRefused(t *testing.T) {
	for kind, values := range map[string][2]string{
		`"category","categories":["card","cash"]`: {"card", "cash"},
		`"boolean"`:            {"true", "false"},
		`"id","min":1,"max":9`: {"1", "2"},
	} {
		f := &till{forgetful: newForgetful(t)}
		_, err := f.SetSchema("t", nodetest.ParseSchema(t, `{"name":"t","unit":"row","label":"y",
			"grow":true,"columns":[{"name":"order","kind":"key","key":true},
			{"name":"y","kind":"boolean"},{"name":"pay","kind":`+kind+`}]}`))
		f.ok(err)
		file := func(header string, first, n int, cells [2]string) string {
			for i := range n {
				header += fmt.Sprintf("\no%d,%s", first+i, cells[i%2])
			}
			return header
		}
		const header = "order,y,pay"
		empty := [2]string{"1,", "0,"}
		f.passes(file(header, 0, 100, [2]string{"1," + values[0], "0," + values[1]}), false)
		f.refuses(file(header, 0, 100, empty), "day.csv:2: column pay: all values are empty")
		f.passes(file("order,y", 100, 40, [2]string{"1", "0"}), false)
		f.refuses(file(header, 200, 40, empty), "all values are empty")
		f.passes(file(header, 200, 40, [2]string{"1," + values[0], "0," + values[0]}), false)
		f.passes(file(header, 300, 4, empty), false)
		f.passes(file(header, 400, 40, empty), true)
		f.passes(file(header, 500, 40, empty), false)
	}
}

func TestUnlistedCategoriesAreNotEmpty(t *testing.T) {
	f := &till{forgetful: newForgetful(t)}
	_, err := f.SetSchema("t", nodetest.ParseSchema(t, `{"name":"t","unit":"row","label":"y",
		"columns":[{"name":"order","kind":"key","key":true},{"name":"y","kind":"boolean"},
		{"name":"pay","kind":"category","categories":["card","cash"],"open":true}]}`))
	f.ok(err)
	file := func(first int, values ...string) string {
		text := "order,y,pay"
		for i := range 100 {
			text += fmt.Sprintf("\no%d,%d,%s", first+i, i%2, values[i%len(values)])
		}
		return text
	}
	f.passes(file(0, "card", "cash"), false)
	f.refuses(file(100, ""), "all values are empty")
	_, err = f.take(file(100, "voucher"), false)
	f.ok(err)
}

func TestFirstFileFarBelowItsRangeWarns(t *testing.T) {
	f := newKeyedTill(t)
	done, err := f.take(orderHeader+f.orders(0, 100, .01), false)
	if err != nil || !strings.Contains(fmt.Sprint(done.Skipped.Warnings), "about 1% of") {
		t.Errorf("%q, %v", done.Skipped.Warnings, err)
	}
	f.passes(orderHeader+f.orders(100, 100, .01), false)
}
