package coordinator

import (
	"context"
	"crypto/ed25519"
	"errors"
	"fmt"
	"maps"
	"net"
	"slices"
	"strings"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"choir.example/coordinator/internal/cluster"
	"choir.example/coordinator/internal/fixture"
	"choir.example/coordinator/internal/tasks"
	"choir.example/internal/state"
	"choir.example/internal/testutil/tier"
	"choir.example/privacy/audit"
	"choir.example/privacy/seal"
	choirv1 "choir.example/proto/choir/v1"

	"google.golang.org/grpc"
	"google.golang.org/grpc/credentials/insecure"
	"google.golang.org/grpc/test/bufconn"
)

// finish completes every task of a job with one training round at the leader, and waits until the
// job's release is published.
func (f *testFederation) finish(nodes []*testNode) {
	f.t.Helper()
	leader := f.leader()
	for range 3 { // statistics, training, evaluation
		for i, task := range f.tasks(nodes) {
			nodes[i].answer(leader, task, 1)
		}
	}
	for _, v := range f.voters {
		f.wait(v.Name, "released", func(s *state.State) bool { return len(s.Releases["toy"]) > 0 })
	}
}

// proved fetches a release and its proof from one coordinator, and verifies the proof against the
// roster that the same coordinator sent.
func (n *testNode) proved(coordinator string) *audit.Released {
	n.f.t.Helper()
	reply, err := n.at(coordinator).Poll(n.f.ctx(), &choirv1.PollRequest{WaitMs: 500})
	if err != nil {
		n.f.t.Fatal(err)
	}
	for reply.Roster == nil { // the roster may arrive in a later poll
		if reply, err = n.at(coordinator).Poll(n.f.ctx(),
			&choirv1.PollRequest{WaitMs: 500, Versions: map[string]uint64{"toy": 1}}); err != nil {
			n.f.t.Fatal(err)
		}
	}
	roster, err := audit.DecodeRoster(reply.Roster)
	if err == nil {
		err = roster.Verify(n.f.root.Certificate(), time.Now())
	}
	if err != nil {
		n.f.t.Fatal(err)
	}
	rel, err := n.at(coordinator).GetRelease(n.f.ctx(), &choirv1.ReleaseRequest{Model: "toy"})
	if err != nil {
		n.f.t.Fatal(err)
	}
	proof, err := audit.DecodeProof(rel.Proof)
	if err != nil {
		n.f.t.Fatalf("%s: %v", coordinator, err)
	}
	record, err := proof.Verify(roster, n.f.root.Certificate(), time.Now())
	if err != nil {
		n.f.t.Fatalf("%s: %v", coordinator, err)
	}
	return record.(*audit.Released)
}

// Every coordinator can prove the committed release to nodes: the leader, the followers, and a
// coordinator that was down when the release was published.
func TestEveryCoordinatorProvesTheRelease(t *testing.T) {
	tier.Long.Require(t)
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		f := startFederation(t, 3)
		nodes := f.enrol("n1", "n2")
		f.submit(testJob(t, 1))
		f.finish(nodes)
		want := f.member("c1").replica.State().Releases["toy"][0]
		check := func(coordinator string) {
			t.Helper()
			got := nodes[0].proved(coordinator)
			if got.Model != "toy" || got.Version != 1 || len(got.Variants) != len(want.Variants) {
				t.Errorf("%s proves %+v", coordinator, got)
			}
			for i, v := range got.Variants {
				if v.Blob != want.Variants[i].Blob || v.Published != want.Variants[i].Published {
					t.Errorf("%s proves variant %+v, committed is %+v", coordinator, v, want.Variants[i])
				}
			}
		}
		for _, v := range f.voters {
			check(v.Name)
		}
		f.restart(f.kill("c3"))
		f.wait("c3", "caught up", func(s *state.State) bool { return len(s.Releases["toy"]) > 0 })
		check("c3")

		ended, cancel := context.WithCancel(t.Context())
		cancel()
		service := nodesService{Coordinator: f.member("c1").Coordinator}
		if p := service.proof(ended, "toy", 2); p != nil {
			t.Error("a release is proved that does not exist")
		}
	})
}

// signingPeer is a fake peer whose response to SignHead is chosen by the test.
type signingPeer struct {
	choirv1.UnimplementedPeersServer
	sign func(ctx context.Context, h audit.Head) ([]byte, error)
}

func (p *signingPeer) SignHead(
	ctx context.Context, r *choirv1.SignHeadRequest,
) (*choirv1.SignHeadReply, error) {
	sig, err := p.sign(ctx, audit.Head{Cluster: "shop", Size: r.Size, Root: [32]byte(r.Root)})
	return &choirv1.SignHeadReply{Signature: &choirv1.Signature{Signature: sig}}, err
}

// heads returns a minimal coordinator c1, which only asks its peers to sign log heads, and its
// state.
func heads(
	t *testing.T, peers map[string]*signingPeer,
) (*attester, *state.State, map[string]*seal.Credential) {
	t.Helper()
	names := append([]string{"c1"}, slices.Sorted(maps.Keys(peers))...)
	_, creds := fixture.Credentials(t, names...)
	wires := map[string]*bufconn.Listener{}
	for name, p := range peers {
		l, server := bufconn.Listen(1<<16), grpc.NewServer()
		wires[name] = l
		choirv1.RegisterPeersServer(server, p)
		var wg sync.WaitGroup
		wg.Go(func() { _ = server.Serve(l) })
		t.Cleanup(func() { server.Stop(); wg.Wait() })
	}
	c := &attester{name: "c1", log: fixture.DiscardLogger(),
		key: func() ed25519.PrivateKey { return creds["c1"].Key }}
	c.peers = cluster.NewPeers("c1", func(name, _ string) (*grpc.ClientConn, error) {
		return grpc.NewClient("passthrough:///"+name,
			grpc.WithTransportCredentials(insecure.NewCredentials()),
			grpc.WithContextDialer(func(ctx context.Context, _ string) (net.Conn,
				error) {
				return wires[name].DialContext(ctx)
			}))
	}, new(tasks.Group).Spawn)
	t.Cleanup(c.peers.Close)
	s := state.New()
	s.Cluster, s.Log = "shop", s.Log.Append([]byte("record"))
	for _, name := range names {
		s.Coordinators = append(s.Coordinators,
			state.Coordinator{Name: name, Address: name, Chain: creds[name].Chain})
	}
	return c, s, creds
}

// A log head contains only valid signatures. One malicious peer cannot corrupt it, and an
// unresponsive peer causes no delay once enough peers have signed.
func TestHeadsAreGathered(t *testing.T) {
	var creds map[string]*seal.Credential
	as := func(name string) *signingPeer {
		return &signingPeer{sign: func(_ context.Context, h audit.Head) ([]byte, error) {
			return seal.Sign(creds[name].Key, audit.DomainHead, h.Message()), nil
		}}
	}
	silent := &signingPeer{sign: func(ctx context.Context, _ audit.Head) ([]byte,
		error) {
		<-ctx.Done()
		return nil, ctx.Err()
	}}
	unwilling := &signingPeer{sign: func(context.Context, audit.Head) ([]byte, error) {
		return nil,
			errors.New("another root")
	}}
	for _, c := range []struct {
		name   string
		peers  map[string]*signingPeer
		enough int
		want   string // the signers
		err    string
	}{
		{"all", map[string]*signingPeer{"c2": as("c2"), "c3": as("c3")}, 3, "[c1 c2 c3]", ""},
		{"a liar", map[string]*signingPeer{"c2": as("c1"), "c3": as("c3")}, 3, "[c1 c3]", ""},
		{"a silent one", map[string]*signingPeer{"c2": silent, "c3": as("c3")}, 2, "[c1 c3]", ""},
		{"liars only", map[string]*signingPeer{"c2": as("c3"), "c3": as("c1")}, 2, "[]",
			"only 1 of 3 coordinators signed the log head, but 2 are required: c.: signature is invalid"},
		{"nobody willing", map[string]*signingPeer{"c2": unwilling, "c3": unwilling}, 2, "[]",
			"another root"},
	} {
		synctest.Test(t, func(t *testing.T) {
			t.Log(c.name)
			var co *attester
			var s *state.State
			co, s, creds = heads(t, c.peers)
			start := time.Now()
			h, err := co.signedHead(t.Context(), s, c.enough)
			if err == nil && time.Since(start) >= cluster.PeerTimeout {
				t.Error("it waited for all")
			}
			if text := fmt.Sprint(err); c.err == "" && err != nil ||
				!strings.Contains(strings.ReplaceAll(strings.ReplaceAll(text, "c2:", "c.:"), "c3:", "c.:"),
					c.err) {
				t.Errorf("%v, want %q", err, c.err)
			}
			var signers []string
			for _, sig := range h.Signatures {
				signers = append(signers, sig.Signer)
				key, err := keyOf(creds[sig.Signer].Chain)
				if err != nil || !seal.Verify(key, audit.DomainHead, h.Message(), sig.Signature) {
					t.Errorf("signature of %s does not verify, %v", sig.Signer, err)
				}
			}
			if fmt.Sprint(signers) != c.want {
				t.Errorf("signed by %v, want %s", signers, c.want)
			}
		})
	}
}
