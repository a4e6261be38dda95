package jobfile

import (
	"os"
	"path/filepath"
	"strings"
	"testing"

	"choir.example/cmd/choir/internal/rowsfile"
	"choir.example/internal/data/readers"
)

func TestPublicSetHasHistoryFeaturesButNoEntityIDs(t *testing.T) {
	write := func(name, text string) string {
		path := filepath.Join(t.TempDir(), name)
		if err := os.WriteFile(path, []byte(text), 0o600); err != nil {
			t.Fatal(err)
		}
		return path
	}
	for _, grow := range []string{"true", "false"} {
		s, err := rowsfile.ReadSchema(write("schema.yaml", `
name: orders
unit: order
label: returned
labelDelay: 5d
grow: `+grow+`
history: {by: [customer, till]}
columns:
  - {name: customer, owner: true, required: true}
  - {name: till, entity: true}
  - {name: at, kind: time}
  - {name: returned, kind: numeric, max: 1, required: true}
`))
		if err != nil {
			t.Fatal(err)
		}
		// The second row has no outcome, and the last one's is not final.
		set, err := readSet(write("orders.csv", `customer,till,at,returned
anna,front,2025-03-01,1
anna,front,2025-03-02,
anna,front,2025-03-08,0
anna,front,2025-03-10,0
anna,front,2025-03-20,0
`), s, "", readers.CSV{}, 1<<20)
		if err != nil {
			t.Fatal(err)
		}
		rows := rowsOfSet(s, set)
		if len(rows) != 3 || strings.Count(string(set), "\n1,2,") != 3 {
			t.Fatalf("grow %s: want 3 rows with running numbers as ids, got\n%s", grow, set)
		}
		for name, want := range map[string]float64{"customer_rows_all": 3, "till_mean_all": 1} {
			if at, _ := s.Place(name); rows[2][at] != want {
				t.Errorf("grow %s: %s is %v, want %v", grow, name, rows[2][at], want)
			}
		}
	}
}
