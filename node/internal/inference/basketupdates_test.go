package inference

import (
	"fmt"
	"strings"
	"sync"
	"testing"
	"testing/synctest"

	"choir.example/internal/data/schemas"
)

func (s *basketShop) histories() *histories { return s.models()["toy"].histories }

// importing imports sales as a node does, and calls `meanwhile` after the table has them.
func (s *basketShop) importing(sales string, meanwhile func()) {
	s.must(s.Import(s.deps.Tables.Main(), func() error {
		s.load(sales)
		meanwhile()
		return nil
	}))
}

func (s *basketShop) wantKnown(customer string, want bool) {
	s.t.Helper()
	if got := s.offer("customer="+customer, "").warnings == ""; got != want {
		s.t.Errorf("%s is known: %t, want %t", customer, got, want)
	}
}

// wantAsLoaded checks that the index equals one that is loaded from scratch.
func (s *basketShop) wantAsLoaded(customers ...string) {
	s.t.Helper()
	observe := func() (all string) {
		for _, customer := range customers {
			all += s.ranking("customer="+customer, "") + "\n"
		}
		return fmt.Sprint(all, s.histories().purchases.Log.Len())
	}
	got := observe()
	s.Swap(s.model, 2, [32]byte{})
	if want := observe(); got != want {
		s.t.Errorf("got\n%s\nwant\n%s", got, want)
	}
}

// manySales returns n rows of customers with the given prefix, on the shop's first day.
func manySales(prefix string, n int) string {
	var sales strings.Builder
	for i := range n {
		fmt.Fprintf(&sales, "%s%d,%[1]s%[3]d,2026-03-10 10:00,i%d,1\n", prefix, i, i/2, i%60)
	}
	return sales.String()
}

func TestRequestsDoNotWaitForAnImport(t *testing.T) {
	for name, c := range map[string]struct {
		more     int
		reloaded bool
	}{"small": {0, false}, "large": {100, true}} {
		t.Run(name, func(t *testing.T) {
			s := newBasketShop(t)
			index := s.histories().purchases
			s.importing("a,ann,2026-03-11 10:00,new,1\nb,bob,2026-03-11 10:00,i2,1\n"+
				manySales("m", c.more), func() {
				s.histories().updating.Lock() // a request that updated the index would block here
				defer s.histories().updating.Unlock()
				s.wantKnown("ann", false)
				s.send("c,cyn,2026-03-12 10:00,i4,1\n")
				s.wantKnown("cyn", true)
				s.send("b,bob,2026-03-11 10:00,i6,1\n") // replaces a row that the index lacks
				s.send("c,cyn,2026-03-12 10:00,i8,1\n0,c0,2026-03-10 10:00,i10,1\n")
				s.send("d,dan,2026-03-12 10:00,i12,1\n")
				s.load("d,dan,2026-03-12 10:00,i14,1\n") // replaces a posted row
			})
			if h := s.histories(); !h.fresh() || (h.purchases != index) != c.reloaded {
				t.Errorf("up to date: %t; reloaded: %t", h.fresh(), h.purchases != index)
			}
			s.wantAsLoaded("ann", "bob", "cyn", "dan", "c0")
		})
	}
}

func TestPostsContinueWhileTheIndexIsUpdated(t *testing.T) {
	for name, rows := range map[string]int{"in steps": 3000, "from scratch": 6000} {
		t.Run(name, func(t *testing.T) {
			s := newBasketShop(t)
			s.load(manySales("m", 14_000))
			s.wantKnown("m0", true)
			s.load(manySales("n", rows))
			h, pauses := s.histories(), 0
			index := h.purchases
			h.lock.imports.Add(1)
			h.update(func() error {
				if pauses++; pauses%100 == 2 && pauses < 400 {
					customer := fmt.Sprint("p", pauses)
					s.send(fmt.Sprintf("%s,%[1]s,2026-03-10 11:00,i4,1\nn%d,ann,2026-03-10 11:00,i6,1\n",
						customer, 2*pauses))
					s.wantKnown(customer, true)
				}
				return nil
			})
			if pauses < 2 || !h.fresh() || (h.purchases == index) != (name == "in steps") {
				t.Errorf("%d pauses; up to date: %t; reloaded: %t", pauses, h.fresh(), h.purchases != index)
			}
			s.wantAsLoaded("ann", "p2", "n2", "n102")
		})
	}
}

func TestConcurrentPostsReachTheNextRequest(t *testing.T) {
	s := newBasketShop(t)
	s.load(manySales("m", 2000))
	s.wantKnown("m0", true)
	index := s.histories().purchases
	var wg sync.WaitGroup
	for writer := range 16 {
		wg.Go(func() {
			for i := range 4 {
				customer := fmt.Sprintf("w%d-%d", writer, i)
				// The second row replaces that of another writer.
				s.send(fmt.Sprintf("%s,%[1]s,2026-03-11 10:00,i4,1\nz,zoe,2026-03-11 10:00,i%d,1\n",
					customer, writer))
				s.wantKnown(customer, true)
			}
		})
	}
	wg.Wait()
	if h := s.histories(); !h.fresh() || h.purchases != index {
		t.Error("the index did not follow the posts")
	}
	s.wantAsLoaded("zoe", "w0-0", "w15-3")
}

func TestErasureDoesNotWaitForAnUpdate(t *testing.T) {
	s := newBasketShop(t)
	s.importing("a,ann,2026-03-11 10:00,new,1\n", func() {
		_, err := s.DeleteImport(s.deps.Tables.Main().List()[0].ID)
		s.must(err)
		s.wantKnown("c2", false)
	})
	s.load(manySales("m", 100))
	erased := false
	s.histories().update(func() error {
		if !erased {
			erased = true
			eraseCustomer(t, s.Server, "ann", func() {})
			s.wantKnown("ann", false)
		}
		return nil
	})
	if !erased || s.histories().purchases.Log.Knows(schemas.HashOwner("ann")) {
		t.Error("the update brought the customer back")
	}
}

func TestGrowthIsTunedInTheBackground(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s := newBasketShop(t)
		s.maintenance.due = make(chan struct{}, 1)
		h := s.histories()
		h.maintenance.running.Store(true)
		index := h.purchases
		s.send(manySales("m", 1100))
		s.wantKnown("m7", true)
		if h.purchases != index {
			t.Error("a request loaded the table")
		}
		defer s.Start()()
		synctest.Wait()
		if h.purchases.tunedOn != 1342 {
			t.Errorf("the weights were chosen on %d rows, want 1342", h.purchases.tunedOn)
		}
	})
}

func TestAReplacedReleaseFreesItsSnapshot(t *testing.T) {
	s := newBasketShop(t)
	old := s.histories()
	s.Swap(s.model, 2, [32]byte{})
	s.send("a,ann,2026-03-11 10:00,i8,1\n")
	index := old.purchases
	s.must(old.refresh())
	if old.purchases != index || !index.closed {
		t.Errorf("reloaded: %t; closed: %t", old.purchases != index, index.closed)
	}
}

func TestNewDaysAgeThePopularity(t *testing.T) {
	s := newBasketShop(t)
	for i, day := range []string{"03-11", "04-20", "03-30", "03-14", "04-19", "02-01"} {
		s.send(fmt.Sprintf("x%d,c%[1]d,2026-%s 10:00,i%d,1\n", i, day, 7*i))
	}
	s.wantAsLoaded("c1", "stranger")
	s = newBrowsingShop(t)
	for i, day := range []int{1, 40, 20, 4, 39, -30} {
		s.send(fmt.Sprintf("%d,x%d,,view,i%d,\n", 1_773_000_000+86400*day, i%2, 7*i))
	}
	got := s.histories().purchases
	want, err := loadPurchases(s.model, got.table, 0, true)
	s.must(err)
	got.Tune()
	stepwise := s.ranking("history=", "")
	s.histories().use(want)
	if stepwise != s.ranking("history=", "") {
		t.Errorf("got\n%s\nwant\n%s", stepwise, s.ranking("history=", ""))
	}
}
