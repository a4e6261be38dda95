package upcmd

import (
	"encoding/json"
	"io"
	"os"
	"strings"
	"testing"

	"choir.example/internal/job/mechanism"
	"choir.example/internal/job/tablespec"
	"choir.example/node"
)

func invitationFor(privacy ...mechanism.Privacy) invitation {
	var jobs []invitedJob
	for i, p := range privacy {
		jobs = append(jobs, invitedJob{Terms: &terms{Privacy: p, MinimumCohort: uint32(5 - i)}})
	}
	return invitation{Name: "east", invitedJob: jobs[0], MoreJobs: jobs[1:]}
}

func TestPolicyIsTheStrictestThatAllowsAllJobs(t *testing.T) {
	masked := mechanism.Privacy{Updates: "masked"}
	wider := mechanism.Privacy{Updates: "masked", HideAmong: 4, Colluders: mechanism.NoColluders}
	private := mechanism.Privacy{Protect: "example", User: "u", Epsilon: 2, Delta: 1e-6}
	for name, c := range map[string]struct {
		inv  invitation
		want node.Policy
	}{
		"no terms":         {},
		"plain":            {inv: invitationFor(mechanism.Privacy{})},
		"masked and plain": {inv: invitationFor(masked, mechanism.Privacy{})},
		"masked": {invitationFor(masked),
			node.Policy{Updates: "masked", HideAmong: 2, Colluders: 1, MinimumCohort: 5}},
		"two masked": {invitationFor(masked, wider), node.Policy{Updates: "masked", HideAmong: 2,
			Colluders: mechanism.NoColluders, MinimumCohort: 4}},
		"two private": {invitationFor(private, private),
			node.Policy{Protect: "example", User: "u", Epsilon: 4, Delta: 1e-6, MinimumCohort: 4}},
	} {
		m := &member{invitation: c.inv, dir: t.TempDir(), progress: &progress{w: io.Discard}}
		m.Name = "east"
		if err := m.prepareFolder(t.Context()); err != nil {
			t.Fatal(err)
		}
		if err := m.storePolicy(c.inv.policy(), false); err != nil || m.config.Policy != c.want {
			t.Errorf("%s: stored %+v, %v; want %+v", name, m.config.Policy, err, c.want)
		}
	}
}

func TestLaterJoinsAddPinsButNeverWeakenThePolicy(t *testing.T) {
	var said strings.Builder
	m := &member{invitation: invitationFor(mechanism.Privacy{Updates: "masked"}), dir: t.TempDir(),
		progress: &progress{w: &said}}
	if err := m.prepareFolder(t.Context()); err != nil {
		t.Fatal(err)
	}
	pinned := m.policy()
	pinned.Peers = m.dir + string(os.PathSeparator) + "peers.txt"
	for _, p := range []node.Policy{m.policy(), pinned, m.policy()} {
		if err := m.storePolicy(p, false); err != nil || said.Len() > 0 {
			t.Fatalf("%v, %s", err, &said)
		}
	}
	m.invitation = invitationFor(mechanism.Privacy{})
	if err := m.storePolicy(m.policy(), false); err != nil || m.config.Policy != pinned {
		t.Errorf("after a plain invitation, the policy is %+v, %v", m.config.Policy, err)
	}
	if !strings.Contains(said.String(), "keeps the policy") {
		t.Errorf("printed %q", &said)
	}
}

func TestAWeakerPolicyNeedsOneConfirmation(t *testing.T) {
	m := &member{invitation: invitationFor(mechanism.Privacy{Updates: "masked"}), dir: t.TempDir(),
		progress: &progress{w: io.Discard}}
	if err := m.prepareFolder(t.Context()); err != nil {
		t.Fatal(err)
	}
	if err := m.storePolicy(m.policy(), false); err != nil {
		t.Fatal(err)
	}
	for key, promised := range map[string]mechanism.Privacy{
		"hide_among": {Updates: "masked", HideAmong: 5},
		"protect":    {Protect: "example", Epsilon: 3},
	} {
		m.invitation = invitationFor(promised)
		if err := m.storePolicy(m.policy(), false); err == nil || !strings.Contains(err.Error(), key) {
			t.Errorf("%s: %v", key, err)
		}
		for _, keep := range []bool{true, false} {
			if err := m.storePolicy(m.policy(), keep); err != nil {
				t.Errorf("%s: %v", key, err)
			}
		}
	}
}

func TestTermsDiscloseThePredictionLog(t *testing.T) {
	table, err := invitedJob{Schema: `{name: t, unit: row, label: paid, logPredictions: true, columns: [
		{name: id, key: true}, {name: customer, owner: true}, {name: gift, kind: boolean},
		{name: paid, kind: boolean}]}`}.table()
	if err != nil {
		t.Fatal(err)
	}
	for _, devices := range []bool{false, true} {
		inv := invitationFor(mechanism.Privacy{})
		err := inv.setTable(*table, devices)
		if err != nil {
			t.Fatal(err)
		}
		s, err := inv.statement()
		for _, text := range []string{"90 days", "anyone", "stored key", "names of", "turn it off"} {
			if err != nil || strings.Contains(s.String(), text) == devices {
				t.Errorf("devices %v, %q: %s (%v)", devices, text, s, err)
			}
		}
		err = inv.prepareSchema()
		if err != nil || strings.Contains(inv.Schema, "logPredictions: true") == devices {
			t.Errorf("devices %v: the node applies %s (%v)", devices, inv.Schema, err)
		}
	}
}

func TestAnInvitationTurnsOnALogWithoutAKey(t *testing.T) {
	table, err := invitedJob{Schema: `{name: t, unit: row, label: paid, logPredictions: true, columns: [
		{name: id, group: true}, {name: customer, owner: true}, {name: gift, kind: boolean},
		{name: paid, kind: boolean}]}`}.table()
	if err != nil {
		t.Fatal(err)
	}
	inv := invitationFor(mechanism.Privacy{})
	if err := inv.setTable(*table, false); err != nil {
		t.Fatal(err)
	}
	if s, err := inv.statement(); err != nil ||
		!strings.Contains(s.String(), "stored order number") {
		t.Errorf("%s (%v)", s, err)
	}
	if err := inv.prepareSchema(); err != nil ||
		!strings.Contains(inv.Schema, "logPredictions: true") {
		t.Errorf("the node applies %s (%v)", inv.Schema, err)
	}
}

func TestAnInvitationHasTheTablesWholeSchema(t *testing.T) {
	table, err := invitedJob{Schema: `{name: t, unit: row, label: s, columns: [
		{name: id, group: true}, {name: gift, kind: boolean},
		{name: s, oneOf: [lost], noneOf: [paid], pending: [open]}]}`}.table()
	if err != nil {
		t.Fatal(err)
	}
	var j invitedJob
	if err := j.setTable(*table, false); err != nil {
		t.Fatal(err)
	}
	if err := j.prepareSchema(); err != nil {
		t.Fatal(err)
	}
	got, err := invitedJob{Schema: j.Schema}.table()
	if err != nil || got.Digest() != table.Digest() || len(describeImports(got)) != 1 {
		t.Errorf("the node applies %s, %v", j.Schema, err)
	}
	offered, err := tablespec.Of(table).Table(table.WithoutKeys())
	if err != nil || offered.Digest() != table.Digest() {
		t.Errorf("the job's settings give %v, %v", offered, err)
	}
}

// Earlier releases wrote replaceGroups to invitations and job settings.
func TestReplaceGroupsStaysInDigestsButIsNotShown(t *testing.T) {
	j := invitedJob{ReplaceGroups: true, Schema: `{name: t, unit: row,
		label: s, columns: [{name: id, group: true}, {name: gift, kind: boolean},
		{name: s, kind: boolean}]}`}
	table, err := j.table()
	if err != nil || !table.ReplaceGroups || describeImports(table) != nil {
		t.Fatalf("%+v, %v", table, err)
	}
	offered, err := tablespec.Of(table).Table(table.WithoutKeys())
	if err != nil || offered.Digest() != table.Digest() {
		t.Errorf("the job's settings give %v, %v", offered, err)
	}
	if err := j.prepareSchema(); err != nil || strings.Contains(j.Schema, "replaceGroups") {
		t.Errorf("the node applies %s, %v", j.Schema, err)
	}
}

func TestStoredInvitationsKeepTheirSeparateKeys(t *testing.T) {
	const stored = `{"log_predictions": true, "none_of": ["paid"], "schema":
		"{name: t, unit: row, label: s, columns: [{name: id, key: true}, ` +
		`{name: gift, kind: boolean}, {name: s, oneOf: [lost]}]}"}`
	var j invitedJob
	if err := json.Unmarshal([]byte(stored), &j); err != nil {
		t.Fatal(err)
	}
	if err := j.prepareSchema(); err != nil {
		t.Fatal(err)
	}
	got, err := invitedJob{Schema: j.Schema}.table()
	if err != nil || !got.LogPredictions || len(got.LabelColumn().NoneOf) != 1 {
		t.Errorf("the node applies %s, %v", j.Schema, err)
	}
}

func TestTheTermsOfAMaskedJobListTheAlertCodes(t *testing.T) {
	const codes = "import, labels, history, late_input, drift, quality, baseline, worse"
	for _, c := range []struct {
		privacy mechanism.Privacy
		listed  bool
	}{{mechanism.Privacy{Updates: "masked"}, true}, {mechanism.Privacy{}, false},
		{mechanism.Privacy{Updates: "masked", Protect: "example", Epsilon: 2, Delta: 1e-6},
			false}} {
		inv := invitationFor(c.privacy)
		inv.Schema = `{"name": "orders", "unit": "order", "label": "y", "columns": [
			{"name": "x", "kind": "boolean"}, {"name": "y", "kind": "boolean", "required": true}]}`
		s, err := inv.statement()
		if err != nil || strings.Contains(s.String(), codes) != c.listed {
			t.Errorf("%+v: %v\n%s", c.privacy, err, s)
		}
	}
}
