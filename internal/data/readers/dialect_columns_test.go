package readers_test

import (
	"encoding/json"
	"errors"
	"fmt"
	"strings"
	"testing"

	"choir.example/internal/data/dialects"
	"choir.example/internal/data/readers"
	"choir.example/internal/data/schemas"
	"choir.example/internal/data/validate"
)

func TestTableRemembersTheNumberFormatOfEachColumn(t *testing.T) {
	s := cellSchema(t, "", `{"name":"price","kind":"numeric","max":1e4},
		{"name":"weight","kind":"numeric","max":1e4}`)
	const mixed = "69,52;0.828 "
	for _, c := range []struct {
		files string // each file has one row; a suffix after @ is the flag --numbers
		last  string // the last row, or "" if it is refused as ambiguous
	}{
		{mixed + "69,52;1.828", "[69.52 1.828]"},
		{mixed + "1,952;1.828", "[1.952 1.828]"},
		{mixed + "69,52;1.828 70;2 69,52;1.828", "[69.52 1.828]"},
		{mixed + "69,52;1.828@1249.5", "[69.52 1.828]"},
		{mixed + "69,52;1.828@1249,5", "[69.52 1.828]"},
		{mixed + "69,52;1.828@1.249,5", "[69.52 1828]"},
		{"69,52;0.828@1.249,5 69,52;1.828@1.249,5", "[69.52 1.828]"},
		{"69,52;1@1.249,5 " + mixed + "69,52;1.828", "[69.52 1.828]"},
		{mixed + "69,52;0,828", "[69.52 0.828]"},
		{mixed + "69,52;0,828 69,52;1.828", ""},
		{mixed + "69,52;0,828 69,52;1.828@1249.5 69,52;1.828", "[69.52 1.828]"},
		{mixed + "69,52;0,828 69,52;0,828 69,52;1,828", "[69.52 1.828]"},
		{mixed + "69.52|1.828", "[69.52 1.828]"},
		{mixed + "69,52|1.828", ""},
		{mixed + "69,52|1.828@1249.5", "[69.52 1.828]"},
	} {
		saved, last := []byte("{}"), ""
		for file := range strings.FieldsSeq(c.files) {
			row, flag, _ := strings.Cut(file, "@")
			text := "price;weight;y\n" + row + ";1\n"
			if strings.Contains(row, "|") {
				text = strings.NewReplacer(";", "\t", "|", "\t").Replace(text)
			}
			how := readers.CSV{Numbers: flag, Earlier: &dialects.Dialect{}}
			if err := json.Unmarshal(saved, how.Earlier); err != nil {
				t.Fatal(err)
			}
			got, err := how.Read(strings.NewReader(text), "f", s, func(_ int, row schemas.Row) error {
				last = fmt.Sprint(row[:2])
				return nil
			})
			if errors.Is(err, validate.ErrThousands) {
				last = ""
				break
			}
			if err != nil {
				t.Fatalf("%s: %v", c.files, err)
			}
			saved, _ = json.Marshal(got.Dialect)
		}
		if last != c.last {
			t.Errorf("%s: read %q, want %q; saved %s", c.files, last, c.last, saved)
		}
	}
}
