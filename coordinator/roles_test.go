package coordinator

import (
	"context"
	"crypto/ed25519"
	"crypto/rand"
	"crypto/tls"
	"errors"
	"io"
	"maps"
	"slices"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"choir.example/coordinator/internal/cluster"
	"choir.example/privacy/seal"
	choirv1 "choir.example/proto/choir/v1"

	"google.golang.org/grpc"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"
	"google.golang.org/protobuf/types/known/emptypb"
)

// mayCall lists the roles that may call each service's methods. It is deliberately independent of
// the role table.
var mayCall = map[string][]seal.Role{
	"choir.v1.Enrolment": {seal.RoleNone, seal.RoleNode},
	"choir.v1.Nodes":     {seal.RoleNode},
	"choir.v1.Operators": {seal.RoleOperator},
	"choir.v1.Upkeep":    {seal.RoleOperator},
	"choir.v1.Rollouts":  {seal.RoleOperator},
	"choir.v1.Encoders":  {seal.RoleOperator},
	"choir.v1.Orders":    {seal.RoleOperator, seal.RoleOfficer},
	"choir.v1.Queries":   {seal.RoleOperator},
	"choir.v1.Officers":  {seal.RoleOfficer},
	"choir.v1.Peers":     {seal.RoleCoordinator},
	"choir.v1.Masking":   {seal.RoleNode},
	"choir.v1.Heads":     {seal.RoleNode},
	"choir.v1.Lineage":   {seal.RoleNode},
	"choir.v1.Relays":    {seal.RoleCoordinator},

	"choir.v1.Replacements": {seal.RoleNode},
	"choir.v1.Successions":  {seal.RoleNode},
	"choir.v1.TableOffers":  {seal.RoleNode},
	"choir.v1.Rosters":      {seal.RoleNone},
	"choir.v1.Restorations": {seal.RoleNone}, // callers with an accepted certificate do not need this
	"choir.v1.Moves":        {seal.RoleNone},
	"choir.v1.Withdrawals":  {seal.RoleNone},
	"choir.v1.Monitoring":   {seal.RoleOperator, seal.RoleOfficer, seal.RoleAuditor},
}

// mayCallAlone holds the methods that differ from the rest of their service.
var mayCallAlone = map[string][]seal.Role{
	// A caller with a certificate already has an identity.
	"/choir.v1.Enrolment/Join": {seal.RoleNone},
	// callers with an accepted certificate do not need this
	"/choir.v1.Enrolment/Membership": {seal.RoleNone},

	"/choir.v1.Operators/CreateToken": {seal.RoleOperator, seal.RoleEnroller},

	"/choir.v1.Queries/GetAnswer": {seal.RoleOperator, seal.RoleOfficer},

	// Methods that read-only roles may call.
	"/choir.v1.Orders/List":            {seal.RoleOperator, seal.RoleOfficer, seal.RoleAuditor},
	"/choir.v1.Orders/Sync":            {seal.RoleNone, seal.RoleNode},
	"/choir.v1.Officers/GetPolicy":     {seal.RoleOperator, seal.RoleOfficer, seal.RoleAuditor},
	"/choir.v1.Operators/GetBundle":    {seal.RoleOperator, seal.RoleOfficer, seal.RoleAuditor},
	"/choir.v1.Operators/GetStatus":    {seal.RoleOperator, seal.RoleOfficer, seal.RoleAuditor},
	"/choir.v1.Operators/ListNodes":    {seal.RoleOperator, seal.RoleOfficer, seal.RoleAuditor},
	"/choir.v1.Operators/ListJobs":     {seal.RoleOperator, seal.RoleOfficer, seal.RoleAuditor},
	"/choir.v1.Operators/GetJob":       {seal.RoleOperator, seal.RoleOfficer, seal.RoleAuditor},
	"/choir.v1.Operators/WatchJob":     {seal.RoleOperator, seal.RoleOfficer, seal.RoleAuditor},
	"/choir.v1.Operators/ListReleases": {seal.RoleOperator, seal.RoleOfficer, seal.RoleAuditor},
	"/choir.v1.Operators/GetRelease":   {seal.RoleOperator, seal.RoleOfficer, seal.RoleAuditor},
}

// may returns the roles that may call the method.
func (r servedRPC) may() []seal.Role {
	if alone, ok := mayCallAlone[r.full()]; ok {
		return alone
	}
	return mayCall[r.service]
}

// servedRPC is a method that is registered with the running server.
type servedRPC struct {
	service, method string
	stream          grpc.StreamDesc
}

func (r servedRPC) full() string { return "/" + r.service + "/" + r.method }

// served lists the methods that a coordinator's server provides.
func served(c *Coordinator) (out []servedRPC) {
	info := c.server().GetServiceInfo()
	for _, service := range slices.Sorted(maps.Keys(info)) {
		for _, m := range info[service].Methods {
			out = append(out,
				servedRPC{service, m.Name,
					grpc.StreamDesc{ClientStreams: m.IsClientStream, ServerStreams: m.IsServerStream}})
		}
	}
	return out
}

// call calls the method with an empty message. Only authorisation matters here, not the handler's
// result.
func (r servedRPC) call(ctx context.Context, conn *grpc.ClientConn) error {
	if !r.stream.ClientStreams && !r.stream.ServerStreams {
		return conn.Invoke(ctx, r.full(), &emptypb.Empty{}, &emptypb.Empty{})
	}
	s, err := conn.NewStream(ctx, &r.stream, r.full())
	if err != nil {
		return err
	}
	if err := s.SendMsg(&emptypb.Empty{}); err != nil && !errors.Is(err, io.EOF) {
		return err
	}
	if err := s.CloseSend(); err != nil {
		return err
	}
	if err := s.RecvMsg(&emptypb.Empty{}); !errors.Is(err, io.EOF) {
		return err
	}
	return nil
}

// mayConnect is like mayCall, for the protocols other than gRPC.
var mayConnect = map[string][]seal.Role{
	cluster.ProtoRaft:   {seal.RoleCoordinator},
	cluster.ProtoGossip: {seal.RoleCoordinator},
	cluster.ProtoHTTP:   {seal.RoleOperator, seal.RoleOfficer, seal.RoleAuditor},
}

// greetings holds, for each protocol, initial bytes that make its handler respond: an HTTP/2
// preface, an empty AppendEntries, a memberlist stream ping and an HTTP request.
var greetings = map[string]string{
	cluster.ProtoGRPC:   "PRI * HTTP/2.0\r\n\r\nSM\r\n\r\n\x00\x00\x00\x04\x00\x00\x00\x00\x00",
	cluster.ProtoRaft:   "\x00\x80",
	cluster.ProtoGossip: "s\x00\x81\xa5SeqNo\x07",
	cluster.ProtoHTTP:   "GET /style.css HTTP/1.1\r\nHost: console\r\n\r\n",
}

// knock opens a connection and sends the protocol's greeting. It returns nil if the handler
// responded.
func (f *testFederation) knock(name, proto string, cred *seal.Credential) error {
	f.t.Helper()
	return f.shake(name, proto, cred, greetings[proto])
}

// listen opens a connection and reads from it. A rejected caller receives a TLS alert.
func (f *testFederation) listen(name string, cred *seal.Credential) error {
	f.t.Helper()
	return f.shake(name, cluster.ProtoGRPC, cred, "")
}

func (f *testFederation) shake(name, proto string, cred *seal.Credential, greeting string) error {
	f.t.Helper()
	conn, err := f.place.Dial(f.ctx(), f.member(name).cfg.Address)
	if err != nil {
		f.t.Fatal(err)
	}
	defer conn.Close()
	if err := conn.SetDeadline(time.Now().Add(20 * time.Second)); err != nil {
		f.t.Fatal(err)
	}
	tc := tls.Client(conn, seal.ClientTLS(cred, f.root.Certificate(), time.Now, proto, nil))
	if err := tc.Handshake(); err != nil {
		return err
	}
	if _, err := io.WriteString(tc, greeting); err != nil {
		return err
	}
	_, err = io.ReadFull(tc, make([]byte, 1))
	return err
}

// person is an identity that tries to connect.
type person struct {
	who  string
	cred *seal.Credential
	role seal.Role
}

// people returns the identities that a coordinator accepts, with their roles, and those that it
// rejects during the handshake.
func (f *testFederation) people() (welcome, strangers []person) {
	f.t.Helper()
	node := f.enrol("a")[0].cred
	member := f.member("c1").deps
	foreign, err := seal.NewRoot("test", time.Now(), rand.Reader)
	if err != nil {
		f.t.Fatal(err)
	}
	another := &testFederation{t: f.t, root: foreign}
	welcome = []person{
		{"no certificate", nil, seal.RoleNone},
		{"node", node, seal.RoleNode},
		{"operator", f.operator, seal.RoleOperator},
		{"coordinator", member.Credential, seal.RoleCoordinator},
		{"officer", f.certify(seal.RoleOfficer, "olga"), seal.RoleOfficer},
		{"auditor", f.certify(seal.RoleAuditor, "ada"), seal.RoleAuditor},
		{"enroller", f.certify(seal.RoleEnroller, "app"), seal.RoleEnroller},
	}
	strangers = []person{
		{"coordinator that is no voter", f.certify(seal.RoleCoordinator, "c9"), seal.RoleCoordinator},
		{"coordinator with a voter's name and another key", f.certify(seal.RoleCoordinator, "c1"),
			seal.RoleCoordinator},
		{"node that never enrolled", f.certifyNode("ghost", time.Now(), time.Hour), seal.RoleNode},
		{"node with an enrolled name and another key", f.certifyNode("a", time.Now(), time.Hour),
			seal.RoleNode},
		{"operator under a foreign root", another.certify(seal.RoleOperator, "operator"),
			seal.RoleOperator},
		{"coordinator under a foreign root", another.certify(seal.RoleCoordinator, "c1"),
			seal.RoleCoordinator},
		{"operator, expired", f.certifyFor(seal.RoleOperator, "operator", time.Now().Add(-2*time.Hour),
			time.Hour), seal.RoleOperator},
		{"operator, not valid yet", f.certifyFor(seal.RoleOperator, "operator", time.Now().Add(time.Hour),
			time.Hour), seal.RoleOperator},
		{"node, expired", f.recertify(node, "a", time.Now().Add(-2*time.Hour)), seal.RoleNode},
		{"operator whose key is another", &seal.Credential{Chain: f.operator.Chain, Key: node.Key},
			seal.RoleOperator},
	}
	return welcome, strangers
}

// certifyFor is like certify but with the given validity period.
func (f *testFederation) certifyFor(
	role seal.Role, name string, from time.Time, life time.Duration,
) *seal.Credential {
	f.t.Helper()
	cred := f.certify(role, name)
	chain, err := f.root.Certify(role, name, cred.Key.Public().(ed25519.PublicKey), from, life)
	if err != nil {
		f.t.Fatal(err)
	}
	return &seal.Credential{Chain: chain, Key: cred.Key}
}

// certifyNode returns a node certificate from c1's issuer for a key that was never enrolled.
func (f *testFederation) certifyNode(
	name string, from time.Time, life time.Duration,
) *seal.Credential {
	f.t.Helper()
	key, err := seal.NewKey(rand.Reader)
	if err != nil {
		f.t.Fatal(err)
	}
	chain, err := f.member("c1").deps.Issuer.CertifyNode(name, key.Public().(ed25519.PublicKey), from,
		life)
	if err != nil {
		f.t.Fatal(err)
	}
	return &seal.Credential{Chain: chain, Key: key}
}

// recertify returns a new certificate for an enrolled node's key, valid for one hour from the given
// time.
func (f *testFederation) recertify(
	cred *seal.Credential, name string, from time.Time,
) *seal.Credential {
	f.t.Helper()
	chain, err := f.member("c1").deps.Issuer.CertifyNode(name, cred.Key.Public().(ed25519.PublicKey),
		from, time.Hour)
	if err != nil {
		f.t.Fatal(err)
	}
	return &seal.Credential{Chain: chain, Key: cred.Key}
}

// Every RPC has a row in the role table. The only other rows are for the protocols other than gRPC.
func TestRoleTableIsComplete(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		f := startFederation(t, 1)
		rows := slices.Collect(maps.Keys(mayConnect))
		for _, r := range served(f.member("c1").Coordinator) {
			rows = append(rows, r.full())
			if want := r.may(); len(want) == 0 || !slices.Equal(calls[r.full()].roles, want) {
				t.Errorf("%s may be called by %q, want %q", r.full(), calls[r.full()].roles, want)
			}
		}
		services := choirv1.File_choir_v1_choir_proto.Services()
		for i := range services.Len() {
			methods := services.Get(i).Methods()
			for k := range methods.Len() {
				m := methods.Get(k)
				full := "/" + string(services.Get(i).FullName()) + "/" + string(m.Name())
				if !slices.Contains(rows, full) {
					t.Errorf("%s is in the protocol, but nobody serves it", full)
				}
			}
		}
		slices.Sort(rows)
		if table := slices.Sorted(maps.Keys(calls)); !slices.Equal(table, rows) {
			t.Errorf("the role table has the rows %q, want %q", table, rows)
		}
	})
}

// The test tries every row of the role table with every identity, over TLS, against a running
// coordinator.
func TestRoles(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		f := startFederation(t, 1)
		welcome, strangers := f.people()
		for _, p := range welcome {
			t.Log("caller:", p.who)
			for proto, may := range mayConnect {
				if err := f.knock("c1", proto, p.cred); (err == nil) != slices.Contains(may, p.role) {
					t.Errorf("%s: %v", proto, err)
				}
			}
			if err := f.knock("c1", cluster.ProtoGRPC, p.cred); err != nil {
				t.Fatalf("%s: %v", cluster.ProtoGRPC, err)
			}
			conn := f.connect("c1", p.cred)
			for _, r := range served(f.member("c1").Coordinator) {
				err := r.call(f.ctx(), conn)
				code, text := status.Code(err), status.Convert(err).Message()
				switch may := slices.Contains(r.may(), p.role); {
				case may && (code == codes.PermissionDenied || code == codes.Unauthenticated ||
					code == codes.Unimplemented || code == codes.DeadlineExceeded):
					t.Errorf("%s is refused: %v", r.full(), err)
				case !may && (code != codes.PermissionDenied ||
					!strings.HasSuffix(text, " may not call "+r.full())):
					t.Errorf("%s is not refused as it should be: %v", r.full(), err)
				}
			}
		}
		for _, p := range strangers {
			t.Log("caller:", p.who)
			for proto := range greetings {
				if err := f.knock("c1", proto, p.cred); err == nil {
					t.Errorf("%s: let in", proto)
				}
			}
			conn := f.connect("c1", p.cred)
			for _, r := range served(f.member("c1").Coordinator) {
				if err := r.call(f.ctx(), conn); status.Code(err) != codes.Unavailable {
					t.Errorf("%s: %v", r.full(), err)
				}
			}
		}
	})
}

// No role may use a method or protocol that is missing from the table.
func TestNoRowNoRole(t *testing.T) {
	for _, what := range []string{"/choir.v1.Nodes/Dance", "choir-dance", ""} {
		for _, role := range seal.Roles() {
			if allowed(what, role) {
				t.Errorf("%q may use %q", role, what)
			}
		}
	}
}

// A certificate is rejected as soon as it expires, even on a connection that is already open.
func TestExpiryOnAnOpenConnection(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		f := startFederation(t, 1)
		const life = 2 * time.Second
		operator := choirv1.NewOperatorsClient(f.connect("c1",
			f.certifyFor(seal.RoleOperator, "brief", time.Now(), life)))
		if _, err := operator.GetStatus(f.ctx(), &choirv1.StatusRequest{}); err != nil {
			t.Fatal(err)
		}
		var err error
		f.eventually("the certificate has expired", func() bool {
			_, err = operator.GetStatus(f.ctx(), &choirv1.StatusRequest{})
			return err != nil
		})
		if status.Code(err) != codes.Unauthenticated ||
			!strings.Contains(err.Error(), seal.ErrExpired.Error()) {
			t.Fatal(err)
		}
	})
}
