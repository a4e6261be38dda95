package modelcompress

import (
	"bytes"
	"encoding/json"
	"slices"
	"strings"
	"testing"

	"choir.example/internal/data/readers"
	"choir.example/internal/data/schemas"
	"choir.example/model/predict"
)

// A timed prediction starts from raw values that a reader parses back into the same row.
func TestARequestHasTheValuesOfItsRow(t *testing.T) {
	s, err := schemas.ParseSchema([]byte(`{"name":"s","unit":"row","label":"y","columns":[
		{"name":"x","kind":"numeric","min":0,"max":9},{"name":"b","kind":"boolean"},
		{"name":"c","kind":"category","categories":["u","v"]},
		{"name":"i","kind":"id","min":1,"max":2,"categories":["p","q"]},
		{"name":"t","kind":"time"},{"name":"h","kind":"sequence","length":3,"max":9},
		{"name":"y","kind":"boolean"},{"name":"w","kind":"text","length":4,"buckets":999,"words":1}]}`))
	if err != nil {
		t.Fatal(err)
	}
	const header = "x,b,c,i,t,h,w,y\n"
	read := func(line string) (row schemas.Row) {
		err := readers.ReadCSV(strings.NewReader(header+line), "rows", s,
			func(_ int, r schemas.Row) error { row = slices.Clone(r); return nil })
		if err != nil {
			t.Fatal(err)
		}
		return row
	}
	for line, want := range map[string]string{
		"1.5,true,v,q,2026-03-04T10:00:00Z,7 8,my card,true": `{"b":true,"c":"v","h":[7,8],"i":"q",` +
			`"t":"2026-03-04T10:00:00Z","w":"woaa woab","x":1.5}`,
		",,,p,,7,card,true": `{"h":[7],"i":"p","w":"woaa"}`,
	} {
		if got, err := json.Marshal(request(s, read(line))); !bytes.Equal(got, []byte(want)) {
			t.Errorf("%s: %s, %v", line, got, err)
		}
	}
}

// If the model rejected the request, no latency would be reported.
func TestEachKindOfColumnIsTimed(t *testing.T) {
	const (
		gathered = `{"name":"u","kind":"id","min":1,"max":9,"owner":true,"required":true},
			{"name":"t","kind":"time","required":true},
			{"name":"h","kind":"sequence","length":2,"max":3,"of":"y","by":"u"},`
		events = "u,t,y\n1,1700000001,1\n1,1700000002,2\n"
		item   = `{"name":"y","kind":"id","min":1,"max":3,"required":true`
	)
	for _, c := range []struct{ columns, rows string }{
		{`{"name":"h","kind":"sequence","length":2,"max":3},` + item + `}`, "h,y\n1 2,3\n"},
		{gathered + item + `}`, events},
		{gathered + item + `,"categories":["3","2","1"]}`, events},
		{`{"name":"b","kind":"boolean"},{"name":"c","kind":"category","categories":["u","v"]},
			{"name":"i","kind":"id","min":1,"max":9},{"name":"j","kind":"id","min":1,"max":9,"hashed":true},
			{"name":"w","kind":"text","length":4,"buckets":99,"words":1},{"name":"y","kind":"boolean"}`,
			"b,c,i,j,w,y\ntrue,v,4,ada,my card,true\n"},
	} {
		s, err := schemas.ParseSchema(
			[]byte(`{"name":"s","unit":"row","label":"y","columns":[` + c.columns + `]}`))
		if err != nil {
			t.Fatal(err)
		}
		var last []schemas.Row
		err = readers.ReadCSV(strings.NewReader(c.rows), "rows", s,
			func(_ int, r schemas.Row) error { last = []schemas.Row{slices.Clone(r)}; return nil })
		if err != nil {
			t.Fatal(err)
		}
		if from, to := s.Place("h"); to > from {
			last[0][to-1] = 1 // as if it had been gathered
		}
		m, err := initialStudent(s, last, false)
		if err != nil {
			t.Fatal(err)
		}
		file, err := m.Encode()
		if err != nil {
			t.Fatal(err)
		}
		release, err := predict.Load(file)
		if err == nil {
			_, err = release.Predict(request(s, last[0]), predict.Options{})
		}
		if err != nil {
			t.Errorf("%s: %v", c.columns, err)
		}
	}
}
