package main

import (
	"fmt"
	"slices"
	"strings"
	"testing"
	"time"

	"choir.example/internal/testutil/slowline"
	"choir.example/internal/testutil/tier"
	"choir.example/node"
)

// maskedParties starts three parties that pin each other, and two recurring masked jobs.
func (m *removal) maskedParties(n1 *lifeShop) []*lifeShop {
	all := shops(n1, m.machine("n2"), m.machine("n3"))
	m.write("peers", "%s", n1.fingerprint+all[1].fingerprint+all[2].fingerprint)
	m.policy = "policy: {peers: peers}"
	for _, s := range all {
		m.write(s.name+".yaml", "name: %[1]s\ndir: %[1]s\n%s\n", s.name, m.policy)
		m.fill(s)
		m.fillValidation(s)
	}
	m.recurMasked("logistic", 2)
	m.recurMasked("trees", 12)
	return all
}

func (m *removal) recurMasked(family string, rounds int) {
	m.write("job.yaml", "{name: %[1]s, model: %[1]s, schema: visits.yaml, rounds: %d, every: 3m,\n"+
		"  architecture: {name: %[1]s}, privacy: {updates: masked}}\n", family, rounds)
	m.choir("job submit ./job.yaml")
	time.Sleep(time.Minute)
}

// wantReleases checks how many models get a new release within the next runs.
func (m *removal) wantReleases(s *lifeShop, want int) {
	time.Sleep(time.Second) // a node that has just started first loads its releases
	before, got := m.status(s).Models, 0
	time.Sleep(8 * time.Minute)
	for _, model := range m.status(s).Models {
		for _, old := range before {
			if old.Name == model.Name && old.Version < model.Version {
				got++
			}
		}
	}
	if got != want {
		m.failf(ruleWorks, "%d models have a new release; want %d\n%s%s", got, want,
			m.choir("job show logistic"), m.choir("job show trees"))
	}
}

func TestMovesKeepFixedSetsAndPins(t *testing.T) {
	tier.Costly.Require(t)
	t.Parallel()
	moveShop(t, "", func(m *removal, n1 *lifeShop) {
		all := m.maskedParties(n1)
		all[2].stop() // it learns of all three moves at once
		m.move(m.move(n1, "z1"), "a1")
		second := m.move(all[1], "z2")
		m.switchOn(all[2])
		m.wantReleases(second, 2)
		m.recurMasked("mlp", 2) // a new job inherits the table's set
		m.choir("model show mlp")
		if s := m.status(second); s.Masks.Peers != 2 || len(s.Declined) > 0 {
			m.failf(ruleWorks, "z2 pins %d peers, and has declined %+v", s.Masks.Peers, s.Declined)
		}
		m.on(all[2], true, "n2 has moved, and its pin now applies to z2", "node status")
		if alerts, _, _ := m.command("status"); strings.Contains(alerts, "regroup") {
			m.failf(ruleWorks, "the status advises a regrouping:\n%s", alerts)
		}
	})
}

func TestRestoredCoordinatorsRecordAMoveAgain(t *testing.T) {
	tier.Costly.Require(t)
	t.Parallel()
	moveShop(t, "", func(m *removal, n1 *lifeShop) {
		m.maskedParties(n1)
		m.backUp()
		moved := m.move(n1, "z1")
		m.wantReleases(moved, 2)
		moved.stop()
		m.restore()
		moved.knows = "" // it needs a token, because the backup lacks it
		m.switchOn(moved)
		m.wantReleases(moved, 2)
	})
}

func TestMoveDuringEachStepOfAMaskedRound(t *testing.T) {
	tier.Costly.Require(t)
	t.Parallel()
	for _, step := range []string{"keys", "shares", "input", "confirm", "unmask"} {
		moveShop(t, "", func(m *removal, n1 *lifeShop) {
			m.maskedParties(n1)
			n1.line.Set(slowline.Shape{Up: 256, Down: 1024, RoundTrip: 600 * time.Millisecond})
			for end := time.Now().Add(10 * time.Minute); !slices.ContainsFunc(m.status(n1).Masking,
				func(r node.MaskedRound) bool { return r.Job == "trees" && r.Step == step }); {
				time.Sleep(200 * time.Millisecond)
				if time.Now().After(end) {
					m.failf(ruleWorks, "n1 does not reach step %s", step)
				}
			}
			m.wantReleases(m.move(n1, "z1"), 2)
		})
	}
}

func TestMoveOfARevokedNodeNeedsARegroupingAndNewPins(t *testing.T) {
	tier.Costly.Require(t)
	t.Parallel()
	moveShop(t, "", func(m *removal, n1 *lifeShop) {
		all := m.maskedParties(n1)
		n1.stop()
		_, warning, _ := m.command("node move --config ./n1.yaml --out ./n1.move --yes")
		m.wantText(warning, "Do not revoke n1")
		m.choir("cluster revoke n1 --yes")
		m.policy = "" // only the mask records can keep the successor protected
		moved := m.move(n1, "n1-2")
		m.wantText(fmt.Sprint(m.status(moved).Told), "it has participated in a masked or private job")
		if move, _ := node.ReadMove(m.path("n1-2")); move.KeptPlace {
			m.failf(ruleWorks, "the successor has the place of a revoked node")
		}
		m.write("peers", "%s", m.status(moved).Fingerprint+"\n"+all[1].fingerprint+all[2].fingerprint)
		m.wantReleases(moved, 1) // the network needs no complete set
		alerts, _, _ := m.command("status -o json")
		m.wantText(alerts, "choir job regroup --all")
		m.choir("job regroup --all --yes")
		m.wantReleases(moved, 2)
	})
}
