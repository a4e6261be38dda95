package store

import (
	"fmt"
	"maps"
	"math"
	"strings"
	"testing"
	"time"

	"choir.example/internal/data/schemas"
	"choir.example/node/internal/nodetest"
)

const splitByDay = `"splitBy":"1d",`

func daysSchema(t *testing.T, keys, line, order string) *schemas.Schema {
	return nodetest.ParseSchema(t, `{"name":"t","unit":"row","label":"y",`+keys+`"columns":[
		{"name":"line","kind":"numeric","max":1e6`+line+`},{"name":"at","kind":"time"},`+order+`
		{"name":"y","kind":"boolean"}]}`)
}

func daysStore(t *testing.T, keys, line, order string) *Store {
	s := openTestStore(t, t.TempDir())
	must(t, s.SetSchema(daysSchema(t, keys, line, order)))
	return s
}

const plainOrder = `{"name":"order","kind":"numeric","max":99},`

// marchLines returns line k of 20 orders. That of order n has the number 10n+k, and is dated n+late
// days after 1 March 2020, a validation day.
func marchLines(k, late int) string {
	text := "line,at,order,y\n"
	for n := range 20 {
		text += fmt.Sprintf("%d,2020-03-%02d,%d,%d\n", 10*n+k, 1+n+late, 1+n, n%2)
	}
	return text
}

func wantFifthDays(t *testing.T, s *Store, rows int) {
	t.Helper()
	splits := splitsByLine(t, s)
	for line, got := range splits {
		want := Train
		if n := line / 10; n%10 == 0 && s.Schema().TestSplit {
			want = Held
		} else if n%5 == 0 {
			want = Validation
		}
		if got != want {
			t.Errorf("line %d is in split %s, want %s", line, got, want)
		}
	}
	if len(splits) != rows {
		t.Errorf("%d rows, want %d", len(splits), rows)
	}
}

func TestFilesPostsAndFeedbackSplitByDay(t *testing.T) {
	for keys, line := range map[string]string{"": "", `"testSplit":true,`: keyedID} {
		s := daysStore(t, splitByDay+keys, line, plainOrder)
		importOrders(t, s, marchLines(0, 0), Source{})
		must(t, s.SetSchema(daysSchema(t, keys, line, plainOrder))) // the table keeps the key
		_, err := s.Append(t.Context(), strings.NewReader(marchLines(1, 0)), Source{}, "")
		must(t, err)
		for n := range 11 {
			row := schemas.Row{float64(10*n + 2), float64(20200301 + n), math.NaN(), 0}
			must(t, s.AddExample(fmt.Sprint(n), row, time.Now()))
		}
		if line != "" { // a replaced row keeps its split
			importOrders(t, s, strings.Replace(marchLines(0, 0), "03-06", "03-07", 1), Source{})
		}
		wantFifthDays(t, s, 51)
	}
}

func TestAGroupKeepsTheSplitOfItsFirstDay(t *testing.T) {
	for _, line := range []string{"", keyedID} {
		s := daysStore(t, splitByDay, line, orderGroup)
		importOrders(t, s, marchLines(0, 0), Source{Part: Held})
		importOrders(t, s, marchLines(1, 0), Source{Exports: ExportsRows})
		if n, _ := s.Count(Held); n != 40 {
			t.Errorf("%d rows of stored groups are test rows, want 40", n)
		}
		for _, one := range s.List() {
			_, err := s.Delete(one.ID)
			must(t, err)
		}
		_, afterMidnight, _ := strings.Cut(marchLines(1, 1), "\n")
		importOrders(t, s, marchLines(0, 0)+afterMidnight, Source{})
		for k := 2; k < 4; k++ {
			_, err := s.Append(t.Context(), strings.NewReader(marchLines(k, k)), Source{}, "")
			must(t, err)
		}
		wantFifthDays(t, s, 80)
	}
}

func TestWhatSplitByLeavesAlone(t *testing.T) {
	const customer = `{"name":"order","kind":"id","min":1,"max":99,"owner":true,"group":true},`
	for _, name := range []string{"shares", "part", "device", "undated", "customers", "stored"} {
		file, order := marchLines(0, 0), plainOrder
		switch name {
		case "undated":
			file = strings.ReplaceAll(file, "2020-03-", "1")
		case "customers":
			order = customer
		}
		var splits []map[int]Part
		for _, keys := range []string{"", splitByDay} {
			s := daysStore(t, "", "", order)
			s.table.Policy().IgnoresSplitBy.Store(name == "device")
			if name == "stored" {
				importOrders(t, s, file, Source{})
			}
			must(t, s.SetSchema(daysSchema(t, keys, "", order)))
			importOrders(t, s, file,
				map[string]Source{"shares": {Shares: DefaultShares()}, "part": {Part: Train}}[name])
			splits = append(splits, splitsByLine(t, s))
		}
		if !maps.Equal(splits[0], splits[1]) {
			t.Errorf("%s: the splits differ: %v", name, splits)
		}
	}
}
