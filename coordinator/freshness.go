package coordinator

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"sync"
	"time"

	"choir.example/coordinator/internal/cluster"
	"choir.example/coordinator/state"
	"choir.example/internal/platform/pause"
	choirv1 "choir.example/proto/choir/v1"

	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"
)

const (
	// for a leader to confirm, including an election, and for catching up with it
	confirmWithin = 3 * time.Second
	confirmTry    = time.Second // for one leader to answer
	// how often a coordinator checks on its own whether it is behind
	confirmEvery   = time.Second
	reconsiderWait = 100 * time.Millisecond // pause before the next check while it is behind
)

// errNoLeader means that no leader confirms what this coordinator knows.
var errNoLeader = errors.New("no leader confirms what this coordinator knows")

// upToDate finds out whether this coordinator is up to date, and remembers the latest answer.
type upToDate struct {
	name    string // of this coordinator
	log     *slog.Logger
	replica *cluster.Replica
	peers   *cluster.Peers

	mu     sync.Mutex // guards the fields below
	looked bool
	doubt  error
	turned chan struct{} // closed when doubt comes or goes
	first  *state.State  // the first state since the start in which this coordinator was up to date
	begun  chan struct{} // closed once first is set
}

func newUpToDate(
	name string, log *slog.Logger, replica *cluster.Replica, peers *cluster.Peers,
) *upToDate {
	return &upToDate{name: name, log: log, replica: replica, peers: peers,
		turned: make(chan struct{}), begun: make(chan struct{})}
}

// require refuses a call if the answer could be out of date. Callers then try the next coordinator.
func (u *upToDate) require(ctx context.Context, want freshness) error {
	var doubt error
	switch want {
	case asIs:
	case unlessBehind, unlessDoubted:
		doubt = u.replayed(ctx)
		if want == unlessBehind && errors.Is(doubt, errNoLeader) && u.start() != nil {
			doubt = nil
		}
	case command:
		doubt = u.await(ctx)
	default:
		doubt = u.confirm(ctx)
	}
	if doubt != nil {
		return status.Errorf(codes.Unavailable, "%v", doubt)
	}
	if want == confirmed || want == command {
		u.awaitFounding(ctx)
	}
	return nil
}

// awaitFounding covers the moment between a new federation's first election and its first entry.
// If that takes longer than a commit may, the call's handler reports it.
func (u *upToDate) awaitFounding(ctx context.Context) {
	ctx, cancel := context.WithTimeout(ctx, cluster.CommitTimeout)
	defer cancel()
	_, _ = u.replica.Wait(ctx, func(s *state.State) bool { return s.Cluster != "" })
}

// replayed returns why this coordinator may be behind. After a start it waits for the first check:
// a log that is being replayed lacks members and tokens, and is full of rounds that ended long ago.
func (u *upToDate) replayed(ctx context.Context) error {
	turned, _ := u.look()
	if !u.known() {
		select {
		case <-turned:
		case <-ctx.Done():
		case <-time.After(confirmWithin):
		}
	}
	return u.ready()
}

// confirm returns nil once this coordinator has applied all that was committed before the call. If
// it is known to be behind, it returns the reason at once.
func (u *upToDate) confirm(ctx context.Context) error {
	if _, doubt := u.look(); doubt != nil {
		return doubt
	}
	ctx, cancel := context.WithTimeout(ctx, confirmWithin)
	defer cancel()
	return u.catchUp(ctx)
}

// await is confirm, but it waits up to cluster.CommitTimeout for an election.
func (u *upToDate) await(ctx context.Context) error {
	ctx, cancel := context.WithTimeout(ctx, cluster.CommitTimeout)
	defer cancel()
	for {
		doubt := u.confirm(ctx)
		if !errors.Is(doubt, errNoLeader) || ctx.Err() != nil {
			return doubt
		}
		pause.For(ctx, reconsiderWait)
	}
}

// catchUp asks the leader how far the log is committed, and waits until that much is applied here.
func (u *upToDate) catchUp(ctx context.Context) error {
	index, err := u.committed(ctx)
	if err != nil {
		return u.withDiskError(fmt.Errorf("%w: %w", errNoLeader, err))
	}
	_, err = u.replica.Wait(ctx, func(s *state.State) bool { return s.Index >= index })
	if err == nil {
		return nil
	}
	return u.withDiskError(fmt.Errorf("coordinator %s is behind, at entry %d of %d", u.name,
		u.replica.State().Index, index))
}

// withDiskError adds the likely cause to a doubt, if the last write to the log failed.
func (u *upToDate) withDiskError(doubt error) error {
	if why := u.replica.LastWriteError(); why != nil {
		return fmt.Errorf("%w: its disk takes no more: %w", doubt, why)
	}
	return doubt
}

// committed asks the leader, through changes of leader, until ctx ends.
func (u *upToDate) committed(ctx context.Context) (index uint64, err error) {
	for wait := 20 * time.Millisecond; ; wait = min(2*wait, 200*time.Millisecond) {
		if index, err = u.askCommitted(ctx); err == nil {
			return index, nil
		}
		pause.For(ctx, wait)
		if ctx.Err() != nil {
			return 0, err
		}
	}
}

func (u *upToDate) askCommitted(ctx context.Context) (uint64, error) {
	index, err := u.replica.ReadIndex(ctx)
	if !errors.Is(err, cluster.ErrNotLeader) {
		return index, err
	}
	name, address := u.replica.Leader()
	if name == "" || name == u.name {
		return 0, errors.New("a majority of the coordinators must be running and reach each other")
	}
	peer, err := u.peers.Client(name, address)
	if err != nil {
		return 0, err
	}
	ctx, cancel := context.WithTimeout(ctx, confirmTry)
	defer cancel()
	reply, err := peer.Committed(ctx, &choirv1.CommittedRequest{})
	if err != nil {
		return 0, fmt.Errorf("ask %s: %w", name, err)
	}
	return reply.Index, nil
}

// run checks again and again whether this coordinator is behind. If so, nodes and others
// that wait here for news are sent elsewhere. It costs one message a second, however many wait.
func (u *upToDate) run(ctx context.Context) {
	for ctx.Err() == nil {
		within, cancel := context.WithTimeout(ctx, confirmWithin)
		doubt := u.catchUp(within)
		cancel()
		if doubt == nil {
			u.current(u.replica.State())
		}
		if err := u.replica.CheckWritable(); doubt == nil && err != nil {
			doubt = fmt.Errorf("the disk of coordinator %s takes no more: %w", u.name, err)
		}
		if ctx.Err() != nil {
			return
		}
		was := u.turn(doubt)
		switch {
		case doubt == nil && was != nil:
			u.log.Info("this coordinator is up to date again")
		case doubt != nil && was == nil:
			u.log.Warn("this coordinator sends nodes and operators to others", "reason", doubt)
		}
		if doubt != nil {
			pause.For(ctx, reconsiderWait)
		} else {
			pause.For(ctx, confirmEvery)
		}
	}
}

// start returns the first state since the start in which this coordinator was up to date, or nil.
// What that state holds is no news.
func (u *upToDate) start() *state.State {
	u.mu.Lock()
	defer u.mu.Unlock()
	return u.first
}

// current notes a state in which this coordinator is up to date.
func (u *upToDate) current(now *state.State) {
	u.mu.Lock()
	defer u.mu.Unlock()
	if u.first == nil {
		u.first = now
		close(u.begun)
	}
}

// look returns why this coordinator may be behind, or nil. turned closes when that changes.
func (u *upToDate) look() (turned <-chan struct{}, doubt error) {
	u.mu.Lock()
	defer u.mu.Unlock()
	return u.turned, u.doubt
}

// known reports whether this coordinator has checked since its start. Until then its log may still
// be replayed.
func (u *upToDate) known() bool {
	u.mu.Lock()
	defer u.mu.Unlock()
	return u.looked
}

// ready is look for callers that must wait for the first check.
func (u *upToDate) ready() error {
	u.mu.Lock()
	defer u.mu.Unlock()
	if !u.looked {
		return errors.New("it is not known yet whether this coordinator is up to date")
	}
	return u.doubt
}

// turn notes the present doubt and returns the previous one.
func (u *upToDate) turn(doubt error) (was error) {
	u.mu.Lock()
	defer u.mu.Unlock()
	first := !u.looked
	was, u.doubt, u.looked = u.doubt, doubt, true
	if first || (was == nil) != (doubt == nil) {
		close(u.turned)
		u.turned = make(chan struct{})
	}
	return was
}
