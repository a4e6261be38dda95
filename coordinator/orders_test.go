package coordinator

import (
	"cmp"
	"fmt"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"choir.example/internal/protocol"
	"choir.example/internal/state"
	"choir.example/privacy/audit"
	"choir.example/privacy/seal"
	choirv1 "choir.example/proto/choir/v1"
)

func recallOf(rel state.Release, by *seal.Credential, at time.Time) *audit.Order {
	o := &audit.Order{Cluster: "test", Number: 1, Action: audit.OrderRecall, Reason: "why",
		Model: rel.Model, Version: rel.Version, Job: rel.Job, Blobs: rel.Blobs(), By: "ada",
		TimeMS: at.UnixMilli()}
	o.Sign(by)
	return o
}

func (f *testFederation) give(o *audit.Order, by *seal.Credential) error {
	_, err := choirv1.NewOrdersClient(f.connect("c1", by)).Give(f.ctx(),
		&choirv1.GiveOrderRequest{Record: audit.Encode(o)})
	return err
}

func (f *testFederation) checkBundle() {
	f.t.Helper()
	if r := audit.Verify(f.bundle(), f.root.Fingerprint(), time.Now()); !r.OK {
		f.t.Errorf("%+v", r.Checks)
	}
}

// Every coordinator can prove an order. Confirmations enter the log in batches. A malicious
// coordinator cannot get a forged order or confirmation accepted by the others.
func TestOrdersWithALyingCoordinator(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		f := startFederation(t, 3)
		rel, nodes, liar := f.released(), f.enrol("b", "c", "d", "e", "f", "g"), f.member("c2")
		ada, gone := f.certify(seal.RoleOperator, "ada"), f.certify(seal.RoleOperator, "ada")
		if _, err := f.operators().RevokePerson(f.ctx(),
			&choirv1.RevokePersonRequest{Fingerprint: seal.Fingerprint(gone.Chain[0])}); err != nil {
			t.Fatal(err)
		}
		for want, o := range map[string]*audit.Order{
			"was revoked":            recallOf(rel, gone, time.Now()),
			"which was issued to c2": recallOf(rel, liar.certificates.Load().credential, time.Now()),
			"more than an hour":      recallOf(rel, ada, time.Now().Add(2*time.Hour)),
		} {
			err := liar.proposer.Commit(f.asOperator(), &choirv1.Command{Body: &choirv1.Command_GiveOrder{
				GiveOrder: &choirv1.GiveOrder{Record: audit.Encode(o), TimeMs: time.Now().UnixMilli()}}}, nil)
			if err == nil || !strings.Contains(err.Error(), want) {
				t.Errorf("%v, want %q", err, want)
			}
		}
		o := recallOf(rel, ada, time.Now())
		if err := f.give(o, ada); err != nil {
			t.Fatal(err)
		}
		time.Sleep(time.Second)
		before := liar.replica.State().Log.Size()
		for i, n := range nodes {
			c := audit.Confirmation{Node: n.name, Order: 1, Outcome: audit.OutcomeDone, TimeMS: 1}
			c.Sign(o.Digest(), n.cred.Key)
			reply, err := choirv1.NewOrdersClient(f.connect(f.voters[i%3].Name, n.cred)).Sync(f.ctx(),
				&choirv1.SyncOrdersRequest{Confirmations: [][]byte{c.Encode(), c.Encode()}})
			if p, _ := audit.DecodeProof(append(reply.GetOrders(), nil)[0].GetProof()); err != nil ||
				len(p.Head.Signatures) < 2 {
				t.Errorf("%v, %v", reply, err)
			}
		}
		forged := audit.Confirmation{Node: "a", Order: 1, Outcome: audit.OutcomeDone, TimeMS: 1}
		forged.Sign(o.Digest(), nodes[0].cred.Key)
		liar.confirmations.put([]audit.Confirmation{forged})
		time.Sleep(10 * time.Second)
		for _, v := range f.voters {
			c := f.member(v.Name)
			s := c.replica.State()
			if got := fmt.Sprint(s.Orders[0].Outstanding()); got != "[a]" || s.Log.Size() > before+3 ||
				c.blobs.Has(rel.Variants[0].Blob) {
				t.Errorf("%s: outstanding %s after %d records, or it has the model", v.Name, got,
					s.Log.Size()-before)
			}
		}
		snapshot, _ := liar.replica.State().Encode()
		if s, err := state.Decode(snapshot); err != nil || s.Orders[0].Order.Digest() != o.Digest() {
			t.Errorf("a snapshot loses the order: %v", err)
		}
		f.checkBundle()
	})
}

// A job ends if its training reproduces a recalled model.
func TestRecalledModelIsNotTrainedAgain(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		f := startFederation(t, 1)
		node, ada := f.enrol("a")[0], f.certify(seal.RoleOperator, "ada")
		train := func(name string, rounds int) *state.State {
			spec := testJob(t, 1)
			spec.Name = name
			f.submit(spec)
			for range rounds {
				task := node.poll("c1")
				p := node.payload(task, 1000)
				for i := range p.Evaluations {
					p.Evaluations[i] = graded(true)
				}
				node.deliver("c1", task, p)
			}
			return f.wait("c1", "its end", func(s *state.State) bool { return s.Jobs[name].Ended() })
		}
		if err := f.give(recallOf(train("job", 3).Releases["toy"][0], ada, time.Now()), ada); err != nil {
			t.Fatal(err)
		}
		if s := train("twin", 2); !strings.Contains(s.Jobs["twin"].Reason, "ada recalled release 1") {
			t.Errorf("%+v", s.Jobs["twin"])
		}
		f.checkBundle()
	})
}

// After a recall, each node is offered the newest model that its protocol version can read.
func TestRecallMovesOlderNodes(t *testing.T) {
	const old, now = protocol.Floor, protocol.Current
	for _, c := range []struct {
		name      string
		protocols []uint32 // protocols of releases 1, 2, ...
		recall    uint64
		speaks    []uint32 // protocols of the nodes
		want      string   // for each node, the release whose model it is offered, or 0 for none
	}{
		{"all read the replacement", []uint32{old, old}, 2, []uint32{old, now}, "[1 1] 3 releases"},
		{"the replacement is too new", []uint32{old, now, old}, 3, []uint32{old, now},
			"[1 2] 5 releases"},
		{"the successor is too new", []uint32{old, old, now}, 2, []uint32{old, now}, "[1 3] 5 releases"},
		{"no node is older", []uint32{old, old, now}, 2, []uint32{now}, "[3] 3 releases"},
		{"only newer nodes had it", []uint32{old, now, now}, 2, []uint32{old, now}, "[1 3] 3 releases"},
		{"nothing is old enough", []uint32{now, old}, 2, []uint32{old, now}, "[0 1] 3 releases"},
	} {
		t.Run(c.name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				f := startFederation(t, 1)
				f.releaseFor(c.protocols)
				var nodes []*testNode
				for i, speaks := range c.speaks {
					nodes = append(nodes, f.enrol(fmt.Sprint("n", i))...)
					nodes[i].speaks = speaks
					nodes[i].offered()
				}
				rel, _ := f.member("c1").replica.State().Release("toy", c.recall)
				ada := f.certify(seal.RoleOperator, "ada")
				if err := f.give(recallOf(rel, ada, time.Now()), ada); err != nil {
					t.Fatal(err)
				}
				s := f.member("c1").replica.State()
				var got []uint64
				for _, n := range nodes {
					got = append(got, n.offered())
				}
				if text := fmt.Sprint(got, len(s.Releases["toy"]), " releases"); text != c.want {
					t.Errorf("%s, want %s", text, c.want)
				}
				list, err := choirv1.NewOrdersClient(f.connect("c1", ada)).List(f.ctx(),
					&choirv1.ListOrdersRequest{})
				if err != nil || len(list.Orders[0].Outstanding) != 1+len(nodes) {
					t.Errorf("%v, %v: want all nodes outstanding", list, err)
				}
				f.checkBundle()
			})
		})
	}
}

// releaseFor creates one release of the model "toy" for each protocol, each with different
// parameters.
func (f *testFederation) releaseFor(protocols []uint32) {
	node := f.enrol("a")[0]
	node.speaks = protocol.Current
	for i, speaks := range protocols {
		spec := testJob(f.t, 1)
		spec.Name = fmt.Sprint("job", i)
		spec.Protocol = speaks
		f.submit(spec)
		for range 3 {
			task := node.poll("c1")
			p := node.payload(task, int32(1000+i))
			for i := range p.Evaluations {
				p.Evaluations[i] = graded(true)
			}
			node.deliver("c1", task, p)
		}
		f.wait("c1", "a release", func(s *state.State) bool { return len(s.Releases["toy"]) > i })
	}
}

// offered polls, and returns the release whose model the node is offered, or 0.
func (n *testNode) offered() uint64 {
	req := &choirv1.PollRequest{Roster: 1, Protocol: n.speaks}
	reply, err := n.at("c1").Poll(n.f.ctx(), req)
	if err != nil {
		n.f.t.Fatal(err)
	}
	if len(reply.Releases) == 0 {
		return 0
	}
	r, _ := n.f.member("c1").replica.State().Release("toy", reply.Releases[0].Version)
	return cmp.Or(r.From, r.Version)
}
