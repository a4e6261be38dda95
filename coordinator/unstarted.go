package coordinator

import (
	"context"
	"errors"
	"fmt"
	"slices"

	"choir.example/internal/state"
	"choir.example/privacy/audit"
	choirv1 "choir.example/proto/choir/v1"
)

// An approved coordinator is "unstarted" until it has received the log. Unstarted coordinators
// count towards majorities but sign nothing, so they can leave the roster without a majority.
//
// No node accepts such a roster. Nodes keep an earlier one, of which the started coordinators are a
// majority, and accept a new roster that these coordinators sign. An unstarted coordinator can
// therefore be removed without its consent. This gives nobody power over a working coordinator,
// because a node that holds the roster with that coordinator still demands a majority of it.

// hasStarted reports whether a coordinator has a Raft vote, an epoch key or a roster signature.
func (c *Coordinator) hasStarted(s *state.State, v state.Coordinator) bool {
	signed := func(l audit.RosterLink) bool {
		return l.Roster.SignatureOf(v.Name) != nil && listsKeyOf(l.Roster, v)
	}
	return c.replica.HasVote(v.Name) || v.Epoch.Recipient != "" ||
		slices.ContainsFunc(s.RosterChain, signed)
}

// listsKeyOf distinguishes a coordinator from a removed one with the same name.
func listsKeyOf(r audit.Roster, v state.Coordinator) bool {
	key, err := keyOf(v.Chain)
	return err == nil && r.Lists(v.Name, key)
}

// startedCoordinators returns the coordinators in s that have started.
func (c *Coordinator) startedCoordinators(s *state.State) []state.Coordinator {
	return slices.DeleteFunc(slices.Clone(s.Coordinators),
		func(v state.Coordinator) bool { return !c.hasStarted(s, v) })
}

// checkUnstartedRemoval returns an error unless nodes will accept the roster without an unstarted
// coordinator. All started coordinators must be able to sign it, and the leaving one must not have
// signed the current roster outside the log.
func (c *Coordinator) checkUnstartedRemoval(
	ctx context.Context, s *state.State, leaving string,
) error {
	answers := c.peers.Ask(ctx, s.Coordinators, &choirv1.PresenceRequest{})
	published := c.roster.Load()
	accepted := published != nil && published.Version >= s.RosterVersion()
	if accepted || answers[leaving].GetApplied() > 0 {
		return errors.New("it has received the log, but has not signed the roster in it yet; " +
			"keep it running, and try again")
	}
	for _, v := range c.startedCoordinators(s) {
		if v.Name != c.cfg.Name && answers[v.Name] == nil {
			return fmt.Errorf("%s must sign the next roster, but does not respond; start it, and "+
				"try again", v.Name)
		}
	}
	return nil
}
