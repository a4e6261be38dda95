package simulate

import (
	"fmt"
	"slices"

	"choir.example/internal/config/setting"
	"choir.example/internal/job/family"
	choirv1 "choir.example/proto/choir/v1"
)

// GroupCount counts the secure aggregation groups of a run.
type GroupCount struct {
	Formed  int `json:"formed"`  // groups formed, over all rounds
	Counted int `json:"counted"` // groups that kept enough members to be unmasked
	// WholeRounds is the number of rounds that formed groups and unmasked all of them.
	WholeRounds int `json:"whole_rounds"`
}

func (g *GroupCount) add(p Point) {
	g.Formed, g.Counted = g.Formed+p.Groups, g.Counted+p.GroupsCounted
	if p.Groups > 0 && p.GroupsCounted == p.Groups {
		g.WholeRounds++
	}
}

// stepsAfterKeys lists the steps of a masked round, except the first one ("keys"). The names are
// the same as in node.Observer.
var stepsAfterKeys = []string{"shares", "input", "confirm", "unmask"}

func (plainAggregator) dropoutStep(uint64, string) string       { return "" }
func (plainAggregator) resolveGroups(*participation) error      { return nil }
func (plainAggregator) roundRequirements() (minN, attempts int) { return 1, 1 }

// dropoutStep picks the step of a masked round at which a node drops out. All five steps are
// equally likely. It returns "" for the first step (keys), which means that the node never responds
// at all.
func (*secureAggregator) dropoutStep(seed uint64, name string) string {
	if i := int(5 * drawUniform("choir/leaves/v1", seed, name, 0)); i < len(stepsAfterKeys) {
		return stepsAfterKeys[i]
	}
	return ""
}

// resolveGroups decides which secure aggregation groups can be unmasked. A group can be unmasked if
// the number of members that stay until the end of the round reaches the group's threshold. The
// group's sum also includes the updates of members that drop out after sending their masked input.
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
		return setting.Errorf("privacy.updates", " is masked, so %s requires all nodes in every round, "+
			"but only %d of %d participate; remove the cohort setting and the fleet's failure settings",
			f.Name,
			stays, len(c.parts))
	}
	return nil
}

// Leaves reports whether the experiment makes a node drop out at the start of the given step of a
// masked round. Nodes call this optional method if their node.Simulation has it.
func (b *testbed) Leaves(name string, round uint64, step string) bool {
	b.mu.Lock()
	defer b.mu.Unlock()
	return !b.isOver(int(round)) && b.round(int(round)).sampled[name].dropoutStep == step
}

// roundRequirements returns the minimum cohort size and the maximum number of attempts per round
// for a masked experiment.
//
// If the experiment is interrupted, nodes lose their secure aggregation secrets. The minimum cohort
// is high so that the interrupted round fails, instead of continuing with only some of its groups.
// The number of attempts is high so that the round can then be retried.
func (c *secureAggregator) roundRequirements() (minN, attempts int) {
	const interruptions = 100 // Each interruption of the run uses up one attempt at the current round.
	if len(c.expectedUpdates) > 0 {
		minN = slices.Min(c.expectedUpdates)
	}
	return max(minN, c.minGroupSize()), interruptions
}

// checkMatches compares a round of the real federation with the experiment's plan for that round.
// It returns an error if they differ in the number of secure aggregation groups or aggregated
// updates.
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
		return fmt.Errorf("%d of %d groups were counted; expected %d of %d",
			counted, len(groups), m.groupsCounted,
			m.groups)
	case updates != want:
		return fmt.Errorf("%d updates were counted; expected %d", updates, want)
	}
	return nil
}
