package upcmd

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"time"

	"choir.example/cmd/choir/internal/localnode"
	"choir.example/internal/config/yamlfile"
	"choir.example/internal/job/mechanism"
	"choir.example/internal/platform/pause"
	"choir.example/internal/usererr"
	"choir.example/node"
	"choir.example/privacy/seal"
)

// statement returns the invitation's terms, with the owner's pinned peers in the policy.
func (c *JoinCommand) statement(inv invitation) (statement, error) {
	s, err := inv.statement()
	if err != nil || c.Peers == "" {
		return s, err
	}
	if s.Policy.Updates == "" {
		return s, usererr.WithHint(errors.New("--peers requires secure aggregation, which the "+
			"invitation does not promise"), "ask the organiser for a masked job, or omit --peers")
	}
	s.Policy.Peers, err = filepath.Abs(c.Peers)
	return s, err
}

// storePolicy adds a policy to the node's configuration. It never changes an existing policy, other
// than to add pinned peers to the invitation's. `keep` is the value of --keep-policy.
func (m *member) storePolicy(want node.Policy, keep bool) error {
	path, has := m.configPath(), m.config.Policy
	asked := has
	if want.Peers == "" {
		asked.Peers = "" // a restart need not repeat --peers
	}
	if asked == want {
		return nil
	}
	old, err := os.ReadFile(path)
	if err != nil {
		return err
	}
	text, invited := string(old), "\n"+policyLine(m.policy())
	switch {
	case yamlfile.Position(path, "policy") == path: // the file has no policy
		text += "\n# The protection that the invitation promised. The node refuses weaker jobs.\n" +
			policyLine(want)
	case strings.Contains(text, invited):
		text = strings.Replace(text, invited, "\n"+policyLine(want), 1)
	case want.Peers != "" && want.Peers != has.Peers:
		return usererr.WithHint(fmt.Errorf("--peers: %s has another policy", path),
			"set policy.peers in that file, and omit --peers")
	default:
		return m.keepPolicy(want, keep)
	}
	if err := seal.WriteFile(path, []byte(text)); err != nil {
		return err
	}
	m.config, err = localnode.ReadConfig(path)
	return err
}

// keptPolicyFile records the policies that --keep-policy confirmed: the invitation's and the node's.
const keptPolicyFile = "kept-policy"

// keepPolicy accepts a policy that differs from the invitation's. The owner must confirm a weaker
// one, but only once.
func (m *member) keepPolicy(want node.Policy, confirmed bool) error {
	key := weakerKey(m.config.Policy, want)
	path := filepath.Join(m.dir, keptPolicyFile)
	answer := policyLine(want) + policyLine(m.config.Policy)
	saved, _ := os.ReadFile(path) // without the file, the owner is asked
	switch {
	case key == "" || string(saved) == answer:
	case !confirmed:
		return usererr.WithHint(fmt.Errorf("policy.%s in %s is weaker than the invitation promises", key,
			m.configPath()), "remove the policy from that file to get the invitation's, or add --keep-policy")
	default:
		if err := seal.WriteFile(path, []byte(answer)); err != nil {
			return err
		}
	}
	m.progress.printf("the node keeps the policy in %s instead of the invitation's", m.configPath())
	return nil
}

// weakerKey names a setting in which a policy allows more than an invitation's, or returns "".
func weakerKey(has, want node.Policy) string {
	masked := has.Updates == mechanism.Masked || has.HideAmong != 0 || has.Colluders != 0 ||
		has.Peers != "" || has.MaxShare != 0
	private := has.Protect == mechanism.Example || has.Epsilon > 0 || has.User != ""
	masks := func(p node.Policy) mechanism.Masks {
		return mechanism.MasksOf(mechanism.Privacy{Updates: mechanism.Masked, HideAmong: p.HideAmong,
			Colluders: p.Colluders})
	}
	const defaultDelta = 1e-5
	switch {
	case want.Updates != "" && !masked:
		return "updates"
	case want.Updates != "" && masks(has).HideAmong < masks(want).HideAmong:
		return "hide_among"
	case want.Updates != "" && masks(has).Colluders < masks(want).Colluders:
		return "colluders"
	case want.Protect != "" && !private:
		return "protect"
	case want.User != "" && has.User != want.User:
		return "user"
	case want.Epsilon > 0 && (has.Epsilon == 0 || has.Epsilon > want.Epsilon):
		return "epsilon"
	case want.Epsilon > 0 && cmp.Or(has.Delta, defaultDelta) > cmp.Or(want.Delta, defaultDelta):
		return "delta"
	case has.MinimumCohort < want.MinimumCohort:
		return "minimum_cohort"
	}
	return ""
}

// awaitPins waits until the peers file lists another node, because the node cannot start before.
// A node has a key to pin only once it is enrolled, so the owners write that file after joining.
func (c *JoinCommand) awaitPins(ctx context.Context, m *member) error {
	path := m.config.Policy.Peers
	if path == "" {
		return nil
	}
	status, err := localnode.Status(ctx, m.t, m.config)
	if err != nil {
		return err
	}
	c.saveDefaultNode(m) // for choir node fingerprint
	m.progress.printf("The other owners need this line. Send it directly, not through the "+
		"organiser:\n  %s %s", status.Fingerprint, m.Name)
	for {
		text, err := os.ReadFile(path)
		if err != nil && !errors.Is(err, os.ErrNotExist) {
			return err
		}
		for line := range strings.Lines(string(text)) {
			line, _, _ = strings.Cut(line, "#")
			if strings.TrimSpace(line) != "" && !strings.Contains(line, status.Fingerprint) {
				return nil
			}
		}
		m.progress.printf("waiting for their lines in %s", path)
		if err := pause.For(ctx, time.Second); err != nil {
			return err
		}
	}
}
