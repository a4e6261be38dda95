package node

import (
	"context"
	"slices"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"choir.example/internal/encoding/blob"
	"choir.example/internal/rpc/ownerid"
	"choir.example/node/internal/fedtest"
	"choir.example/node/internal/storetest"
	"choir.example/node/store"
	"choir.example/privacy/audit"
	"choir.example/privacy/seal"
	choirv1 "choir.example/proto/choir/v1"

	"google.golang.org/grpc"
)

// erasureSender is a coordinator that sends one order to a node that lacks it.
type erasureSender struct {
	choirv1.UnimplementedOrdersServer
	order atomic.Pointer[choirv1.ProvenOrder]
}

func (s *erasureSender) Sync(
	_ context.Context, req *choirv1.SyncOrdersRequest,
) (*choirv1.SyncOrdersReply, error) {
	if slices.Contains(req.Known, 1) {
		return &choirv1.SyncOrdersReply{}, nil
	}
	return &choirv1.SyncOrdersReply{Orders: []*choirv1.ProvenOrder{s.order.Load()}}, nil
}

func TestALyingCoordinatorErasesNothing(t *testing.T) {
	t.Parallel()
	for _, lie := range []string{"", "alone", "operator", "coordinator", "other node", "other id"} {
		synctest.Test(t, func(t *testing.T) {
			p, s, liar := newTestFederation(t, "test"), fedtest.NewPublisher(), &erasureSender{}
			s.Coordinators["c1"] = p.Coordinator("c1",
				&fedtest.Service{Register: func(r *grpc.Server) { choirv1.RegisterOrdersServer(r, liar) }})
			s.Open(p.Federation, "c2", "c3")
			n := p.node(t.TempDir(), func(c *Config, _ *Deps) { c.Erasures.Delay = 5 * time.Minute }, "c1")
			n.member.UpdateRoster(t.Context(),
				&choirv1.PollReply{Roster: fedtest.RosterOf(1, s.Coordinators, "c1", "c2")})
			table := fedtest.Customers(t, n.tables, 1, 1)

			secret, _ := ownerid.Pack("1")
			o := &audit.Order{Cluster: "test", Number: 1, Action: audit.OrderErase, By: "olga",
				Nodes: []string{n.id.Name}, Secret: blob.ID(secret), TimeMS: time.Now().UnixMilli()}
			role, signers, want := seal.RoleOfficer, []string{"c1", "c2"}, 2
			switch lie {
			case "":
				want = 1
			case "alone":
				signers = signers[:1]
			case "operator", "coordinator":
				role = seal.Role(lie)
			case "other node":
				o.Nodes = []string{"node-02"}
			case "other id":
				secret, _ = ownerid.Pack("2")
			}
			o.Sign(p.Certify(role, o.By))
			liar.order.Store(&choirv1.ProvenOrder{Proof: s.Prove(o, signers...).Encode(), Secret: secret})

			defer n.startRetention(t.Context())()
			defer n.followOrders(t.Context())()
			n.orders.Notify(&choirv1.OrderNews{Count: 1, Last: 1})
			for _, wait := range []time.Duration{time.Second, 20 * time.Minute} {
				time.Sleep(wait)
				synctest.Wait()
				storetest.WantCount(t, table, store.Train, want)
				if t.Failed() {
					t.Fatalf("lie %q: %s", lie, p.Log)
				}
			}
		})
	}
}

// lineageDesk counts the requests for the lineage of releases.
type lineageDesk struct {
	choirv1.UnimplementedLineageServer
	asked atomic.Int32
}

func (d *lineageDesk) Learnt(
	context.Context, *choirv1.LearntRequest,
) (*choirv1.LearntReply, error) {
	d.asked.Add(1)
	return &choirv1.LearntReply{}, nil
}

func TestShowAsksACoordinatorWhetherOrNotItFindsRows(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		p, desk := newTestFederation(t, "test"), &lineageDesk{}
		p.Coordinator("c1",
			&fedtest.Service{Register: func(r *grpc.Server) { choirv1.RegisterLineageServer(r, desk) }})
		n := p.node(t.TempDir(), nil, "c1")
		fedtest.Customers(t, n.tables, 1)
		for id, rows := range map[string]int{"1": 1, "2": 0} {
			o := fedtest.Must(n.ShowOwner(t.Context(), id))
			if calls := desk.asked.Swap(0); o.Count() != rows || calls != 1 {
				t.Errorf("customer %s: %d rows, %d calls", id, o.Count(), calls)
			}
		}
	})
}
