//go:build linux

package live_test

import (
	"errors"
	"strings"
	"testing"

	"choir.example/internal/testutil/tier"
)

// stranded replaces the only coordinator while running an older version, whose nodes then reject
// the new roster. It then upgrades all processes.
func stranded(t *testing.T) (*site, *shopLine) {
	old := tier.Input(t, "OLD")
	s := newSite(t)
	s.binary = old
	if s.protocol("version") >= 3 {
		tier.Unsupported(t, "nodes of this version follow the chain of rosters, so it strands none")
	}
	line := s.foundBehindLine(300)
	logs := func(node, text string, times int) {
		eventually(t, tier.Timeout, node+" logs "+text, func() error {
			if log := s.procs[node].log.String(); strings.Count(log, text) < times {
				return errors.New(last(log, 5))
			}
			return nil
		})
	}
	s.relay("c2", line)
	s.join("c2")
	for _, node := range []string{"n1", "n2"} {
		logs(node, "the coordinators changed", 2) // the first roster has only c1
	}
	s.choir("cluster", "status") // updates the context with the new address
	s.choir("cluster", "remove", "c1", "--yes")
	logs("n1", "is not signed by a majority", 1)

	for _, name := range []string{"n1", "n2", "c2"} {
		s.procs[name].stop(t)
	}
	s.binary = choir
	s.again("c2")
	s.ready("c2")
	s.startBehind(line)
	s.n1Is("rejects the coordinators' roster", "needs a new token")
	return s, line
}

// One token repairs all nodes that an older version has left stranded. They train on the rows that
// they already had.
func TestStrandedNodesAreRepaired(t *testing.T) {
	tier.Upgrade.Require(t)
	t.Parallel()
	s, _ := stranded(t)
	s.procs["n1"].stop(t)
	s.choir("token", "create", "--out", "new.token")
	for _, name := range []string{"n1", "n2"} {
		s.start(name, "node", "--join-file", "new.token", "--config", name+".yaml")
		s.ready(name)
	}
	s.submitText("job", "schema: shop.yaml\nrounds: 1\nminimum_cohort: 2\n")
	s.watchJob("job")
	s.n1Serves("job")
}
