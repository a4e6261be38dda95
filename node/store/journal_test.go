package store

import (
	"bytes"
	"errors"
	"fmt"
	"maps"
	"os"
	"path/filepath"
	"strings"
	"syscall"
	"testing"
	"time"

	"choir.example/internal/data/schemas"
	"choir.example/internal/testutil/tier"
	"choir.example/node/internal/nodetest"

	"go.etcd.io/bbolt"
)

func sendOrder(t testing.TB, s *Store, n, total int) error {
	file := orderLines([]int{n}, func(int) int { return total })
	_, err := s.Append(t.Context(), strings.NewReader(file), Source{Name: "http"}, "")
	return err
}

// killed opens a copy of the files that a kill would leave now.
func killed(t *testing.T, s *Store) *Store {
	t.Helper()
	after, err := openStore(copyFiles(t, filepath.Dir(s.path)), s.box, nil)
	must(t, err)
	t.Cleanup(func() { _ = after.Close() })
	return after
}

// pagesWritten counts the pages that some calls write: those of transactions with their meta pages,
// and those of the journal.
func pagesWritten(s *Store, calls int, call func(i int)) (pages int) {
	allocated := func() int {
		stats := s.bolt.Load().Stats()
		return int(stats.TxStats.GetPageCount())
	}
	pages = -allocated()
	s.beforeWrite = func() error { pages++; return nil }
	for i := range calls {
		first := s.journal.next
		call(i)
		pages += max(0, s.journal.next-first-1)
	}
	return pages + allocated()
}

// BenchmarkSingleRows measures the same by the kernel's count.
func TestSingleRowsWriteFewPages(t *testing.T) {
	tier.Long.Require(t)
	const rows = JournalPages + 2
	for name, more := range map[string][]schemas.Column{"plain": nil, "keyed": {orderKey, orderOwner}} {
		s := ordersStore(t, more...)
		importOrders(t, s, ordersFrom(1000, 9000), Source{})
		for what, call := range map[string]func(int){
			"rows": func(i int) { must(t, sendOrder(t, s, i, 1)) },
			"feedback": func(i int) {
				must(t, s.AddExample(fmt.Sprint(i), orderRow(t, s, 500+i, true), time.Now()))
			},
		} {
			if pages := pagesWritten(s, rows, call); pages > 2*rows {
				t.Errorf("%s, %s: %d pages for %d, want at most two for each", name, what, pages, rows)
			}
		}
		if len(s.unsaved) > 20 {
			t.Errorf("%s: %d blobs are in memory", name, len(s.unsaved))
		}
		wantNothing(t, reopen(t, s), 3)
	}
}

// Rows, replacements, keys and outcomes are durable when the call returns, around a checkpoint too.
func TestJournalSurvivesAKill(t *testing.T) {
	tier.Long.Require(t)
	s := ordersStore(t, orderKey, orderOwner)
	onDay(s, 0)
	importOrders(t, s, ordersFrom(1000, 2030), Source{})
	old := s.Snapshot()
	defer old.Close()
	for i := range JournalPages + 10 {
		onDay(s, 1+i)
		switch i % 4 {
		case 0:
			must(t, sendOrder(t, s, 1000+7*i, 901))
		case 1:
			must(t, s.AddExample(fmt.Sprint(i), orderRow(t, s, i, true), s.now()))
		default:
			must(t, sendOrder(t, s, i, 5))
		}
		if i > 5 && i < JournalPages-2 || i > JournalPages+3 {
			continue
		}
		after := killed(t, s)
		if !maps.Equal(ordersIn(t, after), ordersIn(t, s)) ||
			fmt.Sprint(after.List()) != fmt.Sprint(s.List()) {
			t.Fatalf("after call %d, a kill changes the rows", i)
		}
		wantNothing(t, after, len(s.List()))
		if i < 2 {
			continue
		}
		wantImported(t, importOrders(t, after, ordersFrom(2, 3), Source{}), 0, 1, 0, 0)
		err := after.AddExample("1", orderRow(t, s, 999, true), s.now())
		if !errors.Is(err, ErrAnswered) {
			t.Fatalf("after call %d, a second outcome: %v", i, err)
		}
	}
	if n := len(listOf(t, old)); n != 1030 {
		t.Errorf("a snapshot from before has %d rows", n)
	}
}

// A write that is cut loses the rows that had no answer yet, and no others.
func TestCutJournalLosesOnlyItsLastBatch(t *testing.T) {
	s := bulkyStore(t, t.TempDir(), 1)
	for _, n := range []int{2, 3, 12} {
		_, err := s.Append(t.Context(), strings.NewReader(bulkyCSV(n)), Source{Part: Train}, "")
		must(t, err)
	}
	if s.journal.next < 3 {
		t.Fatalf("the journal has %d pages, want a batch of several", s.journal.next)
	}
	wantCount(t, killed(t, s), Train, 18)
	overwrite(t, s.journalPath(), (s.journal.next-2)*pageBytes+512, make([]byte, 512))
	wantCount(t, killed(t, s), Train, 6)
}

func overwrite(t testing.TB, path string, at int, b []byte) {
	t.Helper()
	f, err := os.OpenFile(path, os.O_WRONLY, 0)
	must(t, err)
	_, err = f.WriteAt(b, int64(at))
	must(t, errors.Join(err, f.Close()))
}

func TestJournalOnAFullDisk(t *testing.T) {
	s := ordersStore(t, orderKey)
	for n := range 3 {
		must(t, sendOrder(t, s, n, 1))
	}
	full := func() error { return syscall.ENOSPC }
	s.beforeWrite = full
	if err := sendOrder(t, s, 3, 1); !errors.Is(err, ErrDiskFull) || len(ordersIn(t, s)) != 3 {
		t.Errorf("%v, %d rows", err, len(ordersIn(t, s)))
	}
	after := newStore(copyFiles(t, filepath.Dir(s.path)), s.box, nil)
	after.beforeWrite = full
	must(t, after.start())
	defer after.Close()
	after.beforeWrite = func() error { return nil }
	for n := 3; n < 7; n++ {
		must(t, sendOrder(t, after, n, 1))
		if got := len(ordersIn(t, killed(t, after))); got != n+1 {
			t.Errorf("%d rows, want %d", got, n+1)
		}
	}
}

// An older program knows only the layout without a journal. It finds that after Close.
func TestLayoutTellsOfTheJournal(t *testing.T) {
	s := ordersStore(t)
	must(t, errors.Join(sendOrder(t, s, 1, 1), sendOrder(t, s, 2, 1)))
	crashed := filepath.Dir(copyFiles(t, filepath.Dir(s.path)))
	must(t, s.Close())
	for dir, want := range map[string]string{crashed: "3+journal", filepath.Dir(s.path): "3"} {
		raw(t, dir, func(btx *bbolt.Tx) error {
			_, err := os.Stat(filepath.Join(dir, FileName+journalSuffix))
			if got := btx.Bucket(bucketMeta).Get(metaLayout); string(got) != want ||
				(err == nil) != (dir == crashed) {
				t.Errorf("the layout is %q, want %q; its journal: %v", got, want, err)
			}
			return nil
		})
	}
	must(t, os.Remove(filepath.Join(crashed, FileName+journalSuffix)))
	_, err := openStore(filepath.Join(crashed, FileName), s.box, nil)
	nodetest.WantError(t, err, "store.db.journal", "missing", RepairHint)
}

// Backups, erasure and expiry reach the rows of the journal. Afterwards no key opens its pages.
func TestJournalIsForgottenLikeOtherRows(t *testing.T) {
	f := newForgetful(t)
	s := f.table("a", hashedOwner)
	for _, row := range []string{"5@-1=1", "77@-1=2", "5@-40=3", "5@-1=4"} {
		_, err := s.Append(t.Context(), strings.NewReader(f.csv(row)), Source{Part: Train}, "")
		must(t, err)
	}
	restored := openTestStore(t, t.TempDir())
	must(t, restoreStream(restored, "", plainBackup(t, s)))
	wantCount(t, restored, Train, 4)
	before, key := killed(t, s), s.state.Load().key.String()
	wantCount(t, before, Train, 4)
	pages, err := os.ReadFile(s.journalPath())
	must(t, err)
	if s.journal.next != 3 || bytes.Contains(pages, []byte("validation")) {
		t.Errorf("the journal has %d pages, or is not sealed", s.journal.next)
	}
	f.erase("77")
	f.keeping(30)
	f.sweep(Sweep{Confirm: true})
	f.want("a", "1 4")
	wantCount(t, killed(t, f.named("a")), Train, 2)
	if f.named("a").keys.keys[key] != nil {
		t.Error("the key of the journal still exists")
	}
}

// No later page tells of the rows in a wiped end. A cut write leaves earlier bytes, and no damage.
func TestWipedEndOfTheJournalIsDamage(t *testing.T) {
	tier.Long.Require(t)
	dir, box, before := busyShop(t, 1) // with seven pages
	for name, c := range map[string]struct {
		how     func(b []byte)
		lost    int
		damaged bool
	}{
		"all":         {func(b []byte) { clear(b) }, 7, true},
		"last page":   {func(b []byte) { clear(b[6*pageBytes:][:pageBytes]) }, 1, true},
		"from within": {func(b []byte) { clear(b[5*pageBytes+512:]) }, 2, true},
		"erased":      {func(b []byte) { copy(b, bytes.Repeat([]byte{0xff}, 8*pageBytes)) }, 7, true},
		"unused":      {func(b []byte) { clear(b[20*pageBytes:]) }, 0, false},
		"cut":         {func(b []byte) { copy(b[6*pageBytes:], b[9*pageBytes:][:512]) }, 1, false},
	} {
		t.Run(name, func(t *testing.T) {
			f := damagedCopy(t, dir, box, FileName+journalSuffix, c.how)
			reported, r := f.Damage() != "", f.repaired()[0]
			warns := strings.Contains(fmt.Sprint(r.Warnings), "send them again")
			if reported != c.damaged || warns != c.damaged || r.Sound() == c.damaged {
				t.Errorf("damage is told: %v; %+v", reported, r)
			}
			wantAmong(t, f.Main(), before, c.lost)
		})
	}
}
