package coordinator

import (
	"bufio"
	"context"
	"fmt"
	"net"
	"slices"
	"strings"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"choir.example/internal/testutil/tier"
)

// callFault is a failure injected into the connections that one coordinator opens to another.
type callFault int

const (
	callsLost   callFault = iota + 1 // nothing arrives
	answersLate                      // calls arrive, but the caller times out before the response
)

type faultyConn struct {
	net.Conn
	fault func() any
	in    *bufio.Reader // data that arrives together is delayed together
}

func (c faultyConn) Write(b []byte) (int, error) {
	if c.fault() == callsLost {
		return len(b), nil
	}
	return c.Conn.Write(b)
}

func (c faultyConn) Read(b []byte) (int, error) {
	fresh := c.in.Buffered() == 0
	n, err := c.in.Read(b)
	if err == nil && fresh && c.fault() == answersLate {
		time.Sleep(confirmAttemptTimeout + 200*time.Millisecond)
	}
	return n, err
}

// startFaulty starts an idle federation. The faults map holds a callFault for each pair of caller
// and callee names.
func startFaulty(t *testing.T, n int, faults *sync.Map) *testFederation {
	f := newFederation(t, inMemory(t))
	f.found(n, func(cfg *Config, deps *Deps) {
		deps.Dial = func(ctx context.Context, address string) (net.Conn, error) {
			conn, err := f.place.Dial(ctx, address)
			callee := slices.IndexFunc(f.voters, func(v Voter) bool { return v.Address == address })
			return faultyConn{conn, func() any {
				fault, _ := faults.Load([2]string{cfg.Name, f.voters[callee].Name})
				return fault
			}, bufio.NewReaderSize(conn, 64<<10)}, err
		}
	})
	time.Sleep(10 * time.Second)
	return f
}

// A leader transfers leadership, once, if and only if a majority cannot call it. An idle cluster
// writes no log entries to detect this.
func TestLeaderThatCannotBeCalled(t *testing.T) {
	tier.Long.Require(t)
	for name, c := range map[string]struct {
		voters, faulty int
		fault          callFault
		handsOver      bool
	}{
		"by both followers": {3, 2, callsLost, true},
		"by three of four":  {5, 3, callsLost, true},
		"by one of two":     {3, 1, callsLost, false},
		"by two of four":    {5, 2, callsLost, false},
		"by the only one":   {2, 1, callsLost, false},
		"in time":           {3, 2, answersLate, false},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			synctest.Test(t, func(t *testing.T) {
				var faults sync.Map
				f := startFaulty(t, c.voters, &faults)
				old := f.member(f.leader())
				term, last := old.replica.Term(), old.replica.Raft.LastIndex()
				cutOff := old.handover.followers()[:c.faulty]
				for _, v := range cutOff {
					faults.Store([2]string{v.Name, old.cfg.Name}, c.fault)
				}
				time.Sleep(10 * time.Second)
				witness := f.member(cutOff[0].Name)
				if err := witness.ready(); (err == nil) != c.handsOver {
					t.Errorf("readiness of a follower after 10 s: %v", err)
				}
				time.Sleep(20 * time.Second)
				if c.handsOver {
					term++
				} else if wrote := old.replica.Raft.LastIndex() - last; wrote > 0 {
					t.Errorf("%d entries were written", wrote)
				}
				if got := witness.replica.Term(); got != term {
					t.Errorf("term %d, want %d", got, term)
				}
				if err := old.ready(); (err != nil) != c.handsOver {
					t.Errorf("readiness of the first leader: %v", err)
				}
			})
		})
	}
}

// Confirming a read needs no disk space. Once a failed write has made the leader step down, the
// error names the disk.
func TestReadsAreConfirmedOnFullDisks(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		f := startFaulty(t, 3, &sync.Map{})
		for _, v := range f.voters {
			f.member(v.Name).replica.RaftLog.ReadOnly.Store(true)
		}
		for _, v := range f.voters {
			if err := f.member(v.Name).freshness.catchUp(f.ctx()); err != nil {
				t.Errorf("%s: %v", v.Name, err)
			}
		}
		old := f.member(f.leader())
		old.replica.RaftLog.ReadOnly.Store(false)
		_ = old.replica.RaftLog.DB.Close() // from now on the write itself fails
		old.replica.AnnounceCommit()
		time.Sleep(5 * time.Second)
		if err := old.freshness.confirm(f.ctx()); !strings.Contains(fmt.Sprint(err),
			"cannot write to disk") {
			t.Errorf("without a leader: %v", err)
		}
	})
}
