package node

import (
	"bytes"
	"context"
	"crypto/ed25519"
	"crypto/rand"
	"errors"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"choir.example/node/internal/fedtest"
	"choir.example/node/internal/identity"
	"choir.example/node/internal/nodetest"
	"choir.example/privacy/seal"
	choirv1 "choir.example/proto/choir/v1"

	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"
)

func configIn(dir string) Config {
	cfg := DefaultConfig()
	cfg.Name, cfg.Dir = "node-01", dir
	return cfg
}

func loadTestIdentity(t testing.TB, dir string) *identity.Identity {
	t.Helper()
	box, err := seal.OpenKeys(filepath.Join(dir, "keys"), rand.Reader)
	if err != nil {
		t.Fatal(err)
	}
	id, err := identity.Load(dir, box.Sub("identity"))
	if err != nil {
		t.Fatal(err)
	}
	return id
}

func TestEnrolMakesAMember(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		p, dir := newTestFederation(t, "test"), t.TempDir()
		p.Registrar("c2")
		if err := Enrol(t.Context(), configIn(dir), p.deps(), p.Token("c1", "c2")); err != nil {
			// Enrolment must succeed although c1 is down.
			t.Fatal(err)
		}
		id := loadTestIdentity(t, dir)
		who, err := seal.VerifyChain(id.Chain, p.Root.Certificate(), time.Now())
		if err != nil || who.Name != "node-01" || who.Role != seal.RoleNode ||
			!who.Key.Equal(fedtest.Public(id.Key)) || !id.Root.Equal(p.Root.Certificate()) {
			t.Errorf("certified as %v, %v", who, err)
		}
		for _, name := range []string{"identity", "keys/unseal.key", "keys/data.key"} {
			if info, err := os.Stat(filepath.Join(dir, name)); err != nil || info.Mode().Perm() != 0o600 {
				t.Errorf("%s: %v, %v", name, info, err)
			}
		}
		for path, body := range nodetest.ReadFiles(t, dir) {
			if bytes.Contains(body, id.Key.Seed()) {
				t.Errorf("%s holds the key in the clear", path)
			}
		}
		if err := Enrol(t.Context(), configIn(dir), p.deps(), p.Token("nowhere")); err != nil {
			t.Errorf("an enrolled node enrolled again: %v", err)
		}
		if p.Log.Count(`msg="node is enrolled"`) != 1 ||
			p.Log.Count("the token is used only to find newer coordinators") != 1 {
			t.Errorf("said:\n%s", p.Log)
		}
		if again := loadTestIdentity(t, dir); !again.Key.Equal(id.Key) || again.Addresses[0] != "c1" {
			t.Error("enrolling again changed the identity")
		}
	})
}

// A node waits while the coordinators are busy enrolling a whole fleet. It does not wait if its
// token is used up.
func TestEnrolWaitsItsTurn(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		p, start := newTestFederation(t, "test"), time.Now()
		p.Registrar("c1").Busy = 4
		if err := Enrol(t.Context(), configIn(t.TempDir()), p.deps(), p.Token("c1")); err != nil {
			t.Fatal(err)
		}
		if waited := time.Since(start); waited < 7*time.Second || waited > 30*time.Second ||
			p.Log.Count("busy enrolling other nodes") != 4 {
			t.Errorf("after %v:\n%s", waited, p.Log)
		}
		refusing := func(context.Context, *choirv1.EnrolRequest) (*choirv1.EnrolReply, error) {
			return nil, status.Error(codes.PermissionDenied, "it has admitted 500 nodes")
		}
		p.Coordinator("c2", &fedtest.Service{OnEnrol: refusing})
		p.Registrar("c3").Busy = 100
		nodetest.WantError(t, Enrol(t.Context(), configIn(t.TempDir()), p.deps(), p.Token("c3", "c2")),
			"it has admitted 500 nodes")
	})
}

// After a crash between creating the key and receiving the certificate, the node enrols with the
// same key.
func TestEnrolGoesOnAfterACrash(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		p, dir := newTestFederation(t, "test"), t.TempDir()
		r := p.Registrar("c1")
		r.Lose = 1
		token := p.Token("c1")
		err := Enrol(t.Context(), configIn(dir), p.deps(), token)
		nodetest.WantError(t, err, "enrol node-01", "c1", "the power failed")
		if strings.Contains(err.Error(), string(token.Secret)) ||
			strings.Contains(p.Log.String(), token.String()) {
			t.Error("the token's secret was told")
		}
		half := loadTestIdentity(t, dir)
		if len(half.Chain) != 0 {
			t.Error("certified before the certificate came")
		}
		_, err = New(configIn(dir), p.deps())
		nodetest.WantError(t, err, "not enrolled", "token")
		if err := Enrol(t.Context(), configIn(dir), p.deps(), token); err != nil {
			t.Fatal(err)
		}
		if whole := loadTestIdentity(t, dir); !whole.Key.Equal(half.Key) ||
			!bytes.Equal(r.Keys[token.ID], fedtest.Public(half.Key)) {
			t.Error("another key was enrolled")
		}
	})
}

// After a failure, enrolment can be retried with a different token, addresses and name.
func TestEnrolMayBeCorrected(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		p, dir := newTestFederation(t, "test"), t.TempDir()
		nodetest.WantError(t, Enrol(t.Context(), configIn(dir), p.deps(), p.Token("old")), "old: ",
			"nobody listens")
		p.Registrar("new")
		cfg := configIn(dir)
		cfg.Name = "node-99"
		if err := Enrol(t.Context(), cfg, p.deps(), p.Token("new")); err != nil {
			t.Fatal(err)
		}
		if id := loadTestIdentity(t, dir); id.Name != "node-99" || len(id.Addresses) != 1 ||
			id.Addresses[0] != "new" {
			t.Errorf("enrolled as %s at %q", id.Name, id.Addresses)
		}
		says := []string{dir, "belongs to node node-99, not node-01", "another directory"}
		nodetest.WantError(t, Enrol(t.Context(), configIn(dir), p.deps(), p.Token("new")), says...)
		_, err := New(configIn(dir), p.deps())
		nodetest.WantError(t, err, says...)
	})
}

func TestEnrolRefusesBadTokens(t *testing.T) {
	t.Parallel()
	for text, says := range map[string]string{
		"":                     "does not start with",
		"choir-token-1.":       "truncated or damaged",
		"choir-token-1.!!!":    "truncated or damaged",
		"choir-token-1.AAAAAA": "truncated or damaged",
		"choir-token-1." + strings.Repeat("A", 100): "checksum is wrong",
	} {
		_, err := seal.ParseToken(text)
		if !errors.Is(err, seal.ErrToken) {
			t.Errorf("%q: %v", text, err)
		}
		nodetest.WantError(t, err, says)
	}
	synctest.Test(t, func(t *testing.T) {
		p, dir := newTestFederation(t, "test"), t.TempDir()
		p.Coordinator("c1",
			&fedtest.Service{OnEnrol: func(context.Context, *choirv1.EnrolRequest) (*choirv1.EnrolReply,
				error) {
				t.Error("a coordinator was asked")
				return nil, errors.New("no")
			}})
		expired := p.Token("c1")
		expired.Expires = time.Now().Add(-time.Minute)
		err := Enrol(t.Context(), configIn(dir), p.deps(), expired)
		nodetest.WantError(t, err, "enrol node-01", "expired at", "ask the operator")
		if !errors.Is(err,
			seal.ErrExpired) {
			t.Errorf("%v is not ErrExpired", err)
		}
		wrong := p.Token("c1")
		wrong.Role = seal.RoleOperator
		nodetest.WantError(t, Enrol(t.Context(), configIn(dir), p.deps(), wrong),
			"is for the role operator, not node")
		for _, name := range []string{"", "a b", "../up", "-x", strings.Repeat("n", 64), "nöde"} {
			cfg := configIn(dir)
			cfg.Name = name
			nodetest.WantError(t, Enrol(t.Context(), cfg, p.deps(), p.Token("c1")), "node config: Name")
		}
		if _, err := os.Stat(filepath.Join(dir, "identity")); !errors.Is(err, os.ErrNotExist) {
			t.Errorf("a refused token left an identity: %v", err)
		}
	})
}

// Enrolment trusts only the token's root, and checks the certificate.
func TestEnrolTrustsTheTokenOnly(t *testing.T) {
	t.Parallel()
	certify := func(p *testFederation, name string, key ed25519.PublicKey) [][]byte {
		chain, err := p.Issuer("c1").CertifyNode(name, key, time.Now(), time.Hour)
		if err != nil {
			t.Fatal(err)
		}
		return chain
	}
	for name, c := range map[string]struct {
		serve func(p, foreign *testFederation)
		say   string
	}{
		"server of another root": {func(p, foreign *testFederation) {
			p.Serve("c1", foreign.Certify(seal.RoleCoordinator, "c1"), foreign.Root, &fedtest.Service{})
		}, "root certificate does not match the token"},
		"server that claims the root": {func(p, foreign *testFederation) {
			p.Serve("c1", foreign.Certify(seal.RoleCoordinator, "c1"), p.Root, &fedtest.Service{})
		}, "c1: "},
		"server that is a node": {func(p, _ *testFederation) {
			p.Serve("c1", p.Certify(seal.RoleNode, "n"), p.Root,
				&fedtest.Service{})
		}, "the server is node n"},
		"reply with another root": {func(p, foreign *testFederation) {
			p.Coordinator("c1",
				&fedtest.Service{OnEnrol: func(_ context.Context, r *choirv1.EnrolRequest) (*choirv1.EnrolReply,
					error) {
					return &choirv1.EnrolReply{Chain: certify(foreign, r.Name, r.PublicKey),
						Root: foreign.Root.Certificate().Raw}, nil
				}})
		}, "response matches neither the token's root"},
		"certificate of another root": {func(p, foreign *testFederation) {
			p.Coordinator("c1",
				&fedtest.Service{OnEnrol: func(_ context.Context, r *choirv1.EnrolRequest) (*choirv1.EnrolReply,
					error) {
					return &choirv1.EnrolReply{Chain: certify(foreign, r.Name, r.PublicKey),
						Root: p.Root.Certificate().Raw}, nil
				}})
		}, "c1: "},
		"certificate for another name": {func(p, _ *testFederation) {
			p.Coordinator("c1",
				&fedtest.Service{OnEnrol: func(_ context.Context, r *choirv1.EnrolRequest) (*choirv1.EnrolReply,
					error) {
					return &choirv1.EnrolReply{Chain: certify(p, "node-02", r.PublicKey),
						Root: p.Root.Certificate().Raw}, nil
				}})
		}, "it was issued to node node-02"},
		"certificate for another key": {func(p, _ *testFederation) {
			p.Coordinator("c1",
				&fedtest.Service{OnEnrol: func(_ context.Context, r *choirv1.EnrolRequest) (*choirv1.EnrolReply,
					error) {
					return &choirv1.EnrolReply{Chain: certify(p, r.Name, fedtest.Public(p.Key())),
						Root: p.Root.Certificate().Raw}, nil
				}})
		}, "it was issued to node node-01"},
		"no certificate": {func(p, _ *testFederation) {
			p.Coordinator("c1",
				&fedtest.Service{OnEnrol: func(context.Context, *choirv1.EnrolRequest) (*choirv1.EnrolReply,
					error) {
					return &choirv1.EnrolReply{Root: p.Root.Certificate().Raw}, nil
				}})
		}, "c1: "},
		"refusal": {func(p, _ *testFederation) {
			p.Coordinator("c1",
				&fedtest.Service{OnEnrol: func(context.Context, *choirv1.EnrolRequest) (*choirv1.EnrolReply,
					error) {
					return nil, status.Error(codes.PermissionDenied, "the token is not known")
				}})
		}, "the token is not known"},
		"silence": {func(p, _ *testFederation) {
			p.Coordinator("c1",
				&fedtest.Service{OnEnrol: func(ctx context.Context,
					_ *choirv1.EnrolRequest) (*choirv1.EnrolReply,
					error) {
					<-ctx.Done()
					return nil, ctx.Err()
				}})
		}, "no response within 15s"},
	} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				p, dir := newTestFederation(t, "test"), t.TempDir()
				c.serve(p, newTestFederation(t, "test"))
				err := Enrol(t.Context(), configIn(dir), p.deps(), p.Token("c1"))
				nodetest.WantError(t, err, "enrol node-01", "c1", c.say)
				wrongRoot := strings.Contains(c.say, "does not match the token") ||
					strings.Contains(c.say, "neither the token's root")
				if unfit := errors.Is(err, seal.ErrUnfitToken); unfit != wrongRoot {
					t.Errorf("%v is ErrUnfitToken: %v", err, unfit)
				}
				if id := loadTestIdentity(t, dir); len(id.Chain) != 0 {
					t.Error("it is enrolled all the same")
				}
				p.Registrar("c2") // the next address works
				if err := Enrol(t.Context(), configIn(dir), p.deps(), p.Token("c1", "c2")); err != nil {
					t.Error(err)
				}
			})
		})
	}
}

// Any flipped bit in the identity file is detected. If the key files next to it do not match, the
// error reports that.
func TestDamagedIdentityIsRefused(t *testing.T) {
	t.Parallel()
	p, dir := newTestFederation(t, "test"), t.TempDir()
	n := p.node(dir, nil, "c1")
	if err := n.Close(); err != nil {
		t.Fatal(err)
	}
	path := filepath.Join(dir, "identity")
	whole, err := os.ReadFile(path)
	if err != nil {
		t.Fatal(err)
	}
	refused := func(b []byte) {
		t.Helper()
		nodetest.WriteFile(t, path, b)
		nodetest.WriteFile(t, filepath.Join(dir, "spare", "identity"), b)
		_, err := New(configIn(dir), p.deps())
		nodetest.WantError(t, err, "identity in "+dir, "failed its integrity check",
			"damaged or does not match the directory's encryption keys")
	}
	for at := 0; at < len(whole); at += 41 {
		b := bytes.Clone(whole)
		b[at] ^= 1 << (at % 8)
		refused(b)
	}
	refused(nil)
	refused(whole[:len(whole)-1])
	nodetest.WriteFile(t, path, whole)
	if n, err = New(configIn(dir), p.deps()); err != nil {
		t.Fatal(err)
	}
	_ = n.Close()
}

func TestEnrolWhereNothingCanBeWritten(t *testing.T) {
	t.Parallel()
	p, file := newTestFederation(t, "test"), filepath.Join(t.TempDir(), "file")
	nodetest.WriteFile(t, file, nil)
	nodetest.WantError(t, Enrol(context.Background(), configIn(filepath.Join(file, "node")), p.deps(),
		p.Token("c1")), file, "not a directory")
}

func TestConfigNamesTheField(t *testing.T) {
	t.Parallel()
	for name, c := range map[string]struct {
		change func(*Config)
		say    string
	}{
		"no name":      {func(c *Config) { c.Name = "" }, "Name and Dir are required"},
		"no directory": {func(c *Config) { c.Dir = "" }, "Name and Dir are required"},
		"poll too short": {func(c *Config) { c.Poll = time.Millisecond },
			"Poll is 1ms; expected 100ms to 30s"},
		"poll too long": {func(c *Config) { c.Poll = time.Minute }, "Poll is 1m0s"},
		"unknown variant": {func(c *Config) { c.Variant = "int4" },
			`Variant is "int4"; expected one of float32, int8, pruned-int8`},
		"no port": {func(c *Config) { c.HTTP = "127.0.0.1" }, "HTTP: "},
		"every interface": {func(c *Config) { c.HTTP = ":8080" },
			"HTTP is :8080; expected a loopback address"},
		"every interface by 0": {func(c *Config) { c.HTTP = "0.0.0.0:8080" },
			"expected a loopback address"},
		"every interface, v6": {func(c *Config) { c.HTTP = "[::]:8080" }, "expected a loopback address"},
		"an address outside": {func(c *Config) { c.HTTP = "192.168.1.7:80" },
			"expected a loopback address"},
		"a name outside": {func(c *Config) { c.HTTP = "localhost.example.com:80" },
			"expected a loopback address"},
	} {
		cfg := configIn("dir")
		c.change(&cfg)
		nodetest.WantError(t, cfg.Validate(), "node config: ", c.say)
		if t.Failed() {
			t.Log(name)
		}
	}
	for _, address := range []string{"", "127.0.0.1:0", "localhost:8080", "[::1]:8080",
		"127.9.9.9:1"} {
		cfg := configIn("dir")
		cfg.HTTP = address
		if cfg.Validate() != nil {
			t.Errorf("%s: %v", address, cfg.Validate())
		}
	}
}

// Opening a node that is not enrolled creates no keys, because they could conflict with those of an
// enrolment in progress.
func TestUnenrolledNodeMakesNoKeys(t *testing.T) {
	t.Parallel()
	cfg := DefaultConfig()
	cfg.Name, cfg.Dir = "n1", filepath.Join(t.TempDir(), "n1")
	if _, err := New(cfg, newTestFederation(t, "test").deps()); err == nil ||
		!strings.Contains(err.Error(), "not enrolled") {
		t.Errorf("%v", err)
	}
	if _, err := os.Stat(cfg.Dir); !errors.Is(err, os.ErrNotExist) {
		t.Errorf("New made %s: %v", cfg.Dir, err)
	}
}
