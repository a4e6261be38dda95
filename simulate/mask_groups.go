package simulate

import (
	"fmt"
	"slices"

	"choir.example/internal/config/setting"
	"choir.example/internal/job/family"
	choirv1 "choir.example/proto/choir/v1"
)

// GroupCount says how the groups of masked rounds fared.
type GroupCount struct {
	Formed  int `json:"formed"`  // groups in all rounds
	Counted int `json:"counted"` // those that kept enough members to be unmasked
	// rounds that formed groups and counted all of them
	WholeRounds int `json:"whole_rounds"`
}

func (g *GroupCount) add(p Point) {
	g.Formed, g.Counted = g.Formed+p.Groups, g.Counted+p.GroupsCounted
	if p.Groups > 0 && p.GroupsCounted == p.Groups {
		g.WholeRounds++
	}
}

// stepsAfterKeys are the steps of a masked round after keys, as node.Observer names them.
var stepsAfterKeys = []string{"shares", "input", "confirm", "unmask"}

func (plainAggregator) dropoutStep(uint64, string) string       { return "" }
func (plainAggregator) resolveGroups(*participation) error      { return nil }
func (plainAggregator) roundRequirements() (minN, attempts int) { return 1, 1 }

// dropoutStep draws one of the five steps, each as likely as the others.
func (*secureAggregator) dropoutStep(seed uint64, name string) string {
	if i := int(5 * drawUniform("choir/leaves/v1", seed, name, 0)); i < len(stepsAfterKeys) {
		return stepsAfterKeys[i]
	}
	return ""
}

// resolveGroups counts a group if a threshold of its members stay to the end. Its sum then also has
// the updates of those that leave after the step input.
func (c *secureAggregator) resolveGroups(m *participation) error {
	nodes := m.trainingNodes()
	roster, err := c.formGroups(m.number, membersOf(nodes))
	if err != nil {
		return err
	}
	stay, stays := make([]int, len(roster.Groups)), 0
	for _, d := range m.sampled {
		if g, _, placed := roster.Find(d.name); placed && d.dropoutStep == "" {
			stay[g], stays = stay[g]+1, stays+1
		}
	}
	counts := func(g int) bool { return stay[g] >= roster.Groups[g].Threshold() }
	for g := range roster.Groups {
		m.groups++
		if counts(g) {
			m.groupsCounted++
		}
	}
	for i := range m.sampled {
		if d := &m.sampled[i]; d.nodeOutcome == outcomeOnTime {
			g, _, placed := roster.Find(d.name)
			d.sends = placed && !slices.Contains(stepsAfterKeys[:2], d.dropoutStep)
			d.lost = !d.sends || !counts(g)
		}
	}
	if f := family.Part(c.algorithm.Network.Family()); f.FixedGroups && stays < len(c.parts) {
		return setting.Errorf("privacy.updates", " is masked, so %s waits for all nodes in every "+
			"round, and only %d of %d take part; leave cohort and the fleet's failures out", f.Name,
			stays, len(c.parts))
	}
	return nil
}

// Leaves reports whether a node drops out of a masked round when a step begins. Nodes ask a
// node.Simulation that has this method.
func (b *testbed) Leaves(name string, round uint64, step string) bool {
	b.mu.Lock()
	defer b.mu.Unlock()
	return !b.isOver(int(round)) && b.round(int(round)).sampled[name].dropoutStep == step
}

// roundRequirements lets a round begin again after an interruption, in which nodes lose their
// secrets. A high minimum cohort makes it do so, where it could go on with some of its groups.
func (c *secureAggregator) roundRequirements() (minN, attempts int) {
	const interruptions = 100 // of one round
	if len(c.expectedUpdates) > 0 {
		minN = slices.Min(c.expectedUpdates)
	}
	return max(minN, c.minGroupSize()), interruptions
}

// checkMatches refuses a federation's round that ended otherwise than the experiment has drawn.
func (m *participation) checkMatches(r *choirv1.RoundStatus) error {
	groups, counted, updates := r.Masking.GetGroups(), 0, int(r.Accepted)
	if len(groups) > 0 {
		updates = 0
	}
	for _, g := range groups {
		if g.Counted {
			counted, updates = counted+1, updates+int(g.Survivors)
		}
	}
	switch want := len(m.counted()); {
	case len(groups) != m.groups || counted != m.groupsCounted:
		return fmt.Errorf("%d of %d groups count, want %d of %d", counted, len(groups), m.groupsCounted,
			m.groups)
	case updates != want:
		return fmt.Errorf("%d updates count, want %d", updates, want)
	}
	return nil
}
