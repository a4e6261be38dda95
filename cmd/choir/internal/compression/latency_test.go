package compression

import (
	"bytes"
	"encoding/json"
	"slices"
	"strings"
	"testing"

	"choir.example/model/data"
)

// A timed prediction begins with values that a reader takes for the row again.
func TestARequestHasTheValuesOfItsRow(t *testing.T) {
	s, err := data.ParseSchema([]byte(`{"name":"s","unit":"row","label":"y","columns":[
		{"name":"x","kind":"numeric","min":0,"max":9},{"name":"b","kind":"boolean"},
		{"name":"c","kind":"category","categories":["u","v"]},
		{"name":"i","kind":"id","min":1,"max":2,"categories":["p","q"]},
		{"name":"t","kind":"time"},{"name":"h","kind":"sequence","length":3,"max":9},
		{"name":"y","kind":"boolean"},{"name":"w","kind":"text","length":4,"buckets":999,"words":1}]}`))
	if err != nil {
		t.Fatal(err)
	}
	const header = "x,b,c,i,t,h,w,y\n"
	read := func(line string) (row data.Row) {
		err := data.ReadCSV(strings.NewReader(header+line), "rows", s,
			func(_ int, r data.Row) error { row = slices.Clone(r); return nil })
		if err != nil {
			t.Fatal(err)
		}
		return row
	}
	for line, want := range map[string]string{
		"1.5,true,v,q,2026-03-04T10:00:00Z,7 8,my card,true": `{"b":true,"c":"v","h":["7","8"],"i":"q",` +
			`"t":"2026-03-04T10:00:00Z","w":"woaa woab","x":1.5}`,
		",,,p,,7,card,true": `{"h":["7"],"i":"p","w":"woaa"}`,
	} {
		if got, err := json.Marshal(request(s, read(line))); !bytes.Equal(got, []byte(want)) {
			t.Errorf("%s: %s, %v", line, got, err)
		}
	}
}
