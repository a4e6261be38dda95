package coordinator

import (
	"context"
	"time"

	"choir.example/coordinator/internal/attempt"
	"choir.example/coordinator/internal/presence"
	"choir.example/coordinator/internal/rounds"
	"choir.example/internal/state"
	choirv1 "choir.example/proto/choir/v1"

	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"
)

// relayRetry is the retry delay after a message could not be delivered to the leader.
const relayRetry = 100 * time.Millisecond

// maskingService implements the RPCs that nodes call during secure aggregation.
type maskingService struct {
	choirv1.UnimplementedMaskingServer
	*Coordinator
}

// Exchange handles a node's message for one step of secure aggregation, such as its keys or secret
// shares. It forwards the message to the leader, and forwards it again whenever the leader changes.
// It blocks until the round has completed that step or the requested wait time has passed.
func (c maskingService) Exchange(
	ctx context.Context, req *choirv1.ExchangeRequest,
) (*choirv1.ExchangeReply, error) {
	if err := rounds.CheckExchange(req); err != nil {
		return nil, err
	}
	e := &exchange{Coordinator: c.Coordinator, node: caller(ctx).Name, req: req}
	// Treat the node as online while this call lasts. The exception is a call that prepares the
	// next round in advance (req.Ahead). Such a call stays open between rounds, so it is no
	// evidence that the node can accept a task.
	if !req.Ahead {
		defer c.presence.BeginExchange(e.node)()
	}
	due := time.NewTimer(
		time.Duration(min(req.WaitMs, uint64(presence.MaxPoll/time.Millisecond))) * time.Millisecond)
	defer due.Stop()
	for {
		freshnessChanged, staleErr := c.freshness.status()
		if staleErr != nil {
			return nil, status.Errorf(codes.Unavailable, "exchange: %v", staleErr)
		}
		changed, reign := c.rounds.Notifier.Changed(), c.replica.LeaderContext()
		reply, again, err := e.advance(ctx, c.replica.State(), reign)
		if err != nil {
			return nil, err
		}
		if reply == nil {
			select {
			case <-changed:
			case <-freshnessChanged:
			case <-reign.Done():
			case <-again:
			case <-due.C:
				reply = &choirv1.ExchangeReply{Step: req.Step}
			case <-ctx.Done():
				return nil, status.FromContextError(ctx.Err()).Err()
			case <-c.stopping:
				return nil, status.Error(codes.Unavailable, "this coordinator is stopping")
			}
		}
		if reply != nil {
			reply.BusyMs = uint32(c.presence.WorstCaseLatency() / time.Millisecond)
			return reply, nil
		}
	}
}

// exchange holds the state of one blocked Exchange call.
type exchange struct {
	*Coordinator
	node string
	req  *choirv1.ExchangeRequest
	// `delivered` is nil until the node's message has reached the leader. After that, it is a
	// channel that is closed when the leader loses leadership. The message must then be sent to the
	// new leader.
	delivered <-chan struct{}
}

// advance returns the reply to an Exchange call if the reply is ready. Otherwise it sends the
// node's message to the current leader, unless that leader already has it. If sending fails, the
// returned channel fires when it is time to retry.
func (e *exchange) advance(
	ctx context.Context, s *state.State, reign context.Context,
) (reply *choirv1.ExchangeReply, again <-chan time.Time, err error) {
	key := attempt.Of(e.req.Key)
	r := key.In(s)
	if r == nil || !r.Over() && s.Jobs[key.Job].Ended() {
		if isClosedTo(s, key, e.node) {
			reply = &choirv1.ExchangeReply{Step: e.req.Step, Over: true,
				Reason: "the attempt no longer exists"}
		}
		// If `reply` is still nil, this coordinator has probably not yet applied the Raft entry
		// that opens the attempt. The caller then waits for the state to change.
		return reply, nil, nil
	}
	r, req := rounds.Adopter(s.Jobs[key.Job], r, e.req)
	reply, err = e.rounds.Reply(ctx, s, r, e.node, req)
	if reply != nil || err != nil || r.Masks.Step != rounds.AcceptingStep(req) ||
		len(req.Message) == 0 ||
		e.delivered == reign.Done() {
		return reply, nil, err
	}
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	defer context.AfterFunc(reign, cancel)()
	ok, err := e.rounds.Deliver(ctx, s, r, e.node, req)
	switch {
	case ok:
		e.delivered = reign.Done()
		return nil, nil, nil
	case reign.Err() != nil:
		err = nil
	}
	return nil, time.After(relayRetry), err
}

// relaysService implements the RPC with which coordinators forward nodes' secure aggregation
// messages to the leader.
type relaysService struct {
	choirv1.UnimplementedRelaysServer
	*Coordinator
}

// Relay runs on the leader. It receives a node's secure aggregation message that another
// coordinator has forwarded, and keeps the message in memory.
func (c relaysService) Relay(
	ctx context.Context, req *choirv1.RelayRequest,
) (*choirv1.RelayReply, error) {
	return &choirv1.RelayReply{}, c.rounds.Receive(ctx, req.Node, req.Request)
}
