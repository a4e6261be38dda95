package store

import (
	"bufio"
	"bytes"
	"errors"
	"flag"
	"fmt"
	"maps"
	"math/rand/v2"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"sync"
	"syscall"
	"testing"
	"testing/synctest"
	"time"

	"choir.example/internal/data/readers"
	"choir.example/internal/data/schemas"
	"choir.example/internal/testutil/tier"
	"choir.example/node/internal/nodetest"
)

// journalledStore returns a table with order 0, whose next small write goes to the journal.
func journalledStore(t *testing.T, more ...schemas.Column) *Store {
	s := ordersStore(t, more...)
	must(t, sendOrder(t, s, 0, 1))
	return s
}

// queueOrder queues order n, with its number as the idempotency token.
func queueOrder(t *testing.T, s *Store, n int) (wait func() (Appended, error)) {
	return s.QueueAppend(t.Context(), strings.NewReader(ordersFrom(n, n+1)), Source{Name: "http"},
		fmt.Sprint(n), func(Appended) {})
}

// queueOutcome queues feedback that adds order n.
func queueOutcome(t *testing.T, s *Store, n int) (wait func() (Taken, error)) {
	outcomes := []Outcome{{ID: fmt.Sprint(n), Rows: []schemas.Row{orderRow(t, s, n, true)}}}
	return s.QueueOutcomes(nil, outcomes, false, s.db().Now(), func(Taken) {})
}

func errorOf[T any](wait func() (T, error)) error {
	_, err := wait()
	return err
}

// wantOrders checks which orders a table has, both now and after a kill.
func wantOrders(t *testing.T, s *Store, want ...int) {
	t.Helper()
	for when, one := range map[string]*Store{"now": s, "after a kill": killed(t, s)} {
		if got := slices.Sorted(maps.Keys(ordersIn(t, one))); !slices.Equal(got, want) {
			t.Errorf("%s, the orders are %v; want %v", when, got, want)
		}
	}
}

func TestWaitingWritersShareOneSync(t *testing.T) {
	s := journalledStore(t, orderKey)
	first := s.Revision()
	syncs := 0
	s.db().SetSyncJournal(func(*os.File) error {
		syncs++
		if n := len(ordersIn(t, s)); n != 1 || s.Revision() != first {
			t.Errorf("readers see %d orders before the sync has ended", n)
		}
		return nil
	})
	var waits []func() (Appended, error)
	var published []int
	for n := 1; n < 15; n++ {
		waits = append(waits, s.QueueAppend(t.Context(), strings.NewReader(ordersFrom(n, n+1)),
			Source{Name: "http"}, "", func(Appended) {
				published = append(published, int(s.Revision()-first))
			}))
	}
	must(t, errorOf(queueOutcome(t, s, 15)))
	for _, wait := range waits {
		must(t, errorOf(wait))
	}
	if syncs != 1 || !slices.Equal(published, numbersFrom(1, 15)) {
		t.Errorf("%d syncs; the batches saw revisions %v", syncs, published)
	}
	wantOrders(t, s, numbersFrom(0, 16)...)
}

// Time is virtual. A sync takes 10 ms, and a client needs 1 ms between two posts.
func TestSlowDiskServesAllClientsInEachSync(t *testing.T) {
	const rounds = 6
	for clients, limit := range map[int]time.Duration{1: rounds * 11, 16: (rounds + 2) * 11} {
		synctest.Test(t, func(t *testing.T) {
			s := journalledStore(t, orderKey)
			s.db().SetSyncJournal(func(*os.File) error {
				<-time.After(10 * time.Millisecond)
				return nil
			})
			began := time.Now()
			var wg sync.WaitGroup
			for client := range clients {
				wg.Go(func() {
					for round := range rounds {
						<-time.After(time.Millisecond)
						if err := errorOf(queueOrder(t, s, 1+round*clients+client)); err != nil {
							t.Error(err)
						}
					}
				})
			}
			wg.Wait()
			if took := time.Since(began); took > limit*time.Millisecond {
				t.Errorf("%d clients take %v, want at most %d ms", clients, took, limit)
			}
		})
	}
}

func TestRetryWaitsForTheFirstAttempt(t *testing.T) {
	s := journalledStore(t)
	first := queueOrder(t, s, 1)
	if got, err := queueOrder(t, s, 1)(); err != nil || !got.Already {
		t.Errorf("the retry: %+v, %v", got, err)
	}
	wantOrders(t, s, 0, 1)
	must(t, errorOf(first))

	outcome := queueOutcome(t, s, 2)
	if err := errorOf(queueOutcome(t, s, 2)); !errors.Is(err, ErrAnswered) {
		t.Errorf("repeated feedback: %v", err)
	}
	wantOrders(t, s, 0, 1, 2)
	must(t, errorOf(outcome))
}

func TestCheckpointSavesTheQueueAfterAFailedSync(t *testing.T) {
	s := journalledStore(t, orderKey)
	var later func() (Taken, error)
	s.db().SetSyncJournal(func(f *os.File) error {
		if later != nil {
			t.Error("the failed sync is repeated")
		}
		later = queueOutcome(t, s, 2)
		_, err := f.WriteAt(bytes.Repeat([]byte("lost"), pageBytes/4), 0)
		return errors.Join(err, syscall.EIO)
	})
	must(t, errorOf(queueOrder(t, s, 1)))
	must(t, errorOf(later))
	wantOrders(t, s, 0, 1, 2)
	s.db().SetSyncJournal((*os.File).Sync)
	must(t, errorOf(queueOrder(t, s, 3)))
	wantOrders(t, s, 0, 1, 2, 3)
	wantNothing(t, reopen(t, s), 2)
}

func TestQueuedWritesFailTogetherAndCanBeSentAgain(t *testing.T) {
	s := journalledStore(t)
	must(t, errorOf(queueOutcome(t, s, 1)))
	unsaved := s.db().Stats().UnsavedBlobs
	var retry func() (Appended, error)
	var repeated, other func() (Taken, error)
	s.db().SetSyncJournal(func(*os.File) error {
		retry = queueOrder(t, s, 2)
		repeated = queueOutcome(t, s, 3)
		other = queueOutcome(t, s, 4)
		s.db().SetBeforeWrite(func() error { return syscall.EIO })
		return syscall.EIO
	})
	post := queueOrder(t, s, 2)
	outcome := queueOutcome(t, s, 3)
	for i, err := range []error{errorOf(post), errorOf(outcome), errorOf(retry), errorOf(repeated),
		errorOf(other)} {
		if !errors.Is(err, ErrNotStored) {
			t.Errorf("write %d: %v", i, err)
		}
	}
	if n, blobs := len(ordersIn(t, s)), s.db().Stats().UnsavedBlobs; n != 2 || blobs != unsaved {
		t.Errorf("%d orders, and %d blobs in memory instead of %d", n, blobs, unsaved)
	}
	s.db().SetBeforeWrite(func() error { return nil })
	s.db().SetSyncJournal((*os.File).Sync)
	must(t, errors.Join(errorOf(queueOrder(t, s, 2)), errorOf(queueOutcome(t, s, 3))))
	wantOrders(t, s, 0, 1, 2, 3)
	wantNothing(t, reopen(t, s), 2)
}

func TestOtherWritesDrainTheQueue(t *testing.T) {
	s := journalledStore(t, orderKey)
	beforeImport := queueOrder(t, s, 1)
	wantImported(t, importOrders(t, s, ordersFrom(1, 3), Source{}), 1, 0, 1)
	beforeBatch := queueOrder(t, s, 3)
	_, err := s.Append(t.Context(), strings.NewReader(ordersFrom(4, 99)), Source{Name: "http"}, "")
	must(t, err)
	beforeClose := queueOrder(t, s, 99)
	wantOrders(t, reopen(t, s), numbersFrom(0, 100)...)
	must(t, errors.Join(errorOf(beforeImport), errorOf(beforeBatch), errorOf(beforeClose)))
}

func TestErasureReachesQueuedRowsButABackupDoesNot(t *testing.T) {
	f := newForgetful(t)
	s := f.table("a", hashedOwner)
	queue := func(row string) func() (Appended, error) {
		return s.QueueAppend(t.Context(), strings.NewReader(f.csv(row)), Source{Part: Train}, "",
			func(Appended) {})
	}
	must(t, errorOf(queue("5@-1=1")))
	erased := queue("77@-1=2")
	kept := queue("5@-1=3")
	restored := openTestStore(t, t.TempDir())
	must(t, backupOf(t, s)(restored))
	wantCount(t, restored, Train, 1)
	f.erase("77")
	must(t, errors.Join(errorOf(erased), errorOf(kept)))
	f.want("a", "1 3")
	wantCount(t, killed(t, f.named("a")), Train, 2)
}

func TestGroupReplaysItsNewCategoriesAndTimes(t *testing.T) {
	e := openTestStore(t, t.TempDir())
	must(t, e.SetSchema(eventSchema()))
	onDay(e, 0)
	var waits []func() (Appended, error)
	for _, item := range []string{"a", "new", "newer", "new", "newest"} {
		waits = append(waits, e.QueueAppend(t.Context(),
			strings.NewReader(eventHeader+",s,,view,"+item+",\n"), Source{Part: Train}, "",
			func(Appended) {}))
	}
	for _, wait := range waits {
		must(t, errorOf(wait))
	}
	rows, err := e.Rows(Train)
	must(t, err)
	for i := 1; i < len(rows); i++ {
		if rows[i][0] <= rows[i-1][0] {
			t.Errorf("event %d is not later than the one before it", i)
		}
	}
	after := killed(t, e)
	replayed, err := after.Rows(Train)
	must(t, err)
	if len(rows) != 5 || fmt.Sprint(replayed) != fmt.Sprint(rows) ||
		!bytes.Equal(after.Schema().Encode(), e.Schema().Encode()) {
		t.Errorf("a kill changes the schema, or the rows from %v to %v", rows, replayed)
	}
}

// writeConcurrently has 16 writers store the orders from 1 to `last`, as posts and as feedback. A
// few large batches force checkpoints.
func writeConcurrently(t *testing.T, s *Store, last int, acknowledge func(order int)) {
	const writers = 16
	var wg sync.WaitGroup
	for first := 1; first <= writers; first++ {
		wg.Go(func() {
			for n := first; n <= last; n += writers {
				var err error
				switch {
				case n%97 == 0:
					numbers := append(numbersFrom(last+1, last+70), n)
					file := strings.NewReader(orderLines(numbers, func(int) int { return n % 900 }))
					_, err = s.Append(t.Context(), file, Source{CSV: readers.CSV{AsIs: true}}, "")
				case n%3 == 0:
					err = errorOf(queueOutcome(t, s, n))
				default:
					err = errorOf(queueOrder(t, s, n))
				}
				if err != nil {
					t.Errorf("order %d: %v", n, err)
					return
				}
				acknowledge(n)
			}
		})
	}
	wg.Wait()
}

func wantAcknowledged(t *testing.T, s *Store, orders []int) {
	t.Helper()
	stored := ordersIn(t, s)
	for _, n := range orders {
		if _, found := stored[n]; !found {
			t.Fatalf("order %d was acknowledged, but is lost", n)
		}
	}
}

// The power fails before each write and during each sync. Each sector of the journal that was
// written since the last sync then has either its old or its new contents.
func TestAcknowledgedWritesSurviveAPowerCut(t *testing.T) {
	tier.Long.Require(t)
	const sector = 512
	type cut struct {
		dir          string
		journal      []byte
		acknowledged []int
	}
	s := journalledStore(t, orderKey)
	path := s.db().Path() + ".journal"
	synced, err := os.ReadFile(path)
	must(t, err)
	var mu sync.Mutex // guards synced and the variables below
	var cuts []cut
	var acknowledged []int
	rng := rand.New(rand.NewPCG(1, 2))
	s.db().SetBeforeWrite(func() error {
		mu.Lock()
		defer mu.Unlock()
		cuts = append(cuts, cut{copyWithKeys(t, s), synced, slices.Clone(acknowledged)})
		return nil
	})
	s.db().SetSyncJournal(func(f *os.File) error {
		written, err := os.ReadFile(path)
		err = errors.Join(err, f.Sync()) // other writers continue meanwhile
		mu.Lock()
		defer mu.Unlock()
		torn := slices.Clone(synced)
		size := []int{sector, pageBytes}[rng.IntN(2)]
		for at := 0; at < len(written); at += size {
			if rng.IntN(3) > 0 {
				copy(torn[at:at+size], written[at:])
			}
		}
		cuts = append(cuts, cut{cuts[len(cuts)-1].dir, torn, slices.Clone(acknowledged)})
		synced = written
		return err
	})
	writeConcurrently(t, s, 200, func(order int) {
		mu.Lock()
		defer mu.Unlock()
		acknowledged = append(acknowledged, order)
	})
	s.db().SetBeforeWrite(func() error { return nil })
	for _, c := range append(cuts, cut{copyWithKeys(t, s), synced, acknowledged}) {
		dir := copyFiles(t, c.dir)
		nodetest.WriteFile(t, filepath.Join(dir, journalFile), c.journal)
		after, err := openFaulty(dir, dataKey(t, c.dir), nil)
		must(t, err)
		wantAcknowledged(t, after, c.acknowledged)
		must(t, errors.Join(after.Close(), os.RemoveAll(dir)))
	}
}

// The test runs itself in a second process, which gets the table's directory as its argument.
func TestAcknowledgedWritesSurviveAKill(t *testing.T) {
	if dir := flag.Arg(0); dir != "" {
		writeConcurrently(t, openTestStore(t, dir), 9000, func(order int) { fmt.Println(order) })
		return
	}
	tier.Long.Require(t)
	s := journalledStore(t, orderKey)
	dir := filepath.Dir(s.db().Path())
	must(t, s.Close())
	writer := exec.CommandContext(t.Context(), os.Args[0], "-test.run=^"+t.Name()+"$", dir)
	out, err := writer.StdoutPipe()
	must(t, errors.Join(err, writer.Start()))
	var acknowledged []int
	for lines := bufio.NewScanner(out); lines.Scan(); {
		order, err := strconv.Atoi(lines.Text())
		must(t, err)
		if acknowledged = append(acknowledged, order); len(acknowledged) == 250 {
			must(t, writer.Process.Kill())
		}
	}
	if err := writer.Wait(); err == nil || len(acknowledged) < 250 {
		t.Fatalf("the writer ended after %d orders: %v", len(acknowledged), err)
	}
	wantAcknowledged(t, openTestStore(t, dir), acknowledged)
}
