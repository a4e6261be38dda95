package dataset

import (
	"fmt"
	"slices"
	"strings"
	"testing"

	"choir.example/internal/data/validate"
	"choir.example/model/data"
	"choir.example/simulate/internal/fixture"
)

// germanRows returns 60 visits to two shops, as a German spreadsheet program saves them. The row on
// line 5 is invalid and has no owner.
func germanRows() string {
	text := "store;price;device;buys\n"
	for i := range 60 {
		if i == 3 {
			text += ";viel;phone;ja\n"
		}
		text += fmt.Sprintf("%s;%d,50;phone;%s\n", []string{"Köln", "München"}[i%2], i,
			[]string{"ja", "nein"}[i/2%2])
	}
	return text
}

// Owners are read with the same format options as rows. Skipped rows are reported and get no owner.
func TestRowsAreReadAsSettingsSay(t *testing.T) {
	dir := fixture.Files(t, map[string]string{"v.csv": germanRows(), "v.json": fixture.VisitSchema})
	s := DataSettings{Path: dir + "/v.csv", Schema: dir + "/v.json", By: "store",
		Read: data.Options{Numbers: "1249,5", Positive: "ja", SkipBad: 1}}
	var told []string
	l := &Loader{Warn: func(path string, skipped validate.Skipped) {
		told = append(told,
			skipped.First...)
	}}
	d, err := l.Load(s, 1)
	if err != nil {
		t.Fatal(err)
	}
	if len(told) != 1 || !strings.Contains(told[0], `v.csv:5: column price: "viel" is not a number`) {
		t.Errorf("told %q", told)
	}
	if want := []string{s.Path + ": bad rows skipped: 1"}; !slices.Equal(d.Warnings, want) {
		t.Errorf("the data set has the warnings %q", d.Warnings)
	}
	shops := map[int32]int{}
	for _, g := range d.Columns["store"] {
		shops[g]++
	}
	if n := d.Train.Len(); n != 42 || len(shops) != 2 || shops[0]+shops[1] != n {
		t.Errorf("%d rows of shops %v, want 42 of two", n, shops)
	}
	s.Read.SkipBad = 0
	if _, err := l.Load(s, 1); err == nil || !strings.Contains(err.Error(), "v.csv:5: column price") {
		t.Errorf("a bad row: %v", err)
	}
}

func TestImmatureRowsAreLeftOut(t *testing.T) {
	text := "at,store,x,y\n"
	for i := range 90 {
		text += fmt.Sprintf("2020-01-%02d,s%d,%d,%d\n", 1+i%30, i%30%2, i%30%2, i/30%2)
	}
	dir := fixture.Files(t, map[string]string{"v.csv": text, "v.json": `{"name":"v","unit":"row",
		"label":"y","labelDelay":"10d","ignore":["store"],"columns":[{"name":"at","kind":"time"},
		{"name":"x","kind":"numeric","max":1},{"name":"y","kind":"boolean"}]}`})
	var told string
	l := &Loader{Warn: func(_ string, s validate.Skipped) { told += fmt.Sprint(s.Warnings) }}
	d, err := l.Load(DataSettings{Path: dir + "/v.csv", Schema: dir + "/v.json", By: "store"}, 1)
	if err != nil {
		t.Fatal(err)
	}
	if n := len(d.TrainRows) + len(d.ValidationRows) + len(d.TestRows); n != 60 ||
		!strings.Contains(told, "left out 30 rows") || told != fmt.Sprint(d.Warnings) {
		t.Errorf("%d rows; told %q", n, told)
	}
	for i, row := range d.TrainRows {
		if d.Columns["store"][i] != int32(row[1]) {
			t.Fatalf("row %v has owner %d", row, d.Columns["store"][i])
		}
	}
}

// The training file has 100 days, and the test file has the 50 days after them.
func TestTheLabelDelayAppliesToEachFile(t *testing.T) {
	days := func(from, to int) string {
		text := "at,x,y\n"
		for i := from; i < to; i++ {
			text += fmt.Sprintf("%d,%d,%v\n", 1577836800+86400*i, i, i%2 == 0)
		}
		return text
	}
	dir := fixture.Files(t, map[string]string{"train.csv": days(0, 100), "test.csv": days(100, 150),
		"s.json": `{"name": "s", "unit": "row", "label": "y", "labelDelay": "30d", "columns": [
			{"name": "at", "kind": "time"}, {"name": "x", "kind": "numeric", "max": 150},
			{"name": "y", "kind": "boolean"}]}`})
	d, err := (&Loader{}).Load(DataSettings{Path: dir + "/train.csv", Test: dir + "/test.csv",
		Schema: dir + "/s.json"}, 1)
	if err != nil {
		t.Fatal(err)
	}
	if n := len(d.TrainRows) + len(d.ValidationRows); n != 70 || len(d.TestRows) != 20 {
		t.Errorf("%d training and validation rows, %d test rows", n, len(d.TestRows))
	}
}

func TestWarningsOfManyFilesAreSummarised(t *testing.T) {
	clients := map[string]string{}
	for i := range 10 {
		clients[fmt.Sprint(i, ".csv")] = germanRows()
	}
	dir := fixture.Files(t, map[string]string{"t.csv": germanRows(), "v.json": fixture.VisitSchema})
	d, err := new(Loader).Load(DataSettings{Path: fixture.Files(t, clients), Test: dir + "/t.csv",
		Schema: dir + "/v.json", By: "store",
		Read: data.Options{Numbers: "1249,5", Positive: "ja", SkipBad: 1}}, 1)
	if err != nil {
		t.Fatal(err)
	}
	if w := d.Warnings; len(w) != 9 || !strings.Contains(w[0], "t.csv") ||
		!strings.HasSuffix(w[8], "3 warnings about the data; bad rows skipped in all files: 11") {
		t.Errorf("%q", w)
	}
}

func TestEventLogsAreRefusedWithAdvice(t *testing.T) {
	dir := fixture.Files(t, map[string]string{"e.csv": "at,session,item\n1,a,1\n", "e.json": `{
		"name": "events", "unit": "event", "label": "item", "baskets": true, "columns": [
		{"name": "at", "kind": "time", "required": true},
		{"name": "session", "kind": "key", "session": true},
		{"name": "item", "kind": "id", "min": 1, "max": 9, "required": true},
		{"name": "history", "kind": "sequence", "length": 5, "max": 9, "of": "item",
		"by": "session"}]}`})
	_, err := new(Loader).Load(DataSettings{Path: dir + "/e.csv", Schema: dir + "/e.json"}, 1)
	if !strings.Contains(fmt.Sprint(err), "use choir try") {
		t.Errorf("got %v", err)
	}
}
