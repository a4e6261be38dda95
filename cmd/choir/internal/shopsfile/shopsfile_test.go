package shopsfile

import (
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"choir.example/internal/data/dialects"
)

func write(t *testing.T, dir string, text []byte) {
	t.Helper()
	if err := os.MkdirAll(dir, 0o755); err != nil {
		t.Fatal(err)
	}
	if err := os.WriteFile(filepath.Join(dir, Name), text, 0o644); err != nil {
		t.Fatal(err)
	}
}

func TestShopsComeBackAsTheyWereWritten(t *testing.T) {
	t.Chdir(t.TempDir())
	shops := []Shop{{Name: "north", File: "north: 1, #2.csv"},
		{Name: "007", File: filepath.Join("exports", "west.xlsx"),
			Read: dialects.Options{Numbers: "1.249,5", Zone: "+08:00", Sheet: "yes", SkipBad: 1}}}
	text, err := Encode("chain", shops)
	if err != nil {
		t.Fatal(err)
	}
	write(t, "chain", text)
	if got, err := Read("chain"); err != nil || !slices.Equal(got, shops) {
		t.Errorf("read %+v, %v from\n%s", got, err, text)
	}
}

func TestWrongShopsAreNamed(t *testing.T) {
	for shops, want := range map[string]string{
		"[]\nparties: [a/b]":                       `party 1: name "a/b"`,
		`[{name: a/b, file: a}]`:                   `shop 1: name "a/b"`,
		`[{name: a}]`:                              "a has no file",
		`[{name: a, files: a}]`:                    "files",
		`[{name: a, file: a}, {name: a, file: b}]`: "two shops are named a",
		`[{name: North, file: a}]`:                 "from a-z", // coordinators would reject this name
		`[{name: a, file: a, read: {dates: odd}}]`: "odd",

		`[{name: a, file: a, rows: {column: c}}]`: "needs a column and values",
		`[{name: a, file: a, rows: {column: c, values: [x]}},
		  {name: b, file: a, rows: {column: c, values: [x]}}]`: `"x" is listed under both a and b`,
		`[{name: a, file: a, rows: {column: c, values: [x]}},
		  {name: b, file: a, rows: {column: d, values: [y]}}]`: "all shops must use the same column",
	} {
		dir := t.TempDir()
		write(t, dir, []byte("shops: "+shops))
		if _, err := Read(dir); err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("%s: error %v, want %q", shops, err, want)
		}
	}
}
