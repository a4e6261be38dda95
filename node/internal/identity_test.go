package internal_test

import (
	"reflect"
	"testing"
	"testing/synctest"
	"time"

	"choir.example/node/internal/fedtest"
	"choir.example/node/internal/identity"
	"choir.example/node/internal/nodetest"
	"choir.example/privacy/seal"
)

// A node saves the officers' keys and warns once when they change.
func TestOfficersAreRemembered(t *testing.T) {
	t.Parallel()
	p, dir := fedtest.New(t, "test"), t.TempDir()
	olga, olaf := make([]byte, 32), append(make([]byte, 31), 1)
	open := func() *identity.Officers {
		return fedtest.Must(identity.OpenOfficers(dir, fedtest.Box(t, dir), p.Logger()))
	}
	officers := open()
	officers.Update([][]byte{olga}) // the first update has nothing to be compared with
	officers.Update([][]byte{olga})
	if p.Log.Count("officers' keys") != 0 {
		t.Errorf("nothing has changed: %s", p.Log)
	}
	officers = open()
	officers.Update([][]byte{olga})
	officers.Update([][]byte{olga, olaf})
	officers.Update([][]byte{olga, olaf})
	if p.Log.Count("level=WARN", "the officers' keys of this federation have changed") != 1 {
		t.Errorf("it is not said once: %s", p.Log)
	}
}

// A node accepts a roster if it is newer, from this federation, and signed by a majority of both
// the new and the old roster. It keeps the roster across restarts.
func TestRosterIsTakenFromAMajority(t *testing.T) {
	t.Parallel()
	p, dir := fedtest.New(t, "test"), t.TempDir()
	all := map[string]*seal.Credential{}
	for _, name := range []string{"c1", "c2", "c3", "c4", "c5"} {
		all[name] = p.Certify(seal.RoleCoordinator, name)
	}
	some := func(names ...string) map[string]*seal.Credential {
		out := map[string]*seal.Credential{}
		for _, n := range names {
			out[n] = all[n]
		}
		return out
	}
	foreign := fedtest.New(t, "test").Certify(seal.RoleCoordinator, "c1")
	id := p.Enrolled(dir, "c1")
	three := some("c1", "c2", "c3")
	for _, c := range []struct {
		name    string
		roster  []byte
		taken   bool
		say     string
		version uint64
	}{
		{"nonsense", []byte("x"), false, "decode roster", 0},
		{"signed by one of three", fedtest.RosterOf(5, three, "c1"), false,
			"1 of 3 coordinators signed, but a majority is 2", 0},
		{"of another root", fedtest.RosterOf(5, map[string]*seal.Credential{"c1": foreign}, "c1"), false,
			"does not belong to this federation", 0},
		{"signed by two of three", fedtest.RosterOf(5, three, "c1", "c3"), true, "", 5},
		{"the same again", fedtest.RosterOf(5, three, "c1", "c2"), false, "", 5},
		{"older", fedtest.RosterOf(4, some("c1"), "c1"), false, "", 5},
		{"of the removed alone", fedtest.RosterOf(9, some("c3"), "c3"), false,
			"not signed by a majority of roster 5", 5},
		{"of a minority and strangers", fedtest.RosterOf(9, some("c3", "c4", "c5"), "c3", "c4", "c5"),
			false,
			"not signed by a majority of roster 5", 5},
		{"one replaced", fedtest.RosterOf(7, some("c1", "c2", "c4"), "c1", "c2"), true, "", 7},
	} {
		taken, err := id.Roster.Update(c.roster, id, time.Now())
		if taken != c.taken || id.Roster.Version() != c.version {
			t.Errorf("%s: taken is %v, version %d", c.name, taken, id.Roster.Version())
		}
		if c.say != "" {
			nodetest.WantError(t, err, c.say)
		} else if err != nil {
			t.Errorf("%s: %v", c.name, err)
		}
	}
	again := p.Enrolled(dir, "c1")
	if again.Roster.Version() != 7 {
		t.Errorf("after a restart the roster is %d", again.Roster.Version())
	}
	last, _ := again.Roster.Latest()
	fedtest.Corrupt(t, dir, "roster")
	lost := p.Enrolled(dir, "c1")
	nodetest.WantError(t, lost.LostTrust(), "roster is damaged", "new token")
	_, err := lost.Roster.Update(last.Encode(), lost, time.Now())
	if err == nil || lost.Roster.Advance(last) == nil {
		t.Error("a node that has lost its roster takes one that no token pins")
	}
}

func TestIdentityIsSavedAndLoaded(t *testing.T) {
	t.Parallel()
	p, dir := fedtest.New(t, "test"), t.TempDir()
	box := fedtest.Box(t, dir)
	if id, err := identity.Load(dir, box); id != nil || err != nil {
		t.Errorf("an empty directory has %v, %v", id, err)
	}
	want := p.Identity("node-01", "c1", "c2")
	if err := want.Save(dir, box); err != nil {
		t.Fatal(err)
	}
	id, err := identity.Load(dir, box)
	if err != nil || !reflect.DeepEqual(id, want) {
		t.Fatalf("loaded another identity: %v", err)
	}
	nodetest.WantError(t, id.CheckName(dir, "node-02"), "belongs to node node-01, not node-02")
}

// Time that a node has taken from the coordinators survives a restart, and is never earlier than
// the latest time that the node has verified.
func TestClockBorrowsTime(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		const day = 24 * time.Hour
		p, dir := fedtest.New(t, "test"), t.TempDir()
		c := p.Enrolled(dir).Clock
		c.CheckSkew(time.Now().Add(time.Minute).UnixMilli())
		if c.IsSuspect() {
			t.Error("a minute of difference raises doubts")
		}
		c.CheckSkew(time.Now().Add(day).UnixMilli())
		if !c.IsSuspect() {
			t.Error("a day of difference raises no doubts")
		}
		nodetest.WantError(t, c.Sync(time.Now().Add(-day)), "but this node has verified")
		if err := c.Sync(time.Now().Add(day)); err != nil || c.IsSuspect() {
			t.Fatalf("the doubts remain: %v", err)
		}
		restarted := p.Enrolled(dir).Clock
		if off := time.Until(restarted.Now()); off != day {
			t.Errorf("after a restart the clock is %v ahead, want a day", off)
		}
		if err := restarted.Sync(time.Now()); err != nil || time.Until(restarted.Now()) != 0 {
			t.Errorf("the machine's clock does not count again: %v", err)
		}
	})
}
