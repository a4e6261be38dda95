package store

import (
	"bytes"
	"errors"
	"fmt"
	"maps"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"syscall"
	"testing"
	"time"

	"choir.example/internal/data/schemas"
	"choir.example/internal/testutil/tier"
	"choir.example/node/internal/nodetest"
	"choir.example/node/store/internal/engine"
)

func sendOrder(t testing.TB, s *Store, n, total int) error {
	file := orderLines([]int{n}, func(int) int { return total })
	_, err := s.Append(t.Context(), strings.NewReader(file), Source{Name: "http"}, "")
	return err
}

// killed opens a copy of the files as they would be if the process were killed now.
func killed(t *testing.T, s *Store) *Store { return openTestStore(t, copyWithKeys(t, s)) }

// copyWithKeys is like copyFiles but also copies the data key.
func copyWithKeys(t *testing.T, s *Store) (dir string) {
	t.Helper()
	from := filepath.Dir(s.db().Path())
	dir = copyFiles(t, from)
	must(t, os.Mkdir(filepath.Join(dir, "keys"), 0o700))
	for path, body := range nodetest.ReadFiles(t, filepath.Join(from, "keys")) {
		nodetest.WriteFile(t, filepath.Join(dir, "keys", filepath.Base(path)), body)
	}
	return dir
}

// pagesWritten counts the pages that the calls write, including the transactions' meta pages and
// the journal's pages.
func pagesWritten(s *Store, calls int, call func(i int)) (pages int) {
	pages = -s.db().Stats().BoltPages
	s.db().SetBeforeWrite(func() error { pages++; return nil })
	for i := range calls {
		first := s.db().Stats().JournalPages
		call(i)
		pages += max(0, s.db().Stats().JournalPages-first-1)
	}
	return pages + s.db().Stats().BoltPages
}

// BenchmarkSingleRows measures the same writes using the kernel's counters.
func TestSingleRowsWriteFewPages(t *testing.T) {
	tier.Long.Require(t)
	const rows = engine.JournalPages + 2
	for name, more := range map[string][]schemas.Column{"plain": nil,
		"keyed": {orderKey, orderOwner}} {
		s := ordersStore(t, more...)
		importOrders(t, s, ordersFrom(1000, 9000), Source{})
		for what, call := range map[string]func(int){
			"rows": func(i int) { must(t, sendOrder(t, s, i, 1)) },
			"feedback": func(i int) {
				must(t, s.AddExample(fmt.Sprint(i), orderRow(t, s, 500+i, true), time.Now()))
			},
		} {
			if pages := pagesWritten(s, rows, call); pages > 2*rows {
				t.Errorf("%s, %s: %d pages for %d, want at most two for each", name, what, pages,
					rows)
			}
		}
		if s.db().Stats().UnsavedBlobs > 20 {
			t.Errorf("%s: %d blobs are in memory", name, s.db().Stats().UnsavedBlobs)
		}
		wantNothing(t, reopen(t, s), 3)
	}
}

// Rows, replacements, keys and outcomes are durable when the call returns, even just before or
// after a checkpoint.
func TestJournalSurvivesAKill(t *testing.T) {
	tier.Long.Require(t)
	s := ordersStore(t, orderKey, orderOwner)
	onDay(s, 0)
	importOrders(t, s, ordersFrom(1000, 2030), Source{})
	old := s.Snapshot()
	defer old.Close()
	for i := range engine.JournalPages + 10 {
		onDay(s, 1+i)
		switch i % 4 {
		case 0:
			must(t, sendOrder(t, s, 1000+7*i, 901))
		case 1:
			must(t, s.AddExample(fmt.Sprint(i), orderRow(t, s, i, true), s.db().Now()))
		default:
			must(t, sendOrder(t, s, i, 5))
		}
		if i > 5 && i < engine.JournalPages-2 || i > engine.JournalPages+3 {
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
		wantImported(t, importOrders(t, after, ordersFrom(2, 3), Source{}), 0, 1, 0)
		err := after.AddExample("1", orderRow(t, s, 999, true), s.db().Now())
		if !errors.Is(err, ErrAnswered) {
			t.Fatalf("after call %d, a second outcome: %v", i, err)
		}
	}
	if n := len(listOf(t, old)); n != 1030 {
		t.Errorf("a snapshot from before has %d rows", n)
	}
}

func TestJournalOnAFullDisk(t *testing.T) {
	s := ordersStore(t, orderKey)
	for n := range 3 {
		must(t, sendOrder(t, s, n, 1))
	}
	full := func() error { return syscall.ENOSPC }
	s.db().SetBeforeWrite(full)
	if err := sendOrder(t, s, 3, 1); !errors.Is(err, ErrDiskFull) || len(ordersIn(t, s)) != 3 {
		t.Errorf("%v, %d rows", err, len(ordersIn(t, s)))
	}
	dir := copyWithKeys(t, s)
	after, err := openFaulty(dir, dataKey(t, dir), full)
	must(t, err)
	defer after.Close()
	after.db().SetBeforeWrite(func() error { return nil })
	for n := 3; n < 7; n++ {
		must(t, sendOrder(t, after, n, 1))
		if got := len(ordersIn(t, killed(t, after))); got != n+1 {
			t.Errorf("%d rows, want %d", got, n+1)
		}
	}
}

// Backups, erasure and expiry include the rows in the journal. Afterwards no key can decrypt the
// journal's old pages.
func TestJournalIsForgottenLikeOtherRows(t *testing.T) {
	f := newForgetful(t)
	s := f.table("a", hashedOwner)
	for _, row := range []string{"5@-1=1", "77@-1=2", "5@-40=3", "5@-1=4"} {
		_, err := s.Append(t.Context(), strings.NewReader(f.csv(row)), Source{Part: Train}, "")
		must(t, err)
	}
	restored := openTestStore(t, t.TempDir())
	must(t, backupOf(t, s)(restored))
	wantCount(t, restored, Train, 4)
	before, key := killed(t, s), s.db().Stats().Key
	wantCount(t, before, Train, 4)
	pages, err := os.ReadFile(s.db().Path() + ".journal")
	must(t, err)
	if s.db().Stats().JournalPages != 3 || bytes.Contains(pages, []byte("validation")) {
		t.Errorf("the journal has %d pages, or is not sealed", s.db().Stats().JournalPages)
	}
	f.erase("77")
	f.keeping(30)
	f.sweep(Sweep{Confirm: true})
	f.want("a", "1 4")
	wantCount(t, killed(t, f.named("a")), Train, 2)
	if slices.Contains(f.named("a").db().Stats().Keys, key) {
		t.Error("the key of the journal still exists")
	}
}

// A wiped end of the journal is reported as damage, although no later page refers to its rows. An
// interrupted write leaves the previous bytes in place, which is not damage.
func TestWipedEndOfTheJournalIsDamage(t *testing.T) {
	tier.Long.Require(t)
	dir, box, before := busyShop(t, 1) // its journal has seven pages
	for name, c := range map[string]struct {
		how     func(b []byte)
		lost    int
		damaged bool
	}{
		"all":         {func(b []byte) { clear(b) }, 7, true},
		"last page":   {func(b []byte) { clear(b[6*pageBytes:][:pageBytes]) }, 1, true},
		"from within": {func(b []byte) { clear(b[5*pageBytes+512:]) }, 2, true},
		"erased": {func(b []byte) { copy(b, bytes.Repeat([]byte{0xff}, 8*pageBytes)) }, 7,
			true},
		"unused": {func(b []byte) { clear(b[20*pageBytes:]) }, 0, false},
		"cut":    {func(b []byte) { copy(b[6*pageBytes:], b[9*pageBytes:][:512]) }, 1, false},
	} {
		t.Run(name, func(t *testing.T) {
			f := damagedCopy(t, dir, box, journalFile, c.how)
			reported, r := f.Damage() != "", f.repaired()[0]
			warns := strings.Contains(fmt.Sprint(r.Warnings), "send them again")
			if reported != c.damaged || warns != c.damaged || r.Sound() == c.damaged {
				t.Errorf("damage is told: %v; %+v", reported, r)
			}
			wantAmong(t, f.Main(), before, c.lost)
		})
	}
}
