package internal_test

import (
	"crypto/ed25519"
	"errors"
	"path/filepath"
	"strings"
	"testing"

	"choir.example/fedavg"
	"choir.example/internal/job/mechanism"
	"choir.example/node/internal/nodetest"
	"choir.example/node/internal/policy"
	"choir.example/node/internal/refusal"
	choirv1 "choir.example/proto/choir/v1"
)

func TestPolicyOfMasks(t *testing.T) {
	t.Parallel()
	for policy, want := range map[policy.Rules]string{
		{Updates: "hidden"}:                "Updates is",
		{Updates: "plain", Peers: "peers"}: "Updates is",
		{HideAmong: 1}:                     "HideAmong is",
		{HideAmong: 60, Colluders: 5}:      "Colluders is",
		{MaxShare: 60}:                     "MaxShare is",
		{MaxShare: -.5}:                    "MaxShare is",
		{Updates: "plain", MaxShare: .6}:   "Updates is",
		{Keyless: "yes"}:                   "Keyless is",
		{MaxShare: .6}:                     "",
		{Updates: "plain"}:                 "",
		{Colluders: mechanism.NoColluders}: "",
		{Updates: "masked", HideAmong: 63}: "",
	} {
		err := policy.Check()
		if want != "" {
			nodetest.WantError(t, err, want)
		} else if err != nil || policy.Masks().On != (policy.Updates != "plain") {
			t.Errorf("%+v: %v, %+v", policy, err, policy.Masks())
		}
	}
}

func TestOnlyABudgetOfRowsNeedsKeys(t *testing.T) {
	t.Parallel()
	for policy, want := range map[policy.Rules]bool{
		{}: false, {Updates: "masked"}: false, {Epsilon: 8}: true, {Protect: "example"}: true,
		{Epsilon: 8, Keyless: "allow"}: false, {Epsilon: 8, User: "customer"}: false,
	} {
		if policy.NeedsKeys() != want {
			t.Errorf("%+v needs keys: %v", policy, !want)
		}
	}
}

func TestWeakerJobsAreRefused(t *testing.T) {
	t.Parallel()
	private := fedavg.Privacy{Protect: fedavg.ProtectExample}
	for _, c := range []struct {
		rules policy.Rules
		job   fedavg.Privacy
		want  string // empty if the job is allowed
	}{
		{policy.Rules{}, fedavg.Privacy{}, ""},
		{policy.Rules{Epsilon: 1}, private, ""},
		{policy.Rules{Epsilon: 1}, fedavg.Privacy{}, "requires protect: example"},
		{policy.Rules{User: "customer"}, private, `requires the privacy setting user: "customer"`},
		{policy.Rules{MinimumCohort: 4}, private, "minimum_cohort of 4, but the job has 3"},
	} {
		err := c.rules.Allows(&choirv1.JobSpec{MinimumCohort: 3}, c.job)
		why, refused := errors.AsType[*refusal.Error](err)
		if refused != (c.want != "") || refused && !strings.Contains(why.Public.String(), c.want) {
			t.Errorf("%+v: %v, want %q", c.rules, err, c.want)
		}
	}
}

// The node reports to coordinators that its peers file is unusable, without revealing the path.
func TestPeersAreReadForEachJob(t *testing.T) {
	t.Parallel()
	rules, key := policy.Rules{Peers: filepath.Join(t.TempDir(), "peers")}, make(ed25519.PublicKey, 32)
	job := fedavg.Privacy{Updates: mechanism.Masked}
	why, _ := errors.AsType[*refusal.Error](rules.AdmitMasks(job, key))
	if why == nil || !strings.Contains(why.Text, rules.Peers) ||
		strings.Contains(why.Public.String(), rules.Peers) {
		t.Errorf("without the file: %+v", why)
	}
	a, b := strings.Repeat("a", 64), strings.Repeat("b", 64)
	nodetest.WriteFile(t, rules.Peers, []byte(a))
	nodetest.WantError(t, rules.AdmitMasks(job, key), "lists 1, but must list at least 2")
	nodetest.WriteFile(t, rules.Peers, []byte(a+"\n"+b))
	if err := rules.AdmitMasks(job, key); err != nil {
		t.Error(err)
	}
}
