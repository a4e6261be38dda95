package fedtest

import (
	"context"
	"strings"
	"time"

	"choir.example/privacy/audit"
	"choir.example/privacy/seal"
	choirv1 "choir.example/proto/choir/v1"

	"google.golang.org/grpc"
	"google.golang.org/grpc/credentials"
	"google.golang.org/grpc/test/bufconn"
)

// RosterOf returns an encoded roster of members, signed by the named signers.
func RosterOf(version uint64, members map[string]*seal.Credential, signers ...string) []byte {
	r := audit.Roster{Cluster: "test", Version: version}
	for _, name := range []string{"c1", "c2", "c3", "c4", "c5"} {
		if c, ok := members[name]; ok {
			r.Coordinators = append(r.Coordinators,
				audit.Coordinator{Name: name, Address: name, Chain: c.Chain})
		}
	}
	for _, name := range signers {
		r.Signatures = append(r.Signatures, r.Sign(name, members[name].Key))
	}
	return r.Encode()
}

// RosterServer is a mock coordinator that serves a chain of rosters, together with its current
// time, which it signs.
type RosterServer struct {
	choirv1.UnimplementedRostersServer
	Cred       *seal.Credential
	Chain      []*choirv1.RosterLink
	Off        time.Duration // offset added to the server's clock
	OtherNonce bool
}

func (w *RosterServer) CatchUp(
	_ context.Context, req *choirv1.CatchUpRequest,
) (*choirv1.CatchUpReply, error) {
	if w.OtherNonce {
		req.Nonce[0]++
	}
	now := time.Now().Add(w.Off).UnixMilli()
	return &choirv1.CatchUpReply{Chain: w.Chain, TimeMs: now,
		TimeSignature: seal.SignTime(w.Cred.Key, req.Nonce, now)}, nil
}

func (w *RosterServer) poll(
	ctx context.Context, req *choirv1.PollRequest,
) (*choirv1.PollReply, error) {
	last := w.Chain[len(w.Chain)-1].Roster
	if DecodedRoster(last).Version > req.Roster {
		return &choirv1.PollReply{Roster: last}, nil
	}
	return Hold(ctx, req)
}

// ServeRosters starts the mock coordinator w at the given address. It stops when the test ends.
func (p *Federation) ServeRosters(address string, w *RosterServer) {
	config := seal.ServerTLS(w.Cred, seal.LineageFrom(p.Root.Certificate()), time.Now, []string{"h2"},
		func(seal.Identity) error { return nil })
	server, l := grpc.NewServer(grpc.Creds(credentials.NewTLS(config))), bufconn.Listen(1<<16)
	choirv1.RegisterRostersServer(server, w)
	choirv1.RegisterNodesServer(server, &Service{OnPoll: w.poll})
	p.mu.Lock()
	p.wire[address] = l
	p.mu.Unlock()
	go func() { _ = server.Serve(l) }()
	p.T.Cleanup(server.Stop)
}

// coordinatorCreds maps coordinator names to credentials.
type coordinatorCreds map[string]*seal.Credential

func (p *Federation) CoordinatorCreds() coordinatorCreds {
	c := coordinatorCreds{}
	for name := range strings.FieldsSeq("c1 c2 c3 c4 c5") {
		c[name] = p.Certify(seal.RoleCoordinator, name)
	}
	return c
}

// Link returns one element of a chain of rosters: a roster of the space-separated members, signed
// by all of them.
func (c coordinatorCreds) Link(version uint64, members string) *choirv1.RosterLink {
	some := coordinatorCreds{}
	for name := range strings.FieldsSeq(members) {
		some[name] = c[name]
	}
	return &choirv1.RosterLink{Roster: RosterOf(version, some, strings.Fields(members)...)}
}

// DecodedRoster decodes a roster and panics if it is invalid.
func DecodedRoster(b []byte) audit.Roster {
	r, err := audit.DecodeRoster(b)
	if err != nil {
		panic(err)
	}
	return r
}
