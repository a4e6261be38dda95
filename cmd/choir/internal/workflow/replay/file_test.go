package replay

import (
	"fmt"
	"strings"
	"testing"
)

const datedSchema = `{name: s, unit: row, label: y, ignore: [shop, year], columns: [
  {name: at, kind: time, zone: Europe/Berlin}, {name: x, kind: numeric, max: 9},
  {name: y, kind: boolean, required: true}]}`

// Daylight saving time starts on 29 March. The rows are not in order, and one has no time.
const datedRows = `at,x,y,shop,year
2026-03-30 00:10,3,yes,north,1997
2026-03-28 23:50,1,no,south,1995
2026-03-29 23:50,2,yes,north,1996.5
,9,no,south,
2026-05-02 12:00,4,no,east,2001
`

// periodsOf formats each period as name=values of x, with | before the first period that is scored.
func periodsOf(f *File) (text string) {
	for i, p := range f.periods {
		if i == f.first {
			text += "| "
		}
		text += p.Name + "="
		for _, rows := range p.Rows {
			for _, r := range rows {
				text += r[1]
			}
			if f.source.NodesBy != "" {
				text += "/"
			}
		}
		text += " "
	}
	return strings.TrimSpace(text)
}

func TestAFileIsDividedIntoPeriods(t *testing.T) {
	schema, _ := readJob(t, datedSchema, "")
	for _, c := range []struct {
		Source
		want string // the periods, or a part of the error
	}{
		{Source{}, "2026-03-28=1 | 2026-03-29=2 2026-03-30=3 2026-05-02=4"},
		{Source{From: "2026-04"}, "2026-03-28=1 2026-03-29=2 2026-03-30=3 | 2026-05-02=4"},
		{Source{Every: "2d", NodesBy: "shop"}, "2026-03-28=1/2// | 2026-03-30=/3// 2026-05-01=//4/"},
		{Source{Every: "month", NodesBy: "Shop", Nodes: 2}, "2026-03=1/23/ | 2026-05=4//"},
		{Source{Every: "12h", From: "2026-03-30T00:00"}, "2026-03-29T12:00=2 | 2026-03-30T00:00=3"},
		{Source{Time: "year", From: "1997"}, "1995=1 1996=2 | 1997=3 2001=4"},
		{Source{Time: "year", Every: "0.5"}, "1995=1 | 1996.5=2 1997=3 2001=4"},

		{Source{Every: "year"}, "all rows fall in a single period, 2026"},
		{Source{Every: "7"}, "the time column contains dates, so --every must be month, year, or a " +
			"duration such as"},
		{Source{Every: "0d"}, "the time column contains dates, so --every must be month, year, or a " +
			"duration such as"},
		{Source{Time: "year", Every: "1d"}, "the time column contains plain numbers"},
		{Source{Time: "year", Every: "NaN"}, "the time column contains plain numbers"},
		{Source{Time: "year", Every: "1e-300"}, "--every"},
		{Source{Time: "shop"}, `"north" is neither a number nor a date`},
		{Source{Time: "y"}, "--time cannot be the label column"},
		{Source{NodesBy: "store"}, `there is no column "store"; the columns are at, x, y, shop, year`},
		{Source{NodesBy: "shop", Nodes: 8}, "values, too few for 8 nodes"},
		{Source{From: "soon"}, `"soon" is not a date such as 2026-03-29`},
		{Source{From: "2026-03-28"}, "the file must have rows both before and after that time"},
		{Source{From: "2027"}, "the file must have rows both before and after that time"},
	} {
		c.File, c.Schema = strings.NewReader(datedRows), schema
		f, err := Read(c.Source)
		got := fmt.Sprint(err)
		if err == nil {
			got = periodsOf(f)
		}
		if !strings.Contains(got, c.want) || err == nil && f.Undated != 1 {
			t.Errorf("time %q, every %q, from %q: %s, want %s", c.Time, c.Every, c.From, got, c.want)
		}
	}
}

func TestTimesOfDayOrderRowsOnlyOnRequest(t *testing.T) {
	schema, _ := readJob(t, datedSchema, "")
	for every, want := range map[string]string{"": "column at has times of day", "1h": "<nil>"} {
		rows := strings.NewReader("at,x,y\n09:10,1,yes\n15:30,2,no\n")
		_, err := Read(Source{File: rows, Schema: schema, Every: every})
		if !strings.Contains(fmt.Sprint(err), want) {
			t.Errorf("every %q: %v, want %s", every, err, want)
		}
	}
}

func TestCountersAreNotReportedAsDates(t *testing.T) {
	schema, _ := readJob(t, datedSchema, "")
	const rows = "at,x,y,shop,year\n1,1,no,a,1\n2,2,yes,a,1\n300,3,no,a,1\n"
	for every, want := range map[string]string{"month": "rather than dates", "100": "<nil>"} {
		_, err := Read(Source{File: strings.NewReader(rows), Schema: schema, Every: every})
		if !strings.Contains(fmt.Sprint(err), want) {
			t.Errorf("every %s: got %v, want %s", every, err, want)
		}
	}
}

func TestTooManyValuesShareNodesOnlyIfAsked(t *testing.T) {
	schema, _ := readJob(t, datedSchema, "")
	rows := datedRows
	for i := range MaxNodes {
		rows += fmt.Sprintf("2026-05-02 12:00,4,no,s%d,2001\n", i)
	}
	for nodes, want := range map[int]string{0: "column shop has 103 distinct values", 4: "<nil>"} {
		_, err := Read(Source{File: strings.NewReader(rows), Schema: schema, NodesBy: "shop",
			Nodes: nodes})
		if !strings.Contains(fmt.Sprint(err), want) {
			t.Errorf("%d nodes: %v, want %s", nodes, err, want)
		}
	}
}
