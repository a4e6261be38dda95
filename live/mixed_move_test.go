//go:build linux

package live_test

import (
	"errors"
	"regexp"
	"slices"
	"strings"
	"testing"

	"choir.example/internal/testutil/tier"
)

// A moved node keeps its place in a fixed set that the old version formed, but only once its peers
// are upgraded. Before that, choir join asks for a regrouping.
func TestMovesDuringAnUpgrade(t *testing.T) {
	tier.Upgrade.Require(t)
	t.Parallel()
	u := newUpgrade(t)
	if version := u.protocol("version"); version < 4 || version >= 6 {
		tier.Unsupported(t, "this version has no fixed sets, or already follows moves")
	}
	keys := small(1)
	keys["privacy"], keys["minimum_cohort"] = "{updates: masked}", "3"
	keys["model"], keys["duration"] = "masked", tier.Timeout.String()
	u.submit("masked", keys)
	u.ended("masked", tier.Timeout)
	for _, name := range slices.Concat(coordinators, []string{"n1", "n2"}) {
		u.restart(name, "new")
	}
	u.binary = u.binaries["new"]
	u.agreed()
	u.releasesWithAllNodes()

	if got := u.moveNode("n1"); got != `["masked"]` {
		t.Fatalf("beside an old peer, choir join asks to regroup %s", got)
	}
	u.choir("job", "regroup", "masked", "--yes")
	u.releasesWithAllNodes()

	u.restart("n3", "new")
	u.releasesWithAllNodes()
	if got := u.moveNode("n2"); got != "[]" {
		t.Fatalf("beside new peers, choir join asks to regroup %s", got)
	}
	u.releasesWithAllNodes()
	u.agree()
}

// moveNode moves a node to its successor, and returns the JSON list of the jobs to regroup.
func (u *upgrade) moveNode(name string) (regroup string) {
	u.t.Helper()
	out := u.choir("node", "move", "--config", name+".yaml", "--passphrase-file", "pass", "--yes",
		"-o", "json")
	if !strings.Contains(out, `"masked_jobs":["masked"]`) {
		u.t.Errorf("choir node move does not name the masked job: %s", out)
	}
	u.procs[name].wait(u.t, tier.Timeout)
	delete(u.procs, name)
	successor := u.site.start(name+"-2", "join", name+".move", "--passphrase-file", "pass",
		"-o", "json")
	eventually(u.t, tier.Timeout, "the successor takes over", func() error {
		log := successor.log.String()
		found := regexp.MustCompile(`"regroup":(\[.*?\])`).FindStringSubmatch(log)
		if found == nil {
			return errors.New(log)
		}
		regroup = found[1]
		return nil
	})
	return regroup
}

// releasesWithAllNodes adds a round to the masked job, which only a complete set can evaluate.
func (u *upgrade) releasesWithAllNodes() {
	u.t.Helper()
	u.choir("job", "continue", "masked", "--rounds", "1")
	rounds := u.ended("masked", tier.Timeout).Rounds
	if r := rounds[len(rounds)-1]; r.State != "closed" || r.Accepted != 3 {
		u.t.Fatalf("want an evaluation by three nodes:\n%s", u.choir("job", "show", "masked", "--rounds"))
	}
}
