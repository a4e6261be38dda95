package replay

import (
	"fmt"
	"strings"
	"testing"
)

func TestHideFutureKeepsOnlyWhatTheFirstRowsHave(t *testing.T) {
	const rows = `at,item,x,y
2026-03-01,tea,1,2
2026-03-01,tea,4,3
2026-03-02,rice,2,1
2026-03-03,cake,90,50
`
	for _, c := range []struct{ item, history, want string }{
		{"kind: category, categories: [cake, rice, tea]", "", "[item x y] [rice tea] 5 4"},
		// The peak is 50, and the early peak is the total of 5.
		{"kind: key, entity: true", "history: {by: [item], horizon: 1d, step: 1d, totals: true},",
			"[x y] [] 5 25"},
	} {
		s, _ := readJob(t, `{name: s, unit: row, label: y, grow: true, `+c.history+` columns: [
			{name: at, kind: time}, {name: item, `+c.item+`}, {name: x, kind: numeric, max: 100},
			{name: y, kind: numeric, max: 250, required: true}]}`, "")
		f, err := Read(Source{Name: "f.csv", File: strings.NewReader(rows), Schema: s,
			From: "2026-03-03"})
		if err != nil {
			t.Fatal(err)
		}
		changed := f.HideFuture(s)
		got := fmt.Sprint(changed, s.Columns[1].Categories, s.Columns[2].Max, s.Columns[3].Max)
		if got != c.want {
			t.Errorf("%s, want %s", got, c.want)
		}
	}
}
