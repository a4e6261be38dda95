package rowsfile

import (
	"errors"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"choir.example/internal/data/schemas"
	"choir.example/internal/usererr"
)

// schemaText parses a schema from text.
func schemaText(t *testing.T, text string) (*schemas.Schema, error) {
	t.Helper()
	path := filepath.Join(t.TempDir(), "visits.yaml")
	if err := os.WriteFile(path, []byte(text), 0o600); err != nil {
		t.Fatal(err)
	}
	return ReadTableSchema(path)
}

// A schema may omit values that can be derived: the range of text ids, and the categories of a time
// part such as the hour.
func TestSchemaFileIsCompleted(t *testing.T) {
	s, err := schemaText(t, `name: visits
unit: visit
label: bought
columns:
  - {name: shop, kind: id, categories: [north, south, "Mu\u0308nchen"]}
  - {name: user, kind: id, hashed: true, max: 5000}
  - {name: at, kind: time}
  - {name: weekday, part: weekday, of: at}
  - {name: bought, kind: boolean}
`)
	if err != nil {
		t.Fatal(err)
	}
	shop, user, day := s.Columns[0], s.Columns[1], s.Columns[3]
	if shop.Min != 1 || shop.Max != 3 || shop.Categories[2] != "M\u00fcnchen" {
		t.Errorf("listed ids: %+v, want 1 to 3, in Unicode's form C", shop)
	}
	if user.Min != 1 || user.Max != 5000 {
		t.Errorf("hashed ids: %+v, want 1 to 5000", user)
	}
	if day.Kind != schemas.Category ||
		!slices.Equal(day.Categories, schemas.PartCategories(schemas.PartWeekday)) {
		t.Errorf("part: %+v, want the days of the week", day)
	}
	for i, want := range []string{"3 ids: north south München", "text, hashed to ids 1 to 5000", "",
		"weekday of at"} {
		if got := ColumnValues(&s.Columns[i]); got != want {
			t.Errorf("%s is explained as %q, want %q", s.Columns[i].Name, got, want)
		}
	}
}

func TestSchemaFileErrors(t *testing.T) {
	const frame = "name: visits\nunit: visit\nlabel: bought\ncolumns:\n  - {name: bought, kind: boolean}\n  - {name: x, "
	for _, c := range []struct{ column, want string }{
		{"kind: numeric}",
			"visits.yaml:6: schema visits: column x: range [0, 0] is empty; set max to the largest " +
				"allowed value"},
		{"kind: numeric, min: 2}", "set max to the largest allowed value"},
		{"kind: id, hashed: true}",
			"visits.yaml:6: schema visits: column x: max is missing; set it to the largest id"},
		{"part: second, of: at}", `part is "second"; expected hour, weekday or month`},
		{"kind: category, categories: [\"\u00fc\", \"u\u0308\"]}", "the categories contain duplicates"},
		{"kind: category, categories: [M\xfcnchen]}", "visits.yaml:6: the file is not encoded as UTF-8"},
	} {
		_, err := schemaText(t, frame+c.column+"\n  - {name: at, kind: time}\n")
		if err == nil || !strings.Contains(err.Error(), c.want) {
			t.Errorf("%s: %v, want %s", c.column, err, c.want)
		}
		if hint := (*usererr.Hinted)(nil); strings.Contains(c.want, "UTF-8") &&
			(!errors.As(err, &hint) || !strings.Contains(hint.Hint, "convert the file to UTF-8")) {
			t.Errorf("%s: no cure with %v", c.column, err)
		}
	}
}
