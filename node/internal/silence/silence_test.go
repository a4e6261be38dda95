package silence

import (
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"choir.example/internal/data/schemas"
	"choir.example/internal/sealedfile"
	"choir.example/node/internal/fedtest"
	"choir.example/node/internal/masking"
	choirv1 "choir.example/proto/choir/v1"
)

// table returns the rows of a table whose last column is its label.
func table(name, columns string, ignore ...string) Rows {
	s := &schemas.Schema{Name: name, Ignore: ignore}
	for column := range strings.FieldsSeq(columns) {
		s.Columns = append(s.Columns, schemas.Column{Name: column})
		s.Label = column
	}
	return OfTable(s, nil)
}

type bench struct {
	*Record
	t   *testing.T
	dir string
}

func newBench(t *testing.T) *bench {
	b := &bench{t: t, dir: t.TempDir()}
	b.must(Create(b.dir, fedtest.Box(t, b.dir)))
	b.restart(false)
	return b
}

func (b *bench) restart(requiresMasks bool) {
	b.Record = fedtest.Must(Open(b.dir, fedtest.Box(b.t, b.dir), requiresMasks, true))
}

func (b *bench) must(err error) {
	b.t.Helper()
	if err != nil {
		b.t.Fatal(err)
	}
}

// want restarts the node, and checks which of the tables are silent.
func (b *bench) want(when, want string, tables ...Rows) {
	b.t.Helper()
	b.restart(false)
	var got []string
	for _, rows := range tables {
		if silent, _ := b.Of(rows); silent {
			got = append(got, rows.Name)
		}
	}
	if strings.Join(got, " ") != want {
		b.t.Errorf("%s: %q are silent, want %q", when, got, want)
	}
}

func TestMasksSilenceATableAndItsCopiesUntilAPlainUpdate(t *testing.T) {
	orders := table("orders", "price brand city returned", "weight", "size", "late")
	relabelled := table("sales", "Price brand city paid")
	sameExport := table("parcels", "weight size late", "price", "brand", "city", "returned")
	other := table("staff", "city age role left")
	all := []Rows{orders, relabelled, sameExport, other}
	now := time.Unix(2e9, 0)
	b := newBench(t)
	b.want("at first", "", all...)
	b.must(b.Begin(orders))
	b.want("after a masked round", "orders sales parcels", all...)
	for _, rows := range all {
		b.must(b.End(rows, []string{"orders"}, now))
	}
	b.want("while a masked job runs", "orders sales parcels", all...)
	b.must(b.End(other, nil, now))
	b.want("after an update on another table", "orders sales parcels", all...)
	b.must(b.End(relabelled, nil, now))
	b.want("after an update on a copy", "orders parcels", all...)
	b.must(b.End(orders, nil, now.Add(time.Hour)))
	b.must(b.End(orders, nil, now.Add(2*time.Hour)))
	b.want("after an update on the table", "", all...)
	if _, ended := b.Of(orders); !ended.Equal(now.Add(time.Hour)) {
		t.Errorf("the silence ended at %v", ended)
	}
	b.must(b.Begin(orders))
	b.want("after another masked round", "orders sales parcels", all...)
}

func TestAMaskedJobWithoutATableSilencesTheNode(t *testing.T) {
	orders := table("orders", "price returned")
	b := newBench(t)
	b.must(b.Begin(OfModel("chat")))
	b.must(b.End(orders, nil, time.Unix(2e9, 0)))
	b.want("after an update on a table", "orders", orders)
	b.must(b.End(OfModel("chat"), nil, time.Unix(2e9, 0)))
	b.want("after a plain update of the model", "", orders)
}

func TestOlderNodesKeepTheirPromise(t *testing.T) {
	for name, c := range map[string]struct {
		file                    string // what is left of the record
		records, policy         bool
		promised, silencesTable bool
	}{
		"a new masked node": {file: "intact", records: true, policy: true},
		"an old plain node": {file: "none"},
		"an old policy":     {file: "none", policy: true, promised: true},
		"old records": {file: "none", records: true, promised: true,
			silencesTable: true},
		"a move from version 6": {file: "unknown", policy: true, promised: true},
		"a record that was lost": {file: "damaged", records: true, promised: true,
			silencesTable: true},
	} {
		b := newBench(t)
		for _, path := range []string{File, filepath.Join(sealedfile.SpareDir, File)} {
			switch c.file {
			case "none":
				b.must(os.Remove(filepath.Join(b.dir, path)))
			case "damaged":
				b.must(os.WriteFile(filepath.Join(b.dir, path), []byte("damaged"), 0o600))
			case "unknown":
				b.must(b.file.Write([]byte(Unknown)))
			}
		}
		if c.records {
			b.must(os.Mkdir(filepath.Join(b.dir, masking.Dir), 0o700))
		}
		b.restart(c.policy)
		orders := table("orders", "price returned")
		b.must(b.End(orders, nil, time.Unix(2e9, 0)))
		b.restart(!c.policy) // only the first start decides
		if silent, _ := b.Of(orders); b.Promised() != c.promised || silent != c.silencesTable {
			t.Errorf("%s: promised %v, silent %v", name, b.Promised(), silent)
		}
	}
}

func TestModelCodesChangeOncePerDay(t *testing.T) {
	b := newBench(t)
	for _, step := range []struct {
		day         uint32
		found, want string
	}{{100, "a", "a"}, {100, "b", "a"}, {101, "c", "c"}, {100, "d", "c"}, {101, "e", "c"},
		{900, "f", "f"}, {102, "g", "f"}, {103, "h", "h"}} {
		b.must(b.RenewModelCodes(step.day, func() []*choirv1.AlertCode {
			return []*choirv1.AlertCode{{Code: "drift", Subject: step.found}}
		}))
		b.restart(false)
		if got := b.ModelCodes(); len(got) != 1 || got[0].Subject != step.want {
			t.Errorf("%v: %v", step, got)
		}
	}
}
