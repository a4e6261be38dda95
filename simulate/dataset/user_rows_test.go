package dataset

import (
	"fmt"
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
	l := &Loader{Doubtful: func(path string, skipped validate.Skipped) {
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
