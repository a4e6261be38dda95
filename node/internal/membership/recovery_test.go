package membership

import (
	"testing"
	"testing/synctest"

	"choir.example/node/internal/fedtest"
	"choir.example/privacy/seal"
	choirv1 "choir.example/proto/choir/v1"
)

func TestOnlyANewTokenRestoresTrust(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		p := newTestFederation(t, "test")
		c := p.CoordinatorCreds()
		held := c.Link(5, "c1")
		dir, old, fresh := p.holding(held).deps.Dir, p.Token("c1"), p.Token("c1")
		fedtest.DecodedRoster(held.Roster).PinIn(old)
		fedtest.DecodedRoster(held.Roster).PinIn(fresh)
		start := func(when string, token *seal.Token, trusts bool) {
			t.Helper()
			if err := Enrol(t.Context(), "node-01", token, p.deps(dir)); err != nil {
				t.Fatal(when, err)
			}
			if lost := p.Enrolled(dir).LostTrust(); (lost == nil) != trusts {
				t.Fatalf("%s: %v\n%s", when, lost, p.Log)
			}
		}
		start("before the damage", old, true)
		fedtest.Corrupt(t, dir, "roster")
		start("without coordinators", fresh, false)
		p.ServeRosters("c1", &fedtest.RosterServer{Cred: c["c1"], Chain: []*choirv1.RosterLink{held}})
		start("with the old token", old, false)
		start("with the new token", fresh, true)
	})
}
