package node

import (
	"testing"
	"time"

	"choir.example/internal/job/protect"
	"choir.example/internal/testutil/testseed"
	"choir.example/node/internal/fedtest"
	"choir.example/node/internal/identity"
	"choir.example/privacy/seal"
)

// testFederation adds the fixtures of this package to the mock federation.
type testFederation struct{ *fedtest.Federation }

func newTestFederation(t testing.TB, cluster string) *testFederation {
	return &testFederation{fedtest.New(t, cluster)}
}

// deps returns dependencies that dial only the in-memory network.
func (p *testFederation) deps() Deps {
	return Deps{Log: p.Logger(), Dial: p.Dial, Now: time.Now, Rand: testseed.Reader(p.T, "node"),
		Chance: protect.FromStream(testseed.Reader(p.T, "noise"))}
}

// node returns an enrolled node that is not running. It tries the addresses in the given order.
func (p *testFederation) node(dir string, tune func(*Config, *Deps), addresses ...string) *Node {
	p.T.Helper()
	box, err := seal.OpenKeys(dir+"/keys", testseed.Reader(p.T, "keys"))
	if err != nil {
		p.T.Fatal(err)
	}
	id, err := identity.Load(dir, box.Sub("identity"))
	if id == nil && err == nil {
		err = p.Identity("node-01", addresses...).Save(dir, box.Sub("identity"))
	}
	if err != nil {
		p.T.Fatal(err)
	}
	cfg, deps := DefaultConfig(), p.deps()
	// a real socket would stop time in a synctest bubble
	cfg.Name, cfg.Dir, cfg.Control = "node-01", dir, false
	if tune != nil {
		tune(&cfg, &deps)
	}
	n, err := New(cfg, deps)
	if err != nil {
		p.T.Fatal(err)
	}
	n.client.UseOnly(addresses)
	p.T.Cleanup(func() { _ = n.Close() })
	return n
}
