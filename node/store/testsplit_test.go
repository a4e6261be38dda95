package store

import (
	"bytes"
	"maps"
	"strings"
	"testing"

	"choir.example/node/internal/nodetest"
)

func withTestSplit(t *testing.T, s *Store) *Store {
	schema := *s.Schema()
	schema.TestSplit, schema.Grow = true, true
	must(t, s.SetSchema(&schema))
	return s
}

func TestTestSplitOfFilesBatchesAndFeedback(t *testing.T) {
	s := withTestSplit(t, toyStore(t, t.TempDir(), 0))
	answerMany(t, s, 0, 1000, 1, false)
	importOrders(t, s, nodetest.CSV(2000), Source{})
	_, err := s.Append(t.Context(), strings.NewReader(nodetest.CSV(1000)), Source{Name: "http"}, "")
	must(t, err)
	for _, i := range s.List() {
		if percent := 100 * i.Held / i.Rows; percent < 5 || percent > 15 {
			t.Errorf("%+v", i)
		}
	}
	must(t, s.CheckStableSplit())
	for _, src := range []Source{{Part: Train}, {Shares: DefaultShares()}} {
		s := withTestSplit(t, toyStore(t, t.TempDir(), 0))
		if got := importOrders(t, s, nodetest.CSV(200), src); got.Import.Held > 0 {
			t.Errorf("%+v has test rows", src)
		}
	}
}

func TestTestSplitKeepsGroupsAndTrainingRows(t *testing.T) {
	s, plain := withTestSplit(t, linesStore(t, orderGroup, "")), linesStore(t, orderGroup, "")
	if importOrders(t, s, linesOf(0, 1), Source{}).Import.Held == 0 {
		t.Fatal("no test rows")
	}
	importOrders(t, plain, linesOf(0, 1), Source{})
	got := splitsByLine(t, s)
	for line, usual := range splitsByLine(t, plain) {
		if got[line] != got[line^1] || (got[line] == Train) != (usual == Train) {
			t.Fatalf("line %d is in split %s", line, got[line])
		}
	}
}

// Without a key, the split depends on a secret of the table, which private jobs rely on.
func TestTestSplitIsSecretAndSurvives(t *testing.T) {
	file := nodetest.CSV(300) + "1,0.25,purple,true,true\n"
	s := withTestSplit(t, toyStore(t, t.TempDir(), 0))
	other := withTestSplit(t, toyStore(t, t.TempDir(), 0))
	importOrders(t, s, file, Source{})
	importOrders(t, other, file, Source{})
	want := partsBy(t, s, 1)
	if maps.Equal(partsBy(t, other, 1), want) {
		t.Error("the file alone determines the split")
	}
	next := nodetest.Schema(t)
	next.Grow = true
	must(t, s.SetSchema(next))
	lock, unlock := nodetest.LockPair(t)
	var backup bytes.Buffer
	must(t, reopen(t, s).Backup(t.Context(), &backup, lock, nil))
	s = openTestStore(t, t.TempDir())
	_, err := s.Restore(t.Context(), &backup, unlock, 0, nil)
	must(t, err)
	must(t, s.CheckStableSplit())
	_, err = s.Delete(s.List()[0].ID)
	must(t, err)
	importOrders(t, s, file, Source{})
	if !maps.Equal(partsBy(t, s, 1), want) {
		t.Error("rows have changed their split")
	}
}
