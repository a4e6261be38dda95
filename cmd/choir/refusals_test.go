package main

import (
	"crypto/rand"
	"errors"
	"path/filepath"
	"testing"

	"choir.example/internal/data/importlog"
	"choir.example/node/store"
	"choir.example/privacy/seal"
)

// openRefusal returns the kind of a table's last rejected import, unless a later import has
// succeeded.
func (n nightly) openRefusal(name string) (kind importlog.Kind) {
	box, err := seal.OpenKeys(filepath.Join(n.dir, "n1", "keys"), rand.Reader)
	n.must(err)
	tables, err := store.OpenTables(filepath.Join(n.dir, "n1"), box)
	n.must(err)
	table, err := tables.Find(name)
	if err == nil && table.ImportLog().StillRefused() {
		kind = table.ImportLog().Refusal.Kind
	}
	n.must(errors.Join(err, tables.Close()))
	return kind
}

func TestATableLearnsOfRefusalsThatNeverReachIt(t *testing.T) {
	t.Parallel()
	withNightly(t, func(n nightly) {
		const schema = "{name: %s, unit: visit, label: y, " +
			"columns: [{name: %s}, {name: y, kind: boolean}]}"
		n.write("visits.yaml", schema, "visits", "x, kind: numeric, max: 10")
		n.write("other.yaml", schema, "visits", "x, kind: boolean")
		n.write("calls.yaml", schema, "calls", "z, kind: boolean")
		n.write("a.csv", "x,y\n1,true\n")
		n.write("b.csv", "x,y\n2,false\n")
		n.write("c.csv", "x,y\n4,false\n")
		n.write("bad.csv", "x,y\n3,maybe\n")
		n.write("calls.csv", "z,y\ntrue,true\n")
		for _, step := range []struct {
			line string
			want importlog.Kind
		}{
			{"./a.csv --schema ./visits.yaml", ""},
			{"./gone.csv --dry-run", ""},
			{"./gone.csv", importlog.Unreadable},
			{"./bad.csv --bad-rows ./list.csv", importlog.BadRows},
			{"./b.csv --schema ./other.yaml", importlog.OtherColumns},
			{"./a.csv", importlog.OtherColumns},
			{"./b.csv", ""},
			{"./a.csv", importlog.ImportedBefore},
			{"./c.csv", ""},
			{"./calls.csv --schema ./calls.yaml", ""},
			{"./gone.csv", ""}, // the target table is unknown
			{"./gone.csv --schema ./calls.yaml", ""},
			{"./gone.csv --schema ./visits.yaml", importlog.Unreadable},
		} {
			out, messages, _ := n.command("data import --config ./n1.yaml " + step.line)
			if got := n.openRefusal("visits"); got != step.want {
				t.Errorf("%s: %q, want %q\n%s%s", step.line, got, step.want, out, messages)
			}
		}
	})
}
