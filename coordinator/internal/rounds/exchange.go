package rounds

import (
	"context"
	"encoding/binary"
	"errors"
	"slices"

	"choir.example/coordinator/internal/attempt"
	"choir.example/coordinator/internal/cluster"
	"choir.example/coordinator/internal/presence"
	"choir.example/internal/protocol"
	"choir.example/internal/reasons"
	"choir.example/internal/reasons/reasonpb"
	"choir.example/internal/secagg"
	"choir.example/internal/state"
	"choir.example/privacy/audit"
	"choir.example/privacy/seal"
	choirv1 "choir.example/proto/choir/v1"

	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"
)

// In a masked round, a node may send its secure aggregation messages to any coordinator. That
// coordinator verifies each message and relays it to the leader. Once the round has reached its
// next step, the coordinator replies to the node from its own copy of the replicated state and its
// own blob store.

const (
	stepKeys    = choirv1.Step_STEP_KEYS
	stepShares  = choirv1.Step_STEP_SHARES
	stepInput   = choirv1.Step_STEP_INPUT
	stepConfirm = choirv1.Step_STEP_CONFIRM
	stepUnmask  = choirv1.Step_STEP_UNMASK
)

// maxExchangeBytes is the maximum size of a node's secure aggregation message, including the
// overhead of encrypting it to the coordinators.
const maxExchangeBytes = secagg.MaxMessage + 4<<10

// CheckExchange checks that a node's secure aggregation request is well formed. It does not check
// the request against the state of the round. Like all errors in this file, its errors carry gRPC
// status codes.
func CheckExchange(req *choirv1.ExchangeRequest) error {
	switch n := len(req.GetMessage()); {
	case req.GetKey() == nil || req.Step < stepKeys || req.Step > stepProbe:
		return status.Error(codes.InvalidArgument, "exchange: the round or the step is missing")
	case req.Ahead && req.Step != stepKeys && req.Step != stepShares:
		return status.Error(codes.InvalidArgument, "exchange: only keys and shares can be sent in "+
			"advance for the next round")
	case n > maxExchangeBytes || (n == 0) != (req.Step == stepInput) ||
		req.Step == stepProbe && n != secagg.ProbeSize:
		return status.Errorf(codes.InvalidArgument,
			"exchange: step %s does not accept a message of %d bytes", stepName(req.Step), n)
	}
	return nil
}

func stepName(step choirv1.Step) string {
	return map[choirv1.Step]string{stepKeys: "keys", stepShares: "shares", stepInput: "input",
		stepConfirm: "confirm", stepUnmask: "unmask", stepProbe: "probe"}[step]
}

// AcceptingStep returns the step that a masked round must be in for the leader to accept the
// message in req. It returns STEP_UNSPECIFIED for secret shares that a node sends in advance,
// because only the next round can accept those.
func AcceptingStep(req *choirv1.ExchangeRequest) choirv1.Step {
	switch {
	case req.Ahead && req.Step == stepKeys:
		return stepInput
	case req.Ahead:
		return choirv1.Step_STEP_UNSPECIFIED
	case req.Step == stepProbe:
		return stepUnmask
	}
	return req.Step
}

// Reply returns the response to a node's request in a masked round. The response holds the data
// that the node needs for the next step, or states that the round is over for this node. Reply
// returns nil if there is no response yet, because the round is still in the request's step.
func (rs *Rounds) Reply(
	ctx context.Context, s *state.State, r *state.Round, node string, req *choirv1.ExchangeRequest,
) (*choirv1.ExchangeReply, error) {
	if r.Masks == nil {
		return nil, status.Error(codes.InvalidArgument,
			"exchange: the round does not use secure aggregation, so it accepts no masking messages")
	}
	if req.Ahead {
		return rs.replyAhead(ctx, s, r, node, req)
	}
	if why := whyUncounted(r, node); why != "" || r.Over() {
		if _, _, placed := r.Masks.Place(node); !placed && !r.Over() && r.Invites(node) {
			why += rs.setupOf(s, req.Key.Job, r).whyLeftOut(ctx, r, node)
		}
		return &choirv1.ExchangeReply{Step: req.Step, Over: true, Reason: why}, nil
	}
	if req.Step == stepUnmask && groupFailed(r, node) {
		return &choirv1.ExchangeReply{Step: stepProbe}, nil
	}
	if r.Masks.Step <= req.Step {
		return nil, nil
	}
	next := req.Step + 1
	q, err := rs.setupOf(s, req.Key.Job, r).request(ctx, r, node, next)
	if err != nil {
		return nil, status.Errorf(codes.Unavailable, "exchange: %v", err)
	}
	reply := &choirv1.ExchangeReply{Step: next, Question: q}
	if next == stepInput {
		reply.Set = setWithin(r, node)
	}
	return reply, nil
}

// whyUncounted explains why a node's update is not included in the sum of a masked round. It
// returns "" if the update is included or may still be.
func whyUncounted(r *state.Round, node string) string {
	group, i, placed := r.Masks.Place(node)
	switch {
	case r.Over() && r.Incidents[node] == audit.ReasonWrongMasks:
		return "the node computes incorrect masks; check its hardware and reinstall choir"
	case r.Phase == state.PhaseAbandoned:
		return "abandoned: " + r.Reason
	case r.Accepted == nil:
		return protocol.RoundTooOld
	case !r.Invites(node):
		return "the node is not in the cohort"
	case r.Masks.Step == stepKeys:
		return ""
	case !placed:
		return "the masking groups were formed without the node"
	}
	switch g, step := r.Masks.Groups[group], r.Masks.Step; {
	case step >= stepInput && g.Sharers == 0, step >= stepConfirm && !g.Viable,
		step >= stepUnmask && !g.Confirmed:
		return "too few members of the node's group responded"
	case step >= stepInput && !secagg.Set(g.Sharers).Has(i):
		return "the node's secret shares arrived too late"
	case step >= stepConfirm && !secagg.Set(g.Survivors).Has(i):
		return "the round closed without the node's update"
	case r.Over() && !g.Counted:
		return "the sum of the node's group was not unmasked"
	}
	return ""
}

// request returns the data that a node needs in order to perform a step of a masked round, such as
// the keys of the other members of its group. The round must have reached that step.
func (u *maskedSetup) request(
	ctx context.Context, r *state.Round, node string, step choirv1.Step,
) ([]byte, error) {
	group, member, _ := r.Masks.Place(node)
	g, err := u.group(ctx, r, group)
	if err != nil {
		return nil, err
	}
	switch step {
	case stepShares:
		return g.Message(), nil
	case stepInput:
		shares, err := u.sharesOf(ctx, r, group)
		if err != nil {
			return nil, err
		}
		return g.Boxes(member, shares)
	case stepConfirm:
		return binary.BigEndian.AppendUint64(nil, r.Masks.Groups[group].Survivors), nil
	}
	confirmations, err := u.confirmationsOf(ctx, r, group)
	if err != nil {
		return nil, err
	}
	return g.Certificate(confirmations)
}

// Deliver verifies a node's message for the round's current step and passes it to the leader. It
// reports whether the leader received the message. ctx should be cancelled when the leader changes.
func (rs *Rounds) Deliver(
	ctx context.Context, s *state.State, r *state.Round, node string, req *choirv1.ExchangeRequest,
) (delivered bool, err error) {
	leader, address := rs.Replica.Leader()
	if leader == "" {
		return false, nil
	}
	l, err := rs.verifyMessage(ctx, s, r, node, req)
	if err != nil {
		return false, err
	}
	if leader == rs.Name {
		rs.storeMessage(req.Key.Job, r, node, l)
		return true, nil
	}
	conn, err := rs.Peers.Conn(leader, address)
	if err == nil {
		ctx, cancel := context.WithTimeout(ctx, cluster.PeerTimeout)
		defer cancel()
		_, err = choirv1.NewRelaysClient(conn).Relay(ctx,
			&choirv1.RelayRequest{Node: node, Request: req})
	}
	return err == nil, nil
}

// Receive verifies and stores a node's secure aggregation message that another coordinator has
// relayed to the leader. It drops the message if the round no longer needs it.
func (rs *Rounds) Receive(ctx context.Context, node string, req *choirv1.ExchangeRequest) error {
	if err := CheckExchange(req); err != nil {
		return err
	}
	s := rs.Replica.State()
	r := s.Jobs[req.Key.Job].Find(req.Key.Round, req.Key.Attempt)
	switch {
	case r == nil || r.Masks != nil && !r.Over() && r.Masks.Step < AcceptingStep(req):
		return status.Error(codes.Unavailable, "relay: this coordinator has not reached that step of "+
			"the round yet")
	case r.Masks == nil || req.Step == stepInput:
		return status.Error(codes.InvalidArgument, "relay: the round does not accept this kind "+
			"of message")
	case r.Over() || r.Masks.Step > AcceptingStep(req) || whyUncounted(r, node) != "":
		return nil
	}
	l, err := rs.verifyMessage(ctx, s, r, node, req)
	if err == nil {
		rs.storeMessage(req.Key.Job, r, node, l)
	}
	return err
}

// storeMessage stores a node's verified message in the leader's memory (the mailbox). If the
// attempt has ended in the meantime, it deletes all messages of that attempt instead.
func (rs *Rounds) storeMessage(job string, r *state.Round, node string, l nodeMessage) {
	if l.probe {
		node = probeSlot(node)
	}
	rs.mailbox.put(job, r, node, l)
	if now := rs.Latest(job, r); now == nil || now.Over() {
		rs.mailbox.drop(job, r)
	}
}

// verifyMessage verifies a node's message for the round's current step. The node must be a
// participant in that step.
func (rs *Rounds) verifyMessage(
	ctx context.Context, s *state.State, r *state.Round, node string, req *choirv1.ExchangeRequest,
) (l nodeMessage, err error) {
	u, l := rs.setupOf(s, req.Key.Job, r), nodeMessage{message: req.Message, distant: req.Distant}
	var wrong error
	switch req.Step {
	case stepKeys:
		e, err := u.encodingOf(r)
		if err != nil {
			return l, status.Errorf(codes.Unavailable, "exchange: %v", err)
		}
		work := u.work
		if req.Ahead {
			if u.next().key == nil {
				return l, status.Error(codes.InvalidArgument,
					"exchange: this round does not accept keys for the next round")
			}
			work = u.next().work
		}
		if l.keys, wrong = secagg.ReadKeys(work, node, s.Member(node).Key, req.Message); wrong == nil {
			l.keys.Validates, wrong = req.Validates, e.CheckWeight(l.keys.Weight)
		}
	case stepProbe:
		return u.readProbe(ctx, r, node, req.Message)
	case stepUnmask:
		l.message, wrong = rs.epochs.Unseal(req.Message)
		// The node's shares may not be encrypted to this coordinator. That happens if the
		// coordinator joined after the round started, or after the node last fetched the roster. It
		// is not the node's fault, so ask the node to use another coordinator.
		if !rs.CanDecrypt(s, r) || errors.Is(wrong, seal.ErrRecipient) {
			return l, status.Errorf(codes.Unavailable,
				"exchange: coordinator %s cannot decrypt these secret shares; send them to another coordinator",
				rs.Name)
		}
	}
	if wrong == nil && req.Step != stepKeys {
		check, err := u.checker(ctx, r, node)
		if err != nil {
			return l, status.Errorf(codes.Unavailable, "exchange: %v", err)
		}
		wrong = check(l.message)
	}
	if wrong != nil {
		rs.incidents.record(attempt.Of(req.Key), node, audit.ReasonSignature, nil, nil)
		return l, status.Errorf(codes.InvalidArgument, "node %s, round %d, step %s: %v", node, r.Number,
			stepName(req.Step), wrong)
	}
	if f := rs.Config.Answered; f != nil && req.Step == stepUnmask {
		f(req.Key.Job, r, node, l.message)
	}
	return l, nil
}

// checker returns a function that validates a group member's message for the round's current step.
func (u *maskedSetup) checker(
	ctx context.Context, r *state.Round, node string,
) (func(msg []byte) error, error) {
	group, member, _ := r.Masks.Place(node)
	if r.Masks.Step == stepShares {
		g, err := u.group(ctx, r, group)
		return func(msg []byte) error { return g.CheckShares(member, msg) }, err
	}
	adder, err := u.maskedAdder(ctx, r)
	if err != nil {
		return nil, err
	}
	v, survivors := adder.View(group), secagg.Set(r.Masks.Groups[group].Survivors)
	if r.Masks.Step == stepConfirm {
		return func(msg []byte) error { return v.CheckConfirmation(member, survivors, msg) }, nil
	}
	return func(msg []byte) error { return v.CheckAnswer(member, survivors, msg) }, nil
}

// CanDecrypt reports whether the nodes' messages in round r are encrypted to this coordinator.
func (rs *Rounds) CanDecrypt(s *state.State, r *state.Round) bool {
	return slices.ContainsFunc(s.RoundKeys(r),
		func(k state.NamedKey) bool { return k.Coordinator == rs.Name })
}

// NoteDeclines records the tasks that a node has declined. In a masked round, a node may decline
// with the claim that another node sent it invalid secret shares. The shares are encrypted, so the
// coordinators cannot tell which of the two nodes is faulty. They therefore record an incident for
// both.
func (rs *Rounds) NoteDeclines(s *state.State, node string, declines []*choirv1.Decline) {
	rs.presence.Declines.Note(s, node, declines)
	for _, d := range declines[:min(len(declines), presence.MaxDeclines)] {
		key := attempt.Of(d.Key)
		r := key.In(s)
		if r != nil && r.Invites(node) && reasonpb.Of(d).Is(reasons.NoUnusedRows) {
			rs.restExhausted(s.Jobs[key.Job], r, map[string]*reasons.Reason{node: reasonpb.Of(d)})
		}
		if d.BadBox == 0 || d.BadBox > secagg.MaxGroup || r == nil || r.Incidents[node] != "" {
			continue
		}
		group, member, ok := r.Masks.Place(node)
		if !ok {
			continue
		}
		g, dealer := r.Masks.Groups[group], int(d.BadBox-1)
		if sharers := secagg.Set(g.Sharers); dealer != member && sharers.Has(member) &&
			sharers.Has(dealer) {
			rs.incidents.record(key, node, audit.ReasonBoxRecipient, nil, nil)
			rs.incidents.record(key, g.Members[dealer], audit.ReasonBoxSender, nil, nil)
		}
	}
}
