package coordinator

import (
	"context"
	"errors"
	"fmt"
	"sync"
	"time"

	"choir.example/coordinator/internal/cluster"
	"choir.example/coordinator/state"
	"choir.example/internal/pause"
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

// errNoLeader means that no leader confirms what this coordinator knows. Its words must stay:
// leaders of other versions look for them in a follower's trouble.
var errNoLeader = errors.New("no leader confirms what this coordinator knows")

// current refuses a call if the answer could be out of date. Callers then try the next coordinator.
func (c *Coordinator) current(ctx context.Context, method string) error {
	var doubt error
	switch want := calls[method].fresh; want {
	case asIs:
	case unlessBehind, unlessDoubted:
		if _, doubt = c.upToDate.look(); want == unlessBehind && errors.Is(doubt, errNoLeader) {
			doubt = nil
		}
	case command:
		doubt = c.await(ctx)
	default:
		doubt = c.confirm(ctx)
	}
	if doubt != nil {
		return status.Errorf(codes.Unavailable, "%v", doubt)
	}
	return nil
}

// confirm returns nil once this coordinator has applied all that was committed before the call. If
// it is known to be behind, it returns the reason at once.
func (c *Coordinator) confirm(ctx context.Context) error {
	if _, doubt := c.upToDate.look(); doubt != nil {
		return doubt
	}
	ctx, cancel := context.WithTimeout(ctx, confirmWithin)
	defer cancel()
	return c.catchUp(ctx)
}

// await is confirm, but it waits up to cluster.CommitTimeout for an election.
func (c *Coordinator) await(ctx context.Context) error {
	ctx, cancel := context.WithTimeout(ctx, cluster.CommitTimeout)
	defer cancel()
	for {
		doubt := c.confirm(ctx)
		if !errors.Is(doubt, errNoLeader) || ctx.Err() != nil {
			return doubt
		}
		pause.For(ctx, reconsiderWait)
	}
}

// catchUp asks the leader how far the log is committed, and waits until that much is applied here.
func (c *Coordinator) catchUp(ctx context.Context) error {
	index, err := c.committed(ctx)
	if err != nil {
		return c.withDiskError(fmt.Errorf("%w: %w", errNoLeader, err))
	}
	_, err = c.replica.Wait(ctx, func(s *state.State) bool { return s.Index >= index })
	if err == nil {
		return nil
	}
	return c.withDiskError(fmt.Errorf("coordinator %s is behind, at entry %d of %d", c.cfg.Name,
		c.replica.State().Index, index))
}

// withDiskError adds the likely cause to a doubt, if the last write to the log failed.
func (c *Coordinator) withDiskError(doubt error) error {
	if why := c.replica.LastWriteError(); why != nil {
		return fmt.Errorf("%w: its disk takes no more: %w", doubt, why)
	}
	return doubt
}

// committed asks the leader, through changes of leader, until ctx ends.
func (c *Coordinator) committed(ctx context.Context) (index uint64, err error) {
	for wait := 20 * time.Millisecond; ; wait = min(2*wait, 200*time.Millisecond) {
		if index, err = c.askCommitted(ctx); err == nil {
			return index, nil
		}
		pause.For(ctx, wait)
		if ctx.Err() != nil {
			return 0, err
		}
	}
}

func (c *Coordinator) askCommitted(ctx context.Context) (uint64, error) {
	index, err := c.replica.ReadIndex(ctx)
	if !errors.Is(err, cluster.ErrNotLeader) {
		return index, err
	}
	name, address := c.replica.Leader()
	if name == "" || name == c.cfg.Name {
		return 0, errors.New("a majority of the coordinators must be running and reach each other")
	}
	peer, err := c.peers.Client(name, address)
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

// keepCurrent checks again and again whether this coordinator is behind. If so, nodes and others
// that wait here for news are sent elsewhere. It costs one message a second, however many wait.
func (c *Coordinator) keepCurrent(ctx context.Context) {
	for ctx.Err() == nil {
		within, cancel := context.WithTimeout(ctx, confirmWithin)
		doubt := c.catchUp(within)
		cancel()
		if doubt == nil {
			c.upToDate.current(c.replica.State())
		}
		if err := c.replica.CheckWritable(); doubt == nil && err != nil {
			doubt = fmt.Errorf("the disk of coordinator %s takes no more: %w", c.cfg.Name, err)
		}
		if ctx.Err() != nil {
			return
		}
		was := c.upToDate.turn(doubt)
		switch {
		case doubt == nil && was != nil:
			c.deps.Log.Info("this coordinator is up to date again")
		case doubt != nil && was == nil:
			c.deps.Log.Warn("this coordinator sends nodes and operators to others", "reason", doubt)
		}
		if doubt != nil {
			pause.For(ctx, reconsiderWait)
		} else {
			pause.For(ctx, confirmEvery)
		}
	}
}

// upToDate is whether this coordinator is up to date, as far as it knows.
type upToDate struct {
	mu     sync.Mutex // guards the fields below
	looked bool
	doubt  error
	turned chan struct{} // closed when doubt comes or goes
	first  *state.State  // the first state since the start in which this coordinator was up to date
	begun  chan struct{} // closed once first is set
}

func newUpToDate() *upToDate {
	return &upToDate{turned: make(chan struct{}), begun: make(chan struct{})}
}

// start returns the first state since the start in which this coordinator was up to date, or nil.
// What that state holds is no news.
func (s *upToDate) start() *state.State {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.first
}

// current notes a state in which this coordinator is up to date.
func (s *upToDate) current(now *state.State) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.first == nil {
		s.first = now
		close(s.begun)
	}
}

// look returns why this coordinator may be behind, or nil. turned closes when that changes.
func (s *upToDate) look() (turned <-chan struct{}, doubt error) {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.turned, s.doubt
}

// known reports whether this coordinator has checked since its start. Until then its log may still
// be replayed.
func (s *upToDate) known() bool {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.looked
}

// ready is look for callers that must wait for the first check.
func (s *upToDate) ready() error {
	s.mu.Lock()
	defer s.mu.Unlock()
	if !s.looked {
		return errors.New("it is not known yet whether this coordinator is up to date")
	}
	return s.doubt
}

// turn notes the present doubt and returns the previous one.
func (s *upToDate) turn(doubt error) (was error) {
	s.mu.Lock()
	defer s.mu.Unlock()
	first := !s.looked
	was, s.doubt, s.looked = s.doubt, doubt, true
	if first || (was == nil) != (doubt == nil) {
		close(s.turned)
		s.turned = make(chan struct{})
	}
	return was
}
