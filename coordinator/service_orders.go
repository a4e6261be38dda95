package coordinator

import (
	"bytes"
	"cmp"
	"context"
	"slices"

	"choir.example/internal/encoding/blob"
	"choir.example/internal/present/oversight"
	"choir.example/internal/protocol"
	"choir.example/internal/state"
	"choir.example/privacy/audit"
	"choir.example/privacy/seal"
	choirv1 "choir.example/proto/choir/v1"

	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"
)

const (
	maxSecretBytes    = 4 << 10 // maximum size of the customer ID in an erasure order
	maxOrdersPerReply = 16      // maximum number of orders in one reply to a node
	// maxUnanswered limits how many unconfirmed orders one reply lists for a node. It also limits
	// how many confirmations a node may send in one request.
	maxUnanswered = 256
)

// ordersService delivers erasure and recall orders from users to nodes, and collects the nodes'
// confirmations.
type ordersService struct {
	choirv1.UnimplementedOrdersServer
	*Coordinator
}

// Give commits an erasure or recall order that the caller has signed. An erasure order contains
// only a digest of the customer ID, so the ID itself (req.Secret) is stored separately. It is saved
// as a blob on a majority of the coordinators before the order is committed.
func (c ordersService) Give(
	ctx context.Context, req *choirv1.GiveOrderRequest,
) (*choirv1.GiveOrderReply, error) {
	record, err := audit.Decode(req.Record)
	o, ok := record.(*audit.Order)
	if err != nil || !ok || len(o.Chain) == 0 ||
		!bytes.Equal(o.Chain[0], caller(ctx).Certificate.Raw) {
		return nil, status.Error(codes.InvalidArgument,
			"submit order: the record is not a valid order, or its certificate is not the caller's")
	}
	if err := c.keepSecret(ctx, o, req.Secret); err != nil {
		return nil, err
	}
	recorded := func(s *state.State) bool {
		return slices.ContainsFunc(s.Orders,
			func(x audit.OrderState) bool { return bytes.Equal(x.Order.Signature, o.Signature) })
	}
	give := &choirv1.GiveOrder{Record: req.Record, TimeMs: c.deps.Now().UnixMilli()}
	cmd := &choirv1.Command{Body: &choirv1.Command_GiveOrder{GiveOrder: give}}
	if o.Action == audit.OrderRecall {
		give.Oldest = c.oldestNodeProtocol(ctx)
		cmd.Weights = c.unrecordedWeights(ctx, o)
	}
	if err := c.proposer.Commit(ctx, cmd, recorded); err != nil {
		return nil, rpcError("order", err)
	}
	return &choirv1.GiveOrderReply{}, nil
}

// oldestNodeProtocol returns the oldest protocol version for which a recall needs a replacement. A
// node whose version is unknown counts as protocol.Floor.
func (c ordersService) oldestNodeProtocol(ctx context.Context) uint32 {
	s := c.replica.State()
	fleet := c.presence.Fleet(ctx, s)
	oldest := uint32(protocol.Current)
	for name, n := range s.Nodes {
		if !n.Revoked {
			oldest = min(oldest, fleet[name].Protocol)
		}
	}
	return max(oldest, protocol.Floor)
}

// unrecordedWeights computes the weight digests of a release that is being recalled, if the audit
// log lacks them. This can happen just after an upgrade. The digests cannot be computed later,
// because the recall deletes the release's files.
func (c ordersService) unrecordedWeights(
	ctx context.Context, recall *audit.Order,
) *choirv1.Weights {
	r, _ := c.replica.State().Release(recall.Model, recall.Version)
	var files [][]byte
	for _, v := range r.Variants {
		if v.Published && !r.Deleted {
			files = append(files, v.Blob[:])
		}
	}
	return c.rounds.Weights(ctx, files...)
}

func (c ordersService) keepSecret(ctx context.Context, o *audit.Order, secret []byte) error {
	if o.Secret == [32]byte{} && len(secret) == 0 {
		return nil
	}
	if len(secret) == 0 || len(secret) > maxSecretBytes || blob.ID(secret) != o.Secret {
		return status.Errorf(codes.InvalidArgument,
			"submit order: invalid customer id (the order's secret); it must have at most %d bytes and "+
				"match the digest in the order",
			maxSecretBytes)
	}
	if _, err := c.rounds.StoreBlob(ctx, secret); err != nil {
		return status.Errorf(codes.Unavailable, "submit order: %v", err)
	}
	return nil
}

// List returns the orders, each with the nodes that have not yet carried it out.
func (c ordersService) List(
	_ context.Context, req *choirv1.ListOrdersRequest,
) (*choirv1.ListOrdersReply, error) {
	s := c.replica.State()
	reply := &choirv1.ListOrdersReply{Next: s.NextOrder()}
	for _, m := range s.Moves {
		reply.Moves = append(reply.Moves,
			&choirv1.MovedNode{Name: m.Node, Successor: m.Successor, Outcome: m.Outcome})
	}
	next := oversight.FollowUpsOf(s.Orders, s.Ledger.Successions)
	for _, o := range s.Orders {
		wanted := cmp.Or(req.Action, o.Order.Action) == o.Order.Action ||
			req.Action == audit.OrderErase && o.Order.Erases()
		if !wanted || cmp.Or(req.Model, o.Order.Model) != o.Order.Model {
			continue
		}
		one := &choirv1.OrderStatus{Record: audit.Encode(o.Order), Asked: uint32(len(o.Asked)),
			Checked: o.Checked()}
		one.Skipped = o.Skipped()
		for _, node := range o.Outstanding() {
			f := next(o, node)
			one.Outstanding = append(one.Outstanding, &choirv1.OutstandingNode{Name: node,
				Outcome: o.Answers[node].Outcome, Gaps: o.Answers[node].Gaps,
				RepeatedAs: f.RepeatedAs, RepeatOutcome: f.RepeatOutcome, MovedIn: f.MovedIn,
				Revoked: s.Member(node).Revoked})
		}
		reply.Orders = append(reply.Orders, one)
	}
	return reply, nil
}

// Sync accepts a node's confirmations of erasure and recall orders. It returns the orders that the
// node does not have yet, each with a proof that the audit log contains it. A caller without a
// client certificate might be a revoked node, so it receives only recall orders.
func (c ordersService) Sync(
	ctx context.Context, req *choirv1.SyncOrdersRequest,
) (*choirv1.SyncOrdersReply, error) {
	s, who, member := c.replica.State(), caller(ctx), caller(ctx).Role == seal.RoleNode
	if !member {
		var err error
		who, err = requester(cmp.Or(req.Member, &choirv1.MembershipRequest{}), c.roots(), c.deps.Now())
		if err != nil || who.Role != seal.RoleNode || !bytes.Equal(s.NodeKey(who.Name), who.Key) {
			return nil, status.Error(codes.InvalidArgument,
				"sync orders: the caller is not an enrolled node")
		}
	}
	if err := c.confirmations.add(s, who.Name, req.Confirmations); err != nil {
		return nil, status.Errorf(codes.InvalidArgument, "sync orders: %v", err)
	}
	own := s.Orders
	if !member {
		own = slices.DeleteFunc(slices.Clone(own),
			func(o audit.OrderState) bool { return o.Order.Action != audit.OrderRecall })
	}
	reply := &choirv1.SyncOrdersReply{News: orderSummary(own, who.Name, s.Speaks())}
	for _, one := range s.Ledger.Successions {
		if member && one.Node == who.Name {
			reply.Predecessors = append(reply.Predecessors, one.From)
		}
	}
	reply.Inherited, reply.RepeatedAs = inheritedOrders(own, who.Name, req.Known)
	for _, o := range own {
		_, known := slices.BinarySearch(req.Known, o.Order.Number)
		if known || !o.Order.IsFor(who.Name) || len(reply.Orders) == maxOrdersPerReply {
			continue
		}
		proven, err := c.proveOrder(ctx, s, o)
		if err != nil {
			return nil, err
		}
		reply.Orders = append(reply.Orders, proven)
	}
	return reply, nil
}

// inheritedOrders returns the inherited orders that a node has not carried out, and their pending
// repeats. After a partial repeat, the remaining rows are not due to the restore.
func inheritedOrders(
	all audit.Orders, node string, known []uint64,
) (open []uint64, repeats map[uint64]uint64) {
	next, repeats := oversight.FollowUpsOf(all, nil), map[uint64]uint64{}
	for _, o := range all {
		if a := o.Answers[node]; a.Outcome != audit.OutcomeInherited || a.Redone > 0 {
			continue
		}
		f := next(o, node)
		if f.RepeatOutcome != audit.OutcomePartial {
			open = append(open, o.Order.Number)
		}
		_, has := slices.BinarySearch(known, f.RepeatedAs) // a pending repeat moves with the node
		if f.IsPending() || f.RepeatOutcome == audit.OutcomeInherited && has {
			repeats[o.Order.Number] = f.RepeatedAs
		}
	}
	return open, repeats
}

func (c ordersService) proveOrder(
	ctx context.Context, s *state.State, o audit.OrderState,
) (_ *choirv1.ProvenOrder, err error) {
	out := &choirv1.ProvenOrder{Proof: c.attester.prove(ctx,
		func(held *attestedHead) (uint64, bool) { return o.Leaf, o.Leaf < held.Size })}
	if out.Proof == nil {
		return nil, status.Errorf(codes.Unavailable,
			"a majority of the coordinators has not yet signed order %d", o.Order.Number)
	}
	if id := o.Order.Secret; id != [32]byte{} && slices.Contains(s.OrderSecrets(), id) {
		if out.Secret, err = c.blobs.Get(ctx, id); err != nil {
			return nil, status.Errorf(codes.Unavailable, "read the secret of order %d: %v",
				o.Order.Number, err)
		}
	}
	return out, nil
}

// orderSummary summarises the orders that apply to a node. It returns nil if there are none.
func orderSummary(all audit.Orders, node string, speaks uint32) (summary *choirv1.OrderNews) {
	for _, o := range all {
		if !o.Order.IsFor(node) {
			continue
		}
		if summary == nil {
			summary = &choirv1.OrderNews{Protocol: speaks}
		}
		summary.Count, summary.Last = summary.Count+1, o.Order.Number
		if o.Answers[node].Outcome == "" && o.Asks(node) && len(summary.Unanswered) < maxUnanswered {
			summary.Unanswered = append(summary.Unanswered, o.Order.Number)
		}
	}
	return summary
}
