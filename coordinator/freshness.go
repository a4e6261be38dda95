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
	confirmTimeout        = 3 * time.Second
	confirmAttemptTimeout = time.Second // for one leader to answer
	// how often a coordinator checks on its own whether it is behind
	confirmInterval      = time.Second
	staleRecheckInterval = 100 * time.Millisecond // pause before the next check while it is behind
)

// errNoLeader means that no leader confirms what this coordinator knows.
var errNoLeader = errors.New("no leader confirms what this coordinator knows")

// freshnessChecker finds out whether this coordinator is up to date, and remembers the latest
// answer.
type freshnessChecker struct {
	name    string // of this coordinator
	log     *slog.Logger
	replica *cluster.Replica
	peers   *cluster.Peers

	mu       sync.Mutex // guards the fields below
	checked  bool
	staleErr error
	changed  chan struct{} // closed when doubt comes or goes
	first    *state.State  // the first state since the start in which this coordinator was up to date
	firstSet chan struct{} // closed once first is set
}

func newFreshnessChecker(
	name string, log *slog.Logger, replica *cluster.Replica, peers *cluster.Peers,
) *freshnessChecker {
	return &freshnessChecker{name: name, log: log, replica: replica, peers: peers,
		changed: make(chan struct{}), firstSet: make(chan struct{})}
}

// require refuses a call if the answer could be out of date. Callers then try the next coordinator.
func (u *freshnessChecker) require(ctx context.Context, want freshness) error {
	var staleErr error
	switch want {
	case anyFreshness:
	case unlessBehind, unlessStale:
		staleErr = u.checkReplayed(ctx)
		if want == unlessBehind && errors.Is(staleErr, errNoLeader) && u.firstFreshState() != nil {
			staleErr = nil
		}
	case command:
		staleErr = u.await(ctx)
	default:
		staleErr = u.confirm(ctx)
	}
	if staleErr != nil {
		return status.Errorf(codes.Unavailable, "%v", staleErr)
	}
	if want == confirmed || want == command {
		u.awaitFounding(ctx)
	}
	return nil
}

// awaitFounding covers the moment between a new federation's first election and its first entry.
// If that takes longer than a commit may, the call's handler reports it.
func (u *freshnessChecker) awaitFounding(ctx context.Context) {
	ctx, cancel := context.WithTimeout(ctx, cluster.CommitTimeout)
	defer cancel()
	_, _ = u.replica.Wait(ctx, func(s *state.State) bool { return s.Cluster != "" })
}

// checkReplayed returns why this coordinator may be behind. After a start it waits for the first
// check: a log that is being replayed lacks members and tokens, and is full of rounds that ended
// long ago.
func (u *freshnessChecker) checkReplayed(ctx context.Context) error {
	freshnessChanged, _ := u.status()
	if !u.hasChecked() {
		select {
		case <-freshnessChanged:
		case <-ctx.Done():
		case <-time.After(confirmTimeout):
		}
	}
	return u.ready()
}

// confirm returns nil once this coordinator has applied all that was committed before the call. If
// it is known to be behind, it returns the reason at once.
func (u *freshnessChecker) confirm(ctx context.Context) error {
	if _, staleErr := u.status(); staleErr != nil {
		return staleErr
	}
	ctx, cancel := context.WithTimeout(ctx, confirmTimeout)
	defer cancel()
	return u.catchUp(ctx)
}

// await is confirm, but it waits up to cluster.CommitTimeout for an election.
func (u *freshnessChecker) await(ctx context.Context) error {
	ctx, cancel := context.WithTimeout(ctx, cluster.CommitTimeout)
	defer cancel()
	for {
		staleErr := u.confirm(ctx)
		if !errors.Is(staleErr, errNoLeader) || ctx.Err() != nil {
			return staleErr
		}
		pause.For(ctx, staleRecheckInterval)
	}
}

// catchUp asks the leader how far the log is committed, and waits until that much is applied here.
func (u *freshnessChecker) catchUp(ctx context.Context) error {
	index, err := u.leaderCommitIndex(ctx)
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

// withDiskError adds the likely cause to staleErr, if the last write to the log failed.
func (u *freshnessChecker) withDiskError(staleErr error) error {
	if why := u.replica.LastWriteError(); why != nil {
		return fmt.Errorf("%w: its disk takes no more: %w", staleErr, why)
	}
	return staleErr
}

// leaderCommitIndex asks the leader, through changes of leader, until ctx ends.
func (u *freshnessChecker) leaderCommitIndex(ctx context.Context) (index uint64, err error) {
	for wait := 20 * time.Millisecond; ; wait = min(2*wait, 200*time.Millisecond) {
		if index, err = u.requestCommitIndex(ctx); err == nil {
			return index, nil
		}
		pause.For(ctx, wait)
		if ctx.Err() != nil {
			return 0, err
		}
	}
}

func (u *freshnessChecker) requestCommitIndex(ctx context.Context) (uint64, error) {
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
	ctx, cancel := context.WithTimeout(ctx, confirmAttemptTimeout)
	defer cancel()
	reply, err := peer.Committed(ctx, &choirv1.CommittedRequest{})
	if err != nil {
		return 0, fmt.Errorf("ask %s: %w", name, err)
	}
	return reply.Index, nil
}

// run checks again and again whether this coordinator is behind. If so, nodes and others
// that wait here for news are sent elsewhere. It costs one message a second, however many wait.
func (u *freshnessChecker) run(ctx context.Context) {
	for ctx.Err() == nil {
		within, cancel := context.WithTimeout(ctx, confirmTimeout)
		staleErr := u.catchUp(within)
		cancel()
		if staleErr == nil {
			u.markFresh(u.replica.State())
		}
		if err := u.replica.CheckWritable(); staleErr == nil && err != nil {
			staleErr = fmt.Errorf("the disk of coordinator %s takes no more: %w", u.name, err)
		}
		if ctx.Err() != nil {
			return
		}
		was := u.setStale(staleErr)
		switch {
		case staleErr == nil && was != nil:
			u.log.Info("this coordinator is up to date again")
		case staleErr != nil && was == nil:
			u.log.Warn("this coordinator sends nodes and operators to others", "reason", staleErr)
		}
		if staleErr != nil {
			pause.For(ctx, staleRecheckInterval)
		} else {
			pause.For(ctx, confirmInterval)
		}
	}
}

// firstFreshState returns the first state since the start in which this coordinator was up to date,
// or nil. What that state holds is no news.
func (u *freshnessChecker) firstFreshState() *state.State {
	u.mu.Lock()
	defer u.mu.Unlock()
	return u.first
}

// markFresh notes a state in which this coordinator is up to date.
func (u *freshnessChecker) markFresh(now *state.State) {
	u.mu.Lock()
	defer u.mu.Unlock()
	if u.first == nil {
		u.first = now
		close(u.firstSet)
	}
}

// status returns why this coordinator may be behind, or nil. freshnessChanged closes when that
// changes.
func (u *freshnessChecker) status() (freshnessChanged <-chan struct{}, staleErr error) {
	u.mu.Lock()
	defer u.mu.Unlock()
	return u.changed, u.staleErr
}

// hasChecked reports whether this coordinator has checked since its start. Until then its log may
// still be replayed.
func (u *freshnessChecker) hasChecked() bool {
	u.mu.Lock()
	defer u.mu.Unlock()
	return u.checked
}

// ready is look for callers that must wait for the first check.
func (u *freshnessChecker) ready() error {
	u.mu.Lock()
	defer u.mu.Unlock()
	if !u.checked {
		return errors.New("it is not known yet whether this coordinator is up to date")
	}
	return u.staleErr
}

// setStale records staleErr and returns its previous value.
func (u *freshnessChecker) setStale(staleErr error) (was error) {
	u.mu.Lock()
	defer u.mu.Unlock()
	first := !u.checked
	was, u.staleErr, u.checked = u.staleErr, staleErr, true
	if first || (was == nil) != (staleErr == nil) {
		close(u.changed)
		u.changed = make(chan struct{})
	}
	return was
}
