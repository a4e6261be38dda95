package erasure

import (
	"context"
	"crypto/rand"
	"errors"
	"fmt"
	"log/slog"
	"slices"
	"strings"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"choir.example/internal/rpc/ownerid"
	"choir.example/node/store"
	"choir.example/privacy/audit"
	"choir.example/privacy/seal"
)

// shop is an erasure queue with fake rows, whose erasure takes as long as the test specifies. Real
// tables are tested in cmd/choir.
type shop struct {
	*Queue
	t     *testing.T
	dir   string
	cfg   Config
	stop  func()
	began time.Time

	mu     sync.Mutex // guards the fields below
	takes  time.Duration
	fails  error
	hidden []string
	story  []string

	finds      store.Owned
	cannotHide error
	forgotten  []string // row owners whose predictions were erased
}

func inShop(t *testing.T, cfg Config, f func(*shop)) {
	synctest.Test(t, func(t *testing.T) {
		s := &shop{t: t, dir: t.TempDir(), cfg: cfg, began: time.Now()}
		s.start()
		defer func() { s.stop() }()
		f(s)
	})
}

func (s *shop) start() {
	box, err := seal.OpenKeys(s.dir+"/keys", rand.Reader)
	s.Queue = &Queue{Config: s.cfg, Rows: s, Log: slog.New(slog.DiscardHandler),
		Confirm: func(n uint64, outcome, gaps string, _ ...string) error {
			if outcome == audit.OutcomePartial {
				outcome += " for " + gaps
			}
			return s.tell(fmt.Sprint(outcome, " ", n))
		}}
	if err := errors.Join(err, s.Open(s.dir, box)); err != nil {
		s.t.Fatal(err)
	}
	s.stop = s.Start(s.t.Context())
}

func (s *shop) tell(what string) error {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.story = append(s.story, fmt.Sprint(what, " at ", time.Since(s.began)))
	return nil
}

func (s *shop) Suspend(_ context.Context, ids, fresh []string, keep bool) error {
	s.mu.Lock()
	defer s.mu.Unlock()
	if keep {
		ids = slices.Compact(slices.Sorted(slices.Values(slices.Concat(ids, s.hidden))))
	}
	s.hidden = ids
	if s.cannotHide != nil {
		return s.cannotHide
	}
	s.forgotten = append(s.forgotten, fresh...)
	return nil
}

func (s *shop) Erase(_ context.Context, id string) (*store.Owned, error) {
	s.mu.Lock()
	takes, err, found := s.takes, s.fails, s.finds
	s.mu.Unlock()
	if err != nil && found.Err() == nil {
		return nil, err
	}
	defer time.Sleep(takes)
	return &found, errors.Join(err, s.tell("erase "+id))
}

func (s *shop) set(takes time.Duration, fails error) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.takes, s.fails = takes, fails
}

func (s *shop) order(number uint64, id string) {
	secret, _ := ownerid.Pack(id)
	if got, err := s.Enqueue(s.t.Context(), &audit.Order{Number: number}, secret); got != "" ||
		err != nil {
		s.t.Fatal(got, err)
	}
}

// after waits, and then checks which customers are hidden and which events have occurred.
func (s *shop) after(wait time.Duration, hidden, story string) {
	s.t.Helper()
	time.Sleep(wait)
	synctest.Wait()
	s.mu.Lock()
	defer s.mu.Unlock()
	if h, got := strings.Join(s.hidden, " "), strings.Join(s.story, ", "); h != hidden ||
		got != story {
		s.t.Errorf("hides %q after %q; want %q after %q", h, got, hidden, story)
	}
	s.story = nil
}

func TestTheAnswerComesAtTheSameTimeWhateverWasErased(t *testing.T) {
	t.Parallel()
	for _, takes := range []time.Duration{0, 3 * time.Second, 4 * time.Minute} {
		inShop(t, Config{Delay: time.Hour}, func(s *shop) {
			s.set(takes, nil)
			time.Sleep(time.Minute)
			s.order(1, "anna")
			s.order(1, "anna") // as after a crash
			s.after(0, "anna", "")
			s.after(2*time.Hour, "", "erase anna at 1h5m0s, done 1 at 1h10m0s")
		})
	}
}

func TestTheDelayIsThreeDaysOfRunningAndSurvivesRestarts(t *testing.T) {
	t.Parallel()
	inShop(t, Config{}, func(s *shop) {
		s.order(1, "anna")
		s.after(2*time.Minute, "anna", "")
		s.stop()
		s.hidden = nil
		time.Sleep(100 * time.Hour)
		s.start()
		if p := s.Pending(false); len(p) != 1 || p[0].SecondsLeft != 72*3600-120 || p[0].Owner != "" {
			t.Errorf("pending: %+v", p)
		}
		s.after(71*time.Hour, "anna", "")
		s.after(time.Hour, "", "erase anna at 172h0m0s")
		s.stop()
		s.start()
		s.after(time.Hour, "", "done 1 at 172h5m0s")
	})
}

func TestOrdersBeyondTheDailyLimitWait(t *testing.T) {
	t.Parallel()
	inShop(t, Config{Delay: time.Hour, PerDay: 2}, func(s *shop) {
		for i, id := range []string{"a", "b", "c", "d"} {
			s.order(uint64(i+1), id)
		}
		if p := s.Pending(true); p[1].OverLimit || !p[2].OverLimit || p[2].SecondsLeft != 25*3600 {
			t.Errorf("pending: %+v", p)
		}
		s.after(2*time.Hour, "c d",
			"erase a at 1h0m0s, erase b at 1h0m0s, done 1 at 1h5m0s, done 2 at 1h5m0s")
		s.stop()
		s.start()
		if err := s.Cancel(t.Context(), []uint64{4, 1}); err == nil {
			t.Error("a finished order was cancelled")
		}
		s.after(time.Hour, "c d", "")
		if err := s.Cancel(t.Context(), []uint64{4, 4}); err != nil {
			t.Error(err)
		}
		s.after(21*time.Hour, "c", "cancelled 4 at 3h0m0s")
		s.after(2*time.Hour, "", "erase c at 25h0m0s, done 3 at 25h5m0s")
	})
}

func TestAFailedErasureIsNotConfirmed(t *testing.T) {
	t.Parallel()
	inShop(t, Config{Delay: slot}, func(s *shop) {
		s.set(0, errors.New("damaged"))
		s.order(1, "anna")
		s.after(time.Hour, "anna", "")
		if p := s.Pending(true); p[0].Failure != "damaged" || s.Cancel(t.Context(), []uint64{1}) == nil {
			t.Errorf("pending: %+v", p)
		}
		s.set(0, nil)
		s.after(time.Hour, "", "erase anna at 1h5m0s, done 1 at 1h10m0s")
		if got, err := s.Enqueue(t.Context(), &audit.Order{Number: 2}, nil); got != audit.OutcomeLost {
			t.Errorf("without the id: %q, %v", got, err)
		}
	})
}

func TestPredictionsAreForgottenAfterAFailureToHide(t *testing.T) {
	t.Parallel()
	inShop(t, Config{}, func(s *shop) {
		secret, _ := ownerid.Pack("anna")
		s.cannotHide = errors.New("the table is busy")
		if _, err := s.Enqueue(t.Context(), &audit.Order{Number: 1}, secret); err != nil {
			t.Fatal(err)
		}
		synctest.Wait()
		s.mu.Lock()
		s.cannotHide = nil
		s.mu.Unlock()
		time.Sleep(2 * slot)
		synctest.Wait()
		if fmt.Sprint(s.forgotten) != "[anna]" {
			t.Errorf("the predictions of %v are forgotten", s.forgotten)
		}
	})
}

func TestTheAnswerIsPartialWhereRowsMayBeOutOfReach(t *testing.T) {
	t.Parallel()
	for gaps, found := range map[string]store.Owned{
		"column":       {Unowned: []string{"a"}},
		"collisions":   {Colliding: []string{"a"}},
		"rows":         {Tables: []store.OwnedRows{{Ownerless: 1}}},
		"rows,trainer": {Tables: []store.OwnedRows{{Ownerless: 1}}, TrainerData: true},
		"damage":       {Tables: []store.OwnedRows{{Error: "a block is damaged"}}},
	} {
		inShop(t, Config{Delay: slot}, func(s *shop) {
			s.finds = found
			s.set(0, found.Err())
			s.order(1, "anna")
			s.after(slot, "", "erase anna at 5m0s")
			s.stop()
			s.start()
			s.after(time.Hour, "", "partial for "+gaps+" 1 at 10m0s")
		})
	}
}

// A node that has lost its verified orders receives them all again.
func TestAnAnsweredOrderIsNotCarriedOutAgain(t *testing.T) {
	t.Parallel()
	inShop(t, Config{Delay: time.Hour}, func(s *shop) {
		s.order(1, "anna")
		s.order(2, "bert")
		if err := s.Cancel(t.Context(), []uint64{2}); err != nil {
			t.Fatal(err)
		}
		s.after(48*time.Hour, "", "cancelled 2 at 0s, erase anna at 1h0m0s, done 1 at 1h5m0s")
		s.stop()
		s.start()
		s.order(1, "anna")
		s.order(2, "bert")
		s.after(2*time.Hour, "", "done 1 at 48h0m0s, cancelled 2 at 48h0m0s")

		s.stop()
		s.dir = s.t.TempDir() // as if restored from a copy that predates the orders
		s.start()
		s.order(1, "anna")
		s.after(2*time.Hour, "", "erase anna at 51h0m0s, done 1 at 51h5m0s")
	})
}

func TestAnIncompleteQueueHidesMoreAndShowsNothing(t *testing.T) {
	t.Parallel()
	inShop(t, Config{}, func(s *shop) {
		s.Incomplete.Store(true)
		s.hidden = []string{"anna"} // hidden by an order that was lost
		s.order(2, "bert")
		s.after(0, "anna bert", "")
		s.Complete(s.t.Context())
		s.after(0, "bert", "")
	})
}

func TestTheCountdownEndsWhenTheRowsAreDestroyed(t *testing.T) {
	t.Parallel()
	inShop(t, Config{Delay: slot, PerDay: 1}, func(s *shop) {
		time.Sleep(10 * time.Second)
		s.order(1, "anna")
		s.order(2, "ben")
		left := func() time.Duration {
			return time.Duration(s.Pending(false)[0].SecondsLeft) * time.Second
		}
		s.after(left()-time.Second, "anna ben", "")
		s.after(left(), "ben", "erase anna at 10m0s")
		s.after(left()-time.Second, "ben", "done 1 at 15m0s")
		s.after(left(), "", "erase ben at 24h10m0s")
	})
}
