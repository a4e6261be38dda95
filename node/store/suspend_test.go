package store

import (
	"bytes"
	"strings"
	"testing"

	"choir.example/internal/data/schemas"
	"choir.example/privacy/seal"
)

func TestSuspendedRowsAreHiddenAndComeBack(t *testing.T) {
	f := threeTables(t)
	f.table("d", noOwner)
	f.add("d", "77@-3=1")
	f.ok(f.Suspend(t.Context(), []string{"77", "nobody"}))
	f.add("a", "77@0=5 5@0=6")
	f.ok(f.named("b").AddExample("p1", schemas.Row{77, 0, 7, 1}, f.now))
	for range 2 {
		f.want("a", "2 4 6")
		f.want("b", "2 4")
		f.want("c", "2 4")
		f.want("d", "1")
		f.restart()
	}
	if o := f.owner("77"); o.Count() != 8 || o.Tombstone != nil {
		t.Errorf("%d rows are left, and the tombstone %v; want 8 and none", o.Count(), o.Tombstone)
	}
	f.ok(f.Suspend(t.Context(), []string{"5"}))
	f.want("a", "1 3 4 5")
	f.ok(f.Suspend(t.Context(), nil))
	f.want("a", "1 2 3 4 5 6")
	f.want("b", "1 2 3 4 7")
}

func TestARestoreHidesWhoIsSuspendedNow(t *testing.T) {
	f := newForgetful(t)
	f.table("a", hashedOwner)
	f.add("a", "77@-3=1 5@-2=2 6@-2=3")
	f.ok(f.Suspend(t.Context(), []string{"77"}))
	var backup bytes.Buffer
	f.ok(f.Backup(t.Context(), "", &backup, seal.Lock{Passphrase: "many voices, one song",
		Work: 1}))
	for id, want := range map[string]string{"5": "1 3", "": "1 2 3"} {
		_, err := f.Drop("a")
		f.ok(err)
		f.ok(f.Suspend(t.Context(), strings.Fields(id)))
		_, err = f.Restore(t.Context(), "", bytes.NewReader(backup.Bytes()),
			seal.Unlock{Passphrase: "many voices, one song"})
		f.ok(err)
		f.want("a", want)
	}
}

// Suspend cannot reach a table that is too damaged to open, so the repair must hide the rows.
func TestRebuildHidesSuspendedRowsOfTheJournal(t *testing.T) {
	f := newForgetful(t)
	s := f.table("a", hashedOwner)
	f.add("a", "77@-3=1 5@-2=2")
	for _, rows := range []string{"77@-1=3", "77@-1=4 5@-1=5"} {
		_, err := s.Append(t.Context(), strings.NewReader(f.csv(rows)), Source{Part: Train}, "")
		f.ok(err)
	}
	if s.db().Stats().JournalPages == 0 {
		t.Fatal("no rows are in the journal")
	}
	f = damagedCopy(t, f.dir, dataKey(t, f.dir), KeysFileName, func(b []byte) { b[len(b)/2] ^= 1 })
	if _, err := f.Find("a"); err == nil {
		t.Fatal("the damaged table was opened")
	}
	f.ok(f.Suspend(t.Context(), []string{"77"}))
	f.repaired()
	f.want("a", "2 5")
	f.ok(f.Suspend(t.Context(), nil))
	f.want("a", "1 2 3 4 5")
}

func TestSuspendAlsoShowsNoRow(t *testing.T) {
	f := threeTables(t)
	f.ok(f.Suspend(t.Context(), []string{"77"}))
	f.restart()
	f.ok(f.SuspendAlso(t.Context(), []string{"9"}))
	f.add("a", "9@0=5 5@0=6 8@0=7")
	f.want("a", "2 4 6 7")
	f.ok(f.SuspendAlso(t.Context(), []string{"8"}))
	f.want("a", "2 4 6")
	f.ok(f.Suspend(t.Context(), nil))
	f.want("a", "1 2 3 4 5 6 7")
}
