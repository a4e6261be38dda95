package readers_test

import (
	"errors"
	"fmt"
	"strings"
	"testing"

	"choir.example/internal/data/readers"
	"choir.example/internal/data/schemas"
)

func stores(t *testing.T) *schemas.Schema {
	t.Helper()
	s, err := schemas.ParseSchema([]byte(`{"name": "v", "unit": "visit", "label": "buys", "ignore": ["store"], "columns": [
		{"name": "price", "kind": "numeric", "max": 9}, {"name": "buys", "kind": "boolean", "required": true}]}`))
	if err != nil {
		t.Fatal(err)
	}
	return s
}

func TestColumn(t *testing.T) {
	s := stores(t)
	for _, c := range []struct {
		format             readers.Format
		text, column, want string
	}{
		{readers.FormatCSV, "store; price;buys\n north ;1;1\n\"a\nb\";2;0\n;3;1\n", "store",
			"2 north|3 a\nb|5 |"},
		{"", "price,buys,store\n1,1,x\n", "price", "2 1|"},
		{readers.FormatJSONL, `{"store": "north", "price": 1, "buys": true}` + "\n" +
			`{"store": 7, "buys": true}` + "\n" + `{"buys": false}`, "store", "1 north|2 7|3 |"},
	} {
		got := ""
		err := c.format.Column(strings.NewReader(c.text), "f", s, c.column,
			func(line int, text string) error {
				got += fmt.Sprintf("%d %s|", line, text)
				return nil
			})
		if err != nil || got != c.want {
			t.Errorf("%q, %v, want %q", got, err, c.want)
		}
	}
	stop := errors.New("stop")
	for _, c := range []struct {
		format     readers.Format
		text, want string
	}{
		{readers.FormatCSV, "price,buys\n1,1\n",
			`f:1: there is no column "store"; the file has price, buys`},
		{readers.FormatCSV, "price,store,buys\n1,1\n", "f:2: wrong number of fields"},
		{readers.FormatCSV, "price,store,buys\n1,1,1\n", "f:2: stop"},
		{readers.FormatCSV, "", "f:1: the file is empty"},
		{readers.FormatJSONL, "{}\n{", "f:1: stop"},
		{readers.FormatJSONL, "[1]\n", "f:1: json: cannot unmarshal"},
		{readers.FormatText, "1\tx\n", `format "text" has no named columns`},
	} {
		err := c.format.Column(strings.NewReader(c.text), "f", s, "store",
			func(int, string) error { return stop })
		if err == nil || !strings.Contains(err.Error(), c.want) {
			t.Errorf("%q: %v, want %q", c.text, err, c.want)
		}
	}
}
