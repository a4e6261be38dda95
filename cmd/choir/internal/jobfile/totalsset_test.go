package jobfile

import (
	"fmt"
	"path/filepath"
	"strings"
	"testing"

	"choir.example/cmd/choir/internal/rowsfile"
	"choir.example/internal/data/datatest"
	"choir.example/internal/data/readers"
)

func TestPublicSetHasTotalsButNoIDs(t *testing.T) {
	lines := "order,customer,item,brand,at,note,sold\n"
	for day := 1; day <= 31; day += 2 {
		for _, sold := range []int{5, -3} {
			lines += fmt.Sprintf("secret%d,secret,secret,secret,2025-03-%02[1]d,green tea,%d\n", day, sold)
		}
	}
	dir := datatest.Directory(t, map[string]string{"lines.csv": lines, "schema.yaml": `
{name: s, unit: line, label: sold,
 history: {by: [item, brand], horizon: 1d, step: 1d, totals: true},
 columns: [{name: order, group: true}, {name: customer, owner: true}, {name: item, entity: true},
  {name: brand, entity: true}, {name: at, kind: time, zone: Asia/Tokyo},
  {name: note, kind: id, hashed: true, max: 64},
  {name: sold, kind: numeric, max: 9}]}`})
	s, err := rowsfile.ReadSchema(filepath.Join(dir, "schema.yaml"))
	if err != nil {
		t.Fatal(err)
	}
	set, err := readSet(filepath.Join(dir, "lines.csv"), s, "", readers.CSV{}, 1<<20)
	if text := string(set); err != nil || strings.Contains(text, "secret") ||
		strings.Count(text, "green tea,2,") != 15 || strings.Count(text, "green tea,0,") != 15 ||
		len(rowsOfSet(s, set)) != 30 {
		t.Fatalf("%v\n%s", err, set)
	}
	// A file that fits is never refused because its totals do not.
	set, err = readSet(filepath.Join(dir, "lines.csv"), s, "", readers.CSV{}, len(lines))
	if n := len(rowsOfSet(s, set)); err != nil || n == 0 || n == 30 {
		t.Errorf("a sample of %d totals, error %v", n, err)
	}
}
